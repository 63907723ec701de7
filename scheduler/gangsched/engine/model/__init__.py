"""The values the engine takes and returns: settings, results, decisions, reports and traces."""
