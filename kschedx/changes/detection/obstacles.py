"""Adds to each risk that new pods do not run what else would stop them, and what is to blame.

A simulation, like a cluster, stops a pod at its first obstacle. This module sets up the loop of
`diagnosis/obstacles` in the state in which the simulation ends. The suspects are the parts
of the workload's new template, and the other objects that the change writes or deletes.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final

from kschedx.base.nested_values import is_list_segment, value_at
from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, join_few_names
from kschedx.changes.detection import grounds, suspects
from kschedx.changes.detection.detectors.stuck import risk_of_stopped_pods
from kschedx.changes.detection.failed_starts import start_topic
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.single_rollout import AssessedRollout
from kschedx.changes.scenarios.pending_pod import evidence_with_autoscaler, with_scale_ups
from kschedx.changes.verdicts.origin import Grounds, RiskOrigin, SuspectField
from kschedx.changes.verdicts.risk import Issue, Risk, RiskCode, RiskTopic
from kschedx.diagnosis.diagnoses.table import diagnose
from kschedx.diagnosis.evidence import Evidence, evidence_without_autoscaler
from kschedx.diagnosis.history.template_words import describe_part, in_present_tense
from kschedx.diagnosis.obstacles.hindrance import FoundObstacle, Hindrance, SuspectedChange
from kschedx.diagnosis.obstacles.obstacle import (
    PREEMPTS,
    BlamedChange,
    PodStage,
)
from kschedx.diagnosis.obstacles.search import find_obstacles
from kschedx.diagnosis.obstacles.trial import PodTrial
from kschedx.diagnosis.obstacles.wording import (
    culprit_rows,
    later_obstacle_rows,
    second_obstacle_clause,
)
from kschedx.diagnosis.shared_cause import shared_cause_key
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.cluster.workloads.template_parts import TemplateChange, TemplatePart
from kschedx.model.snapshot.admission.pod_security import template_in
from kschedx.model.snapshot.admission.unread_fields import workload_of_next_pods
from kschedx.model.snapshot.field_path import Where
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.replay.apiserver.write import Deleted, Write
from kschedx.replay.simulate.autoscaler import current_cluster_view
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.replay.simulate.world import World
from kschedx.rows.row import Label

_MAX_WORKLOADS: Final = 20
"""For how many workloads the obstacles are listed. Each takes a few replays of the scheduler."""
_STAGE_BY_TOPIC: Final = frozendict() | {
    RiskTopic.POD_REFUSED: PodStage.ADMISSION,
    RiskTopic.NO_NODE: PodStage.SCHEDULING,
    RiskTopic.UNUSABLE_CLAIM: PodStage.SCHEDULING,
    RiskTopic.CANNOT_START: PodStage.START,
    RiskTopic.UNFILLED_VALUE: PodStage.START,
}
"""The stage at which a risk with this topic stops the pods."""
_SYMPTOMS: Final = frozendict() | {
    PodStage.ADMISSION: "would also be refused",
    PodStage.SCHEDULING: "would also get no node",
    PodStage.START: "would also not start",
}


def with_obstacles(issues: Sequence[Issue], result: ChangeResult) -> list[Issue]:
    """Return the issues, with the obstacles in the first risk of each stuck workload."""
    risks_by_workload: dict[ObjectName, list[Risk]] = {}
    for issue in issues:
        if isinstance(issue, Risk) and issue.workload and _stops_new_pods(issue, result):
            risks_by_workload.setdefault(issue.workload, []).append(issue)

    listed = list(issues)
    for name, risks in list(risks_by_workload.items())[:_MAX_WORKLOADS]:
        # Manifests are tested for each stage apart, so one workload may have several risks.
        risk = min(risks, key=lambda each: (each.sort_key[:3], _rank_of_stage(each)))
        # A risk of a part that was assessed on its own may have its obstacles already.
        obstacles = () if risk.obstacles else _PlannedPods(name, risk, result).obstacles()
        if not obstacles:
            continue
        reported = {_STAGE_BY_TOPIC.get(each.topic) for each in risks if each is not risk}
        further = (
            each for each in obstacles[1:] if each.stage not in reported and each.code != PREEMPTS
        )
        first = _listing(risk, obstacles, with_later_rows=False)
        parts = first, *(_as_risk(name, obstacle) for obstacle in further)
        whole = replace(_listing(risk, obstacles, with_later_rows=True), by_obstacle=parts)
        position = min(listed.index(each) for each in risks)
        listed.remove(risk)
        listed.insert(position, whole)
    return listed


def template_change_of(risk: Risk, result: ChangeResult) -> TemplateChange | None:
    """Return how the change alters the template that a risk's obstacles refer to."""
    return _PlannedPods(risk.workload, risk, result).change if risk.workload else None


