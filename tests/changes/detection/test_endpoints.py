"""A Service that loses its endpoints is Unsafe, and gates that knew it as a doubt still work."""

import json
from pathlib import Path

import pytest

from kschedx.model.api.workloads.argo_rollout import ArgoRollout
from tests.changes.detection import workloads
from tests.changes.detection.manifests import (
    both_reports,
    deployment,
    manifest,
    messages,
    named,
    running,
    saved,
)
from tests.changes.detection.recordings import merged, report_of, tried
from tests.questions import ask

LABELS = ["spec", "template", "metadata", "labels"]


def app(port="http", tier="front"):
    item = deployment({"ports": [{"name": port, "containerPort": 8080}]})
    return merged(item, LABELS, {"tier": tier})


def service(port="http", tier="front"):
    spec = {"selector": {"app": "new", "tier": tier}, "ports": [{"port": 80, "targetPort": port}]}
    return manifest("v1", "Service", spec=spec)


@pytest.fixture
def cluster(tmp_path):
    return running(tmp_path, app(), service())


BROKEN = {
    "another selector": ([service(tier="back")], "spec.selector.tier back to front"),
    "another targetPort": ([service("https")], "targetPort back to http"),
    "another label": ([app(tier="back")], "labels.tier back to front"),
    "a renamed port": ([app("web")], "name back to http"),
    "another label, beside the Service": ([app(tier="back"), service()], "selector.tier to back"),
    "a renamed port, beside the Service": ([app("web"), service()], "targetPort to web"),
}


@pytest.mark.parametrize("case", BROKEN)
def test_it_is_unsafe_and_fix_1_makes_both_sides_agree(case, cluster, tmp_path):
    items, action = BROKEN[case]

    checked, _ = both_reports(tmp_path, *items, cluster=cluster)
    script = tried(cluster, f"kubectl apply -f {saved(tmp_path, *items)}")

    (finding,) = checked["findings"]
    assert (finding["rule"], finding["severity"]) == ("no-endpoints", "error")
    assert [row["label"] for row in finding["rows"]] == ["Needs", "Found"]
    for report, fixes in ((checked, finding["fixes"]), (script, script["fixes"])):
        (risk,) = report["assessment"]["risks"]
        assert (risk["code"], risk["verdict"]) == ("no-endpoints", "unsafe")
        assert [each["kind"] for each in risk["objects"]] == ["Service"]
        assert action in fixes[0]["action"]
        assert fixes[0]["replayed"]


@pytest.mark.parametrize(
    "items",
    [
        [service(8080)],
        [merged(app(), LABELS, {"version": "2"})],
        [merged(app(), ["spec", "replicas"], 2), service()],
    ],
    ids=["the number of the port", "one more label", "more replicas"],
)
def test_a_service_that_keeps_its_pods_is_ok(items, cluster, tmp_path):
    for report in both_reports(tmp_path, *items, cluster=cluster):
        assert report["assessment"]["verdict"] == "ok"


def test_a_port_that_was_unresolved_before_is_no_new_risk(tmp_path):
    cluster = running(tmp_path, app(), service("https"))

    for report in both_reports(tmp_path, merged(app(), LABELS, {"v": "2"}), cluster=cluster):
        assert report["assessment"]["verdict"] == "ok"


def test_it_counts_beside_a_refused_workload(cluster, tmp_path):
    refused = merged(app(tier="back"), ["spec", "selector", "matchLabels"], {"tier": "back"})

    for report in both_reports(tmp_path, refused, service(tier="back"), cluster=cluster):
        assert [risk["code"] for risk in report["assessment"]["risks"]] == [
            "refused",
            "no-endpoints",
        ]


