"""The sentences and tables that several diagnoses of Kueue share."""

from collections.abc import Iterator
from typing import Final

from kschedx.api.credentials import without_credentials
from kschedx.api.kueue import ClusterQueue, KueueWorkload, LocalQueue, ResourceFlavor
from kschedx.api.words import agree, as_sentence, few_names, format_count, join_names, quoted
from kschedx.cluster.clock import format_duration
from kschedx.explain.kueue.evidence import AdmissionEvidence
from kschedx.kueue import results
from kschedx.kueue.results import AboveMaximum, KueueGap, Obstacle, QuotaInUse
from kschedx.snapshot.snapshot import Snapshot

KUEUE: Final = "Kueue 0.19"
"""The release whose rules are replayed."""
_MAX_ROWS: Final = 4
_MAX_QUOTE: Final = 240
_GAPS: Final = {
    KueueGap.TOPOLOGY: "flavor {} uses topology-aware scheduling",
    KueueGap.TOPOLOGY_REQUEST: "pod set {} asks for topology-aware scheduling",
    KueueGap.REPORTED_INACTIVE: "Kueue reports the ClusterQueue as inactive, with the reason {}",
    KueueGap.DEVICE_CLAIMS: "its pods claim devices",
    KueueGap.ELASTIC_JOB: "it is an elastic job",
    KueueGap.ADMISSION_FAIR_SHARING: "ClusterQueue {} orders workloads by past usage",
    KueueGap.BLOCK_ADMISSION: "blockAdmission holds all back until the pods of {} are ready",
    KueueGap.COHORT_CIRCLE: "the parents of cohort {} form a circle",
    KueueGap.FEATURE_GATE: "Kueue's feature gate {} is not at its default",
    KueueGap.OLD_VERSION: "this Kueue serves {}, and may have other rules",
    KueueGap.SETTINGS: "Kueue's settings were not read",
    KueueGap.UNREAD_KIND: "the {} objects were not read",
    KueueGap.UNREAD_HOLDERS: "not all Workloads of ClusterQueue {} were read",
    KueueGap.ADMISSION_CHECK: "workloads must pass the admission check {}",
}
_INACTIVE: Final = {
    "Stopped": "is stopped",
    "FlavorNotFound": "names flavor {}, which does not exist",
    "AdmissionCheckNotFound": "names admission check {}, which does not exist",
    "AdmissionCheckInactive": "names admission check {}, which is not active",
}


def workloads_read(snapshot: Snapshot) -> bool:
    """Return whether the snapshot shows Kueue, and would have its Workloads."""
    kinds = KueueWorkload, ClusterQueue, LocalQueue
    return any(snapshot.objects.get(kind) for kind in kinds) and snapshot.read(KueueWorkload)


def quote(message: str) -> str:
    """Put a message of the cluster in quotes, shortened if it is long."""
    text = without_credentials(message).replace('"', "'").strip().removesuffix(".")
    return quoted(text, _MAX_QUOTE)


def inactivity(inactive: results.Inactivity) -> str:
    """Return why a ClusterQueue is inactive, as words that follow its name."""
    return _INACTIVE[inactive.reason].format(few_names(inactive.names))


def gap(part: results.UncheckedPart, evidence: AdmissionEvidence | None = None) -> str:
    """Return a clause on something that was not checked."""
    subject = part.subject
    if part.gap is KueueGap.BLOCK_ADMISSION:
        subject = evidence.name(subject) if evidence and subject else "each admitted workload"
    elif subject == "LocalQueue" and evidence:
        return (
            f"LocalQueue {evidence.workload.spec.queue_name} is unknown, "
            "as the cluster's were not read"
        )
    return _GAPS[part.gap].format(subject)


def caveats(evidence: AdmissionEvidence, reason: str) -> Iterator[str]:
    """Yield sentences on what was not checked, except the `reason`, then Kueue's own status."""
    parts = evidence.verdict.not_checked
    unread = [
        f"{part.subject}s" if part.subject else "Kueue's settings"
        for part in parts
        if part.gap in (KueueGap.SETTINGS, KueueGap.UNREAD_KIND) and not part.decisive
    ]
    if unread:
        yield f"{join_names(unread)} were not read, so defaults are assumed."
    others = (KueueGap.BLOCK_ADMISSION, KueueGap.OLD_VERSION)
    clauses = (gap(part, evidence) for part in parts if part.decisive or part.gap in others)
    rest = [clause for clause in dict.fromkeys(clauses) if clause != reason]
    yield from (f"Not checked: {clause}." for clause in rest[:_MAX_ROWS])
    for part in parts if evidence.pending else ():
        if part.gap is KueueGap.PODS_READY_TIMEOUT:
            yield f"If waitForPodsReady is on, Kueue evicts it {part.subject} after admission."
    recorded = evidence.workload.status.condition("QuotaReserved", "False")
    if any(part.decisive or part.gap is KueueGap.OLD_VERSION for part in parts):
        if recorded is not None:
            ago = evidence.since(recorded.last_transition_time, " It has waited for {}.")
            yield f"Kueue reports {quote(recorded.message or recorded.reason)}.{ago}"
        elif evidence.workload.metadata.uid:
            yield "Kueue has recorded no reason."


