"""Texts that show little: a lone message of an autoscaler, or events without their pod."""

import pytest

from tests.form import form_faults
from tests.input.pasted.pieces import PODS, Case, rejects, row
from tests.questions import ask
from tests.screens import flat

DECLINED = "pod didn't trigger scale-up: "
AT_MAXIMUM = f"{DECLINED}2 max node group size reached"
NO_GROUP = "The pod is Pending: Cluster Autoscaler adds no node"
NO_POOL = "The pod is Pending: Karpenter adds no node"
FAILED = "Failed to schedule pod, "
POOL = 'incompatible with nodepool "main", daemonset overhead={"cpu":"100m","pods":"1"}, '
SPREAD = (
    f"{FAILED}{POOL}unsatisfiable topology constraint for topology spread, key=rack "
    "(counts = a: 2 b: 0 , podDomains = rack Exists, nodeDomains = rack In [a]"
)
SELECTOR = "node(s) didn't match Pod's node affinity/selector"
PORTS = "node(s) didn't have free ports for the requested pod ports"
SCHEDULER = "The pod is Pending: its scheduler reports"
OLD_POD = "gate-5c6d7f8b9c-b7k2x  1/1  Running  0  3d\n"
NEW_POD = "gate-7d8f9b4c5d-m4n6p  0/1  Pending  0  2m\n"
GATE = "Pod default/gate-7d8f9b4c5d-m4n6p is Pending"
MANIFEST = (
    "\n$ cat pod.yaml\nkind: Pod\nmetadata: {name: ledger}\nspec:\n  containers: [{name: a}]\n"
)
CREATED = "20s  Normal  SuccessfulCreate  daemonset/agent  Created pod: agent-b7k2x\n"
ON_NODE = "Node:             n1/192.0.2.1\nNode-Selectors:              <none>\n"
NO_NODE = ON_NODE.replace("n1/192.0.2.1", "<none>")
GREP = "$ kubectl describe pods -A | grep -i node\n"
OLD_FAILURE = row("FailedScheduling", "0/1 nodes are available: 1 Too many pods.", "scheduler")
GROUP = "pod group is not ready, {0} Pending, {0} minAvailable; Pending: {0} Unschedulable"


def declined(message):
    return row("NotTriggerScaleUp", message, "cluster-autoscaler", "Normal")


def listed_failure(pod):
    message = f"0/4 nodes are available: 1 Too many pods, 3 {SELECTOR}."
    return f"10s  Warning  FailedScheduling  pod/{pod}  {message}\n"


