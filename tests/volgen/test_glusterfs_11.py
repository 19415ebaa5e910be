"""Where glusterd 11.1's volfiles differ from 10.3's.

`./dev bench volfiles --debian 13` makes the full comparison.
"""

from pathlib import Path

import msgspec
import pytest

from gd2volgen import Description, decode, graph

pytestmark = pytest.mark.fast


def described(case: str, op_version: int, options: dict[str, str]) -> Description:
    found = decode((Path(__file__).parent / "golden" / case / "volume.json").read_bytes())
    return msgspec.structs.replace(found, op_version=op_version, options=options)


@pytest.mark.parametrize(
    ("case", "one_subvolume"),
    [("dist1", True), ("rep3", True), ("disp-2p1", True), ("dist4", False), ("distrep-2x3", False)],
)
def test_bricks_have_simple_quota_above_locks(case: str, one_subvolume: bool) -> None:
    volume = described(case, 110000, {})
    blocks = graph.brick_graph(volume, *next(volume.bricks))
    (quota,) = (block for block in blocks if block.type == "features/simple-quota")
    assert quota.subvolumes == (f"{volume.name}-locks",)
    alone = {"no-distribute": "true"} if one_subvolume else {}
    assert quota.options == {"pass-through": "true", "use-backend": "false", **alone}


@pytest.mark.parametrize(
    ("options", "of_10", "of_11"),
    [
        ({}, "true", None),
        ({"client.send-gids": "off"}, "true", "off"),
        ({"client.send-gids": "on", "server.manage-gids": "on"}, "false", "false"),
    ],
)
def test_send_gids_is_configurable(options: dict[str, str], of_10: str, of_11: str | None) -> None:
    for op_version, wanted in ((100000, of_10), (110000, of_11)):
        client = graph.client_graph(described("dist1", op_version, options), trusted=False)[0]
        assert client.options.get("send-gids") == wanted
