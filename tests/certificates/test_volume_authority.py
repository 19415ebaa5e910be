"""TLS handshakes with the real files while the volume authority changes."""

import asyncio
import contextlib
import ssl
from pathlib import Path
from types import SimpleNamespace

from msgspec.structs import replace

from gd2raft.certificates.orders import Issued, Order, fill
from gd2raft.certificates.volume_tls import VolumeTls, directory_of
from gd2raft.core import model
from gd2raft.core.kv import Commit, Items, KeyValueState, Operation, Put, Versioned
from gd2raft.core.security import restored_access
from gd2raft.core.security.volume_authority import CLIENTS, KEY, Authority, Client


def member(view: model.View | None = None, pool: str = "pool", key: str = "key") -> SimpleNamespace:
    return SimpleNamespace(pool_id=pool, pool_key=key, peer_id="peer", view=lambda: view)


def of_peer(state: Path, authority: Authority, *pool: str) -> Path:
    view = model.View(Items({KEY: Versioned(model.dump(authority), 1, 1)}))
    asyncio.run(VolumeTls(state, member(view, *pool)).ready(authority.name))
    return directory_of(state, authority.name)


def saved(place: Path, issued: Issued) -> Path:
    place.mkdir(parents=True)
    for end, text in zip(("key", "pem", "ca"), issued, strict=True):
        (place / f"glusterfs.{end}").write_text(text)
    return place


def accepts(one: Path, other: Path) -> bool:
    trusting, shown = map(ssl.SSLContext, (ssl.PROTOCOL_TLS_CLIENT, ssl.PROTOCOL_TLS_SERVER))
    trusting.check_hostname = False
    trusting.load_verify_locations(one / "glusterfs.ca")
    shown.load_cert_chain(other / "glusterfs.pem", other / "glusterfs.key")
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    client = trusting.wrap_bio(back, there)
    for end in (client, shown.wrap_bio(there, back, server_side=True)):
        with contextlib.suppress(ssl.SSLWantReadError):
            end.do_handshake()
    try:
        client.do_handshake()
    except ssl.SSLCertVerificationError:
        return False
    return True


def test_clients_of_an_earlier_release_keep_working_until_they_are_renewed(tmp_path: Path) -> None:
    order = Order("pool", "services", ("key", "volumes ab"), "made by 0.2.0")
    old, brick = (
        saved(tmp_path / "old", fill(order)),
        saved(directory_of(tmp_path, "ab"), fill(order)),
    )
    authority = Authority(name="ab")
    assert authority.after_detach("1") == authority
    authority = replace(authority, pool="pool", signer="2", renewing=True)
    files, _ = asyncio.run(VolumeTls(tmp_path, member()).for_client("app", authority))
    new = saved(tmp_path / "new", files)
    of_peer(tmp_path, authority)
    assert all(accepts(brick, client) and accepts(client, brick) for client in (old, new))
    of_peer(tmp_path, authority.renewed("3"))
    assert accepts(brick, new) and accepts(new, brick)
    assert not accepts(brick, old) and not accepts(new, old)


def test_a_peer_that_leaves_during_a_renewal_is_rejected_afterwards(tmp_path: Path) -> None:
    authority = Authority(name="ab", pool="pool", root="1", signer="2", renewing=True)
    leaver = of_peer(tmp_path / "leaver", authority)
    assert not accepts(of_peer(tmp_path, authority.after_detach("3").renewed("4")), leaver)


def test_the_authority_survives_a_recovery_of_the_pool(tmp_path: Path) -> None:
    authority = Authority(name="ab", pool="pool", root="1", signer="1")
    later = of_peer(tmp_path / "later", authority, "recovered", "another key")
    assert accepts(of_peer(tmp_path, authority), later)


def test_a_restore_rejects_the_exported_peers_and_optionally_their_clients(tmp_path: Path) -> None:
    authority = Authority(name="ab", pool="pool", root="1", signer="1")
    leaver, tls = of_peer(tmp_path / "leaver", authority), VolumeTls(tmp_path, member())
    files, issuer = asyncio.run(tls.for_client("app", authority))
    client, brick, state = (
        saved(tmp_path / "app", files),
        directory_of(tmp_path, "ab"),
        KeyValueState(),
    )
    for key, record in (
        (model.CLUSTER, model.Cluster(id="pool")),
        (KEY, authority),
        (CLIENTS + "1", Client(name="app", issuer=issuer, authority="ab")),
    ):
        state.apply(Operation(commit=Commit(put=(Put(key, model.dump(record)),))))
    view = model.View(state)
    for secret, revoke in (("2", False), ("3", True)):
        state.apply(Operation(commit=restored_access.changes(view, secret, secret, revoke=revoke)))
        asyncio.run(VolumeTls(tmp_path, member(view)).ready("ab"))
        assert not accepts(brick, leaver)
        assert accepts(brick, client) != revoke
        assert restored_access.unconfirmed(view) == ([], [] if revoke else ["app"])
