"""`gluster volume geo-replication VOLUME SECONDARY create [ssh-port N] [no-verify|push-pem] [force]`.

As with glusterd, the checks and `push-pem` log in to the secondary with root's own ssh key. The
session itself uses the keys that `gluster system:: execute gsec_create` has made.
"""

import asyncio
import os
import re
import shlex
from pathlib import Path
lazy import xml.etree.ElementTree as ET

from gd2raft import late_imports
from gd2raft.commands import lookup
from gd2raft.config import CLIENT_PORT
from gd2raft.core import model
from gd2raft.core.glusterd.workdir import WORKDIR
from gd2raft.core.plan import Conflict, Refused
from gd2raft.features.georep import link, records, tools
from gd2raft.features.georep.commands import common
from gd2raft.features.georep.programs.brick_files import first_name
from gd2raft.features.georep.programs.mount_options import GSYNCD_PID
from gd2raft.features.georep.stock import names
from gd2raft.gluster_cli.call import GlusterCall
from gd2raft.gluster_cli.wire import Values
from gd2raft.process.disk_calls import DISKS
from gd2raft.process.mount import MountFailed, MountPlace
from gd2raft.process.packages import install_hint_for

COMMON_KEYS = Path(WORKDIR, "geo-replication", "common_secret.pem.pub")
ROOT_GATE = tools.PROGRAMS / "root_gate.py"
STOCK_GATE = re.compile(rb'^command="[^"]*/gsyncd"', re.MULTILINE)
ASK_S, PUSH_S, MOUNT_S = 15.0, 60.0, 20.0
OVERRIDE = "add force to create the session anyway"


class Secondary:
    """The secondary of a new session, as root on this peer reaches it."""

    def __init__(self, url: names.Url, port: int) -> None:
        self.url, self.port = url, port

    async def ssh(self, script: str, feed: bytes = b"") -> tools.Ran:
        """Run a shell script there. Raises Refused if the login fails."""
        identity = ("-i", key) if (key := os.environ.get("GR_SSH_IDENTITY_KEY")) else ()
        options = (
            "-oBatchMode=yes",
            "-oStrictHostKeyChecking=accept-new",
            *link.KEEP_ALIVE.split(),
        )
        user, host, _ = self.url
        login = (*identity, *options, "-p", str(self.port), "-l", user, "--", host)
        command = shlex.join(["sh", "-ec", f"PATH=$PATH:{tools.PATH}; {script}"])
        ran = await tools.run("ssh", *login, command, feed=feed, timeout_s=PUSH_S)
        if ran.code not in (None, 255):
            return ran
        if "Permission denied" in ran.errors:
            raise Refused(
                f"Passwordless ssh login has not been setup with {host} for user {user}.",
                hint=f"run `ssh-copy-id {user}@{host}` as root, or use `gd2 georep invite` on the "
                "secondary, which needs no login",
            )
        raise Refused(f"{host} not reachable.", hint=f"ssh reports: {ran.last_error}")

    async def volume_id(self) -> str:
        """Ask the secondary's daemon directly as glusterd does, or else through ssh."""
        _, host, volume = self.url
        words = ("--xml", "volume", "info", volume)
        ran = await tools.run("gluster", f"--remote-host={host}", *words, timeout_s=ASK_S)
        if not ran.output.startswith("<?xml"):
            ran = await self.ssh(shlex.join(["gluster", "--remote-host=localhost", *words]))
        await late_imports.load("xml.etree.ElementTree")
        try:
            answer = ET.fromstring(ran.output)
        except ET.ParseError:
            raise Refused(
                f"Unable to get remote volume uuid: no daemon answers on {host}",
                hint="start gd2raft or glusterd there",
            ) from None
        if not common.UUID.fullmatch(found := answer.findtext("volInfo/volumes/volume/id", "")):
            raise Refused(
                f"Unable to get remote volume uuid: {host} has no volume {volume}",
                hint="create and start the secondary volume first",
            )
        return found

    async def check_programs(self) -> None:
        for program in ("gluster", "rsync"):
            if (await self.ssh(f"command -v {program}")).code:
                raise Refused(
                    f"{program} command not found on {self.url.host} for user {self.url.user}.",
                    hint=f"{install_hint_for(program, os_release={})} on the secondary's peers",
                )

    async def push_keys(self, primary: str, keys: bytes) -> None:
        """Install the keys on all peers. For another user, root must finish that on the secondary."""
        name = f"{primary}_{self.url.volume}_{COMMON_KEYS.name}"
        if self.url.user != "root":
            await self._install(f'cat > "$HOME/{name}"', keys)
            return
        workdir = (await self._install("gluster system:: getwd")).strip()
        gate, listing = f"geo-replication/gd2raft_{ROOT_GATE.name}", f"geo-replication/{name}"
        forced = f'command="{tools.PYTHON} {workdir}/{gate}"'.encode()
        files = {gate: ROOT_GATE.read_bytes(), listing: STOCK_GATE.sub(lambda _: forced, keys)}
        for path, content in files.items():
            target = shlex.quote(f"{workdir}/{path}")
            await self._install(f"cat > {target}; gluster system:: copy file /{path}", content)
        await self._install(
            f"gluster system:: execute add_secret_pub root {listing}; "
            f"gluster --mode=script volume set {self.url.volume} {records.READ_ONLY} on"
        )

    async def _install(self, script: str, feed: bytes = b"") -> str:
        if (ran := await self.ssh(script, feed)).code:
            raise Refused(
                f"cannot install the keys on {self.url.host}: {(ran.errors or ran.output).strip()[-500:]}",
                hint="correct that on the secondary, and repeat the command",
            )
        return ran.output


