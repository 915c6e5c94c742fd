"""Regular expressions that are compiled when they are first used.

A command uses few of the patterns that it imports, and compiling all would delay its start.
"""

import re
from typing import Any, AnyStr, cast


class _LazyPattern[AnyStr: (bytes, str)]:
    """A stand-in for `re.Pattern` that compiles the pattern when an attribute is first read."""

    def __init__(self, pattern: AnyStr, flags: int) -> None:
        self._source: tuple[AnyStr, int] = pattern, flags

    def __getattr__(self, name: str) -> Any:
        value = getattr(re.compile(*self._source), name)
        setattr(self, name, value)  # Later reads find the attribute, and skip `__getattr__`.
        return value


def lazy_compile[AnyStr: (bytes, str)](pattern: AnyStr, flags: int = 0) -> re.Pattern[AnyStr]:
    """Work like `re.compile`, but put off compiling until the pattern is used.

    The result is not a real `re.Pattern`. Call its methods, as in `PATTERN.match(text)`, and do not
    pass it to functions such as `re.match`.
    """
    return cast("re.Pattern[AnyStr]", _LazyPattern(pattern, flags))
