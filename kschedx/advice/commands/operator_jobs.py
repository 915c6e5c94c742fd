"""Replaces a Job with which an operator prepares a new pod. Such a Job keeps its first settings."""

from collections.abc import Callable, Iterator, Mapping
from typing import ClassVar, Final, Self

from kschedx.advice.edits.edit import Cost, Edit, Step, Wording
from kschedx.advice.edits.manual import LOSES_DATA
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.recreation import still_waits
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.words import noun_and_names
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.claims import claim_name
from kschedx.model.cluster.operators import Operated, operator_of_pod
from kschedx.model.cluster.ownership import workload_kind
from kschedx.model.cluster.printed_commands import join_commands, kubectl
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.change_effects import TakesEffect
from kschedx.model.ecosystem.compared_operators import COMPARED, Additions
from kschedx.model.snapshot.snapshot import Snapshot

_KEEPS_JOB: Final = (TakesEffect.BY_ITSELF, TakesEffect.AFTER_DELETION)


class RecreateJob(Edit):
    """An edit that deletes an operator's Job, so that a new one gets the resource's settings."""

    code: ClassVar[str] = "recreate-job"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM
    cost: ClassVar[Cost] = Cost.REPAIRED
    job: str
    owner: Operated
    with_claims: bool | None
    """Whether a new Job needs new claims; None if the real operator was not run with such a Job."""
    renew: Callable[[Pod], Pod] | None = None
    """The function that gives a pod the spec that the new Job's has; None if that is not known."""

    @classmethod
    def of(cls, pod: Pod, snapshot: Snapshot) -> Self | None:
        job = pod.metadata.controller
        top = operator_of_pod(pod, snapshot) if workload_kind(job).runs_to_completion else None
        if not (job and top) or top.known.then not in _KEEPS_JOB:
            return None
        jobs = COMPARED.get((top.group, top.kind), Additions()).jobs
        known = (
            jobs[container.name] for container in pod.spec.containers if container.name in jobs
        )
        return cls(job.name, top, next(known, None))

    @property
    def message(self) -> str:
        return f"delete Job {self.job}{' and its claims' if self.with_claims else ''}"

    def describe(self, wording: Wording) -> str:
        return f"delete Job {self.job}, which still has earlier settings of {self.owner}"

    def rows(self, wording: Wording) -> Iterator[Row]:
        notes = self.owner.known.job_notes
        for container in wording.pod.spec.containers:
            if container.name in notes:
                yield Row(Label.NOTE, notes[container.name])
        if bound := _bound(self._claims(wording.pod, wording.cluster.snapshot)):
            yield Row(Label.HARM, f"the data of {noun_and_names('claim', bound)} is lost")
            yield LOSES_DATA

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        job = pod.metadata.controller
        is_replaced = job is not None and job.name == self.job
        return self.renew(pod) if self.renew and is_replaced else pod, cluster

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        claims = self._claims(pod, cluster.snapshot)
        if _bound(claims):
            check = checks.backups(pod.namespace)
            return Step(self.code, self.message, confirm=check.command, look_for=check.look_for)
        is_safe = pod.metadata.uid and all(claims.values())
        items = *(f"pvc/{name}" for name in claims), f"job/{self.job}"
        commands = still_waits(pod), kubectl("delete", *items, "-n", pod.namespace, "--wait=false")
        command = join_commands(commands) if is_safe else ""
        return Step(self.code, self.message, command=command, checked_pod=pod.key)

    def _claims(self, pod: Pod, snapshot: Snapshot) -> dict[str, PersistentVolumeClaim | None]:
        volumes = pod.spec.volumes if self.with_claims else ()
        names = filter(None, (claim_name(pod, v) for v in volumes if v.persistent_volume_claim))
        return {n: snapshot.get(PersistentVolumeClaim, f"{pod.namespace}/{n}") for n in names}


def _bound(claims: Mapping[str, PersistentVolumeClaim | None]) -> list[str]:
    return [name for name, claim in claims.items() if claim and claim.spec.volume_name]
