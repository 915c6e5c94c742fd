"""Every recorded case has the outcome that the real Kueue gave it, also from a saved snapshot."""

from pathlib import Path
from typing import Any, Final

import pytest

from kschedx.input.files.save import encode_snapshot, trim_snapshot
from kschedx.input.redact.redact import Redaction
from kschedx.model.api.kueue import KueueWorkload
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.kueue.replay import replay_admission
from tests.conformance.kueue import replay, snapshot_of
from tests.judges.kueue.compare import FIELDS, differences, lines
from tests.loading import read_text

VECTORS: Final = Path(__file__).parents[1] / "fixtures" / "conformance" / "kueue-0.19"
FAMILIES: Final = sorted(path.name.partition(".")[0] for path in VECTORS.glob("*.cases.jsonl.gz"))


def cases(family: str) -> list[Any]:
    return lines(VECTORS / f"{family}.cases.jsonl.gz")


def test_550_cases_are_recorded_beside_those_that_showed_bugs() -> None:
    assert sum(len(cases(family)) for family in FAMILIES if family != "found") == 550


@pytest.mark.parametrize("family", FAMILIES)
def test_replayed_cases_equal_the_recorded(family: str) -> None:
    pairs = zip(cases(family), lines(VECTORS / f"{family}.verdicts.jsonl.gz"), strict=True)
    found = {case["id"]: differences(want, replay(case), FIELDS) for case, want in pairs}

    assert {name: wrong[:3] for name, wrong in found.items() if wrong} == {}


def verdicts(snapshot: Snapshot) -> list[Any]:
    """What the replay decides, without names. A Workload is its position in the snapshot."""
    number = {key: n for n, key in enumerate(snapshot.all(KueueWorkload))}
    result = replay_admission(snapshot)
    return [
        sorted(
            (
                number[key],
                (
                    verdict.state,
                    verdict.obstacle,
                    verdict.queue_position,
                    number.get(verdict.blocking_workload_key),
                    len(verdict.admission_checks),
                ),
                [(each.count, sorted(each.requests.values())) for each in verdict.pod_sets],
                sorted(number[victim.key] for victim in verdict.victims),
                verdict.eviction.preemption if verdict.eviction else "",
                [part.gap for part in verdict.not_checked],
            )
            for key, verdict in round_.workloads.items()
        )
        for round_ in (result, *result.later_rounds(1))
    ]


@pytest.mark.parametrize("family", FAMILIES)
def test_saved_and_redacted_snapshots_give_the_same_verdicts(family: str) -> None:
    for case in cases(family):
        snapshot = snapshot_of(case)
        redaction = Redaction(snapshot)
        saved = encode_snapshot(trim_snapshot(snapshot))
        redacted = redaction.check_for_leaks(encode_snapshot(redaction.snapshot), ())
        expected = verdicts(snapshot)

        assert verdicts(read_text(b"".join(saved))) == expected, case["id"]
        assert verdicts(read_text(b"".join(redacted))) == expected, case["id"]
