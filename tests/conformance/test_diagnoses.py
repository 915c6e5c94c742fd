"""Every pod of the recorded cases gets a diagnosis, and an answer that follows the form.

The generated clusters combine rules in ways that no case written by hand does.
"""

import gzip
import itertools
import json
from pathlib import Path

import msgspec
import pytest

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.answers.question.setup import set_up
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.yaml_values import documents
from kschedx.output.render.text.page import Style
from kschedx.output.render.text.why import render_why
from kschedx.replay.schedulers.choice import SchedulerChoice
from tests.form import form_faults
from tests.loading import snapshot_from_objects

VECTORS = Path(__file__).parents[1] / "fixtures" / "conformance"
FAMILIES = sorted(
    f"{path.parent.name}/{path.name.removesuffix('.cases.jsonl.gz')}"
    for path in VECTORS.glob("*/*.cases.jsonl.gz")
    if not path.parent.name.startswith(("argo", "kueue"))  # their cases have no pods
)
CASES_PER_FAMILY = 4


def scheduler_of(family, case):
    if family.startswith("legacy"):
        return SchedulerChoice(engine="legacy")
    if family.startswith("volcano"):
        values = (document.value for document in documents(case["conf"], "conf"))
        return SchedulerChoice(engine="volcano", version="1.35", configuration=next(values, None))
    gates = (gate.split("=") for gate in case.get("gates", "").split(",") if gate)
    return SchedulerChoice(
        version="1.35",
        gates={name: value == "true" for name, value in gates},
        configuration=case.get("config"),
    )


def screens(family, case):
    """Yield the overview, and the answer for each pod.

    Fixes are searched for the case's own pod.
    """
    setup = set_up(scheduler_of(family, case))
    objects = [msgspec.Raw(json.dumps(item).encode()) for item in case["objects"]]
    snapshot = snapshot_from_objects(objects, setup.server_release)
    for key in (None, *snapshot.all(Pod)):
        question = WhyQuestion(key, with_fixes=key == case.get("pod"))
        yield f"{case['id']} {key}", render_why(why(snapshot, question, setup), Style())


@pytest.mark.law
@pytest.mark.parametrize("family", FAMILIES)
def test_every_pod_gets_an_answer_that_follows_the_form(family):
    with gzip.open(VECTORS / f"{family}.cases.jsonl.gz") as file:
        cases = [json.loads(line) for line in itertools.islice(file, CASES_PER_FAMILY)]
    faults = {name: form_faults(screen) for case in cases for name, screen in screens(family, case)}

    assert len(faults) > len(cases)
    assert {name: found for name, found in faults.items() if found} == {}
