"""Small clusters in which a phrase, an old event or a name invites a false statement."""

import json
import re
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.case_files import FIXTURES
from tests.diagnosis.leads import incidents
from tests.diagnosis.leads.incidents import (
    CRASHING,
    JUST_NOW,
    NEEDS,
    NOW,
    OLD,
    READY,
    TAKEN_AT,
    Raw,
    containers,
    event,
    failing,
    lease,
    made,
    node,
    pod,
    program,
    waiting,
)
from tests.forbidden import is_unsaid
from tests.form import form_faults, without_reports
from tests.questions import ask
from tests.screens import flat


class Case(NamedTuple):
    items: list[Raw]
    says: str
    never: str
    """A pattern that must not be outside the block "Also reported"."""
    target: str = "shop/web"


def pull_fails(message: str) -> list[Raw]:
    return [node(), pod(status=waiting("ErrImagePull", message), nodeName="n1")]


def widget(*conditions: Raw, generation: int = 1) -> list[Raw]:
    status = {"observedGeneration": 1, "conditions": list(conditions)}
    item = made("Widget", "w", {"generation": generation}, status=status)
    return [node(), item | {"apiVersion": "acme.io/v1"}]


def restarted_long_ago() -> list[Raw]:
    ended = {"terminated": {"exitCode": 1, "finishedAt": "2026-03-10T02:00:00Z"}}
    container = {"name": "main", "restartCount": 1, "state": {"running": {}}, "lastState": ended}
    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "False"}]}
    items = program("Deployment", "web", status | {"containerStatuses": [container]})
    return [node(), *items, event(items[-1], "Unhealthy", "Readiness probe failed: 503")]


def created_config_map() -> list[Raw]:
    return [*failing("FailedMount", 'configmap "cfg" not found'), made("ConfigMap", "cfg")]


def two_mounts() -> list[Raw]:
    items = failing("FailedMount", "hostPath type check failed: /var/app is not a directory")
    other = event(items[1], "FailedMount", 'secret "tls" not found', lastTimestamp=NOW)
    other["metadata"]["name"] = "another"
    return [*items, other]


def scale_up_of_unknown_program() -> list[Raw]:
    web = pod(nodeSelector={"pool": "batch"})
    return [node(), web, event(web, "ScaleUpRequested", "requested 1 node", type="Normal")]


def node_with_healthy_network() -> list[Raw]:
    host, *others = failing("FailedCreatePodSandBox", "context deadline exceeded")
    host["status"]["conditions"] = [
        {"type": "NetworkUnavailable", "status": "False", "reason": "CalicoIsUp"},
        {"type": "Ready", "status": "False", "message": "PLEG is not healthy"},
    ]
    return [host, *others]


def crashing_provisioner_beside_attacher() -> list[Raw]:
    attacher = program("Deployment", "ops/csi-attacher", READY)
    provisioner = program("Deployment", "ops/csi-provisioner", CRASHING)
    return [
        *NEEDS["attachment"][0],
        *attacher,
        *provisioner,
        lease("ops/csi-zelkor-io", provisioner[-1]["metadata"]["name"], OLD),
        lease("ops/external-attacher-leader-csi-zelkor-io", attacher[-1]["metadata"]["name"]),
    ]


def failed_node_group() -> list[Raw]:
    web = pod(**containers(cpu="6"))
    began = event(web, "TriggeredScaleUp", "pod triggered scale-up: [{big 3->4 (max: 9)}]")
    status = made("ConfigMap", "kube-system/cluster-autoscaler-status")
    failed = event(status, "FailedToScaleUpGroup", "Scale-up failed for group big: no machines")
    return [node(), web, began | {"type": "Normal", "lastTimestamp": JUST_NOW}, failed]


def warning_of_a_ready_agent() -> list[Raw]:
    agent = program("DaemonSet", "kube-system/oxbrim", READY)
    items = failing("FailedCreatePodSandBox", "failed to assign an IP address to container")
    return [*items, *agent, event(agent[-1], "MissingPermissions", "may not assign addresses")]


def pull_after_a_failed_mount() -> list[Raw]:
    *items, warning = failing("FailedMount", 'secret "tls" not found')
    pulling = event(items[1], "Pulling", type="Normal")
    return [*items, warning | {"lastTimestamp": JUST_NOW}, pulling]


