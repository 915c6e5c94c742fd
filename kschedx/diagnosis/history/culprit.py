"""Finds the recent changes that are to blame for a Pending pod, or for refused pods.

Each recent change is a *suspect*. A *trial* undoes suspects in a copy of the cluster, and *passes*
if the pod would then fit, or be admitted. The *culprit* is the smallest set of suspects that
passes. It must stand out: in a busy pool, undoing any of twenty changes would free the room, and
none is to blame. A *displacement* is the special case that other pods have preempted the pod's
predecessor, or got its node just as it was replaced. A change `suffices` if it is enough to undo it
alone, and a suspect `is_own_workload` if it is a change of the very workload that is being
explained.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import islice, zip_longest
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import inflect, join_all
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.history.change import ChangeCode, RecentChange, Suspect
from kschedx.diagnosis.history.limits import LimitChanges
from kschedx.diagnosis.history.nodes import NodeChanges
from kschedx.diagnosis.history.period import Period, shows_history
from kschedx.diagnosis.history.trials import AdmissionTrial, FitTrial, UndoTrial
from kschedx.diagnosis.history.workloads import WorkloadChanges
from kschedx.diagnosis.situation import LACKS_A_NODE
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange
from kschedx.model.api.quantity import format_amounts
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal, SecurityRefusal
from kschedx.model.cluster.clock import seconds_between
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import describe_outranking
from kschedx.model.cluster.workloads.ownership import (
    is_one_per_node,
    job_of_pod,
    pods_in_namespace,
    pods_of,
)
from kschedx.model.cluster.workloads.workload_progress import active_pods, outdated_pod_keys
from kschedx.rows.row import Label, Row
lazy from kschedx.model.cluster.workloads.template_parts import TemplatePart

MAX_CHANGES: Final = 3
"""A culprit has at most this many changes, whether undoing one is enough or all are needed."""
_MAX_REPLAYS: Final = 12
"""The most suspects that are tested one by one. If there are more, none is blamed."""
_HARMLESS_FOR_SECONDS: Final = 86400
"""Another workload's change is not blamed if it came this long before the workload's own."""


class Culprit(Record):
    """The changes that are to blame for the state of one pod or workload."""

    suspects: tuple[Suspect, ...]
    result: str = ""
    """What would be true without the changes, such as "the pod fits"; empty if that is unproven."""
    displacement: Suspect | None = None
    """The preemption, or the taking of the pod's place; None if there was neither.

    `suspects` then has the changes that brought the displacing pods.
    """
    reported_parts: tuple[TemplatePart, ...] = ()
    """The blamed parts of the template, if only the cluster's message shows that they are."""
    untested_text: str = ""
    """Words for its further changes that can keep pods from a node, which no message shows yet."""

    @property
    def _with_displacement(self) -> tuple[Suspect, ...]:
        if self.displacement is None:
            return self.suspects
        return *self.suspects, self.displacement

    @property
    def changes(self) -> tuple[RecentChange, ...]:
        return tuple(suspect.change for suspect in self._with_displacement)

    @property
    def sole_suspect(self) -> Suspect | None:
        """The first change, if all changes are of the same object; otherwise None."""
        changed_objects = {suspect.change.object for suspect in self._with_displacement}
        return self._with_displacement[0] if len(changed_objects) == 1 else None

    @property
    def suspects_or_displacement(self) -> tuple[Suspect, ...]:
        """The `suspects`, or the displacement if there are no suspects."""
        return self.suspects or self._with_displacement

    @property
    def undo_alternatives(self) -> list[tuple[Suspect, ...]]:
        """The alternative sets of changes to undo. Undoing all changes of any one set is enough."""
        if all(suspect.change.suffices for suspect in self.suspects_or_displacement):
            return [(suspect,) for suspect in self.suspects_or_displacement]
        return [self.suspects_or_displacement]

    @property
    def includes_own_workload(self) -> bool:
        """Whether a change of the workload itself is among the `suspects`."""
        return any(suspect.is_own_workload for suspect in self.suspects)

    @property
    def is_own_revision(self) -> bool:
        """Whether the problem would not exist without the last change of the pod's template."""
        return any(
            suspect.is_own_workload and suspect.earlier_revision and suspect.change.suffices
            for suspect in self.suspects
        )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        """Yield the answer's "Changed" rows, and a row if the blamed pods outrank the pod."""
        yield from self._changed_rows()
        if self.untested_text:
            yield Row(
                Label.CHANGED, f"it also {self.untested_text}, which may be the next obstacle"
            )
        # The row on a preemption names the PriorityClass already. And a priority matters only if
        # the pod lacks resources.
        is_preemption = any(change.code is ChangeCode.PREEMPTED for change in self.changes)
        if is_preemption or evidence.shortage is None:
            return
        suspect = self.sole_suspect
        if suspect is None or suspect.is_node_change or not suspect.changed_pods:
            return
        other = suspect.changed_pods[0]
        if not is_one_per_node(other) and (clause := describe_outranking(other, evidence.pod)):
            yield Row(Label.WHY, f"{evidence.workload_of(other)} {clause}")

    def _changed_rows(self) -> tuple[Row, ...]:
        clauses = [change.clause for change in self.changes]
        if self.displacement and self.suspects:
            # Both are about the same workload, so they share a row.
            clauses = [f"{clauses[0]}. It {self.displacement.change.action_text}"]
        # `inflect` chooses its first word for a count of 1, which here means two changes in all.
        others = len(self.suspects) - 1
        if self.result and len(self.suspects) <= 1:
            clauses[-1] += f". Without that, {self.result}"
        elif self.result and all(change.suffices for change in self.changes):
            clauses.append(f"without {inflect(others, 'either', 'any')} of these, {self.result}")
        elif self.result:
            clauses.append(f"{self.result} only if {inflect(others, 'both', 'all')} are undone")
        rows = []
        # There may be one clause more than changes, for the result, or fewer, for a shared row.
        for text, change in zip_longest(clauses, self.changes):
            if text:
                rows.append(Row(Label.CHANGED, text, is_from_simulation=bool(self.result)))
            if change and change.autoscaler:
                rows.append(Row(Label.CHANGED, change.autoscaler))
        return tuple(rows)


