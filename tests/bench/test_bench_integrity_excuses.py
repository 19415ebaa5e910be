"""A limit of GlusterFS excuses only the bytes that it can cause, and never the loss of a file."""

import struct

import pytest

from bench.integrity import excuses
from bench.integrity.changes import FILE
from bench.integrity.model import Change
from bench.integrity.tree import ACL, Entry

pytestmark = pytest.mark.fast


def file(content, inode=1, mode=FILE):
    return Entry(inode, mode, content=content)


DATA = file(b"data")
RENAME = Change({"old": DATA}, {"new": DATA})
CHMOD = Change({"f": DATA}, {"f": file(b"data", mode=FILE | 0o111)})
TRUNCATE = Change({"f": DATA}, {"f": file(b"da")})
DELETE = Change({"f": DATA}, {})


@pytest.mark.parametrize("change", [RENAME, CHMOD, TRUNCATE, DELETE])
def test_an_undone_change_is_excused_but_a_lost_or_damaged_file_is_not(change):
    assert excuses.undone(change.before, change.after, [change]) == change.paths()
    assert excuses.undone(change.before, change.after, []) == set()
    assert excuses.undone({}, change.after, [change]) == set()
    for content in (b"", b"d", b"dXta", bytes(4)):
        damaged = dict.fromkeys(change.paths(), file(content))
        assert excuses.undone(damaged, change.after, [change]) == set()


def test_an_undone_mode_changes_only_the_mask_of_a_new_acl():
    def with_acl(mode, user, mask):
        rows = ((1, 6, 0), (2, 6, user), (16, mask, 0), (32, mode & 7, 0))
        acl = bytes(4) + b"".join(struct.pack("<HHI", *row) for row in rows)
        return {"f": file(b"data", mode=FILE & ~0o777 | mode)._replace(attributes=((ACL, acl),))}

    change = Change({"f": DATA}, with_acl(0o660, user=7, mask=6))
    assert excuses.undone(with_acl(0o644, user=7, mask=4), change.after, [change]) == {"f"}
    assert excuses.undone(with_acl(0o644, user=8, mask=4), change.after, [change]) == set()


def test_a_later_write_can_lie_on_an_undone_truncation():
    assert excuses.undone({"f": file(b"DAta")}, {"f": file(b"DA")}, [TRUNCATE]) == {"f"}


@pytest.mark.parametrize(
    ("content", "excused"), [(b"data+1+1", True), (b"data+1\0\0", False), (b"dXta+1+1", False)]
)
def test_only_a_second_copy_of_the_appended_record_is_excused(content, excused):
    append = Change({"f": DATA}, {"f": file(b"data+1")})
    assert bool(excuses.repeated({"f": file(content)}, append.after, [append])) == excused


@pytest.mark.parametrize(("content", "excused"), [(b"XXta", True), (b"XXXa", False), (b"", False)])
def test_only_the_stripe_of_an_interrupted_write_may_be_torn(content, excused):
    write = Change({"f": DATA}, {"f": file(b"Data")})
    assert bool(excuses.torn({"f": file(content)}, [write], stripe_bytes=2)) == excused
