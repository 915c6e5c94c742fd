"""`make differences` lists what a user would notice, and nothing else."""

import json

from tests.differences.__main__ import ROOT, answers_of
from tests.differences.comparison import differences
from tests.differences.examples import example_questions
from tests.differences.questions import Question, with_screens
from tests.questions import Answer, ask

QUESTION = Question.of("why", "prod/api-7", "-f", "example:pending")


def compared(edit):
    old = ask(*QUESTION.arguments)
    report = json.loads(old.out)
    edit(report, report["explanations"][0])
    return list(differences({"api": old}, {"api": old._replace(out=json.dumps(report))}))


def test_new_field_is_no_difference():
    assert compared(lambda report, pod: pod.update(newField=[])) == [
        "0 of 1 answers differ. verdicts: 0, causes: 0, first fixes: 0, fixes on the card: 0, "
        "first sentences: 0, screens: 0"
    ]


def test_other_cause_and_other_first_fix_are_counted_and_listed_once():
    def edit(report, pod):
        pod["diagnosis"]["code"] = "other-code"
        pod["fixes"]["items"][0]["action"] = "do nothing"

    counts, heading, name, cause, fix, _ = compared(edit)

    assert "verdicts: 0, causes: 1, first fixes: 1, fixes on the card: 1," in counts
    assert (heading, name) == ("\n== causes", "\napi")
    assert cause.endswith("\n+ other-code")
    assert fix.endswith("\n+ fix 1: do nothing")


def test_later_fix_that_comes_is_listed_unless_it_is_a_detail():
    def edit(report, pod):
        pod["fixes"]["items"] += [
            {"action": "buy a node", "isDetail": False},
            {"action": "buy a pool", "isDetail": True},
        ]

    assert compared(edit)[1:] == ["\n== fixes on the card", "\napi", "+ on the card: buy a node"]


def test_other_verdict_of_one_entry_in_a_list_is_listed():
    old = ask("simulate-upgrade", "--all", "-f", "example:upgrade", "-o", "json")
    report = json.loads(old.out)
    entry = report["rollouts"][-1]
    entry["assessment"] = {"verdict": "refused"}

    lines = list(differences({"all": old}, {"all": old._replace(out=json.dumps(report))}))

    assert lines[1] == "\n== verdicts"
    assert lines[-1].endswith(f"/{entry['workload']['name']}: refused")


def test_error_in_place_of_a_report_is_another_verdict():
    old, new = ask(*QUESTION.arguments), Answer(3, "", "error: no such pod\nhint: look\n")

    lines = list(differences({"api": old}, {"api": new}))

    assert lines[1] == "\n== verdicts"
    assert lines[-1].endswith("+ error: no such pod")


def test_same_change_of_two_screens_is_listed_once():
    questions = dict(with_screens([("api", QUESTION)]))
    old = ask(*questions["screens/api"].arguments)
    new = old._replace(out=f"{old.out}One more line.\n")

    counts, *lines = differences(
        {"screens/a": old, "screens/b": old, "screens/c": old},
        {"screens/a": new, "screens/b": old, "screens/c": new},
    )

    assert old == ask("why", "prod/api-7", "-f", "example:pending")
    assert counts.startswith("2 of 3 ")
    assert lines == ["\n== screens", "\nscreens/a\nscreens/c", "+ One more line."]


def test_each_question_about_an_example_gets_a_screen(tmp_path):
    answers = {name: ask(*arguments) for name, arguments in example_questions(tmp_path)}

    assert {name: answer.err for name, answer in answers.items() if not answer.out} == {}


def test_cached_screen_is_not_used_for_a_file_with_another_name(tmp_path):
    for name in "ab":
        (tmp_path / name).write_text("one")

    a, b = (Question.of("why", "-f", str(tmp_path / name)).as_screen().digest for name in "ab")

    assert a != b


def test_cached_answer_is_not_used_for_other_input(tmp_path):
    for name, text in {"a": "one", "b": "one", "c": "two"}.items():
        (tmp_path / name).write_text(text)

    a, b, c = (Question.of("why", "-f", str(tmp_path / name)).digest for name in "abc")

    assert a == b != c


def test_cached_answer_is_not_used_for_a_folder_with_other_files(tmp_path):
    for name, text in {"a": "one", "b": "one", "c": "two"}.items():
        (tmp_path / name / "shop").mkdir(parents=True)
        (tmp_path / name / "shop" / "pods.json").write_text(text)

    a, b, c = (Question.of("why", "-f", str(tmp_path / name)).digest for name in "abc")

    assert a == b != c


def test_questions_are_asked_of_the_package_in_the_given_folder(tmp_path):
    (tmp_path / "kschedx" / "cli").mkdir(parents=True)
    (tmp_path / "kschedx" / "__init__.py").touch()
    (tmp_path / "kschedx" / "cli" / "main.py").write_text("def run(arguments): return 7")

    assert answers_of(tmp_path, {"api": QUESTION}) == {"api": Answer(7, "", "")}
    assert answers_of(ROOT, {"api": QUESTION}) == {"api": ask(*QUESTION.arguments)}
