"""Checks a feature when the daemon starts, so that a mistake is found before anyone uses it."""

from collections.abc import Mapping
from types import UnionType
from typing import Union, get_args, get_origin

import msgspec

from gd2raft.commands.extension_checks import NAME, check_command, check_step
from gd2raft.core import model
from gd2raft.core.plan import BadExtension
from gd2raft.extension.feature import Feature

BUILT_IN_VOLFILES = ("shd/", "rebalance/", "gd2-repair/")


def check_feature(feature: Feature) -> None:
    """Raise BadExtension if a part of the feature cannot work."""
    what = f"feature {feature.name!r:.200}"
    if not isinstance(feature.name, str) or not NAME.fullmatch(feature.name):
        raise BadExtension(f"{what}: use lowercase letters, digits and hyphens in its name")
    _check_types(what, feature)
    for command in feature.commands:
        check_command(command)
    for step in feature.steps:
        check_step(step.kind, step.do, step.undo)
        if step.kind.undoable and step.undo is None:
            raise BadExtension(
                f"step {step.kind.name!r} is declared undoable but has no undo; add an undo "
                "function, or declare the step as not undoable"
            )
    for controller in feature.controllers:
        if isinstance(controller.watches, str) or not all(controller.watches):
            raise BadExtension(
                f"controller {controller.name!r}: watches must be a tuple of key prefixes, "
                'such as ("volumes/",)'
            )
    own = f"{model.FEATURES}{feature.name}/"
    for records in feature.records:
        if not records.prefix.startswith(own):
            raise BadExtension(f"{what}: the key prefix {records.prefix!r} must start with {own}")
    for volfiles in feature.volfiles:
        first, slash, _ = volfiles.prefix.partition("/")
        if not (first and slash) or volfiles.prefix.startswith(BUILT_IN_VOLFILES):
            raise BadExtension(
                f"{what}: the volfile prefix {volfiles.prefix!r} would hide other volfiles; "
                f"use one such as {feature.name}/"
            )


def _check_types(what: str, feature: Feature) -> None:
    """Find the common slips, such as a missing comma in a tuple, that only mypy would notice."""
    for field in msgspec.structs.fields(Feature)[1:]:
        value, item = getattr(feature, field.name), get_args(field.type)[-1]
        choices = get_args(item) if get_origin(item) in (Union, UnionType) else (item,)
        expected = tuple(get_origin(choice) or choice for choice in choices)
        parts = value.values() if isinstance(value, Mapping) else value
        if not isinstance(value, get_origin(field.type)) or not all(
            isinstance(part, expected) for part in parts
        ):
            raise BadExtension(
                f"{what}: {field.name} must be a {get_origin(field.type).__name__.lower()} of "
                f"{' or '.join(kind.__name__ for kind in expected)}"
            )
