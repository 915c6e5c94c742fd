"""The links from a probe to the port of a container.

A probe needs no declared port, so one with another number proves nothing. It counts only if the
declared port with that number moves. What follows depends on the probe: a pod whose readiness probe
fails never becomes Ready, and a container whose liveness probe fails is restarted.

Upstream: pkg/kubelet/prober/worker.go doProbe (v1.35.4).
"""

from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

from kschedx.base.words import format_count, inflect, join_names
from kschedx.changes.detection.assumptions import count_surviving_old_pods
from kschedx.changes.detection.links.change import LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster, PodSource
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.links.mentions import (
    ProbePort,
    is_in_settings,
    links_of,
    probe_ports,
    unread_settings_doubt,
)
from kschedx.changes.detection.links.pod_ports import (
    DeclaredPort,
    declared_port,
    declared_ports,
    moved_port,
)
from kschedx.changes.detection.links.service_ports import (
    describe_lost_traffic,
    services_selecting,
    target_of,
)
from kschedx.changes.detection.links.target_ports import target_values
from kschedx.changes.detection.suspects import in_pod
from kschedx.changes.verdicts.repairs import FieldValue, Repair
from kschedx.changes.verdicts.risk import Doubt, Verdict
from kschedx.model.api.core import Service
from kschedx.model.api.workloads.rollable import Rollable, as_rollable
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.field_path import Where

_LIVENESS: Final = "livenessProbe"
_READINESS: Final = "readinessProbe"


class _Key(NamedTuple):
    """A number that the probes of some pods connect to; 0 if the probes are not known."""

    pods: tuple[ObjectName, int]
    number: int


def find_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield one link for all probes of a pod template that have the same number."""
    for namespace in namespaces:
        for pods in cluster.pod_sources(namespace):
            if pods.is_switched_off:
                continue
            if links_of(pods, cluster) is None:  # such an input lacks the liveness probes
                yield Link(_Key(pods.key, 0), LinkEnd(pods.name), None, LinkState.UNKNOWN)
            first_by_number: dict[int, ProbePort] = {}
            for probe in probe_ports(pods, cluster):
                first_by_number.setdefault(probe.number, probe)
            for number, probe in first_by_number.items():
                declared = declared_port(pods.spec, number)
                yield Link(
                    _Key(pods.key, number),
                    _end_of(probe, pods),
                    LinkEnd.of_port(pods.name, declared) if declared else None,
                    LinkState.HOLDS if declared else LinkState.BROKEN,
                )


def _list_of(probe: ProbePort) -> str:
    return "initContainers" if probe.is_in_sidecar else "containers"


def _end_of(probe: ProbePort, pods: PodSource) -> LinkEnd:
    container = Where(("name",), probe.container)
    field = in_pod(_list_of(probe), container, probe.probe, probe.action, "port")
    return LinkEnd(pods.name, field, probe.number)


def explain_unread_probes(old: Link | None, new: Link, change: LinkedChange) -> Doubt | None:
    """Doubt a port that moves in pods whose probes the input does not show."""
    key = new.key
    assert isinstance(key, _Key)
    before = change.before.pod_source(key.pods)
    after = change.after.pod_source(key.pods)
    for port in declared_ports(before.spec) if before else ():
        if before and after and moved_port(before.spec, after.spec, port.number):
            clause = f"a probe of {after.name} may still use its old port {port.number}"
            return unread_settings_doubt(after.name, clause, after.name)
    return None


def explain_moved_port(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a declared port that moves, while nothing but probes keeps the old number."""
    key = new.key
    assert isinstance(key, _Key)
    before = change.before.pod_source(key.pods)
    pods = change.after.pod_source(key.pods)
    moved = before and pods and moved_port(before.spec, pods.spec, key.number)
    if not (pods and moved) or is_in_settings(key.number, pods, change.after):
        return None
    probes = [probe for probe in probe_ports(pods, change.after) if probe.number == key.number]
    fields = list(dict.fromkeys(probe.probe for probe in probes))
    is_job = isinstance(pods.item, PodOwner) and pods.item.runs_to_completion
    if is_job and fields == [_READINESS]:
        return None  # a Job does not wait for its pods to be Ready

    name = pods.name
    rollout = _rollout_of(pods)
    kinds = join_names([field.removesuffix("Probe") for field in fields])
    left_behind = inflect(len(probes), "probe still uses", "probes still use")
    if fields == [_LIVENESS] or is_job:
        verdict = Verdict.UNSAFE
        clause = f"the new pods of {name} may fail their {kinds} probe"
        container = f"container {probes[0].container}"
        action = f"stop {container}" if is_job else f"restart {container} again and again"
        outlook = f"The kubelet would then {action}."
    else:
        verdict = Verdict.STUCK if rollout else Verdict.UNSAFE
        clause = f"the new pods of {name} may never become Ready"
        outlook = _describe_stop(rollout, pods, change) if rollout else ""
    return BrokenLink(
        _repairs(probes, moved, pods, change),
        source=new.source,
        target=LinkEnd.of_port(name, moved),
        stayed_behind=new.source,
        clause=clause,
        cause=f"the change moves their port from {key.number} to {moved.number}, "
        f"but the {kinds} {left_behind} {key.number}",
        outlook=outlook,
        is_certain=False,
        verdict=verdict,
    )


