"""Builds the C code with gcc's sanitizers, once for all workers, and wraps its programs."""

import fcntl
import select
import struct
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from docs.rpc.codegen import schema, vectors, zcbor_tool

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
TREE = DOCS / "rpc" / "c"
BUILD_S, PROGRAM_S = 240.0, 60.0
SANITIZED = "-O0 -g1 -fsanitize=address,undefined -fno-sanitize-recover=all"

NOW, STRUCTS = schema.read(schema.methods_of("gd2raft.rpc.methods"), 1)
NAMES = [record.name for record in NOW.records]
FRAMES = {frame.name for frame in NOW.frames}


def committed_vectors() -> dict[tuple[str, str], bytes]:
    return {
        (name, kind): data
        for name, kind, data in vectors.parse((DOCS / "wire-vectors.txt").read_text())
    }


def build(directory: Path) -> Path:
    """Return the directory with the programs.

    The first caller builds them with -Wall -Wextra -Werror.
    """
    out = directory / "c-tree"
    directory.mkdir(parents=True, exist_ok=True)
    with (directory / "c-tree.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (out / "reencode").exists():
            out.mkdir(exist_ok=True)
            zcbor = zcbor_tool.library(zcbor_tool.installed(ROOT / ".dev"))
            words = [
                "make",
                "-s",
                "-C",
                TREE,
                f"ZCBOR={zcbor}",
                f"OUT={out}",
                f"CFLAGS={SANITIZED}",
            ]
            done = subprocess.run(words, capture_output=True, text=True, timeout=BUILD_S)
            assert done.returncode == 0, done.stdout + done.stderr
    return out


class Reencoder:
    """A C process that decodes messages and encodes them again.

    `names` lists its messages in order.
    """

    def __init__(self, program: Path, names: Sequence[str] = NAMES) -> None:
        self._names = names
        self._process = subprocess.Popen(
            [program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE
        )
        self._answers = select.poll()
        self._answers.register(self._process.stdout, select.POLLIN)

    def again(self, name: str, data: bytes) -> bytes | None:
        """Return the message as C encodes it, or None if C rejects it.

        Raises AssertionError with the sanitizers' report if the process dies.
        """
        stdin, stdout, stderr = self._process.stdin, self._process.stdout, self._process.stderr
        assert stdin and stdout and stderr
        number = len(self._names) if name in FRAMES else self._names.index(name)
        stdin.write(struct.pack(">II", number, len(data)) + data)
        stdin.flush()
        if not self._answers.poll(PROGRAM_S * 1000):
            self._process.kill()
        head = stdout.read(4)
        assert len(head) == 4, (
            f"C died of {name} {data[:200].hex()}: {stderr.read().decode(errors='replace')[-3000:]}"
        )
        (size,) = struct.unpack(">I", head)
        return stdout.read(size) or None

    def close(self) -> None:
        """Let the process exit normally and check the sanitizers' leak report."""
        _, errors = self._process.communicate(timeout=PROGRAM_S)
        assert self._process.returncode == 0, errors.decode(errors="replace")[-3000:]


@contextmanager
def c_server(
    program: Path, directory: Path, key: bytes, pool: str, address: str = "127.14.0.3"
) -> Iterator[str]:
    """Yield the address of a running example_server, and check that it exits cleanly."""
    (directory / "key").write_text(key.hex())
    process = subprocess.Popen(
        [program, address, "0", pool, directory / "key", directory],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    try:
        assert process.stdout
        port = process.stdout.readline().strip()
        assert port, process.stderr.read() if process.stderr else ""
        yield f"{address}:{port}"
        _, stderr = process.communicate(timeout=PROGRAM_S)
        assert process.returncode == 0, stderr[-3000:]
        assert "Sanitizer" not in stderr
    finally:
        process.kill()
        process.wait()
