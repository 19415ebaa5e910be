"""What an administrator and a client do in the tests of shares."""

import shlex
import subprocess
from collections.abc import Iterator

import pytest

from bench.share import machines
from bench.share.office import Office, office

MOUNT = "/run/gluster/shares/data"


def pool_of(release: int, commit: str = "", ipv6: bool = False) -> Iterator[Office]:
    if reason := machines.why_not():
        pytest.skip(reason)
    with office(release, commit=commit, ipv6=ipv6) as made:
        made.share()
        assert made.opens(), "the last command returned before a client could connect"
        yield made


def refusal(site: Office, arguments: str) -> str:
    done = site.servers[0].attempt(f"gd2 -y {arguments}")
    assert done.returncode, done.stdout
    return " ".join(done.stdout.split())


def codes(site: Office) -> set[str]:
    return {each["code"] for each in site.json("health")["findings"] if "SHARE" in each["code"]}


def put(site: Office, name: str, data: bytes, share: str = "office", login: str = "") -> bool:
    (site.client.exchange / "upload").write_bytes(data)
    return site.smbclient(f'put upload "{name}"', share=share, login=login).returncode == 0


def got(site: Office, name: str, at: str = "") -> bytes:
    done = site.smbclient(f'get "{name}" download', at)
    assert done.returncode == 0, done.stdout
    return (site.client.exchange / "download").read_bytes()


class Console:
    """Lets the follower of `bench advice` type on the first server."""

    def __init__(self, site: Office, new_host: str) -> None:
        self._site, self._new_host = site, new_host

    def health(self) -> object:
        return self._site.json("health")

    def type(self, arguments: list[str]) -> subprocess.CompletedProcess[str]:
        done = self._site.servers[0].attempt(shlex.join(["gd2", "-y", *arguments]))
        print(*arguments, done.stdout)
        done.stderr = done.stdout  # The machine merges both streams.
        return done

    def filled(self, command: str) -> str:
        return command.replace("NEWHOST", self._new_host)
