"""Pods that have a node: their diagnoses, from the cluster and from its snapshots."""

import json
from datetime import datetime
from pathlib import Path
from typing import Any

import msgspec
import pytest

from kschedx.answers.pending.watch import watch
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.input.files.save import encode_snapshot, write_snapshot_file
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.replicaset import ReplicaSet
from tests.builders import node, pod, setup, snapshot, with_coverage
from tests.diagnosis.diagnoses.placed_pods import (
    NO_IP,
    NOW,
    OLD,
    READY,
    YOUNG,
    event,
    explained,
    held,
    initializing,
    placed,
    with_ready,
)
from tests.lines import row_text
from tests.questions import ask, ask_about
from tests.replay.simulate import clusters
from tests.screens import flat
from tests.storage_builders import claim

WINDOWS = node(labels={"kubernetes.io/os": "windows"})
BACK_OFF = 'Back-off pulling image "quota/denied:1"'


def failed(reason: str, message: str = "", **more: Any) -> Pod:
    return pod(node="n1", status={"phase": "Failed", "reason": reason, "message": message}, **more)


def initialized_before(**container: Any) -> Pod:
    status = {
        "conditions": [{"type": "Initialized", "status": "True"}],
        "initContainerStatuses": [{"name": "init", "restartCount": 1, **container}],
    }
    return placed("PodInitializing", status=status, spec={"initContainers": [{"name": "init"}]})


