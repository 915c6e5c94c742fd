"""Fixes and clusters for the tests of the order and the rules."""

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.fix import Fix
from kschedx.advice.trial import Price, Proof, Trial
from kschedx.base.record import replace
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.effect import Effect, Range, Stop, StopCode
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.dips import dip_to
from tests.replay.simulate.clusters import node, pod, stateful_set


def dip_of_two_pods(lowest: int):
    web = ObjectName("Deployment", "default", "web")
    return dip_to(Range.of(lowest), web, before=2, wanted=2, in_rollout=False)


EVICTS = {"trial": Trial(price=Price(victims=("default/a",)))}
DOWN = {"trial": Trial(price=Price(dips=(dip_of_two_pods(0),)))}
UNTESTED = {"trial": Trial(Proof.UNTESTED)}


def option(kind, steps=1, **fields):
    return Fix((ManualStep(kind.name, remedy=kind),) * steps, **fields)


def in_part(placed):
    outcome = Outcome(
        Effect.of(ObjectName("Deployment", "default", "web"), wanted=3), placed, 3, placed
    )
    return {"trial": Trial().with_outcome(replace(outcome, stop=Stop(StopCode.NO_NODE)))}


CLASS = {
    "apiVersion": "scheduling.k8s.io/v1",
    "kind": "PriorityClass",
    "metadata": {"name": "high"},
    "value": 1000,
}
EKS = {"eks.amazonaws.com/nodegroup": "web"}
ZONE = "topology.kubernetes.io/zone"


def at(time):
    return f"2026-03-01T{time}Z"


def storage(name, zone):
    """A claim of the day before, and its volume."""
    term = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": [zone]}]}
    common = {"accessModes": ["ReadWriteOnce"]}
    metadata = {"name": name, "namespace": "default", "creationTimestamp": "2026-02-28T08:00:00Z"}
    claim = {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": metadata | {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}},
        "spec": {**common, "volumeName": name},
        "status": {"phase": "Bound"},
    }
    volume = {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": name},
        "spec": {**common, "nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}},
    }
    return claim, volume


def after_deadlock(others=("n2", "n3"), job_created="07:50:00", job_started="08:00:01"):
    """db-0 was replaced at 08:00, and a Job's pod runs on the node of its volume."""
    templates = {"volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": {}}]}
    item, *pods = stateful_set("db", "3", "", *others, workload_spec=templates)
    stored = []
    for number, each in enumerate(pods):
        claim = f"data-db-{number}"
        each["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": claim}}]
        stored += storage(claim, f"z{number + 1}")
    pods[0]["metadata"]["creationTimestamp"] = at("08:00:00")
    taker = pod("etl-a", "3", on="n1", owner=("Job", "etl"))
    taker["metadata"]["creationTimestamp"] = at(job_created)
    taker["status"]["startTime"] = at(job_started)
    job = {
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": "etl", "namespace": "default", "uid": "etl"},
        "spec": {"template": {"spec": {"containers": taker["spec"]["containers"]}}},
    }
    nodes = (node(f"n{number}", labels={ZONE: f"z{number}"}) for number in (1, 2, 3))
    return [*nodes, CLASS, item, *pods, job, taker, *stored]
