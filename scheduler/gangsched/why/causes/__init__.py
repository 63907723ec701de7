"""The functions that recognize a cause, and those that word its details. ``why.table`` puts them in order."""
