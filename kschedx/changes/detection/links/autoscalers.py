"""The links from a HorizontalPodAutoscaler (HPA) to its workload, and to that workload's requests.

The API server accepts an HPA whose workload does not exist, and a workload without the request that
a target such as "70% of cpu" is relative to. Only the HPA's events then show that it does nothing.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

from kschedx.base.similar import likely_intended_name
from kschedx.base.words import inflect, noun_and_names
from kschedx.changes.deploy.target import image_repositories
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.links.selectors import has_name_of
from kschedx.changes.detection.suspects import in_pod
from kschedx.changes.verdicts.origin import RiskOrigin, SuspectField
from kschedx.changes.verdicts.repairs import FieldValue, Repair
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.pod import Container, Pod, PodTemplate
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.workload import Scalable, Workload
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.scheduling.accounting import Accounting
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.scalers import scaler_name
from kschedx.model.cluster.workloads.utilization import (
    DEFAULT_TARGET,
    UtilizationTarget,
    containers_without_request,
    measured_containers,
    utilization_targets,
)
from kschedx.model.ecosystem.replica_scalers import HPA, scaler_behind
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.field_path import Where
from kschedx.model.snapshot.kinds import BY_TYPE, WORKLOADS
from kschedx.model.snapshot.scale_targets import kinds_named_like, scaled_kinds
from kschedx.model.snapshot.served_api import needs_definition
from kschedx.model.snapshot.snapshot import key_of

_V1_METRICS: Final = "autoscaling.alpha.kubernetes.io/metrics"
"""The annotation in which autoscaling/v1 has its other metrics, which are not read."""
_API_VERSION: Final = SuspectField(("spec", "scaleTargetRef", "apiVersion"))


class _RequestKey(NamedTuple):
    scaler: ObjectName
    workload: ObjectName
    target: UtilizationTarget


def _kinds_of_target(scaler: HorizontalPodAutoscaler) -> list[type[Workload]]:
    """Return the kinds that an HPA's workload is meant to have; none if they are not known."""
    reference = scaler.spec.scale_target_ref
    # Any other group may have a kind of its own with that name.
    is_known_group = not needs_definition(reference.api_version) or any(
        reference.group in BY_TYPE[kind].groups for kind in WORKLOADS
    )
    return scaled_kinds(reference) or (kinds_named_like(reference) if is_known_group else [])


def workload_of(scaler: HorizontalPodAutoscaler, cluster: LinkedCluster) -> Workload | None:
    """Return the workload that an HPA scales; None if there is none of a known kind."""
    reference = scaler.spec.scale_target_ref
    kinds = scaled_kinds(reference)
    found = (cluster.get(kind, scaler.namespace, reference.name) for kind in kinds)
    return next(filter(None, found), None)


def _scaler_in(cluster: LinkedCluster, name: ObjectName) -> HorizontalPodAutoscaler | None:
    return cluster.get(HorizontalPodAutoscaler, name.namespace, name.name)


def _is_edited_directly(scaler: HorizontalPodAutoscaler) -> bool:
    """Return whether people write the HPA, and not a controller such as KEDA."""
    return scaler.metadata.controller is None and scaler_behind(scaler)[0] is HPA


# The workload


def touches_workload_links(changed: ChangedObject) -> bool:
    """Return whether an HPA is written, or a workload is deleted."""
    if changed.new is None:
        return isinstance(changed.old, Scalable)
    return changed.changes_spec_of(HorizontalPodAutoscaler)


