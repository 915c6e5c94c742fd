import pytest

from kschedx.model.api.release import Release
from kschedx.replay.engine.causes.never_tried import SchedulingGated
from kschedx.replay.schedulers.kube.plugins.scheduling_gates import SchedulingGates
from tests.builders import cluster, pod_view

RULE = SchedulingGates.from_args({}, Release())


@pytest.mark.parametrize(
    ("gates", "expected"),
    [
        pytest.param([], [], id="no gates"),
        pytest.param(["a.example/quota"], [SchedulingGated(("a.example/quota",))], id="one"),
        pytest.param(["b", "a"], [SchedulingGated(("b", "a"))], id="several, in the pod's order"),
    ],
)
def test_gates_hold_a_pod(gates: list[str], expected: list[SchedulingGated]) -> None:
    waiting = pod_view(spec={"schedulingGates": [{"name": gate} for gate in gates]})

    assert list(RULE.hold(waiting, cluster())) == expected
