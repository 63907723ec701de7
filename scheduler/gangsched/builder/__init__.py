"""``gangsched builder``: a local page to edit a scenario and step through it (docs/reference/builder.md)."""
