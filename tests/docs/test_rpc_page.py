"""The example frame of docs/rpc.md is a valid call."""

import re

import cbor2
import msgspec
import pytest
from docs_console import ROOT

from gd2raft.rpc import methods

pytestmark = pytest.mark.fast


def test_the_example_frame_is_a_valid_request_for_a_volfile() -> None:
    block = (ROOT / "docs/rpc.md").read_text().split("<!-- frame -->\n```text\n")[1]
    length, frame = (re.split("  +", line) for line in block.splitlines()[:2])
    data = bytes.fromhex(frame[0])
    assert int.from_bytes(bytes.fromhex(length[0])) == len(data)
    assert cbor2.loads(data) == msgspec.json.decode(frame[1])
    _, _, number, _, body = cbor2.loads(data)
    assert number == methods.VOLUME_VOLFILE.number
    assert msgspec.convert(body, methods.VOLUME_VOLFILE.request).volume == "data"
