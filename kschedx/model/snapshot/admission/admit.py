"""The changes that an API server's admission plugins and pod strategy make to a new object.

A pod from a manifest or a simulation has never been through an API server. Before kschedx can
schedule it, it needs what the server would add: the requests from a LimitRange, its priority, the
default tolerations and the settings of its RuntimeClass. Likewise, a new claim gets the default
StorageClass, and a new node the taints for its conditions.

Upstream: plugin/pkg/admission/{limitranger,priority,defaulttolerationseconds,runtimeclass},
plugin/pkg/admission/storage/storageclass/setdefault, pkg/registry/core/pod/strategy.go,
pkg/util/tolerations/tolerations.go, pkg/controller/nodelifecycle (v1.35.4).
Differences: nothing is rejected. If a server would reject an object, the object is kept and a note
is added. A pod keeps the status, node and priority in its manifest. An object with a `metadata.uid`
comes from an API server and is not changed.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property, partial
from typing import Any, Final

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import LabelSelector, LabelSelectorRequirement, Object, StringMap
from kschedx.model.api.node import NO_EXECUTE, NO_SCHEDULE, TAINT_PREFIX, UNSCHEDULABLE, Node, Taint
from kschedx.model.api.pod import (
    Container,
    Pod,
    PodAffinity,
    PodAffinityTerm,
    ResourceRequirements,
    Toleration,
)
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.quantity import Quantity, to_nano
from kschedx.model.api.release import Release
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass, RuntimeClass
from kschedx.model.api.selectors import IN, NOT_IN
from kschedx.model.api.storage import PersistentVolumeClaim, StorageClass
from kschedx.model.snapshot.admission.defaults import pod_defaults, with_pod_level_requests
from kschedx.model.snapshot.snapshot import Snapshot

_CONDITION_TAINTS: Final[Mapping[tuple[str, str], tuple[str, tuple[str, ...]]]] = frozendict() | {
    ("Ready", "False"): ("not-ready", (NO_SCHEDULE, NO_EXECUTE)),
    ("Ready", "Unknown"): ("unreachable", (NO_SCHEDULE, NO_EXECUTE)),
    ("MemoryPressure", "True"): ("memory-pressure", (NO_SCHEDULE,)),
    ("DiskPressure", "True"): ("disk-pressure", (NO_SCHEDULE,)),
    ("PIDPressure", "True"): ("pid-pressure", (NO_SCHEDULE,)),
    ("NetworkUnavailable", "True"): ("network-unavailable", (NO_SCHEDULE,)),
}
"""The taints that node conditions cause: (condition type, status) to (name, effects)."""
_TOLERATED_SECONDS: Final = 300
"""How long a pod tolerates a node that is not ready or unreachable, by default."""
_LIMIT_RANGER: Final = "kubernetes.io/limit-ranger"
"""The annotation that LimitRanger sets: "... set: cpu, memory request for container NAME"."""
_MAX_CANDIDATES_COMPARED: Final = 200
"""Maximum number of tolerations to compare pairwise, which takes quadratic time."""

Note = Callable[[str], None]
"""A function that records a note for the user, such as why a server would reject a pod."""


def with_admission(snapshot: Snapshot, server: Release) -> Snapshot:
    """Return the snapshot with admission applied to its new objects.

    Defaults must already be applied. Notes are added for objects that a server would reject, and
    for values that depend on objects missing from the snapshot.
    """
    admission = Admission(snapshot, server)
    notes = dict.fromkeys(snapshot.notes)
    objects: dict[type[Object], Mapping[str, Object]] = dict(snapshot.objects)

    def admit(item: Object) -> Object:
        if isinstance(item, Pod):
            pod, pod_notes = admission.admit_pod(item)
            notes.update(dict.fromkeys(pod_notes))
            return pod
        if isinstance(item, Node):
            return with_condition_taints(item)
        return admission.admit_claim(item) if isinstance(item, PersistentVolumeClaim) else item

    for kind in (Pod, Node, PersistentVolumeClaim):
        if admitted := {key: admit(item) for key, item in snapshot.unstored_objects(kind).items()}:
            objects[kind] = {**snapshot.all(kind), **admitted}
    return replace(snapshot, objects=objects, notes=tuple(notes))


class Admission(Record, dict=True):
    """The admission plugins of an API server that holds the objects of a snapshot."""

    snapshot: Snapshot
    release: Release
    """The Kubernetes release of the server, which decides the feature gates."""

    def admit_pod(self, pod: Pod) -> tuple[Pod, tuple[str, ...]]:
        """Return a new pod as an API server would store it, and notes about any problems."""
        notes: list[str] = []
        pod = self._with_default_resources(pod)
        pod = self._with_priority(pod, notes.append)
        tolerations = (*pod.spec.tolerations, *_default_tolerations(pod.spec.tolerations))
        pod = pod.with_spec(tolerations=tolerations)
        pod = self._with_runtime_class(pod, notes.append)
        pod = with_label_keys(pod, self.release)
        enabled = self.release.enabled
        # With the second gate, pod-level requests get their defaults after admission, not before.
        if enabled("PodLevelResources") and enabled("PodLevelResourcesFixDefaulting"):
            pod = with_pod_level_requests(pod, without_limits=True)
        if not pod.status.phase:
            pod = replace(pod, status=replace(pod.status, phase="Pending"))
        pod = pod_defaults(pod, self.release)  # again, as for every stored pod that is read
        return pod, tuple(f"Pod {pod.key}: {note}" for note in notes)

    def admit_claim(self, claim: PersistentVolumeClaim) -> PersistentVolumeClaim:
        """Return a new claim with the default StorageClass filled in, if it sets no class."""
        if not claim.uses_default_class or not self._default_class:
            return claim
        return replace(claim, spec=replace(claim.spec, storage_class_name=self._default_class))

    @cached_property
    def _default_class(self) -> str | None:
        """Name of the newest default StorageClass. Ties are broken alphabetically."""
        defaults = [item for item in self.snapshot.all(StorageClass).values() if item.is_default]
        defaults.sort(key=lambda item: item.name)
        defaults.sort(key=lambda item: item.metadata.creation_timestamp or "", reverse=True)
        return defaults[0].name if defaults else None

    @cached_property
    def limit_ranges(self) -> Mapping[str, Sequence[LimitRange]]:
        """LimitRanges by namespace, sorted by name; upstream uses no particular order."""
        limits: dict[str, list[LimitRange]] = {}
        for item in sorted(self.snapshot.all(LimitRange).values(), key=lambda item: item.name):
            limits.setdefault(item.namespace, []).append(item)
        return limits

    def default_resources(self, namespace: str) -> ResourceRequirements:
        """Return the default requests and limits of a namespace's containers.

        Upstream: limitranger, mergePodResourceRequirements.
        """
        requests: dict[str, Quantity] = {}
        limits: dict[str, Quantity] = {}
        for limit_range in reversed(self.limit_ranges.get(namespace, ())):  # the first one wins
            for limit in limit_range.spec.limits:
                if limit.type == "Container":
                    requests |= limit.default_request
                    limits |= limit.default
        return ResourceRequirements(requests, limits)

    def _with_default_resources(self, pod: Pod) -> Pod:
        """Give the containers the default requests and limits of the namespace's LimitRanges."""
        if pod.namespace not in self.limit_ranges:
            return pod
        defaults = self.default_resources(pod.namespace)
        return pod.with_containers(partial(with_missing_resources, defaults))

    @cached_property
    def _default_priority(self) -> PriorityClass | None:
        """The globalDefault PriorityClass. If there are several, the lowest value wins."""
        defaults = [
            priority_class
            for priority_class in self.snapshot.all(PriorityClass).values()
            if priority_class.global_default
        ]
        return min(defaults, key=lambda item: (item.value, item.name)) if defaults else None

    def _with_priority(self, pod: Pod, note: Note) -> Pod:
        """Set the pod's priority from its PriorityClass. Upstream: priority, admitPod."""
        name = pod.spec.priority_class_name
        priority_class = self.snapshot.get(PriorityClass, name) if name else self._default_priority
        if priority_class is not None:
            value = priority_class.value
            policy = priority_class.preemption_policy
            name = priority_class.name
        elif not name or name in SYSTEM_PRIORITIES:  # no class, or one that every cluster has
            value = SYSTEM_PRIORITIES.get(name, 0)
            policy = "PreemptLowerPriority"
        elif self.snapshot.was_read(
            PriorityClass
        ):  # the kind was read, so the class is really absent
            note(f"an API server would reject it: PriorityClass {name} does not exist")
            return pod
        else:
            note(f"its priority is unknown: the files do not contain PriorityClass {name}")
            return pod
        requested = pod.spec.priority
        if requested is not None and requested != value:
            expected = f"PriorityClass {name}" if name else "a pod without a class"
            note(f"an API server would reject its priority {requested}: {expected} has {value}")
            value = requested
        return pod.with_spec(
            priority=value,
            priority_class_name=name,
            preemption_policy=pod.spec.preemption_policy or policy,
        )

    def _with_runtime_class(self, pod: Pod, note: Note) -> Pod:
        """Apply the overhead, nodeSelector and tolerations of the pod's RuntimeClass.

        Upstream: runtimeclass, setOverhead and setScheduling.
        """
        name = pod.spec.runtime_class_name
        if name is None:
            return pod
        runtime = self.snapshot.get(RuntimeClass, name)
        if runtime is None:
            if self.snapshot.was_read(
                RuntimeClass
            ):  # the kind was read, so the class is really absent
                note(f"an API server would reject it: RuntimeClass {name} does not exist")
            else:
                note(f"its overhead is unknown: the files do not contain RuntimeClass {name}")
            return pod
        changes: dict[str, Any] = {}
        if runtime.overhead is not None:
            manifest_overhead = pod.spec.overhead
            class_overhead = runtime.overhead.pod_fixed
            if manifest_overhead and _amounts(manifest_overhead) != _amounts(class_overhead):
                note(f"an API server would reject its overhead: RuntimeClass {name} has another")
            else:
                changes["overhead"] = class_overhead
        if runtime.scheduling is not None:
            required = runtime.scheduling.node_selector
            selector = pod.spec.node_selector
            for key in sorted(required.keys() & selector.keys()):
                if required[key] != selector[key]:
                    note(
                        f"an API server would reject it: RuntimeClass {name} selects nodes "
                        f"with {key}={required[key]}, the pod {key}={selector[key]}"
                    )
            changes["node_selector"] = {**required, **selector}
            changes["tolerations"] = merge_tolerations(
                pod.spec.tolerations, runtime.scheduling.tolerations
            )
        return pod.with_spec(**changes)


