"""A template gets the fields that Pod Security requires, or the level is lowered."""

import pytest

from tests.advice.cards import in_why_and_try, of_new_workload, output_of, why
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


def with_report(violations, level="restricted", **spec):
    """Return the card for a Deployment that the API server's default level refuses."""
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default"}}
    web, replica_set, _ = deployment("web", "1", "", **spec)
    message = f'pods "web-x" is forbidden: violates PodSecurity "{level}:latest": {violations}'
    failure = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate"}
    web["status"] = replica_set["status"] = {"conditions": [failure | {"message": message}]}
    return why([node("n1"), namespace, web, replica_set])


def lacking_fields(container):
    return (
        f'allowPrivilegeEscalation != false (container "{container}" must set it), '
        "unrestricted capabilities, runAsNonRoot != true, seccompProfile"
    )


def test_level_that_only_a_report_names_is_met():
    assert with_report(lacking_fields("c")).fix("complete-security-context").is_complete


def test_level_that_only_a_report_names_is_lowered():
    fix = with_report("host namespaces", "baseline", hostPID=True).fix("lower-security-level")

    assert fix.is_complete
    assert "enforce=privileged" in fix.text


@pytest.mark.parametrize(
    ("violations", "level"),
    [(lacking_fields("sidecar"), "baseline"), (f"hostPort, {lacking_fields('c')}", "privileged")],
)
def test_template_is_not_promised_to_pass_if_the_report_is_about_more(violations, level):
    card = with_report(violations)

    assert card.mentioned == {"manual-step"}
    assert f"enforce={level}" in card.shown[1].text


@pytest.mark.parametrize("is_in_old_template", [False, True])
def test_template_that_passes_is_not_blamed_for_what_admission_adds(is_in_old_template):
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "default"}}
    namespace["metadata"]["labels"] = {"pod-security.kubernetes.io/enforce": "baseline"}
    web = deployment("web", "1", "")[0]
    replica_set = deployment("web", "1", "", hostPID=is_in_old_template)[1]
    message = 'pods "web-x" is forbidden: violates PodSecurity "baseline:latest": host namespaces'
    failure = {"type": "ReplicaFailure", "status": "True", "reason": "FailedCreate"}
    web["status"] = replica_set["status"] = {"conditions": [failure | {"message": message}]}
    items = [node("n1"), namespace, web, replica_set]
    for name, resource in (("agent", "pods"), ("unrelated", "services")):
        rule = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"]}
        webhook = {"name": f"{name}.example.com", "rules": [rule | {"resources": [resource]}]}
        kind = {"apiVersion": "admissionregistration.k8s.io/v1", "metadata": {"name": name}}
        items.append(kind | {"kind": "MutatingWebhookConfiguration", "webhooks": [webhook]})
    screen = " ".join(output_of(items, "why", "deploy/web").split())

    if is_in_old_template:
        assert "at admission" not in screen
    else:
        assert "something adds a setting at admission" in screen
        assert "MutatingWebhookConfiguration agent may change these pods" in screen
        assert "Change the pod template" not in screen