UNOBSERVED = {"exitCode": 255, "reason": "Unknown"}
MOUNT = event(
    "FailedMount", 'MountVolume.SetUp failed for volume "c" : configmap "app" not found', 50
)
CASES: dict[str, tuple[tuple[Object, ...], str, str]] = {
    "rate limit": (
        (placed("ErrImagePull", "429 Too Many Requests - toomanyrequests: pull rate limit"),),
        "image-not-pulled",
        "toomanyrequests",
    ),
    "denied": (
        (placed("ErrImagePull", "failed to fetch anonymous token: 401 Unauthorized"),),
        "image-not-pulled",
        "unauthorized",
    ),
    "Docker Hub does not tell which": (
        (placed("ErrImagePull", "pull access denied, repository does not exist"),),
        "image-not-pulled",
        "repository does not exist",
    ),
    "the name of an image is no phrase": (
        (placed("ImagePullBackOff", BACK_OFF),),
        "image-not-pulled",
        "its image cannot be pulled",
    ),
    "a young pod with a pull error": (
        (placed("InvalidImageName", at=YOUNG),),
        "image-not-pulled",
        "InvalidImageName",
    ),
    "architecture, from an event": (
        (placed("ImagePullBackOff", BACK_OFF), event("Failed", "no match for platform: not found")),
        "wrong-platform",
        "linux/arm64",
    ),
    "Windows without a selector": (
        (placed("ImagePullBackOff", BACK_OFF), WINDOWS),
        "wrong-platform",
        "and the node runs Windows",
    ),
    "Windows on purpose": (
        (placed("ErrImagePull", spec={"nodeSelector": {"kubernetes.io/os": "windows"}}), WINDOWS),
        "image-not-pulled",
        "cannot be pulled",
    ),
    "Windows with another cause": (
        (placed("ErrImagePull", "dial tcp: no such host"), WINDOWS),
        "image-not-pulled",
        "no such host",
    ),
    "key": (
        (placed("CreateContainerConfigError", "couldn't find key user in Secret default/db"),),
        "missing-configuration",
        "Secret db lacks the key user",
    ),
    "a timeout does not hide the cause": (
        (placed(), MOUNT, event("FailedMount", "timed out waiting for the condition")),
        "missing-configuration",
        "ConfigMap app does not exist",
    ),
    "nor does the timeout of an old kubelet": (
        (placed(), MOUNT, event("FailedMount", "timeout expired waiting for volumes to attach")),
        "missing-configuration",
        "ConfigMap app does not exist",
    ),
    "a later step ends an earlier failure": ((placed(), MOUNT, NO_IP), "no-ip-address", "no IP"),
    "a pull ends all of them": (
        (placed(), MOUNT, event("Pulling")),
        "not-started",
        "still pulling",
    ),
    "attached in the end": (
        (
            placed(),
            event("FailedAttachVolume", "Multi-Attach error", 1),
            event("SuccessfulAttachVolume"),
        ),
        "not-started",
        "has not created",
    ),
    "attached elsewhere": (
        (placed(), event("FailedAttachVolume", "Multi-Attach error")),
        "volume-not-mounted",
        "Multi-Attach error",
    ),
    "unknown mount error": (
        (placed(), event("FailedMount", "the gremlins")),
        "volume-not-mounted",
        "cannot be mounted",
    ),
    "runtime": (
        (placed(), event("FailedCreatePodSandBox", 'no runtime for "nvidia" is configured')),
        "sandbox-not-created",
        "no runtime for 'nvidia'",
    ),
    "a brief sandbox error": ((placed(at=YOUNG), NO_IP), "starting", "it is starting"),
    "init container crashes": (
        (initializing(YOUNG, restartCount=2, state={"waiting": {"reason": "CrashLoopBackOff"}}),),
        "init-container-unfinished",
        "init keeps failing",
    ),
    "init container after a restart of the node": (
        (initialized_before(lastState={"terminated": UNOBSERVED}),),
        "init-container-unfinished",
        "init runs again, and has not finished",
    ),
    "init container that fails after a restart of the node": (
        (initialized_before(lastState={"terminated": {"exitCode": 1}}),),
        "init-container-unfinished",
        "init keeps failing",
    ),
    "init container that has finished again": (
        (initialized_before(ready=True),),
        "not-started",
        "has not created",
    ),
    "young init container": ((initializing(YOUNG),), "starting", "it is starting"),
    "finished init container": ((initializing(ready=True),), "not-started", "has not created"),
    "silent": ((placed(""),), "kubelet-silent", "has not picked it up"),
    "silent for seconds": ((placed("", at=YOUNG),), "starting", "it is starting"),
    "dead node outranks an old error": (
        (placed("ErrImagePull"), with_ready("Unknown")),
        "own-node-down",
        "stopped reporting",
    ),
    "node not Ready": ((placed(), with_ready("False")), "own-node-down", "is not Ready"),
    "the pod that would make its node Ready": (
        (placed("ErrImagePull"), with_ready("False")),
        "image-not-pulled",
        "cannot be pulled",
    ),
    "deleted node": (
        (placed("", spec={"nodeName": "gone"}),),
        "own-node-down",
        "its node does not exist",
    ),
    "under pressure": (
        (failed("Evicted", "Pod was rejected: The node had condition: [DiskPressure]."),),
        "rejected-by-kubelet",
        "short of memory, disk",
    ),
    "evicted later": (
        (failed("Evicted", "The node was low on memory."),),
        "finished",
        "has failed",
    ),
}


@pytest.mark.parametrize(("objects", "code", "words"), CASES.values(), ids=CASES)
def test_headline_names_the_cause(objects: tuple[Object, ...], code: str, words: str) -> None:
    explanation = explained(held(*objects))

    assert explanation.diagnosis.code == code
    assert words in explanation.message
    assert explanation.is_stuck_on_node is (
        code not in ("starting", "finished", "rejected-by-kubelet")
    )


@pytest.mark.parametrize("objects", [case[0] for case in CASES.values()], ids=CASES)
def test_snapshot_gives_the_same_diagnosis(objects: tuple[Object, ...], tmp_path: Path) -> None:
    whole, saved, redacted = (str(tmp_path / f"{name}.json") for name in "abc")
    write_snapshot_file(encode_snapshot(held(*objects)), Path(whole))
    assert ask("snapshot", saved, "-f", whole).code == 0
    assert ask("snapshot", redacted, "--redact", "-f", whole).code == 0

    def diagnosis(file: str, name: str) -> Any:
        answer = json.loads(ask("why", name, "-o", "json", "-f", file).out)
        first = answer["explanations"][0]["diagnosis"]
        # A snapshot keeps fewer words of a message, so the quote may be shorter.
        return first["code"], first["reason"].partition(' ("')[0], first["facts"]

    assert diagnosis(saved, "p") == diagnosis(whole, "p")
    items = json.loads(Path(redacted).read_text())["items"]
    (name,) = (item["metadata"]["name"] for item in items if item["kind"] == "Pod")
    assert diagnosis(redacted, name)[0] == diagnosis(whole, "p")[0]


