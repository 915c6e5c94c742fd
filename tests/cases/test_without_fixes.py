"""The search for fixes does not change what `why` says is the matter."""

from pathlib import Path
from typing import Final

import pytest

from kschedx.answers.setup import set_up
from kschedx.answers.why import WhyQuestion, why
from kschedx.api.release import Release
from kschedx.schedulers.choice import SchedulerChoice
from tests.cases.clusters import cluster_file
from tests.cases.expected import EXPECTED
from tests.cases.test_autoscaler import CASES as AUTOSCALED
from tests.loading import load

QUESTIONS: Final = {
    **{case: (cluster_file(case), expected.pod) for case, expected in EXPECTED.items()},
    **{
        path.parent.name: (path, "shop/api-1") for path in sorted(AUTOSCALED.glob("*/cluster.yaml"))
    },
}


@pytest.mark.parametrize(("path", "pod"), QUESTIONS.values(), ids=QUESTIONS)
def test_situation_and_diagnosis_do_not_depend_on_the_search(path: Path, pod: str) -> None:
    held = load([str(path)], complete=True, release=Release(35))
    searched, plain = (
        why(held, WhyQuestion(pod, with_fixes=each), set_up(SchedulerChoice())).explanations[0]
        for each in (True, False)
    )

    assert plain.fixes is None
    assert (searched.situation, searched.diagnosis.code) == (plain.situation, plain.diagnosis.code)
