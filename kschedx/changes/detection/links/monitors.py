"""The links from a ServiceMonitor or a PodMonitor of Prometheus to its targets and their ports.

A monitor that finds nothing raises no alert: Prometheus simply has no such target any more. The
`port` of a ServiceMonitor names a port of the Service, and that of a PodMonitor one of a container.

Upstream: prometheus-operator pkg/prometheus/promcfg.go (v0.86).
"""

from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import noun_and_names
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster, PodSource
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.links.pod_ports import declared_ports
from kschedx.changes.detection.links.selectors import (
    Candidate,
    EmptySelector,
    backends_of,
    has_name_of,
    pod_candidates,
    selector_link,
    service_candidates,
)
from kschedx.changes.detection.suspects import in_pod
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.changes.verdicts.repairs import FieldValue, Repair
from kschedx.model.api.core import Service
from kschedx.model.api.monitors import Monitor, PodMonitor, ServiceMonitor
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import POD_OWNERS

_PLAIN_NAME: Final = lazy_compile(r"[A-Za-z0-9_-]+")
"""Matches a port that is one name. The operator hands it to Prometheus as a regular expression."""


class _Endpoint(NamedTuple):
    """The port that one endpoint of a monitor asks for."""

    field: str
    value: str | int


class _Port(NamedTuple):
    """A port of a Service or of a container."""

    name: str
    number: int


class _PortKey(NamedTuple):
    monitor: ObjectName
    endpoint: _Endpoint


def touches_service_monitors(changed: ChangedObject) -> bool:
    """Return whether a ServiceMonitor is written, or a Service loses a label or a port's name."""
    old, new = changed.old, changed.new
    if isinstance(old, Service) and isinstance(new, Service):
        lost_names = {port.name for port in old.spec.ports} - {port.name for port in new.spec.ports}
        return changed.loses_label or any(lost_names)
    return (new is not None and changed.changes_spec_of(ServiceMonitor)) or _loses_port(changed)


def touches_pod_monitors(changed: ChangedObject) -> bool:
    """Return whether a PodMonitor is written, or pods lose a label or a port."""
    is_written = changed.new is not None and changed.changes_spec_of(PodMonitor)
    return is_written or changed.loses_pod_label or _loses_port(changed)


def _loses_port(changed: ChangedObject) -> bool:
    old = {port for template in changed.old_templates for port in _container_ports(template.spec)}
    new = {port for template in changed.new_templates for port in _container_ports(template.spec)}
    return changed.new is not None and bool(old - new)


def find_service_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield the links of the ServiceMonitors that are in these namespaces, or look there."""
    return _find_links(cluster.all(ServiceMonitor), cluster, namespaces)


def find_pod_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield the links of the PodMonitors that are in these namespaces, or look there."""
    return _find_links(cluster.all(PodMonitor), cluster, namespaces)


def _find_links(
    monitors: Sequence[Monitor], cluster: LinkedCluster, namespaces: Collection[str]
) -> Iterator[Link]:
    """Yield the link of each monitor's selector and, if that holds, the link of each port."""
    for monitor in monitors:
        if not (monitor.namespace in namespaces or any(map(monitor.looks_in, namespaces))):
            continue
        name = ObjectName.of(monitor)
        targets = _targets(monitor, cluster)
        yield selector_link(name, targets[0] if targets else None)
        for endpoint, indexes in _endpoints(monitor).items() if targets else ():
            field = SuspectField(("spec", _list_field(monitor), indexes[0], endpoint.field))
            source = LinkEnd(name, field, endpoint.value)
            state = _state_of(endpoint, targets, cluster)
            yield Link(_PortKey(name, endpoint), source, LinkEnd(targets[0].name), state)


def _list_field(monitor: Monitor) -> str:
    return "endpoints" if isinstance(monitor, ServiceMonitor) else "podMetricsEndpoints"


