"""The rows that several diagnoses of Kueue share."""

from collections import Counter
from collections.abc import Iterator
from typing import Final

from kschedx.base.words import inflect, join_few_names, join_names
from kschedx.diagnosis.explain.kueue.clauses import gap, quote
from kschedx.diagnosis.explain.kueue.evidence import AdmissionEvidence
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.kueue import ResourceFlavor
from kschedx.model.cluster.clock import format_duration
from kschedx.model.cluster.statements import Origin
from kschedx.replay.kueue.results import (
    AboveMaximum,
    FlavorLabels,
    FlavorTaint,
    KueueGap,
    QueueObstacle,
    QuotaInUse,
    UncheckedPart,
)

_MAX_ROWS: Final = 4
_MAX_CHECKS: Final = 2


def quota_rows(evidence: AdmissionEvidence) -> Iterator[Row]:
    """Yield what a workload lacks in the closest flavor, the quota of that, and who holds it."""
    shortfall = evidence.shortfalls[0]
    amount = evidence.unit(shortfall).amount(shortfall.earlier + shortfall.request, needed=True)
    count = evidence.stuck.count if evidence.stuck and not shortfall.earlier else 1
    pods = f", for {count} pods together" if count > 1 else ""
    yield Row(Label.NEEDS, f"{amount} of flavor {shortfall.flavor}{pods}")
    if isinstance(shortfall, QuotaInUse):
        yield from _holder_rows(evidence, shortfall)
        yield Row(Label.QUOTA, _free_quota(evidence, shortfall))
    else:
        yield Row(Label.QUOTA, _maximum_quota(evidence, shortfall))
    if limit := _borrowing_limit(evidence):
        yield Row(Label.QUOTA, limit)


def _free_quota(evidence: AdmissionEvidence, shortfall: QuotaInUse) -> str:
    account = evidence.account(shortfall)
    unit = evidence.unit(shortfall)
    use = f"the queue has {unit.number(account.nominal)} and uses {unit.number(account.used)}"
    if account.lent:
        lenders = sum(bool(each.lent) for each in evidence.accounts(shortfall).values())
        part = unit.number(account.lent) if lenders == 1 else "some"  # Kueue pools what is lent
        use += f", with {part} lent to its cohort"
    return f"{unit.amount(shortfall.free)} free: {use}"


def _maximum_quota(evidence: AdmissionEvidence, shortfall: AboveMaximum) -> str:
    nominal = evidence.account(shortfall).nominal
    unit = evidence.unit(shortfall)
    most = f"at most {unit.amount(shortfall.maximum)}"
    cohort = evidence.queue.spec.cohort_name
    if not cohort:
        return f"{most}, and no cohort to borrow from"
    borrowed = unit.number(shortfall.maximum - nominal)
    return f"{most}: {unit.number(nominal)} of the queue's own, and {borrowed} from cohort {cohort}"


def _borrowing_limit(evidence: AdmissionEvidence) -> str:
    """Return what keeps the queue from borrowing more; empty if the other rows show that."""
    shortfall = evidence.shortfalls[0]
    cohort = evidence.queue.spec.cohort_name
    account = evidence.account(shortfall)
    is_in_use = isinstance(shortfall, QuotaInUse)
    if not cohort:
        return ""
    limit = account.borrowing_limit
    used = account.used if is_in_use else 0
    if limit is not None and used + shortfall.earlier + shortfall.request > account.nominal + limit:
        return f"its borrowingLimit is {evidence.unit(shortfall).amount(limit)}"
    if keepers := evidence.keepers(shortfall):
        return f"the lendingLimit of ClusterQueue {join_few_names(keepers)} keeps more from it"
    return f"cohort {cohort} has no more to lend" if is_in_use and not account.lent else ""


def _holder_rows(evidence: AdmissionEvidence, shortfall: QuotaInUse) -> Iterator[Row]:
    """Yield the workloads of the queue that hold what is short, and the queues that borrow it."""
    unit = evidence.unit(shortfall)
    held = Counter[tuple[str, str]]()
    for key, amount in evidence.account(shortfall).holders.items():
        other = evidence.kueue.replay.workloads[key]
        priority = other.workload.spec.priority
        notes = f", priority {priority}" if priority != evidence.workload.spec.priority else ""
        notes += "" if other.had_quota else ", about to be admitted"
        held[evidence.name(key), notes] += amount
    if ranked := sorted(held.items(), key=lambda item: (-item[1], item[0])):
        names = [f"{name} ({unit.amount(amount)}{notes})" for (name, notes), amount in ranked]
        yield Row(Label.USED_BY, join_few_names(names))
    borrowers = sorted(evidence.borrowers(shortfall).items(), key=lambda item: -item[1].borrowed)
    if borrowers:
        names = [f"ClusterQueue {name} ({unit.amount(each.borrowed)})" for name, each in borrowers]
        yield Row(Label.USED_BY, f"{join_few_names(names)}, by borrowing")


