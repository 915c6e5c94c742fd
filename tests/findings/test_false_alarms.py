"""Input that `check` must neither fail for a wrong reason nor crash on."""

import json
from pathlib import Path

import pytest

from kschedx.cli.main import run
from tests.findings.sets import budget, document, existing_set, node, workload
from tests.findings.upgrades.objects import HELM, spec_fields, value

WEB = workload("Deployment", "web", 1, "1")
SIZE = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "${SIZE:=5Gi}"}}}


@pytest.fixture
def check(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)

    def ask(files: dict[str, str], options: str = "--no-cluster") -> dict:
        for name, text in files.items():
            Path(name).parent.mkdir(parents=True, exist_ok=True)
            Path(name).write_text(text)
        code = run(["check", "new", *options.split(), "-o", "json"])
        out, err = capsys.readouterr()
        return json.loads(out) if code < 2 else {"error": err}

    return ask


def rules(report: dict) -> list[str]:
    return [finding["rule"] for finding in report["findings"]]


@pytest.mark.parametrize("namespace", ["kube-system", "other"])
def test_no_namespace_is_missing_without_a_cluster(check, namespace):
    service = document("v1", "Service", {"name": "a", "namespace": namespace}, spec={})

    notes = check({"new/a.yaml": WEB + service})["notes"]

    assert [note for note in notes if "namespace" in note] == []


@pytest.mark.parametrize(
    "text",
    [
        document("v1", "PersistentVolumeClaim", {"name": "${APP}"}, spec=SIZE),
        workload("Deployment", "other", "${REPLICAS}", "1"),
    ],
)
@pytest.mark.parametrize(
    ("option", "rule"), [("", "not-rendered"), ("--skip-other-files", "not-checked")]
)
def test_file_with_a_variable_is_not_rendered_and_the_others_are_checked(check, text, option, rule):
    report = check({"new/a.yaml": text, "new/b.yaml": WEB}, f"--no-cluster {option}")

    assert rules(report) == [rule]
    assert [entry["object"]["name"] for entry in report["checked"]] == ["web"]


def test_variable_does_not_excuse_another_mistake(check):
    text = workload("Deployment", "web", 1, "much", metadata={"annotations": {"a": "${A}"}})

    assert check({"new/a.yaml": text})["error"].startswith("error[not-a-quantity]")


def test_error_that_a_variable_causes_is_not_checked(check):
    text = workload("Deployment", "web", 1, "1", priorityClassName="${CLASS}")

    report = check({"new/a.yaml": text, "cluster": node("a")}, "-f cluster --complete")

    assert [finding["message"] for finding in report["findings"]] == [
        "Deployment prod/web is not checked: it depends on ${CLASS}, whose value is not known"
    ]


def test_variable_outside_the_field_at_fault_does_not_excuse_an_error(check):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "${APP}-data"}}]
    spec = {**SIZE, "resources": {"requests": {"storage": "1Gi"}}, "storageClassName": "missing"}
    claim = document(
        "v1", "PersistentVolumeClaim", {"name": "${APP}-data", "namespace": "prod"}, spec=spec
    )
    text = workload("Deployment", "web", 1, "1", volumes=volumes) + claim

    report = check({"new/a.yaml": text, "cluster": node("a")}, "-f cluster --complete")

    assert rules(report) == ["claim-unusable"]


def test_variable_in_an_immutable_field_is_not_checked(check):
    def service(address: str) -> str:
        return document(
            "v1", "Service", {"name": "a"}, spec={"clusterIP": address, "ports": [{"port": 80}]}
        )

    files = {"new/a.yaml": WEB + service("${IP}"), "old.yaml": WEB + service("10.96.0.9")}

    assert rules(check(files, "--no-cluster --base old.yaml")) == ["not-checked"]


def test_printed_command_keeps_the_options(check, monkeypatch):
    monkeypatch.setenv("PATH", "")
    files = {"new/a.yaml": WEB, "new/base/kustomization.yaml": "resources: []", "old.yaml": WEB}

    report = check(files, "--no-cluster --base old.yaml -n new --nodes 4")

    assert [finding["command"] for finding in report["findings"]] == [
        "kustomize build new/base | kschedx check - --no-cluster -n new --nodes 4"
    ]