def _rollout_of(pods: PodSource) -> Rollable | None:
    """Return the workload if it replaces its pods by itself, and waits for the new ones."""
    workload = as_rollable(pods.item)
    return workload if workload and workload.replaces_pods and not workload.paused else None


def _describe_stop(workload: Rollable, pods: PodSource, change: LinkedChange) -> str:
    """Return a sentence on the rollout that stops, and on whether its old pods get traffic."""
    ready = [pod for pod in pods.pods if pod.ready]
    wanted = len(ready) if workload.one_per_node else workload.replicas
    kept = count_surviving_old_pods(workload, len(ready), wanted)
    before = change.before.snapshot
    if not kept:
        state = "no Ready pod would be left"
    elif lost := describe_lost_traffic(ready, before, change.after.snapshot.all(Service)):
        state = lost
    elif services_selecting(ready[0].labels, pods.name.namespace, before):
        state = f"{format_count(kept, 'old pod')} would still get traffic"
    else:
        state = f"{format_count(kept, 'old pod')} would keep running"
    return f"The rollout would then stop, and {state}."


def _repairs(
    probes: Sequence[ProbePort], moved: DeclaredPort, pods: PodSource, change: LinkedChange
) -> tuple[Repair, ...]:
    """Return the repair that moves the probes, and the Services that keep the old number too."""
    values = []
    for probe in probes:
        # A name is looked up only in the probe's own container, and a gRPC probe takes none.
        takes_name = probe.container == moved.container and probe.action != "grpc"
        field = in_pod(_list_of(probe), f"[{probe.container}]", probe.probe, probe.action, "port")
        path = tuple(map(str, field.paths_in(pods.name.kind)[0]))
        values.append(FieldValue(pods.name, path, (takes_name and moved.name) or moved.number))
    old_number = probes[0].number
    before = change.before.pod_source(pods.key)
    was = before and declared_port(before.spec, old_number)
    target = moved.name if was and moved.name and was.name == moved.name else moved.number
    for stored in services_selecting(pods.labels, pods.name.namespace, change.before.snapshot):
        if service := change.after.get(Service, stored.namespace, stored.name):
            ports = [
                port
                for port in service.spec.ports
                if target_of(port) == old_number and port.protocol in ("", "TCP")
            ]
            values += target_values(service, ports, target)
    is_by_name = all(value.value == moved.name for value in values)
    return (Repair(tuple(values), "the name of that port" if is_by_name else ""),)
