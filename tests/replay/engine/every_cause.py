"""Every type of cause that kschedx knows."""

import pkgutil
from importlib import import_module
from typing import Final

from kschedx.replay.engine import causes
from kschedx.replay.engine.causes.cause import Cause

EVERY_CAUSE: Final[frozenset[type[Cause]]] = frozenset(
    member
    for module in pkgutil.iter_modules(causes.__path__, f"{causes.__name__}.")
    for member in vars(import_module(module.name)).values()
    if isinstance(member, type) and issubclass(member, Cause) and hasattr(member, "code")
)


def says(
    cause: Cause, sentence: str, subject: str, detail: str | None = None
) -> tuple[Cause, str, str, str]:
    """Without a detail of its own, a cause repeats its sentence there."""
    return cause, sentence, subject, sentence if detail is None else detail
