"""Invalid descriptions are refused with a reason, and valid ones render into consistent graphs."""

import json
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from searches import sample_of
from volfiles import check_graph, parsed, raw, volume

from gd2raft.core.options.options import OptionRefused, validate
from gd2volgen import (
    DescriptionError,
    all_volfiles,
    brick_file_stem,
    brick_volfile,
    client_volfile,
    decode,
)
from gd2volgen.tables import option_table

pytestmark = pytest.mark.fast


def without(field: str) -> Callable[[dict[str, Any]], Any]:
    return lambda volume: volume.pop(field)


def with_(**fields: Any) -> Callable[[dict[str, Any]], Any]:
    return lambda volume: volume.update(
        {name.replace("_", "-"): value for name, value in fields.items()}
    )


def brick(**fields: Any) -> Callable[[dict[str, Any]], Any]:
    return lambda volume: volume["subvols"][0]["bricks"][1].update(fields)


def subvol(**fields: Any) -> Callable[[dict[str, Any]], Any]:
    return lambda volume: volume["subvols"][0].update(
        {name.replace("_", "-"): value for name, value in fields.items()}
    )


BAD: dict[str, tuple[Callable[[dict[str, Any]], Any], str]] = {
    "an unknown field": (with_(colour="red"), "colour"),
    "an unknown field of a brick": (brick(size=7), "size"),
    "no name": (without("name"), "name"),
    "no bricks": (subvol(bricks=[]), "bricks"),
    "no subvolumes": (with_(subvols=[]), "subvols"),
    "a name with a slash": (with_(name="../v"), "name"),
    "a name with a line break": (with_(name="v\noption x"), "name"),
    "an id that is none": (with_(id="7"), "id"),
    "a state that is none": (with_(state="Running"), "Running"),
    "a transport that is gone": (with_(transport="rdma"), "rdma"),
    "a password with a line break": (with_(password="a\nb"), "password"),
    "a value with a line break": (with_(options={"auth.allow": "*\nend-volume"}), "options"),
    "an option with a space": (with_(options={"auth allow": "*"}), "options"),
    "a value that is no text": (with_(options={"features.shard": True}), "options"),
    "a brick path that is relative": (brick(path="bricks/b"), "path"),
    "a brick path with a space": (brick(path="/bricks/a b"), "path"),
    "a host with a slash": (brick(host="../../etc"), "host"),
    "a negative index": (brick(index=-1), "index"),
    "an index used twice": (brick(index=0), "index 0 is used twice"),
    "a brick listed twice": (brick(host="node1", path="/bricks/v/b0"), "listed twice"),
    "a replica count that is not so": (subvol(replica_count=2), "has 3 bricks"),
    "an arbiter that is not there": (subvol(arbiter_count=1), "arbiter-count is 1"),
    "a type that the subvolumes have not": (
        with_(type="Disperse"),
        "its subvolumes are of type replicate",
    ),
    "a thin arbiter beside three replicas": (
        subvol(thin_arbiter={"host": "h", "path": "/ta"}),
        "thin arbiter",
    ),
}


@pytest.mark.parametrize("case", BAD)
def test_a_bad_description_is_refused(case: str) -> None:
    change, expected = BAD[case]
    description = raw()
    change(description)
    with pytest.raises(DescriptionError, match="the file") as caught:
        decode(json.dumps(description), "the file")
    assert expected in str(caught.value)


@pytest.mark.parametrize("text", [b"", b"{", b"[]", b"null", b"\xff\xfe", b"7"])
def test_input_that_is_not_a_description_is_refused(text: bytes) -> None:
    with pytest.raises(DescriptionError):
        decode(text)


def test_a_disperse_set_needs_most_of_its_bricks_for_data() -> None:
    description = raw("disperse", 1, 4)
    description["subvols"][0]["redundancy-count"] = 2
    with pytest.raises(DescriptionError, match="less than half"):
        decode(json.dumps(description))


def test_the_same_description_gives_the_same_bytes_whatever_the_order_of_its_options() -> None:
    options = {
        "performance.io-cache": "on",
        "auth.allow": "10.*",
        "features.shard": "on",
        "cluster.eager-lock": "off",
    }
    one = all_volfiles([volume(options=options)])
    other = all_volfiles([volume(options=dict(reversed(options.items())))])
    assert one == other


def test_a_brick_is_found_by_index_or_value_and_an_unknown_brick_is_not() -> None:
    description = volume()
    second = description.subvols[0].bricks[1]
    assert (
        brick_volfile(description, 1)
        == brick_volfile(description, second)
        != brick_volfile(description, 2)
    )
    with pytest.raises(KeyError):
        brick_volfile(description, 3)


