"""`volume clone` on loop devices captures the source at one instant while a client writes."""

import contextlib
import os
import signal
import threading
from collections.abc import Iterator
from pathlib import Path

import pytest
from kit.devices import all_there, equip, images, mounted, records_match_disks, write
from kit.peer import Peer
from kit.pool import NO_SPINNING, Pool
from searches import long_only

from bench.rig.waiting import until

pytestmark = [pytest.mark.real, pytest.mark.timeout(300)]

HEAL_S = 100.0
SHAPES = {
    "replicate": ("--size", "2GiB", "--replica", "3", "--distribute", "2"),
    "disperse": ("--size", "2GiB", "--disperse-data", "2", "--redundancy", "1"),
    "distribute": ("--size", "3GiB", "--distribute", "3"),
}


@pytest.fixture
def equipped(pool: Pool) -> Pool:
    """Give each peer of the shared pool room for five 1 GiB bricks, and remove any leftovers."""
    for mount in pool.mounts:
        mount.detach()
    for name in pool[0].volumes():
        pool.remove(name)
    return equip(pool, "5GiB")


class Writer:
    """Creates files until it is stopped, and syncs each file before it starts the next."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.made = 0
        self.error = ""
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)

    @staticmethod
    def text(number: int) -> bytes:
        return f"{number}\n".encode() * 3000

    def _run(self) -> None:
        try:
            self.directory.mkdir()
            while not self._stop.wait(0.03):
                with (self.directory / f"{self.made:06d}").open("wb") as file:
                    file.write(self.text(self.made))
                    file.flush()
                    os.fsync(file.fileno())
                self.made += 1
        except OSError as error:
            self.error = repr(error)

    def more(self, count: int) -> None:
        wanted = self.made + count
        until(
            lambda: self.made >= wanted or bool(self.error),
            f"{count} more files are written",
            HEAL_S,
        )
        assert not self.error

    @contextlib.contextmanager
    def writing(self) -> Iterator[Writer]:
        self._thread.start()
        try:
            yield self
        finally:
            self._stop.set()
            self._thread.join(HEAL_S)
        assert not self.error and not self._thread.is_alive()


def is_of_one_moment(directory: Path, at_least: int, at_most: int) -> bool:
    """Check that all files but the last are complete, and that none is missing in between.

    The last file was being created at that instant. As after a power cut, it may be empty or on too
    few bricks to be read (ENOTCONN, ENOENT).
    """
    names = sorted(os.listdir(directory))
    assert (
        names == [f"{number:06d}" for number in range(len(names))]
        and at_least <= len(names) <= at_most + 1
    )
    for number, name in enumerate(names):
        try:
            text = (directory / name).read_bytes()
        except OSError as error:
            assert name == names[-1] and number >= at_least, (
                f"{name} of {len(names)}, {at_least} to {at_most} were whole then: {error.strerror}"
            )
            continue
        assert text == Writer.text(number) or (
            name == names[-1] and Writer.text(number).startswith(text)
        ), f"{name} of {len(names)} is not whole"
    return True


def recreate(file: Path) -> bool:
    """Delete the last file and write it again.

    Self-heal skips a file whose creation or write missed some bricks, if their pending marks do not
    identify a source.
    """
    try:
        file.unlink(missing_ok=True)
        file.write_bytes(Writer.text(int(file.name)))
    except OSError:
        return False
    return True


def healed(peer: Peer, volume: str, but: int = 0) -> bool:
    """Assert that no brick has more than `but` pending heals, and return True.

    This triggers another heal, because self-heal skips files that are in use.
    """
    peer.call("POST", f"/v1/volumes/{volume}/heal")
    counts = {
        c["info"]["path"]: c.get("entries") for c in peer.get(f"/v1/volumes/{volume}/heal-count")
    }
    assert all(count is not None and count <= but for count in counts.values()), counts
    return True


@pytest.mark.parametrize(
    "shape", ["replicate", "disperse", pytest.param("distribute", marks=long_only)]
)
def test_a_clone_captures_its_source_at_one_instant_while_a_client_writes(
    equipped: Pool, shape: str
) -> None:
    """The replicated volume is a distributed one too."""
    pool, asked = equipped, equipped[0]
    asked.gd2_done("volume", "create", "v1", *SHAPES[shape])
    asked.must("POST", "/v1/volumes/v1/options", {"options": NO_SPINNING})
    asked.must("POST", "/v1/volumes/v1/start")
    pool.online("v1")
    mount = pool.mount("v1")
    texts = write(mount.path, "before")
    with Writer(mount.path / "w").writing() as writer:
        writer.more(6)
        before = writer.made
        output = asked.gd2_done("volume", "clone", "v1", "c1").out
        after = writer.made
        writer.more(3)
    assert "volume clone: c1: success" in output and records_match_disks(pool)
    assert pool[1].gd2("volume", "clone", "v1", "c1").code != 0, "the name is in use"
    asked.must("POST", "/v1/volumes/c1/start")
    pool.online("c1")
    clone = pool.mount("c1")
    assert all_there(clone.path, texts) and is_of_one_moment(clone.path / "w", before, after)
    if shape != "distribute":
        until(
            lambda: healed(asked, "c1", but=2),
            "only the unfinished file and its directory are left to heal",
            HEAL_S,
            every=0.5,
        )
        assert is_of_one_moment(clone.path / "w", before, after)
        last = max((clone.path / "w").iterdir())
        until(lambda: recreate(last), "the unfinished file can be recreated", HEAL_S)
        until(lambda: healed(asked, "c1"), "nothing waits to be healed", HEAL_S, every=0.5)
        assert is_of_one_moment(clone.path / "w", before, after)

    (clone.path / "before" / "f0").write_text("of the clone")
    (mount.path / "later").write_text("of the source")
    assert all_there(mount.path, texts) and not (clone.path / "later").exists()
    clone.detach()
    asked.must("POST", "/v1/volumes/c1/stop")
    assert asked.call("DELETE", "/v1/volumes/c1").status == 204
    until(lambda: records_match_disks(pool), "the clone's space is freed")
    assert all_there(mount.path, texts) and is_of_one_moment(
        mount.path / "w", writer.made, writer.made
    )
    mount.detach()
    pool.remove("v1")
    until(
        lambda: not any(images(p) or mounted(p) for p in pool.peers),
        "all space is freed",
        HEAL_S,
    )


def test_pending_heals_are_completed_in_the_clone_too(equipped: Pool) -> None:
    """The pending marks on the good copies use the names of the source's bricks."""
    pool, asked = equipped, equipped[0]
    asked.gd2_done("volume", "create", "v1", "--size", "1GiB", "--replica", "3")
    options = {"cluster.self-heal-daemon": "off", **NO_SPINNING}
    asked.must("POST", "/v1/volumes/v1/options", {"options": options})
    asked.must("POST", "/v1/volumes/v1/start")
    pids = pool.online("v1")
    mount = pool.mount("v1")
    (mount.path / "old").write_text("old")
    (mount.path / "gone").write_text("gone")
    lacking = pool[2]
    key = next(k for k in pids if k.startswith(f"{lacking.address}:"))
    lacking.kill()
    lacking.kill_process(pids[key])
    (mount.path / "old").write_text("new and longer")
    (mount.path / "new").write_text("new")
    (mount.path / "gone").unlink()
    lacking.start().ready()
    pool.online("v1")
    asked.gd2_done("volume", "clone", "v1", "c1")
    asked.must("POST", "/v1/volumes/c1/options", {"options": {"cluster.self-heal-daemon": "on"}})
    asked.must("POST", "/v1/volumes/c1/start")
    pool.online("c1")
    bricks = {
        b["host"]: Path(b["path"])
        for s in asked.get("/v1/volumes/c1")["subvols"]
        for b in s["bricks"]
    }
    copy = lacking.machine.seen(bricks[lacking.address])
    until(
        lambda: healed(asked, "c1") and (copy / "new").exists(),
        "nothing waits to be healed",
        HEAL_S,
        every=0.5,
    )
    assert (copy / "old").read_text() == "new and longer" and not (copy / "gone").exists()
    asked.gd2_done("volume", "clone", "c1", "c2")
    asked.must("POST", "/v1/volumes/c2/start")
    pool.online("c2")
    again = pool.mount("c2")
    assert sorted(os.listdir(again.path)) == ["new", "old"], (
        "what self-heal keeps in the root is not seen"
    )
    assert healed(asked, "c2")
    again.detach()
    mount.detach()
    for name in ("c2", "c1", "v1"):
        pool.remove(name)
    until(
        lambda: not any(images(p) or mounted(p) for p in pool.peers),
        "all space is freed",
        HEAL_S,
    )


