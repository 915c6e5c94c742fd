"""Upgrades by the real Helm, as `python -m tests.judges.helm` has recorded them."""

from collections import Counter

import pytest

from tests.case_files import FIXTURES
from tests.judges.helm.record import read
from tests.judges.helm.verdicts import NO_CLUSTER, UNDECIDED, verdicts

FOLDER = FIXTURES / "upgrades"
MAX_NOT_CHECKED = 0.05


@pytest.mark.slow
@pytest.mark.parametrize("name", ["helm-4.2.0", "helm-unwell-1.34"])
def test_check_has_no_false_pass_and_no_false_error_on_recorded_upgrades(tmp_path, name):
    records = read(FOLDER / f"{name}.jsonl.gz")
    found = [
        (record["seed"], how, said)
        for record in records
        for how, said in verdicts(record, tmp_path).items()
    ]
    unknown = Counter(how for _, how, said in found if said in UNDECIDED and how != NO_CLUSTER)

    assert {record["outcome"] for record in records} == {"completes", "refused", "stuck"}
    assert [each for each in found if each[2].startswith("false")] == []
    assert max(unknown.values(), default=0) <= MAX_NOT_CHECKED * len(records)


@pytest.mark.slow
@pytest.mark.parametrize(
    "record", read(FOLDER / "helm-failing-1.34.jsonl.gz"), ids=lambda record: record["seed"]
)
def test_workload_that_was_failing_or_shares_a_new_volume_is_at_risk(tmp_path, record):
    """The upgrade that completes deletes a workload, whose pods decide where a surge pod goes."""
    said = verdicts(record, tmp_path)["snapshot and base"]

    assert said == ("right" if record["outcome"] == "completes" else "at-risk")
