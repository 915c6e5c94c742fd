"""Pods of a lowest class exist to be preempted, so that must not fail a change."""

import copy
import json

import pytest

from kschedx.findings.own_settings import milder_settings, stricter_settings
from kschedx.findings.settings import FILE, CheckSettings, settings_from
from tests.changes.detection.failing_clusters import ClusterFile
from tests.questions import ask
from tests.replay.simulate.clusters import daemon_set, deployment, node, pod, stateful_set
from tests.screens import flat

MARK = {"kschedx.io/expendable": "true"}
HIGH = {"priority": 1000, "priorityClassName": "high"}
SURGE = {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}, "type": "RollingUpdate"}
GROW = "try --no-fixes kubectl scale deploy/web --replicas=3"


def priority_class(name, value, annotations=None):
    metadata = {"name": name, "annotations": annotations or {}}
    kind = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass"}
    return kind | {"metadata": metadata, "value": value}


def full_cluster(annotations=MARK, value=1):
    """Return two nodes without free cpu. Each has one pod of each of five workloads."""
    agent = daemon_set("agent", "500m", "n1", "n2", workload_spec={"updateStrategy": SURGE})
    for item in agent:
        (item["spec"] if item["kind"] == "Pod" else item["spec"]["template"]["spec"]).update(HIGH)
    return [
        node("n1", "5"),
        node("n2", "5"),
        priority_class("high", 1000),
        priority_class("normal", 100),
        priority_class("low", value, annotations),
        *deployment("web", "1", "n1", "n2", **HIGH),
        *stateful_set("db", "500m", "n1", "n2", **HIGH),
        *agent,
        *deployment("reports", "1", "n1", "n2", priority=100, priorityClassName="normal"),
        *deployment("batch", "2", "n1", "n2", priority=value, priorityClassName="low"),
    ]


def manifest_of(name, *, image="app:1", **fields):
    """Return the manifest of a workload of the full cluster, with these fields of its spec."""
    item = copy.deepcopy(next(each for each in full_cluster() if each["metadata"]["name"] == name))
    item["spec"]["template"]["spec"]["containers"][0]["image"] = image
    del item["spec"]["template"]["spec"]["priority"], item["metadata"]["uid"]
    item["spec"].update(fields)
    item.pop("status", None)
    return item


def saved(folder, *items, name="change.json"):
    (folder / name).write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return folder / name


def answer(cluster, command):
    """Return the exit code, the screen on one line, and the standard error."""
    code, out, err = ask(*cluster.arguments(command))
    return code, flat(out), err


def new_workload():
    item = manifest_of("web")
    item["metadata"]["name"] = "fresh"
    item["spec"]["selector"]["matchLabels"] = {"app": "fresh"}
    item["spec"]["template"]["metadata"]["labels"] = {"app": "fresh"}
    return item


def without(items, name):
    return [item for item in items if not item["metadata"]["name"].startswith(name)]


@pytest.fixture
def cluster(tmp_path):
    return ClusterFile(tmp_path, *full_cluster())


@pytest.fixture
def unmarked(tmp_path):
    return ClusterFile(tmp_path, *full_cluster({}))


@pytest.mark.parametrize(
    "command",
    [
        *(f"set image {name} *=app:2" for name in ("deploy/web", "sts/db", "ds/agent")),
        *(f"rollout restart {name}" for name in ("deploy/web", "sts/db", "ds/agent")),
        *(f"scale {name} --replicas=3" for name in ("deploy/web", "sts/db")),
    ],
)
def test_ordinary_rollouts_pass_the_strictest_gate(cluster, command):
    code, screen = cluster.screen(f"try --fail-on risk --fail-on harm kubectl {command}")

    assert (code, screen[:3]) == (0, "OK:")
    replaces_in_place = "sts/db" in command and "scale" not in command
    assert ("expendable, preempted" in screen) != replaces_in_place


