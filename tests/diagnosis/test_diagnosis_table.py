"""The table of diagnoses is complete, each has a case, and docs/reference/causes.md describes them.

To write that page anew: `python -m tests.diagnosis.test_diagnosis_table`.
"""

import inspect
import json
import re
import textwrap
from functools import cache
from importlib import import_module
from pathlib import Path
from typing import get_args
from unittest import mock

import pytest

from kschedx.advice.remedies import diagnosis_steps as proposers
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.diagnosis_steps.table import PROPOSERS
from kschedx.diagnosis import diagnoses
from kschedx.diagnosis.diagnoses import table
from kschedx.diagnosis.diagnoses.table import pod_diagnoses
from kschedx.diagnosis.diagnoses.workloads.table import WORKLOAD_DIAGNOSES
from kschedx.diagnosis.kueue.diagnoses import ADMISSION_DIAGNOSES
from tests.case_files import REPORT_CASES
from tests.questions import FIXTURES, QUESTIONS, answer_to, ask

PAGE = Path(__file__).parents[2] / "docs" / "reference" / "causes.md"
INTRODUCTION = """\
# Causes

Each answer of `why` has one diagnosis. Its code is `explanations[].diagnosis.code` in `-o json`,
and never changes. If several diagnoses apply, kschedx gives the most specific one.
The examples are excerpts.
"""
GROUPS = {
    "capacity": "Too little capacity",
    "nodes": "Labels, taints and the state of nodes",
    "neighbours": "Rules about other pods",
    "storage": "Claims and volumes",
    "devices": "GPUs and other devices",
    "scheduler": "Schedulers, gates and gangs",
    "waiting": "Waiting for other pods",
    "kubelet": "Pods that have a node",
    "fallback": "Other causes",
    "workloads": "Causes in workloads",
    "kueue": "Causes in Kueue",
}
"""The heading for each folder of diagnoses."""
NOTES = {
    "workloads": """\
A workload, or any other object that `why` is asked about, gets one of these, whether or not it has
Pending pods. Its code is `workload.diagnosis.code`. An unbound claim that no pod uses gets the
diagnosis of a pod that would use it.
""",
    "kueue": """\
A workload that waits for [Kueue](../batch-jobs.md#kueue) gets one of these. Its code is
`admissions[].diagnosis.code`.
""",
}
USUAL_ROW = re.compile(r"- Preemption: cannot help now: no pod .* has a lower priority")
"""Many examples have this row, and it says nothing about their cause."""
PUBLIC = {f"reports/{name}" for name, case in REPORT_CASES.items() if case.url}
WHY = sorted(
    (name for name, question in QUESTIONS.items() if question[0] == "why"),
    key=lambda name: (name not in PUBLIC, not name.startswith("reports/")),
)
"""Public reports come first, and then the other report cases."""


def explanations(name, *options):
    return json.loads(answer_to(name, *options, "-o", "json").out).get("explanations", [])


@cache
def examples():
    """Return the first explanation with each code."""
    found = {}
    for name in WHY:
        for explanation in explanations(name, "--no-fixes"):
            found.setdefault(explanation["diagnosis"]["code"], explanation)
    pasted = ask("why", "-f", str(FIXTURES / "pasted" / "anti-affinity-1.34.txt"), "-o", "json")
    return found | {"fields-not-read": json.loads(pasted.out)["explanations"][0]}


@cache
def admission_examples():
    """Return the first explanation of a workload of Kueue with each code."""
    found = {}
    for name in (name for name in WHY if name.startswith("kueue/")):
        for each in json.loads(answer_to(name, "--no-fixes", "-o", "json").out)["admissions"]:
            found.setdefault(each["diagnosis"]["code"], each)
    return found


@cache
def workload_examples():
    """Return the first answer about a workload with each code.

    Those without Pending pods come first.
    """
    names = (name for name in WHY if name.startswith("reports/"))
    pasted = ("why", "deploy/shop/web", "-f", str(FIXTURES / "pasted" / "refused-1.34.txt"))
    outputs = [answer_to(name, "--no-fixes", "-o", "json").out for name in names]
    outputs.append(ask(*pasted, "-o", "json").out)
    reports = [report for out in outputs if (report := json.loads(out or "{}")).get("workload")]
    found = {}
    for report in sorted(reports, key=lambda report: report["podCount"] > 0):
        diagnosis = report["workload"]["diagnosis"]
        message = f"{report['asked']} {diagnosis['state']}: {diagnosis['reason']}."
        found.setdefault(diagnosis["code"], {"message": message, "diagnosis": diagnosis})
    return found


def paragraph(text, prefix=""):
    options = {"break_long_words": False, "break_on_hyphens": False}
    return textwrap.fill(
        " ".join(text.split()), 140, initial_indent=prefix, subsequent_indent=prefix, **options
    )


def entry(kind, example):
    rows = (row for row in example["diagnosis"]["rows"] if not row["isDetail"])
    lines = (f"- {row['label']}: {' '.join([row['text'], *row['lines']])}" for row in rows)
    lines = (line for line in lines if not USUAL_ROW.fullmatch(line))
    quote = "\n".join(paragraph(text, "> ") for text in (example["message"], *lines))
    helps = paragraph(f"What helps: {kind.helps}")
    return f"### {kind.code}\n\n{paragraph(inspect.getdoc(kind))}\n\n{quote}\n\n{helps}\n"


