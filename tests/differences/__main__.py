"""Ask the same questions of a commit and of the work tree, and list what differs.

The exit code is 1 if anything does. The commit's answers are cached in build/differences.
"""

import argparse
import gzip
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from kschedx.base.errors import KschedxError
from tests.differences.comparison import differences
from tests.differences.inputs import git, questions_about
from tests.differences.questions import Question, recorded_questions, with_screens
from tests.questions import Answer

ROOT = Path(__file__).parents[2]
CACHE = ROOT / "build" / "differences"
QUESTIONS_PER_PROCESS = 50
"""A command keeps its snapshot until its process ends."""


def answers_of(source: Path, questions: Mapping[str, Question]) -> dict[str, Answer]:
    """Return the answers of the kschedx in a folder."""
    names = list(questions)
    count = -(-len(names) // QUESTIONS_PER_PROCESS)

    def ask(part: list[str]) -> dict[str, Answer]:
        done = subprocess.run(
            [sys.executable, "-P", str(Path(__file__).with_name("answering.py"))],
            input=json.dumps([questions[name] for name in part]),
            env=os.environ | {"PYTHONPATH": str(source)},
            stdout=subprocess.PIPE,
            text=True,
            check=True,
        )
        return dict(zip(part, map(Answer._make, json.loads(done.stdout)), strict=True))

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        parts = pool.map(ask, (names[first::count] for first in range(count)))
        return {name: answer for part in parts for name, answer in part.items()}


def answers_at(commit: str, questions: Mapping[str, Question]) -> dict[str, Answer]:
    """Return the answers of a commit, and ask it only what it was not asked before."""
    file = CACHE / f"{commit}.json.gz"
    known = json.loads(gzip.decompress(file.read_bytes())) if file.exists() else {}
    if unknown := {each.digest: each for each in questions.values() if each.digest not in known}:
        with tempfile.TemporaryDirectory() as source:
            archive = git(ROOT, "archive", commit, "kschedx")
            subprocess.run(["tar", "-x", "-C", source], input=archive, check=True)
            known |= answers_of(Path(source), unknown)
        file.write_bytes(gzip.compress(json.dumps(known).encode(), compresslevel=3))
    return {name: Answer(*known[each.digest]) for name, each in questions.items()}


def _outside_questions(folder: str, scratch: Path) -> list[tuple[str, Question]]:
    try:
        questions = list(questions_about(Path(folder).expanduser(), scratch))
    except subprocess.CalledProcessError as error:
        reason = error.stderr.decode().partition("\n")[0]
        raise KschedxError("bad-input", f"git failed in {folder}: {reason}") from error
    if not questions:
        raise KschedxError("bad-input", f"{folder} is not a folder with dumps or repositories")
    return questions


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.differences", description=__doc__)
    parser.add_argument("base", help="the commit to compare with")
    parser.add_argument("only", nargs="*", help="parts of the names of the questions to ask")
    parser.add_argument("--inputs", help="a folder of dumps and git repositories to ask about too")
    options = parser.parse_args()
    try:
        commit = git(ROOT, "rev-parse", "--verify", f"{options.base}^{{commit}}").decode().strip()
    except subprocess.CalledProcessError:
        parser.error(f"{options.base} is not a commit of this repository")
    (CACHE / "files").mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory() as scratch:
        try:
            outside = _outside_questions(options.inputs, Path(scratch)) if options.inputs else []
        except KschedxError as error:
            parser.error(str(error))
        questions = {
            name: question
            for name, question in with_screens((*recorded_questions(CACHE / "files"), *outside))
            if not options.only or any(word in name for word in options.only)
        }
        if not questions:
            parser.error("no question has such a name")
        old, new = answers_at(commit, questions), answers_of(ROOT, questions)
    lines = list(differences(old, {name: new[name] for name in questions}))
    print("\n".join(lines))
    return 1 if lines[1:] else 0


if __name__ == "__main__":
    raise SystemExit(main())
