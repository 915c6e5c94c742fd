"""Text that the real kubectl printed, as it is and as people paste it."""

import re
import textwrap

import pytest

from tests.judges.describe.compare import answer
from tests.judges.describe.disturb import LOSSLESS, LOSSY
from tests.lines import row_lines
from tests.questions import FIXTURES, ask

PASTED = FIXTURES / "pasted"
FULL = (PASTED / "cordoned-1.34.txt").read_text()
MESSAGE = "0/3 nodes are available: 1 Insufficient cpu, 2 node(s) were unschedulable."
ROW = f"  Warning  FailedScheduling  70s (x3 over 5m)  default-scheduler  {MESSAGE}\n"
POD = """\
Name:         web
Namespace:    shop
Node:         <none>
Status:       Pending
Containers:
  app:
    Image:  web:1
    Requests:
      cpu:  2
Volumes:
  data:
    Type:       PersistentVolumeClaim (a reference to a PersistentVolumeClaim)
    ClaimName:  files
Node-Selectors:  disk=ssd
Tolerations:     <none>
Events:
  Warning  FailedScheduling  5s  default-scheduler  {}
"""


def diagnosis(text):
    (explanation,) = answer(["why"], text).report["explanations"]
    return explanation["diagnosis"]


@pytest.mark.parametrize("version", ["1.17", "1.34"])
@pytest.mark.parametrize("change", ["nothing", *LOSSLESS])
def test_described_cluster_gets_the_diagnosis_of_its_json(version, change):
    text = LOSSLESS.get(change, str)((PASTED / f"cordoned-{version}.txt").read_text())

    assert diagnosis(text)["code"] == "cordoned-nodes"


@pytest.mark.parametrize(
    ("change", "code", "named"),
    [
        ("containers cut", "fields-not-read", "is cut"),
        ("no indentation", "nodes-not-read", "ambiguous"),
    ],
)
def test_damage_is_named_and_the_message_decides(change, code, named):
    result = answer(["why", "--complete"], LOSSY[change](FULL))

    assert list(result.codes.values()) == [code]
    assert named in result.error
    assert [named in note for note in result.report["notes"]] == [True]


def test_prose_on_the_line_of_a_fence_hides_no_object():
    text = FULL[FULL.index("Name:") :].rstrip()

    assert (
        answer(["why"], f"it is stuck ```{text}``` any idea?").report
        == answer(["why"], text).report
    )


def test_message_that_no_replay_gives_decides():
    assert diagnosis((PASTED / "anti-affinity-1.34.txt").read_text())["code"] == "fields-not-read"


def test_unknown_node_affinity_that_no_node_matches_has_no_requirements():
    found = diagnosis((PASTED / "affinity-1.34.txt").read_text())

    assert (found["code"], found["facts"]["unmet"]) == ("no-matching-node", [])


def with_message(reasons):
    return re.sub(r"0/4 nodes are available: .*", f"0/4 nodes are available: {reasons}.", FULL)


MISMATCH = "node(s) didn't match Pod's node affinity/selector"


@pytest.mark.parametrize(
    ("reasons", "code"),
    [
        (f"4 {MISMATCH}", "no-matching-node"),
        (f"1 {MISMATCH}, 3 node(s) didn't satisfy plugin(s) [NodeAffinity]", "no-matching-node"),
        (f"3 {MISMATCH}, 1 node(s) had untolerated taint(s)", "fields-not-read"),
    ],
)
def test_message_proves_that_no_node_matches_only_if_it_has_no_other_reason(reasons, code):
    result = answer(["why"], with_message(reasons), fixes=True)

    assert list(result.codes.values()) == [code]


NODE = """\
Name:         w1
Roles:        <none>
Labels:       disk=ssd
Taints:       <none>
Allocatable:
  cpu:     5
  pods:    110
Non-terminated Pods:  (2 in total)
  Namespace  Name  CPU Requests  CPU Limits  Memory Requests  Memory Limits  Age
  shop       {}    2 (40%)       0 (0%)      0 (0%)           0 (0%)         9d
  shop       {}    2 (40%)       0 (0%)      0 (0%)           0 (0%)         9d

"""
REPLICAS = ("web-5d-abcde", "web-5d-fghij")


