"""The settings of a session: gsyncd's own, and those that the daemon adds."""

from collections.abc import Mapping
from typing import Annotated, NamedTuple

from gd2raft.core.plan import Refused
from gd2raft.core.security.inputs import Reach, reaches
from gd2raft.core.wording import closest
from gd2raft.features.georep.records import Session

LAG_LIMIT, KEEP_DAYS, CHECKPOINT = "lag-limit", "keep-changelogs-days", "checkpoint"
VALUE_CHARS_MAX = 1000


class Setting(NamedTuple):
    """A setting that takes one of `choices`, a number within `bounds`, or else any text.

    A setting that takes any text must declare its `reach` (core/security/inputs.py).
    """

    default: str
    choices: tuple[str, ...] = ()
    bounds: tuple[int, int] | None = None
    reach: Reach | None = None


def _flag(default: bool) -> Setting:
    return Setting(str(default).lower(), ("true", "false"), reach="volume")


def _number(default: int, least: int = 0, most: int = 2**31 - 1) -> Setting:
    return Setting(str(default), bounds=(least, most), reach="volume")


_LOG_LEVEL = Setting("INFO", ("ERROR", "WARNING", "INFO", "DEBUG"), reach="volume")
_STOCK_SSH = (
    "-oPasswordAuthentication=no -oStrictHostKeyChecking=no -i /var/lib/glusterd/geo-replication"
)
_LOGS = ("", "gluster-", "changelog-", "cli-", "secondary-", "secondary-gluster-")

SETTINGS: Mapping[str, Setting] = {
    LAG_LIMIT: _number(300, 1),
    KEEP_DAYS: _number(30, 0, 36500),
    CHECKPOINT: _number(0, 0, 2**32 - 1),
    "access-mount": _flag(True),
    "allow-network": Setting("", reach="host"),
    "change-detector": Setting("changelog", ("changelog", "xsync"), reach="volume"),
    "change-interval": _number(1, 1),
    "changelog-archive-format": Setting("%Y%m", reach="path"),
    "changelog-batch-size": _number(727040, 1),
    "connection-timeout": _number(60, 1),
    "gfid-conflict-resolution": _flag(True),
    "gluster-cli-options": Setting("", reach="program"),
    "gluster-command": Setting("gluster", reach="program"),
    "gluster-command-dir": Setting("/usr/sbin", reach="program"),
    "gluster-params": Setting("aux-gfid-mount acl", reach="program"),
    "ignore-deletes": _flag(False),
    "isolated-secondarys": Setting("", reach="host"),
    "log-rsync-performance": _flag(False),
    "max-rsync-retries": _number(10, 1),
    "meta-volume-mnt": Setting("/run/gluster/shared_storage", reach="path"),
    "remote-gsyncd": Setting("", reach="program"),
    "replica-failover-interval": _number(1),
    "rsync-command": Setting("rsync", reach="program"),
    "rsync-opt-existing": _flag(True),
    "rsync-opt-ignore-missing-args": _flag(True),
    "rsync-options": Setting("", reach="program"),
    "rsync-ssh-options": Setting("", reach="program"),
    "secondary-access-mount": _flag(True),
    "secondary-gluster-command-dir": Setting("/usr/sbin", reach="program"),
    "secondary-gluster-params": Setting("aux-gfid-mount acl", reach="program"),
    "secondary-timeout": _number(120),
    "special-sync-mode": Setting("", ("", "partial", "recover"), reach="volume"),
    "ssh-command": Setting("ssh", reach="program"),
    "ssh-options": Setting(f"{_STOCK_SSH}/secret.pem", reach="program"),
    "ssh-options-tar": Setting(f"{_STOCK_SSH}/tar_ssh.pem", reach="program"),
    "ssh-port": Setting("22", bounds=(1, 65535), reach="host"),
    "sync-acls": _flag(True),
    "sync-jobs": _number(3, 1, 100),
    "sync-method": Setting("rsync", ("rsync", "tarssh"), reach="volume"),
    "sync-xattrs": _flag(True),
    "tar-command": Setting("tar", reach="program"),
    "use-meta-volume": _flag(False)._replace(reach="path"),
    "use-rsync-xattrs": _flag(False),
    **{f"{prefix}log-level": _LOG_LEVEL for prefix in _LOGS},
}
OF_DAEMON = (LAG_LIMIT, KEEP_DAYS)
"""The settings that gsyncd does not know."""
LIVE = (*OF_DAEMON, CHECKPOINT, "log-rsync-performance")
"""The settings that take effect without a restart of the workers."""
ALWAYS_ON = ("access-mount", "secondary-access-mount")
"""Current versions of rsync cannot work in a mount that these settings would detach."""
FIXED_IF_INVITED = (
    "ssh-options",
    "ssh-options-tar",
    "sync-method",
    "remote-gsyncd",
    "use-rsync-xattrs",
)
_SPELLINGS = {
    **dict.fromkeys(("on", "yes", "true", "enable", "1"), "true"),
    **dict.fromkeys(("off", "no", "false", "disable", "0"), "false"),
}


def value(session: Session, name: str) -> str:
    return session.config.get(name, SETTINGS[name].default)


def number(session: Session, name: str) -> int:
    return int(value(session, name))


def is_fixed(session: Session, name: str) -> bool:
    return name in ALWAYS_ON or (session.invited and name in FIXED_IF_INVITED)


def _usual_spelling(text: str) -> str:
    return text.replace("_", "-").replace("slave", "secondary")


def reach_of(text: str) -> Reach | None:
    """Return the reach of a setting. An unknown name reaches nothing, because it is refused."""
    setting = SETTINGS.get(_usual_spelling(text))
    return setting.reach if setting else "volume"


Settings = Annotated[dict[str, str], reaches(reach_of)]
"""The type of a request field that maps the names of settings to their values."""


def known_name(text: str) -> str:
    """Return the name of a setting, which may be written with underscores. Raises Refused."""
    name = _usual_spelling(text)
    if name not in SETTINGS:
        close = closest(name[:100], SETTINGS)
        raise Refused(
            f"geo-replication has no setting {text[:100]!r}",
            hint=f"did you mean {close[0]}?" if close else "`gd2 georep config VOLUME` lists them",
            code="bad-option",
        )
    return name


def checked(session: Session, name: str, text: str, now: float) -> str:
    """Return the value to store for a setting. Raises Refused."""
    setting = SETTINGS[name]
    if name == CHECKPOINT and text == "now":
        return str(int(now))
    if setting.choices == ("true", "false"):
        text = _SPELLINGS.get(text.lower(), text)
    if expected := _expected(setting, text):
        raise Refused(
            f"{text[:100]!r} is not a valid value for {name}",
            hint=f"give {expected}",
            code="bad-option",
        )
    if is_fixed(session, name) and text != setting.default:
        reason = (
            "otherwise current versions of rsync deliver empty files"
            if name in ALWAYS_ON
            else "a session that was created from a token uses rsync and its own pinned keys"
        )
        raise Refused(f"{name} cannot be changed, because {reason}", code="bad-option")
    return text


def _expected(setting: Setting, text: str) -> str:
    """Describe the valid values if `text` is not one of them."""
    if setting.choices:
        return "" if text in setting.choices else " or ".join(filter(None, setting.choices))
    if setting.bounds:
        least, most = setting.bounds
        valid = text.isascii() and text.isdigit() and len(text) < 12 and least <= int(text) <= most
        return "" if valid else f"a whole number from {least} to {most}"
    valid = text.isprintable() and len(text) <= VALUE_CHARS_MAX
    return "" if valid else f"one line of at most {VALUE_CHARS_MAX} characters"
