"""Imports modules that few daemons need, without letting a slow system disk stall the event loop.

A `lazy import` reads its module from the disk when the name is first used. Code on the event loop
therefore awaits `load` before it uses such a name. Code in a thread needs nothing.
"""

import asyncio
from importlib import import_module

# sys.modules does not serve, because it lists a module while another thread still imports it.
_loaded: set[str] = set()


async def load(*modules: str) -> None:
    """Import these modules in a thread, unless that has already been done."""
    for module in modules:
        if module not in _loaded:
            await asyncio.to_thread(import_module, module)
            _loaded.add(module)
