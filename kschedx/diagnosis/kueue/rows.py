"""The rows that several answers to "why does Kueue not admit my job?" share.

A row is one labelled line of an answer, such as "Needs: 8 GPUs of flavor a100". The evidence holds
kschedx's replay, which computes what Kueue would decide. A "misfit" is a reason why a pod set does
not get a ResourceFlavor. A "shortfall" is a misfit for lack of quota: the quota is either in use
(`QuotaInUse`), or too small even when it is all free (`AboveMaximum`). Its
`earlier_pod_sets_request` is what the job's earlier pod sets take of the same quota. An "account"
is the quota of one ClusterQueue for one flavor and resource.
"""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from kschedx.base.words import inflect, join_few_names, join_names
from kschedx.diagnosis.kueue.clauses import describe_gap, quote
from kschedx.diagnosis.kueue.evidence import AdmissionEvidence
from kschedx.model.api.kueue import ResourceFlavor
from kschedx.model.cluster.clock import format_duration
from kschedx.model.cluster.wording.statements import Origin
from kschedx.replay.kueue.results import (
    AboveMaximum,
    FlavorLabels,
    FlavorTaint,
    KueueGap,
    QueueObstacle,
    QuotaInUse,
    UncheckedPart,
)
from kschedx.rows.row import Label, Row

_MAX_ROWS: Final = 4
"""The most rows of one kind, and the last place in line for which the jobs ahead are named."""
_MAX_CHECKS: Final = 2
"""The most admission checks to show."""


def quota_rows(evidence: AdmissionEvidence) -> Iterator[Row]:
    """Yield what the job needs, how much quota its ClusterQueue has, and who holds that quota.

    The rows are about the scarcest resource of the flavor that comes closest to fitting.
    """
    shortfall = evidence.shortfalls[0]
    amount = evidence.display_unit(shortfall).format_with_noun(
        shortfall.earlier_pod_sets_request + shortfall.request, needed=True
    )
    # If earlier pod sets take a part of the amount, this pod set's size does not explain it.
    count = (
        evidence.stuck_pod_set.count
        if evidence.stuck_pod_set and not shortfall.earlier_pod_sets_request
        else 1
    )
    pods = f", for {count} pods together" if count > 1 else ""
    yield Row(Label.NEEDS, f"{amount} of flavor {shortfall.flavor}{pods}")
    if isinstance(shortfall, QuotaInUse):
        yield from _holder_rows(evidence, shortfall)
        yield Row(Label.QUOTA, _describe_free_quota(evidence, shortfall))
    else:
        yield Row(Label.QUOTA, _describe_maximum_quota(evidence, shortfall))
    if limit := _describe_borrowing_limit(evidence):
        yield Row(Label.QUOTA, limit)


def _describe_free_quota(evidence: AdmissionEvidence, shortfall: QuotaInUse) -> str:
    """Return a text such as "2 GPUs free: the queue has 8 and uses 6"."""
    account = evidence.account(shortfall)
    unit = evidence.display_unit(shortfall)
    nominal = unit.format_number(account.nominal)
    usage = f"the queue has {nominal} and uses {unit.format_number(account.used)}"
    if account.lent:
        # Kueue pools what is lent, so this queue's part is known only if no other queue lends.
        lender_count = sum(bool(member.lent) for member in evidence.accounts(shortfall).values())
        lent = unit.format_number(account.lent) if lender_count == 1 else "some"
        usage += f", with {lent} lent to its cohort"
    return f"{unit.format_with_noun(shortfall.free)} free: {usage}"


def _describe_maximum_quota(evidence: AdmissionEvidence, shortfall: AboveMaximum) -> str:
    """Return a text such as "at most 8 GPUs, and no cohort to borrow from"."""
    nominal = evidence.account(shortfall).nominal
    unit = evidence.display_unit(shortfall)
    at_most = f"at most {unit.format_with_noun(shortfall.maximum)}"
    cohort = evidence.cluster_queue.spec.cohort_name
    if not cohort:
        return f"{at_most}, and no cohort to borrow from"
    borrowable = unit.format_number(shortfall.maximum - nominal)
    return (
        f"{at_most}: {unit.format_number(nominal)} of the queue's own, "
        f"and {borrowable} from cohort {cohort}"
    )


