"""Call the code of a step, built-in or from an extension, and contain its failures.

Every result becomes either facts or a StepFailed. Nothing that a step raises stops the daemon.
"""

import asyncio
import reprlib
from typing import Any

import msgspec
import structlog

from gd2raft.core.plan import Arguments
from gd2raft.devices.run_command import DeviceAway, ProvisionFailed, ProvisionRefused
from gd2raft.steps.step import DiskAway, Facts, StepCode, StepContext, StepFailed, StepRefused

TEXT_CHARS_MAX = 1000
"""Length limit for a message or hint. The transaction stores several copies, for every peer."""
FACTS_BYTES_MAX = 64 << 10
OURS = (
    "see the daemon's log for details of the error, and report it as a bug in gd2raft or in the "
    "extension that provides the step (see `gd2 support-bundle --help`)"
)

log = structlog.get_logger("steps")


async def call(
    code: StepCode[Any], context: StepContext, arguments: Arguments, *, undo: bool
) -> Facts:
    """Run a step or its undo and return its facts.

    Raises StepFailed, or CancelledError if the calling task was cancelled.
    """
    name, function = code.kind.name, code.undo if undo else code.do
    if function is None:
        raise StepFailed(f"internal error: step {name} cannot be undone")
    try:
        facts = await function(context, arguments)
    except (StepFailed, ProvisionFailed) as error:
        failed = _class_of(error)
        kind, path = (printable(str(getattr(error, field, ""))) for field in ("kind", "path"))
        raise failed(
            printable(str(error)), hint=printable(error.hint), kind=kind, path=path
        ) from error
    except asyncio.CancelledError as error:
        if (task := asyncio.current_task()) is None or task.cancelling():
            raise
        raise _broke(name, context, error) from error
    except GeneratorExit:
        raise
    except BaseException as error:
        # This includes SystemExit, because a step's sys.exit() must not stop the daemon.
        if isinstance(error, OSError) and error.strerror:
            raise StepFailed(
                printable(f"{error.filename or 'the disk'}: {error.strerror}"),
                hint="check whether a disk of this peer is full or read-only",
            ) from error
        raise _broke(name, context, error) from error
    try:
        return _checked(name, facts)
    except StepFailed as error:
        log.error(
            "cannot store the result of a transaction's step; please report this bug in gd2raft "
            "or in the extension that provides the step (see `gd2 support-bundle --help`)",
            step=name,
            transaction=context.transaction,
            why=str(error),
            facts=reprlib.repr(facts),
        )
        raise


def _class_of(error: StepFailed | ProvisionFailed) -> type[StepFailed]:
    """Return the class to raise. The error's own class may take other arguments."""
    if isinstance(error, DiskAway | DeviceAway):
        return DiskAway
    if isinstance(error, StepRefused | ProvisionRefused):
        return StepRefused
    return StepFailed


def _broke(name: str, context: StepContext, error: BaseException) -> StepFailed:
    log.error(
        "a step raised an unexpected error; please report the traceback as a bug in gd2raft or "
        "in the extension that provides the step (see `gd2 support-bundle --help`)",
        step=name,
        transaction=context.transaction,
        exc_info=error,
    )
    return StepFailed(printable(f"{name} failed: {type(error).__name__}: {error}"), hint=OURS)


def _checked(name: str, facts: Any) -> Facts:
    """Pass the facts through JSON, so that local and remote steps return identical values."""
    try:
        encoded = msgspec.json.encode(facts)
        if len(encoded) > FACTS_BYTES_MAX:
            raise StepFailed(
                f"internal error: step {name} returned {len(encoded)} bytes of facts, and the "
                f"limit is {FACTS_BYTES_MAX}",
                hint=OURS,
            )
        return msgspec.json.decode(encoded, type=dict[str, Any])
    except (msgspec.MsgspecError, TypeError, ValueError, RecursionError) as error:
        raise StepFailed(
            printable(
                f"internal error: step {name} returned {type(facts).__name__}, which cannot be "
                f"stored as a JSON object: {error}"
            ),
            hint=OURS,
        ) from error


def printable(text: str) -> str:
    """Truncate text for storage, and escape the lone surrogates that file names can contain.

    >>> len(printable("a" * 2000)), printable("caf" + chr(0xDCE9)).isascii()
    (1000, True)
    """
    short = text if len(text) <= TEXT_CHARS_MAX else text[: TEXT_CHARS_MAX - 1] + "\u2026"
    return short.encode("utf-8", "backslashreplace").decode()
