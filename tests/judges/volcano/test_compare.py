"""The comparison rejects another error, and an outcome that mixes two recorded runs."""

import pytest

from tests.judges.volcano.compare import ERRORS, Object, differences

[(PANIC, CRASH)] = ERRORS.items()
BINDS = {"binds": {"a": "n1"}, "evictions": [], "pipelined": {}}
EVICTS = {"binds": {}, "evictions": ["b"], "pipelined": {"a": "n1"}}
VARIED = {field: {"set": [BINDS[field], EVICTS[field]]} for field in BINDS}
RECORD = {"id": "x", "cycles": [VARIED, VARIED], "outcomes": [[BINDS, BINDS], [EVICTS, EVICTS]]}


def replay(*cycles: Object, by_chance: bool = True) -> Object:
    return {"id": "x", "cycles": [{**cycle, "by_chance": by_chance} for cycle in cycles]}


def test_each_recorded_run_is_accepted() -> None:
    assert differences(RECORD, replay(BINDS, BINDS)) == []
    assert differences(RECORD, replay(EVICTS, EVICTS)) == []


def test_fields_or_cycles_from_different_runs_are_rejected() -> None:
    assert differences(RECORD, replay({**BINDS, "evictions": ["b"]}, BINDS))
    assert differences(RECORD, replay(BINDS, EVICTS))


def test_random_outcome_is_rejected_if_the_replay_calls_it_certain() -> None:
    assert differences(RECORD, replay(BINDS, BINDS, by_chance=False))


@pytest.mark.parametrize(
    ("want", "got", "equal"),
    [
        ({"error": [PANIC]}, {"error": CRASH}, True),
        ({"error": [PANIC]}, {"error": "the configuration cannot be read"}, False),
        ({"error": ["another panic"]}, {"error": CRASH}, False),
        ({"error": [PANIC]}, {"cycles": []}, False),
        ({"cycles": []}, {"error": CRASH}, False),
    ],
)
def test_error_must_match_the_recorded_error(want: Object, got: Object, equal: bool) -> None:
    assert (differences({"id": "x", **want}, {"id": "x", **got}) == []) is equal