def _describe_borrowing_limit(evidence: AdmissionEvidence) -> str:
    """Return what keeps the queue from borrowing more; empty if the other rows show that."""
    shortfall = evidence.shortfalls[0]
    cohort = evidence.cluster_queue.spec.cohort_name
    account = evidence.account(shortfall)
    is_in_use = isinstance(shortfall, QuotaInUse)
    if not cohort:
        return ""
    limit = account.borrowing_limit
    used = account.used if is_in_use else 0  # `AboveMaximum` is judged as if all quota were free
    if (
        limit is not None
        and used + shortfall.earlier_pod_sets_request + shortfall.request > account.nominal + limit
    ):
        return f"its borrowingLimit is {evidence.display_unit(shortfall).format_with_noun(limit)}"
    if limiting_queues := evidence.withholding_queues(shortfall):
        return (
            f"the lendingLimit of ClusterQueue {join_few_names(limiting_queues)} keeps more from it"
        )
    if is_in_use and not account.lent:
        return f"cohort {cohort} has no more to lend"
    return ""


def _holder_rows(evidence: AdmissionEvidence, shortfall: QuotaInUse) -> Iterator[Row]:
    """Yield the jobs of the same ClusterQueue that hold the quota, and the queues borrowing it."""
    unit = evidence.display_unit(shortfall)
    # The Workloads of one owner, such as a Deployment, are added up if their notes are equal.
    amount_by_holder = Counter[tuple[str, str]]()
    for key, amount in evidence.account(shortfall).usage_by_workload.items():
        holder = evidence.kueue.replay.workloads[key]
        priority = holder.workload.spec.priority
        notes = f", priority {priority}" if priority != evidence.workload.spec.priority else ""
        if not holder.had_quota:
            notes += ", about to be admitted"
        amount_by_holder[evidence.describe_workload(key), notes] += amount
    if ranked := sorted(amount_by_holder.items(), key=lambda item: (-item[1], item[0])):
        names = [
            f"{name} ({unit.format_with_noun(amount)}{notes})" for (name, notes), amount in ranked
        ]
        yield Row(Label.USED_BY, join_few_names(names))

    borrowers = sorted(evidence.borrowers(shortfall).items(), key=lambda item: -item[1].borrowed)
    if borrowers:
        names = [
            f"ClusterQueue {name} ({unit.format_with_noun(account.borrowed)})"
            for name, account in borrowers
        ]
        yield Row(Label.USED_BY, f"{join_few_names(names)}, by borrowing")


def flavor_rows(evidence: AdmissionEvidence, skipped_flavor: str = "") -> Iterator[Row]:
    """Yield a row for each flavor that says why it does not fit, except for `skipped_flavor`."""
    reasons: dict[str, str] = {}
    misfits = evidence.stuck_pod_set.flavor_rejections if evidence.stuck_pod_set else ()
    for misfit in misfits:
        if isinstance(misfit, FlavorTaint):
            reasons[misfit.flavor] = f"has the taint {misfit.taint}, which the pods do not tolerate"
        elif isinstance(misfit, FlavorLabels):
            labels = evidence.snapshot.all(ResourceFlavor)[misfit.flavor].spec.node_labels
            label_text = join_few_names([f"{key}={value}" for key, value in labels.items()])
            reasons[misfit.flavor] = (
                f"has {label_text}, which the pods' selector or affinity excludes"
            )
        elif isinstance(misfit, AboveMaximum):
            reasons[misfit.flavor] = (
                f"can give at most {evidence.display_unit(misfit).format_with_noun(misfit.maximum)}"
            )
        elif isinstance(misfit, QuotaInUse):
            # A permanent reason about the same flavor says more, so it is not overwritten.
            free = evidence.display_unit(misfit).format_with_noun(misfit.free)
            reasons.setdefault(misfit.flavor, f"has {free} free")
    texts = [f"flavor {name} {text}" for name, text in reasons.items() if name != skipped_flavor]
    if len(texts) > _MAX_ROWS:
        shown = texts[: _MAX_ROWS - 1]
        texts = [*shown, f"{len(texts) - len(shown)} more flavors do not fit either"]
    return (Row(Label.FOUND, text) for text in texts)


def place_in_line_rows(evidence: AdmissionEvidence) -> Iterator[Row]:
    """Yield the job's place in its queue, and whether Kueue skips it as the twin of another job.

    A twin has the same priority and pods as a Workload that did not fit, so Kueue does not try it.
    """
    verdict = evidence.verdict
    if verdict.queue_position is None:
        return
    text = f"it is number {verdict.queue_position} in line"
    has_few_ahead = 1 < verdict.queue_position <= _MAX_ROWS
    if has_few_ahead and verdict.obstacle is not QueueObstacle.BEHIND_HEAD:
        text += f", behind {evidence.describe_workloads(evidence.workloads_ahead)}"
    yield Row(Label.WHY, text, is_detail=verdict.queue_position == 1)
    if verdict.obstacle is QueueObstacle.TWIN:
        twin = evidence.describe_workload(verdict.blocking_workload_key)
        text = f"Kueue does not try it, because it is just like {twin}"
        yield Row(Label.WHY, text, is_detail=True)


