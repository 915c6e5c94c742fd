"""A template that one of a workload's revisions has is that revision, whatever the input is."""

import copy
import io
import json
from contextlib import chdir
from unittest import mock

import pytest

from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from tests.questions import ask

LONG_AGO = "2026-01-01T00:00:00Z"
SECRET = "correct-horse-battery"
VERSIONS = {
    "Deployment": "apps/v1",
    "StatefulSet": "apps/v1",
    "DaemonSet": "apps/v1",
    "Rollout": "argoproj.io/v1alpha1",
    "CloneSet": "apps.kruise.io/v1alpha1",
    "LeaderWorkerSet": "leaderworkerset.x-k8s.io/v1",
}
LWS = "leaderworkerset.sigs.k8s.io/"
HASH_LABELS = {
    "Deployment": "pod-template-hash",
    "Rollout": "rollouts-pod-template-hash",
    "LeaderWorkerSet": f"{LWS}template-revision-hash",
}
WITH_REPLICA_SETS = ("Deployment", "Rollout")
SOURCES = ["dump", "snapshot"]


def template(cpu="1", image="web:1", password=SECRET, **spec):
    container = {
        "name": "main",
        "image": image,
        "env": [{"name": "PASSWORD", "value": password}],
        "resources": {"requests": {"cpu": cpu}},
    }
    return {"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [container], **spec}}


def thing(version, kind, name, owner=None, **fields):
    metadata = {"name": name, "namespace": "shop", "uid": f"uid-{kind}-{name}"}
    if owner:
        names = {key: owner["metadata"][key] for key in ("name", "uid")}
        reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "controller": True}
        metadata["ownerReferences"] = [reference | names]
    metadata |= fields.pop("metadata", {})
    return {"apiVersion": version, "kind": kind, "metadata": metadata, **fields}


def manifest(kind, pod_template):
    spec = {"replicas": 3, "selector": {"matchLabels": {"app": "web"}}, "template": pod_template}
    if kind == "DaemonSet":
        del spec["replicas"]
    elif kind == "Rollout":
        canary = {"maxSurge": 1, "maxUnavailable": 0, "stableMetadata": {"labels": {"role": "old"}}}
        spec["strategy"] = {"canary": canary}
    elif kind == "LeaderWorkerSet":
        spec = {"replicas": 3, "leaderWorkerTemplate": {"size": 1, "workerTemplate": pod_template}}
    metadata = {"name": "web", "namespace": "shop"}
    return {"apiVersion": VERSIONS[kind], "kind": kind, "metadata": metadata, "spec": spec}


def revision(workload, number, pod_template, replicas):
    """Return a revision of the workload, and the labels of its pods."""
    kind = workload["kind"]
    name = f"web-h{number}"
    value = name if kind in ("StatefulSet", "CloneSet") else f"h{number}"
    labels = {"app": "web", HASH_LABELS.get(kind, "controller-revision-hash"): value}
    metadata = {"labels": labels, "creationTimestamp": f"2026-01-0{number}T00:00:00Z"}
    if kind not in WITH_REPLICA_SETS:
        spec = manifest(kind, pod_template)["spec"]
        data = {"spec": {key: spec[key] for key in spec if key.lower().endswith("template")}}
        fields = {"metadata": metadata, "revision": number, "data": data}
        return thing("apps/v1", "ControllerRevision", name, workload, **fields), labels
    if kind == "Deployment":
        metadata["annotations"] = {"deployment.kubernetes.io/revision": str(number)}
    elif number == 1:
        labels["role"] = "old"
    spec = {
        "replicas": replicas,
        "selector": {"matchLabels": labels},
        "template": pod_template | {"metadata": {"labels": labels}},
    }
    return thing("apps/v1", "ReplicaSet", name, workload, metadata=metadata, spec=spec), labels


