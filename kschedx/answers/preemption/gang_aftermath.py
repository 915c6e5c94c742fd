"""Works out what follows after Volcano has evicted pods for a gang.

Volcano decides in "sessions", and reserves no room from one to the next. So a second session is
replayed, in which the victims are gone and their replacements wait. It shows whether the gang
really gets the room, and which victims come back. A gang is the pods of a PodGroup.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property

from kschedx.answers.pending.pod_groups import BatchSession
from kschedx.base.record import Record
from kschedx.base.words import format_count, inflect, join_few_names, noun_and_names
from kschedx.model.api.pod import Pod
from kschedx.model.api.volcano import PodGroup
from kschedx.model.cluster.scheduling.pod_groups import (
    gang_name,
    group_key,
    is_of_volcano_job,
    minimum_field,
)
from kschedx.model.cluster.wording.references import PodReference
from kschedx.model.cluster.workloads.pod_workload import top_workload
from kschedx.output.reports.gang_preemption import BrokenGang
from kschedx.output.reports.victim_table import (
    AFTERMATH_WORDS,
    VictimLine,
    VictimTable,
    table_of_lines,
)
from kschedx.output.reports.victims import EvictedPod
from kschedx.replay.engine.batch import GroupMember
from kschedx.replay.simulate.batch_evictions import COUNTED_STATUSES, RESTART_JOB, BatchEvictions
from kschedx.replay.simulate.victim import Aftermath
from kschedx.rows.row import Label, Row


class Evictions(Record, dict=True):
    """The pods that one session evicts for a gang, and what becomes of them."""

    session: BatchSession
    group: str
    """The PodGroup for which they are evicted, as "namespace/name"."""
    victims: Sequence[Pod]

    @cached_property
    def next_session(self) -> BatchSession:
        """The session after all pods that are evicted or terminating have ended."""
        return self.session.on(self._reactions.cluster_afterwards())

    @cached_property
    def _reactions(self) -> BatchEvictions:
        return BatchEvictions(self.session.batch, self.session.cluster)

    def _replacement(self, pod: Pod) -> GroupMember:
        """Return the state of a victim's replacement after the next session."""
        members = self.next_session.batch.groups[group_key(pod)].members
        return next(member for member in members if member.pod == pod.key)

    def _fate(self, pod: Pod) -> tuple[Aftermath, str]:
        """Return what becomes of a victim, and the node of its replacement if that is certain."""
        if (end := self._reactions.end_of(pod)) is not None:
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
        members = {member.pod for member in batch.groups[group_key(pod)].members}
        return [eviction.pod for eviction in batch.evictions if eviction.for_pod in members]

    @cached_property
    def broken_gangs(self) -> tuple[BrokenGang, ...]:
        """The gangs of several pods that are left with fewer than they need."""
        groups = self.session.batch.groups
        return tuple(
            BrokenGang(key, groups[key].min_member, remaining, self._name(key))
            for key, remaining in self._reactions.broken_gangs(self.victims).items()
        )

    def _name(self, key: str) -> str:
        """Return the name of the gang with this PodGroup, relative to the evicting one."""
        snapshot = self.session.cluster.snapshot
        return gang_name(snapshot.all(PodGroup)[key], snapshot, self.group.partition("/")[0])

    def evicted_pods(self) -> Iterator[EvictedPod]:
        for pod in self.victims:
            end = self._reactions.end_of(pod)
            nodes: tuple[str, ...] = ()
            message = "not checked"
            if end is None:
                batch = self.next_session.batch
                message = batch.groups[group_key(pod)].message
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
            group = self.session.batch.groups[group_key(pod)]
            words = AFTERMATH_WORDS[aftermath]
            if new_node not in ("", pod.spec.node_name):
                words = f"moves to {new_node}"
            action = self._reactions.job_actions.get(group.key)
            remaining = sum(member.status in COUNTED_STATUSES for member in group.members)
            if action:
                words = f"{words}; its job restarts" if action == RESTART_JOB else "its job ends"
            elif group.key in broken and aftermath is Aftermath.MOVES:
                words += "; its gang is too small until then"
            elif group.key in broken:
                words += "; breaks its gang"
            elif remaining >= group.min_member > 0:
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
        for key in dict.fromkeys(map(group_key, self.victims)):
            if action := self._reactions.job_actions.get(key):
                name = self._name(key)
                text = f"{name} stops all its pods, as its policy for PodEvicted is {action}"
                yield Row(Label.HARM, text)
        one_per_gang = {
            group_key(pod): pod for pod in self.victims if not self._reactions.end_of(pod)
        }
        for key, pod in one_per_gang.items():
            if further := self._evicts_in_turn(pod):
                name = self._name(key)
                text = f"{name} evicts {noun_and_names('pod', further)} in turn"
                yield Row(Label.THEN, text, is_from_simulation=True)
        jobs = [
            self._name(key)
            for key in one_per_gang
            if is_of_volcano_job(groups[key]) and key not in self._reactions.job_actions
        ]
        if jobs:  # The input may lack the Job, and older snapshots lack its policies.
            text = f"no policy of {join_few_names(jobs)} stops the whole job on PodEvicted"
            yield Row(Label.ASSUMES, text, is_detail=True)
