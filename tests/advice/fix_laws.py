"""Laws of fixes, on random cases: `python -m tests.advice.fix_laws COUNT SEED`.

Every fix, followed with kubectl on the stored objects and replayed, gets the pod the node that it
names, and recreated pods the nodes that it names. On clusters of a few nodes, the answer keeps to
the key and the cut, and no single edit that works at no price is of an earlier kind than all fixes.
"""

import itertools
import json
import sys
from collections.abc import Iterator, Sequence
from typing import Final

import msgspec

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.claims import ProvideClaim
from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.host_network import DropHostPort, LeaveHostNetwork
from kschedx.advice.edits.moves import MovePod
from kschedx.advice.edits.nodes import LabelNode, RaiseMaxPods, RemoveTaint, Uncordon
from kschedx.advice.edits.placement import (
    AddToleration,
    CountOwnRevision,
    DropNodeAffinity,
    DropNodeSelector,
    DropPodAffinity,
    HonorTaints,
    WidenNodeAffinity,
    WidenPodAffinity,
)
from kschedx.advice.edits.resources import InitStepsFirst, LowerRequest
from kschedx.advice.edits.workloads import ReduceReplicas
from kschedx.advice.fix import Fix, Relation
from kschedx.advice.fixes import Fixes
from kschedx.advice.harm import forbidden_reason, may_stop_serving, prices_of
from kschedx.advice.remedies.label_node import missing_label_edits
from kschedx.advice.remedies.node_search.usable_nodes import UsableNodes
from kschedx.advice.remedies.relax_spread import RaiseMaxSkew, SpreadIfPossible
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.api.release import Release
from kschedx.model.api.storage import StorageClass
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.ecosystem.taints import CONTROL_PLANE
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import Cause, FilterResult
from kschedx.replay.engine.causes.claims import ClaimNotBound, ClaimNotFound
from kschedx.replay.schedulers.kube.configuration import KubeConfiguration
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
from tests.advice.found import fixes_for_pod
from tests.advice.kubectl import Object, Objects
from tests.advice.rare_causes import RARE_CAUSES, REGION
from tests.builders import replay
from tests.conformance.replay import replay_line
from tests.judges.kube_scheduler.generate.cases import case
from tests.judges.kube_scheduler.generate.draw import ZONE
from tests.judges.kube_scheduler.generate.families import FAMILIES
from tests.loading import snapshot_from_objects

RELEASE: Final = Release(35)
KINDS: Final = (
    "resources",
    "nodeaffinity",
    "taints",
    "ports",
    "interpod",
    "topology",
    "preemption",
    "volumes",
    "nominated",
    "mix",
    *RARE_CAUSES,
)
FEW: Final = 4
"""Nodes of a cluster that is searched by brute force."""
_TROUBLE: Final = "node.kubernetes.io/"
_WIDE: Final = 1000
_USER_MOST: Final = 1_000_000_000


class Asked:
    """A case, and what would help its pod."""

    def __init__(self, case: Object) -> None:
        self.case = case
        raw = [msgspec.Raw(json.dumps(item).encode()) for item in case["objects"]]
        snapshot = snapshot_from_objects(raw, RELEASE)
        self.cluster = ClusterView.of(snapshot, Accounting.of(RELEASE))
        view = self.cluster.find_pod(case["pod"])
        assert view is not None
        self.view = view
        self.scheduler = KubeScheduler(RELEASE, KubeConfiguration())
        self.attempt = self.scheduler.attempt(view, self.cluster)
        self.pending = (
            self.attempt.outcome > FilterResult.NOT_CHECKED
            and self.attempt.pre_enqueue_rejection is None
            and not self.attempt.error
            and all(isinstance(reason, ClaimNotBound | ClaimNotFound) for reason in self.rejection)
        )
        fixes = Fixes()
        if self.pending:
            fixes = fixes_for_pod(self.attempt, self.cluster, self.scheduler)
        self.fixes = fixes.items

    @property
    def rejection(self) -> Sequence[Cause]:
        """What rejects the pod before nodes are looked at."""
        return (
            self.attempt.prefilter_rejection.causes
            if self.attempt.prefilter_rejection is not None
            else ()
        )

    def place(self, pod: PodView, cluster: ClusterView) -> Attempt:
        return self.scheduler.attempt(pod, cluster, every_rule=False, dry_runs=False)

    def works(self, edit: Edit) -> bool:
        """Whether the pod gets a node by this edit alone."""
        pod, cluster = edit.apply(self.view.pod, self.cluster)
        attempt = self.place(cluster.view(pod), cluster)
        return bool(attempt.best_nodes) and attempt.outcome is FilterResult.FITS


def drawn(seed: str, few: int | None = None) -> Iterator[Asked]:
    """Pending pods without end, family by family; `few`: on at most so many nodes."""
    for number in itertools.count():
        for family in KINDS:
            made = case(family, {**FAMILIES, **RARE_CAUSES}[family], seed, number)
            asked = Asked(made if few is None else _with_few_nodes(made, few))
            if asked.pending:
                yield asked


