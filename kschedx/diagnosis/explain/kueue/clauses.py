"""The clauses that several answers about Kueue share."""

from typing import Final

from kschedx.base.credentials import without_credentials
from kschedx.base.words import inflect, join_few_names, quoted
from kschedx.diagnosis.explain.kueue.evidence import AdmissionEvidence
from kschedx.model.api.kueue import ClusterQueue, KueueWorkload, LocalQueue
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.kueue import results
from kschedx.replay.kueue.results import AboveMaximum, KueueGap

KUEUE: Final = "Kueue 0.19"
"""The release whose rules are replayed."""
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
    text = without_credentials(message).replace('"', "'").strip()
    return quoted(text, _MAX_QUOTE)


def inactivity(inactive: results.Inactivity) -> str:
    """Return why a ClusterQueue is inactive, as words that follow its name."""
    return _INACTIVE[inactive.reason].format(join_few_names(inactive.names))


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


def in_flavors(evidence: AdmissionEvidence) -> str:
    """Return words such as " in flavor a100, which adds the nodeSelector pool=a100"."""
    flavors = evidence.flavors
    labels = [
        f"{key}={value}" for flavor in flavors for key, value in flavor.spec.node_labels.items()
    ]
    noun = inflect(len(flavors), "flavor", "flavors")
    add = inflect(len(flavors), "adds", "add")
    adds = f", which {add} the nodeSelector {join_few_names(labels)}" if labels else ""
    return (
        f" in {noun} {join_few_names([flavor.name for flavor in flavors])}{adds}" if flavors else ""
    )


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
