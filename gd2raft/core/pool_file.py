"""The interface through which the core and features add sections to the pool file.

A section exports the current state for `gd2 spec`, and turns the wanted state into actions for
`gd2 diff` and `gd2 apply`. Both functions are pure. The engine (gd2raft/pool_file) parses and
validates the section according to its type, and publishes that type in the JSON Schema.

The type is built from `Entry` structs, dicts with text keys, lists, str, int, float, bool, Literal
and None. The members of a union must differ in shape: a single value, a list or a mapping.

`actions` should be a generator. The engine simulates each action as soon as it is yielded, so the
view always shows the state after all earlier actions of the plan.
"""

from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Any

import msgspec

from gd2raft.core import model
from gd2raft.core.plan import Refused, Request, View
from gd2raft.core.users import Role

Location = tuple[str | int, ...]
"""The keys and list indexes that lead to a value in the file."""


class Entry(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, rename="kebab"):
    """The base class of mappings with fixed keys. Use None for a key that the file leaves out."""


def described(text: str) -> msgspec.Meta:
    """Return an annotation with the description that editors show for a key."""
    return msgspec.Meta(description=text)


class Action(msgspec.Struct, frozen=True):
    """One command of a plan."""

    request: Request
    """The request of a registered command."""
    arguments: tuple[str, ...]
    """The equivalent command line, without `gd2` and without secrets."""
    at: Location = ()
    """The value that calls for the action, relative to the section."""
    destructive: str = ""
    """What the action deletes, shrinks or replaces. If set, `gd2 apply` needs an explicit flag."""
    note: str = ""
    """A consequence that the command line does not show."""
    after_job_of: str = ""
    """A volume whose running job must finish before the action can run."""
    simulate_as: Request | None = None
    """A request with the same outcome, if the action cannot be checked until that job has ended."""


class Drift(msgspec.Struct, frozen=True):
    """A difference that no command can remove, usually because the pool was changed by hand.

    Unlike an error in the file, it does not keep the rest of the plan from running.
    """

    message: str
    hint: str
    at: Location = ()


class Invalid(Refused):
    """A value in the file is wrong. `at` locates it, relative to the section that raises this."""

    code = "bad-pool-file"

    def __init__(self, message: str, *, at: Location = (), hint: str = "") -> None:
        super().__init__(message, hint=hint)
        self.at = at


class Unreachable(Invalid):
    """The value is valid, but no command leads there from the present state. See `Drift`."""


def tolerating_drift(actions: Iterable[Action]) -> Iterator[Action | Drift]:
    """Yield the actions, and end with a Drift if they find their goal unreachable."""
    try:
        yield from actions
    except Unreachable as error:
        yield Drift(error.message, error.hint, error.at)


@contextmanager
def located(*at: str | int) -> Iterator[None]:
    """Attribute a refusal that is raised in the block to the value at this location."""
    try:
        yield
    except Refused as error:
        inner = error.at if isinstance(error, Invalid) else ()
        kind = Unreachable if isinstance(error, Unreachable) else Invalid
        raise kind(error.message, at=(*at, *inner), hint=error.hint) from None


class PoolSection(msgspec.Struct, frozen=True, kw_only=True):
    """A top-level key of the file."""

    key: str
    type: Any
    summary: str
    export: Callable[[View], Any]
    """Returns the current state as `type`, without secrets. An empty value omits the key."""
    actions: Callable[[View, Any], Iterable[Action | Drift]]
    """Yields the actions that reach the wanted state, and none if it has been reached."""
    last_actions: Callable[[View, Any], Iterable[Action]] | None = None
    """Runs after the `actions` of all sections, in reverse order of the sections. Use it to remove
    objects that other sections may still be using."""
    role: Role = "viewer"
    """The role that may see the section. Each action also requires the role of its command."""


class VolumeSection(msgspec.Struct, frozen=True, kw_only=True):
    """A key of each entry under `volumes`. It is planned once the volume exists.

    A volume with `state: started` has been started by then, and one with `state: stopped` is
    stopped afterwards.
    """

    key: str
    type: Any
    summary: str
    export: Callable[[View, model.Volume], Any]
    """Returns the current state as `type`, without secrets. An empty value omits the key."""
    actions: Callable[[View, model.Volume, Any], Iterable[Action]]
    """Yields the actions that reach the wanted state, and none if it has been reached."""
    before_deletion: Callable[[View, model.Volume], Iterable[Action]] | None = None
    """Yields the actions without which a stopped volume with `state: absent` cannot be deleted."""


Section = PoolSection | VolumeSection
