"""Reports files that a client with a wrong clock has dated in the future.

With `features.ctime`, times come from the clients and never move backwards. Later writes then leave
such a file's times as they are, so caches and backups take it for unchanged. Only the change time
is examined, because a program may set the other times to any value.
"""

from collections.abc import Iterator

from msgspec.structs import replace

from gd2raft.core import model
from gd2raft.core.copies.entries import readable
from gd2raft.core.findings import About, Code, Finding, Severity
from gd2raft.core.monitoring.feature_checks import HealthCheck
from gd2raft.core.options.option_values import truth
from gd2raft.core.wording import duration
from gd2raft.features.check import records

OPTION = "features.ctime"
TIMES_AHEAD = Code(
    "FILE_TIMES_AHEAD",
    Severity.WARNING,
    "The last check found a file whose change time is more than five minutes in the future. Until "
    "then, writes do not change its times, so other mounts and backups can miss them. See "
    "[known issues](../operate/known-issues.md#readers-and-backups-miss-changes-after-a-wrong-clock).",
    "Set the clocks of all clients and peers. Then replace the affected files with copies, or turn "
    "off features.ctime, so that the times come from the bricks. Take a full backup, and check the "
    "volume again.",
    "gd2 volume check {volume} --wait",
)


def _takes_times_from_clients(volume: model.Volume | None) -> bool:
    return volume is not None and bool(truth(volume.options.get(OPTION, "on")))


def noted(run: records.Run, path: str, ahead_s: float) -> records.Run:
    """Return the run with this file, if it is the one that lies furthest ahead."""
    if ahead_s <= run.ahead_s:
        return run
    return replace(run, ahead_s=ahead_s, ahead_path=readable(path)[:200])


def warning(view: model.View, run: records.Run) -> str:
    """Return the warning about the run's times in the future, or "" if there is none."""
    if not run.ahead_s or not _takes_times_from_clients(view.volume(run.volume)):
        return ""
    return (
        f"{run.ahead_path} was dated {duration(run.ahead_s)} in the future, and other files may be "
        "too. A client's clock is or was wrong. Other mounts and backups can miss writes to such "
        f"files, unless you run `gd2 volume set {run.volume} {OPTION} off`"
    )


def _findings(view: model.View) -> Iterator[Finding]:
    for run in records.all_runs(view):
        if text := warning(view, run):
            what = f"volume {run.volume}: {text}"
            yield Finding(TIMES_AHEAD, what, About.VOLUME, run.volume, "", run.volume)


CHECK = HealthCheck(TIMES_AHEAD, _findings)
