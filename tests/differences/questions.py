"""All recorded questions, as command lines that write JSON, and those that write their screens."""

import hashlib
import json
from collections.abc import Iterable, Iterator
from functools import cache
from pathlib import Path
from typing import NamedTuple

from tests.case_files import FIXTURES, UPGRADE_CASES
from tests.cases import expected_volcano
from tests.changes.detection import recordings
from tests.changes.detection.changes import CHANGES
from tests.differences.examples import example_questions
from tests.judges.helm import record, verdicts
from tests.questions import QUESTIONS
from tests.work.large_clusters import LARGE_QUESTIONS, arguments_of

SCREENS = "screens/"
"""The beginning of the name of a question that writes text for people."""
_AS_JSON = "-o", "json"


class Question(NamedTuple):
    arguments: tuple[str, ...]
    input: str = ""
    folder: str = "."
    """The working directory. If that is a checkout, the arguments name its commit."""

    @classmethod
    def of(cls, command: str, *arguments: str, text: str = "") -> Question:
        return cls((command, *_AS_JSON, *arguments, *(["-"] if text else [])), text)

    def as_screen(self, *options: str) -> Question:
        """Return the same question, with these options in place of `-o json`."""
        command, *others = self.arguments
        return self._replace(arguments=(command, *options, *others[len(_AS_JSON) :]))

    @property
    def digest(self) -> str:
        """A name that changes with the question, and with any file that it reads."""
        words = [_digest_of_path(word) or word for word in self.arguments]
        if self.arguments[1:3] != _AS_JSON:
            words += self.arguments  # a screen names the files that were read
        # Relative paths, such as the chart "new", mean other files in each working directory.
        is_checkout = Path(self.folder, ".git").exists()
        if self.folder != "." and not is_checkout:
            words.append(_digest_of_path(self.folder))
        return hashlib.sha256(json.dumps([words, self.input]).encode()).hexdigest()


@cache
def _digest_of_path(word: str) -> str:
    if not word.startswith("/") or not (path := Path(word)).exists():
        return ""
    digest = hashlib.sha256()
    for file in filter(Path.is_file, [path, *sorted(path.rglob("*"))]):
        digest.update(bytes(file.relative_to(path)) + file.read_bytes())
    return digest.hexdigest()


def recorded_questions(folder: Path) -> Iterator[tuple[str, Question]]:
    """Yield each question with its name. Files that are not fixtures are written to `folder`."""
    for name, arguments in QUESTIONS.items():
        yield name, Question.of(*arguments)
    for name, case in UPGRADE_CASES.items():
        cluster = "-f", str(FIXTURES / "cases" / name / "cluster.yaml"), "--complete"
        yield f"rollouts/{name}", Question.of("simulate-upgrade", *case.arguments, *cluster)
    for name, expected in expected_volcano.EXPECTED.items():
        cluster = "-f", str(expected_volcano.CASES / name / "cluster.yaml"), "--complete"
        yield f"volcano/{name}", Question.of("why", expected.target, *cluster)
    for name, change in CHANGES.items():
        command, *words = change.command.split()
        cluster = "-f", change.file, "--complete"
        yield f"verdicts/{name}", Question.of(command, *cluster, *words, text=change.input)
    for name, script in recordings.RECORDED.items():
        options = *recordings.cluster_of(name), *recordings.TIMING
        yield f"scripts/{name}", Question.of("try", *options, text=script["script"])
    for name, arguments in example_questions(folder):
        yield name, Question.of(*arguments)
    yield from _helm_upgrades(folder)
    for name in LARGE_QUESTIONS:
        yield f"large/{name}", Question.of(*arguments_of(name, folder))


def with_screens(questions: Iterable[tuple[str, Question]]) -> Iterator[tuple[str, Question]]:
    """Yield each question, and then the questions for its screens."""
    for name, question in questions:
        yield name, question
        if name.startswith("large/"):
            continue  # these are slow, and their screens have no other words
        yield f"{SCREENS}{name}", question.as_screen()
        if name.startswith(("preempt/", "variants/")):
            yield f"{SCREENS}{name} --details", question.as_screen("--details")


def _helm_upgrades(folder: Path) -> Iterator[tuple[str, Question]]:
    for path in sorted(FIXTURES.glob("upgrades/helm-*.jsonl.gz")):
        for upgrade in record.read(path):
            name = f"upgrades/{path.name.removesuffix('.jsonl.gz')}/{upgrade['seed']}"
            (folder / name).mkdir(parents=True, exist_ok=True)
            cluster, base, new = verdicts.write_files(upgrade, folder / name)
            yield name, Question.of(*verdicts.check_of(new), "--base", base, *cluster)
