"""Runs one fault under one daemon, and prints each volume's outcome as a line of JSON.

Usage: python -m bench.integrity.versus.attempt DIRECTORY DAEMON SEED FAULT TYPE...
"""

import contextlib
import json
import multiprocessing
import os
import re
import sys
import traceback
from concurrent.futures import ThreadPoolExecutor, as_completed
from multiprocessing.managers import BaseManager
from pathlib import Path

from bench.common.ending import Ended, ended_by_signals
from bench.integrity.pool import PEERS, pools
from bench.integrity.versus.clients import Clients
from bench.integrity.versus.faults import FAULTS
from bench.integrity.versus.scene import Scene


class Programs(BaseManager):
    """The process in which the clients' programs run."""


Programs.register("Clients", Clients)


def _judge(scene: Scene, volume: str, directory: Path) -> dict[str, object]:
    harm = scene.judge(volume)
    (directory / f"{volume}.json").write_text(json.dumps(harm, indent=1))
    if harm:
        with contextlib.suppress(Exception):  # The pool may be broken.
            (directory / f"{volume}.bricks").write_text(scene.pool.dump(volume))
    examples = [re.sub("n{20,}", "nn...", faults[0])[:160] for faults in harm.values()]
    return {
        "volume_type": volume,
        "harm": {kind: len(faults) for kind, faults in harm.items()},
        "changes": scene.clients[volume].changes(),
        "notes": scene.notes[volume] + examples,
    }


def main(directory: str, daemon: str, seed: str, name: str, *types: str) -> None:
    os.umask(0o022)
    fault = FAULTS[name]
    with (
        # It forks first, so that it inherits no pipe of the rig.
        Programs(ctx=multiprocessing.get_context("fork")) as programs,
        contextlib.suppress(Ended),
        ended_by_signals(),
        pools(Path(directory), [PEERS], fault.file_system, daemon) as (pool,),
    ):
        scene = Scene(pool, types, f"{seed}/{name}", programs.Clients)  # type: ignore[attr-defined]
        fault.run(scene)
        # Only this thread reports, so a volume that is read while the pool closes has no outcome.
        threads = ThreadPoolExecutor(len(types))
        judged = [threads.submit(_judge, scene, volume, Path(directory)) for volume in types]
        for each in as_completed(judged):
            if error := each.exception():
                traceback.print_exception(error)
            else:
                print(json.dumps(each.result()), flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
