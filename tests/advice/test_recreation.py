"""No command deletes what it cannot create again, and `try` reads the commands that recreate."""

import copy
import json
import os
import subprocess

import pytest

from kschedx.model.api.release import parse_release
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.wording.printed_commands import replace_command
from tests.advice.cards import answer_of, asked, output_of, why
from tests.advice.objects import (
    claim_volume,
    job,
    limit_range,
    namespaced,
    quota,
    storage_class,
)
from tests.loading import snapshot_from_objects
from tests.replay.simulate.clusters import deployment, node, pod, stateful_set

NODE = node("n1", "2")
SIZE = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
EPHEMERAL = {"name": "d", "ephemeral": {"volumeClaimTemplate": {"spec": SIZE}}}
MERGED_RULE = {
    "topologyKey": "kubernetes.io/hostname",
    "matchLabelKeys": ["rev"],
    "labelSelector": {
        "matchLabels": {"app": "p"},
        "matchExpressions": [{"key": "rev", "operator": "In", "values": ["a"]}],
    },
}


def bare(cpu="2200m", **spec):
    return pod("p", cpu, labels={"app": "p", "rev": "a"}, **spec)


def claim(name, class_name, **metadata):
    spec = SIZE | {"storageClassName": class_name}
    item = namespaced("PersistentVolumeClaim", name, spec=spec, status={"phase": "Pending"})
    item["metadata"] |= metadata
    return item


def owned_by(item):
    metadata = item["metadata"]
    owner = {"kind": item["kind"], "name": metadata["name"], "uid": metadata["uid"]}
    return [owner | {"apiVersion": "v1", "controller": True}]


def script_of(items, target):
    return output_of(items, "why", target, "--fix", "1")


def verdict_of(items, script):
    report = json.loads(output_of(items, "try", "--no-fixes", "-o", "json", "-", script=script))
    return report["assessment"]["verdict"]


def test_pod_is_saved_first_and_what_it_owns_stays():
    commands = [line for line in script_of([NODE, bare()], "p").splitlines() if line[0] != "#"]

    assert commands[0] == "kubectl get pod p -n default -o json >> saved-pod-p.json &&"
    assert commands[-1] == "kubectl replace --force --cascade=orphan -f -"


def test_second_run_after_a_refusal_keeps_the_saved_copy(tmp_path):
    (tmp_path / "saved-pod-p.json").write_text("the only copy")
    (tmp_path / "kubectl").write_text("#!/bin/sh\nexit 1\n")  # the pod is gone
    (tmp_path / "kubectl").chmod(0o755)
    environment = {"PATH": f"{tmp_path}{os.pathsep}{os.defpath}"}
    command = replace_command(("pod", "p", "-n", "default"))

    done = subprocess.run(["sh", "-c", command], cwd=tmp_path, env=environment, check=False)

    assert done.returncode == 1
    assert (tmp_path / "saved-pod-p.json").read_text() == "the only copy"


def test_only_the_ephemeral_claim_of_a_recreated_pod_is_deleted():
    volume = copy.deepcopy(EPHEMERAL)
    volume["ephemeral"]["volumeClaimTemplate"]["spec"]["storageClassName"] = "disk"
    waiting = bare(volumes=[volume])
    claims = [claim(name, "disk", ownerReferences=owned_by(waiting)) for name in ("p-d", "other")]

    script = script_of([NODE, storage_class("disk"), waiting, *claims], "p")

    assert "kubectl delete pvc p-d -n default" in script
    assert "other" not in script


@pytest.mark.parametrize("counts", [{"failed": 1}, {"succeeded": 1}, {"active": 2}])
def test_job_whose_status_counts_other_pods_is_not_said_to_have_started_none(counts):
    workload, *pods = job("j", "2200m", "")
    workload["status"] = workload.get("status", {}) | counts

    card = output_of([NODE, workload, *pods], "why", "job/j", "--details")

    assert "loses any work that it has done" in card
    assert "kubectl replace" not in card


def test_new_job_gets_a_generated_selector_and_the_old_pods_are_deleted():
    selector = {"matchLabels": {"app": "j"}}
    items = [NODE, *job("j", "2200m", "", manualSelector=True, selector=selector)]

    script = script_of(items, "job/j")

    assert '"selector":null,"manualSelector":null' in script
    assert "kubectl delete pod -n default j-0" in script


@pytest.mark.parametrize(
    "spec",
    [
        {},
        {"ephemeralContainers": [{"name": "debug", "image": "busybox"}]},
        {
            "topologySpreadConstraints": [
                MERGED_RULE | {"maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"}
            ]
        },
        {
            "affinity": {
                "podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [MERGED_RULE]}
            }
        },
    ],
)
def test_api_server_accepts_the_recreated_pod(spec):
    items = [NODE, bare(**spec)]
    script = script_of(items, "p")

    assert ("matchExpressions" in script) is ("matchLabelKeys" in json.dumps(spec))
    assert verdict_of(items, script) == "ok"


