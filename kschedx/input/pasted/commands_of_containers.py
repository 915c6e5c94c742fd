"""Finds what `kubectl describe` shows of the commands, arguments and variables of containers.

kschedx reads none of these as a field. It only hides them in the events of the same text.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.lazy_regex import lazy_compile

_SECTION: Final = lazy_compile(r"(?m)^( +)(Command|Args|Environment): *\n((?:\1 +\S.*\n)+)")
"""Matches a section with the lines that are indented below it."""


def given_to_containers(text: str) -> Iterator[str]:
    """Yield each line of a command or of its arguments, and the value of each variable."""
    for _, label, block in _SECTION.findall(text):
        for line in block.splitlines():
            yield (line.partition(":  ")[2] if label == "Environment" else line).strip()
