"""Readers of volumes, devices and their claims."""