def _with_few_nodes(made: Object, few: int) -> Object:
    names = [i["metadata"]["name"] for i in made["objects"] if i["kind"] == "Node"]
    left_out = set(names[few:])
    objects = [
        item
        for item in made["objects"]
        if not (item["kind"] in ("Node", "CSINode") and item["metadata"]["name"] in left_out)
        and item.get("spec", {}).get("nodeName") not in left_out
    ]
    return {**made, "objects": objects}


def unkept(asked: Asked) -> Iterator[str]:
    """Fixes that do not work as they say when they are followed with kubectl."""
    for fix in asked.fixes:
        if isinstance(fix.edits[0], ReduceReplicas):
            continue  # it places no pod; tests/cases follows it
        held = Objects(asked.case["objects"], asked.case["pod"])
        for edit, step in zip(fix.edits, fix.steps, strict=False):
            if isinstance(edit, MovePod):
                yield from _otherwise_placed(f"{asked.case['id']}: {edit.message}", held, edit)
            else:
                held.follow(step, edit)
        # What is left recreates the pod itself: its template was followed above.
        namespace, _, pod = asked.case["pod"].partition("/")
        for step in fix.steps[len(fix.edits) :]:
            assert step.command == f"kubectl delete pod -n {namespace} {pod}"
        name = f"{asked.case['id']}: {fix.message}"
        verdict = _verdict(held, asked.case["pod"])
        got = verdict.get("nominated") if fix.trial.evicted_pods else verdict.get("selected")
        is_one_of_them = MovePod.code in fix.codes and {*fix.trial.best_nodes} <= {*(got or ())}
        if sorted(got or ()) != sorted(fix.trial.best_nodes) and not is_one_of_them:
            yield f"{name} -> {fix.trial.best_nodes}, not {got}"


def _verdict(held: Objects, pod: str) -> Object:
    line = json.dumps({"id": pod, "pod": pod, "objects": held.objects}).encode()
    return replay_line(line, "1.35")


def _otherwise_placed(name: str, held: Objects, move: MovePod) -> Iterator[str]:
    """Evict a pod from its cordoned node, and yield a fault unless it gets the node of the plan."""
    namespace, _, pod_name = move.pod.partition("/")
    pod = held.find("Pod", pod_name, namespace)
    nodes = [held.find("Node", each) for each in (move.node, *move.also_cordons)]
    for node in nodes:
        node.setdefault("spec", {})["unschedulable"] = True
    del pod["spec"]["nodeName"]
    pod["status"] = {"phase": "Pending"}
    if move.new_node not in (got := _verdict(held, move.pod).get("selected") or []):
        yield f"{name}: it gets {got}"
    held.place(pod, move.new_node)
    for node in nodes:
        del node["spec"]["unschedulable"]


def misordered(asked: Asked) -> Iterator[str]:
    """Faults in the order of the answer's fixes, and in the choice of those on its card."""
    replayed = replay(asked.cluster.snapshot, RELEASE)
    found = replayed.explain(asked.view.pod, with_fixes=True).fixes or Fixes()
    fixes = [fix for fix in found.items if fix.relation is not Relation.FOLLOW_UP]
    shown, details = [f for f in fixes if not f.is_detail], [f for f in fixes if f.is_detail]
    name, count = asked.case["id"], sum(not fix.is_detail for fix in found.items)
    sides = [fix.remedy_kind.side for fix in shown]
    if count > 3 or any(sides.count(side) > 2 for side in sides) or fixes != shown + details:
        yield f"{name}: the card has {[fix.message for fix in shown]}"
    for first, second in (*itertools.pairwise(shown), *itertools.pairwise(details)):
        if _place(first) > _place(second):
            yield f"{name}: {first.message} is before {second.message}"
    for fix in details:
        is_side_full = sum(f.remedy_kind.side is fix.remedy_kind.side for f in shown) == 2
        is_too_late = count == 3 and _place(fix) >= _place(shown[-1])
        if not (is_side_full or is_too_late or (shown and fix.rule != "no-place")):
            yield f"{name}: {fix.message} is not on the card"


def _place(fix: Fix) -> tuple[object, ...]:
    """The goal, the harm, the kind and the number of edits."""
    goal = (
        (0, 0) if fix.solves_problem or fix.repairs_cause else (1, -(fix.trial.placed_count or 0))
    )
    return goal, fix.count_losses(), fix.remedy_kind, len(fix.edits)


def cheaper(asked: Asked) -> Iterator[str]:
    """Single edits that work at no price, and are of an earlier kind than all fixes."""
    pod, cluster = asked.view.pod, asked.cluster
    usable = UsableNodes.of(asked.attempt, cluster, cannot_grow=False)
    first = min(asked.fixes, key=lambda fix: fix.remedy_kind, default=None)
    for edit in single_edits(asked):
        edits = (edit,)
        if forbidden_reason(edits, pod, cluster) or any(prices_of(edits, pod, cluster)):
            continue
        is_earlier = first is None or usable.remedy_kind_of(edits) < first.remedy_kind
        if is_earlier and not may_stop_serving(edits, pod, cluster) and asked.works(edit):
            shown = first.message if first else "nothing"
            yield f"{asked.case['id']}: {edit.message} works, first found: {shown}"


