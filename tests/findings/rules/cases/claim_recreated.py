"""The cases of the rule claim-recreated, each with its expected findings."""

from tests.findings.rules.objects import CLAIM, RECREATED, Case
from tests.findings.sets import cluster, document, node, workload

NAME = "PersistentVolumeClaim prod/data"
WEB = workload("Deployment", "web", 1, "1")


def claim(metadata: dict | None = None, **spec: str) -> str:
    metadata = {"name": "data", "namespace": "prod", **(metadata or {})}
    return document("v1", "PersistentVolumeClaim", metadata, spec=CLAIM | spec)


BOUND = cluster(node("a"), claim(volumeName="v"))
CASES: dict[str, Case] = {
    "a claim that is replaced by force": (
        BOUND,
        [WEB, claim(RECREATED)],
        [
            (
                "claim-recreated",
                NAME,
                f"{NAME} would be deleted and created anew: a force option makes the deploy tool "
                "recreate it, and the volume and its data may be deleted too",
            )
        ],
    ),
    "a claim without a volume": (cluster(node("a"), claim()), [WEB, claim(RECREATED)], []),
    "a claim that is applied": (BOUND, [WEB, claim()], []),
}