def test_node_that_was_not_read_is_not_called_deleted() -> None:
    cluster = with_coverage(held(placed("", spec={"nodeName": "other"})), complete=False)

    assert explained(cluster).diagnosis.code == "kubelet-silent"


def test_pod_is_not_called_young_if_nothing_tells_the_time() -> None:
    assert explained(snapshot(READY, placed())).diagnosis.code == "not-started"


@pytest.mark.parametrize("name", ["n1", ""])
def test_rejection_blames_node_name_only_if_the_template_has_it(name: str) -> None:
    raw = {
        "metadata": {"name": "rs", "namespace": "default"},
        "spec": {"template": {"spec": {"nodeName": name}}},
    }
    owners = {"ownerReferences": [{"kind": "ReplicaSet", "name": "rs", "controller": True}]}
    cluster = held(failed("OutOfcpu", metadata=owners), msgspec.convert(raw, ReplicaSet))

    assert ("spec.nodeName" in row_text(explained(cluster).diagnosis)) is bool(name)


@pytest.mark.parametrize(("at", "cause"), [(OLD, "not-started"), (YOUNG, "starting")])
def test_pod_is_counted_but_only_a_finding_if_it_is_stuck(at: str, cause: str) -> None:
    cluster = held(placed(at=at), pod("runs", node="n1"))

    report = why(cluster, WhyQuestion(), setup())
    (workload,) = watch(cluster, setup(), None, datetime.fromisoformat(NOW)).workloads

    assert (report.pod_count, report.finding) == (1, at == OLD)
    assert report.explanations[0].situation == "already-placed"
    assert (workload.cause, workload.pods) == (cause, 1)


def test_equal_pods_on_one_node_keep_their_own_diagnoses() -> None:
    cluster = held(placed(), NO_IP, placed(name="q", at=YOUNG), placed("ErrImagePull", name="r"))

    report = why(cluster, WhyQuestion(), setup())

    codes = [explanation.diagnosis.code for explanation in report.explanations]
    assert codes == ["no-ip-address", "image-not-pulled", "starting"]


@pytest.mark.parametrize(
    ("others", "complete", "step"),
    [
        ((), True, "Check for a stale attachment"),
        ((), False, "Find the node that has the volume"),
        (("q",), True, "Find the node that has the volume"),
    ],
)
def test_attachment_is_called_stale_only_if_no_other_pod_uses_the_claim(
    others: tuple[str, ...], complete: bool, step: str
) -> None:
    spec = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    users = placed(spec=spec), *(pod(name, node="n2", spec=spec) for name in others)
    cluster = held(*users, claim("data"), event("FailedAttachVolume", "Multi-Attach error"))

    fixes = explained(with_coverage(cluster, complete=complete)).fixes

    assert fixes.items[0].sentences[0].startswith(step)


@pytest.mark.parametrize(("reason", "crashes"), [("Unknown", False), ("Error", True)])
def test_a_restart_of_the_node_is_no_crash(reason: str, crashes: bool, tmp_path: Any) -> None:
    *owners, stopped = clusters.deployment("web", "1", "a")
    state = {"terminated": UNOBSERVED | {"reason": reason}}
    stopped["status"] |= {
        "conditions": [{"type": "Ready", "status": "False"}],
        "containerStatuses": [{"name": "main", "restartCount": 3, "state": state}],
    }
    objects = [clusters.node("a"), *owners, stopped]

    overview = flat(ask_about(tmp_path, objects, "why").out)
    card = flat(ask_about(tmp_path, objects, "why", "deploy/web").out)

    assert ("crash" in overview) == ("crash" in card) == crashes
    assert ("as by a restart of its node" in card) != crashes
