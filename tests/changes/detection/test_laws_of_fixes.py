"""Each fix answers the verdict, is whole, respects a choice, and is true as printed."""

import json

import pytest
import yaml

from kschedx.replay.apiserver.merging.patches import json_patched
from tests.changes.detection.manifests import deployment, job_spec, manifest, named, running, saved
from tests.changes.detection.recordings import merged, risks_of, tried
from tests.lines import fix_result, fix_sentences
from tests.questions import ask
from tests.replay.simulate import clusters

POD = ["spec", "template", "spec"]
CONTAINER = [*POD, "containers", 0]
RECREATE = {"type": "Recreate"}


def new_image(item):
    return merged(item, CONTAINER, {"image": "app:2"})


def applied(cluster, folder, *items):
    return tried(cluster, f"kubectl apply -f {saved(folder, *items)}")


def edited(items, fix):
    """Return the manifests as a user leaves them who follows the diffs of a fix."""
    by_name = {(item["kind"], item["metadata"]["name"]): item for item in items}
    for step in (each for each in fix["steps"] if each["patch"]):
        key = step["target"]["kind"], step["target"]["name"]
        by_name[key] = json_patched(by_name[key], step["patch"])
    return by_name.values()


def test_a_patch_that_the_apply_would_undo_is_an_edit_of_the_manifest(tmp_path):
    old = merged(deployment(), ["spec", "strategy"], RECREATE)
    cluster, new = running(tmp_path, old), new_image(old)

    (fix,) = applied(cluster, tmp_path, new)["fixes"]

    assert not any(step["command"] for step in fix["steps"])
    assert risks_of(applied(cluster, tmp_path, *edited([new], fix))) == set()


def test_a_patch_stays_if_the_change_leaves_its_field_alone(tmp_path):
    cluster = running(tmp_path, merged(deployment(), ["spec", "strategy"], RECREATE))
    script = "kubectl set image deployment/new app=app:2 -n prod"

    _, printed, _ = ask("try", *cluster, "--fix", "1", script)

    assert risks_of(tried(cluster, script)) == {"outage prod/new"}
    assert risks_of(tried(cluster, f"{printed}\n{script}")) == set()


@pytest.mark.parametrize("is_read_only", [False, True])
def test_an_app_that_must_run_once_gets_no_surge(is_read_only, tmp_path):
    volume = {
        "name": "data",
        "persistentVolumeClaim": {"claimName": "data", "readOnly": is_read_only},
    }
    old = merged(deployment(volumes=[volume]), ["spec", "strategy"], RECREATE)
    spec = {"accessModes": ["ReadWriteMany"], "volumeName": "data"}
    bound = {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}
    claim = manifest(
        "v1", "PersistentVolumeClaim", "data", metadata=bound, spec=spec, status={"phase": "Bound"}
    )
    disk = {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": "data"},
        "spec": {},
    }

    report = applied(running(tmp_path, old, claim, disk), tmp_path, new_image(old))

    assert risks_of(report) == {"outage prod/new"}
    assert bool(report["fixes"]) is is_read_only
    assert any("the gap is expected" in row["text"] for row in report["rows"]) is not is_read_only


def test_a_missing_key_is_added(tmp_path):
    secret = manifest("v1", "Secret", "login", stringData={"USER": "someone"})

    def app(*keys):
        sources = ({"secretKeyRef": {"name": "login", "key": key}} for key in keys)
        return deployment(
            {"env": [{"name": k, "valueFrom": s} for k, s in zip(keys, sources, strict=True)]}
        )

    cluster, new = running(tmp_path, app("USER"), secret), app("USER", "REGION", "BUCKET")
    first, *_ = applied(cluster, tmp_path, new)["fixes"]

    assert first["action"] == "Add the keys BUCKET and REGION to Secret prod/login"
    script = f"{first['steps'][-1]['command']}\nkubectl apply -f {saved(tmp_path, new)}"
    assert risks_of(tried(cluster, script)) == set()
    printed = ask("try", *cluster, "--fix", "1", script.splitlines()[1])[1]
    assert all(line.startswith("#") for line in printed.splitlines())  # it lacks the values


def test_one_fix_covers_all_workloads_with_the_same_risk(tmp_path):
    olds = [merged(named(deployment(), name), ["spec", "strategy"], RECREATE) for name in "ab"]
    cluster, news = running(tmp_path, *olds), [new_image(each) for each in olds]

    (fix,) = applied(cluster, tmp_path, *news)["fixes"]

    assert fix["action"].endswith(", and likewise in b")
    assert risks_of(applied(cluster, tmp_path, *edited(news, fix))) == set()


