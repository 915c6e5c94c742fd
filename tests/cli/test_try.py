"""`kschedx try`: its answers, exit codes and input."""

import io
import json
import sys

import pytest

from tests.form import form_faults
from tests.questions import ask
from tests.replay.simulate.clusters import budget, deployment, node, stateful_set
from tests.screens import Screen, flat

UPGRADE = "-f", "example:upgrade", "--complete"
SHOP = "-f", "example:shop"
DRAIN = "kubectl drain node-1 --ignore-daemonsets"


@pytest.fixture
def cluster(tmp_path):
    scaler = {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "web", "namespace": "default"},
        "spec": {"scaleTargetRef": {"kind": "Deployment", "name": "web"}, "maxReplicas": 3},
    }
    items = [
        *map(node, ("n1", "n2", "n3")),
        *deployment("web", "1", "n1", "n2"),
        *stateful_set("db", "3", "n1", "n3"),
        budget("db", "db", minAvailable=1),
        scaler,
    ]
    (file := tmp_path / "cluster.json").write_text(json.dumps({"kind": "List", "items": items}))
    return "-f", str(file), "--complete"


def tried(cluster, script, *options):
    code, out, err = ask("try", *cluster, *options, script)
    assert not out or form_faults(out) == []
    return code, Screen.of(out or err)


@pytest.mark.parametrize(
    ("command", "question", "cluster"),
    [
        ("rollout restart sts/db -n prod", "simulate-upgrade sts/db", UPGRADE),
        (
            "-n prod set resources deploy web --requests cpu=1500m",
            "simulate-upgrade deploy/web --requests cpu=1500m",
            UPGRADE,
        ),
        ("drain node-1 --ignore-daemonsets", "simulate-drain node-1 --ignore-daemonsets", SHOP),
    ],
)
def test_rollout_and_drain_get_their_usual_cause_and_fixes(command, question, cluster):
    answer, usual = (
        ask("try", *cluster, "kubectl", *command.split()),
        ask(*question.split(), *cluster),
    )

    ours, theirs = Screen.of(answer.out), Screen.of(usual.out)
    assert answer.code == usual.code == 1
    assert ours.rows == theirs.rows
    assert [fix.commands for fix in ours.fixes] == [fix.commands for fix in theirs.fixes] != []


def test_fix_of_a_drain_completes_together_with_the_drain():
    fix = Screen.of(ask("try", *SHOP, DRAIN).out).fixes[0]

    code, screen = tried(SHOP, "\n".join([*fix.commands, DRAIN]))

    assert (code, screen.verdict) == (
        0,
        "OK: the script would complete, and the last new pod is Ready after about 10s "
        "(assuming that a pod starts in 10s).",
    )


def test_commands_that_do_not_wait_follow_each_other_at_once():
    restart = "kubectl cordon node-1 && kubectl rollout restart deploy/ledger -n pay"

    waiting = tried(SHOP, f"{restart} && kubectl rollout status deploy/ledger -n pay", "-o=text")
    report = json.loads(ask("try", *SHOP, "-o=json", f"{restart}; sleep 1m").out)

    assert waiting[0] == 0
    assert [each["verb"] for each in report["commands"]] == ["cordon", "rollout restart", "sleep"]


def test_stuck_drain_ends_the_script():
    code, out, _ = ask("try", *SHOP, f"{DRAIN}\nkubectl delete node node-1")

    assert code == 1
    assert flat(out).startswith("Stuck: in line 1, the drain of node-1 would get stuck")
    assert "1 command is not reached." in flat(out)


def test_deleted_budget_no_longer_stops_a_drain():
    code, screen = tried(SHOP, f"kubectl delete pdb ledger -n pay && {DRAIN}")

    assert code == 0
    assert screen.verdict.startswith("Caution: Deployment pay/ledger would have no Ready pod for")


@pytest.mark.parametrize(
    ("command", "line"),
    [
        ("kubectl delete node n3", "2 1 2"),
        ("kubectl taint nodes n2 n3 broken:NoExecute", "2 1 1 evicted by a taint"),
    ],
)
def test_harm_has_its_table_and_fails_on_request(cluster, command, line):
    report = json.loads(ask("try", *cluster, "-o", "json", command).out)

    (db,) = (each for each in report["effects"] if each["workload"]["name"] == "db")
    assert line.startswith(f"{db['before']} {db['lowest']['min']} {db['after']['min']}")
    assert tried(cluster, command, "--fail-on=error")[0] == 0
    code = tried(cluster, command, "--fail-on=error", "--fail-on=harm")[0]
    assert code == int(db["after"]["min"] < 2)


def test_deleted_workload_ends_with_no_pod(cluster):
    (web,) = json.loads(ask("try", *cluster, "-ojson", "kubectl delete deploy web").out)["effects"]

    assert (web["before"], web["wanted"], web["after"]) == (2, 0, {"min": 0, "max": 0})


def test_verdict_says_that_an_autoscaler_would_undo_the_command(cluster):
    _, screen = tried(cluster, "kubectl scale deploy/web --replicas=4")

    assert "HorizontalPodAutoscaler web would undo the scaling" in screen.verdict


