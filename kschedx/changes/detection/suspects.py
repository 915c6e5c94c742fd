"""Finds the manifest fields that may be at fault for a problem, so that `check` can quote a line.

If a pod gets no node for lack of CPU, the "suspect" is the CPU request of its largest container.
The functions return several `SuspectField`s in order of preference, and the first one that the
manifest really has is reported. In a path, `Where` picks the item of a list, as in
`containers[name=web]`. Without it, the first item that has the rest of the path is used.

`Evidence` is what a replay of the scheduler has found about a pod, and a `Diagnosis` is the
conclusion, with a code such as "nodes-full".
"""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Final

from kschedx.changes.verdicts.origin import SuspectField
from kschedx.model.api.pod import PodSpec
from kschedx.model.api.quantity import PODS, to_nano
from kschedx.model.api.validation import InvalidField, ValidationFault
from kschedx.model.cluster.admission.pod_creation import CreationRefusal, ResourceRefusal
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.storage.claims import named_claims
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.field_path import Where
from kschedx.replay.engine.causes import claims, neighbours, placement, room
lazy from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
lazy from kschedx.diagnosis.diagnoses.nodes.taints import near_tolerations
lazy from kschedx.diagnosis.evidence import Evidence

_REQUIRED: Final = "requiredDuringSchedulingIgnoredDuringExecution"
_NODE_AFFINITY: Final = ("affinity", "nodeAffinity", _REQUIRED, "nodeSelectorTerms")
_SPREAD: Final = ("topologySpreadConstraints", Where(("whenUnsatisfiable",), "DoNotSchedule"))


def in_pod(*path: str | int | Where) -> SuspectField:
    """Name a field of the pod spec, such as "priorityClassName", as a possible cause."""
    return SuspectField(path, is_in_pod_spec=True)


def fields_at(*paths: str) -> tuple[SuspectField, ...]:
    """Name manifest fields, such as "spec.strategy.type", as possible causes.

    Anything in square brackets is dropped from a path.
    """
    return tuple(SuspectField(tuple(re.sub(r"\[[^]]*\]", "", path).split("."))) for path in paths)


STRATEGY: Final = fields_at(
    *(
        f"spec.{strategy}.{field}"
        for strategy in ("updateStrategy", "rolloutStrategy.rollingUpdateConfiguration")
        for field in ("maxUnavailable", "maxSurge")
    ),
    *(f"spec.strategy.canary.{field}" for field in ("maxSurge", "antiAffinity", "trafficRouting")),
    *(
        f"spec.{strategy}{field}"
        for strategy in ("strategy", "updateStrategy")
        for field in (".rollingUpdate.maxUnavailable", ".rollingUpdate.maxSurge", ".type", "")
    ),
)
"""The fields of the update strategy, in all kinds of workloads."""
BUDGET_LIMIT: Final = fields_at("spec.maxUnavailable", "spec.minAvailable")
PRIORITY_CLASS: Final = (in_pod("priorityClassName"),)


_FREE_TEXT: Final = frozenset(
    {"annotations", "args", "binaryData", "command", "data", "httpHeaders", "stringData", "value"}
    | {"options", "parameters", "volumeAttributes"}
)
"""The fields that can hold anything, such as credentials. Their values are not quoted."""


def fields_for_invalid(refused: InvalidField) -> tuple[SuspectField, ...]:
    """Return a field that the API server refuses, followed by its parents.

    The parents are needed if the manifest lacks the field, because removing it is what is refused.
    """
    # A key such as "[data]" stands for the item of a list that has this name.
    path = tuple(
        Where(("metadata", "name"), str(key)[1:-1]) if str(key).startswith("[") else key
        for key in refused.path or refused.field.split(".")
    )
    # Nothing is known about the value of an unknown field, so it may be a credential too.
    # A malformed variable, such as `name: A=b`, can have its value in any of its fields.
    is_free_text = not _FREE_TEXT.isdisjoint(path) or "env" in path[-3:]
    may_be_secret = refused.fault is ValidationFault.UNKNOWN_FIELD or (
        refused.fault is ValidationFault.VALUE and is_free_text
    )
    suspects = []
    for length in range(len(path), 0, -1):
        if isinstance(path[length - 1], str):  # a path must end with a key
            suspects.append(SuspectField(path[:length], hides_value=may_be_secret))
    return tuple(suspects)


def replica_fields(count: int) -> tuple[SuspectField, ...]:
    """Return `spec.replicas` and `spec.parallelism` as fields to blame for the number of pods.

    A field is blamed only if its value is `count`. If it differs, an autoscaler has overridden it.
    """
    return tuple(
        SuspectField(("spec", Where((key,), str(count)), key))
        for key in ("replicas", "parallelism")
    )


