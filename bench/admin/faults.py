"""Causes a fault, unless a set could not spare it. Each function returns whether it did."""

from bench.admin.contents import Contents
from bench.admin.events import Event, Kind, server_name
from bench.admin.kept_files import SAMPLE
from bench.admin.servers import Servers
from bench.admin.state import is_started, type_of
from bench.integrity.volume_types import VolumeType


def can_outvote_damage(kind: VolumeType) -> bool:
    """Return whether the other bricks of a set prove which copy is wrong."""
    if kind.data_bricks:
        return kind.width - kind.data_bricks > 1
    return kind.width > 2 and not kind.arbiter


def can_lose(servers: Servers, event: Event) -> bool:
    """Ask `ok-to-stop`, as before a reboot. The writers of a volume without redundancy pause."""
    if servers.without_daemon or event.at not in servers.reachable():
        return False
    if event.kind is Kind.KILL_DAEMON:
        query = "keep-bricks=true"
    else:
        lone = [v.name for v in servers.state.started() if not type_of(v).redundant]
        query = f"accept={','.join(lone)}" if lone else ""
    verdict = servers.rest("GET", f"/v1/peers/{server_name(event.at)}/ok-to-stop?{query}")
    return bool(verdict and verdict["ok"])


def fail_server(servers: Servers, event: Event) -> None:
    if event.kind is Kind.KILL_DAEMON:
        servers.lose_daemon(event.at)
    else:
        servers.lose_power(event.at)


def damage(servers: Servers, contents: Contents, position: int) -> bool:
    """Change the first byte of one brick's copies of the files that no writer touches.

    Self-heal can spread the damage of a file that was just written, so the volume must have been
    judged before. A second site could receive it, so the volume must have none.
    """
    record = contents.record
    state = servers.state
    bricks = state.bricks_of(record)
    is_settled = contents.was_judged and not (contents.damaged or contents.is_wrong)
    if not (is_settled and is_started(record) and can_outvote_damage(contents.kind)):
        return False
    is_changing = state.running_job(record) or state.is_being_moved(record)
    if position >= len(bricks) or is_changing or state.sessions(record.name):
        return False
    health = servers.rest("GET", "/v1/health")
    if not health or record.name in health["volume-states"] or health["muted"]:
        return False
    for copy in servers.brick_directory(bricks[position]).glob(SAMPLE):
        with copy.open("r+b") as file:
            if first := file.read(1):  # A link file is empty.
                file.seek(0)
                file.write(bytes([first[0] ^ 0x55]))
                contents.damaged = True
    return contents.damaged
