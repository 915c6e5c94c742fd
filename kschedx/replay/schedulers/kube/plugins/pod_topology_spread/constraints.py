"""Topology spread constraints, either a pod's own or the profile's defaults.

This module answers which constraints apply to a pod, and which pods and nodes each one counts. A
pod without `topologySpreadConstraints` is still spread: it gets the default constraints of the
scheduler's profile, with a selector that is built from its Services and its controller.

Upstream: plugins/podtopologyspread/common.go, plugin.go (v1.35.4), filterTopologySpreadConstraints,
buildDefaultConstraints, matchNodeInclusionPolicies, systemDefaultConstraints; plugins/helper/
spread.go, DefaultSelector, GetPodServices.
Differences: none.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.core import Service
from kschedx.model.api.label_syntax import label_key_error
from kschedx.model.api.pod import Toleration, TopologySpreadConstraint
from kschedx.model.api.release import Release
from kschedx.model.api.selectors import (
    EVERYTHING,
    NOTHING,
    Selector,
    SelectorError,
    from_labels,
    intern_selector,
    parse_label_selector,
)
from kschedx.model.api.workloads.replicaset import ReplicaSet, ReplicationController
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.scheduling.placement import (
    HOSTNAME,
    ZONE,
    RequiredNodeAffinity,
    untolerated_taints,
)
from kschedx.model.cluster.services import services_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.snapshot.snapshot import Snapshot

DO_NOT_SCHEDULE: Final = "DoNotSchedule"
SCHEDULE_ANYWAY: Final = "ScheduleAnyway"
SYSTEM_DEFAULTING: Final = "System"
"""The `defaultingType` that selects the built-in `SYSTEM_DEFAULTS`."""
LIST_DEFAULTING: Final = "List"
"""The `defaultingType` that selects the profile's `defaultConstraints`."""
SYSTEM_DEFAULTS: Final = (
    TopologySpreadConstraint(max_skew=3, topology_key=HOSTNAME, when_unsatisfiable=SCHEDULE_ANYWAY),
    TopologySpreadConstraint(max_skew=5, topology_key=ZONE, when_unsatisfiable=SCHEDULE_ANYWAY),
)
_HONOR: Final = "Honor"
_CONTROLLER_TYPES: Final[Mapping[tuple[str, str], type[Workload]]] = frozendict() | {
    ("v1", "ReplicationController"): ReplicationController,
    ("apps/v1", "ReplicaSet"): ReplicaSet,
    ("apps/v1", "StatefulSet"): StatefulSet,
}
"""Controller types, such as ReplicaSet, by (apiVersion, kind).

The default spread constraints use the selector of a pod's controller if it has one of these types.
"""


class SpreadConstraint(Record):
    """A parsed topology spread constraint."""

    topology_key: str
    max_skew: int
    selector: Selector
    """The label selector for the pods to count. Only pods in the same namespace count."""
    min_domains: int = 1
    """If fewer domains exist, the skew is computed against a global minimum of 0 pods."""
    honors_affinity: bool = True
    """Whether only nodes that match the pod's node affinity and nodeSelector are counted."""
    honors_taints: bool = False
    """Whether only nodes whose taints the pod tolerates are counted."""
    counts_index: int = 0
    """The index of this constraint in the list that holds the pod counts per domain.

    Before Kubernetes 1.33, constraints with the same topology key share one index.
    """
    empty_counts_all: bool = True
    """Whether an empty selector counts all pods of the namespace.

    Before 1.38, it counts no pods.
    """

    def includes_node(
        self, node: NodeView, tolerations: Sequence[Toleration], required: RequiredNodeAffinity
    ) -> bool:
        """Return whether the node, and the pods on it, take part in this constraint's counts.

        `tolerations` and `required`, the node affinity, are those of the pod being scheduled.
        """
        if self.honors_affinity and not required.matches(node):
            return False
        return not (
            self.honors_taints
            and node.node.spec.taints
            and untolerated_taints(node.node.spec.taints, tolerations)
        )

    def count_matching(self, namespace: str, cluster: ClusterView) -> Mapping[str, int]:
        """Count the namespace's pods that match the selector, by the name of their node.

        Terminating pods do not count. Upstream: countPodsMatchSelector.
        """
        if self.selector.empty and not self.empty_counts_all:
            return {}
        pods_by_node = cluster.select_pods(namespace, self.selector)
        return {
            name: sum([not pod.terminating for pod in pods]) for name, pods in pods_by_node.items()
        }


def has_all_keys(node: NodeView, constraints: Iterable[SpreadConstraint]) -> bool:
    """Return whether the node has a label for the topology key of every constraint."""
    for constraint in constraints:  # noqa: SIM110  # called for every node: a generator is slower
        if constraint.topology_key not in node.labels:
            return False
    return True


def spread_constraints(
    pod: PodView,
    defaults: Iterable[TopologySpreadConstraint],
    action: str,
    snapshot: Snapshot,
    release: Release,
) -> tuple[SpreadConstraint, ...]:
    """Return the pod's spread constraints whose whenUnsatisfiable equals `action`.

    A pod without any constraints of its own gets the defaults. Raises SelectorError for an invalid
    selector.
    """
    pod_constraints = pod.pod.spec.topology_spread_constraints
    constraints = [
        _parse_constraint(constraint, pod.labels, release)
        for constraint in pod_constraints or defaults
        if constraint.when_unsatisfiable == action
    ]
    if constraints and not pod_constraints:
        selector = _default_selector(pod, snapshot)
        if selector.empty:
            return ()  # without a Service or a controller, the pod has no peers to spread from
        constraints = [replace(constraint, selector=selector) for constraint in constraints]
    keys = list(dict.fromkeys(constraint.topology_key for constraint in constraints))
    numbered = []
    for index, parsed in enumerate(constraints):
        # Before 1.33, upstream keeps one count per topology key, not one per constraint.
        slot = index if release.minor >= 33 else keys.index(parsed.topology_key)
        # Selectors are compared by identity. `intern_selector` makes equal ones usable as cache
        # keys.
        numbered.append(
            replace(parsed, selector=intern_selector(parsed.selector), counts_index=slot)
        )
    return tuple(numbered)


