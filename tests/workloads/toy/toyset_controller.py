"""The controller of the toy kind: one new pod comes, and then one old pod goes."""

from __future__ import annotations

from kschedx.model.api.workloads.toyset import ToySet

from kschedx.model.api.workloads.workload import REVISION_LABEL
from kschedx.replay.simulate.controllers.revisions import RevisionController, Revisions
from kschedx.replay.simulate.controllers.templates import template_hash


class ToySetController(RevisionController[ToySet]):
    def initial_revisions(self, item: ToySet) -> Revisions:
        return Revisions("first", "first", {"first": item.template})

    def sync(self) -> None:
        item = self.item
        labels = {
            REVISION_LABEL: self.record_revision(template_hash(item.template)).update_revision
        }
        pods = [live for live in self.world.store.pods_of(self.owner) if live.active]
        old = [live for live in pods if live not in self.updated_pods(pods)]
        for _ in range(item.replicas + bool(old) - len(pods)):
            self.create_pod(item.template, labels)
        if len(pods) > item.replicas and all(live.ready for live in pods if live not in old):
            self.world.delete((old or pods)[0].key, why="its revision is old")
