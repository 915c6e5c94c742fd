"""The links from a Service to its pods: its selector, and each `targetPort` that is a name.

For example, a new pod template drops a label that a Service selects, or renames the port that its
`targetPort` names. The rollout then completes, but the Service has no endpoints. These links are
resolved against simulated pods, because the old pods of a stuck rollout keep serving. Their risk
has the code `no-endpoints`. A `Backend` is one such pod with its workload.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from functools import cached_property
from typing import NamedTuple

from kschedx.base.record import Record, replace
from kschedx.base.words import noun_and_names
from kschedx.changes.detection import suspects
from kschedx.changes.detection.endpoints import (
    Backend,
    Endpoints,
    named_ports,
    port_key,
    ports_by_key,
)
from kschedx.changes.detection.facts import SelectsOldRevision
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.links.link import Link, LinkEnd, LinkState, LostEndpoints
from kschedx.changes.detection.links.used_services import user_of
from kschedx.changes.detection.service_doubts import port_field, service_doubt
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.origin import RiskOrigin, SuspectField
from kschedx.changes.verdicts.repairs import FieldValue, Repair, Repairable
from kschedx.changes.verdicts.risk import Doubt
from kschedx.model.api.core import Service, ServicePort
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.admission.webhooks import service_pods
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.field_path import Where
from kschedx.rows.row import Label, Row


class _Key(NamedTuple):
    """The selector of a Service, or one of its ports."""

    service: ObjectName
    port: int = 0
    """The number of the port; 0 for the selector."""
    protocol: str = ""
    container: str = ""
    """The first of several containers that have the port's name; empty if only one has it."""


def is_touched_by(changed: ChangedObject) -> bool:
    """Return whether a Service, a workload or a pod is updated.

    Even a new image counts, as the selector may have the hash of a revision.
    """
    is_update = changed.old is not None and changed.new is not None
    return is_update and (changed.has_pods or changed.changes_spec_of(Service))


def find_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield the link of each Service's selector and, if that holds, those of its named ports."""
    for namespace in namespaces:
        for service in cluster.objects(Service, namespace):
            if not service.has_endpoints:
                continue
            name = ObjectName.of(service)
            pods = cluster.pods_behind(service)
            source = LinkEnd(name, SuspectField(("spec", "selector")))
            yield Link(_Key(name), source, None, LinkState.HOLDS if pods else LinkState.BROKEN)
            for port in service.spec.ports:
                if pods and port.target_port and isinstance(port.target_port, str):
                    yield from _port_links(name, port, pods, cluster.minor)


def _port_links(
    service: ObjectName, port: ServicePort, pods: Sequence[Pod], minor: int
) -> Iterator[Link]:
    """Yield the link of a named targetPort, and a broken one where the name is ambiguous."""
    wanted = port_key(port.target_port, port.protocol)
    by_pod = [ports_by_key(pod.spec, minor).get(wanted, []) for pod in pods]
    key = _Key(service, port.port, port.protocol)
    source = LinkEnd(service, port_field(port), port.target_port)
    yield Link(key, source, None, LinkState.HOLDS if any(by_pod) else LinkState.BROKEN)
    for container in sorted({ports[0].container for ports in by_pod if len(ports) > 1}):
        yield Link(key._replace(container=container), source, None, LinkState.BROKEN)


def explain(old: Link | None, new: Link, change: LinkedChange) -> LostEndpoints | Doubt | None:
    """Explain how a Service that has had pods loses them, or one of its ports."""
    assert isinstance(new.key, _Key)
    service = _KeptService.of(new.key.service, change)
    return service.explain(new.key, is_rolled_out=False) if service else None


