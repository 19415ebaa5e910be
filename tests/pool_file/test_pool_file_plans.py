"""Pool files are read, compared with the state and turned into the right commands."""

import re
from pathlib import Path

import pytest
from plans_kit import MINIMAL, Planner
from pool_kit import TABLE

from gd2cli.commands.pool_file import PoolFile
from gd2cli.problems import Problem
from gd2cli.tree import WordsCommand

pytestmark = pytest.mark.fast

PAGE = Path(__file__).resolve().parents[2] / "docs" / "operate" / "pool-file.md"


@pytest.fixture
def planner(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Planner:
    monkeypatch.setattr(WordsCommand, "run", lambda *_: None)
    return Planner(tmp_path)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_a_file_means_the_same_however_it_was_saved(
    planner: Planner, encoding: str, newline: str
) -> None:
    assert planner.apply(MINIMAL.replace("\n", newline), encoding) == [
        "volume create data replica 3 N1:/b N2:/b N3:/b",
        "volume set data performance.cache-size 64MB features.shard on network.ping-timeout 10",
        "volume start data",
    ]


def test_other_spellings_of_the_same_state_change_nothing(planner: Planner) -> None:
    planner.apply(MINIMAL)
    options = "{performance.cache-size: 67108864, shard: Yes, ping-timeout: 10s, nfs.disable: ~}"
    assert planner.apply(f"volumes: {{data: {{options: {options}}}}}") == []
    assert planner.apply("volumes: {data: {bricks: [N3://b/, N1:/b, N2:/b]}}") == []
    assert planner.apply("volumes: {data: }") == []


@pytest.mark.parametrize(
    ("before", "after", "commands"),
    [
        ("2 N1:/a N2:/a", "2 N3:/a N4:/a N2:/a N1:/a", ["volume add-brick v N3:/a N4:/a"]),
        ("2 N1:/a N2:/a", "3 N1:/a N2:/a N3:/a", ["volume add-brick v replica 3 N3:/a"]),
        (
            "1 N1:/a N2:/a",
            "2 N2:/a N4:/a N1:/a N3:/a",
            ["volume add-brick v replica 2 N3:/a N4:/a"],
        ),
        ("2 N1:/a N2:/a", "2 N1:/a N3:/a", ["! volume replace-brick v N2:/a N3:/a commit"]),
        ("3 N1:/a N2:/a N3:/a", "2 N1:/a N3:/a", ["! volume remove-brick v replica 2 N2:/a force"]),
        (
            "1 N1:/a",
            "1 N2:/a",
            [
                "volume add-brick v N2:/a",
                "! volume remove-brick v N1:/a start",
                "! volume remove-brick v N1:/a commit",
            ],
        ),
    ],
)
def test_an_edited_brick_list_becomes_the_matching_commands(
    planner: Planner, before: str, after: str, commands: list[str]
) -> None:
    def file(layout: str) -> str:
        count, *bricks = layout.split()
        return (
            f"volumes: {{v: {{replica: {count}, bricks: [{', '.join(bricks)}], state: started}}}}"
        )

    planner.apply(file(before))
    assert planner.apply(file(after)) == commands


@pytest.mark.parametrize(
    "layout",
    [
        "replica: 2, arbiter: 1, bricks: [N1:/a, N2:/a, N3:/a]",
        "replica: 2, thin-arbiter: 1, bricks: [N1:/a, N2:/a, N3:/a]",
        "disperse-data: 2, redundancy: 1, bricks: [N1:/a, N2:/a, N3:/a]",
        "size: 2GiB, replica: 2, arbiter: 1, snapshot-factor: 1.5, zones: strict",
        "size: 2GiB, disperse: 3",
        "size: 1.5G",
    ],
)
def test_the_export_of_every_layout_rebuilds_the_same_pool(
    planner: Planner, tmp_path: Path, layout: str
) -> None:
    peers = "{N1: &disk {devices: [/dev/sdb]}, N2: *disk, N3: {<<: *disk, zone: 010}}"
    planner.apply(f"peers: {peers}\nvolumes: {{v: {{{layout}, bitrot: on, state: started}}}}")
    fresh = Planner(tmp_path)
    fresh.apply(planner.spec())
    assert fresh.spec() == planner.spec() and "zone: '010'" in fresh.spec()


def test_objects_are_removed_in_a_workable_order(
    planner: Planner,
) -> None:
    planner.apply("peers: {N2: {devices: [/dev/sdb]}}\nvolumes: {v: {size: 2GiB, state: started}}")
    peers = "peers: {N2: {devices: {/dev/sdb: {state: absent}}}}"
    assert planner.apply(f"{peers}\nvolumes: {{v: {{state: absent}}}}") == [
        "volume stop v",
        "! volume delete v",
        "! device remove N2:/dev/sdb",
    ]


@pytest.mark.parametrize(
    ("value", "command"),
    [("no", "set data features.shard no"), ("", "reset data features.shard force")],
)
@pytest.mark.parametrize(("state", "mark"), [("state: started", "! "), ("", "")])
def test_turning_off_sharding_is_destructive_once_a_volume_may_hold_files(
    planner: Planner, value: str, command: str, state: str, mark: str
) -> None:
    planner.apply(MINIMAL.replace("state: started", state))
    changed = planner.apply(f"volumes: {{data: {{options: {{shard: {value}}}}}}}")
    assert changed == [f"{mark}volume {command}"]


def test_a_webhook_keeps_its_secret_unless_the_file_gives_another(planner: Planner) -> None:
    (planner.file.parent / "key").write_text("first\r\n")
    add = "webhook add https://a.example/ secret -"
    assert planner.apply("webhooks: {https://a.example/: {secret: !file key}}") == [add]
    assert planner.apply("webhooks: {https://a.example/: {secret: first}}") == []
    assert planner.apply("webhooks: [https://a.example/]") == []
    replaced = planner.apply("webhooks: {https://a.example/: {secret: second}}")
    assert replaced == ["! webhook remove https://a.example/", add]
    assert "second" not in planner.spec()


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        ("replica", "replicas", ":4: volumes.data.replicas: unknown key 'replicas'; did you mean"),
        ("replica: 3", "replica: three", ":4: volumes.data.replica: 'three' is not a whole number"),
        ("shard: on", "shard: of", ":6: volumes.data.options.features.shard: option features.sh"),
        ("N3:/b", "N3", ":5: volumes.data.bricks[2]: brick "),
        (
            "state: started",
            "replica: 2",
            ":7: volumes.data.replica: the key is also given in line 4",
        ),
        ("    state", "\tstate", ":7: invalid YAML"),
        ("N3]", "N1]", ":1: peers[2]: "),
        ("[N1, N2, N3]", "N1", ":1: peers: expected a list or a mapping"),
        ("[N1, N2, N3]", "&a [*a]", ":1: peers[0][0]: the file expands to too many values"),
        pytest.param(
            "[N1, N2, N3]",
            "[&a {"
            + ", ".join(f"k{n}: 1" for n in range(500))
            + "}, {<<: ["
            + "*a, " * 500
            + "]}]",
            ":1: peers[1]: the file expands to too many values",
            id="merges",
        ),
        ("64MB", "!env GD2_NOT_SET", ":6: volumes.data.options.performance.cache-size: the envir"),
        ("volumes:", "---\nvolumes:", ":3: a second YAML document"),
    ],
)
def test_an_error_names_the_line_and_the_key(
    planner: Planner, old: str, new: str, message: str
) -> None:
    planner.apply(MINIMAL)
    with pytest.raises(Problem) as raised:
        planner.apply(MINIMAL.replace(old, new))
    assert f"pool.yaml{message}" in raised.value.message