def test_try_does_not_pass_a_pipe_that_keeps_the_ephemeral_containers():
    items = [NODE, bare(ephemeralContainers=[{"name": "debug", "image": "busybox"}])]
    script = script_of(items, "p").replace(',"ephemeralContainers":null', "")

    assert verdict_of(items, script) == "not-checked"


def test_try_does_not_refuse_the_copy_of_a_pod_for_a_field_that_the_input_lacks():
    waiting = bare()
    del waiting["spec"]["containers"][0]["image"]

    script = script_of([NODE, waiting], "p")

    answer = answer_of([NODE, waiting], "try", "-", script=script)

    assert "It leaves Pod default/p with 1 of 1 pods Ready" in answer.out


RESTRICTED = {
    "apiVersion": "v1",
    "kind": "Namespace",
    "metadata": {"name": "default", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}},
}


@pytest.mark.parametrize(
    ("obstacle", "spec", "named"),
    [
        (limit_range(default={"cpu": "500m"}), {}, "limit of 500m"),
        (quota({"limits.memory": "40Gi"}), {}, "limits.memory"),
        (RESTRICTED, {}, "restricted"),
        (namespaced("ServiceAccount", "default"), {"serviceAccountName": "x"}, "ServiceAccount x"),
    ],
)
def test_pod_that_would_be_refused_is_not_recreated(obstacle, spec, named):
    card = why([NODE, obstacle, bare(**spec)], "p")

    assert not any("kubectl replace" in fix.text for fix in card.fixes)
    assert any(named in fix.text for fix in card.shown)


def test_old_pod_does_not_count_against_the_quota_of_the_new_one():
    card = why([NODE, quota({"pods": "1", "requests.cpu": "2200m"}), bare()], "p")

    assert "kubectl replace" in card.fix("lower-request").text


@pytest.mark.parametrize("is_barred", [True, False])
def test_pod_is_not_recreated_with_a_priority_that_a_quota_bars(is_barred):
    head = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
    high = head | {"metadata": {"name": "high"}, "value": 10}
    scope = {"scopeName": "PriorityClass", "operator": "In", "values": ["high"]}
    limit = quota({"pods": "0" if is_barred else "1"})
    limit["spec"]["scopeSelector"] = {"matchExpressions": [scope]}
    items = [NODE, high, limit, *deployment("low", "1500m", "n1"), bare("1500m")]

    report = output_of(items, "preempt", "p", "--priority-class=high", "-o", "json")

    assert ('\\"value\\":\\"high\\"' in report) is not is_barred


def with_misspelt_class(*more):
    web = deployment("web", "1", "", volumes=[claim_volume("data")])
    return [NODE, storage_class("disk"), claim("data", "diskx"), *web, *more]


def test_claim_is_not_recreated_with_a_class_that_a_quota_bars():
    barred = quota({"disk.storageclass.storage.k8s.io/persistentvolumeclaims": "0"})

    card = why(with_misspelt_class(barred))

    assert not any("kubectl replace" in fix.text for fix in card.fixes)


def test_try_reads_the_recreation_of_a_claim_and_of_a_job():
    for items, target in (
        (with_misspelt_class(), "deploy/web"),
        ([NODE, *job("j", "2200m", "")], "job/j"),
    ):
        script = script_of(items, target)

        assert "kubectl replace" in script
        assert verdict_of(items, script) in ("ok", "caution")


def test_class_of_an_ephemeral_volume_is_set_in_the_template():
    template = {"volumeClaimTemplate": {"spec": SIZE | {"storageClassName": "diskx"}}}
    web = deployment("web", "1", "", volumes=[{"name": "d", "ephemeral": template}])
    name = f"{web[-1]['metadata']['name']}-d"
    its_claim = claim(name, "diskx", ownerReferences=owned_by(web[-1]))

    card = why([NODE, storage_class("disk"), its_claim, *web])

    assert "kubectl patch deployment/web" in card.fix("set-ephemeral-class").text
    assert not any("kubectl replace" in fix.text for fix in card.fixes)