def read_only_node() -> list[Raw]:
    host, *others = failing("FailedCreatePodSandBox", "hook failed")
    host["status"]["conditions"].append({"type": "ReadonlyFilesystem", "status": "True"})
    return [host, node("n2"), node("n3"), *others]


def pull_with_a_back_off() -> list[Raw]:
    web = pod(status=waiting("ImagePullBackOff", 'Back-off pulling image "app:1"'), nodeName="n1")
    return [node(), web, event(web, "Failed", "manifest unknown", count=6)]


REJECTED = {"type": "Ready", "status": "False", "reason": "InvalidSpec", "observedGeneration": 3}
CASES = {
    "a missing credential helper": Case(
        pull_fails('error getting credentials - err: exec: "helper": executable file not found'),
        "error getting credentials",
        "^[^.]*registry",
    ),
    "a full content store": Case(
        pull_fails("mkdir /var/lib/containerd/ingest/9c2e: permission denied"),
        "mkdir /var/lib/containerd/ingest/9c2e: permission denied",
        "^[^.]*registry",
    ),
    "the end of a long error": Case(
        failing("FailedMount", f"{'a wrapper failed: ' * 30}an IAM role must be associated"),
        "an IAM role must be associated",
        "probably",
    ),
    "one restart eight hours ago": Case(
        restarted_long_ago(), "Readiness probe failed", "crash|--previous", "deploy/web"
    ),
    "an event that the objects refute": Case(
        created_config_map(), "shop/web is Pending on n1: the kubelet has not created its", "cfg"
    ),
    "a refusal that is not about permissions": Case(
        failing("FailedMount", "volumeattachments is forbidden: exceeded quota: disks"),
        r"exceeded quota.*1\. Read the log",
        "permissions",
    ),
    "two failing volumes": Case(
        two_mounts(),
        "is not a directory.*secret 'tls'|secret 'tls'.*is not a directory",
        "probably",
    ),
    "a familiar Warning": Case(
        failing("Failed", "Error: failed to reserve container name"),
        "failed to reserve container name",
        r"1\. Delete",
    ),
    "an unknown autoscaler": Case(scale_up_of_unknown_program(), "requested 1 node", "will not"),
    "the generation of a condition": Case(
        widget(REJECTED, generation=3), "InvalidSpec", "not seen|not reconciled", "widget/w"
    ),
    "a condition with 'fail' in its type": Case(
        widget({"type": "FailoverReady", "status": "True"}),
        "FailoverReady=True",
        "that error of",
        "widget/w",
    ),
    "a condition that is bad if it is true": Case(
        widget({"type": "NotReady", "status": "True", "reason": "Timeout"}),
        "describe widget.acme.io w",
        "NotReady=False",
        "widget/w",
    ),
    "a condition that is good if it is false": Case(
        node_with_healthy_network(), "PLEG is not healthy", "CalicoIsUp"
    ),
    "the Lease of the provisioner": Case(
        crashing_provisioner_beside_attacher(), "csi-attacher", "csi-provisioner"
    ),
    "a node group that has failed since": Case(
        failed_node_group(), "failed for group big", "is adding|Wait for"
    ),
    "a Warning of a Ready agent": Case(
        warning_of_a_ready_agent(), "may not assign addresses", "oxbrim"
    ),
    "a mount that has succeeded since": Case(pull_after_a_failed_mount(), "pulling", "FailedMount"),
    "a condition that only this node has": Case(
        read_only_node(), "ReadonlyFilesystem=True", "Readonly"
    ),
    "the count of an event": Case(pull_with_a_back_off(), "Failed 6 times", "BackOff 6 times"),
    "a long value after the cause": Case(
        failing("FailedMount", f"{'a wrapper failed: ' * 6}is mounted twice: {{{'/path ' * 50}}}"),
        "is mounted twice",
        "/path",
    ),
    "a Lease without a Node": Case(
        [pod(), lease("kube-node-lease/n1", "n1")], "n1 has a Lease but no Node", "probably"
    ),
}


