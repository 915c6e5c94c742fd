"""`check --no-cluster` reports what fails on any cluster of that size, and nothing else."""

import json

import pytest

from kschedx.cli.main import run
from tests.findings.sets import budget, document, workload
from tests.questions import ask

REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
RECREATE = {"strategy": {"type": "Recreate"}}
DATA = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]


def web(replicas=1, name="web", **more):
    return workload("Deployment", name, replicas, "64", **more)


def affinity(side, app="web", key="kubernetes.io/hostname"):
    return {
        side: {REQUIRED: [{"topologyKey": key, "labelSelector": {"matchLabels": {"app": app}}}]}
    }


def on_nodes(operator, *values):
    term = {"matchExpressions": [{"key": "size", "operator": operator, "values": values}]}
    return {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [term]}}}


def claim(mode="ReadWriteOnce", size="1Gi", **more):
    spec = {"accessModes": [mode], "resources": {"requests": {"storage": size}}, **more}
    return document("v1", "PersistentVolumeClaim", {"name": "data", "namespace": "prod"}, spec=spec)


def volume(**source):
    spec = {"accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, **source}
    return document("v1", "PersistentVolume", {"name": "v"}, spec=spec)


def hook(key, event):
    metadata = {"name": "migrate", "namespace": "prod", "annotations": {key: event}}
    pod = {"restartPolicy": "Never", "containers": [{"name": "a", "image": "a:1"}], "volumes": DATA}
    return document("batch/v1", "Job", metadata, spec={"template": {"spec": pod}})


PRE_SYNC = hook("argocd.argoproj.io/hook", "PreSync")
NFS, DISK = volume(nfs={"server": "a", "path": "/"}), volume(csi={"driver": "disk.example"})
APART = affinity("podAntiAffinity")
PORT = [{"name": "main", "image": "a:1", "ports": [{"containerPort": 80, "hostPort": 80}]}]
ONE_AT_A_TIME = web(volumes=DATA, workload_spec=RECREATE)
TOGETHER = affinity("podAffinity")
AGENT = workload("DaemonSet", "agent", None, "1", tolerations=[{"operator": "Exists"}])


def rack(**spec):
    return document("v1", "Node", {"name": "rack-7", "labels": {"edge": "true"}}, spec=spec)


def together(**more):
    (term,) = TOGETHER["podAffinity"][REQUIRED]
    return {"podAffinity": {REQUIRED: [term | more]}}


def on_hosts(*names):
    rule = {"key": "kubernetes.io/hostname", "operator": "In", "values": names}
    return {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [{"matchExpressions": [rule]}]}}}


def sharing(replicas=2, **more):
    return claim() + web(replicas, volumes=DATA, **more)


