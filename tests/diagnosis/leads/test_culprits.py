"""Only what lets the pod get further, once it is put right, is blamed."""

from pathlib import Path

import pytest

from tests.diagnosis.cards import parts_of
from tests.diagnosis.leads.incidents import (
    CRASHING,
    NOW,
    READY,
    REFUSED,
    Raw,
    Why,
    asker,
    containers,
    made,
    node,
    owned_by,
    pod,
    program,
)

MODEL, CARD = "zelkor.io/model", "zelkor.io/card"


@pytest.fixture
def why(tmp_path: Path) -> Why:
    return asker(tmp_path)


def codes(found: Raw) -> list[str]:
    return [lead["code"] for lead in found["leads"]]


def rollout(*specs: Raw, added: Raw | None = None) -> list[Raw]:
    """Return Deployment web. Pod shop/web of its last revision waits, and the others run on n1."""
    labels = {"app": "web"}

    def spec_of(spec: Raw, **more: str) -> Raw:
        template = {"metadata": {"labels": labels | more}, "spec": spec}
        return {"replicas": 1, "selector": {"matchLabels": labels | more}, "template": template}

    found = [owner := made("Deployment", "web", spec=spec_of(specs[-1]))]
    for number, spec in enumerate(specs, 1):
        hashed, notes = {"pod-template-hash": f"h{number}"}, {REVISION: str(number)}
        meta = owned_by(owner, annotations=notes, labels=labels | hashed)
        found.append(made("ReplicaSet", f"web-h{number}", meta, spec=spec_of(spec, **hashed)))
        meta, admitted = owned_by(found[-1], labels=labels | hashed), spec | (added or {})
        admitted["containers"] = [*spec["containers"], *(added or {}).get("containers", ())]
        if number < len(specs):
            found.append(pod(f"web-h{number}-old", READY, meta, **admitted, nodeName="n1"))
        else:
            found.append(pod("web", REFUSED, meta, **admitted))
    return found


REVISION = "deployment.kubernetes.io/revision"
PROXY = {"containers": [{"name": "proxy", "resources": {"requests": {"cpu": "500m"}}}]}


def busy(cpu: str) -> Raw:
    return pod("busy", READY, nodeName="n1", **containers(cpu=cpu))


@pytest.mark.parametrize(("used", "code"), [("100m", "request-raised"), ("1", "pod-too-large")])
def test_a_sidecar_is_blamed_only_if_the_pod_fits_without_it(
    why: Why, used: str, code: str
) -> None:
    found = why([node(), busy(used), *rollout(containers(cpu="3800m"), added=PROXY)])
    assert found["code"] == code
    assert ("proxy" in parts_of(found["screen"])["verdict"]) is (code == "request-raised")


def test_the_revision_that_raised_the_request_is_blamed_and_not_the_sidecar(why: Why) -> None:
    found = why([node(), *rollout(containers(cpu="500m"), containers(cpu="3800m"), added=PROXY)])
    card = parts_of(found["screen"])
    assert "the new revision requests more cpu than any node can offer" in card["verdict"]
    assert card.lacks({"1": "back to revision 1", "2": "main from 3800m to 500m"}) == []
    assert "webhook" not in card["fixes"]


@pytest.mark.parametrize(("used", "is_blamed"), [("1", True), ("2500m", False)])
def test_a_revision_is_blamed_only_if_the_one_before_would_fit(
    why: Why, used: str, is_blamed: bool
) -> None:
    found = why([node(), busy(used), *rollout(containers(cpu="1"), containers(cpu="2500m"))])
    assert ("revision-changed" in codes(found)) is is_blamed


@pytest.mark.parametrize(("model", "is_blamed"), [("large", False), ("small", True)])
def test_a_device_plugin_is_blamed_only_if_its_node_would_do(
    why: Why, model: str, is_blamed: bool
) -> None:
    """Node n2 has a card, but of another model. The plugin crashes on n1, which may be right."""
    has_card = node("n2", {"labels": {MODEL: "other"}})
    has_card["status"]["allocatable"] = has_card["status"]["allocatable"] | {CARD: "1"}
    first = node("n1", {"labels": {MODEL: "small"} if is_blamed else {}})
    web = pod(nodeSelector={MODEL: model}, **containers(**{CARD: "1"}))
    plugin = program("DaemonSet", "kube-system/zelkor-card-device-plugin", CRASHING)
    found = why([first, has_card, web, *plugin])
    assert any(lead["need"] == "resource" for lead in found["leads"]) is is_blamed


def test_an_added_selector_is_blamed_if_the_pods_own_rule_is_met_without_it(why: Why) -> None:
    nodes = node("n1", {"labels": {"tier": "apps"}}), node("n2", {"labels": {"disk": "ssd"}})
    own, added = (
        {"nodeSelector": {"disk": "ssd"}},
        {"nodeSelector": {"disk": "ssd", "tier": "apps"}},
    )
    card = parts_of(why([*nodes, *rollout(containers() | own, added=added)])["screen"])
    assert "admission adds the rule tier=apps, which its node n2 fails" in card["verdict"]
    assert "kubectl label nodes n2 tier=apps" in card["fixes"]


def test_openshift_would_put_the_control_planes_taint_back(why: Why) -> None:
    taints = [{"key": "node-role.kubernetes.io/master", "effect": "NoSchedule"}]
    meta = {"labels": {"node.openshift.io/os_id": "rhcos", "node-role.kubernetes.io/master": ""}}
    card = parts_of(why([*(node(f"m{n}", meta, taints=taints) for n in "012"), pod()])["screen"])
    assert "worker" in card["3"]
    assert "mastersSchedulable" in card["2 Run"]
    assert "kubectl taint" not in card["fixes"]


def test_a_default_limit_below_a_sidecars_request_is_blamed_on_its_limit_range(why: Why) -> None:
    owner, revision, old = rollout(containers(cpu="100m"), added=PROXY)
    owner["spec"]["replicas"] = revision["spec"]["replicas"] = 2
    old |= {"status": READY, "spec": old["spec"] | {"nodeName": "n1"}}
    limits = [{"type": "Container", "default": {"cpu": "250m"}}]
    caps = made("LimitRange", "caps", {"creationTimestamp": NOW}, spec={"limits": limits})
    card = parts_of(why([node(), owner, revision, old, caps], "deploy/web")["screen"])
    assert "LimitRange caps gives the injected container proxy a cpu limit" in card["verdict"]
    assert "Raise the default cpu limit of LimitRange caps to 500m" in card["1"]
    assert "(simulated)" in card["1 Result"]