CASES = {
    # Cluster Autoscaler
    "a group at its maximum, below prose": Case(
        f"My pod has this event.\n\n{AT_MAXIMUM}\n",
        f"{NO_GROUP}, as a node group is at its maximum size.",
        ("1. Raise the maximum size of a node group that suits the pod",),
    ),
    "a quotation in a sentence": Case(
        f'It says "{AT_MAXIMUM}". Is it in backoff after failed scale-up?\n',
        f"{NO_GROUP}, as a node group is at its maximum size.",
        never=("backoff",),
    ),
    "a curly apostrophe": Case(AT_MAXIMUM.replace("'", "\u2019"), NO_GROUP),
    "groups with different reasons": Case(
        f"{DECLINED}3 {SELECTOR}, 1 in backoff after failed scale-up\n",
        f"{NO_GROUP}, as a node group pauses after a failed scale-up.",
        ("a node group lacks the labels that the pod selects",),
    ),
    "an old release": Case(
        "pod didn't trigger scale-up (it wouldn't fit if a new node is added): 2 Insufficient cpu",
        f"{NO_GROUP}, as a new node would have too little cpu.",
    ),
    "a limit of the cluster": Case(
        f"{DECLINED}1 max cluster cpu, memory limit reached",
        f"{NO_GROUP}, as a limit for the whole cluster is reached.",
    ),
    "no reason": Case(DECLINED, f"{NO_GROUP}.", ("Check that a new node of some node group",)),
    "a scale-up": Case(
        "pod triggered scale-up: [{general 4->5 (max: 10)}]\n",
        "The pod is Pending: Cluster Autoscaler has announced a node for it.",
    ),
    "a scale-up that fails": Case(
        "pod triggered scale-up: [{general 4->5 (max: 10)}]\nNode scale up in zones us-east1-b "
        "associated with this pod failed: GCE quota exceeded.",
        "The pod is Pending: Cluster Autoscaler has failed to add a node, as a quota of the cloud",
    ),
    "a maximum beside a selector that no node matches": Case(
        rejects(f"2 {SELECTOR}") + declined(AT_MAXIMUM),
        SCHEDULER,
        ("1. Correct the pod's nodeSelector", "2 max node group size reached"),
        ("adds no node",),
    ),
    "a maximum beside a claim without a volume": Case(
        rejects("pod has unbound immediate PersistentVolumeClaims") + declined(AT_MAXIMUM),
        SCHEDULER,
        never=("Raise the maximum",),
    ),
    "a maximum before the pod got its node": Case(
        f"Events:\n{declined(AT_MAXIMUM)}"
        + row("Scheduled", "Successfully assigned shop/web to n1", "default-scheduler", "Normal")
        + row("Failed", 'Failed to pull image "web:1": not found'),
        "Pod shop/web is Pending on n1",
        never=("adds no node",),
    ),
    # Karpenter
    "a spread rule beside the scheduler's message": Case(
        rejects(f"1 Insufficient cpu, 2 {SELECTOR}", 3)
        + row("FailedScheduling", SPREAD, "karpenter"),
        f'{SCHEDULER} "Insufficient cpu", and Karpenter adds no node, as no new node would meet '
        "the pod's spread rule for rack.",
        ("1. Let a NodePool offer the value of rack", "key=rack", "2. Or lower the pod's request"),
        ("[hidden]", "Also reported"),
    ),
    "limits": Case(
        f'{FAILED}all available instance types exceed limits for nodepool: "main"',
        f"{NO_POOL}, as a NodePool is at its limits.",
        ("kubectl describe nodepools",),
        ("of the scheduler",),
    ),
    "no instance type, wrapped": Case(
        f'{FAILED}{POOL}\nno instance type satisfied resources {{"cpu":"900"}}\n',
        f"{NO_POOL}, as a NodePool has no available instance type that suits the pod.",
    ),
    "a taint, without the start of the message": Case(
        f"{POOL}did not tolerate gpu=true:NoSchedule",
        f"{NO_POOL}, as a NodePool has a taint that the pod does not tolerate.",
    ),
    "an unknown label": Case(
        f'{FAILED}incompatible requirements, label "team" does not have known values',
        f"{NO_POOL}, as a NodePool does not offer the team that the pod needs.",
    ),
    "the scheduler's message after words like Karpenter's": Case(
        "Failed to schedule pod, 0/2 nodes are available: 2 Insufficient cpu.",
        SCHEDULER,
        never=("Karpenter",),
    ),
    "a nomination": Case(
        "Pod should schedule on: nodeclaim/main-x7k2p",
        "The pod may be Pending: Karpenter has announced a node for it.",
    ),
    # A DaemonSet's pod
    "the event of a DaemonSet that has created the pod": Case(
        CREATED + listed_failure("agent-b7k2x"),
        "Pod default/agent-b7k2x is Pending",
        (
            '"Too many pods" for its own node',
            "1. Free a pod slot on the pod's own node",
        ),
        ("add a node", "label a node"),
    ),
    "a pod that may be of a DaemonSet": Case(
        CREATED + listed_failure("other-m4n6p"),
        "Pod default/other-m4n6p is Pending",
        ("1. Add a node", "if this is a DaemonSet's pod, only its own node counts"),
    ),
    "a pod whose name shows a Deployment": Case(
        listed_failure("gate-7d8f9b4c5d-m4n6p"), GATE, never=("DaemonSet",)
    ),
    # A host port
    "a host port in a rollout": Case(
        f"{PODS}{OLD_POD}{NEW_POD}{rejects(f'1 {PORTS}', 1)}",
        GATE,
        ("gate-5c6d7f8b9c-b7k2x is of an older revision", "1. Let the rollout of gate stop an old"),
    ),
    "a host port of a replica of the same revision": Case(
        f"{PODS}{OLD_POD.replace('5c6d7f8b9c', '7d8f9b4c5d')}{NEW_POD}{rejects(f'1 {PORTS}', 1)}",
        GATE,
        never=("rollout",),
    ),
    "a host port of an old pod that already stops": Case(
        f"{PODS}{OLD_POD.replace('Running', 'Terminating')}{NEW_POD}{rejects(f'1 {PORTS}', 1)}",
        GATE,
        never=("rollout",),
    ),
    # Events beside a manifest
    "a manifest without the rule that the event blames": Case(
        rejects("2 node(s) didn't match pod anti-affinity rules") + MANIFEST,
        SCHEDULER,
        never=("ledger",),
    ),
    "the manifest of a static pod that runs": Case(
        f"{rejects('2 Insufficient cpu')}\n{PODS}ledger-n1  1/1  Running  0  2h\n{MANIFEST}",
        SCHEDULER,
        never=("ledger",),
    ),
    "a manifest that fits the event": Case(
        rejects("2 Insufficient cpu") + MANIFEST,
        "Pod default/ledger is Pending",
        ("assuming that the text without a name is about the manifest of ledger",),
    ),
    # What grep leaves of several pods
    "pods that all have a node": Case(
        f"{GREP}{ON_NODE}{OLD_FAILURE}{ON_NODE}", "No pod is Pending in the input."
    ),
    "one pod without a node": Case(
        f"{GREP}{ON_NODE}{OLD_FAILURE}{NO_NODE}{OLD_FAILURE}{ON_NODE}", SCHEDULER
    ),
    "one pod without a node or events": Case(
        f"{GREP}{ON_NODE}{OLD_FAILURE}{ON_NODE}{NO_NODE}", "The pod is Pending"
    ),
    # Volcano
    "a pod group of one": Case(
        row("FailedScheduling", GROUP.format(1), "volcano"),
        SCHEDULER,
        ("1. Check that the group's queue has enough quota left",),
        ("1 pods", "lower its minAvailable", "fit"),
    ),
    "a pod group of one that no node has room for": Case(
        row(
            "FailedScheduling",
            f"{GROUP.format(1)}. 0/2 nodes are unavailable: 2 Insufficient cpu.",
            "volcano",
        ),
        SCHEDULER,
        ("needs only one pod, but cpu is short",),
        ("lower its minAvailable",),
    ),
    "a pod group of eleven": Case(
        row("FailedScheduling", GROUP.format(11), "volcano"),
        SCHEDULER,
        ("needs 11 pods at once", "the group's queue"),
    ),
}


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_fragment_gets_its_answer(case, tmp_path):
    (file := tmp_path / "text").write_text(case.text)

    _, screen, notes = ask("why", "-f", str(file))

    told = flat(f"{screen}{notes}").replace(str(file), "")
    assert flat(screen).startswith(case.headline), screen + notes
    assert [phrase for phrase in case.has if phrase not in told] == [], screen
    assert [phrase for phrase in case.never if phrase.lower() in told.lower()] == [], screen
    assert form_faults(screen) == []


def test_prose_without_a_known_message_gets_the_list_of_what_is_read(tmp_path):
    (file := tmp_path / "text").write_text("My pod has this event.\n\nit says: no: never\n")

    _, _, error = ask("why", "-f", str(file))

    assert "error[not-yaml]" in error
    assert "messages of the scheduler or an autoscaler" in flat(error)