def pod(owner, index, labels, pod_template, *, runs):
    spec = copy.deepcopy(pod_template["spec"])
    if owner["kind"] == "LeaderWorkerSet":
        positions = {"name": "web", "group-index": str(index), "worker-index": "0"}
        labels = labels | {f"{LWS}{key}": value for key, value in positions.items()}
        owner = thing("apps/v1", "StatefulSet", "web")
    elif owner["kind"] == "DaemonSet":
        field = {"key": "metadata.name", "operator": "In", "values": [f"n{index}"]}
        terms = {"nodeSelectorTerms": [{"matchFields": [field]}]}
        spec["affinity"] = {
            "nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}
        }
    status = {"phase": "Pending"}
    if runs:
        spec["nodeName"] = f"n{index}"
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    fields = {"metadata": {"labels": labels}, "spec": spec, "status": status}
    return thing("v1", "Pod", f"web-{index}", owner, **fields)


def stuck_cluster(kind, new, old=None):
    """Return three full nodes on which the rollout from `old` to `new` waits for its first pod."""
    old = old or template()
    workload = manifest(kind, new)
    workload["metadata"]["uid"] = f"uid-{kind}-web"
    workload["status"] = {"currentRevision": "web-h1", "updateRevision": "web-h2"}
    if kind == "Rollout":
        workload["status"] = {"stableRS": "h1", "currentPodHash": "h2"}
    elif kind == "Deployment":
        workload["metadata"]["annotations"] = {"deployment.kubernetes.io/revision": "2"}
    running = 3 if kind in WITH_REPLICA_SETS else 2
    first, old_labels = revision(workload, 1, old, running)
    second, new_labels = revision(workload, 2, new, 1)
    owners = (first, second) if kind in WITH_REPLICA_SETS else (workload, workload)
    status = {
        "allocatable": {"cpu": "1500m", "memory": "4Gi", "pods": "10"},
        "conditions": [{"type": "Ready", "status": "True"}],
    }
    return [
        *(
            {"apiVersion": "v1", "kind": "Node", "metadata": {"name": f"n{i}"}, "status": status}
            for i in range(3)
        ),
        thing("v1", "ServiceAccount", "default"),
        workload,
        first,
        second,
        *(pod(owners[0], index, old_labels, old, runs=True) for index in range(running)),
        pod(owners[1], running, new_labels, new, runs=False),
    ]


@pytest.fixture
def answer(tmp_path):
    """A function that asks about a cluster, from a dump, a snapshot or an older snapshot."""

    def asked(items, source, *words, applied=None, script=""):
        stdin = io.TextIOWrapper(io.BytesIO(script.encode()))
        with chdir(tmp_path), mock.patch("sys.stdin", stdin):
            (tmp_path / "dump").write_text(json.dumps({"kind": "List", "items": items}))
            (tmp_path / "web.json").write_text(json.dumps(applied))
            assert ask("snapshot", "snapshot", "-f", "dump").code == 0
            saved = json.loads((tmp_path / "snapshot").read_text())
            for item in saved["items"]:
                if item["kind"] in ("ReplicaSet", "ControllerRevision"):
                    annotations = item["metadata"].get("annotations", {})
                    kept = {k: v for k, v in annotations.items() if not k.startswith("kschedx.io/")}
                    item["metadata"]["annotations"] = kept
            (tmp_path / "older").write_text(json.dumps(saved))
            result = ask(words[0], "-f", source, "--complete", "-o", "json", *words[1:])
        assert result.out, result.err
        return json.loads(result.out) | {"exitCode": result.code}

    return asked


SCRIPT = "try", "--no-fixes", "-"
APPLY = "try", "--no-fixes", "kubectl", "apply", "-f", "web.json"


def kubectl(line):
    return "try", "--no-fixes", "kubectl", *line.split(), "-n", "shop"


def verdict(report):
    return report["assessment"]["verdict"]


def replaces_running_pod(report):
    (effect,) = report["effects"]
    return effect["lowest"]["min"] < effect["before"] or "pods start" in report["message"]


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("kind", ["Deployment", "DaemonSet", "Rollout", "CloneSet"])
def test_a_reverted_manifest_takes_the_old_revision_back(kind, source, answer):
    cluster = stuck_cluster(kind, template("2", "web:2"))

    report = answer(cluster, source, *APPLY, applied=manifest(kind, template()))

    assert verdict(report) == "ok"
    assert [broken["recovers"] for broken in report["alreadyBroken"]] == [True]
    assert not replaces_running_pod(report)


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("kind", ["StatefulSet", "LeaderWorkerSet"])
def test_a_numbered_pod_gets_the_old_revision_once_it_is_deleted(kind, source, answer):
    cluster = stuck_cluster(kind, template("2", "web:2"))
    script = "kubectl apply -f web.json\nkubectl delete pod web-2 -n shop\n"

    report = answer(cluster, source, *SCRIPT, script=script, applied=manifest(kind, template()))

    assert verdict(report) == "ok"
    assert not replaces_running_pod(report)


