"""A fix that starts the rollout of another workload says if that gets stuck."""

from tests.diagnosis.cards import parts_of
from tests.diagnosis.leads.incidents import (
    OLD,
    READY,
    REFUSED,
    asker,
    containers,
    made,
    node,
    owned_by,
    pod,
)

LATER = "2026-03-10T09:40:00Z"
ROLLBACK = "Deployment worker back to revision 1"


def deployment(name, requests, pods):
    """Return a Deployment with a revision for each cpu request. `pods` has each pod's node."""

    def spec_of(cpu, replicas, **more):
        labels = {"app": name, **more}
        template = {"metadata": {"labels": labels}, "spec": containers(cpu=cpu)}
        return {"replicas": replicas, "selector": {"matchLabels": labels}, "template": template}

    strategy = {"strategy": {"rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}}
    found = [owner := made("Deployment", name, spec=spec_of(requests[-1], len(pods)) | strategy)]
    for number, (cpu, time) in enumerate(zip(requests, (OLD, LATER), strict=False), 1):
        replicas = len(pods) if number == len(requests) else 0
        spec = spec_of(cpu, replicas, **{"pod-template-hash": f"h{number}"})
        shared = {"labels": spec["selector"]["matchLabels"], "creationTimestamp": time}
        notes = {"deployment.kubernetes.io/revision": str(number)}
        meta = owned_by(owner, annotations=notes, **shared)
        found.append(made("ReplicaSet", f"{name}-h{number}", meta, spec=spec))
    meta = owned_by(found[-1], **shared)
    for key, host in pods.items():
        found.append(
            pod(key, READY if host else REFUSED, meta, **containers(cpu=cpu), nodeName=host)
        )
    return found


def card_for(cpu, tmp_path):
    web = deployment("web", [cpu], {"web-a": "n1", "web": ""})
    worker = deployment("worker", ["500m", "1400m"], {"worker-a": "n1", "worker-b": "n1"})
    return parts_of(asker(tmp_path)([node(), *web, *worker], history="true")["screen"])


def test_a_rollback_whose_room_the_pod_takes_is_a_loss(tmp_path):
    card = card_for("1200m", tmp_path)

    assert "Add a node" in card["1"]
    assert ROLLBACK in card["2"]
    assert "worker gets stuck with 1 of 2 pods Ready: a new pod fits no node" in card["2 Harm"]


def test_a_rollback_that_completes_comes_first(tmp_path):
    card = card_for("800m", tmp_path)

    assert ROLLBACK in card["1"]
    assert "stuck" not in card["1 Harm"]
