"""Works out which pods and ports a Service can lead to after a change.

It helps to answer "does my Service still reach its pods?", for example after a label of a pod
template or a named port is changed. A simulated pod has a made-up revision hash, and lacks what an
operator or a webhook adds later. That must not look like a lost endpoint, so such a pod keeps each
label and port of its predecessor that no template takes away.

Upstream: endpointslice/utils.go getEndpointPorts, FindPort (v1.35.4). A port with a number may work
although no container declares it.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from functools import cached_property
from typing import Final, NamedTuple

from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, replace
from kschedx.changes.deploy.target import CHANGED, Target
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.risk import Risk, RiskCode
from kschedx.model.api.core import Service, ServicePort
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.selectors import may_match
from kschedx.model.api.workloads.rollable import as_rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.webhooks import selects
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    controller_chain,
    owner_of,
    pods_with_labels,
    template_of,
)
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.live_pod import LivePod
lazy from kschedx.model.ecosystem.operator_pods import POD_RULES

_FIRST_MINOR_WITH_SIDECAR_PORTS: Final = 33
"""Since Kubernetes 1.33, a targetPort can also name a port of a sidecar container."""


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

    @cached_property
    def _pods_by_namespace(self) -> dict[tuple[str, bool], list[Backend]]:
        return {}

    def pods_in(self, namespace: str, *, is_rolled_out: bool = False) -> list[Backend]:
        """Return the pods of a namespace at the end of the change, where rollouts may be stuck.

        With `is_rolled_out`, return them as they would be if every rollout completed.
        """
        key = namespace, is_rolled_out
        if key not in self._pods_by_namespace:
            find = self._pods_after_rollouts if is_rolled_out else self._final_pods
            self._pods_by_namespace[key] = find(namespace)
        return self._pods_by_namespace[key]

    def pods_in_reach(self, service: Service, *, is_rolled_out: bool = False) -> list[Backend]:
        """Return `pods_in` a Service's namespace, with the labels that real ones would have."""
        old = self.change.before.get(Service, key_of(service)) or service
        pods = self.pods_in(service.namespace, is_rolled_out=is_rolled_out)
        return self._with_kept_labels(pods, old, service)

    def selected_by(self, service: Service, *, is_rolled_out: bool = False) -> list[Backend]:
        """Return the pods that a Service selects after the change."""
        pods = self.pods_in_reach(service, is_rolled_out=is_rolled_out)
        return [backend for backend in pods if selects(service, backend.pod)]

    def _pods_after_rollouts(self, namespace: str) -> list[Backend]:
        return [self._successor(name, live.pod) for name, live in self._active_pods(namespace)]

    def _final_pods(self, namespace: str) -> list[Backend]:
        """Return the pods at the end. Of a workload that lacks some, only Ready ones count."""
        pods = self._active_pods(namespace)
        partly_ready = {
            name for name, live in pods if live.ready and name in self.change.workloads_lacking_pods
        }
        return [
            Backend(name, live.pod)
            if name in self.stuck_workloads
            else self._successor(name, live.pod)
            for name, live in pods
            if live.ready or name not in partly_ready
        ]

    @cached_property
    def stuck_workloads(self) -> frozenset[ObjectName]:
        """The workloads whose rollouts get stuck before their last old pod stops."""
        risks = [issue for issue in self.change.issues_of_parts if isinstance(issue, Risk)]
        stuck = {risk.workload for risk in risks if risk.code is RiskCode.STUCK and risk.is_certain}
        stuck.update(self.change.stopped_workloads)
        stuck.update(pods.name for pods in self.change.new_pods if pods.claim_conflicts)
        # The risk of a simulated rollout is not among those of the parts.
        stuck.update(
            name
            for name in self.change.workloads_lacking_pods
            if name in self._targets and self._targets[name].difference == CHANGED
            if name not in self.change.rollouts_to_come
        )
        down = {risk.workload for risk in risks if risk.effect and risk.effect.has_outage}
        return frozenset(filter(None, stuck - down))

    def _active_pods(self, namespace: str) -> list[tuple[ObjectName, LivePod]]:
        """Return the active pods of a namespace after the simulation, each with its workload."""
        pods = self.change.placement_result.world.store.pods.in_namespace(namespace)
        return [(self.workload_of(live.pod), live) for live in pods if live.active]

    def workload_of(self, pod: Pod) -> ObjectName:
        store = self.change.placement_result.world.store
        return ObjectName(*store.top_owner(owner_of(pod.metadata) or Owner.of(pod)))

    @cached_property
    def _targets(self) -> Mapping[ObjectName, Target]:
        """The workloads that the change writes, unless the API server refuses them."""
        return {
            target.shown_name: target for target in self.change.targets if not target.refused_fields
        }

    def _successor(self, name: ObjectName, pod: Pod) -> Backend:
        """Return the pod that replaces `pod` in a rollout which is stuck, or is not simulated.

        If the workload `name` has no such rollout, return `pod` itself.
        """
        target = self._targets.get(name)
        is_to_come = name in self.change.rollouts_to_come or name in self.stuck_workloads
        if target is None or not is_to_come:
            return Backend(name, pod)
        old = template_of(target.stored or target.item)
        new = target.template
        replaced_keys = {*old.metadata.labels, self.revision_label(name)}
        kept_labels = {key: value for key, value in pod.labels.items() if key not in replaced_keys}
        labels = kept_labels | new.metadata.labels
        return Backend(name, Pod(metadata=replace(pod.metadata, labels=labels), spec=new.spec))

    def _workload_after(self, name: ObjectName) -> Workload | None:
        if name in self._targets:
            return self._targets[name].workload
        return self.change.placement_result.world.store.workloads.get(Owner(*name.as_tuple))

    def _workload_before(self, name: ObjectName) -> Workload | None:
        return stored_workload(Owner(*name.as_tuple), self.change.before)

    def revision_label(self, name: ObjectName) -> str:
        """Return the key of a workload's revision label, such as "pod-template-hash"; else ""."""
        item = as_rollable(self._workload_after(name))
        return item.revision_label if item else ""

    def shrinks(self, name: ObjectName) -> bool:
        """Return whether a workload gets fewer pods, or other ordinals."""
        old = self._workload_before(name)
        new = self._workload_after(name)
        if old is None or new is None:
            return False
        return new.replicas < old.replicas or new.first_ordinal != old.first_ordinal

    def is_released(self, pod: Pod) -> bool:
        """Return whether the change relabels a pod so that its controller no longer selects it.

        The controller then lets go of the pod, and creates a new one.
        """
        store = self.change.placement_result.world.store
        live = store.pods.get(pod.key)
        if live is None or live.owner is None or live.pod.labels == pod.labels:
            return False
        owner = store.workloads.get(live.owner)
        return owner is not None and not may_match(owner.selector, live.pod.labels)

    def _with_kept_labels(self, pods: list[Backend], old: Service, new: Service) -> list[Backend]:
        """Return simulated pods with the labels that they would inherit in a real cluster.

        The labels come from a real pod of the same workload that the Service's `old` or `new`
        version selects.
        """
        before = self.change.before
        examples = {
            self.workload_of(pod): pod
            for service in (old, new)
            for pod in pods_with_labels(before, new.namespace, service.spec.selector)
            if not pod.terminal
        }
        kept = {name: self._kept_labels(name, pod, old) for name, pod in examples.items()}
        return [
            Backend(name, _with_labels(pod, kept[name]) if name in kept else pod)
            for name, pod in pods
        ]

    def _kept_labels(self, name: ObjectName, pod: Pod, service: Service) -> dict[str, str]:
        """Return the labels of a real pod that nothing in the change takes from its successor."""
        old = self._workload_before(name)
        new = self._workload_after(name)
        # A bare pod has no successor.
        if pod.metadata.controller is None and new is None:
            return {}
        changed = set[str]()
        # If the pod itself is still there, the change may have relabelled it.
        for live in self.change.placement_result.world.store.pods.with_keys([pod.key]):
            if live.pod.metadata.creation_timestamp == pod.metadata.creation_timestamp:
                changed |= _differing_keys(pod.labels, live.pod.labels)
        if old and new:
            labels = new.template.metadata.labels
            changed |= _differing_keys(old.template.metadata.labels, labels)
            # The template decides its own labels. But an operator's pods each have their own
            # template, and `new.template` is only that of one of them.
            if not new.named_pods:
                changed |= labels.keys()
            if self.leaves_revision(name, service):
                changed.add(self.revision_label(name))
        return {key: value for key, value in pod.labels.items() if key not in changed}

    def workload_selected_by_hash(self, service: Service, pods: list[Backend]) -> ObjectName | None:
        """Return a workload whose pods match a Service's selector except for the revision hash.

        A workload whose hash changes is preferred. Return None if there is no such workload.
        """
        names = set()
        for name, pod in pods:
            mismatched_keys = {key for key, _ in service.spec.selector.items() - pod.labels.items()}
            if mismatched_keys == {self.revision_label(name)}:
                names.add(name)
        return max(
            sorted(names), key=lambda name: self.leaves_revision(name, service), default=None
        )

    def leaves_revision(self, name: ObjectName, service: Service) -> bool:
        """Return whether a workload's pods get a new revision hash that `service` does not follow.

        Argo Rollouts, for example, switches the selectors of its Services to each new revision.
        """
        old = self._workload_before(name)
        new = self._workload_after(name)
        if old is None or new is None:
            return False
        rollable = as_rollable(old)
        if rollable is None or (old.templates == new.templates and not rollable.is_rolling_out):
            return False
        if not rollable.service_annotation:  # this kind's controller switches no Service
            return True
        # The controller marks its Services with an annotation. A snapshot file lacks that, and the
        # Service is then taken to be the controller's, as hardly any other would select this hash.
        document = self.change.before.original_document(service)
        annotations = value_at(document, "metadata.annotations") or {}
        return document is not None and rollable.service_annotation not in annotations

    @property
    def minor(self) -> int:
        """The minor release of the cluster, which decides whether ports of sidecars count."""
        return self.change.control_plane.server.minor

    def lost_ports(
        self, old: Service, new: Service, served: Sequence[Pod], pods: Iterable[Pod]
    ) -> list[ServicePort]:
        """Return a Service's ports that worked before, and whose named targetPort `pods` lack.

        `served` are the pods that the `old` Service selected.
        """
        lacking = unresolved_ports(new, (pod.spec for pod in pods), self.minor)
        if not lacking or any(self.has_unknown_ports(self.workload_of(pod)) for pod in served):
            return []
        old_specs = (pod.spec for pod in served)
        broken_before = {port.port for port in unresolved_ports(old, old_specs, self.minor)}
        # A port of an injected sidecar is in no template, but the new pods will have it too.
        injected = self._injected_ports(served[0])
        return [
            port
            for port in lacking
            if port.port not in broken_before
            and port_key(port.target_port, port.protocol) not in injected
        ]

    def relabelled_pods(self) -> Iterator[Pod]:
        """Yield the existing pods whose labels a request changes."""
        for write in self.change.writes:
            old = write.before.typed_object
            new = write.after.typed_object
            if isinstance(old, Pod) and isinstance(new, Pod) and old.labels != new.labels:
                yield old

    def has_unknown_ports(self, workload: ObjectName) -> bool:
        """Return whether an operator writes the workload's containers, and no real pod shows them.

        The operator of Prometheus, for example, adds a port named web that no manifest states.
        """
        kind = workload.kind.partition(".")[0]
        has_rules = any(
            name == kind and rules.main_container_name for (_, name), rules in POD_RULES.items()
        )
        return self.change.before.is_invented and has_rules

    def _injected_ports(self, pod: Pod) -> Set[str]:
        """Return the `port_key`s of a real pod's injected containers, which its template lacks."""
        controller = next(iter(controller_chain(pod, self.change.before)), None)
        if controller is None:
            return frozenset()
        in_template = {container.name for container in containers_of(controller.template.spec)}
        injected = tuple(c for c in containers_of(pod.spec) if c.name not in in_template)
        return named_ports(PodSpec(containers=injected), self.minor).keys()


