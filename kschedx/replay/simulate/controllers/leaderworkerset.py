"""Simulates the LeaderWorkerSet controller, and the StatefulSets through which it runs its pods.

A LeaderWorkerSet runs numbered groups, each of one leader pod and its workers. In the set `llm`,
the pod `llm-2` leads the group with *index* 2, and `llm-2-1` is the worker at *position* 1 of that
group. In a real cluster, one StatefulSet has all leaders, and each group has another for its
workers. An update lowers the *partition* of the leaders' StatefulSet step by step. Leaders from
that index up are replaced, and their workers follow them.

Upstream: kubernetes-sigs/lws pkg/controllers/leaderworkerset_controller.go, pod_controller.go,
pkg/webhooks/pod_webhook.go (0.10).
Differences: the pods belong directly to the LeaderWorkerSet. Gang scheduling and exclusive
subgroups are not checked.
"""

from collections.abc import Collection, Mapping, Sequence
from fractions import Fraction
from operator import itemgetter
from typing import ClassVar, Final, NamedTuple

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import LabelSelector, LabelSelectorRequirement
from kschedx.model.api.pod import Affinity, Pod, PodAffinity, PodAffinityTerm, PodTemplate
from kschedx.model.api.volcano import GROUP_ANNOTATION
from kschedx.model.api.workloads.leaderworkerset import (
    EXCLUSIVE_TOPOLOGY,
    GROUP_INDEX_LABEL,
    GROUP_KEY_LABEL,
    NAME_LABEL,
    SUBGROUP_EXCLUSIVE_TOPOLOGY,
    TEMPLATE_REVISION_LABEL,
    WORKER_INDEX_LABEL,
    LeaderWorkerSet,
)
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.strategy import RolloutLimits
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.revisions import revisions_of
from kschedx.model.cluster.workloads.rollbacks import restored_revision, revision_named
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.controllers.controller import (
    Controller,
    cap_pods_to_create,
)
from kschedx.replay.simulate.controllers.facts import Basis
from kschedx.replay.simulate.controllers.statefulset_claims import (
    claim_names_of,
    ensure_claims,
    with_claims,
)
from kschedx.replay.simulate.controllers.templates import pod_from_template, template_hash
from kschedx.replay.simulate.events import RESYNC
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Race
from kschedx.replay.simulate.pod_limit import MAX_PODS_OF_HUGE_WORKLOAD
from kschedx.replay.simulate.world import World

_MOMENT_SECONDS: Final = Fraction(1, 10)
"""A short delay, which lets the scheduler act before the controller does."""

_LEADER: Final = 0
"""The position of the leader in its group."""

_Groups = dict[int, dict[int, LivePod]]
"""The existing pods, by the index of their group and then by their position in it."""


class _Workers(NamedTuple):
    """The workers that were created for one leader pod."""

    leader_uid: str
    positions: set[int]


class GroupState(Record):
    """Whether all pods of a group are Ready, and whether they have the newest revision."""

    ready: bool = False
    updated: bool = False

    @property
    def done(self) -> bool:
        return self.ready and self.updated


def wanted_groups(replicas: int, limits: RolloutLimits, unfinished: int) -> int:
    """Return how many groups run during an update, including the surge groups.

    `unfinished` is the number of regular groups that are still old or not Ready.
    Upstream: calculateRollingUpdateReplicas.
    """
    if unfinished > limits.max_surge:
        return replicas + limits.max_surge
    # Towards the end, only those surge groups stay that maxUnavailable still requires.
    return replicas + max(unfinished - limits.max_unavailable, 0)


