"""What kschedx knows about an object is in `metadata.facts`, and not in annotations of its own.

An annotation can be forged by a manifest, and must be stripped from all that is compared, sent or
printed. Only `input/` knows the annotations in which a snapshot file stores facts.
"""

import ast
from pathlib import Path

PACKAGE = Path(__file__).parents[2] / "kschedx"
PREFIX = "kschedx.io"
NO_ANNOTATIONS = {
    "kschedx.io": "the API group of OtherObject",
    "kschedx.io/v1": "the API version of reports and baselines",
    "kschedx.io/autopilot": "a label of nodes",
    "kschedx.io/creates-node-groups": "a label of nodes",
    "kschedx.io/local-cluster": "a label of nodes",
    "kschedx.io/node-group": "a label of nodes",
    "kschedx.io/self-contained": "a label of nodes",
    "kschedx.io/move": "a label that a fix puts on a pod",
    "kschedx.io/expendable": "a setting that users write, and no fact that kschedx has found",
    "kschedx.io/what-if": "a scheduling gate",
    "kschedx.io/for-leader": "a field of LeaderWorkerSet",
}


def keys_outside_input():
    """Yield each string that begins with the prefix, with its file."""
    for path in PACKAGE.rglob("*.py"):
        text = path.read_text()
        if PREFIX not in text or path.is_relative_to(PACKAGE / "input"):
            continue
        for node in ast.walk(ast.parse(text)):
            if isinstance(node, ast.Constant) and str(node.value).startswith(PREFIX):
                yield node.value, path.relative_to(PACKAGE).as_posix()


def test_only_input_knows_annotations_of_kschedx():
    found = dict(keys_outside_input())
    assert {key: file for key, file in found.items() if key not in NO_ANNOTATIONS} == {}
    assert NO_ANNOTATIONS.keys() - found.keys() == set()
