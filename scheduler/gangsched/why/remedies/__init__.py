"""Candidate remedies. Each function yields results of ``Prover``: a proved remedy, or None for a failed candidate."""
