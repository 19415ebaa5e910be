"""Reads the name of a secondary as the `gluster` command and glusterd's files give it."""

from typing import NamedTuple, cast

from gd2raft.core.plan import Refused, View
from gd2raft.features.georep.commands import common
from gd2raft.features.georep.records import Session
from gd2raft.gluster_cli.call import GlusterCall


class Url(NamedTuple):
    user: str
    host: str
    volume: str


def parse(text: str) -> Url:
    """Parse [ssh://][USER@]HOST::VOLUME. Raises Refused.

    >>> parse("ssh://geo@node4::copy"), parse("node4::copy").user
    (Url(user='geo', host='node4', volume='copy'), 'root')
    """
    login, _, volume = text.removeprefix("ssh://").rpartition("::")
    user, _, host = login.rpartition("@")
    url = Url(user or "root", host, volume)
    if not _is_valid(url):
        raise Refused(
            f"{text[:300]} is not a valid secondary url.", hint="give [USER@]HOST::VOLUME"
        )
    return url


def _is_valid(url: Url) -> bool:
    names = (common.NAME.fullmatch(url.user), common.NAME.fullmatch(url.volume))
    return all(names) and bool(common.HOST.fullmatch(url.host))


def session_of(call: GlusterCall) -> Session:
    """Return the session that the command names. As in glusterd, the user does not matter."""
    url = parse(call.text("secondary"))
    view = cast(View, call.view())
    return common.session_of(view, call.text("volname"), f"{url.host}::{url.volume}")


def entry_of(session: Session) -> str:
    """Return the text by which glusterd identifies a session in a volume's `info` file."""
    return f"{session.origin}:ssh://{session.secondary}:{session.secondary_id}"
