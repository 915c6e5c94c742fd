"""The culprit: the smallest set of recent changes without which a pod is admitted, or fits.

It must stand out. In a busy pool, any of twenty changes would free the room, and none is to blame.
"""

from collections.abc import Iterator, Sequence
from itertools import islice, zip_longest
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import inflect, join_all
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.history.change import ChangeCode, RecentChange, Suspect
from kschedx.diagnosis.explain.history.limits import LimitChanges
from kschedx.diagnosis.explain.history.nodes import NodeChanges
from kschedx.diagnosis.explain.history.period import Period
from kschedx.diagnosis.explain.history.trials import AdmissionTrial, FitTrial, PastTrial
from kschedx.diagnosis.explain.history.workloads import WorkloadChanges
from kschedx.diagnosis.explain.situation import LACKS_A_NODE
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.quantity import format_amounts
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.clock import seconds_between
from kschedx.model.cluster.names import describe_outranking
from kschedx.model.cluster.ownership import is_one_per_node, job_of_pod, pods_in_namespace, pods_of
from kschedx.model.cluster.pod_creation import CreationRefusal, SecurityRefusal
from kschedx.model.cluster.views import ClusterView
from kschedx.model.cluster.workload_progress import active_pods, outdated
from kschedx.model.snapshot.snapshot import Snapshot

MAX_CHANGES: Final = 3
"""A culprit has at most this many changes, whether each would do or all are needed."""
_MAX_REPLAYS: Final = 12
"""With more changes that may be enough alone, or needed together, none stands out."""
_HARMLESS_FOR_SECONDS: Final = 86400
"""A neighbour's change that did no harm for so long gives way to the workload's own change."""


class Culprit(Record):
    """The changes that are to blame for the state of one pod or workload."""

    suspects: tuple[Suspect, ...]
    result: str = ""
    """What would be different without them, such as "the pod fits"; empty if that is not proved."""
    displacement: Suspect | None = None
    """The preemption, or the taking of the pod's place. The changes behind it are `suspects`."""

    @property
    def _all(self) -> tuple[Suspect, ...]:
        return *self.suspects, *filter(None, [self.displacement])

    @property
    def changes(self) -> tuple[RecentChange, ...]:
        return tuple(suspect.change for suspect in self._all)

    @property
    def single(self) -> Suspect | None:
        """The change to take back, if one object is to blame."""
        return self._all[0] if len({each.change.object for each in self._all}) == 1 else None

    @property
    def causes(self) -> tuple[Suspect, ...]:
        """The changes, without the displacement that has followed from them."""
        return self.suspects or self._all

    @property
    def ways_back(self) -> list[tuple[Suspect, ...]]:
        """The sets of changes that have to be taken back together. Any one set would do."""
        if all(each.change.suffices for each in self.causes):
            return [(each,) for each in self.causes]
        return [self.causes]

    @property
    def is_own(self) -> bool:
        """Whether a change of the workload itself is among them."""
        return any(suspect.is_own for suspect in self.suspects)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        """Yield a Changed row for each change, and a row if the culprit has a higher class."""
        yield from self._changed_rows()
        is_said = any(change.code is ChangeCode.PREEMPTED for change in self.changes)
        single = None if is_said or evidence.shortage is None else self.single
        for other in single.pods[:1] if single and not single.is_of_nodes else ():
            if not is_one_per_node(other) and (clause := describe_outranking(other, evidence.pod)):
                yield Row(Label.WHY, f"{evidence.workload_of(other)} {clause}")

    def _changed_rows(self) -> tuple[Row, ...]:
        clauses = [change.clause for change in self.changes]
        if self.displacement and self.suspects:
            clauses = [f"{clauses[0]}. It {self.displacement.change.what}"]
        others = len(self.suspects[1:])
        if self.result and not others:
            clauses[-1] += f". Without that, {self.result}"
        elif self.result and all(change.suffices for change in self.changes):
            clauses.append(f"without {inflect(others, 'either', 'any')} of these, {self.result}")
        elif self.result:
            clauses.append(f"{self.result} only if {inflect(others, 'both', 'all')} are undone")
        rows = []
        for text, change in zip_longest(clauses, self.changes):
            if text:
                rows.append(Row(Label.CHANGED, text, is_replayed=bool(self.result)))
            if change and change.autoscaler:
                rows.append(Row(Label.CHANGED, change.autoscaler))
        return tuple(rows)