@pytest.mark.parametrize("command", ["try kubectl apply -f", "check --no-config"])
@pytest.mark.parametrize(
    "item",
    [
        manifest_of("web", image="app:2"),
        manifest_of("web", replicas=3),
        manifest_of("db", image="app:2", replicas=3),
        manifest_of("agent", image="app:2"),
        new_workload(),
    ],
    ids=["image", "replicas", "stateful-set", "daemon-set", "new"],
)
def test_manifests_that_preempt_expendable_pods_have_no_risk(cluster, tmp_path, command, item):
    command = f"{command} {saved(tmp_path, item)}"

    assert cluster.report(command)["assessment"]["risks"] == []
    code, screen, _ = answer(cluster, command)
    assert code == 0
    assert "expendable" in screen.lower()
    assert "default/batch" in screen


@pytest.mark.parametrize(
    ("annotations", "value", "code"),
    [(MARK, 1, 0), ({}, -11, 0), ({}, -10, 1), ({"kschedx.io/expendable": "false"}, 1, 1)],
)
def test_the_annotation_or_a_low_priority_makes_pods_expendable(tmp_path, annotations, value, code):
    cluster = ClusterFile(tmp_path, *full_cluster(annotations, value))

    assert answer(cluster, GROW)[0] == code
    effects = {effect["workload"]["name"]: effect for effect in cluster.report(GROW)["effects"]}
    assert effects["batch"]["expendable"] == (code == 0)


def test_a_change_that_displaces_another_class_fails(cluster, tmp_path):
    file = saved(tmp_path, manifest_of("web", replicas=7))
    for command in (f"try --no-fixes kubectl apply -f {file}", f"check --no-config {file}"):
        code, screen, hints = answer(cluster, command)

        assert code == 1
        assert "default/batch 2 0 0 expendable, preempted" in screen
        assert "loss=Deployment/default/reports" in hints
        assert "batch" not in hints
        assert "priorityclass" not in hints


@pytest.mark.parametrize(
    ("script", "verdict"),
    [
        ("kubectl rollout restart deploy/batch", "Stuck"),
        ("kubectl delete pods -l app=batch", "Unsafe"),
        ("kubectl delete deploy/batch", "Caution"),
        ("kubectl scale deploy/web --replicas=3; kubectl delete pods -l app=batch", "Unsafe"),
    ],
)
def test_a_change_of_their_own_workload_is_judged_as_always(cluster, script, verdict):
    assert answer(cluster, f"try --no-fixes '{script}'")[1].startswith(f"{verdict}:")


def test_a_change_cannot_make_a_class_expendable_for_itself(unmarked, tmp_path):
    file = saved(tmp_path, priority_class("low", 1, MARK), manifest_of("web", replicas=3))
    annotate = "kubectl annotate priorityclass low kschedx.io/expendable=true"
    commands = (
        f"try --no-fixes kubectl apply -f {file}",
        f"try --no-fixes '{annotate}; kubectl scale deploy/web --replicas=3'",
        f"check --no-config {file}",
    )

    assert [answer(unmarked, command)[0] for command in commands] == [1, 1, 1]


@pytest.mark.parametrize(("in_base", "code"), [(MARK, 0), ({}, 1)])
def test_the_annotation_counts_once_it_is_in_the_base(unmarked, tmp_path, in_base, code):
    base = saved(tmp_path, priority_class("low", 1, in_base), manifest_of("web"), name="base.json")
    file = saved(tmp_path, priority_class("low", 1, MARK), manifest_of("web", replicas=3))

    assert answer(unmarked, f"check --no-config --base {base} {file}")[0] == code
    assert answer(unmarked, f"simulate-upgrade --base {base} --to {file}")[0] == code


@pytest.mark.parametrize(
    "command",
    [
        "try {} kubectl scale deploy/web --replicas=3",
        "simulate-upgrade deploy/web --replicas 3 {}",
        "check --no-config {} FILE",
    ],
)
def test_the_hint_offers_to_accept_the_class(unmarked, tmp_path, command):
    command = command.replace("FILE", str(saved(tmp_path, manifest_of("web", replicas=3))))
    option = "--accept loss=priorityclass/low"

    code, _, hints = answer(unmarked, command.format(""))

    assert code == 1
    assert option in hints
    assert answer(unmarked, command.format(f"{option} --fail-on harm"))[0] == 0
    assert answer(unmarked, command.format("--accept loss=priorityclass/normal"))[0] == 1


