"""Reads a real cluster: the login, the requests, and the lists and watches that follow its objects."""
