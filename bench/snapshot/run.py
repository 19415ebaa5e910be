"""`./dev bench snapshot`: time snapshots, and the pause that a writing client sees.

On each back end it compares an empty brick with one that holds many files. On LVM it also compares
gd2raft with glusterd. LVM runs in a guest kernel, so its times compare only with each other.
"""

import argparse
import json
import statistics
import sys
import tempfile
from collections.abc import Iterable, Mapping
from pathlib import Path

from bench.common import arguments as common
from bench.common import report
from bench.rig import guest, namespaces, ours, theirs
from bench.rig.namespaces import RigError
from bench.rig.ours import Gd2raft
from bench.rig.waiting import NotDone
from bench.snapshot import in_guest
from bench.snapshot.volumes import Sample, Volume, alternate, populate, settle, shell

FILES_GOAL, GLUSTERD_GOAL = 1.5, 1.0
SMALL, LARGE, THEIRS = "small", "large", "glusterd"
BACKENDS = ("btrfs", "loop", "lvm")

Measured = Mapping[str, Mapping[str, list[Sample]]]
"""The samples by back end, and then by SMALL, LARGE or THEIRS."""


def main(arguments: list[str]) -> int:
    options = _parser().parse_args(arguments)
    if reason := namespaces.why_not() or ours.why_not():
        raise NotDone(reason)
    measured, skipped = {}, {}
    for backend in options.only.split(","):
        print(f"measuring {backend}", file=sys.stderr, flush=True)
        if backend != "lvm":
            measured[backend] = on_this_machine(backend, 3 * options.rounds, options.files)
        elif missing := guest.missing_packages():
            skipped[backend] = f"the guest kernel needs: apt-get install {' '.join(missing)}"
        elif reason := theirs.why_not():
            skipped[backend] = reason
        else:
            measured[backend] = on_lvm(options.rounds, options.files)
    rows, text = table(measured, options.files), conclusion(measured, skipped)
    report.show(rows)
    print(text)
    if options.write_docs:
        body = f"{report.markdown(rows)}\n\n{text}"
        report.write_section("snapshot", "Volume snapshots", METHOD, body)
    if options.json:
        print(json.dumps({**result(measured), "files": options.files, "not_measured": skipped}))
    return 0


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="bench snapshot", description=__doc__)
    common.output(parser)
    parser.add_argument(
        "--only",
        type=common.some_of(BACKENDS),
        default=",".join(BACKENDS),
        help="the back ends, separated by commas (default: all)",
    )
    parser.add_argument(
        "--rounds",
        type=common.count,
        default=11,
        help="snapshots per volume on LVM; the other back ends get three times as many (default: 11)",
    )
    parser.add_argument(
        "--files", type=common.count, default=20_000, help="on the large brick (default: 20000)"
    )
    return parser


def on_this_machine(backend: str, rounds: int, files: int) -> dict[str, list[Sample]]:
    try:
        with Gd2raft(1) as pool:
            volumes = [_volume(pool, backend, SMALL, 0), _volume(pool, backend, LARGE, files)]
            return dict(zip((SMALL, LARGE), alternate(volumes, rounds), strict=True))
    except RigError as error:
        raise NotDone(str(error)) from error


def _volume(pool: Gd2raft, backend: str, name: str, files: int) -> Volume:
    """Create a volume on a disk of its own."""
    (peer,) = pool.peers
    pool.reconnect()
    host, disk = peer.host, peer.host.directory / name
    mkfs = "mkfs.btrfs" if backend == "btrfs" else "mkfs.xfs"
    shell(host, f"truncate -s 4G {disk}.img; {mkfs} -q {disk}.img; mkdir {disk}")
    shell(host, f"mount -o loop {disk}.img {disk}")
    if backend == "btrfs":
        shell(host, f"btrfs subvolume create {disk}/subvolume")
        request: dict[str, object] = {"bricks": [f"{host.address}:{disk}/subvolume/brick"]}
        listing = f"btrfs subvolume list {disk}"
    else:
        device = {"device": str(disk), "provisioner": "loop", "tags": {"for": name}}
        peer.call("POST", f"/v1/devices/{peer.id}", device)
        request, listing = {"size": 1 << 30, "device-tags": {"for": name}}, f"ls {disk}"
    created = peer.call("POST", "/v1/volumes", {"name": name, "force": True, **request})
    brick = Path(created["subvols"][0]["bricks"][0]["path"])
    populate(host.path(str(brick)), files)
    settle(host, brick.parent)
    return Volume(host, name, lambda: len(shell(host, listing).splitlines()))


