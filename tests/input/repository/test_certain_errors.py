"""A check fails for what a change certainly breaks, and says what it could not see."""

import json
import shutil
from functools import partial

import pytest

from kschedx.model.snapshot.yaml_values import documents
from tests.input.repository.trees import (
    FINE,
    URL,
    application,
    application_set,
    as_yaml,
    chart,
    check,
    commit,
    deployment,
    faulty,
    flux_kustomization,
    needs_programs,
    report,
    resource,
    write,
)

pytestmark = needs_programs

WEB = {"web/kustomization.yaml": "resources: [web.yaml]", "web/web.yaml": deployment()}
BROKEN = {"web/kustomization.yaml": "resources: [web.yaml, gone.yaml]"}
NOT_YAML = "apiVersion: batch/v1\nkind: Job\nmetadata: [\n"
BASE = "--base-ref=HEAD"
REMOTE = "https://example.invalid/install.yaml"
ERROR, NOT_CHECKED = "error never-starts", "note not-checked"


def levels(*arguments):
    found = report(".", "--no-cluster", *arguments)["findings"]
    return [f"{each['severity']} {each['rule']}" for each in found]


def hook(text):
    job = next(documents(text, "")).value | {"apiVersion": "batch/v1", "kind": "Job"}
    job["metadata"]["annotations"] = {"argocd.argoproj.io/hook": "PreSync"}
    job["spec"] = {"template": job["spec"]["template"]}
    job["spec"]["template"]["spec"]["restartPolicy"] = "Never"
    return as_yaml(job)


@pytest.mark.parametrize(
    ("base", "change", "expected"),
    [
        (WEB | BROKEN, {"web/web.yaml": faulty()}, [NOT_CHECKED]),
        (WEB | BROKEN, {"web/kustomization.yaml": "resources: [b.yaml]"}, ["error not-rendered"]),
        (FINE | {"plain/a.yaml": NOT_YAML}, {"plain/b.yaml": faulty()}, [ERROR]),
        ({"plain/a.yaml": NOT_YAML}, {"plain/a.yaml": f"# moved\n{NOT_YAML}"}, [NOT_CHECKED]),
        (FINE, {"plain/fine.yaml": NOT_YAML}, ["error not-rendered"]),
        ({"plain/a.yaml": hook(faulty())}, FINE, ["warning never-starts"]),
        (chart("app"), {"app/values-prod.yaml": "replicaCount: 0"}, [NOT_CHECKED]),
        (WEB, {"env/prod.yaml": "size: 1Gi"}, [NOT_CHECKED]),
        (WEB, {".github/workflows/ci.yaml": "on: push", "main.go": "", "renovate.json": "{}"}, []),
    ],
)
def test_only_what_the_change_breaks_is_an_error(base, change, expected):
    commit(base)
    write(change)

    assert levels(BASE) == expected


def test_a_deleted_kustomization_is_named():
    commit(FINE | WEB)
    shutil.rmtree("web")

    assert "deletes Deployment prod/web" in check(".", "--no-cluster", BASE).out


def test_settings_and_formats_work_for_a_failed_rendering():
    commit(WEB)
    write(BROKEN)
    run = partial(check, ".", "--no-cluster", BASE)

    assert json.loads(run("-o", "sarif").out)["runs"][0]["results"][0]["ruleId"] == "not-rendered"
    assert (run().code, run("--severity=not-rendered=warning").code) == (1, 0)
    assert (run("--write-baseline=../known").code, run("--baseline=../known").code) == (0, 0)


def test_a_missing_program_is_not_excused_by_the_base(tmp_path, monkeypatch):
    commit(WEB)
    write({"web/web.yaml": faulty()})
    (tmp_path / "git").symlink_to(shutil.which("git"))
    monkeypatch.setenv("PATH", str(tmp_path))

    assert levels(BASE) == ["error not-rendered"]


@pytest.mark.parametrize(
    "remote",
    [
        {"helmCharts": [{"name": "redis", "repo": "https://example.invalid", "version": "1.0.0"}]},
        {"configMapGenerator": [{"name": "schema", "files": [REMOTE]}]},
        {"resources": ["web.yaml", REMOTE], "patches": [{"patch": resource("v1", "Service", "a")}]},
    ],
)
def test_a_remote_part_hides_no_local_one(remote):
    write(
        {"kustomization.yaml": as_yaml({"resources": ["web.yaml"]} | remote), "web.yaml": faulty()}
    )

    assert levels() == [ERROR, NOT_CHECKED]


def test_a_stray_file_stops_nothing():
    write(WEB | {"web/web.yaml": faulty(), "web/notes/job.yaml": NOT_YAML})

    assert levels() == [ERROR, "warning not-rendered"]


def test_what_nothing_deploys_is_a_warning_unless_it_is_named():
    write(FINE | WEB | {"web/web.yaml": faulty(), "prod/a.yaml": flux_kustomization("a", "plain")})

    assert levels() == ["warning never-starts"]
    assert levels("web") == levels("--severity=never-starts=error") == [ERROR]


@pytest.mark.parametrize(
    ("key", "options", "level"),
    [
        ("kubernetes.io/hostname", (), "warning"),
        ("kubernetes.io/hostname", ("--nodes=3",), "error"),
        ("topology.kubernetes.io/zone", (), "error"),
    ],
)
def test_what_more_nodes_would_mend_is_a_warning(key, options, level):
    term = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": key}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    write({"web.yaml": deployment(affinity=apart).replace("replicas: 1", "replicas: 5")})

    assert levels(*options) == [f"{level} unschedulable"]