def next_partition(groups: Sequence[GroupState], at_once: int) -> int:
    """Return the lowest index that may be updated, if `at_once` groups may be in progress.

    Upstream: rollingUpdatePartition.
    """
    # The update goes from the highest index down. All groups from `done_from` up have finished.
    done_from = max((index + 1 for index, group in enumerate(groups) if not group.done), default=0)
    lowest = max(done_from - at_once, 0)
    # Each group further down that is not Ready uses up one of the `at_once` places.
    partition = lowest + sum(not group.ready for group in groups[:lowest])
    # But a group that is down anyway, or already updated, can be included at no cost.
    for index in range(min(partition, len(groups) - 1), lowest - 1, -1):
        if groups[index].ready and not groups[index].updated:
            break
        partition = index
    return partition


def _label_of(revision: Revision) -> str:
    """Return the value by which the pods of a ControllerRevision name it in their label."""
    return revision.metadata.labels.get(TEMPLATE_REVISION_LABEL, revision.name)


def _pod_templates(item: LeaderWorkerSet) -> tuple[PodTemplate, PodTemplate]:
    """Return the template of the leaders, and that of the workers."""
    return item.template_at(_LEADER), item.template_at(1)


def _with_exclusive_topology(pod: Pod, topology_key: str, leader_domain: str | None) -> Pod:
    """Return the pod with the rules that give its group a domain, such as a rack, for itself.

    A worker gets a node selector for `leader_domain`. If that is None, as for a leader, the pod
    gets an affinity to its own group and an anti-affinity to all other groups.
    """
    if leader_domain is not None:
        return pod.with_spec(node_selector={**pod.spec.node_selector, topology_key: leader_domain})

    def with_term(rules: PodAffinity | None, *expressions: LabelSelectorRequirement) -> PodAffinity:
        rules = rules or PodAffinity()
        selector = LabelSelector({}, expressions)
        term = PodAffinityTerm(label_selector=selector, topology_key=topology_key)
        return replace(rules, required=(*rules.required, term))

    own_group = (pod.labels[GROUP_KEY_LABEL],)
    affinity = pod.spec.affinity or Affinity()
    affinity = replace(
        affinity,
        pod_affinity=with_term(
            affinity.pod_affinity, LabelSelectorRequirement(GROUP_KEY_LABEL, "In", own_group)
        ),
        pod_anti_affinity=with_term(
            affinity.pod_anti_affinity,
            LabelSelectorRequirement(GROUP_KEY_LABEL, "Exists"),
            LabelSelectorRequirement(GROUP_KEY_LABEL, "NotIn", own_group),
        ),
    )
    return pod.with_spec(affinity=affinity)


