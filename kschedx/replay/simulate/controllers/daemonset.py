"""Simulates the DaemonSet controller, which keeps one pod on each eligible node.

It helps to predict whether the rollout of a DaemonSet gets stuck, for example on a node that has no
room for the new pod. `DaemonSetController`, at the end of the file, is the entry point. A rollout
takes several syncs for each node, and a cluster may have thousands of nodes. So `_IncrementalSync`,
which does the work, examines only the nodes on which something has changed.

In `Revisions`, `update_revision` is the newest revision, and `current_revision` the one from before
the update. `item.replaces_pods` is false for the strategy OnDelete. A `terminal` pod has finished,
a `terminating` one is being deleted, and an `active` one is neither.

Upstream: pkg/controller/daemon/{daemon_controller,update}.go, util/daemonset_util.go (v1.35.4).
Differences: failed pods are replaced without the exponential back-off.
"""

import enum
from bisect import bisect_left, insort
from collections.abc import Iterator, Sequence
from operator import attrgetter
from typing import ClassVar, Self

from kschedx.base.record import replace
from kschedx.model.api.node import NO_EXECUTE, Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import REVISION_LABEL
from kschedx.model.cluster.nodes.daemon_pods import (
    DaemonNodeFilter,
    all_tolerations,
    nodes_of_daemon_set,
    pin_to_node,
    target_node_of,
)
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.controllers.controller import resync_when_available
from kschedx.replay.simulate.controllers.deletion_order import MAX_EQUAL_PODS, DeletionOrder
from kschedx.replay.simulate.controllers.facts import Basis
from kschedx.replay.simulate.controllers.revisions import RevisionController, Revisions
from kschedx.replay.simulate.controllers.templates import (
    pod_from_template,
    pod_suffix,
    template_hash,
)
from kschedx.replay.simulate.kubelet import admission_failure
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World


def _target_node(live: LivePod) -> str:
    """Return the name of the pod's node, or of the node to which its affinity pins it."""
    return live.node or target_node_of(live.pod)


def _may_stay_on(world: World, item: DaemonSet, node: str) -> bool:
    """Return whether an existing pod of the DaemonSet may stay on the node.

    Upstream: shouldContinueRunning.
    """
    view = world.cache.node(node)
    spec = item.spec.template.spec
    # Of the taints, only NoExecute ones count. NoSchedule keeps only new pods away.
    return (
        view is not None
        and spec.node_name in ("", node)
        and RequiredNodeAffinity.of(Pod(spec=spec)).matches(view)
        and not untolerated_taints(view.node.spec.taints, all_tolerations(item), (NO_EXECUTE,))
    )


class _NodeState(enum.Enum):
    """The state of a node in a DaemonSet's rolling update. A node can be in several states."""

    CANDIDATE = enum.auto()
    """The node's old pod is available and waits for its turn to be replaced."""
    URGENT = enum.auto()
    """The node's old pod is not available, and is replaced at once."""
    IN_PROGRESS = enum.auto()
    """The node counts towards maxUnavailable or maxSurge."""
    AVAILABLE = enum.auto()
    """The node's old pod is available, or else its new pod. This is tracked only with maxSurge."""
    UNWANTED = enum.auto()
    """The node has an old pod but should not run one."""


class _NodesByState:
    """The names of the nodes in each state of a rolling update, in alphabetical order."""

    def __init__(self) -> None:
        self._names: dict[_NodeState, list[str]] = {state: [] for state in _NodeState}
        self._states: dict[str, Sequence[_NodeState]] = {}

    def set_states(self, name: str, states: Sequence[_NodeState]) -> None:
        """Put the node into these states, and take it out of all others."""
        for state in self._states.get(name, ()):
            names = self._names[state]
            del names[bisect_left(names, name)]
        for state in states:
            insort(self._names[state], name)
        self._states[name] = states

    def __getitem__(self, state: _NodeState) -> Sequence[str]:
        return self._names[state]


