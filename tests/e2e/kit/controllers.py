"""Runs one pass of a daemon's controller on demand.

A test then need not wait for its timer. Start the daemon after
`peer.altered(ON_DEMAND, after_imports=True)`. `gd2 worker list` shows the names of the controllers.
"""

import socket
from pathlib import Path

from bench.rig.waiting import DEADLINE_S, until

from .peer import Peer

SERVER = Path(__file__).with_name("controller_server.py")
ON_DEMAND = f"exec(open({str(SERVER)!r}).read(), {{}})\n"


def run_pass(peer: Peer, controller: str) -> None:
    """Return when the controller has finished a pass that began after this call.

    A controller that runs only on the leader needs that peer.
    """
    path = str(peer.config.with_name("controllers"))
    with socket.socket(socket.AF_UNIX) as connection:
        until(lambda: connection.connect_ex(path) == 0, f"{peer} runs its controllers on demand")
        connection.settimeout(DEADLINE_S)
        connection.sendall(f"{controller}\n".encode())
        answer = connection.recv(4096).decode()
    assert answer == "done", f"{controller!r} on {peer}: {answer}"
