"""A changed ConfigMap restarts the workloads that ask Reloader for that."""

import pytest

from kschedx.input.files.load import read_files
from kschedx.model.api.workloads.deployment import Deployment
from tests.changes.detection.manifests import both_reports, deployment, manifest, running
from tests.changes.detection.recordings import merged, risks_of, tried
from tests.questions import ask

AUTO = {"reloader.stakater.com/auto": "true"}
SEARCH = {"reloader.stakater.com/search": "true"}
RELOADER = merged(
    deployment({"image": "ghcr.io/stakater/reloader:v1.4.0"}), ["metadata", "name"], "reloader"
)
OUTAGE = {"outage prod/new"}


def app(annotations, *, uses="settings"):
    item = deployment({"envFrom": [{"configMapRef": {"name": uses, "optional": True}}]})
    item = merged(item, ["spec", "strategy"], {"type": "Recreate"})
    return merged(item, ["metadata", "annotations"], annotations)


def settings(value, **annotations):
    marks = {f"reloader.stakater.com/{key}": text for key, text in annotations.items()}
    return manifest(
        "v1", "ConfigMap", "settings", data={"a": value}, metadata={"annotations": marks}
    )


@pytest.mark.parametrize(
    ("workload", "written", "risks"),
    [
        (app(AUTO), settings("2"), OUTAGE),
        (app(AUTO), settings("1"), set()),
        (app(AUTO), settings("2", ignore="true"), set()),
        (app(AUTO, uses="other"), settings("2"), set()),
        (app({}), settings("2"), set()),
        (app({"secret.reloader.stakater.com/auto": "true"}), settings("2"), set()),
        (
            app({"configmap.reloader.stakater.com/reload": "a, sett.*"}, uses="x"),
            settings("2"),
            OUTAGE,
        ),
        (app(SEARCH), settings("2"), set()),
        (app(SEARCH), settings("2", match="true"), OUTAGE),
    ],
    ids=[
        "auto",
        "same data",
        "ignored",
        "unused",
        "not asked",
        "only Secrets",
        "by name",
        "no match",
        "match",
    ],
)
def test_check_and_try_restart_the_same_workloads(workload, written, risks, tmp_path):
    cluster = running(tmp_path, RELOADER, workload, settings("1"))

    assert [risks_of(e) for e in both_reports(tmp_path, written, cluster=cluster)] == [risks] * 2


def test_nothing_restarts_if_reloader_does_not_run(tmp_path):
    cluster = running(tmp_path, app(AUTO), settings("1"))

    assert not any(map(risks_of, both_reports(tmp_path, settings("2"), cluster=cluster)))


def test_the_restart_only_may_happen_if_the_data_was_not_read(tmp_path):
    cluster = running(tmp_path, RELOADER, app(AUTO))

    for report in both_reports(tmp_path, settings("2"), cluster=cluster):
        assert [(r["code"], r["isCertain"]) for r in report["assessment"]["risks"]] == [
            ("outage", False)
        ]


def test_a_patch_of_the_data_restarts_and_a_label_does_not(tmp_path):
    cluster = running(tmp_path, RELOADER, app(AUTO))

    patched = tried(cluster, """kubectl patch cm settings -n prod -p '{"data": {"a": "2"}}'""")

    assert risks_of(patched) == OUTAGE
    assert risks_of(tried(cluster, "kubectl label cm settings -n prod a=b")) == set()


@pytest.mark.parametrize(
    ("image", "risks"),
    [
        ("cgr.dev/example/stakater-reloader:latest", OUTAGE),
        ("cgr.dev/example/stakater-reloader-fips@sha256:" + "0" * 64, OUTAGE),
        ("mirror.example:5000/reloader:v1", OUTAGE),
        ("quay.io/prometheus-operator/prometheus-config-reloader:v1", set()),
        ("ghcr.io/stakater/forecastle:v1", set()),
    ],
)
def test_reloader_is_known_under_the_names_of_its_rebuilds(image, risks, tmp_path):
    candidate = merged(deployment({"image": image}), ["metadata", "name"], "candidate")
    cluster = running(tmp_path, candidate, app(AUTO), settings("1"))

    assert [risks_of(e) for e in both_reports(tmp_path, settings("2"), cluster=cluster)] == [
        risks
    ] * 2


def test_reloader_is_taken_to_run_if_redaction_has_replaced_the_images(tmp_path):
    names = "configmap.reloader.stakater.com/reload"
    cluster = running(tmp_path, RELOADER, app({names: "settings"}))
    file = str(tmp_path / "redacted.json")
    assert ask("snapshot", file, "--redact", *cluster).code == 0
    workload = next(each for each in read_files([file]).all(Deployment).values() if each.recreates)
    config_map = f"cm/{workload.metadata.annotations[names]} -n {workload.namespace}"

    report = tried(("-f", file), f"kubectl patch {config_map} -p '{{data: {{a: b}}}}'")

    assert "Reloader restarts" in str(report)
