"""glusterd's files and versions, and the state of a takeover."""
