"""The diagnosis for a workload that lacks pods only for the moment.

During a rollout, a ResourceQuota may be full until an old pod has stopped. The other diagnoses
would call that stuck, and ask for a fix. This one applies if a simulation in which nobody acts
shows that the workload recovers, whatever holds its pods up right now.
"""

from collections.abc import Iterator
from typing import Final, Self

from kschedx.diagnosis.diagnoses.workloads.states import (
    WorkloadDiagnosis,
    not_created_cause,
    subject_of,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import (
    Outlook,
    name_awaited_pods,
    recovery_outlook,
    recovery_rows,
)
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.admission.retries import (
    MAX_PAUSE_SECONDS,
    first_refused_at,
    retry_command,
)
from kschedx.model.cluster.clock import age_of
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.workloads import workload_progress as progress
from kschedx.model.cluster.workloads.ownership import workload_kind
from kschedx.model.cluster.workloads.pod_counts import REFUSAL_ENDED, time_of_last_failure
from kschedx.replay.simulate.effect import StopCode
from kschedx.replay.simulate.experiment import LACKING_STOP_CODES
from kschedx.rows.naming import Naming
from kschedx.rows.outcomes import describe_stop
from kschedx.rows.row import Label, Row

_SHORT_REFUSAL_SECONDS: Final = 60
"""How long a controller can have been refused, and still try again soon.

Its pause doubles with each failure, so it is about as long as the refusal has lasted.
"""


class RecoversByItself(WorkloadDiagnosis):
    """The workload only waits for pods that are stopping or starting, or for its controller.

    In a simulation in which nobody acts, all its pods become Ready, and no pod is preempted.
    """

    code = "recovers-by-itself"
    helps = "Wait. Ask again if it takes much longer than the answer says."

    stopping: tuple[str, ...]
    """The stopping pods that it waits for, as "namespace/name"."""
    starting: tuple[str, ...]
    """The starting pods that it waits for, as "namespace/name"."""
    seconds: int | None
    """The simulated time until all its pods are Ready; null if it is not known."""
    may_pause: bool
    """Whether its controller may add up to 17 minutes, as it has long been refused."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        forecast = evidence.recovery_forecast
        if forecast is None:
            return None
        may_pause = _may_pause_long(evidence)
        if not_created_cause(evidence, REFUSAL_ENDED) and may_pause:
            # Outside a rollout, no old pod stands in for those that are missing for minutes.
            has_old_pods = forecast.is_rollout and forecast.outcome.own_effect.before
            if not has_old_pods or _has_missed_retry(evidence):
                return None
        return cls(
            forecast.stopping_pod_keys,
            forecast.starting_pod_keys,
            forecast.seconds_until_ready,
            may_pause,
        )

    def state(self, evidence: Evidence) -> str:
        assert evidence.recovery_forecast is not None
        if evidence.recovery_forecast.is_rollout:
            return "is rolling out"
        if subject_of(evidence).state.missing:
            return f"{super().state(evidence)} for now"
        return "is starting"

    def reason(self, evidence: Evidence) -> str:
        if not_created_cause(evidence, REFUSAL_ENDED):
            return "it waits for its controller to try again, after a refusal that has ended"
        pods = name_awaited_pods(evidence)
        quota = _awaited_quota(evidence)
        if self.stopping:
            frees = f", which frees room in ResourceQuota {quota}" if quota else ""
            return f"it waits for {pods} to stop{frees}"
        then = f", and then for room in ResourceQuota {quota}" if quota else ""
        return f"it waits for {pods} to become Ready{then}"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        ended = not_created_cause(evidence, REFUSAL_ENDED)
        if ended:
            yield Row(Label.FOUND, ended.message)
        yield from recovery_rows(evidence)
        if not self.may_pause:
            return
        text = "after repeated refusals, its controller may pause for up to 17m"
        command = retry_command(subject_of(evidence).item, evidence.cluster) if ended else ""
        if command:
            yield Row(Label.NOTE, f"{text}. This makes it try now:", (command,))
        else:
            yield Row(Label.NOTE, text)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield Need(NeedKind.PODS, progress.controller_of(subject_of(evidence).item))

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return recovery_outlook(evidence, ", plus that pause" if self.may_pause else "")


def rows_on_later_trouble(evidence: Evidence) -> Iterator[Row]:
    """Yield why waiting is not enough, if the workload gets further and then stops or preempts."""
    forecast = evidence.waiting_forecast
    if forecast is None:
        return
    outcome = forecast.outcome
    naming = Naming(evidence.cluster, evidence.pod.namespace)
    if outcome.may_preempt:
        losses = outcome.preemptions.victims_by_order.by_workload().values()
        victims = naming.describe_pods(
            dict.fromkeys(pod.key for lost in losses for pod in lost.pods)
        )
        yield Row(Label.THEN, f"its new pods may preempt {victims}", is_from_simulation=True)
    stop = outcome.stop
    if stop is None or stop.code not in LACKING_STOP_CODES:
        return
    if stop.code is StopCode.REFUSED and not outcome.nodes:
        return  # No pod gets further, and the diagnosis has named the refusal.
    has_name = stop.pod and workload_kind(outcome.workload.kind).has_ordinals
    obstacle = describe_stop(
        stop, f"the new {naming.short_name(stop.pod)}" if has_name else "a new pod"
    )
    verdict = "may not be" if outcome.may_fail else "is not"
    yield Row(Label.THEN, f"waiting {verdict} enough: later, {obstacle}", is_from_simulation=True)


def _awaited_quota(evidence: Evidence) -> str:
    """Return the name of the ResourceQuota that has no room for the next pod; empty if none."""
    forecast = evidence.recovery_forecast
    if forecast is None or not forecast.outcome.nodes:  # It needs no further pod.
        return ""
    causes = subject_of(evidence).state.not_created
    quotas = (
        evidence.relative_name(cause.quota) for cause in causes if isinstance(cause, QuotaRefusal)
    )
    return next(quotas, "")


def _may_pause_long(evidence: Evidence) -> bool:
    """Return whether the workload's controller is refused, and not known to be so only briefly."""
    subject = subject_of(evidence)
    is_refused = any(
        cause.reported_message or cause.code == REFUSAL_ENDED for cause in subject.state.not_created
    )
    if not is_refused:
        return False
    since = first_refused_at(subject.item, subject.pods, evidence.snapshot)
    age = age_of(since, evidence.cluster.calendar)
    return age is None or age > _SHORT_REFUSAL_SECONDS


def _has_missed_retry(evidence: Evidence) -> bool:
    """Return whether the last refusal is so old that a working controller would have retried."""
    item = subject_of(evidence).item
    last = time_of_last_failure(evidence.snapshot, item) if isinstance(item, Workload) else ""
    age = age_of(last, evidence.cluster.calendar)
    return age is None or age > MAX_PAUSE_SECONDS