def explain_later_loss(
    old: Link | None, new: Link, change: LinkedChange
) -> LostEndpoints | Doubt | None:
    """Explain a loss that the old pods of a stuck rollout hide until it is unblocked.

    It is a risk if a route or an address names the Service, and otherwise a doubt.
    """
    assert isinstance(new.key, _Key)
    service = _KeptService.of(new.key.service, change)
    if service is None or not service.has_stuck_workload or service.is_broken_already:
        return None
    loss = service.explain(new.key, is_rolled_out=True)
    if not isinstance(loss, LostEndpoints):
        return None
    if user := user_of(new.key.service, change.after):
        headline = f"{loss.origin.headline} once the rollout completes"
        label = f"{loss.origin.label}, and {user} sends to the Service"
        origin = replace(loss.origin, headline=headline, label=label)
        return LostEndpoints(origin, loss.workload, "later")
    what = "would lose endpoints once the rollout completes"
    return service_doubt(
        service.old, what, loss.origin.label, subject=Uncertainty.LATER_ENDPOINTS.of()
    )


class _KeptService(Record, dict=True):
    """A Service that had pods before the change, and that still has a selector after it."""

    endpoints: Endpoints
    old: Service
    new: Service
    served: Sequence[Pod]
    """The pods that the Service selected before the change."""

    @classmethod
    def of(cls, name: ObjectName, change: LinkedChange) -> _KeptService | None:
        """Return the Service with this name; None if it has had no pods."""
        key = f"{name.namespace}/{name.name}"
        old = change.result.before.get(Service, key)
        new = change.result.world.snapshot.get(Service, key)
        served = service_pods(key, change.result.before)
        # Without a look ahead, the simulation may have ended before the pods came to rest.
        is_settled = change.result.looks_ahead or change.result.targets
        if old is None or new is None or not (old.has_endpoints and served and is_settled):
            return None
        return cls(change.endpoints, old, new, served)

    @cached_property
    def _served_workloads(self) -> Set[ObjectName]:
        return set(map(self.endpoints.workload_of, self.served))

    @property
    def _has_same_selector(self) -> bool:
        return self.old.spec.selector == self.new.spec.selector

    @property
    def has_stuck_workload(self) -> bool:
        return bool(self.endpoints.stuck_workloads & self._served_workloads)

    @property
    def is_broken_already(self) -> bool:
        """Whether the Service lacks pods or a port even while the stuck rollouts wait."""
        selected = self.endpoints.selected_by(self.new)
        return not selected or bool(self._lost_ports(selected))

    def _lost_ports(self, selected: Sequence[Backend]) -> list[ServicePort]:
        pods = (backend.pod for backend in selected)
        return self.endpoints.lost_ports(self.old, self.new, self.served, pods)

    def explain(self, key: _Key, *, is_rolled_out: bool) -> LostEndpoints | Doubt | None:
        """Return the issue of one broken link of the Service; None if it does no harm."""
        endpoints = self.endpoints
        if not key.port:
            pods = endpoints.pods_in_reach(self.new, is_rolled_out=is_rolled_out)
            return self._explain_no_pods(pods)
        selected = endpoints.selected_by(self.new, is_rolled_out=is_rolled_out)
        ports = {(port.port, port.protocol): port for port in self.new.spec.ports}
        port = ports[key.port, key.protocol]
        if lost := self._lost_ports(selected):  # a Service gets one risk, for its first lost port
            return self._explain_lost_port(port, selected[0]) if port is lost[0] else None
        return self._explain_taken_port(port, selected) if key.container else None

    def _explain_taken_port(
        self, port: ServicePort, selected: list[Backend]
    ) -> LostEndpoints | None:
        """Return the risk that another container takes over a named targetPort; None if none does.

        If several containers have a port with that name, the first one gets the traffic. If the
        container that has served the port gives up the name, the move is taken to be intended.
        """
        endpoints = self.endpoints
        name = ObjectName.of(self.new)
        old_pods = {endpoints.workload_of(pod): pod for pod in self.served}
        new_pods = {workload: pod for workload, pod in selected if workload in old_pods}
        old_keys = {port_key(port.target_port, port.protocol) for port in self.old.spec.ports}
        key = port_key(port.target_port, port.protocol)
        for workload, pod in new_pods.items():
            declared_before = ports_by_key(old_pods[workload].spec, endpoints.minor).get(key)
            declared_after = ports_by_key(pod.spec, endpoints.minor).get(key)
            if not (declared_before and declared_after and key in old_keys):
                continue
            old_target = declared_before[0]
            new_target, *shadowed_ports = declared_after
            shadowed = next(
                (other for other in shadowed_ports if other.container == old_target.container), None
            )
            if shadowed is None or shadowed.number == new_target.number:
                continue
            clash = (
                f"in {workload}, containers {new_target.container} and {shadowed.container} "
                f"both have a port named {key}, and the first one counts"
            )
            origin = RiskOrigin(
                name,
                f"the port {port.port} of {name} would lead to another container",
                f"its targetPort {key} means "
                f"port {new_target.number} of container {new_target.container}, "
                f"and no longer port {old_target.number} of container {old_target.container}",
                (Row(Label.FOUND, clash),),
                suspect_fields=(
                    replace(_port_name_field(new_target.container, port), object=workload),
                    replace(port_field(port), object=name),
                ),
            )
            return LostEndpoints(origin, workload)
        return None

    def _explain_no_pods(self, backends: list[Backend]) -> LostEndpoints | Doubt | None:
        """Return why the Service selects none of `backends`; None if its pods are simply gone."""
        if self._has_same_selector and any(map(self.endpoints.is_released, self.served)):
            # The controller replaces a relabelled pod. That is not simulated, and a doubt already.
            return None
        staying = [backend for backend in backends if backend.workload in self._served_workloads]
        earlier = Backend(self.endpoints.workload_of(self.served[0]), self.served[0])
        workload, pod = staying[0] if staying else earlier
        selector = self.new.spec.selector
        unmatched = {key: value for key, value in selector.items() if pod.labels.get(key) != value}

        # A simulated new pod has a made-up hash, in a label such as pod-template-hash.
        revision_key = self.endpoints.revision_label(workload)
        is_hash_made_up = pod.labels.get(revision_key) != earlier.pod.labels.get(revision_key)
        if is_hash_made_up and unmatched.keys() == {revision_key}:
            return self._explain_old_revision(workload, revision_key, backends)
        if is_hash_made_up:
            unmatched.pop(revision_key, None)
        if not unmatched:
            return None

        actual_labels = (
            f"{key}={pod.labels[key]}" if key in pod.labels else f"no label {key}"
            for key in unmatched
        )
        origin = self._describe_mismatch(workload, unmatched, f"have {', '.join(actual_labels)}")
        # If the pods only have another value for one label, a fix can give the selector that value.
        key, *other_keys = unmatched
        is_relabelled = any(other.key == pod.key for other in self.endpoints.relabelled_pods())
        # That does not hold if the pod itself is relabelled, or the selector also has a hash.
        is_one_value_enough = not (other_keys or is_relabelled or revision_key in selector)
        if self._has_same_selector and is_one_value_enough and key in pod.labels:
            path = ("spec", "selector", key)
            repair = Repair((FieldValue(origin.object, path, pod.labels[key]),))
            origin = replace(origin, facts=Repairable((repair,)))
        return LostEndpoints(origin, workload)

    def _explain_old_revision(
        self, workload: ObjectName, key: str, backends: list[Backend]
    ) -> LostEndpoints | Doubt:
        """Return the issue of a selector that fails only on `key`, the label of a template hash."""
        other_labels = dict(self.new.spec.selector)
        selected_hash = other_labels.pop(key)
        if all(pod.labels.get(key) != selected_hash for pod in self.served):
            # That is no hash of the old pods, so it may be the real hash of the new ones.
            why = f"the {key} of the new pods of {workload} is not known"
            return service_doubt(
                self.old,
                "may lead to no pod",
                why,
                subject=Uncertainty.SELECTED_HASH.of(key, workload),
            )
        origin = self._describe_mismatch(
            workload, {key: selected_hash}, f"get another {key} with each rollout"
        )
        # A fix may remove the hash, if the rest of the selector matches only this workload.
        matched = {name for name, pod in backends if other_labels.items() <= pod.labels.items()}
        if other_labels and matched == {workload}:
            origin = replace(origin, facts=SelectsOldRevision(origin.object, key))
        return LostEndpoints(origin, workload)

    def _describe_mismatch(
        self, workload: ObjectName, unmatched: Mapping[str, str], predicate: str
    ) -> RiskOrigin:
        """Describe a selector whose `unmatched` labels the workload's pods do not have.

        `predicate` ends the sentence "the pods of Deployment web ...", as "have app=shop" does.
        """
        name = ObjectName.of(self.new)
        needed_labels = ", ".join(f"{key}={value}" for key, value in unmatched.items())
        return RiskOrigin(
            name,
            f"{name} would lose all its endpoints",
            f"its selector no longer matches the pods of {workload}",
            (
                Row(Label.NEEDS, f"pods with {needed_labels}"),
                Row(Label.FOUND, f"the pods of {workload.kind} {workload.name} {predicate}"),
            ),
            suspect_fields=(
                *(SuspectField(("spec", "selector", key), object=name) for key in unmatched),
                SuspectField(("spec", "template", "metadata", "labels"), object=workload),
            ),
        )

    def _explain_lost_port(self, port: ServicePort, backend: Backend) -> LostEndpoints | Doubt:
        """Return the issue of a port of the Service whose named targetPort `backend` lacks."""
        workload, pod = backend
        name = ObjectName.of(self.new)
        cause = f"its targetPort names no port of the pods of {workload}"
        if self.new.is_headless:
            # The clients of a headless Service connect to the pods themselves.
            what = f"would lose its port {port.port} for clients that look the port up"
            return service_doubt(
                self.new,
                what,
                cause,
                port_field(port),
                subject=Uncertainty.TARGET_PORT.of(port.port, workload),
            )

        wanted = port_key(port.target_port, port.protocol)
        ports = named_ports(pod.spec, self.endpoints.minor)
        actual = f"the {noun_and_names('port', list(ports))}" if ports else "no named port"
        for container in pod.spec.init_containers:
            if any(port_key(other.name, other.protocol) == wanted for other in container.ports):
                actual = f"it in init container {container.name}. Only sidecars count, since 1.33"
        origin = RiskOrigin(
            name,
            f"{name} would lose all endpoints of its port {port.port}",
            cause,
            (
                Row(Label.NEEDS, f"a container port named {wanted}"),
                Row(Label.FOUND, f"the pods of {workload.kind} {workload.name} have {actual}"),
            ),
            suspect_fields=(
                replace(port_field(port), object=name),
                replace(suspects.in_pod("containers", "ports", "name"), object=workload),
            ),
        )

        # If the old port's number now has another name, a fix can give the targetPort that name.
        old_number = named_ports(self.served[0].spec, self.endpoints.minor).get(wanted)
        new_names = (key.partition("/")[0] for key in ports if ports[key] == old_number)
        usable_names = (new for new in new_names if port_key(new, port.protocol) in ports)
        if new_name := next(usable_names, None):
            path = "spec", "ports", f"[{port.port}]", "targetPort"
            repair = Repair((FieldValue(name, path, new_name),), "the new name of that port")
            origin = replace(origin, facts=Repairable((repair,)))
        return LostEndpoints(origin, workload)


def _port_name_field(container: str, port: ServicePort) -> SuspectField:
    """Return the field of a pod template that gives a container's port the targetPort's name."""
    named = Where(("name",), str(port.target_port))
    return suspects.in_pod("containers", Where(("name",), container), "ports", named, "name")