def full_node(others=REPLICAS, account="Service Account:  default\n", reason="1 Insufficient cpu"):
    pod = re.sub(r"(?s)Volumes:.*files", "Volumes:  <none>", POD)
    pod = pod.replace("Node: ", f"{account}Controlled By:  ReplicaSet/web-5d\nNode: ")
    return NODE.format(*others) + pod.format(f"0/1 nodes are available: {reason}.")


def fixes_of(text):
    (explanation,) = answer(["why"], text, fixes=True).report["explanations"]
    return explanation["fixes"]["items"]


SPREAD = "Topology Spread Constraints:  disk:DoNotSchedule when max skew 1 is exceeded\nEvents:"
OLD_TEMPLATE = """\
Name:          db
Namespace:     other
Replicas:      0 desired | 0 updated | 0 total | 0 available | 0 unavailable
StrategyType:  Recreate
Pod Template:
  Labels:           app=db
  Service Account:  default

"""
UNPROVEN = {
    "the replicas may repel each other": full_node(("web-5d-abcde", "web-4c-abcde")),
    "no replica runs there": full_node(("db-0", "db-1")),
    "spread rules may be hidden": full_node(account=""),
    "old kubectl prints a template's account": OLD_TEMPLATE + full_node(account=""),
    "a spread rule has hidden options": full_node().replace("Events:", SPREAD),
    "the table shows an overhead": full_node().replace("2 (40%)", "2100m (42%)"),
    "the replay differs": full_node(reason="1 Insufficient cpu, 1 Insufficient memory"),
    "a cordoned node": FULL,
}


def test_fix_is_offered_if_the_replicas_show_that_no_hidden_rule_defeats_it():
    first, last = fixes_of(full_node())

    assert (first["steps"][0]["code"], first["replayed"]) == ("lower-request", True)
    assert last["steps"][0]["confirm"] == "kubectl get nodes,pods -o json -A > more.json"


@pytest.mark.parametrize("text", UNPROVEN.values(), ids=UNPROVEN)
def test_command_that_tells_more_replaces_a_fix_that_an_unknown_field_could_defeat(text):
    steps = [step for fix in fixes_of(text) for step in fix["steps"]]

    assert {(step["code"], step["command"]) for step in steps} == {("manual-step", "")}
    assert sum(step["confirm"].endswith("> more.json") for step in steps) == 1


def test_replay_that_differs_from_the_message_only_shows_an_obstacle():
    text = full_node(reason="1 Insufficient cpu, 1 Insufficient memory")

    found = diagnosis(text.replace("cpu:  2", "cpu:  7"))

    assert found["code"] == "fields-not-read"
    assert "Needs: 7 cpu" in row_lines(found)
    assert [row["label"] for row in found["rows"] if "one obstacle" in row["text"]] == ["Found"]


def test_described_workload_gets_no_simulated_fix():
    text = (PASTED / "quota-1.34.txt").read_text()

    fixes = answer(["why", "deploy/surge/web"], text, fixes=True).report["creationFixes"]["items"]

    assert not any(fix["replayed"] for fix in fixes)
    assert re.match(r"kubectl get nodes,pods,\S*deploy", fixes[-1]["steps"][0]["confirm"])


def test_budget_without_a_limit_is_no_pod():
    status = "".join(
        f"    {label}:  0\n" for label in ("Allowed disruptions", "Current", "Desired", "Total")
    )
    budget = f"Name:       db\nNamespace:  shop\nSelector:   app=db\nStatus:\n{status}"

    assert (
        "1 PodDisruptionBudget, 1 Pod)" in answer(["why"], f"{budget}\n{POD.format(MESSAGE)}").error
    )


