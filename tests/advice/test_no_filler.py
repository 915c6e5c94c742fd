"""A card has no fix that cannot work, that gives the workload up, or that says nothing."""

import pytest

from tests.advice.cards import TODAY, YESTERDAY, applied, why
from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node

DESCRIBED_POD = """\
Name:             cruncher
Namespace:        shop
Node:             <none>
Status:           Pending
Containers:
  main:
    Image:  example.com/cruncher:1
    Requests:
      cpu:  {cpu}
Conditions:
  Type           Status
  PodScheduled   False
Node-Selectors:  <none>
Tolerations:     <none>
Events:
  Type     Reason            Age   From               Message
  ----     ------            ----  ----               -------
  Warning  FailedScheduling  40s   default-scheduler  0/3 nodes are available: {reasons}.
"""
DESCRIBED_NODE = """

Name:               {name}
Roles:              {role}
Labels:             kubernetes.io/hostname={name}
                    kubernetes.io/role={role}
Annotations:        <none>
Taints:             <none>
Unschedulable:      {cordoned}
Conditions:
  Type    Status
  ----    ------
  Ready   True
Capacity:
  cpu:     {cpu}
  pods:    110
Allocatable:
  cpu:     {cpu}
  pods:    110
Non-terminated Pods:  (0 in total)
Events:     <none>
"""


def answer_to_paste(tmp_path, request, other_reason, *, role="node", cpu=4):
    """Ask about a cordoned node with this role and size, beside two workers of 4 cpu."""
    reasons = f"1 node(s) were unschedulable, 2 {other_reason}"
    text = DESCRIBED_POD.format(cpu=request, reasons=reasons)
    text += DESCRIBED_NODE.format(name="a", role=role, cordoned="true", cpu=cpu)
    for name in "bc":
        text += DESCRIBED_NODE.format(name=name, role="node", cordoned="false", cpu=4)
    (tmp_path / "paste.txt").write_text(text)
    return " ".join(ask("why", "-f", str(tmp_path / "paste.txt")).out.split())


@pytest.mark.parametrize(("cordoned_cpu", "is_offered"), [(4, False), (16, True)])
def test_node_is_uncordoned_only_if_the_pod_would_fit_it(tmp_path, cordoned_cpu, is_offered):
    answer = answer_to_paste(tmp_path, 10, "Insufficient cpu", cpu=cordoned_cpu)

    assert ("uncordon" in answer.lower()) is is_offered


@pytest.mark.parametrize(("role", "first"), [("master", "didn't match"), ("node", "unschedulable")])
def test_cordoned_control_plane_is_not_the_first_reason(tmp_path, role, first):
    mismatch = "node(s) didn't match Pod's node affinity/selector"

    answer = answer_to_paste(tmp_path, 1, mismatch, role=role)

    assert first in answer.partition("1 other reason")[0]


@pytest.mark.parametrize(("node_created", "is_offered"), [(YESTERDAY, True), (TODAY, False)])
def test_workload_of_a_lost_node_is_not_removed_if_a_node_has_joined(node_created, is_offered):
    items = deployment("web", "1", "", nodeSelector={"kubernetes.io/hostname": "lost-machine"})
    items[-1]["metadata"]["creationTimestamp"] = "2026-03-01T20:00:00Z"
    other = node("n1")
    other["metadata"]["creationTimestamp"] = node_created
    ready = {"type": "Ready", "status": "True", "lastHeartbeatTime": TODAY}
    other["status"]["conditions"] = [ready]

    actions = [fix.action for fix in why([other, *items]).fixes]

    assert any("emove Deployment web" in action for action in actions) is is_offered


def test_field_in_the_wrong_place_of_two_workloads_is_moved():
    web, api = (deployment(name, "1", "n1")[0] for name in ("web", "api"))
    api["spec"]["template"]["spec"]["containers"][0]["name"] = "other"
    for item in (web, api):
        item["spec"]["template"]["spec"]["containers"][0]["imagePullSecrets"] = [{"name": "pull"}]

    card = applied([node("n1")], web, api)

    assert card.shown[0].action.startswith("Move imagePullSecrets to spec.template.spec")
