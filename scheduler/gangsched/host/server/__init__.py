"""How the ``ApiServer`` reads a request, finds its objects and works out what it changes."""
