"""Each job on paths and patches has one definition. A copy soon differs in its edge cases.

Copies are found by the names that they would have, and by the code that they cannot do without.
"""

import re
from functools import cache
from pathlib import Path

import pytest

PACKAGE = Path(__file__).parents[2] / "kschedx"
VALUES = "base/nested_values.py"
PATCHES = "model/api/json_patch.py"
JOBS = {
    "make a merge patch": (r"^def _?(make_)?merge_patch(_between)?\(", PATCHES),
    "apply a merge patch": (
        r"^def _?(apply_merge_patch|with_merge_patch|merge_patched)\(",
        PATCHES,
    ),
    "follow a JSON pointer": (r"^def \w+\([^)]*\bpointer: str[^)]*\) -> (Address:|tuple)", VALUES),
    "unescape a JSON pointer": (r'replace\("~1"', VALUES),
    "escape a JSON pointer": (r', "~1"\)', VALUES),
    "read at a path": (r"^def _?(field|value)_(at|in)\(\w+: Any\b", VALUES),
    "read text at a path": (r"^def _?text_at\(", VALUES),
    "read items at a path": (r"^def _?items_at\(", VALUES),
    "write at a path": (r"^def _?with_value(_at)?\(\w+: (Any|dict)\b", VALUES),
    "write a field of a manifest": (r"^def _?with_field\(\w+: (Any|dict)\b", VALUES),
    "type of a path": (r"^(type )?\w*(Address|Path|Segments)(\[.*\])? = tuple\[", VALUES),
}
"""For each job, a pattern that finds its definitions, and the module that has the only one."""


@cache
def sources():
    paths = sorted(PACKAGE.rglob("*.py"))
    return {path.relative_to(PACKAGE).as_posix(): path.read_text() for path in paths}


def places_of(pattern):
    """Return the module of each match."""
    regex = re.compile(pattern, re.MULTILINE)
    return [module for module, text in sources().items() for _ in regex.finditer(text)]


@pytest.mark.parametrize("job", JOBS)
def test_a_job_on_paths_or_patches_has_one_definition(job):
    pattern, module = JOBS[job]

    assert places_of(pattern) == [module]


def test_pointers_are_split_in_one_place():
    assert places_of(r'(pointer\}?"?|\["path"\])\.split\("/"\)\[1:\]') == [VALUES]
