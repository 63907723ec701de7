"""Runs the builder's server in a thread."""

import threading
from contextlib import contextmanager

from gangsched.builder.server import listen, make_server


@contextmanager
def serving(imported=None):
    """Yields the port."""
    server = make_server(imported)
    with listen(0) as listener:
        thread = threading.Thread(target=server.run, args=([listener],))
        thread.start()
        try:
            yield listener.getsockname()[1]
        finally:
            server.should_exit = True
            thread.join()
