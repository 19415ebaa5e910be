"""The RPC program that `gluster` calls. It decodes a dict and runs a procedure from table.py.

Every call must get a response, because `gluster` otherwise reports that no daemon is running. A
command keeps running if its user stops waiting, and repeating the command returns the result of the
first attempt.
"""

import asyncio
from collections.abc import Awaitable, Callable, Mapping

import structlog

from gd2raft.core.plan import CommandError, OutcomeUnknown
from gd2raft.core.security import client_lists
from gd2raft.core.security.secret_options import hide_in_text
from gd2raft.core.volumes.volume_paths import escaped
from gd2raft.feature_context import FeatureContext
from gd2raft.gluster_cli import advice, wire
from gd2raft.gluster_cli.call import FAILED, NOT_SUPPORTED, Ask, GlusterCall, Refusal
from gd2raft.gluster_cli.procedure import Procedure
from gd2raft.gluster_cli.unheard import Unheard
from gd2raft.gluster_cli.wire import GlusterReply, Values
from gd2raft.gluster_cli.words import refusal_of
from gd2raft.rest.backend import Api
from gd2raft.sunrpc.backend import Caller

EXECUTE = 38
"""The procedure of `gluster system:: execute NAME`."""
WAITS_S = 120
"""How long `gluster` waits for a response, unless its request specifies a timeout."""
SPARE_S = 10
"""How long before its timeout `gluster` is notified that a command is still running."""
LONGEST_S = 600

log = structlog.get_logger("gluster-cli")


class GlusterCli:
    """Implements gd2raft.sunrpc's Program.

    `new_key` returns a new Idempotency-Key. `on_answer` is awaited before each response with the
    command's text, its error message or None, and whether it has changed something.
    """

    name, number, version = wire.NAME, wire.NUMBER, wire.VERSION

    def __init__(
        self,
        procedures: Mapping[int | str, Procedure],
        api: Api,
        ask: Ask,
        new_key: Callable[[], str],
        context: FeatureContext,
        on_answer: Callable[[str, str | None, bool], Awaitable[None]],
    ) -> None:
        self._on_answer = on_answer
        self._procedures = procedures
        self._api = api
        self._context = context
        self._ask = ask
        self._unheard = Unheard(new_key, asyncio.get_running_loop().time)

    async def answer(self, caller: Caller, procedure: int, args: bytes) -> bytes | None:
        command = self._procedures.get(procedure)
        if not caller.connection.is_unix and (command is None or not command.for_all):
            return None
        address = caller.connection.peer_host
        if not (caller.connection.is_local or client_lists.is_known(self._context.view(), address)):
            return None
        values = wire.decode(procedure, args)
        if procedure == EXECUTE:
            command = self._procedures.get(values.get("command", ""), command)
        if command is None:
            outcome = GlusterReply(
                values,
                -1,
                NOT_SUPPORTED,
                f"gd2raft does not support this `gluster` command (procedure {procedure}); see "
                "`gd2 --help` for an equivalent",
            )
        elif argument := wire.not_text(values, command.file_names):
            why = f"{argument[:200]} is not valid UTF-8; use a name that is"
            outcome = GlusterReply({**values, **command.refusal_values}, -1, FAILED, why)
        elif command.changes:
            outcome = await self._unheard.once(
                caller,
                procedure,
                values,
                lambda key: self._run(caller, procedure, command, values, key),
            )
        else:
            outcome = await self._run(caller, procedure, command, values, "")
        await self._on_answer(
            _command_line(values) if caller.connection.is_unix else "",
            outcome.error if outcome.ret else None,
            command is not None and command.changes and not outcome.ret,
        )
        return wire.encode(procedure, outcome)

    async def _run(
        self, caller: Caller, procedure: int, command: Procedure, values: Values, key: str
    ) -> GlusterReply:
        call = GlusterCall(
            self._api,
            self._context,
            self._ask,
            values,
            timeout_s=patience(values),
            key=key,
            shows_warnings=advice.shows_warnings(procedure, caller.connection),
            connection=caller.connection,
        )
        echo = values if command.echo else {}
        try:
            await self._api.settled()
            await call.look_up_bricks()
            answer = GlusterReply({**echo, **await command.run(call)})
        except Refusal as refusal:
            values = {**echo, **refusal.values}
            answer = GlusterReply(values, refusal.ret, refusal.errno, str(refusal))
        except CommandError as error:
            outcome = refusal_of(call, procedure, error, command.refusals)
            settled = error.code != OutcomeUnknown.code
            return GlusterReply(
                {**echo, **command.refusal_values},
                outcome.ret,
                outcome.errno,
                str(outcome),
                settled,
            )
        except Exception as error:
            log.error(
                "internal error in a `gluster` command; please report this bug with the traceback (see `gd2 support-bundle --help`)",
                command=_command_line(values),
                exc_info=error,
            )
            return GlusterReply(
                echo, -1, FAILED, "internal error: the daemon's log has the details"
            )
        if answer.ret or not command.changes:
            return answer
        for warning in call.warnings:  # For most commands, only the log and XML can show it.
            log.warning(
                "a `gluster` command succeeded with a warning; see the `warning` field",
                command=_command_line(values),
                warning=warning,
            )
        return advice.with_warnings(procedure, answer, call.warnings, caller.connection)


def _command_line(values: Values) -> str:
    return hide_in_text(escaped(values.get("cmd-str", "")))


def patience(values: Values) -> int:
    """Return how many seconds a change may take.

    >>> patience({}), patience({"timeout": "300"})
    (110, 290)
    """
    given = values.get("timeout", "")
    waits = int(given) if given.isascii() and given.isdigit() and len(given) < 9 else WAITS_S
    return min(max(waits, 2 * SPARE_S), LONGEST_S) - SPARE_S