def _stops_new_pods(risk: Risk, result: ChangeResult) -> bool:
    if risk.code is RiskCode.REMOVED:
        return _selects_no_node(risk, result)
    is_of_drain = isinstance(risk.change_part, str) and bool(risk.change_part)
    return risk.code in (RiskCode.STUCK, RiskCode.NO_RESTART) and not is_of_drain


def _selects_no_node(risk: Risk, result: ChangeResult) -> bool:
    """Return whether the risk is that a DaemonSet leaves all of its nodes."""
    item = result.world.store.workloads.get(risk.effect.owner) if risk.effect else None
    return bool(item and item.one_per_node and risk.effect and not risk.effect.wanted)


def _rank_of_stage(risk: Risk) -> int:
    stage = _STAGE_BY_TOPIC.get(risk.topic)
    return -1 if stage is None else list(PodStage).index(stage)


def _listing(risk: Risk, obstacles: Sequence[FoundObstacle], *, with_later_rows: bool) -> Risk:
    """Return the risk with its obstacles, and with a cause and rows that name the later ones."""
    risk = replace(risk, obstacles=tuple(each.for_report for each in obstacles))
    clause = second_obstacle_clause(obstacles)
    if not clause:
        return risk
    rows = tuple(culprit_rows(obstacles[0], Label.CAUSE))
    if with_later_rows:
        rows += tuple(later_obstacle_rows(obstacles, Label.CAUSE))
    return replace(
        risk,
        cause=", and ".join(filter(None, (risk.cause, clause))),
        shared_cause=risk.shared_cause or risk.cause,
        rows=(*risk.rows, *rows),
        origin=risk.origin and _pointing_at_first(risk.origin, obstacles).with_rows(*rows),
    )


def _pointing_at_first(origin: RiskOrigin, obstacles: Sequence[FoundObstacle]) -> RiskOrigin:
    """Return the origin with the first obstacle's culprit as its suspect, and no later one's."""
    first, *later = obstacles
    of_later = [field for each in later if each.code != PREEMPTS for field in _fields_of(each)]
    others = (field for field in origin.suspect_fields if field not in of_later)
    return replace(origin, suspect_fields=(*map(_field_of, first.blamed_template_parts), *others))


def _fields_of(obstacle: FoundObstacle) -> tuple[SuspectField, ...]:
    """Return the fields of a manifest that may be at fault for an obstacle."""
    _, fields = _topic_and_fields(obstacle.hindrance)
    return *fields, *map(_field_of, obstacle.blamed_template_parts)


def _as_risk(name: ObjectName, obstacle: FoundObstacle) -> Risk:
    """Return a later obstacle as a risk of its own, so that `check` points at its line."""
    topic, _ = _topic_and_fields(obstacle.hindrance)
    origin = RiskOrigin(
        name,
        f"a new pod of {name} {_SYMPTOMS[obstacle.stage]}",
        obstacle.cause,
        tuple(replace(row, sort_label=None) for row in culprit_rows(obstacle, Label.CAUSE)),
        suspect_fields=_fields_of(obstacle),
        about=obstacle.code,
        effect=f"a new pod {_SYMPTOMS[obstacle.stage]}",
        cause=(obstacle.cause,),
        grounds=_grounds_of(obstacle.hindrance),
    )
    return risk_of_stopped_pods(topic, origin)


def _field_of(part: TemplatePart) -> SuspectField:
    """Return the main field of a part of the pod's spec, as `check` looks for it in a manifest."""
    _, *segments = part.paths[0]
    return suspects.in_pod(
        *(Where(("name",), s[1:-1]) if is_list_segment(s) else s for s in segments)
    )


