"""The search for the program that should provide what a pod waits for, and its state."""

import enum
import re
from collections.abc import Iterator, Mapping
from typing import Final

from kschedx.base.caching import cached_for_last
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.diagnosis.explain.leads.certainty import Certainty
from kschedx.model.api.core import Service
from kschedx.model.api.event import Event
from kschedx.model.api.lease import NODE_LEASES, Lease
from kschedx.model.api.node import Node
from kschedx.model.api.pod import SUCCEEDED, Pod
from kschedx.model.cluster.daemon_pods import DaemonNodes
from kschedx.model.cluster.health import fault_of
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.placement import RequiredNodeAffinity
from kschedx.model.cluster.programs import (
    COMMON_WORDS,
    Program,
    has_word,
    lasting_programs,
    neighbours_of,
    programs_of,
    word_scores,
    words_in,
)
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.actors import KnownActor, known_actor
from kschedx.model.ecosystem.event_phrases import Meaning, phrases_in
from kschedx.model.ecosystem.taints import is_startup_taint
from kschedx.model.snapshot.managed_fields import writers_of
from kschedx.model.snapshot.snapshot import Snapshot

SAYS_TEMPORARY: Final = lazy_compile(r"start|boot|init|ready")
"""Matches the key of a taint that is meant to end."""

_ATTACHER: Final = "external-attacher-leader-"
"""The start of the name of an attacher's Lease. Without it, the Lease is the provisioner's."""
_Rank = tuple[Certainty, int, int]
"""The link of a program to a need: its certainty, and how well its role and its words fit."""


class ActorState(enum.StrEnum):
    """The state of an actor, the worst first."""

    NOT_READY = "not-ready"
    PENDING = "pending"
    MISSING = "missing"
    """Its DaemonSet should have a pod on a node that needs it, and has none."""
    READY = "ready"
    ELSEWHERE = "elsewhere"
    """It has pods, but none for the nodes that need it."""
    NO_PODS = "no-pods"
    ABSENT = "absent"
    UNKNOWN = "unknown"


class Actor(Record):
    """Whoever should provide a need."""

    need: Need
    known: KnownActor
    state: ActorState
    program: Program | None = None
    certainty: Certainty = Certainty.POSSIBLE
    """How sure it is that `program` is the actor."""
    pod: Pod | None = None
    """The pod that shows its state."""
    node: str = ""
    lease: Lease | None = None
    is_asker: bool = False
    """Whether the waiting pod belongs to the actor."""

    @property
    def name(self) -> str:
        """Its name without regard to any workload, such as "Karpenter" or "the driver x"."""
        return self.known.name or self.need.duty.actor.format(self.need.name)

    @property
    def on_node(self) -> str:
        """Words such as " on n1"; empty unless each node has its own."""
        return f" on {self.node}" if self.node else ""

    @property
    def is_broken(self) -> bool:
        return self.state in (ActorState.NOT_READY, ActorState.PENDING)

    @property
    def lacks_pod(self) -> bool:
        return self.state in (ActorState.MISSING, ActorState.ELSEWHERE, ActorState.NO_PODS)

    @property
    def facts(self) -> tuple[str, str]:
        """The component's state and its pod's "namespace/name", for the facts in JSON output.

        The state is "pending", "not-ready", "ready", "elsewhere", "absent" or "unknown".
        """
        if self.lacks_pod:
            return ("elsewhere", self.pod.key) if self.pod is not None else ("unknown", "")
        return self.state.value, self.pod.key if self.pod is not None else ""


