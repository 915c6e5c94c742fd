"""A report is constructed once, from finished parts, and is not copied to change its fields.

Otherwise a reader of the constructor cannot know what the user gets to see. This finds the
functions that pass a report to `replace`. Only those listed below may. The explanations of
`why` count as reports.

The search goes by names and annotations, not by inferred types.
"""

import ast
import re
from functools import cache
from pathlib import Path

import pytest

from tests.lint.functions import functions_in

PACKAGE = Path(__file__).parents[2] / "kschedx"
LAYERS_WITH_REPORTS = ("answers", "cli", "output")

REPORT_TYPE = re.compile(
    r"(\w*Report|RolloutList|NodeCaseList|PreemptionDryRun|Answer"
    r"|(Admission|Group)?Explanation|ExplanationSummary|ExplainedWorkload)\b"
)
REPORT_NAME = re.compile(r"(^|_)(reports?|answer|preview|explanations?|explained|featured)$")

VIEWS = {
    "cli/commands/check.py: _with_repository_paths",
    "output/reports/score.py: with_best_nodes",
    "output/reports/why.py: report_to_show",
}
"""The functions that adapt a report to where it is shown. They change no result."""
WORK_LIMIT = {"answers/question/limited.py: with_work_limit"}
"""The decorator that notes which searches were cut short, so that no answer can forget to."""
ALLOWED = VIEWS | WORK_LIMIT


def is_report_type(annotation: ast.expr | None) -> bool:
    return annotation is not None and bool(REPORT_TYPE.match(ast.unparse(annotation).strip("'")))


def is_report(value: ast.expr, report_names: set[str]) -> bool:
    match value:
        case ast.Subscript(value=inner) | ast.Call(func=inner):
            return is_report(inner, report_names)
        case ast.Name(id=name) | ast.Attribute(attr=name):
            is_named_so = REPORT_NAME.search(name) or REPORT_TYPE.fullmatch(name)
            return bool(is_named_so) or name in report_names
    return False


def copies_report(qualified_name: str, function: ast.FunctionDef) -> bool:
    classes = qualified_name.split(".")[:-1]
    report_names = {"self"} if any(map(REPORT_TYPE.fullmatch, classes)) else set()
    copied = []
    for node in ast.walk(function):
        match node:
            case ast.arg(arg=name, annotation=annotation) if is_report_type(annotation):
                report_names.add(name)
            case ast.Call(func=ast.Name(id="replace"), args=[value]):
                copied.append(value)
    return any(is_report(value, report_names) for value in copied)


def copiers_in(source: str) -> list[str]:
    """Return the names of the functions that pass a report to `replace`."""
    functions = functions_in(ast.parse(source))
    return [body.name for name, body in functions if copies_report(name, body)]


@cache
def all_copiers() -> set[str]:
    return {
        f"{path.relative_to(PACKAGE).as_posix()}: {name}"
        for layer in LAYERS_WITH_REPORTS
        for path in (PACKAGE / layer).rglob("*.py")
        for name in copiers_in(path.read_text())
    }


def test_no_function_patches_a_finished_report() -> None:
    assert sorted(all_copiers() - ALLOWED) == []


def test_no_exception_outlives_its_need() -> None:
    assert sorted(ALLOWED - all_copiers()) == []


@pytest.mark.parametrize(
    "source",
    [
        "def patch(): return replace(report, fixes=fixes)",
        "def patch(): return replace(reports[0], notes=notes)",
        "def patch(): return replace(taken.report, size_bytes=size)",
        "def patch(): return replace(score_report(attempt), on_node=node)",
        "def patch(drain: 'DrainReport'): return replace(drain, fixes=fixes)",
        "def patch(): return replace(explanation, pods=pods)",
        "def patch(): return replace(parts.featured_explanation, fixes=fixes)",
        "def patch(job: AdmissionExplanation): return replace(job, subject=subject)",
        "def patch(workload: ExplainedWorkload): return replace(workload, fixes=fixes)",
        "class Explanation:\n def patch(self): return replace(self, fixes=fixes)",
        "class WhyReport:\n def patch(self): return replace(self, notes=notes)",
    ],
)
def test_copy_of_a_report_is_found(source: str) -> None:
    assert copiers_in(source) == ["patch"]


@pytest.mark.parametrize(
    "source",
    [
        "def ask(): return replace(options, fixes=False)",
        "def show(report: WhyReport): return replace(report.fixes, items=items)",
        "class RolloutReporter:\n def ask(self): return replace(self, options=options)",
    ],
)
def test_copy_of_another_value_passes(source: str) -> None:
    assert copiers_in(source) == []
