"""What happened to a job that has failed or lost pods: who removed which pod, and which rule then acted."""
