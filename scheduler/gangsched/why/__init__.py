"""Why a job waits, and what would start it (docs/why.md). Start reading at ``ask``."""