def answer(case: Case, folder: Path, *options: str) -> str:
    file = incidents.save(folder, case.items, {TAKEN_AT: NOW})
    return ask("why", case.target, "-n", "shop", "--complete", "-f", file, *options).out


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_answer_says_no_more_than_the_cluster(case: Case, tmp_path: Path) -> None:
    screen = answer(case, tmp_path)

    assert re.search(case.says, flat(screen)), screen
    assert is_unsaid(case.never, flat(without_reports(screen)), case.items), screen
    assert form_faults(screen) == []


def test_every_form_has_the_other_reports(tmp_path: Path) -> None:
    case = CASES["an unknown autoscaler"]

    (report,) = json.loads(answer(case, tmp_path, "-o", "json"))["alsoReported"]["items"]

    assert (report["kind"], report["source"]["kind"]) == ("reported", "Event")
    assert "ScaleUpRequested" in report["text"]
    assert "Also reported" in answer(case, tmp_path, "-o", "html")


def test_a_refuted_event_is_among_the_earlier_reports(tmp_path: Path) -> None:
    report = json.loads(answer(CASES["an event that the objects refute"], tmp_path, "-o", "json"))

    (earlier,) = report["alsoReported"]["earlier"]

    assert "configmap 'cfg' not found" in earlier["text"]
    assert report["alsoReported"]["items"] == []


@pytest.mark.parametrize(("replicas", "shown"), [(1, ["new", "old"]), (0, ["new"])])
def test_the_warnings_of_a_replaced_replica_set_come_last(
    tmp_path: Path, replicas: int, shown: list[str]
) -> None:
    web, new, *pods = program("Deployment", "web", CRASHING)
    old = made("ReplicaSet", "web-old", incidents.owned_by(web), spec=new["spec"])
    old["spec"] = new["spec"] | {"replicas": replicas}
    for number, each in enumerate((old, new), 1):
        each["metadata"]["annotations"] = {"deployment.kubernetes.io/revision": str(number)}
    pods += [pod("web-old-x", READY, incidents.owned_by(old), nodeName="n1")] * replicas
    events = event(old, "Odd", "old"), event(new, "Odd", "new")
    case = Case([node(), web, old, new, *pods, *events], "", "", "deploy/web")

    items = json.loads(answer(case, tmp_path, "-o", "json"))["alsoReported"]["items"]

    assert [each["text"].split('"')[1] for each in items] == shown


def test_a_replica_set_in_its_backoff_is_woken(tmp_path: Path) -> None:
    web, replica_set = program("Deployment", "web", READY, nodes=())
    refusal = 'pods "web-x" is forbidden: no PriorityClass with name high was found'
    items = [node(), web, replica_set, event(replica_set, "FailedCreate", refusal)]
    created = made("PriorityClass", "high", value=1)

    screen = answer(Case([*items, created], "", "", "deploy/web"), tmp_path)

    assert "kubectl annotate replicaset/web-5d8f7c9b6d -n shop --overwrite retried-at=" in screen
    assert form_faults(screen) == []


FILES = {
    "anti-affinity-job": ("Found pod batch on n1", "waits until|It (will|may) fix"),
    "competitors-other-pool": ("too little free cpu", "other pods wait"),
    "competitors-other-resource": ("no free GPUs", "other pods wait"),
    "configmap-exists": ("has not created its containers", "does not exist|[.] Create"),
    "mount-secret-kind": ("cannot be mounted.*vault secret", "does not exist|[.] Create"),
    "provisioner-is-working": ("is overdue.*has started", "is not running|does not exist"),
    "registry-down-blames-revision": (r"1\. Check the registry's name", "(?i)revision 2"),
    "small-limit-unrelated-error": ("failed to reserve sandbox name", "memory limit"),
    "vertical-autoscaler-boost": (r"1\. Lower startupBoost", "maxAllowed"),
    "worker-removed": ("has the control-plane taint", "(?i)no worker"),
}
"""For each cluster in tests/fixtures/overstated, what the screen says and what it must not."""


@pytest.mark.parametrize("name", FILES)
def test_answer_about_a_file_says_no_more_than_the_cluster(name: str) -> None:
    says, never = FILES[name]
    file = FIXTURES / "overstated" / f"{name}.yaml"

    screen = ask("why", "shop/web-1", "--complete", "-f", str(file)).out

    assert re.search(says, flat(screen)), screen
    assert is_unsaid(never, flat(without_reports(screen)), file.read_text()), screen
