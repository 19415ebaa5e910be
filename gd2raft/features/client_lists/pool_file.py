"""The pool file's `clients`."""

from collections.abc import Iterator

from gd2raft.core.plan import View
from gd2raft.core.pool_file import Action, PoolSection
from gd2raft.core.security import client_lists
from gd2raft.features.client_lists.commands import ClientAllow, ClientRemove


def _export(view: View) -> list[str]:
    """Leave out a `*` that nobody has chosen, so that the file does not open a new pool."""
    cluster = view.cluster()
    return list(client_lists.of_cluster(cluster)) if cluster and cluster.clients else []


def _actions(view: View, wanted: list[str]) -> Iterator[Action]:
    stored = client_lists.of_pool(view)
    if new := [entry for entry in wanted if not client_lists.has_entry(stored, entry)]:
        yield Action(ClientAllow(addresses=new), ("client", "allow", *new))
    if old := client_lists.reduced(stored, wanted):
        yield Action(
            ClientRemove(addresses=old),
            ("client", "remove", *old),
            destructive=f"removes {', '.join(old)} from the pool's list of clients",
        )


SECTION = PoolSection(
    key="clients",
    type=list[str],
    summary="The addresses and networks that may mount the volumes without auth.allow. This is the "
    "whole list. Root on a peer needs no entry.",
    export=_export,
    actions=_actions,
)
