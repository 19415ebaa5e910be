"""Lets the plays of a test share the modules that Ansible has packed.

Ansible parses all imports of a module to pack it, and keeps the result for only one play.
"""

from pathlib import Path

from ansible import constants
from ansible.plugins.callback import CallbackBase


class CallbackModule(CallbackBase):
    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "pack_once"

    def v2_playbook_on_start(self, playbook):
        own = Path(constants.DEFAULT_LOCAL_TMP)
        (own.parent / "packed").mkdir(exist_ok=True)
        (own / "ansiballz_cache").symlink_to(own.parent / "packed")
