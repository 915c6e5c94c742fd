"""Applying a manifest to a Deployment whose replicas an HPA or KEDA holds."""

import json
from functools import partial
from pathlib import Path

import pytest

from kschedx.cli.main import run
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED
from tests.findings.sets import document, running, workload
from tests.findings.upgrades import objects
from tests.findings.upgrades.objects import FLUX, HELM, argo_cd, spec_fields, value
from tests.lines import fix_sentences, row_lines

pytestmark = pytest.mark.usefixtures("any_definition")

hpa = partial(objects.hpa, kind="Deployment")
keda_hpa = partial(objects.keda_hpa, kind="Deployment")
scaled_object = partial(objects.scaled_object, kind="Deployment")
RESET, CONFLICT, DEADLOCK = "replicas-reset", "field-conflict", "rollout-deadlock"


def web(replicas, cpu="500m", **more):
    return workload("Deployment", "db", replicas, cpu, **more)


def at(replicas, *marks, cpu="500m", **more):
    """The Deployment in the cluster, with its ReplicaSet and pods."""
    spec = value(web(replicas, cpu, **more))["spec"]
    metadata = {"name": "db", "namespace": "prod", "uid": "db"}
    for part in marks:
        metadata |= part
    owner = {"kind": "Deployment", "name": "db", "uid": "db", "controller": True}
    of_set = {"name": "db-1", "namespace": "prod", "uid": "db-1", "ownerReferences": [owner]}
    set_spec = {key: spec[key] for key in ("replicas", "selector", "template")}
    pods = (
        running(f"db-1-{n}", cpu, "a", ("ReplicaSet", "db-1"), labels={"app": "db"})
        for n in range(replicas)
    )
    return (
        document("apps/v1", "Deployment", metadata, spec=spec)
        + document("apps/v1", "ReplicaSet", of_set, spec=set_spec)
        + "".join(pods)
    )


def written_by(*writers):
    """managedFields after the HPA has scaled. Each writer is (manager, operation, spec)."""
    entries = [
        {"manager": name, "operation": how, "fieldsV1": spec_fields(spec)}
        | {"time": f"2026-01-01T00:00:0{second}Z"}
        for second, (name, how, spec) in enumerate(
            (*writers, ("kube-controller-manager", "Update", {"replicas": 6}))
        )
    ]
    return {"managedFields": entries}


SPEC = value(web(None))["spec"]
IMAGE = {"template": {"spec": {"containers": [{"name": "main", "image": ""}]}}}
ANNOTATED = {"annotations": {LAST_APPLIED: json.dumps(value(web(3)))}}
CLIENT, SERVER = ("kubectl-client-side-apply", "Update"), ("kubectl", "Apply")
MARKS = {
    "kubectl": (ANNOTATED, written_by((*CLIENT, SPEC))),
    "kubectl server-side": (written_by((*SERVER, SPEC)),),
    "kubectl, now server-side": (ANNOTATED, written_by((*SERVER, SPEC))),
    "kubectl, client-side again": (ANNOTATED, written_by((*SERVER, SPEC), (*CLIENT, IMAGE))),
    "kubectl create": (
        ANNOTATED,
        written_by(("kubectl-create", "Update", SPEC), (*CLIENT, IMAGE)),
    ),
    "Helm 3": (HELM, written_by(("helm", "Update", SPEC))),
    "Helm 4": (HELM, written_by(("helm", "Apply", SPEC))),
}
FORCED = ("--disable", CONFLICT)


def findings(shop, new, *options, base=""):
    out = shop.ask("check", "new.yaml", "-o", "json", *options, new=new, base=base)[1]
    return json.loads(out)["findings"]


def screen(shop, *arguments, new, base=""):
    code, out = shop.ask(*arguments, new=new, base=base)
    return code, " ".join(out.split())


@pytest.mark.parametrize("saved", [False, True])
@pytest.mark.parametrize(
    ("tool", "options", "with_three", "without_field"),
    [  # as kubectl 1.34 and Helm 4 did on a real control plane
        ("kubectl", (), 3, 1),
        ("kubectl", ("--server-side",), CONFLICT, 6),
        ("kubectl create", ("--server-side",), CONFLICT, 6),
        ("kubectl server-side", (), CONFLICT, 6),
        ("kubectl server-side", FORCED, 3, 6),
        ("kubectl, now server-side", (), CONFLICT, 6),
        ("kubectl, client-side again", (), 3, 1),
        ("Helm 3", (), 3, 1),
        ("Helm 4", (), CONFLICT, 6),
        ("Helm 4", FORCED, 3, 6),
    ],
)
def test_replicas_after_each_kind_of_apply(shop, saved, tool, options, with_three, without_field):  # noqa: PLR0917
    shop.has(at(6, *MARKS[tool]), hpa(), saved=saved)

    for replicas, real in ((3, with_three), (None, without_field)):
        told = findings(shop, web(replicas, image="app:2"), *options, base=web(3))

        assert [f["rule"] for f in told] == {6: [], CONFLICT: [CONFLICT]}.get(real, [RESET])
        if real in (1, 3):
            assert f"would drop from 6 to {real} replica" in told[0]["message"]


