"""Derives a workload from the pods of each custom resource whose operator runs named pods.

When a simulation starts, these pods become one `NamedPods` workload, which is in no snapshot.
`OrderedController` in `controllers/ordered.py` replaces them as the operator's row says. `check`
changes or creates that workload from the custom resources in the manifests
(`changes/deploy/operated/`).
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.named_pod import NamedPod
from kschedx.model.api.workloads.named_pods import NamedPods
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.accounting import Accounting
from kschedx.model.cluster.operators import Operated, operator_of_pod, whole_resource
from kschedx.model.cluster.ownership import Owner, owner_of
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.ecosystem.operator_pods import POD_RULES
from kschedx.model.ecosystem.pod_replacement import UNLISTED, PodReplacement, replacement_of
from kschedx.model.ecosystem.pod_rules import PodRules
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.controllers.facts import Basis

MAX_SET_SIZE: Final = 1000
"""Maximum number of pods that are listed for a StatefulSet, which may ask for two billion."""
_OTHER_OWNERS: Final = frozenset({"Node", "Pod", *WORKLOADS_BY_NAME}) - {StatefulSet.kind_name}
"""Kinds of direct owners whose pods no operator replaces by name."""


def may_own_named_pods(kind: str) -> bool:
    """Return whether an operator may replace the pods of this kind of direct owner by name."""
    return kind not in _OTHER_OWNERS


def named_pods(snapshot: Snapshot, pods: Iterable[Pod] | None = None) -> list[NamedPods]:
    """Return one workload for each custom resource with named pods, in O(pods).

    `pods` saves time. It must include all pods whose owner `may_own_named_pods`.
    """
    found: dict[tuple[str, str, str, str], list[Pod]] = {}
    plain_sets: set[tuple[str, str]] = set()
    for pod in snapshot.all(Pod).values() if pods is None else pods:
        owner = pod.metadata.controller
        if owner is None or not may_own_named_pods(owner.kind):
            continue
        if owner.kind == StatefulSet.kind_name and (pod.namespace, owner.name) in plain_sets:
            continue
        if pod.terminal and pod.metadata.generate_name and owner.kind != StatefulSet.kind_name:
            continue  # its successor has another name
        top = operator_of_pod(pod, snapshot)
        if top is None and owner.kind == StatefulSet.kind_name:
            plain_sets.add((pod.namespace, owner.name))
        elif top is not None and pod.spec.restart_policy in ("", "Always"):
            top = whole_resource(top, pod)
            found.setdefault((top.group, top.kind, top.name, pod.namespace), []).append(pod)
    items = [i for key in sorted(found) for i in _derive(Operated(*key[:3]), found[key], snapshot)]
    owners = Counter(map(Owner.of, items))  # kinds of two API groups could share a name
    return [item for item in items if owners[Owner.of(item)] == 1]


def replacement_for(item: NamedPods) -> PodReplacement:
    """Return the row that says how the workload's operator replaces pods."""
    return replacement_of(item.group, item.resource_kind) or UNLISTED


def basis_of(item: NamedPods) -> Basis:
    """Return how the way in which the workload's pods are replaced is known."""
    row = replacement_for(item)
    if row.is_compared or not item.deletes_pods:
        return Basis.COMPARED
    return Basis.ASSUMED if row is UNLISTED else Basis.SOURCE


def has_bad_health(item: Workload, snapshot: Snapshot) -> bool:
    """Whether the workload's custom resource reports a health that its operator reacts to."""
    if not isinstance(item, NamedPods):
        return False
    stored = snapshot.custom_resource(item.group, item.resource_kind, item.namespace, item.name)
    return stored is not None and stored.health in dict(replacement_for(item).bad_health)


def _derive(top: Operated, pods: Sequence[Pod], snapshot: Snapshot) -> Iterator[NamedPods]:
    row = replacement_of(top.group, top.kind)
    if row is None:
        return
    pods = sorted(pods, key=_largest_first)
    sets = [_stateful_set_of(pod, snapshot) for pod in pods]
    built_in = all(item is not None and item.replaces_pods for item in sets)
    if not (row.deletes_pods or built_in):
        return
    item = NamedPods(
        metadata=ObjectMeta(name=top.name, namespace=pods[0].namespace),
        group=top.group,
        resource_kind=top.kind,
        pods=tuple(
            _named_pod(pod, controller, row) for pod, controller in zip(pods, sets, strict=True)
        ),
        deletes_pods=not built_in,
        container=POD_RULES.get((top.group, top.kind), PodRules()).container,
    )
    for stateful_set in {
        controller.name: controller for controller in sets if controller is not None
    }.values():
        # A StatefulSet may still lack pods, or have some that it is about to remove.
        if 0 < stateful_set.replicas <= MAX_SET_SIZE and not stateful_set.first_ordinal:
            item = item.with_set_size(stateful_set.name, stateful_set.replicas)
    yield item


def _largest_first(pod: Pod) -> tuple[int, int, str]:
    requests = PodView.of(pod, Accounting.of(Release())).spec_requests
    return -requests.get(CPU, 0), -requests.get(MEMORY, 0), pod.name


def _stateful_set_of(pod: Pod, snapshot: Snapshot) -> StatefulSet | None:
    owner = owner_of(pod.metadata)
    if owner is None or owner.kind != StatefulSet.kind_name:
        return None
    return snapshot.get(StatefulSet, f"{owner.namespace}/{owner.name}")


def _named_pod(pod: Pod, stateful_set: StatefulSet | None, row: PodReplacement) -> NamedPod:
    controller = next(each for each in pod.metadata.owner_references if each.controller)
    metadata = ObjectMeta(labels=pod.labels, annotations=pod.metadata.annotations)
    template = PodTemplate(metadata=metadata, spec=replace(pod.spec, node_name=""))
    return NamedPod(
        pod.name,
        controller,
        pod.labels,
        template if stateful_set is None else stateful_set.template,
        init_containers_follow=row.init_containers_follow,
    )