CASES = {
    "a node that only gets labels": (rack() + AGENT, []),
    "a node that only gets a taint": (
        rack(taints=[{"key": "a", "effect": "NoSchedule"}]) + AGENT,
        [],
    ),
    "a pod for a node that gets a taint": (
        rack(taints=[{"key": "a", "effect": "NoSchedule"}])
        + web(nodeSelector={"kubernetes.io/hostname": "rack-7"}),
        ["unschedulable"],
    ),
    "a claim of pods that keep together": (sharing(affinity=TOGETHER), []),
    "a claim of a pod whose successor joins it": (sharing(1, affinity=TOGETHER), []),
    "a claim of pods for one host": (sharing(affinity=on_hosts("a")), []),
    "a claim of pods that select a host": (
        sharing(nodeSelector={"kubernetes.io/hostname": "a"}),
        [],
    ),
    "a claim of pods for two hosts": (sharing(affinity=on_hosts("a", "b")), ["rollout-at-risk"]),
    "a claim of pods that share only a zone": (
        sharing(affinity=together(topologyKey="topology.kubernetes.io/zone")),
        ["rollout-at-risk"],
    ),
    "a claim of pods that keep to their revision": (
        sharing(affinity=together(matchLabelKeys=["pod-template-hash"])),
        ["rollout-at-risk"],
    ),
    "a claim of pods that follow others": (
        sharing(affinity=affinity("podAffinity", "b")) + web(2, "b"),
        ["rollout-at-risk"],
    ),
    "two pools": (web(nodeSelector={"pool": "a"}) + web(name="b", nodeSelector={"pool": "b"}), []),
    "a number in a label": (web(affinity=on_nodes("Gt", "4")), []),
    "a contradiction": (
        web(affinity=on_nodes("In", "a"), nodeSelector={"size": "b"}),
        ["unschedulable"],
    ),
    "classes": (web(priorityClassName="high", runtimeClassName="gvisor"), []),
    "a GPU": (web(resources={"limits": {"nvidia.com/gpu": 8}}), []),
    "a claim of somebody else": (web(2, volumes=DATA), []),
    "a volume made by hand": (
        claim(storageClassName="", volumeName="v") + web(volumes=DATA, workload_spec=RECREATE),
        [],
    ),
    "a pod of somebody else": (web(affinity=affinity("podAffinity", "cache")), []),
    "racks": (web(2, affinity=affinity("podAntiAffinity", key="rack")), []),
    "a surge beside anti-affinity": (web(3, affinity=APART), ["can-never-roll"]),
    "a surge beside a host port": (web(3, containers=PORT), ["can-never-roll"]),
    "a surge beside the pool of another": (
        web(3, affinity=APART) + web(name="b", nodeSelector={"pool": "b"}),
        ["can-never-roll"],
    ),
    "too few nodes beside a narrower selector": (
        web(4, affinity=APART, nodeSelector={"pool": "a"})
        + web(name="b", nodeSelector={"pool": "a", "disk": "ssd"}),
        ["unschedulable"],
    ),
    "one host port in two pools": (
        web(2, containers=PORT)
        + web(2, "b", containers=PORT, nodeSelector={"pool": "b"}, workload_spec=RECREATE),
        [],
    ),
    "a partner in the pool of another": (
        web(2, affinity=APART | affinity("podAffinity", "b"))
        + web(
            3,
            "b",
            affinity=affinity("podAntiAffinity", "b"),
            nodeSelector={"pool": "b"},
            workload_spec=RECREATE,
        ),
        [],
    ),
    "too few nodes": (web(4, affinity=APART), ["unschedulable"]),
    "ReadWriteOnce": (claim() + web(volumes=DATA), ["rollout-at-risk"]),
    "ReadWriteOnce on NFS": (NFS + claim(storageClassName="") + web(3, volumes=DATA), []),
    "ReadWriteOnce beside NFS": (
        NFS + claim(storageClassName="fast") + web(volumes=DATA),
        ["rollout-at-risk"],
    ),
    "ReadWriteOnce on a disk": (
        DISK + claim(storageClassName="") + web(volumes=DATA),
        ["rollout-at-risk"],
    ),
    "ReadWriteOnce in two workloads": (
        claim() + ONE_AT_A_TIME + ONE_AT_A_TIME.replace('"web"', '"other"'),
        ["rollout-at-risk"],
    ),
    "ReadWriteOnce in one workload": (claim() + ONE_AT_A_TIME, []),
    "a hook before a claim that may exist": (claim() + PRE_SYNC, ["rollout-at-risk"]),
    "a hook before a claim that cannot exist": (
        claim() + hook("helm.sh/hook", "pre-upgrade,pre-install"),
        ["claim-unusable"],
    ),
    "ReadWriteOncePod": (claim("ReadWriteOncePod") + web(volumes=DATA), ["can-never-roll"]),
    "a budget": (web() + budget("web", "web", minAvailable=1), ["blocks-drain"]),
}


@pytest.fixture
def rules(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)

    def ask(new, *options, base=""):
        for name, text in (("new.yaml", new), ("old.yaml", base)):
            (tmp_path / name).write_text(f"# Source: chart/templates/all.yaml\n{text}")
        options += ("--base=old.yaml",) if base else ()
        run(["check", "new.yaml", "--no-cluster", "-o", "json", *options])
        report = json.loads(capsys.readouterr().out)
        assert report["clusterAssumed"]
        return [finding["rule"] for finding in report["findings"]]

    return ask


@pytest.mark.parametrize("name", CASES)
def test_findings(rules, name):
    assert rules(CASES[name][0]) == CASES[name][1]


@pytest.mark.parametrize("name", [name for name, case in CASES.items() if not case[1]])
def test_upgrade_of_a_good_release_passes(rules, name):
    with_outage = (
        "ReadWriteOnce in one workload",
        "a partner in the pool of another",
        "a volume made by hand",
    )

    found = rules(CASES[name][0].replace("app:1", "app:2"), base=CASES[name][0])

    assert found == (["risk"] if name in with_outage else [])


def test_one_more_node_lets_the_surge_through(rules):
    assert rules(web(3, affinity=APART), "--nodes=4") == []


