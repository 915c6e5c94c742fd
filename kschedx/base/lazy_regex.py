"""Regular expressions that are compiled when they are first used."""

import re
from typing import Any, AnyStr, Generic, cast


class _LazyPattern(Generic[AnyStr]):
    def __init__(self, pattern: AnyStr, flags: int) -> None:
        self._source: tuple[AnyStr, int] = pattern, flags

    def __getattr__(self, name: str) -> Any:
        value = getattr(re.compile(*self._source), name)
        setattr(self, name, value)  # later calls go straight to the compiled pattern
        return value


def lazy_compile(pattern: AnyStr, flags: int = 0) -> re.Pattern[AnyStr]:
    """Return a pattern for a constant of a module. Use its methods, not the functions of `re`.

    A command uses few of the patterns that it imports, and compiling all would delay its start.
    """
    return cast("re.Pattern[AnyStr]", _LazyPattern(pattern, flags))
