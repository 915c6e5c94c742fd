"""The steps that a diagnosis calls for, which no simulation can test."""

import pytest

from tests.advice.cards import in_why_and_try, of_new_workload, why
from tests.advice.objects import with_container
from tests.replay.simulate.clusters import deployment, node


def with_gpu(count):
    amounts = {"requests": {"nvidia.com/gpu": count}, "limits": {"nvidia.com/gpu": count}}
    return with_container(deployment("web", "1", ""), resources=amounts)


@in_why_and_try
def test_resource_that_no_node_reports_needs_its_device_plugin(command):
    card = of_new_workload(command, [node("n1")], with_gpu("1"))

    assert "device plugin" in card.fix("manual-step").action


def test_no_plugin_is_installed_if_the_node_reports_the_resource():
    host = node("n1")
    host["status"]["allocatable"]["nvidia.com/gpu"] = "1"

    card = why([host, *with_gpu("2")])

    assert card.shown
    assert not any("device plugin" in fix.action for fix in card.fixes)


@pytest.mark.parametrize(("nodes", "is_simulated"), [(["n1"], True), ([], False)])
def test_last_resort_is_only_for_a_request_that_no_simulated_fix_lowers(nodes, is_simulated):
    """Without a spare node, no request is low enough, since another pod fills the first one."""
    full = [node("full"), *deployment("other", "4", "full")]

    card = why([*full, *map(node, nodes), *deployment("web", "9", "")])

    lowering = [fix.codes for fix in card.shown if "request" in fix.action]
    assert lowering == ["lower-request" if is_simulated else "manual-step"]


def test_taint_in_the_autoscalers_event_is_no_mistake_if_the_pods_own_nodes_are_full():
    *web, pending = deployment("web", "3", "n1", "")
    event = {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": "no-scale-up", "namespace": "default"},
        "involvedObject": {"kind": "Pod", **pending["metadata"]},
        "reason": "NotTriggerScaleUp",
        "message": "pod didn't trigger scale-up: 1 node(s) had untolerated taint {team: ml}",
        "source": {"component": "cluster-autoscaler"},
    }

    reserved = node("n2", "1")
    reserved["spec"] = {"taints": [{"key": "team", "value": "ml", "effect": "NoSchedule"}]}

    card = why([node("n1"), reserved, *web, pending, event])

    (toleration,) = (fix for fix in card.fixes if fix.action.startswith("Add a toleration"))
    assert toleration.rule == "reserved-nodes"