@pytest.mark.parametrize(
    ("options", "code"),
    [
        ("", 1),
        ("--fail-on not-checked", 1),
        ("--fail-on unsafe", 1),
        ("--accept traffic", 1),
        ("--fail-on risk --accept no-endpoints=service/prod/new", 0),
        ("--fail-on risk --accept no-endpoints", 1),
    ],
)
def test_gates(options, code, cluster, tmp_path):
    file = saved(tmp_path, service(tier="back"))

    assert ask("check", file, "--no-config", "--allow-empty", *cluster, *options.split())[0] == code
    assert ask("try", *cluster, *options.split(), "kubectl", "apply", "-f", file)[0] == code


def test_a_baseline_that_accepts_the_doubt_does_not_accept_the_risk(cluster, tmp_path):
    entry = {"rule": "not-checked", "kind": "Service", "namespace": "prod", "name": "new"}
    accepted = {"kind": "CheckBaseline", "accepted": [entry | {"about": "traffic"}]}
    (baseline := tmp_path / "baseline.json").write_text(json.dumps(accepted))
    options = "--no-config", "--allow-empty", "--baseline", str(baseline)

    report = report_of("check", saved(tmp_path, service(tier="back")), *options, *cluster)

    assert [finding["rule"] for finding in report["findings"]] == ["no-endpoints"]


@pytest.mark.parametrize("broken", [service(tier="back"), service("https")])
def test_without_a_cluster_only_a_base_makes_it_an_error(broken, tmp_path):
    command = "check", saved(tmp_path, app(), broken), "--no-config", "--no-cluster"
    base = saved(tmp_path, app(), service(), name="base.json")

    reports = report_of(*command), report_of(*command, "--base", base)

    assert [[f["severity"] for f in each["findings"]] for each in reports] == [
        ["note"],
        ["error"],
    ]


@pytest.mark.parametrize(("tier", "is_doubted"), [("front", False), ("back", True)])
def test_without_a_cluster_a_service_may_select_an_app_without_replicas(tier, is_doubted, tmp_path):
    switched_off = merged(app(), ["spec"], {"replicas": 0})
    items = switched_off, named(deployment(), "other"), service(tier=tier)

    report = report_of("check", saved(tmp_path, *items), "--no-config", "--no-cluster")

    assert ("selects no pod" in messages(report, "traffic")) is is_doubted


def test_a_port_that_is_renamed_on_both_sides_leaves_a_gap(cluster, tmp_path):
    for report in both_reports(tmp_path, app("web"), service("web"), cluster=cluster):
        assert [doubt["code"] for doubt in report["assessment"]["doubts"]] == ["traffic"]


def test_a_named_port_must_have_the_protocol_of_the_service(cluster, tmp_path):
    ports = [{"name": "http", "containerPort": 8080, "protocol": "UDP"}]
    item = merged(deployment({"ports": ports}), LABELS, {"tier": "front"})

    for report in both_reports(tmp_path, item, cluster=cluster):
        assert [risk["code"] for risk in report["assessment"]["risks"]] == ["no-endpoints"]


def select(tier):
    patch = json.dumps({"spec": {"selector": {"tier": tier}}})
    return f"kubectl patch service new -n prod -p '{patch}'"


def test_a_selector_that_is_wrong_for_a_time_is_a_doubt(cluster):
    report = tried(cluster, f"{select('back')}; sleep 300; {select('front')}")

    assert [doubt["code"] for doubt in report["assessment"]["doubts"]] == ["traffic"]


def test_deleting_the_old_pods_does_not_hide_a_switch_to_none(cluster):
    report = tried(cluster, f"{select('back')}; kubectl delete deployment new -n prod")

    assert report["assessment"]["risks"][0]["code"] == "no-endpoints"


STRATEGIES = {
    "surge": {"rollingUpdate": {"maxUnavailable": 0}},
    "one stops first": {"rollingUpdate": {"maxUnavailable": 1}},
    "all stop first": {"rollingUpdate": {"maxUnavailable": "100%"}},
    "Recreate": {"type": "Recreate"},
}
NEVER_RUNS = {
    "not Ready": {"readinessProbe": {"httpGet": {"port": "http"}}},
    "no node": {"resources": {"requests": {"cpu": "999"}}},
}


