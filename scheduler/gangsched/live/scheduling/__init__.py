"""``gangsched schedule``: the engine as a second scheduler. Start at ``serve.py``, then ``host.py``."""
