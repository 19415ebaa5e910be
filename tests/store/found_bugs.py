"""The planted bugs that the simulation must find."""

FOUND = (
    "acknowledge_before_fsync",
    "vote_twice",
    "stale_read",
    "commit_before_own_fsync",
    "forget_the_vote",
    "cut_what_matches",
    "propose_after_the_deadline",
    "apply_twice",
    "answer_before_applied_here",
    "deadline_from_arrival",
    "two_votes",
    "two_changes_at_once",
)
"""Planted bugs that one of SEEDS_MAX seeds must find.

`./dev bench sim` shows how many seeds each takes. test_raft_core.py has a scenario for each.
"""
