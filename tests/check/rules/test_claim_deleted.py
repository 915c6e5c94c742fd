"""The rule claim-deleted."""

import pytest

from kschedx.cli.main import run
from tests.check.rules.cases import CLAIM, Case, claims
from tests.check.sets import cluster, document, existing_set, found, node, workload


def claim(name: str, **spec: str) -> str:
    metadata = {"name": name, "namespace": "prod"}
    return document("v1", "PersistentVolumeClaim", metadata, spec=CLAIM | spec)


def scaled_down(policy: str, reclaim: str = "Delete") -> tuple:
    workload_spec = claims("1Gi") | {"persistentVolumeClaimRetentionPolicy": {"whenScaled": policy}}
    volume = {"persistentVolumeReclaimPolicy": reclaim}
    stored = (
        existing_set("db", "1", "a", "a", workload_spec=workload_spec),
        claim("d-db-0"),
        claim("d-db-1", volumeName="v"),
        document("v1", "PersistentVolume", {"name": "v"}, spec=volume),
    )
    return cluster(node("a"), *stored), [
        workload("StatefulSet", "db", 1, "1", workload_spec=workload_spec)
    ]


def lost(data: str) -> list[tuple[str, str, str]]:
    name = "StatefulSet prod/db"
    why = f"its policy whenScaled is Delete, and the data would {data}"
    return [("claim-deleted", name, f"{name} would lose its claim d-db-1: {why}")]


CASES: dict[str, Case] = {
    "a replica that takes its claim along": (*scaled_down("Delete"), lost("be deleted too")),
    "a volume that is retained": (
        *scaled_down("Delete", "Retain"),
        lost("stay in a released volume"),
    ),
    "a claim that is retained": (*scaled_down("Retain"), []),
}


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected


@pytest.mark.parametrize(
    ("options", "code"),
    [
        ("--prune --fail-on=not-checked", 0),
        ("--prune --severity=claim-deleted=error", 1),
        ("--no-prune --severity=claim-deleted=error", 0),
    ],
)
def test_pruned_claim_fails_the_check_only_on_request(tmp_path, options: str, code: int) -> None:
    new, old = tmp_path / "new.yaml", tmp_path / "old.yaml"
    new.write_text(workload("Deployment", "web", 1, "1"))
    old.write_text(new.read_text() + claim("data"))

    assert run(["check", str(new), f"--base={old}", "--no-cluster", *options.split()]) == code
