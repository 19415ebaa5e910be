"""Replicates one volume at a time to the second site, each time to a new secondary."""

from bench.admin.draws.dice import Dice, Draws, Unfit
from bench.admin.draws.volumes import SHARDS
from bench.admin.events import SECOND_SITE, Event, gd2, server_name
from bench.admin.placeholders import TOKEN
from bench.admin.state import type_of
from bench.integrity.disks import BRICKS

DRAWS = Draws()


def _there(*words: object) -> Event:
    return gd2(*words, at=SECOND_SITE)


@DRAWS.add(
    "volume create", "volume set", "volume start", "georep invite", "georep create", weight=1.5
)
def connect(dice: Dice) -> list[Event]:
    if dice.state.sessions():
        raise Unfit
    volume = dice.started()
    name = f"v{100 + dice.number()}"
    shards = [_there("volume set", name, SHARDS)] if type_of(volume).sharded else []
    return [
        _there("volume create", name, dice.new_brick(server_name(SECOND_SITE), BRICKS)),
        *shards,
        _there("volume start", name),
        _there("georep invite", name),
        gd2("georep create", volume.name, TOKEN, dice.maybe("no-wait", 0.7)),
    ]


@DRAWS.add("georep start", "georep stop", "georep pause", "georep resume", weight=2.5)
def switch(dice: Dice) -> list[Event]:
    session = dice.choose(dice.state.sessions())
    if session.state == "Started":
        return [gd2(dice.one_of("georep stop", "georep pause"), session.volume)]
    if session.state == "Paused":
        return [gd2("georep resume", session.volume)]
    return [gd2("georep start", session.volume, "no-wait")]


@DRAWS.add("georep config", "georep check", "georep repair", weight=1.5)
def look_after(dice: Dice) -> list[Event]:
    volume = dice.choose(dice.state.sessions()).volume
    event = dice.one_of(
        gd2("georep config", volume, dice.one_of("lag-limit=900", "sync-jobs=2")),
        gd2("georep check", volume, dice.maybe("--deep")),
        gd2("georep repair", volume, "--no-copies"),
    )
    return [event]


@DRAWS.add("georep failover", "georep failback", weight=0.7)
def change_roles(dice: Dice) -> list[Event]:
    volume = dice.choose(s for s in dice.state.sessions() if s.state == "Started").volume
    return [gd2("georep failover", volume), gd2("georep failback", volume)]


@DRAWS.add(
    "georep stop", "georep delete", "georep revoke", "volume stop", "volume delete", weight=1.5
)
def disconnect(dice: Dice) -> list[Event]:
    session = dice.choose(dice.state.sessions())
    return [
        gd2("georep stop", session.volume, "force"),
        gd2("georep delete", session.volume),
        _there("georep revoke", session.secondary_volume),
        _there("volume stop", session.secondary_volume),
        _there("volume delete", session.secondary_volume),
    ]
