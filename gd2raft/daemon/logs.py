"""Structured logging: one key=value line per event, with the request id if there is one.

Logging never raises an error in the caller, and never waits for a disk or for the reader of stderr.
Lines wait in memory while the disk hangs. Those that do not fit there or cannot be written are lost,
and their number is logged once the file is writable again.
"""

import contextlib
import io
import logging
import os
import threading
from collections import deque
from concurrent.futures import Future
from dataclasses import dataclass
from pathlib import Path
from typing import Any, TextIO

import structlog

from gd2raft.process.threads import THREADS

STDERR = 2
WAITING_BYTES_MAX = 4 * 1024 * 1024
DRAIN_S = 5.0
"""How long an exiting daemon waits for its last lines to be written."""
MISSING = "level='warning' event='lines are missing here: the log could not be written' lines={}\n"


@dataclass(slots=True)
class _Waiting:
    line: bytes
    dropped_after: int = 0


class LogStream(io.TextIOBase, TextIO):
    """Queues each line for a thread, which writes it to the file or else to stderr.

    stderr is used if there is no file or the write fails. The file is tried again for the next
    line.
    """

    def __init__(self, path: Path | None) -> None:
        self._path = path
        self._file = -1
        self._missing = 0
        self._reset()
        os.register_at_fork(after_in_child=self._reset)

    def _reset(self) -> None:
        # The lock is reentrant, because a finalizer may log while its thread holds the lock.
        self._changed = threading.Condition(threading.RLock())
        self._waiting = deque[_Waiting]()
        self._waiting_bytes = 0
        self._is_writing = False

    def write(self, text: str) -> int:
        line = text.encode(errors="backslashreplace")
        with self._changed:
            if self._waiting and self._waiting_bytes + len(line) > WAITING_BYTES_MAX:
                self._waiting[-1].dropped_after += 1
                return len(text)
            self._waiting.append(_Waiting(line))
            self._waiting_bytes += len(line)
            if not self._is_writing:
                self._is_writing = True
                THREADS.submit(Future(), self._write_waiting)
        return len(text)

    def drain(self, timeout_s: float) -> bool:
        """Wait until all lines are written, and return False if that takes too long."""
        with self._changed:
            return self._changed.wait_for(lambda: not self._is_writing, timeout_s)

    def _write_waiting(self) -> None:
        while (waiting := self._take()) is not None:
            self._write_line(waiting.line)
            if waiting.dropped_after:
                self._write_line(MISSING.format(waiting.dropped_after).encode())

    def _take(self) -> _Waiting | None:
        with self._changed:
            if not self._waiting:
                self._is_writing = False
                self._changed.notify_all()
                return None
            waiting = self._waiting.popleft()
            self._waiting_bytes -= len(waiting.line)
            return waiting

    def _write_line(self, line: bytes) -> None:
        if self._path is None or not self._to_file(self._path, line):
            with contextlib.suppress(OSError):
                os.write(STDERR, line)

    def _to_file(self, path: Path, line: bytes) -> bool:
        try:
            if self._file < 0:
                path.parent.mkdir(parents=True, exist_ok=True)
                self._file = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)
            if self._missing:
                os.write(self._file, MISSING.format(self._missing).encode())
                self._missing = 0
            whole = os.write(self._file, line) == len(line)
        except OSError:
            whole = False
        self._missing += not whole
        return whole


def set_up(logdir: str, logfile: str, level: str) -> LogStream:
    """Send logs to `logfile` below `logdir`, or to stderr for '-'. Drain the result before exiting."""
    stream = LogStream(None if logfile == "-" else Path(logdir) / logfile)
    number = logging.getLevelNamesMapping()[level.upper()]
    common: list[Any] = [
        structlog.processors.add_log_level,
        structlog.processors.TimeStamper(fmt="iso", utc=True),
    ]
    last: list[Any] = [
        structlog.processors.format_exc_info,
        structlog.processors.KeyValueRenderer(
            key_order=["timestamp", "level", "event"], drop_missing=True
        ),
    ]
    structlog.configure(
        processors=[structlog.contextvars.merge_contextvars, *common, *last],
        wrapper_class=structlog.make_filtering_bound_logger(number),
        logger_factory=structlog.WriteLoggerFactory(file=stream),
        cache_logger_on_first_use=True,
    )
    handler = logging.StreamHandler(stream)  # For the store and for libraries.
    handler.setFormatter(
        structlog.stdlib.ProcessorFormatter(
            foreign_pre_chain=[
                *common,
                structlog.stdlib.add_logger_name,
                structlog.stdlib.ExtraAdder(),
            ],
            processors=[structlog.stdlib.ProcessorFormatter.remove_processors_meta, *last],
        )
    )
    logging.basicConfig(handlers=[handler], level=max(number, logging.WARNING), force=True)
    return stream
