"""The pods behind a Service after a change, with only the differences that the change makes.

A simulated pod has a made-up hash, and lacks what an operator or a webhook adds later. So it keeps
each label and port of its predecessor that no template takes away.

Upstream: endpointslice/utils.go getEndpointPorts, FindPort (v1.35.4). A port with a number may work
although no container declares it.
"""

from collections.abc import Iterable, Mapping, Set
from typing import Final, NamedTuple

from kschedx.base.record import Record, cached_property, replace
from kschedx.changes.deploy.target import Target
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.risk import Risk, RiskCode
from kschedx.model.api.core import Service, ServicePort
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.selectors import may_match
from kschedx.model.api.workloads.rollable import as_rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.ownership import (
    Owner,
    controller_chain,
    owner_of,
    pods_in_namespace,
    template_of,
)
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.webhooks import selects
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.replay.simulate.live_pod import LivePod

_FIRST_MINOR_WITH_SIDECAR_PORTS: Final = 33


class Backend(NamedTuple):
    """A pod, with its workload."""

    workload: ObjectName
    pod: Pod


class DeclaredPort(NamedTuple):
    """The number of a named port, with the name of its container."""

    container: str
    number: int


class Endpoints(Record, dict=True):
    """Finds the pods and ports that Services can lead to after one change."""

    change: ChangeResult

    def after_rollouts(self, namespace: str) -> list[Backend]:
        """Return the pods of a namespace as they would be if every rollout completed."""
        return [self._successor(name, live.pod) for name, live in self._pods(namespace)]

    def in_the_end(self, namespace: str) -> list[Backend]:
        """Return the pods of a namespace, without the new ones of a rollout that keeps old ones."""
        pods = self._pods(namespace)
        serving = {name for name, live in pods if live.ready and name in self.change.lacking_pods}
        return [
            Backend(name, live.pod) if name in self.stuck else self._successor(name, live.pod)
            for name, live in pods
            if live.ready or name not in serving
        ]

    @cached_property
    def stuck(self) -> frozenset[ObjectName]:
        """The workloads whose rollouts get stuck before their last old pod stops."""
        risks = [each for each in self.change.of_parts if isinstance(each, Risk)]
        stuck = {each.workload for each in risks if each.code is RiskCode.STUCK and each.is_certain}
        stuck.update(origin.object for _, origin in self.change.obstacles)
        down = {each.workload for each in risks if each.effect and each.effect.goes_down}
        return frozenset(filter(None, stuck - down))

    def _pods(self, namespace: str) -> list[tuple[ObjectName, LivePod]]:
        pods = self.change.placed.world.store.pods.in_namespace(namespace)
        return [(self.workload_of(live.pod), live) for live in pods if live.active]

    def workload_of(self, pod: Pod) -> ObjectName:
        store = self.change.placed.world.store
        return ObjectName(*store.top_owner(owner_of(pod.metadata) or Owner.of(pod)))

    @cached_property
    def _targets(self) -> Mapping[ObjectName, Target]:
        return {each.shown: each for each in self.change.targets if not each.refused}

    def _successor(self, name: ObjectName, pod: Pod) -> Backend:
        """Return the pod, or the one that replaces it in a rollout that is not simulated."""
        target = self._targets.get(name)
        if target is None or name not in self.change.rollouts_to_come:
            return Backend(name, pod)
        old = template_of(target.before or target.item)
        new = target.template
        gone = {*old.metadata.labels, self.revision_label(name)}
        labels = {k: v for k, v in pod.labels.items() if k not in gone} | new.metadata.labels
        return Backend(name, Pod(metadata=replace(pod.metadata, labels=labels), spec=new.spec))

    def _now(self, name: ObjectName) -> Workload | None:
        if name in self._targets:
            return self._targets[name].workload
        return self.change.placed.world.store.workloads.get(Owner(*name.parts))

    def _earlier(self, name: ObjectName) -> Workload | None:
        return stored_workload(Owner(*name.parts), self.change.before)

    def revision_label(self, name: ObjectName) -> str:
        """Return the key of the label that has the hash of a workload's template; else ""."""
        item = as_rollable(self._now(name))
        return item.revision_label if item else ""

    def shrinks(self, name: ObjectName) -> bool:
        """Return whether a workload gets fewer pods, or other ordinals."""
        old = self._earlier(name)
        new = self._now(name)
        if old is None or new is None:
            return False
        return new.replicas < old.replicas or new.first_ordinal != old.first_ordinal

    def is_released(self, pod: Pod) -> bool:
        """Return whether a pod gets labels with which its controller gives it up for a new one."""
        store = self.change.placed.world.store
        live = store.pods.get(pod.key)
        if live is None or live.owner is None or live.pod.labels == pod.labels:
            return False
        owner = store.workloads.get(live.owner)
        return owner is not None and not may_match(owner.selector, live.pod.labels)

    def with_kept_labels(self, pods: list[Backend], old: Service, new: Service) -> list[Backend]:
        """Give the pods the labels of those that the Service selected, or would have selected."""
        before = pods_in_namespace(self.change.before, new.namespace)
        examples = {
            self.workload_of(pod): pod
            for service in (old, new)
            for pod in before
            if selects(service, pod) and not pod.terminal
        }
        kept = {name: self._kept_labels(name, pod, old) for name, pod in examples.items()}
        return [
            Backend(name, _with_labels(pod, kept[name]) if name in kept else pod)
            for name, pod in pods
        ]

    def _kept_labels(self, name: ObjectName, pod: Pod, service: Service) -> dict[str, str]:
        """Return the labels of a real pod that nothing in the change takes from its successor."""
        old = self._earlier(name)
        new = self._now(name)
        if pod.metadata.controller is None and new is None:
            return {}
        changed = set[str]()
        for live in self.change.placed.world.store.pods.with_keys([pod.key]):
            if live.pod.metadata.creation_timestamp == pod.metadata.creation_timestamp:
                changed |= _differing(pod.labels, live.pod.labels)
        if old and new:
            labels = new.template.metadata.labels
            changed |= _differing(old.template.metadata.labels, labels)
            if not new.named_pods:  # their template is that of any one of them
                changed |= labels.keys()
            if self.leaves_revision(name, service):
                changed.add(self.revision_label(name))
        return {key: value for key, value in pod.labels.items() if key not in changed}

    def pinned_by(self, service: Service, pods: list[Backend]) -> ObjectName | None:
        """Return a workload that a Service selects if the hash fits, preferably one that rolls."""
        selector = service.spec.selector
        names = {
            name
            for name, pod in pods
            if {key for key, _ in selector.items() - pod.labels.items()}
            == {self.revision_label(name)}
        }
        return max(sorted(names), key=lambda e: self.leaves_revision(e, service), default=None)

    def leaves_revision(self, name: ObjectName, service: Service) -> bool:
        """Return whether the pods get another hash, and no controller moves the Service along."""
        old = self._earlier(name)
        new = self._now(name)
        if old is None or new is None:
            return False
        item = as_rollable(old)
        if item is None or (old.templates == new.templates and not item.is_rolling_out):
            return False
        if not item.service_annotation:
            return True
        # A snapshot does not have the annotation. Hardly anyone else would select this hash.
        whole = self.change.before.original(service)
        marks = value_at(whole, "metadata.annotations") or {}
        return whole is not None and item.service_annotation not in marks

    def named_ports(self, spec: PodSpec) -> dict[str, int]:
        """Return the numbers of the ports that a targetPort can name, by their `port_key`."""
        return {key: ports[0].number for key, ports in self.declared_ports(spec).items()}

    def declared_ports(self, spec: PodSpec) -> dict[str, list[DeclaredPort]]:
        """Return all ports that have each `port_key`. A targetPort leads to the first of them."""
        containers = list(spec.containers)
        if self.change.plane.server.minor >= _FIRST_MINOR_WITH_SIDECAR_PORTS:
            containers += (each for each in spec.init_containers if each.restartable)
        ports: dict[str, list[DeclaredPort]] = {}
        for container in containers:
            for port in container.ports:
                if port.name:
                    declared = DeclaredPort(container.name, port.container_port)
                    ports.setdefault(port_key(port.name, port.protocol), []).append(declared)
        return ports

    def unresolved(self, service: Service, specs: Iterable[PodSpec]) -> list[ServicePort]:
        """Return the ports whose targetPort has a name that none of these pods has."""
        names = {name for spec in specs for name in self.named_ports(spec)}
        named = (port for port in service.spec.ports if isinstance(port.target_port, str))
        return [
            port
            for port in named
            if port.target_port and port_key(port.target_port, port.protocol) not in names
        ]

    def injected_ports(self, pod: Pod) -> Set[str]:
        """Return the keys of a real pod's ports that are in containers which its template lacks."""
        item = next(iter(controller_chain(pod, self.change.before)), None)
        if item is None:
            return frozenset()
        own = {container.name for container in containers_of(item.template.spec)}
        added = tuple(each for each in containers_of(pod.spec) if each.name not in own)
        return self.named_ports(PodSpec(containers=added)).keys()


def port_key(name: object, protocol: str) -> str:
    """Return the name of a port with its protocol, as both must match. TCP is left out."""
    return str(name) if protocol in ("", "TCP") else f"{name}/{protocol}"


def _differing(one: Mapping[str, str], other: Mapping[str, str]) -> set[str]:
    return {key for key, _ in one.items() ^ other.items()}


def _with_labels(pod: Pod, labels: Mapping[str, str]) -> Pod:
    return replace(pod, metadata=replace(pod.metadata, labels={**pod.labels, **labels}))
