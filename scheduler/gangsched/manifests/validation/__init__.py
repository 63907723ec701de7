"""The API server's validation rules. They run after the field types have been checked."""
