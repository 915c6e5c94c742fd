"""A fix for a gang of Volcano names its whole price, and can be made as it is written."""

import pytest

from tests.cases.test_volcano_preempt import BREAKS_GANGS, cluster, old, owned
from tests.questions import ask_about
from tests.replay.schedulers.volcano.objects import gang
from tests.screens import flat

JOB = {"apiVersion": "batch.volcano.sh/v1alpha1", "kind": "Job"}


def of_job(objects, **spec):
    """Return a gang together with the Volcano Job that owns it."""
    name = objects[0]["metadata"]["name"]
    for item in objects:
        reference = JOB | {"name": name, "uid": name, "controller": True}
        item["metadata"]["ownerReferences"] = [reference]
    metadata = {"name": name, "namespace": "ml", "uid": name}
    return [JOB | {"metadata": metadata, "spec": spec}, *objects]


def fixes(folder, *objects):
    answer = ask_about(folder, cluster(*objects), "preempt", "pg/new", "--all-fixes")
    return flat(answer.out).partition("What to do")[2]


@pytest.mark.parametrize(
    ("victims", "harms"),
    [
        (owned(old(3)), []),
        (owned(old(4)), ["breaks PodGroup old: it keeps 3 pods, below its minMember of 4"]),
        (
            of_job(old(3), policies=[{"event": "PodEvicted", "action": "RestartJob"}]),
            ["Volcano Job old stops all its pods, as its policy for PodEvicted is RestartJob"],
        ),
    ],
)
def test_harm_says_what_an_eviction_does_to_the_gang(victims, harms, tmp_path):
    text = fixes(tmp_path, BREAKS_GANGS, *victims, *gang("new", "1"))

    assert " ".join(["Harm evicts ml/old-worker-3", *harms, "Run"]) in text
