"""The `sitecustomize` of the test machines, which compiles each source once for all of them.

Every Ansible task compiles the same files again in the system's Python, which would be most of
the cost of these tests. The byte code is the same as without this cache.
"""

import _imp
import marshal
import os
import sys
import zipimport
from _frozen_importlib_external import SourceLoader

KEPT = "/var/cache/compiled"


def compiled(source, path, optimize=-1):
    source = source.encode() if isinstance(source, str) else source
    file = f"{KEPT}/{sys.hexversion:x}{optimize}-{_imp.source_hash(0, source).hex()}"
    try:
        with open(file, "rb") as kept:
            code = marshal.loads(kept.read())
    except FileNotFoundError:
        code = compile(source, path, "exec", dont_inherit=True, optimize=optimize)
        with open(draft := f"{file}.{os.urandom(8).hex()}", "wb") as new:
            new.write(marshal.dumps(code))
        os.replace(draft, file)
    _imp._fix_co_filename(code, os.fsdecode(path))
    return code


if os.access(KEPT, os.W_OK):
    SourceLoader.source_to_code = lambda _, data, path, _optimize=-1: compiled(
        data, path, _optimize
    )
    zipimport._compile_source = lambda path, source: compiled(source, path)