@pytest.mark.parametrize(
    ("reasons", "advice"),
    [
        ("1 node(s) didn't match pod anti-affinity rules, 8 Insufficient memory", "for memory"),
        ("8 node(s) didn't match pod anti-affinity rules, 1 Insufficient memory", "anti-affinity"),
        ("1 Insufficient cpu, 8 Insufficient memory", "for memory"),
        ("1 Insufficient cpu, 8 node(s) had untolerated taint {gpu: true}", "for cpu"),
        (f"1 Insufficient cpu, 8 {MISMATCH}", "for cpu"),
        ("1 Insufficient cpu, 8 node(s) were unschedulable", "uncordon"),
        ("1 Insufficient cpu, 8 node(s) had taint {node.kubernetes.io/not-ready: }", "kubelet"),
    ],
)
def test_first_step_is_for_most_of_the_nodes_that_the_pod_may_use(reasons, advice):
    assert advice in fixes_of(f"0/9 nodes are available: {reasons}.")[0]["message"]


@pytest.mark.parametrize("width", range(80, 140, 7))
@pytest.mark.parametrize("between_words", [True, False])
def test_wrapped_message_is_read_to_its_end(width, between_words):
    row = (
        "  Warning  FailedCreatePodSandBox  1s (x9 over 40m)  "
        "kubelet  Failed to create pod sandbox: "
        'rpc error: code = Unknown desc = failed to setup network for sandbox "0a1b2c": plugin '
        'type="aws-cni" name="aws-cni" failed (add): add cmd: '
        "failed to assign an IP address to container"
    )
    cut = [row[at : at + width] for at in range(0, len(row), width)]
    lines = textwrap.wrap(row, width, break_on_hyphens=False) if between_words else cut

    assert diagnosis("\n".join(("Events:", *lines)))["code"] == "no-ip-address"


def test_two_known_words_stay_apart_although_other_breaks_look_like_a_terminal():
    row = (
        "  Warning  FailedScheduling  5s  default-scheduler  0/1 nodes are available: "
        "1 node(s) didn't have free"
    )
    other = f"{'  Normal  Note  9s  agent  ':x<{len(row)}}\nyz\n"

    found = diagnosis(f"Events:\n{other * 2}{row}\nports for the requested pod ports.\n")

    assert found["facts"]["reasons"] == [
        "node(s) didn't have free ports for the requested pod ports"
    ]


def test_damage_of_several_objects_is_one_warning():
    result = answer(["why"], LOSSY["containers cut"](FULL))

    assert sum("did not read" in note for note in result.report["notes"]) == 1
    assert "did not read" not in result.error


@pytest.mark.parametrize(
    "text",
    [
        MESSAGE,
        f'It says "{MESSAGE}" What now?',
        f"Events:\n{ROW}",
        (
            "LAST SEEN   TYPE   REASON   OBJECT   MESSAGE\n"
            f"7s   Warning   FailedScheduling   pod/a   {MESSAGE}"
        ),
        f"7s (x2 over 1m)   Warning   FailedScheduling   Pod/a   {MESSAGE}",
        (
            "NAME   READY   STATUS    RESTARTS   AGE\n"
            f"web    0/1     Pending   0          5m\n\n{MESSAGE}"
        ),
        f"```yaml\nkind: Pod\nmetadata: {{name: web}}\n```\nfails with\n```\n{ROW}```\n",
    ],
)
def test_scrap_gives_the_reasons_of_the_scheduler(text):
    reasons = diagnosis(text)["facts"]["reasons"]

    assert reasons == ["node(s) were unschedulable", "Insufficient cpu"]


@pytest.mark.parametrize("change", [str, *LOSSY.values()])
def test_values_of_variables_are_never_printed(change):
    lines = f"    Environment:\n      PASSWORD:  {MESSAGE[:25]}swordfish.\n"
    text = change(re.sub(r"(?m)^    Environment: .*\n", lines, FULL))

    result = answer(["why", "--details"], text, fixes=True)

    assert "swordfish" in text
    assert "swordfish" not in f"{result.report}{result.error}"


