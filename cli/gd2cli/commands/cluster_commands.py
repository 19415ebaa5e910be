"""gd2 cluster status, voters and openapi: inspect the state store and set its voters."""

from typing import Any

from gd2cli.commands.peer_commands import online_cell
from gd2cli.commands.upgrade_commands import upgrade_lines
from gd2cli.output.tables import Cell, Paint, counted, table
from gd2cli.output.terminal import verbatim
from gd2cli.problems import Problem, clean
from gd2cli.session import emit
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed, Word, count
lazy from gd2cli.session import Session

LOCK_OLD_S = 60.0
AUTO = "auto"
ROWS_MAX = 20
"""Rows that fit on one screen. Voters and offline peers are listed first."""
SHOWN = (
    "leader",
    "term",
    "quorum",
    "cut-off",
    "voters",
    "voters-wanted",
    "learners",
    "log-index",
    "applied",
    "revision",
    "lag",
    "commit-index",
    "peer-id",
    "role",
    "upstream",
    "store",
)


def status(session: Session, words: Parsed) -> None:
    answer, peers = session.get("cluster", "status"), peers_if_known(session)
    session.show(answer, lambda cluster: status_text(cluster, peers, session.paint))


def quorum_cell(cluster: dict[str, Any], paint: Paint) -> str:
    if not cluster["quorum"]:
        return paint("bad", "NO: configuration changes are refused. File I/O is not affected.")
    if cluster.get("cut-off"):
        return paint("bad", "unknown: this peer cannot reach the leader. Run `gd2 health`.")
    return (
        paint("good", "yes")
        if cluster["leader"]
        else paint(
            "bad",
            "yes, but there is no leader: configuration changes wait or are refused. Reads still "
            "work.",
        )
    )


def peers_if_known(session: Session) -> list[dict[str, Any]]:
    """Return the peers, or [] on failure, because the status must work when little else does."""
    try:
        found = session.get("peers").data if session.settings.output == "table" else []
    except Problem:
        return []
    return (
        [p for p in found if isinstance(p, dict) and "id" in p] if isinstance(found, list) else []
    )


def status_text(cluster: dict[str, Any], peers: list[dict[str, Any]], paint: Paint) -> str:
    names = {p["id"]: str(p.get("name", "")) for p in peers}
    leader = cluster["leader"]
    quorum = quorum_cell(cluster, paint)
    lag = cluster["log-index"] - cluster["applied"]
    lines = [
        f"Quorum:    {quorum}",
        "Leader:    "
        f"{clean(f'{names.get(leader, str())} ({leader})'.strip()) if leader else paint('bad', 'none known')}",
        f"Term:      {cluster['term']}",
        f"Revision:  {cluster['revision']}",
        *state_lines(cluster, lag),
        *asked_lines(cluster, names),
        *upgrade_lines(cluster, paint),
        *unfinished_lines(cluster, paint),
        *(
            f"{clean(key).capitalize() + ':':<10} "
            f"{paint('bad', 'YES') if value is True else clean(str(value))}"
            for key, value in sorted(cluster.items())
            # Show a boolean only when it is true.
            if key not in SHOWN and isinstance(value, str | int | float) and value is not False
        ),
        "",
        members_table(cluster, peers, paint),
    ]
    return "\n".join(lines).rstrip()


def state_lines(cluster: dict[str, Any], lag: int) -> list[str]:
    """Return the lines that describe where the state is stored."""
    if cluster.get("store") == "etcd":
        members = ", ".join(
            clean(str(name)).removeprefix("etcd:") for name in cluster.get("etcd-members", [])
        )
        return [f"Store:     etcd, members {members}; no peer votes"]
    return [
        f"Log:       index {cluster['log-index']}, applied {cluster['applied']}, lag {lag}",
        f"Voters:    {len(cluster['voters'])}, learners: {len(cluster['learners'])}"
        + (
            f" ({wanted} voters are wanted)"
            if (wanted := cluster.get("voters-wanted", 0)) and wanted != len(cluster["voters"])
            else ""
        ),
    ]


def asked_lines(cluster: dict[str, Any], names: dict[str, str]) -> list[str]:
    """Return the line that names the responding peer, its role and its upstream."""
    if not (asked := cluster.get("peer-id")):
        return []
    upstream = cluster.get("upstream")
    follows = f", follows {clean(names.get(upstream, upstream))}" if upstream else ""
    return [
        f"Asked:     {clean(names.get(asked, asked))} "
        f"({clean(str(cluster.get('role', '?')))}{follows})"
    ]


