"""Stops the mover after a chosen step, so that `bench moves` can inject a fault there.

The peers get this directory in PYTHONPATH. While the file `gate` exists in GD2_MOVES_TRAPS, a move
begins only when it can claim the file `trap`, which names a step. After that step, the mover
describes itself in `caught`, and waits until that file is deleted.
"""

import os
import sys


def _install() -> None:
    import contextlib
    import json
    import time
    from pathlib import Path
    from typing import Any

    from gd2raft.migration.move import Move

    gate, trap, claimed, caught = (
        Path(os.environ["GD2_MOVES_TRAPS"], name) for name in ("gate", "trap", "claimed", "caught")
    )
    run = Move.run

    def stop_after(move: Move, step: str) -> None:
        def stopping(*arguments: Any) -> None:
            getattr(Move, step)(move, *arguments)
            claimed.write_text(json.dumps([os.uname().nodename, os.getpid(), move.source.gfid]))
            claimed.rename(caught)
            while caught.exists():
                time.sleep(0.05)

        setattr(move, step, stopping)

    def gated(move: Move, name: Any, tick: Any, **how: bool) -> int:
        with contextlib.ExitStack() as stack:
            while gate.exists():
                with contextlib.suppress(FileNotFoundError):
                    stop_after(move, trap.rename(claimed).read_text())
                    stack.callback(lambda: claimed.exists() and claimed.rename(trap))
                    break
                tick()
                time.sleep(0.1)
            return run(move, name, tick, **how)

    Move.run = gated  # type: ignore[method-assign,assignment]


if sys.orig_argv[-1:] == ["gd2raft.migration"]:
    _install()
