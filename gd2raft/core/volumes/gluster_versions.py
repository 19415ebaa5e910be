"""Maps op-versions to GlusterFS releases, and finds the op-version that clients need."""

from collections.abc import Mapping

from gd2raft.core.options.option_values import truth
from gd2raft.core.options.options import OptionTable

GLUSTERFS_11 = 110000
NEWEST = GLUSTERFS_11
"""The newest op-version for which this daemon generates volfiles."""


def release(op_version: int) -> str:
    """
    >>> release(110000), release(70200), release(31200)
    ('GlusterFS 11', 'GlusterFS 7.2', 'GlusterFS 3.12')
    """
    major, minor = op_version // 10000, op_version // 100 % 100
    return f"GlusterFS {major}.{minor}" if minor else f"GlusterFS {major or 3}"


def needed_of_clients(table: OptionTable, options: Mapping[str, str]) -> dict[str, int]:
    """Return the op-version that each of a volume's options requires of clients.

    As in glusterd, a boolean option that is off requires nothing.
    """
    return {
        name: option.op_version
        for name, value in options.items()
        if (option := table.options.get(name))
        and option.client
        and not (option.type == "bool" and truth(value) is False)
    }