def unfinished_lines(cluster: dict[str, Any], paint: Paint) -> list[str]:
    """Return lines for locks and unfinished commands. A lock held for minutes indicates a hang."""
    lines = []
    for lock in cluster.get("locks", [])[:ROWS_MAX]:
        held = (
            f"{lock['name']}, for {lock['age-s']:.0f} s by {lock['owner']} (transaction "
            f"{lock['transaction']})"
        )
        lines.append(
            "Locked:    " + paint("warn" if lock["age-s"] > LOCK_OLD_S else "", clean(held))
        )
    if count := len(cluster.get("transactions", [])):
        lines.append(f"Unfinished: {counted(count, 'command')}: gd2 transaction list")
    if count := len(cluster.get("leftovers", [])):
        lines.append(
            f"Leftovers: {counted(count, 'undo')} pending until peers come back online: gd2 "
            "transaction list"
        )
    return lines


def members_table(cluster: dict[str, Any], peers: list[dict[str, Any]], paint: Paint) -> str:
    online = {p["id"]: bool(p.get("online")) for p in peers}
    names = {p["id"]: str(p.get("name", "")) for p in peers}
    roles = {
        **dict.fromkeys(online, "-"),
        **dict.fromkeys(cluster["learners"], "learner"),
        **dict.fromkeys(cluster["voters"], "voter"),
    }
    if cluster["leader"] in roles:
        roles[cluster["leader"]] = "leader"
    first = sorted(
        roles,
        key=lambda i: (
            roles[i] not in ("leader", "voter"),
            online.get(i, True),
            roles[i],
            names.get(i, ""),
            i,
        ),
    )
    full = {p["id"] for p in cluster.get("peers", []) if p.get("disk-full")}

    def state(peer: str) -> Cell:
        if peer in full:
            return Cell("DISK FULL", "bad")
        return (
            online_cell(online[peer], stale=not cluster["quorum"] or cluster.get("cut-off", False))
            if peer in online
            else Cell("?", "warn")
        )

    rows = [[i, names.get(i, "?"), roles[i], state(i)] for i in first[:ROWS_MAX]]
    text = table(["UUID", "Name", "Role", "State"], rows, paint, title=1)
    more = len(first) - ROWS_MAX
    return f"{text}\n... and {more} more: gd2 peer list" if more > 0 else text


def voters(session: Session, words: Parsed) -> None:
    body: dict[str, Any] = {}
    if words.name(0):
        body["voters"] = (
            0 if words.name(0) == AUTO else count("the number of voters", words.name(0))
        )
    if replace := words.count("replace-after"):
        body["replace-after-s"] = replace
    answer = (
        session.write("POST", "cluster", "voters", body=body)
        if body
        else session.get("cluster", "voters")
    )
    peers = peers_if_known(session)
    session.show(answer, lambda found: voters_text(found, peers, session.paint, stale=answer.stale))


def voters_text(
    found: dict[str, Any], peers: list[dict[str, Any]], paint: Paint, *, stale: bool = False
) -> str:
    if not found["wanted"]:
        return "This pool keeps its state in etcd, so it has no voters to show or set."
    by_id = {p["id"]: p for p in peers}
    short = len(found["voters"]) != found["wanted"]

    def state(peer: str) -> Cell:
        return (
            online_cell(bool(by_id[peer].get("online")), stale=stale)
            if peer in by_id
            else Cell("?", "warn")
        )

    rows = [[i, str(by_id.get(i, {}).get("name", "?")), state(i)] for i in found["voters"]]
    lines = [
        f"Set:           {found['set'] or 'auto, by the size of the pool'}",
        f"Wanted:        {found['wanted']}",
        f"Voting:        {paint('warn' if short else 'good', str(len(found['voters'])))}"
        + (" (voters are added or removed one at a time)" if short else ""),
        f"Replaced:      when offline for {found['replace-after-s']} s, by a learner",
        "",
        table(["UUID", "Name", "State"], rows, paint, title=1),
    ]
    return "\n".join(lines)


def openapi(session: Session, words: Parsed) -> None:
    with verbatim():
        emit(session.client.raw("openapi.json", prefix="")[0].decode())


COMMANDS = {
    "openapi": Spec(
        Grammar(""),
        "Print the daemon's OpenAPI document (/openapi.json), which describes every REST route "
        "with its request and response.",
        openapi,
        examples=("gd2 cluster openapi > openapi.json",),
    ),
    "voters": Spec(
        Grammar(
            "[N|auto] [replace-after SECONDS]",
            optional=("N",),
            words=(
                Word(
                    "replace-after",
                    "count",
                    help="Replace a voter that has been offline for this long.",
                ),
            ),
        ),
        "Show the voters (the peers that elect the leader and confirm changes), or set their "
        "number.\n\n"
        "The number can be 1, 3, 5 or 7, and is limited by the number of peers. With auto, it "
        "depends on the size of the pool. With replace-after, a voter that is offline for that "
        "many seconds is replaced by a learner (a non-voting peer).",
        voters,
        examples=("gd2 cluster voters 5",),
    ),
    "status": Spec(
        Grammar(""),
        "Show the quorum, leader, term, log position and the role of each peer.\n\n"
        "The result is the view of the peer that receives the request. The command also works "
        "without a quorum.",
        status,
        examples=("gd2 cluster status",),
    ),
}
