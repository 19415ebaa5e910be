"""A client of heketi's API, written from the description of the protocol.

Like heketi's own clients, it signs each request, sends a {} body with everything, polls operations
at the returned location, and reads errors as text. `topology_load` does what heketi-cli does with a
topology file.
"""

import hashlib
import json
import time
from collections.abc import Iterable
from typing import Any

import jwt

from bench.rig.waiting import until

from .peer import Peer

OPERATION_S = 90.0
TOKEN_S = 30


class HeketiError(AssertionError):
    """An error response, with its `status` and `text`."""

    def __init__(self, what: str, status: int, text: str) -> None:
        super().__init__(f"{what}: {status} {text}")
        self.status = status
        self.text = text


class Heketi:
    """Sends each request to the next of `peers`, because no operation may depend on one peer."""

    def __init__(self, peers: Iterable[Peer], key: str, role: str = "admin") -> None:
        self.peers = list(peers)
        self.key = key
        self.role = role
        self._turn = 0

    def ask(self, method: str, path: str, body: Any = None) -> tuple[int, dict[str, str], str]:
        self._turn += 1
        peer = self.peers[self._turn % len(self.peers)]
        now = time.time()
        claims = {
            "iss": self.role,
            "iat": int(now),
            "exp": now + TOKEN_S,
            "qsh": hashlib.sha256(f"{method}&{path}".encode()).hexdigest(),
        }
        connection = peer.connection(30.0)
        try:
            headers = {
                "Authorization": "bearer " + jwt.encode(claims, jwt.Key.from_secret(self.key))
            }
            connection.request(method, path, json.dumps(body if body is not None else {}), headers)
            answer = connection.getresponse()
            return (
                answer.status,
                {name.lower(): value for name, value in answer.getheaders()},
                answer.read().decode(),
            )
        finally:
            connection.close()

    def do(self, method: str, path: str, body: Any = None) -> Any:
        """Return the JSON of the response or of an operation's result, or None if there is none.

        Raises HeketiError.
        """
        status, headers, text = self.ask(method, path, body)
        if status == 202:
            status, headers, text = self.ended(headers["location"])
        if status == 303:
            return self.do("GET", headers["location"])
        if status >= 300:
            raise HeketiError(f"{method} {path}", status, text)
        return json.loads(text) if text else None

    def ended(self, path: str) -> tuple[int, dict[str, str], str]:
        def answer() -> tuple[int, dict[str, str], str] | None:
            status, headers, text = self.ask("GET", path)
            return (
                None
                if status == 200 and headers.get("x-pending") == "true"
                else (status, headers, text)
            )

        return until(answer, f"operation {path} ends", OPERATION_S)

    def get(self, path: str) -> Any:
        return self.do("GET", path)

    def topology(self) -> list[dict[str, Any]]:
        """The nodes of all clusters, as `heketi-cli topology info` collects them."""
        clusters = [
            self.get(f"/clusters/{identity}") for identity in self.get("/clusters")["clusters"]
        ]
        return [self.get(f"/nodes/{node}") for cluster in clusters for node in cluster["nodes"]]

    def topology_load(self, clusters: list[dict[str, Any]]) -> list[str]:
        """Load a topology, and return what had to be created.

        Existing nodes and devices are recognised by their management name and device name, and are
        kept.
        """
        known = {node["hostnames"]["manage"][0]: node for node in self.topology()}
        made = []
        for cluster in clusters:
            identity = ""
            for wanted in cluster["nodes"]:
                name = wanted["node"]["hostnames"]["manage"][0]
                node = known.get(name)
                if node is None:
                    identity = (
                        identity
                        or self.do("POST", "/clusters", {"file": True, "block": False})["id"]
                    )
                    node = self.do("POST", "/nodes", {**wanted["node"], "cluster": identity})
                    made.append(f"node {name}")
                there = {device["name"] for device in node["devices"]}
                for device in wanted["devices"]:
                    if device["name"] not in there:
                        self.do("POST", "/devices", {**device, "node": node["id"]})
                        made.append(f"device {name}:{device['name']}")
        return made