async def create(call: GlusterCall) -> Values:
    volume = lookup.started_volume(call.view(), call.text("volname"))
    url, force = names.parse(call.text("secondary")), bool(call.number("force"))
    sessions = records.sessions(call.view(), volume.name)
    old = next((s for s in sessions if (s.host, s.secondary_volume) == url[1:]), None)
    if old and not force:
        raise Conflict(
            "the geo-replication session already exists",
            hint="add force to install the ssh keys on the secondary again (push-pem)",
            code="session-exists",
        )
    port = call.number("ssh_port") or int(old.config.get("ssh-port", 22) if old else 22)
    keys = await asyncio.to_thread(_common_keys) if call.number("push_pem") else b""
    secondary = Secondary(url, port)
    if not call.number("no_verify"):
        await secondary.check_programs()
    if (secondary_id := await secondary.volume_id()) == volume.id:
        raise Refused(
            f"volume {volume.name} cannot be its own secondary",
            hint="choose another volume as the secondary",
        )
    if not (force or call.number("no_verify")):
        await _check_volume(call, volume, url)
    if keys:
        await secondary.push_keys(volume.name, keys)
    body = {
        "remotevol": url.volume,
        "remotehosts": [{"host": url.host}],
        "remoteuser": url.user,
        "config": {"ssh-port": str(port)} if call.number("ssh_port") else {},
        "force": force,
    }
    await call.change("POST", common.SESSION_PATH, body, secondary=secondary_id)
    return {}


def _common_keys() -> bytes:
    if COMMON_KEYS.is_file() and (keys := COMMON_KEYS.read_bytes()):
        return keys
    raise Refused(
        f'{COMMON_KEYS} required for push-pem is not present. Please run "gluster system:: execute '
        'gsec_create"'
    )


async def _check_volume(call: GlusterCall, volume: model.Volume, url: names.Url) -> None:
    """Refuse a secondary volume that has files, or that is smaller than the primary."""
    here = call.context.mounts
    there = MountPlace(host=url.host, port=CLIENT_PORT, rundir=here.rundir, logdir=here.logdir)
    (size, _), (room, has_files) = (
        await _inspect(here, volume.name),
        await _inspect(there, url.volume),
    )
    if has_files:
        target = f"{url.host}::{url.volume}"
        raise Refused(
            f"{target} is not empty. Please delete existing files in {target} and retry, or use "
            "force to continue without deleting the existing files."
        )
    if room < size:
        raise Refused(
            "Total disk size of primary is greater than disk size of secondary.", hint=OVERRIDE
        )


async def _inspect(place: MountPlace, volume: str) -> tuple[int, bool]:
    """Return the size of a volume in bytes, and whether it has any files."""

    def look(root: Path) -> tuple[int, bool]:
        space = os.statvfs(root)
        return space.f_blocks * space.f_frsize, bool(first_name(root))

    try:
        async with place.mounted(volume, client_pid=GSYNCD_PID, timeout_s=MOUNT_S) as root:
            return await DISKS.run(root, look, root, timeout_s=MOUNT_S)
    except (MountFailed, OSError) as error:
        raise Refused(
            f"Unable to mount and fetch the details of volume {volume} from {place.host}: {error}",
            hint="start that volume, and admit this peer there with `gd2 client allow ADDRESS`. "
            f"If only its ssh port is reachable from here, {OVERRIDE}",
        ) from error