def open_checks(evidence: AdmissionEvidence) -> Iterator[str]:
    """Yield a sentence for the first admission checks that have not passed, with their message."""
    states = [
        check for check in evidence.workload.status.admission_checks if check.state != "Ready"
    ]
    for state in states[:2]:
        said = f": {quote(state.message)}" if state.message else ""
        yield (
            f"Check {state.name} has been "
            f"{state.state}{evidence.since(state.last_transition_time, ' for {}')}{said}."
        )
        if state.requeue_after_seconds:
            yield (
                f"It asks for the next try {format_duration(state.requeue_after_seconds)} "
                "after that."
            )


def in_flavors(evidence: AdmissionEvidence) -> str:
    """Return words such as " in flavor a100, which adds the nodeSelector pool=a100"."""
    flavors = evidence.flavors
    labels = [
        f"{key}={value}" for flavor in flavors for key, value in flavor.spec.node_labels.items()
    ]
    noun, add = agree(len(flavors), "flavor", "flavors"), agree(len(flavors), "adds", "add")
    adds = f", which {add} the nodeSelector {few_names(labels)}" if labels else ""
    return f" in {noun} {few_names([flavor.name for flavor in flavors])}{adds}" if flavors else ""


def lacks(evidence: AdmissionEvidence) -> str:
    """Return a clause such as "it needs 8 GPUs of flavor a100, and 2 are free"."""
    shortfall = evidence.shortfalls[0]
    unit = evidence.unit(shortfall)
    needs = (
        f"it needs {unit.amount(shortfall.earlier + shortfall.request, needed=True)} "
        f"of flavor {shortfall.flavor}"
    )
    if isinstance(shortfall, AboveMaximum):
        return f"{needs}, and the most is {unit.number(shortfall.maximum)}"
    free = unit.number(shortfall.free)
    only = f"only {free} {'is' if free == '1' else 'are'} free"
    return f"{needs}, and {only if shortfall.free else 'all of that quota is in use'}"


def limits(evidence: AdmissionEvidence) -> Iterator[str]:
    """Yield sentences on the quota of the queue, and on what keeps it from borrowing more."""
    shortfall, cohort = evidence.shortfalls[0], evidence.queue.spec.cohort_name
    account, unit = evidence.account(shortfall), evidence.unit(shortfall)
    quota = f"{evidence.queue_name} has a quota of {unit.amount(account.nominal)}"
    if isinstance(shortfall, AboveMaximum):
        yield (
            f"{quota} in flavor "
            f"{shortfall.flavor}{'' if cohort else ', and no cohort to borrow from'}."
        )
    else:
        lenders = sum(bool(each.lent) for each in evidence.accounts(shortfall).values())
        part = unit.number(account.lent) if lenders == 1 else "from the rest"  # Kueue pools it
        lent = f", and has lent {part}" if account.lent else ""
        yield f"{quota}{',' if account.lent else ' and'} uses {unit.number(account.used)}{lent}."
    if not cohort:
        return
    limit, used = account.borrowing_limit, account.used if isinstance(shortfall, QuotaInUse) else 0
    if limit is not None and used + shortfall.earlier + shortfall.request > account.nominal + limit:
        yield (
            f"Its borrowingLimit lets it borrow {unit.number(limit) if limit else 'nothing'} "
            f"from cohort {cohort}."
        )
    elif keepers := evidence.keepers(shortfall):
        yield f"The lendingLimit of ClusterQueue {few_names(keepers)} keeps more from it."
    elif isinstance(shortfall, AboveMaximum):
        yield (
            f"Cohort {cohort} can lend it {unit.number(shortfall.maximum - account.nominal)} "
            "at most."
        )
    elif not account.lent:
        yield f"Cohort {cohort} has no more to lend."