def find_actor(need: Need, asker: Pod, cluster: ClusterView) -> Actor:
    """Return the actor of something that the pod `asker` waits for."""
    snapshot = cluster.snapshot
    kind = NeedKind.DECISION if need.kind is NeedKind.EVICTION else need.kind
    known = known_actor(kind, need.name)
    unknown = Actor(need, known, ActorState.UNKNOWN, lease=_lease_of(need, known, cluster))
    if known.name and not known.pods:
        return unknown
    ranked = list(_RANKINGS.get(need.kind, _by_name)(unknown, asker, snapshot))
    if not ranked:
        all_read = snapshot.only_namespace is None and snapshot.read(Pod, "kube-system")
        would_be_found = bool(known.pods) or _is_overdue_startup_taint(need)
        absent = would_be_found and all_read and not (known.may_be_hidden or snapshot.redacted)
        return replace(unknown, state=ActorState.ABSENT) if absent else unknown
    # Network plugins are chained, so a broken one counts even if the error names another.
    is_chained = need.kind is NeedKind.NETWORK
    order = list(reversed(Certainty))
    ranks = [link[2:] if is_chained else (order.index(link[0]), *link[1:]) for link, _ in ranked]
    best = max(ranks)
    found = []
    for rank, ((certainty, *_), program) in zip(ranks, ranked, strict=True):
        if rank == best or is_chained:
            actor = replace(unknown, certainty=certainty, program=program)
            actor = _with_state(actor, asker, cluster)
            found += [actor] if rank == best or actor.is_broken else []
    worst = min(found, key=lambda candidate: list(ActorState).index(candidate.state))
    if worst.state is ActorState.READY and worst.certainty is not Certainty.SEEN:
        worst = replace(worst, state=ActorState.UNKNOWN, pod=None)  # similar words give no role
    is_remover = bool(known.remover) and asker.name.startswith(known.remover)
    return replace(worst, is_asker=is_remover or any(candidate.is_asker for candidate in found))


def _is_overdue_startup_taint(need: Need) -> bool:
    """Return whether a taint is meant to end, and any hidden agent would have removed it by now."""
    if need.kind is not NeedKind.TAINT or not need.overdue:
        return False
    return is_startup_taint(need.name) and SAYS_TEMPORARY.search(need.name) is not None


def _with_state(actor: Actor, asker: Pod, cluster: ClusterView) -> Actor:
    need = actor.need
    program = actor.program
    assert program is not None
    actor = replace(actor, is_asker=any(pod.key == asker.key for pod in program.pods))
    holder = actor.lease.spec.holder_identity if actor.lease is not None else ""
    pods = [p for p in program.pods if p.key != asker.key and p.status.phase != SUCCEEDED]
    # The leader says most, and then a pod that crashes or cannot start.
    pods.sort(
        key=lambda p: (p.terminal or p.terminating, p.name not in holder, not _has_failed(p), p.key)
    )
    nodes = set(need.nodes) if program.per_node else set()
    placed = [(pod, _node_of(pod, need, cluster) if nodes else "") for pod in pods]
    served = {node for pod, node in placed if pod.ready or _is_victim(pod, need)}
    there = [(pod, node) for pod, node in placed if node in nodes or not nodes]
    for pod, node in there:
        if node not in served:  # without nodes, one Ready replica does the work
            state = ActorState.PENDING if pod.pending else ActorState.NOT_READY
            return replace(actor, state=state, pod=pod, node=node)
    if there:
        pod, node = min(there, key=lambda pair: not pair[0].ready)
        return replace(actor, state=ActorState.READY, pod=pod, node=node)
    if not (pods or asker.metadata.uid) and asker.key == f"{program.namespace}/{program.name}":
        return replace(actor, is_asker=True)  # the workload itself, which has no pod
    if actor.is_asker or not cluster.snapshot.read(Pod, program.namespace):
        return actor
    actor = replace(
        actor, pod=next(iter(pods), None), node="".join(need.nodes[:1]) if nodes else ""
    )
    if program.workload and program.workload.one_per_node:
        views = filter(None, map(cluster.nodes.get, need.nodes))
        for view in filter(DaemonNodes.of(program.workload).include, views):
            return replace(actor, state=ActorState.MISSING, node=view.name)
    return replace(actor, state=ActorState.ELSEWHERE if pods else ActorState.NO_PODS)


def _has_failed(pod: Pod) -> bool:
    return pod.pending or any(status.state.waiting for status in pod.status.container_statuses)