def test_a_clone_whose_leader_dies_midway_is_undone_and_writes_continue(equipped: Pool) -> None:
    pool = equipped
    pool[0].gd2_done("volume", "create", "v1", "--size", "1GiB", "--replica", "3")
    pool[0].must("POST", "/v1/volumes/v1/start")
    pool.online("v1")
    mount = pool.mount("v1")
    leader = pool.leader()
    held, asker = [p for p in pool.peers if p is not leader]
    assert held.process is not None
    with Writer(mount.path / "w").writing() as writer:
        writer.more(5)
        # Its step cannot finish, so the other bricks stay paused.
        held.process.send_signal(signal.SIGSTOP)
        asked = threading.Thread(
            target=asker.call, args=("POST", "/v1/volumes/v1/clone", {"name": "c1"}), daemon=True
        )
        asked.start()
        until(
            lambda: bool(asker.get("/v1/transactions")) or not asked.is_alive(),
            "the clone has begun",
        )
        leader.kill()
        held.process.send_signal(signal.SIGCONT)
        writer.more(5)
        leader.start().ready()
        asked.join(60)
    pool.whole()
    until(
        lambda: "c1" not in asker.volumes() and records_match_disks(pool),
        "nothing is left of the clone",
        HEAL_S,
    )
    assert set(pool.settled()) == {"v1"}
    mount.detach()
    pool.remove("v1")
    until(
        lambda: not any(images(p) or mounted(p) for p in pool.peers),
        "all space is freed",
        HEAL_S,
    )