def test_only_trusted_clients_get_the_credentials() -> None:
    assert "some-password" not in client_volfile(volume(), False)
    assert "some-password" in client_volfile(volume(), True)


def test_an_arbiter_is_marked_on_the_brick_and_in_the_client() -> None:
    description = raw()
    description["subvols"][0]["arbiter-count"] = 1
    description["subvols"][0]["bricks"][2]["type"] = "arbiter"
    files = all_volfiles([decode(json.dumps(description))])
    assert "features/arbiter" in files["v.node3.bricks-v-b2.vol"]
    assert "features/arbiter" not in files["v.node1.bricks-v-b0.vol"]
    assert "option arbiter-count 1\n" in files["v.tcp-fuse.vol"]


def test_a_thin_arbiter_gets_its_own_client_with_the_configured_port() -> None:
    description = raw(size=2, options={"client.ta-brick-port": "24010"})
    description["subvols"][0]["thin-arbiter"] = {"host": "node9", "path": "/bricks/ta"}
    blocks = {
        block.name: block for block in parsed(client_volfile(decode(json.dumps(description)), True))
    }
    assert blocks["v-ta-2"].options["remote-port"] == "24010"
    assert "remote-port" not in blocks["v-client-0"].options
    assert blocks["v-replicate-0"].options["thin-arbiter"] == "node9:/bricks/ta"
    assert blocks["v-replicate-0"].subvolumes == ("v-client-0", "v-client-1", "v-ta-2")


def test_the_set_of_a_leaving_brick_is_decommissioned_under_its_distribute_name() -> None:
    description = raw(sets=2)
    for leaving in description["subvols"][1]["bricks"]:
        leaving["decommissioned"] = True
    assert "option decommissioned-bricks v-replicate-1\n" in client_volfile(
        decode(json.dumps(description)), False
    )
    description["options"] = {"performance.parallel-readdir": "on"}
    assert "option decommissioned-bricks v-readdir-ahead-1\n" in client_volfile(
        decode(json.dumps(description)), False
    )


def test_a_user_xlator_is_placed_above_the_one_it_names() -> None:
    options = {
        "user.xlator.hoge": "posix",
        "user.xlator.hoge.opt1": "10",
        "user.xlator.other": "trash",
        "debug.trace": "locks",
    }
    description = volume(options=options)
    blocks = {block.name: block for block in parsed(brick_volfile(description, 0))}
    assert blocks["v-hoge"] == ("v-hoge", "user/hoge", {"opt1": "10"}, ("v-posix",))
    assert blocks["v-trash"].subvolumes == ("v-hoge",)
    assert blocks["v-changelog"].subvolumes == ("v-other",)
    assert blocks["v-worm"].subvolumes == ("v-trace",)
    assert "hoge" not in client_volfile(description, True)


def test_a_client_trace_is_placed_directly_below_the_top() -> None:
    *_, trace, top = parsed(
        client_volfile(volume(options={"debug.trace": "client", "features.uss": "on"}), False)
    )
    assert trace[0::3] == ("v-trace", ("v-snapview-client",))
    assert top.subvolumes == ("v-trace",)


def test_multi_volume_daemons_combine_the_volumes_and_omit_other_peers_bricks() -> None:
    on = {"features.quota": "on", "features.bitrot": "on"}
    first = decode(json.dumps(raw(options=on)))
    second = decode(json.dumps(raw(options=on, name="a") | {"peer": "node1"}))
    third = decode(
        json.dumps(raw(options=on | {"features.quota": "off"}, name="z", state="Stopped"))
    )
    files = all_volfiles([first, second, third])
    quotad = parsed(files["quotad.vol"])[-1]
    assert quotad == (
        "quotad",
        "features/quotad",
        {"a.volume-id": "a", "v.volume-id": "v"},
        ("a", "v"),
    )
    bitd = {block.name: block for block in parsed(files["bitd-server.vol"])}
    assert bitd["bitd"].subvolumes == ("a-bit-rot-0", "v-bit-rot-0")
    assert bitd["v-bit-rot-0"].subvolumes == ("v-client-0",)
    assert bitd["v-bit-rot-0"].options["brick-count"] == "2"
    assert "scrub-server.vol" in files


def test_quotad_distributes_as_a_client_does() -> None:
    options = {"features.quota": "on", "cluster.nufa": "on", "performance.parallel-readdir": "on"}
    blocks = {
        block.name: block
        for block in parsed(all_volfiles([volume(sets=2, options=options)])["quotad.vol"])
    }
    assert blocks["v"] == ("v", "cluster/nufa", {}, ("v-readdir-ahead-0", "v-readdir-ahead-1"))
    assert blocks["v-readdir-ahead-1"].subvolumes == ("v-replicate-1",)


