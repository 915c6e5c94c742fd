"""OnDelete, several workloads, KEDA, and what is not checked."""

import io
import json
from unittest import mock

import pytest

from tests.findings.sets import budget, document, existing_set, running, workload
from tests.findings.upgrades.objects import HELM, db, job, stored
from tests.screens import Screen

pytestmark = pytest.mark.usefixtures("any_definition")

ON_DELETE = {"updateStrategy": {"type": "OnDelete"}}
PROD = {"name": "shop", "namespace": "prod"}
DATABASE = document("db.example.com/v1", "Cluster", PROD, spec={"instances": 3})


@pytest.mark.parametrize("kind", ["StatefulSet", "DaemonSet"])
def test_the_new_template_of_an_on_delete_set_is_tried(shop, kind):
    def on_delete(cpu):
        return workload(kind, "db", None, cpu, workload_spec=ON_DELETE)

    shop.has(stored(on_delete("3"), HELM))

    assert (shop.outcome(on_delete("4")), shop.rules(on_delete("4"))) == ("completes", ["risk"] * 2)
    assert (shop.outcome(on_delete("5")), shop.rules(on_delete("5"))) == (
        "deadlock",
        ["rollout-deadlock"],
    )


def test_an_old_pod_that_is_not_ready_is_deleted_too(shop):
    sealed = existing_set("db", "1", "a", "a", workload_spec=ON_DELETE).replace('"True"', '"False"')
    shop.has(sealed)

    assert shop.rules(workload("StatefulSet", "db", 2, "2", workload_spec=ON_DELETE)) == ["risk"]


def test_several_changed_workloads_are_listed_with_their_outcomes(shop):
    shop.has(stored(db("1"), HELM), stored(db("1", name="cache"), HELM))
    arguments = ("simulate-upgrade", "--to", "new.yaml", "-o", "json")

    code, out = shop.ask(*arguments, new=db("2") + db("5", name="cache"))
    rows = [(each["workload"]["name"], each["outcome"]) for each in json.loads(out)["rollouts"]]

    assert (code, rows) == (1, [("cache", "deadlock"), ("db", "completes")])
    assert shop.ask(*arguments, "--replicas=2", new=db("2") + db("2", name="cache"))[0] == 2


@pytest.mark.parametrize(
    ("spec", "annotations", "rules"),
    [
        ({"minReplicaCount": 2}, {}, ["unschedulable"]),
        ({"maxReplicaCount": 9}, {}, []),
        ({"minReplicaCount": 2}, {"autoscaling.keda.sh/paused-replicas": "1"}, []),
    ],
)
def test_check_uses_the_minimum_replicas_of_keda(shop, spec, annotations, rules):
    shop.has()
    spec = {"scaleTargetRef": {"kind": "StatefulSet", "name": "db"}, **spec}
    scaler = document(
        "keda.sh/v1alpha1", "ScaledObject", PROD | {"annotations": annotations}, spec=spec
    )

    assert shop.rules(db() + scaler) == rules


@pytest.mark.parametrize(
    ("limit", "rules"),
    [
        ({"maxUnavailable": 1}, ["blocks-drain"]),
        ({"minAvailable": "50%"}, ["blocks-drain"]),
        ({"minAvailable": 1}, []),
    ],
)
def test_budget_that_selects_the_pods_of_a_job_is_checked(shop, limit, rules):
    shop.has(budget("all", "setup", **limit))
    assert shop.rules(job()) == rules

    shop.has(stored(job()))
    assert shop.rules(budget("all", "setup", **limit)) == rules


def test_only_custom_resources_that_make_pods_are_listed(shop):
    shop.has()
    monitor = document("monitoring.coreos.com/v1", "ServiceMonitor", PROD, spec={"endpoints": []})
    policy = document("kyverno.io/v1", "Policy", PROD, spec={"pattern": {"containers": ["*"]}})
    unknown = document("example.com/v1", "Cache", PROD, spec={"nodes": [{"replicas": 2}]})

    code, out = shop.ask("check", "new.yaml", new=db() + monitor + unknown + DATABASE)

    assert code == 0
    assert "\nNot checked: 2 objects. Nothing found in 1 other workload" in out
    notes = out.partition("CHANGES")[0]
    assert [kind for kind in ("Cache", "Cluster", "Monitor", "Policy") if kind in notes] == [
        "Cache",
        "Cluster",
    ]
    assert shop.rules(db() + monitor) == []
    assert shop.rules(db() + policy) == ["not-checked"]  # it makes no pods, but may refuse some


