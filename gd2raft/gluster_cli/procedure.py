"""Describes one procedure of the RPC program that the `gluster` command calls."""

from collections.abc import Awaitable, Callable, Mapping
from typing import NamedTuple

from gd2raft.gluster_cli.call import GlusterCall
from gd2raft.gluster_cli.wire import Values
from gd2raft.gluster_cli.words import Table


class Procedure(NamedTuple):
    run: Callable[[GlusterCall], Awaitable[Values]]
    """Turns the request's dictionary into REST requests, and returns the dictionary to print."""
    for_all: bool = False
    """It is also served over TCP, to this machine, the peers and the listed clients."""
    changes: bool = False
    """It changes something, so a repeated call must not run it twice."""
    echo: bool = True
    """The reply repeats the request's dictionary, as `gluster` expects almost everywhere."""
    refusals: Table = {}
    """glusterd's wording of refusals, by error code. Scripts depend on it."""
    refusal_values: Mapping[str, str] = {}
    """Values that `gluster` needs in the reply to print a refusal."""
    file_names: tuple[str, ...] = ()
    """The prefixes of the keys whose values may be any bytes. Other values must be UTF-8."""
