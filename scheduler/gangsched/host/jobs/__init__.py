"""A job's life: which pods belong to it, its record, and how its controller creates, suspends and ends it."""