def test_a_conflict_names_the_autoscaler_and_what_forcing_it_does(shop):
    shop.has(at(6, *MARKS["kubectl server-side"]), hpa())

    (told,) = findings(shop, web(3))

    assert told["message"] == (
        "a server-side apply would fail with a conflict in Deployment prod/db: "
        "HorizontalPodAutoscaler db has set spec.replicas since"
    )
    assert "would drop from 6 to 3 replicas" in " ".join(fix_sentences(told["fixes"][0]))
    assert shop.outcome(web(3)) == "not-checked"


@pytest.mark.parametrize("fail_on", ["error", "warning", "not-checked"])
def test_a_drop_is_said_with_the_same_base_too_and_fails_no_pipeline(shop, fail_on):
    shop.has(at(6), hpa())

    code, out = screen(shop, "check", "new.yaml", "--fail-on", fail_on, new=web(2), base=web(2))

    assert (code, out.count("would drop from 6 to 2 replicas")) == (0, 1)


@pytest.mark.parametrize(
    ("marks", "said", "unsaid"),
    [
        (MARKS["kubectl"], "sets 1 replica, unless you first remove the field", "Argo"),
        (MARKS["Helm 3"], "client-side apply without it sets 1 replica", "kubectl"),
        (MARKS["Helm 4"], "Remove replicas from the manifest", "client-side"),
        ((argo_cd("Deployment"),), "RespectIgnoreDifferences", "Flux"),
        ((FLUX,), "at every reconciliation", "Argo"),
    ],
)
def test_the_help_suits_the_deploy_tool(shop, marks, said, unsaid):
    shop.has(at(6, *marks), hpa())

    out = screen(shop, "check", "new.yaml", *FORCED, new=web(2))[1]

    assert said in out
    assert unsaid not in out


@pytest.mark.parametrize("saved", [False, True])
@pytest.mark.parametrize("scaler", [hpa(), keda_hpa()], ids=["HPA", "KEDA"])
@pytest.mark.parametrize("replicas", [2, None])
def test_larger_pods_must_fit_at_the_number_that_returns(shop, saved, scaler, replicas):
    shop.has(at(6), scaler, saved=saved)

    stuck, reset = findings(shop, web(replicas, "1"), base=web(2))

    assert (stuck["rule"], reset["rule"]) == (DEADLOCK, RESET)
    assert any("tested with the 6 replicas" in row["text"] for row in stuck["rows"])
    assert shop.outcome(web(replicas, "1"), base=web(2)) == "deadlock"


def test_simulate_upgrade_says_a_drop_once(shop):
    shop.has(at(6), hpa())
    new = web(2, image="app:2")

    code, out = screen(shop, "simulate-upgrade", "--to", "new.yaml", "--no-new-pods", new=new)

    assert (code, out.count("would drop from 6 to 2 replicas")) == (0, 1)
    assert "Autoscaler HorizontalPodAutoscaler db" in out
    assert "Fix remove replicas" in out
    assert "5 of 6" not in out


def test_a_rollout_that_has_room_only_during_the_drop_is_at_risk(shop):
    surge = {"workload_spec": {"strategy": {"rollingUpdate": {"maxUnavailable": 0}}}}
    shop.has(at(8, **surge), hpa())
    new = web(2, image="app:2", **surge)

    assert shop.rules(new) == ["rollout-at-risk", RESET]
    assert shop.outcome(new) == "at-risk"
    assert shop.outcome(new, "--order", "worst") == "deadlock"
    assert shop.outcome(new, "--order", "best") == "completes"
    assert shop.rules(web(None, image="app:2", **surge)) == [DEADLOCK]


@pytest.mark.parametrize(
    ("new", "rules"),
    [
        (web(None) + hpa(9), ["unschedulable"]),
        (web(None, "1") + hpa(1, 3), ["risk"]),
        (web(9), ["unschedulable", "risk"]),
        (web(9) + hpa(1, 7), ["risk"]),
        (workload("Deployment", "other", 0, "1") + hpa(9), ["unschedulable"]),
        (workload("Deployment", "other", 0, "1") + hpa(7), []),
    ],
    ids=["minimum", "maximum", "more", "more than the maximum", "HPA alone", "HPA alone fits"],
)
def test_the_limits_in_the_manifests_count(shop, new, rules):
    shop.has(at(6), hpa())

    assert shop.rules(new) == rules


def test_an_added_hpa_does_not_prevent_the_reset_to_one_replica(shop):
    shop.has(at(3, ANNOTATED))

    (told,) = findings(shop, web(None) + hpa(2))

    assert "would drop from 3 to 1 replica" in told["message"]
    (step,) = told["fix"]["steps"]
    assert step["command"].startswith("kubectl apply view-last-applied deployment/db -n prod ")
    assert step["command"].endswith("kubectl apply set-last-applied -f -")