def request_fields(spec: PodSpec, resource: str, side: str = "requests") -> Iterator[SuspectField]:
    """Yield the fields that set a pod's request or limit for a resource.

    They are the pod-level field, and those of the container with the largest amount. `side` is
    "requests" or "limits".
    """
    yield in_pod("resources", side, resource)
    amounts = {
        container.name: to_nano(getattr(container.resources, side).get(resource, 0))
        for container in (*spec.containers, *spec.init_containers)
    }
    if any(amounts.values()):
        yield from container_resource_fields(max(amounts, key=amounts.__getitem__), resource, side)


def container_resource_fields(name: str, resource: str, side: str) -> Iterator[SuspectField]:
    """Yield the fields that set a container's request or limit for a resource."""
    for key in (side, "limits"):  # a limit is also the default of its request
        for group in ("containers", "initContainers"):
            yield in_pod(group, Where(("name",), name), "resources", key, resource)


def fields_for_obstacle(obstacle: StartObstacle) -> tuple[SuspectField, ...]:
    """Return the fields that may hold what keeps a pod from starting."""
    if required := obstacle.missing_object:
        # A ConfigMap or Secret can be named by one variable, by `envFrom` or by a volume.
        kind = required.kind[0].lower() + required.kind[1:]  # "configMap" or "secret"
        by_name = Where(("name",), required.name)
        in_key_ref: tuple[str | Where, ...] = ("name",)
        if required.key:
            in_key_ref = (Where(("key",), required.key), "key")
        in_volume = "secretName" if kind == "secret" else "name"
        return (
            in_pod("containers", "env", "valueFrom", f"{kind}KeyRef", by_name, *in_key_ref),
            in_pod("containers", "envFrom", f"{kind}Ref", by_name, "name"),
            in_pod("volumes", kind, Where((in_volume,), required.name), in_volume),
            in_pod("volumes", "projected", "sources", kind, by_name, "name"),
            in_pod("initContainers", "env", "valueFrom", f"{kind}KeyRef", by_name, *in_key_ref),
            in_pod("initContainers", "envFrom", f"{kind}Ref", by_name, "name"),
        )
    if obstacle.container:
        container = Where(("name",), obstacle.container)
        groups = ("containers", "initContainers")
        return tuple(in_pod(group, container, *obstacle.path) for group in groups)
    # `value` is the field's value if that looks like a slip. `path` is in the pod spec here.
    if obstacle.value:
        *parents, key = obstacle.path
        return (in_pod(*parents, Where((key,), obstacle.value), key), in_pod(parents[0]))
    return (in_pod(*obstacle.path), in_pod(obstacle.path[0])) if obstacle.path else ()


def claim_name_fields(claim: str) -> Iterator[SuspectField]:
    """Yield the field with which a pod uses the claim "namespace/name"."""
    name = claim.rpartition("/")[2]
    yield in_pod("volumes", "persistentVolumeClaim", Where(("claimName",), name), "claimName")


def fields_for_refusal(refusal: CreationRefusal) -> tuple[SuspectField, ...]:
    """Return the fields that make the API server reject a pod for a reason other than a quota."""
    if isinstance(refusal, ResourceRefusal):
        return tuple(container_resource_fields(refusal.container, refusal.resource, refusal.side))
    if refusal.pod_field:
        return (in_pod(*refusal.pod_field),)
    return _FIELDS_BY_REFUSAL_CODE.get(refusal.code, ())


_FIELDS_BY_REFUSAL_CODE: Final = frozendict() | {
    "priority-class-missing": PRIORITY_CLASS,
    "runtime-class-missing": (in_pod("runtimeClassName"),),
    "service-account-missing": (in_pod("serviceAccountName"),),
}


def fields_for_quota(spec: PodSpec, resource: str) -> tuple[SuspectField, ...]:
    """Return the fields that use a resource of a quota, such as "limits.cpu"."""
    side = "limits" if resource.startswith("limits.") else "requests"
    return tuple(request_fields(spec, resource.removeprefix(f"{side}."), side))


def fields_for_diagnosis(diagnosis: Diagnosis, evidence: Evidence) -> tuple[SuspectField, ...]:
    """Return the manifest fields that keep a pod from getting a node; empty if none is to blame."""
    find = FINDER_BY_DIAGNOSIS.get(diagnosis.code)
    return (*dict.fromkeys(find(evidence) if find else ()), *oversized_requests(evidence))


def oversized_requests(evidence: Evidence) -> Iterator[SuspectField]:
    """Yield the fields of the requests that exceed the allocatable amount of every node."""
    causes = evidence.causes.all(room.InsufficientResource)
    too_small = Counter(cause.resource for cause in causes if cause.requested > cause.allocatable)
    for resource, nodes in too_small.items():
        if nodes == len(evidence.cluster.nodes):
            yield from request_fields(evidence.pod.spec, resource)