def _amounts(resources: Mapping[str, Quantity]) -> dict[str, int]:
    """Return quantities as numbers, so that "1" and "1000m" compare as equal."""
    return {name: to_nano(quantity) for name, quantity in resources.items()}


def has_limit_range_default(pod: Pod, container: str, resource: str, side: str = "request") -> bool:
    """Return whether a container's request or limit for `resource` comes from a LimitRange.

    `side` is "request" or "limit". The answer is read from the annotation of LimitRanger.
    """
    entries = pod.metadata.annotations.get(_LIMIT_RANGER, "").partition("set: ")[2]
    for entry in entries.split("; "):
        # An entry is like "cpu, memory request for container app" or "... for init container x".
        resources, _, name = entry.partition(f" {side} for ")
        if name.endswith(f"container {container}") and resource in resources.split(", "):
            return True
    return False


def with_missing_resources(defaults: ResourceRequirements, container: Container) -> Container:
    """Fill in from `defaults` the requests and limits that the container does not set."""
    stated = container.resources
    requests = defaults.requests | stated.requests
    limits = defaults.limits | stated.limits
    return replace(container, resources=replace(stated, requests=requests, limits=limits))


def _default_tolerations(tolerations: Sequence[Toleration]) -> Iterator[Toleration]:
    """Yield the default tolerations that the pod does not have yet.

    They tolerate the `not-ready` and `unreachable` taints for five minutes.
    Upstream: defaulttolerationseconds.
    """
    for key in (f"{TAINT_PREFIX}not-ready", f"{TAINT_PREFIX}unreachable"):
        # An empty key or effect matches any.
        is_tolerated = any(
            toleration.key in (key, "") and toleration.effect in (NO_EXECUTE, "")
            for toleration in tolerations
        )
        if not is_tolerated:
            yield Toleration(
                key=key,
                operator="Exists",
                effect=NO_EXECUTE,
                toleration_seconds=_TOLERATED_SECONDS,
            )


