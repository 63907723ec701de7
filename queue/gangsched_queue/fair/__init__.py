"""Queue order that follows fair shares as they change."""