@pytest.mark.parametrize("obstacle", NEVER_RUNS)
@pytest.mark.parametrize("strategy", STRATEGIES)
def test_the_old_pods_of_a_stuck_rollout_stay_endpoints(strategy, obstacle, tmp_path):
    def with_strategy(item):
        return merged(item, ["spec"], {"replicas": 2, "strategy": STRATEGIES[strategy]})

    cluster = running(tmp_path, with_strategy(app()), service())
    new = deployment({"ports": [{"name": "web", "containerPort": 8080}], **NEVER_RUNS[obstacle]})
    new = with_strategy(merged(new, LABELS, {"tier": "front"}))

    reports = both_reports(tmp_path, new, cluster=cluster)

    # Whoever ends the deadlock must learn what follows. `try` says so in each fix.
    assert "endpoints" in json.dumps(reports[0]["findings"])
    for report in reports:
        codes = {risk["code"] for risk in report["assessment"]["risks"]}
        assert "stuck" in codes
        assert ("no-endpoints" in codes) == (strategy in ("all stop first", "Recreate"))


def test_a_service_that_follows_a_stuck_rollout_loses_its_endpoints(cluster, tmp_path):
    new = merged(deployment(NEVER_RUNS["no node"]), LABELS, {"tier": "back"})

    for report in both_reports(tmp_path, new, service(8080, tier="back"), cluster=cluster):
        assert {risk["code"] for risk in report["assessment"]["risks"]} == {"stuck", "no-endpoints"}


def with_selector(**labels):
    return merged(service(), ["spec", "selector"], labels)


def verdicts(reports):
    return {report["assessment"]["verdict"] for report in reports}


def test_a_selector_with_a_hash_loses_that_key_and_gets_no_made_up_one(tmp_path):
    cluster = running(tmp_path, app(), with_selector(**{"pod-template-hash": "5d8f7b6c9"}))
    restart = "kubectl rollout restart deploy/new -n prod"

    (command,) = (step["command"] for step in tried(cluster, restart)["fixes"][0]["steps"])

    assert '{"selector":{"pod-template-hash":null}}' in command
    assert verdicts([tried(cluster, f"{command}; {restart}")]) == {"ok"}
    changed, scaled = merged(app(), LABELS, {"v": "2"}), merged(app(), ["spec", "replicas"], 2)
    assert verdicts(both_reports(tmp_path, changed, cluster=cluster)) == {"unsafe"}
    assert verdicts(both_reports(tmp_path, scaled, cluster=cluster)) == {"ok"}


@pytest.mark.parametrize(("is_moved", "verdict"), [(True, "ok"), (False, "unsafe")])
@pytest.mark.parametrize("strategy", [{"blueGreen": {"activeService": "new"}}, {"canary": {}}])
def test_argo_rollouts_moves_its_own_services(strategy, is_moved, verdict, tmp_path):
    def as_rollout(text):
        text = text.replace('"apps/v1", "kind": "Deployment"', '"ARGO", "kind": "Rollout"')
        return text.replace("ARGO", "argoproj.io/v1alpha1").replace('"pod-t', '"rollouts-pod-t')

    item = merged(app(), ["spec", "strategy"], strategy)
    status = {"stableRS": "5d8f7b6c9", "currentPodHash": "5d8f7b6c9"}
    cluster = running(
        tmp_path, item | {"status": status}, with_selector(**{"pod-template-hash": "5d8f7b6c9"})
    )
    objects = json.loads(as_rollout(Path(cluster[1]).read_text()))["items"]
    if is_moved:
        objects[-1]["metadata"]["annotations"][ArgoRollout.service_annotation] = "new"
    saved(tmp_path, *objects, name="cluster.json")
    new = json.loads(as_rollout(json.dumps(merged(item, LABELS, {"v": "2"}))))

    assert verdicts(both_reports(tmp_path, new, cluster=cluster)) == {verdict}