@pytest.mark.parametrize("others", [{}, WEB], ids=["plain", "kustomize"])
@pytest.mark.parametrize(
    ("old", "new"), [("apiVersion: apps/v1\n", ""), ("replicas: 1", "replicas: -1")]
)
def test_an_invalid_workload_does_not_pass(others, old, new):
    write(others | {"web/web.yaml": deployment().replace(old, new)})

    assert "the API server would refuse" in check(".", "--no-cluster").out


def test_the_summary_counts_what_the_list_has():
    release = application("a", source={"repoURL": URL, "chart": "a", "targetRevision": "1.0.0"})
    write(FINE | {"prod/a.yaml": release, "stage/a.yaml": release})

    assert levels() == [NOT_CHECKED] * 2
    assert report(".", "--no-cluster")["message"].startswith("Not checked: 2 objects.")


def test_a_label_is_not_taken_for_the_name_of_an_object():
    label = "\nmetadata:\n  labels:\n    app.kubernetes.io/name: web\n    name: web\n"
    first, second = (
        deployment(name).replace("\nmetadata:\n", label) for name in ("web-a", "web-b")
    )
    write(WEB | {"web/web.yaml": f"{first}---\n{second}"})

    lines = [each["place"]["line"] for each in report(".")["checked"]]

    assert lines == [1, first.count("\n") + 2]


def elements(**values):
    return {"list": {"elements": [values]}}


BRACES = [{"path": "w*"}, {"path": "{web,db}", "exclude": True}]


@pytest.mark.parametrize(
    ("generator", "expected"),
    [
        (elements(replicas=3), "error not-rendered"),
        ({"matrix": {"generators": [elements(a="1"), elements(a="2")]}}, "error not-rendered"),
        ({"git": {"repoURL": URL, "revision": "HEAD", "directories": BRACES}}, ERROR),
    ],
)
def test_generators_are_as_strict_as_those_of_argo_cd(generator, expected):
    declared = application_set([generator], {"path": "web"}, "a")
    write({"prod/a.yaml": declared, "web/web.yaml": faulty()})

    (found,) = report("prod", "--no-cluster", "--allow-empty")["findings"]

    assert f"{found['severity']} {found['rule']}" == expected


def in_wave(text, wave):
    value = next(documents(text, "")).value
    value["metadata"]["annotations"] = {"argocd.argoproj.io/sync-wave": str(wave)}
    return as_yaml(value)


DISK = {
    "storageClassName": "disk",
    "accessModes": ["ReadWriteMany"],
    "resources": {"requests": {"storage": "1Gi"}},
}
CLAIM = resource("v1", "PersistentVolumeClaim", "a", "prod", spec=DISK)
CONFIG = resource("v1", "ConfigMap", "a", "prod")
MOUNTING = {"name": "main", "image": "app:1", "volumeMounts": [{"name": "a", "mountPath": "/a"}]}


@pytest.mark.parametrize(
    ("other", "volume", "expected"),
    [
        (in_wave(resource("v1", "Namespace", "prod", ""), 1), {"emptyDir": {}}, []),
        (in_wave(CONFIG, 1), {"configMap": {"name": "a"}}, [ERROR]),
        (in_wave(CONFIG, 1), {"configMap": {"name": "a", "optional": True}}, []),
        (
            in_wave(CLAIM, -1),
            {"persistentVolumeClaim": {"claimName": "a"}},
            ["error claim-unusable"],
        ),
        (in_wave(CLAIM, 0), {"persistentVolumeClaim": {"claimName": "a"}}, []),
    ],
)
def test_a_sync_stops_at_what_waits_for_a_later_wave(other, volume, expected):
    mode = {"provisioner": "disk.example.com", "volumeBindingMode": "WaitForFirstConsumer"}
    write(
        {
            "prod/a.yaml": application("a", source={"repoURL": URL, "path": "web"}),
            "web/class.yaml": resource("storage.k8s.io/v1", "StorageClass", "disk", "", **mode),
            "web/web.yaml": deployment(volumes=[{"name": "a", **volume}], containers=[MOUNTING]),
            "web/other.yaml": other,
        }
    )

    assert levels() == expected


def test_a_long_run_writes_its_progress_to_a_log(monkeypatch):
    monkeypatch.setattr("kschedx.cli.printing.progress.LOG_SECONDS", 0.001)
    write(WEB)

    assert "note: still rendering (0 of 1 folders done)" in check(".").err
    assert "still" not in check(".", "--quiet").err


def test_a_declaration_that_is_commented_out_deploys_nothing():
    declared = {f"prod/{name}.yaml": flux_kustomization(name, name) for name in ("plain", "web")}
    write(FINE | WEB | BROKEN | declared | {"prod/kustomization.yaml": "resources: [plain.yaml]"})

    assert levels() == ["warning not-rendered", NOT_CHECKED]


def test_a_path_from_the_default_values_of_a_chart_is_no_error():
    declared = application(
        "a", source={"repoURL": URL, "path": "app", "helm": {"valueFiles": ["x"]}}
    )
    write(FINE | chart("app") | chart("boot", **{"templates/app.yaml": declared}))

    assert set(levels()) == {NOT_CHECKED}
