"""Format snapshots, their settings and their schedules. This module performs no I/O."""

from typing import Any

from gd2cli.output.tables import Cell, Paint, size, table
from gd2cli.problems import clean

Body = dict[str, Any]

NONE = "No snapshots present"
PERIODS = ("hourly", "daily", "weekly", "monthly")


def moment(timestamp: str | None) -> str:
    """Format a time that the server reports in UTC.

    >>> moment("2026-01-31T23:00:00Z"), moment(None)
    ('2026-01-31 23:00:00 UTC', '-')
    """
    return f"{timestamp[:19].replace('T', ' ')} UTC" if timestamp else "-"


def mount_source(info: Body) -> str:
    host = info["snapinfo"]["subvols"][0]["bricks"][0]["host"] or "HOST"
    return f"{host}:/snaps/{info['name']}/{info['parentname']}"


def listing(groups: list[Body], paint: Paint) -> str:
    snapshots = (info for group in groups for info in group["snaps"])
    rows = [
        (s["name"], s["parentname"], moment(s["created-at"]), s["active"], _remark(s))
        for s in snapshots
    ]
    return (
        table(["Name", "Volume", "Created", "Active", "Description"], rows, paint) if rows else NONE
    )


def _remark(info: Body) -> str:
    remark = str(info["description"]) or ", ".join(info["periods"])
    return f"(may be corrupt) {remark}".rstrip() if info.get("warning") else remark


def details(snapshots: list[Body]) -> str:
    return "\n\n".join(map(_details, snapshots)) or NONE


def _details(info: Body) -> str:
    fields = {
        "Snapshot": info["name"],
        "Snapshot ID": info["id"],
        "Volume": info["parentname"],
        "Type": info["snapinfo"]["type"],
        "Created": moment(info["created-at"]),
        "Description": info["description"],
        "Schedule": ", ".join(info["periods"]),
        "Clients paused": f"{info['pause-ms']:.0f} ms" if info["pause-ms"] else "",
        "Bricks without a copy": ", ".join(info["missing-bricks"]),
        "Warning": info.get("warning"),
        "Status": "activated" if info["active"] else "deactivated",
        "Mount as": mount_source(info) if info["active"] else "",
    }
    return "\n".join(clean(f"{label}: {value}") for label, value in fields.items() if value)


def statuses(found: list[Body], paint: Paint) -> str:
    return "\n\n".join(_status(status, paint) for status in found) or NONE


def _status(status: Body, paint: Paint) -> str:
    state = "activated" if status["active"] else "deactivated"
    bricks = status["snapbrickstatus"]
    heads = ["Copy of brick", "Online", "Port", "Pid", "Storage", "Size", "Used"]
    lines = [
        clean(f"Snapshot {status['snaps']} of volume {status['parentname']} ({state})"),
        table(heads, [_brick_row(brick, status["active"]) for brick in bricks], paint),
    ]
    for each in bricks:
        if why := each["brick"].get("error") if each["brick"]["known"] else "its peer is offline":
            lines.append(paint("warn", clean(f"{each['source']}: {why}")))
    return "\n".join(lines)


def _brick_row(row: Body, active: bool) -> list[object]:
    brick, storage = row["brick"], row["lvs-data"]
    online = Cell("Y", "good") if brick["online"] else Cell("N", "bad" if active else "")
    percent = storage["datapercentage"]
    return [
        row["source"],
        online if brick["known"] else Cell("?", "warn"),
        brick["port"] or "-",
        brick["pid"] or "-",
        f"{storage['backend']} {storage['vgname'] or storage['device']}".strip() or "-",
        size(storage["size"]) if storage["size"] else "-",
        "-" if percent is None else f"{percent:.1f} %",
    ]


def settings(config: Body, paint: Paint) -> str:
    lines = [
        f"snap-max-hard-limit: {config['snap-max-hard-limit']}",
        f"snap-max-soft-limit: {config['snap-max-soft-limit']} %",
        *(
            f"{name}: {'enable' if config[name] else 'disable'}"
            for name in ("auto-delete", "activate-on-create")
        ),
    ]
    rows = [
        (v["volume"], v["count"], v["effective-soft-limit"], v["effective-hard-limit"])
        for v in config["volumes"]
    ]
    if rows:
        lines += ["", table(["Volume", "Snapshots", "Soft limit", "Hard limit"], rows, paint)]
    return "\n".join(lines)


def schedules(found: list[Body], paint: Paint) -> str:
    if not found:
        return "No snapshot schedules"
    heads = ["Volume", *map(str.capitalize, PERIODS), "At (UTC)", "Last run", "Next run"]
    rows = [
        [
            s["volume"],
            *(s[p] or "-" for p in PERIODS),
            s["at"],
            moment(s["last-run"]),
            moment(s["next-run"]),
        ]
        for s in found
    ]
    missed = (f"{s['volume']}: a run was missed: {s['missed']}" for s in found if s["missed"])
    return "\n".join([table(heads, rows, paint), *(paint("warn", clean(line)) for line in missed)])
