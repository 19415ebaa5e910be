"""gd2 status: the pool's health, peers, volumes, space and jobs on one screen."""

from functools import partial
from typing import Any

from gd2cli.commands.waiting import UNFINISHED, refills_of
from gd2cli.output.health_text import brief_lines, count_of, entries_of, tally
from gd2cli.output.tables import Cell, Paint, counted, size, table
from gd2cli.output.wrapping import wrapped
from gd2cli.parallel import in_parallel
from gd2cli.problems import Problem, clean
from gd2cli.spec import Spec
from gd2cli.words import Grammar, Parsed
lazy from gd2cli.output.refill_text import refill_text
lazy from gd2cli.session import Session

PARTS = {
    "health": ("health",),
    "cluster": ("cluster", "status"),
    "capacity": ("capacity",),
    "jobs": ("jobs",),
}
ENTRIES_MAX, PEERS_MAX, VOLUMES_MAX = 5, 8, 12
NEARLY_FULL, FULL = 0.85, 0.95
SPACE = ["Size", "Used", "Free", "Use%"]
Json = dict[str, Any]


def status(session: Session, words: Parsed) -> None:
    warnings: list[str] = []  # They are shown only if the command does not fail as a whole.

    def part(path: tuple[str, ...]) -> Any:
        try:
            answer = session.client.get(*path, brief=session.settings.output == "table")
        except Problem as problem:
            if path == PARTS["health"]:
                raise
            if problem.code != "role-needed":  # A user of one volume cannot see the peers.
                warnings.append(f"cannot read {' '.join(path)}: {problem.message}")
            return None
        warnings.extend(answer.warnings)
        return answer.data

    reads = {name: partial(part, path) for name, path in PARTS.items()}
    found = in_parallel({**reads, "refills": partial(refills_of, session)})
    session.warn(tuple(dict.fromkeys(warnings)))
    session.show_data(found, lambda data: status_text(data, session.paint))


def status_text(data: Json, paint: Paint) -> str:
    capacity = data["capacity"] or {"size": {"capacity": 0}, "volumes": [], "peers": []}
    summary = [
        *_health(data["health"], paint),
        *_pool(data["cluster"], paint),
        *_space(capacity, paint),
        *_devices(capacity, paint),
        *_kept(data["health"], paint),
        *_refills(data["refills"], paint),
        *_jobs(data["jobs"], data["health"], paint),
    ]
    blocks = [
        "\n".join(summary),
        _peers(data["cluster"], capacity, data["health"], paint),
        _volumes(capacity["volumes"], data["health"], paint),
    ]
    return "\n\n".join(filter(None, blocks))


def _health(health: Json, paint: Paint) -> list[str]:
    if health["healthy"]:
        return [f"Health:  {paint('good', 'healthy')}"]
    entries = [e for e in entries_of(health["findings"] or health["muted"]) if not e.is_notice]
    lines = [f"Health:  {paint('bad', tally(entries))} (`gd2 health` explains what to do)"]
    return lines + [line for entry in entries[:ENTRIES_MAX] for line in brief_lines(entry, paint)]


def _pool(cluster: Json | None, paint: Paint) -> list[str]:
    if cluster is None:
        return []
    online = sum(peer["online"] for peer in cluster["peers"])
    quorum = "" if cluster["quorum"] else ", " + paint("bad", "no quorum")
    if cluster["quorum"] and cluster.get("cut-off"):
        return [f"Peers:   {paint('bad', 'unknown, because this peer cannot reach the leader')}"]
    return [f"Peers:   {online} of {len(cluster['peers'])} online{quorum}"]


def _space(capacity: Json, paint: Paint) -> list[str]:
    raw = capacity["size"]
    if not raw["capacity"]:
        return []
    silent = sum(bool(peer["error"]) for peer in capacity["peers"])
    text = (
        f"{size(raw['used'])} of {size(raw['capacity'])} used ({_share(raw):.0%}), "
        f"{size(raw['free'])} free, counting every copy"
        + (f", without {counted(silent, 'peer')} that did not report" if silent else "")
    )
    texts = [text]
    if held := capacity.get("snapshots"):
        texts.append(f"Snapshots hold {size(held)} (`gd2 usage` shows each volume).")
    return _labelled("Space:   ", texts, paint)


def _devices(capacity: Json, paint: Paint) -> list[str]:
    """Show what is left for new volumes, which can be little although the disks are empty."""
    space = capacity.get("devices")
    if not space or not space["capacity"]:
        return []
    text = (
        f"{size(space['allocated'])} of {size(space['capacity'])} allocated to bricks "
        f"({space['allocated'] / space['capacity']:.0%}), {size(space['available'])} left for new "
        "or larger volumes"
    )
    return _labelled("Devices: ", [text], paint)


def _kept(health: Json, paint: Paint) -> list[str]:
    """Show the space of kept copies, which health reports as a notice for each volume."""
    found = [f for f in (*health["findings"], *health["muted"]) if f["code"] == "KEPT_COPIES"]
    if not found:
        return []
    texts = [finding["what"] for finding in found[:ENTRIES_MAX]]
    if count_of(found) > len(texts):
        texts.append(f"... and {count_of(found) - len(texts)} more volumes")
    volume = found[0]["about"]["name"] if len(found) == 1 else "VOLUME"
    texts.append(f"`gd2 volume kept {volume} purge --all` frees the space")
    return _labelled("Kept:    ", texts, paint)


