"""The commands that `check` prints for a refused change. A real control plane has run them."""

import json
import re
from pathlib import Path

import pytest

from tests.findings.resources import postgres, zalando
from tests.judges.updates.compare import as_list, output_of
from tests.judges.updates.ways_out import CASES, NEW, web

ORPHAN = "kubectl delete {}/web -n prod --cascade=orphan".format
WHOLE = "kubectl delete {}/web -n prod --cascade=foreground".format
LATER = "kubectl rollout status {}/web -n prod && kubectl delete {} -n prod -l {}".format
APPLY = ""
"""The step without a command, in which the user applies the manifest."""
COMMANDS = {
    "deployment": [ORPHAN("deployment"), APPLY, LATER("deployment", "replicasets", "app=web")],
    "deployment-fewer-labels": [ORPHAN("deployment")],
    "deployment-overlapping": [
        ORPHAN("deployment"),
        APPLY,
        LATER("deployment", "replicasets", "'app=web,!role,!tier'"),
    ],
    "deployment-free-port": [
        ORPHAN("deployment"),
        APPLY,
        LATER("deployment", "replicasets", "app=web"),
    ],
    "deployment-taken-port": [WHOLE("deployment")],
    "deployment-apart": [WHOLE("deployment")],
    "deployment-quota": [WHOLE("deployment")],
    "deployment-claim": [WHOLE("deployment")],
    "daemonset": [ORPHAN("daemonset"), APPLY, LATER("daemonset", "pods", "app=web")],
    "daemonset-port": [WHOLE("daemonset")],
    "statefulset": [
        ORPHAN("statefulset"),
        "kubectl label pods -n prod -l app=web app.kubernetes.io/name=web --overwrite",
    ],
    "statefulset-size": [ORPHAN("statefulset")],
    "statefulset-more-claims": [ORPHAN("statefulset"), "kubectl delete pods -n prod -l app=web"],
    "job": [WHOLE("job")],
}


def fix_for(folder: Path, old: list, new: list) -> dict:
    files = [folder / "old.json", folder / "new.json"]
    for file, items in zip(files, (old, new), strict=True):
        file.write_text(as_list(items))
    out = output_of(
        "check", str(files[1]), f"--base={files[0]}", "--no-cluster", "-nprod", "-ojson"
    )
    return next(
        finding["fix"]
        for finding in json.loads(out)["findings"]
        if finding["rule"] == "immutable-field"
    )


@pytest.mark.parametrize("name", COMMANDS)
def test_gentlest_way_that_works_is_printed(tmp_path, name):
    fix = fix_for(tmp_path, *CASES[name])

    commands = COMMANDS[name] if APPLY in COMMANDS[name] else [*COMMANDS[name], APPLY]
    assert ([step["command"] for step in fix["steps"]], fix["replayed"]) == (commands, True)
    before, after = commands[: commands.index(APPLY)], commands[commands.index(APPLY) + 1 :]
    rows = [
        (r["label"], " ".join(r["lines"])) for r in fix["rows"] if r["label"] in ("Run", "Wait")
    ]
    assert rows == [("Run", " && ".join(before)), ("Wait", ""), *(("Run", each) for each in after)]


@pytest.mark.parametrize("database", [postgres, zalando])
def test_way_out_is_found_beside_the_resource_of_an_operator(tmp_path, database):
    old, new = CASES["statefulset-size"]

    fix = fix_for(tmp_path, [*old, database("1")], [*new, database("2")])

    assert fix["steps"][0]["command"] == ORPHAN("statefulset")


def test_no_command_is_printed_if_the_new_pods_would_not_run(tmp_path):
    pod = CASES["deployment-apart"][0][0]["spec"]["template"]["spec"]

    fix = fix_for(tmp_path, [web(pod=pod)], [web(labels=NEW, pod=pod, replicas=4)])

    assert [step["command"] for step in fix["steps"]] == [""]
    assert fix["action"] == "Keep the old value"
    assert any(r["label"] == "Note" and "not become Ready" in r["text"] for r in fix["rows"])


def test_way_out_warns_if_the_new_workload_has_fewer_replicas(shop):
    stored, new = (web(labels=labels) | {"metadata": {"name": "web"}} for labels in (None, NEW))
    base = as_list([stored])
    stored["spec"]["replicas"] = 3
    shop.has(f"---\n{json.dumps(stored)}\n")

    out = shop.ask("check", "new.yaml", new=as_list([new]), base=base)[1]

    assert re.search(r"Harm .*scaled down.* replicas to 3", " ".join(out.split()))


def service(**selector: str) -> dict:
    spec = {"selector": selector, "ports": [{"port": 80}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "front"}, "spec": spec}


@pytest.mark.parametrize("kind", ["StatefulSet", "Deployment"])
@pytest.mark.parametrize(
    ("old", "new", "is_lost"),
    [
        (service(app="web", chart="v1"), service(app="web", chart="v1"), True),
        (service(app="web", chart="v1"), service(app="web", chart="v2"), False),
        (service(app="web"), service(app="web"), False),
        (service(app="other", chart="v1"), service(app="other", chart="v1"), False),
    ],
    ids=["left-behind", "changed-too", "stable-selector", "of-other-pods"],
)
def test_way_out_names_a_service_that_loses_the_pods(tmp_path, kind, old, new, is_lost):
    before, after = (web(kind, {"app": "web", "chart": chart}) for chart in ("v1", "v2"))
    (base := tmp_path / "old.json").write_text(as_list([before, old]))
    (change := tmp_path / "new.json").write_text(as_list([after, new]))

    out = output_of("check", str(change), f"--base={base}", "--no-cluster", "-nprod")

    harm = "Harm Service front loses the pods of web until it no longer selects chart=v1"
    assert "without its pods" in out
    assert (harm in " ".join(out.split())) == is_lost
