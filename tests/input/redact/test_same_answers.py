"""A redacted snapshot gets the diagnosis, the first fix and its place that the original gets."""

import json
import re
from pathlib import Path

import pytest

from kschedx.input.files.save import encode_snapshot
from kschedx.input.redact.redact import Redaction
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.cluster.workloads.managed_by import managed_by
from kschedx.model.ecosystem.top_owners import PUBLIC_OWNERS
from tests.builders import pod, snapshot
from tests.loading import read_text
from tests.questions import QUESTIONS, answer_to, ask, shared_reading

REPORTS = [n for n, words in QUESTIONS.items() if n.startswith("reports/") and words[0] == "why"]
NEEDS_NAMES = {
    "reports/misspelled-label-value": "only the values show that a label is misspelled",
    "reports/misspelled-default-scheduler": "only the name shows that the scheduler is misspelled",
    "reports/misspelled-volcano-scheduler": "only the name shows that the scheduler is misspelled",
    "reports/taint-keeps-device-plugin-out": "only the keys show that a taint is misspelled",
    "reports/volume-in-zone-of-sibling": "only its name ties the volume to the claim",
    "reports/local-volume-on-node-of-sibling": "only its name ties the volume to the claim",
    "reports/eks-auto-mode-adds-node": "the requirements of its NodePool have pseudonyms",
    "reports/operator-replicas-fill-minikube": "with pseudonyms, fewer replicas are not offered",
    "reports/misspelled-secret": "only the names show that a Secret is misspelled",
    "reports/scheduler-error-after-api-outage": "only the scheduler's message shows the error",
    "reports/scheduler-sees-old-node": "only the scheduler's message shows its outdated view",
    "reports/claim-missing": "only the names show that a claim is misspelled",
    "reports/job-for-secret-cannot-pull-image": "only the names link the Secret to its Job",
    "reports/unknown-label": "only the names link the label to its agent",
    "reports/unknown-startup-taint": "only the names link the taint to its agent",
    "reports/unknown-taint": "only the names link the taint to its agent",
}


def pods_in(path: Path) -> list[str]:
    items = json.loads(path.read_text())["items"]
    pods = (item["metadata"] for item in items if item["kind"] == "Pod")
    return [f"{each['namespace']}/{each['name']}" for each in pods]


def marked(name: str):
    reason = NEEDS_NAMES.get(name)
    marks = pytest.mark.xfail(reason=reason, raises=AssertionError, strict=True) if reason else ()
    return pytest.param(name, marks=marks)


def public_kind(owner: str) -> str:
    kind = without_name(owner)
    return kind if kind in {"", *PUBLIC_OWNERS} else "a private kind"


def without_name(place: str) -> str:
    return place if place.startswith(("its ", "the ")) else re.sub(r" \S+$", "", place)


def essence(explanation: dict) -> tuple:
    """Return the diagnosis, and for each step of the first fix its kind and where it lasts."""
    steps = [
        (s["code"], bool(s["command"]), public_kind(s["owner"]), without_name(s["deployedBy"]))
        for fix in (explanation["fixes"] or {}).get("items", ())[:1]
        for s in fix["steps"]
    ]
    return explanation["diagnosis"]["code"], steps


def explanations(*question: str) -> list[dict]:
    return json.loads(ask(*question, "-o", "json").out or "{}").get("explanations", [])


@pytest.mark.law
@pytest.mark.parametrize("name", [marked(name) for name in REPORTS])
@shared_reading()
def test_redaction_keeps_the_answer(name: str, tmp_path: Path) -> None:
    source = QUESTIONS[name][-2:] + tuple({"--complete"} & set(QUESTIONS[name]))
    plain, redacted = tmp_path / "plain.json", tmp_path / "redacted.json"
    assert ask("snapshot", str(plain), *source, "-o", "json").code == 0
    assert ask("snapshot", str(redacted), *source, "--redact").code == 0
    pseudonyms = dict(zip(pods_in(plain), pods_in(redacted), strict=True))
    told = json.loads(answer_to(name, "-o", "json").out or "{}").get("explanations", [])

    for found in told[:1]:
        key = "{namespace}/{name}".format(**found["pods"][0])
        is_same = set(QUESTIONS[name]) == {"why", key, *source}
        before = told if is_same else explanations("why", key, *source)
        after = explanations("why", pseudonyms[key], "-f", str(redacted))
        assert list(map(essence, after)) == list(map(essence, before))


@pytest.mark.parametrize(
    "name",
    ["anti-affinity-matches-pooler", "init-container-waits-for-etcd", "six-members-for-four-nodes"],
)
def test_provisioner_that_is_no_csi_driver_can_be_redacted(name: str) -> None:
    saved = ask("snapshot", "-", "--redact", *QUESTIONS[f"reports/{name}"][-2:])

    assert (saved.code, "local" in saved.out and "rancher" in saved.out) == (0, False)


@pytest.mark.parametrize(
    ("manager", "place"),
    [("eks", "its EKS add-on"), ("argocd-controller", "its Argo CD application")],
)
def test_mark_of_a_field_manager_survives(manager: str, place: str, tmp_path: Path) -> None:
    fields = [{"manager": m, "fieldsV1": {"f:spec": {"f:replicas": {}}}} for m in (manager, "acme")]
    metadata = {"name": "acme", "namespace": "default", "managedFields": fields}
    original, redacted = tmp_path / "original.json", tmp_path / "redacted.json"
    original.write_text(
        json.dumps({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": metadata})
    )

    assert ask("snapshot", str(redacted), "-f", str(original), "--redact").code == 0

    held = read_text(redacted.read_bytes())
    assert [managed_by(item, held).name for item in held.all(Deployment).values()] == [place]
    assert "acme" not in redacted.read_text()


def test_kind_and_group_of_an_unknown_owner_are_replaced() -> None:
    owner = {"apiVersion": "acme.example.org/v1", "kind": "AcmeLedger", "name": "a"}

    made = Redaction(snapshot(pod(metadata={"ownerReferences": [owner]}))).snapshot

    assert b"acme" not in b"".join(encode_snapshot(made, redacted=True)).lower()