@pytest.mark.parametrize(
    ("command", "why"),
    [
        ("kubectl get pods -o wide", "it only reads"),
        ("kubectl delete node n1 --dry-run=server", "it is a dry run"),
        ("kubectl annotate deploy/web note=x", "it changes no field that scheduling reads"),
    ],
)
def test_command_without_effect_says_why(cluster, command, why):
    code, screen = tried(cluster, command)

    assert code == 0
    assert screen.verdict.startswith(f"OK: the command would stop or start no pod, as {why}")


def test_deleted_secret_that_no_pod_needs_is_ok(cluster):
    code, screen = tried(cluster, "kubectl delete secret token")

    assert code == 0
    assert screen.verdict.startswith("OK: no pod stops or starts, and the running pods could be")


def test_delete_without_a_match_succeeds_with_a_note(cluster):
    code, screen = tried(cluster, "kubectl delete pods -l app=none")

    assert code == 0
    assert "no Pod in namespace default matches" in screen.rows["Note"]


@pytest.mark.parametrize("edit", ["taint nodes a=b:NoSchedule", "label pods a=b", "cordon"])
def test_an_edit_without_a_match_succeeds_with_a_doubt(cluster, edit):
    command = f"kubectl {edit} -l app=none"

    code, screen = tried(cluster, command)
    _, script = tried(cluster, f"{command} && kubectl delete deploy web")

    assert code == 0
    assert screen.verdict.startswith("Not checked")
    assert "would change nothing" in screen.verdict
    assert "Deployment default/web would be deleted" in script.verdict


def test_set_env_without_its_container_succeeds_with_a_note(cluster):
    code, screen = tried(cluster, "kubectl set env deploy/web -c none A=b")

    assert (code, screen.verdict.partition(":")[0]) == (0, "OK")
    assert "has no container none" in screen.rows["Note"]


def test_what_is_not_simulated_is_no_pass(cluster):
    command = "kubectl delete nodepool general"

    assert tried(cluster, command)[1].verdict.startswith("Not checked")
    assert tried(cluster, command, "--fail-on=not-checked")[0] == 1


@pytest.mark.parametrize(
    ("command", "code", "said"),
    [
        ("kubectl cordon n1 && kubectl cordon $NODE", 2, "line 1: "),
        ("runbook.sh", 2, "kschedx try - < FILE"),
    ],
)
def test_error_has_its_exit_code_and_no_answer(cluster, command, code, said):
    answer = ask("try", *cluster, command)

    assert (answer.code, answer.out) == (code, "")
    assert said in answer.err


@pytest.mark.parametrize(
    ("command", "said"),
    [
        ("kubectl scale deploy/wbe --replicas=1", "did you mean"),
        ("kubectl delete node n9 --dry-run=server", "n9"),
        ("kubectl scale deploy -l app=none --replicas=1", "no Deployment in namespace default"),
        ("kubectl set image deploy/web none=app:2", "has no container none"),
    ],
)
def test_a_missing_object_has_an_answer_beside_its_error(cluster, command, said):
    answer = ask("try", *cluster, command)

    assert (answer.code, answer.out.partition(":")[0]) == (3, "Refused")
    assert said in answer.err


def test_a_refused_patch_has_an_answer_beside_its_error(cluster):
    code, out, err = ask(
        "try", *cluster, """kubectl patch deploy web -p '{"spec":{"replicas":-1}}'"""
    )

    assert code == 3
    assert out.startswith("Refused: kubectl patch would fail.")
    assert "the API server refuses" in err


def test_refusal_after_a_change_shows_the_state_that_is_left(cluster):
    script = "kubectl scale deploy/web --replicas=1\nkubectl cordon n9\nkubectl cordon n1"

    code, out, _ = ask("try", *cluster, script)

    assert code == 3
    assert flat(out).startswith("Refused: in line 2, kubectl cordon would fail")
    assert "Deployment default/web goes from 2 to 1 Ready pod." in flat(out)


def test_script_comes_from_standard_input_and_manifests_from_files(cluster, tmp_path, monkeypatch):
    (file := tmp_path / "big.json").write_text(json.dumps(deployment("big", "9", "")[0]))
    script = f"set -e\nkubectl apply -f {file}\n"
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(script.encode())))

    code, screen = tried(cluster, "-")

    assert code == 1
    assert screen.rows["Needs"].startswith("9 cpu")


@pytest.mark.parametrize("output", ["text", "json", "yaml", "html"])
def test_no_value_of_a_script_is_repeated_and_names_stay_text(cluster, output):
    script = (
        "kubectl --token=s3cret create secret generic a --from-literal=key=s3cret\n"
        "kubectl set env deploy/web PASSWORD=s3cret\n"
        "kubectl cordon '<b>\x1b[2J'"
    )

    code, out, err = ask("try", *cluster, "-o", output, script)

    assert code in (2, 3)
    assert "s3cret" not in out + err
    assert "\x1b" not in out + err
    assert output != "html" or "<b>" not in out


def test_context_of_the_commands_is_the_cluster_that_is_read(tmp_path):
    (file := tmp_path / "config").write_text("{apiVersion: v1, kind: Config}")

    answer = ask("try", "kubectl", "cordon", "n1", "--context", "prod", f"--kubeconfig={file}")

    assert answer.code == 3
    assert "there is no context 'prod'" in answer.err


def test_deleted_namespace_with_claims_is_unsafe():
    _, out, _ = ask("try", "-f", "example:volumes", "kubectl delete namespace shop")

    assert flat(out).startswith("Unsafe: ")
    assert "claims shop/cache-c1, shop/data-db-0 and 2 more would be deleted" in flat(out)
