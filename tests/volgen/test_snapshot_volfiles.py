"""The volfiles of a snapshot equal those that glusterd 10.3 wrote, which are in snapshot/."""

import re
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace
from pool_kit import Pool, peer_id
from snapshot_kit import do, started, volume
from volfiles import differences, parsed

from gd2raft.core import model
from gd2raft.core.plan import Ids
from gd2raft.features.snapshot import snapd, volfiles

pytestmark = pytest.mark.fast

RECORDED = Path(__file__).parent / "snapshot"
VOLUME_ID = "95f8aaab-e6fe-46a6-a8dd-9353c705fabc"
NAME = VOLUME_ID.replace("-", "")
BRICK = f"snaps/s1/{NAME}/{NAME}.node1.run-gluster-snaps-{NAME}-brick1-b1"
OF_SNAPSHOT = "e8ad6a00-0f08-441f-9e29-50c4fc738e82", "99b59c26-d616-4fc9-b85e-c727f4742025"
OF_VOLUME = "5b3e9383-d124-4c12-977c-04c58fcae917", "e0ddffeb-9623-4eed-b169-d367fe25fad4"


@pytest.fixture
def pool(monkeypatch: pytest.MonkeyPatch) -> Pool:
    """The recorded volume and snapshot. Quota and features.uss must not reach the snapshot."""
    pool = started()
    pool.volume(
        "rep3", *(f"node{n}:/bricks/rep3/b1" for n in (1, 2, 3)), replica=3, glusterd_defaults=True
    )
    do(pool, "volume-start", volume="rep3")
    do(pool, "volume-set", volume="rep3", options={"features.uss": "enable"})
    do(pool, "quota-enable", volume="rep3")
    as_in_glusterd = replace(volume(pool, "rep3"), quota_version=0, safe_defaults=False)
    pool.store(model.volume_key("rep3"), as_in_glusterd)
    ids = iter((VOLUME_ID, *(f"{n:08x}-2222-4222-8222-222222222222" for n in range(9))))
    monkeypatch.setattr(pool, "ids", lambda: Ids(lambda: next(ids), 0.0))
    do(pool, "snapshot-create", volname="rep3", snapname="s1")
    do(pool, "snapshot-activate", snapshot="s1")
    return pool


def render(pool: Pool, key: str, *, is_local: bool = True) -> str | None:
    context: Any = SimpleNamespace(
        view=lambda: pool.view().glance,
        peer_id=peer_id(1),
        state_dir="/var/lib/glusterd",
        bricks=lambda of: [brick for brick in of.bricks() if brick.peer_id == peer_id(1)],
    )
    served = snapd.VOLFILES if key.startswith(snapd.PREFIX) else volfiles.VOLFILES
    return served.render(context, key, is_local)


@pytest.mark.parametrize(
    ("key", "is_local", "file", "login"),
    [
        ("snaps/s1/rep3", False, "snapshot-client.vol", OF_SNAPSHOT),
        ("snaps/s1/rep3.tcp", True, "snapshot-client-trusted.vol", OF_SNAPSHOT),
        (f"snaps/s1/{NAME}/{NAME}", True, "snapshot-client-trusted.vol", OF_SNAPSHOT),
        (BRICK, True, "snapshot-brick.vol", OF_SNAPSHOT),
        ("snapd/rep3", True, "snapd.vol", OF_VOLUME),
    ],
)
def test_a_volfile_equals_the_recorded_one(
    pool: Pool,
    key: str,
    is_local: bool,
    file: str,
    login: tuple[str, str],
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """The login of snapd is our one difference, which the next test covers."""
    describe = volfiles.Served.describe
    monkeypatch.setattr(
        volfiles.Served, "describe", lambda *given: replace(describe(*given), snapd_password="")
    )
    rekeyed = replace(volume(pool, "rep3"), username=login[0], password=login[1])
    pool.store(model.volume_key("rep3"), rekeyed)
    wanted, text = (RECORDED / file).read_text(), render(pool, key, is_local=is_local)
    assert list(differences(parsed(wanted), parsed(text or ""))) == []


def test_snapd_gets_a_login_that_only_the_bricks_of_the_snapshot_accept(pool: Pool) -> None:
    own = volume(pool, "rep3")
    of_snapd, of_brick = render(pool, f"snaps/s1/{NAME}/{NAME}") or "", render(pool, BRICK) or ""
    (password,) = set(re.findall(r"option password (\S+)", of_snapd))
    assert own.password not in of_snapd and "option username snapd" in of_snapd
    assert f"auth.login.snapd.password {password}" in of_brick
    assert f".allow {own.username},snapd" in of_brick and own.password in of_brick
    assert password not in (render(pool, "snapd/rep3") or "")


def test_only_clients_of_an_activated_snapshot_are_served_on_other_machines(pool: Pool) -> None:
    assert render(pool, BRICK, is_local=False) is None
    assert [render(pool, key) for key in ("snaps/s1/v", "snaps/s2/rep3", "snaps/")] == [None] * 3
    do(pool, "snapshot-deactivate", snapshot="s1")
    assert render(pool, "snaps/s1/rep3") is None


def test_a_snapshot_has_the_current_access_rules_of_its_volume(pool: Pool) -> None:
    do(pool, "volume-set", volume="rep3", options={"auth.allow": "10.9.*"})
    assert "/b1.allow 10.9.*" in (render(pool, BRICK) or "")
