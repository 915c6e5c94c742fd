"""Proposes a higher backoffLimit for a Job that would fail because a change stops its pods.

For example, a drain evicts a Job's pod, and Kubernetes counts that as one of the Job's failures. A
`GoalSearch` is the task of removing such a risk from the user's change.
"""

from collections.abc import Iterator
from typing import ClassVar, Final

from kschedx.advice.edits.edit import Cost, Edit, Edits, Step
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.goal import GoalSearch
from kschedx.base.record import replace
from kschedx.changes.verdicts.risk import RiskCode
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.job import Job
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.effect_reader import why_workload_failed


class RaiseBackoffLimit(Edit):
    """An edit that lets a running Job replace more failed pods."""

    code: ClassVar[str] = "raise-backoff-limit"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RAISE_LIMIT
    cost: ClassVar[Cost] = Cost.POD_CHANGED
    proviso: ClassVar[str] = "if its work may start again"

    job: str
    """The Job, as "namespace/name"."""
    limit: int

    @property
    def message(self) -> str:
        return f"raise the backoffLimit of Job {self.job} to {self.limit}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        job = cluster.snapshot.all(Job)[self.job]
        return cluster.with_objects(
            [replace(job, spec=replace(job.spec, backoff_limit=self.limit))]
        )

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        target = ObjectIdentity.of(cluster.snapshot.all(Job)[self.job])
        return self.patch_step(
            target, ({"op": "add", "path": "/spec/backoffLimit", "value": self.limit},)
        )


def _propose_for_failed_job(goal: GoalSearch) -> Iterator[Edits]:
    """Yield a backoffLimit that covers the Job's past failures and the pods that it would lose."""
    job = goal.cluster.snapshot.get(Job, f"{goal.owner.namespace}/{goal.owner.name}")
    effect = goal.risk.effect
    if job and effect and why_workload_failed(goal.run.world, goal.owner):
        limit = job.status.failed + effect.evicted.max
        yield (RaiseBackoffLimit(key_of(job), limit),)


REMEDY: Final[Remedy] = Remedy(propose_by_risk={RiskCode.LOSS: _propose_for_failed_job})
