"""Reports the traffic of Services whose links hold, or cannot be resolved.

For example, a Service and its pods get a new label in one apply. The two agree in the end, but the
Service has no endpoints until the first new pod is Ready. That is a risk if a route or an address
names the Service, and otherwise a doubt. `links/services.py` finds a link that is broken for good.
"""

from collections.abc import Iterator, Sequence
from typing import Final, Literal, NamedTuple

from kschedx.base.record import replace
from kschedx.changes.deploy.target import CHANGED, Target
from kschedx.changes.detection.detectors.links import endpoints_risk
from kschedx.changes.detection.endpoints import (
    Endpoints,
    named_ports,
    port_key,
    unresolved_ports,
)
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.service_doubts import port_field, service_doubt
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.origin import ABOUT_MISSING_INPUT, RiskOrigin, SuspectField
from kschedx.changes.verdicts.repairs import FieldValue, Repair, Repairable
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Issue
from kschedx.model.api.core import Service, ServicePort
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.admission.webhooks import selects, service_pods
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import (
    pods_with_labels,
    template_of,
)
from kschedx.model.ecosystem.version_labels import VERSION_LABELS
from kschedx.model.snapshot.snapshot import key_of
lazy from kschedx.changes.detection.links.change import LinkedChange
lazy from kschedx.changes.detection.links.link import LostEndpoints
lazy from kschedx.changes.detection.links.used_services import user_of

_NOT_SIMULATED: Final = "and traffic is not simulated"