def _node_of(pod: Pod, need: Need, cluster: ClusterView) -> str:
    """Return the node on which the pod of a DaemonSet runs, or for which it waits."""
    if pod.spec.node_name:
        return pod.spec.node_name
    required = RequiredNodeAffinity.of(pod)
    nodes = filter(None, map(cluster.nodes.get, need.nodes))
    return next((node.name for node in nodes if required.matches(node)), "")


def _is_victim(pod: Pod, need: Need) -> bool:
    """Return whether a pod waits for the network too, so that it cannot be what provides it."""
    waits = (status.state.waiting for status in pod.status.container_statuses)
    creating = any(wait and wait.reason == "ContainerCreating" for wait in waits)
    return need.kind is NeedKind.NETWORK and creating and not pod.spec.host_network


def _lease_of(need: Need, known: KnownActor, cluster: ClusterView) -> Lease | None:
    """Return the actor's Lease. Provisioners and schedulers name theirs after what they provide."""
    snapshot = cluster.snapshot
    prefix = _ATTACHER if need.kind is NeedKind.ATTACHMENT else ""
    name = known.lease or ("" if need.duty.per_node else prefix + "-".join(words_in(need.name)))
    leases = (each for each in snapshot.all(Lease).values() if each.namespace != NODE_LEASES)
    named = (lease for lease in leases if lease.name == name)
    lease = max(named, key=lambda each: each.spec.renew_time or "", default=None)
    if lease is None or not fault_of(lease, cluster):
        return lease
    # If the actor has worked since, the Lease is left over from another installation.
    times = (e.seen_at for e in snapshot.all(Event).values() if e.component in known.components)
    return None if max(times, default="") > (lease.spec.renew_time or "") else lease


def _by_name(actor: Actor, asker: Pod, snapshot: Snapshot) -> Iterator[tuple[_Rank, Program]]:
    """Rank programs by the traces of their work, by a known name, and by the words of the need."""
    need = actor.need
    known = actor.known
    programs = lasting_programs(snapshot)
    programs = [
        candidate
        for candidate in programs
        if not (known.others and re.search(known.others, candidate.name))
    ]
    if need.kind is NeedKind.PODS:  # a database is not its own operator
        programs = [candidate for candidate in programs if not candidate.is_made_by(need.name)]
    traces = _traces(actor, snapshot)
    per_node = need.duty.per_node and known.per_node
    scores = {} if known.lease else word_scores(need.name, programs, asker)
    roles = need.duty.words.split()
    pattern = re.compile(known.pods) if known.pods else None
    may_be_equipped = need.kind in (NeedKind.NETWORK, NeedKind.TAINT)
    for index, program in enumerate(programs):
        score = scores.get(index, 0)
        is_known = pattern and any(map(pattern.search, program.names))
        if not (traces or score or is_known or may_be_equipped):  # as for most programs
            continue
        in_place = program.per_node == per_node
        if any(map(program.is_known_as, traces)) and (in_place or not score):
            certainty = Certainty.SEEN
        elif program.is_auxiliary or (need.kind is NeedKind.ATTACHMENT and program.per_node):
            continue  # a driver's controller attaches, and its node plugin only mounts
        elif is_known and (in_place or not per_node):
            certainty = Certainty.SEEN
        elif score or is_known or (in_place and _is_equipped(program, need)):
            certainty = Certainty.PROBABLE
        else:
            continue
        has_role = any(has_word(program.name, word) for word in roles)
        if in_place or has_role or not per_node or certainty is Certainty.SEEN:
            fit = (2 if in_place else 0) + int(has_role)
            yield (certainty, fit, score), program


def _is_equipped(program: Program, need: Need) -> bool:
    """Return whether an agent installs a CNI, or tolerates just this taint, which is to end."""
    spec = program.example.spec
    if need.kind is NeedKind.NETWORK:
        return spec.host_network and program.weight_of("cni") > 0
    is_tolerated = any(toleration.key == need.name for toleration in spec.tolerations)
    return need.kind is NeedKind.TAINT and is_tolerated and bool(SAYS_TEMPORARY.search(need.name))


@cached_for_last
def _node_writers(nodes: Mapping[str, Node]) -> set[tuple[str, str]]:
    return {pair for node in nodes.values() for pair in writers_of(node)}


