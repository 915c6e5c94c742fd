"""The cases of the rule claim-deleted, each with its expected findings."""

from tests.findings.rules.objects import CLAIM, Case, claims
from tests.findings.sets import cluster, document, existing_set, node, workload


def claim(name: str, **spec: str) -> str:
    metadata = {"name": name, "namespace": "prod"}
    return document("v1", "PersistentVolumeClaim", metadata, spec=CLAIM | spec)


def scaled_down(policy: str, reclaim: str = "Delete") -> tuple:
    workload_spec = claims("1Gi") | {"persistentVolumeClaimRetentionPolicy": {"whenScaled": policy}}
    volume = {"persistentVolumeReclaimPolicy": reclaim}
    stored = (
        existing_set("db", "1", "a", "a", workload_spec=workload_spec, mounted="d"),
        claim("d-db-0"),
        claim("d-db-1", volumeName="v"),
        document("v1", "PersistentVolume", {"name": "v"}, spec=volume),
    )
    return cluster(node("a"), *stored), [
        workload("StatefulSet", "db", 1, "1", workload_spec=workload_spec, mounted="d")
    ]


def lost(data: str) -> list[tuple[str, str, str]]:
    name = "StatefulSet prod/db"
    why = f"its policy whenScaled is Delete, and {data}"
    return [("claim-deleted", name, f"{name} would lose its claim d-db-1: {why}")]


CASES: dict[str, Case] = {
    "a replica that takes its claim along": (
        *scaled_down("Delete"),
        lost("the volume and its data would be deleted too, as its reclaim policy is Delete"),
    ),
    "a volume that is retained": (
        *scaled_down("Delete", "Retain"),
        lost("the data would stay in a released volume, which a new claim does not get"),
    ),
    "a claim that is retained": (*scaled_down("Retain"), []),
}
