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