def _parse_constraint(
    constraint: TopologySpreadConstraint, labels: Mapping[str, str], release: Release
) -> SpreadConstraint:
    """Parse a constraint for a pod with these labels. Raises SelectorError."""
    selector = parse_label_selector(constraint.label_selector)
    if release.enabled("MatchLabelKeysInPodTopologySpread"):
        # `matchLabelKeys` narrows the selector to the pods with this pod's values of those labels.
        pod_values = {key: labels[key] for key in constraint.match_label_keys if key in labels}
        if pod_values:
            selector = from_labels(pod_values).combine(selector)
    parsed = SpreadConstraint(
        constraint.topology_key,
        constraint.max_skew,
        selector,
        1 if constraint.min_domains is None else constraint.min_domains,
        empty_counts_all=release.is_at_least(38),
    )
    if not release.enabled("NodeInclusionPolicyInPodTopologySpread"):
        return parsed
    # By default, the node affinity is honored and taints are ignored.
    affinity_policy = constraint.node_affinity_policy
    taints_policy = constraint.node_taints_policy
    return replace(
        parsed,
        honors_affinity=affinity_policy in (None, _HONOR),
        honors_taints=taints_policy == _HONOR,
    )


def _owner_kind(pod: PodView) -> type[Workload] | None:
    """Return the type of the pod's controller; None if default constraints do not use it."""
    owner = pod.pod.metadata.controller
    return _CONTROLLER_TYPES.get((owner.api_version, owner.kind)) if owner is not None else None


def _default_selector(pod: PodView, snapshot: Snapshot) -> Selector:
    """Return the selector for default constraints, built from the pod's Services and controller.

    It is empty if the pod has neither.
    """
    match_labels: dict[str, str] = {}
    for service in services_of(pod, snapshot):
        match_labels |= service.spec.selector
    owner = pod.pod.metadata.controller
    kind = _owner_kind(pod)
    # A LeaderWorkerSet's pods really belong to StatefulSets, which a simulation leaves out. This
    # adds the selector that such a StatefulSet would have.
    match_labels |= workload_kind(owner).member_selector(pod.pod)
    if owner is None or kind is None:
        return from_labels(match_labels)
    controller = snapshot.get(kind, f"{pod.namespace}/{owner.name}")
    if isinstance(controller, ReplicationController):
        return from_labels(match_labels | controller.spec.selector)
    return from_labels(match_labels).combine(_selector_of(controller))


def _selector_of(controller: Workload | None) -> Selector:
    """Return a controller's selector, or EVERYTHING if it is missing, empty or invalid."""
    if controller is None:
        return EVERYTHING
    try:
        selector = parse_label_selector(controller.selector)
    except SelectorError:
        return EVERYTHING
    return EVERYTHING if selector is NOTHING else selector


def missing_kind_for_defaults(pod: PodView, snapshot: Snapshot) -> str:
    """Return a kind of object, such as "Service", that is needed but not in the snapshot.

    Default spread constraints need the Services and the pod's controller to build their selector.
    Returns "" if nothing is missing.
    """
    for kind in (Service, _owner_kind(pod)):
        if kind is not None and not snapshot.was_read(kind):
            return kind.kind_name
    return ""


def default_constraints_error(kind: str, constraints: Sequence[TopologySpreadConstraint]) -> str:
    """Return why the scheduler would reject these PodTopologySpread arguments, or "".

    `kind` is the `defaultingType`, and `constraints` are the `defaultConstraints`.
    Upstream: ValidatePodTopologySpreadArgs.
    """
    if kind not in (SYSTEM_DEFAULTING, LIST_DEFAULTING):
        return f"defaultingType: {kind!r} is neither {SYSTEM_DEFAULTING} nor {LIST_DEFAULTING}"
    if kind == SYSTEM_DEFAULTING and constraints:
        return f"defaultingType: {SYSTEM_DEFAULTING} goes with no defaultConstraints"
    seen: set[tuple[str, str]] = set()
    for index, constraint in enumerate(constraints):
        problem = _default_constraint_error(constraint)
        key_and_action = constraint.topology_key, constraint.when_unsatisfiable
        if not problem and key_and_action in seen:
            problem = f"repeats {constraint.topology_key} with {constraint.when_unsatisfiable}"
        if problem:
            return f"defaultConstraints[{index}]: {problem}"
        seen.add(key_and_action)
    return ""


def _default_constraint_error(constraint: TopologySpreadConstraint) -> str:
    """Return why the scheduler would reject one of the `defaultConstraints`, or ""."""
    if constraint.max_skew <= 0:
        return f"maxSkew: {constraint.max_skew} is not positive"
    if label_key_error(constraint.topology_key):
        return f"topologyKey: {constraint.topology_key!r} is not a label key"
    if constraint.when_unsatisfiable not in (DO_NOT_SCHEDULE, SCHEDULE_ANYWAY):
        return f"whenUnsatisfiable: neither {DO_NOT_SCHEDULE} nor {SCHEDULE_ANYWAY}"
    if constraint.label_selector is not None:
        return "labelSelector: a default constraint takes none"
    return ""
