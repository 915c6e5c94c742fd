"""The edit that deletes an operator's stuck Job, so that the operator makes a new one.

Some operators prepare a new pod with a Job, as CloudNativePG does for a new database instance. If
that Job's pod is Pending, correcting the custom resource is not enough, because the Job keeps the
settings with which it was created.
"""

from collections.abc import Callable, Iterator
from typing import ClassVar, Final, Self

from kschedx.advice.edits.edit import Cost, Edit, FixScope, Step
from kschedx.advice.edits.manual import LOSES_DATA
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.recreation import still_waits_command
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.words import noun_and_names
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.storage.claims import claim_name
from kschedx.model.cluster.storage.unused_claims import is_volume_unused
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    join_commands,
)
from kschedx.model.cluster.wording.printed_commands import kubectl
from kschedx.model.cluster.workloads.operators import OperatorResource, operator_of_pod
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.ecosystem.change_effects import TakesEffect
from kschedx.model.ecosystem.compared_operators import COMPARED_OPERATORS, OperatorAdditions
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row

_KEEPS_JOB: Final = (TakesEffect.BY_ITSELF, TakesEffect.AFTER_DELETION)
"""The behaviours of operators with which an old Job stays. The others need a new run or restart."""


class RecreateJob(Edit):
    """An edit that deletes an operator's Job, so that a new one gets the resource's settings."""

    code: ClassVar[str] = "recreate-job"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM
    cost: ClassVar[Cost] = Cost.REPAIRED
    job: str
    """The name of the Job."""
    owner: OperatorResource
    """The custom resource for which the operator has made the Job."""
    with_claims: bool | None
    """Whether the Job's claims must be deleted too; None if not tested with the real operator."""
    renew: Callable[[Pod], Pod] | None = None
    """A function that gives a pod the spec of the new Job's pod; None if that is not known."""

    @classmethod
    def of(cls, pod: Pod, snapshot: Snapshot) -> Self | None:
        """Return the edit for the pod's Job; None unless an operator's Job would stay as it is."""
        job = pod.metadata.controller
        operated = operator_of_pod(pod, snapshot) if workload_kind(job).runs_to_completion else None
        if not (job and operated) or operated.owner_kind.takes_effect not in _KEEPS_JOB:
            return None
        # The name of its container tells which of the operator's Jobs this is.
        by_container = COMPARED_OPERATORS.get(
            (operated.group, operated.kind), OperatorAdditions()
        ).jobs
        for container in pod.spec.containers:
            if container.name in by_container:
                return cls(job.name, operated, with_claims=by_container[container.name])
        return cls(job.name, operated, with_claims=None)

    @property
    def message(self) -> str:
        return f"delete Job {self.job}{' and its claims' if self.with_claims else ''}"

    def describe(self, scope: FixScope) -> str:
        return f"delete Job {self.job}, which still has earlier settings of {self.owner}"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        notes = self.owner.owner_kind.job_notes
        claims = self._claims(scope.pod, scope.cluster.snapshot)
        used = self.used_claims(scope.pod, scope.cluster)
        if claims and all(claims.values()) and not used:
            names = noun_and_names("claim", list(claims))
            yield Row(Label.NOTE, f"delete {names} too, which no pod has used")
            return
        for container in scope.pod.spec.containers:
            if container.name in notes:
                yield Row(Label.NOTE, notes[container.name])
        if used:
            yield Row(Label.HARM, f"any data in {noun_and_names('claim', used)} is lost")
            yield LOSES_DATA

    def used_claims(self, pod: Pod, cluster: ClusterView) -> list[str]:
        """Return the names of the claims that go with the Job, and that may hold data."""
        return [
            name
            for name, claim in self._claims(pod, cluster.snapshot).items()
            if claim and claim.spec.volume_name and not is_volume_unused(claim, pod, cluster)
        ]

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        job = pod.metadata.controller
        is_replaced = job is not None and job.name == self.job
        if self.renew and is_replaced:
            pod = self.renew(pod)
        return pod, cluster

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        claims = self._claims(pod, cluster.snapshot)
        if self.used_claims(pod, cluster):
            # No printed command deletes data.
            check = checks.backups(pod.namespace)
            return Step(
                self.code, self.message, confirm_command=check.command, look_for=check.look_for
            )
        # The command needs the pod's UID to check that it still waits. A claim that was not read
        # may be bound.
        is_safe = pod.metadata.uid and all(claims.values())
        items = *(f"pvc/{name}" for name in claims), f"job/{self.job}"
        commands = (
            still_waits_command(pod),
            kubectl("delete", *items, "-n", pod.namespace, "--wait=false"),
        )
        command = join_commands(commands) if is_safe else NO_COMMAND
        return Step(self.code, self.message, command=command, required_pending_pod=pod.key)

    def _claims(self, pod: Pod, snapshot: Snapshot) -> dict[str, PersistentVolumeClaim | None]:
        """Return the claims to delete with the Job, by name. One that was not read is None."""
        claims: dict[str, PersistentVolumeClaim | None] = {}
        if not self.with_claims:
            return claims
        for volume in pod.spec.volumes:
            if volume.persistent_volume_claim and (name := claim_name(pod, volume)):
                claims[name] = snapshot.get(PersistentVolumeClaim, f"{pod.namespace}/{name}")
        return claims
