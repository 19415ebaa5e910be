"""While a pool is upgraded, daemons of a release lead it and run the steps of its commands: what
today's ones send them is what they know.
"""

import hashlib
import re
from collections.abc import Iterator
from typing import Annotated, Any, get_args

import msgspec
import pytest
from releases import RELEASES, Release, newest

from gd2raft.commands.peer_add import FoundPeer, PeerAdd
from gd2raft.commands.volume_start import VolumeStart
from gd2raft.core.transactions.requests import ADDED, digest, encoded
from gd2raft.daemon.registry import commands, steps

pytestmark = pytest.mark.fast

ADDED_FROM_THE_START = {("VolumeRekey", "force"), ("Faults", "broken"), ("Faults", "behind")}
"""Marked ADDED in the first release that had their request, so no release sends their default."""


class Inner(msgspec.Struct, kw_only=True):
    old: str = ""
    new: Annotated[list[str], ADDED] = []


class Outer(msgspec.Struct, kw_only=True, rename="kebab"):
    inner_ones: list[Inner]
    much_newer: Annotated[int, ADDED, msgspec.Meta(ge=0)] = 0


def structs_in(type_: Any) -> Iterator[type[msgspec.Struct]]:
    """Those that a request of this type is made of."""
    if isinstance(type_, type) and issubclass(type_, msgspec.Struct):
        yield type_
        for field in msgspec.structs.fields(type_):
            yield from structs_in(field.type)
    for part in get_args(type_):
        yield from structs_in(part)


def request_fields(release: Release) -> dict[str, dict[int, str]]:
    known: dict[str, dict[int, str]] = {}
    for line in release.promises():
        found = re.fullmatch(r"peers: request (\w+)\[(\d+)\] (\S+)", line)
        if found and (found[1], found[3]) not in ADDED_FROM_THE_START:
            known.setdefault(found[1], {})[int(found[2])] = found[3]
    return known


@pytest.mark.parametrize("release", RELEASES, ids=str)
def test_a_request_has_for_an_old_leader_just_the_fields_that_it_knows(release: Release) -> None:
    """All of them, and in its order, so that the digest of an Idempotency-Key is the same."""
    known = request_fields(release)
    for other in map(request_fields, RELEASES):  # what came after the first one is marked ADDED
        known = {name: min(own, other.get(name, own), key=len) for name, own in known.items()}
    for name, command in commands().items():
        if f"peers: command {name}({command.request.__name__})" not in release.promises():
            continue
        for type_ in structs_in(command.request):
            required = [field.name for field in msgspec.structs.fields(type_) if field.required]
            fields = [field for _, field in sorted(known.get(type_.__name__, {}).items())]
            # A record that omits its defaults sends the old fields only if they have other values.
            given = fields if type_.__struct_config__.omit_defaults else []
            sent = msgspec.json.decode(encoded(type_(**dict.fromkeys(required + given))))
            assert list(sent) == fields, (
                f"{type_.__name__} of {name}: put a new field at the end, with a default, and mark it "
                "ADDED (gd2raft/core/transactions/requests.py)"
            )


def test_a_step_takes_nothing_that_an_old_peer_would_pass_over() -> None:
    release = newest(RELEASES)
    new = {
        f"peers: step {name} takes {field.encode_name}"
        for name, step in steps().items()
        if f"peers: step {name}" in release.promises()
        for field in msgspec.structs.fields(step.kind.arguments)
    } - release.promises()
    assert not new, (
        "an older daemon would run the step without it and call it done: give what is new a step of "
        "its own, which a plan is refused for where a peer lacks it"
    )


def test_an_added_field_is_only_sent_when_it_says_something() -> None:
    assert encoded(Outer(inner_ones=[Inner()])) == b'{"inner-ones":[{"old":""}]}'
    assert (
        encoded(Outer(inner_ones=[Inner(new=["a"])], much_newer=1))
        == b'{"inner-ones":[{"old":"","new":["a"]}],"much-newer":1}'
    )


def test_the_digest_of_a_key_is_that_of_the_release_whoever_answered_meanwhile() -> None:
    start = VolumeStart(volume="v")
    released = hashlib.sha256(b"volume-start\0" + msgspec.json.encode(start)).hexdigest()[:32]
    assert digest("volume-start", start) == released

    found = FoundPeer(id="p", pool="", address="a:1", hostname="a", client_address="a:2")
    first = PeerAdd(addresses=["a"], found=found)
    joined = msgspec.structs.replace(found, refusal="it is in a pool already")
    again = PeerAdd(addresses=["a"], found=joined)
    assert digest("peer-add", first) == digest("peer-add", again)
    assert digest("peer-add", first) != digest("peer-add", PeerAdd(addresses=["b"], found=found))