def test_the_settings_accept_a_class_once_they_are_in_the_base(unmarked, tmp_path):
    settings = {"check": {"accept": ["loss=priorityclass/low"]}}
    config = tmp_path / "settings.json"
    config.write_text(json.dumps(settings))
    file = saved(tmp_path, manifest_of("web", replicas=3))
    own = settings_from(settings, FILE)

    assert answer(unmarked, f"check --config {config} {file}")[0] == 0
    assert stricter_settings(own, own).fail_on.expendable_classes == {"low"}
    assert not stricter_settings(CheckSettings(), own).fail_on.expendable_classes
    assert [change.counts for change in milder_settings(CheckSettings(), own, FILE)] == [False]


@pytest.mark.parametrize(
    "command",
    [
        "simulate-drain n1 --ignore-daemonsets",
        "try kubectl drain n1 --ignore-daemonsets",
        "simulate-failure n1 --fail-on harm",
    ],
)
@pytest.mark.parametrize(("annotations", "code"), [(MARK, 0), ({}, 1)])
def test_expendable_pods_may_stay_pending_without_a_node(tmp_path, command, annotations, code):
    cluster = ClusterFile(tmp_path, *without(without(full_cluster(annotations), "db"), "reports"))

    result, screen, _ = answer(cluster, command)

    assert result == code
    assert screen.startswith("Unsafe:" if code else "OK:")
    assert ("expendable" in screen) == (code == 0)


@pytest.mark.parametrize(
    ("command", "verdict"),
    [(GROW, "OK:"), ("simulate-drain n2 --force --no-fixes", "Unsafe:")],
)
def test_a_pod_without_a_controller_may_only_be_preempted(tmp_path, command, verdict):
    cluster = ClusterFile(
        tmp_path,
        node("n1", "2"),
        node("n2", "2"),
        priority_class("high", 1000),
        *deployment("web", "1", "n1", "n1", **HIGH),
        pod("scratch", "2", on="n2", priority=-100),
    )

    assert answer(cluster, command)[1].startswith(verdict)


def test_expendable_pods_that_a_quota_refuses_are_a_loss(tmp_path):
    items = deployment("batch", "1", "n1", "n2", priority=-100)
    cluster = ClusterFile(tmp_path, node("n1"), node("n2"), *items)
    script = "kubectl create quota few --hard=pods=1; kubectl drain n1"

    code, screen, _ = answer(cluster, f"try --no-fixes '{script}'")

    assert code == 1
    assert screen.startswith("Unsafe: Deployment default/batch")


def test_the_maximum_counts_the_room_of_expendable_pods(cluster):
    screen = answer(cluster, "simulate-upgrade deploy/web --replicas max")[1]

    assert "at most 6 replicas without evicting anything but expendable pods" in screen


def test_preempt_marks_an_expendable_victim(tmp_path):
    waiting = deployment("new", "1", "", **HIGH)
    cluster = ClusterFile(tmp_path, *full_cluster(), *waiting)

    assert "stays Pending; expendable" in answer(cluster, "preempt deploy/new")[1]


@pytest.mark.parametrize("options", [(), ("--redact",)])
def test_a_snapshot_keeps_the_annotation(cluster, tmp_path, options):
    file = str(tmp_path / "snapshot.json")
    ask(*cluster.arguments("snapshot", file, *options))

    _, out, _ = ask("simulate-upgrade", "--all", "-f", file)

    # Only `batch` cannot roll out. Without the annotation, the others would be unsafe.
    assert out.startswith("Stuck: of 5 rollouts, 1 gets stuck and 4 have no risk.")


def test_the_headline_goes_to_the_workload_with_the_highest_priority(tmp_path):
    # The loss of `reports` is the worse kind of risk, but `web` matters more.
    cluster = ClusterFile(
        tmp_path,
        node("n1", "4"),
        node("n2", "2"),
        priority_class("high", 1000),
        *deployment("web", "1", "n1", "n1", **HIGH),
        *deployment("reports", "2", "n1"),
    )

    screen = answer(cluster, "simulate-drain n1 --no-fixes")[1]

    assert screen.startswith("Unsafe: Deployment default/web would have no Ready pod")
    assert "default/reports 1 0 0" in screen
