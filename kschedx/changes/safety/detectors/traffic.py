"""The Services that a change separates from their pods.

Upstream: endpointslice/utils.go getEndpointPorts, FindPort (v1.35.4). A port with a number may work
although no container declares it.
"""

from collections.abc import Iterable, Iterator, Set
from functools import cache, partial
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import noun_and_names
from kschedx.changes.deploy.target import CHANGED, Target
from kschedx.changes.risks.origin import OF_INPUT, RiskOrigin, Suspect
from kschedx.changes.risks.risk import Doubt, DoubtCode, Issue, Risk, RiskCode, RiskTopic
from kschedx.changes.safety import suspects
from kschedx.changes.safety.result import ChangeResult
from kschedx.diagnosis.fixes.edits.manual import ManualStep
from kschedx.diagnosis.fixes.fix import Fix
from kschedx.diagnosis.fixes.remedy_kinds import RemedyKind
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.core import Service, ServicePort
from kschedx.model.api.json_patch import escape_key
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.ownership import Owner, owner_of, pods_in_namespace, template_of
from kschedx.model.cluster.printed_commands import patch_command
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.webhooks import selects, service_pods
from kschedx.model.snapshot.files.field_path import Where
from kschedx.model.snapshot.snapshot import key_of

_ABOUT: Final = "traffic"
_VERSION_LABELS: Final = ("app.kubernetes.io/version", "chart", "helm.sh/chart")
"""The labels that change with each release, so that no Service selects them."""
_Backend = tuple[ObjectName, Pod]
"""A pod that runs after the change, with its workload."""


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield the written Services, and those of written workloads, that lead to no pod."""
    before, now = change.before, change.world.snapshot
    keys = set(before.changed_keys(Service, now)) if change.looks_ahead else set()
    changed = [each for each in change.targets if each.change == CHANGED]
    if not (before.read(Service) or before.assumed_nodes):
        yield from map(_services_not_read, filter(_may_leave_service, changed))
    keys.update(_reselecting(change) if change.looks_ahead else ())
    for namespace in {each.shown.namespace for each in changed}:
        keys.update(now.in_namespace(Service, namespace))
    backends, stuck = cache(partial(_backends, change)), _keeping_old_pods(change)
    for key in sorted(keys):
        old, new = before.get(Service, key), now.get(Service, key)
        pods = backends(key.partition("/")[0], stuck)
        served = service_pods(key, before)
        if old and served and new and new.spec.selector:
            owners = {_workload_of(pod, change) for pod in served}
            issues = list(_of_kept(change, old, new, owners, pods))
            if stuck & owners and not issues:
                later = _of_kept(change, old, new, owners, backends(new.namespace, frozenset()))
                what = "would lose endpoints once the rollout completes"
                issues += (_doubt(old, what, e.cause) for e in later if isinstance(e, Risk))
            yield from issues
        elif old and not new and any(selects(old, pod) for _, pod in pods if old.spec.selector):
            yield _doubt(old, "no longer leads to its pods, and traffic is not simulated")
        elif new and before.assumed_nodes and new.spec.selector and pods:
            yield from _of_unknown(new, pods)


def _reselecting(change: ChangeResult) -> set[str]:
    """Return the keys of the Services whose selector any request changes, if only for a time."""
    return {
        key_of(write.old)
        for write in change.writes
        if isinstance(write.old, Service)
        and any(each.path[:2] == ("spec", "selector") for each in write.changes)
    }


def _may_leave_service(target: Target) -> bool:
    """Return whether the new pods lack a label or a named port that a Service may need."""
    old, new = template_of(target.before or target.item), target.template
    labels = old.metadata.labels.items() - new.metadata.labels.items()
    ports = _named_ports(old.spec).keys() - _named_ports(new.spec).keys()
    return bool(ports) or any(key not in _VERSION_LABELS for key, _ in labels)


def _services_not_read(target: Target) -> Doubt:
    headline = f"the input has no Services, and one may lose the pods of {target.shown}"
    why = "they lose a label or a named port"
    return Doubt.of(RiskOrigin(target.shown, headline, why, about=OF_INPUT), DoubtCode.NOT_READ)


def _backends(change: ChangeResult, namespace: str, stuck: Set[ObjectName]) -> list[_Backend]:
    """Return the pods of a namespace as they are once all rollouts but the `stuck` have ended."""
    replaced = change.rollouts_to_come.keys() - stuck
    coming = {t.shown: t for t in change.targets if t.shown in replaced and not t.refused}
    pods = (live for live in change.placed.world.store.pods.in_namespace(namespace) if live.active)
    found = [(_workload_of(live.pod, change), live) for live in pods]
    # Beside the old pods of a stuck rollout, a new one is no endpoint.
    serving = {name for name, live in found if live.ready and name in change.lacking_pods}
    return [
        (name, _rolled_out(live.pod, coming[name]) if name in coming else live.pod)
        for name, live in found
        if live.ready or name not in serving
    ]


def _keeping_old_pods(change: ChangeResult) -> frozenset[ObjectName]:
    """Return the workloads whose rollouts get stuck before their last old pod stops."""
    risks = [each for each in change.of_parts if isinstance(each, Risk)]
    stuck = {each.workload for each in risks if each.code is RiskCode.STUCK and each.is_certain}
    stuck.update(origin.object for _, origin in change.obstacles)
    down = {each.workload for each in risks if each.effect and each.effect.goes_down}
    return frozenset(filter(None, stuck - down))


def _rolled_out(pod: Pod, target: Target) -> Pod:
    """Return the successor of a pod. It keeps the labels that its controller adds."""
    old, new = template_of(target.before or target.item).metadata.labels, target.template
    labels = {k: v for k, v in pod.labels.items() if k not in old} | new.metadata.labels
    return Pod(metadata=replace(pod.metadata, labels=labels), spec=new.spec)


def _workload_of(pod: Pod, change: ChangeResult) -> ObjectName:
    store = change.placed.world.store
    return ObjectName(*store.top_owner(owner_of(pod.metadata) or Owner.of(pod)))


def _of_kept(
    change: ChangeResult, old: Service, new: Service, owners: Set[ObjectName], pods: list[_Backend]
) -> Iterator[Issue]:
    """Yield what a Service loses. `owners` are the workloads that it has served."""
    staying = [each for each in pods if each[0] in owners]
    selected, served = (
        [e for e in pods if selects(new, e[1])],
        service_pods(key_of(old), change.before),
    )
    if not selected:
        if staying or new.spec.selector != old.spec.selector:
            backend = staying[0] if staying else (_workload_of(served[0], change), served[0])
            yield from (
                [] if selects(new, backend[1]) else [_without_pods(change, old, new, backend)]
            )
        return
    broken = {port.port for port in _unresolved(old, served)}
    for port in _unresolved(new, [pod for _, pod in selected]):
        if port.port not in broken:
            yield _without_port(change, new, port, selected[0], served[0])
            return
    if any(pod.ready for pod in served) and _has_gap(change, old, new, broken):
        what = "leads to no pod until the first new one is Ready"
        what = "leads to no pod for a time" if old.spec == new.spec else what
        yield _doubt(old, f"{what}, and traffic is not simulated")


def _has_gap(change: ChangeResult, old: Service, new: Service, broken: set[int]) -> bool:
    """Return whether a Service leaves its pods before it has others."""
    pods = pods_in_namespace(change.before, new.namespace)
    ready = [pod for pod in pods if pod.ready and selects(new, pod)]
    if new.spec.selector == old.spec.selector and key_of(new) not in _reselecting(change):
        return any(port.port not in broken for port in _unresolved(new, ready))
    early = {key for each in change.commands for key in each.end.request.services_without_pods}
    return key_of(new) in early if change.commands else not ready


def _of_unknown(service: Service, pods: list[_Backend]) -> Iterator[Doubt]:
    """Without a cluster, pods of other manifests may be meant."""
    if not (selected := [pod for _, pod in pods if selects(service, pod)]):
        yield _doubt(service, "may lead to no pod", "it selects no pod of these manifests")
    for port in _unresolved(service, selected)[:1] if selected else ():
        why = f"its pods in these manifests have no port named {port.target_port}"
        yield _doubt(service, "may lead to no pod", why, _port_field(port))


def _unresolved(service: Service, pods: Iterable[Pod]) -> list[ServicePort]:
    names = {name for pod in pods for name in _named_ports(pod.spec)}
    named = (port for port in service.spec.ports if isinstance(port.target_port, str))
    return [
        port
        for port in named
        if port.target_port and _port_key(port.target_port, port.protocol) not in names
    ]


def _named_ports(spec: PodSpec) -> dict[str, int]:
    ports = (port for container in containers_of(spec) for port in container.ports)
    return {_port_key(port.name, port.protocol): port.container_port for port in ports if port.name}


def _port_key(name: object, protocol: str) -> str:
    """Return the name of a port with its protocol, as both must match. TCP is left out."""
    return str(name) if protocol in ("", "TCP") else f"{name}/{protocol}"


def _without_pods(change: ChangeResult, old: Service, new: Service, backend: _Backend) -> Risk:
    workload, pod = backend
    wrong = {k: v for k, v in new.spec.selector.items() if pod.labels.get(k) != v}
    has = ", ".join(f"{k}={pod.labels[k]}" if k in pod.labels else f"no label {k}" for k in wrong)
    origin = RiskOrigin(
        ObjectName.of(new),
        f"{ObjectName.of(new)} would lose all its endpoints",
        f"its selector no longer matches the pods of {workload}",
        (
            Row(Label.NEEDS, f"pods with {', '.join(f'{k}={v}' for k, v in wrong.items())}"),
            Row(Label.FOUND, f"the pods of {workload.kind} {workload.name} have {has}"),
        ),
        suspects=(
            *(Suspect(("spec", "selector", key), object=ObjectName.of(new)) for key in wrong),
            Suspect(("spec", "template", "metadata", "labels"), object=workload),
        ),
    )
    (key, *others), is_unchanged = wrong, old.spec.selector == new.spec.selector
    if is_unchanged and not others and key in pod.labels:
        origin = _followed(
            origin, ("spec", "selector", key), pod.labels[key], f"/spec/selector/{escape_key(key)}"
        )
    return _risk(origin, workload, change)


def _without_port(
    change: ChangeResult, service: Service, port: ServicePort, backend: _Backend, earlier: Pod
) -> Risk:
    (workload, pod), name = backend, ObjectName.of(service)
    wanted, ports = _port_key(port.target_port, port.protocol), _named_ports(pod.spec)
    number = _named_ports(earlier.spec).get(wanted)
    has = noun_and_names("port", list(ports)) if ports else "no named port"
    origin = RiskOrigin(
        name,
        f"{name} would lose all endpoints of its port {port.port}",
        f"its targetPort names no port of the pods of {workload}",
        (
            Row(Label.NEEDS, f"a container port named {wanted}"),
            Row(
                Label.FOUND,
                f"the pods of {workload.kind} {workload.name} have {'the ' if ports else ''}{has}",
            ),
        ),
        suspects=(
            replace(_port_field(port), object=name),
            replace(suspects.in_pod("containers", "ports", "name"), object=workload),
        ),
    )
    names = (key.partition("/")[0] for key in ports if ports[key] == number)
    if renamed := next((each for each in names if _port_key(each, port.protocol) in ports), None):
        path = "spec", "ports", f"[{port.port}]", "targetPort"
        origin = _followed(
            origin, path, renamed, f"/spec/ports/{service.spec.ports.index(port)}/targetPort"
        )
    return _risk(origin, workload, change)


def _port_field(port: ServicePort) -> Suspect:
    return Suspect(("spec", "ports", Where(("port",), str(port.port)), "targetPort"))


def _followed(origin: RiskOrigin, path: tuple[str, ...], value: str, pointer: str) -> RiskOrigin:
    """Add the change with which the Service follows its pods."""
    name = origin.object
    field = "targetPort" if path[1] == "ports" else f"selector.{path[-1]}"
    step = ManualStep(
        f"Set {field} of {name} to {value}, right after the change",
        (Row(Label.HARM, "until then, it leads to no new pod, and afterwards to no old one"),),
        command=patch_command(*name.parts, [{"op": "replace", "path": pointer, "value": value}]),
        result="it leads to the new pods",
        remedy=RemedyKind.CREATE_MISSING,
    )
    return replace(origin, counterpart=(name, path, value), fixes=(Fix.of_manual_step(step),))


def _risk(origin: RiskOrigin, workload: ObjectName, change: ChangeResult) -> Risk:
    """Report it for the workload, if that is the written object. A write would undo a patch."""
    name, is_written = origin.object, any(write.name == origin.object for write in change.writes)
    origin = (
        replace(origin, about=_ABOUT, fixes=())
        if is_written
        else replace(origin, object=workload, about=str(name))
    )
    risk = Risk.of(RiskCode.NO_ENDPOINTS, RiskTopic.NO_ENDPOINTS, origin)
    return replace(risk, workload=None, others=(name,))


def _doubt(service: Service, what: str, why: str = "", *fields: Suspect) -> Doubt:
    name = ObjectName.of(service)
    found = (*fields, *suspects.at("spec.selector"))
    origin = RiskOrigin(name, f"{name} {what}", why, suspects=found, about=_ABOUT)
    return Doubt.of(origin, DoubtCode.TRAFFIC, is_about_outcome=False)