@pytest.mark.parametrize(
    "command",
    [
        ("simulate-upgrade", "--all"),
        ("simulate-drain", "worker-3"),
        ("check", str(FIXTURES / "reports" / "check-budget-selects-cron-job-pods.manifests.yaml")),
        ("snapshot", "-"),
        ("verify",),
    ],
)
def test_other_commands_refuse_unknown_fields(command):
    code, _, err = ask(*command, "-f", str(PASTED / "cordoned-1.34.txt"))

    assert code > 1
    assert "error[fields-not-read]" in err


def test_size_limit_holds():
    assert "error[too-large]" in answer(["why", "--max-size", "64Ki"], FULL).error


@pytest.mark.parametrize(
    ("reason", "fact", "command"),
    [
        ("1 Insufficient cpu", "2 cpu", "kubectl describe nodes"),
        ("1 node(s) didn't match node selector", "disk=ssd", "kubectl get nodes --show-labels"),
        ("pod has unbound PersistentVolumeClaims", "files", "kubectl describe pvc -n shop"),
        ("1 node(s) had disk pressure", "disk pressure", "kubectl describe nodes"),
    ],
)
def test_pod_without_nodes_gets_its_own_fields_and_a_next_step(reason, fact, command):
    text = POD.format(f"0/1 nodes are available: {reason}.")

    (explanation,) = answer(["why"], text, fixes=True).report["explanations"]

    assert fact in " ".join(row_lines(explanation["diagnosis"]))
    assert explanation["fixes"]["items"][0]["steps"][0]["confirm"] == command


@pytest.mark.parametrize(
    "other",
    [
        (
            "Name:       db\nNamespace:  shop\nSelector:   a=b\n"
            "IP:         10.0.0.1\nEndpoints:  <none>\n"
        ),
        "NAME    READY   STATUS    RESTARTS   AGE\nweb-2   0/1     Pending   0          5m\n",
    ],
)
def test_answer_is_about_the_described_pod(other):
    assert list(answer(["why"], f"{other}\n{POD.format(MESSAGE)}").codes) == ["shop/web"]


def test_event_without_an_age_is_read():
    text = "Warning  FailedScheduling  default-scheduler  the plugin refuses all nodes"

    assert diagnosis(text)["facts"]["reasons"] == ["the plugin refuses all nodes"]


def test_break_between_two_words_keeps_them_apart():
    row = (
        '  Warning  FailedMount  9m  kubelet  MountVolume.SetUp failed for volume "a" : '
        'secret "b" not'
    )

    assert diagnosis(f"Events:\n{row}\nfound\n")["code"] == "missing-configuration"


@pytest.mark.parametrize(
    "reason",
    ["1 Insufficient\nexample.com/fpga", "pod has unbound immediate\nPersistentVolumeClaims"],
)
def test_break_inside_a_reason_of_the_scheduler_keeps_its_words_apart(reason):
    row = f"  Warning  FailedScheduling  9m  default-scheduler  0/1 nodes are available: {reason}."

    (read,) = diagnosis(f"Events:\n{row}\n")["facts"]["reasons"]

    assert read == " ".join(reason.split()).removeprefix("1 ")


@pytest.mark.parametrize(("name", "target"), [("quota", "surge/web"), ("refused", "shop/web")])
def test_text_without_a_pending_pod_is_about_its_only_workload(name, target):
    text = (PASTED / f"{name}-1.34.txt").read_text()

    assert answer(["why"], text).codes == answer(["why", f"deploy/{target}"], text).codes != {}


@pytest.mark.parametrize(("total", "state"), [(1, "lacks 1 of its 2 pods"), (2, "has 2 unchecked")])
def test_pods_that_a_described_workload_counts_are_not_missing(total, state):
    text = (PASTED / "refused-1.34.txt").read_text().partition("Conditions:")[0]

    report = answer(["why"], text.replace("0 total", f"{total} total")).report

    assert report["message"].startswith(f"Deployment shop/web {state}")


