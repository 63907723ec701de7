"""The in-tree plugins, each in its own module or package.

They do not import each other; ``default_registry`` lists them.
"""
