"""The pool: who votes, who is online, server quorum, feature levels."""
