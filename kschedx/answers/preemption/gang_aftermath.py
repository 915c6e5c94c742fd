"""Works out what follows after Volcano has evicted pods for a gang.

Volcano decides in "sessions", and reserves no room from one to the next. So a second session is
replayed, in which the victims are gone and their replacements wait. It shows whether the gang
really gets the room, and which victims come back. A gang is the pods of a PodGroup.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final

from kschedx.answers.pending.pod_groups import BatchSession
from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_few_names, noun_and_names
from kschedx.model.api.pod import Pod, PodStatus
from kschedx.model.api.volcano import PodGroup
from kschedx.model.api.workloads.job import Job
from kschedx.model.cluster.mutations.new_pod import recreated_pod
from kschedx.model.cluster.scheduling.pod_groups import (
    VOLCANO_JOB_KIND,
    gang_name,
    group_name,
    job_of,
    minimum_field,
)
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import PodReference
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.output.reports.gang_preemption import BrokenGang
from kschedx.output.reports.victims import EvictedPod
from kschedx.replay.engine.batch import GroupMember
from kschedx.replay.simulate.victim import Aftermath
from kschedx.rows.row import Label, Row
from kschedx.rows.victim_table import AFTERMATH_WORDS, VictimLine, VictimTable, table_of_lines

_RECREATING_KINDS: Final = (VOLCANO_JOB_KIND, "ReplicaSet", "StatefulSet", "DaemonSet", "Job")
"""The controllers that are known to replace an evicted pod with one like it."""
_COUNTED_STATUSES: Final = ("Running", "Bound", "Binding", "Succeeded")
"""Volcano's statuses of the pods that count towards the minimum of their gang."""