def flavor_rows(evidence: AdmissionEvidence, besides: str = "") -> Iterator[Row]:
    """Yield why each flavor does not fit, but for the one that `besides` names."""
    why: dict[str, str] = {}
    for misfit in evidence.stuck.misfits if evidence.stuck else ():
        if isinstance(misfit, FlavorTaint):
            why[misfit.flavor] = f"has the taint {misfit.taint}, which the pods do not tolerate"
        elif isinstance(misfit, FlavorLabels):
            labels = evidence.snapshot.all(ResourceFlavor)[misfit.flavor].spec.node_labels
            named = join_few_names([f"{key}={value}" for key, value in labels.items()])
            why[misfit.flavor] = f"has {named}, which the pods' selector or affinity excludes"
        elif isinstance(misfit, AboveMaximum):
            why[misfit.flavor] = f"can give at most {evidence.unit(misfit).amount(misfit.maximum)}"
        elif isinstance(misfit, QuotaInUse):
            why.setdefault(misfit.flavor, f"has {evidence.unit(misfit).amount(misfit.free)} free")
    texts = [f"flavor {name} {text}" for name, text in why.items() if name != besides]
    if len(texts) > _MAX_ROWS:
        texts[_MAX_ROWS - 1 :] = [f"{len(texts) - _MAX_ROWS + 1} more flavors do not fit either"]
    return (Row(Label.FOUND, text) for text in texts)


def place_rows(evidence: AdmissionEvidence) -> Iterator[Row]:
    """Yield its place in line, and whether Kueue skips it as another's twin."""
    verdict = evidence.verdict
    if verdict.place is None:
        return
    is_named = 1 < verdict.place <= _MAX_ROWS and verdict.obstacle is not QueueObstacle.BEHIND_HEAD
    behind = f", behind {evidence.names(evidence.ahead)}" if is_named else ""
    text = f"it is number {verdict.place} in line{behind}"
    yield Row(Label.WHY, text, is_detail=verdict.place == 1)
    if verdict.obstacle is QueueObstacle.TWIN:
        text = f"Kueue does not try it, because it is just like {evidence.name(verdict.behind)}"
        yield Row(Label.WHY, text, is_detail=True)


def check_rows(evidence: AdmissionEvidence) -> Iterator[Row]:
    """Yield the first admission checks that have not passed, with their messages."""
    states = [each for each in evidence.workload.status.admission_checks if each.state != "Ready"]
    for state in states[:_MAX_CHECKS]:
        lasted = evidence.since(state.last_transition_time, " for {}")
        text = f"check {state.name} has been {state.state}{lasted}"
        if seconds := state.requeue_after_seconds:
            text += f", and asks for the next try after {format_duration(seconds)}"
        if state.message:
            text += f": {quote(state.message)}"
        source = Origin.of(evidence.workload, f"status.admissionChecks[{state.name}]")
        yield Row(Label.REPORTED, text, source=source)


def node_rows(evidence: AdmissionEvidence) -> Iterator[Row]:
    """Yield whether its pods would get nodes. Nothing, if it has no flavors."""
    fit = evidence.fit
    now = evidence.fit_now
    if evidence.nodes is None or not evidence.assignment:
        return
    if fit is None or now is None:
        yield Row(Label.UNSURE, "whether its pods would fit the nodes", is_detail=True)
    elif fit.is_blocked:
        yield Row(Label.THEN, f"quota alone would not help: {fit.reason}", is_replayed=True)
    elif fit.rescue_clause:
        yield Row(Label.NODES, f"{fit.reason}, but {fit.rescue_clause}", is_replayed=True)
    else:
        pods = inflect(fit.wanted, "its pod", f"its {fit.wanted} pods")
        when = "only once other workloads have finished" if now.unplaced else "now"
        yield Row(Label.NODES, f"{pods} would fit {when}", is_detail=True, is_replayed=True)


def unsure_rows(evidence: AdmissionEvidence, besides: UncheckedPart | None) -> Iterator[Row]:
    """Yield what was not checked, but for the part that the verdict names."""
    parts = [part for part in evidence.verdict.not_checked if part != besides]
    unread = [
        f"{part.subject}s" if part.subject else "Kueue's settings"
        for part in parts
        if part.gap in (KueueGap.SETTINGS, KueueGap.UNREAD_KIND) and not part.decisive
    ]
    if unread:
        text = f"{join_names(unread)} were not read, so defaults are assumed"
        yield Row(Label.UNSURE, text, is_detail=True)
    others = (KueueGap.BLOCK_ADMISSION, KueueGap.OLD_VERSION)
    doubts = [part for part in dict.fromkeys(parts) if part.decisive or part.gap in others]
    for part in doubts[:_MAX_ROWS]:
        yield Row(Label.UNSURE, f"not checked: {gap(part, evidence)}")
    for part in parts if evidence.pending else ():
        if part.gap is KueueGap.PODS_READY_TIMEOUT:
            text = f"if waitForPodsReady is on, Kueue evicts it {part.subject} after admission"
            yield Row(Label.UNSURE, text, is_detail=True)


def status_rows(evidence: AdmissionEvidence) -> Iterator[Row]:
    """Yield Kueue's own reason, if the replay may be wrong."""
    parts = evidence.verdict.not_checked
    workload = evidence.workload
    if not any(part.decisive or part.gap is KueueGap.OLD_VERSION for part in parts):
        return
    if recorded := workload.status.condition("QuotaReserved", "False"):
        waited = evidence.since(recorded.last_transition_time, " (it has waited for {})")
        source = Origin.of(workload, "status.conditions[QuotaReserved]")
        message = quote(recorded.message or recorded.reason)
        yield Row(Label.REPORTED, f"{message}{waited}", source=source)
    elif workload.metadata.uid:
        yield Row(Label.UNSURE, "Kueue has recorded no reason")