def find_workload_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a link for each HPA whose workload has a kind that kschedx knows."""
    for namespace in namespaces:
        for scaler in cluster.objects(HorizontalPodAutoscaler, namespace):
            if not (kinds := _kinds_of_target(scaler)):
                continue
            name = ObjectName.of(scaler)
            workload = ObjectName(kinds[0].kind_name, namespace, scaler.spec.scale_target_ref.name)
            source = LinkEnd(name, SuspectField(("spec", "scaleTargetRef", "name")), workload.name)
            state = LinkState.HOLDS if workload_of(scaler, cluster) else LinkState.BROKEN
            yield Link((name, workload), source, LinkEnd(workload), state)


def explain_missing_workload(
    old: Link | None, new: Link, change: LinkedChange
) -> BrokenLink | None:
    """Explain an HPA whose workload does not exist, unless the app is simply removed."""
    name = new.source.object
    scaler = _scaler_in(change.after, name)
    assert scaler is not None
    assert new.target is not None
    missing = new.target.object
    intended = _intended_workload(scaler, change)
    if not scaled_kinds(scaler.spec.scale_target_ref):
        return _explain_wrong_group(scaler, new.target, intended, change)
    is_settled = change.after.has_all(_kinds_of_target(scaler)[0], name.namespace)
    may_be_made = change.may_make_services_in(name.namespace)
    if intended is None and (old or may_be_made or not is_settled):
        return None
    if intended is None:
        clause = f"{name} would scale nothing"
    else:
        clause = f"{name} would not scale {ObjectName.of(intended)}"
    is_only_kind_wrong = intended is not None and intended.name == missing.name
    field = SuspectField(("spec", "scaleTargetRef", "kind" if is_only_kind_wrong else "name"))
    if intended and is_only_kind_wrong and BY_TYPE[type(intended)].kind == missing.kind:
        field = _API_VERSION  # OpenKruise has a StatefulSet too
    source = LinkEnd(name, field, missing.name)
    absence = "does not exist" if is_settled else "is not in these manifests"
    return BrokenLink(
        _point_at(intended, scaler) if intended else (),
        source=source,
        target=new.target,
        stayed_behind=source,
        clause=clause,
        cause=f"it names {missing.kind} {missing.name}, which "
        f"{'the change deletes' if old else absence}",
    )


def _explain_wrong_group(
    scaler: HorizontalPodAutoscaler, end: LinkEnd, intended: Workload | None, change: LinkedChange
) -> BrokenLink:
    """Explain an HPA that looks for its workload in an API group without such a kind."""
    name = ObjectName.of(scaler)
    reference = scaler.spec.scale_target_ref
    named = change.after.get(_kinds_of_target(scaler)[0], name.namespace, reference.name)
    intended = named or intended
    source = LinkEnd(name, _API_VERSION, reference.name)
    group = f"the API group {reference.group}" if reference.group else "the core API group"
    return BrokenLink(
        _point_at(intended, scaler) if intended else (),
        source=source,
        target=end,
        stayed_behind=source,
        clause=f"{name} would not scale {ObjectName.of(intended) if intended else end.object}",
        cause=f"its target has apiVersion {reference.api_version}, and {group} has no "
        f"{reference.kind}",
    )


def _intended_workload(scaler: HorizontalPodAutoscaler, change: LinkedChange) -> Workload | None:
    """Return the workload that an HPA has scaled, or that it comes with; None if there is none."""
    name = ObjectName.of(scaler)
    sources = change.after.pod_sources(name.namespace)
    workloads = {each.name: each.item for each in sources if isinstance(each.item, Scalable)}
    before = _scaler_in(change.before, name)
    if before and (scaled := workload_of(before, change.before)):
        if ObjectName.of(scaled) in workloads:
            return workloads[ObjectName.of(scaled)]
        # A new workload with the image of a deleted one is the same app under another name.
        created = (changed.new for changed in change.changed.values() if changed.old is None)
        successors = [
            item
            for item in created
            if isinstance(item, Scalable)
            and item.namespace == name.namespace
            and image_repositories(item) & image_repositories(scaled)
        ]
        return successors[0] if len(successors) == 1 else None
    target = scaler.spec.scale_target_ref.name
    similar = likely_intended_name(target, (workload.name for workload in workloads))
    for workload, item in workloads.items():
        if workload.name in (target, similar) or has_name_of(name, workload):
            return item
    return None


def _point_at(workload: Workload, scaler: HorizontalPodAutoscaler) -> tuple[Repair, ...]:
    """Return the repair that makes an HPA name this workload."""
    if not _is_edited_directly(scaler):
        return (Repair(action=f"make {scaler_name(scaler)} scale {ObjectName.of(workload)}"),)
    reference = scaler.spec.scale_target_ref
    kind = BY_TYPE[type(workload)]
    values = {"name": workload.name} if reference.name != workload.name else {}
    if not reference.refers_to_kind(kind.kind):
        values["kind"] = kind.kind
    assumed_group = BY_TYPE[_kinds_of_target(scaler)[0]].groups[0]
    if kind.groups[0] != (reference.group if reference.api_version else assumed_group):
        values["apiVersion"] = kind.api_version
    name = ObjectName.of(scaler)
    fields = (FieldValue(name, ("spec", "scaleTargetRef", key), values[key]) for key in values)
    return (Repair(tuple(fields)),)


# The requests


def touches_request_links(changed: ChangedObject) -> bool:
    """Return whether an HPA is written, or a workload or a LimitRange may lose a request."""
    if isinstance(changed.old, Scalable) and changed.new is not None:
        return not _measurable(changed.old_templates) <= _measurable(changed.new_templates)
    if changed.old is not None and changed.changes_spec_of(LimitRange):
        return True
    return changed.new is not None and changed.changes_spec_of(HorizontalPodAutoscaler)


def _measurable(templates: Sequence[PodTemplate]) -> set[tuple[str, str]]:
    """Return the containers, and what each of them and each whole pod states a request for.

    An item is a container and a resource, either of which may be empty.
    """
    found: set[tuple[str, str]] = set()
    for template in templates:
        spec = template.spec
        stated = {
            container.name: {*container.resources.requests, *container.resources.limits}
            for container in measured_containers(
                Pod(metadata=template.metadata, spec=spec), DEFAULT_TARGET
            )
        }
        found.update((name, resource) for name in stated for resource in ("", *stated[name]))
        of_whole_pod = set.intersection(*stated.values()) if stated else set()
        if spec.resources is not None:
            of_whole_pod.update(spec.resources.requests, spec.resources.limits)
        found.update(("", resource) for resource in of_whole_pod)
    return found


def find_request_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a link for each utilization target of an HPA whose workload exists and is on."""
    for namespace in namespaces:
        for scaler in cluster.objects(HorizontalPodAutoscaler, namespace):
            workload = workload_of(scaler, cluster)
            if workload is None or not workload.replicas:
                continue
            name = ObjectName.of(scaler)
            end = LinkEnd(ObjectName.of(workload))
            if _lacks_metrics(scaler, cluster):
                yield Link(name, LinkEnd(name), end, LinkState.UNKNOWN)
            for target in _targets_of(scaler, cluster):
                pod = _next_pod(workload, cluster)
                holds = measured_containers(pod, target) and not _lacking(pod, target)
                yield Link(
                    _RequestKey(name, end.object, target),
                    LinkEnd(name, SuspectField(("spec", "metrics")), target.resource),
                    end,
                    LinkState.HOLDS if holds else LinkState.BROKEN,
                )