class Evictions(Record, dict=True):
    """The pods that one session evicts for a gang, and what becomes of them."""

    session: BatchSession
    group: str
    """The PodGroup for which they are evicted, as "namespace/name"."""
    victims: Sequence[Pod]

    @cached_property
    def next_session(self) -> BatchSession:
        """The session after all pods that are evicted or terminating have ended."""
        return self.session.on(self._cluster_afterwards())

    def _cluster_afterwards(self) -> ClusterView:
        cluster = self.session.cluster
        batch = self.session.batch
        snapshot = cluster.snapshot
        pods = snapshot.all(Pod)
        evicted = [pods[eviction.pod] for eviction in batch.evictions]
        replacements = [
            recreated_pod(pod, snapshot) for pod in evicted if self._end_of(pod) is None
        ]
        started = [
            replace(pods[key].with_spec(node_name=node), status=PodStatus(phase="Running"))
            for key, node in batch.binds.items()
        ]
        nominated = [
            replace(pods[member.pod], status=PodStatus("Pending", nominated_node_name=member.node))
            for member in batch.groups[self.group].members
            if member.status == "Pipelined" and member.pod in pods
        ]
        groups = [
            replace(group, status=replace(group.status, phase=batch.groups[key].phase))
            for key, group in snapshot.all(PodGroup).items()
            if batch.groups[key].phase != group.status.phase
        ]
        ended = [pod.key for pod in (*evicted, *cluster.terminating)]
        cluster = cluster.without_objects(Pod, ended)
        return cluster.with_objects([*groups, *started, *nominated, *replacements])

    def _end_of(self, pod: Pod) -> Aftermath | None:
        """Return what becomes of an evicted pod if no replacement is replayed; otherwise None."""
        controller = pod.metadata.controller
        if controller is None:
            return Aftermath.GONE
        if controller.kind not in _RECREATING_KINDS:
            return Aftermath.NOT_CHECKED
        if controller.kind != Job.kind_name:
            return None
        job = self.session.cluster.snapshot.get(Job, f"{pod.namespace}/{controller.name}")
        if job is None or job.spec.failure_rules or job.spec.backoff_limit_per_index is not None:
            return Aftermath.NOT_CHECKED
        # Each evicted pod counts as a failure.
        lost = sum(other.metadata.controller == controller for other in self.victims)
        return Aftermath.FAILS_JOB if job.status.failed + lost > job.spec.backoff_limit else None

    def _replacement(self, pod: Pod) -> GroupMember:
        """Return the state of a victim's replacement after the next session."""
        members = self.next_session.batch.groups[_group_key(pod)].members
        return next(member for member in members if member.pod == pod.key)

    def _fate(self, pod: Pod) -> tuple[Aftermath, str]:
        """Return what becomes of a victim, and the node of its replacement if that is certain."""
        if (end := self._end_of(pod)) is not None:
            return end, ""
        batch = self.next_session.batch
        if pod.key in batch.binds:
            return Aftermath.MOVES, "" if self._replacement(pod).tied_nodes else batch.binds[
                pod.key
            ]
        # A "Pipelined" pod has to wait for evictions of its own.
        is_evicting = self._replacement(pod).status == "Pipelined" and self._evicts_in_turn(pod)
        return Aftermath.MAY_STAY_PENDING if is_evicting else Aftermath.STAYS_PENDING, ""

    def _evicts_in_turn(self, pod: Pod) -> list[str]:
        """Return the pods that the next session evicts for the gang of this victim."""
        batch = self.next_session.batch
        members = {member.pod for member in batch.groups[_group_key(pod)].members}
        return [eviction.pod for eviction in batch.evictions if eviction.for_pod in members]

    @cached_property
    def broken_gangs(self) -> tuple[BrokenGang, ...]:
        """The gangs that need several pods, and are left with too few."""
        groups = self.session.cluster.snapshot.all(PodGroup)
        broken = []
        for key, lost in Counter(map(_group_key, self.victims)).items():
            group = self.session.batch.groups[key]
            remaining = sum(member.status in _COUNTED_STATUSES for member in group.members)
            was_whole = remaining + lost >= group.min_member > 1
            if was_whole and remaining < group.min_member:
                name = gang_name(groups[key], self._namespace)
                broken.append(BrokenGang(key, group.min_member, remaining, name))
        return tuple(broken)

    @property
    def _namespace(self) -> str:
        return self.group.partition("/")[0]

    def evicted_pods(self) -> Iterator[EvictedPod]:
        for pod in self.victims:
            end = self._end_of(pod)
            nodes: tuple[str, ...] = ()
            message = "not checked"
            if end is None:
                batch = self.next_session.batch
                message = batch.groups[_group_key(pod)].message
                if pod.key in batch.binds:
                    nodes, message = (
                        self._replacement(pod).tied_nodes or (batch.binds[pod.key],),
                        "",
                    )
            recreated = end not in (Aftermath.GONE, Aftermath.FAILS_JOB)
            yield EvictedPod(PodReference.of(pod), recreated, nodes, message)

    def table(self, by_chance: Sequence[str]) -> VictimTable:
        """Return the table of the victims. `by_chance` are the pods among which chance picks."""
        snapshot = self.session.cluster.snapshot
        broken = {gang.pod_group for gang in self.broken_gangs}
        lines = []
        for pod in self.victims:
            aftermath, new_node = self._fate(pod)
            group = self.session.batch.groups[_group_key(pod)]
            words = AFTERMATH_WORDS[aftermath]
            if new_node not in ("", pod.spec.node_name):
                words = f"moves to {new_node}"
            if group.key in broken:
                words += "; breaks its gang"
            elif sum(m.status in _COUNTED_STATUSES for m in group.members) >= group.min_member > 0:
                words += "; its gang keeps enough pods"
            workload = top_workload(pod, snapshot)
            node = pod.spec.node_name
            lines.append(
                VictimLine(pod.key, workload, group.priority, node, aftermath, new_node, words)
            )
        return table_of_lines(lines, self._describe_chance(by_chance))

    def _describe_chance(self, by_chance: Sequence[str]) -> str:
        """Return the sentence on who else may be hit; empty if the victims are certain."""
        evicted = {pod.key for pod in self.victims}
        others = sorted(key for key in by_chance if key not in evicted)
        if not others:
            return ""
        victims = inflect(len(evicted), "victim", "victims")
        opening = f"Chance picks the {victims}, and this is one run."
        return f"{opening} It may hit others, such as {join_few_names(others, 'or')}."

    def rows(self) -> Iterator[Row]:
        """Yield what the evictions do to the victims' gangs, and what is assumed about that."""
        snapshot = self.session.cluster.snapshot
        groups = snapshot.all(PodGroup)
        for gang in self.broken_gangs:
            if gang.remaining:
                minimum = f"its {minimum_field(groups[gang.pod_group])} of {gang.min_member}"
                pods = format_count(gang.remaining, "pod")
                text = f"{gang.name} keeps {pods}, below {minimum}: Volcano evicts pods, not gangs"
                yield Row(Label.HARM, text, is_from_simulation=True)
        one_per_gang = {_group_key(pod): pod for pod in self.victims if not self._end_of(pod)}
        for key, pod in one_per_gang.items():
            if further := self._evicts_in_turn(pod):
                name = gang_name(groups[key], self._namespace)
                text = f"{name} evicts {noun_and_names('pod', further)} in turn"
                yield Row(Label.THEN, text, is_from_simulation=True)
        owned = [groups[key] for key in one_per_gang if job_of(groups[key], snapshot)]
        if owned:
            jobs = join_few_names([gang_name(group, self._namespace) for group in owned])
            text = f"no policy of {jobs} restarts or ends the whole job on PodEvicted"
            yield Row(Label.ASSUMES, text)


def _group_key(pod: Pod) -> str:
    return f"{pod.namespace}/{group_name(pod)}"
