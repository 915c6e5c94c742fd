"""The causes that an input without nodes shows beside the scheduler's message."""

import json

import pytest

from tests.form import form_faults
from tests.input.pasted.pieces import NO_VOLUME, PODS, Case, rejects, row
from tests.questions import ask
from tests.screens import flat

NOT_READY = rejects("1 node(s) had untolerated taint {node.kubernetes.io/not-ready: }", 1)
SYSTEM = f"{PODS}coredns-1  0/1  Pending  0  3h\nkube-apiserver-a  1/1  Running  0  3h\n"
CLAIM = (
    "Namespace: shop\nStorageClass:\nStatus: Pending\nVolume:\nCapacity:\nAccess Modes:\nEvents:\n"
    + row("FailedBinding", "no storage class is set", "persistentvolume-controller", "Normal")
)
POD = "Namespace: shop\nPriority: 0\nNode: \nStatus: Pending\nIP:\n"


def nominated(*claims):
    message = "Pod should schedule on: nodeclaim/{}"
    return "".join(row("Nominated", message.format(c), "karpenter", "Normal") for c in claims)


def replicas(nodes):
    """A Pending pod and a running one that keep apart, with a message that counts these nodes."""
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"a": "b"}}}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    message = f"0/{nodes} nodes are available: {nodes} Insufficient memory."
    failed = {"type": "PodScheduled", "status": "False", "message": message}
    states = {
        "db-0": ("n1", {"phase": "Running"}),
        "db-1": ("", {"phase": "Pending", "conditions": [failed]}),
    }
    pods = [
        {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": name, "uid": name, "labels": {"a": "b"}},
            "spec": {"containers": [{"name": "a"}], "affinity": apart, "nodeName": node},
            "status": status,
        }
        for name, (node, status) in states.items()
    ]
    return json.dumps(pods)


CASES = {
    "a replica on every node": Case(
        replicas(1),
        "Pod default/db-1 is Pending: its anti-affinity excludes the only node",
        ("db-0", "not enough free memory", "1. Add a node, run fewer replicas"),
    ),
    "a node without a replica": Case(
        replicas(2), "Pod default/db-1 is Pending: its scheduler reports", never=("anti-affinity",)
    ),
    "a claim beside a pod without volumes": Case(
        f"The claim:\n\n{CLAIM}\nThe pod:\n\n{POD}",
        "The pod is Pending: the claim in the input has no StorageClass",
        ("does not show that the pod uses this claim",),
    ),
    "one new node after another": Case(
        rejects("2 Too many pods") + nominated("a-1", "a-2"),
        "The pod is Pending: Karpenter has expected it on 2 nodes",
        never=("Add a node",),
    ),
    "one new node": Case(
        rejects("2 Too many pods") + nominated("a-1", "a-1"), "The pod is Pending: its scheduler"
    ),
    "preemptions, and a namespace in a routine event": Case(
        "1m  Normal  TaintManagerEviction  pod/db-0  Cancelling deletion of Pod shop/db-0\n"
        "9m  Warning  FailedScheduling  pod/db-0  0/1 nodes are available: 1 Insufficient cpu.\n"
        "8m  Normal  Preempted  pod/db-0  Preempted by logs/agent-1 on node n1\n",
        "Pod shop/db-0 is Pending",
        ("preempted 8m ago by logs/agent-1",),
        ("TaintManagerEviction",),
    ),
    "a node that lacks only a volume": Case(
        rejects(f"3 Insufficient memory, {NO_VOLUME}", 5),
        "The pod is Pending: its scheduler reports \"node(s) didn't find available persistent",
        ("1. Check that the claim's StorageClass", "2. Or lower"),
    ),
    "no network plugin": Case(
        f"{SYSTEM}\n{NOT_READY}",
        "Pod default/coredns-1 is Pending: no node is ready, and the input has no pod of",
        ("1. Install a network plugin",),
    ),
    "a network plugin": Case(
        f"{SYSTEM}calico-node-x2k4m  1/1  Running  0  3h\n\n{NOT_READY}",
        "Pod default/coredns-1 is Pending: its scheduler reports",
        never=("Install",),
    ),
    "the name of an old predicate": Case(
        rejects("2 MatchNodeSelector"), "The pod is Pending", ("1. Correct the pod's nodeSelector",)
    ),
}


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_answer_has_what_the_input_shows(case, tmp_path):
    (file := tmp_path / "input").write_text(case.text)

    _, screen, _ = ask("why", "-f", str(file))

    assert flat(screen).startswith(case.headline), screen
    assert [phrase for phrase in case.has if phrase not in flat(screen)] == [], screen
    assert [phrase for phrase in case.never if phrase in flat(screen)] == [], screen
    assert form_faults(screen) == []


def test_verify_does_not_deny_a_message_that_it_cannot_compare(tmp_path):
    (file := tmp_path / "input").write_text(replicas(1))

    assert ask("verify", "-f", str(file))[1].startswith("No Pending pod could be compared")
