"""Change the bitrot settings of a volume, or pause or resume its scrubber.

The settings are the signing delay, the number of signer threads, and the frequency and throttle of
the scrubber.
"""

from collections.abc import Collection

from gd2raft.commands import refusals
from gd2raft.commands.volume_change import change_volume
from gd2raft.core.plan import Command, Ids, Plan, Refused, Request, Route, View
from gd2raft.core.security.inputs import VolumeText
from gd2raft.features.bitrot.commands import common as bitrot

THROTTLES = ("lazy", "normal", "aggressive")
FREQUENCIES = ("hourly", "daily", "weekly", "biweekly", "monthly", "minute")
"""As in GlusterFS, `minute` is meant for tests."""

SCRUBS = {"pause": bitrot.PAUSED, "resume": bitrot.ACTIVE}
SECONDS_MAX, THREADS_MAX = 1_000_000_000, 1024


class BitrotEdit(Request, frozen=True, kw_only=True):
    """`signing_time` is the delay in seconds between the last close of a file and its signing.

    `scrub` is "pause" or "resume".
    """

    volume: str
    signing_time: int | None = None
    signer_threads: int | None = None
    scrub_throttle: VolumeText = ""
    scrub_frequency: VolumeText = ""
    scrub: VolumeText = ""


def plan_edit(view: View, request: BitrotEdit, ids: Ids) -> Plan:
    volume = bitrot.bitrot_volume(view, request.volume)
    wanted = options_of(request)
    if not wanted:
        hint = "specify signing-time, signer-threads, scrub-throttle, scrub-frequency or scrub"
        raise Refused("no bitrot setting was specified", hint=hint, code="bad-request")
    if wanted.get(bitrot.SCRUB) == bitrot.option(volume, bitrot.SCRUB):
        raise refusals.already_so(f"scrub of volume {volume.name} is already {request.scrub}d")
    return change_volume(view, volume, options={**volume.options, **wanted})


def options_of(request: BitrotEdit) -> dict[str, str]:
    """Return the volume options that the request sets, or raise Refused for an invalid value."""
    wanted = {
        bitrot.EXPIRY: number("signing-time", request.signing_time, SECONDS_MAX),
        bitrot.SIGNERS: number("signer-threads", request.signer_threads, THREADS_MAX),
        bitrot.THROTTLE: word("scrub-throttle", request.scrub_throttle, THROTTLES),
        bitrot.FREQUENCY: word("scrub-frequency", request.scrub_frequency, FREQUENCIES),
        bitrot.SCRUB: SCRUBS.get(word("scrub", request.scrub, SCRUBS), ""),
    }
    return {option: value for option, value in wanted.items() if value}


def number(name: str, value: int | None, most: int) -> str:
    if value is not None and not 1 <= value <= most:
        raise Refused(
            f"{name} {value} is out of range",
            hint=f"use a value from 1 to {most}",
            code="bad-option",
        )
    return str(value or "")


def word(name: str, value: str, known: Collection[str]) -> str:
    if value and value not in known:
        raise Refused(
            f"{name} {value[:60]!r} is not a valid value", hint=", ".join(known), code="bad-option"
        )
    return value


COMMAND = Command(
    name="bitrot-edit",
    request=BitrotEdit,
    role="operator",
    plan=plan_edit,
    route=Route("POST", "/v1/volumes/{volume}/bitrot/settings", 200, "volume"),
    summary="Change how a volume is signed and scrubbed.",
    audited=("signing_time", "signer_threads", "scrub_throttle", "scrub_frequency", "scrub"),
)
