"""The Services that a change separates from their pods."""

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from functools import cache
from itertools import product
from typing import Final

from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import noun_and_names
from kschedx.changes.deploy.target import CHANGED, Target
from kschedx.changes.detection import suspects
from kschedx.changes.detection.endpoints import Backend, Endpoints, port_key
from kschedx.changes.detection.facts import SelectsOldRevision, ServiceLeftBehind
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import OF_INPUT, RiskOrigin, SuspectField
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Issue, Risk, RiskCode, RiskTopic
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.core import Service, ServicePort
from kschedx.model.api.json_patch import escape_key
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.ownership import pods_in_namespace, template_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.webhooks import selects, service_pods
from kschedx.model.snapshot.files.field_path import Where
from kschedx.model.snapshot.snapshot import key_of

_ABOUT: Final = "traffic"
_VERSION_LABELS: Final = ("app.kubernetes.io/version", "chart", "helm.sh/chart")
"""The labels that change with each release, so that no Service selects them."""
_NOT_SIMULATED: Final = "and traffic is not simulated"


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield the written Services, and those of written workloads, that lead to no pod."""
    before = change.before
    now = change.world.snapshot
    endpoints = Endpoints(change)
    changed = [each for each in change.targets if each.change == CHANGED]
    if not (before.read(Service) or before.assumed_nodes):
        yield from (_services_not_read(e) for e in changed if _may_leave_service(e, endpoints))
    shrunk = (each for each in change.targets if endpoints.shrinks(each.shown))
    namespaces = {each.shown.namespace for each in (*changed, *shrunk)}
    namespaces.update(pod.namespace for pod in _relabelled(change))
    keys = {key for namespace in namespaces for key in now.in_namespace(Service, namespace)}
    if change.looks_ahead:
        keys.update(before.changed_keys(Service, now), _reselecting(change))
    pods_in = cache(endpoints.in_the_end)
    for key in sorted(keys):
        old = before.get(Service, key)
        new = now.get(Service, key)
        pods = pods_in(key.partition("/")[0])
        if old and _has_endpoints(old) and (served := service_pods(key, before)):
            if new and _has_endpoints(new):
                yield from _KeptService(endpoints, old, new, served).issues(pods)
            elif any(selects(old, pod) for _, pod in pods):
                what = "no longer follows its pods" if new else "is deleted while its pods run"
                yield _doubt(old, f"{what}, {_NOT_SIMULATED}")
        elif new and before.assumed_nodes and _has_endpoints(new) and pods:
            yield from _of_unknown(new, pods, endpoints)


def _has_endpoints(service: Service) -> bool:
    """Return whether Kubernetes keeps the endpoints of a Service up to date."""
    return bool(service.spec.selector) and service.spec.type != "ExternalName"


def _reselecting(change: ChangeResult) -> set[str]:
    """Return the keys of the Services whose selector any request changes, if only for a time."""
    return {
        key_of(write.old)
        for write in change.writes
        if isinstance(write.old, Service)
        and any(each.path[:2] == ("spec", "selector") for each in write.changes)
    }


def _relabelled(change: ChangeResult) -> Iterator[Pod]:
    """Yield the existing pods whose labels a request changes."""
    for write in change.writes:
        old = write.old
        new = write.new
        if isinstance(old, Pod) and isinstance(new, Pod) and old.labels != new.labels:
            yield old


def _may_leave_service(target: Target, endpoints: Endpoints) -> bool:
    """Return whether the new pods lack a label or a named port that a Service may need."""
    old = template_of(target.before or target.item)
    new = target.template
    labels = old.metadata.labels.items() - new.metadata.labels.items()
    ports = endpoints.named_ports(old.spec).keys() - endpoints.named_ports(new.spec).keys()
    return bool(ports) or any(key not in _VERSION_LABELS for key, _ in labels)


def _services_not_read(target: Target) -> Doubt:
    headline = f"the input has no Services, and one may lose the pods of {target.shown}"
    why = "they lose a label or a named port"
    return Doubt.of(RiskOrigin(target.shown, headline, why, about=OF_INPUT), DoubtCode.NOT_READ)


class _KeptService(Record, dict=True):
    """A Service that has led to pods, and that still has a selector after the change."""

    endpoints: Endpoints
    old: Service
    new: Service
    served: Sequence[Pod]
    """The pods that it has led to."""

    @cached_property
    def _owners(self) -> Set[ObjectName]:
        return set(map(self.endpoints.workload_of, self.served))

    @property
    def _has_same_selector(self) -> bool:
        return self.old.spec.selector == self.new.spec.selector

    def issues(self, pods: list[Backend]) -> Iterator[Issue]:
        """Yield what it loses, or would lose if a stuck rollout went on."""
        if issue := self._loss(pods):
            yield issue
        elif self.endpoints.stuck & self._owners:
            later = self._loss(self.endpoints.after_rollouts(self.new.namespace))
            if isinstance(later, Risk):
                what = "would lose endpoints once the rollout completes"
                yield _doubt(self.old, what, later.cause)

    def _loss(self, simulated: list[Backend]) -> Issue | None:
        pods = self.endpoints.with_kept_labels(simulated, self.old, self.new)
        selected = [each for each in pods if selects(self.new, each.pod)]
        if not selected:
            return self._without_pods(pods)
        workload = selected[0].workload
        if self.endpoints.shrinks(workload) and self._selects_a_part(workload, simulated):
            why = f"it selects only some pods of {workload}, and the change may remove those"
            return _doubt(self.old, "may lead to no pod", why)
        if ports := self._lost_ports(each.pod for each in selected):
            return self._without_port(ports[0], selected[0])
        if risk := next(self._taken_ports(selected), None):
            return risk
        if any(pod.ready for pod in self.served) and self._has_gap():
            is_same = self.old.spec == self.new.spec
            when = "for a time" if is_same else "until the first new one is Ready"
            return _doubt(self.old, f"leads to no pod {when}, {_NOT_SIMULATED}")
        return None

    def _selects_a_part(self, workload: ObjectName, simulated: list[Backend]) -> bool:
        """Return whether it needs a label that only the pods which are gone are known to have."""
        key = self.endpoints.revision_label(workload)
        wanted = {pair for pair in self.new.spec.selector.items() if pair[0] != key}
        return not any(wanted <= pod.labels.items() for _, pod in simulated)

    def _lost_ports(self, pods: Iterable[Pod]) -> list[ServicePort]:
        """Return the ports that have worked, and that these pods do not serve."""
        endpoints = self.endpoints
        broken = {p.port for p in endpoints.unresolved(self.old, (e.spec for e in self.served))}
        return [
            port
            for port in endpoints.unresolved(self.new, (pod.spec for pod in pods))
            if port.port not in broken
            if port_key(port.target_port, port.protocol)
            not in endpoints.injected_ports(self.served[0])
        ]

    def _taken_ports(self, selected: list[Backend]) -> Iterator[Risk]:
        """Yield a risk for each named targetPort that another container takes over.

        If the container that has served the port gives up the name, the move is meant.
        """
        endpoints = self.endpoints
        name = ObjectName.of(self.new)
        old_pods = {endpoints.workload_of(pod): pod for pod in self.served}
        new_pods = {workload: pod for workload, pod in selected if workload in old_pods}
        old_keys = {port_key(port.target_port, port.protocol) for port in self.old.spec.ports}
        for port, (workload, pod) in product(self.new.spec.ports, new_pods.items()):
            key = port_key(port.target_port, port.protocol)
            before = endpoints.declared_ports(old_pods[workload].spec).get(key)
            after = endpoints.declared_ports(pod.spec).get(key)
            if not (before and after and key in old_keys):
                continue
            served = before[0]
            first = after[0]
            hidden = (each for each in after[1:] if each.container == served.container)
            if (own := next(hidden, None)) is None or own.number == first.number:
                continue
            found = f"containers {first.container} and {own.container} both have a port named {key}"
            origin = RiskOrigin(
                name,
                f"the port {port.port} of {name} would lead to another container",
                f"its targetPort {key} means port {first.number} of container {first.container}, "
                f"and no longer port {served.number} of container {served.container}",
                (Row(Label.FOUND, f"in {workload}, {found}, and the first one counts"),),
                suspects=(
                    replace(_port_name_field(first.container, port), object=workload),
                    replace(_port_field(port), object=name),
                ),
            )
            yield _risk(origin, workload, endpoints.change)

    def _has_gap(self) -> bool:
        """Return whether it leaves its pods before it has others."""
        change = self.endpoints.change
        key = key_of(self.new)
        pods = pods_in_namespace(change.before, self.new.namespace)
        ready = [pod for pod in pods if pod.ready and selects(self.new, pod)]
        if self._has_same_selector and key not in _reselecting(change):
            return bool(self._lost_ports(ready))
        if change.commands:
            return any(key in each.end.request.services_without_pods for each in change.commands)
        return not ready

    def _without_pods(self, pods: list[Backend]) -> Issue | None:
        """Return why it selects none of the pods; None if its workloads are simply gone."""
        if self._has_same_selector and any(map(self.endpoints.is_released, self.served)):
            return None  # its replacement is not simulated, which is a doubt already
        staying = [each for each in pods if each.workload in self._owners]
        earlier = Backend(self.endpoints.workload_of(self.served[0]), self.served[0])
        workload, pod = staying[0] if staying else earlier
        wrong = {k: v for k, v in self.new.spec.selector.items() if pod.labels.get(k) != v}
        revision = self.endpoints.revision_label(workload)
        is_made_up = pod.labels.get(revision) != earlier.pod.labels.get(revision)
        if is_made_up and wrong.keys() == {revision}:
            return self._left_at_revision(workload, revision, pods)
        if is_made_up:
            wrong.pop(revision, None)
        if not wrong:
            return None
        has = (f"{k}={pod.labels[k]}" if k in pod.labels else f"no label {k}" for k in wrong)
        origin = self._mismatch(workload, wrong, f"have {', '.join(has)}")
        key, *others = wrong
        is_by_hand = any(each.key == pod.key for each in _relabelled(self.endpoints.change))
        is_enough = not (others or is_by_hand or revision in self.new.spec.selector)
        if self._has_same_selector and is_enough and key in pod.labels:
            path = ("spec", "selector", key)
            pointer = f"/spec/selector/{escape_key(key)}"
            origin = replace(
                origin, facts=ServiceLeftBehind(origin.object, path, pod.labels[key], pointer)
            )
        return _risk(origin, workload, self.endpoints.change)

    def _left_at_revision(self, workload: ObjectName, key: str, pods: list[Backend]) -> Issue:
        """Return the issue of a selector with a hash. That of the new pods is not known."""
        rest = dict(self.new.spec.selector)
        value = rest.pop(key)
        if all(pod.labels.get(key) != value for pod in self.served):
            why = f"the {key} of the new pods of {workload} is not known"
            return _doubt(self.old, "may lead to no pod", why)
        origin = self._mismatch(workload, {key: value}, f"get another {key} with each rollout")
        reached = {name for name, pod in pods if rest.items() <= pod.labels.items()}
        if rest and reached == {workload}:
            origin = replace(origin, facts=SelectsOldRevision(origin.object, key))
        return _risk(origin, workload, self.endpoints.change)

    def _mismatch(self, workload: ObjectName, wrong: Mapping[str, str], found: str) -> RiskOrigin:
        name = ObjectName.of(self.new)
        return RiskOrigin(
            name,
            f"{name} would lose all its endpoints",
            f"its selector no longer matches the pods of {workload}",
            (
                Row(Label.NEEDS, f"pods with {', '.join(f'{k}={v}' for k, v in wrong.items())}"),
                Row(Label.FOUND, f"the pods of {workload.kind} {workload.name} {found}"),
            ),
            suspects=(
                *(SuspectField(("spec", "selector", key), object=name) for key in wrong),
                SuspectField(("spec", "template", "metadata", "labels"), object=workload),
            ),
        )

    def _without_port(self, port: ServicePort, backend: Backend) -> Issue:
        (workload, pod), name = backend, ObjectName.of(self.new)
        cause = f"its targetPort names no port of the pods of {workload}"
        if self.new.spec.cluster_ip == "None":  # its clients connect to the pods themselves
            what = f"would lose its port {port.port} for clients that look the port up"
            return _doubt(self.new, what, cause, _port_field(port))
        wanted = port_key(port.target_port, port.protocol)
        ports = self.endpoints.named_ports(pod.spec)
        has = f"the {noun_and_names('port', list(ports))}" if ports else "no named port"
        for container in pod.spec.init_containers:
            if any(port_key(each.name, each.protocol) == wanted for each in container.ports):
                has = f"it in init container {container.name}. Only sidecars count, since 1.33"
        origin = RiskOrigin(
            name,
            f"{name} would lose all endpoints of its port {port.port}",
            cause,
            (
                Row(Label.NEEDS, f"a container port named {wanted}"),
                Row(Label.FOUND, f"the pods of {workload.kind} {workload.name} have {has}"),
            ),
            suspects=(
                replace(_port_field(port), object=name),
                replace(suspects.in_pod("containers", "ports", "name"), object=workload),
            ),
        )
        number = self.endpoints.named_ports(self.served[0].spec).get(wanted)
        names = (key.partition("/")[0] for key in ports if ports[key] == number)
        if renamed := next((e for e in names if port_key(e, port.protocol) in ports), None):
            path = "spec", "ports", f"[{port.port}]", "targetPort"
            pointer = f"/spec/ports/{self.new.spec.ports.index(port)}/targetPort"
            origin = replace(origin, facts=ServiceLeftBehind(name, path, renamed, pointer))
        return _risk(origin, workload, self.endpoints.change)


def _of_unknown(service: Service, pods: list[Backend], endpoints: Endpoints) -> Iterator[Doubt]:
    """Without a cluster, pods of other manifests may be meant."""
    if workload := endpoints.pinned_by(service, pods):
        key = endpoints.revision_label(workload)
        name = ObjectName.of(service)
        if endpoints.leaves_revision(workload, service):
            why = f"it selects by {key}, which changes with this rollout of {workload}"
            origin = RiskOrigin(workload, f"{name} may lead to no pod", why, about=str(name))
            yield Doubt.of(origin, DoubtCode.TRAFFIC, is_about_outcome=False)
        else:
            yield _doubt(service, "may lead to no pod", f"the {key} of {workload} is not known")
    elif not (selected := [pod.spec for _, pod in pods if selects(service, pod)]):
        yield _doubt(service, "may lead to no pod", "it selects no pod of these manifests")
    elif ports := endpoints.unresolved(service, selected):
        why = f"its pods in these manifests have no port named {ports[0].target_port}"
        yield _doubt(service, "may lead to no pod", why, _port_field(ports[0]))


def _port_field(port: ServicePort) -> SuspectField:
    return SuspectField(("spec", "ports", Where(("port",), str(port.port)), "targetPort"))


def _port_name_field(container: str, port: ServicePort) -> SuspectField:
    """Return the name of the container's port that is the targetPort of a Service's port."""
    named = Where(("name",), str(port.target_port))
    return suspects.in_pod("containers", Where(("name",), container), "ports", named, "name")


def _risk(origin: RiskOrigin, workload: ObjectName, change: ChangeResult) -> Risk:
    """Report it for the workload, if that is the written object."""
    name = origin.object
    is_written = any(write.name == origin.object for write in change.writes)
    origin = (
        replace(origin, about=_ABOUT)
        if is_written
        else replace(origin, object=workload, about=str(name))
    )
    risk = Risk.of(RiskCode.NO_ENDPOINTS, RiskTopic.NO_ENDPOINTS, origin)
    return replace(risk, workload=None, others=(name,))


def _doubt(service: Service, what: str, why: str = "", *fields: SuspectField) -> Doubt:
    name = ObjectName.of(service)
    found = (*fields, *suspects.at("spec.selector"))
    origin = RiskOrigin(name, f"{name} {what}", why, suspects=found, about=_ABOUT)
    return Doubt.of(origin, DoubtCode.TRAFFIC, is_about_outcome=False)
