"""Makes all objects immortal (PEP 683) in a process that will fork many children.

Python does not count references to an immortal object, so its page stays shared. CPython has no API
for this, so the mark is written into the lower half of the reference count, which is each object's
first field on the 64-bit, little-endian systems that we support.

This file must not know what the process is.
"""

import ctypes
import gc
import types
from typing import Any

ANY_MORE = 1 << 31
"""A reference count from this value on marks an immortal object."""
MARK = 3 << 30
"""The initial count of an immortal object, from Include/refcount.h."""


def make_all_immortal() -> int:
    """Make every object immortal that is reachable from the garbage collector.

    Return their number. They are never freed.
    """
    count = 0
    for place in _everything():
        references = ctypes.c_uint32.from_address(place)
        if references.value < ANY_MORE:
            references.value = MARK
            count += 1
    return count


def _everything() -> dict[int, Any]:
    """Return all objects by address. The mapping keeps them alive."""
    found: dict[int, Any] = {}
    new = {id(one): one for one in gc.get_objects()}
    while new:
        found |= new
        ones = list(new.values())
        referents = [
            part
            for first in range(0, len(ones), 1000)
            for part in gc.get_referents(*ones[first : first + 1000])
        ]
        referents += [
            part for one in ones if isinstance(one, types.CodeType) for part in _parts(one)
        ]
        new = {id(one): one for one in referents if id(one) not in found}
    return found


def _parts(code: types.CodeType) -> list[Any]:
    """List the objects that code refers to, which the garbage collector does not track."""
    tables = (
        code.co_consts,
        code.co_names,
        code.co_linetable,
        code.co_exceptiontable,
        code.co_filename,
        code.co_name,
        code.co_qualname,
    )
    return [*tables, *code.co_varnames, *code.co_freevars, *code.co_cellvars]
