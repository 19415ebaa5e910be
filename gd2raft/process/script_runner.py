"""Finds administrators' scripts and runs them one at a time, as glusterd does, with timeouts.

A script that fails, hangs or cannot be started is logged, and the next one runs. A script never
affects the outcome of a command. This module does not depend on what an operation is.
"""

import asyncio
import codecs
import contextlib
import os
import select
import shlex
import signal
import subprocess
import time
from collections.abc import Mapping, Sequence
from pathlib import Path

from structlog.typing import FilteringBoundLogger as Log

from gd2raft.core.security.secret_options import hide_in_text

SCRIPTS_MAX = 100
"""Maximum number of scripts per hook. Any others are skipped with a warning."""
OUTPUT_BYTES_MAX = 2048
"""Maximum amount of a script's output that is logged."""
COPIES = (
    *("~", ".bak", ".orig", ".save", ".rpmsave", ".rpmnew", ".rpmorig"),
    *(".dpkg-old", ".dpkg-new", ".dpkg-dist", ".dpkg-tmp", ".dpkg-bak"),
    *(".ucf-old", ".ucf-new", ".ucf-dist"),
)
"""Suffixes of the executable backup copies that editors and package managers leave behind."""
LOOKED_AT_BYTES = 1 << 16
ELF = b"\x7fELF"
END_S = 2.0
"""Time between SIGTERM and SIGKILL."""
DRAIN = "exec 3<&0; cat <&3 &"
"""Starts a background reader. The shell exits immediately, so the reader is not our child."""


class Scripts:
    """The hook scripts under `directory` (HOOKSDIR/1), in subdirectories such as start/pre."""

    def __init__(self, directory: Path, log: Log) -> None:
        self.directory = directory
        self._log = log

    def found(self, name: str) -> list[Path]:
        """Return the hook's executable files whose names start with S, in byte order."""
        try:
            entries = sorted(
                filter(may_be_script, os.listdir(self.directory / name)), key=os.fsencode
            )
        except OSError:
            return []
        scripts = [
            path
            for e in entries
            if (path := self.directory / name / e).is_file() and os.access(path, os.X_OK)
        ]
        if len(scripts) > SCRIPTS_MAX:
            self._log.warning(
                "too many hook scripts in one directory, so only the first ones run; remove or "
                "combine some",
                hook=name,
                found=len(scripts),
                run=SCRIPTS_MAX,
            )
        return scripts[:SCRIPTS_MAX]

    async def run(
        self,
        name: str,
        words: Sequence[str],
        environment: Mapping[str, str],
        *,
        script_s: float,
        all_s: float,
    ) -> None:
        """Run the hook's scripts.

        Each may take `script_s`, and all together `all_s`. Any that remain after that are skipped.
        """
        deadline = time.monotonic() + all_s
        for path in self.found(name):
            if (left := deadline - time.monotonic()) <= 0:
                self._log.warning(
                    "hook script not run: earlier scripts took too long; make them faster or run "
                    "them in the background",
                    hook=name,
                    script=path.name,
                    all_s=all_s,
                )
                continue
            await self._run_one(name, path, words, environment, min(script_s, left))

    async def _run_one(
        self,
        name: str,
        path: Path,
        words: Sequence[str],
        environment: Mapping[str, str],
        timeout_s: float,
    ) -> None:
        began = time.monotonic()
        output = _Output()
        try:
            check_saved(path)
            check_interpreter(path)
            process = await asyncio.create_subprocess_exec(
                *program_of(path),
                *words,
                cwd="/",
                env=environment,
                stdin=asyncio.subprocess.DEVNULL,
                stdout=output.end,
                stderr=output.end,
                start_new_session=True,
            )
        except (OSError, ValueError) as error:
            output.close()
            self._log.warning(
                "hook script cannot be run; fix the script as the `cause` field describes",
                hook=name,
                script=path.name,
                cause=str(error),
            )
            return
        finally:
            output.close_end()
        try:
            outcome = await _ended(process, timeout_s)
        finally:
            printed = output.close()
        tell = self._log.info if outcome == "exit 0" else self._log.warning
        ms = round((time.monotonic() - began) * 1000, 1)
        tell(
            "hook script",
            hook=name,
            script=path.name,
            outcome=outcome,
            words=[hide_in_text(word) for word in words],
            output=hide_in_text(printed),
            ms=ms,
        )


def program_of(path: Path) -> tuple[Path | str, ...]:
    """Return the command for a script. Like glusterd, use the shell if it has no `#!` line."""
    return (path,) if _first_line(path).startswith((b"#!", ELF)) else ("/bin/sh", path)


def check_saved(path: Path) -> None:
    """Raise ValueError for a script with Windows line endings or a byte order mark.

    The kernel would report such a script as missing, and a shell would append a carriage return to
    the last word of each line.
    """
    line, name = _first_line(path), shlex.quote(str(path))
    if line.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        raise ValueError(
            f"{path} is saved as UTF-16; convert it: iconv -f UTF-16 -t UTF-8 -o {name} {name}"
        )
    if line.startswith(codecs.BOM_UTF8):
        raise ValueError(
            f"{path} begins with a byte order mark; remove it with: sed -i "
            f"'1s/^\\xEF\\xBB\\xBF//' {name}"
        )
    if b"\r" in line and not line.startswith(ELF):
        raise ValueError(
            f"{path} has Windows line endings; convert them with: sed -i 's/\\r$//; "
            f"s/\\r/\\n/g' {name}"
        )