def culprit_of(
    evidence: Evidence, displacement: Suspect | None, blamed_in_template: str
) -> Culprit | None:
    """Return what is to blame for a pod without a node, or for a workload with refused pods.

    `displacement` is the result of `displacement_of`. `blamed_in_template` describes the part of
    the template's last change that causes the obstacle, or is empty. Return None if no change
    stands out.
    """
    culprit = None
    if shows_history(evidence) and (trial := _trial_for(evidence)):
        trial = replace(trial, blamed_in_template=blamed_in_template)
        period = Period.of(trial.workload, evidence.cluster)
        culprit = _search_culprit(trial, period, displacement) if period else None
    if displacement is None:
        return culprit
    suspects = culprit.suspects if culprit else ()
    is_proven = any(suspect.change.suffices for suspect in (*suspects, displacement))
    return Culprit(suspects, _pod_fits(evidence) if is_proven else "", displacement)


def _pod_fits(evidence: Evidence) -> str:
    """Return what a replay has shown. It cannot promise room that unread pods may hold."""
    lacks_pods = evidence.snapshot.lacks_rest_of_cluster
    return "the pod fits, if other namespaces leave room" if lacks_pods else "the pod fits"


def _trial_for(evidence: Evidence) -> UndoTrial | None:
    """Return the trial that suits the problem; None if no culprit is sought for such a problem."""
    subject = evidence.subject  # set if the evidence is about a whole workload, and not a pod
    if subject is not None:
        is_refused = any(isinstance(cause, CreationRefusal) for cause in subject.state.not_created)
        if not (is_refused and isinstance(subject.item, Workload)):
            return None
        trial = AdmissionTrial(evidence, subject.item)
        # If the trial passes with nothing undone, kschedx cannot reproduce the recorded refusal.
        return None if trial.passes(()) else trial
    workload = evidence.template_owner or job_of_pod(evidence.pod, evidence.snapshot)
    simulations = evidence.waiting_simulations
    if not (
        workload and simulations and evidence.pod_exists and evidence.situation in LACKS_A_NODE
    ):
        return None
    if evidence.gets_new_node or not evidence.remaining_groups:
        return None  # an autoscaler will help the pod, or no node has rejected it
    return FitTrial(
        evidence, workload, scheduler=simulations.control_plane.scheduler_for(evidence.pod)
    )