def merge_tolerations(
    first: Sequence[Toleration], second: Sequence[Toleration]
) -> tuple[Toleration, ...]:
    """Join two lists of tolerations, dropping redundant ones. Upstream: MergeTolerations."""
    candidates = (*first, *second)
    if len(candidates) > _MAX_CANDIDATES_COMPARED:
        return tuple(dict.fromkeys(candidates))  # longer, but the same taints are tolerated
    kept: list[Toleration] = []
    for index, toleration in enumerate(candidates):
        later = (other for other in candidates[index + 1 :] if other != toleration)
        if not any(_covers(other, toleration) for other in (*kept, *later)):
            kept.append(toleration)
    return tuple(kept)


def _covers(wide: Toleration, narrow: Toleration) -> bool:
    """Return whether `wide` tolerates everything that `narrow` does, for at least as long."""
    if wide == narrow:
        return True
    matches_any_key = not wide.key and wide.operator == "Exists"
    if narrow.key != wide.key and not matches_any_key:
        return False
    if wide.effect and narrow.effect != wide.effect:
        return False
    if wide.effect == NO_EXECUTE and wide.toleration_seconds is not None:
        seconds = narrow.toleration_seconds
        if seconds is None or seconds > wide.toleration_seconds:
            return False
    if wide.operator in ("", "Equal"):
        return narrow.operator == "Equal" and narrow.value == wide.value
    return wide.operator == "Exists"


