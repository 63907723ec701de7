"""The plugins that order the scheduling queue. Their namesakes in ``volcano`` run in sessions."""