SLIPS = {
    "misspelt": (CONTAINER, {"imagePulPolicy": "Always"}, "Write imagePullPolicy instead of"),
    "too deep": (CONTAINER, {"nodeSelector": {}, "tolerations": [{"operator": "Exists"}]}, "Move "),
    "too shallow": (
        POD,
        {"env": [{"name": "A", "value": "b"}]},
        "Move env to spec.template.spec.containers[0] in",
    ),
    "beside the template": (
        ["spec"],
        {"hostname": "a"},
        "Move hostname to spec.template.spec in",
    ),
    "without its parent": (
        CONTAINER,
        {"limits": {"cpu": "1"}},
        "Move limits to spec.template.spec.containers[0].resources in",
    ),
    "of the pod": (
        CONTAINER,
        {"securityContext": {"fsGroup": 2}},
        "Move fsGroup to spec.template.spec.securityContext in",
    ),
    "without quotes": (CONTAINER, {"env": [{"name": "PORT", "value": 80}]}, " in quotes "),
    "in quotes": (["spec"], {"minReadySeconds": "5"}, " without quotes "),
}


@pytest.mark.parametrize("slip", SLIPS)
def test_a_refusal_has_a_card_with_the_line_and_a_correction(slip, tmp_path):
    path, fields, action = SLIPS[slip]
    cluster, wrong = running(tmp_path, deployment()), merged(deployment(), path, fields)
    (file := tmp_path / "app.yaml").write_text(f"# The app.\n---\n{yaml.safe_dump(wrong)}")

    code, out, err = ask("try", *cluster, "-o", "json", "kubectl", "apply", "-f", str(file))

    report = json.loads(out)
    assert (code, report["outcome"]) == (3, "refused")
    assert err.startswith("error[refused-change]: ")
    (where,) = (row["text"] for row in report["rows"] if row["label"] == "Where")
    line = file.read_text().splitlines()[int(where.removeprefix(f"{file}, line ")) - 1]
    assert line.strip(" -").partition(":")[0] in {*fields, "fsGroup", "value"}
    fix = report["fixes"][0]
    assert action in fix["action"]
    assert fix["replayed"]
    if all(step["patch"] for step in fix["steps"]):  # a value that may be secret is not shown
        assert risks_of(applied(cluster, tmp_path, *edited([wrong], fix))) == set()


def test_the_limit_follows_a_request_that_was_raised_above_it(tmp_path):
    def app(request, limit):
        return deployment(
            {"resources": {"requests": {"memory": request}, "limits": {"memory": limit}}}
        )

    first, second = applied(running(tmp_path, app("1Gi", "4G")), tmp_path, app("4Gi", "4G"))[
        "fixes"
    ]

    assert "limits.memory to 4Gi" in first["action"]
    assert "requests.memory back to 1Gi" in second["action"]


def test_a_manifest_that_leaves_replicas_to_an_autoscaler_needs_no_edit(tmp_path):
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "new"}
    spec = {"scaleTargetRef": target, "minReplicas": 4, "maxReplicas": 8}
    scaler = manifest("autoscaling/v2", "HorizontalPodAutoscaler", spec=spec)
    new = deployment()
    del new["spec"]["replicas"]

    (fix,) = applied(running(tmp_path, deployment(replicas=4), scaler), tmp_path, new)["fixes"]

    assert fix["action"].startswith("First remove replicas from the last applied manifest")
    assert fix["steps"][0]["command"].endswith("kubectl apply set-last-applied -f -")
    assert "In git" not in [row["label"] for row in fix["rows"]]


def test_a_job_that_has_ended_is_first_replaced(tmp_path):
    def job(word):
        return manifest("batch/v1", "Job", spec=job_spec({"command": [word]}))

    done = {"succeeded": 1, "conditions": [{"type": "Complete", "status": "True"}]}
    cluster = running(tmp_path, job("old") | {"status": done})

    first, second = applied(cluster, tmp_path, job("new"))["fixes"]

    assert first["steps"][0]["command"].startswith("kubectl delete job/new")
    assert "Harm" not in [row["label"] for row in first["rows"]]
    assert second["action"].startswith("Keep the earlier")


def test_a_rollout_that_preempts_its_own_pods_stops_one_first(tmp_path):
    surge = {"strategy": {"rollingUpdate": {"maxSurge": 3, "maxUnavailable": 1}}}
    web = clusters.deployment("web", "3", *"abc", workload_spec=surge, priorityClassName="low")
    classes = [
        manifest("scheduling.k8s.io/v1", "PriorityClass", value=value)
        | {"metadata": {"name": name}}
        for name, value in (("low", 0), ("high", 9))
    ]
    file = saved(tmp_path, *map(clusters.node, "abc"), *web, *classes)
    patch = json.dumps(
        {"spec": {"template": {"spec": {"priorityClassName": "high", "priority": None}}}}
    )
    script = f"kubectl patch deployment web -n {web[0]['metadata']['namespace']} -p '{patch}'"

    fixes = tried(("-f", file, "--complete"), script)["fixes"]

    assert "(maxSurge 0, maxUnavailable 1)" in fixes[0]["action"]
    lowest = fixes[0]["effects"][0]["lowest"]["min"]
    assert f"keeps {lowest} Ready pod" in fix_result(fixes[0])
    assert "default/web may drop from 3 to 1 Ready pod" in " ".join(fix_sentences(fixes[0]))
    (other,) = (fix for fix in fixes if "does not preempt" in fix["action"])
    assert "- priorityClassName: high" in other["diffs"][0]["lines"]