def _endpoints(monitor: Monitor) -> dict[_Endpoint, list[int]]:
    """Return the ports that a monitor asks for, each with its positions in the list."""
    spec = monitor.spec
    listed = spec.endpoints if isinstance(monitor, ServiceMonitor) else spec.pod_metrics_endpoints
    indexes: dict[_Endpoint, list[int]] = {}
    for index, entry in enumerate(listed):
        by_precedence = (
            _Endpoint("port", entry.port),
            _Endpoint("portNumber", entry.port_number),
            _Endpoint("targetPort", entry.target_port or ""),
        )
        if endpoint := next((each for each in by_precedence if each.value), None):
            indexes.setdefault(endpoint, []).append(index)
    return indexes


def _targets(
    monitor: Monitor, cluster: LinkedCluster, *, in_reach: bool = False
) -> list[Candidate]:
    """Return what a monitor selects, or with `in_reach` all that is in its namespaces."""
    is_for_services = isinstance(monitor, ServiceMonitor)
    namespaces: Collection[str] = monitor.spec.namespace_selector.match_names
    if monitor.spec.namespace_selector.any:
        namespaces = cluster.namespaces_with(
            *([Service] if is_for_services else [Pod, *POD_OWNERS])
        )
    find = service_candidates if is_for_services else pod_candidates
    selector = None if in_reach else monitor.spec.selector
    return [
        candidate
        for namespace in namespaces or (monitor.namespace,)
        for candidate in find(cluster, namespace, selector)
    ]


def _container_ports(spec: PodSpec) -> list[_Port]:
    return [_Port(port.name, port.number) for port in declared_ports(spec)]


def _ports_of(target: Candidate, endpoint: _Endpoint, cluster: LinkedCluster) -> list[_Port] | None:
    """Return the ports of a target among which an endpoint chooses; None if they are not known."""
    subject = target.subject
    if isinstance(subject, Service) and endpoint.field == "port":
        return [_Port(port.name, port.port) for port in subject.spec.ports]
    sources = [subject] if isinstance(subject, PodSource) else backends_of(subject, cluster)
    # An operator adds ports that its resource does not state.
    if not sources or any(isinstance(s.item, Workload) and s.item.named_pods for s in sources):
        return None
    return [port for source in sources for port in _pod_ports(source, cluster)]


def _pod_ports(source: PodSource, cluster: LinkedCluster) -> list[_Port]:
    """Return the ports of a template, and those that a webhook has added to its running pods."""
    ports = _container_ports(source.spec)
    name = source.name
    old = cluster.running.get(type(source.item), f"{name.namespace}/{name.name}")
    if source.pods and isinstance(old, Workload):
        declared = _container_ports(old.template.spec)
        ports += (port for port in _container_ports(source.pods[0].spec) if port not in declared)
    return ports


def _state_of(
    endpoint: _Endpoint, targets: Sequence[Candidate], cluster: LinkedCluster
) -> LinkState:
    if not _PLAIN_NAME.fullmatch(str(endpoint.value)):
        return LinkState.UNKNOWN
    state = LinkState.BROKEN
    for target in targets:
        ports = _ports_of(target, endpoint, cluster)
        if ports is None:
            state = LinkState.UNKNOWN
        elif any(endpoint.value in (port.name, port.number) for port in ports):
            return LinkState.HOLDS
    return state


def _monitor_in(cluster: LinkedCluster, name: ObjectName) -> Monitor | None:
    kind = ServiceMonitor if name.kind == ServiceMonitor.kind_name else PodMonitor
    return cluster.get(kind, name.namespace, name.name)


