"""The LeaderWorkerSet controller, together with the StatefulSets through which it runs its groups.

Upstream: kubernetes-sigs/lws pkg/controllers/leaderworkerset_controller.go, pod_controller.go,
pkg/webhooks/pod_webhook.go (0.10).
Differences: the pods belong directly to the LeaderWorkerSet. Gang scheduling and exclusive
subgroups are not checked.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from fractions import Fraction
from operator import itemgetter
from typing import ClassVar, Final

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
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.strategy import RolloutLimits
from kschedx.model.cluster.ownership import Owner
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.causes.simulation import Unknown
from kschedx.replay.simulate.controllers.controller import (
    Controller,
    cap_pods_to_create,
)
from kschedx.replay.simulate.controllers.facts import Basis
from kschedx.replay.simulate.controllers.statefulset_claims import (
    claims_of,
    ensure_claims,
    with_claims,
)
from kschedx.replay.simulate.controllers.templates import pod_from_template, template_hash
from kschedx.replay.simulate.events import RESYNC
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.orders import Race
from kschedx.replay.simulate.pod_limit import MAX_PODS_PER_CONTROLLER
from kschedx.replay.simulate.world import World

_MOMENT_SECONDS: Final = Fraction(1, 10)

_Groups = dict[int, dict[int, LivePod]]


class GroupState(Record):
    """Whether all pods of a group are Ready, and whether they have the newest revision."""

    ready: bool = False
    updated: bool = False

    @property
    def done(self) -> bool:
        return self.ready and self.updated


def wanted_groups(replicas: int, limits: RolloutLimits, unfinished: int) -> int:
    """Return how many groups run while `unfinished` of the first `replicas` are old or not Ready.

    Upstream: calculateRollingUpdateReplicas.
    """
    if unfinished > limits.max_surge:
        return replicas + limits.max_surge
    return replicas + max(unfinished - limits.max_unavailable, 0)


def next_partition(groups: Sequence[GroupState], at_once: int) -> int:
    """Return the lowest group that may be updated, if `at_once` groups may be in progress.

    Upstream: rollingUpdatePartition.
    """
    first_done = max((index + 1 for index, group in enumerate(groups) if not group.done), default=0)
    lowest = max(first_done - at_once, 0)
    partition = lowest + sum(not group.ready for group in groups[:lowest])
    # The update of a group that is down anyway costs nothing.
    for index in range(min(partition, len(groups) - 1), lowest - 1, -1):
        if groups[index].ready and not groups[index].updated:
            break
        partition = index
    return partition


def _with_exclusive_topology(pod: Pod, key: str, value: str | None) -> Pod:
    """Return the pod with the rules that give its group one `key` domain for itself.

    `value` is the domain of the group's leader, if the pod is a worker. A worker only selects that.
    """
    if value is not None:
        return pod.with_spec(node_selector={**pod.spec.node_selector, key: value})

    def with_term(rules: PodAffinity | None, *tests: LabelSelectorRequirement) -> PodAffinity:
        rules = rules or PodAffinity()
        term = PodAffinityTerm(label_selector=LabelSelector({}, tests), topology_key=key)
        return replace(rules, required=(*rules.required, term))

    group_key = (pod.labels[GROUP_KEY_LABEL],)
    affinity = pod.spec.affinity or Affinity()
    affinity = replace(
        affinity,
        pod_affinity=with_term(
            affinity.pod_affinity, LabelSelectorRequirement(GROUP_KEY_LABEL, "In", group_key)
        ),
        pod_anti_affinity=with_term(
            affinity.pod_anti_affinity,
            LabelSelectorRequirement(GROUP_KEY_LABEL, "Exists"),
            LabelSelectorRequirement(GROUP_KEY_LABEL, "NotIn", group_key),
        ),
    )
    return pod.with_spec(affinity=affinity)


class LeaderWorkerSetController(Controller[LeaderWorkerSet]):
    """Runs the groups of a LeaderWorkerSet, and updates them from the highest down."""

    basis = Basis.COMPARED
    awaited_state: ClassVar[str] = "Ready"

    def __init__(self, world: World, owner: Owner) -> None:
        super().__init__(world, owner)
        snapshot = world.initial.snapshot
        first = snapshot.get(LeaderWorkerSet, key_of(self.item)) or self.item
        leaders = snapshot.get(StatefulSet, key_of(first))
        if leaders is not None and leaders.metadata.labels.get(NAME_LABEL) != first.name:
            leaders = None
        groups = self._groups()
        seen = [self._revision(groups[n][0]) for n in sorted(groups) if 0 in groups[n]]
        stated = leaders.template.metadata.labels if leaders is not None else {}
        self._update = stated.get(TEMPLATE_REVISION_LABEL, seen[-1] if seen else "")
        """The revision that updated pods have."""
        self._current = seen[0] if seen else self._update
        """The revision that a recreated leader below the partition gets."""
        self._versions = {self._update: first}
        self._count = first.replicas if leaders is None else leaders.replicas
        """The number of groups that run now, including the surge."""
        old = sum(revision != self._update for revision in seen)
        self._partition = max(old, first.partition) if leaders is None else leaders.partition
        alike = {n: g for n, g in groups.items() if len({*map(self._revision, g.values())}) == 1}
        self._workers = {
            n: (members[0].uid, members.keys() - {0})
            for n, members in alike.items()
            if 0 in members
        }
        """For each group, the uid of the leader that has workers, and their positions."""
        self._may_create = 0
        pods = world.initial.store.pods_of(owner)
        self._is_gang = any(GROUP_ANNOTATION in live.pod.metadata.annotations for live in pods)
        self._restarting: set[int] = set()
        """The groups whose new leader is created only when all their pods are gone."""

    def _groups(self) -> _Groups:
        groups: _Groups = {}
        for live in self.world.store.pods_of(self.owner):
            index, _, position = live.pod.name.removeprefix(f"{self.owner.name}-").partition("-")
            if f"{index}{position}".isascii() and index.isdecimal() and f"0{position}".isdecimal():
                groups.setdefault(int(index), {})[int(position or 0)] = live
        return groups

    def _revision(self, live: LivePod) -> str:
        return live.pod.labels.get(TEMPLATE_REVISION_LABEL, "")

    def desired_pods(self) -> int:
        return self.item.desired_pods

    def updated_pods(self, pods: Sequence[LivePod]) -> Sequence[LivePod]:
        return [live for live in pods if self._revision(live) == self._update]

    def has_template(self, live: LivePod, template: PodTemplate) -> bool:
        version = self._versions.get(self._revision(live))
        return version is not None and template in (version.template_at(0), version.template_at(1))

    def sync(self) -> None:
        world = self.world
        item = self.item
        if item.metadata.deletion_timestamp is not None:
            return
        if SUBGROUP_EXCLUSIVE_TOPOLOGY in item.metadata.annotations:
            world.not_checked[str(self.owner)] = Unknown.NOT_MODELLED.of("an exclusive subgroup")
        before = self._count, self._partition, self._update
        self._plan(item)
        if before != (self._count, self._partition, self._update):
            world.dirty[self.owner] = None
        groups = self._groups()
        existing = sum(
            min(len(members), item.group_size) for n, members in groups.items() if n < self._count
        )
        missing = self._count * item.group_size - existing
        self._may_create = cap_pods_to_create(world, self.owner, existing, missing)
        for index, group in sorted(groups.items()):
            self._sync_group(index, group)
        self._create_workers(groups)
        if self._create_leaders(groups):
            self._delete_leaders()

    @property
    def _indexes(self) -> range:
        most = max(MAX_PODS_PER_CONTROLLER, self.world.initial.count_active(self.owner))
        return range(min(self._count, most))

    def _record_revision(self, item: LeaderWorkerSet) -> bool:
        """Make the present templates the revision of updated pods; return whether it changes."""
        templates = (item.template_at(0), item.template_at(1))
        known = self._versions.items()
        same = (
            key
            for key, version in known
            if (version.template_at(0), version.template_at(1)) == templates
        )
        before = self._update
        found = next(same, None)
        self._update = "".join(map(template_hash, templates)) if found is None else found
        self._versions[self._update] = item
        return self._update != before

    def _plan(self, item: LeaderWorkerSet) -> None:
        """Set the size and the partition of the leaders' StatefulSet.

        Upstream: rollingUpdateParameters.
        """
        replicas = item.replicas
        limits = item.limits
        count = self._count
        if self._record_revision(item):
            self._partition = min(replicas, count)
            surged = wanted_groups(replicas, limits, replicas)
            self._count = replicas if count < replicas else surged
        elif count < replicas or (self._partition == 0 and count == replicas):
            self._count = replicas
        else:
            states = self._states()
            at_once = limits.max_unavailable + count - replicas
            self._partition = min(self._partition, next_partition(states, at_once))
            unfinished = sum(not state.done for state in states[:replicas])
            self._count = wanted_groups(replicas, limits, unfinished)
        self._partition = max(self._partition, item.partition)

    def _states(self) -> list[GroupState]:
        groups = self._groups()
        return [self._state(groups.get(n, {})) for n in self._indexes]

    def _state(self, group: Mapping[int, LivePod]) -> GroupState:
        if 0 not in group:
            return GroupState()
        revision = self._revision(group[0])
        size = self._versions[revision].group_size if revision in self._versions else len(group)
        of_revision = [live for live in group.values() if self._revision(live) == revision]
        ready = len(of_revision) >= size and all(live.ready and live.active for live in of_revision)
        return GroupState(ready, revision == self._update)

    def _sync_group(self, index: int, group: Mapping[int, LivePod]) -> None:
        """Delete the workers of an earlier leader, and restart a group that has lost a worker."""
        world = self.world
        leader = group.get(0)
        uid, positions = self._workers.pop(index, (None, set()))
        if leader is None or leader.uid != uid:
            positions = set()
        others = (group[position] for position in sorted(group.keys() - positions - {0}))
        orphans = [live for live in others if not live.terminating]
        is_replacing = world.pods_changed_at == world.now and not (leader and leader.node)
        if not (orphans and is_replacing and self._deletion_lags()):
            for live in orphans:
                world.delete(live.key, why="its leader is gone")
        if leader is None:
            return
        self._workers[index] = leader.uid, positions
        starting = any(live.pod.status.phase == "Pending" for live in group.values())
        lost = any(position not in group or not group[position].active for position in positions)
        if leader.active and lost and self.item.restarts_group(starting=starting):
            self._restarting.add(index)
            for live in group.values():
                world.delete(live.key, why="its group has lost a pod, and restarts")
        for live in group.values():
            if live.terminal:
                world.delete(live.key, why="it has ended")

    def _in_any_order(self, indexes: Collection[int]) -> list[int]:
        """Return groups whose pods are created together, in the order of this simulation."""
        falling = len(indexes) > 1 and self.world.happens(Race.HIGHEST_FIRST, self.owner)
        return sorted(indexes, reverse=falling)

    def _create_leaders(self, groups: _Groups) -> bool:
        """Create the missing leaders. Return False if one is refused, which ends the set's sync."""
        self._restarting &= groups.keys()
        taken = self._restarting | {index for index, group in groups.items() if 0 in group}
        return all(
            self._create(n, 0, self._current if n < self._partition else self._update)
            for n in self._in_any_order(set(self._indexes) - taken)
        )

    def _missing_workers(self, index: int, group: Mapping[int, LivePod]) -> list[int]:
        """Return the positions to fill now.

        A worker of an earlier leader holds up those above it.
        """
        item = self.item
        leader = group.get(0)
        if leader is None or not leader.active or index >= self._count or index in self._restarting:
            return []
        placed = leader.node or EXCLUSIVE_TOPOLOGY not in item.metadata.annotations
        if not (leader.ready if item.spec.startup_policy == "LeaderReady" else placed):
            return []
        size = self._versions.get(self._revision(leader), item).group_size
        earlier = group.keys() - self._workers[index][1] - {0}
        end = min(size, len(group) + self._may_create + 1, *earlier)
        return [position for position in range(1, end) if position not in group]

    def _create_workers(self, groups: _Groups) -> None:
        """Create the missing workers. Each group has its own StatefulSet, so these race."""
        world = self.world
        due = {n: missing for n in groups if (missing := self._missing_workers(n, groups[n]))}
        pods = [(n, position) for n in self._in_any_order(due) for position in due[n]]
        if pods and world.happens(Race.WORKERS_LAG, self.owner):
            if (at := world.pods_changed_at + 2 * world.timing.gone_seconds) > world.now:
                world.event_queue.add(at, RESYNC, self.owner)
                return
            pods.sort(key=itemgetter(1))
        for index, position in pods:
            leader = groups[index][0]
            if self._create(index, position, self._revision(leader), leader):
                self._workers[index][1].add(position)

    def _create(
        self, index: int, position: int, revision: str, leader: LivePod | None = None
    ) -> bool:
        """Create a leader, or a worker of `leader`. Return False if a limit or quota forbids it."""
        world = self.world
        item = self.item
        if self._may_create <= 0:
            return False
        name = f"{item.name}-{index}-{position}" if position else f"{item.name}-{index}"
        earlier = world.initial.store.pods.get(f"{item.namespace}/{item.name}-{index}")
        key = earlier.pod.labels.get(GROUP_KEY_LABEL) if earlier is not None else None
        if self._is_gang:
            world.not_checked[str(self.owner)] = Unknown.NOT_MODELLED.of("its gang scheduling")
        if revision not in self._versions:
            world.not_checked[str(self.owner)] = Unknown.NOT_READ.of("revision", revision)
        labels = {
            NAME_LABEL: item.name,
            GROUP_INDEX_LABEL: str(index),
            GROUP_KEY_LABEL: key or f"{item.name}-{index}",
            WORKER_INDEX_LABEL: str(position),
            TEMPLATE_REVISION_LABEL: revision,
        }
        template = self._versions.get(revision, item).template_at(position)
        ensure_claims(world, item, name)
        pod = pod_from_template(template, item, name, labels, world.timestamp())
        pod = with_claims(pod, claims_of(item, name))
        if key := item.metadata.annotations.get(EXCLUSIVE_TOPOLOGY):
            node = world.cache.node(leader.node) if leader is not None else None
            pod = _with_exclusive_topology(pod, key, node.labels.get(key) if node else None)
        created = world.create(world.admission.admit_pod(pod), self.owner)
        self._may_create -= created
        return created

    def _deletion_lags(self) -> bool:
        """Return whether the scheduler tries a new leader first.

        If so, sync again a moment later.
        """
        if lags := self.world.happens(Race.DELETION_LAGS, self.owner):
            self.world.event_queue.add(self.world.now + _MOMENT_SECONDS, RESYNC, self.owner)
        return lags

    def _delete_leaders(self) -> None:
        """Delete surplus leaders, and outdated ones from the partition up, like a StatefulSet."""
        world = self.world
        limits = self.item.limits
        groups = self._groups()
        for index in sorted(n for n in groups if n >= self._count and 0 in groups[n]):
            world.delete(groups[index][0].key, why="one group too many")
        leaders = {n: groups[n][0] for n in self._indexes if 0 in groups.get(n, ())}
        down = set(self._indexes) - {n for n, live in leaders.items() if live.ready and live.active}
        old = [n for n, live in leaders.items() if self._revision(live) != self._update]
        if not down and not old:
            self._current = self._update
        outdated = [n for n in reversed(old) if n >= self._partition and leaders[n].active]
        is_creating = any(pod.created == world.now and not pod.node for pod in leaders.values())
        if outdated and is_creating and self._deletion_lags():
            return
        if world.server.enabled("MaxUnavailableStatefulSet"):
            counted = sum(index >= self._partition or not world.server.since(38) for index in down)
            room = max(max(limits.max_surge + limits.max_unavailable, 1) - counted, 0)
            broken = [index for index in outdated if index in down and world.server.minor >= 37]
            chosen = broken + [index for index in outdated if index not in broken][:room]
        else:
            chosen = [index for index in outdated[:1] if index >= max(down, default=0)]
        for index in chosen:
            world.delete(leaders[index].key, why="its revision is old")

    def held_by(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        partition = self.item.partition
        states = self._states()
        if old and all(s.ready for s in states) and all(s.updated for s in states[partition:]):
            return f"partition {partition} keeps groups below {partition} at the old revision"
        return ""
