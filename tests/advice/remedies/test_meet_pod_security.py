"""A template gets the fields that Pod Security requires, or the level is lowered."""

from tests.advice.cards import in_why_and_try, of_new_workload
from tests.replay.simulate.clusters import deployment, node


def of_refused(command, level, **spec):
    labels = {"pod-security.kubernetes.io/enforce": level}
    namespace = {"apiVersion": "v1", "kind": "Namespace"}
    namespace["metadata"] = {"name": "default", "labels": labels}
    web = deployment("web", "1", "", **spec)
    return of_new_workload(command, [node("n1"), namespace], web, is_refused=True)


@in_why_and_try
def test_missing_fields_are_set_and_the_level_stays(command):
    card = of_refused(command, "restricted")

    assert "runAsNonRoot: true" in card.fix("complete-security-context").text
    assert "lower-security-level" not in card.mentioned


@in_why_and_try
def test_level_is_lowered_for_a_pod_that_no_added_field_gets_admitted(command):
    card = of_refused(command, "baseline", hostPID=True)

    assert "enforce=privileged" in card.fix("lower-security-level").text
    assert "complete-security-context" not in card.mentioned
