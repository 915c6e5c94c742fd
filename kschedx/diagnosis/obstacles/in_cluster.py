"""Finds the obstacles of a pod that is Pending now, or of a workload that gets no pods now.

The suspects are the parts of the workload's last template change, and the changes of limits and
nodes since the workload last worked.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property

from kschedx.base.record import Record
from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.history.change import RecentChange, Suspect
from kschedx.diagnosis.history.limits import LimitChanges
from kschedx.diagnosis.history.nodes import NodeChanges
from kschedx.diagnosis.history.period import Period, shows_history
from kschedx.diagnosis.history.template_words import describe_part
from kschedx.diagnosis.history.workloads import WorkloadChanges
from kschedx.diagnosis.obstacles.hindrance import FoundObstacle, Hindrance, SuspectedChange
from kschedx.diagnosis.obstacles.obstacle import (
    BlamedChange,
    PodStage,
)
from kschedx.diagnosis.obstacles.search import find_obstacles
from kschedx.diagnosis.obstacles.trial import PodTrial
from kschedx.diagnosis.situation import LACKS_A_NODE
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import SecurityRefusal
from kschedx.model.cluster.workloads.ownership import job_of_pod
from kschedx.model.cluster.workloads.revisions import template_of_revision
from kschedx.model.cluster.workloads.template_parts import TemplateChange
from kschedx.model.cluster.workloads.workload_progress import outdated_pod_keys
from kschedx.model.snapshot.admission.pod_security import template_in
from kschedx.model.snapshot.admission.unread_fields import workload_of_next_pods
from kschedx.model.snapshot.snapshot import key_of
lazy from kschedx.diagnosis.diagnoses.workloads.daemons import SelectsNoNode
lazy from kschedx.diagnosis.diagnoses.workloads.refusals import Refused


class ObstacleSearch(Record, dict=True):
    """The search for the obstacles of one diagnosed pod or workload."""

    evidence: Evidence
    diagnosis: Diagnosis

    def obstacles(self) -> tuple[FoundObstacle, ...]:
        """Return the diagnosed obstacle and those behind it; none if no pod is kept from a node."""
        evidence = self.evidence
        replay = evidence.replay_pod
        working = self.working_revision
        if evidence.subject is None:
            if evidence.situation not in LACKS_A_NODE or evidence.gets_new_node:
                return ()
            trial = PodTrial(evidence.cluster, lambda _: evidence, self.change, evidence, working)
            first = Hindrance.of_diagnosis(self.diagnosis, evidence)
            stages = [PodStage.SCHEDULING, PodStage.START]
            return find_obstacles(trial, first, stages, self._suspects)

        if self.change is None or replay is None:
            return ()
        # Each pod of a DaemonSet replaces the one on its node.
        is_daemon = self.change.workload.one_per_node
        trial = PodTrial(evidence.cluster, replay, self.change, None, working, is_daemon)
        if isinstance(self.diagnosis, Refused):
            first = Hindrance.of_refusal(self.diagnosis.refusal(evidence))
            return find_obstacles(trial, first, list(PodStage), self._suspects)
        if isinstance(self.diagnosis, SelectsNoNode):
            # Without a node, the controller does not even try to create a pod.
            stages = [PodStage.SCHEDULING, PodStage.ADMISSION, PodStage.START]
            for first in trial.hindrances(PodStage.SCHEDULING):
                return find_obstacles(trial, first, stages, self._suspects)
        return ()

    @cached_property
    def _workload(self) -> Workload | None:
        """The workload whose present template the pod has; None if there is none."""
        evidence = self.evidence
        snapshot = evidence.snapshot
        if evidence.subject is not None:
            return workload_of_next_pods(evidence.subject.item, snapshot)
        workload = evidence.template_owner or job_of_pod(evidence.pod, snapshot)
        if not isinstance(workload, Workload) or len(workload.templates) != 1:
            return None
        outdated = outdated_pod_keys(workload, [evidence.pod], snapshot)
        return None if evidence.pod.key in outdated else workload

    @cached_property
    def _period(self) -> Period | None:
        evidence = self.evidence
        exists = evidence.subject is not None or evidence.pod_exists
        # A simulated pod has no `replay_pod`, and no history either.
        if not (self._workload and exists and evidence.replay_pod):
            return None
        return Period.of(self._workload, evidence.cluster) if shows_history(evidence) else None

    @property
    def working_revision(self) -> Revision | None:
        """The workload's last revision that has worked; None if none is known."""
        return self._period.last_working_revision if self._period else None

    @cached_property
    def own_change(self) -> RecentChange | None:
        """The change of the template since the workload last worked, without its description."""
        if self._workload is None or self._period is None:
            return None
        changes = WorkloadChanges(self.evidence.cluster, self._period, self._workload.namespace)
        return changes.own_rollout(self._workload)

    @cached_property
    def change(self) -> TemplateChange | None:
        """The workload, with its last working template if that differs; None without a workload."""
        workload = self._workload
        revision = self.working_revision if self.own_change else None
        if workload is None or revision is None:
            return TemplateChange(workload) if workload else None
        snapshot = self.evidence.snapshot
        # The revisions of a CronJob are its Jobs.
        earlier: Object = revision
        if workload.runs_to_completion:
            earlier = snapshot.get(Job, key_of(revision)) or revision
        before, after = (
            template_in(item, snapshot.original_document(item)) for item in (earlier, workload)
        )
        return TemplateChange.of_values(workload, before, after) or TemplateChange.of_objects(
            workload, template_of_revision(revision), earlier, snapshot
        )

    def _suspects(self, found: Hindrance) -> Sequence[SuspectedChange]:
        suspects = list(self._changed_parts(found))
        for other in self._changes_around(found):
            change = other.change
            blamed = BlamedChange(change.object, "", change.clause, action_text=change.action_text)
            suspects.append(
                SuspectedChange(blamed, None, other.added_objects, other.earlier_objects)
            )
        return suspects

    def _changed_parts(self, found: Hindrance) -> Iterator[SuspectedChange]:
        own = self.own_change
        if own is None or self.change is None:
            return
        for part in self.change.parts:
            field, what = describe_part(part, self.change, found.refusal)
            message = ", ".join(filter(None, (f"{own.subject_text} {what}", own.age_text)))
            yield SuspectedChange(BlamedChange(own.object, field, message, action_text=what), part)

    def _changes_around(self, found: Hindrance) -> Iterator[Suspect]:
        if self._workload is None or self._period is None:
            return
        if found.refusal is not None:
            limits = LimitChanges(self._workload, self.evidence.cluster, self._period)
            yield from limits.suspects()
            yield from limits.deleted_object(found.refusal)
            # A part of the template that is to blame comes first. Without one, the level is new.
            if isinstance(found.refusal, SecurityRefusal):
                yield from limits.pod_security_suspects()
        elif found.evidence is not None:
            yield from NodeChanges(found.evidence, self._period).suspects()