class _Loss(NamedTuple):
    """A loss of endpoints that the objects show. It is a risk if the Service is in use."""

    doubt: Doubt
    """What is reported if nothing is known to use the Service."""
    origin: RiskOrigin
    workload: ObjectName
    phase: Literal["now", "gap"]


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield an issue for each Service that may lose its pods, or loses them for a time."""
    losses = []
    for found in _find(change):
        if isinstance(found, Doubt):
            yield found
        else:
            losses.append(found)
    if losses:
        yield from _issues_by_use(losses, change)


def _issues_by_use(losses: Sequence[_Loss], change: ChangeResult) -> Iterator[Issue]:
    linked = LinkedChange.of(change)
    for doubt, origin, workload, phase in losses:
        if user := user_of(origin.object, linked.after):
            label = f"{origin.label}, and {user} sends to the Service"
            lost = LostEndpoints(replace(origin, label=label), workload, phase)
            yield endpoints_risk(lost, linked)
        else:
            yield doubt


def _find(change: ChangeResult) -> Iterator[Doubt | _Loss]:
    before = change.before
    after = change.world.snapshot
    endpoints = Endpoints(change)
    changed = [target for target in change.targets if target.difference == CHANGED]
    # Without a real cluster, the manifests have all known Services.
    if not (before.was_read(Service) or before.is_invented):
        for target in changed:
            if _may_leave_service(target, endpoints):
                yield _unread_services_doubt(target)

    with_new_selector = _keys_with_new_selector(change) if change.looks_ahead else set()
    for key in sorted(_affected_service_keys(change, changed, endpoints) | with_new_selector):
        old = before.get(Service, key)
        new = after.get(Service, key)
        served = service_pods(key, before) if old and old.has_endpoints else []
        if old and served and new and new.has_endpoints:
            is_moved = key in with_new_selector or old.spec.selector != new.spec.selector
            if doubt := _doubt_about_kept(old, new, served, endpoints, is_moved=is_moved):
                yield doubt
        elif old and served:
            yield from _doubts_about_detached(old, endpoints, is_deleted=new is None)
        elif new and new.has_endpoints and before.is_invented:
            yield from _doubts_without_cluster(new, endpoints)


def _doubts_about_detached(
    old: Service, endpoints: Endpoints, *, is_deleted: bool
) -> Iterator[Doubt]:
    """Yield a doubt if a Service is deleted or loses its selector, while its pods keep running."""
    if any(selects(old, pod) for _, pod in endpoints.pods_in(old.namespace)):
        what = "is deleted while its pods run" if is_deleted else "no longer follows its pods"
        subject = Uncertainty.DETACHED_SERVICE.of(is_deleted)
        yield service_doubt(old, f"{what}, {_NOT_SIMULATED}", subject=subject)


def _affected_service_keys(
    change: ChangeResult, changed: Sequence[Target], endpoints: Endpoints
) -> set[str]:
    """Return the keys of the written Services, and of all in a namespace whose pods change.

    `changed` are the written workloads that get a rollout.
    """
    after = change.world.snapshot
    shrunk = (target for target in change.targets if endpoints.shrinks(target.shown_name))
    namespaces = {target.shown_name.namespace for target in (*changed, *shrunk)}
    namespaces.update(pod.namespace for pod in endpoints.relabelled_pods())
    keys = {key for namespace in namespaces for key in after.in_namespace(Service, namespace)}
    if change.looks_ahead:
        keys.update(change.before.changed_keys(Service, after))
    return keys


def _keys_with_new_selector(change: ChangeResult) -> set[str]:
    """Return the keys of the Services whose selector any request changes, if only for a time."""
    keys: set[str] = set()
    for write in change.writes:
        if not isinstance(write.before.typed_object, Service):
            continue
        if any(difference.path[:2] == ("spec", "selector") for difference in write.changes):
            keys.add(key_of(write.before.typed_object))
    return keys


def _may_leave_service(target: Target, endpoints: Endpoints) -> bool:
    """Return whether the new pods lack a label or a named port that a Service may need."""
    old = template_of(target.stored or target.item)
    new = target.template
    lost_labels = old.metadata.labels.items() - new.metadata.labels.items()
    minor = endpoints.minor
    lost_ports = named_ports(old.spec, minor).keys() - named_ports(new.spec, minor).keys()
    return bool(lost_ports) or any(key not in VERSION_LABELS for key, _ in lost_labels)


def _unread_services_doubt(target: Target) -> Doubt:
    headline = f"the input has no Services, and one may lose the pods of {target.shown_name}"
    why = "they lose a label or a named port"
    return Doubt.of(
        RiskOrigin(target.shown_name, headline, why, about=ABOUT_MISSING_INPUT),
        DoubtCode.NOT_READ,
        details=Uncertainty.UNREAD_KIND.of(Service.kind_name),
    )


def _doubt_about_kept(
    old: Service, new: Service, served: Sequence[Pod], endpoints: Endpoints, *, is_moved: bool
) -> Doubt | _Loss | None:
    """Return the doubt about a Service that has had the pods `served`, and has some in the end.

    `is_moved` says whether any request changes its selector.
    """
    is_same = old.spec == new.spec
    if (
        is_same
        and not is_moved
        and not any(endpoints.shrinks(endpoints.workload_of(pod)) for pod in served)
    ):
        return None
    selected = endpoints.selected_by(new)
    if not selected:
        return None
    workload = selected[0].workload
    if endpoints.shrinks(workload) and _selects_only_some_pods(new, workload, endpoints):
        why = f"it selects only some pods of {workload}, and the change may remove those"
        subject = Uncertainty.SHRINKING_SELECTION.of(workload)
        return service_doubt(old, "may lead to no pod", why, subject=subject)
    if endpoints.lost_ports(old, new, served, (backend.pod for backend in selected)):
        return None

    # There is a gap if the Service stops using its old pods before a new pod is Ready.
    change = endpoints.change
    old_pods = pods_with_labels(change.before, new.namespace, new.spec.selector)
    still_selected = [pod for pod in old_pods if pod.ready]
    lost_ports = [] if is_moved else endpoints.lost_ports(old, new, served, still_selected)
    if not is_moved:
        has_gap = bool(lost_ports)
    elif change.commands:  # a script may wait for the new pods before it moves the Service
        requests = (command.end.request for command in change.commands)
        has_gap = any(key_of(new) in request.services_without_pods for request in requests)
    else:
        has_gap = not still_selected
    if not (has_gap and any(pod.ready for pod in served)):
        return None
    when = "for a time" if is_same else "until the first new one is Ready"
    what = f"leads to no pod {when}, {_NOT_SIMULATED}"
    doubt = service_doubt(old, what, subject=Uncertainty.ENDPOINT_GAP.of(is_same))
    if lost_ports and new.is_headless:  # its clients connect to the pods themselves
        return doubt
    name = ObjectName.of(new)
    when = "for a time" if is_same else "until the first new pod is Ready"
    if lost_ports:
        port = lost_ports[0]
        headline = f"{name} would have no endpoints for its port {port.port} {when}"
        why = f"the old pods have no port named {port.target_port}"
        field = port_field(port)
        repair = _port_for_both(new, port, served[0], selected[0].pod, endpoints.minor)
    else:
        headline = f"{name} would have no endpoints {when}"
        why = "its selector changes while it matches no Ready pod"
        why = why if is_same else "its new selector matches none of the old pods"
        field = SuspectField(("spec", "selector"))
        repair = None if is_same else _selector_for_both(new, served[0], workload, endpoints)
    origin = RiskOrigin(
        name,
        headline,
        why,
        facts=Repairable((repair,) if repair else ()),
        suspect_fields=(replace(field, object=name),),
    )
    return _Loss(doubt, origin, workload, "gap")


def _port_for_both(
    service: Service, port: ServicePort, old: Pod, new: Pod, minor: int
) -> Repair | None:
    """Return the repair that sends to a renamed port by its number; None if that moves too."""
    number = named_ports(new.spec, minor).get(port_key(port.target_port, port.protocol))
    if number not in named_ports(old.spec, minor).values():
        return None
    path = "spec", "ports", f"[{port.port}]", "targetPort"
    value = FieldValue(ObjectName.of(service), path, number)
    return Repair((value,), "the number of that port in the old and the new pods")


def _selector_for_both(
    service: Service, old: Pod, workload: ObjectName, endpoints: Endpoints
) -> Repair:
    """Return the repair that keeps the old pods selected until the new ones are Ready."""
    name = ObjectName.of(service)
    selector = service.spec.selector
    shared = selector.items() & old.labels.items()
    backends = endpoints.pods_in(service.namespace)
    if shared and all(owner == workload for owner, pod in backends if shared <= pod.labels.items()):
        keys = sorted(key for key, _ in selector.items() - shared)
        return Repair(tuple(FieldValue(name, ("spec", "selector", key), None) for key in keys))
    return Repair(action=f"change the selector of {name} only once the new pods are Ready")


def _selects_only_some_pods(service: Service, workload: ObjectName, endpoints: Endpoints) -> bool:
    """Return whether the selector needs a label that no remaining pod is known to have.

    An example is a role that an operator gives to one pod, which a scale-down may remove.
    """
    revision_key = endpoints.revision_label(workload)
    wanted = {(key, value) for key, value in service.spec.selector.items() if key != revision_key}
    return not any(wanted <= pod.labels.items() for _, pod in endpoints.pods_in(service.namespace))


def _doubts_without_cluster(service: Service, endpoints: Endpoints) -> Iterator[Doubt | _Loss]:
    """Yield a doubt if a Service does not fit the pods of the manifests, in `check --no-cluster`.

    The Service may be meant for pods of other manifests. So only a rollout that leaves the revision
    which it has selected all along is a loss.
    """
    backends = endpoints.pods_in(service.namespace)
    if not backends:
        return
    what = "may lead to no pod"
    if workload := endpoints.workload_selected_by_hash(service, backends):
        # The selector matches this workload, except for the hash of its template.
        key = endpoints.revision_label(workload)
        name = ObjectName.of(service)
        if endpoints.leaves_revision(workload, service):
            why = f"it selects by {key}, which changes with this rollout of {workload}"
            origin = RiskOrigin(workload, f"{name} {what}", why, about=str(name))
            doubt = Doubt.of(origin, DoubtCode.TRAFFIC, is_about_outcome=False)
            old = endpoints.change.before.get(Service, key_of(service))
            if old and old.spec.selector == service.spec.selector:
                field = SuspectField(("spec", "selector", key), object=name)
                headline = f"{name} would lose all its endpoints"
                loss = RiskOrigin(name, headline, why, suspect_fields=(field,))
                yield _Loss(doubt, loss, workload, "now")
            else:
                yield doubt
        else:
            yield service_doubt(
                service,
                what,
                f"the {key} of {workload} is not known",
                subject=Uncertainty.SELECTED_HASH.of(key, workload),
            )
        return
    selected = [backend for backend in backends if selects(service, backend.pod)]
    if not selected:
        if not _selects_a_template(service, endpoints.change):
            why = "it selects no pod of these manifests"
            yield service_doubt(service, what, why, subject=Uncertainty.SELECTED_PODS.of())
        return
    ports = unresolved_ports(service, (pod.spec for _, pod in selected), endpoints.minor)
    if ports and not any(endpoints.has_unknown_ports(workload) for workload, _ in selected):
        why = f"its pods in these manifests have no port named {ports[0].target_port}"
        yield service_doubt(
            service,
            what,
            why,
            port_field(ports[0]),
            subject=Uncertainty.TARGET_PORT.of(ports[0].target_port),
        )


def _selects_a_template(service: Service, change: ChangeResult) -> bool:
    """Return whether a Service fits a workload, even one without pods, as with `replicas: 0`."""
    return any(
        target.shown_name.namespace == service.namespace
        and service.spec.selector.items() <= target.template.metadata.labels.items()
        for target in change.targets
    )