def _refills(refills: list[Json], paint: Paint) -> list[str]:
    texts = [
        clean(f"{r['host']}:{r['path']} of {r['volume']}: {r['fraction']:.0%}, {refill_text(r)}")
        for r in refills[:ENTRIES_MAX]
    ]
    if len(refills) > len(texts):
        texts.append(f"... and {len(refills) - len(texts)} more")
    return _labelled("Refill:  ", texts, paint)


def _labelled(label: str, texts: list[str], paint: Paint) -> list[str]:
    labels = [label, *[" " * 9] * len(texts)]
    pairs = zip(texts, labels, strict=False)
    return [line for pair in pairs for line in wrapped(*pair, " " * 9, paint.prose_columns)]


def _jobs(jobs: list[Json] | None, health: Json, paint: Paint) -> list[str]:
    running = [
        clean(f"{job['kind']} of {job['volume']}: {counted(job['files'], 'file')} moved")
        for job in jobs or ()
        if job["status"] in UNFINISHED
    ]
    walks = [f for f in (*health["findings"], *health["muted"]) if f["code"] == "BRICK_WALK"]
    running += [clean(finding["what"]) for finding in walks[:ENTRIES_MAX]]
    if len(walks) > ENTRIES_MAX:
        running.append(f"... and {count_of(walks) - ENTRIES_MAX} more")
    return [] if jobs is None else _labelled("Jobs:    ", running or ["none running"], paint)


def _peers(cluster: Json | None, capacity: Json, health: Json, paint: Paint) -> str:
    if cluster is None:
        return ""
    sizes = {peer["id"]: peer["size"] for peer in capacity["peers"]}
    findings = (*health["findings"], *health["muted"])
    resting = {f["about"].get("peer-id") for f in findings if f["code"] == "PEER_MAINTENANCE"}

    def state(peer: Json) -> Cell:
        if peer["id"] in resting:
            return Cell("maintenance", "warn")
        return Cell("online", "good") if peer["online"] else Cell("offline", "bad")

    peers = sorted(cluster["peers"], key=lambda p: (state(p) == "online", p["name"]))
    rows = [
        [p["name"], state(p), p["role"], p["version"], *space_cells(sizes.get(p["id"]))]
        for p in peers[:PEERS_MAX]
    ]
    text = table(["Peer", "State", "Role", "Version", *SPACE], rows, paint)
    return text + _more(len(peers) - PEERS_MAX, "gd2 peer list")


def _volumes(volumes: list[Json], health: Json, paint: Paint) -> str:
    if not volumes:
        return "" if health["volumes"] else "There are no volumes."

    def state(volume: Json) -> Cell:
        return volume_state(volume, health)

    # Show the volumes that need attention first, and then the fullest.
    volumes = sorted(volumes, key=lambda v: (state(v).style in ("", "good"), -_share(v["size"])))
    rows = [
        [
            v["name"],
            state(v),
            v["type"],
            f"{v['bricks-online']}/{v['bricks']}",
            *space_cells(v["size"]),
        ]
        for v in volumes[:VOLUMES_MAX]
    ]
    text = table(["Volume", "State", "Type", "Bricks", *SPACE], rows, paint)
    text += _more(len(volumes) - VOLUMES_MAX, "gd2 status --json")
    if partial := [v["name"] for v in volumes[:VOLUMES_MAX] if not (v["complete"] or v["serving"])]:
        note = f"Not all bricks reported, so the figures of {', '.join(partial)} may be too low."
        text = "\n".join([text, *wrapped(note, columns=paint.prose_columns)])
    return text


def volume_state(volume: Json, health: Json) -> Cell:
    """Return the state that the daemon has computed, in the same words as the dashboard."""
    if volume["state"] != "Started":
        return Cell("not started" if volume["state"] == "Created" else "stopped")
    found = health["volume-states"].get(volume["name"], {"state": "serving"})
    text = found.get("remark") or found["state"]
    return Cell(text, {"serving": "good", "unavailable": "bad", "damaged": "bad"}.get(text, "warn"))


def _share(space: Json) -> float:
    """Return the used share as df does, which excludes the space that is reserved for root."""
    return float(space["used"] / max(1, space["used"] + space["free"]))


def space_cells(space: Json | None) -> list[str]:
    if not space or not space["capacity"]:
        return ["-"] * len(SPACE)
    share = _share(space)
    style = "bad" if share >= FULL else "warn" if share >= NEARLY_FULL else ""
    return [
        *(size(space[key]) for key in ("capacity", "used", "free")),
        Cell(f"{share:.0%}", style),
    ]


def _more(hidden: int, command: str) -> str:
    return f"\n... and {hidden} more (`{command}` shows all)" if hidden > 0 else ""


COMMANDS = {
    "status": Spec(
        Grammar(""),
        "Show the pool's health, peers, volumes, used and free space, and running jobs.\n\n"
        "A peer's space is that of its devices and of the file systems that hold its bricks. A "
        "volume's space is what df shows on a client. Volumes that share a disk also share its "
        "free space, so their sizes do not add up to the pool's. The used space of a device "
        "includes snapshots. A brick allocates its whole size, even while it is empty.",
        status,
        examples=("gd2 status", "gd2 status --json"),
    )
}
