"""Describes the event of a command in a sentence, such as "volume v1 could not be started".

Each event has a subject and a participle, from which both outcomes are built. Data that the subject
does not mention follows in parentheses. The text is not stored, so it can change in any release.
"""

import string
from collections.abc import Mapping
from typing import NamedTuple


class Action(NamedTuple):
    """What a command does. `{name}` in `subject` and `done` is replaced from the event's data."""

    subject: str
    done: str
    plural: bool = False


_VOLUME = "volume {volume}"
_BRICK = "brick {peer}:{path} of volume {volume}"
_DEVICE = "device {device} of peer {peer}"
_SNAPSHOT = "snapshot {snapshot} of volume {volume}"
_SESSION = "the geo-replication of volume {volume}"
_SECONDARY = "the secondary of volume {volume}"
ACTIONS: Mapping[str, Action] = {
    "ALERT_ADD": Action("alert receiver {receiver}", "saved"),
    "ALERT_HEARTBEAT_REMOVE": Action("the heartbeat", "turned off"),
    "ALERT_HEARTBEAT_SET": Action("the heartbeat's URL", "set"),
    "ALERT_REMOVE": Action("alert receiver {receiver}", "removed"),
    "BITROT_DISABLE": Action("bitrot detection", "disabled on volume {volume}"),
    "BITROT_EDIT": Action("the bitrot settings of volume {volume}", "changed", plural=True),
    "BITROT_ENABLE": Action("bitrot detection", "enabled on volume {volume}"),
    "BRICK_REPLACE": Action("brick {removed-bricks} of volume {volume}", "replaced by {bricks}"),
    "BRICK_RESET_COMMIT": Action(_BRICK, "returned to service"),
    "BRICK_RESET_START": Action(_BRICK, "stopped for a reset"),
    "CHECK_SCHEDULE_REMOVED": Action("the check schedule of volume {volume}", "removed"),
    "CHECK_SCHEDULE_SET": Action("the check schedule of volume {volume}", "set"),
    "CHECK_STARTED": Action("a check of volume {volume}", "started"),
    "CHECK_STOPPED": Action("the check or repair of volume {volume}", "stopped"),
    "CLIENT_ALLOW": Action("clients", "added to the pool's list", plural=True),
    "CLIENT_REKEY": Action("the authority for client certificates", "changed"),
    "CLIENT_REMOVE": Action("clients", "removed from the pool's list", plural=True),
    "CLUSTER_REKEY": Action("the pool's secret", "rotated"),
    "CLUSTER_RESET": Action("options of the pool", "reset", plural=True),
    "CLUSTER_SET": Action("options of the pool", "set", plural=True),
    "CLUSTER_VOTERS": Action("the settings for voters", "changed", plural=True),
    "DEVICE_ADD": Action(_DEVICE, "added"),
    "DEVICE_ADOPT": Action(_DEVICE, "adopted at its new place"),
    "DEVICE_EDIT": Action(_DEVICE, "set to {state}"),
    "DEVICE_REMOVE": Action(_DEVICE, "removed"),
    "DEVICE_RESYNC": Action(_DEVICE, "measured again"),
    "DEVICE_TAGS": Action(f"the tags of {_DEVICE}", "changed", plural=True),
    "GEOREP_CHECK": Action(f"a check of {_SECONDARY}", "started"),
    "GEOREP_CHECK_STOP": Action(f"the check of {_SECONDARY}", "stopped"),
    "GEOREP_CONFIG": Action(f"settings of {_SESSION}", "changed", plural=True),
    "GEOREP_CREATE": Action(_SESSION, "set up"),
    "GEOREP_DELETE": Action(_SESSION, "deleted"),
    "GEOREP_FAILBACK": Action("a failback of volume {volume}", "started"),
    "GEOREP_FAILOVER": Action("a failover of volume {volume}", "started"),
    "GEOREP_FAILOVER_CANCEL": Action("the failover of volume {volume}", "cancelled"),
    "GEOREP_INVITE": Action(_VOLUME, "made a secondary"),
    "GEOREP_PAUSE": Action(_SESSION, "paused"),
    "GEOREP_PROMOTE": Action("the promotion of volume {volume} to a primary", "started"),
    "GEOREP_REPAIR": Action(f"a repair of {_SECONDARY}", "started"),
    "GEOREP_RESUME": Action(_SESSION, "resumed"),
    "GEOREP_REVOKE": Action("the primary's access to volume {volume}", "revoked"),
    "GEOREP_SCHEDULE": Action(f"the check schedule of {_SECONDARY}", "changed"),
    "GEOREP_START": Action(_SESSION, "started"),
    "GEOREP_STOP": Action(_SESSION, "stopped"),
    "HEALTH_MUTE": Action("the health code {code}", "muted"),
    "HEALTH_UNMUTE": Action("the health code {code}", "unmuted"),
    "KEPT_RESTORE_STARTED": Action("the restore of a kept copy in volume {volume}", "started"),
    "OPTION_GROUP_CREATE": Action("option group {name}", "created"),
    "OPTION_GROUP_DELETE": Action("option group {group}", "deleted"),
    "PEER_ATTACH": Action("peer {host}", "added to the pool"),
    "PEER_DETACH": Action("peer {host}", "detached"),
    "PEER_EDIT": Action("peer {host}", "changed"),
    "PEER_DRAIN": Action("the drain of {peers}", "ordered"),
    "PEER_DRAIN_CANCEL": Action("the drain of {peers}", "cancelled"),
    "PEER_MAINTENANCE_ENTER": Action("peer {host}", "put into maintenance"),
    "PEER_MAINTENANCE_EXIT": Action("peer {host}", "returned to service"),
    "PEER_REPLACE": Action("peer {host}", "replaced"),
    "QUOTA_DISABLE": Action("quota", "disabled on volume {volume}"),
    "QUOTA_EDIT": Action("the quota settings of volume {volume}", "changed", plural=True),
    "QUOTA_ENABLE": Action("quota", "enabled on volume {volume}"),
    "QUOTA_INODES_ENABLE": Action("inode quota", "enabled on volume {volume}"),
    "QUOTA_REMOVE_USAGE_LIMIT": Action("a limit of {path} in volume {volume}", "removed"),
    "QUOTA_SET_USAGE_LIMIT": Action("a limit of {path} in volume {volume}", "set"),
    "REPAIR_STARTED": Action("a repair of volume {volume}", "started"),
    "SHARE_ADD": Action("share {name}", "added"),
    "SHARE_GROUP_ADD": Action("share group {name}", "added"),
    "SHARE_GROUP_REMOVE": Action("share group {name}", "removed"),
    "SHARE_GROUP_SET": Action("share group {name}", "changed"),
    "SHARE_REMOVE": Action("share {name}", "removed"),
    "SHARE_SET": Action("share {name}", "changed"),
    "SHARE_SETUP": Action("SMB", "set up"),
    "SHARE_TEARDOWN": Action("SMB", "turned off"),
    "SHARE_USER_ADD": Action("share user {name}", "added"),
    "SHARE_USER_PASSWORD": Action("the password of share user {name}", "changed"),
    "SHARE_USER_REMOVE": Action("share user {name}", "removed"),
    "SNAPSHOT_ACTIVATED": Action(_SNAPSHOT, "activated"),
    "SNAPSHOT_CLONED": Action("snapshot {snapshot}", "cloned"),
    "SNAPSHOT_CONFIG_UPDATED": Action("the snapshot settings", "changed", plural=True),
    "SNAPSHOT_CREATED": Action("a snapshot of volume {volume}", "taken"),
    "SNAPSHOT_DEACTIVATED": Action(_SNAPSHOT, "deactivated"),
    "SNAPSHOT_DELETED": Action(_SNAPSHOT, "deleted"),
    "SNAPSHOT_RESTORED": Action(_VOLUME, "restored to snapshot {snapshot}"),
    "SNAPSHOT_SCHEDULE_REMOVED": Action("the snapshot schedule of volume {volume}", "removed"),
    "SNAPSHOT_SCHEDULE_SET": Action("the snapshot schedule of volume {volume}", "set"),
    "TAKEOVER_BACK": Action("the return to glusterd", "started"),
    "TAKEOVER_FINISH": Action("the takeover from glusterd", "made final"),
    "TOKEN_CREATE": Action("an API token", "created for user {user}"),
    "TOKEN_REVOKE": Action("API token {id}", "revoked"),
    "TRANSACTION_ABORT": Action("transaction {transaction}", "aborted"),
    "TRANSACTION_FORGET": Action("the cleanup of transaction {transaction}", "cancelled"),
    "TRANSACTION_RESUME": Action("the undo of transaction {transaction}", "resumed"),
    "USER_ADD": Action("user {account}", "added as {role}"),
    "USER_EDIT": Action("user {account}", "changed"),
    "USER_REMOVE": Action("user {account}", "removed"),
    "USER_RENEW": Action("the secret of user {account}", "renewed"),
    "VOLUME_ADD_BRICK": Action("bricks", "added to volume {volume}", plural=True),
    "VOLUME_ADOPT_BRICK": Action("a brick of volume {volume}", "adopted at its new place"),
    "VOLUME_BARRIER": Action("the barrier of volume {volume}", "switched"),
    "VOLUME_CLIENT_ALLOW": Action("clients", "added to the list of volume {volume}", plural=True),
    "VOLUME_CLIENT_REMOVE": Action(
        "clients", "removed from the list of volume {volume}", plural=True
    ),
    "VOLUME_CLONE": Action(_VOLUME, "created as a clone"),
    "VOLUME_CREATE": Action(_VOLUME, "created"),
    "VOLUME_DELETE": Action(_VOLUME, "deleted"),
    "VOLUME_EDIT": Action("the metadata of volume {volume}", "changed"),
    "VOLUME_ISOLATE_BRICK": Action(_BRICK, "isolated"),
    "VOLUME_MOVE": Action(
        "the tags of volume {volume}", "changed from {old-tags} to {tags}", plural=True
    ),
    "VOLUME_MOVE_CANCEL": Action("the move of volume {volume}", "cancelled"),
    "VOLUME_PROFILE_START": Action("profiling", "started on volume {volume}"),
    "VOLUME_PROFILE_STOP": Action("profiling", "stopped on volume {volume}"),
    "VOLUME_REBALANCE_START": Action("a rebalance of volume {volume}", "started"),
    "VOLUME_REBALANCE_STOP": Action("the rebalance of volume {volume}", "stopped"),
    "VOLUME_REFRESH_LAYOUTS": Action(
        "the clients' layouts of volume {volume}", "refreshed", plural=True
    ),
    "VOLUME_REKEY": Action("the internal password of volume {volume}", "rotated"),
    "VOLUME_REMOVE_BRICK_COMMIT": Action("bricks", "removed from volume {volume}", plural=True),
    "VOLUME_REMOVE_BRICK_START": Action("the removal of bricks from volume {volume}", "started"),
    "VOLUME_REMOVE_BRICK_STOP": Action("the removal of bricks from volume {volume}", "stopped"),
    "VOLUME_RESET": Action("options of volume {volume}", "reset", plural=True),
    "VOLUME_RESET_BRICK_PURGE": Action(_BRICK, "cleared of its old files"),
    "VOLUME_RESET_BRICK_TRUST": Action(_BRICK, "trusted after a rollback"),
    "VOLUME_RESIZE": Action(_VOLUME, "resized from {old-size} to {size}"),
    "VOLUME_RESTORE_BRICKS": Action("the later bricks of volume {volume}", "restored", plural=True),
    "VOLUME_SET": Action("options of volume {volume}", "set", plural=True),
    "VOLUME_START": Action(_VOLUME, "started"),
    "VOLUME_STOP": Action(_VOLUME, "stopped"),
    "VOLUME_TLS": Action("TLS of volume {volume}", "switched"),
    "VOLUME_UPGRADE": Action(_VOLUME, "given the safe defaults"),
    "WEBHOOK_ADD": Action("webhook {url}", "added"),
    "WEBHOOK_REMOVE": Action("webhook {url}", "removed"),
    "ZONE_MAINTENANCE_ENTER": Action("zone {zone}", "put into maintenance"),
    "ZONE_MAINTENANCE_EXIT": Action("zone {zone}", "returned to service"),
}
"""The action of each command, by the name of the event that reports its success."""
FAILED = "_FAILED"
PHRASES: Mapping[str, str] = {
    "automatic": "automatically",
    "bricks": "{}",
    "force": "with force",
    "force-start-bricks": "with force",
    "of-volume": "for volume {}",
    "options": "{}",
    "periods": "for the {} schedule",
    "removed-bricks": "{}",
    "seconds": "for {} s",
    "secondary": "to {}",
    "snapshot": "named {}",
    "volume": "volume {}",
}
"""How the remaining data is worded. Any other field appears as its name and its value."""
NOT_SHOWN = ("error", "snapshot-id", "uuid")