def single_edits(asked: Asked) -> Iterator[Edit]:
    """Every single edit of the kinds that fixes are made of, sensible or not."""
    for reason in asked.rejection:
        for name in sorted(asked.cluster.snapshot.all(StorageClass)):
            if isinstance(reason, ClaimNotFound):
                yield ProvideClaim(reason.claim, name, None)
            elif isinstance(reason, ClaimNotBound) and not (reason.volume or reason.class_exists):
                yield ProvideClaim(reason.claim, name, reason.storage_class)
    if asked.rejection:
        return
    for node in asked.cluster.nodes.values():
        yield from _of_node(asked, node)
    yield from _of_pod(asked.view)
    yield from _of_labels(asked)


def _of_labels(asked: Asked) -> Iterator[Edit]:
    """Topology keys that nodes lack."""
    spec = asked.view.pod.spec
    keys = {constraint.topology_key for constraint in spec.topology_spread_constraints}
    if spec.affinity is not None and spec.affinity.pod_affinity is not None:
        keys |= {term.topology_key for term in spec.affinity.pod_affinity.required}
    for key in sorted(keys):
        yield from missing_label_edits(key, asked.cluster)


def _of_node(asked: Asked, node: NodeView) -> Iterator[Edit]:
    yield from _of_taints(node)
    for key, value in asked.view.pod.spec.node_selector.items():
        yield LabelNode(node.name, key, value)
    if "pods" in node.allocatable:
        yield RaiseMaxPods(node.name, node.allocatable["pods"], len(node.pods) + 1)
    affinity = asked.view.pod.spec.affinity
    of_nodes = affinity.node_affinity if affinity is not None else None
    for term in (
        of_nodes.required.node_selector_terms if of_nodes is not None and of_nodes.required else ()
    ):
        for requirement in term.match_expressions:
            if requirement.key in node.labels:
                yield WidenNodeAffinity(requirement.key, node.labels[requirement.key])
    size = node.allocatable.get("cpu", 0), node.allocatable.get("memory", 0)
    yield AddNode(node.name, *size)
    keys = {taint.key for taint in node.node.spec.taints if not taint.key.startswith(_TROUBLE)}
    if keys and keys.isdisjoint(CONTROL_PLANE):  # nobody copies a control plane to get a worker
        yield AddNode(node.name, *size, drops_taints=True)
    yield AddNode(
        node.name, *size, larger_resources=tuple(sorted(asked.view.spec_requests.items()))
    )


def _of_taints(node: NodeView) -> Iterator[Edit]:
    if node.node.spec.unschedulable:
        yield Uncordon(node.name)
    for taint in node.node.spec.taints:
        if not taint.key.startswith(_TROUBLE):
            yield AddToleration(taint)
            yield RemoveTaint(node.name, taint)


def _of_pod(view: PodView) -> Iterator[Edit]:
    spec = view.pod.spec
    for key, value in spec.node_selector.items():
        yield DropNodeSelector(key, value)
    affinity = spec.affinity
    if affinity is not None:
        if affinity.node_affinity is not None and affinity.node_affinity.required is not None:
            yield DropNodeAffinity("")
        for side, anti in ((affinity.pod_affinity, False), (affinity.pod_anti_affinity, True)):
            for term in side.required if side is not None else ():
                yield DropPodAffinity(term.topology_key, "", is_anti_affinity=anti)
                for wider in (ZONE, REGION):
                    if not anti and wider != term.topology_key:
                        yield WidenPodAffinity(term.topology_key, wider, "")
    for key in {constraint.topology_key for constraint in spec.topology_spread_constraints}:
        yield HonorTaints(key)
        yield CountOwnRevision(key)
        yield SpreadIfPossible(key)
        yield RaiseMaxSkew(key, 1, _WIDE)
    yield from _of_containers(view)


def _of_containers(view: PodView) -> Iterator[Edit]:
    yield InitStepsFirst((), ())
    if view.pod.spec.host_network:
        yield LeaveHostNetwork()
    for container in (*view.pod.spec.containers, *view.pod.spec.init_containers):
        for port in container.ports:
            if port.host_port:
                yield DropHostPort(port.host_port, port.protocol or "TCP")
        for resource in container.resources.requests:
            before = scheduler_amount(resource, container.resources.requests[resource])
            for after in {1, before // 2} - {0, before}:
                yield LowerRequest(resource, before, after, container.name)


def main(arguments: Sequence[str]) -> int:
    """Exit status 1 when a law is broken."""
    count, seed = int(arguments[0]), arguments[1]
    broken = [line for a in itertools.islice(drawn(seed), count) for line in unkept(a)]
    few = itertools.islice(drawn(f"{seed}-few", FEW), count * 2 // 5)
    broken += [line for asked in few for line in (*misordered(asked), *cheaper(asked))]
    sys.stdout.writelines(f"{line}\n" for line in broken)
    sys.stdout.write(f"{count} pods with their fixes followed, {len(broken)} laws broken\n")
    return 1 if broken else 0


if __name__ == "__main__":
    raise SystemExit(main(sys.argv[1:]))