def with_label_keys(pod: Pod, server: Release) -> Pod:
    """Add `matchLabelKeys` and `mismatchLabelKeys` to the label selectors in the pod's spec.

    Each key becomes a requirement that uses the pod's own label value. For example, the key "app"
    in `matchLabelKeys` becomes "app In (web)" for a pod labelled app=web.
    Upstream: mutatePodAffinity, mutateTopologySpreadConstraints.
    """

    def extend_term(term: PodAffinityTerm) -> PodAffinityTerm:
        selector = _extend_selector(
            term.label_selector, pod.labels, term.match_label_keys, term.mismatch_label_keys
        )
        return replace(term, label_selector=selector)

    def extend_terms(terms: PodAffinity | None) -> PodAffinity | None:
        if terms is None:
            return None
        preferred = tuple(
            replace(weighted, pod_affinity_term=extend_term(weighted.pod_affinity_term))
            for weighted in terms.preferred
        )
        return replace(terms, required=tuple(map(extend_term, terms.required)), preferred=preferred)

    affinity = pod.spec.affinity
    if server.enabled("MatchLabelKeysInPodAffinity") and affinity is not None:
        affinity = replace(
            affinity,
            pod_affinity=extend_terms(affinity.pod_affinity),
            pod_anti_affinity=extend_terms(affinity.pod_anti_affinity),
        )
    constraints = pod.spec.topology_spread_constraints
    # Without the second gate, the scheduler evaluates the keys itself.
    if server.enabled("MatchLabelKeysInPodTopologySpread") and server.enabled(
        "MatchLabelKeysInPodTopologySpreadSelectorMerge"
    ):
        constraints = tuple(
            replace(
                constraint,
                label_selector=_extend_selector(
                    constraint.label_selector, pod.labels, constraint.match_label_keys
                ),
            )
            for constraint in constraints
        )
    return pod.with_spec(affinity=affinity, topology_spread_constraints=constraints)


def _extend_selector(
    selector: LabelSelector | None,
    labels: StringMap,
    match: Sequence[str],
    mismatch: Sequence[str] = (),
) -> LabelSelector | None:
    """Add an In requirement for each key in `match`, and a NotIn for each key in `mismatch`.

    The values come from `labels`. A key that is not in `labels` is skipped. If `selector` is None,
    return None.
    """
    added = tuple(
        LabelSelectorRequirement(key, operator, (labels[key],))
        for operator, keys in ((IN, match), (NOT_IN, mismatch))
        for key in keys
        if key in labels
    )
    if selector is None or not added:
        return selector
    return replace(selector, match_expressions=(*selector.match_expressions, *added))


def with_condition_taints(node: Node) -> Node:
    """Return the node with the taints that follow from its conditions and from a cordon.

    Upstream: the node lifecycle controller. A node without conditions counts as ready.
    """
    implied: list[Taint] = []
    for condition in node.status.conditions:
        if name_and_effects := _CONDITION_TAINTS.get((condition.type, condition.status)):
            name, effects = name_and_effects
            implied += (Taint(key=TAINT_PREFIX + name, effect=effect) for effect in effects)
    if node.spec.unschedulable:
        implied.append(UNSCHEDULABLE)
    present = {(taint.key, taint.effect) for taint in node.spec.taints}
    missing = tuple(taint for taint in implied if (taint.key, taint.effect) not in present)
    if not missing:
        return node
    return replace(node, spec=replace(node.spec, taints=(*node.spec.taints, *missing)))
