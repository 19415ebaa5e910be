"""Applies the setting `timeoutmultiplier`, which lets a daemon wait longer for slow peers.

Peers may have different values, so scale only how long this peer waits before it gives up. Never
scale an interval at which it sends, or a time on which another peer relies, such as the promise in
store/raft/mirror.py.
"""

MULTIPLIER_MAX = 20

_multiplier = 1


def set_multiplier(multiplier: int) -> None:
    """Set the multiplier of this process. The daemon does so before it creates its parts."""
    global _multiplier
    _multiplier = multiplier


def multiplier() -> int:
    return _multiplier


def scaled(timeout_s: float) -> float:
    return timeout_s * _multiplier
