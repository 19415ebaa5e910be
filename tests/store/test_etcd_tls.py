"""The store on an etcd that requires client certificates."""

import ssl
import subprocess
from pathlib import Path

import pytest

from gd2raft.config import Config
from gd2raft.peers import store_backend
from gd2raft.store.etcd.store import EtcdStore, Settings, endpoints
from gd2raft.store.interface import StoreError
from tests.store.etcd_kit import T, awaited, new_pool, one
from tests.store.etcd_servers import etcd_servers

pytestmark = pytest.mark.system


def certificates(directory: Path) -> dict[str, Path]:
    """A CA and one certificate for both sides. It names no address, so the client skips that check."""
    made = {
        name: directory / f"{name}.pem"
        for name in ("ca", "ca-key", "cert", "key", "request", "extensions")
    }
    made["extensions"].write_text(
        "subjectAltName=DNS:localhost\nextendedKeyUsage=serverAuth,clientAuth\n"
    )
    key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
    words = "req -x509 " + key + " -days 1 -subj /CN=ca -keyout {ca-key} -out {ca}"
    more = "req " + key + " -subj /CN=etcd -keyout {key} -out {request}"
    sign = "x509 -req -in {request} -CA {ca} -CAkey {ca-key} -CAcreateserial -days 1 -extfile {extensions} -out {cert}"
    for command in (words, more, sign):
        subprocess.run(
            ["openssl", *command.format(**made).split()],
            check=True,
            capture_output=True,
            timeout=30,
        )
    return made


@awaited
async def test_an_etcd_that_requires_certificates_works_only_with_them(
    tmp_path: Path,
) -> None:
    files = certificates(tmp_path)
    flags = {
        "cert-file": files["cert"],
        "key-file": files["key"],
        "trusted-ca-file": files["ca"],
        "client-cert-auth": "true",
    }
    config = Config(
        etcdendpoints="https://localhost:2379",
        etcdcafile=str(files["ca"]),
        etcdcertfile=str(files["cert"]),
        etcdkeyfile=str(files["key"]),
    )
    context = store_backend.tls(config)
    context.check_hostname = False
    with etcd_servers(
        tmp_path, 1, context, **{key: str(value) for key, value in flags.items()}
    ) as servers:
        settings = Settings(endpoints=endpoints(servers.endpoints), open_timeout_s=5.0)
        store = await EtcdStore.open("a", new_pool(), settings, create=True, tls=context)
        assert (await store.commit(one("k"), timeout_s=T)).outcome == "done"
        await store.close()
        for wrong in (ssl.create_default_context(), None):
            with pytest.raises(StoreError, match=r"CERTIFICATE_VERIFY_FAILED|certificate|SSL|TLS"):
                await EtcdStore.open("a", new_pool(), settings, create=True, tls=wrong)
