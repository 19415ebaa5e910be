"""Replaces names inside gsyncd, after checking that this version of gsyncd has all of them."""

from __future__ import annotations

import configparser
import functools
import sys
import threading
import time
import types
import uuid
from collections.abc import Callable
from importlib import import_module
from typing import Any

from . import session_files

POLL_S = 0.05
UNSUPPORTED = "this version of GlusterFS's gsyncd is not supported"
NAMES = {
    "py2py3": "entry_pack_reg entry_pack_reg_stat entry_pack_mkdir entry_pack_symlink gr_lsetxattr",
    "argsupgrade": "init_gsyncd_template_conf",
    "gsyncd": "main setup_logging",
    "monitor": "startup",
    "repce": "pickle send",
    "subcmds": "subcmd_worker",
    "syncdutils": "ChangelogHistoryNotAvailable Popen.__init__ matching_disk_gfid",
    "resource": "libgfchangelog time entry_pack_reg Mounter.__init__ Mounter.inhibit GLUSTER.connect "
    "get_slv_dir_path SSH.rsync SSH.connect_remote Server.pid Server.entry_ops Server.meta_ops Server.purge",
    "primary": "libgfchangelog time CHANGELOG_ROLLOVER_TIME GPrimaryCommon.should_crawl "
    "GPrimaryCommon.__init__ GPrimaryChangelogMixin.process GPrimaryChangelogMixin.crawl "
    "GPrimaryCommon.crawlwrap GPrimaryChangelogMixin.process_change "
    "GPrimaryChangelogMixin.log_failures GPrimaryXsyncMixin.is_sticky "
    "GPrimaryXsyncMixin.write_entry_change RsyncEngine.syncdata_wait matching_disk_gfid gconf.get "
    "TarSSHEngine.syncdata_wait",
}
"""The names that these programs replace or call, by gsyncd's module."""
_replaced: set[str] = set()


def find(name: str) -> Any:
    module, *path = name.split(".")
    return functools.reduce(getattr, path, import_module(module))


def missing(modules: list[str]) -> list[str]:
    absent = []
    for name in (f"{module}.{each}" for module in modules for each in NAMES[module].split()):
        try:
            find(name)
        except (ImportError, AttributeError):
            absent.append(name)
    return absent


def replace(name: str, value: object) -> None:
    module, _, rest = name.partition(".")
    assert rest in NAMES[module].split(), f"{name} is not listed in NAMES"
    assert name not in _replaced, f"{name} is replaced twice, which hides the order of the two"
    _replaced.add(name)
    owner, _, leaf = name.rpartition(".")
    setattr(find(owner), leaf, value)


def wrap(name: str, wrapper: Callable[..., Any]) -> None:
    """Replace a function or method with `wrapper`, which receives the original as first argument."""
    original = find(name)
    replace(name, lambda *given, **named: wrapper(original, *given, **named))


def _require(*modules: str) -> None:
    absent = missing(list(modules))
    text = f"{UNSUPPORTED}, because it lacks {', '.join(absent[:5])}" if absent else ""
    if sys.argv[1] == "monitor":
        session_files.note_unsupported(text)
    if text:
        sys.exit(f"gd2raft: {text}")


def adjust_everywhere() -> None:
    # Python 3.12 removed readfp.
    setattr(configparser.RawConfigParser, "readfp", configparser.RawConfigParser.read_file)  # noqa: B010
    sys.modules["libgfchangelog"] = types.ModuleType("libgfchangelog")  # See changelog_reader.py.
    _require("py2py3")
    _pass_any_name_to_system_calls()  # The other modules copy these functions when they are imported.
    _require(*NAMES)
    vars(import_module("syncdutils"))["uuid"] = uuid  # gsyncd uses it without importing it.
    _send_one_message_at_a_time()


def _send_one_message_at_a_time() -> None:
    """Keep the large messages of two threads from being interleaved in the pipe."""
    lock = threading.Lock()

    def send(original: Callable[..., None], *message: object) -> None:
        with lock:
            original(*message)

    wrap("repce.send", send)


def poll_quickly(module: str, *functions: str) -> None:
    """Shorten the pauses with which these functions of gsyncd wait for one of their own threads."""

    def sleep(seconds: float) -> None:
        hurried = seconds == 1 and sys._getframe(1).f_code.co_name in functions
        time.sleep(POLL_S if hurried else seconds)

    replace(f"{module}.time", types.SimpleNamespace(**vars(time) | {"sleep": sleep}))


class FileName(str):
    """Encodes to its original bytes, even if they are not valid UTF-8."""

    def encode(self, encoding: str = "utf-8", errors: str = "surrogateescape") -> bytes:
        return super().encode(encoding, errors)


def _pass_any_name_to_system_calls() -> None:
    """Keep gsyncd from failing forever on a file name or link target that is not valid UTF-8."""

    def with_file_names(function: Callable[..., object]) -> Callable[..., object]:
        return lambda *given: function(*(FileName(a) if isinstance(a, str) else a for a in given))

    functions = vars(import_module("py2py3"))
    for name, function in list(functions.items()):
        if name.startswith("entry_pack_") or name.endswith("xattr"):
            functions[name] = with_file_names(function)
