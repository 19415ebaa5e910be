"""Finds the built-in parts and the features, checks them, and merges them into one registry.

The daemon builds the registry once and hands its parts down, so no lower layer names a feature.
"""

import importlib
import pkgutil
from collections.abc import Callable, Iterable, Sequence
from functools import cache
from types import ModuleType
from typing import Any

import gd2raft.commands
import gd2raft.features
import gd2raft.steps
from gd2raft import __version__
from gd2raft.core.amend import amended
from gd2raft.core.extensions import load_all
from gd2raft.core.follow_ups import followed
from gd2raft.core.guards import holdings
from gd2raft.core.monitoring import feature_checks
from gd2raft.core.options import own_options
from gd2raft.core.plan import BadExtension, Command
from gd2raft.core.pool import duties, feature_levels
from gd2raft.core.volumes import known_damage
from gd2raft.core.volumes.volume_services import VOLUME_SERVICES
from gd2raft.daemon.admission import built_in
from gd2raft.daemon.admission.guards import guarded
from gd2raft.daemon.controllers import fragments
from gd2raft.extension.checks import check_feature
from gd2raft.extension.feature import Feature
from gd2raft.gluster.built_in_queries import QUERIES
from gd2raft.gluster_cli.table import PLACEHOLDERS, PROCEDURES
from gd2raft.healing import (
    fragment_times,
    half_created,
    missed_writes,
    missing_links,
    shard_directories,
)
from gd2raft.healing.marking import DIRTY_ROOT, UNRECORDED
from gd2raft.rest.command_routes import REPLIES, endpoint_of
from gd2raft.steps.step import StepCode

CAN_CLONE = "storage.copy"
"""Release 1.4 refuses clones while a peer does not report this step, although it never runs it.

Delete it when 1.4 can no longer share a pool with this release.
"""


class Registry:
    """The parts of all features. Raises BadExtension if two of them conflict."""

    def __init__(self, features: Sequence[Feature]) -> None:
        def index[K, T](what: str, parts: Callable[[Feature], Iterable[tuple[K, T]]]) -> dict[K, T]:
            return _index(what, features, parts)

        self.features = index("feature", lambda f: [(f.name, f)])
        self.commands = index("command", lambda f: ((c.name, c) for c in f.commands))
        self.steps = index("step", lambda f: ((s.kind.name, s) for s in f.steps))
        self.queries = index("query", lambda f: ((q.name, q) for q in f.queries))
        self.procedures = PLACEHOLDERS | index("procedure", lambda f: f.gluster_cli.items())
        services = index("service", lambda f: ((s.key, s) for s in f.services))
        volfiles = index("volfile prefix", lambda f: ((v.prefix, v) for v in f.volfiles))
        records = index("key prefix", lambda f: ((r.prefix, r) for r in f.records))
        sections = index("pool file key", lambda f: (((type(s), s.key), s) for s in f.pool_file))
        replies = index("reply kind", lambda f: f.replies.items())

        self.step_kinds = {name: step.kind for name, step in self.steps.items()}
        marks = feature_levels.marks(__version__)
        self.abilities = tuple(sorted((*self.steps, *marks, CAN_CLONE)))
        """What this daemon reports to the pool: its steps, its version and its feature level."""
        self.feature_services = tuple(services.values())
        self.services = (*VOLUME_SERVICES, *self.feature_services)
        self.volfiles = tuple(volfiles.values())
        self.records = tuple(records.values())
        self.sections = tuple(sections.values())
        self.admission = tuple(entry for f in features for entry in f.admission)
        self.rules = built_in.rules_around(rule for f in features for rule in f.rules)
        self.controllers = tuple(entry for f in features for entry in f.controllers)
        self.metrics = tuple(entry for f in features for entry in f.metrics)
        self.endpoints = (
            *(endpoint_of(command, replies) for command in self.commands.values()),
            *(endpoint for f in features for endpoint in f.routes),
        )
        for feature in features:
            for name in sorted(set(feature.requires) - self.features.keys()):
                raise BadExtension(
                    f"feature {feature.name!r} requires {name!r}, which is not installed"
                )
            for name, amend in feature.amend.items():
                self.commands[name] = amended(self._extended(feature, name), amend)
        self.commands = {name: guarded(each, self.rules) for name, each in self.commands.items()}
        for feature in features:
            for name, further in feature.follow_ups.items():
                self.commands[name] = followed(
                    self._extended(feature, name), further, self.commands
                )

    def _extended(self, feature: Feature, name: str) -> Command[Any]:
        if name not in self.commands:
            raise BadExtension(
                f"feature {feature.name!r} amends the command {name!r}, which does not exist"
            )
        return self.commands[name]


@cache
def registry() -> Registry:
    """Return the registry of this installation. Raises BadExtension."""
    manifests = _modules(gd2raft.features, ".manifest")
    installed = [_single_parts(), *load_all("gd2raft.features", Feature)]
    for feature in installed:
        check_feature(feature)
    features = [_built_in(), *(manifest.FEATURE for manifest in manifests), *installed]
    own_options.register(option for feature in features for option in feature.options)
    feature_checks.register(check for feature in features for check in feature.health)
    known_damage.register(source for feature in features for source in feature.damage)
    holdings.register(source for feature in features for source in feature.holdings)
    duties.register(source for feature in features for source in feature.duties)
    return Registry(features)


def commands() -> dict[str, Command[Any]]:
    return registry().commands


def steps() -> dict[str, StepCode[Any]]:
    return registry().steps


def abilities() -> tuple[str, ...]:
    return registry().abilities


def _built_in() -> Feature:
    """Collect every `COMMAND` of `gd2raft.commands`, and every `STEP` or `STEPS` of `gd2raft.steps`."""
    step_modules = _modules(gd2raft.steps)
    return Feature(
        name="gd2raft",
        commands=[m.COMMAND for m in _modules(gd2raft.commands) if hasattr(m, "COMMAND")],
        steps=[
            *(module.STEP for module in step_modules if hasattr(module, "STEP")),
            *(step for module in step_modules for step in getattr(module, "STEPS", ())),
        ],
        replies=REPLIES,
        gluster_cli=PROCEDURES,
        queries=(
            *QUERIES,
            DIRTY_ROOT,
            UNRECORDED,
            shard_directories.MARK,
            *fragments.QUERIES,
            half_created.REMOVE,
            fragment_times.READ,
            fragment_times.RAISE,
            missing_links.MISSING,
            missed_writes.WRITTEN,
            missed_writes.ACCUSE,
        ),
    )


def _single_parts() -> Feature:
    """Collect the commands and steps that other packages offer without a manifest."""
    return Feature(
        name="entry-points",
        commands=load_all("gd2raft.commands", Command),
        steps=load_all("gd2raft.steps", StepCode),
    )


def _modules(package: ModuleType, suffix: str = "") -> list[ModuleType]:
    names = (module.name for module in pkgutil.iter_modules(package.__path__))
    return [importlib.import_module(f"{package.__name__}.{name}{suffix}") for name in names]


def _index[K, T](
    what: str, features: Sequence[Feature], parts: Callable[[Feature], Iterable[tuple[K, T]]]
) -> dict[K, T]:
    found: dict[K, T] = {}
    owners: dict[K, str] = {}
    for feature in features:
        for key, part in parts(feature):
            code = getattr(part, "plan", None) or getattr(part, "do", None)
            owner = code.__module__ if code else f"feature {feature.name}"
            if key in found:
                raise BadExtension(
                    f"the {what} {key!r} is defined twice, in {owners[key]} and {owner}; "
                    "rename one, or uninstall its package"
                )
            found[key], owners[key] = part, owner
    return found
