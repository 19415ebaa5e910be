"""The `detach` experiment of `bench peers`.

A peer leaves while commands continue, and all others get new keys. It rejoins afterwards.
"""

import contextlib
import http.client
import time

from bench.peers.pool import Pool
from bench.rig.rest import CLIENT_PORT, RestFailed, request
from bench.rig.waiting import NotDone
from gd2raft.peers.secret_change import OLD_TAKEN_S

KEYS = ("auth", "tls/services/ca.pem")
EVERY_S, ALL_S = 0.2, 600.0


def detach(pool: Pool) -> None:
    crowd, leader = pool.crowd, pool.leader()
    pool.make_quiet_volume(leader)
    pool.everybody_current(60)
    volumes = str(crowd.ask(leader, "GET", "/v1/volumes"))
    brickless = [n for n in pool.alive() if n and f"{crowd.place(n)}/" not in volumes]
    leaver = max(brickless, key=lambda n: (n != leader, n))
    others = [n for n in pool.alive() if n != leaver]
    files = [crowd.place(n) / "state" / name for n in others for name in KEYS]
    old = {file: file.read_bytes() for file in files}
    used, began = crowd.cpu_s(), time.monotonic()
    crowd.ask(others[0], "DELETE", f"/v1/peers/{crowd.address(leaver)}")
    answered = changed = time.monotonic()
    times = []
    while old or time.monotonic() < changed + OLD_TAKEN_S + 1:
        if time.monotonic() > began + ALL_S:
            raise NotDone(f"after {ALL_S:.0f} s {len(old)} files have the old keys")
        times.append(command(pool, pool.rng.choice(others), pool.rng.choice(others)))
        if old:
            old = {file: text for file, text in old.items() if file.read_bytes() == text}
            changed = time.monotonic()
        time.sleep(EVERY_S)
    pool.note(
        detach_ms=1000 * (answered - began),
        detach_new_keys_s=changed - began,
        detach_cpu_s=crowd.cpu_s() - used,
        detach_commands=len(times),
        detach_commands_failed=times.count(None),
        detach_command_max_ms=1000 * max(filter(None, times), default=0.0),
    )
    crowd.forget_secret()
    crowd.ask(others[0], "POST", "/v1/peers", {"addresses": [crowd.address(leaver)]})
    crowd.until("the detached peer is a member again", pool.is_whole, 120)


def command(pool: Pool, typed_on: int, asked: int) -> float | None:
    """Time a change signed with one peer's current secret. Return None if it failed."""
    secret = (pool.crowd.place(typed_on) / "state" / "auth").read_text().strip()
    path, began = f"/v1/volumes/{pool.quiet_volume}/edit", time.monotonic()
    connection = http.client.HTTPConnection(pool.crowd.address(asked), CLIENT_PORT, timeout=60)
    try:
        with contextlib.closing(connection):
            body = {"metadata": {"bench": str(began)}}
            request(connection, secret, "POST", path, body, f"peer {asked}")
    except (RestFailed, OSError, http.client.HTTPException) as error:
        pool.say(f"a command failed: {error}")
        return None
    return time.monotonic() - began
