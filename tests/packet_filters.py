"""Breaks a real TCP connection on the loopback device, with a socket filter."""

import ctypes
import os
import socket
import struct

import pytest

SO_ATTACH_FILTER = 26
LOAD_LENGTH, JUMP_IF_GREATER, RETURN = 0x80, 0x25, 0x06


def drop_incoming(sock: socket.socket, larger_than: int = 0) -> None:
    """Drop the segments that arrive for a socket, or for the connections that a listener accepts."""
    instructions = [
        (LOAD_LENGTH, 0, 0, 0),
        (JUMP_IF_GREATER, 0, 1, larger_than),
        (RETURN, 0, 0, 0),
        (RETURN, 0, 0, 0xFFFFFFFF),
    ]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *i) for i in instructions))
    program = struct.pack("HP", len(instructions), ctypes.addressof(code))
    try:
        sock.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, program)
    except PermissionError:
        if os.geteuid() == 0:
            raise
        pytest.skip("this kernel lets only root filter a TCP socket")
