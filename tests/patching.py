"""Replaces a function or a table of kschedx for a while, in all modules that have imported it."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
from types import ModuleType


@contextmanager
def replaced(module: ModuleType, name: str, new: object) -> Iterator[None]:
    """Work like `mock.patch.object`, which a lazy import would miss, or keep for good."""
    old = getattr(module, name)
    _rebind(name, old, new)
    try:
        yield
    finally:
        _rebind(name, new, old)


def _rebind(name: str, old: object, new: object) -> None:
    for module_name, module in list(sys.modules.items()):
        if module_name.startswith("kschedx.") and vars(module).get(name, _rebind) is old:
            setattr(module, name, new)
