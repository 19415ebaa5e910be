"""Both sides of joining and leaving a pool: by a probe, with a token, or in a takeover."""