def culprit_of(evidence: Evidence, displacement: Suspect | None) -> Culprit | None:
    """Return what is to blame for a pod without a node, or for a workload with refused pods."""
    found = None
    if _shows_history(evidence.snapshot) and (trial := _trial_for(evidence)):
        period = Period.of(trial.workload, evidence.cluster)
        found = _search(trial, period, displacement) if period else None
    if displacement is None:
        return found
    behind = found.suspects if found else ()
    result = _FITS if any(each.change.suffices for each in (*behind, displacement)) else ""
    return Culprit(behind, result, displacement)


_FITS: Final = "the pod fits"


def _shows_history(snapshot: Snapshot) -> bool:
    return not (snapshot.lacks_history or snapshot.unknown or snapshot.has_what_if_changes)


def _trial_for(evidence: Evidence) -> PastTrial | None:
    if (subject := evidence.subject) is not None:
        is_refused = any(isinstance(each, CreationRefusal) for each in subject.state.not_created)
        if not (is_refused and isinstance(subject.item, Workload)):
            return None
        trial = AdmissionTrial(evidence, subject.item)
        return None if trial.passes(()) else trial  # only the cluster's record tells of it
    workload = evidence.template_owner or job_of_pod(evidence.pod, evidence.snapshot)
    waiting = evidence.waiting
    if not (workload and waiting and evidence.exists and evidence.situation in LACKS_A_NODE):
        return None
    if evidence.gets_new_node or not evidence.left:
        return None
    return FitTrial(evidence, workload, waiting.control_plane.scheduler_for(evidence.pod))


def _search(trial: PastTrial, period: Period, displacement: Suspect | None) -> Culprit | None:
    evidence = trial.evidence
    workloads = WorkloadChanges(evidence.cluster, period, trial.workload.namespace)
    if displacement is not None:  # only what has brought those pods is of interest
        keys = {pod.key for pod in displacement.pods}
        behind = workloads.behind(displacement.pods, trial.workload)
        explaining = (each for each in behind if keys <= {pod.key for pod in each.pods})
        first = list(islice(explaining, 1))
        grown = tuple(_grown_daemons(first, evidence.cluster))
        # Its size explains the preemption, even if other pods have filled the room since.
        found = _standing_out(grown or first, trial) or grown
        return Culprit(found) if found else None
    suspects = list(_suspects(trial, workloads))
    found = _standing_out(suspects, trial)
    if own := _own_change_long_after(found, suspects, trial):
        if not trial.passes([own]):
            return Culprit((own,))
        found = (own.with_change(suffices=True),)
    growth = None if _is_up_to_autoscaler(evidence) else workloads.growth(trial.workload)
    if growth and _lacks_only_added_pods(growth, trial):
        # Room for one pod does not explain why the others wait.
        falls_short = found and isinstance(trial, FitTrial) and not trial.places_all(found)
        if not found or falls_short or _came_long_before(found, growth):
            own = replace(growth, is_own=True).with_change(suffices=True)
            return Culprit((own,), "it has all its pods")
    result = _FITS if isinstance(trial, FitTrial) else "the pod is admitted"
    return Culprit(found, result) if found else None


def _own_change_long_after(
    found: Sequence[Suspect], suspects: Sequence[Suspect], trial: PastTrial
) -> Suspect | None:
    """Return the workload's own change if it made the pod larger days after the `found` changes."""
    own = next((suspect for suspect in suspects if suspect.is_own), None)
    others = [suspect for suspect in found if not suspect.is_own]
    if own is None or not others or not trial.has_raised_request(own):
        return None
    return own if _came_long_before(others, own) else None


