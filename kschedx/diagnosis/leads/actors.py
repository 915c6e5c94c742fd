"""Finds the component that should provide what a pod waits for, and checks whether it works.

What a pod waits for is a "need", such as a volume from `ebs.csi.aws.com`. Its "actor" is the
component that should provide it, such as that driver's controller. Kubernetes records no such link,
so `find_actor` ranks the cluster's "programs" (workloads with their pods) by Leases, events,
well-known names and similar words. It then looks at the pods of the best match.

`known_product` is the actor's entry in the table of well-known products, and its
`workload_name_pattern` is a pattern for the names of that product's pods. A need's `duty` describes
the work that is needed. An "agent" is an actor that needs a pod on each node (`per_node`). The
certainty of a match is, from high to low, `SEEN`, `PROBABLE` or `POSSIBLE`.
"""

import enum
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from kschedx.base.caching import cached_for_last
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.diagnosis.leads.certainty import Certainty
from kschedx.model.api.core import Service
from kschedx.model.api.event import Event
from kschedx.model.api.lease import NODE_LEASE_NAMESPACE, Lease
from kschedx.model.api.node import Node
from kschedx.model.api.pod import SUCCEEDED, Pod
from kschedx.model.cluster.nodes.daemon_pods import DaemonNodeFilter
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity
from kschedx.model.cluster.status.health import fault_of
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.status.programs import (
    COMMON_WORDS,
    Program,
    has_word,
    long_running_programs,
    neighbours_of,
    programs_of,
    word_scores,
    words_in,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.ecosystem.actors import KnownActor, known_actor
from kschedx.model.ecosystem.event_phrases import Meaning, phrases_in
from kschedx.model.ecosystem.taints import is_startup_taint
from kschedx.model.snapshot.snapshot import Snapshot

TEMPORARY_TAINT_WORDS: Final = lazy_compile(r"start|boot|init|ready")
"""Matches the key of a taint whose wording suggests that it is removed once a node has started."""

_ATTACHER_LEASE_PREFIX: Final = "external-attacher-leader-"
"""The start of the name of an attacher's Lease. Without it, the Lease is the provisioner's."""


class _Match(NamedTuple):
    """A program that may be the actor. Higher numbers mean a better match."""

    program: Program
    certainty: Certainty
    role_score: int = 0
    """How well the program's kind and name suit the work that is needed."""
    word_score: int = 0
    """How well the program's words match those in the need's name."""


class ActorState(enum.StrEnum):
    """The state of an actor, the worst first."""

    NOT_READY = "not-ready"
    PENDING = "pending"
    MISSING = "missing"
    """The actor's DaemonSet should have a pod on a node that needs it, and has none."""
    READY = "ready"
    ELSEWHERE = "elsewhere"
    """The actor has pods, but none for the nodes that need it."""
    NO_PODS = "no-pods"
    """The actor's workload exists, but has no pods at all."""
    ABSENT = "absent"
    """The actor is not installed: the search would have found it otherwise."""
    UNKNOWN = "unknown"


class Actor(Record):
    """The component that should provide a need, and what was found of it in the cluster."""

    need: Need
    known_product: KnownActor
    """The entry in the table of well-known products; an empty one if the product is unknown."""
    state: ActorState
    program: Program | None = None
    """The workload that seems to be the actor, with its pods; None if none was found."""
    certainty: Certainty = Certainty.POSSIBLE
    """How sure it is that `program` is the actor."""
    pod: Pod | None = None
    """The actor's pod from which `state` was read."""
    node: str = ""
    """The node that `state` is about; empty unless each node has its own pod of the actor."""
    lease: Lease | None = None
    """The Lease with which the actor's pods elect their leader, if one was found."""
    includes_waiting_pod: bool = False
    """Whether the waiting pod is itself a part of the actor."""

    @property
    def name(self) -> str:
        """The actor's name in a sentence, such as "Karpenter" or "the driver x"."""
        return self.known_product.name or self.need.duty.actor.format(self.need.name)

    @property
    def on_node(self) -> str:
        """Words such as " on n1" for a sentence; empty if `node` is."""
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
    """Return the actor of a need. `asker` is the pod that waits for it.

    If several programs match equally well, the result is the one in the worst state.
    """
    snapshot = cluster.snapshot
    # The scheduler that decides about a pod also evicts others for it.
    kind = NeedKind.DECISION if need.kind is NeedKind.EVICTION else need.kind
    known = known_actor(kind, need.name)
    unidentified = Actor(need, known, ActorState.UNKNOWN, lease=_lease_of(need, known, cluster))
    if known.name and not known.workload_name_pattern:
        return unidentified  # a well-known product that has no pods to look for

    search = _SPECIAL_SEARCHES.get(need.kind, _search_by_name)
    matches = list(search(unidentified, asker, snapshot))
    if not matches:
        all_pods_read = not snapshot.coverage.covered_namespaces and snapshot.was_read(
            Pod, "kube-system"
        )
        would_be_found = bool(known.workload_name_pattern) or _is_overdue_startup_taint(need)
        if would_be_found and all_pods_read and not (known.may_be_hidden or snapshot.redacted):
            return replace(unidentified, state=ActorState.ABSENT)
        return unidentified

    candidates = _best_candidates(matches, unidentified, asker, cluster)
    worst = min(candidates, key=lambda candidate: list(ActorState).index(candidate.state))
    if worst.state is ActorState.READY and worst.certainty is not Certainty.SEEN:
        # A healthy program with a similar name does not show that the real actor is healthy.
        worst = replace(worst, state=ActorState.UNKNOWN, pod=None)
    removes_the_taint = bool(known.taint_remover) and asker.name.startswith(known.taint_remover)
    is_part_of_actor = removes_the_taint or any(
        candidate.includes_waiting_pod for candidate in candidates
    )
    return replace(worst, includes_waiting_pod=is_part_of_actor)


def _best_candidates(
    matches: Sequence[_Match], unidentified: Actor, waiting_pod: Pod, cluster: ClusterView
) -> list[Actor]:
    """Return an actor, with its state, for each of the programs that match best."""
    # Network plugins are chained, so a broken one counts even if the error names another.
    is_chained = unidentified.need.kind is NeedKind.NETWORK
    least_certain_first = list(reversed(Certainty))

    def rank(match: _Match) -> tuple[int, ...]:
        if is_chained:
            return (match.word_score,)
        return least_certain_first.index(match.certainty), match.role_score, match.word_score

    best_rank = max(map(rank, matches))
    candidates = []
    for match in matches:
        is_best = rank(match) == best_rank
        if not (is_best or is_chained):
            continue
        actor = replace(unidentified, certainty=match.certainty, program=match.program)
        actor = _with_state(actor, waiting_pod, cluster)
        if is_best or actor.is_broken:
            candidates.append(actor)
    return candidates


def _is_overdue_startup_taint(need: Need) -> bool:
    """Return whether the need is a startup taint that has outlasted its deadline.

    An agent that runs where kschedx cannot see it would have removed the taint by then.
    """
    if need.kind is not NeedKind.TAINT or not need.is_overdue:
        return False
    return is_startup_taint(need.name) and TEMPORARY_TAINT_WORDS.search(need.name) is not None


def _with_state(actor: Actor, waiting_pod: Pod, cluster: ClusterView) -> Actor:
    """Return the actor with the state of its program, and the pod and node that show the state."""
    need = actor.need
    program = actor.program
    assert program is not None
    actor = replace(
        actor, includes_waiting_pod=any(pod.key == waiting_pod.key for pod in program.pods)
    )
    pods = [
        pod for pod in program.pods if pod.key != waiting_pod.key and pod.status.phase != SUCCEEDED
    ]
    # The leader says most about the actor, and then a pod that crashes or cannot start.
    leader = actor.lease.spec.holder_identity if actor.lease is not None else ""
    pods.sort(
        key=lambda p: (p.terminal or p.terminating, p.name not in leader, not _has_failed(p), p.key)
    )

    # An agent needs a Ready pod on each node in need. For any other program, all pods get the
    # node "", so one Ready replica is enough.
    nodes_in_need = set(need.nodes) if program.per_node else set()
    placed = [(pod, _node_of(pod, need, cluster) if nodes_in_need else "") for pod in pods]
    served_nodes = {node for pod, node in placed if pod.ready or _also_waits_for_network(pod, need)}
    relevant = [(pod, node) for pod, node in placed if node in nodes_in_need or not nodes_in_need]
    for pod, node in relevant:
        if node not in served_nodes:
            state = ActorState.PENDING if pod.pending else ActorState.NOT_READY
            return replace(actor, state=state, pod=pod, node=node)
    if relevant:
        pod, node = min(relevant, key=lambda pair: not pair[0].ready)
        return replace(actor, state=ActorState.READY, pod=pod, node=node)

    # In a question about a workload, the "waiting pod" is a stand-in with the workload's name.
    is_stand_in = not waiting_pod.metadata.uid
    if not pods and is_stand_in and waiting_pod.key == f"{program.namespace}/{program.name}":
        return replace(actor, includes_waiting_pod=True)
    if actor.includes_waiting_pod or not cluster.snapshot.was_read(Pod, program.namespace):
        return actor  # its state stays UNKNOWN: the missing pod may be the waiting one, or unread
    actor = replace(actor, pod=next(iter(pods), None), node=need.nodes[0] if nodes_in_need else "")
    if program.workload and program.workload.one_per_node:
        daemon_nodes = DaemonNodeFilter.of(program.workload)
        for view in filter(None, map(cluster.nodes.get, need.nodes)):
            if daemon_nodes.includes(view):
                return replace(actor, state=ActorState.MISSING, node=view.name)
    return replace(actor, state=ActorState.ELSEWHERE if pods else ActorState.NO_PODS)


def _has_failed(pod: Pod) -> bool:
    """Return whether a pod is Pending or has a waiting container, as in CrashLoopBackOff."""
    return pod.pending or any(status.state.waiting for status in pod.status.container_statuses)


def _node_of(pod: Pod, need: Need, cluster: ClusterView) -> str:
    """Return the node on which a DaemonSet's pod runs, or the node in need for which it waits.

    The result is empty if the pod has no node, and its affinity matches none of `need.nodes`.
    """
    if pod.spec.node_name:
        return pod.spec.node_name
    required = RequiredNodeAffinity.of(pod)
    nodes = filter(None, map(cluster.nodes.get, need.nodes))
    return next((node.name for node in nodes if required.matches(node)), "")


def _also_waits_for_network(pod: Pod, need: Need) -> bool:
    """Return whether a pod lacks the network too, so that it cannot be the network's provider."""
    states = (status.state.waiting for status in pod.status.container_statuses)
    is_creating = any(waiting and waiting.reason == "ContainerCreating" for waiting in states)
    return need.kind is NeedKind.NETWORK and is_creating and not pod.spec.host_network


def _lease_of(need: Need, known: KnownActor, cluster: ClusterView) -> Lease | None:
    """Return the Lease with which the actor elects its leader; None if none is found."""
    snapshot = cluster.snapshot
    name = known.lease_name
    if not name and not need.duty.per_node:
        # Provisioners and schedulers name their Lease after what they provide: the driver
        # ebs.csi.aws.com has the Lease ebs-csi-aws-com.
        prefix = _ATTACHER_LEASE_PREFIX if need.kind is NeedKind.ATTACHMENT else ""
        name = prefix + "-".join(words_in(need.name))
    leases = [
        lease
        for lease in snapshot.all(Lease).values()
        if lease.namespace != NODE_LEASE_NAMESPACE and lease.name == name
    ]
    newest = max(leases, key=lambda lease: lease.spec.renew_time or "", default=None)
    if newest is None or not fault_of(newest, cluster):
        return newest
    # The Lease is not renewed. If the actor has written an event since, the Lease is left over
    # from another installation.
    events = snapshot.all(Event).values()
    event_times = (event.last_seen_at for event in events if event.component in known.components)
    return None if max(event_times, default="") > (newest.spec.renew_time or "") else newest


def _search_by_name(actor: Actor, waiting_pod: Pod, snapshot: Snapshot) -> Iterator[_Match]:
    """Yield the programs that match by traces of their work, a known name, or the need's words."""
    need = actor.need
    known = actor.known_product
    programs = _possible_programs(actor, snapshot)
    identities = _identities_used_by(actor, snapshot)
    should_be_per_node = need.duty.per_node and known.per_node
    scores = {} if known.lease_name else word_scores(need.name, programs, waiting_pod)
    role_words = need.duty.words.split()  # such as "provisioner" for a volume
    known_names = re.compile(known.workload_name_pattern) if known.workload_name_pattern else None
    spec_may_tell = need.kind in (NeedKind.NETWORK, NeedKind.TAINT)
    for index, program in enumerate(programs):
        word_score = scores.get(index, 0)
        has_known_name = known_names and any(map(known_names.search, program.names))
        if not (identities or word_score or has_known_name or spec_may_tell):
            continue  # a shortcut for most programs
        # An agent should be a DaemonSet, and a central controller should not.
        has_right_kind = program.per_node == should_be_per_node
        if any(map(program.is_known_as, identities)) and (has_right_kind or not word_score):
            certainty = Certainty.SEEN
        elif program.is_auxiliary or (need.kind is NeedKind.ATTACHMENT and program.per_node):
            continue  # a driver's controller attaches, and its node plugin only mounts
        elif has_known_name and (has_right_kind or not should_be_per_node):
            certainty = Certainty.SEEN
        elif word_score or has_known_name or (has_right_kind and _spec_suits_need(program, need)):
            certainty = Certainty.PROBABLE
        else:
            continue
        has_role_word = any(has_word(program.name, word) for word in role_words)
        # In place of an agent, a program of the wrong kind needs a role word or a sure match.
        if has_right_kind or has_role_word or not should_be_per_node or certainty is Certainty.SEEN:
            role_score = (2 if has_right_kind else 0) + int(has_role_word)
            yield _Match(program, certainty, role_score, word_score)


def _possible_programs(actor: Actor, snapshot: Snapshot) -> list[Program]:
    """Return the programs that keep running, without those that are known not to be the actor."""
    programs = long_running_programs(snapshot)
    if lookalikes := actor.known_product.excluded_pods:
        programs = [program for program in programs if not re.search(lookalikes, program.name)]
    if actor.need.kind is NeedKind.PODS:  # a database is not its own operator
        programs = [program for program in programs if not program.is_made_by(actor.need.name)]
    return programs


def _spec_suits_need(program: Program, need: Need) -> bool:
    """Return whether a program's pod spec suggests that it provides a network or removes a taint.

    A network plugin uses the host's network and mentions "cni". The agent that removes a startup
    taint tolerates that taint by its key.
    """
    spec = program.example_pod.spec
    if need.kind is NeedKind.NETWORK:
        return spec.host_network and program.weight_of("cni") > 0
    is_tolerated = any(toleration.key == need.name for toleration in spec.tolerations)
    return (
        need.kind is NeedKind.TAINT
        and is_tolerated
        and bool(TEMPORARY_TAINT_WORDS.search(need.name))
    )


@cached_for_last
def _node_writers(nodes: Mapping[str, Node]) -> set[tuple[str, str]]:
    """Return (domain of the key, field manager) for the labels and annotations of all nodes."""
    return {pair for node in nodes.values() for pair in node.metadata.facts.writers}


def _identities_used_by(actor: Actor, snapshot: Snapshot) -> set[str]:
    """Return the names that the actor has used: as a Lease's holder, in events, or on nodes."""
    need = actor.need
    if need.duty.per_node:
        return _writers_of_domain(need.name.partition("/")[0], snapshot)
    identities = {actor.lease.spec.holder_identity} if actor.lease is not None else set()
    # Events under a driver's name come from its provisioner, and say nothing about its attacher.
    if need.name and need.kind is not NeedKind.ATTACHMENT:
        for event in snapshot.all(Event).values():
            # A provisioner reports as "DRIVER_POD_ID".
            provided, _, instance = event.component.partition("_")
            if provided == need.name:
                identities |= {instance, event.reporting_instance}
            elif need.kind is NeedKind.GATE and _is_about_gate(event, need.name):
                identities |= {event.component, event.reporting_instance}
    return identities - {""}


def _writers_of_domain(domain: str, snapshot: Snapshot) -> set[str]:
    """Return the field managers that have set node labels or annotations in a related domain.

    That is `domain` itself, a parent such as example.com for gpu.example.com, or a longer domain
    that begins with `domain`.
    """
    managers = set()
    for written_domain, manager in _node_writers(snapshot.all(Node)):
        is_same_or_parent = f".{domain}".endswith(f".{written_domain}")
        if is_same_or_parent or written_domain.startswith(f"{domain}."):
            managers.add(manager)
    return managers


def _is_about_gate(event: Event, gate: str) -> bool:
    phrases = phrases_in(event.message)
    return any(
        phrase.meaning is Meaning.GATE and phrase.object_names == (gate,) for phrase in phrases
    )


def _search_behind_service(actor: Actor, waiting_pod: Pod, snapshot: Snapshot) -> Iterator[_Match]:
    """Yield the programs behind a webhook's Service. The need's name is "NAMESPACE/NAME"."""
    namespace, _, name = actor.need.name.partition("/")
    services = [service for service in snapshot.all(Service).values() if service.name == name]
    for program in programs_of(snapshot):
        if namespace and namespace != program.namespace:
            continue
        selectors = [
            service.spec.selector for service in services if service.namespace == program.namespace
        ]
        is_selected = any(
            selector and selector.items() <= program.example_pod.labels.items()
            for selector in selectors
        )
        if is_selected:
            yield _Match(program, Certainty.SEEN)
        elif not selectors and program.name == name:  # the snapshot lacks the Service
            yield _Match(program, Certainty.PROBABLE)


def _search_for_init_container(
    actor: Actor, waiting_pod: Pod, snapshot: Snapshot
) -> Iterator[_Match]:
    """Yield the programs that an init container may wait for, as "wait-for-db" does for "db"."""
    container = actor.need.name
    telling_words = set(words_in(container)) - COMMON_WORDS - set(words_in(waiting_pod.name))
    for program, is_same_release in neighbours_of(waiting_pod, snapshot):
        statuses = (status for pod in program.pods for status in pod.status.init_container_statuses)
        namesakes = [status for status in statuses if status.name == container and not status.ready]
        # A program whose init container of the same name has never restarted waits for the same
        # thing. If that container has restarted, the program may be the cause.
        waits_too = namesakes and not any(status.restart_count for status in namesakes)
        if program.is_auxiliary or waits_too:
            continue
        is_named = bool(namesakes) or any(has_word(program.name, word) for word in telling_words)
        is_exact = set(words_in(program.name)) <= set(words_in(f"{container} {waiting_pod.name}"))
        if is_named or (is_same_release and not all(pod.ready for pod in program.pods)):
            yield _Match(program, Certainty.PROBABLE, int(is_named), int(is_named and is_exact))


def _search_for_creator(actor: Actor, waiting_pod: Pod, snapshot: Snapshot) -> Iterator[_Match]:
    """Yield the Jobs and operators that may have to create a missing Secret or other object.

    They must be installed with the pod, as in one Helm release, and have a name such as "certgen".
    Other broken pods of that release are more often victims than the cause.
    """
    need = actor.need
    if need.object_kind == "key":  # the object exists, and only lacks a key
        return
    creator_words = set(need.duty.words.split()) - set(words_in(waiting_pod.name))
    for program, is_same_release in neighbours_of(waiting_pod, snapshot):
        name_words = set(words_in(program.name))
        role_words = name_words & creator_words
        if role_words == {"controller"}:
            # Any program may be called a controller, so its name must also resemble the object's.
            may_create = not name_words.isdisjoint(words_in(need.object_name))
        else:
            may_create = bool(role_words)
        states = (status.state.waiting for status in program.example_pod.status.container_statuses)
        lacks_object_too = any(
            waiting and waiting.reason == "CreateContainerConfigError" for waiting in states
        )
        is_done = any(pod.status.phase == SUCCEEDED for pod in program.pods)
        if is_same_release and may_create and program.pods and not (lacks_object_too or is_done):
            yield _Match(program, Certainty.PROBABLE)


_SPECIAL_SEARCHES: Final = frozendict() | {
    NeedKind.WEBHOOK: _search_behind_service,
    NeedKind.SERVICE: _search_for_init_container,
    NeedKind.OBJECT: _search_for_creator,
}
"""The kinds of need whose actor is not found by `_search_by_name`, with the search for each."""