def _search_culprit(
    trial: UndoTrial, period: Period, displacement: Suspect | None
) -> Culprit | None:
    """Return the changes within `period` that are to blame; None if none stands out."""
    evidence = trial.evidence
    workloads = WorkloadChanges(evidence.cluster, period, trial.workload.namespace)
    if displacement is not None:
        return _explain_displacement(displacement, trial, workloads)

    suspects = list(_collect_suspects(trial, workloads))
    blamed = _select_blamed(suspects, trial)
    if own_change := _own_change_long_after(blamed, suspects, trial):
        if not trial.passes([own_change]):
            return Culprit((own_change,))  # without a result, as undoing it would not be enough
        blamed = (own_change.with_change(suffices=True),)

    # The workload may have been scaled up beyond what the cluster can take.
    growth = None if _is_up_to_autoscaler(evidence) else workloads.growth(trial.workload)
    if growth and _lacks_only_added_pods(growth, trial):
        # A change that frees room for one pod does not explain why the other pods wait.
        falls_short = blamed and isinstance(trial, FitTrial) and not trial.places_all(blamed)
        if not blamed or falls_short or _came_long_before(blamed, growth):
            own_growth = replace(growth, is_own_workload=True).with_change(suffices=True)
            return Culprit((own_growth,), "it has all its pods")

    result = _pod_fits(evidence) if isinstance(trial, FitTrial) else "the pod is admitted"
    return Culprit(blamed, result) if blamed else None


def _explain_displacement(
    displacement: Suspect, trial: UndoTrial, workloads: WorkloadChanges
) -> Culprit | None:
    """Return the change that has brought all of the displacing pods; None if none is to blame."""
    displacing_keys = {pod.key for pod in displacement.changed_pods}
    explanations = []
    for suspect in workloads.changes_behind(displacement.changed_pods, trial.workload):
        if displacing_keys.issubset(pod.key for pod in suspect.changed_pods):
            explanations.append(suspect)
            break
    grown_daemons = tuple(_grown_daemons(explanations, trial.evidence.cluster))
    # A DaemonSet whose pods have grown explains the preemption even if its trial fails, because
    # other pods may have filled the room since.
    blamed = _select_blamed(grown_daemons or explanations, trial) or grown_daemons
    return Culprit(blamed) if blamed else None


def _own_change_long_after(
    blamed: Sequence[Suspect], suspects: Sequence[Suspect], trial: UndoTrial
) -> Suspect | None:
    """Return the workload's own change, if it should be blamed instead of the `blamed` changes.

    That is so if it made the pods larger, more than a day after those changes.
    """
    own_change = next((suspect for suspect in suspects if suspect.is_own_workload), None)
    others = [suspect for suspect in blamed if not suspect.is_own_workload]
    if own_change is None or not others or not trial.has_raised_request(own_change):
        return None
    return own_change if _came_long_before(others, own_change) else None


def _came_long_before(others: Sequence[Suspect], own_change: Suspect) -> bool:
    """Return whether all `others` changed other workloads over a day before `own_change`.

    They had done no harm until then. To blame them would send the user to the wrong team, even if
    the pod would fit without them.
    """
    for other in others:
        is_of_other_workload = bool(other.changed_pods) and not (
            other.is_node_change or other.is_own_workload
        )
        # The gap is NaN if a time is not known, and the comparison below is then false.
        gap = seconds_between(other.change.time, own_change.change.time)
        if not (is_of_other_workload and gap > _HARMLESS_FOR_SECONDS):
            return False
    return True


def _grown_daemons(suspects: Sequence[Suspect], cluster: ClusterView) -> Iterator[Suspect]:
    """Yield the changes that have made a DaemonSet's pods larger, reworded to give both sizes."""
    for suspect in suspects:
        if suspect.added_objects:  # the change has added pods, and not only modified existing ones
            continue
        earlier_pod = suspect.changed_pods[0]
        if not is_one_per_node(earlier_pod):
            continue
        old_requests = cluster.view(earlier_pod).requests
        new_requests = cluster.view(cluster.snapshot.all(Pod)[earlier_pod.key]).requests
        increases = []
        for resource in sorted(new_requests):
            old_amount = old_requests.get(resource, 0)
            if new_requests[resource] > old_amount:
                before, now = format_amounts(resource, old_amount, new_requests[resource])
                increases.append(f"from {before} to {now} {resource}")
        if increases:
            yield suspect.with_change(action_text=f"grew {join_all(increases)} per pod")


