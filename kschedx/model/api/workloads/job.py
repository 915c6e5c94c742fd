"""The API types Job and CronJob.

They answer two questions: how many pods a Job runs at once, and what happens to the Job if it loses
a pod, for example in a drain. The overridden members are documented in the base class `Workload`.

Upstream: api/batch/v1 (v1.35.4).
Differences: a CronJob's schedule is not read.
"""

from typing import ClassVar, Final, Self

from kschedx.base.record import replace
from kschedx.model.api.meta import LabelSelector, ObjectMeta
from kschedx.model.api.numbers import Int32
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.struct import Struct
from kschedx.model.api.workloads.workload import PodOwner, RunCounts, Workload, WorkloadCondition

NEXT_RUN_SUFFIX: Final = "-next-run"
"""The suffix of the name of the made-up Job that stands for a CronJob's next run."""

JOB_NAME_LABELS: Final = ("job-name", "batch.kubernetes.io/job-name")
"""The labels with the name of its Job that each pod of a Job has. All versions set the first."""


class FailureCondition(Struct, frozen=True):
    type: str = ""


class ExitCodes(Struct, frozen=True):
    operator: str = ""
    values: tuple[Int32, ...] = ()


class FailureRule(Struct, frozen=True):
    """One rule of a Job's `podFailurePolicy`."""

    action: str = ""
    on_pod_conditions: tuple[FailureCondition, ...] | None = None
    on_exit_codes: ExitCodes | None = None

    def matches(self, exit_code: int, *, is_disrupted: bool) -> bool:
        """Return whether the rule applies to a failed pod. See `JobSpec.action_for`."""
        if codes := self.on_exit_codes:
            is_listed = exit_code in codes.values
            return is_listed if codes.operator == "In" else not is_listed
        conditions = self.on_pod_conditions or ()
        return is_disrupted and FailureCondition("DisruptionTarget") in conditions


class PodFailurePolicy(Struct, frozen=True):
    rules: tuple[FailureRule, ...] = ()


class JobSpec(Struct, frozen=True):
    parallelism: Int32 | None = None
    completions: Int32 | None = None
    active_deadline_seconds: int | None = None
    backoff_limit: Int32 = 6
    backoff_limit_per_index: Int32 | None = None
    suspend: bool = False
    selector: LabelSelector | None = None
    template: PodTemplate = PodTemplate()
    pod_replacement_policy: str = ""
    pod_failure_policy: PodFailurePolicy | None = None

    @property
    def failure_rules(self) -> tuple[FailureRule, ...]:
        return self.pod_failure_policy.rules if self.pod_failure_policy else ()

    def action_for(self, exit_code: int, *, is_disrupted: bool) -> str:
        """Return the action of the `podFailurePolicy` for a failed pod, such as "FailJob".

        `is_disrupted` says whether the pod has the condition DisruptionTarget. An evicted or
        preempted pod has it, but a pod that is simply deleted does not.
        """
        for rule in self.failure_rules:
            if rule.matches(exit_code, is_disrupted=is_disrupted):
                return rule.action
        return "Count"  # the failure counts towards the backoffLimit

    @property
    def waits_for_stopping_pods(self) -> bool:
        """Whether a terminating pod is replaced only after it has fully stopped."""
        # A podFailurePolicy implies the replacement policy "Failed".
        return self.pod_replacement_policy == "Failed" or self.pod_failure_policy is not None


class JobStatus(Struct, frozen=True):
    active: Int32 = 0
    succeeded: Int32 = 0
    failed: Int32 = 0
    start_time: str | None = None
    conditions: tuple[WorkloadCondition, ...] = ()


class Job(Workload, frozen=True, kw_only=True):
    spec: JobSpec = JobSpec()
    status: JobStatus = JobStatus()

    runs_to_completion: ClassVar[bool] = True
    compares_amounts: ClassVar[bool] = True

    @property
    def replicas(self) -> int:
        """The number of pods that the Job runs in parallel at its start."""
        return self.parallel_pods(succeeded=0)

    @property
    def name_labels(self) -> dict[str, str]:
        return dict.fromkeys(JOB_NAME_LABELS, self.name)

    @property
    def has_ended(self) -> bool:
        return any(c.type in ("Complete", "Failed") and c.status == "True" for c in self.conditions)

    @property
    def run_counts(self) -> RunCounts:
        return RunCounts(self.status.active, self.status.succeeded, self.status.failed)

    @property
    def is_out_of_retries(self) -> bool:
        """Whether the Job fails if one more of its pods fails."""
        return self.status.failed >= self.spec.backoff_limit

    @property
    def desired_pods(self) -> int:
        return 0 if self.has_ended else self.parallel_pods(self.status.succeeded)

    @property
    def remaining_pods(self) -> int:
        if self.has_ended or self.spec.completions is None:
            return self.desired_pods
        return self.spec.completions - self.status.succeeded

    def as_succeeded(self) -> Self:
        complete = WorkloadCondition(type="Complete", status="True")
        status = JobStatus(succeeded=self.spec.completions or 1, conditions=(complete,))
        return replace(self, status=status)

    def parallel_pods(self, succeeded: int) -> int:
        """Return how many pods the Job runs in parallel once `succeeded` pods have succeeded."""
        spec = self.spec
        if spec.suspend:
            return 0
        parallelism = 1 if spec.parallelism is None else spec.parallelism
        if spec.completions is None:
            return parallelism
        return max(0, min(parallelism, spec.completions - succeeded))


class JobTemplate(Struct, frozen=True):
    spec: JobSpec = JobSpec()
    metadata: ObjectMeta = ObjectMeta()


class CronJobSpec(Struct, frozen=True):
    suspend: bool = False
    concurrency_policy: str = ""
    job_template: JobTemplate = JobTemplate()


class CronJob(PodOwner, frozen=True, kw_only=True):
    spec: CronJobSpec = CronJobSpec()

    runs_to_completion: ClassVar[bool] = True
    runs_on_schedule: ClassVar[bool] = True

    @property
    def template(self) -> PodTemplate:
        return self.spec.job_template.spec.template

    def with_template(self, template: PodTemplate) -> Self:
        job = self.spec.job_template
        job = replace(job, spec=replace(job.spec, template=template))
        return replace(self, spec=replace(self.spec, job_template=job))

    def next_run(self) -> Job:
        """Return a Job that stands for the next run. No cluster has a Job of that name."""
        metadata = replace(self.metadata, name=self.name + NEXT_RUN_SUFFIX)
        return Job(metadata=metadata, spec=self.spec.job_template.spec)

    def with_next_run(self, job: Workload) -> Self:
        """Return the CronJob with the template of an edited `next_run`, and the facts about it."""
        metadata = replace(self.metadata, facts=job.metadata.facts)
        return replace(self.with_template(job.template), metadata=metadata)
