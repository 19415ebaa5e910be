"""The route that diagnoses a slow volume."""

from gd2raft.commands import lookup
from gd2raft.features.diagnose.measure import SECONDS, SECONDS_MAX, SECONDS_MIN, MeasurementQuery
from gd2raft.features.diagnose.report import VolumeDiagnosis
from gd2raft.features.diagnose.verdict import diagnose
from gd2raft.rest.call import Call
from gd2raft.rest.reply import Reply
from gd2raft.rest.routes import READ, Parameter, Routes

ROUTES = Routes(role="operator", errors=(400, 404))
DURATION = Parameter(
    "seconds",
    f"How long to watch the volume. The default is {SECONDS}.",
    "integer",
    {"minimum": SECONDS_MIN, "maximum": SECONDS_MAX},
)


@ROUTES.read(
    "GET /v1/volumes/{volume}/diagnose",
    "volume-diagnose",
    VolumeDiagnosis,
    parameters=(*READ, DURATION),
)
async def get_diagnosis(call: Call) -> Reply:
    """Watch a volume for a few seconds, and list what limits its speed."""
    seconds = call.number(
        "seconds", call.query.get("seconds", str(SECONDS)), SECONDS_MIN, SECONDS_MAX
    )
    view = call.view()
    volume = lookup.started_volume(view, call.fields["volume"])
    return Reply(body=(await diagnose(call, view, volume, MeasurementQuery(seconds))).diagnosis)