@pytest.mark.parametrize("source", SOURCES)
def test_an_ordered_stateful_set_stays_stuck_after_a_rollback(source, answer):
    cluster = stuck_cluster("StatefulSet", template("2", "web:2"))

    assert verdict(answer(cluster, source, *kubectl("rollout undo sts/web"))) == "stuck"


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize("kind", WITH_REPLICA_SETS)
def test_a_manifest_that_differs_only_in_a_variable_is_no_rollback(kind, source, answer):
    cluster = stuck_cluster(kind, template(image="web:2"))

    report = answer(cluster, source, *APPLY, applied=manifest(kind, template(password="other")))

    assert verdict(report) == "stuck"


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize(
    "words", [APPLY, kubectl("rollout undo deploy/web")], ids=["apply", "undo"]
)
def test_a_release_that_changed_only_a_variable_can_be_taken_back(words, source, answer):
    cluster = stuck_cluster("Deployment", template(password="other"))

    report = answer(cluster, source, *words, applied=manifest("Deployment", template()))

    assert verdict(report) == "ok"
    assert not replaces_running_pod(report)


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize(("password", "expected"), [(SECRET, "ok"), ("other", "stuck")])
def test_the_old_image_is_a_rollback_only_if_nothing_else_changed(
    password, expected, source, answer
):
    cluster = stuck_cluster("Deployment", template(image="web:2", password=password))

    assert verdict(answer(cluster, source, *kubectl("set image deploy/web main=web:1"))) == expected


@pytest.mark.parametrize("source", SOURCES)
def test_a_second_undo_returns_to_the_stuck_revision(source, answer):
    script = "kubectl rollout undo deploy/web -n shop\n" * 2
    cluster = stuck_cluster("Deployment", template(password="other"))

    assert verdict(answer(cluster, source, *SCRIPT, script=script)) == "stuck"


@pytest.mark.parametrize("source", SOURCES)
def test_a_change_after_a_rollback_is_a_new_rollout(source, answer):
    script = "kubectl rollout undo deploy/web -n shop\nkubectl set env deploy/web -n shop A=b\n"
    cluster = stuck_cluster("Deployment", template(image="web:2"))

    assert verdict(answer(cluster, source, *SCRIPT, script=script)) == "stuck"


@pytest.mark.parametrize("source", SOURCES)
def test_a_rollback_needs_the_service_account_of_its_revision(source, answer):
    old = template(serviceAccountName="deleted")
    cluster = stuck_cluster("DaemonSet", template("2", "web:2"), old)

    report = answer(cluster, source, *kubectl("rollout undo ds/web"))

    assert verdict(report) == "stuck"
    assert "ServiceAccount deleted" in report["message"]


@pytest.mark.parametrize("source", [*SOURCES, "older"])
def test_check_passes_the_commit_that_reverts_a_release(source, answer):
    cluster = stuck_cluster("Deployment", template(image="web:2"))

    report = answer(
        cluster, source, "check", "web.json", applied=manifest("Deployment", template())
    )

    assert report["exitCode"] == 0


def test_an_older_snapshot_cannot_tell_whether_a_manifest_is_a_rollback(answer):
    cluster = stuck_cluster("Deployment", template(image="web:2"))

    report = answer(cluster, "older", *APPLY, applied=manifest("Deployment", template()))

    assert verdict(report) == "not-checked"


def test_an_older_snapshot_is_enough_to_return_to_pods_that_still_run(answer):
    cluster = stuck_cluster("Deployment", template(image="web:2"))

    assert verdict(answer(cluster, "older", *kubectl("rollout undo deploy/web"))) == "ok"


