"""Candidate remedies. Each function yields what ``Prover`` returns: a proved remedy, or None for a failed one."""
