"""Edits the lists of clients and the standing consents, and tries commands that would do harm."""

from bench.admin import placeholders
from bench.admin.draws.dice import Dice, Draws
from bench.admin.events import Event, gd2
from bench.admin.placeholders import CLIENT
from bench.admin.state import type_of
from bench.integrity.disks import BRICKS
from gd2raft.core.guards.consent import VOLUME_OPTION
from gd2raft.core.options.client_addresses import ALLOW
from gd2raft.core.security import client_lists

DRAWS = Draws()
ABSENT_CLIENT = "198.51.100.0/24"
"""No machine of the run has such an address."""


@DRAWS.add("client allow", "client remove", weight=1.5)
def edit_pool_list(dice: Dice) -> list[Event]:
    entry = dice.one_of(client_lists.EVERYBODY, ABSENT_CLIENT)
    is_listed = entry in client_lists.of_pool(dice.state.view)
    return [gd2("client remove" if is_listed else "client allow", entry)]


@DRAWS.add("client allow", "client remove", "volume reset", weight=1.5)
def edit_volume_list(dice: Dice) -> list[Event]:
    volume = dice.volume()
    if ABSENT_CLIENT not in volume.options.get(ALLOW, ""):
        return [gd2("client allow", ABSENT_CLIENT, "volume", volume.name)]
    event = dice.one_of(
        gd2("client remove", ABSENT_CLIENT, "volume", volume.name),
        gd2("volume reset", volume.name, ALLOW),
    )
    return [event]


@DRAWS.add("cluster set", "volume set", weight=0.7)
def store_consent(dice: Dice) -> list[Event]:
    """A consent to `exposure` endangers no file, and must not accept any other harm."""
    event = dice.one_of(
        gd2("cluster set accept", dice.one_of("power-cut", "power-cut,exposure")),
        gd2("volume set", dice.volume().name, VOLUME_OPTION, dice.one_of("exposure", "none")),
    )
    return [event]


@DRAWS.add("client remove")
def lock_the_client_out(dice: Dice) -> list[Event]:
    """This is typed only if its dry run is refused for the harm `mounts`."""
    volume = dice.started()
    return [
        gd2("client remove", CLIENT, f"volume {volume.name}" if ALLOW in volume.options else "")
    ]


@DRAWS.add("volume remove-brick")
def give_up_a_set(dice: Dice) -> list[Event]:
    """This is typed only if the set holds a file that nothing moves or deletes."""
    volume = dice.volume(lambda each: type_of(each).sets > 1)
    first = dice.random.randrange(type_of(volume).sets) * volume.set_size
    leaving = [placeholders.brick(volume.name, first + at) for at in range(volume.set_size)]
    return [gd2("volume remove-brick", volume.name, *leaving, "force")]


@DRAWS.add("volume create", "volume start")
def create_without_quorum(dice: Dice) -> list[Event]:
    """The administrator then types the command that the refusal prints."""
    name = dice.new_volume()
    create = gd2("volume create", name, "replica 2", *dice.new_set(2, BRICKS))
    return [create, gd2("volume start", name)]