def on_lvm(rounds: int, files: int) -> dict[str, list[Sample]]:
    command = [sys.executable, "-m", in_guest.__name__, str(rounds), str(files)]
    with tempfile.TemporaryDirectory() as directory:
        done = guest.run_in_guest(
            Path(directory), command, disks=len(in_guest.DISKS), timeout_s=900
        )
    if done.returncode:
        raise NotDone(f"the part in the guest failed: {done.stdout[-2000:]}")
    samples = json.loads(done.stdout.splitlines()[-1])
    return {
        name: [Sample(*each) for each in taken]
        for name, taken in zip((SMALL, LARGE, THEIRS), samples, strict=True)
    }


def _median(samples: Iterable[Sample]) -> Sample:
    return Sample(*map(statistics.median, zip(*samples, strict=True)))


def _growth(measured: Measured) -> dict[str, float]:
    return {
        backend: _median(found[LARGE]).pause_s / _median(found[SMALL]).pause_s
        for backend, found in measured.items()
    }


def _against_glusterd(measured: Measured) -> dict[str, float]:
    if "lvm" not in measured:
        return {}
    mine, other = _median(measured["lvm"][SMALL]), _median(measured["lvm"][THEIRS])
    return {"create": mine.create_s / other.create_s, "pause": mine.pause_s / other.pause_s}


def result(measured: Measured) -> dict[str, object]:
    return {
        "ours_over_theirs": _against_glusterd(measured),
        "large_over_small": _growth(measured),
        "medians": {
            backend: {name: _median(samples)._asdict() for name, samples in found.items()}
            for backend, found in measured.items()
        },
    }


def table(measured: Measured, files: int) -> list[list[str]]:
    def spread(seconds: Iterable[float]) -> str:
        values = [1000 * each for each in seconds]
        middle, low, high = map(
            report.milliseconds, (statistics.median(values), min(values), max(values))
        )
        return f"{middle} ({low} - {high})"

    labels = {SMALL: "empty brick", LARGE: f"{files:,} files", THEIRS: "empty brick, glusterd"}
    rows = [
        [f"{backend}, {labels[name]}", str(len(samples)), *map(spread, zip(*samples, strict=True))]
        for backend, found in measured.items()
        for name, samples in found.items()
    ]
    return [["", "n", "create, ms", "longest write, ms"], *rows]


def conclusion(measured: Measured, skipped: Mapping[str, str]) -> str:
    def judged(ratios: Mapping[str, float], goal: float) -> str:
        verdict = "met" if max(ratios.values()) <= goal else "MISSED"
        listed = ", ".join(f"{name} {ratio:.2f}" for name, ratio in ratios.items())
        return f"{listed} (goal: at most {goal:g}, {verdict})"

    sentences = ["Times are medians, with the minimum and maximum in parentheses."]
    if growth := _growth(measured):
        sentences += [f"The pause with many files over that without: {judged(growth, FILES_GOAL)}."]
    if ratios := _against_glusterd(measured):
        sentences += [f"gd2raft over glusterd on LVM: {judged(ratios, GLUSTERD_GOAL)}."]
    sentences += [f"{backend} was not measured: {why}." for backend, why in skipped.items()]
    return " ".join(sentences)


METHOD = (
    "Each volume has one brick on a disk of its own. A client rewrites one block with fsync in a "
    "loop. The pause is the longest write that overlaps the create.",
    "Both daemons get the request of the `gluster` command on their unix socket. The volumes "
    "alternate after a warm-up round, and each snapshot is checked on the disk and then deleted.",
    "The files of the large brick have 4 KiB each. They are written directly to the brick with "
    "their gfid links, and flushed before the first snapshot.",
    "btrfs and the XFS under the loop device are in image files on this machine. LVM runs in a "
    "User-Mode Linux guest with one CPU, where programs start about twenty times slower, so compare "
    "its rows only with each other.",
)
