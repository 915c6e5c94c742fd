"""A finalizer keeps the name of a deleted pod in use, so a StatefulSet cannot replace it."""

import pytest

from tests.advice.cards import output_of
from tests.replay.simulate.clusters import deployment, node, stateful_set

HELD = {"finalizers": ["example.com/hold"]}
DELETED = HELD | {"deletionTimestamp": "2020-01-01T00:00:00Z"}
CAUSE = "is deleted, but held by the finalizer example.com/hold"


def screen(items, metadata, phase, *arguments):
    items[-1]["metadata"] |= metadata
    items[-1]["status"]["phase"] = phase
    return " ".join(output_of([node("n1"), *items], *arguments).split())


@pytest.mark.parametrize(
    "command", ["try kubectl rollout restart sts/db", "simulate-upgrade sts/db"]
)
@pytest.mark.parametrize(
    ("metadata", "phase"), [(HELD, "Running"), (DELETED, "Running"), (DELETED, "Succeeded")]
)
def test_restart_names_the_old_pod_and_its_finalizer(command, metadata, phase):
    text = screen(stateful_set("db", "100m", "n1", "n1"), metadata, phase, *command.split())

    assert f"Pod db-1 stays Terminating: it {CAUSE}" in text
    assert "assumes that nothing removes the finalizer of default/db-1" in text
    if "look for the controller that removes" in text:
        assert "Check kubectl get pods --all-namespaces look for" in text


@pytest.mark.parametrize("phase", ["Running", "Succeeded"])
def test_why_names_the_finalizer(phase):
    text = screen(stateful_set("db", "100m", "n1", "n1"), DELETED, phase, "why", "sts/db")

    assert f"db-1 {CAUSE}" in text


def test_deployment_does_not_wait_for_a_finalizer():
    items = deployment("web", "100m", "n1", "n1")

    assert screen(items, HELD, "Running", "simulate-upgrade", "deploy/web").startswith("OK")
