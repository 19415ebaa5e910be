"""Finds the commands whose entries are in this peer's log but are not applied yet.

The state does not show such a command, although it may still take effect, for example when a disk
that hangs returns.
"""

from collections.abc import Iterable

from gd2raft.core import model
from gd2raft.core.kv import Put
from gd2raft.core.transactions.phases import Remembered, Transaction


def commands_in(puts: Iterable[Put]) -> dict[str, str]:
    """Map the id of each transaction that these writes begin or finish to its command's name."""
    found = {}
    for put in puts:
        if put.key.startswith(model.TRANSACTIONS):
            transaction = model.load(put.key, put.value, Transaction)
            found[transaction.id] = transaction.command
        elif put.key.startswith(model.RESULTS):
            result = model.load(put.key, put.value, Remembered)
            found[put.key.removeprefix(model.RESULTS)] = result.command
    return found
