"""Scripts of administrators: found in folders, run one after the other as glusterd does, and ended
when they take too long.

One that fails, hangs or can't be run is noted in the log, and the next one has its turn: a script
changes nothing about a command. Knows folders and processes, not what an operation is.
"""

from __future__ import annotations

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

SCRIPTS_MAX = 100
"""Of one operation; more are left out, and the log says so."""
OUTPUT_BYTES_MAX = 2048
"""So much of what a script says gets into the log."""
COPIES = (
    *("~", ".bak", ".orig", ".save", ".rpmsave", ".rpmnew", ".rpmorig"),
    *(".dpkg-old", ".dpkg-new", ".dpkg-dist", ".dpkg-tmp", ".dpkg-bak"),
    *(".ucf-old", ".ucf-new", ".ucf-dist"),
)
"""What editors and package managers leave next to a script, executable like it."""
LOOKED_AT_BYTES = 1 << 16
ELF = b"\x7fELF"
END_S = 2.0
"""From SIGTERM to SIGKILL."""
DRAIN = "exec 3<&0; cat <&3 &"
"""Nobody's child when the shell has ended, at once."""


class Scripts:
    """`folder`: HOOKSDIR/1; an operation's scripts are in `folder`/NAME, where NAME is start/pre or
    the like.
    """

    def __init__(self, folder: Path, log: Log) -> None:
        self.folder = folder
        self._log = log

    def found(self, name: str) -> list[Path]:
        """Executable files (or links to some) whose names begin with S, in the order of their
        names' bytes.
        """
        try:
            entries = sorted(filter(may_be_script, os.listdir(self.folder / name)), key=os.fsencode)
        except OSError:
            return []
        scripts = [
            path
            for e in entries
            if (path := self.folder / name / e).is_file() and os.access(path, os.X_OK)
        ]
        if len(scripts) > SCRIPTS_MAX:
            self._log.warning(
                "too many hook scripts", hook=name, found=len(scripts), run=SCRIPTS_MAX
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
        """Run them all.

        A script has `script_s`, all of them together `all_s`: what is left then is not begun.
        """
        deadline = time.monotonic() + all_s
        for path in self.found(name):
            if (left := deadline - time.monotonic()) <= 0:
                self._log.warning(
                    "hook script not run: those before it took too long",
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
                "hook script can't be run",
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
            said = output.close()
        tell = self._log.info if outcome == "exit 0" else self._log.warning
        ms = round((time.monotonic() - began) * 1000, 1)
        tell(
            "hook script",
            hook=name,
            script=path.name,
            outcome=outcome,
            words=list(words),
            output=said,
            ms=ms,
        )


def program_of(path: Path) -> tuple[Path | str, ...]:
    """One without a first line `#!...` is for the shell, as for glusterd."""
    return (path,) if _first_line(path).startswith((b"#!", ELF)) else ("/bin/sh", path)


def check_saved(path: Path) -> None:
    """Raises ValueError for a script as Windows saves it: the kernel would say that it isn't there,
    and a shell would run it with a carriage return at the end of every line's last word.
    """
    line, name = _first_line(path), shlex.quote(str(path))
    if line.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)):
        raise ValueError(f"{path} is saved as UTF-16: iconv -f UTF-16 -t UTF-8 -o {name} {name}")
    if line.startswith(codecs.BOM_UTF8):
        raise ValueError(
            f"{path} begins with a byte order mark: sed -i '1s/^\\xEF\\xBB\\xBF//' {name}"
        )
    if b"\r" in line and not line.startswith(ELF):
        raise ValueError(
            f"{path} has ends of lines as Windows saves them: sed -i 's/\\r$//; s/\\r/\\n/g' {name}"
        )


def check_interpreter(path: Path) -> None:
    """Raises ValueError when the program after `#!` is missing: the kernel would blame the script."""
    line = _first_line(path)
    words = line[2:].split() if line.startswith(b"#!") else []
    if words and not os.path.exists(os.path.join(b"/", words[0])):
        program = words[0].decode(errors="replace")
        raise ValueError(f"{program}, which the first line of {path} names, is not installed")


def trouble(path: Path) -> str:
    """Why a script is passed over or is likely to fail, and what mends it; "" if all seems well."""
    name = shlex.quote(str(path))
    if not path.is_file():
        return "" if path.exists() else f"{path} is a link that leads nowhere: rm {name}"
    if not os.access(path, os.X_OK):
        if os.statvfs(path).f_flag & os.ST_NOEXEC:
            return f"{path} is on a file system that is mounted with noexec"
        return f"{path} is not executable: chmod +x {name}"
    try:
        check_saved(path)
        check_interpreter(path)
    except ValueError as error:
        return str(error)
    with path.open("rb") as file:
        text = file.read(LOOKED_AT_BYTES)
    first = text.partition(b"\n")[0]
    for_shell = not first.startswith(b"#!") or any(word.endswith(b"sh") for word in first.split())
    if for_shell and b"\0" not in text and b"\r\n" in text:  # it may be meant: the script is run
        return f"{path} has some ends of lines as Windows saves them: sed -i 's/\\r$//' {name}"
    return ""


def _first_line(path: Path) -> bytes:
    try:
        with path.open("rb") as file:
            return file.readline(256).rstrip(b"\n")
    except OSError:
        return b"#!"  # the exec says what is wrong


def may_be_script(entry: str) -> bool:
    """By its name, runnable or not."""
    return entry.startswith("S") and not entry.endswith(COPIES)


async def _ended(process: asyncio.subprocess.Process, timeout_s: float) -> str:
    """How it ended.

    At the deadline, and when the daemon stops, its whole session is ended: its shell alone would
    leave what it waits for.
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
    """The reading end of a pipe, emptied as it fills; its beginning is kept.

    A child that a script leaves behind can't hold anybody by it.
    """

    def __init__(self) -> None:
        self._from, self.end = os.pipe()
        os.set_blocking(self._from, False)
        self._kept = b""
        self._open = True
        asyncio.get_running_loop().add_reader(self._from, self._read)

    def close_end(self) -> None:
        """Ours of the writing end: the script has its own."""
        if self.end >= 0:
            os.close(self.end)
            self.end = -1

    def close(self) -> str:
        """What was said, as text."""
        if self._open:
            self._read()
            asyncio.get_running_loop().remove_reader(self._from)
            if self._is_held():
                self._leave()
            os.close(self._from)
            self._open = False
        return self._kept[:OUTPUT_BYTES_MAX].decode(errors="replace").strip()

    def _is_held(self) -> bool:
        """Whether something that the script left behind can still write."""
        poll = select.poll()
        poll.register(self._from, 0)
        return not poll.poll(0)

    def _leave(self) -> None:
        """To a process that reads as long as somebody writes: else the next output would be the end
        of whoever the script left behind.
        """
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
