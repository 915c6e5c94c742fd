"""Which tests `make test` runs: none that is `slow`, and a fixed tenth of `sampled` inputs."""

from typing import Final
from zlib import crc32

import pytest

from tests.questions import QUESTIONS

PARTS: Final = range(10)
"""The values of the parameter `part`, for a law that loops over many inputs. 0 is the sample."""
ALWAYS: Final = "found"
"""The family of the recordings that once showed a fault."""


def part_of(name: str) -> int:
    """Return the tenth that an input belongs to. It does not depend on the other inputs."""
    return crc32(name.encode()) % len(PARTS)


def question_of(item: pytest.Item) -> str:
    """Return the name of the case that a test asks about; empty if it has none."""
    name = _parameters(item).get("name")
    return next((each for each in (name, f"reports/{name}") if each in QUESTIONS), "")


def is_in_sample(item: pytest.Item) -> bool:
    """All laws take the same cases, and so share their answers."""
    parameters = _parameters(item)
    if item.get_closest_marker("slow"):
        return False
    if not item.get_closest_marker("sampled") or parameters.get("family") == ALWAYS:
        return True
    if not parameters:
        raise pytest.UsageError(f"{item.nodeid} has no inputs to sample. Mark it slow, if it is.")
    if "part" in parameters:
        return parameters["part"] == 0
    return part_of(question_of(item) or item.name) == 0


def _parameters(item: pytest.Item) -> dict[str, object]:
    return item.callspec.params if hasattr(item, "callspec") else {}
