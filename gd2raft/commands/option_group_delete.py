"""Delete an option group. Volumes to which it was applied keep their options."""

from gd2raft.core import model, plan
from gd2raft.core.plan import Command, Ids, NotFound, Plan, Refused, Request, Route, View


class OptionGroupDelete(Request, frozen=True, kw_only=True):
    group: str


def plan_delete(view: View, request: OptionGroupDelete, ids: Ids) -> Plan:
    if request.group in view.options.groups:
        raise Refused(
            f"option group {request.group} is built into GlusterFS and cannot be deleted",
            code="builtin-group",
        )
    key = model.option_group_key(request.group)
    if len(key) > 300 or view.reader.get(key) is None:
        raise NotFound(
            f"there is no option group {request.group[:80]}",
            hint="`gd2 volume group list` shows the groups; built-in groups and group files in "
            "glusterd's directory cannot be deleted with this command",
            code="group-not-found",
        )
    return Plan(changes=(plan.delete(key),), result={"group": request.group})


COMMAND = Command(
    name="option-group-delete",
    request=OptionGroupDelete,
    role="admin",
    plan=plan_delete,
    route=Route("DELETE", "/v1/volumes/options-group/{group}", 204, "none"),
    summary="Delete a named group of volume options.",
    audited=("group",),
)