def _collect_suspects(trial: UndoTrial, workloads: WorkloadChanges) -> Iterator[Suspect]:
    """Yield the recent changes that can matter for this kind of trial."""
    evidence = trial.evidence
    workload = trial.workload
    period = workloads.period
    limits = LimitChanges(workload, evidence.cluster, period)
    own_change = workloads.own_template_change(workload, evidence, trial.blamed_in_template)
    if own_change:
        yield own_change

    if isinstance(trial, AdmissionTrial):
        yield from limits.suspects()
        # Pod Security has become stricter only if it refuses even the template that used to work.
        refusals = trial.refusals([own_change] if own_change else ())
        if any(isinstance(refusal, SecurityRefusal) for refusal in refusals):
            yield from limits.pod_security_suspects()
        # Other pods of the namespace may have used up a quota.
        pods = pods_in_namespace(evidence.snapshot, workload.namespace)
        yield from workloads.changes_behind(pods, workload)
    elif isinstance(trial, FitTrial):
        # A quota cannot keep a pod from a node, but the defaults of a LimitRange can enlarge it.
        for suspect in limits.suspects():
            if suspect.change.object.kind == LimitRange.kind_name:
                yield suspect
        node_changes = list(NodeChanges(evidence, period).suspects())
        yield from node_changes
        if not _is_up_to_autoscaler(evidence):
            changed_nodes = (name for suspect in node_changes for name in suspect.change.nodes)
            pods_in_the_way = trial.pods_in_the_way(changed_nodes, workloads.period.start)
            yield from workloads.changes_behind(pods_in_the_way, workload)


def _is_up_to_autoscaler(evidence: Evidence) -> bool:
    """Return whether an autoscaler should have added a node for the pod.

    Other workloads are then not to blame for filling the nodes.
    """
    scale_up = evidence.scale_up
    if scale_up is None or evidence.shortage is None:
        return False
    is_scaled = any(pool.autoscaler for pool in evidence.target_pools.pools)
    return is_scaled or scale_up.obstacle is not None or bool(scale_up.will_retry)


def _lacks_only_added_pods(growth: Suspect, trial: UndoTrial) -> bool:
    """Return whether as many pods have nodes as before `growth`, and no rollout is under way."""
    snapshot = trial.evidence.snapshot
    pods = active_pods(pods_of(snapshot, trial.workload))
    placed = sum(bool(pod.spec.node_name) for pod in pods)
    return 0 < (growth.earlier_replicas or 0) <= placed and not outdated_pod_keys(
        trial.workload, pods, snapshot
    )


def _select_blamed(suspects: Sequence[Suspect], trial: UndoTrial) -> tuple[Suspect, ...]:
    """Return the few suspects that are to blame; none if too many would qualify.

    These are the changes of which it is enough to undo any one. If there is no such change, they
    are the changes that all have to be undone together.
    """
    # Each search stops at one more than its limit, which shows that the limit is exceeded.
    plausible = list(islice(filter(trial.may_suffice, suspects), _MAX_REPLAYS + 1))
    if len(plausible) > _MAX_REPLAYS:
        return ()
    passing = (suspect for suspect in plausible if trial.passes([suspect]))
    sufficient = list(islice(passing, MAX_CHANGES + 1))
    if len(sufficient) > MAX_CHANGES:
        return ()
    if sufficient:
        return tuple(suspect.with_change(suffices=True) for suspect in sufficient)

    if not 1 < len(suspects) <= _MAX_REPLAYS or not trial.passes(suspects):
        return ()
    # A change is needed if undoing all the others is not enough.
    needed = []
    for suspect in suspects:
        others = [other for other in suspects if other is not suspect]
        if not trial.passes(others):
            needed.append(suspect)
    if 1 < len(needed) <= MAX_CHANGES and trial.passes(needed):
        return tuple(needed)
    return ()
