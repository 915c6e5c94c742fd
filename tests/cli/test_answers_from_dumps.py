"""Lists put the worst first, and an answer from too little input says how to go on."""

import json

import pytest

from tests.questions import ask, ask_about
from tests.replay.simulate.clusters import daemon_set, deployment, node, pod, stateful_set
from tests.screens import Screen, flat

NODES = [node("n1"), node("n2")]
RECREATE = {"strategy": {"type": "Recreate"}}
DRAIN_EACH = ("simulate-drain", "--each", "--ignore-daemonsets", "--delete-emptydir-data")
IF_HARMLESS = "If what is unknown does no harm, "


def claiming(name, *nodes, workload_spec=None):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": f"{name}-data"}}]
    return deployment(name, "100m", *nodes, workload_spec=workload_spec, volumes=volumes)


def saved(path, items, kind="List"):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps({"kind": kind, "apiVersion": "v1", "items": items}))
    return str(path)


def ask_without_complete(folder, items, *arguments):
    return ask(arguments[0], "-f", saved(folder / "cluster.json", items), *arguments[1:])


def plain_dump(folder, items):
    """Write the files of kubectl cluster-info dump, which has only two namespaces."""
    saved(folder / "nodes.json", NODES)
    saved(folder / "kube-system" / "pods.json", [])
    saved(folder / "default" / "replication-controllers.json", [])
    for kind in ("Pod", "Deployment", "ReplicaSet"):
        of_kind = [each for each in items if each["kind"] == kind]
        saved(folder / "default" / f"{kind.lower()}s.json", of_kind)
    return str(folder)


def owned_by(item, api_version, kind, name):
    owner = {"apiVersion": api_version, "kind": kind, "name": name, "uid": name, "controller": True}
    item["metadata"]["ownerReferences"] = [owner]
    return item


def test_list_of_rollouts_begins_with_the_worst_verdict(tmp_path):
    unknown = [each for number in range(8) for each in claiming(f"app{number}", "n1")]
    items = [*NODES, *unknown, *deployment("web", "100m", "n1", "n2", workload_spec=RECREATE)]

    text = flat(ask_without_complete(tmp_path, items, "simulate-upgrade", "--all").out)

    assert text.index("unsafe Deployment default/web") < text.index("not-checked Deployment")
    assert "More on the first: kschedx simulate-upgrade deployment/default/web" in text
    assert "kubectl get pv,pvc,sc" in text


def test_list_of_rollouts_saves_all_missing_kinds_with_one_command(tmp_path):
    items = [
        *NODES,
        *claiming("db", "n1"),
        *deployment("web", "100m", "n1", "n2", workload_spec=RECREATE),
    ]

    text = ask_without_complete(tmp_path, items, "simulate-upgrade", "--all", "--details").out

    (command,) = (line for line in text.splitlines() if "> more.json" in line)
    assert "pvc" in command
    assert "quota" in command


def test_list_of_rollouts_has_the_verdict_and_reason_of_the_single_question(tmp_path):
    items = [*deployment("a", "100m", "n1", workload_spec=RECREATE), *deployment("b", "100m", "n1")]
    source = "-f", plain_dump(tmp_path, items), "-o", "json"

    listed = json.loads(ask("simulate-upgrade", "--all", *source).out)["rollouts"]

    assert [each["assessment"]["verdict"] for each in listed] == ["caution", "not-checked"]
    for each in listed:
        alone = ask("simulate-upgrade", f"deploy/{each['workload']['name']}", *source)
        # The list stands for no command, and so has no writes.
        assert each["assessment"] == json.loads(alone.out)["assessment"] | {"writes": []}
    assert "only one replica" in listed[0]["cause"]


