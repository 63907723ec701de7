"""``gangsched builder``: a local page to edit a scenario and step through its scheduling (docs/guides/builder.md)."""
