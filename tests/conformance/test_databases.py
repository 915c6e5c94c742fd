"""Upgrades, deadlocks and pasted fixes, against records of the whole database operators."""

from pathlib import Path

import pytest

from kschedx.model.ecosystem.pod_replacement import REPLACEMENTS
from tests.judges.databases.compare import differences
from tests.judges.databases.generate import KINDS
from tests.judges.operators.record import read

FOLDER = Path(__file__).parents[1] / "fixtures" / "conformance" / "databases"


def test_exactly_the_judged_operators_count_as_compared():
    judged = {(version.partition("/")[0], kind) for version, kind in KINDS.values()}
    compared = {key for key, row in REPLACEMENTS.items() if row.is_model_verified}

    assert compared == {key for key in judged if REPLACEMENTS[key].deletes_pods}


@pytest.mark.parametrize("operator", KINDS)
def test_upgrades_end_as_with_the_real_operator(operator, tmp_path):
    records = read(FOLDER / f"{operator}.jsonl.gz")

    assert [
        (record["id"], said) for record in records for said in differences(record, tmp_path)
    ] == []
    assert all(any(key in record for record in records) for key in ("fixed", "rolled_back"))


@pytest.mark.parametrize("operator", KINDS)
def test_pasted_fix_stops_no_further_ready_pod(operator):
    records = read(FOLDER / f"{operator}.jsonl.gz")
    fixed = [
        record for record in records if record["paste"] in ("early", "late") and "fixed" in record
    ]

    assert fixed
    assert [each["id"] for each in fixed if each["lowest_with_fix"] < each["lowest"]] == []


def test_the_judge_notices_another_order_and_a_fix_that_fails(tmp_path):
    records = read(FOLDER / "zalando.jsonl.gz")
    whole = next(record for record in records if not record["trouble"] and record["deleted"][1:])
    stuck = next(record for record in records if "fixed" in record)

    whole["deleted"].reverse()
    stuck["fixed"] = stuck["after"]

    assert any(difference.startswith("order") for difference in differences(whole, tmp_path))
    assert [difference[:26] for difference in differences(stuck, tmp_path)] == [
        "the commands do not end it"
    ]
