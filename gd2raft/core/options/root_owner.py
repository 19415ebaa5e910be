"""Translates the owner of a volume's root directory, given as UID:GID, into its options."""

import re
from collections.abc import Collection

from gd2raft.core.plan import Refused

UID, GID = "storage.owner-uid", "storage.owner-gid"
_SHORT_NAMES = ("owner-uid", "owner-gid")
ID_MAX = (1 << 31) - 1


def options_of(owner: str, others: Collection[str] = ()) -> dict[str, str]:
    """Return the options, or raise Refused. `others` names the options that are given with it.

    >>> options_of("2001:100"), options_of("")
    ({'storage.owner-uid': '2001', 'storage.owner-gid': '100'}, {})
    """
    if not owner:
        return {}
    ids = re.fullmatch(r"([0-9]{1,10}):([0-9]{1,10})", owner)
    if ids is None or max(map(int, ids.groups())) > ID_MAX:
        raise Refused(
            f"the owner {owner[:60]!r} is not a user id and a group id",
            hint="give the numbers that `id USER` shows on a client, such as 2001:2001",
            code="bad-option",
        )
    if twice := [name for name in others if name.removeprefix("storage.") in _SHORT_NAMES]:
        raise Refused(
            f"both an owner and the option {twice[0]} are given",
            hint="remove one of them",
            code="bad-option",
        )
    return {UID: str(int(ids[1])), GID: str(int(ids[2]))}
