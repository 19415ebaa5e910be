"""Builds a command line and file paths from a spec, and parses the command line of a process.

This module does no I/O. A process belongs to this daemon if its -p argument is inside our rundir,
and it matches a spec if -p is exactly that spec's pid file. All adopting and killing relies on this
rule.
"""

import functools
import hashlib
from collections.abc import Sequence
from itertools import pairwise
from pathlib import PurePosixPath

import msgspec

from gd2raft.process.specs import BrickSpec, ProgramSpec, ServiceSpec, Sharing

SOCKET_PATH_BYTES_MAX = 106
"""The kernel allows 107 bytes, but GlusterFS counts the terminating NUL twice and refuses those."""
GLUSTER_RUN = "/var/run/gluster"
"""The run directory that is compiled into GlusterFS.

A brick does not start unless it can create its changelog socket there, and quotad needs it for its
own socket (observed with 10.3). glusterd's pid files are there too.
"""
_NAME_BYTES_MAX = 180
_PORT = "\0"
SERVER_IS_IPV6 = "--xlator-option=transport.address-family=inet6"
"""No xlator has that name, so this concerns only the connection to the volfile server."""
NO_LOG = "/dev/null"
BRICK_MUX = "--brick-mux"
SELF_HEAL = "glustershd"


class Places(msgspec.Struct, frozen=True):
    """The directories for the processes' files.

    `short_rundir` holds the sockets if their path in rundir would exceed SOCKET_PATH_BYTES_MAX.
    """

    rundir: str
    logdir: str
    short_rundir: str
    glusterd_run: str = GLUSTER_RUN

    @property
    def program_notes(self) -> str:
        """The directory with the notes that identify running programs (see programs.py)."""
        return f"{self.rundir}/programs"

    @property
    def shared(self) -> str:
        """The directory for the files of shared processes (see shared_process.py)."""
        return f"{self.rundir}/shared"

    def socket(self, key: str) -> str:
        name = f"{_digest(key, 16)}.socket"
        wanted = f"{self.rundir}/{name}"
        return (
            wanted
            if len(wanted.encode()) <= SOCKET_PATH_BYTES_MAX
            else f"{self.short_rundir}/{name}"
        )

    def owns(self, pid_file: str) -> bool:
        """Return whether the `pid_file` method could have produced this path.

        This excludes the pid files of another daemon whose rundir is inside ours.
        """
        directory, _, below = pid_file.partition(f"{self.rundir}/")
        return not directory and below.count("/") == 2 and below.endswith(".pid")

    def inherits(self, pid_file: str) -> bool:
        """Return whether the pid file is glusterd's, so its process is inherited (inherited.py)."""
        return pid_file.startswith(f"{self.glusterd_run}/") and pid_file.endswith(".pid")

    def pid_file(self, spec: BrickSpec | ServiceSpec) -> str:
        """Return the path of the spec's pid file.

        glusterfsd locks this file to ensure one process per brick, so a digest distinguishes /a/b
        from /a-b.
        """
        if isinstance(spec, BrickSpec):
            return f"{self.rundir}/vols/{spec.volume}/{_file_name(spec.brick_path, always_digest=True)}.pid"
        kind, _, of = spec.name.partition("/")
        # Monitors search the process list for glusterd's names, such as bitd.pid and v1-shd.pid.
        name = _file_name(of) if kind == "gluster" else f"{_file_name(of)}-{kind}"
        return f"{self.rundir}/{kind}/{_file_name(of)}/{name}.pid"

    def log_file(self, spec: BrickSpec | ServiceSpec | ProgramSpec) -> str:
        if isinstance(spec, BrickSpec):
            return f"{self.logdir}/bricks/{brick_log_name(spec.brick_path)}"
        return f"{self.logdir}/{spec.log_file}"


class Launch(msgspec.Struct, frozen=True):
    """A desired process: its files, its command line, and the identity that must not change."""

    key: str
    program: str
    sign_in_name: str
    """The brick name with which the process signs in, or empty if it does not sign in."""
    bind_address: str
    pid_file: str
    socket: str
    log_file: str
    arguments: tuple[str, ...]
    """The arguments without the program. `command_line` replaces each NUL with the port.

    A real argument can never contain a NUL.
    """
    identity: tuple[str, ...]
    once: bool
    volfile_ids: tuple[str, ...] = ()
    """For a brick, the volfile id that it starts with, followed by other acceptable ones."""
    foreign: bool = False
    """Whether the program is not part of GlusterFS. `pid_file` then names its note."""
    sharing: Sharing | None = None

    def command_line(self, port: int, *, logs: bool = True) -> list[str]:
        """Return the arguments. Pass `logs=False` if the log cannot be opened, so it still starts."""
        words = [text.replace(_PORT, str(port)) for text in self.arguments]
        return words if logs else [NO_LOG if word == self.log_file else word for word in words]


