"""Kueue's objects: ``objects`` reads them, and ``store`` keeps them for an engine's host.

``topology`` reads the annotations with which pods ask for a place.
"""
