"""Karpenter's own messages, word for word, and the checks whose only result is such a message.

For example, Karpenter ignores a pod whose PersistentVolumeClaim does not exist, and
`pod_validation_error` returns its message about that. Answers may quote these texts. Do not reword
them: the tests in `tests/judges/karpenter` compare them with those of the real program. kschedx's
own wording is in `kschedx.diagnosis.autoscaling`.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/provisioner.go Validate,
pkg/controllers/provisioning/scheduling/{nodeclaim,scheduler,topologygroup,volumetopology}.go,
pkg/apis/v1/nodeclaim_validation.go, pkg/scheduling/{requirement,requirements}.go (v1.15.0).
"""

from collections.abc import Iterator
from typing import Final

from kschedx.model.api.label_syntax import label_key_error, label_value_error
from kschedx.model.api.numbers import parse_integer
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import (
    DOES_NOT_EXIST,
    GREATER_THAN,
    IN,
    LESS_THAN,
    NodeSelectorRequirement,
)
from kschedx.model.api.storage import PersistentVolume, PersistentVolumeClaim, StorageClass
from kschedx.model.ecosystem.karpenter import (
    ALIASES,
    AWS,
    CAPACITY_TYPE,
    CAPACITY_TYPES,
    NODE_POOL,
    RESTRICTED_DOMAINS,
    is_restricted_label,
    well_known_labels,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.autoscalers.karpenter.refusals import (
    GeneralRefusal,
    MinValuesNotMet,
    NodePoolRefusal,
    UnknownLabel,
)
from kschedx.replay.autoscalers.karpenter.requirements import (
    KarpenterRequirement,
    requirements_of_pod,
)
from kschedx.replay.autoscalers.karpenter.volumes import claim_names

# Why a NodePool is skipped. The first three texts come from those tests, not from Karpenter.
STATIC: Final = "static nodepool"
BEING_DELETED: Final = "nodepool is being deleted"
OTHER_PROVIDER: Final = "nodepool of another provider"
NOT_READY: Final = "ignoring nodepool, not ready"
ALL_TYPES_FILTERED_OUT: Final = "skipping, nodepool requirements filtered out all instance types"
NO_INSTANCE_TYPES: Final = "skipping, no resolved instance types found"

# The kinds of topology rules
SPREAD: Final = "topology spread"
AFFINITY: Final = "pod affinity"
ANTI_AFFINITY: Final = "pod anti-affinity"

# Why a pod is postponed until reserved capacity is free
RESERVED_BY_ANOTHER: Final = (
    "one or more instance types with compatible reserved offerings are available, "
    "but could not be reserved"
)
RESERVATIONS_FULL: Final = (
    "all compatible reserved offerings are full and no on-demand or spot fallback is available"
)
RESERVATION_LOST: Final = (
    "satisfying updated nodeclaim constraints would remove all compatible reserved offering options"
)

# Why no NodePool is tried
NO_NODE_POOLS: Final = GeneralRefusal("no dynamic nodepools found")
NO_USABLE_POOL: Final = GeneralRefusal(
    "nodepool requirements filtered out all available instance types"
)
DEVICE_CLAIMS: Final = GeneralRefusal(
    "pod has Dynamic Resource Allocation requirements that are not yet supported by Karpenter"
)
AVOIDS_KARPENTER: Final = (
    f"configured to not run on a Karpenter provisioned node (requirement={NODE_POOL} DoesNotExist)"
)

_BIND_COMPLETED: Final = "pv.kubernetes.io/bind-completed"
_MAX_VALUES_SHOWN: Final = 5
_LABEL_HELP: Final = (
    " as it might interfere with the internal provisioning logic; specify a well known label: "
    f"[{' '.join(sorted(well_known_labels(AWS)))}], "
    f"or a custom label that does not use a restricted domain: [{' '.join(RESTRICTED_DOMAINS)}]"
)
"""The long help text that Karpenter appends to its error about a restricted label."""


def requirement_text(requirement: KarpenterRequirement) -> str:
    """Format a requirement, such as "kubernetes.io/arch In [amd64 arm64]"."""
    return f"{requirement.key} {condition_text(requirement)}"


def condition_text(requirement: KarpenterRequirement) -> str:
    """Format a requirement without its label key, such as "In [amd64 arm64]"."""
    return f"{requirement.operator}{operands_text(requirement)}"


def operands_text(requirement: KarpenterRequirement) -> str:
    """Format the values and bounds, each after a space."""
    text = ""
    if requirement.values:
        text += f" [{values_text(requirement, ' ')}]"
    if requirement.at_least is not None:
        text += f" >={requirement.at_least}"
    if requirement.at_most is not None:
        text += f" <={requirement.at_most}"
    if requirement.min_values is not None:
        text += f" minValues {requirement.min_values}"
    return text


def values_text(requirement: KarpenterRequirement, separator: str) -> str:
    """Join the sorted values. A long list is cut off and ends with "and N others"."""
    text = separator.join(sorted(requirement.values)[:_MAX_VALUES_SHOWN])
    omitted = len(requirement.values) - _MAX_VALUES_SHOWN
    return f"{text} and {omitted} others" if omitted > 0 else text


def refusal_text(refusal: NodePoolRefusal) -> str:
    """Return Karpenter's message for a refusal for which kschedx has no wording of its own."""
    if isinstance(refusal, UnknownLabel):
        hint = f' (typo of "{refusal.resembles}"?)' if refusal.resembles else ""
        return f'label "{refusal.label}" does not have known values{hint}'
    if isinstance(refusal, MinValuesNotMet):
        return (
            "pod didn\N{RIGHT SINGLE QUOTATION MARK}t schedule because NodePool "
            "couldn\N{RIGHT SINGLE QUOTATION MARK}t meet minValues requirements, validating "
            "minValues, minValues requirement is not met for label(s) "
            f"(NodePool={refusal.node_pool}, label(s)=[{' '.join(refusal.labels)}])"
        )
    assert isinstance(refusal, GeneralRefusal)
    return refusal.text


def pod_validation_error(pod: Pod, snapshot: Snapshot, label_help: str = _LABEL_HELP) -> str:
    """Return Karpenter's reason for ignoring a pending pod; empty if it considers the pod.

    `label_help` is appended to an error about a restricted label. Pass "" for a shorter message.
    """
    reasons = []
    pool_requirement = requirements_of_pod(pod, preferences=True).get(NODE_POOL)
    if pool_requirement is not None and pool_requirement.operator == DOES_NOT_EXIST:
        reasons.append(AVOIDS_KARPENTER)
    for key, value in pod.spec.node_selector.items():
        reasons += _validation_errors(NodeSelectorRequirement(key, IN, (value,)), label_help)
    affinity = pod.spec.node_affinity
    if affinity is not None and affinity.required is not None:
        for term in affinity.required.node_selector_terms:
            if term.match_fields:
                reasons.append("node selector term with matchFields is not supported")
            for requirement in term.match_expressions:
                reasons += _validation_errors(requirement, label_help)
    reasons.append(_claim_error(pod, snapshot))
    return "; ".join(filter(None, reasons))


def _validation_errors(requirement: NodeSelectorRequirement, label_help: str) -> Iterator[str]:
    """Yield Karpenter's errors about one node selector requirement of a pod."""
    key = ALIASES.get(requirement.key, requirement.key)
    values = requirement.values
    operator = requirement.operator
    if is_restricted_label(key):
        yield f"using label {key} is not allowed{label_help}"
    if key == CAPACITY_TYPE and operator == IN and not set(values) & set(CAPACITY_TYPES):
        # This is how Go prints a set: "map[on-demand:{} reserved:{} spot:{}]".
        known = " ".join(f"{capacity_type}:{{}}" for capacity_type in sorted(CAPACITY_TYPES))
        shown = " ".join(values)
        yield (
            f"no valid values found in [{shown}] for {key}, expected one of: map[{known}], "
            f"got: [{shown}]"
        )
    if problem := label_key_error(key):
        yield f"key {key} is not a qualified name, {problem}"
    for value in values:
        if problem := label_value_error(value):
            yield f"invalid value {value} for key {key}, {problem}"
    if operator == IN and not values:
        yield f"key {key} with operator {operator} must have a value defined"
    if operator in (GREATER_THAN, LESS_THAN):
        bound = parse_integer(values[0]) if len(values) == 1 else None
        if bound is None or bound < 0:
            yield f"key {key} with operator {operator} must have a single positive integer value"


def _claim_error(pod: Pod, snapshot: Snapshot) -> str:
    """Return Karpenter's message if a claim makes it ignore the pod; empty if none does."""
    for name in claim_names(pod):
        claim = snapshot.get(PersistentVolumeClaim, f"{pod.namespace}/{name}")
        if claim is None:
            return (
                f'getting persistent volume claim, PersistentVolumeClaim "{name}" not found '
                f"(PersistentVolumeClaim={name})"
            )
        problem = _validate_claim(claim, snapshot)
        if problem:
            return problem
    return ""


def _validate_claim(claim: PersistentVolumeClaim, snapshot: Snapshot) -> str:
    """Return Karpenter's message if no new node could use the claim; empty if the claim is fine."""
    claim_field = f"PersistentVolumeClaim={claim.namespace}/{claim.name}"
    volume_name = claim.spec.volume_name
    class_name = claim.spec.storage_class_name or ""
    if claim.metadata.deletion_timestamp is not None:
        return f"persistentvolumeclaim is being deleted ({claim_field})"
    if claim.status.phase == "Lost":
        return (
            "persistentvolumeclaim bound to non-existent persistentvolume "
            f"(PersistentVolume={volume_name}, {claim_field})"
        )
    if volume_name:
        volume = snapshot.get(PersistentVolume, volume_name)
        context = f"(PersistentVolume={volume_name}, {claim_field}, StorageClass={class_name})"
        if volume is None:
            return f'failed to validate pvc, PersistentVolume "{volume_name}" not found {context}'
        if volume.metadata.deletion_timestamp is not None:
            return f"failed to validate pvc, persistentvolume is being deleted {context}"
        if _BIND_COMPLETED not in claim.metadata.annotations:
            return (
                "pvc is considered unbound because it does not contain annotation "
                f"(PersistentVolume={volume_name}, PersistentVolumeClaim={claim.name}, "
                f"annotation={_BIND_COMPLETED})"
            )
        return ""
    context = f"({claim_field}, StorageClass={class_name})"
    if not class_name:
        return f"unbound pvc must define a storage class {context}"
    storage_class = snapshot.get(StorageClass, class_name)
    if storage_class is None:
        return (
            "failed to validate pvc, failed to get storage class, "
            f'StorageClass.storage.k8s.io "{class_name}" not found {context}'
        )
    if storage_class.volume_binding_mode == "Immediate":
        return (
            "failed to validate pvc, "
            f"pvc with immediate volume binding mode must be bound {context}"
        )
    return ""