@pytest.mark.parametrize(
    ("question", "follows"),
    [
        (("simulate-upgrade", "deploy/web"), "a restart of Deployment default/web would complete"),
        (("simulate-upgrade", "--all"), "1 rollout that is not checked would have no risk"),
        (("simulate-drain", "n1"), "the drain of n1 would complete"),
        (DRAIN_EACH, "2 drains that are not checked would have no risk"),
    ],
)
def test_plain_dump_gets_what_would_follow_and_a_way_forward(tmp_path, question, follows):
    dump = plain_dump(tmp_path, deployment("web", "100m", "n1", "n2"))

    text = ask(*question, "-f", dump).out

    assert text.startswith("Not checked")
    assert IF_HARMLESS + follows in flat(text)
    assert not Screen.of(text).lacks([], {"Check": ["--all-namespaces", "--complete"]})


@pytest.mark.parametrize(
    ("strategy", "verdict", "follows"),
    [
        (None, "Not checked", "a restart of Deployment default/wiki would complete"),
        (RECREATE, "Caution", "Deployment default/wiki would have no Ready pod for about 40s"),
    ],
)
def test_unread_claim_gets_what_would_follow_and_the_command(tmp_path, strategy, verdict, follows):
    items = [*NODES, *claiming("wiki", "n1", workload_spec=strategy)]
    restart = "try", "kubectl", "rollout", "restart", "deploy/wiki"

    text = ask_without_complete(tmp_path, items, *restart).out

    assert text.startswith(verdict)
    assert IF_HARMLESS + follows in flat(text)
    assert "kubectl get pv,pvc,sc" in Screen.of(text).rows["Check"]


def test_rule_that_can_be_checked_still_counts_if_the_unknown_is_harmless(tmp_path):
    items = [*NODES, *claiming("wiki", "n1")]
    change = "simulate-upgrade", "deploy/wiki", "--requests", "cpu=64"

    assert "would complete" not in flat(ask_without_complete(tmp_path, items, *change).out)


@pytest.mark.parametrize(
    "question",
    [
        ("simulate-upgrade", "--all"),
        ("simulate-upgrade", "deploymentconfig/api"),
        ("simulate-upgrade", "dc/api"),
        ("try", "oc", "scale", "deploymentconfig/api", "--replicas=3"),
        ("try", "oc", "scale", "dc/api", "--replicas=3"),
    ],
)
def test_workload_of_a_kind_without_a_controller_is_named_as_not_checked(tmp_path, question):
    controller = deployment("api-3", "100m", "n1")[0] | {"apiVersion": "v1"}
    controller["kind"], controller["spec"]["selector"] = "ReplicationController", {"app": "api-3"}
    items = [
        *NODES,
        *deployment("web", "100m", "n1", "n2"),
        owned_by(controller, "apps.openshift.io/v1", "DeploymentConfig", "api"),
        pod("api-3-x", "100m", on="n1", owner=("ReplicationController", "api-3")),
    ]

    text = flat(ask_without_complete(tmp_path, items, *question).out)

    assert text.startswith("Not checked")
    assert "deploymentconfig default/api" in text.lower()


def test_overview_names_the_terminating_pods_that_a_dead_node_holds(tmp_path):
    held = pod("db-0", "1", on="a1", owner=("StatefulSet", "db"))
    held["metadata"]["deletionTimestamp"] = "2026-01-10T10:05:30Z"
    dead = node("a1")
    dead["status"]["conditions"] = [{"type": "Ready", "status": "Unknown"}]
    items = [*NODES, dead, held, *daemon_set("agent", "100m", "a1")[1:]]

    screen = Screen.of(ask_without_complete(tmp_path, items, "why").out)

    assert not screen.lacks(["a1"], {"Nodes": ["default/db-0"], "Then": ["StatefulSet default/db"]})
    assert "only daemons" not in screen.rows["Nodes"]


def test_overview_names_a_crashing_pod_and_the_exit_code_stays(tmp_path):
    crashing = pod("panel", "1", on="n1")
    state = {"waiting": {"reason": "CrashLoopBackOff"}}
    status = {"name": "app", "ready": False, "restartCount": 90, "state": state}
    crashing["status"] = {"phase": "Running", "containerStatuses": [status]}

    answer = ask_about(tmp_path, [*NODES, crashing], "why", "--exit-code")

    assert not Screen.of(answer.out).lacks(["1 pod crashes"], {"Found": ["default/panel", "90"]})
    assert answer.code == 0


