"""Changes the settings, accounts and notifications of the whole pool."""

from bench.admin.draws.dice import Dice, Draws
from bench.admin.events import Event, gd2
from bench.admin.placeholders import API_TOKEN, RECEIVER
from bench.admin.state import MULTIPLEX, SHARED_STORAGE

DRAWS = Draws()
USER = "ann"
WEBHOOK = f"http://{RECEIVER}/events"
ABSENT_FINDING = "ETCD_FULL"
"""A mute of a finding that can occur would hide it from the checks."""


@DRAWS.add("cluster set", weight=1.5)
def multiplex(dice: Dice) -> list[Event]:
    return [gd2("cluster set", MULTIPLEX, "off" if dice.state.is_multiplexed() else "on")]


@DRAWS.add("cluster set", weight=0.7)
def shared_storage(dice: Dice) -> list[Event]:
    switch = "disable" if dice.state.view.volume(SHARED_STORAGE) else "enable"
    return [gd2("cluster set cluster.enable-shared-storage", switch)]


@DRAWS.add("cluster voters", "cluster upgrade", "cluster rekey", weight=1.5)
def change_cluster(dice: Dice) -> list[Event]:
    event = dice.one_of(
        gd2("cluster voters", dice.one_of("3", "5", "auto")),
        gd2("cluster upgrade", dice.one_of("hold", "auto")),
        gd2("cluster rekey"),
    )
    return [event]


@DRAWS.add("user add", "user set", "user renew", "user remove", "token create", "token revoke")
def change_account(dice: Dice) -> list[Event]:
    volume = dice.volume().name
    if f"users/{USER}" not in dice.state.items:
        return [gd2("user add", USER, "role operator volume", volume), gd2("token create", USER)]
    event = dice.one_of(
        gd2("user set", USER, "role viewer volume", volume),
        gd2("user renew", USER),
        gd2("user remove", USER),
        gd2("token revoke", API_TOKEN),
    )
    return [event]


@DRAWS.add("webhook add", "webhook remove", weight=0.7)
def change_webhook(dice: Dice) -> list[Event]:
    if dice.state.names_below("webhooks/"):
        return [gd2("webhook remove", WEBHOOK)]
    return [gd2("webhook add", WEBHOOK, dice.maybe("token exposed"))]


@DRAWS.add("alert add", "alert remove", "alert heartbeat", weight=0.5)
def change_alerts(dice: Dice) -> list[Event]:
    if dice.chance(0.3):
        return [gd2("alert heartbeat", dice.one_of(f"http://{RECEIVER}/alive", "off"))]
    if dice.state.names_below("features/alerts/receivers/"):
        return [gd2("alert remove chat")]
    return [gd2(f"alert add json://{RECEIVER}/alerts name chat")]


@DRAWS.add("health", weight=0.3)
def mute(dice: Dice) -> list[Event]:
    if dice.state.names_below("health/mutes/"):
        return [gd2("health unmute", ABSENT_FINDING)]
    return [gd2("health mute", ABSENT_FINDING, "for 2h")]
