"""API objects, cluster state and the plugin contract. ``gangsched_framework.api`` has the names that plugins need."""