def sentence_of(name: str, data: Mapping[str, str]) -> str:
    """Describe a command's event. Return "" if the event is unknown or lacks a needed field.

    >>> sentence_of("VOLUME_SET", {"volume": "v1", "options": "a=b"})
    'options of volume v1 were set (a=b)'
    >>> sentence_of("SNAPSHOT_CREATE_FAILED", {"volume": "web", "periods": "daily", "force": "yes"})
    'a snapshot of volume web could not be taken (for the daily schedule, with force)'
    >>> sentence_of("VOLUME_CREATE", {"accepted": "power-cut", "bricks": "a:/b", "volume": "v"})
    'volume v was created (a:/b, accepted power-cut)'
    """
    if (action := _action_of(name)) is None:
        return ""
    verb = "were" if action.plural else "was"
    if name.endswith(FAILED):
        verb = "could not be"
    template = f"{action.subject} {verb} {action.done}"
    mentioned = {field for _, field, _, _ in string.Formatter().parse(template) if field}
    if not mentioned <= data.keys():
        return ""
    hidden = {*mentioned, *NOT_SHOWN}
    if name == "SNAPSHOT_CREATE_FAILED":
        hidden.add("snapshot")  # It does not exist, and each attempt of a schedule has a new name.
    details = []
    # The accepted harms come last, because any list after them would seem to be accepted too.
    for field in sorted(data, key=lambda field: field == "accepted"):
        if data[field] and field not in hidden:
            details.append(_phrase(field, data[field]))
    sentence = template.format_map(data)
    return f"{sentence} ({', '.join(details)})" if details else sentence


def _action_of(name: str) -> Action | None:
    command = name.removesuffix(FAILED)
    if command == name:
        return ACTIONS.get(name)
    # As in glusterd, SNAPSHOT_CREATED fails as SNAPSHOT_CREATE_FAILED.
    return ACTIONS.get(command) or ACTIONS.get(f"{command}D")


def _phrase(field: str, value: str) -> str:
    if field in PHRASES:
        return PHRASES[field].format(value)
    words = field.replace("-", " ").replace("_", " ")
    return words if value == "yes" else f"{words} {value}"
