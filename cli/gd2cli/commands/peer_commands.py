"""gd2 peer: add, remove, edit and list the peers of the pool."""

import re
import sys
from collections.abc import Callable, Sequence
from typing import Any
lazy import json

from gd2cli.output.tables import Cell, Paint, counted, size, table
from gd2cli.peer_selection import select_peers
from gd2cli.problems import NOT_FOUND, Problem
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, WordError, one_of, suggestion
lazy from gd2cli.session import Session
lazy from gd2cli.transport.client import Response

JOIN_WORDS = "gd2 peer join "
AT_ONCE = 100
"""Maximum number of peers that can join in one request."""
SHOWN_MAX = 30
"""Rows per page, so that `peer status` fits on one screen. Offline peers are listed first."""


def probe(session: Session, words: Parsed) -> None:
    if words.rest:
        probe_many(session, (*words.names, *words.rest))
        return
    answer = session.write("POST", "peers", body={"addresses": [words.name(0)]})
    session.show(answer, probed_text)


def probed_text(peer: dict[str, Any]) -> str:
    text = f"peer probe: success: {peer['name']} ({peer['id']}) is in the pool"
    return f"{text}\nIts key is SHA256:{key}" if (key := peer.get("fingerprint")) else text


def invite(session: Session, words: Parsed) -> None:
    """Create an invitation, and print its token to stdout and the instructions to stderr."""
    body: dict[str, object] = {"host": words.name(0)}
    if old := words.text("replace"):
        session.confirm(
            f"The machine that joins will replace peer {old} and take over its bricks. The old "
            "peer can never return to the pool."
            + (
                " Missing bricks will be recreated empty, and any data that self-heal had not "
                "yet copied from them is lost."
                if words.flag("force")
                else ""
            )
        )
        body |= {"replace": old, "force": words.flag("force")}
    answer = session.write("POST", "cluster", "invitations", body=body)
    if session.settings.output == "table":
        print(
            "Run this on the new machine within an hour. It can be used only once:", file=sys.stderr
        )
    session.show(answer, lambda made: JOIN_WORDS + made["token"])


def join(session: Session, words: Parsed) -> None:
    line = sys.stdin.readline() if words.name(0) == "-" else words.name(0)
    token = line.strip().removeprefix(JOIN_WORDS)
    answer = session.write("POST", "cluster", "join", body={"token": token})
    session.show(
        answer,
        lambda peer: (
            f"peer join: success: this machine is in the pool as {peer['name']} ({peer['id']})"
        ),
    )


def probe_many(session: Session, hosts: Sequence[str]) -> None:
    """Probe the hosts in batches. Within a batch, either all of them join or none does."""
    joined: list[dict[str, Any]] = []
    for first in range(0, len(hosts), AT_ONCE):
        if joined:
            # Report progress, in case the next batch is refused.
            print(
                f"gd2: {len(joined)} of {len(hosts)} are in the pool", file=sys.stderr, flush=True
            )
        newcomers = [{"addresses": [host]} for host in hosts[first : first + AT_ONCE]]
        joined += session.write("POST", "cluster", "peers", body={"peers": newcomers}).data
    session.show_data(
        joined,
        lambda peers: "\n".join(probed_text(p) for p in peers),
    )


def detach(session: Session, words: Parsed) -> None:
    selection, _ = select_peers(words)
    if len(selection.peers) > 1:
        extra = selection.peers[1]
        raise WordError(f"unexpected word {extra!r}", suggestion(extra, ["force", "keep-secret"]))
    body = {"force": words.flag("force"), **words.given("keep-secret")}
    if selection.zone:
        _detach_zone(session, selection.zone, body)
        return
    peer = selection.peers[0]
    warning = (
        f"Peer {peer} will be detached from the pool and will drop its copy of the volume "
        "configuration."
    )
    answer = session.write("DELETE", "peers", peer, body=body, confirm=warning)
    session.show(answer, lambda _: f"peer detach: success: {peer} is no longer in the pool")


def _detach_zone(session: Session, zone: str, body: dict[str, Any]) -> None:
    warning = (
        f"All peers of zone {zone} will be detached from the pool and will drop their copies of "
        "the volume configuration."
    )
    answer = session.write("DELETE", "zones", zone, "peers", body=body, confirm=warning)
    session.show(
        answer,
        lambda peers: (
            f"peer detach: success: {counted(len(peers), 'peer')} of zone {zone} left the pool"
        ),
    )