def _traces(actor: Actor, snapshot: Snapshot) -> set[str]:
    """Return the names that the actor has used: in a Lease, in events, or on other nodes."""
    need = actor.need
    found = {actor.lease.spec.holder_identity} if actor.lease is not None else set()
    if need.duty.per_node:
        domain = f".{need.name.partition('/')[0]}"
        return {
            manager
            for written, manager in _node_writers(snapshot.all(Node))
            if domain.endswith(f".{written}") or f".{written}".startswith(f"{domain}.")
        }
    has_events = need.name and need.kind is not NeedKind.ATTACHMENT  # those are the provisioner's
    for event in snapshot.all(Event).values() if has_events else ():
        gates = (p.names for p in phrases_in(event.message) if p.meaning is Meaning.GATE)
        if event.component.partition("_")[0] == need.name:
            found |= {event.component.partition("_")[2], event.reporting_instance}
        elif need.kind is NeedKind.GATE and (need.name,) in gates:
            found |= {event.component, event.reporting_instance}
    return found - {""}


def _by_service(actor: Actor, asker: Pod, snapshot: Snapshot) -> Iterator[tuple[_Rank, Program]]:
    """Find the programs behind a Service. The need's name is "NAMESPACE/NAME"."""
    namespace, _, name = actor.need.name.partition("/")
    services = [service for service in snapshot.all(Service).values() if service.name == name]
    for program in (
        candidate for candidate in programs_of(snapshot) if namespace in ("", candidate.namespace)
    ):
        selectors = [
            service.spec.selector for service in services if service.namespace == program.namespace
        ]
        if any(
            selector and selector.items() <= program.example.labels.items()
            for selector in selectors
        ):
            yield (Certainty.SEEN, 0, 0), program
        elif not selectors and program.name == name:
            yield (Certainty.PROBABLE, 0, 0), program


def _by_container(actor: Actor, asker: Pod, snapshot: Snapshot) -> Iterator[tuple[_Rank, Program]]:
    """Find what an init container waits for, as "wait-for-db" does for the workload "db"."""
    container = actor.need.name
    words = set(words_in(container)) - COMMON_WORDS - set(words_in(asker.name))
    for program, related in neighbours_of(asker, snapshot):
        statuses = (status for pod in program.pods for status in pod.status.init_container_statuses)
        same = [status for status in statuses if status.name == container and not status.ready]
        if program.is_auxiliary or (same and not any(status.restart_count for status in same)):
            continue  # nothing waits for it, or it waits for the same thing
        named = bool(same) or any(has_word(program.name, word) for word in words)
        is_exact = set(words_in(program.name)) <= set(words_in(f"{container} {asker.name}"))
        if named or (related and not all(pod.ready for pod in program.pods)):
            yield (Certainty.PROBABLE, int(named), int(named and is_exact)), program


def _by_release(actor: Actor, asker: Pod, snapshot: Snapshot) -> Iterator[tuple[_Rank, Program]]:
    """Find the Jobs and operators of the pod's release whose names suit a missing object.

    Other broken pods of that release are more often victims than the cause.
    """
    roles = set(actor.need.duty.words.split()) - set(words_in(asker.name))
    kind = actor.need.object_kind
    missing = actor.need.object_name
    for program, related in neighbours_of(asker, snapshot) if kind != "key" else ():
        pod = program.example
        name = set(words_in(program.name))
        # Any program may be called a controller, so its name must also resemble the object's.
        creates = (name & roles) - {"controller"} or (name & roles and name & {*words_in(missing)})
        waits = (each.state.waiting for each in pod.status.container_statuses)
        lacks_too = any(each and each.reason == "CreateContainerConfigError" for each in waits)
        is_done = any(each.status.phase == SUCCEEDED for each in program.pods)
        if related and creates and program.pods and not (lacks_too or is_done):
            yield (Certainty.PROBABLE, 0, 0), program


_RANKINGS: Final = {
    NeedKind.WEBHOOK: _by_service,
    NeedKind.SERVICE: _by_container,
    NeedKind.OBJECT: _by_release,
}
