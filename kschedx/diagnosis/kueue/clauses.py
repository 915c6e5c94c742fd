"""The pieces of text that several answers to "why does Kueue not admit my job?" share.

Most functions return a clause that the caller builds into a sentence, such as "it needs 8 GPUs of
flavor a100, and only 2 are free". Their facts come from the *replay*, in which kschedx computes
what Kueue would decide.
"""

from typing import Final

from kschedx.base.credentials import without_credentials
from kschedx.base.words import inflect, join_few_names, quoted
from kschedx.diagnosis.kueue.evidence import AdmissionEvidence
from kschedx.model.api.kueue import ClusterQueue, KueueWorkload, LocalQueue
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.kueue import results
from kschedx.replay.kueue.results import AboveMaximum, KueueGap

KUEUE_RELEASE: Final = "Kueue 0.19"
"""The release of Kueue whose rules are replayed."""
_MAX_QUOTE_LENGTH: Final = 240
"""The number of characters above which a quoted message is shortened."""
_GAP_CLAUSES: Final = frozendict() | {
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
"""The clause for each thing that the replay cannot check. {} stands for the affected object."""
_INACTIVITY_PHRASES: Final = frozendict() | {
    "Stopped": "is stopped",
    "FlavorNotFound": "names flavor {}, which does not exist",
    "AdmissionCheckNotFound": "names admission check {}, which does not exist",
    "AdmissionCheckInactive": "names admission check {}, which is not active",
}
"""The words for each reason why a ClusterQueue is inactive."""


def workloads_read(snapshot: Snapshot) -> bool:
    """Return whether the snapshot has objects of Kueue, and Kueue's Workloads were read."""
    kinds = KueueWorkload, ClusterQueue, LocalQueue
    return any(snapshot.objects.get(kind) for kind in kinds) and snapshot.was_read(KueueWorkload)


def quote(message: str) -> str:
    """Put a message of the cluster in quotes, shortened if it is long."""
    text = without_credentials(message).replace('"', "'").strip()
    return quoted(text, _MAX_QUOTE_LENGTH)


def describe_inactivity(inactive: results.Inactivity) -> str:
    """Return why a ClusterQueue is inactive, as words that follow its name."""
    return _INACTIVITY_PHRASES[inactive.reason].format(join_few_names(inactive.names))


def describe_gap(part: results.UncheckedPart, evidence: AdmissionEvidence | None = None) -> str:
    """Return a clause on something that the replay could not check.

    With `evidence`, the clause can name the job or the LocalQueue that is affected.
    """
    subject = part.subject
    if part.gap is KueueGap.BLOCK_ADMISSION:
        subject = (
            evidence.describe_workload(subject)
            if evidence and subject
            else "each admitted workload"
        )
    elif subject == "LocalQueue" and evidence:  # the subject is a kind that was not read
        return (
            f"LocalQueue {evidence.workload.spec.queue_name} is unknown, "
            "as the cluster's were not read"
        )
    return _GAP_CLAUSES[part.gap].format(subject)


def in_flavors(evidence: AdmissionEvidence) -> str:
    """Return words such as " in flavor a100, which adds the nodeSelector pool=a100".

    The result is empty if it is not known which flavors the Workload gets.
    """
    flavors = evidence.flavors
    if not flavors:
        return ""
    noun = inflect(len(flavors), "flavor", "flavors")
    text = f" in {noun} {join_few_names([flavor.name for flavor in flavors])}"
    labels = [
        f"{key}={value}" for flavor in flavors for key, value in flavor.spec.node_labels.items()
    ]
    if labels:
        verb = inflect(len(flavors), "adds", "add")
        text += f", which {verb} the nodeSelector {join_few_names(labels)}"
    return text


def describe_shortfall(evidence: AdmissionEvidence) -> str:
    """Return a clause such as "it needs 8 GPUs of flavor a100, and only 2 are free".

    The Workload must lack quota. The clause is about its scarcest resource.
    """
    shortfall = evidence.shortfalls[0]
    unit = evidence.display_unit(shortfall)
    # `earlier_pod_sets_request` is what the Workload's earlier pod sets take of the same quota.
    amount = unit.format_with_noun(
        shortfall.earlier_pod_sets_request + shortfall.request, needed=True
    )
    needs = f"it needs {amount} of flavor {shortfall.flavor}"
    if isinstance(shortfall, AboveMaximum):
        return f"{needs}, and the most is {unit.format_number(shortfall.maximum)}"
    if not shortfall.free:
        return f"{needs}, and all of that quota is in use"
    free = unit.format_number(shortfall.free)
    verb = "is" if free == "1" else "are"
    return f"{needs}, and only {free} {verb} free"
