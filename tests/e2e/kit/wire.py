"""Records every byte of every TCP stream in a machine's network namespace."""

import contextlib
import signal
import sys
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from bench.rig.machine_kinds import Machine
from bench.rig.waiting import until

SNIFFER = """
import socket, struct, sys
every = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(3))
every.setsockopt(socket.SOL_SOCKET, 33, 1 << 26)  # SO_RCVBUFFORCE
with open(sys.argv[1], "wb", buffering=0) as file:
    file.write(b"begun")
    while True:
        packet = every.recv(1 << 17)
        file.write(struct.pack("<I", len(packet)) + packet)
"""
TCP = 6


@contextlib.contextmanager
def recorded(machine: Machine, directory: Path) -> Iterator[Path]:
    """Yield the file of the recording. Read it with `streams` after the context has ended."""
    file = directory / "packets"
    words = [sys.executable, "-c", SNIFFER, file]
    sniffer = machine.start(words, directory / "sniffer.log")
    try:
        until(lambda: file.exists() and file.stat().st_size >= 5, "the recorder runs")
        yield file
    finally:
        sniffer.send_signal(signal.SIGTERM)
        sniffer.wait(20)


def streams(file: Path) -> dict[tuple[str, int, str, int], bytes]:
    """Return the bytes sent on each stream, by (source, port, destination, port)."""
    data, at = file.read_bytes(), 5
    pieces: defaultdict[tuple[str, int, str, int], dict[int, bytes]] = defaultdict(dict)
    while at + 4 <= len(data):
        size = int.from_bytes(data[at : at + 4], "little")
        packet, at = data[at + 4 : at + 4 + size], at + 4 + size
        if packet[0] >> 4 != 4 or packet[9] != TCP:
            continue
        begin = (packet[0] & 15) * 4
        end = int.from_bytes(packet[2:4], "big") or len(packet)  # 0 means too large for the field.
        tcp = packet[begin:end]
        content = tcp[(tcp[12] >> 4) * 4 :]
        hosts = [".".join(map(str, packet[i : i + 4])) for i in (12, 16)]
        ports = [int.from_bytes(tcp[i : i + 2], "big") for i in (0, 2)]
        if content:
            flow = pieces[hosts[0], ports[0], hosts[1], ports[1]]
            flow[int.from_bytes(tcp[4:8], "big")] = content
    return {flow: b"".join(found[s] for s in sorted(found)) for flow, found in pieces.items()}
