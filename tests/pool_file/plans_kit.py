"""Plans a pool file against a pool in memory."""

import re
import shlex
from pathlib import Path

from pool_kit import TABLE, Pool, host

from gd2cli import main
from gd2cli.commands.pool_file import PoolFile
from gd2cli.problems import Problem
from gd2cli.session import to_yaml
from gd2raft.core.plan import View
from gd2raft.core.pool_file import Drift, Invalid
from gd2raft.core.transactions.simulation import SimulatedState
from gd2raft.core.users import EVERYTHING
from gd2raft.daemon.registry import registry
from gd2raft.pool_file.document import Document

MINIMAL = """\
peers: [N1, N2, N3]
volumes:
  data:
    replica: 3
    bricks: [N1:/b, N2:/b, N3:/b]
    options: {performance.cache-size: 64MB, features.shard: on, network.ping-timeout: 010}
    state: started
"""


class Planner:
    """Applies files to a simulated pool of four peers, which the files call N1 to N4."""

    def __init__(self, directory: Path) -> None:
        self.file = directory / "pool.yaml"
        self.pool = Pool(4)
        self.state = SimulatedState(self.pool.state)
        online, initiator = frozenset(self.pool.online), self.pool.initiator
        self.view = View(self.state, online=online, options=TABLE, initiator=initiator)
        self.document = Document(registry().sections)

    def _run(self, data: bytes) -> list[str]:
        self.file.write_bytes(data)
        source, lines = PoolFile(str(self.file)), []
        try:
            wanted = self.document.parse(source.data)
            for action in self.document.actions(self.view, wanted, EVERYTHING):
                if isinstance(action, Drift):
                    lines.append(f"? {source.where(action.at)}: {action.message}; {action.hint}")
                    continue
                request = action.simulate_as or action.request
                (command,) = (c for c in registry().commands.values() if c.request is type(request))
                self.state.carry_out(command.plan(self.view, request, self.pool.ids()), [{}] * 99)
                assert main.main(list(action.arguments)) == 0, "gd2 must understand the command"
                lines.append(("! " if action.destructive else "") + shlex.join(action.arguments))
        except Invalid as error:
            raise Problem(f"{source.where(error.at)}: {error.message}; {error.hint}") from None
        return lines

    def run(self, name: str, **fields: object) -> None:
        """Run a command that is in no file."""
        command = registry().commands[name]
        plan = command.plan(self.view, command.request(**fields), self.pool.ids())
        self.state.carry_out(plan, [{}] * 99)

    def apply(self, text: str, encoding: str = "utf-8") -> list[str]:
        """Return the commands, and check that neither the file nor the export leaves any work.

        A line that begins with ? is a drift.
        """
        data = re.sub(r"\bN(\d)", lambda match: host(int(match[1])), text).encode(encoding)
        lines = self._run(data)
        assert self._run(data) == [line for line in lines if line.startswith("? ")]
        assert self._run(self.spec().encode()) == []
        for number in range(1, 5):
            lines = [line.replace(host(number), f"N{number}") for line in lines]
        return lines

    def spec(self) -> str:
        return to_yaml(self.document.export(self.view, EVERYTHING))
