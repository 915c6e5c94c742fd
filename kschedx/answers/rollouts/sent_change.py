"""Sends the edit of `kschedx simulate-upgrade` to the simulated API server, as `try` does.

An option such as `--image` becomes a patch of the fields that it changes. The server validates and
stores that patch, and the rollout is simulated with what it has stored. `Rollable` is any workload
that has rollouts. `NamedPods` is one that stands for the pods of an operator's custom resource. It
has no template to patch, so the rules of its operator take the place of the server.
"""

from kschedx.advice.searches.refusal_message import refusal_message
from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.nested_values import leaves_in, value_at, with_field
from kschedx.base.record import Record, replace
from kschedx.base.similar import did_you_mean, likely_intended_name
from kschedx.model.api.change import three_way_merge
from kschedx.model.api.facts import NO_FACTS
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.meta import with_facts
from kschedx.model.api.node import Node
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.quantity import CPU, EPHEMERAL_STORAGE, MEMORY
from kschedx.model.api.release import Release
from kschedx.model.api.validation import InvalidField, RefusalAdvice, ValidationFault
from kschedx.model.api.workloads.named_pods import NamedPods
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import RESTARTED_AT
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.operated.places import ResourcePart
from kschedx.model.cluster.operated.pod_requests import raised_limits, refused_request
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import is_custom_workload
from kschedx.model.ecosystem.compared_operators import COMPARED_OPERATORS
from kschedx.model.ecosystem.operators import OWNER_KINDS
from kschedx.model.ecosystem.owner_kind import RESOURCES
from kschedx.model.snapshot.custom_resources import TYPES
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.apiserver.method import RolloutIntent, next_restart_time
from kschedx.replay.apiserver.server import Server
from kschedx.replay.apiserver.validation.formats import RESOURCE_NAME
from kschedx.replay.apiserver.write import Refused, Write


class SentChange(Record):
    """What the API server makes of an edit."""

    item: Rollable
    """The workload as the server stores it or, if the edit is refused, as it was asked for."""
    writes: tuple[Write, ...] = ()
    refusal: InvalidField | None = None
    """The reason for which the server refuses the edit; None if it accepts it."""


def send_change(old: Rollable, new: Rollable, snapshot: Snapshot, release: Release) -> SentChange:
    """Send the patch that turns the workload `old` into `new`.

    Raises KschedxError if an operator would refuse the change, or if no server checks the template
    and it names no valid resource.
    """
    if new == old:
        return SentChange(old)
    if isinstance(new, NamedPods):
        _require_resource_names(new, snapshot)
        return SentChange(_as_operator_applies(old, new, snapshot))
    server = Server(snapshot, release)
    source = _template_source(old, snapshot)
    if source is None:
        if is_custom_workload(new.kind):
            _require_resource_names(new, snapshot)
        return _patch(server, old, new)

    # An Argo Rollout with a `workloadRef` has its template in a Deployment, and the rest in itself.
    of_source = _patch(server, source, source.with_template(new.template))
    of_item = _patch(server, old, new.with_template(old.template))
    item = new.with_template_of(of_source.item)
    return SentChange(
        item, (*of_source.writes, *of_item.writes), of_source.refusal or of_item.refusal
    )


def _template_source(item: Rollable, snapshot: Snapshot) -> Rollable | None:
    """Return the workload whose pod template `item` borrows; None if it has its own."""
    reference = item.template_source
    if reference is None or reference.kind not in WORKLOADS_BY_NAME:
        return None
    source = snapshot.get(WORKLOADS_BY_NAME[reference.kind], f"{item.namespace}/{reference.name}")
    return source if isinstance(source, Rollable) else None


def _patch(server: Server, old: Rollable, new: Rollable) -> SentChange:
    """Write the fields in which `new` differs from `old`, and keep all that their type lacks."""
    if new == old:
        return SentChange(old)
    if server.snapshot.get(type(old), key_of(old)) != old:
        # The manifests of --to have changed the workload, so the input's document is out of date.
        server.known.store(ObjectName.of(old), server.known.snapshot_version_of(old))
    document = server.document(old)
    before = as_document(old)
    is_restart = new.template.metadata.facts.restart != old.template.metadata.facts.restart
    after = as_document(_with_restart_time(new) if is_restart else new)
    for path, _ in (*leaves_in(before), *leaves_in(after)):
        value = value_at(after, path)
        if value != value_at(before, path):
            document = with_field(document, path, value)
    write = server.update(old, document, "kubectl-patch", RolloutIntent(is_restart=is_restart))
    if isinstance(write, Refused):
        return SentChange(new, (write,), _explained_refusal(write, new, server.snapshot))
    assert isinstance(write.item, Rollable)
    # The document lacks what kschedx knows from the manifests of --to, such as a changed `env`.
    template = write.item.template
    facts = three_way_merge(NO_FACTS, template.metadata.facts, old.template.metadata.facts)
    if facts == template.metadata.facts:
        return SentChange(write.item, (write,))
    return SentChange(write.item.with_template(with_facts(template, facts)), (write,))


