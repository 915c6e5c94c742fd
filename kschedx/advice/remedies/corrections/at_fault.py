"""AtFault: the objects and fields that the facts of a risk or a doubt point at."""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from kschedx.advice.remedies.corrections.change_parts import ChangePart
from kschedx.base.record import Record, cached_property
from kschedx.changes.detection import suspects
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.changes.verdicts.risk import Issue, Risk, RiskCode
from kschedx.model.api.field_paths import Path, is_item, leaves_in
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.pod_creation import SecurityRefusal
from kschedx.model.cluster.references import ObjectName
from kschedx.model.cluster.start_obstacles import StartObstacle
from kschedx.model.snapshot.files.field_path import Where

RETENTION_POLICY: Final = "persistentVolumeClaimRetentionPolicy"


class AtFault(Record, dict=True):
    """Where to look first for the cause of an issue. Only a trial proves it."""

    issue: Issue
    result: ChangeResult

    @cached_property
    def start_obstacles(self) -> list[StartObstacle]:
        """What keeps its new pods from starting. A stuck command may wait for any pod."""
        world = self.result.worst.world
        own = {Owner(*name.parts) for name in self.issue.objects}
        is_any = not own and self.issue.code is RiskCode.STUCK
        pods = {event.pod.uid for event in world.events if is_any or event.workload in own}
        return [obstacle for uid, obstacle in world.cannot_start.items() if uid in pods]

    @cached_property
    def is_forbidden(self) -> bool:
        """Whether Pod Security refuses the new pods of the workload at risk."""
        rollouts = (each for each in self.result.rollouts if each.name in self.issue.objects)
        refusals = (refusal for each in rollouts for refusal in each.stuck.run.refusals)
        return any(isinstance(refusal, SecurityRefusal) for refusal in refusals)

    @cached_property
    def names(self) -> set[str]:
        """The names of the objects that are harmed or refused, and of those that they lack."""
        objects = [*self.issue.objects, *self._refused, *(each.object for each in self._fields)]
        if self.issue.origin:
            objects.append(self.issue.origin.object)
        steps = (step for each in self._fields for step in each.path)
        lacking = {step.value for step in steps if isinstance(step, Where)}
        if self.issue.code is RiskCode.NO_RESTART and (restarts := self.result.restarts):
            failing = (restarts.failing.get(Owner(*name.parts)) for name in self.issue.objects)
            lacking.update(each.old.node for each in failing if each)
        return lacking.union(each.name for each in objects if each)

    def has_object(self, name: ObjectName) -> bool:
        return name.name in self.names

    def has_part(self, part: ChangePart) -> bool:
        """Return whether a part writes a field at fault, or another object that is involved."""
        if RETENTION_POLICY in part.path:
            return self.issue.code is RiskCode.DATA_LOSS
        if not self.has_object(part.name):
            return False
        if part.name not in (*self.issue.objects, *self._refused):
            return True
        return any(self._has_field(part.name, path) for path, _ in leaves_in(part.new, part.path))

    def leaves(self, manifests: Mapping[ObjectName, Any]) -> Iterator[tuple[Path, Any]]:
        """Yield the fields at fault that the manifests have, with their values."""
        for name in filter(self.has_object, manifests):
            yield from (e for e in leaves_in(manifests[name]) if self._has_field(name, e[0]))

    def _has_field(self, name: ObjectName, path: Path) -> bool:
        keys = _keys(path)
        faulty = (_keys(path) for each in self._fields for path in each.paths_in(name.kind))
        return any(keys[: len(each)] == each for each in faulty)

    @property
    def _refused(self) -> list[ObjectName]:
        return [name for name, _ in self.issue.refused] if isinstance(self.issue, Risk) else []

    @cached_property
    def _fields(self) -> list[SuspectField]:
        issue = self.issue
        if issue.origin and issue.origin.suspects:
            # Every stuck rollout suspects its strategy.
            return [each for each in issue.origin.suspects if each not in suspects.STRATEGY]
        fields = [field for each in self.start_obstacles for field in suspects.of_obstacle(each)]
        for write in (each for c in self.result.commands for each in c.end.request.refused):
            if write.name in self._refused:
                fields += suspects.of_invalid(write.refusals[0])
        for stuck in (each.stuck for each in self.result.rollouts if each.name in issue.objects):
            fields += (field for each in stuck.run.refusals for field in suspects.of_refusal(each))
            if stuck.pending:
                fields += suspects.of_diagnosis(stuck.pending.diagnosis, stuck.pending.evidence)
        return fields


def _keys(path: tuple[object, ...]) -> list[str]:
    """Return a path without the steps that choose an item of a list."""
    return [step for step in path if isinstance(step, str) and not is_item(step)]
