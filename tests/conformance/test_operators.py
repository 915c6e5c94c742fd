"""The pods that `check` derives and the patches of fixes, against records of real operators."""

from collections import Counter
from pathlib import Path

import pytest

from kschedx.model.ecosystem.compared_operators import COMPARED_OPERATORS
from tests.judges.eck.compare import real_rounds, simulated_rounds
from tests.judges.operators.compare import EQUAL, NOT_CHECKED, WRONG, verdicts
from tests.judges.operators.generate import KINDS
from tests.judges.operators.record import read

FOLDER = Path(__file__).parents[1] / "fixtures" / "conformance" / "operators"


def test_exactly_the_judged_kinds_count_as_compared():
    assert set(COMPARED_OPERATORS) == {
        (row[1].partition("/")[0], kind) for kind, row in KINDS.items()
    }


@pytest.mark.parametrize("kind", KINDS)
def test_pods_and_patches_are_those_of_the_real_operator(kind, tmp_path):
    records = read(FOLDER / f"{kind}.jsonl.gz")

    found = [(each["seed"], verdict) for each in records for verdict in verdicts(each, tmp_path)]

    assert [(seed, verdict.details) for seed, verdict in found if verdict.outcome == WRONG] == []
    counts = Counter((verdict.about, verdict.outcome) for _, verdict in found)
    # A patch that the operator refused stays in its record, so that printing it again is wrong.
    fixes = (fix for each in records for trial in each["trials"] for fix in trial["fixes"].values())
    recorded = sum("refusal" not in fix for fix in fixes)
    assert counts["patch", EQUAL] == recorded + sum(len(each["drains"]) for each in records)
    for about in ("new", "changed"):
        assert counts[about, EQUAL] > 2 * counts[about, NOT_CHECKED]


def test_no_patch_removes_a_node_affinity_if_the_operator_then_adds_its_own(tmp_path):
    (record,) = read(FOLDER / "zone-added-again.jsonl.gz")

    assert {verdict.outcome for verdict in verdicts(record, tmp_path)} == {EQUAL}


def test_fewer_shards_with_more_replicas_are_not_checked(tmp_path):
    records = read(FOLDER / "fewer-shards.jsonl.gz")

    found = [
        verdict
        for each in records
        for verdict in verdicts(each, tmp_path)
        if verdict.about == "changed"
    ]

    assert [verdict.outcome for verdict in found] == [NOT_CHECKED] * 2


def test_running_shards_keep_their_own_spread_constraints(tmp_path):
    (record,) = read(FOLDER / "spread-by-shard.jsonl.gz")

    assert [
        verdict.outcome for verdict in verdicts(record, tmp_path) if verdict.about == "changed"
    ] == [EQUAL]


def test_order_of_replacement_is_that_of_eck():
    records = read(FOLDER / "eck-order.jsonl.gz")

    assert [*map(simulated_rounds, records)] == [*map(real_rounds, records)]


def test_the_judge_notices_another_pod_and_another_effect_of_a_patch(tmp_path):
    record = next(
        recorded for recorded in read(FOLDER / "postgresql.jsonl.gz") if recorded["trials"]
    )
    patched = next(iter(record["trials"][0]["fixes"].values()))

    for made in (record["new"], patched):
        made["sets"][0]["spec"]["tolerations"] = [{"key": "other", "operator": "Exists"}]

    assert {
        verdict.about for verdict in verdicts(record, tmp_path) if verdict.outcome == WRONG
    } >= {
        "new",
        "patch",
    }