def _topic_and_fields(found: Hindrance) -> tuple[RiskTopic, tuple[SuspectField, ...]]:
    if found.start_obstacle is not None:
        return start_topic(found.start_obstacle), suspects.fields_for_obstacle(found.start_obstacle)
    if found.diagnosis is not None and found.evidence is not None:
        return RiskTopic.NO_NODE, suspects.fields_for_diagnosis(found.diagnosis, found.evidence)
    assert found.refusal is not None
    is_of_quota = isinstance(found.refusal, QuotaRefusal)
    return RiskTopic.POD_REFUSED, () if is_of_quota else suspects.fields_for_refusal(found.refusal)


def _grounds_of(found: Hindrance) -> Grounds:
    if found.start_obstacle is not None:
        return grounds.of_start_obstacle(found.start_obstacle)
    if found.diagnosis is not None and found.evidence is not None:
        cause = shared_cause_key(found.diagnosis, found.evidence, None, only_lead=False)
        at_fault = suspects.fields_for_diagnosis(found.diagnosis, found.evidence)
        return grounds.of_pending_pod(cause, found.evidence, at_fault)
    assert found.refusal is not None
    return grounds.of_refusal(found.refusal)


def _node_fields(write: Write) -> str:
    """Return words such as "taints" or "label pool" for what a write changes in a node."""
    paths = (
        change.path
        for change in write.changes
        if write.before.typed_object and write.after.typed_object
    )
    names = (
        f"label {path[2]}" if path[1:2] == ("labels",) and path[2:] else path[1]
        for path in paths
        if path[1:]
    )
    return join_few_names(list(dict.fromkeys(names)))


