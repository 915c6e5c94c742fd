"""Each problem passes the pipeline once: no `advise` runs inside another, and no fix returns."""

import inspect
import io
from unittest import mock

import pytest

from kschedx.advice import pipeline
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import Fix, FixContext
from kschedx.advice.pipeline import KnownFixes, advise
from kschedx.advice.trials.review import Review
from tests.advice.cards import of_cell
from tests.changes.detection.changes import CHANGES
from tests.differences.questions import recorded_questions
from tests.grid.cells import CELLS
from tests.input.repository.trees import CLUSTER, chart, needs_programs, write
from tests.questions import ask, shared_reading
from tests.sample import PARTS, part_of

FAMILIES = "cases incidents autoscaler kueue reports rollouts volcano verdicts scripts upgrades"
"""The recorded questions, except those about large clusters. `upgrades` are checks of charts."""


@pytest.fixture
def calls(monkeypatch):
    """For each call of `advise`, the classes of the searches that are open, the innermost first.

    Callers import `advise` by its name, so the test watches for the Review that each call makes.
    """
    seen = []

    def new_review(*arguments):
        searches, frame = [], inspect.currentframe()
        while frame is not None:
            if frame.f_code is advise.__code__:
                searches.append(type(frame.f_locals["search"]).__name__)
            frame = frame.f_back
        seen.append(searches)
        return Review(*arguments)

    monkeypatch.setattr(pipeline, "Review", new_review)
    return seen


def nested(calls):
    assert calls
    return [searches for searches in calls if len(searches) > 1]


@pytest.fixture(scope="module")
def questions(tmp_path_factory):
    return dict(recorded_questions(tmp_path_factory.mktemp("questions")))


def test_a_nested_call_would_be_seen(calls):
    class OuterSearch(KnownFixes):
        def propose(self, review):
            return advise(KnownFixes(())).items

    advise(OuterSearch(()))

    assert nested(calls) == [["KnownFixes", "OuterSearch"]]


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_no_advise_runs_inside_another_for_recorded_questions(part, questions, calls):
    for name, question in questions.items():
        if name.partition("/")[0] in FAMILIES.split() and part_of(name) == part:
            stdin = io.TextIOWrapper(io.BytesIO(question.input.encode()))
            with mock.patch("sys.stdin", stdin), shared_reading():
                ask(*question.arguments)

            assert all(len(searches) == 1 for searches in calls), name

    assert {"ChangeSearch", "SearchWithCorrections"} <= {searches[0] for searches in calls}


def test_no_advise_runs_inside_another_in_check(calls):
    for change in CHANGES.values():
        if change.command.startswith("check"):
            change.answer()

    assert nested(calls) == []


@pytest.mark.parametrize("name", [name for name in CELLS if name.startswith("new-selector.")])
def test_no_advise_runs_inside_another_for_a_refused_manifest(name, calls):
    of_cell("try", name)

    assert nested(calls) == []


@needs_programs
@pytest.mark.parametrize("value", ["nodeSelector.pool=generl", "resources.requests.memory=9Ti"])
def test_no_advise_runs_inside_another_for_helm(value, calls, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write(chart("app") | {"cluster.yaml": CLUSTER})

    ask("try", "-f", "cluster.yaml", "-n", "prod", f"helm install web app --set {value}")

    assert ["HelmSearch"] in calls
    assert nested(calls) == []


def test_a_finished_fix_holds_no_simulation():
    class Simulating(FixContext):
        pass

    (fix,) = advise(KnownFixes([Fix((ManualStep("Wait"),), context=Simulating())])).items

    assert type(fix.context) is FixContext
