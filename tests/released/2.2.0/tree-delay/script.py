from gangsched import compare

result = compare(runs={"old": "stored", "again": "stored"})
figures = [result.table[0][f"delay{part}_mean"] for part in ("", "_queued", "_below_full_size", "_redone")]
assert figures == [9000, 7200, 0, 1800], figures
assert "the delay of a tree whose children have durations" in result.runs[0].warnings[0]
