"""The search for victims that every preempting plugin shares. Start at ``base.py``."""
