"""The primary's ssh connection to the secondary's daemon, and the messages that it carries.

Each request is one line of JSON. It passes through programs/gate.py to control.py, so the two sites
need no open port except ssh. The sites may run different versions, so only ever add fields.
"""

import asyncio
import contextlib
import tempfile
from pathlib import Path
from typing import NamedTuple

import msgspec

from gd2raft.core import model
from gd2raft.core.plan import Refused
from gd2raft.feature_context import FeatureContext
from gd2raft.features.georep import keys, records, tools
from gd2raft.features.georep.commands import common, settings
from gd2raft.features.georep.commands.create import Enrolled
from gd2raft.features.georep.programs.gate import CONTROL
from gd2raft.features.georep.records import Host, Session

KEEP_ALIVE = "-oConnectTimeout=8 -oServerAliveInterval=5 -oServerAliveCountMax=3"
"""Makes ssh exit within 20 seconds of a cut link. Otherwise a worker would stay Active."""
CALL_S = 25.0


class Enrol(msgspec.Struct, tag="enrol"):
    """Redeems a token, and installs the primary's own key."""

    secret: str
    primary: records.Primary
    sharded: bool = False


class Describe(msgspec.Struct, tag="describe"):
    """Asks for the secondary's state. `complete_until` reports the primary's progress, and
    `obstacle` why it cannot begin the failback that the secondary has asked for.
    """

    complete_until: float | None = None
    obstacle: str | None = None


class Promote(msgspec.Struct, tag="promote"):
    """Makes the secondary the primary of the volume that issued `token`."""

    token: str


class Release(msgspec.Struct, tag="release"):
    """Withdraws the key of a session that was deleted."""


Message = Enrol | Describe | Promote | Release


class Response(msgspec.Struct, kw_only=True, omit_defaults=True):
    """`error` means that the request failed. `fault` means that replication cannot work now."""

    error: str = ""
    fault: str = ""
    hint: str = ""
    secondary: Enrolled | None = None
    promoted: bool = False
    returns: bool = False


class LinkError(Refused):
    code = "secondary-unreachable"


class Login(NamedTuple):
    user: str
    port: int
    hosts: tuple[Host, ...]
    secret: str

    @classmethod
    def of(cls, session: Session) -> Login:
        return cls(session.user, settings.number(session, "ssh-port"), session.hosts, session.key)

    def options(self, directory: Path) -> list[str]:
        """Return ssh's options for the files that `write` puts in the directory."""
        return [
            *("-F", "/dev/null", "-i", str(directory / "key")),
            *(f"-oUserKnownHostsFile={directory / 'known_hosts'}", "-oGlobalKnownHostsFile=none"),
            *("-oStrictHostKeyChecking=yes", "-oUpdateHostKeys=no", "-oCheckHostIP=no"),
            *("-oIdentitiesOnly=yes", "-oBatchMode=yes", "-oLogLevel=ERROR", *KEEP_ALIVE.split()),
        ]

    def write(self, directory: Path) -> None:
        """Write the private key and the pinned host keys. This blocks."""
        form = "{name} {key}\n" if self.port == 22 else "[{name}]:{port} {key}\n"
        lines = [
            form.format(name=host.name.lower(), port=self.port, key=key)
            for host in self.hosts
            for key in host.keys
        ]
        tools.keep_file(directory / "known_hosts", "".join(lines))
        tools.keep_file(directory / "key", keys.private_key(self.secret))


