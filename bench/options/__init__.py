"""`bench options`: values of every option, against the real glusterd and on real bricks."""
