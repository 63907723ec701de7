"""``gangsched whatif``: change a cluster, compare the result with no change, and count the copies of a job that fit."""