def _came_long_before(others: Sequence[Suspect], own: Suspect) -> bool:
    """Return whether all `others` are changes of other workloads, days before the workload's `own`.

    They had done no harm until then. To blame them would send the user to the wrong team, even if
    the pod would fit without them.
    """
    for other in others:
        is_of_workload = bool(other.pods) and not (other.is_of_nodes or other.is_own)
        gap = seconds_between(other.change.time, own.change.time)  # NaN if a time is not known
        if not (is_of_workload and gap > _HARMLESS_FOR_SECONDS):
            return False
    return True


def _grown_daemons(suspects: Sequence[Suspect], cluster: ClusterView) -> Iterator[Suspect]:
    """Yield the changes that have made a DaemonSet's pods larger, with both sizes as words."""
    for suspect in suspects:
        if suspect.added or not is_one_per_node(earlier := suspect.pods[0]):
            continue
        old = cluster.view(earlier).requests
        new = cluster.view(cluster.snapshot.all(Pod)[earlier.key]).requests
        raised = (name for name in sorted(new) if new[name] > old.get(name, 0))
        sizes = {name: format_amounts(name, old.get(name, 0), new[name]) for name in raised}
        if steps := [f"from {before} to {now} {name}" for name, (before, now) in sizes.items()]:
            yield suspect.with_change(what=f"grew {join_all(steps)} per pod")


def _suspects(trial: PastTrial, workloads: WorkloadChanges) -> Iterator[Suspect]:
    evidence = trial.evidence
    workload = trial.workload
    period = workloads.period
    limits = LimitChanges(workload, evidence.cluster, period)
    own = workloads.own_template(workload, evidence)
    yield from filter(None, [own])
    if isinstance(trial, AdmissionTrial):
        yield from limits.suspects()
        if any(isinstance(each, SecurityRefusal) for each in trial.refusals([own] if own else ())):
            yield from limits.stricter_security()
        pods = pods_in_namespace(evidence.snapshot, workload.namespace)
        yield from workloads.behind(pods, workload)
    elif isinstance(trial, FitTrial):
        yield from (s for s in limits.suspects() if s.change.object.kind == LimitRange.kind_name)
        nodes = list(NodeChanges(evidence, period).suspects())
        yield from nodes
        if not _is_up_to_autoscaler(evidence):
            reopened = (name for suspect in nodes for name in suspect.change.nodes)
            yield from workloads.behind(trial.pods_in_the_way(reopened), workload)


def _is_up_to_autoscaler(evidence: Evidence) -> bool:
    """Return whether an autoscaler should add a node. The cause is then why it does not."""
    scale_up = evidence.scale_up
    if scale_up is None or evidence.shortage is None:
        return False
    is_scaled = any(pool.autoscaler for pool in evidence.target_pools.pools)
    return is_scaled or scale_up.obstacle is not None or bool(scale_up.retries)


def _lacks_only_added_pods(growth: Suspect, trial: PastTrial) -> bool:
    """Return whether the workload has its earlier number of pods, and no rollout is under way."""
    snapshot = trial.evidence.snapshot
    pods = active_pods(pods_of(snapshot, trial.workload))
    placed = sum(bool(pod.spec.node_name) for pod in pods)
    return 0 < (growth.replicas or 0) <= placed and not outdated(trial.workload, pods, snapshot)


def _standing_out(suspects: Sequence[Suspect], trial: PastTrial) -> tuple[Suspect, ...]:
    """Return the few changes of which each is enough, or else those that are all needed."""
    likely = list(islice(filter(trial.may_suffice, suspects), _MAX_REPLAYS + 1))
    if len(likely) > _MAX_REPLAYS:
        return ()
    enough = list(islice((each for each in likely if trial.passes([each])), MAX_CHANGES + 1))
    if enough:
        return (
            tuple(s.with_change(suffices=True) for s in enough) if not enough[MAX_CHANGES:] else ()
        )
    if not 1 < len(suspects) <= _MAX_REPLAYS or not trial.passes(suspects):
        return ()
    needed = tuple(s for s in suspects if not trial.passes([o for o in suspects if o is not s]))
    return needed if 1 < len(needed) <= MAX_CHANGES and trial.passes(needed) else ()