def test_base_is_installed_and_then_changed(rules):
    old, stored = web(3, affinity=APART), web(volumes=DATA, workload_spec=RECREATE)

    assert rules(old, base=old) == []
    assert rules(old.replace("app:1", "app:2"), base=old) == ["rollout-deadlock"]
    assert rules(claim() + stored, base=claim(size="2Gi") + stored) == ["immutable-field"]
    assert rules(claim(size="2Gi") + stored, base=claim() + stored) == ["not-checked"]


@pytest.mark.parametrize(
    ("options", "expected"),
    [((), ["not-checked"]), (["--client-side"], []), (["--server-side"], ["immutable-field"])],
)
def test_change_to_recreate_depends_on_the_kind_of_apply(rules, options, expected):
    assert rules(web(workload_spec=RECREATE), *options, base=web()) == expected


@pytest.mark.parametrize(
    "options",
    ["--nodes=2 -f x", "--no-cluster -f x", "--no-cluster --nodes=0", "--no-cluster --context=x"],
)
def test_options_that_contradict_each_other_are_refused(tmp_path, options):
    (tmp_path / "new.yaml").write_text(web())

    assert run(["check", str(tmp_path / "new.yaml"), *options.split()]) == 2


def test_base_shows_whether_the_claim_of_a_hook_is_new(rules):
    new = claim() + hook("helm.sh/hook", "pre-upgrade") + web()

    assert rules(new, base=web()) == ["claim-unusable"]
    assert rules(new, base=claim() + web()) == []


@pytest.mark.parametrize("named", [{}, {"volumeName": "v"}])
def test_new_volume_is_bound_to_a_new_claim_in_a_real_cluster(tmp_path, named):
    file = tmp_path / "new.yaml"
    small = web(2, volumes=DATA).replace('"cpu": "64"', '"cpu": "1m"')
    file.write_text(NFS + claim(storageClassName="", **named) + small)

    assert run(["check", str(file), "-f", "example:volumes", "--fail-on", "warning"]) == 0


@pytest.mark.parametrize(
    ("key", "helps"), [("kubernetes.io/hostname", True), ("topology.kubernetes.io/zone", False)]
)
def test_more_nodes_are_a_fix_only_if_they_help(rules, capsys, key, helps):
    manifests = web(3, affinity=affinity("podAntiAffinity", key=key))

    assert rules(manifests) == ["can-never-roll"]
    assert (rules(manifests, "--nodes=4") == []) == helps
    run(["check", "new.yaml", "--no-cluster"])
    assert ("set --nodes" in capsys.readouterr().out) == helps


@pytest.mark.parametrize(
    ("kind", "spec"),
    [
        ("ResourceQuota", {"hard": {"requests.cpu": "100"}}),
        ("LimitRange", {"limits": [{"type": "Container", "max": {"cpu": "1"}}]}),
    ],
)
def test_more_nodes_are_no_fix_for_refused_pods(rules, capsys, kind, spec):
    limit = document("v1", kind, {"name": "team", "namespace": "prod"}, spec=spec)

    assert set(rules(limit + web(3))) == {"not-created"}
    run(["check", "new.yaml", "--no-cluster", "--details"])
    assert "et --nodes" not in capsys.readouterr().out


def test_a_change_of_the_assumed_cluster_loses_by_a_named_rule(rules, capsys):
    assert rules(web(5, affinity=APART)) == ["unschedulable"]

    run(["check", "new.yaml", "--no-cluster", "--details"])

    screen = capsys.readouterr().out
    assert "1. Set --nodes" in screen
    assert "[assumed-cluster]" in screen


def test_no_fix_for_a_rollout_adds_a_copy_of_an_assumed_node(rules, capsys):
    assert rules(web(3, affinity=APART)) == ["can-never-roll"]

    run(["check", "new.yaml", "--no-cluster"])

    screen = capsys.readouterr().out
    assert "set --nodes" in screen
    assert "node like" not in screen


@pytest.mark.parametrize("kubeconfig", ["absent", "empty"])
@pytest.mark.parametrize(("subject", "helps"), [("new.yaml", True), ("--all", False)])
def test_check_without_a_cluster_names_the_option(
    kubeconfig, subject, helps, tmp_path, monkeypatch
):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "new.yaml").write_text(web())
    (tmp_path / "empty").write_text("")
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / kubeconfig))
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)

    answer = ask("check", subject)

    assert answer.code == 3
    assert ("--no-cluster" in answer.err) == helps