def admission_check_rows(evidence: AdmissionEvidence) -> Iterator[Row]:
    """Yield the first admission checks that have not passed, with their messages."""
    checks = evidence.workload.status.admission_checks
    open_checks = [check for check in checks if check.state != "Ready"]
    for check in open_checks[:_MAX_CHECKS]:
        duration = evidence.format_time_since(check.last_transition_time, " for {}")
        text = f"check {check.name} has been {check.state}{duration}"
        if seconds := check.requeue_after_seconds:
            text += f", and asks for the next try after {format_duration(seconds)}"
        if check.message:
            text += f": {quote(check.message)}"
        source = Origin.of(evidence.workload, f"status.admissionChecks[{check.name}]")
        yield Row(Label.REPORTED, text, source=source)


def node_fit_rows(evidence: AdmissionEvidence) -> Iterator[Row]:
    """Yield whether the job's pods would get nodes once the job has quota.

    Yield nothing if the nodes are not checked, or if it is unknown which flavors the job would get.
    """
    fit = evidence.node_fit  # by the time that the job gets quota, when other jobs may have ended
    fit_now = evidence.fit_now
    if evidence.node_check is None or not evidence.assignment:
        return
    if fit is None or fit_now is None:
        yield Row(Label.UNSURE, "whether its pods would fit the nodes", is_detail=True)
    elif fit.is_blocked:
        yield Row(Label.THEN, f"quota alone would not help: {fit.reason}", is_from_simulation=True)
    elif fit.rescue_clause:
        yield Row(Label.NODES, f"{fit.reason}, but {fit.rescue_clause}", is_from_simulation=True)
    else:
        pods = inflect(fit.pod_count, "its pod", f"its {fit.pod_count} pods")
        when = "only once other workloads have finished" if fit_now.unplaced_evidence else "now"
        yield Row(Label.NODES, f"{pods} would fit {when}", is_detail=True, is_from_simulation=True)


def unsure_rows(evidence: AdmissionEvidence, in_headline: UncheckedPart | None) -> Iterator[Row]:
    """Yield what the replay of Kueue could not check, except for the part that is `in_headline`.

    A "decisive" part could change whether the job gets quota. Most others are shown as details.
    """
    parts = [part for part in evidence.verdict.not_checked if part != in_headline]
    unread = []
    for part in parts:
        if (
            part.gap in (KueueGap.SETTINGS, KueueGap.UNREAD_KIND)
            and not part.makes_verdict_uncertain
        ):
            unread.append(f"{part.subject}s" if part.subject else "Kueue's settings")
    if unread:
        text = f"{join_names(unread)} were not read, so defaults are assumed"
        yield Row(Label.UNSURE, text, is_detail=True)

    always_shown = (KueueGap.BLOCK_ADMISSION, KueueGap.OLD_VERSION)
    doubts = [
        part
        for part in dict.fromkeys(parts)
        if part.makes_verdict_uncertain or part.gap in always_shown
    ]
    for part in doubts[:_MAX_ROWS]:
        yield Row(Label.UNSURE, f"not checked: {describe_gap(part, evidence)}")

    # waitForPodsReady is worth a row only if Kueue has released a pod that then got no node.
    if not evidence.pending_pod_evidence:
        return
    for part in parts:
        if part.gap is KueueGap.PODS_READY_TIMEOUT:
            text = f"if waitForPodsReady is on, Kueue evicts it {part.subject} after admission"
            yield Row(Label.UNSURE, text, is_detail=True)


def recorded_reason_rows(evidence: AdmissionEvidence) -> Iterator[Row]:
    """Yield the reason that Kueue has recorded in the Workload, if the replay may be wrong."""
    parts = evidence.verdict.not_checked
    workload = evidence.workload
    if not any(part.makes_verdict_uncertain or part.gap is KueueGap.OLD_VERSION for part in parts):
        return
    if recorded := workload.status.condition("QuotaReserved", "False"):
        waited = evidence.format_time_since(
            recorded.last_transition_time, " (it has waited for {})"
        )
        source = Origin.of(workload, "status.conditions[QuotaReserved]")
        message = quote(recorded.message or recorded.reason)
        yield Row(Label.REPORTED, f"{message}{waited}", source=source)
    elif workload.metadata.uid:
        yield Row(Label.UNSURE, "Kueue has recorded no reason")
