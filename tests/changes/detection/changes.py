"""The changes in tests/fixtures/verdicts, and a way to ask about them."""

import io
import tomllib
from typing import NamedTuple
from unittest import mock

from tests.case_files import FIXTURES
from tests.questions import ask, shared_reading

FOLDER = FIXTURES / "verdicts"
TABLE = FOLDER / "changes.toml"


class Change(NamedTuple):
    cluster: str = "app"
    command: str = "try"
    input: str = ""
    """The script or the manifests."""
    verdict: str = ""
    risks: tuple[str, ...] = ()
    """All its risks."""
    doubt: str = ""
    """A phrase of its first doubt; empty if it has none."""
    says: str = ""
    """A phrase of its screen."""
    code: int = 0
    error: str = ""
    """A phrase of the error that it gets instead of a report."""

    @property
    def file(self):
        return str(FOLDER / f"{self.cluster}.json.gz")

    def answer(self, *options, file=None):
        verb, *arguments = self.command.split()
        words = verb, "-f", file or self.file, "--complete", *options, *arguments
        stdin = io.TextIOWrapper(io.BytesIO(self.input.encode()))
        with shared_reading(), mock.patch("sys.stdin", stdin):
            return ask(*words, *(["-"] if self.input else []))


CHANGES = {name: Change(**fields) for name, fields in tomllib.loads(TABLE.read_text()).items()}