def _with_restart_time(item: Rollable) -> Rollable:
    """Return the workload with the annotation that `kubectl rollout restart` would write."""
    time = next_restart_time(*item.templates)

    def annotate(template: PodTemplate) -> PodTemplate:
        annotations = {**template.metadata.annotations, RESTARTED_AT: time}
        return replace(template, metadata=replace(template.metadata, annotations=annotations))

    return item.with_each_template(annotate)


def _explained_refusal(write: Refused, new: Rollable, snapshot: Snapshot) -> InvalidField:
    """Return the refusal to report, with a hint if it is about a misspelt resource."""
    refusals = write.validation.refusals
    name = _invalid_resource_name(new)
    for refusal in refusals:
        if name and name in refusal.path:
            return replace(refusal, remedy=RefusalAdvice(_hint_for_resource_name(name, snapshot)))
    # Requests that do not suit their limits come last, as their fixes mend nothing else.
    return min(refusals, key=lambda refusal: refusal.fault is ValidationFault.RESOURCES)


def _require_resource_names(item: Rollable, snapshot: Snapshot) -> None:
    """Raise UsageError if no pod can have one of the workload's requests or limits.

    The scheduler ignores such a name, so a simulation would find room for any amount.
    """
    if name := _invalid_resource_name(item):
        hint = _hint_for_resource_name(name, snapshot)
        raise UsageError("not-a-resource", f"{name!r} is not the name of a resource", hint=hint)


def _invalid_resource_name(item: Rollable) -> str:
    """Return the first name among the requests and limits that is no resource; else empty."""
    for template in item.templates:
        for container in containers_of(template.spec):
            for name in (*container.resources.requests, *container.resources.limits):
                if not RESOURCE_NAME.accepts(name):
                    return name
    return ""


def _hint_for_resource_name(name: str, snapshot: Snapshot) -> str:
    """Return a hint on which resource an invalid name may stand for."""
    offered = {key for node in snapshot.all(Node).values() for key in node.status.allocatable}
    known = sorted(filter(RESOURCE_NAME.accepts, {CPU, MEMORY, EPHEMERAL_STORAGE, *offered}))
    # A name may be cut short, as "mem", or lack its domain, as "gpu" for "nvidia.com/gpu".
    meant = [other for other in known if other.rpartition("/")[2].startswith(name.lower())]
    if not meant and (intended := likely_intended_name(name, known)):
        meant = [intended]
    return did_you_mean(meant) or f"use {RESOURCE_NAME.description}, such as nvidia.com/gpu"


def _as_operator_applies(old: Rollable, new: NamedPods, snapshot: Snapshot) -> Rollable:
    """Return the workload with the limits that its operator raises to match the new requests.

    Raises KschedxError if the operator's webhook refuses those requests.
    """
    old_resources = [container.resources for container in containers_of(old.template.spec)]
    new_resources = [container.resources for container in containers_of(new.template.spec)]
    resource = _build_changed_resource(new, snapshot) if old_resources != new_resources else None
    if resource is None:
        return new
    if refusal := refused_request(resource):
        raise KschedxError("immutable-field", f"{ObjectName.of(new)}: {refusal_message(refusal)}")
    return (
        new.with_each_template(_raise_limits) if resource.operator_additions.raises_limits else new
    )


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
    spec = with_field(stored.spec if stored else {}, path, as_document(main.resources) or None)
    return ResourcePart(TYPES[group_and_kind](metadata=item.metadata, spec=spec))


def _raise_limits(template: PodTemplate) -> PodTemplate:
    """Return the template with each limit that is below its request raised to that request."""
    containers = []
    for container in template.spec.containers:
        stated = container.resources
        limits = {**stated.limits, **raised_limits(stated.requests, stated.limits)}
        containers.append(replace(container, resources=replace(stated, limits=limits)))
    return replace(template, spec=replace(template.spec, containers=tuple(containers)))
