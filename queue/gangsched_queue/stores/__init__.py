"""The places where pods and groups wait: activeQ, backoffQ, unschedulable, incomplete, pending and in flight."""
