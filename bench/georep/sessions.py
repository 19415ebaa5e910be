"""Sets up a session in the two ways that the manuals describe: with a token, or with `gluster`."""

import json

from bench.rig.pool import COMMAND_S, Pool
from bench.rig.waiting import wait_for


def with_token(primary: Pool, secondary: Pool, source: str, copy: str) -> None:
    token = json.loads(secondary.gd2("--json", "georep", "invite", copy).stdout)["token"]
    primary.gd2("georep", "create", source, token)


class StockSession:
    """A session that is managed with the `gluster` command, whichever daemon the sites run."""

    def __init__(
        self, primary: Pool, secondary: Pool, source: str, copy: str, user: str = "root"
    ) -> None:
        self.primary, self.secondary, self.source, self.copy = primary, secondary, source, copy
        login = "" if user == "root" else f"{user}@"
        self.url = f"{login}{secondary.hosts[0].name}::{copy}"

    def gluster(self, *words: str, at: int = 0) -> str:
        return self.primary.gluster(*self._words(*words), at=at).stdout

    def refusal(self, *words: str) -> str:
        """Return the error of a command, or "" if it succeeds."""
        done = self.primary.gluster(*self._words(*words), check=False)
        return done.stderr if done.returncode else ""

    def create(self, *options: str) -> None:
        """Create a root session. Root must be able to log in (see `machine.allow_login`)."""
        self.primary.gluster("system::", "execute", "gsec_create")
        self.gluster("create", *options, "push-pem")
        # glusterd pushes the keys in a hook script after it has answered. This is its last action.
        wait_for("the secondary is read-only", self._is_read_only, COMMAND_S, every=0.3)

    def cure_rsync(self) -> None:
        """Without this setting, a session of glusterd delivers empty files to rsync 3.5."""
        self.gluster("config", "secondary-access-mount", "true")

    def _words(self, *words: str) -> tuple[str, ...]:
        return ("volume", "geo-replication", self.source, self.url, *words)

    def _is_read_only(self) -> bool:
        return (
            "features.read-only: on" in self.secondary.gluster("volume", "info", self.copy).stdout
        )


def catch_up(primary: Pool, volume: str, timeout_s: float) -> None:
    """Wait until gd2raft reports that all changes made so far have arrived."""

    def reached() -> bool:
        (found,) = json.loads(primary.gd2("--json", "georep", "status", volume).stdout)["sessions"]
        return {worker["checkpoint_completed"] for worker in found["workers"]} == {"Yes"}

    primary.gd2("georep", "config", volume, "checkpoint=now")
    wait_for("the session reaches a checkpoint", reached, timeout_s, every=1.0)
