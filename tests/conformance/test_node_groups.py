"""Whether a new node of a group takes the pod: the real kube-scheduler has judged each case."""

from pathlib import Path

from tests.conformance.node_groups import answer
from tests.judges.kube_scheduler.compare import lines

RECORDED = Path(__file__).parents[1] / "fixtures" / "conformance" / "node-groups-1.35.jsonl.gz"


def test_fit_on_a_new_node_equals_the_real_scheduler() -> None:
    cases = lines(str(RECORDED))

    differ = [
        case["id"] for case in cases if (answer(case).expected_node is not None) != case["fits"]
    ]

    assert len(cases) >= 60
    assert differ == []