class _SettledPods:
    """The pods of a DaemonSet that the controller has no reason to touch at the start.

    Each is available, up to date, and on a node that should run it. All simulations of one snapshot
    (the cluster as it was read) share this index, so that none has to examine every node.
    """

    def __init__(self, world: World, item: DaemonSet, revisions: Revisions) -> None:
        self.inputs = item, revisions
        """The DaemonSet and the revisions for which this index is valid."""
        self.snapshot = world.snapshot
        self.should_run = set(nodes_of_daemon_set(item, world.cluster))
        """The names of the nodes that should run a pod of the DaemonSet."""
        self.on_node: dict[str, Sequence[LivePod]] = {}
        """The settled pod of each node that has one, by node name."""
        self.node_of: dict[str, str] = {}
        """The node name of each settled pod, by pod key."""
        self.other_pods: list[str] = []
        """The keys of the DaemonSet's pods that are not settled."""
        self.other_nodes = set(self.should_run)
        """The nodes in `should_run` that have no settled pod."""
        for live in world.store.pods.as_in_snapshot(Owner.of(item)):
            is_available = live.active and live.available(item.spec.min_ready_seconds, now=0)
            if is_available and live.node in self.other_nodes and not _is_outdated(live, revisions):
                self.on_node[live.node] = (live,)
                self.node_of[live.key] = live.node
                self.other_nodes.remove(live.node)
            else:
                self.other_pods.append(live.key)

    @classmethod
    def of(cls, world: World, item: DaemonSet, revisions: Revisions) -> Self:
        """Return the shared index, and build it first if there is none for these arguments."""
        key: tuple[type, Owner] = cls, Owner.of(item)
        cached: Self | None = world.initial.shared.get(key)
        if cached is None or cached.inputs != (item, revisions):
            cached = world.initial.shared[key] = cls(world, item, revisions)
        return cached


def _is_outdated(live: LivePod, revisions: Revisions) -> bool:
    # A pod without a revision label counts as having the current revision.
    return (live.revision or revisions.current_revision) != revisions.update_revision


