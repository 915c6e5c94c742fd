"""Leads from comparing a pod with its peers, predecessors and template, and from Warnings."""

import json
from pathlib import Path

import pytest

from tests.diagnosis.cards import parts_of
from tests.diagnosis.leads import incidents
from tests.diagnosis.leads.incidents import (
    CREATING,
    NO_IMAGE,
    READY,
    REFUSED,
    Raw,
    Why,
    containers,
    event,
    made,
    node,
    owned_by,
    pod,
    program,
)
from tests.questions import ask
from tests.screens import flat

NODES = [node("n1"), node("n2")]
LABELS = {"app": "web"}
SELECTOR = {"selector": {"matchLabels": LABELS}}


@pytest.fixture
def why(tmp_path: Path) -> Why:
    return incidents.asker(tmp_path)


def leads(found: Raw) -> list[tuple[str, str]]:
    return [(lead["code"], lead["certainty"]) for lead in found["leads"]]


def template(spec: Raw, **labels: str) -> Raw:
    return {"template": {"metadata": {"labels": LABELS | labels}, "spec": spec}}


def stuck(item: Raw) -> list[Raw]:
    return [item, event(item, "FailedCreatePodSandBox", "hook returned status 79")]


KATA = containers("web:2") | {"runtimeClassName": "kata"}


def rollout(*new_nodes: str, new_spec: Raw = KATA) -> list[Raw]:
    """Return Deployment web, whose old pod runs on n2, and whose new pods fail on these nodes."""
    top = made("Deployment", "web", spec=SELECTOR | template(new_spec))
    found = [*NODES, top]
    for number, hosts in (("1", ["n2"]), ("2", new_nodes)):
        spec = containers("web:1") if number == "1" else new_spec
        hashed = {"pod-template-hash": f"h{number}"}
        meta = owned_by(top, annotations={"deployment.kubernetes.io/revision": number})
        replica_set = made(
            "ReplicaSet", f"web-h{number}", meta, spec=SELECTOR | template(spec, **hashed)
        )
        found.append(replica_set)
        for host in hosts:
            meta, name = owned_by(replica_set, labels=LABELS | hashed), f"web-h{number}-{host}"
            new = pod(name, READY if number == "1" else CREATING, meta, nodeName=host, **spec)
            found += [new] if number == "1" else stuck(new)
    return found


def test_the_revision_is_blamed_if_it_fails_on_several_nodes(why: Why) -> None:
    found = why(rollout("n1", "n2"), "web-h2-n1")

    assert leads(found) == [("revision-changed", "probable")]
    assert "set runtimeClassName to kata" in found["reason"]
    assert "kubectl rollout undo deployment/web" in found["screen"]


def test_a_change_that_cannot_cause_the_error_is_not_named(why: Why) -> None:
    found = why(rollout("n1", "n2", new_spec=containers("web:2")), "web-h2-n1")

    assert leads(found) == []
    assert "web:2" not in found["screen"]


def test_the_revision_is_only_a_guess_if_it_fails_on_one_node(why: Why) -> None:
    assert leads(why(rollout("n1"), "web-h2-n1")) == [("revision-changed", "possible")]


def test_the_node_is_blamed_if_another_workload_fails_there_too(why: Why) -> None:
    *owners, failing, running = program("Deployment", "cart", CREATING, ["n1", "n2"])

    found = why(
        [*rollout("n1"), *owners, *stuck(failing), running | {"status": READY}], "web-h2-n1"
    )

    assert leads(found) == [("node-at-fault", "probable")]
    assert "1. Check the logs of the kubelet and the container runtime of n1" in found["screen"]


@pytest.mark.parametrize(("revision", "is_outdated"), [("1", True), ("2", False)])
def test_a_stateful_set_does_not_replace_its_outdated_pod(
    why: Why, revision: str, is_outdated: bool
) -> None:
    status = {"currentRevision": "web-1", "updateRevision": "web-2"}
    top = made("StatefulSet", "web", spec=SELECTOR | template(containers("web:2")), status=status)
    revisions = [
        made(
            "ControllerRevision",
            f"web-{number}",
            owned_by(top),
            revision=number,
            data={"spec": template(containers(f"web:{number}"))},
        )
        for number in (1, 2)
    ]
    meta = owned_by(top, labels=LABELS | {"controller-revision-hash": f"web-{revision}"})
    replica = pod("web-0", NO_IMAGE, meta, nodeName="n1", **containers(f"web:{revision}"))

    found = why([*NODES, top, *revisions, replica], "web-0")

    lead = ("pod-outdated", "seen") if is_outdated else ("revision-changed", "probable")
    assert leads(found) == [lead]
    assert ("1. Delete the pod" in found["screen"]) == is_outdated


@pytest.mark.parametrize(("current", "is_outdated"), [("1", True), ("64", False)])
def test_a_cron_job_does_not_replace_its_outdated_job(
    why: Why, current: str, is_outdated: bool
) -> None:
    spec = {"schedule": "0 * * * *", "jobTemplate": {"spec": template(containers(cpu=current))}}
    top = made("CronJob", "report", spec=spec)
    job = made("Job", "report-1", owned_by(top), spec=template(containers(cpu="64")))

    found = why([*NODES, top, job, pod(meta=owned_by(job), **containers(cpu="64"))])

    assert leads(found) == ([("pod-outdated", "seen")] if is_outdated else [])
    assert (
        parts_of(found["screen"])["1 Run"].startswith("kubectl delete job report-1") == is_outdated
    )


@pytest.mark.parametrize(("used", "is_meant"), [("db-password", True), ("db-user", False)])
def test_a_missing_secret_is_compared_with_those_in_use(
    tmp_path: Path, used: str, is_meant: bool
) -> None:
    other = program(
        "Deployment", "cart", READY, volumes=[{"name": "db", "secret": {"secretName": used}}]
    )
    missing = 'MountVolume.SetUp failed: secret "db-pasword" not found'

    # A file that kschedx has saved, as its annotations say, has only a summary of each template.
    file = incidents.save(tmp_path, [*incidents.failing("FailedMount", missing), *other], {})

    (found,) = incidents.diagnoses(json.loads(ask("why", "web", "-f", file, "-o", "json").out))

    assert leads(found) == ([("similar-name", "probable")] if is_meant else [])


@pytest.mark.parametrize("warned", range(5))
@pytest.mark.parametrize(
    ("status", "host"), [(REFUSED, ""), (NO_IMAGE, "n1")], ids=["unscheduled", "placed"]
)
def test_a_workload_shows_the_warning_of_any_of_its_objects(
    why: Why, warned: int, status: Raw, host: str
) -> None:
    objects = program("Deployment", "web", status, [host] * 3, **containers(cpu="64"))
    warning = event(objects[warned], "MoonPhaseWrong", "the moon is in the wrong phase")

    found = why([*NODES, *objects, warning], "deployment/web")

    assert flat(found["screen"]).count("the moon is in the wrong phase") == 1