def test_lone_manifest_with_a_misspelt_kind_names_the_right_one(check):
    error = check({"new/a.yaml": WEB.replace("Deployment", "DEPLOYMENT")})["error"]

    assert "Use Deployment of apps/v1" in error


@pytest.mark.parametrize(
    ("version", "kind", "meant"),
    [
        ("apps/v1", "deployment", "Deployment of apps/v1"),
        ("v1", "Deployment", "Deployment of apps/v1"),
        ("v1", "configmap", "ConfigMap of v1"),
        ("v1", "Servce", "Service of v1"),
    ],
)
def test_wrong_kind_beside_a_workload_is_an_error(check, version, kind, meant):
    report = check({"new/a.yaml": WEB + document(version, kind, {"name": "other"})})

    assert rules(report) == ["api-not-served"]
    assert f"Use {meant}" in json.dumps(report["findings"])


@pytest.mark.parametrize(
    ("version", "kind"), [("v1", "DeploymentConfig"), ("serving.knative.dev/v1", "service")]
)
def test_kind_that_an_add_on_may_serve_is_no_error(check, version, kind):
    report = check({"new/a.yaml": WEB + document(version, kind, {"name": "other"})})

    assert "api-not-served" not in rules(report)


def test_services_with_the_same_doubt_are_one_problem(check):
    def services(**spec) -> str:
        spec |= {"ports": [{"port": 80}]}
        return WEB + "".join(document("v1", "Service", {"name": n}, spec=spec) for n in "ab")

    files = {"new/a.yaml": services(ipFamilies=["IPv4"]), "old.yaml": services()}

    assert [
        problem["message"] for problem in check(files, "--no-cluster --base old.yaml")["problems"]
    ] == [
        "2 objects are not checked: spec.ipFamilies cannot be changed, and it is not known whether "
        "it is [IPv4] now"
    ]


def test_workload_that_is_recreated_keeps_no_stored_strategy(check):
    new = workload("Deployment", "web", 1, "1", workload_spec={"strategy": {"type": "Recreate"}})
    files = {"new/a.yaml": new.replace('"app"', '"name"'), "old.yaml": f"# Source: a\n{WEB}"}

    findings = check(files, "--no-cluster --base old.yaml")["findings"]

    assert [finding["about"] for finding in findings] == ["spec.selector"]


def test_pod_on_a_missing_node_is_no_internal_error(check):
    files = {"cluster": node("a") + existing_set("db", "1", "a", "gone", "gone")}
    files["new/a.yaml"] = budget("db", "db", maxUnavailable=1)

    findings = check(files, "-f cluster --complete --node-loss")["findings"]

    assert [finding["message"].partition(":")[0] for finding in findings] == [
        "PodDisruptionBudget prod/db would block the drain of a"
    ]


def deployed(name: str, *writes: tuple[str, str, dict]) -> str:
    """A Deployment of a Helm release, with (manager, operation, spec) for each write in order."""
    entries = [
        {
            "manager": manager,
            "operation": operation,
            "time": f"2026-01-01T00:00:0{second}Z",
            "fieldsV1": spec_fields(spec),
        }
        for second, (manager, operation, spec) in enumerate(writes)
    ]
    return workload("Deployment", name, 0, "1", metadata=HELM | {"managedFields": entries})


@pytest.mark.parametrize(
    ("order", "expected"), [(1, []), (-1, ["field-conflict", "field-conflict"])]
)
def test_helm_repeats_the_method_of_its_last_upgrade_for_all_objects(check, order, expected):
    applied, scaled = ("helm", "Apply", value(WEB)["spec"]), ("kubectl", "Update", {"replicas": 0})
    writes = [applied, ("helm", "Update", {"paused": False})][::order]
    stored = node("a") + deployed("web", *writes, scaled) + deployed("b", applied, scaled)
    files = {"cluster": stored, "new/a.yaml": WEB + workload("Deployment", "b", 1, "1")}

    assert rules(check(files, "-f cluster --complete")) == expected