def _targets_of(scaler: HorizontalPodAutoscaler, cluster: LinkedCluster) -> list[UtilizationTarget]:
    """Return the known utilization targets of an HPA, which may be the default one."""
    if scaler.spec.metrics or scaler.spec.target_cpu_percent or _lacks_metrics(scaler, cluster):
        return utilization_targets(scaler)
    return [] if _V1_METRICS in scaler.metadata.annotations else [DEFAULT_TARGET]


def _lacks_metrics(scaler: HorizontalPodAutoscaler, cluster: LinkedCluster) -> bool:
    """Return whether an HPA is from an older snapshot, which lacks its metrics or a container."""
    spec = scaler.spec
    if spec.metrics or spec.target_cpu_percent:
        by_container = filter(None, (metric.container_resource for metric in spec.metrics))
        return not all(source.container for source in by_container)
    running = cluster.running
    stored = running.get(HorizontalPodAutoscaler, key_of(scaler))
    return stored is not None and not (running.is_invented or running.original_as_read(stored))


def explain_unread_metrics(old: Link | None, new: Link, change: LinkedChange) -> Doubt | None:
    """Doubt a workload that loses a request, if it is not known whether its HPA needs that."""
    assert new.target is not None
    workload = new.target.object
    changed = change.changed.get(workload)
    if changed is None or not touches_request_links(changed):
        return None
    scaler = new.source.object
    headline = f"{scaler} may need a request that {workload} loses"
    origin = RiskOrigin(workload, headline, "the input lacks its metrics", about=str(scaler))
    return Doubt.of(origin, DoubtCode.NOT_READ, is_about_outcome=False)


