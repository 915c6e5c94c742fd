"""What each case of tests/fixtures/volcano must show."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

CASES: Final = Path(__file__).parents[1] / "fixtures" / "volcano"


@dataclass(frozen=True)
class Expected:
    """One case."""

    verdict: tuple[str, ...]
    """Stands in the verdict, after the name of the group or job."""
    rows: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """Stands in the rows with this label."""
    fixes: tuple[str, ...] = ()
    """Codes of the edits, in order."""
    avoids: tuple[str, ...] = ()
    shows: tuple[str, ...] = ()
    """Stands anywhere in the text with --details."""
    target: str = "pg/train"


EXPECTED: Final[dict[str, Expected]] = {
    "queue-may-not-take-more": Expected(
        ("queue research", "GPUs", "admit"),
        {"Needs": ("8 GPUs",), "Quota": ("38 of 40",)},
        fixes=("raise-capability", "lower-min-member"),
        target="vcjob/train",
    ),
    "cluster-promised-to-others": Expected(
        ("cluster", "cpu", "admit"),
        {"Needs": ("4 cpu",), "Free": ("12 cpu",), "Used by": ("10 cpu",)},
        fixes=("add-node", "suspend-job"),
        shows=("vcctl job suspend -n ml -N first",),
        target="vcjob/train",
    ),
    "queue-is-closed": Expected(("queue night", "Closed"), fixes=("open-queue",)),
    "queue-does-not-exist": Expected(("queue reserch", "not exist"), fixes=("change-queue",)),
    "quota-plugin-is-not-replayed": Expected(
        ("may start", "2 pods", "resourcequota"),
        {"Nodes": ("n1",), "Unsure": ("resourcequota",)},
        shows=("not replayed: resourcequota",),
    ),
    "queue-has-its-share": Expected(
        ("queue research", "fair share"),
        {
            "Needs": ("2 pods", "only 1", "1 cpu for train-worker-1"),
            "Quota": ("4 of 4 cpu", "1 pod"),
        },
        fixes=("add-node", "raise-weight", "lower-min-member"),
        shows=(
            "action reclaim is not in Volcano's configuration",
            "Harm PodGroup ml/web waits instead",
        ),
    ),
    "fewer-pods-than-the-group-needs": Expected(("4 pods", "only 3"), fixes=("lower-min-member",)),
    "no-node-has-room": Expected(
        ("no node", "cpu", "train-worker-0"),
        {"Needs": ("2 pods", "none", "4 cpu"), "Free": ("3 cpu", "n1")},
        fixes=("add-node",),
        shows=("not tried, because ml/train-worker-0 fits nowhere",),
    ),
    "seven-of-eight-fit": Expected(
        ("train-worker-7", "GPUs"),
        {"Needs": ("8 pods", "only 7", "1 GPU"), "Free": ("0 GPUs", "n1"), "Nodes": ("n3", "cpu")},
        fixes=("add-node", "lower-min-member"),
        shows=("train-worker-0 and 6 more placed, waiting for the others",),
    ),
    "nodes-repel-the-pods": Expected(
        ("train-worker-0", "n2 is cordoned"),
        {"Needs": ("2 pods", "none"), "Nodes": ("n1", "dedicated=web:NoSchedule")},
        fixes=("uncordon", "add-toleration"),
        avoids=("remove-taint",),
    ),
    "a-role-that-fits-nowhere": Expected(
        ("train-ps-0", "n1 and n2", "disk=ssd"),
        {"Needs": ("3 of its 4 pods", "none")},
        fixes=("label-node", "drop-node-selector", "lower-min-member"),
        shows=("custom resource Job train",),
    ),
    "room-is-made": Expected(
        ("evict 2 pods",),
        {"Needs": ("old-worker-3", "old-worker-2")},
        shows=("waits for pods that leave node n1",),
    ),
    "nobody-may-be-evicted": Expected(
        ("queue default", "fair share"),
        {"Needs": ("2 pods", "none", "1 cpu for train-worker-0"), "Quota": ("6 of 6 cpu",)},
        shows=(
            "their PodGroups have no more pods than they need",
            "priority 1000 is not below 1000",
            "volcano.sh/preemptable is false",
            "queue prod has reclaimable: false",
        ),
        fixes=("add-node", "stop-protecting"),
    ),
    "gang-lost-a-member": Expected(
        ("cluster", "cpu"),
        {"Needs": ("3 pods", "only 2", "2 cpu for train-worker-2"), "Nodes": ("4 of 4 cpu",)},
        fixes=("add-node", "lower-min-member"),
        shows=("Unknown: 1 of the 3 pods that it needs runs",),
    ),
    "pods-have-gates": Expected(
        ("train-worker-0", "gate example.com/data-ready"), {"Needs": ("2 pods", "none")}
    ),
    "share-cut-by-the-capability": Expected(
        ("queue research", "limit"),
        {
            "Needs": ("2 pods", "only 1", "1 cpu for train-worker-1"),
            "Quota": ("4 of 4 cpu", "1 pod"),
        },
        fixes=("raise-capability", "lower-min-member"),
    ),
    "share-that-nobody-can-use": Expected(
        ("queue research", "fair share"),
        {"Needs": ("2 pods", "none", "1 cpu for train-worker-0"), "Quota": ("6 of 6 cpu",)},
        fixes=("raise-weight", "add-node"),
    ),
    "admitted-after-a-job-that-cannot-run": Expected(
        ("queue default", "cpu", "admit"),
        {"Needs": ("4 cpu",), "Quota": ("8 of 10 cpu",)},
        fixes=("raise-group-priority", "lower-min-member"),
        target="vcjob/train",
    ),
    "only-as-important-as-the-others": Expected(
        ("cluster", "cpu"),
        {"Needs": ("2 pods", "none", "1 cpu for train-worker-0"), "Nodes": ("4 of 4 cpu",)},
        fixes=("add-node", "raise-group-priority"),
        shows=("priority 0 is not below 0", "Harm evicts ml/old-worker-3 and ml/old-worker-2"),
    ),
    "behind-a-more-important-job": Expected(
        ("PodGroup ml/report", "priority 1000"),
        {"Needs": ("1 cpu for train-worker-0",), "Nodes": ("4 of 4 cpu",)},
        fixes=("add-node",),
    ),
}
