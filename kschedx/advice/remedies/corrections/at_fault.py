"""Guesses which objects and fields of the user's change are behind one of its issues.

An issue is a risk or a doubt that the assessment of the change has found. For example, if a rollout
is stuck because its pod matches no node, the fields at fault include `nodeSelector`. This is only a
hint that tells the search for corrections where to look first. A simulation without the field is
the proof.
"""

from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Any, Final

from kschedx.advice.remedies.corrections.change_parts import ChangePart
from kschedx.base.nested_values import Address, is_list_segment, leaves_in
from kschedx.base.record import Record
from kschedx.changes.detection import suspects
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.changes.verdicts.risk import DoubtCode, Issue, Risk, RiskCode
from kschedx.model.cluster.admission.pod_creation import SecurityRefusal
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.field_path import Where
lazy from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis

RETENTION_POLICY: Final = "persistentVolumeClaimRetentionPolicy"


class FaultLocation(Record, dict=True):
    """The objects and fields in which to look first for the cause of an issue."""

    issue: Issue
    result: ChangeResult
    """The assessment of the change that has the issue."""

    @cached_property
    def start_obstacles(self) -> list[StartObstacle]:
        """What keeps the pods of the issue's workloads from starting, such as a missing Secret."""
        world = self.result.worst_run.world
        owners = {Owner(*name.as_tuple) for name in self.issue.objects}
        # A stuck command that names no workload may wait for any pod.
        concerns_all_pods = not owners and self.issue.code is RiskCode.STUCK
        pod_uids = {
            event.pod.uid for event in world.events if concerns_all_pods or event.workload in owners
        }
        return [obstacle for uid, obstacle in world.cannot_start.items() if uid in pod_uids]

    @property
    def predates_change(self) -> bool:
        """Whether the issue is only that new pods lack an object which was missing before too.

        Without the change no pod would be new, so taking back any part of it would seem to help.
        """
        if self.issue.origin and self.issue.origin.predates_change is not None:
            return self.issue.origin.predates_change
        if self.issue.code not in (RiskCode.STUCK, RiskCode.LOSS, DoubtCode.REFERENCE):
            return False
        obstacles = self.start_obstacles
        return bool(obstacles) and all(obstacle.predates_change for obstacle in obstacles)

    @cached_property
    def is_refused_by_pod_security(self) -> bool:
        """Whether Pod Security refuses the new pods of the workload at risk."""
        # Under OnDelete, and for a CronJob, there is no rollout: only a later pod is refused.
        if self.issue.origin and isinstance(self.issue.origin.refusal, SecurityRefusal):
            return True
        return any(
            isinstance(refusal, SecurityRefusal)
            for analysis in self._rollouts_at_risk()
            for refusal in analysis.run_report.refusals
        )

    @cached_property
    def names(self) -> set[str]:
        """The names of the objects that are harmed or refused, and of those that they lack.

        The names have no kind or namespace.
        """
        objects = [
            *self.issue.objects,
            *self._refused_objects,
            *(field.object for field in self._suspect_fields),
        ]
        if self.issue.origin:
            objects.append(self.issue.origin.object)
        # A `Where` selects an item of a list by a value, such as the name of a missing Secret.
        segments = (segment for field in self._suspect_fields for segment in field.path)
        names = {segment.value for segment in segments if isinstance(segment, Where)}
        if self.issue.code is RiskCode.NO_RESTART and (restarts := self.result.restarts):
            # A pod that could not be replaced also points at its present node.
            failures = (
                restarts.newly_failing.get(Owner(*name.as_tuple)) for name in self.issue.objects
            )
            names.update(failure.old_pod.node for failure in failures if failure)
        return names.union(address.name for address in objects if address)

    def has_object(self, name: ObjectName) -> bool:
        """Return whether an object of this name is involved in the issue."""
        return name.name in self.names

    def is_touched_by(self, part: ChangePart) -> bool:
        """Return whether a part of the change writes a field at fault, or an involved object.

        In the harmed or refused object itself, only the fields at fault count.
        """
        if RETENTION_POLICY in part.path:
            return self.issue.code is RiskCode.DATA_LOSS
        if not self.has_object(part.object_name):
            return False
        if part.object_name not in (*self.issue.objects, *self._refused_objects):
            return True
        return any(
            self._has_field(part.object_name, path)
            for path, _ in leaves_in(part.new_value, part.path)
        )

    def faulty_fields_in(
        self, manifests: Mapping[ObjectName, Any]
    ) -> Iterator[tuple[Address[str], Any]]:
        """Yield the path and the value of each field at fault that the manifests have."""
        for name in filter(self.has_object, manifests):
            for path, value in leaves_in(manifests[name]):
                if self._has_field(name, path):
                    yield path, value

    def _has_field(self, name: ObjectName, path: Address[str]) -> bool:
        """Return whether `path` in the object `name` is a field at fault, or is inside one."""
        keys = _mapping_keys(path)
        for field in self._suspect_fields:
            for faulty_path in field.paths_in(name.kind):
                faulty_keys = _mapping_keys(faulty_path)
                if keys[: len(faulty_keys)] == faulty_keys:
                    return True
        return False

    @property
    def _refused_objects(self) -> list[ObjectName]:
        return (
            [name for name, _ in self.issue.refused_fields] if isinstance(self.issue, Risk) else []
        )

    def _rollouts_at_risk(self) -> Iterator[RolloutAnalysis]:
        for rollout in self.result.rollouts:
            if rollout.name in self.issue.objects:
                yield rollout

    @cached_property
    def _suspect_fields(self) -> list[SuspectField]:
        """The fields that may cause the issue, whether or not the change writes them."""
        origin = self.issue.origin
        if origin and origin.suspect_fields:
            # Every stuck rollout suspects its strategy, so that tells nothing.
            return [field for field in origin.suspect_fields if field not in suspects.STRATEGY]

        fields: list[SuspectField] = []
        for obstacle in self.start_obstacles:
            fields += suspects.fields_for_obstacle(obstacle)
        for command in self.result.commands:
            for write in command.end.request.refused_writes:
                if write.name in self._refused_objects:
                    fields += suspects.fields_for_invalid(write.first_refusal)
        for analysis in self._rollouts_at_risk():
            for refusal in analysis.run_report.refusals:
                fields += suspects.fields_for_refusal(refusal)
            if analysis.pending_investigation:
                fields += suspects.fields_for_diagnosis(
                    analysis.pending_investigation.diagnosis,
                    analysis.pending_investigation.evidence,
                )
        return fields


def _mapping_keys(path: tuple[object, ...]) -> list[str]:
    """Return a path without the segments that choose an item of a list."""
    return [
        segment for segment in path if isinstance(segment, str) and not is_list_segment(segment)
    ]