def test_summary_never_says_no_problems_if_an_object_is_not_checked(shop):
    shop.has()
    larger = DATABASE.replace("3", "5")

    disabled = shop.ask("check", "new.yaml", "--disable", "not-checked", new=db() + DATABASE)
    changed = shop.ask("check", "new.yaml", new=db() + larger, base=db() + DATABASE)
    same = shop.ask("check", "new.yaml", new=db("2") + DATABASE, base=db() + DATABASE)

    assert disabled[1].startswith("Not checked: 1 object.")
    assert "\nNot checked: 1 object." in changed[1]
    assert same[1].startswith("OK: no new problems")


@pytest.mark.parametrize("command", [("check",), ("simulate-upgrade", "--to")])
@pytest.mark.parametrize(("level", "code"), [("error", 0), ("not-checked", 1), ("never", 0)])
def test_fail_on_not_checked_sets_the_exit_code(shop, command, level, code):
    shop.has(stored(db(), HELM))
    arguments = (*command, "new.yaml", "--fail-on", level)

    assert shop.ask(*arguments, new=db("2"))[0] == 0
    assert shop.ask(*arguments, new=db("2") + DATABASE)[0] == code


@pytest.mark.parametrize(("level", "code"), [("error", 0), ("not-checked", 1)])
def test_fail_on_sets_the_exit_code_of_a_drain_that_is_not_checked(shop, level, code):
    unread = running("db-0", "1", "a", ("StatefulSet", "db"), schedulerName="other")
    shop.has(workload("StatefulSet", "db", 1, "1", schedulerName="other"), unread)

    status, out = shop.ask("simulate-drain", "a", "--fail-on", level, "-o", "json", new="")

    assert (status, json.loads(out.partition("\nhint: ")[0])["outcome"]) == (code, "not-checked")


@pytest.mark.parametrize(
    ("group", "kind", "spec", "command"),
    [
        (
            "helm.toolkit.fluxcd.io",
            "HelmRelease",
            {"chart": {"spec": {"chart": "redis", "version": "1.2.x"}}},
            "helm template shop redis --repo=URL --version=1.2.x --namespace=prod --values=VALUES",
        ),
        (
            "argoproj.io",
            "Application",
            {"source": {"chart": "a b", "repoURL": "https://me:hunter2@charts.example"}},
            "helm template shop 'a b' --repo=URL",
        ),
        ("argoproj.io", "Application", {"source": {"path": "shop"}}, "argocd app manifests shop"),
        (
            "kustomize.toolkit.fluxcd.io",
            "Kustomization",
            {"path": "./shop"},
            "flux build kustomization shop --namespace=prod --path=./shop",
        ),
    ],
)
def test_piped_input_gets_the_command_that_renders_it(shop, group, kind, spec, command):
    shop.has()
    manifest = document(f"{group}/v1", kind, PROD, spec=spec)

    def piped(text):
        with mock.patch("sys.stdin", io.TextIOWrapper(io.BytesIO(text.encode()))):
            return shop.ask("check", "-", new="")

    alone, beside = piped(manifest), piped(manifest + db())

    assert (alone[0], beside[0]) == (3, 0)
    assert f"{command} | kschedx check - -f cluster" in alone[1]
    assert f"{command} | kschedx check -" in beside[1]


def test_a_simulation_names_what_else_may_stop_the_upgrade(shop):
    shop.has(stored(db("1"), HELM), stored(job(), HELM))
    arguments = ("simulate-upgrade", "--to", "new.yaml", "--fail-on", "not-checked")

    code, out = shop.ask(*arguments, new=db("2") + job(annotations={"helm.sh/hook": "pre-upgrade"}))

    assert (code, "Job prod/setup" in Screen.of(out).rows["Unsure"]) == (1, True)
    assert shop.ask(*arguments, new=db("2") + job())[0] == 0
    assert shop.ask(*arguments, new=db("2") + job(image="app:2"))[0] == 3


def test_a_pod_that_is_starting_does_not_stop_a_rollout(shop):
    starting = stored(db(), HELM).replace("Running", "Pending").replace('"True"', '"False"')
    shop.has(starting)

    assert (shop.rules(db("2")), shop.outcome(db("2"))) == (["risk"], "completes")
