"""Rules that apply to every built-in command and step."""

import msgspec
import pytest

from gd2raft.daemon import registry
from gd2raft.daemon.registry import steps

pytestmark = pytest.mark.fast


def test_every_command_and_step_has_one_name_and_every_undoable_step_an_undo() -> None:
    assert len({(c.route.method, c.route.path) for c in registry.commands().values()}) == len(
        registry.commands()
    )
    for name, code in steps().items():
        assert code.kind.name == name and (code.undo is not None or not code.kind.undoable)
        # Only steps that copy, restore or walk a whole brick may take longer.
        is_long = name.startswith(("diskcopy.", "directories.", "brick.compare", "brick.emptied"))
        # These two read a whole heal backlog.
        usual_s = 110 if name in ("brick.redundant", "brick.recoverable") else 60
        assert 0 < code.kind.timeout_s <= (6 * 3600 if is_long else usual_s)


def test_every_request_refuses_unknown_fields() -> None:
    for command in registry.commands().values():
        with pytest.raises(msgspec.ValidationError):
            msgspec.convert({"surprise": 1}, command.request)


def test_every_path_names_fields_of_its_request() -> None:
    for command in registry.commands().values():
        names = {part[1:-1] for part in command.route.path.split("/") if part.startswith("{")}
        assert names <= set(command.request.__struct_fields__), command.name
