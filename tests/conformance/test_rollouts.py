"""Every recorded rollout ends in the simulation as it ended on the real control plane."""

import gzip
import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from tests.conformance.rollouts import simulate
from tests.judges.live.compare_rollouts import differences

RECORDED = Path(__file__).parents[1] / "fixtures" / "conformance"


def _records(name: str) -> list[Mapping[str, Any]]:
    with gzip.open(RECORDED / name, "rt") as lines:
        return [json.loads(line) for line in lines]


@pytest.mark.parametrize(
    "record",
    [*_records("rollouts-1.35.jsonl.gz"), *_records("rollouts-more-1.35.jsonl.gz")],
    ids=lambda record: record["id"],
)
def test_simulated_rollout_ends_as_recorded(record: Mapping[str, Any]) -> None:
    assert differences(record, simulate(record, "1.35", {})) == []


@pytest.mark.parametrize(
    "record", _records("rollouts-gated-1.35.jsonl.gz"), ids=lambda record: record["id"]
)
def test_simulated_rollout_ends_as_recorded_with_max_unavailable(record: Mapping[str, Any]) -> None:
    gates = {"MaxUnavailableStatefulSet": True}

    assert differences(record, simulate(record, "1.35", gates)) == []


@pytest.mark.parametrize(
    ("version", "record"),
    [
        (version, record)
        for version in ("1.37", "1.38")
        for record in _records(f"rollouts-gated-{version}.jsonl.gz")
    ],
    ids=lambda value: value if isinstance(value, str) else value["id"],
)
def test_simulated_rollout_ends_as_recorded_where_the_gate_is_on_by_default(
    version: str, record: Mapping[str, Any]
) -> None:
    assert differences(record, simulate(record, version, {})) == []