def replace(session: Session, words: Parsed) -> None:
    old, address = words.name(0), words.name(1)
    session.confirm(
        f"The daemon at {address} will replace peer {old} and take over its bricks. The old peer "
        "can never return to the pool."
    )
    answer = session.write(
        "POST", "peers", old, "replace", body={"addresses": [address], "force": words.flag("force")}
    )
    session.show(
        answer,
        lambda peer: f"peer replace: success: {peer['name']} ({peer['id']}) has replaced {old}",
    )


def edit(session: Session, words: Parsed) -> None:
    body = {name: words.text(name) for name in ("address", "zone") if words.text(name)}
    if not body:
        raise WordError(
            "no change was specified", "gd2 peer edit PEER address HOST[:PORT], or zone ZONE"
        )
    answer = session.write(
        "POST",
        "peers",
        words.name(0),
        body={**body, **words.given("force")},
    )
    session.show(answer, edited_text)


def edited_text(peer: dict[str, Any]) -> str:
    return (
        f"peer edit: success: {peer['name']} ({peer['id']}) is at "
        f"{','.join(peer['peer-addresses'])}, zone {zone_of(peer)}"
    )


def status(session: Session, words: Parsed) -> None:
    page = words.count("page")
    if page and session.settings.output != "table":
        raise WordError(
            "page applies only to table output",
            "omit page; JSON and YAML output always contains all matching peers",
        )
    ask_for(
        session,
        words,
        get_peers(session, words),
        lambda peers, everybody, stale: status_text(
            peers, everybody, session.paint, max(1, page), stale=stale
        ),
    )


def list_peers(session: Session, words: Parsed) -> None:
    """List the peers. A pool with zones is large enough to need their versions and usage too."""
    order = ORDERS[one_of(words.text("sort") or "name", tuple(ORDERS), "the order")]
    answer = get_peers(session, words)
    has_zones = any(zone_of(peer) != "-" for peer in answer.data or ())
    if words.text("sort") == "used" or has_zones:
        answer = session.get("peers", query={"usage": "true"})
    if words.text("sort"):
        answer.data.sort(key=order)
        answer = answer._replace(text=json.dumps(answer.data, ensure_ascii=False))
    ask_for(
        session,
        words,
        answer,
        lambda peers, _, stale: peer_table(sorted(peers, key=order), session.paint, stale=stale),
    )


def get_peers(session: Session, words: Parsed) -> Response:
    if words.flag("online") and words.flag("offline"):
        raise WordError("online and offline cannot be combined", "omit both to show all peers")
    return session.get("peers")


def ask_for(
    session: Session,
    words: Parsed,
    answer: Response,
    render: Callable[[list[dict[str, Any]], list[dict[str, Any]], bool], str],
) -> None:
    """Show the peers that match the filters, or the unchanged response if there are no filters.

    `render` receives the matching peers, all peers, and whether the response is stale.
    """
    who, zone = words.name(0), words.text("zone")
    if not (who or zone or words.flag("online") or words.flag("offline")):
        session.show(answer, lambda peers: render(peers, peers, answer.stale))
        return
    named = called(session, answer.data, who) if who else answer.data
    wanted = [
        p
        for p in named
        if not words.flag("offline" if p["online"] else "online")
        and (not zone or zone_of(p) == zone)
    ]
    session.show_data(wanted, lambda peers: render(peers, answer.data, answer.stale))


def called(session: Session, peers: list[dict[str, Any]], who: str) -> list[dict[str, Any]]:
    """Find a peer by id or name, and let the daemon resolve any other name or address."""
    if found := [p for p in peers if who.lower() == p["id"] or who == p["name"]]:
        return found
    try:
        return [session.get("peers", who).data]
    except Problem as problem:
        if problem.exit_code != NOT_FOUND:
            raise
        raise Problem(
            f"peer {who} is not in the pool",
            hint="gd2 peer list shows ids, names and addresses",
            exit_code=NOT_FOUND,
        ) from None


