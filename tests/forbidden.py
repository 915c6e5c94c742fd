"""Phrases that an answer must not have. A test of one fades when the wording changes."""

import ast
import re
from collections.abc import Iterator
from functools import cache
from itertools import pairwise
from pathlib import Path

from tests.case_files import GOLDENS

ROOT = Path(__file__).parents[1]
_WORDS = re.compile(r"(?<![\w\\/=:.-])[a-z]+(?: [a-z]+)+(?![\w/=?*-])", re.IGNORECASE)
_COMPOSED = ("kubectl delete pvc", "kubectl patch pvc", "kubectl label node")
"""What kschedx puts together from parts, and no golden screen has."""


def faded(pattern: str, given: str = "") -> list[str]:
    """Return the pairs of words in a pattern that kschedx cannot write.

    It can write what its source or a golden screen has, and the names and quotes in `given`.
    """
    given = given.lower()
    names = set(re.findall(r"""name"?'?: ['"]?([\w-]+)""", given))
    return [
        " ".join(pair)
        for pair in _pairs(pattern)
        if pair not in _known_pairs() and names.isdisjoint(pair) and " ".join(pair) not in given
    ]


def is_unsaid(pattern: str, text: str, given: object = "") -> bool:
    """Return whether the text lacks a pattern. Fail if no answer about `given` could have it."""
    assert faded(pattern, str(given)) == [], f"kschedx no longer writes {pattern!r}"
    return not re.search(pattern, text)


def _pairs(pattern: str) -> Iterator[tuple[str, str]]:
    for words in _WORDS.findall(pattern):
        yield from pairwise(words.lower().split())


@cache
def _known_pairs() -> frozenset[tuple[str, str]]:
    texts = [path.read_text() for path in GOLDENS.rglob("*.txt")]
    texts += [(ROOT / "docs" / "reference" / "causes.md").read_text(), *_COMPOSED]
    for path in (ROOT / "kschedx").rglob("*.py"):
        nodes = list(ast.walk(ast.parse(path.read_text())))
        docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
        constants = (n.value for n in nodes if isinstance(n, ast.Constant) and n not in docstrings)
        texts += [value for value in constants if isinstance(value, str)]
    return frozenset(
        pair for text in texts for pair in pairwise(re.findall(r"[a-z]+", text.lower()))
    )
