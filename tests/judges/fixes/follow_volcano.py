"""Follows a fix for a gang: types the commands, and lets Volcano's controllers act."""

import copy
import shlex
from collections.abc import Sequence

import msgspec

from kschedx.advice.fix import Fix
from kschedx.answers.question.setup import set_up
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.release import Release
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.batch import Batch
from kschedx.replay.schedulers.choice import SchedulerChoice
from tests.judges.fixes.follow import CannotFollowError, Object, World
from tests.loading import snapshot_from_objects

IMMUTABLE = ("queue", "schedulerName", "tasks")
"""In the spec of a Volcano Job; its webhook rejects such changes."""


class VolcanoWorld(World):
    """A cluster's objects. Nobody recreates pods: commands that need that fail."""

    def __init__(self, objects: Sequence[Object]) -> None:
        self.objects = copy.deepcopy(list(objects))
        self.changed = set()

    def run(self, line: str) -> None:
        words = shlex.split(line)
        if words[0] == "kubectl":
            super().run(line)
            return
        match words:
            case ["vcctl", "queue", "operate", "-a", "open", "-n", name]:
                self.need("Queue", name)["status"]["state"] = "Open"
            case ["vcctl", "job", "suspend", "-n", namespace, "-N", name]:
                self._suspend(self.need("Job", f"{namespace}/{name}"))
            case _:
                raise CannotFollowError(f"unknown command: {line}")

    def _suspend(self, job: Object) -> None:
        """Its pods and its group are deleted."""
        uid = job["metadata"]["uid"]
        owned = [each for each in self.objects if _owner(each) == uid]
        self.objects = [each for each in self.objects if each not in owned]

    def _patch(self, options: Object, words: list[str]) -> None:  # type: ignore[override]
        item = self._named(words, options)
        before = copy.deepcopy(item)
        if item["apiVersion"].partition("/")[0].endswith("volcano.sh"):
            if options.get("--type") != "merge":
                raise CannotFollowError("custom resources take merge patches only")
            if item["kind"] == "PodGroup" and _owner(item):
                raise CannotFollowError("its controller changes the PodGroup back")
        super()._patch(options, words)
        if item["kind"] == "Job":
            if any(item["spec"].get(key) != before["spec"].get(key) for key in IMMUTABLE):
                raise CannotFollowError("the webhook of Volcano rejects the change")
            self._reconcile(item)

    def _reconcile(self, job: Object) -> None:
        """The job's controller changes its group."""
        spec, uid = job["spec"], job["metadata"]["uid"]
        for group in self.objects:
            if group["kind"] == "PodGroup" and _owner(group) == uid:
                least = group["spec"]["minMember"]
                group["spec"]["minMember"] = spec["minAvailable"]
                group["spec"]["priorityClassName"] = spec.get("priorityClassName", "")
                group["spec"]["minResources"] = {
                    name: str(int(amount) * spec["minAvailable"] // least)
                    for name, amount in group["spec"].get("minResources", {}).items()
                }


def _owner(item: Object) -> str:
    return next((str(each["uid"]) for each in item["metadata"].get("ownerReferences", [])), "")


def session_of(objects: Sequence[Object]) -> Batch:
    """What Volcano does with these objects."""
    held = snapshot_from_objects(map(msgspec.json.encode, objects), Release(35))
    setup = set_up(SchedulerChoice(volcano_settings=next(iter(held.all(ConfigMap).values()))))
    return setup.batch_scheduler.run_batch_session(
        ClusterView.of(held, setup.batch_scheduler.accounting)
    )


def follow(objects: Sequence[Object], group: str, fix: Fix) -> bool | None:
    """Whether the group starts, or is admitted if it has no pods; None if nobody can type it."""
    world = VolcanoWorld(objects)
    for step in fix.steps:
        if step.command:
            world.run(step.command)
        elif step.code == "add-node":
            world.add_node(step.message)
        else:
            return None
    batch = session_of(world.objects)
    after = batch.groups[group]
    starting = {*batch.binds, *(eviction.for_pod for eviction in batch.evictions)}
    return (
        any(member.pod in starting for member in after.members)
        if after.members
        else after.phase == "Inqueue"
    )
