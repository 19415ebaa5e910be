"""Queries the glusterds of this machine and of other peers with the `gluster` command."""

import http.client
import socket
import subprocess
import xml.etree.ElementTree as ET
from concurrent.futures import ThreadPoolExecutor
from typing import Literal

from gd2raft.takeover import settings
from gd2raft.takeover.check import OtherPeer
from gd2raft.takeover.services import ServiceError

ANSWER_S, REMOTE_S, PING_S = 130.0, 20.0, 3.0
AT_ONCE = 16
REBALANCE_RUNS = ("1", "5")
"""The status numbers of a running rebalance and of a running fix-layout."""

Owner = Literal["gd2raft", "glusterd", "no answer"]


def gluster(*words: str, host: str = "") -> ET.Element:
    """Run `gluster` against the local glusterd or `host`, and return its XML.

    Raises ServiceError.
    """
    options = settings.read()
    flags = ["--mode=script", "--xml"]
    if host:
        flags.append(f"--remote-host={host}")
        if options.get(settings.FAMILY) == "inet6":
            flags.append("--inet6")
    elif settings.SOCKET in options:
        flags += [f"--glusterd-sock={options[settings.SOCKET]}"]
    try:
        done = subprocess.run(
            ["gluster", *flags, *words],
            capture_output=True,
            timeout=REMOTE_S if host else ANSWER_S,
            stdin=subprocess.DEVNULL,
        )
        answer = ET.fromstring(done.stdout)
        if answer.findtext("opRet") == "0":
            return answer
        why = answer.findtext("opErrstr")
    except ET.ParseError:
        why = (done.stderr or done.stdout).decode(errors="replace").strip()
    except (OSError, subprocess.TimeoutExpired) as error:
        why = str(error)
    raise ServiceError(f"gluster {' '.join(words)}: {why or 'failed'}")


def _elements(tag: str, *words: str, host: str = "") -> list[ET.Element] | None:
    try:
        return list(gluster(*words, host=host).iter(tag))
    except ServiceError:
        return None


def other_peers() -> tuple[OtherPeer, ...] | None:
    """Return the other peers, or None if glusterd does not respond."""
    if (found := _elements("peer", "peer", "status")) is None:
        return None
    with ThreadPoolExecutor(AT_ONCE) as threads:
        return tuple(threads.map(_peer, found))


def _peer(element: ET.Element) -> OtherPeer:
    """Describe a peer, and check directly whether it runs gd2raft.

    glusterd's status is not enough. It briefly shows a gd2raft as connected every three seconds.
    """
    peer_id, name = element.findtext("uuid", ""), element.findtext("hostname", "")
    return OtherPeer(
        id=peer_id,
        name=name,
        connected=element.findtext("connected") == "1",
        state=element.findtext("stateStr", ""),
        over=is_over(peer_id, name),
    )


def is_over(peer_id: str, name: str) -> bool:
    """Return whether gd2raft responds in place of the peer's glusterd."""
    connection = http.client.HTTPConnection(name, settings.port(settings.read()), timeout=PING_S)
    try:
        connection.request("GET", "/ping")
        return connection.getresponse().headers.get("X-Gluster-Peer-Id") == peer_id
    except OSError, http.client.HTTPException:
        return False
    finally:
        connection.close()


def owner(peer_id: str, name: str) -> Owner:
    if is_over(peer_id, name):
        return "gd2raft"
    try:
        socket.create_connection((name, settings.port(settings.read())), PING_S).close()
    except OSError:
        return "no answer"
    return "glusterd"


def names_of(peer_id: str, host: str) -> tuple[str, ...]:
    """Return the names by which `host` knows the peer. A glusterd does not store its own names."""
    for peer in _elements("peer", "peer", "status", host=host) or ():
        if peer.findtext("uuid") == peer_id:
            return tuple(dict.fromkeys(name.text or "" for name in peer.iter("hostname")))
    return ()


def volumes(host: str) -> dict[str, frozenset[str]] | None:
    """Return each volume's description from `host` ("" for this machine), or None on failure."""
    if (found := _elements("volume", "volume", "info", host=host)) is None:
        return None
    return {volume.findtext("name", ""): _described(volume) for volume in found}


def _described(volume: ET.Element) -> frozenset[str]:
    own = [f"id {volume.findtext('id')}", volume.findtext("statusStr", "")]
    bricks = [f"brick {n} {b.findtext('name')}" for n, b in enumerate(volume.iter("brick"), 1)]
    options = [f"{o.findtext('name')} {o.findtext('value')}" for o in volume.iter("option")]
    return frozenset([*own, *bricks, *options])


def rebalances(volume: str) -> bool:
    """Return whether the volume is being rebalanced on any peer."""
    nodes = _elements("node", "volume", "rebalance", volume, "status") or ()
    return any(node.findtext("status") in REBALANCE_RUNS for node in nodes)