class _PlannedPods(Record, dict=True):
    """The new pods of one workload that a change leaves without them."""

    name: ObjectName
    risk: Risk
    result: ChangeResult

    def obstacles(self) -> tuple[FoundObstacle, ...]:
        change = self.change
        if change is None:
            return ()
        world = self._world
        stuck_pod = self._rollout.stuck_pod if self._rollout else None
        refusal = next(self._rollout.refusals, None) if self._rollout else None
        pending = None
        if stuck_pod is not None and not stuck_pod.node and refusal is None:
            pending = with_scale_ups(evidence_with_autoscaler(world, stuck_pod), world)
        replaces_pods = change.workload.one_per_node or self.risk.code is RiskCode.NO_RESTART
        trial = PodTrial(
            pending.cluster if pending else current_cluster_view(world),
            self._replay,
            change,
            pending,
            working=self._stored,
            replaces_pods=replaces_pods and pending is None,
            server=world.server,
        )

        stages = list(PodStage)
        refusal = refusal or (self.risk.origin.refusal if self.risk.origin else None)
        if refusal is not None:
            first: Hindrance | None = Hindrance.of_refusal(refusal)
        elif pending is not None:
            first = Hindrance.of_diagnosis(diagnose(pending), pending)
        else:
            if self.risk.code is RiskCode.REMOVED:  # without a node, no pod is sent to be admitted
                stages = [PodStage.SCHEDULING, PodStage.ADMISSION, PodStage.START]
            own_stage = PodStage.START if self._rollout else _STAGE_BY_TOPIC.get(self.risk.topic)
            candidates = [own_stage] if own_stage else stages
            first = next((each for stage in candidates for each in trial.hindrances(stage)), None)
        if first is None or first.code == PREEMPTS:
            return ()
        return find_obstacles(trial, first, stages, self._suspects)

    @cached_property
    def _rollout(self) -> SimulatedRollout | None:
        """The stuck rollout that the risk is about; None for any other risk."""
        facts = self.risk.origin.facts if self.risk.origin else None
        is_assessed_apart = isinstance(facts, AssessedRollout)
        result = facts.result if isinstance(facts, AssessedRollout) else self.result
        if self.risk.code is not RiskCode.STUCK or not (is_assessed_apart or self.risk.change_part):
            return None
        return next((each.worst_run for each in result.rollouts if each.name == self.name), None)

    @property
    def _world(self) -> World:
        return self._rollout.world if self._rollout else self.result.world

    def _replay(self, pod: Pod) -> Evidence:
        scheduler = self.result.control_plane.scheduler_for(pod)
        evidence = evidence_without_autoscaler(scheduler, pod, current_cluster_view(self._world))
        return replace(with_scale_ups(evidence, self._world), is_from_unapplied_manifest=True)

    @cached_property
    def _writes(self) -> list[Write]:
        return [
            write
            for write in self.result.writes
            if write.name == self.name and write.after.typed_object
        ]

    @cached_property
    def _stored(self) -> Object | None:
        """The workload before the change; None if it is new."""
        kind = BY_NAME.get(self.name.kind)
        key = f"{self.name.namespace}/{self.name.name}"
        return self.result.before.get(kind.type, key) if kind else None

    @cached_property
    def change(self) -> TemplateChange | None:
        """The change of the workload's template; None if the object has no pod template."""
        stored = self._stored
        before = self.result.before
        written = self._writes[-1] if self._writes else None
        simulated = self._world.store.workloads.get(Owner(*self.name.as_tuple))
        new = written.after.typed_object if written else simulated or stored
        item = workload_of_next_pods(new, before)
        if item is None:
            return None
        if not isinstance(stored, PodOwner):
            return TemplateChange(item)
        old_values = template_in(stored, before.original_document(stored))
        new_values = template_in(stored, written.after.document) if written else None
        return TemplateChange.of_values(item, old_values, new_values) or TemplateChange.of_objects(
            item, stored.template, stored, before
        )

    def _suspects(self, found: Hindrance) -> Sequence[SuspectedChange]:
        change = self.change
        assert change is not None
        changed_parts = []
        for part in change.parts:
            field, what = describe_part(part, change, found.refusal)
            blamed = self._blame(self.name, in_present_tense(what), field, self._line_of(part))
            changed_parts.append(SuspectedChange(blamed, part))
        return [*changed_parts, *self._other_writes]

    def _line_of(self, part: TemplatePart) -> int:
        """Return the line of the last command that changes the part; 0 without a script."""
        for write in reversed(self._writes):
            old = template_in(write.item, write.before.document)
            new = template_in(write.item, write.after.document)
            if any(value_at(old, path) != value_at(new, path) for path in part.paths):
                return self.result.line_of(write)
        return self.result.line_of(self._writes[-1]) if self._writes else 0

    @cached_property
    def _other_writes(self) -> list[SuspectedChange]:
        """The writes and deletions around the workload, those of one command and kind together."""
        groups: dict[tuple[int, str, bool], list[Write]] = {}
        for write in self.result.writes:
            item = write.after.typed_object or write.before.typed_object
            is_near = write.name.namespace in ("", self.name.namespace)
            if item and is_near and not (write.is_unchanged or isinstance(item, PodOwner | Pod)):
                key = self.result.line_of(write), write.name.kind, isinstance(write, Deleted)
                groups.setdefault(key, []).append(write)
        return list(self._suspects_among(groups))

    def _suspects_among(
        self, groups: dict[tuple[int, str, bool], list[Write]]
    ) -> Iterator[SuspectedChange]:
        for (line, kind, is_deletion), writes in groups.items():
            # In a file with many objects, each is a change of its own. Nodes are changed alike.
            for alike in [writes] if kind == "Node" else [[write] for write in writes]:
                first = alike[0]
                objects = str(first.name) if len(alike) == 1 else format_count(len(alike), "node")
                verb = (
                    "deletes"
                    if is_deletion
                    else "changes"
                    if first.before.typed_object
                    else "creates"
                )
                if kind == "Node" and (fields := _node_fields(first)):
                    objects = f"the {fields} of {objects}"
                yield SuspectedChange(
                    self._blame(first.name, f"{verb} {objects}", "", line),
                    added_objects=tuple(
                        write.after.typed_object
                        for write in alike
                        if write.after.typed_object and not write.before.typed_object
                    ),
                    earlier_objects=tuple(
                        write.before.typed_object for write in alike if write.before.typed_object
                    ),
                )

    def _blame(self, name: ObjectName, what: str, field: str, line: int) -> BlamedChange:
        commands = self.result.commands
        subject = "the command" if commands else "the manifest" if self._writes else "the upgrade"
        if commands and commands[0].simulated_script.has_several_lines:
            subject = f"line {line}"
        return BlamedChange(name, field, f"{subject} {what}", line, what)
