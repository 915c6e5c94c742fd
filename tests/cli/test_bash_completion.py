"""The completion script in a real bash, which also splits words at ":" and "="."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from kschedx.cli.arguments.completion import completion_script
from kschedx.input.files.sources import example_names

BASH = shutil.which("bash")
pytestmark = pytest.mark.skipif(BASH is None, reason="no bash here")

ASK = """
COMP_LINE=$1 COMP_POINT=${#1} COMP_WORDS=("${@:2}") COMP_CWORD=$(($# - 2))
_kschedx_completion kschedx
printf '%s\\n' "${COMPREPLY[@]}"
"""
SPLIT: dict[str, tuple[str, str, list[str]]] = {
    "an example": ("why -f example:pe", "why -f example : pe", ["pending"]),
    "the examples": ("why -f example:", "why -f example :", example_names()),
    "with an equals sign": (
        "why --filename=example:pe",
        "why --filename = example : pe",
        ["pending"],
    ),
    "a value after an equals sign": (
        "why -f example:pending --namespace=k",
        "why -f example : pending --namespace = k",
        ["kube-system"],
    ),
    "a word after an example": (
        "why -f example:pending  prod/a",
        "why -f example : pending prod/a",
        ["prod/api-7"],
    ),
    "a word not begun": (
        "why -f example:pending -n prod ",
        "why -f example : pending -n prod ",
        ["api-7"],
    ),
    "in quotes": ("why -f 'example:pe", "why -f 'example:pe", ["example:pending"]),
}


@pytest.fixture
def environment(tmp_path: Path) -> dict[str, str]:
    """Hides the user's cluster and puts `kschedx` on the path."""
    program = tmp_path / "bin" / "kschedx"
    program.parent.mkdir()
    program.write_text(f'#!/bin/sh\nexec "{sys.executable}" -m kschedx "$@"\n')
    program.chmod(0o755)
    root = Path(__file__).parents[2]
    return {
        "PATH": f"{program.parent}:{os.environ['PATH']}",
        "PYTHONPATH": str(root),
        "HOME": str(tmp_path),
    }


@pytest.mark.parametrize(("line", "words", "expected"), SPLIT.values(), ids=SPLIT)
def test_completion_rejoins_words_that_bash_splits(
    environment: dict[str, str], line: str, words: str, expected: list[str]
) -> None:
    assert BASH is not None
    arguments = [f"kschedx {line}", "kschedx", *words.split(" ")]
    ended = subprocess.run(
        [BASH, "--norc", "-c", completion_script("bash") + ASK, "bash", *arguments],
        env=environment,
        capture_output=True,
        text=True,
        check=True,
    )

    assert ended.stdout.split() == expected