@pytest.mark.parametrize(
    ("policy", "version", "verdict"),
    [("Always", "1.33", "ok"), ("Always", "1.32", "unsafe"), (None, "1.34", "unsafe")],
)
def test_a_port_of_an_init_container_counts_only_in_a_sidecar(
    policy, version, verdict, cluster, tmp_path
):
    proxy = {"name": "proxy", "image": "proxy:1", "restartPolicy": policy}
    proxy["ports"] = [{"name": "http", "containerPort": 8080}]
    new = merged(deployment(initContainers=[proxy]), LABELS, {"tier": "front"})

    reports = both_reports(tmp_path, new, cluster=(*cluster, f"--k8s-version={version}"))

    assert verdicts(reports) == {verdict}


@pytest.mark.parametrize(
    ("spec", "verdict"),
    [
        ({"clusterIP": "None"}, "not-checked"),
        ({"type": "ExternalName", "externalName": "db.example.com"}, "ok"),
    ],
)
def test_a_renamed_port_is_no_risk_for_a_service_without_an_address(spec, verdict, tmp_path):
    cluster = running(tmp_path, app(), merged(service(), ["spec"], spec))

    assert verdicts(both_reports(tmp_path, app("web"), cluster=cluster)) == {verdict}


def test_a_service_that_loses_its_selector_is_a_doubt(cluster, tmp_path):
    bare = manifest("v1", "Service", spec={"ports": service()["spec"]["ports"]})

    for report in both_reports(tmp_path, bare, cluster=cluster):
        assert "no longer follows its pods" in messages(report, "traffic")


@pytest.mark.parametrize(("replicas", "is_doubted"), [(1, True), (2, False)])
def test_a_service_of_one_member_is_a_doubt_if_that_member_goes(replicas, is_doubted, tmp_path):
    objects, key = workloads.running(workloads.workload("StatefulSet")), "member"
    for pod in objects[2:]:
        pod["metadata"]["labels"][key] = pod["metadata"]["name"]
    own = manifest("v1", "Service", metadata={"namespace": "app"}, spec={"selector": {key: "x-1"}})
    cluster = "-f", saved(tmp_path, *objects, own), "--complete"

    report = tried(cluster, f"kubectl scale sts/x -n app --replicas={replicas}")

    assert not messages(report, "no-endpoints")
    assert bool(messages(report, "traffic")) is is_doubted


def with_containers(*ports):
    """Return the app with a container for each name, port name and number."""
    item = app()
    spec = item["spec"]["template"]["spec"]
    (own,) = spec["containers"]
    spec["containers"] = [
        own | {"name": name or own["name"], "ports": [{"name": port, "containerPort": number}]}
        for name, port, number in ports
    ]
    return item


def test_container_that_takes_the_name_of_a_target_port_is_unsafe(cluster, tmp_path):
    item = with_containers(("stats", "http", 9100), ("", "http", 8080))

    checked, _ = both_reports(tmp_path, item, cluster=cluster)
    script = tried(cluster, f"kubectl apply -f {saved(tmp_path, item)}")

    (finding,) = checked["findings"]
    assert (finding["rule"], finding["severity"]) == ("no-endpoints", "error")
    assert "port 9100 of container stats, and no longer port 8080" in finding["message"]
    assert [risk["code"] for risk in script["assessment"]["risks"]] == ["no-endpoints"]


@pytest.mark.parametrize(
    "ports",
    [
        [("", "http", 8080), ("stats", "http", 9100)],
        [("stats", "metrics", 9100), ("", "http", 8080)],
        [("proxy", "http", 8443), ("", "inner", 8080)],
        [("twin", "http", 8080), ("", "http", 8080)],
        [("", "http", 9090)],
    ],
    ids=["a later container", "another name", "a proxy", "the same number", "a new number"],
)
def test_target_port_that_stays_or_moves_on_purpose_is_no_risk(ports, cluster, tmp_path):
    checked, _ = both_reports(tmp_path, with_containers(*ports), cluster=cluster)

    assert checked["findings"] == []