def test_a_volfile_is_generated_only_where_it_is_needed() -> None:
    plain = all_volfiles([volume("distribute", 1, 1)])
    assert plain.keys() == {"v.tcp-fuse.vol", "trusted-v.tcp-fuse.vol", "v.node1.bricks-v-b0.vol"}
    more = all_volfiles([volume("disperse", 2, 3, {"features.uss": "on", "features.quota": "on"})])
    assert {
        "v-shd.vol",
        "v-rebalance.vol",
        "v-snapd.vol",
        "quotad.vol",
        "v.client.node1.bricks-v-b0.vol",
    } <= more.keys()
    assert "v-snapd.vol" not in all_volfiles(
        [volume(options={"features.uss": "on"}, state="Created")]
    )


def test_a_file_name_has_dashes_for_slashes() -> None:
    assert brick_file_stem("node1", "/bricks/v/b0") == "node1.bricks-v-b0"


NAMES = sorted(option_table().options)
VALUES = [
    "on",
    "off",
    "1",
    "4",
    "10%",
    "1MB",
    "posix",
    "client",
    "/some/where",
    "auto",
    "full",
    "lazy",
]


@st.composite
def descriptions(draw: st.DrawFn) -> dict[str, Any]:
    kind = draw(st.sampled_from(["distribute", "replicate", "disperse"]))
    size = draw(st.integers(3, 5))
    options = draw(st.dictionaries(st.sampled_from(NAMES), st.sampled_from(VALUES), max_size=25))
    fine = {name: value for name, value in options.items() if _fits(name, value, kind)}
    # glusterd itself cannot build a graph with two debug xlators in one place.
    fine = {
        name: value
        for name, value in fine.items()
        if not name.startswith("debug.") or name == "debug.trace"
    }
    return raw(
        kind,
        draw(st.integers(1, 3)),
        size,
        fine,
        state=draw(st.sampled_from(["Created", "Started", "Stopped"])),
    )


def _fits(name: str, value: str, kind: str) -> bool:
    try:
        validate(option_table().options[name], value, kind)  # type: ignore[arg-type]
    except OptionRefused as error:
        return "cannot be set directly" in str(error)
    return True


@sample_of(60)
@given(descriptions())
def test_any_valid_description_renders_into_consistent_graphs(
    description: dict[str, Any],
) -> None:
    files = all_volfiles([decode(json.dumps(description))])
    for name, text in files.items():
        blocks = parsed(text)
        if name != "quotad.vol":
            check_graph(blocks)
    assert files == all_volfiles([decode(json.dumps(description))])
    bricks = sum(len(part["bricks"]) for part in description["subvols"])
    assert (
        sum(block.type == "protocol/client" for block in parsed(files["v.tcp-fuse.vol"])) >= bricks
    )


def gd2volgen(*arguments: str | Path) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "gd2volgen", *map(str, arguments)]
    return subprocess.run(
        command, capture_output=True, text=True, timeout=60, stdin=subprocess.DEVNULL, check=False
    )


def test_render_writes_the_files_and_nothing_else(tmp_path: Path) -> None:
    (tmp_path / "v.json").write_text(json.dumps(raw()))
    run = gd2volgen("render", tmp_path / "v.json", tmp_path / "out")
    assert (run.returncode, run.stderr) == (0, "")
    assert {path.name for path in (tmp_path / "out").iterdir()} == all_volfiles([volume()]).keys()


def test_render_of_one_bad_description_among_good_ones_writes_nothing_and_exits_2(
    tmp_path: Path,
) -> None:
    (tmp_path / "v.json").write_text(json.dumps(raw()))
    (tmp_path / "bad.json").write_text(json.dumps(raw(name="w") | {"state": "Running"}))
    run = gd2volgen("render", tmp_path / "v.json", tmp_path / "bad.json", tmp_path / "out")
    assert run.returncode == 2
    assert "bad.json" in run.stderr and "Running" in run.stderr and "Traceback" not in run.stderr
    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize(
    ("key", "code", "expected"),
    [
        ("read-ahead", 0, "performance.read-ahead"),
        ("eager-lock", 2, "ambiguous"),
        ("nope", 2, "not exist"),
    ],
)
def test_the_options_command_explains_one_option(key: str, code: int, expected: str) -> None:
    run = gd2volgen("options", key)
    assert run.returncode == code
    assert expected in run.stdout + run.stderr


def test_the_options_command_lists_all_options(capsys: pytest.CaptureFixture[str]) -> None:
    from gd2volgen.__main__ import main

    assert main(["options"]) == 0
    assert len(capsys.readouterr().out.splitlines()) == len(NAMES)
