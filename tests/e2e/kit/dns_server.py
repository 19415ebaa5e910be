"""A name server for a rig: `dns_server.py ADDRESS ZONE`.

ZONE is a JSON file that is read for each query: {"names": {name: IPv4 address}, "delay_s": seconds}.
"""

import ipaddress
import json
import socket
import struct
import sys
import threading
from pathlib import Path

HEADER_BYTES, TYPE_A, TYPE_AAAA, FOUND, NO_SUCH_NAME = 12, 1, 28, 0x8580, 0x8583


def answer(query: bytes, names: dict[str, str]) -> bytes:
    """RFC 1035, section 4.1."""
    at, labels = HEADER_BYTES, []
    while length := query[at]:
        labels.append(query[at + 1 : at + 1 + length].decode().lower())
        at += length + 1
    address, record = names.get(".".join(labels)), b""
    kind = TYPE_AAAA if ":" in (address or "") else TYPE_A
    if address and struct.unpack_from("!H", query, at + 1)[0] == kind:
        packed = ipaddress.ip_address(address).packed
        record = struct.pack("!HHHIH", 0xC00C, kind, 1, 0, len(packed)) + packed
    counts = struct.pack("!5H", FOUND if address else NO_SUCH_NAME, 1, bool(record), 0, 0)
    return query[:2] + counts + query[HEADER_BYTES : at + 5] + record


def serve(address: str, zone_file: Path) -> None:
    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind((address, 53))
        print("ready", flush=True)
        while True:
            query, asker = server.recvfrom(512)
            zone = json.loads(zone_file.read_text())
            reply = (answer(query, zone["names"]), asker)
            threading.Timer(zone["delay_s"], server.sendto, reply).start()


if __name__ == "__main__":
    serve(sys.argv[1], Path(sys.argv[2]))
