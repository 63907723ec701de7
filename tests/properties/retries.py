"""Lets tests compare two replays that skip different retries."""


def without_retries(value):
    """Return a copy of a replay's tables or summary without its path, its cycles and the last message of each job."""
    if isinstance(value, dict):
        left_out = ("why", "cycles", "path") if "path" in value else ("why",)  # the cycles that evicted must agree
        return {key: without_retries(each) for key, each in value.items() if key not in left_out}
    if isinstance(value, list | tuple):
        return [without_retries(each) for each in value]
    return value
