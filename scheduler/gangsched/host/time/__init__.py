"""Simulated time: how far work has progressed, which instant comes next, and when a run is over."""