@functools.lru_cache(maxsize=4096)
def launch_of(spec: BrickSpec | ServiceSpec | ProgramSpec, places: Places) -> Launch:
    """Return the Launch for a spec. Cached, as every volume change needs it for all processes."""
    if isinstance(spec, ProgramSpec):
        return _program(spec, places)
    return _brick(spec, places) if isinstance(spec, BrickSpec) else _service(spec, places)


def _brick(spec: BrickSpec, places: Places) -> Launch:
    server = f"{spec.volume}-server"
    bind = (
        ("--xlator-option", f"{server}.transport.socket.bind-address={spec.bind_address}")
        if spec.bind_address
        else ()
    )
    pid_file, socket, log_file = (
        places.pid_file(spec),
        places.socket(spec.brick_path),
        places.log_file(spec),
    )
    server_of = _server(spec.host, spec.port_of_daemon)
    arguments = (
        *server_of, "--volfile-id", spec.volfile_id, "-p", pid_file, "-S", socket, "--brick-name", spec.brick_path, "-l", log_file,
        "--xlator-option", f"*-posix.glusterd-uuid={spec.peer_id}", "--process-name", "brick", "--brick-port", _PORT,
        "--xlator-option", f"{server}.listen-port={_PORT}", *bind, *spec.extra, "-N",
    )  # fmt: skip
    identity = (*server_of, "-p", pid_file, spec.brick_path, spec.bind_address, spec.peer_id)
    return Launch(
        key=spec.brick_path,
        program="glusterfsd",
        sign_in_name=spec.brick_path,
        bind_address=spec.bind_address,
        pid_file=pid_file,
        socket=socket,
        log_file=log_file,
        arguments=arguments,
        identity=identity,
        volfile_ids=(spec.volfile_id, *spec.volfile_ids_before),
        once=False,
        sharing=spec.sharing,
    )


def as_shared(launch: Launch, places: Places, name: str) -> Launch:
    """Return the launch of a shared process whose first member is `launch`.

    The process has its own pid file and socket, because it may outlive that member.
    """
    pid_file, socket = f"{places.shared}/pids/{name}.pid", places.socket(name)
    own = {launch.pid_file: pid_file, launch.socket: socket}
    arguments = tuple(own.get(word, word) for word in launch.arguments)
    if launch.sign_in_name:
        arguments += (BRICK_MUX,)
    return msgspec.structs.replace(launch, pid_file=pid_file, socket=socket, arguments=arguments)


def _service(spec: ServiceSpec, places: Places) -> Launch:
    pid_file, socket, log_file = (
        places.pid_file(spec),
        places.socket(spec.name),
        places.log_file(spec),
    )
    fixed = (*_server(spec.host, spec.port_of_daemon), "--volfile-id", spec.name, "-p", pid_file)
    options = (word for option in spec.xlator_options for word in ("--xlator-option", option))
    client_pid = (f"--client-pid={spec.client_pid}",) if spec.client_pid else ()
    sign_in_name = spec.name.replace("/", "-") if spec.server else ""
    arguments = (
        *fixed,
        *(_listening(spec, sign_in_name) if spec.server else ()),
        "-S",
        socket,
        "-l",
        log_file,
        *options,
        "--process-name",
        spec.process_name,
        *client_pid,
        *spec.extra,
        "-N",
    )
    return Launch(
        key=spec.name,
        program="glusterfsd" if spec.server else "glusterfs",
        sign_in_name=sign_in_name,
        bind_address=spec.bind_address,
        pid_file=pid_file,
        socket=socket,
        log_file=log_file,
        arguments=arguments,
        identity=arguments,
        once=spec.once,
        sharing=spec.sharing,
    )


def _listening(spec: ServiceSpec, sign_in_name: str) -> tuple[str, ...]:
    options = [f"{spec.server}.listen-port={_PORT}"]
    if spec.bind_address:
        options.append(f"{spec.server}.transport.socket.bind-address={spec.bind_address}")
    words = (word for option in options for word in ("--xlator-option", option))
    return ("--brick-name", sign_in_name, "--brick-port", _PORT, *words)


def key_of_signed_in(name: str) -> str:
    """Return the key of the process that signs in with this name.

    >>> key_of_signed_in("/bricks/b-1"), key_of_signed_in("snapd-my-volume")
    ('/bricks/b-1', 'snapd/my-volume')
    """
    return name if name.startswith("/") else name.replace("-", "/", 1)