@pytest.mark.parametrize(
    ("stored", "written", "name"),
    [
        (hpa(**HELM), hpa(), "HorizontalPodAutoscaler db"),
        (keda_hpa(**HELM), scaled_object(), "ScaledObject db"),
    ],
    ids=["HPA", "KEDA"],
)
def test_a_deleted_autoscaler_brings_no_replicas_back(shop, stored, written, name):
    shop.has(at(6, *MARKS["Helm 3"]), stored)
    new, base = web(2, "1"), web(None) + written

    (told,) = findings(shop, new, base=base)

    assert told["message"].endswith(f"it stays there, because the change deletes {name}")
    assert shop.rules(new, "--no-prune", base=base) == [DEADLOCK, RESET]
    assert shop.rules(new + written, base=base) == [DEADLOCK, RESET]
    assert shop.rules(new + written) == [DEADLOCK, RESET]
    (doubt,) = (f for f in findings(shop, new) if f["rule"] != RESET)
    assert doubt["rule"] == "not-checked"
    assert any("whether Helm deletes Horizontal" in note for note in row_lines(doubt))


@pytest.mark.parametrize(
    ("stored", "new", "rules"),
    [
        ("", web(None, "64") + scaled_object(), [DEADLOCK]),
        (keda_hpa(), web(None, "64"), [DEADLOCK]),
        (keda_hpa(), web(0, "64"), [DEADLOCK]),
        (keda_hpa(), web(None, "3"), []),
        ("", web(None, "64") + scaled_object(**{"paused-replicas": "0"}), []),
        ("", web(None, "64") + scaled_object(paused="true"), []),
        ("", web(None, "64") + scaled_object(paused="false"), [DEADLOCK]),
        ("", web(None, "64") + scaled_object(**{"paused-scale-out": "true"}), []),
        ("", web(None, "64") + scaled_object(**{"paused-scale-out": "false"}), [DEADLOCK]),
        (hpa(), web(None, "64"), []),
        (hpa(0), web(None, "64"), [DEADLOCK]),
    ],
    ids=range(11),
)
def test_a_workload_at_zero_is_tested_with_one_pod_if_it_will_get_one(shop, stored, new, rules):
    shop.has(at(0), stored)

    assert shop.rules(new) == rules
    assert shop.outcome(new) == ("deadlock" if rules else "completes")


def test_an_unchanged_workload_at_zero_takes_no_room(shop):
    shop.has(at(0, cpu="4"), keda_hpa())
    other = workload("StatefulSet", "other", 1, "4")

    assert shop.rules(web(None, "4") + other) == []
    assert shop.rules(web(None, "4") + scaled_object() + other) == []


def test_an_autoscaler_that_does_nothing_adds_no_pods_to_a_new_workload(shop):
    shop.has()

    assert shop.rules(web(0, "1") + hpa(6)) == []
    assert shop.rules(web(1, "1") + scaled_object(6, paused="true")) == []
    assert shop.rules(web(0, "1") + scaled_object(6)) == ["unschedulable"]


def test_without_field_owners_a_server_side_apply_keeps_the_autoscalers_number(shop):
    shop.has(at(6), hpa())

    assert shop.rules(web(None), "--server-side", base=web(3)) == []
    assert shop.rules(web(None), "--server-side", base=web(6)) == [RESET]


def test_a_snapshot_without_autoscalers_says_so(shop, capsys):
    shop.has(at(6))
    Path("new.yaml").write_text(web(2))

    assert run(["check", "new.yaml", "-f", "cluster"]) == 0
    assert "a HorizontalPodAutoscaler may undo the scaling" in capsys.readouterr().out


def test_a_redacted_snapshot_still_shows_the_drop(shop, capsys):
    shop.has(at(6), keda_hpa())
    assert run(["snapshot", "redacted.json", "--redact", "-f", "cluster", "--complete"]) == 0
    items = json.loads(Path("redacted.json").read_text())["items"]
    manifest = next(item for item in items if item["kind"] == "Deployment")
    manifest["spec"]["replicas"] = 2
    Path("new.json").write_text(json.dumps(manifest))
    capsys.readouterr()

    assert run(["check", "new.json", "-f", "redacted.json", "-o", "json"]) == 0
    (told,) = json.loads(capsys.readouterr().out)["findings"]
    assert "would drop from 6 to 2 replicas: ScaledObject " in told["message"]


@pytest.mark.parametrize(("minimum", "rules"), [(1, []), (3, [RESET])])
def test_without_a_cluster_only_the_minimum_shows_a_drop(shop, capsys, minimum, rules):
    Path("base.yaml").write_text(web(3) + hpa(minimum))
    Path("new.yaml").write_text(web(2) + hpa(minimum))

    assert run(["check", "new.yaml", "--base", "base.yaml", "--no-cluster", "-o", "json"]) == 0
    assert [f["rule"] for f in json.loads(capsys.readouterr().out)["findings"]] == rules