def fields_for_gang(codes: Iterable[str]) -> tuple[SuspectField, ...]:
    """Return the fields that keep a Volcano job waiting. `codes` are the reasons why it waits."""
    return fields_at(*(_FIELD_BY_GANG_CODE[code] for code in codes if code in _FIELD_BY_GANG_CODE))


_FIELD_BY_GANG_CODE: Final = frozendict() | {
    **dict.fromkeys(("queue-missing", "queue-not-open", "queue-full"), "spec.queue"),
    "too-few-pods": "spec.minAvailable",
}


def _blame_requests(evidence: Evidence) -> Iterator[SuspectField]:
    """Yield the resource requests to blame when the pod's nodes lack a resource, such as CPU.

    Only nodes that the pod may run on count. Nothing is yielded if some of them reject the pod for
    another reason.
    """
    shortage = evidence.shortage
    # `other_rejection_groups` are the nodes with another reason. No request sets the number of pods
    # on a node.
    if shortage is not None and not shortage.other_rejection_groups and shortage.resource != PODS:
        yield from request_fields(evidence.pod.spec, shortage.resource)


def _blame_node_rules(evidence: Evidence) -> Iterator[SuspectField]:
    """Yield the node selectors and affinity terms to blame, starting with the most failed key."""
    selector = evidence.pod.spec.node_selector
    causes = evidence.causes.all(placement.NodeAffinityMismatch)
    failed = Counter(
        (requirement.key, requirement.values) for cause in causes for requirement in cause.failed
    )
    for (key, values), _ in failed.most_common():
        if values == (selector.get(key),):
            yield in_pod("nodeSelector", key)
        yield in_pod(*_NODE_AFFINITY, "matchExpressions", Where(("key",), key), "key")
    yield from (in_pod("affinity", "nodeAffinity"), in_pod("nodeSelector"))


def _blame_near_tolerations(evidence: Evidence) -> Iterator[SuspectField]:
    """Yield the fields by which the pod's tolerations narrowly miss a taint."""
    for _, index, field in near_tolerations(evidence):
        key = evidence.pod.spec.tolerations[index].key
        yield in_pod("tolerations", Where(("key",), key), field)


def _blame_tolerations_or_node_rules(evidence: Evidence) -> Iterator[SuspectField]:
    """Yield the fields to blame when the nodes that a pod selects are tainted."""
    yield from (*_blame_near_tolerations(evidence), *_blame_node_rules(evidence))


def _blame_tolerations(evidence: Evidence) -> Iterator[SuspectField]:
    yield from (*_blame_near_tolerations(evidence), in_pod("tolerations"))


def _blame_spread(evidence: Evidence, field: str = "maxSkew") -> Iterator[SuspectField]:
    """Yield `field` of each topology spread constraint whose skew would be too large."""
    for key in dict.fromkeys(c.topology_key for c in evidence.causes.all(neighbours.SkewTooLarge)):
        yield in_pod(*_SPREAD, Where(("topologyKey",), key), field)


def _blame_topology_keys(evidence: Evidence) -> Iterator[SuspectField]:
    """Yield the topology keys of the pod's rules that name a label which nodes lack."""
    for spread in evidence.causes.all(neighbours.SpreadLabelMissing):
        yield in_pod(*_SPREAD, Where(("topologyKey",), spread.topology_key), "topologyKey")
    for term in evidence.causes.all(neighbours.AffinityLabelMissing):
        key = Where(("topologyKey",), term.topology_key)
        yield in_pod("affinity", "podAffinity", _REQUIRED, key, "topologyKey")


def _blame_host_ports(evidence: Evidence) -> Iterator[SuspectField]:
    for port in dict.fromkeys(str(cause.port) for cause in evidence.causes.all(room.HostPortTaken)):
        for key in ("hostPort", "containerPort"):  # with hostNetwork, they are the same
            for group in ("containers", "initContainers"):
                yield in_pod(group, "ports", Where((key,), port), key)


def _claims_at_fault(evidence: Evidence) -> list[str]:
    """Return the PersistentVolumeClaims to blame for a pod that cannot be scheduled.

    These are the claims for which the scheduler rejects nodes. If there are none and the pod has
    only one claim, that claim is blamed.
    """
    named = [cause.claim for cause in evidence.causes.all(claims.ClaimCause)]
    named += [cause.claim for cause in evidence.causes.all(room.ClaimInUse)]
    claim_keys = [f"{evidence.pod.namespace}/{name}" for name in named_claims(evidence.pod.spec)]
    return list(dict.fromkeys(named)) or (claim_keys if len(claim_keys) == 1 else [])


