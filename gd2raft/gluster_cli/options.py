"""Handles `gluster volume set`, `get` and `reset`, for one volume or for the pool (`all`)."""

import asyncio
import errno
import itertools
import os
from collections import Counter
from collections.abc import Mapping
from typing import Any

from gd2raft.commands import lookup
from gd2raft.core import model
from gd2raft.core.options import options, tcp_timeouts
from gd2raft.core.plan import CommandError
from gd2raft.core.security import client_lists, rest_options
from gd2raft.core.security.secret_options import shown_options
from gd2raft.core.volumes.gluster_versions import GLUSTERFS_11
from gd2raft.gluster_cli import option_order, option_words
from gd2raft.gluster_cli.call import GlusterCall, Refusal
from gd2raft.gluster_cli.option_help import help_text
from gd2raft.gluster_cli.suggest import did_you_mean
from gd2raft.gluster_cli.wire import Values
from gd2raft.rest.schemas import GlobalOptionInfo, OptionInfo, VolumeInfo
from gd2raft.rest.v1.options import of_kind

ALL = "all"
OF_VOLUME, OF_POOL = "/v1/volumes/{volume}/options", "/v1/cluster/options"
BAD_OPTION, OP_VERSION = "bad-option", "cluster.op-version"
STATEDUMP_PATH = "server.statedump-path"
QUORUM = ("cluster.quorum-type", "auto")
"""This value follows from the replica count, and is shown as if it had been set."""
USE_GET_ALL = (" " * 42).join(
    (
        "Warning: support to get",
        "global option value using volume get",
        "<volname>` will be deprecated from",
        "next release. Consider using `volume",
        "get all` instead for global options",
    )
)
PROTECTED_STAY = "All unprotected fields were reset. To reset the protected fields, use 'force'."
HELP, HELP_XML = "help", "help-xml"


async def set_options(call: GlusterCall) -> Values:
    if HELP in call.values or HELP_XML in call.values:
        return {"help-str": await help_text(call, as_xml=HELP_XML in call.values)}
    wanted = {}
    # `count` is not reliable: it depends on how the options were given.
    for number in itertools.count(1):
        if (name := call.values.get(f"key{number}")) is None:
            break
        wanted[name] = call.text(f"value{number}")
    await check_as_glusterd(call, wanted)
    try:
        return await change(call, wanted)
    except CommandError as error:
        # A running job also forbids other options, for which glusterd has no message.
        if error.code == "job-under-way" and _names_parallel_readdir(wanted):
            raise Refusal(option_words.AFTER_REBALANCE) from error
        if error.code == BAD_OPTION:
            for name in wanted:
                if words := wrong_option(call, name, wanted):
                    raise Refusal(words) from error
        raise


def _names_parallel_readdir(wanted: Mapping[str, str]) -> bool:
    return any(name.rpartition(".")[2] == "parallel-readdir" for name in wanted)


async def check_as_glusterd(call: GlusterCall, wanted: Mapping[str, str]) -> None:
    """Raise Refusal for two settings that glusterd refuses, but that the REST API accepts."""
    if (volume := call.view().volume(call.text("volname"))) is None:
        return
    known = (name for name in wanted if not options.is_user_option(name))
    for name in (name for name in known if not unknown(call, name)):
        option, value = options.find(call.api.option_table, name), wanted[name]
        # `gluster volume heal` first checks that no heal is pending, which this change would miss.
        if option.name == options.GRANULAR_HEAL and volume.state is not model.VolumeState.CREATED:
            raise Refusal(option_words.USE_HEAL)
        if option.name == STATEDUMP_PATH and not await asyncio.to_thread(os.path.isdir, value):
            raise Refusal(option_words.OF_OPTION[STATEDUMP_PATH].format(value=value))


async def change(call: GlusterCall, wanted: dict[str, str]) -> Values:
    if (name := call.text("volname")) == ALL:
        await call.change("POST", OF_POOL, {"options": wanted})
        return {}
    group = wanted.pop("group", "")
    if (current := call.view().volume(name)) is not None:
        wanted = tcp_timeouts.preserved(wanted, current.options)
    body = {"options": wanted, "group": group}
    volume: VolumeInfo = await call.change("POST", OF_VOLUME, body, volume=name)
    return {"vol-id": volume.id}


def wrong_option(call: GlusterCall, name: str, wanted: Mapping[str, str]) -> str:
    """Return glusterd's objection to one requested option, checking in glusterd's order."""
    if options.is_user_option(name):
        return ""
    if unknown(call, name):
        return f"option : {name} does not exist\n{suggestion(call, name)}"
    view, value = call.view(), wanted[name]
    option, volume = options.find(call.api.option_table, name), view.volume(call.text("volname"))
    if option.name == OP_VERSION:
        return option_words.wrong_op_version(view, value, of_pool=volume is None)
    have = {**view.global_options(), **(volume.options if volume else {}), **wanted}
    return (
        option_words.wrong_command(option, value)
        or option_words.wrong_volume(option, volume, have)
        or option_words.wrong_scope(option, of_pool=volume is None)
        or option_words.wrong_value(option, value, volume)
    )