def test_an_older_snapshot_does_not_show_what_a_revision_without_pods_needs(answer):
    cluster = stuck_cluster("Deployment", template("2", "web:2"))
    without_old_pods = [item for item in cluster if "nodeName" not in item.get("spec", {})]

    report = answer(without_old_pods, "older", *kubectl("rollout undo deploy/web"))

    assert verdict(report) == "not-checked"


def test_a_snapshot_has_no_value_of_a_revision_s_variable(answer, tmp_path):
    answer(stuck_cluster("Deployment", template(image="web:2")), "dump", "why")

    assert SECRET not in (tmp_path / "snapshot").read_text()


@pytest.mark.parametrize("kind", ["Deployment", "DaemonSet", "StatefulSet"])
def test_deleting_the_pending_pod_is_harmless_and_does_not_help(kind, answer):
    cluster = stuck_cluster(kind, template("2", "web:2"))

    report = answer(cluster, "dump", *kubectl(f"delete pod {cluster[-1]['metadata']['name']}"))

    assert verdict(report) == "ok"
    assert [broken["recovers"] for broken in report["alreadyBroken"]] == [False]
    assert "stays stuck" in report["message"]


def test_a_rollout_that_completes_by_itself_is_not_called_broken(answer):
    cluster = stuck_cluster("DaemonSet", template(image="web:2"))

    assert answer(cluster, "dump", *kubectl("delete pod web-2"))["alreadyBroken"] == []


def test_a_stuck_workload_that_the_command_leaves_alone_is_not_mentioned(answer):
    cluster = stuck_cluster("Deployment", template("2", "web:2"))

    assert answer(cluster, "dump", *kubectl("label node n0 team=shop"))["alreadyBroken"] == []


def test_a_new_request_is_judged_by_the_new_pod_and_not_by_the_old_pending_one(answer):
    cluster = stuck_cluster("Deployment", template("2", "web:2"))
    without_old_pods = [item for item in cluster if "nodeName" not in item.get("spec", {})]
    line = "set resources deploy/web --requests=cpu=1600m"

    report = answer(without_old_pods, "dump", *kubectl(line))

    assert verdict(report) == "stuck"
    assert report["rows"][0]["text"].startswith("1600m cpu")
    assert "older revision" not in json.dumps(report["rows"])


@pytest.mark.parametrize("source", SOURCES)
def test_a_manifest_cannot_claim_to_be_a_revision(source, answer):
    claiming = template("2", "web:3")
    claiming["metadata"]["annotations"] = {"kschedx.io/restored-revision": "web-h1"}
    cluster = stuck_cluster("Deployment", template("2", "web:2"))

    report = answer(cluster, source, *APPLY, applied=manifest("Deployment", claiming))

    assert verdict(report) == "stuck"


@pytest.mark.parametrize("kind", WITH_REPLICA_SETS)
def test_a_running_rollout_creates_the_pod_that_its_replica_set_lacks(kind, answer):
    *cluster, _ = stuck_cluster(kind, template("500m", "web:2"))

    report = answer(cluster, "dump", "simulate-upgrade", f"{kind}/web", "-n", "shop")

    assert verdict(report) == "ok"


def annotated(pod_template, **annotations):
    return pod_template | {"metadata": pod_template["metadata"] | {"annotations": annotations}}


@pytest.mark.parametrize("source", SOURCES)
def test_a_reverted_manifest_keeps_the_annotation_of_an_earlier_restart(source, answer):
    restart = {"kubectl.kubernetes.io/restartedAt": "2026-01-01T00:00:00Z"}
    new = annotated(template(image="web:2"), scrape="true")
    cluster = stuck_cluster("Deployment", annotated(new, scrape="true", **restart))
    for item in cluster:
        if item["kind"] == "ReplicaSet":
            item["spec"]["template"]["metadata"]["annotations"] = {"scrape": "true", **restart}
        elif item["kind"] == "Deployment":
            item["metadata"]["annotations"][LAST_APPLIED] = json.dumps(manifest("Deployment", new))
    reverted = manifest("Deployment", annotated(template(), scrape="true"))

    assert verdict(answer(cluster, source, *APPLY, applied=reverted)) == "ok"


