"""The steps of the table in ``why.ask``. Each takes a ``Case``, and returns an ``Answer`` or None."""
