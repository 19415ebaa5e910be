"""Structured logging: one key=value line per event, with the request id if there is one.

Logging never raises an error in the caller. Lines that cannot be written to the file are lost, and
their number is logged once the file is writable again.
"""

from __future__ import annotations

import contextlib
import io
import logging
import os
import threading
from pathlib import Path
from typing import Any, TextIO

import structlog

STDERR = 2
MISSING = "level='warning' event='lines are missing here: the log could not be written' lines={}\n"


class LogStream(io.TextIOBase, TextIO):
    """Writes each line immediately, to the file or else to stderr.

    stderr is used if there is no file or the write fails. The file is tried again for the next
    line.
    """

    def __init__(self, path: Path | None) -> None:
        self._path = path
        self._file = -1
        self._missing = 0
        self._lock = threading.Lock()

    def write(self, text: str) -> int:
        line = text.encode(errors="backslashreplace")
        with self._lock:
            if self._path is None or not self._to_file(self._path, line):
                with contextlib.suppress(OSError):
                    os.write(STDERR, line)
        return len(text)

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


def set_up(logdir: str, logfile: str, level: str) -> None:
    """Send logs to `logfile` below `logdir`, or to stderr for '-'."""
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