def place(evidence: AdmissionEvidence) -> Iterator[str]:
    """Yield a sentence on its place in line, and one if Kueue skips it as another's twin."""
    verdict = evidence.verdict
    if verdict.place is None:
        return
    names = evidence.names(evidence.ahead) if verdict.place <= _MAX_ROWS else ""
    behind = f", behind {names}" if names and verdict.obstacle is not Obstacle.BEHIND_HEAD else ""
    yield f"It is {_ordinal(verdict.place)} in line{behind}."
    if verdict.obstacle is Obstacle.TWIN:
        yield f"Kueue does not try it, because it is just like {evidence.name(verdict.behind)}."


def _ordinal(number: int) -> str:
    endings = {} if number % 100 in (11, 12, 13) else {1: "st", 2: "nd", 3: "rd"}
    return "first" if number == 1 else f"{number}{endings.get(number % 10, 'th')}"


def flavor_rows(evidence: AdmissionEvidence) -> list[tuple[str, str]]:
    """Return why each flavor does not fit, unless a lack of quota in one is all there is to say."""
    rows: dict[str, str] = {}
    for misfit in evidence.stuck.misfits if evidence.stuck else ():
        if isinstance(misfit, results.FlavorTaint):
            rows[misfit.flavor] = f"has the taint {misfit.taint}, which the pods do not tolerate"
        elif isinstance(misfit, results.FlavorLabels):
            labels = evidence.snapshot.all(ResourceFlavor)[misfit.flavor].spec.node_labels
            named = few_names([f"{key}={value}" for key, value in labels.items()])
            rows[misfit.flavor] = f"has {named}, which the pods' selector or affinity excludes"
        elif isinstance(misfit, AboveMaximum):
            rows[misfit.flavor] = f"can give at most {evidence.unit(misfit).amount(misfit.maximum)}"
        elif isinstance(misfit, QuotaInUse):
            rows.setdefault(misfit.flavor, f"has {evidence.unit(misfit).amount(misfit.free)} free")
    if len(rows) == 1 and evidence.shortfalls:
        return []
    return _cut([(f"flavor {name}", text) for name, text in rows.items()], "flavor")


def holder_rows(evidence: AdmissionEvidence) -> list[tuple[str, str]]:
    """Return who holds the quota that is short: the queue's workloads, and queues that borrow."""
    shortfall = next(iter(evidence.shortfalls), None)
    if not isinstance(shortfall, QuotaInUse):
        return []
    unit, amounts = evidence.unit(shortfall), dict[str, int]()
    for key, amount in evidence.account(shortfall).holders.items():
        other = evidence.kueue.replay.workloads[key]
        priority = other.workload.spec.priority
        notes = [f"priority {priority}"] if priority != evidence.workload.spec.priority else []
        if not other.had_quota:
            notes.append("about to be admitted")
        name = ", ".join([evidence.name(key), *notes])
        amounts[name] = amounts.get(name, 0) + amount
    for name, account in evidence.borrowers(shortfall).items():
        users = evidence.names(account.holders)
        amounts[f"borrowed by ClusterQueue {name}, for {users}"] = account.borrowed
    ranked = sorted(amounts.items(), key=lambda row: (-row[1], row[0]))
    of = f" of {shortfall.flavor}" if flavor_rows(evidence) else ""
    return _cut([(unit.amount(amount) + of, name) for name, amount in ranked], "holder")


def _cut(rows: list[tuple[str, str]], noun: str) -> list[tuple[str, str]]:
    rest = "and", format_count(len(rows) - _MAX_ROWS + 1, f"more {noun}")
    return rows if len(rows) <= _MAX_ROWS else [*rows[: _MAX_ROWS - 1], rest]


def nodes(evidence: AdmissionEvidence) -> str:
    """Return a sentence on whether its pods would get nodes; empty if it has no flavors."""
    fit, now = evidence.fit, evidence.fit_now
    if evidence.nodes is None or not evidence.assignment:
        return ""
    if fit is None or now is None:
        return "Whether its pods would fit the nodes is not checked."
    pods = agree(fit.wanted, "its pod", f"its {fit.wanted} pods")
    if fit.unplaced is None and now.unplaced is None:
        return as_sentence(f"{'with quota, ' if evidence.waits else ''}{pods} would fit the nodes")
    if fit.unplaced is None:
        return as_sentence(f"{pods} would fit the nodes only once other workloads have finished")
    if fit.rescue:
        return f"On the nodes, {fit.reason}, but {fit.rescue}."
    return f"Quota alone would not help: {fit.reason}."
