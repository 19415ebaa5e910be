"""A restore chooses the right kept copy, reproduces its bytes, and overwrites nothing."""

import os
import random
import uuid
from pathlib import Path
from typing import Any

import pytest
from shapes_kit import shaped

from gd2raft.core.volumes.brick_layout import KEPT
from gd2raft.features.kept import brick_files
from gd2raft.features.kept.brick_files import Shelf
from gd2raft.features.kept.items import Item, Node, Piece
from gd2raft.features.kept.queries import Chunk, Nodes, Reading, Walking
from gd2raft.features.kept.restoration import Restoration
from gd2raft.features.kept.sources import Copy, Interrupted, NotRestorable, Sources
from gd2raft.features.kept.versions import Versions

pytestmark = pytest.mark.fast

GFID = "8f1274b3-fe82-4b68-abd1-f5ce10f68c2b"


class Site:
    """Bricks with kept copies, and a directory that stands for the mounted volume."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.mount = root / "mount"
        self.mount.mkdir()
        self.volume = shaped()
        self.pieces: list[Piece] = []
        self.orphans: list[Piece] = []
        self.arbiter = ""
        self.notes = ""
        self.is_cancelled = lambda: False

    def keep(self, number: int, name: str, data: bytes, modified: int = 1000) -> Path:
        file = self.root / f"b{number}" / KEPT / "run" / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(data)
        os.utime(file, (modified, modified))
        return file

    def add_piece(self, number: int, place: str, kind: str = "file", **fields: Any) -> None:
        known = {"item": "id", "run": "run", "path": "/d/a.txt", "at": 1.0, "gfid": GFID}
        self.pieces.append(Piece(brick=f"b{number}", kind=kind, place=place, **(known | fields)))

    def keep_file(self, number: int, data: bytes, modified: int = 1000, **fields: Any) -> None:
        self.keep(number, "a.txt", data, modified)
        self.add_piece(number, "a.txt", **fields)

    def sources(self, preferred: str = "") -> Sources:
        names = {brick.id: brick.id for brick in self.volume.bricks()}
        return Sources(self, self.volume, names, preferred)

    def restore(self, to: str = "", preferred: str = "") -> str:
        sources = self.sources(preferred)
        versions = Versions(sources, self.root / "current", {GFID: self.orphans})
        path = Restoration(Item("id", self.pieces), sources, versions, self.mount).run(to)
        self.notes = " ".join(versions.notes)
        return path

    def restored(self, preferred: str = "") -> bytes:
        return (self.mount / self.restore(preferred=preferred)[1:]).read_bytes()

    def files(self) -> dict[str, bytes]:
        found = filter(Path.is_file, self.mount.rglob("*"))
        return {str(file.relative_to(self.mount)): file.read_bytes() for file in found}

    # The daemon

    def ask(self, query: Walking | Reading, _reply: type) -> Nodes | Chunk:
        shelf = Shelf(
            query.brick, str(self.root / query.brick), arbiter=query.brick == self.arbiter
        )
        if isinstance(query, Walking):
            nodes = list(brick_files.walk(shelf, query.path, query.after))
            return Nodes(nodes[:1], more=len(nodes) > 1)
        found = brick_files.read(shelf, query.path, query.offset, query.size)
        return Chunk(hole=found) if isinstance(found, int) else Chunk(found)

    def check_wanted(self) -> None:
        if self.is_cancelled():
            raise Interrupted("the volume was stopped")


@pytest.fixture
def site(tmp_path) -> Site:
    return Site(tmp_path)


def test_the_newest_copy_with_data_is_restored_unless_the_user_names_a_brick(site):
    site.keep_file(1, b"older and longer", modified=1000)
    site.keep_file(2, b"n", modified=2000)
    site.keep_file(3, b"", modified=3000)
    assert site.restored() == b"n"
    assert "from b2 was used" in site.notes and "b1" in site.notes and "b3" in site.notes
    assert (site.restored("b1"), site.restored("b3")) == (b"older and longer", b"")


def test_copies_that_look_different_are_reported(site):
    site.keep_file(1, b"same")
    site.keep_file(2, b"same")
    site.restore()
    assert "may differ" not in site.notes
    site.keep_file(3, b"else", modified=999)
    assert site.restored() == b"same" and "what b3 kept may differ" in site.notes


def test_a_restore_overwrites_nothing(site):
    site.keep_file(1, b"kept")
    assert site.restore() == "/d/a.txt" and "was created" in site.notes
    (site.mount / "d/a.txt").write_bytes(b"current")
    assert site.restore() == "/d/a.restored.txt" and site.notes == ""
    assert site.restore("/d") == "/d/a.restored-2.txt"
    assert site.restore("/e/b") == "/e/b"
    copies = dict.fromkeys(("d/a.restored.txt", "d/a.restored-2.txt", "e/b"), b"kept")
    assert site.files() == {"d/a.txt": b"current", **copies}


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("<unknown>/a.txt", "/a.txt"),
        ("<gfid:1>", "/gfid-1"),
        ("/.shard/a.txt", "/a.txt"),
        ("/d/../a.txt", "/a.txt"),
        ("/../a.txt", "/a.txt"),
        ("/d/..", "/id"),
        ("/d/\\xff", "/d/\\xff"),
    ],
)
def test_a_file_without_a_usable_path_is_restored_into_the_root(site, path, expected):
    site.keep_file(1, b"kept", path=path)
    assert site.restore() == expected
    assert list(site.files().values()) == [b"kept"]


def test_a_backslash_is_an_escape_unless_the_real_name_has_it(site):
    site.keep(1, "\\x41", b"kept")
    site.add_piece(1, "\\x41", path="/\\xfe/\\x41")
    site.restore()
    (site.mount / "\\xfe").mkdir()
    site.restore()
    assert site.files().keys() == {"\udcfe/\\x41", "\\xfe/\\x41"}


def test_a_restore_does_not_follow_a_link_out_of_the_volume(site):
    (site.root / "outside").mkdir()
    (site.mount / "d").symlink_to(site.root / "outside")
    site.keep_file(1, b"kept")
    with pytest.raises(NotRestorable, match="symbolic link"):
        site.restore()
    assert not os.listdir(site.root / "outside")


def test_an_interrupted_restore_leaves_nothing_and_can_be_repeated(site):
    site.keep_file(1, b"kept")
    site.is_cancelled = lambda: bool(site.files())
    with pytest.raises(Interrupted):
        site.restore()
    assert site.files() == {}
    site.is_cancelled = lambda: False
    (site.mount / "d/.gd2-restore-id").write_bytes(b"left by a crash")
    site.restore()
    assert site.files() == {"d/a.txt": b"kept"}


def test_the_trees_of_all_bricks_are_merged(site):
    site.keep(1, "t/both", b"old", modified=1000)
    site.keep(2, "t/both", b"new", modified=2000)
    site.keep(1, "t/sub/first", b"1").parent.chmod(0o751)
    site.keep(2, "t/second", b"2")
    site.keep(2, "t/sub", b"a file under the name of a directory", modified=2**31 - 1)
    site.keep(3, "t", b"a file under the name of the tree")
    site.add_piece(3, "t", path="/t")
    for number in (1, 2):
        site.add_piece(number, "t", "directory", path="/t")
    (site.mount / "t").mkdir()
    assert site.restore() == "/t.restored"
    expected = {"both": b"new", "sub/first": b"1", "second": b"2"}
    assert site.files() == {f"t.restored/{name}": data for name, data in expected.items()}
    assert (site.mount / "t.restored/sub").stat().st_mode & 0o777 == 0o751
    assert "1 file could not be restored (sub)" in site.notes


def doubled(chunk: bytes) -> bytes:
    """Multiply a chunk by 2 in GF(256), with the modulus 0x11D."""
    planes = [chunk[at : at + 64] for at in range(0, 512, 64)]
    shifted = [planes[7], *planes[:7]]
    for bit in (2, 3, 4):
        shifted[bit] = added(shifted[bit], planes[7])
    return b"".join(shifted)


def added(first: bytes, second: bytes) -> bytes:
    return (int.from_bytes(first) ^ int.from_bytes(second)).to_bytes(len(first))


def fragment(number: int, version: str = "1", length: int = 4096) -> Copy:
    return Copy(f"b{number}", Node(path="run/f", kind="fragment", version=version, length=length))


def test_any_range_of_a_file_is_decoded_from_its_fragments(site):
    site.volume = shaped("disperse")
    data = random.Random(1).randbytes(4096)
    stripes = [(data[at : at + 512], data[at + 512 : at + 1024]) for at in range(0, 4096, 1024)]
    site.keep(1, "f", b"".join(added(a, b) for a, b in stripes))
    site.keep(2, "f", b"".join(added(doubled(a), b) for a, b in stripes))
    site.keep(3, "f", b"a stale fragment")
    chosen = site.sources("b3").choose([fragment(3, version="0"), fragment(1), fragment(2)])
    assert chosen.copy == fragment(1)
    for offset, size in ((0, 4096), (0, 1), (1024, 1025), (1500, 1000), (2047, 2)):
        assert chosen.read(offset, size) == data[offset : offset + size]


def test_a_hole_in_the_fragments_is_a_hole_only_as_far_as_all_have_it(site):
    site.volume = shaped("disperse")
    lengths = {"b1": 4100, "b2": 8192}
    site.ask = lambda query, _: Chunk(hole=lengths[query.brick])
    assert site.sources().choose([fragment(1), fragment(2)]).read(100, 10) == 2 * 4096 - 100
    ones = b"\1" * 512
    replies = {"b1": Chunk(hole=4096), "b2": Chunk(added(doubled(ones), ones))}
    site.ask = lambda query, _: replies[query.brick]
    assert site.sources().choose([fragment(1), fragment(2)]).read(0, 1024) == ones + ones


@pytest.mark.parametrize(
    "copies",
    [
        pytest.param([fragment(1), fragment(2, version="2")], id="other version"),
        pytest.param([fragment(1), fragment(2, length=1)], id="other length"),
        pytest.param([fragment(1), fragment(5)], id="other set"),
        pytest.param([fragment(1), fragment(1)], id="same brick"),
        pytest.param([Copy("b1", Node(kind="stub")), Copy("b2", Node(kind="stub"))], id="no data"),
    ],
)
def test_fragments_that_do_not_belong_together_are_not_decoded(site, copies):
    site.volume = shaped("disperse", sets=2)
    with pytest.raises(NotRestorable):
        site.sources().choose(copies)


def set_current(site: Site, data: bytes, block: int = 0) -> None:
    file = site.root / "current" / (f".shard/{GFID}.{block}" if block else f".gfid/{GFID}")
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(data)


@pytest.mark.parametrize(
    ("current", "length", "expected"),
    [
        (b"0123456789", None, b"0bc34f6789"),
        (b"0123456789", 8, b"0bc34f67"),
        (b"0123", None, b"0bc3\0f"),
        # Without a current file, the restored one belongs to root.
        pytest.param(None, None, b"\0bc\0\0f", marks=pytest.mark.root),
    ],
)
def test_kept_ranges_are_laid_over_the_current_file(site, current, length, expected):
    if current is not None:
        set_current(site, current)
    site.keep(1, "ranges", b"abcdef")
    site.add_piece(1, "ranges", "range", ranges=((1, 3), (5, 6)), length=length)
    assert site.restored() == expected


def test_a_whole_copy_or_else_the_most_ranges_are_used_unless_the_user_names_a_brick(site):
    set_current(site, b"0123")
    for number, data, end in ((1, b"abcd", 3), (2, b"ABCD", 1)):
        site.keep(number, "ranges", data)
        site.add_piece(number, "ranges", "range", ranges=((0, end),), size=end)
    assert (site.restored(), site.restored("b2")) == (b"abc3", b"A123")
    site.keep_file(3, b"whole")
    assert (site.restored(), site.restored("b2")) == (b"whole", b"A123")


def test_the_first_of_two_copies_on_a_brick_is_the_original(site):
    for name, at in (("second", 2.0), ("first", 1.0)):
        site.keep(1, name, name.encode())
        site.add_piece(1, name, at=at)
    assert site.restored() == b"first"


def test_kept_attributes_are_given_to_a_copy_of_the_current_file(site):
    attributes = Node(mode=0o100604, uid=os.getuid(), gid=os.getgid())
    site.add_piece(1, "", "attributes", attributes=attributes)
    with pytest.raises(NotRestorable, match="no data was kept"):
        site.restore()
    set_current(site, b"current")
    assert site.restored() == b"current"
    assert (site.mount / "d/a.txt").stat().st_mode == 0o100604


def test_kept_shards_take_their_places_between_the_current_ones(site):
    site.volume = shaped(options={"features.shard-block-size": "4KB"})
    set_current(site, b"0" * 4096)
    set_current(site, b"1" * 4096, block=1)
    site.keep(1, "shard", b"end")
    site.add_piece(1, "shard", block=3, length=3)
    assert site.restored() == b"0" * 4096 + b"1" * 4096 + bytes(4096) + b"end"


def test_a_file_without_data_does_not_end_the_restore_of_its_tree(site):
    site.arbiter = "b1"
    site.keep(1, "t/a", b"")
    site.keep(2, "t/b", b"kept")
    for number in (1, 2):
        site.add_piece(number, "t", "directory", path="/t")
    site.restore()
    assert site.files() == {"t/b": b"kept"} and "could not be restored (a)" in site.notes


@pytest.mark.parametrize(("path", "expected"), [("<gfid:1>", "/now/b"), ("/d/a", "/d/a")])
def test_only_a_file_without_a_recorded_path_goes_beside_its_current_name(
    site, monkeypatch, path, expected
):
    monkeypatch.setattr(Versions, "current_path", lambda _self, _gfid: "/now/b")
    site.keep_file(1, b"kept", path=path)
    assert site.restore() == expected


def test_the_attributes_come_from_the_brick_whose_ranges_are_used(site):
    set_current(site, b"0123")
    for number, mode in ((1, 0o100601), (2, 0o100602)):
        attributes = Node(mode=mode, uid=os.getuid(), gid=os.getgid())
        site.add_piece(number, "", "attributes", attributes=attributes)
    assert (site.mount / site.restore(preferred="b2")[1:]).stat().st_mode == 0o100602
    site.keep(2, "ranges", b"a")
    site.add_piece(2, "ranges", "range", ranges=((0, 1),))
    assert (site.mount / site.restore()[1:]).stat().st_mode == 0o100602


def test_a_whole_first_block_is_continued_by_its_kept_shards(site):
    site.volume = shaped(options={"features.shard-block-size": "4KB"})
    site.keep_file(1, b"0" * 8192, length=8192)
    site.keep(1, "shard", b"end")
    site.add_piece(1, "shard", block=1, length=3)
    assert site.restored() == b"0" * 8192 + b"end", "the option has been lowered since"


def test_a_shard_that_cannot_be_decoded_does_not_end_the_file(site):
    site.volume = shaped("disperse", options={"features.shard-block-size": "4KB"})
    set_current(site, b"0" * 4096)
    site.arbiter = "b1"
    site.keep(1, "fragment", b"")
    site.add_piece(1, "fragment", "fragment", block=1)
    site.keep(2, "shard", b"end")
    site.add_piece(2, "shard", block=2, length=3)
    assert site.restored() == b"0" * 4096 + bytes(4096) + b"end"
    assert "some kept shards were not used" in site.notes


@pytest.mark.root
@pytest.mark.parametrize("still_exists", [False, True])
def test_a_sharded_file_in_a_tree_takes_orphans_only_if_it_was_removed(site, still_exists):
    first = site.keep(1, "t/image", b"0123")
    os.setxattr(first, "trusted.gfid", uuid.UUID(GFID).bytes)
    os.setxattr(first, "trusted.glusterfs.shard.block-size", (4).to_bytes(8))
    os.setxattr(first, "trusted.glusterfs.shard.file-size", (6).to_bytes(8))
    site.keep(1, "orphan", b"kept")
    site.add_piece(1, "orphan", block=1)
    site.orphans.append(site.pieces.pop())
    site.add_piece(1, "t", "directory", path="/t")
    if still_exists:
        set_current(site, b"other")
        set_current(site, b"live", block=1)
    site.restore()
    assert site.files() == {"t/image": b"0123li" if still_exists else b"0123ke"}


def test_an_empty_last_shard_adds_no_bytes(site):
    site.volume = shaped(options={"features.shard-block-size": "4KB"})
    set_current(site, b"0" * 4096)
    site.keep(1, "shard", b"")
    site.add_piece(1, "shard", block=1, length=0)
    assert site.restored() == b"0" * 4096