def test_old_class_annotation_is_removed_from_the_claim_template():
    annotations = {"volume.beta.kubernetes.io/storage-class": "diskx"}
    template = {"metadata": {"name": "data", "annotations": annotations}, "spec": SIZE}
    db = stateful_set("db", "1", "", workload_spec={"volumeClaimTemplates": [template]})
    db[-1]["spec"]["volumes"] = [
        {"name": "data", "persistentVolumeClaim": {"claimName": "data-db-0"}}
    ]
    items = [NODE, storage_class("disk"), claim("data-db-0", None, annotations=annotations), *db]

    script = script_of(items, "sts/db")

    assert '{"op":"remove","path":"/spec/volumeClaimTemplates/0/metadata/annotations/' in script
    assert verdict_of(items, script) != "refused"


@pytest.mark.parametrize(
    ("rolling", "current_replicas", "is_needed"),
    [({}, 3, True), ({}, 0, True), ({}, 2, False), ({"rollingUpdate": {"partition": 0}}, 3, False)],
)
def test_partition_is_set_before_a_deletion_if_the_old_revision_may_come_back(
    rolling, current_replicas, is_needed
):
    strategy = {"updateStrategy": {"type": "RollingUpdate", **rolling}}
    db = stateful_set("db", "700m", "n1", "n1", "", workload_spec=strategy)
    db[0]["status"] |= {"replicas": 3, "currentReplicas": current_replicas}
    if current_replicas == 2:
        db[0]["status"]["updateRevision"] = "db-new"
        db[-1]["metadata"]["labels"]["controller-revision-hash"] = "db-new"

    before_deletion, deletion, _ = script_of([NODE, *db], "sts/db").partition("kubectl delete pod")

    assert deletion
    assert ('"partition":0' in before_deletion) is is_needed


@pytest.mark.parametrize(("wanted", "may_be_old"), [("db-old", False), ("db-1", True), ("", True)])
def test_rollback_to_the_current_revision_needs_no_partition(wanted, may_be_old):
    strategy = {"updateStrategy": {"type": "RollingUpdate"}}
    db = stateful_set("db", "1", "", "n1", "n1", workload_spec=strategy)[0]
    db["status"]["currentReplicas"] = 2
    (item,) = (
        snapshot_from_objects([json.dumps(db).encode()], parse_release("1.34"))
        .all(StatefulSet)
        .values()
    )

    assert item.may_recreate_old_revision(0, wanted) is may_be_old


def test_adopted_pods_need_a_restart_for_a_new_service_name():
    db = stateful_set("db", "100m", "n1", workload_spec={"serviceName": "old"})
    new = {key: db[0][key] for key in ("apiVersion", "kind")} | {"metadata": {"name": "db"}}
    new["spec"] = db[0]["spec"] | {"serviceName": "new"}

    card = asked([NODE, *db], "try", "kubectl", "apply", "-f", "change.json", manifests=[new])

    assert "Service new only when they are replaced, so run kubectl rollout" in card.shown[0].text


def test_container_is_cut_if_the_pod_level_request_is_only_filled_in():
    web = deployment("web", "2200m", "", resources={"limits": {"cpu": "4"}})
    web[-1]["spec"]["resources"] = {"limits": {"cpu": "4"}, "requests": {"cpu": "2200m"}}

    fix = why([NODE, *web]).fix("lower-request")

    assert fix.is_complete
    assert "kubectl set resources deployment/web" in fix.text


def test_untested_cut_names_the_ratio_that_refuses_it():
    web = deployment("web", "2200m", "")
    for spec in (web[0]["spec"]["template"]["spec"], web[-1]["spec"]):
        spec["containers"][0]["resources"]["limits"] = {"cpu": "4400m"}

    card = why([NODE, limit_range(maxLimitRequestRatio={"cpu": "2"}), *web])

    assert any("the maximum ratio is 2" in fix.text for fix in card.shown)


def test_untested_cut_names_the_partition_that_keeps_it_from_the_pod():
    strategy = {"updateStrategy": {"rollingUpdate": {"partition": 1}}}

    card = why([NODE, *stateful_set("db", "2200m", "", workload_spec=strategy)], "sts/db")

    assert any("also lower the partition, which is 1" in fix.text for fix in card.shown)


@pytest.mark.parametrize("is_immutable", [True, False])
def test_immutable_config_map_is_copied_and_not_patched(is_immutable):
    config = namespaced("ConfigMap", "cfg", data={"a": "b"}, immutable=is_immutable)
    variable = {"name": "X", "valueFrom": {"configMapKeyRef": {"name": "cfg", "key": "zzzz"}}}
    patch = [{"op": "add", "path": "/spec/template/spec/containers/0/env", "value": [variable]}]
    command = "kubectl", "patch", "deploy/web", "--type=json", "-p", json.dumps(patch)

    card = asked([NODE, config, *deployment("web", "100m", "n1")], "try", *command)

    assert ("provide-keys" in card.mentioned) is not is_immutable
    assert any("a copy of ConfigMap cfg" in fix.action for fix in card.shown) is is_immutable
