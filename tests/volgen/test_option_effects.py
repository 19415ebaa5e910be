"""Every option either takes effect, or the answer to setting it says that it does not."""

import functools
from pathlib import Path

import pytest

import gd2raft
import gd2volgen
from gd2raft.core.options.ineffective_options import NO_EFFECT, why_no_effect, without_effect
from gd2raft.core.options.options import Option
from gd2volgen.tables import option_table

pytestmark = pytest.mark.fast

DAEMON, VOLGEN = Path(gd2raft.__file__).parent, Path(gd2volgen.__file__).parent
ONLY_VALIDATE_OR_WARN = (
    "gluster_cli",
    "takeover",
    "option_checks.py",
    "volume_remarks.py",
    "own_options.py",
)
OPTIONS = option_table().options


@functools.cache
def graph_source() -> str:
    return "".join((VOLGEN / name).read_text() for name in ("graphs.toml", "graph.py"))


@functools.cache
def daemon_source() -> str:
    files = (f for f in DAEMON.rglob("*.py") if set(f.parts).isdisjoint(ONLY_VALIDATE_OR_WARN))
    source = "".join(file.read_text() for file in files)
    for patterns in NO_EFFECT.values():
        for pattern in patterns:
            source = source.replace(f'"{pattern}"', "", 1)
    return source


def takes_effect(option: Option) -> bool:
    """Return whether the option reaches an xlator, shapes a graph or is read by the daemon."""
    xlators = (target.split()[0] for target in option.targets)
    return (
        any(f'"{xlator}"' in graph_source() for xlator in xlators)
        or f'{option.name}"' in graph_source()
        or f'"{option.name}"' in daemon_source()
    )


def test_every_option_takes_effect_or_is_listed_as_having_none() -> None:
    settable = (o for o in OPTIONS.values() if not o.set_by and len(o.values) != 1)
    assert [o.name for o in settable if not takes_effect(o) and not why_no_effect(o.name)] == []


def test_every_listed_name_is_an_option() -> None:
    listed = {pattern for patterns in NO_EFFECT.values() for pattern in patterns}
    assert {pattern for pattern in listed if "*" not in pattern} <= OPTIONS.keys()


def test_the_help_and_the_warnings_agree() -> None:
    for name, option in OPTIONS.items():
        warned = without_effect(option_table(), [name], {name: "7"})
        assert bool(warned) == bool(why_no_effect(name)), name
        assert warned or "has no effect" not in option.help, name


def test_short_names_are_recognized_and_a_default_value_causes_no_warning() -> None:
    stored = {"nfs.disable": "yes", "nfs.nlm": "on", "config.gfproxyd": "off", "user.a": "b"}
    (warning,) = without_effect(option_table(), ["nlm", *stored.keys() - {"nfs.nlm"}], stored)
    assert warning.startswith("nfs.nlm: stored without effect")
