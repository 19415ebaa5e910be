"""The manifest in which a feature lists everything that it adds to the daemon."""

from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from typing import Any

import msgspec

from gd2raft.core.amend import Amend
from gd2raft.core.follow_ups import FollowUps
from gd2raft.core.guards.holdings import HoldingSource
from gd2raft.core.keyspace import KeySpace
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.options.options import Option
from gd2raft.core.plan import Command
from gd2raft.core.pool.duties import DutySource
from gd2raft.core.pool_file import Section
from gd2raft.core.volumes.known_damage import DamageSource
from gd2raft.extension.admission import Admission
from gd2raft.extension.controller import AnyController
from gd2raft.extension.rule import Rule
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster.diagnostics.query import AnyQuery
from gd2raft.gluster.services import Service, Volfiles
from gd2raft.gluster_cli.procedure import Procedure
from gd2raft.rest.command_routes import ReplyKind
from gd2raft.rest.routes import Endpoint
from gd2raft.steps.step import StepCode

Collector = Callable[[FeatureContext], Awaitable[Iterable[str]]]
"""Returns lines for /metrics (core/monitoring/exposition.py) without contacting other peers."""


class Feature(msgspec.Struct, frozen=True, kw_only=True):
    """A feature sets only the fields that it needs. Each field's type documents its rules."""

    name: str
    requires: Sequence[str] = ()
    """The features whose `records` module it imports. It may import nothing else of them."""

    # These parts are pure functions of the state.
    records: Sequence[KeySpace] = ()
    """The records that it stores. Their keys start with `features/NAME/`."""
    commands: Sequence[Command[Any]] = ()
    amend: Mapping[str, Amend] = {}
    """Changes to the plans of other commands, by command name."""
    follow_ups: Mapping[str, FollowUps] = {}
    """Further commands that run in the transaction of another command, by its name."""
    options: Sequence[Option] = ()
    """Its volume options, whose names start with `user.`. A rule on `OptionsChanged` guards one."""
    health: Sequence[HealthCheck] = ()
    damage: Sequence[DamageSource] = ()
    """The damage that it knows of. A damaged brick does not count as a complete copy."""
    holdings: Sequence[HoldingSource] = ()
    """What it keeps on bricks or disks, for the commands that give those up."""
    rules: Sequence[Rule] = ()
    """Guards for effects. Their checks run on the peer that received the request."""
    duties: Sequence[DutySource] = ()
    """The work for which it needs a peer. `ok-to-stop` and maintenance respect it."""
    pool_file: Sequence[Section] = ()
    """The keys that it adds to the file of `gd2 apply`."""

    # These parts run on the peer that received the request.
    admission: Sequence[Admission] = ()
    routes: Sequence[Endpoint] = ()
    """REST routes that do not change the state. Each command brings its own route."""
    replies: Mapping[str, ReplyKind] = {}
    """Additional values for `Route.reply`."""
    gluster_cli: Mapping[int | str, Procedure] = {}
    """Procedures of the `gluster` command by number, and helpers of `system:: execute` by name."""

    # These parts run on every peer.
    steps: Sequence[StepCode[Any]] = ()
    queries: Sequence[AnyQuery] = ()
    services: Sequence[Service] = ()
    volfiles: Sequence[Volfiles] = ()
    controllers: Sequence[AnyController] = ()
    metrics: Sequence[Collector] = ()