def group_of(kind):
    return next((part for part in kind.__module__.split(".") if part in GROUPS), "fallback")


def page():
    groups = {group: [] for group in GROUPS}
    for kinds, found in (
        (pod_diagnoses(), examples()),
        (WORKLOAD_DIAGNOSES, workload_examples()),
        (ADMISSION_DIAGNOSES, admission_examples()),
    ):
        for kind in kinds:
            groups[group_of(kind)].append((kind, found[kind.code]))
    index, parts = ["| group | codes |", "|---|---|"], []
    for group, heading in GROUPS.items():
        anchor = heading.lower().replace(",", "").replace(" ", "-")
        codes = ", ".join(f"[{kind.code}](#{kind.code})" for kind, _ in groups[group])
        index.append(f"| [{heading}](#{anchor}) | {codes} |")
        parts += [
            f"## {heading}\n",
            NOTES.get(group),
            *(entry(*member) for member in groups[group]),
        ]
    return "\n".join([INTRODUCTION, *index, "", *filter(None, parts)])


def test_each_diagnosis_is_in_a_table_once():
    folder = Path(diagnoses.__file__).parent
    defining = [
        path
        for path in folder.rglob("*.py")
        for _ in re.findall(r"^    code(?:: ClassVar\[str\])? = ", path.read_text(), re.M)
    ]
    kinds = (*pod_diagnoses(), *WORKLOAD_DIAGNOSES)

    assert sorted(Path(inspect.getfile(kind)) for kind in kinds) == sorted(defining)
    assert len({kind.code for kind in kinds}) == len(defining)
    assert [kind for kind in kinds if not re.fullmatch("[a-z]+(-[a-z]+)*", kind.code)] == []


def test_each_diagnosis_has_a_case_and_the_page_is_current():
    assert [kind.code for kind in pod_diagnoses() if kind.code not in examples()] == []
    assert [kind.code for kind in WORKLOAD_DIAGNOSES if kind.code not in workload_examples()] == []
    assert {kind.code for kind in ADMISSION_DIAGNOSES} == admission_examples().keys()
    assert PAGE.read_text(encoding="utf-8") == page(), "run `make generated`"


@pytest.mark.law
@pytest.mark.parametrize("name", WHY)
def test_diagnosis_does_not_depend_on_the_search_for_fixes(name):
    def told(*options):
        return [(each["situation"], each["diagnosis"]) for each in explanations(name, *options)]

    assert told("--no-fixes") == told()


@pytest.mark.law
@pytest.mark.parametrize("name", WHY)
def test_diagnoses_that_are_not_loaded_would_not_apply(name):
    def answer():
        return ask(*QUESTIONS[name], "--no-fixes", "-o", "json").out

    # The kubelet's diagnoses rely on their condition, as they need a placed pod.
    rows = zip(table.DIAGNOSES, pod_diagnoses(), strict=True)
    loaded = tuple(row if ".kubelet." in kind.__module__ else kind for row, kind in rows)
    with mock.patch.object(table, "DIAGNOSES", loaded):
        with_all = answer()

    assert answer() == with_all


def _declared_diagnosis(name, proposer):
    if isinstance(proposer, type) and issubclass(proposer, Proposer):
        return inspect.get_annotations(proposer, eval_str=True).get("diagnosis")
    if name.endswith("_steps") and not name.startswith("_"):
        first_parameter_type, *_ = inspect.get_annotations(proposer, eval_str=True).values()
        return first_parameter_type
    return None


def test_each_proposer_is_in_the_table_for_the_diagnoses_that_it_declares():
    folder = Path(proposers.__file__).parent
    paths = (path.relative_to(folder).with_suffix("") for path in folder.rglob("[a-z]*.py"))
    modules = [import_module(".".join((proposers.__name__, *path.parts))) for path in paths]
    declared = {
        kind: f"{module.__name__}.{name}"
        for module in modules
        for name, each in vars(module).items()
        if getattr(each, "__module__", "") == module.__name__
        if (kind := _declared_diagnosis(name, each))
    }
    declared = {kind: name for each, name in declared.items() for kind in get_args(each) or [each]}
    nearest = {
        kind.code: next((declared[base] for base in kind.__mro__ if base in declared), None)
        for kind in (*pod_diagnoses(), *WORKLOAD_DIAGNOSES)
    }

    listed = {code: f"{each().__module__}.{each().__name__}" for code, each in PROPOSERS.items()}
    assert listed == {code: name for code, name in nearest.items() if name}


@pytest.mark.law
@pytest.mark.parametrize("name", WHY)
def test_funnel_counts_each_node_once(name):
    counts = [
        (sum(row["nodeCount"] for row in each["funnel"]) + each["feasibleCount"], each["nodeCount"])
        for each in explanations(name, "--no-fixes")
        if each["funnel"]
    ]

    assert [counted for counted, _ in counts] == [total for _, total in counts]


if __name__ == "__main__":
    PAGE.write_text(page(), encoding="utf-8")