def status_text(
    peers: list[dict[str, Any]],
    everybody: list[dict[str, Any]],
    paint: Paint,
    page: int = 1,
    *,
    stale: bool = False,
) -> str:
    """Format a summary of the pool and one page of the matching peers, offline peers first.

    `stale` means that the responding peer has no quorum. It then knows only about the peers that
    contact it directly.
    """
    offline = sum(not p["online"] for p in everybody)
    lines = [
        f"Number of peers: {len(everybody)}, online: {len(everybody) - offline}, "
        + paint("bad" if offline else "good", f"{'unknown' if stale else 'offline'}: {offline}")
    ]
    lines[0] += f"; matching: {len(peers)}" if peers is not everybody else ""
    found = sorted(peers, key=lambda p: (bool(p["online"]), by_name(p)))
    shown, left = found[SHOWN_MAX * (page - 1) : SHOWN_MAX * page], len(peers) - SHOWN_MAX * page
    lines += ["", peer_table(shown, paint, stale=stale)] if shown else []
    lines += (
        [f"There is no page {page}: the last page is {max(1, -(-len(peers) // SHOWN_MAX))}."]
        if page > 1 and not shown
        else []
    )
    lines += [f"... and {left} more: page {page + 1}, or gd2 peer list"] if left > 0 else []
    return "\n".join(lines)


def peer_table(peers: list[dict[str, Any]], paint: Paint, *, stale: bool = False) -> str:
    rows = [
        [
            p["id"],
            p["name"],
            ",".join(p["peer-addresses"]),
            state_cell(p, stale=stale),
            zone_of(p),
        ]
        for p in peers
    ]
    heads = ["UUID", "Name", "Address", "State", "Zone"]
    if peers and all(peer.get("usage") for peer in peers):
        heads += ["Version", "Bricks", "Allocated"]
        for row, peer in zip(rows, peers, strict=True):
            row += [peer["version"], peer["usage"]["bricks"], allocated_text(peer["usage"])]
    text = table(heads, rows, paint, title=1)
    if len(peers) > 1 and text.count("\n") > len(peers):  # The terminal is too narrow for the ids.
        return table(heads[1:], [row[1:] for row in rows], paint)
    return text


def by_name(peer: dict[str, Any]) -> list[str | int]:
    """Return a natural sort key, which puts node9 before node10."""
    return [int(part) if part.isdecimal() else part for part in re.split(r"([0-9]+)", peer["name"])]


def fullest_first(peer: dict[str, Any]) -> tuple[float, int, list[str | int]]:
    """Return a sort key: the allocated share of the peer's devices, and then its bricks."""
    usage = peer.get("usage") or {"allocated": 0, "size": 0, "bricks": 0}
    return -usage["allocated"] / (usage["size"] or 1), -usage["bricks"], by_name(peer)


ORDERS: dict[str, Callable[[dict[str, Any]], Any]] = {"name": by_name, "used": fullest_first}


def allocated_text(usage: dict[str, int]) -> str:
    if not usage["size"]:
        return "-"
    return f"{size(usage['allocated'])} ({100 * usage['allocated'] // usage['size']} %)"


def state_cell(peer: dict[str, Any], *, stale: bool) -> Cell:
    cell = online_cell(peer["online"], stale=stale)
    if peer.get("draining"):
        return Cell(f"{cell} (draining)", "warn")
    return Cell(f"{cell} (maintenance)", "warn") if peer.get("in-maintenance") else cell


def online_cell(online: bool, *, stale: bool = False) -> Cell:
    """Format a peer's state. A `stale` response cannot show that a peer is really offline."""
    if online:
        return Cell("Online", "good")
    return Cell("Unknown", "warn") if stale else Cell("Offline", "bad")


def zone_of(peer: dict[str, Any]) -> str:
    """Return the peer's zone, or "-" if it forms its own zone."""
    zone = str(peer.get("metadata", {}).get("_zone", ""))
    return "-" if zone in ("", peer["id"]) else zone


FILTERS = (
    Word("online", help="Show only online peers."),
    Word("offline", help="Show only offline peers."),
    Word("zone", "text", help="Show only the peers of this zone."),
)

