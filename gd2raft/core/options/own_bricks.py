"""Handles the effects of auth.allow and auth.reject on a volume's own peers.

If /etc/hosts maps a machine's name to 127.0.1.1, as on Debian, its bricks see local mounts coming
from 127.0.0.1 instead of the allowed address. Also, a brick refuses a rejected address regardless
of the password, so auth.reject can lock out a peer's services.
"""

from collections.abc import Iterable, Mapping

from gd2raft.core import model
from gd2raft.core.addresses import canonical, host_of, hosts_of, identifies, ip_address, short
from gd2raft.core.options.client_addresses import ALLOW, REJECT, rejected, with_loopback
from gd2raft.core.security import client_lists
from gd2raft.core.wording import listed


def allowing(view: model.View, volume: model.Volume, peer_id: str = "") -> Mapping[str, str]:
    """Return auth.allow with loopback added as needed for one peer's bricks, or for all bricks.

    The pool's list stands in if the option is not set. The result is empty if that list is `*`.
    """
    volume = client_lists.applied(view, volume)
    if ALLOW not in volume.options:
        return {}
    options = dict(volume.options)
    for brick in volume.bricks():
        peer = view.peer(brick.peer_id) if peer_id in ("", brick.peer_id) else None
        if peer is not None and is_host_name(peer, view.brick_host(brick)):
            hosts = {canonical(host) for host in hosts_of(peer) if identifies(host)}
            options[ALLOW] = with_loopback(options, hosts)
    return {ALLOW: options[ALLOW]}


def rejected_peers(volume: model.Volume, peers: Iterable[model.Peer]) -> str:
    """Return a message with advice if auth.reject locks out any of these peers, or else "".

    Only the addresses that peers use are checked, because a peer may have another address in a
    rejected client network.
    """
    if REJECT not in volume.options:
        return ""
    names = [
        peer.name
        for peer in peers
        if rejected(volume.options, {canonical(host_of(at)) for at in peer.addresses})
    ]
    if not names:
        return ""
    return (
        f"{REJECT} lists peer {listed(names, 1)}, which blocks self-heal, quota and rebalance "
        f"there: remove the peers from that option, or list the permitted clients in {ALLOW}, "
        "which never blocks these services"
    )


def is_host_name(peer: model.Peer, host: str) -> bool:
    own = {short(name) or canonical(name) for name in peer.own_names}
    return ip_address(host) is None and (short(host) or canonical(host)) in own
