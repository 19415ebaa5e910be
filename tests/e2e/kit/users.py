"""A writer, a database and a remote script, which must not notice that daemons are replaced."""

import contextlib
import threading
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench.rig.machine_kinds import Machine
from bench.rig.waiting import until
from kit.judges import Judges, verdict
from kit.network import mounted
from kit.traffic import Writer

COMMANDS = ("volume list", "volume info v")
PACE_S = 0.5


class Users:
    """What runs on a client machine that nobody has admitted by name."""

    def __init__(self, client: Machine, servers: Sequence[str], root: Path) -> None:
        self._client, self._servers = client, servers
        self._log = client.directory / "client.log"
        self.writer = Writer(root / "files", every_s=0.2)
        self.writer.mount.mkdir()
        self.judges = Judges(root)
        self.rounds = {"database": 0, "script": 0}
        self.restarting = ""
        self._answers = self._ask(servers[0])
        assert "Volume Name: v" in self._answers[-1]

    def _ask(self, server: str) -> list[str]:
        gluster = ["gluster", f"--remote-host={server}"]
        return [self._client.run([*gluster, *words.split()]).stdout for words in COMMANDS]

    def run_script(self) -> None:
        """Ask every server. Only the one whose daemon is being replaced may fail to answer."""
        for server in self._servers:
            if server == self.restarting:
                continue
            answers = self._ask(server)
            assert answers == self._answers or server == self.restarting, (server, answers)

    @contextlib.contextmanager
    def working(self) -> Iterator[None]:
        stop = threading.Event()

        def repeat(name: str, work: Callable[[], None]) -> None:
            while not stop.wait(PACE_S):
                work()
                self.rounds[name] += 1

        self.writer.start()
        with ThreadPoolExecutor() as threads:
            self._runs = [
                threads.submit(repeat, "database", self.judges.work),
                threads.submit(repeat, "script", self.run_script),
            ]
            try:
                self.await_progress()
                yield
            finally:
                stop.set()
                self.writer.ending.set()
        self.judges.close()
        self.writer.end()
        for run in self._runs:
            run.result()
        assert self._log.read_text().count("Final graph:") == 1, "the mount got a new graph"

    @contextlib.contextmanager
    def replacing(self, server: str) -> Iterator[None]:
        self.restarting = server
        yield
        self.await_progress()  # This also ends a command that the server could not answer.
        self.restarting = ""
        self.await_progress()

    def await_progress(self) -> None:
        before = dict(self.rounds)

        def all_advanced() -> bool:
            for run in self._runs:
                if run.done():
                    run.result()
            return all(self.rounds[name] > before[name] + 1 for name in before)

        until(all_advanced, "the database and the script work", 120)
        self.writer.more()

    def check(self, root: Path) -> None:
        """Judge the files through a new mount."""
        assert verdict(root) == (20 * self.rounds["database"], 10 * self.rounds["database"])
        self.writer.mount = root / "files"
        self.writer.check()


@contextlib.contextmanager
def users_of(client: Machine, servers: Sequence[str]) -> Iterator[Users]:
    """Use the volume `v` throughout the block, and then judge its files through a new mount."""
    source = f"{servers[0]}:/v"
    with mounted(client, source) as root:
        users = Users(client, servers, root)
        with users.working():
            yield users
    with mounted(client, source) as root:
        users.check(root)
