"""Reads a streamed reply of the REST API."""

import json
import socket
from typing import Any

from rest_kit import read_head


class Stream:
    """The events of one watch."""

    def __init__(self, sock: socket.socket) -> None:
        self._file = sock.makefile("rb")
        self.status, self.headers = read_head(self._file)
        self.comments: list[str] = []

    def close(self) -> None:
        """Close the file too, because it keeps the socket open."""
        self._file.close()

    def _line(self) -> str:
        """Return the next line of the chunked body."""
        while not hasattr(self, "_chunk") or not self._chunk:
            size = int(self._file.readline().strip() or b"0", 16)
            if size == 0:
                raise EOFError
            self._chunk = self._file.read(size).splitlines(keepends=True)
            self._file.readline()
        return self._chunk.pop(0).decode().rstrip("\n")

    def event(self) -> dict[str, Any]:
        """Return the fields of the next event, with its data decoded."""
        fields: dict[str, Any] = {}
        while True:
            line = self._line()
            if line.startswith(":"):
                self.comments.append(line)
            elif line:
                name, _, value = line.partition(": ")
                fields[name] = json.loads(value) if name == "data" else value
            elif fields:
                return fields