def unknown(call: GlusterCall, name: str) -> bool:
    if options.is_user_option(name):
        return False
    try:
        options.find(call.api.option_table, name)
    except options.OptionRefused:
        return True
    return False


def suggestion(call: GlusterCall, name: str) -> str:
    return did_you_mean(call.api.option_table.options, name)


async def get_options(call: GlusterCall) -> Values:
    name, key = call.text("volname"), call.text("key")
    if key == ALL:
        return numbered(await all_options(call, name))
    if name != ALL and (own := _own_option(call, name, key)):
        one: OptionInfo = await call.get(OF_VOLUME + "/{option}", volume=name, option=own.name)
        return numbered([(one.name, shown(one.name, one.value, one.modified))])
    known = await of_pool(call) if name == ALL else await of_volume(call, name)
    if options.is_user_option(key):
        if key not in known:
            raise Refusal("", 0, ret=-errno.ENOENT)
        return numbered([(key, known[key])])
    if unknown(call, key):
        raise Refusal(suggestion(call, key), 0)
    option = options.find(call.api.option_table, key)
    if option.name not in known:
        raise Refusal(option_words.wrong_scope(option, of_pool=True), 0)
    if name == ALL or option.scope != "pool":
        return numbered([(option.name, known[option.name])])
    if option.name.endswith("op-version"):
        known = await of_pool(call)
    return {**numbered([(option.name, known[option.name])]), "warning": USE_GET_ALL}


def _own_option(call: GlusterCall, name: str, key: str) -> options.Option | None:
    """Return the option that `key` names, if it is one for this volume. It can be read alone."""
    if options.is_user_option(key) or unknown(call, key):
        return None
    option = options.find(call.api.option_table, key)
    return option if of_kind([option], lookup.volume(call.view(), name)) else None


def numbered(pairs: list[tuple[str, str]]) -> Values:
    found = {"count": str(len(pairs))}
    for number, (name, value) in enumerate(pairs, 1):
        found |= {f"key{number}": name, f"value{number}": value}
    return found


async def all_options(call: GlusterCall, name: str) -> list[tuple[str, str]]:
    """Return the options that glusterd always lists, followed by any others that are set."""
    if name == ALL:
        known = await of_pool(call)
        return [(option, known[option]) for option in option_order.OF_POOL if option in known]
    known, view = await of_volume(call, name), call.view()
    given = {
        **view.global_options(),
        **shown_options(client_lists.applied(view, lookup.volume(view, name)).options),
    }
    table, me = call.api.option_table.options, view.peer(call.api.peer_id)
    if me is not None and me.op_version_max >= GLUSTERFS_11:
        absent = option_order.GONE_IN_11
    else:
        newer = (o.name for o in table.values() if o.op_version >= GLUSTERFS_11)
        absent = frozenset(newer)
    times: Counter[str] = Counter()
    found = []
    for option in filter(known.__contains__, option_order.LISTED):
        times[option] += 1
        if option in absent:
            continue
        again = None if option in given else option_order.AGAIN.get((option, times[option]))
        found.append((option, again or known[option]))
    return found + [pair for pair in given.items() if pair[0] in table and pair[0] not in times]


async def of_pool(call: GlusterCall) -> dict[str, str]:
    found: list[GlobalOptionInfo] = await call.get(OF_POOL)
    return {o.key: o.value if o.modified else f"{o.value} (DEFAULT)" for o in found}


async def of_volume(call: GlusterCall, name: str) -> dict[str, str]:
    """Return the value of every option, including those for the pool or other volume types."""
    table, pool = call.api.option_table.options, call.view().global_options()
    found: list[OptionInfo] = await call.get(OF_VOLUME, volume=name)
    values = {**rest_options.defaults(call.view()), **pool}
    others = {
        option.name: shown(option.name, values.get(option.name, default), option.name in pool)
        for option in table.values()
        for default in (options.default_of(option),)
    }
    return others | {o.name: shown(o.name, o.value, o.modified) for o in found}


def shown(name: str, value: str, is_set: bool) -> str:
    """
    >>> shown("client.ssl", "off", False), shown("cluster.lookup-optimize", "on", False)
    ('off', 'on (DEFAULT)')
    """
    plain = is_set or name in option_order.PLAIN or (name, value) == QUORUM
    return value if plain else f"{value} (DEFAULT)"


async def reset_options(call: GlusterCall) -> Values:
    name, key = call.text("volname"), call.values.get("key", ALL)
    if key != ALL and unknown(call, key):
        raise Refusal(f"Option {key} does not exist\n{suggestion(call, key)}")
    body: dict[str, Any] = {"all": True} if key == ALL else {"options": [key], "if-set": True}
    if name == ALL:
        await call.change("DELETE", OF_POOL, body)
        return {}
    body["force"] = call.number("force") == 1
    volume: VolumeInfo = await call.change("DELETE", OF_VOLUME, body, volume=name)
    table = call.api.option_table.options
    left = (table[option] for option in volume.options if option in table)
    if key == ALL and not body["force"] and any(options.reset_keeps(o, False) for o in left):
        raise Refusal(PROTECTED_STAY, 0, {"vol-id": volume.id}, ret=0)
    return {"vol-id": volume.id}
