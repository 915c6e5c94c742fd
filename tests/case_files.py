"""The case files in tests/fixtures, as types. A key that its type lacks is an error.

A key either is read by a test, or is declared in `Documented`. tests/test_case_files.py checks
that, and tests/test_recordings.py declares the keys of what the judges have recorded. Truths and
expectations are model-labelled.
"""

from collections.abc import Callable
from pathlib import Path
from typing import Annotated, Any, Literal

import msgspec

from kschedx.rows.row import Label

FIXTURES = Path(__file__).parent / "fixtures"
GOLDENS = FIXTURES / "goldens"

Text = Annotated[str, msgspec.Meta(min_length=1)]
Patterns = tuple[Text, ...]
"""Regular expressions, which are searched in a text with single spaces and no line breaks."""
MayFail = Literal["codes", "lead", "first_fix"]


class CaseFile(msgspec.Struct, forbid_unknown_fields=True, frozen=True):
    """The base of all kinds of case."""


class Documented(CaseFile, kw_only=True):
    """The keys that are for people. No test asserts anything about them."""

    truth: Text
    """The real cause, and what helped."""
    url: str = ""
    """The public report that the case rebuilds."""


class ReportCase(Documented, kw_only=True):
    """A case of tests/cases/test_reports.py, which explains the keys."""

    args: tuple[str, ...]
    exit: int | None = None
    codes: list[str] = msgspec.field(default_factory=list)
    outcome: str = ""
    facts: dict[str, Any] = msgspec.field(default_factory=dict)
    lead: list[str] = msgspec.field(default_factory=list)
    first_fix: list[str] = msgspec.field(default_factory=list)
    first: Patterns = ()
    rows: dict[Label, Patterns] = msgspec.field(default_factory=dict)
    screen: Patterns = ()
    fix: Patterns = ()
    later_fix: Patterns = ()
    not_first_fix: Patterns = ()
    never: Patterns = ()
    known_failures: dict[MayFail, Text] = msgspec.field(default_factory=dict)
    unsolved: str = ""

    def __post_init__(self) -> None:
        stated = (self.codes, self.outcome, self.facts, self.lead, self.first_fix)
        if self.unsolved and (any(stated) or self.known_failures):
            raise ValueError("an unsolved case has only patterns")
        if "lead" in self.known_failures and not self.lead:
            raise ValueError("the case states no lead that could fail")


class AdviceCase(Documented, kw_only=True):
    """A case of tests/cases/test_advice.py, which explains the keys."""

    args: tuple[str, ...]
    exit: int | None = None
    first: Patterns = ()
    not_first: Patterns = ()
    screen: Patterns = ()
    first_fix: Patterns = ()
    not_first_fix: Patterns = ()
    fix: Patterns = ()
    never: Patterns = ()


class IncidentCase(Documented, kw_only=True):
    """A case of tests/cases/test_incidents.py, which explains the keys."""

    pod: str = ""
    args: tuple[str, ...] = ()
    file: str = ""
    first: Patterns = ()
    not_first: Patterns = ()
    rows: dict[Label, Patterns] = msgspec.field(default_factory=dict)
    screen: Patterns = ()
    max_lines: int | None = None
    fix: str = ""
    not_fix: str = ""
    not_first_fix: str = ""


class KueueCase(Documented, kw_only=True):
    """A case of tests/answers/test_admission.py. Its patterns are as those of a report case."""

    args: tuple[str, ...]
    code: str
    first: Patterns = ()
    screen: Patterns = ()
    fix: Patterns = ()
    never: Patterns = ()


class UpgradeCase(CaseFile):
    """A case of tests/replay/simulate/test_cases.py: the arguments of `simulate-upgrade`."""

    arguments: tuple[str, ...]
    names: tuple[str, ...] = ()
    """The names and amounts of the cause, which the screen must show above its fixes."""


class Optimum(CaseFile):
    """The fewest moves and new nodes that an exact solver needs, for test_moves.py."""

    moves: int | None
    nodes: int


def read_case[Case](path: Path, kind: type[Case]) -> Case:
    """Decode a TOML or JSON file. An error names the file."""
    decode = msgspec.toml.decode if path.suffix == ".toml" else msgspec.json.decode
    try:
        return decode(path.read_bytes(), type=kind)
    except msgspec.DecodeError as error:
        raise ValueError(f"{path}: {error}") from None


def _cases[Case](pattern: str, kind: type[Case], name_of: Callable[[Path], str]) -> dict[str, Case]:
    return {name_of(path): read_case(path, kind) for path in sorted(FIXTURES.glob(pattern))}


REPORT_CASES = _cases("reports/*.toml", ReportCase, lambda path: path.stem)
ADVICE_CASES = _cases("advice/*.toml", AdviceCase, lambda path: path.stem)
INCIDENT_CASES = _cases("incidents/*.toml", IncidentCase, lambda path: path.stem)
KUEUE_CASES = _cases("kueue/*/case.toml", KueueCase, lambda path: path.parent.name)
UPGRADE_CASES = _cases("cases/*/question.json", UpgradeCase, lambda path: path.parent.name)
OPTIMA = read_case(FIXTURES / "conformance" / "plans.json", dict[str, Optimum])