def _next_pod(workload: Workload, cluster: LinkedCluster) -> Pod:
    """Return a new pod, with the requests that limits, LimitRanges and webhooks give it."""
    return next_pod_of(workload, Admission(cluster.snapshot, Release()))


def _lacking(pod: Pod, target: UtilizationTarget) -> list[Container]:
    # An API server without pod-level resources drops them, so they count wherever they appear.
    return containers_without_request(pod, target, Accounting(uses_pod_level_resources=True))


def explain_missing_request(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a utilization that the HPA cannot compute for the pods of its workload."""
    key = new.key
    assert isinstance(key, _RequestKey)
    scaler = _scaler_in(change.after, key.scaler)
    assert scaler is not None
    workload = workload_of(scaler, change.after)
    assert workload is not None
    before = _scaler_in(change.before, key.scaler)
    old_workload = workload_of(before, change.before) if before else None
    # A workload that was off or had another name may have lacked the request all along.
    had_target = before is not None and key.target in _targets_of(before, change.before)
    if had_target and old_workload and _lacking(_next_pod(old_workload, change.before), key.target):
        return None
    pod = _next_pod(workload, change.after)
    resource = key.target.resource
    # Without a cluster, a LimitRange of other manifests may still supply the request.
    is_certain = change.after.has_all(LimitRange, key.scaler.namespace)
    if containers := _lacking(pod, key.target):
        names = [container.name for container in containers]
        containers_field = "initContainers" if containers[0].restartable else "containers"
        container_path = containers_field, Where(("name",), names[0])
        target = LinkEnd(key.workload, in_pod(*container_path, "name"))
        request = in_pod(*container_path, "resources", "requests", resource)
        stayed_behind = LinkEnd(key.workload, request)
        verb = inflect(len(names), "has", "have")
        lack = f"{noun_and_names('container', names)} {verb} no {resource} request"
        cause = f"its target is a percentage of the request, and {lack}"
        action = f"give {noun_and_names('container', names)} of {key.workload} a {resource} request"
        repairs = _restored_requests(workload, old_workload, containers, resource) or (
            Repair(action=action),
        )
    else:
        target = LinkEnd(key.workload, in_pod("containers", "name"))
        stayed_behind = new.source
        cause = f"it measures container {key.target.container}, which the pods do not have"
        repairs = _measure_other_container(scaler, pod, key.target)
        is_certain = True
    return BrokenLink(
        repairs,
        source=new.source,
        target=target,
        stayed_behind=stayed_behind,
        clause=f"{key.scaler} {'would' if is_certain else 'may'} "
        f"{'no longer' if old else 'not'} scale {key.workload} by {resource}",
        cause=cause,
        is_certain=is_certain,
    )


def _restored_requests(
    workload: Workload, old: Workload | None, containers: Sequence[Container], resource: str
) -> tuple[Repair, ...]:
    """Return the repair that gives containers their earlier request; none if one has had none."""
    if old is None:
        return ()
    spec = old.template.spec
    earlier = {each.name: each.resources for each in (*spec.containers, *spec.init_containers)}
    values = []
    for container in containers:
        resources = earlier.get(container.name)
        amount = resources and (resources.limits | resources.requests).get(resource)
        if not amount:
            return ()
        field = "initContainers" if container.restartable else "containers"
        path = "spec", "template", "spec", field, f"[{container.name}]", "resources", "requests"
        values.append(FieldValue(ObjectName.of(workload), (*path, resource), amount))
    return (Repair(tuple(values)),)


def _measure_other_container(
    scaler: HorizontalPodAutoscaler, pod: Pod, target: UtilizationTarget
) -> tuple[Repair, ...]:
    """Return the repair that measures the pod's only container, or one with a similar name."""
    names = [container.name for container in pod.spec.containers]
    intended = names[0] if len(names) == 1 else likely_intended_name(target.container, names)
    if not (intended and _is_edited_directly(scaler)):
        return ()
    paths = (
        ("spec", "metrics", f"[{index}]", "containerResource", "container")
        for index, metric in enumerate(scaler.spec.metrics)
        if metric.container_resource and metric.container_resource.container == target.container
    )
    return (Repair(tuple(FieldValue(ObjectName.of(scaler), path, intended) for path in paths)),)