def explain(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a monitor that loses a target which stays, or that is new and misses its own."""
    name = new.source.object
    before = _monitor_in(change.before, name)
    after = _monitor_in(change.after, name)
    assert after is not None
    earlier = _targets(before, change.before) if before else []
    if isinstance(new.key, _PortKey):
        return _LostPort(new, new.key.endpoint, before, after, earlier, change).explain()
    candidates = _targets(after, change.after, in_reach=True)
    old_selector = before.spec.selector if before else None
    empty = EmptySelector(name, after.spec.selector, old_selector, earlier, candidates)
    return empty.explain(change, "find") or _explain_other_namespace(new, after, earlier, change)


def _explain_other_namespace(
    link: Link, monitor: Monitor, earlier: Sequence[Candidate], change: LinkedChange
) -> BrokenLink | None:
    """Explain a monitor that stops looking in the namespace of its target."""
    find = service_candidates if isinstance(monitor, ServiceMonitor) else pod_candidates
    for target in earlier:
        namespace = target.name.namespace
        staying = find(change.after, namespace, monitor.spec.selector)
        if not monitor.looks_in(namespace) and any(each.name == target.name for each in staying):
            name = link.source.object
            source = LinkEnd(name, SuspectField(("spec", "namespaceSelector")))
            return BrokenLink(
                source=source,
                target=LinkEnd(target.name),
                stayed_behind=source,
                clause=f"{without_api_group(name)} would no longer find {target.description}",
                cause=f"its namespaceSelector leaves out the namespace {namespace}",
            )
    return None


class _LostPort(NamedTuple):
    """An endpoint of a monitor whose targets lack its port after a change."""

    link: Link
    endpoint: _Endpoint
    before: Monitor | None
    after: Monitor
    earlier_targets: Sequence[Candidate]
    change: LinkedChange

    def explain(self) -> BrokenLink | None:
        """Return the broken link, if the port has moved or the monitor is left with no port."""
        targets = _targets(self.after, self.change.after)
        target = self._intended_target(targets)
        if target is None:
            return None
        ports = _ports_of(target, self.endpoint, self.change.after) or []
        moved = self._moved_port(target, ports)
        states = {_state_of(each, targets, self.change.after) for each in _endpoints(self.after)}
        has_other_port = states != {LinkState.BROKEN}
        if moved is None and has_other_port:
            return None  # a list of ports has only got shorter
        is_service = isinstance(target.subject, Service)
        asks_service = is_service and self.endpoint.field == "port"
        offered = [str(value) for value in dict.fromkeys(map(self._value_of, ports)) if value]
        actual = "no named port" if isinstance(self.endpoint.value, str) else "no declared port"
        if offered:
            actual = f"the {noun_and_names('port', offered)}"
        name = self.link.source.object
        field = SuspectField(("spec", "ports")) if is_service else in_pod("containers", "ports")
        return BrokenLink(
            self._repairs(moved or (ports[0] if len(ports) == 1 else None)),
            source=self.link.source,
            target=LinkEnd(target.name, field),
            stayed_behind=self.link.source,
            clause=f"{without_api_group(name)} would {'no longer' if self.before else 'not'} "
            f"find {'all its ports in ' if has_other_port else ''}{target.description}",
            cause=f"it asks for the port {self.endpoint.value}, "
            f"but {'the Service has' if asks_service else 'the pods have'} {actual}",
        )

    def _intended_target(self, targets: Sequence[Candidate]) -> Candidate | None:
        """Return a target that the monitor has scraped, or that it comes with; None if none."""
        if self.before is None:
            name = self.link.source.object
            return next((target for target in targets if has_name_of(name, target.name)), None)
        scraped = {
            target.name
            for target in self.earlier_targets
            for endpoint in _endpoints(self.before)
            if _state_of(endpoint, [target], self.change.before) is LinkState.HOLDS
        }
        return next((target for target in targets if target.name in scraped), None)

    def _value_of(self, port: _Port) -> str | int:
        """Return the name or the number of a port, whichever the endpoint uses."""
        return port.name if isinstance(self.endpoint.value, str) else port.number

    def _moved_port(self, target: Candidate, ports: Sequence[_Port]) -> _Port | None:
        """Return the port that keeps the number or the name of the one that was scraped."""
        for earlier in self.earlier_targets:
            if earlier.name != target.name:
                continue
            for old in _ports_of(earlier, self.endpoint, self.change.before) or ():
                if self._value_of(old) == self.endpoint.value:
                    same = (p for p in ports if p.number == old.number or p.name == old.name != "")
                    return next(same, None)
        return None

    def _repairs(self, port: _Port | None) -> tuple[Repair, ...]:
        if port is None or not (value := self._value_of(port)):
            return ()
        name = self.link.source.object
        paths = (
            ("spec", _list_field(self.after), f"[{index}]", self.endpoint.field)
            for index in _endpoints(self.after)[self.endpoint]
        )
        return (Repair(tuple(FieldValue(name, path, value) for path in paths)),)
