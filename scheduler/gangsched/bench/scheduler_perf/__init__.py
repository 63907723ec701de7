"""Reads the `performance-config.yaml` files of Kubernetes' scheduler_perf as benchmark cases."""
