"""How the fix of a broken link is worded and delivered. `fix_law.py` tests that it works."""

import json

import pytest
import yaml

from kschedx.advice.remedies.corrections.object_patches import diff_of_values
from kschedx.model.cluster.wording.references import ObjectName
from tests.changes.detection.links.app import (
    LIVE,
    PORT,
    READY,
    TARGET,
    Case,
    added,
    variable,
)
from tests.input.repository.trees import commit, git, needs_programs, write
from tests.lines import fix_result
from tests.questions import ask

MOVED = PORT, READY, LIVE
UNNAMED = "{name: http, containerPort", "{containerPort"
SERVICE = "kind: Service\nmetadata: {name: store,"
PATCH = "kubectl patch service/store -n shop"


def fixes_of(case, folder, only=None, command="try"):
    """Return the fixes for a case. With `only`, the manifests have just that kind of object."""
    line = case.commands(folder)[command]
    if only:
        kept = (each for each in yaml.safe_load_all(case.new) if each["kind"] == only)
        (folder / "new.yaml").write_text(yaml.safe_dump_all(kept))
    report = json.loads(ask(line[0], "-o", "json", *line[1:]).out)
    return (report if command == "try" else report["findings"][0])["fixes"]


def shown(fix, label):
    return [row["text"] for row in fix["rows"] if row["label"] == label]


def test_the_service_follows_by_name_and_taking_back_comes_later(tmp_path):
    follow, take_back = fixes_of(Case(*MOVED), tmp_path)

    assert follow["action"] == (
        "Set targetPort to http, the name of that port, in Service shop/store"
    )
    assert not any(step["command"] for step in follow["steps"])
    # The probes go back with the port.
    assert take_back["action"].startswith("Write 8080 instead of 9090 in 3 fields")
    assert shown(take_back, "Unsure") == ["whether the app still listens on the old port"]


def test_a_slip_gets_its_earlier_value_and_no_other_fix(tmp_path):
    (fix,) = fixes_of(Case(("targetPort: 8080", "targetPort: 8008")), tmp_path)

    assert fix["action"] == "Set targetPort back to 8080 in Service shop/store"


@pytest.mark.parametrize("command", ["try", "check"])
def test_a_service_outside_the_change_is_patched_first(command, tmp_path):
    fix, _ = fixes_of(Case(*MOVED), tmp_path, "Deployment", command)

    (step,) = fix["steps"]
    assert fix["action"].startswith("First set targetPort to http")
    assert step["command"].startswith(PATCH)
    assert "the change is then OK" in fix_result(fix)


@pytest.mark.parametrize("command", ["try", "check"])
def test_a_port_without_a_name_is_followed_afterwards_and_the_harm_is_named(command, tmp_path):
    fix = fixes_of(Case(*MOVED, before=[UNNAMED]), tmp_path, "Deployment", command)[0]

    wait, patch = fix["steps"]
    assert fix["action"] == "Set targetPort to 9090 in Service shop/store right after the change"
    assert (wait["wait"], patch["command"].startswith(PATCH)) == (
        "until you have made your change",
        True,
    )
    assert "OK" not in fix_result(fix)
    assert any("during the rollout" in text for text in shown(fix, "Harm"))


@pytest.mark.parametrize(
    ("metadata", "place", "has_command"),
    [
        (
            "labels: {app.kubernetes.io/managed-by: Helm}, "
            "annotations: {meta.helm.sh/release-name: edge}",
            "Helm release edge",
            True,
        ),
        ("labels: {kustomize.toolkit.fluxcd.io/name: edge}", "edge", False),
        (
            "ownerReferences: [{apiVersion: example.com/v1, kind: Shop, name: edge, uid: u}]",
            "custom resource Shop edge",
            False,
        ),
    ],
)
def test_the_patch_respects_who_owns_the_service(metadata, place, has_command, tmp_path):
    case = Case(*MOVED, before=[(SERVICE, f"{SERVICE} {metadata},")])

    fix = fixes_of(case, tmp_path, "Deployment")[0]

    assert place in shown(fix, "In git")[0]
    assert bool(fix["steps"][0]["command"]) == has_command


def test_the_fix_is_also_a_patch_for_a_kustomization(tmp_path):
    verb, *line = Case(PORT, TARGET, READY, LIVE).commands(tmp_path)["try"]

    (kustomization,) = yaml.safe_load_all(ask(verb, "--fix", "1", "-o", "yaml", *line).out)

    (patch,) = kustomization["patches"]
    assert patch["target"] == {"kind": "Service", "name": "store", "namespace": "shop"}
    assert json.loads(patch["patch"]) == [
        {"op": "add", "path": "/spec/ports/0/targetPort", "value": "http"}
    ]


def chart_of(case):
    """Return the files of a chart of the app, whose values have the two ends of the link."""
    template = case.base.replace("targetPort: 8080", "targetPort: {{ .Values.target }}")
    return {
        "store/Chart.yaml": "apiVersion: v2\nname: store\nversion: 1.0.0\n",
        "store/values.yaml": "port: 8080\ntarget: 8080\n",
        "store/templates/app.yaml": template.replace("8080", "{{ .Values.port }}"),
    }


