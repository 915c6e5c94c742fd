"""The work that further orders of events may take."""

from unittest.mock import patch

from kschedx.replay.simulate import sampling
from tests.changes.detection.manifests import deployment, named, running, saved
from tests.questions import ask


@patch("kschedx.replay.simulate.pod_limit.MAX_PODS_OF_HUGE_WORKLOAD", 120)
def test_a_workload_beyond_the_limit_of_pods_is_simulated_in_few_orders(tmp_path):
    cluster = running(tmp_path, named(deployment(), "web"))
    huge = deployment(replicas=2**31 - 1, priorityClassName="system-cluster-critical")

    with patch.object(
        sampling, "combine_across_orders", wraps=sampling.combine_across_orders
    ) as joined:
        answer = ask("check", str(saved(tmp_path, huge)), *cluster)

    assert "error[unschedulable]" in answer.out
    assert "error[preempts]" in answer.out
    assert 1 < max(len(call.args[0]) for call in joined.call_args_list) <= 3
