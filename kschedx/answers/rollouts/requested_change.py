"""Applies the options of `kschedx simulate-upgrade`, such as --image or --limits, to a workload.

The result is the new version of the workload, whose rollout is then simulated. `Rollable` is any
workload that has rollouts, and `NamedPods` is one that stands for the pods of an operator's
custom resource.
"""

from collections.abc import Mapping, Sequence

from kschedx.advice.searches.refusal_message import refusal_message
from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.record import Record, replace
from kschedx.base.similar import did_you_mean, likely_intended_name
from kschedx.changes.deploy.manifests.plan import ManifestChange
from kschedx.changes.scenarios.rollout.change import (
    default_change,
    is_under_way,
    with_image,
    with_limits,
    with_priority_class,
    with_replicas,
    with_requests,
)
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.node import Node
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY
from kschedx.model.api.workloads.named_pods import NamedPods
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.strategy import ROLLING_UPDATE
from kschedx.model.cluster.operated.places import ResourcePart
from kschedx.model.cluster.operated.pod_requests import raised_limits, refused_request
from kschedx.model.cluster.operated.pod_sets import with_value
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.compared_operators import COMPARED_OPERATORS
from kschedx.model.ecosystem.operators import OWNER_KINDS
from kschedx.model.ecosystem.owner_kind import RESOURCES
from kschedx.model.snapshot.custom_resources import TYPES
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.validation.formats import RESOURCE_NAME


class RequestedChange(Record):
    """The change to a workload that the user wants to simulate.

    An empty change means the rollout that is under way, or else a restart.
    """

    images: Sequence[tuple[str, str]] = ()
    """New images as (container name, image) pairs.

    The container name may be empty if the pod has only one container.
    """
    requests: Sequence[tuple[str, Mapping[str, str]]] = ()
    """New resource requests as (container, requests) pairs."""
    replicas: int | None = None
    manifest_change: ManifestChange | None = None
    """The new manifests from --to, and the previous manifests from --base."""
    limits: Sequence[tuple[str, Mapping[str, str]]] = ()
    """New resource limits as (container, limits) pairs."""
    priority_class: str | None = None
    """The name of the pods' new PriorityClass; empty to remove their class."""
    partition: int | None = None

    @property
    def has_edits(self) -> bool:
        return self.edits_pods or self.partition is not None

    @property
    def edits_pods(self) -> bool:
        """Whether the change is to the pods' template or number, and not only to the strategy."""
        edits_container = bool(self.images or self.requests or self.limits)
        return edits_container or self.priority_class is not None or self.replicas is not None


def apply_edits_or_restart(item: Rollable, change: RequestedChange, snapshot: Snapshot) -> Rollable:
    """Return the workload with the requested edits.

    If they leave its pods as they are, a rollout that is under way goes on. So does one that only
    the old partition holds. Otherwise the workload is restarted.
    """
    if not change.has_edits:
        return default_change(item, snapshot)
    edited = apply_requested_change(item, change, snapshot)
    if (
        change.edits_pods
        or item.not_simulated_reason
        or is_under_way(item.with_partition(0), snapshot)
    ):
        return edited
    return default_change(edited, snapshot)


def apply_requested_change(item: Rollable, change: RequestedChange, snapshot: Snapshot) -> Rollable:
    """Return the workload with the requested edits.

    Raises KschedxError for a change that does not apply to the workload.
    """
    if item.not_simulated_reason:
        # The answer will say that the workload is not simulated. It may have no template to change.
        return item
    for _, amounts in (*change.requests, *change.limits):
        for resource_name in amounts:
            _require_resource_name(resource_name, snapshot)
    before = item
    item = _with_edits(item, change)
    refusals = list(item.validate_update(before, (), ()))
    if (
        isinstance(item, NamedPods)
        and (change.requests or change.limits)
        and (resource := _build_changed_resource(item, snapshot))
    ):
        # An operator may reject the new requests in its webhook, or raise the limits to match them.
        if refusal := refused_request(resource):
            refusals.append(refusal)
        if resource.operator_additions.raises_limits:
            item = item.with_each_template(_raise_limits)
    if refusals:
        message = f"{ObjectName.of(item)}: {refusal_message(refusals[0])}"
        raise KschedxError("immutable-field", message)
    return item


def _require_resource_name(name: str, snapshot: Snapshot) -> None:
    """Raise UsageError if the API server accepts no request or limit with this name.

    The scheduler ignores such a name, so a simulation would find room for any amount.
    """
    if RESOURCE_NAME.accepts(name):
        return
    offered = {key for node in snapshot.all(Node).values() for key in node.status.allocatable}
    known = sorted(filter(RESOURCE_NAME.accepts, {CPU, MEMORY, EPHEMERAL_STORAGE, *offered}))
    # A name may be cut short, as "mem", or lack its domain, as "gpu" for "nvidia.com/gpu".
    meant = [other for other in known if other.rpartition("/")[2].startswith(name.lower())]
    if not meant and (intended := likely_intended_name(name, known)):
        meant = [intended]
    hint = did_you_mean(meant) or f"use {RESOURCE_NAME.description}, such as nvidia.com/gpu"
    raise UsageError("not-a-resource", f"{name!r} is not the name of a resource", hint=hint)


def _with_edits(item: Rollable, change: RequestedChange) -> Rollable:
    for container, image in change.images:
        item = with_image(item, container, image)
    for container, requests in change.requests:
        item = with_requests(item, container, requests)
    for container, limits in change.limits:
        item = with_limits(item, container, limits)
    if change.priority_class is not None:
        item = with_priority_class(item, change.priority_class)
    if change.partition is not None:
        item = _with_partition(item, change.partition)
    if change.replicas is not None:
        item = with_replicas(item, change.replicas)
    return item


def _build_changed_resource(item: NamedPods, snapshot: Snapshot) -> ResourcePart | None:
    """Return the custom resource of `item`, with the requests and limits of its main container.

    Return None if the resource describes several sets of pods, if the main container is unknown, or
    if kschedx's model of this operator was not compared with the real operator.
    """
    group_and_kind = (item.group, item.resource_kind)
    containers = item.template.spec.containers
    main = next((container for container in containers if container.name == item.container), None)
    if (
        group_and_kind not in COMPARED_OPERATORS
        or OWNER_KINDS[group_and_kind].part_paths
        or main is None
    ):
        return None
    stored = snapshot.custom_resource(*group_and_kind, item.namespace, item.name)
    path = OWNER_KINDS[group_and_kind].read_paths[RESOURCES]
    spec = with_value(stored.spec if stored else {}, path, as_document(main.resources))
    return ResourcePart(TYPES[group_and_kind](metadata=item.metadata, spec=spec))


def _raise_limits(template: PodTemplate) -> PodTemplate:
    """Return the template with each limit that is below its request raised to that request."""
    containers = []
    for container in template.spec.containers:
        stated = container.resources
        limits = {**stated.limits, **raised_limits(stated.requests, stated.limits)}
        containers.append(replace(container, resources=replace(stated, limits=limits)))
    return replace(template, spec=replace(template.spec, containers=tuple(containers)))


def _with_partition(item: Rollable, partition: int) -> Rollable:
    """Return the workload with this partition. Raises UsageError if it cannot have one."""
    if not item.takes_partition:
        raise UsageError(
            "no-partition",
            f"--partition does not apply to {ObjectName.of(item)}",
            hint=f"it is for a StatefulSet with the strategy {ROLLING_UPDATE}",
        )
    return item.with_partition(partition)
