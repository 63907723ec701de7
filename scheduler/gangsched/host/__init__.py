"""The default host: what an API server, controllers and kubelets would do around the scheduler."""
