"""What a JSON report finds, in the same form for every command."""

from collections import ChainMap
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Self

Json = Mapping[str, Any]


@dataclass(frozen=True)
class Findings:
    """The parts of a report that a case can state."""

    report: Json
    codes: list[str]
    """The codes of the diagnoses, or the rules of the findings of `check`."""
    fix_lists: Sequence[Sequence[Json]]
    """The fixes for each subject that has any."""
    outcome: str = ""
    subjects: Sequence[Json] = ()
    """What has a diagnosis: the explanations of `why` and its workload, or a report itself."""

    @classmethod
    def of(cls, report: Json) -> Self:
        match report.get("kind"):  # an entry of a list has none
            case "WhyReport":
                return cls._of_why(report)
            case "CheckReport":
                rules = [finding["rule"] for finding in report["findings"]]
                fixes = [finding["fixes"] for finding in report["findings"]]
                return cls(report, rules, fixes, report["outcome"])
            case "PodGroupReport":
                return cls(report, [], [_items(report["fixes"])], report["group"]["state"])
            case "PreemptReport":
                return cls(report, [], [_items(report["fixes"])])
            case _:
                return cls(report, [], [report.get("fixes", ())], report.get("outcome", ""))

    @classmethod
    def _of_why(cls, report: Json) -> Self:
        subjects, workload = [*report["explanations"], *report["admissions"]], report["workload"]
        fixes = [each["fixes"] for each in subjects] or [report["creationFixes"]]
        if workload and workload["diagnosis"]["code"] != "has-pending-pods":
            subjects.append(workload)
        codes = [subject["diagnosis"]["code"] for subject in subjects]
        return cls(report, codes, list(map(_items, fixes)), subjects=subjects)

    @property
    def diagnosis(self) -> Json | None:
        """The first diagnosis of `why`."""
        return self.subjects[0]["diagnosis"] if self.subjects else None

    @property
    def source(self) -> Json:
        """The fields at which the path of a fact begins."""
        return ChainMap(self.diagnosis["facts"], self.subjects[0]) if self.subjects else self.report

    @property
    def fixes(self) -> Sequence[Json]:
        """The fixes of the first subject of `why`, or else all."""
        lists = self.fix_lists[:1] if self.subjects else self.fix_lists
        return [fix for fixes in lists for fix in fixes]

    @property
    def first_fixes(self) -> list[Json]:
        return [fixes[0] for fixes in self.fix_lists if fixes]

    @property
    def verdict(self) -> str:
        return self._assessment.get("verdict", "")

    @property
    def risks(self) -> list[str]:
        """The code and the workload of each risk, such as "outage shop/web"."""
        return [
            "{} {namespace}/{name}".format(risk["code"], **risk["workload"])
            if risk["workload"]
            else risk["code"]
            for risk in self._assessment.get("risks", ())
        ]

    @property
    def doubts(self) -> list[str]:
        return [doubt["code"] for doubt in self._assessment.get("doubts", ())]

    @property
    def _assessment(self) -> Json:
        return self.report.get("assessment") or {}

    @property
    def lead(self) -> list[str]:
        """The code and the subject of the first lead."""
        leads = self.diagnosis["leads"] if self.diagnosis else []
        return [leads[0]["code"], leads[0]["subject"]] if leads else []

    @property
    def kind_of_first_fix(self) -> list[str]:
        """The `remedyKind` of fix 1, and the codes of its steps."""
        return _kind_of(self.fixes[0]) if self.fixes else []

    def fact(self, path: str) -> Any:
        """Return the value at a path, such as `claim` or `worst.blocked.0.why`."""
        value: Any = self.source
        for part in path.split("."):
            value = value[int(part) if isinstance(value, list) else part]
        return value


def _kind_of(fix: Json) -> list[str]:
    return [fix["remedyKind"], *(step["code"] for step in fix["steps"])]


def _items(fixes: Json | None) -> Sequence[Json]:
    return fixes["items"] if fixes else []