def test_the_complete_example_of_the_manual_is_well_formed(
    planner: Planner, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ALERTS_SECRET", "text")
    planner.file.write_text(re.findall(r"```yaml\n(.*?)```", PAGE.read_text(), re.S)[0])
    wanted = planner.document.parse(PoolFile(str(planner.file)).data)
    assert wanted.volumes["home"].quota["/projects"].objects == 100000


def test_a_secret_option_is_hidden_and_its_mask_never_replaces_it(planner: Planner) -> None:
    name = "features.s3plugin-seckey"
    planner.apply(MINIMAL)
    with pytest.raises(Problem, match="only stands in for a secret"):
        planner.apply(f"volumes: {{data: {{options: {{{name}: '[hidden]'}}}}}}")
    for secret in ("FIRST", "SECOND"):
        lines = planner.apply(f"volumes: {{data: {{options: {{s3plugin-seckey: {secret}}}}}}}")
        assert lines == [f"volume set data {name} '[hidden]'"]
        assert name in planner.spec() and secret not in planner.spec()
        assert [volume.options[name] for volume in planner.view.volumes()] == [secret]


def test_the_secret_parts_of_webhook_urls_are_hidden_in_the_spec(planner: Planner) -> None:
    planner.apply("webhooks: ['https://a.example/KEY1', 'https://a.example/?k=KEY2']")
    spec = planner.spec()
    assert "KEY" not in spec and spec.count("https://a.example/[hidden]") == 2
    for entry in ("'https://b.example/[hidden]'", "'https://a.example/[hidden]': {state: absent}"):
        with pytest.raises(Problem, match="write the whole URL"):
            planner.apply(f"webhooks: {{{entry}}}")


@pytest.mark.parametrize(
    ("options", "advice"),
    [("group: virt", "next to the options"), ("user.owner:ann", "a space after the colon")],
)
def test_a_mistake_in_the_options_is_explained(planner: Planner, options: str, advice: str) -> None:
    planner.apply(MINIMAL)
    with pytest.raises(Problem, match=advice):
        planner.apply(f"volumes: {{data: {{options: {{{options}}}}}}}")


@pytest.mark.parametrize("group", sorted(TABLE.groups))
def test_a_group_in_the_file_sets_its_options_once(planner: Planner, group: str) -> None:
    planner.apply(f"{MINIMAL}    group: {group}\n")
    volume = planner.view.volume("data")
    assert volume and volume.options.keys() >= TABLE.groups[group].keys()


def test_options_override_the_group_under_any_name(planner: Planner) -> None:
    planner.apply(MINIMAL)
    options = "{lazy-open: off, performance.nl-cache: null}"
    (line,) = planner.apply(f"volumes: {{data: {{group: read-mostly, options: {options}}}}}")
    assert "lazy-open off" in line and "quick-read off" in line and "nl-cache" not in line


@pytest.mark.parametrize(
    ("entry", "why"),
    [
        ("group: nonsense", "no option group"),
        ("group: fast-failover, options: {quorum-type: none}", "needs a client quorum"),
    ],
)
def test_a_group_is_refused_as_by_volume_set(planner: Planner, entry: str, why: str) -> None:
    planner.apply(MINIMAL)
    with pytest.raises(Problem, match=why):
        planner.apply(f"volumes: {{data: {{{entry}}}}}")


@pytest.mark.parametrize("item", ["*long", "{*long : a}"])
def test_aliases_cannot_expand_a_long_text_without_limit(planner: Planner, item: str) -> None:
    with pytest.raises(Problem, match="more than 8 MiB"):
        planner.apply(f"peers: [&long {'x' * 500_000}, {', '.join([item] * 100)}]")


def test_alerts_are_set_changed_and_removed_without_showing_a_url(planner: Planner) -> None:
    both = "{alerts: {a: {url: 'json://hush'}}, heartbeat: {url: 'https://hush'}}"
    added = ["alert add - name a severity warning", "alert heartbeat -"]
    assert planner.apply(both) == added
    assert "hush" not in planner.spec()
    assert planner.apply(both.replace("hush", "other")) == [f"! {line}" for line in added]
    changed = planner.apply("alerts: {a: {severity: error}}")
    assert changed == ["alert add '[hidden]' name a severity error"]
    assert planner.apply("alerts: {a: {url: 'json://other'}}") == []
    removed = planner.apply("{alerts: {a: {state: absent}}, heartbeat: {state: absent}}")
    assert removed == ["! alert remove a", "! alert heartbeat off"]
    with pytest.raises(Problem, match="missing or hidden"):
        planner.apply("alerts: {a: {url: '[hidden]'}}")


def test_shares_are_set_up_changed_and_removed_without_showing_a_password(planner: Planner) -> None:
    smb = """
smb:
  addresses: [192.0.2.50/24]
  users: {ann: {password: hush}}
  shares: {office: {volume: data, path: /office, users: [ann], read-only: true}}
"""
    assert planner.apply(MINIMAL + smb)[-3:] == [
        "share setup 192.0.2.50/24",
        "share user add ann",
        "share add office data /office users ann read-only",
    ]
    assert "hush" not in planner.spec() and planner.apply(smb) == []
    changed = smb.replace("hush", "other").replace("[ann], read-only: true", "[], read-only: false")
    assert planner.apply(changed) == [
        "share user password ann",
        "share set office users all read-only off",
    ]
    with pytest.raises(Problem, match="cannot be changed"):
        planner.apply(smb.replace("/office", "/other"))
    groups = """
smb:
  groups: {staff: {members: [ann]}}
  shares: {forms: {volume: data, readers: ["@staff"], writers: [ann], streams: false}}
"""
    assert planner.apply(groups) == [
        "share group add staff ann",
        "share add forms data / readers @staff writers ann streams off",
    ]
    assert "@staff" in planner.spec() and planner.apply(planner.spec()) == []
    assert planner.apply(groups.replace("[ann]", "[]")) == [
        "share group set staff none",
        "share set forms readers @staff writers none streams off",
    ]
    absent = "smb: {groups: {staff: {state: absent}}, shares: {forms: {state: absent}}}"
    assert planner.apply(absent) == ["! share remove forms", "! share group remove staff"]
    assert planner.apply("smb: {state: absent}") == ["! share remove office", "! share teardown"]