class _IncrementalSync:
    """Syncs one DaemonSet, examining only the nodes that have changed or whose pods have.

    This saves time, because a rollout needs several syncs per node. An instance is valid until the
    DaemonSet or its revisions change.
    """

    def __init__(self, world: World, item: DaemonSet, revisions: Revisions) -> None:
        self.world = world
        self.item = item
        self.owner = Owner.of(item)
        self.revisions = revisions
        settled = _SettledPods.of(world, item, revisions)
        self._snapshot = settled.snapshot
        """The snapshot whose nodes `should_run` is based on."""
        self.tolerations = all_tolerations(item)
        self.should_run = settled.should_run.copy()
        """The names of the nodes that should run a pod of the DaemonSet."""
        self.limits = item.rollout_limits(len(self.should_run))
        """maxSurge and maxUnavailable, as numbers of nodes."""
        self.on_node = settled.on_node.copy()
        """The DaemonSet's pods that are on each node or pinned to it, by node name."""
        self.old_pods: set[str] = set()
        """The keys of the pods that do not have the newest revision."""
        self.due = settled.other_nodes.copy()
        """Names of the nodes that the next sync has to examine."""
        self.nodes_in = _NodesByState()
        self._node_of = settled.node_of.copy()
        self._events_seen = len(world.events)
        for key in world.store.pods.changed_keys().union(settled.other_pods):
            self._reindex_pod(key)
        if self.old_pods:  # a rollout counts the states of all nodes
            self.due.update(self.on_node)

    def is_current(self, item: DaemonSet, revisions: Revisions) -> bool:
        """Return whether this instance is still valid for the DaemonSet and its revisions."""
        return self.item is item and self.revisions == revisions

    def _follow_nodes(self) -> None:
        """Take note of the nodes that were added, changed or removed since the last call."""
        changed = self._snapshot.changed_keys(Node, self.world.snapshot)
        self._snapshot = self.world.snapshot
        if not changed or self._snapshot.has_unread_nodes:
            return
        eligible_nodes = DaemonNodeFilter.of(self.item)
        nodes = self.world.cluster.nodes
        self.should_run.difference_update(changed)
        self.should_run.update(
            name for name in changed if name in nodes and eligible_nodes.includes(nodes[name])
        )
        self.due.update(changed)
        old_limits = self.limits
        self.limits = self.item.rollout_limits(len(self.should_run))
        # The states of the nodes follow different rules with and without maxSurge.
        if bool(old_limits.max_surge) != bool(self.limits.max_surge):
            self.due.update(self.should_run, self.on_node)

    def _follow_pods(self) -> None:
        """Update the index of pods by node from the events since the last call."""
        for event in self.world.events[self._events_seen :]:
            if event.pod.owner == self.owner:
                self._reindex_pod(event.pod.key)
        self._events_seen = len(self.world.events)

    def _reindex_pod(self, key: str) -> None:
        """Update the index of pods by node for a pod that was created, changed or removed."""
        self.old_pods.discard(key)
        if node := self._node_of.pop(key, ""):
            self.on_node[node] = [live for live in self.on_node[node] if live.key != key]
            self.due.add(node)
        live = self.world.store.pods.get(key)
        if live is None or live.owner != self.owner:
            return
        if self.outdated(live):
            self.old_pods.add(key)
        node = _target_node(live)
        # A deleted pod that has stopped no longer takes up its node's place.
        if node and not (live.terminal and live.terminating):
            self._node_of[key] = node
            self.on_node[node] = sorted((*self.on_node.get(node, ()), live), key=attrgetter("key"))
            self.due.add(node)

    def available(self, live: LivePod) -> bool:
        return live.available(self.item.spec.min_ready_seconds, self.world.now)

    def outdated(self, live: LivePod) -> bool:
        return _is_outdated(live, self.revisions)

    def run(self) -> None:
        """Perform one sync."""
        self._follow_nodes()
        self._follow_pods()
        # The rolling update waits until every node has the pods that it should have.
        has_changed_pods = self._manage()
        if not has_changed_pods:
            self._update_states()
            if self.item.replaces_pods:
                if self.limits.max_surge:
                    self._roll_with_surge()
                else:
                    self._roll_without_surge()
        self._follow_pods()
        pods = (live for name in self.due for live in self.on_node.get(name, ()))
        resync_when_available(self.world, self.owner, self.item.spec.min_ready_seconds, pods)

    def _manage(self) -> bool:
        """Create the DaemonSet's missing pods and delete its surplus pods.

        Returns whether any pod was missing or surplus. Upstream: manage.
        """
        nodes_needing_pod: list[str] = []
        to_delete: dict[str, str] = {}  # the reason for each pod, by key
        for name in sorted(self.due):
            pods = self.on_node.get(name, [])
            if len(pods) == 1 and pods[0].active and name in self.should_run:
                continue  # as on nearly all nodes
            alive = [live for live in pods if not live.terminating]
            if name in self.should_run and not pods:
                nodes_needing_pod.append(name)
            elif name in self.should_run or _may_stay_on(self.world, self.item, name):
                ended = [live for live in alive if live.terminal]
                to_delete |= {live.key: "it has ended" for live in ended}
                # Of several pods on a node, the oldest one that is bound to it is kept.
                running = sorted(
                    (live for live in alive if not live.terminal),
                    key=lambda live: (not live.node, live.created_at, live.key),
                )
                # Like Kubernetes, this asks for one node only whether any surge is allowed.
                if self.item.rollout_limits(1).max_surge == 0:
                    to_delete |= {live.key: "one too many on its node" for live in running[1:]}
                elif running:
                    to_delete |= self._surplus_with_surge(running)
                elif name in self.should_run:
                    # With maxSurge, a new pod does not wait for a terminating one.
                    nodes_needing_pod.append(name)
            else:
                unwanted = self._pods_to_take_off(name, alive)
                to_delete |= {live.key: "its node should not run it" for live in unwanted}
        for name in nodes_needing_pod:
            self._create(name)
        for key, why in to_delete.items():
            self.world.delete(key, why=why)
        return bool(nodes_needing_pod or to_delete)

    def _pods_to_take_off(self, node: str, pods: list[LivePod]) -> list[LivePod]:
        """Return which of these pods the controller deletes, as their node should run none."""
        if node in self.world.cluster.nodes:
            return pods
        # The pods that were bound to a removed node go with it. Those pinned to it are left over.
        return [live for live in pods if not live.node]

    def _surplus_with_surge(self, running: list[LivePod]) -> dict[str, str]:
        """Return the pods to delete from one node when maxSurge is set, each with the reason.

        A node keeps at most one old and one new pod. If it has both, the old pod is deleted once it
        is not Ready or the new pod is available.
        """
        new = [live for live in running if not self.outdated(live)]
        old = [live for live in running if self.outdated(live)]
        duplicates = new[1:] + old[1:]
        to_delete = {live.key: "one too many on its node" for live in duplicates}
        if new and old and not old[0].ready:
            to_delete[old[0].key] = "it is not ready and has a successor"
        elif new and old and self.available(new[0]):
            to_delete[old[0].key] = "its successor is available"
        return to_delete

    def _new_and_old_pods(self, node: str) -> tuple[list[LivePod], list[LivePod]]:
        """Return the node's new pods and its old pods. Upstream: findUpdatedPodsOnNode."""
        pods = [live for live in self.on_node.get(node, []) if not live.terminating]
        new = [live for live in pods if not self.outdated(live)]
        old = [live for live in pods if self.outdated(live)]
        return new, old

    def _update_states(self) -> None:
        """Recompute the rolling-update state of each node that is due for a sync.

        A node stays in the set `due` while it has a Ready pod that is not yet available.
        """
        due = self.due
        self.due = set()
        states_of_node = (
            self._states_with_surge if self.limits.max_surge else self._states_without_surge
        )
        for name in due:
            pods = self.on_node.get(name, [])
            # The states only decide which old pod is next. Without old pods they are not needed,
            # because no pod becomes old while this instance is valid.
            has_states = bool(self.old_pods) and (bool(pods) or name in self.should_run)
            self.nodes_in.set_states(name, tuple(states_of_node(name)) if has_states else ())
            if any(live.ready and not self.available(live) for live in pods):
                self.due.add(name)

    def _states_without_surge(self, name: str) -> Iterator[_NodeState]:
        """Yield the states of a node if maxSurge is 0, so that old pods are deleted first."""
        new, old = self._new_and_old_pods(name)
        pods = new + old
        if len(pods) != 1 or not self.available(pods[0]):
            yield _NodeState.IN_PROGRESS
        if len(pods) == 1 and old:
            yield _NodeState.CANDIDATE if self.available(old[0]) else _NodeState.URGENT

    def _states_with_surge(self, name: str) -> Iterator[_NodeState]:
        """Yield the states of a node if new pods are created beside the old ones."""
        new, old = self._new_and_old_pods(name)
        serving = old or new
        if serving and self.available(serving[0]):
            yield _NodeState.AVAILABLE
        if old and new:
            yield _NodeState.IN_PROGRESS
        elif old and name not in self.should_run:
            yield _NodeState.UNWANTED
        elif old:
            yield _NodeState.CANDIDATE if self.available(old[0]) else _NodeState.URGENT

    def _old_pods_in(self, state: _NodeState, limit: int | None = None) -> list[LivePod]:
        """Return the outdated pod of each node that is in this rolling-update state.

        The pods are sorted by node name. At most `limit` are returned.
        """
        pods = []
        for name in self.nodes_in[state][:limit]:
            _, old = self._new_and_old_pods(name)
            pods.append(old[0])
        return pods

    def _choose_pods_to_replace(self, allowed: int, *, beside: bool) -> list[LivePod]:
        """Choose the old pods to replace now. The real controller picks them in random order.

        `allowed` is the maxUnavailable or maxSurge limit. `beside` means that each replacement is
        created before its old pod is deleted.
        """
        chosen = self._old_pods_in(_NodeState.URGENT)
        count = allowed - len(self.nodes_in[_NodeState.IN_PROGRESS])
        if count <= 0:
            return chosen
        # `DeletionOrder` compares at most MAX_EQUAL_PODS pods for each choice.
        candidates = self._old_pods_in(_NodeState.CANDIDATE, count + MAX_EQUAL_PODS)
        if len(candidates) <= count:
            return chosen + candidates
        replacement = self.world.cluster.view(self.world.admission.next_pod_of(self.item))
        deletion_order = DeletionOrder(self.world, replacement, beside=beside)
        for _ in range(count):
            live = deletion_order.choose_next(candidates)
            candidates.remove(live)
            chosen.append(live)
        return chosen

    def _roll_without_surge(self) -> None:
        """Delete the next old pods before their replacements exist (maxSurge 0).

        Upstream: rollingUpdate.
        """
        for live in self._choose_pods_to_replace(self.limits.max_unavailable, beside=False):
            self.world.delete(live.key, why="its revision is old")

    def _roll_with_surge(self) -> None:
        """Create the next replacement pods beside the old pods (maxSurge above 0)."""
        for live in self._choose_pods_to_replace(self.limits.max_surge, beside=True):
            self._create(_target_node(live))
        # Old pods on nodes that should run none get no replacement there. The available ones are
        # deleted only as far as more pods are available than the DaemonSet wants.
        unwanted = self._old_pods_in(_NodeState.UNWANTED)
        spare = max(len(self.nodes_in[_NodeState.AVAILABLE]) - len(self.should_run), 0)
        unavailable = [live for live in unwanted if not self.available(live)]
        available = [live for live in unwanted if self.available(live)]
        for live in unavailable + available[:spare]:
            self.world.delete(live.key, why="its node should not run it")

    def is_sure_to_complete(self) -> bool:
        """Return whether every old pod will stop, and every node has or will accept a new one.

        Each node can be checked on its own, unless the new pods have rules about other nodes.
        """
        world = self.world
        pods = [live for node_pods in self.on_node.values() for live in node_pods]
        if not self.item.replaces_pods or not all(map(self._will_proceed, pods)):
            return False
        # One pod that the simulation has created, freed from its node, stands for all new pods.
        created = (live for live in pods if live.key not in world.initial.store.pods)
        example = next(created, None)
        if example is None or world.scheduler.depends_on_other_nodes(example.view, world.cluster):
            return False
        unpinned = world.cluster.view(example.pod.with_spec(node_name="", affinity=None))
        rules = world.scheduler.prepare_rules(unpinned, world.cluster)
        new_pod = replace(example, view=unpinned)

        def has_or_accepts_new_pod(name: str) -> bool:
            new, _ = self._new_and_old_pods(name)
            if new:
                return True
            # With maxSurge, the new pod must fit beside the old one.
            leaving = () if self.limits.max_surge else self.on_node.get(name, ())
            node = world.cluster.nodes[name].without_pods(live.view for live in leaving)
            return rules.fits(node) and admission_failure(new_pod, node) is None

        return all(has_or_accepts_new_pod(name) for name in self.should_run)

    def _will_proceed(self, live: LivePod) -> bool:
        """Return whether the pod can stop if it is old, and gets Ready if it is new."""
        world = self.world
        if live.node not in world.cluster.nodes or live.node in world.initial.dead_nodes:
            return False
        if live.cannot_start_or_stop or live.pod.blocking_finalizers:
            return False
        # A pod that was not Ready in the snapshot may never become Ready.
        starts = live.ready or live.key not in world.initial.store.pods
        return self.outdated(live) or (starts and live.node in self.should_run)

    def _create(self, node: str) -> None:
        """Create a pod of the newest revision, with an affinity that pins it to the node."""
        template = self.item.spec.template
        name = f"{self.item.name}-{pod_suffix(self.world.admission.next_serial())}"
        labels = {REVISION_LABEL: self.revisions.update_revision}
        pod = pod_from_template(template, self.item, name, labels, self.world.timestamp())
        affinity = pin_to_node(node, pod.spec.affinity)
        pod = pod.with_spec(affinity=affinity, tolerations=self.tolerations)
        self.world.create_pod(self.world.admission.admit_pod(pod), self.owner)