COMMANDS = {
    "probe": Spec(
        Grammar("HOST[:PORT] ...", names=("HOST",), rest="HOST"),
        "Add the daemon at HOST to the pool.\n\n"
        "The daemon must have no volumes and must not be in another pool. Both machines need the "
        "same /etc/gd2raft/join-secret. Without one, use `gd2 peer invite`. Several hosts are "
        "added in batches of 100, and within a batch either all of them join or none does.",
        probe,
        examples=("gd2 peer probe node2 node3",),
    ),
    "invite": Spec(
        Grammar(
            "[HOST[:PORT]] [replace OLD [force]]",
            optional=("HOST",),
            words=(
                Word(
                    "replace", "text", help="Let the new machine take the place of this lost peer."
                ),
                Word(
                    "force",
                    help="With replace, recreate missing bricks and heal them from the other copies.",
                ),
            ),
        ),
        "Print a command with which one new machine can join the pool, even over an untrusted "
        "network.\n\n"
        "HOST is the name that clients will use for the new peer. It defaults to the address "
        "that the machine connects from. With replace, the machine takes the place of the lost "
        "peer OLD, as in `gd2 peer replace`.",
        invite,
        examples=("gd2 peer invite node4", "gd2 peer invite node4 | ssh node4 gd2 peer join -"),
    ),
    "join": Spec(
        Grammar("TOKEN", names=("TOKEN",)),
        "Join a pool with the token that `gd2 peer invite` printed. Run this command on the new "
        "machine.\n\n"
        "If TOKEN is -, it is read from standard input, which hides it from other users.",
        join,
        local=True,
        examples=("gd2 peer join - < token.txt",),
    ),
    "detach": Spec(
        Grammar(
            "(PEER | zone ZONE) [force] [keep-secret]",
            names=("PEER",),
            rest="ZONE",
            words=(
                Word("force", help="Detach the peer even if it is offline."),
                Word("keep-secret", help="Do not rotate the pool's secret afterwards."),
            ),
        ),
        "Remove a peer, or all peers of a zone, from the pool. PEER is an id, name or address.\n\n"
        "The peer must have no bricks, and `gd2 peer drain` moves them. With force, it is detached "
        "even if it is offline, and is notified when it returns. A zone is detached only if all of "
        "its peers can be.\n\n"
        "The pool's secret is rotated afterwards, because the detached peer knows it. Use "
        "keep-secret to prevent that.",
        detach,
        examples=("gd2 peer detach node4", "gd2 peer detach zone rack3"),
    ),
    "replace": Spec(
        Grammar(
            "OLD HOST[:PORT] [force]",
            names=("OLD", "HOST"),
            words=(
                Word("force", help="Recreate missing bricks and heal them from the other copies."),
            ),
        ),
        "Replace the lost peer OLD with the newly installed daemon at HOST, which takes over its "
        "bricks, devices, snapshot copies and jobs.\n\n"
        "HOST may also be a peer without bricks. With force, missing bricks are recreated and "
        "healed from the other copies, and the bricks of a missing device move to another device.",
        replace,
        examples=("gd2 peer replace node3 node5 force",),
    ),
    "edit": Spec(
        Grammar(
            "PEER [address HOST[:PORT]] [zone ZONE] [force]",
            names=("PEER",),
            words=(
                Word("address", "text", help="The peer's new name or address."),
                Word("zone", "text", help="The peer's new zone."),
                Word("force", help="Change the address even if the peer does not answer there."),
            ),
        ),
        "Change the address or zone of a peer.\n\n"
        "The peer must answer at its new address, unless you add force. A zone is a group of "
        "peers that can fail together, such as a rack.",
        edit,
        examples=("gd2 peer edit node2 zone rack2", "gd2 peer edit node2 address 192.0.2.12"),
    ),
    "status": Spec(
        Grammar(
            "[PEER] [online|offline] [zone ZONE] [page N]",
            optional=("PEER",),
            words=(*FILTERS, Word("page", "count", help="The page to show, starting at 1.")),
        ),
        f"Show how many peers are online, and list them with offline peers first, {SHOWN_MAX} per "
        "page. PEER is an id, name or address.",
        status,
        examples=("gd2 peer status offline",),
    ),
    "list": Spec(
        Grammar(
            "[PEER] [online|offline] [zone ZONE] [sort name|used]",
            optional=("PEER",),
            words=(*FILTERS, Word("sort", "text", help="With used, the fullest peers come first.")),
        ),
        "List the peers of the pool, optionally filtered by state or zone. PEER is an id, name "
        "or address.\n\n"
        "In a pool with zones, or with `sort used`, the list also shows each peer's version, its "
        "number of bricks, and the space that bricks have allocated on its devices.",
        list_peers,
        examples=("gd2 peer list zone rack2", "gd2 peer list sort used"),
    ),
}
