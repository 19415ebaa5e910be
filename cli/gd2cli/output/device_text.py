"""Format devices and brick placements for display. This module performs no I/O."""

from typing import Any

from gd2cli.output.tables import Cell, Paint, size, table

STYLES = {"online": "good", "offline": "warn", "failed": "bad"}


def device_table(found: list[dict[str, Any]], paint: Paint) -> str:
    if not found:
        return "there are no devices; add one with: gd2 device add PEER PATH"
    heads = ["ID", "Device", "Provisioner", "State", "Size", "Free", "Bricks", "Zone"]
    rows = [
        [
            d["id"],
            f"{d['host']}:{d['device']}",
            d["provisioner"],
            Cell(d["state"], STYLES.get(d["state"], "")),
            size(d["size"]["capacity"]),
            free_cell(d),
            len(d["bricks"]),
            zone_text(d),
        ]
        for d in found
    ]
    return table(heads, rows, paint)


def free_cell(device: dict[str, Any]) -> str | Cell:
    """Format the recorded free space, and any amount that the file system is missing."""
    free, short = size(device["size"]["free"]), int(device.get("short", 0))
    return Cell(f"{free} ({size(short)} missing)", "bad") if short else free


def _remark(brick: dict[str, Any]) -> str:
    if brick.get("kept"):
        return "kept until its successor is full"
    return "leaving" if brick["leaving"] else ""


def device_text(device: dict[str, Any], paint: Paint) -> str:
    sizes = device["size"]
    lines = [
        f"Device:      {device['host']}:{device['device']}",
        f"ID:          {device['id']}",
        f"Provisioner: {device['provisioner']}",
        "State:       " + paint(STYLES.get(device["state"], ""), device["state"]),
        f"Size:        {size(sizes['capacity'])}, used {size(sizes['used'])}, free "
        f"{size(sizes['free'])}",
        f"Tags:        {tags_text(device['tags']) or '-'}",
    ]
    short = int(device.get("short", 0))
    lines += (
        [
            "Missing:     "
            + paint(
                "bad",
                f"{size(short)} of its size, because its file system has less space than recorded",
            )
        ]
        if short
        else []
    )
    lines += [f"Note:        {device['note']}"] if device["note"] else []
    rows = [
        [b["id"], b["volume"], size(b["size"]), b["path"], _remark(b)] for b in device["bricks"]
    ]
    return "\n".join(lines) + (
        "\n\n" + table(["Brick", "Volume", "Size", "Path", ""], rows, paint) if rows else ""
    )


def tags_text(found: dict[str, str]) -> str:
    return ",".join(f"{name}={value}" for name, value in found.items())


def placement_text(plan: dict[str, Any], paint: Paint) -> str:
    """Format the result of a dry run, which shows where the bricks would be placed."""
    rows = [
        [
            number,
            f"{b['host']}:{b['device-path'] or b['path']}",
            size(b["size"]) if b["size"] else "-",
            b["type"],
            zone_text(b),
        ]
        for number, bricks in enumerate(plan["sets"], 1)
        for b in bricks
    ]
    return (
        f"dry run: volume {plan['name']} would be created as follows; nothing was changed\n"
        + table(["Set", "Device", "Size", "Type", "Zone"], rows, paint)
    )


def zone_text(thing: dict[str, Any]) -> str:
    """Return the zone's name, or "-" for a peer that forms its own zone."""
    return "-" if thing["zone"] == thing["peer-id"] else str(thing["zone"])
