"""Upgrades by the real Helm, as `python -m tests.judges.helm` has recorded them."""

from operator import itemgetter

import pytest

from tests.case_files import FIXTURES
from tests.judges.helm.record import read
from tests.judges.helm.verdicts import NO_CLUSTER, UNDECIDED, verdicts

FOLDER = FIXTURES / "upgrades"
RECORDS = {name: read(FOLDER / f"{name}.jsonl.gz") for name in ("helm-4.2.0", "helm-unwell-1.34")}
UNDECIDED_WITH_DUMP_ALONE = {f"d-{n}" for n in (4, 53, 131, 143, 168, 174, 212, 213, 287, 290)}


@pytest.mark.parametrize("name", RECORDS)
def test_recordings_have_every_outcome(name):
    assert {record["outcome"] for record in RECORDS[name]} == {"completes", "refused", "stuck"}


@pytest.mark.parametrize(
    "record", [each for records in RECORDS.values() for each in records], ids=itemgetter("seed")
)
def test_check_has_no_false_pass_and_no_false_error_on_recorded_upgrades(tmp_path, record):
    found = verdicts(record, tmp_path)
    may_be_undecided = {NO_CLUSTER}
    if record["seed"] in UNDECIDED_WITH_DUMP_ALONE:
        may_be_undecided.add("dump alone")

    assert [how for how, said in found.items() if said.startswith("false")] == []
    assert {how for how, said in found.items() if said in UNDECIDED} <= may_be_undecided


@pytest.mark.parametrize(
    "record", read(FOLDER / "helm-failing-1.34.jsonl.gz"), ids=lambda record: record["seed"]
)
def test_workload_that_was_failing_or_shares_a_new_volume_is_at_risk(tmp_path, record):
    """The upgrade that completes deletes a workload, whose pods decide where a surge pod goes."""
    said = verdicts(record, tmp_path)["snapshot and base"]

    assert said == ("right" if record["outcome"] == "completes" else "at-risk")