class DaemonSetController(RevisionController[DaemonSet]):
    """Keeps one pod of a DaemonSet on each of its nodes, and updates them node by node."""

    model_basis = Basis.COMPARED
    assumption: ClassVar[str] = "the DaemonSet updates its nodes in alphabetical order"
    _sync: _IncrementalSync | None = None

    def name_of(self, revision: Revision) -> str:
        # The pods of a DaemonSet have only the hash in their label.
        label = revision.metadata.labels.get(REVISION_LABEL)
        return label or revision.name.removeprefix(f"{self.owner.name}-")

    def initial_revisions(self, item: DaemonSet) -> Revisions:
        """Return the DaemonSet's revisions as the snapshot shows them.

        New pods get the revision of the newest ControllerRevision. If there is no
        ControllerRevision, they get the revision that most existing pods have.
        """
        history = self.history()
        templates = {
            self.name_of(revision): revision.data.spec.template
            for revision in history
            if revision.data.spec.template is not None
        }
        if history:
            newest = max(history, key=lambda revision: (revision.revision, revision.name))
            update = self.name_of(newest)
        elif labels := [p.revision for p in self.world.store.pods_of(self.owner) if p.revision]:
            update = max(sorted(set(labels)), key=labels.count)
        else:
            update = template_hash(item.spec.template)
        templates[update] = item.spec.template
        return Revisions(update, update, templates)

    def sync(self) -> None:
        item = self.item
        revisions = self.record_revision(template_hash(item.template))
        if item.metadata.deletion_timestamp is not None:
            return
        if self._sync is None or not self._sync.is_current(item, revisions):
            self._sync = _IncrementalSync(self.world, item, revisions)
        self._sync.run()
        if not self._sync.old_pods:
            self.revisions = revisions.with_update_completed()

    def is_sure_to_complete(self) -> bool:
        return self._sync is not None and self._sync.is_sure_to_complete()

    def desired_pods(self) -> int:
        return len(nodes_of_daemon_set(self.item, self.world.cluster))