def test_a_dump_without_field_managers_cannot_tell_what_a_server_side_revert_removes(answer):
    cluster = stuck_cluster("Deployment", template(image="web:2", hostname="added"))

    report = answer(
        cluster, "dump", *APPLY, "--server-side", applied=manifest("Deployment", template())
    )

    assert verdict(report) == "not-checked"


def failing(cluster, container, reason, message=""):
    """Return the cluster with room to spare, and its last pod waiting on a node for this reason."""
    cluster[0]["status"]["allocatable"]["cpu"] = "8"
    waiting = {"waiting": {"reason": reason, "message": message}}
    cluster[-1]["spec"]["nodeName"] = "n0"
    cluster[-1]["status"] |= {
        "conditions": [{"type": "Ready", "status": "False", "lastTransitionTime": LONG_AGO}],
        "containerStatuses": [{"name": container, "state": waiting}],
    }
    return cluster


@pytest.mark.parametrize(("container", "expected"), [("main", "ok"), ("proxy", "stuck")])
def test_only_another_image_for_the_failing_container_repairs_a_pull(container, expected, answer):
    new = template(image="web:nope")
    new["spec"]["containers"].append({"name": "proxy", "image": "proxy:1"})
    cluster = failing(stuck_cluster("Deployment", new), "main", "ImagePullBackOff")

    report = answer(cluster, "dump", *kubectl(f"set image deploy/web {container}=other:2"))

    assert verdict(report) == expected


def needing(config_map):
    pod_template = template(image=f"web:{config_map}")
    reference = {"configMapKeyRef": {"name": config_map, "key": "url"}}
    pod_template["spec"]["containers"][0]["env"] = [{"name": "URL", "valueFrom": reference}]
    return pod_template


@pytest.mark.parametrize("source", SOURCES)
@pytest.mark.parametrize(("key", "recovers"), [("url", True), ("wrong", False)])
def test_a_missing_config_map_helps_only_with_the_needed_key(key, recovers, source, answer):
    message = 'configmap "new" not found'
    cluster = stuck_cluster("Deployment", needing("new"))
    cluster = failing(cluster, "main", "CreateContainerConfigError", message)

    report = answer(cluster, source, *kubectl(f"create configmap new --from-literal={key}=x"))

    assert verdict(report) == "ok"
    assert [broken["recovers"] for broken in report["alreadyBroken"]] == [recovers]


def test_the_rollback_that_why_offers_names_what_the_old_revision_needs(answer):
    cluster = stuck_cluster("Deployment", template(image="web:nope"), needing("old"))
    cluster = failing(cluster, "main", "ImagePullBackOff")
    without_old_pods = [*cluster[:-4], cluster[-1]]

    report = answer(without_old_pods, "dump", "why", "deploy/web", "-n", "shop")

    assert "the key url of ConfigMap old still exists" in json.dumps(report)


def test_a_rollout_that_runs_anyway_is_no_effect_of_an_unrelated_command(answer):
    cluster = stuck_cluster("DaemonSet", template(image="web:2"))
    cluster[-1]["spec"]["nodeName"] = "n2"  # the new pod is starting

    assert answer(cluster, "dump", *kubectl("label node n0 team=shop"))["effects"] == []


def without_history(kind):
    """A stuck workload that keeps no revision but those with pods."""
    cluster = stuck_cluster(kind, template("2", "web:2"))
    for item in cluster:
        if item["kind"] == kind:
            item["spec"]["revisionHistoryLimit"] = 0
    return cluster


@pytest.mark.parametrize("kind", ["Deployment", "DaemonSet"])
def test_a_revision_with_pods_outlasts_the_history_limit(kind, answer):
    report = answer(without_history(kind), "dump", *kubectl(f"rollout undo {kind}/web"))

    assert verdict(report) == "ok"


def test_a_revision_may_be_deleted_once_its_pods_are_replaced(answer):
    lines = "set resources deploy/web --requests=cpu=1m", "rollout status deploy/web"
    lines += ("rollout undo deploy/web --to-revision=1",)
    script = "".join(f"kubectl {line} -n shop\n" for line in lines)

    report = answer(without_history("Deployment"), "dump", *SCRIPT, script=script)

    assert "may have deleted revision 1" in report["message"]