class LeaderWorkerSetController(Controller[LeaderWorkerSet]):
    """Runs the groups of a LeaderWorkerSet, and updates them from the highest down."""

    model_basis = Basis.COMPARED
    awaited_state: ClassVar[str] = "Ready"

    def __init__(self, world: World, owner: Owner) -> None:
        """Read the progress of any update from the leaders' StatefulSet, or else from the pods."""
        super().__init__(world, owner)
        snapshot = world.initial.snapshot
        original = snapshot.get(LeaderWorkerSet, key_of(self.item)) or self.item
        leader_set = snapshot.get(StatefulSet, key_of(original))
        if leader_set is not None and leader_set.metadata.labels.get(NAME_LABEL) != original.name:
            leader_set = None  # an unrelated StatefulSet with the same name

        groups = self._groups()
        leaders = [groups[index][_LEADER] for index in sorted(groups) if _LEADER in groups[index]]
        leader_revisions = [self._revision(leader) for leader in leaders]
        # An update begins at the highest index, so that leader has the newest revision.
        newest_revision = leader_revisions[-1] if leader_revisions else ""
        template_labels = leader_set.template.metadata.labels if leader_set is not None else {}
        self._update_revision = template_labels.get(TEMPLATE_REVISION_LABEL, newest_revision)
        """The revision that updated pods have."""
        self._current_revision = leader_revisions[0] if leader_revisions else self._update_revision
        """The revision that a recreated leader below the partition gets."""
        self._versions = {self._update_revision: original}
        """The LeaderWorkerSet as it was at each known revision."""
        for stored in revisions_of(original, snapshot):
            earlier = original.with_templates_in(stored)
            if earlier.template.spec.containers:
                self._versions.setdefault(_label_of(stored), earlier)
        self._group_count = original.replicas if leader_set is None else leader_set.replicas
        """The number of groups that should run now, including the surge."""
        old_leaders = sum(revision != self._update_revision for revision in leader_revisions)
        self._partition = (
            max(old_leaders, original.partition) if leader_set is None else leader_set.partition
        )
        """The lowest index of a group that gets the new revision."""

        self._workers: dict[int, _Workers] = {}
        """The workers of each group's leader, by group index. Other workers are left over."""
        for index, group in groups.items():
            # If a group has several revisions, its workers are taken to be an earlier leader's.
            revisions = {self._revision(live) for live in group.values()}
            if len(revisions) == 1 and _LEADER in group:
                self._workers[index] = _Workers(group[_LEADER].uid, group.keys() - {_LEADER})
        self._may_create = 0
        """How many more pods the current sync may create."""
        pods = world.initial.store.pods_of(owner)
        self._is_gang = any(GROUP_ANNOTATION in live.pod.metadata.annotations for live in pods)
        """Whether the pods belong to PodGroups, which are scheduled as a whole or not at all."""
        self._restarting: set[int] = set()
        """The groups whose new leader is created only when all their pods are gone."""

    def _groups(self) -> _Groups:
        """Group the existing pods by their names: NAME-INDEX, or NAME-INDEX-POSITION."""
        groups: _Groups = {}
        for live in self.world.store.pods_of(self.owner):
            suffix = live.pod.name.removeprefix(f"{self.owner.name}-")
            index, _, position = suffix.partition("-")
            has_numbers = index.isdecimal() and (not position or position.isdecimal())
            if has_numbers and suffix.isascii():
                groups.setdefault(int(index), {})[int(position or _LEADER)] = live
        return groups

    def _revision(self, live: LivePod) -> str:
        return live.pod.labels.get(TEMPLATE_REVISION_LABEL, "")

    def desired_pods(self) -> int:
        return self.item.desired_pods

    def updated_pods(self, pods: Sequence[LivePod]) -> Sequence[LivePod]:
        return [live for live in pods if self._revision(live) == self._update_revision]

    def has_template(self, live: LivePod, template: PodTemplate) -> bool:
        version = self._versions.get(self._revision(live))
        return version is not None and template in _pod_templates(version)

    def sync(self) -> None:
        world = self.world
        item = self.item
        if item.metadata.deletion_timestamp is not None:
            return
        if SUBGROUP_EXCLUSIVE_TOPOLOGY in item.metadata.annotations:
            world.not_checked[str(self.owner)] = Unknown.NOT_MODELLED.of("an exclusive subgroup")
        before = self._group_count, self._partition, self._update_revision
        self._plan_update(item)
        if before != (self._group_count, self._partition, self._update_revision):
            world.dirty[self.owner] = None  # ask for another sync, which plans the next step
        groups = self._groups()
        existing = sum(
            min(len(group), item.group_size)
            for index, group in groups.items()
            if index < self._group_count
        )
        missing = self._group_count * item.group_size - existing
        self._may_create = cap_pods_to_create(world, self.owner, existing, missing)
        for index, group in sorted(groups.items()):
            self._sync_group(index, group)
        self._create_workers(groups)
        if self._create_leaders(groups):
            self._delete_leaders()

    @property
    def _indexes(self) -> range:
        """The indexes of the groups that should run, up to the limit of what is simulated."""
        limit = max(MAX_PODS_OF_HUGE_WORKLOAD, self.world.initial.count_active_pods(self.owner))
        return range(min(self._group_count, limit))

    def _record_revision(self, item: LeaderWorkerSet) -> bool:
        """Make the present templates the revision of updated pods; return whether it changes."""
        templates = _pod_templates(item)
        previous = self._update_revision
        if restored := revision_named(restored_revision(item), item, self.world.snapshot):
            self._versions[_label_of(restored)] = item
        for revision, version in self._versions.items():
            if _pod_templates(version) == templates:  # no change, or a rollback
                self._update_revision = revision
                break
        else:
            self._update_revision = "".join(map(template_hash, templates))
        self._versions[self._update_revision] = item
        return self._update_revision != previous

    def _plan_update(self, item: LeaderWorkerSet) -> None:
        """Set the size and the partition of the leaders' StatefulSet.

        Upstream: rollingUpdateParameters.
        """
        replicas = item.replicas
        limits = item.rollout_limits
        count = self._group_count
        is_scaling_up = count < replicas
        if self._record_revision(item):
            # An update begins. At first, only the groups that are added get the new revision.
            self._partition = min(replicas, count)
            with_surge = wanted_groups(replicas, limits, unfinished=replicas)
            self._group_count = replicas if is_scaling_up else with_surge
        elif is_scaling_up or (self._partition == 0 and count == replicas):
            # Groups are only added, or there is nothing left to release or to remove.
            self._group_count = replicas
        else:
            # An update or a scale-down is under way. The partition never rises in it.
            states = self._group_states()
            at_once = limits.max_unavailable + count - replicas
            self._partition = min(self._partition, next_partition(states, at_once))
            unfinished = sum(not state.done for state in states[:replicas])
            self._group_count = wanted_groups(replicas, limits, unfinished)
        self._partition = max(self._partition, item.partition)  # the one that the user has set

    def _group_states(self) -> list[GroupState]:
        groups = self._groups()
        return [self._state_of(groups.get(index, {})) for index in self._indexes]

    def _state_of(self, group: Mapping[int, LivePod]) -> GroupState:
        """Return the state of a group. Only pods with the leader's revision count as members."""
        if _LEADER not in group:
            return GroupState()
        revision = self._revision(group[_LEADER])
        size = self._versions[revision].group_size if revision in self._versions else len(group)
        members = [live for live in group.values() if self._revision(live) == revision]
        ready = len(members) >= size and all(live.ready and live.active for live in members)
        return GroupState(ready, revision == self._update_revision)

    def _sync_group(self, index: int, group: Mapping[int, LivePod]) -> None:
        """Delete the workers of an earlier leader, and restart a group that has lost a worker."""
        world = self.world
        leader = group.get(_LEADER)
        workers = self._workers.pop(index, None)
        positions: set[int] = set()
        if leader is not None and workers is not None and workers.leader_uid == leader.uid:
            positions = workers.positions
        self._delete_orphans(group, positions)
        if leader is None:
            return

        self._workers[index] = _Workers(leader.uid, positions)
        is_starting = any(live.pod.status.phase == "Pending" for live in group.values())
        has_lost_worker = any(
            position not in group or not group[position].active for position in positions
        )
        if leader.active and has_lost_worker and self.item.restarts_group(starting=is_starting):
            self._restarting.add(index)
            for live in group.values():
                world.delete(live.key, why="its group has lost a pod, and restarts")
        for live in group.values():
            if live.terminal:
                world.delete(live.key, why="it has ended")

    def _delete_orphans(self, group: Mapping[int, LivePod], current_positions: set[int]) -> None:
        """Delete the workers of a group that do not belong to its current leader."""
        world = self.world
        orphan_positions = sorted(group.keys() - current_positions - {_LEADER})
        orphans = [
            group[position] for position in orphan_positions if not group[position].terminating
        ]
        leader = group.get(_LEADER)
        leader_is_being_replaced = world.pods_changed_at == world.now and not (
            leader and leader.node
        )
        if orphans and leader_is_being_replaced and self._postpone_deletion():
            return
        for live in orphans:
            world.delete(live.key, why="its leader is gone")

    def _in_creation_order(self, indexes: Collection[int]) -> list[int]:
        """Sort the indexes of groups whose pods are created at the same time.

        The real order is a race, so it is ascending in some simulations and descending in others.
        """
        descending = len(indexes) > 1 and self.world.race_happens(Race.HIGHEST_FIRST, self.owner)
        return sorted(indexes, reverse=descending)

    def _create_leaders(self, groups: _Groups) -> bool:
        """Create the missing leaders. Return False if one is refused, which ends the set's sync."""
        self._restarting &= groups.keys()  # a restarting group is done waiting once it has no pod
        with_leader = {index for index, group in groups.items() if _LEADER in group}
        missing = set(self._indexes) - self._restarting - with_leader
        for index in self._in_creation_order(missing):
            revision = self._current_revision if index < self._partition else self._update_revision
            if not self._create(index, _LEADER, revision):
                return False
        return True

    def _missing_workers(self, index: int, group: Mapping[int, LivePod]) -> list[int]:
        """Return the positions in a group at which workers are created now."""
        item = self.item
        leader = group.get(_LEADER)
        if leader is None or not leader.active:
            return []
        if index >= self._group_count or index in self._restarting:
            return []  # the group is being removed, or waits until all its pods are gone
        if item.spec.startup_policy == "LeaderReady":
            if not leader.ready:
                return []
        elif EXCLUSIVE_TOPOLOGY in item.metadata.annotations and not leader.node:
            return []  # the workers must select the domain of the leader's node
        size = self._versions.get(self._revision(leader), item).group_size
        # A worker of an earlier leader that still exists holds up the positions above its own.
        orphan_positions = group.keys() - self._workers[index].positions - {_LEADER}
        end = min(size, len(group) + self._may_create + 1, *orphan_positions)
        return [position for position in range(1, end) if position not in group]

    def _create_workers(self, groups: _Groups) -> None:
        """Create the missing workers. Each group has its own StatefulSet, so the groups race."""
        world = self.world
        missing_by_group = {}
        for index, group in groups.items():
            if positions := self._missing_workers(index, group):
                missing_by_group[index] = positions
        new_workers = [
            (index, position)
            for index in self._in_creation_order(missing_by_group)
            for position in missing_by_group[index]
        ]
        if new_workers and world.race_happens(Race.WORKERS_LAG, self.owner):
            # The workers come late: only after the pods have been unchanged for a while.
            due_at = world.pods_changed_at + 2 * world.timing.removal_seconds
            if due_at > world.now:
                world.event_queue.add(due_at, RESYNC, self.owner)
                return
            new_workers.sort(key=itemgetter(1))  # by position, so that the groups take turns
        for index, position in new_workers:
            leader = groups[index][_LEADER]
            if self._create(index, position, self._revision(leader), leader):
                self._workers[index].positions.add(position)

    def _create(
        self, index: int, position: int, revision: str, leader: LivePod | None = None
    ) -> bool:
        """Create a leader, or a worker of `leader`. Return False if a limit or quota forbids it."""
        world = self.world
        item = self.item
        if self._may_create <= 0:
            return False
        name = f"{item.name}-{index}-{position}" if position else f"{item.name}-{index}"
        # The group keeps the key that its leader has in the snapshot.
        first_leader = world.initial.store.pods.get(f"{item.namespace}/{item.name}-{index}")
        group_key = first_leader.pod.labels.get(GROUP_KEY_LABEL) if first_leader else None
        if self._is_gang:
            world.not_checked[str(self.owner)] = Unknown.NOT_MODELLED.of("its gang scheduling")
        if revision not in self._versions:
            world.not_checked[str(self.owner)] = Unknown.NOT_READ.of("revision", revision)
        labels = {
            NAME_LABEL: item.name,
            GROUP_INDEX_LABEL: str(index),
            GROUP_KEY_LABEL: group_key or f"{item.name}-{index}",
            WORKER_INDEX_LABEL: str(position),
            TEMPLATE_REVISION_LABEL: revision,
        }
        template = self._versions.get(revision, item).template_at(position)
        ensure_claims(world, item, name)
        pod = pod_from_template(template, item, name, labels, world.timestamp())
        pod = with_claims(pod, claim_names_of(item, name))
        if topology_key := item.metadata.annotations.get(EXCLUSIVE_TOPOLOGY):
            leader_node = world.cache.node(leader.node) if leader is not None else None
            leader_domain = leader_node.labels.get(topology_key) if leader_node else None
            pod = _with_exclusive_topology(pod, topology_key, leader_domain)
        created = world.create_pod(world.admission.admit_pod(pod), self.owner)
        if created:
            self._may_create -= 1
        return created

    def _postpone_deletion(self) -> bool:
        """Return whether the scheduler tries a new leader before the controller deletes old pods.

        That is a race. If the scheduler wins it, plan another sync for a moment later.
        """
        scheduler_wins = self.world.race_happens(Race.DELETION_LAGS, self.owner)
        if scheduler_wins:
            self.world.event_queue.add(self.world.now + _MOMENT_SECONDS, RESYNC, self.owner)
        return scheduler_wins

    def _delete_leaders(self) -> None:
        """Delete surplus leaders, and outdated ones from the partition up, like a StatefulSet."""
        world = self.world
        groups = self._groups()
        for index in sorted(groups):
            if index >= self._group_count and _LEADER in groups[index]:
                world.delete(groups[index][_LEADER].key, why="one group too many")

        leaders = {
            index: groups[index][_LEADER]
            for index in self._indexes
            if _LEADER in groups.get(index, ())
        }
        available = {index for index, live in leaders.items() if live.ready and live.active}
        unavailable = set(self._indexes) - available
        old = [
            index
            for index, live in leaders.items()
            if self._revision(live) != self._update_revision
        ]
        if not unavailable and not old:
            self._current_revision = self._update_revision  # the update is complete

        outdated = [
            index for index in reversed(old) if index >= self._partition and leaders[index].active
        ]
        has_new_leader = any(
            live.created_at == world.now and not live.node for live in leaders.values()
        )
        if outdated and has_new_leader and self._postpone_deletion():
            return
        for index in self._choose_leaders_to_update(outdated, unavailable):
            world.delete(leaders[index].key, why="its revision is old")

    def _choose_leaders_to_update(self, outdated: list[int], unavailable: set[int]) -> list[int]:
        """Return which of the `outdated` leaders their StatefulSet deletes now.

        Both arguments hold group indexes. `outdated` begins with the highest.
        """
        server = self.world.server
        if not server.enabled("MaxUnavailableStatefulSet"):
            # One leader at a time, and only while all leaders above it are available.
            if outdated and outdated[0] >= max(unavailable, default=0):
                return [outdated[0]]
            return []
        limits = self.item.rollout_limits
        max_unavailable = max(limits.max_surge + limits.max_unavailable, 1)
        # Since Kubernetes 1.38, pods below the partition do not count towards maxUnavailable.
        counted = sum(
            index >= self._partition or not server.is_at_least(38) for index in unavailable
        )
        budget = max(max_unavailable - counted, 0)
        # Since 1.37, outdated pods that are unavailable anyway are deleted whatever the budget is.
        broken = [index for index in outdated if index in unavailable and server.minor >= 37]
        others = [index for index in outdated if index not in broken]
        return broken + others[:budget]

    def why_update_is_held(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        partition = self.item.partition
        states = self._group_states()
        all_are_ready = all(state.ready for state in states)
        if old and all_are_ready and all(state.updated for state in states[partition:]):
            return (
                f"its update strategy has partition {partition}, "
                f"which keeps groups below {partition} at the old revision"
            )
        return ""