def _blame_claims(evidence: Evidence, *field: str) -> Iterator[SuspectField]:
    """Yield the manifest fields to blame for a volume claim that blocks the pod.

    First comes `field` in the claim's spec, which may be in a PersistentVolumeClaim, a
    StatefulSet's claim template or an ephemeral volume. Then come the fields that name the claim.
    """
    pod = evidence.pod
    for claim in _claims_at_fault(evidence):
        name = claim.rpartition("/")[2]
        # A StatefulSet names a claim TEMPLATE-POD, and an ephemeral volume names it POD-VOLUME.
        template = Where(("metadata", "name"), name.removesuffix(f"-{pod.name}"))
        ephemeral = (Where(("name",), name.removeprefix(f"{pod.name}-")), "ephemeral")
        if field:
            item = ObjectName("PersistentVolumeClaim", pod.namespace, name)
            yield SuspectField(("spec", *field), object=item)
            yield SuspectField(("spec", "volumeClaimTemplates", template, "spec", *field))
            yield in_pod("volumes", *ephemeral, "volumeClaimTemplate", "spec", *field)
        yield from claim_name_fields(claim)
        yield SuspectField(("spec", "volumeClaimTemplates", template, "metadata", "name"))
        yield in_pod("volumes", *ephemeral)


def _blame_devices(evidence: Evidence) -> Iterator[SuspectField]:
    """Yield the pod's device claims, and its extended resources, which devices may provide."""
    yield in_pod("resourceClaims")
    for resource in sorted(name for name in evidence.attempt.pod.spec_requests if "/" in name):
        yield from request_fields(evidence.pod.spec, resource)


def _blame_scheduling_group(_: Evidence) -> Iterator[SuspectField]:
    """Yield the fields with which a pod joins a group that is scheduled together."""
    yield from (in_pod("schedulingGroup"), in_pod("workloadRef"))


def _always_blame(*path: str) -> Callable[[Evidence], Iterator[SuspectField]]:
    """Return a finder that blames one field of the pod spec, whatever the evidence says."""
    return lambda _: iter([in_pod(*path)])


_FINDERS: Final[Mapping[Callable[[Evidence], Iterator[SuspectField]], tuple[str, ...]]] = (
    frozendict()
    | {
        _blame_requests: (
            "nodes-full",
            "pod-too-large",
            "resource-missing",
            "resource-used-up",
            "room-reserved",
            "daemon-node-full",
            "devices-unhealthy",
            "request-raised",
            "autoscaler-held-back",
            "preemption-refused",
        ),
        _blame_node_rules: (
            "no-matching-node",
            "outdated-node-rule",
            "named-node-missing",
            "invalid-comparison",
        ),
        _blame_tolerations_or_node_rules: ("selected-nodes-tainted",),
        _blame_tolerations: ("all-tainted", "control-plane-only"),
        _always_blame("affinity", "podAntiAffinity"): ("kept-apart", "more-replicas-than-domains"),
        _always_blame("affinity", "podAffinity"): (
            "no-partner",
            "partner-pending",
            "partner-misplaced",
        ),
        _blame_spread: ("spread-blocked",),
        lambda evidence: _blame_spread(evidence, "minDomains"): ("too-few-domains",),
        _blame_topology_keys: ("topology-label-missing",),
        _blame_host_ports: ("host-port-in-use",),
        _blame_claims: (
            "claim-missing",
            "claim-terminating",
            "foreign-claim",
            "claim-tied-to-node",
            "volume-lost",
            "volume-in-use",
            "volume-in-zone",
            "volume-on-node",
            "volume-node-gone",
            "volume-unreachable",
            "volume-limit",
            "volume-label-conflict",
            "volumes-apart",
        ),
        lambda evidence: _blame_claims(evidence, "storageClassName"): (
            "class-missing",
            "no-default-class",
            "no-matching-volume",
            "class-topology",
            "provisioner-absent",
            "provisioning-failed",
            "volume-not-created",
            "driver-not-on-node",
            "storage-capacity-not-published",
        ),
        lambda evidence: _blame_claims(evidence, "resources", "requests", "storage"): (
            "storage-full",
        ),
        _blame_devices: (
            "device-claim-not-created",
            "device-claim-unusable",
            "device-claim-full",
            "device-class-missing",
            "device-selector-fails",
            "devices-in-use",
            "devices-out-of-reach",
            "no-devices-published",
            "unsuitable-devices",
        ),
        _always_blame("nodeName"): ("claim-needs-scheduler",),
        _blame_scheduling_group: ("gang-incomplete",),
        _always_blame("schedulingGates"): ("scheduling-gated",),
        _always_blame("schedulerName"): ("unknown-scheduler", "other-scheduler"),
    }
)
"""Each function that finds the fields at fault, with the codes of the diagnoses that it serves."""
FINDER_BY_DIAGNOSIS: Final = frozendict() | {
    code: find for find, codes in _FINDERS.items() for code in codes
}
"""The function that finds the fields at fault, by the code of a diagnosis."""