def test_list_of_drains_gives_no_time_that_is_unknown(tmp_path):
    items = [*NODES, *(each for number in range(6) for each in claiming(f"app{number}", "n1"))]

    text = flat(ask_without_complete(tmp_path, items, *DRAIN_EACH).out)

    assert "one replica down for an unknown time" in text
    assert "for up to" not in text


@pytest.mark.parametrize(
    "question",
    [("simulate-upgrade", "sts/db"), ("simulate-upgrade", "--all"), DRAIN_EACH],
)
def test_time_that_comes_from_a_grace_period_says_so(tmp_path, question):
    items = [*NODES, *stateful_set("db", "1", "n1", terminationGracePeriodSeconds=300)]

    assumed = flat(ask_about(tmp_path, items, *question).out)
    given = flat(ask_about(tmp_path, items, *question, "--stop-seconds", "5").out)

    assert "grace period of 5m to stop, which --stop-seconds changes" in assumed
    assert "grace period" not in given


def test_list_of_rollouts_has_the_deadline_that_a_grace_period_exceeds(tmp_path):
    rolling = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}
    spec = {"strategy": rolling, "progressDeadlineSeconds": 600}
    edge = deployment(
        "edge", "3", "n1", "n2", workload_spec=spec, terminationGracePeriodSeconds=900
    )

    text = flat(ask_about(tmp_path, [*NODES, *edge], "simulate-upgrade", "--all").out)

    assert "miss its progress deadline" in text
    assert "grace period of 15m" in text


def test_time_that_does_not_wait_for_the_old_pod_names_no_grace_period(tmp_path):
    items = [*NODES, *deployment("web", "1", "n1", terminationGracePeriodSeconds=300)]

    assert "grace period" not in ask_about(tmp_path, items, "simulate-upgrade", "deploy/web").out


def test_pods_without_a_controller_are_one_reason_that_names_its_flag(tmp_path):
    items = [node("n1"), pod("a", "1", on="n1"), pod("b", "1", on="n1")]

    text = flat(ask_about(tmp_path, items, *DRAIN_EACH).out)

    assert "for 1 reason." in text
    assert text.count("unless it has --force") == 1
    assert "Pod default/b, for the same reason" in text


def test_verify_has_one_row_for_the_pods_that_lack_one_kind(tmp_path):
    items = [*NODES, *claiming("a", "n1"), *claiming("b", "n1")]

    text = flat(ask_without_complete(tmp_path, items, "verify").out)

    assert "2 pods: no PersistentVolumeClaim objects of namespace default were read" in text


def test_pods_of_an_unknown_operator_are_short_and_not_without_a_majority(tmp_path):
    places = {"admin": "n1", "m1": "n1", "m2": "n2"}
    pods = [pod(f"srv-{name}", "100m", on=on) for name, on in places.items()]
    items = [*NODES, *(owned_by(each, "example.test/v1", "AppServer", "srv") for each in pods)]

    report = json.loads(ask_about(tmp_path, items, "simulate-failure", "-o", "json").out)

    assert [each["fragility"] for each in report["workloads"]] == ["stays-short"]


def test_daemon_set_on_one_node_has_no_replicas_and_no_order(tmp_path):
    items = [node("n1"), *daemon_set("agent", "100m", "n1")]

    text = flat(ask_about(tmp_path, items, "simulate-upgrade", "ds/agent", "--details").out)

    assert "It runs on only one node" in text
    assert "alphabetical" not in text


@pytest.mark.parametrize(
    ("kind", "is_named"), [("StatefulSet", True), ("DaemonSet", True), ("Node", False)]
)
def test_list_of_rollouts_names_a_workload_of_which_it_has_only_pods(kind, is_named, tmp_path):
    lone = owned_by(pod("db-0", "100m", on="n1"), "v1" if kind == "Node" else "apps/v1", kind, "db")
    items = [*NODES, *deployment("web", "100m", "n1", "n2"), lone]

    text = flat(ask_without_complete(tmp_path, items, "simulate-upgrade", "--all").out)

    assert (f"{kind} default/db is not checked" in text) == is_named
    assert text.startswith("Not checked" if is_named else "OK")
