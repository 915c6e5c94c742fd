"""The cases of the rule claim-unusable, each with its expected findings."""

from tests.findings.rules.objects import TWO, USES_CLAIM, Case, claim, storage_class, volume
from tests.findings.sets import (
    cluster,
    document,
    node,
    workload,
)

CASES: dict[str, Case] = {
    "two nodes for one disk": (
        cluster(
            node("a"),
            node("b"),
            storage_class("WaitForFirstConsumer"),
            document("storage.k8s.io/v1", "CSIDriver", {"name": "disk.csi.example.com"}, spec={}),
        ),
        [claim(), workload("Deployment", "x", 2, "3", volumes=USES_CLAIM)],
        [
            (
                "claim-unusable",
                "Deployment prod/x",
                "1 of the 2 pods of Deployment prod/x would not start: its volume is attached to "
                "another node",
            )
        ],
    ),
    "a claim that does not exist": (
        TWO,
        [workload("Deployment", "x", 1, "1", volumes=USES_CLAIM)],
        [
            (
                "claim-unusable",
                "Deployment prod/x",
                "the only pod of Deployment prod/x would not get a node: its claim c does not "
                "exist",
            )
        ],
    ),
    "a claim whose class does not exist": (
        TWO,
        [claim(), workload("Deployment", "x", 1, "1", volumes=USES_CLAIM)],
        [
            (
                "claim-unusable",
                "Deployment prod/x",
                "the only pod of Deployment prod/x would not get a node: its claim c needs "
                "StorageClass disk, which does not exist",
            )
        ],
    ),
    "a claim larger than the only volume": (
        cluster(
            node("a"), storage_class("Immediate", "kubernetes.io/no-provisioner"), volume("1Mi")
        ),
        [claim(), workload("Deployment", "x", 1, "1", volumes=USES_CLAIM)],
        [
            (
                "claim-unusable",
                "Deployment prod/x",
                "the only pod of Deployment prod/x would not get a node: no PersistentVolume is "
                "available for its claim c",
            )
        ],
    ),
}
