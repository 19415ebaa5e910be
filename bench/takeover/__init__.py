"""`bench takeover`: a glusterd cluster moves to gd2raft and back while clients write."""
