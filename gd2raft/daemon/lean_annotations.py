"""Frees the annotations of our functions as their modules are imported.

Python keeps a second function for each annotated one, to evaluate the annotations on demand. The
daemon has over ten thousand of them, which cost a tenth of its memory. They are freed after each
module, so that the next module can use the space.

The annotations of classes stay, because msgspec reads them. So do those of coroutines, because a
query's reply has the type that its coroutine returns.
"""

import inspect
import sys
from collections.abc import Iterable, Sequence
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import FunctionType, ModuleType
from typing import Any, NoReturn

PACKAGES = ("gd2raft.", "gd2volgen.", "aiohttp.", "jinja2.", "jwt.", "structlog.", "yarl.")
"""These libraries never read the annotations of their own functions."""
_METHODS = (FunctionType, property)


class _Loader(SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        _free(vars(module).values(), module.__name__)


def _free(values: Iterable[Any], module: str) -> None:
    """Free the functions among `values` that the module defines, and the methods of its classes."""
    for value in values:
        kind = type(value)
        if kind is FunctionType:
            if value.__module__ == module and not value.__code__.co_flags & inspect.CO_COROUTINE:
                value.__annotate__ = _freed
        elif kind is property:
            _free([value.fget], module)
        elif issubclass(kind, type) and value.__module__ == module:
            _free([each for each in vars(value).values() if type(each) in _METHODS], module)


def _freed(format: int) -> NoReturn:
    """Fail, because an empty answer would look like a function without annotations."""
    raise RuntimeError(f"the daemon has freed this function's annotations (see {__name__})")


class _Finder:
    @staticmethod
    def find_spec(
        name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        if not name.startswith(PACKAGES):
            return None
        spec = PathFinder.find_spec(name, path, target)
        if spec is not None and isinstance(spec.loader, SourceFileLoader):
            spec.loader = _Loader(name, spec.loader.path)
        return spec


def install() -> None:
    """Apply this to all modules of PACKAGES that are imported from now on."""
    sys.meta_path.insert(0, _Finder)
