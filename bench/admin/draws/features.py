"""Uses the features of one volume: checks, quota, bitrot detection, TLS and diagnostics."""

from bench.admin.administrator import RESTORED
from bench.admin.draws.dice import Dice, Draws, Unfit
from bench.admin.events import Event, gd2
from bench.admin.placeholders import NEW_PATH
from bench.admin.state import type_of
from gd2raft.core.security import volume_authority
from gd2raft.core.volumes.stored_format import is_on

DRAWS = Draws()


def _new_certificate() -> Event:
    return gd2("client certificate client folder", NEW_PATH)


@DRAWS.add("volume check", weight=2)
def check(dice: Dice) -> list[Event]:
    how = dice.one_of("", "--deep", "--deep --wait", "stop", "schedule quick daily", "schedule off")
    return [gd2("volume check", dice.started().name, how)]


@DRAWS.add("volume repair", weight=1.5)
def repair(dice: Dice) -> list[Event]:
    return [gd2("volume repair", dice.started().name, dice.maybe("--wait"))]


@DRAWS.add("volume kept", weight=0.7)
def use_kept_copies(dice: Dice) -> list[Event]:
    restore = f"restore /top-{dice.random.randrange(3)}/file --to {RESTORED}"
    return [gd2("volume kept", dice.started().name, dice.one_of(restore, "purge --all"))]


@DRAWS.add("volume quota", "volume inode-quota", weight=3)
def quota(dice: Dice) -> list[Event]:
    """The limits are never reached, because a write that exceeds one can leave unequal copies."""
    volume = dice.started()
    command = ("volume quota", volume.name)
    path = "/" if type_of(volume).sharded else dice.one_of("/", "/mixed", "/top-1")
    limit = gd2(*command, dice.one_of(f"limit-usage {path} 900MB", f"limit-objects {path} 90000"))
    if not is_on(volume.options, "features.quota"):
        return [gd2(*command, "enable"), limit]
    other = dice.one_of("disable", f"remove {path}", "soft-timeout 10", "default-soft-limit 90%")
    return [
        dice.one_of(limit, gd2(*command, other), gd2("volume inode-quota", volume.name, "enable"))
    ]


@DRAWS.add("volume bitrot", weight=3)
def bitrot(dice: Dice) -> list[Event]:
    volume = dice.started()
    if not is_on(volume.options, "features.bitrot"):
        return [gd2("volume bitrot", volume.name, "enable")]
    how = dice.one_of("disable", "signing-time 1", "scrub ondemand", "scrub-frequency daily")
    return [gd2("volume bitrot", volume.name, how)]


@DRAWS.add("client certificate", "volume tls", weight=0.7)
def tls(dice: Dice) -> list[Event]:
    volume = dice.volume()
    if is_on(volume.options, "server.ssl"):
        return [gd2("volume tls", volume.name, "off")]
    return [_new_certificate(), gd2("volume tls", volume.name, "on")]


@DRAWS.add("client rekey", "client certificate", weight=0.5)
def rekey_clients(dice: Dice) -> list[Event]:
    if volume_authority.KEY not in dice.state.items:
        raise Unfit
    return [gd2("client rekey start"), _new_certificate(), gd2("client rekey commit")]


@DRAWS.add("volume rekey", weight=0.7)
def rekey(dice: Dice) -> list[Event]:
    return [gd2("volume rekey", dice.volume().name)]


@DRAWS.add("volume barrier", weight=0.3)
def barrier(dice: Dice) -> list[Event]:
    name = dice.started().name
    return [gd2("volume barrier", name, "enable"), gd2("volume barrier", name, "disable")]


@DRAWS.add("volume profile", "volume statedump", "volume log", "volume clear-locks")
def diagnose(dice: Dice) -> list[Event]:
    name = dice.started().name
    event = dice.one_of(
        gd2("volume profile", name, dice.one_of("start", "stop")),
        gd2("volume statedump", name, "fd"),
        gd2("volume log", name, "rotate"),
        gd2("volume clear-locks", name, "/mixed/untouched kind granted posix"),
    )
    return [event]
