"""Fair sharing: resource amounts, shares, and what each tenant deserves.

The formulas are pure functions, one to a file, with their sources. The ``*_book.py`` modules apply them to the engine's
accounts.
"""
