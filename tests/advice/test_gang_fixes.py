"""A fix for a gang of Volcano names its whole price, and can be made as it is written."""

import pytest

from tests.cases.gang_clusters import (
    BREAKS_GANGS,
    cluster,
    old,
    owned,
    priority_class,
    with_spec,
)
from tests.questions import ask_about
from tests.replay.schedulers.volcano.objects import gang, node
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


def test_a_change_of_a_task_needs_a_new_job(tmp_path):
    others = *gang("one", "3", on="n1"), *gang("two", "3", on="n2")

    text = fixes(tmp_path, node("n2"), *others, *of_job(gang("new", "1200m")))

    assert "Lower the cpu request" in text
    assert "the job must be deleted and created anew" in text
    assert "delete the pod" not in text


def test_a_fix_names_the_job_that_its_command_patches(tmp_path):
    text = fixes(tmp_path, *owned(old()), *of_job(gang("new", "1")))

    assert "give Volcano Job new PriorityClass high (100) Result" in text
    assert "kubectl patch job.batch.volcano.sh new -n ml" in text


@pytest.mark.parametrize(
    ("spec", "is_offered"),
    [
        ({}, True),
        ({"policies": [{"event": "PodEvicted", "action": "AbortJob"}]}, False),
        ({"tasks": [{"template": {"spec": {"priorityClassName": "polite"}}}]}, False),
    ],
    ids=["class-of-job", "deletion-ends-job", "class-of-task"],
)
def test_a_lower_class_that_preempts_replaces_one_that_never_does(spec, is_offered, tmp_path):
    polite = priority_class("polite", 500, preemptionPolicy="Never")
    waiting = gang("new", "1", preemptionPolicy="Never")
    job = of_job(with_spec(waiting, priorityClassName="polite"), **spec)

    text = fixes(tmp_path, polite, *owned(old()), *job)

    assert ("PriorityClass high (100), and delete its waiting pod" in text) is is_offered
    assert ("&& kubectl delete pod -n ml new-worker-0" in text) is is_offered