@needs_programs
def test_a_helm_command_gets_the_value_that_is_not_named_like_its_field(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    _, *cluster, _ = Case().commands(tmp_path)["try"]
    write(chart_of(Case()))
    script = "helm install store store -n shop --take-ownership --set port=9090"

    fix = json.loads(ask("try", "-o", "json", *cluster, script).out)["fixes"][0]

    assert "--set target=http" in json.dumps(fix)


OVERLAY = "resources: [../base]\n"
MOVING_PATCH = """\
patches:
- target: {kind: Deployment, name: store}
  patch: |-
    - {op: replace, path: /spec/template/spec/containers/0/ports/0/containerPort, value: 9090}
"""
OVERLAYS = {
    "base/app.yaml": Case().base,
    "base/kustomization.yaml": "resources: [app.yaml]\n",
    "prod/kustomization.yaml": OVERLAY,
    "trial/kustomization.yaml": OVERLAY,
}


@needs_programs
@pytest.mark.parametrize(
    ("files", "file", "text"),
    [
        (chart_of(Case()), "store/values.yaml", "port: 9090\ntarget: 8080\n"),
        (OVERLAYS, "prod/kustomization.yaml", OVERLAY + MOVING_PATCH),
    ],
    ids=["Helm", "kustomize"],
)
def test_the_patch_of_check_goes_into_the_values_or_the_overlay(
    files, file, text, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    commit(files)
    write({file: text})
    command = "check", ".", "--no-config", "--no-cluster", "--base-ref", "HEAD"

    before = ask(*command, "--diff")
    git("apply", text=before.out)

    assert f"In git  change {file}:" in before.err
    assert before.out.count("diff --git") == 1
    assert "broken-link" not in ask(*command).out


def test_the_diff_shows_no_field_beside_the_one_to_change(tmp_path):
    monitor = """\
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {name: store, namespace: shop}
spec:
  selector: {matchLabels: {app: store}}
  podMetricsEndpoints: [{port: http, path: /m/hunter2}]"""
    case = Case(("{name: http, container", "{name: web, container"), before=[added(monitor)])

    fix = fixes_of(case, tmp_path)[0]

    assert fix["action"] == "Set port to web in PodMonitor shop/store"
    assert "hunter2" not in json.dumps(fix)


def test_a_snapshot_that_lacks_the_variables_does_not_suggest_to_drop_them(tmp_path):
    case = Case(before=[variable("SELF", "http://store.shop.svc:80")])
    _, *cluster, _ = case.commands(tmp_path)["try"]
    saved = str(tmp_path / "saved.json")
    ask("snapshot", *cluster, saved)
    edit = "kubectl set env deploy/store -n shop SELF=http://store.shop.svc:81"

    fixes = json.loads(ask("try", "-o", "json", "-f", saved, edit).out)["fixes"]

    assert fixes[-1]["action"] == "Keep the earlier containers[main].env of Deployment shop/store"


def test_each_field_is_named_with_its_object(tmp_path):
    action = fixes_of(Case(PORT), tmp_path)[0]["action"]

    assert "livenessProbe.httpGet.port to http, the name of that port, in Deployment" in action
    assert "set targetPort to http in Service shop/store" in action


def test_a_command_without_a_manifest_is_told_which_fields_to_change(tmp_path):
    _, *cluster, _ = Case().commands(tmp_path)["try"]
    patch = [{"op": "replace", "path": "/spec/ports/0/targetPort", "value": 8008}]
    edit = f"{PATCH} --type=json -p '{json.dumps(patch)}'"

    fix = json.loads(ask("try", "-o", "json", *cluster, edit).out)["fixes"][0]

    assert shown(fix, "Note") == [
        "change targetPort of Service shop/store in your own command, not after it"
    ]


def test_the_diff_of_a_port_without_a_name_shows_its_number():
    old, new = ({"ports": [{"port": 80, **target}]} for target in ({}, {"targetPort": 81}))

    diff = diff_of_values(ObjectName("Service", "shop", "store"), old, new)

    assert diff.lines[1:] == ("- - {port: 80}", "+ - {port: 80, targetPort: 81}")


def test_neither_an_account_nor_an_end_of_a_link_is_called_unread(tmp_path):
    account = "apiVersion: v1\nkind: ServiceAccount\nmetadata: {name: other, namespace: shop}"

    answer = ask(*Case(added(account)).commands(tmp_path)["no cluster"], "--details")

    assert "OK" in answer.out
    assert "does not read: 1 Role\n" in answer.out + answer.err


def test_simulate_upgrade_gives_the_repair_in_words(tmp_path):
    case = Case(*MOVED)
    _, *cluster, _ = case.commands(tmp_path)["try"]
    (tmp_path / "new.yaml").write_text(
        next(each for each in case.new.split("---\n") if "\nkind: Deployment" in each)
    )

    screen = ask("simulate-upgrade", *cluster, "--to", str(tmp_path / "new.yaml")).out

    assert "1. Set targetPort to http" in screen
    assert "(not simulated)" in screen
