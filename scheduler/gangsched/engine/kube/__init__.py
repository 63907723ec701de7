"""kube-scheduler's cycle for one pod or one tree of groups, from pop to requeue."""