def _program(spec: ProgramSpec, places: Places) -> Launch:
    return Launch(
        key=spec.name,
        program=spec.command[0],
        sign_in_name="",
        bind_address="",
        pid_file=f"{places.program_notes}/{_file_name(spec.name, always_digest=True)}.json",
        socket="",
        log_file=places.log_file(spec),
        arguments=spec.command,
        identity=spec.command,
        once=False,
        foreign=True,
    )


class CommandLine(msgspec.Struct, frozen=True):
    """The parsed /proc/<pid>/cmdline of a running glusterfs or glusterfsd."""

    pid_file: str = ""
    socket: str = ""
    volfile_id: str = ""
    brick_name: str = ""
    log_file: str = ""
    port: int = 0
    words: tuple[str, ...] = ()
    foreign: bool = False

    @property
    def key(self) -> str:
        """Return the process's key: the path of a brick or the name of a service."""
        return self.brick_name if self.brick_name.startswith("/") else self.volfile_id

    def same_process(self, other: CommandLine) -> bool:
        return self.words == other.words

    def is_as(self, launch: Launch) -> bool:
        """Return whether the process matches the launch, so that it needs no restart."""
        if launch.identity == launch.arguments:
            wanted = launch.command_line(self.port, logs=self.log_file != NO_LOG)
            return self.words[1:] == tuple(wanted)
        return self.volfile_id in launch.volfile_ids and self.identity_words() == launch.identity

    def identity_words(self) -> tuple[str, ...]:
        """Return the arguments that correspond to a brick's Launch.identity, in the same order."""
        host = (
            "-s",
            _after(self.words, "-s"),
            "--volfile-server-port",
            _after(self.words, "--volfile-server-port") or "24007",
        )
        served = ("-p", self.pid_file, self.brick_name)
        return (
            *host,
            *served,
            option_of(self.words, ".transport.socket.bind-address="),
            option_of(self.words, "*-posix.glusterd-uuid="),
        )


def parse_command_line(words: Sequence[str]) -> CommandLine | None:
    """Parse a command line, or return None if the program is not glusterfs or glusterfsd.

    >>> parse_command_line(["/usr/sbin/glusterfsd", "-p", "/run/gd2raft/vols/v/b1.pid", "--brick-port", "50000"]).port
    50000
    """
    if not words or PurePosixPath(words[0]).name not in ("glusterfs", "glusterfsd"):
        return None
    if SERVER_IS_IPV6 in words:
        words = _as_in_spec(words)
    port = _after(words, "--brick-port")
    return CommandLine(
        _after(words, "-p"),
        _after(words, "-S"),
        _after(words, "--volfile-id"),
        _after(words, "--brick-name"),
        _after(words, "-l"),
        int(port) if port.isascii() and port.isdigit() and len(port) <= 5 else 0,
        tuple(words),
    )


def _server(host: str, port: int) -> tuple[str, ...]:
    return ("-s", host, "--volfile-server-port", str(port))


def _as_in_spec(words: Sequence[str]) -> list[str]:
    """Undo `installed.volfile_server`, so that a process matches its spec under any GlusterFS.

    >>> _as_in_spec(["glusterfsd", "-s", "fd00:::", SERVER_IS_IPV6, "-N"])
    ['glusterfsd', '-s', 'fd00::', '-N']
    """
    return [
        word.removesuffix(":") if flag == "-s" else word
        for flag, word in pairwise(("", *words))
        if word != SERVER_IS_IPV6
    ]


def _after(words: Sequence[str], flag: str) -> str:
    try:
        return words[words.index(flag) + 1]
    except ValueError, IndexError:
        return ""


def option_of(words: Sequence[str], part: str) -> str:
    """Return the text after `part` in the first --xlator-option that contains it."""
    for flag, text in pairwise(words):
        if flag == "--xlator-option" and part in text:
            return text.partition(part)[2]
    return ""


def brick_log_name(path: str) -> str:
    return f"{_file_name(path)}.log"


def _file_name(path: str, *, always_digest: bool = False) -> str:
    """Convert a path to a file name: /bricks/v/b1 -> bricks-v-b1[-<digest>].

    A long name is truncated, and the digest keeps it unique.
    """
    name = path.strip("/").replace("/", "-")
    short = name.encode()[:_NAME_BYTES_MAX].decode(errors="ignore")
    return f"{short}-{_digest(path, 8)}" if always_digest or short != name else name


def _digest(text: str, digits: int) -> str:
    return hashlib.sha256(text.encode()).hexdigest()[:digits]