def explain(host: str, port: int, user: str, ran: tools.Ran) -> LinkError:
    """Turn a failure of ssh into its cause and remedy."""
    text, detail = ran.errors, ran.last_error.rpartition(": ")[2]
    if "Host key verification failed" in text or "HOST IDENTIFICATION" in text:
        return LinkError(
            f"the ssh host key of {host} is not the one that was pinned",
            hint="if that machine was reinstalled, run `gd2 georep invite VOLUME force` on the "
            "secondary, and `gd2 georep create` here. The session keeps its progress",
        )
    if "Permission denied" in text:
        return LinkError(
            f"{host} rejected the ssh key for user {user}",
            hint="a token works only once and expires, and the secondary can revoke a session. "
            "Get a new token with `gd2 georep invite`. If sshd restricts logins with AllowUsers "
            "or AuthorizedKeysFile, allow that user",
            code="key-rejected",
        )
    if "Connection refused" in text:
        return LinkError(
            f"no ssh server listens on {host}, port {port}", hint="start sshd on that machine"
        )
    if "Could not resolve" in text:
        return LinkError(
            f"the name {host} cannot be resolved",
            hint="add it to DNS or /etc/hosts on the primary's peers, or give `gd2 georep invite` "
            "an address",
        )
    if ran.last_error.startswith("gd2raft: "):
        return LinkError(
            f"on {host}, {ran.last_error.removeprefix('gd2raft: ')}",
            hint="check `systemctl status gd2raft` there",
        )
    return LinkError(
        f"cannot reach {host}, port {port}, over ssh: {detail or 'the connection was closed'}",
        hint="check that the machine is running, and check the network and firewalls between the sites",
    )


async def call_host(
    context: FeatureContext, login: Login, host: Host, message: Message
) -> Response:
    """Send a request to one host. Raises LinkError, or Refused if the secondary refuses."""
    with tempfile.TemporaryDirectory(prefix="ssh-", dir=context.mounts.rundir) as name:
        await asyncio.to_thread(login.write, Path(name))
        ssh = ("ssh", *login.options(Path(name)), "-p", str(login.port), "-l", login.user)
        feed = msgspec.json.encode(message) + b"\n"
        ran = await tools.run(*ssh, "--", host.name, CONTROL, feed=feed, timeout_s=CALL_S)
    try:
        answer = msgspec.json.decode(ran.output, type=Response)
    except msgspec.MsgspecError:
        raise explain(host.name, login.port, login.user, ran) from None
    if answer.error:
        raise Refused(answer.error[:1000], hint=answer.hint[:1000], code="secondary-refused")
    for each in answer.secondary.hosts if answer.secondary else ():
        common.check_host(each)
    return answer


async def call(context: FeatureContext, login: Login, message: Message) -> Response:
    """Send a request to the first host that answers. Raises the first host's error if none does."""
    errors = []
    for host in login.hosts:
        try:
            return await call_host(context, login, host, message)
        except LinkError as error:
            errors.append(error)
    raise errors[0]


async def redeem(context: FeatureContext, volume: model.Volume, text: str, key: str) -> Enrolled:
    """Exchange a token for a permanent login with `key`. Repeating this with one key is harmless."""
    token = keys.parse_token(text)
    login = Login(token.user, token.port, (token.entry,), token.secret)
    primary = records.Primary(
        volume=volume.name,
        volume_id=volume.id,
        host=context.view().brick_host(next(volume.bricks())),
        public_key=await asyncio.to_thread(keys.public_key, key),
    )
    message = Enrol(token.secret, primary, records.is_on(volume, records.SHARD))
    try:
        answer = await call(context, login, message)
    except LinkError as error:
        answer = Response()
        if error.code == "key-rejected":  # The answer to an earlier attempt may have been lost.
            with contextlib.suppress(Refused):
                answer = await call(context, login._replace(secret=key), Describe())
        if answer.secondary is None:
            raise
    if answer.secondary is None:
        raise LinkError(f"{token.host} did not describe its volume", hint="try again")
    if message.sharded and not answer.secondary.receiver:
        with contextlib.suppress(Refused):
            await call(context, login._replace(secret=key), Release())
        raise Refused(
            f"volume {volume.name} is sharded, and every file would arrive empty on {token.host}",
            hint="upgrade all peers of the secondary to gd2raft 0.9.0, and get a new token",
            code="old-secondary",
        )
    others = [host for host in answer.secondary.hosts if host.name != token.host]
    entry = [host for host in answer.secondary.hosts if host.name == token.host]
    if not entry and not others:
        raise LinkError("no peer of the secondary runs sshd", hint="start it, and get a new token")
    return msgspec.structs.replace(answer.secondary, hosts=(*entry, *others))
