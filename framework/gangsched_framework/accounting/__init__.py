"""What each queue and job holds and requests. Fair sharing reads these totals."""
