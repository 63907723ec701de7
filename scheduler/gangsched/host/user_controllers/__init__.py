"""Users' controllers. ``contract`` is public, and ``adapter`` runs such a controller beside the built-in ones."""
