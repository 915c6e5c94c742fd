"""Unsafe fails a pipeline, so the changes of an ordinary week must not get that verdict."""

import json

import pytest

from tests.changes.detection.failing_clusters import ClusterFile, in_zones
from tests.changes.detection.manifests import deployment as manifest_of
from tests.changes.detection.manifests import manifest, running, saved
from tests.changes.detection.recordings import merged
from tests.questions import ask
from tests.replay.simulate.clusters import budget, deployment

NEW_IMAGE = "try --no-fixes kubectl set image deploy/web *=web:2"


def verdict_of(cluster, command):
    code, screen = cluster.screen(command)
    return screen.partition(":")[0], code


@pytest.mark.parametrize(
    ("command", "verdict", "code"),
    [
        (NEW_IMAGE, "Caution", 0),
        ("simulate-upgrade deploy/web --no-fixes", "Caution", 0),
        ("try --no-fixes 'kubectl delete pod web-old-0 web-old-1'", "Unsafe", 1),
        (
            "try --no-fixes 'kubectl scale deploy/web --replicas=4; sleep 60; "
            "kubectl scale deploy/web --replicas=8'",
            "Unsafe",
            1,
        ),
    ],
)
def test_only_a_rollout_within_its_strategy_may_dip_below_a_budget(
    tmp_path, command, verdict, code
):
    web = deployment("web", "100m", *["a0", "a1"] * 4)
    counts = {"disruptionsAllowed": 1, "currentHealthy": 8, "desiredHealthy": 7, "expectedPods": 8}
    one_at_a_time = budget("web", "web", maxUnavailable=1) | {"status": counts}
    cluster = ClusterFile(tmp_path, *in_zones(a=2), *web, one_at_a_time)

    assert verdict_of(cluster, command) == (verdict, code)


@pytest.mark.parametrize(
    ("image", "priority", "verdict"),
    [
        ("registry.k8s.io/pause:3.10", -10, "Caution"),
        ("registry.k8s.io/pause:3.10", 0, "Unsafe"),
        ("reports:1", -10, "Unsafe"),
    ],
)
def test_pods_that_only_reserve_room_are_no_loss(tmp_path, image, priority, verdict):
    spare = deployment("spare", "3", "a0", priority=priority)
    for item in spare:
        spec = item["spec"] if item["kind"] == "Pod" else item["spec"]["template"]["spec"]
        spec["containers"][0]["image"] = image
    high = {
        "apiVersion": "scheduling.k8s.io/v1",
        "kind": "PriorityClass",
        "metadata": {"name": "high"},
        "value": 100,
    }
    web = deployment("web", "1", "a0", priority=100, priorityClassName="high")
    cluster = ClusterFile(tmp_path, *in_zones(a=1), high, *spare, *web)

    assert verdict_of(cluster, "try --no-fixes kubectl scale deploy/web --replicas=2")[0] == verdict


@pytest.mark.parametrize("command", ["check --no-config", "try kubectl apply -f"])
def test_a_rollout_that_a_snapshot_cannot_show_is_a_doubt(tmp_path, command):
    web = deployment("web", "1", "a0", "a0", workload_spec={"strategy": {"type": "Recreate"}})
    cluster = ClusterFile(tmp_path, *in_zones(a=1), *web)
    snapshot = str(tmp_path / "snapshot.json")
    ask(*cluster.arguments(f"snapshot {snapshot}"))
    fields = {key: web[0][key] for key in ("apiVersion", "kind", "spec")}
    file = saved(tmp_path, fields | {"metadata": {"name": "web"}})
    verb, *words = command.split()

    code, out, _ = ask(verb, "-f", snapshot, "-o", "json", *words, file)

    assessment = json.loads(out)["assessment"]
    assert (assessment["verdict"], code) == ("not-checked", 0)
    assert "would have no Ready pod" in assessment["doubts"][0]["message"]


def checked(folder, *items, options=("--no-cluster",)):
    code, out, _ = ask("check", saved(folder, *items), "--no-config", "-o", "json", *options)
    report = json.loads(out)
    severities = [finding["severity"] for finding in report["findings"]]
    return report["assessment"]["verdict"], severities, code


def test_check_fails_with_an_error_for_an_outage(tmp_path):
    old = merged(manifest_of(replicas=2), ["spec", "strategy"], {"type": "Recreate"})
    new = merged(manifest_of({"image": "app:2"}, 2), ["spec", "strategy"], {"type": "Recreate"})
    options = "--no-cluster", "--base", saved(tmp_path, old, name="base.json")

    assert checked(tmp_path, new, options=options) == ("unsafe", ["error"], 1)


def test_a_warning_about_a_placeholder_has_the_verdict_caution(tmp_path):
    assert checked(tmp_path, manifest_of({"image": "app:${TAG}"})) == ("caution", ["warning"], 0)


def test_check_fails_for_a_secret_that_a_dump_lacks(tmp_path):
    other = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "x", "namespace": "prod"}}
    item = manifest_of({"envFrom": [{"secretRef": {"name": "database"}}]})

    assert checked(tmp_path, item, options=running(tmp_path, other)) == ("stuck", ["error"], 1)


@pytest.mark.parametrize(
    ("protocol", "result"), [("tcp", ("ok", [], 0)), ("Tcp", ("refused", ["error"], 1))]
)
def test_a_wrong_value_of_the_base_counts_once_the_change_touches_it(tmp_path, protocol, result):
    def with_port(protocol, image):
        return manifest_of({"image": image, "ports": [{"containerPort": 80, "protocol": protocol}]})

    options = "--no-cluster", "--base", saved(tmp_path, with_port("tcp", "a:1"), name="base.json")

    assert checked(tmp_path, with_port(protocol, "a:2"), options=options) == result


def test_a_claim_that_may_be_pruned_is_not_checked(tmp_path):
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claim = manifest("v1", "PersistentVolumeClaim", spec=spec)
    options = "--no-cluster", "--base", saved(tmp_path, manifest_of(), claim, name="base.json")

    assert checked(tmp_path, manifest_of(), options=options) == ("not-checked", ["note"], 0)
