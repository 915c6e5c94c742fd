"""The ServiceAccount or PriorityClass that a template names is created, or its name corrected."""

import json

import pytest

from tests.advice.cards import in_why_and_try, of_new_workload, tried
from tests.advice.objects import namespaced
from tests.replay.simulate.clusters import deployment, node, pod

ACCOUNTS = [namespaced("ServiceAccount", name) for name in ("default", "runner")]


def of_refused(command, *others, **spec):
    web = deployment("web", "1", "", **spec)
    return of_new_workload(command, [node("n1"), *ACCOUNTS, *others], web, is_refused=True)


@in_why_and_try
def test_missing_service_account_is_created(command):
    first = of_refused(command, serviceAccountName="billing").shown[0]

    assert first.codes == "create-service-account"
    assert "kubectl create serviceaccount billing -n default" in first.text


@in_why_and_try
def test_misspelt_service_account_is_corrected_first(command):
    first = of_refused(command, serviceAccountName="runer").shown[0]

    assert (first.codes, first.is_complete) == ("correct-value", True)
    assert "+ serviceAccountName: runner" in first.text


@in_why_and_try
def test_deleted_priority_class_gets_the_value_that_a_pod_still_has(command):
    older = pod("older", "1", on="n1", priorityClassName="high", priority=700)

    card = of_refused(command, older, priorityClassName="high", priority=None)

    assert "kubectl create priorityclass high --value=700" in card.fix("create-priority-class").text


def test_priority_class_of_unknown_value_is_not_created():
    card = of_refused("why", priorityClassName="high")

    assert "remove-priority-class" in card.offered
    assert "create-priority-class" not in card.mentioned


@pytest.mark.parametrize("field", ["runtimeClassName", "priorityClassName"])
def test_patch_that_names_a_missing_class_can_be_taken_back(field):
    patch = json.dumps({"spec": {"template": {"spec": {field: "kata"}}}})

    card = tried(
        [node("n1"), *ACCOUNTS, *deployment("web", "1", "n1")],
        f"kubectl patch deploy web -p '{patch}'",
    )

    creation, way_back = card.shown
    assert way_back.action == f"Put back the earlier {field} of Deployment web"
    assert way_back.is_complete
    assert creation.action.startswith("Create")
