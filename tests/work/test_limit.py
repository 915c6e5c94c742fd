"""What an answer says, and what it keeps, when the work limit cuts a search short."""

import json
import threading
from pathlib import Path
from unittest import mock

import pytest

from kschedx.base import work
from kschedx.base.work import Allowance, SearchKind, WorkLimit, charge_work, stop_if_out_of_work
from kschedx.output.reports.report import Report
from kschedx.replay.schedulers.kube.decision_cache import DecisionCache
from tests.output.render.schemas import checked
from tests.questions import ask
from tests.replay.simulate.clusters import budget, deployment, node, pod
from tests.screens import flat

ITEMS = [
    *map(node, "ab"),
    *deployment("web", "2", "a", "b"),
    budget("web", "web", minAvailable=2) | {"status": {"disruptionsAllowed": 0}},
    pod("waits", "3"),
]
COMMANDS = [
    "why waits",
    "preempt waits",
    "simulate-upgrade deploy/web --requests c:cpu=3",
    "simulate-drain a",
    "check new.json",
]
NOTE = "The work limit stopped the search for fixes"


@pytest.fixture(autouse=True)
def _files(tmp_path, monkeypatch):
    new = deployment("api", "3", "")[0] | {"metadata": {"name": "api", "namespace": "default"}}
    (tmp_path / "new.json").write_text(json.dumps(new))
    (tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": ITEMS}))
    monkeypatch.chdir(tmp_path)


def run(command, *options):
    return ask(*command.split(), "-f", "cluster.json", "--complete", *options)


def set_limit(monkeypatch, units):
    monkeypatch.setattr(work, "MAX_WORK", units)
    monkeypatch.setattr(work, "MAX_WORK_PER_POD", 0)


@pytest.mark.parametrize("command", COMMANDS)
def test_answer_keeps_its_verdict_and_names_the_search_that_was_cut_short(command, monkeypatch):
    whole = run(command, "-o", "json")
    set_limit(monkeypatch, -2)

    cut = run(command, "-o", "json")

    checked(cut.out)
    before, after = json.loads(whole.out), json.loads(cut.out)
    assert (cut.code, after["message"]) == (whole.code, before["message"])
    assert (before["cutShort"], "fixes" in after["cutShort"]) == ([], True)
    assert NOTE in flat(run(command, "--details").out)
    assert NOTE in flat(run(command, "-o", "html").out)


@pytest.mark.parametrize("units", [2_000, 8_000, 30_000, 100_000])
def test_fix_has_the_same_number_in_every_view_at_any_limit(units, monkeypatch):
    set_limit(monkeypatch, units)

    def fixes(*options):
        (explanation,) = json.loads(run("why waits", "-o", "json", *options).out)["explanations"]
        return [fix["message"] for fix in explanation["fixes"]["items"]]

    usual = fixes()
    assert usual
    assert fixes("--details") == fixes("--nodes") == fixes("--all-fixes")[: len(usual)] == usual


def test_each_question_has_a_limit_of_its_own(monkeypatch):
    set_limit(monkeypatch, 8_000)

    assert len({run("why waits").out for _ in range(4)}) == 1


@pytest.mark.parametrize("kind", SearchKind)
def test_report_can_name_each_search_that_was_cut_short(kind):
    note = Report(scheduler="kube-scheduler", cut_short=(kind,)).cut_short_clause

    assert note.startswith("the work limit stopped the ")


def with_containers(name, containers):
    item = deployment(name, "2", "a", "b")[0]
    item["spec"]["template"]["spec"]["containers"] = containers
    return item


@pytest.mark.parametrize("command", ["check new.json", "try kubectl apply -f new.json"])
@pytest.mark.parametrize(
    ("workload", "containers"),
    [
        ("new", [{"name": "c", "image": "web"}] * 200),
        (
            "web",
            [{"name": f"c{n}", "image": "web", "imagePullPolicy": "Alwys"} for n in range(200)],
        ),
        ("web", [{"name": f"c{n}", "image": "web", "imag": "web"} for n in range(200)]),
    ],
    ids=["one name", "wrong values", "unknown fields"],
)
def test_search_for_blame_among_many_refused_fields_ends_at_the_limit(
    command, workload, containers, monkeypatch
):
    Path("new.json").write_text(json.dumps(with_containers(workload, containers)))
    set_limit(monkeypatch, 400_000)
    name, *rest = command.split()

    answer = ask(name, "-f", "cluster.json", "--complete", "-o", "json", *rest)

    assert "blame" in json.loads(answer.out)["cutShort"]


def spend_all(kind):
    with Allowance(kind):
        before = work.work_done()
        while True:
            stop_if_out_of_work()
            charge_work(10)
    return work.work_done() - before


def test_searches_share_the_limit_and_none_takes_all_of_it(monkeypatch):
    set_limit(monkeypatch, 8_000)

    with WorkLimit().applied():
        spent = [spend_all(SearchKind.FIXES) for _ in range(3)]

    assert spent == [4010, 2000, 1000]


def test_search_goes_on_after_one_within_it_has_run_out(monkeypatch):
    set_limit(monkeypatch, 8_000)

    with WorkLimit().applied() as limit, Allowance(SearchKind.FIXES) as outer:
        spend_all(SearchKind.MOVES)
        stop_if_out_of_work()

    assert (limit.cut_short, outer.ran_out) == ({SearchKind.MOVES}, False)


def test_work_of_another_thread_does_not_count():
    before, other = work.work_done(), threading.Thread(target=charge_work, args=[1000])

    other.start()
    other.join()

    assert work.work_done() == before


def test_simulation_of_all_waiting_pods_ends_at_its_limit_before_it_has_tried_each(monkeypatch):
    waiting = [pod(f"waits-{number}", f"{3000 + number}m") for number in range(20)]
    for each in waiting:
        each["spec"]["priority"] = 10
    Path("cluster.json").write_text(json.dumps({"kind": "List", "items": ITEMS[:-1] + waiting}))
    monkeypatch.setattr(work, "MAX_EXTRA_WORK", 200)

    with mock.patch.object(
        DecisionCache, "decide", autospec=True, side_effect=DecisionCache.decide
    ) as decide:
        assert run("why").code in (0, 1)

    assert 0 < decide.call_count < len(waiting)
