"""`make differences` lists what a user would notice, and nothing else."""

import json

import pytest

from tests.differences.__main__ import ROOT, answers_of
from tests.differences.comparison import differences
from tests.differences.questions import Question
from tests.questions import Answer, ask

QUESTION = Question.of("why", "prod/api-7", "-f", "example:pending")


def compared(edit):
    old = ask(*QUESTION.arguments)
    report = json.loads(old.out)
    edit(report, report["explanations"][0])
    return list(differences({"api": old}, {"api": old._replace(out=json.dumps(report))}))


def test_new_field_is_no_difference():
    assert compared(lambda report, pod: pod.update(newField=[])) == [
        "0 of 1 answers differ. verdicts: 0, causes: 0, first fixes: 0, first sentences: 0"
    ]


def test_other_cause_and_other_first_fix_are_counted_and_listed_once():
    def edit(report, pod):
        pod["diagnosis"]["code"] = "other-code"
        pod["fixes"]["items"][0]["action"] = "do nothing"

    counts, heading, name, cause, fix = compared(edit)

    assert counts.endswith("verdicts: 0, causes: 1, first fixes: 1, first sentences: 0")
    assert (heading, name) == ("\n== causes", "\napi")
    assert cause.endswith("\n+ other-code")
    assert fix.endswith("\n+ do nothing")


def test_error_in_place_of_a_report_is_another_verdict():
    old, new = ask(*QUESTION.arguments), Answer(3, "", "error: no such pod\nhint: look\n")

    lines = list(differences({"api": old}, {"api": new}))

    assert lines[1] == "\n== verdicts"
    assert lines[-1].endswith("+ error: no such pod")


def test_cached_answer_is_not_used_for_other_input(tmp_path):
    for name, text in {"a": "one", "b": "one", "c": "two"}.items():
        (tmp_path / name).write_text(text)

    a, b, c = (Question.of("why", "-f", str(tmp_path / name)).digest for name in "abc")

    assert a == b != c


@pytest.mark.slow
def test_questions_are_asked_of_the_package_in_the_given_folder(tmp_path):
    (tmp_path / "kschedx" / "cli").mkdir(parents=True)
    (tmp_path / "kschedx" / "__init__.py").touch()
    (tmp_path / "kschedx" / "cli" / "main.py").write_text("def run(arguments): return 7")

    assert answers_of(tmp_path, {"api": QUESTION}) == {"api": Answer(7, "", "")}
    assert answers_of(ROOT, {"api": QUESTION}) == {"api": ask(*QUESTION.arguments)}