def test_refusal_of_a_replica_set_explains_its_described_deployment():
    described = (PASTED / "refused-1.34.txt").read_text().partition("Conditions:")[0]
    events = (
        "$ kubectl get events -n shop\n"
        "LAST SEEN   TYPE      REASON         OBJECT                 MESSAGE\n"
        '1m          Warning   FailedCreate   replicaset/web-5c8d7   Error creating: pods "web-x" '
        "is forbidden: exceeded quota: compute, requested: pods=1, used: pods=2, limited: pods=2\n"
    )

    assert "ResourceQuota compute" in answer(["why"], described + events).report["message"]


def test_condition_without_its_message_gives_no_cause():
    text = (PASTED / "refused-1.34.txt").read_text()

    assert answer(["why", "deploy/shop/web"], text).codes == {"Deployment web": "refusal-not-read"}


def test_rule_that_only_the_dry_run_of_preemption_names_is_a_gap():
    tail = "preemption: 0/4 nodes are available: 4 node(s) didn't match pod anti-affinity rules."
    text = re.sub(
        r"(?m)(0/4 nodes are available: [^\n]*?)(?: no new .*| preemption: .*)?$",
        rf"\1 {tail}",
        FULL,
    )

    assert diagnosis(text)["code"] == "fields-not-read"


def test_nodes_without_labels_do_not_confirm_a_selector():
    nodes = "NAME   STATUS   ROLES    AGE   VERSION\nw1     Ready    <none>   9d    v1.34.1\n"
    pod = POD.format("0/1 nodes are available: 1 node(s) didn't match node selector.")
    pod = re.sub(r"(?s)Volumes:.*files", "Volumes:  <none>", pod)

    assert diagnosis(f"{nodes}\n{pod}")["code"] == "fields-not-read"


def test_message_of_several_lines_does_not_end_the_events():
    row = "  Warning  FailedMount  8s  kubelet  MountVolume.SetUp failed:"

    assert len(answer(["why"], f"Events:\n{row}\nno portals\nstatus 21\n{row}\n").codes) == 1


def test_message_decides_if_the_claims_are_not_described():
    nodes = FULL[: FULL.index("\n\nName:")]
    pod = POD.format("0/1 nodes are available: pod has unbound immediate PersistentVolumeClaims.")
    pod = pod.replace("disk=ssd", "<none>").replace(
        "Tolerations:     <none>", "Tolerations: op=Exists"
    )

    assert diagnosis(f"{nodes}\n\n{pod}")["facts"]["lacking"] == ["the pod's claims"]


def test_events_alone_give_the_warning_that_names_the_error():
    row = "{} Warning Failed pod/web {}".replace(" ", "   ")
    pull = row.format("8m", 'Failed to pull image "a": 403 Forbidden')
    head = "LAST SEEN   TYPE   REASON   OBJECT   MESSAGE"
    placed = "9m   Normal   Scheduled   pod/web   Successfully assigned default/web to n1"
    text = "\n".join([head, placed, pull, row.format("1m", "Error: ImagePullBackOff"), ""])

    assert "403 Forbidden" in " ".join(row_lines(diagnosis(text)))


def test_described_node_gets_no_command_that_refuses_text():
    screen = ask("why", "node/minikube", "-f", str(PASTED / "anti-affinity-1.34.txt")).out

    assert "kschedx why dev/kv-server-1 --node=minikube" in screen
    assert "simulate-drain" not in screen


def test_a_time_that_is_none_does_not_change_the_diagnosis():
    text = FULL.replace("Creation Timestamp:  2026-", "Creation Timestamp:  9999999")

    assert text != FULL
    assert diagnosis(text)["code"] == diagnosis(FULL)["code"]


@pytest.mark.parametrize("command", ["$ kubectl -n events", "$ kubectl -n get"])
def test_command_without_a_verb_is_ignored(command):
    assert diagnosis(f"{command}\n{ROW}") == diagnosis(ROW)