def check_interpreter(path: Path) -> None:
    """Raise ValueError if the `#!` interpreter is missing. The kernel would blame the script."""
    line = _first_line(path)
    words = line[2:].split() if line.startswith(b"#!") else []
    if words and not os.path.exists(os.path.join(b"/", words[0])):
        program = words[0].decode(errors="replace")
        raise ValueError(
            f"the interpreter {program}, named in the first line of {path}, is not installed; "
            "install it or correct that line"
        )


def trouble(path: Path) -> str:
    """Return why a script is skipped or likely to fail and how to fix it, or ""."""
    name = shlex.quote(str(path))
    if not path.is_file():
        return (
            ""
            if path.exists()
            else f"{path} is a broken symbolic link; repair it, or remove it with: rm {name}"
        )
    if not os.access(path, os.X_OK):
        if os.statvfs(path).f_flag & os.ST_NOEXEC:
            return (
                f"{path} is on a file system that is mounted with noexec; remount it without "
                "noexec, or move hooksdir"
            )
        return f"{path} is not executable; run: chmod +x {name}"
    try:
        check_saved(path)
        check_interpreter(path)
    except ValueError as error:
        return str(error)
    with path.open("rb") as file:
        text = file.read(LOOKED_AT_BYTES)
    first = text.partition(b"\n")[0]
    for_shell = not first.startswith(b"#!") or any(word.endswith(b"sh") for word in first.split())
    # This may be intended, so the script is still run.
    if for_shell and b"\0" not in text and b"\r\n" in text:
        return f"{path} has some Windows line endings; convert them with: sed -i 's/\\r$//' {name}"
    return ""


def _first_line(path: Path) -> bytes:
    try:
        with path.open("rb") as file:
            return file.readline(256).rstrip(b"\n")
    except OSError:
        return b"#!"  # exec will report the real error.


def may_be_script(entry: str) -> bool:
    """Return whether the name is that of a script, whether or not it is executable."""
    return entry.startswith("S") and not entry.endswith(COPIES)


async def _ended(process: asyncio.subprocess.Process, timeout_s: float) -> str:
    """Wait for the script and describe how it ended.

    On timeout, or when the daemon stops, its whole process group is killed. Killing only the shell
    would leave its children running.
    """
    try:
        async with asyncio.timeout(timeout_s):
            code = await process.wait()
        return f"exit {code}" if code >= 0 else f"killed by signal {-code}"
    except asyncio.CancelledError:
        await asyncio.shield(_end(process))
        raise
    except TimeoutError:
        await _end(process)
        return f"ended after {timeout_s:.0f} s: it took too long"


async def _end(process: asyncio.subprocess.Process) -> None:
    for number in (signal.SIGTERM, signal.SIGKILL):
        _signal(process, number)
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(END_S):
                await process.wait()
                break


def _signal(process: asyncio.subprocess.Process, number: signal.Signals) -> None:
    if process.returncode is None:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, number)


class _Output:
    """Drains a script's output pipe and keeps the beginning of the output.

    A background process that the script leaves behind cannot block the daemon through the pipe.
    """

    def __init__(self) -> None:
        self._from, self.end = os.pipe()
        os.set_blocking(self._from, False)
        self._kept = b""
        self._open = True
        asyncio.get_running_loop().add_reader(self._from, self._read)

    def close_end(self) -> None:
        """Close our copy of the write end. The script has its own."""
        if self.end >= 0:
            os.close(self.end)
            self.end = -1

    def close(self) -> str:
        """Close the pipe and return the captured output."""
        if self._open:
            self._read()
            asyncio.get_running_loop().remove_reader(self._from)
            if self._is_held():
                self._leave()
            os.close(self._from)
            self._open = False
        return self._kept[:OUTPUT_BYTES_MAX].decode(errors="replace").strip()

    def _is_held(self) -> bool:
        """Return whether a process that the script left behind still has the pipe open."""
        poll = select.poll()
        poll.register(self._from, 0)
        return not poll.poll(0)

    def _leave(self) -> None:
        """Pass the pipe to a reader process, so that SIGPIPE does not kill a remaining writer."""
        os.set_blocking(self._from, True)
        with contextlib.suppress(OSError, subprocess.TimeoutExpired):
            subprocess.run(
                ["sh", "-c", DRAIN],
                stdin=self._from,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                start_new_session=True,
                timeout=END_S,
            )

    def _read(self) -> None:
        try:
            data = os.read(self._from, 65536)
        except BlockingIOError:
            return
        if data:
            self._kept += data[: max(0, OUTPUT_BYTES_MAX - len(self._kept))]
        else:
            asyncio.get_running_loop().remove_reader(self._from)
