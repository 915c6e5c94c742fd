"""One risk of a change that the user plans, with the workload that the risk is about.

The change is a rollout, a drain, a failure of nodes or a script, and the risk is, for example,
"the rollout of web gets stuck". Code that proposes a fix looks up here what it has to edit: the
workload before and after the change, and one of its pods. In a simulation, `world` is the cluster
at the end, and `world.target_workloads` are the workloads that the change writes.
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property
from itertools import chain
from typing import Final

from kschedx.advice.edits.edit import Edit, Edits
from kschedx.advice.edits.workloads import ReduceReplicas
from kschedx.base.record import Record
from kschedx.changes.detection.result import AssessmentOptions
from kschedx.changes.detection.runs import as_script_run, drain_in
from kschedx.changes.scenarios.drain.variants import Blockers
from kschedx.changes.scenarios.rollout.analysis import RolloutAnalysis
from kschedx.changes.verdicts.risk import Risk
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.operators import operator_of_pod
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.controllers.templates import pod_from_template
from kschedx.replay.simulate.effect_reader import active_pods_of
from kschedx.replay.simulate.scenario import Simulated
lazy from kschedx.changes.deploy.simulated import SimulatedScript
lazy from kschedx.changes.scenarios.drain.analysis import DrainAnalysis

LIMIT_KINDS: Final = (LimitRange, ResourceQuota)
"""The kinds of limits that a fix may correct after the script has written them."""


class RiskOfChange(Record, dict=True):
    """A risk, the simulation that shows it, and its workload before and after the change."""

    risk: Risk
    run: Simulated
    """The simulation of the whole change, in an order of events that has the risk."""
    options: AssessmentOptions
    """The options with which the change was assessed for risks."""
    known_risks: Sequence[Risk] = ()
    """All risks that the change has without a fix."""
    rollout: RolloutAnalysis | None = None
    """The stuck rollout, if that is the risk."""
    drain: DrainAnalysis | None = None
    """The stuck drain, if that is the risk."""

    @cached_property
    def owner(self) -> Owner:
        """The workload at risk.

        For a stuck drain, it is that of the first pod which cannot be evicted. For the outage of a
        webhook, it is the workload that serves the webhook.
        """
        world = self.run.world
        risk = self.risk
        if self.blockers is not None:
            live = self.blockers.stuck_run.blocked_pods[0].pod
        elif risk.workload is not None:
            return risk.effect.owner if risk.effect else Owner(*risk.workload.as_tuple)
        else:  # The risk is the outage of a webhook.
            interrupted = (
                backend
                for backend in world.initial.webhooks
                if backend.webhook.name in world.webhooks.interrupted
            )
            first_backend = next(chain(interrupted, world.webhooks.without_endpoint()))
            live = world.initial.store.pods[first_backend.pods[0]]
        return world.store.workload_of(live) or Owner.of(live.pod)

    @property
    def workload_name(self) -> str:
        """The name of the workload at risk, as the user knows it."""
        return self.risk.workload.name if self.risk.workload else self.owner.name

    @property
    def script(self) -> SimulatedScript | None:
        """The simulated script; None if the change is not one."""
        return as_script_run(self.run)

    @property
    def blockers(self) -> Blockers | None:
        """What stops the drain; None if the risk is not a stuck drain."""
        return self.drain.blockers if self.drain else None

    @property
    def cluster(self) -> ClusterView:
        """The cluster before the change."""
        return self.run.scenario.cluster

    def workload_after(self, owner: Owner | None = None) -> Workload | None:
        """Return a workload as the change leaves it, by default the one at risk; None if unknown.

        For a CronJob, return its next Job.
        """
        owner = owner or self.owner
        if cron_job := self.cron_job(owner):
            return cron_job.next_run()
        return self.run.world.store.workloads.get(owner)

    def workload_before(self, owner: Owner | None = None) -> Workload | None:
        """Return a workload as it is before the change; None if the change creates it."""
        owner = owner or self.owner
        if owner.kind == CronJob.kind_name:
            earlier = self.cluster.snapshot.get(CronJob, f"{owner.namespace}/{owner.name}")
            return earlier.next_run() if earlier else None
        run = self.rollout.worst_run if self.rollout else self.run
        return run.world.initial.store.workloads.get(owner)

    def cron_job(self, owner: Owner) -> CronJob | None:
        """Return the CronJob that `owner` names, as the change leaves it; None for other kinds."""
        if owner.kind != CronJob.kind_name:
            return None
        return self.run.world.snapshot.get(CronJob, f"{owner.namespace}/{owner.name}")

    def typical_pod(self, owner: Owner | None = None) -> Pod:
        """Return a typical pod of a workload, by default of the one at risk.

        It is made from the template if the change writes the workload, if that has no pods, or if
        an operator manages them. Otherwise it is an existing pod, or failing that an empty one.
        """
        owner = owner or self.owner
        world = self.run.world
        if cron_job := self.cron_job(owner):
            # A fix must name the CronJob, since the Job of its next run has a made-up name.
            return pod_from_template(cron_job.template, cron_job, cron_job.name, {}, "")
        pods = active_pods_of(owner, world.initial.store) or active_pods_of(owner, world.store)
        workload = self.workload_after(owner)
        needs_new_pod = (
            owner in world.target_workloads
            or not pods
            or operator_of_pod(pods[0].pod, world.snapshot)
        )
        if workload is not None and needs_new_pod:
            return pod_from_template(workload.template, workload, workload.name, {}, "")
        return pods[0].pod if pods else Pod()

    @property
    def has_editable_template(self) -> bool:
        """Whether the workload at risk can get another template, before the change or in it."""
        is_written = self.owner in self.run.world.target_workloads
        return (
            is_written
            or isinstance(self.workload_after(), Rollable)
            or bool(self.cron_job(self.owner))
        )

    @cached_property
    def written_limits(self) -> list[Object]:
        """The ResourceQuotas and LimitRanges that the change writes in the workload's namespace."""
        before = self.cluster.snapshot
        after = self.run.world.snapshot
        items = (
            after.get(kind, key) for kind in LIMIT_KINDS for key in before.changed_keys(kind, after)
        )
        return [item for item in items if item and item.namespace == self.owner.namespace]

    def overwrites_replicas(self, edits: Edits, item: Workload) -> bool:
        """Return whether the edits lower the replicas, and the user's script would set them again.

        `item` is the workload as the script leaves it.
        """
        if not any(isinstance(edit, ReduceReplicas) for edit in edits):
            return False
        stored = self.cluster.snapshot.get(type(item), key_of(item))
        return bool(as_script_run(self.run) and stored and stored.replicas != item.replicas)

    def must_follow_script(self, edit: Edit) -> bool:
        """Return whether an edit must come after the user's script, which would overwrite it."""
        edits_a_limit = edit.raised_limit_kind in LIMIT_KINDS
        return edits_a_limit and any(
            type(item) is edit.raised_limit_kind for item in self.written_limits
        )


def changed_nodes(goal: RiskOfChange) -> set[str]:
    """Return the nodes that the change drains, adds, removes or alters. No fix may count on them.

    A node is altered if its spec changes, as by a cordon or a taint, or if it loses a label value.
    """
    drain = drain_in(goal.run)
    after = goal.run.world.snapshot
    before = goal.cluster.snapshot
    changed = set(drain.maintenance.nodes if drain else ())
    for name in before.changed_keys(Node, after):
        old = before.get(Node, name)
        new = after.get(Node, name)
        if (
            old is None
            or new is None
            or old.spec != new.spec
            or old.labels.items() - new.labels.items()
        ):
            changed.add(name)
    return changed