def named_ports(spec: PodSpec, minor: int) -> dict[str, int]:
    """Return the numbers of the ports that a targetPort can name, by their `port_key`."""
    return {key: ports[0].number for key, ports in ports_by_key(spec, minor).items()}


def ports_by_key(spec: PodSpec, minor: int) -> dict[str, list[DeclaredPort]]:
    """Return all ports that have each `port_key`. A targetPort leads to the first of them."""
    containers = list(spec.containers)
    if minor >= _FIRST_MINOR_WITH_SIDECAR_PORTS:
        containers += (
            init_container for init_container in spec.init_containers if init_container.restartable
        )
    ports: dict[str, list[DeclaredPort]] = {}
    for container in containers:
        for port in container.ports:
            if port.name:
                declared = DeclaredPort(container.name, port.container_port)
                ports.setdefault(port_key(port.name, port.protocol), []).append(declared)
    return ports


def unresolved_ports(service: Service, specs: Iterable[PodSpec], minor: int) -> list[ServicePort]:
    """Return the Service's ports whose targetPort is a name that none of the `specs` has."""
    names = {name for spec in specs for name in named_ports(spec, minor)}
    named = (port for port in service.spec.ports if isinstance(port.target_port, str))
    return [
        port
        for port in named
        if port.target_port and port_key(port.target_port, port.protocol) not in names
    ]


def port_key(name: object, protocol: str) -> str:
    """Return the name of a port with its protocol, as both must match. TCP is left out."""
    return str(name) if protocol in ("", "TCP") else f"{name}/{protocol}"


def _differing_keys(labels: Mapping[str, str], other_labels: Mapping[str, str]) -> set[str]:
    return {key for key, _ in labels.items() ^ other_labels.items()}


def _with_labels(pod: Pod, labels: Mapping[str, str]) -> Pod:
    return replace(pod, metadata=replace(pod.metadata, labels={**pod.labels, **labels}))
