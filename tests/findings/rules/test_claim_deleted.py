"""The rule claim-deleted."""

import pytest

from kschedx.cli.main import run
from tests.findings.rules.cases.claim_deleted import CASES, claim
from tests.findings.sets import found, workload


@pytest.mark.parametrize("name", CASES)
def test_findings(name: str) -> None:
    snapshot, parts, expected = CASES[name]

    assert found(snapshot, *parts) == expected


@pytest.mark.parametrize(
    ("options", "code"),
    [
        ("--prune", 1),
        ("--prune --accept=data-loss=pvc/prod/data", 0),
        ("--prune --severity=claim-deleted=note", 0),
        ("--prune --severity=claim-deleted=note --fail-on=unsafe", 1),
        ("--no-prune", 0),
    ],
)
def test_pruned_claim_fails_the_check_unless_accepted(tmp_path, options: str, code: int) -> None:
    new, old = tmp_path / "new.yaml", tmp_path / "old.yaml"
    new.write_text(workload("Deployment", "web", 1, "1"))
    old.write_text(new.read_text() + claim("data"))

    assert run(["check", str(new), f"--base={old}", "--no-cluster", *options.split()]) == code
