"""The part of bash that `try` reads behaves as in bash, and all else is listed in one refusal."""

import json
from contextlib import suppress
from random import Random

import pytest

from kschedx.base.errors import KschedxError
from kschedx.changes.deploy.shell.reading import read_script
from tests.judges.bash.compare import differences, has_judge
from tests.judges.fuzz.scripts import damaged, shell_script
from tests.questions import ask, shared_reading

REPLICAS = "$(k get deploy web -o jsonpath={.spec.replicas})"
APPLY = "--dry-run=client -o yaml | kubectl apply -f -"


def tried(*arguments):
    with shared_reading():
        return ask("try", "-f", "example:upgrade", "-n", "prod", "--no-fixes", *arguments)


def commands(*arguments):
    _, out, err = tried("--complete", "-o", "json", *arguments)
    assert out, err
    return [each["message"].partition(", ")[2] for each in json.loads(out)["commands"]]


def refusal(script):
    with pytest.raises(KschedxError) as raised:
        read_script(script)
    return raised.value


def test_generated_scripts_expand_as_in_bash():
    if not has_judge():
        pytest.skip("needs bash 4.2 or newer, and GNU xargs")

    assert list(differences(200, "fixed")) == []


@pytest.mark.parametrize(("first", "goes_on"), [("deploy/web", False), ("deploy/missing", True)])
def test_scale_goes_on_after_a_missing_object_but_not_after_a_refusal(first, goes_on):
    said = tried(f"kubectl scale {first} sts/db --current-replicas=3 --replicas=2")

    assert ("still changes StatefulSet prod/db" in said.out) is goes_on
    assert goes_on or "has 2 replicas, and not 3" in said.err


def test_damaged_scripts_are_read_or_refused():
    for draw in map(Random, range(100)):
        with suppress(KschedxError):
            read_script(damaged(draw, shell_script(draw)))


@pytest.mark.parametrize(
    ("script", "last"),
    [
        (
            "k label no worker-2 a=b; k get no -l a=b -o name | xargs kubectl cordon",
            "cordon Node worker-2: completes",
        ),
        (
            f"N={REPLICAS}; k scale deploy/web --replicas=1\n"
            f"k scale deploy/web --current-replicas={REPLICAS} --replicas=$N",
            "scale Deployment prod/web: completes",
        ),
        (
            """k cordon $(k get no -o jsonpath='{range .items[*]}{.metadata.name}{"\\n"}{end}')""",
            "cordon Node worker-1, Node worker-2 and Node worker-3: completes",
        ),
        (
            "k rollout restart $(k get deploy -o name)",
            "rollout restart Deployment prod/web: completes",
        ),
        ("k cordon worker-1; k get po -l no -o name | xargs k delete", "delete: refused"),
        ("k cordon worker-1; k get po -l no -o name | xargs -r k delete", "get: no-effect"),
        (
            "k cordon worker-1; set -e\n"
            "P=$(k get po -l no -o jsonpath={.items[0].metadata.name}); k delete po $P",
            "delete: not reached",
        ),
        ("for n in 1 1; do k cordon worker-$n; done", "cordon: no-effect"),
        ("$ set -e\n$ k cordon no || true\n$ k cordon worker-1", "cordon Node worker-1: completes"),
        (
            "for n in 1 2; do k set env deploy/web AT=$(date +%s); done",
            "set env Deployment prod/web: completes",
        ),
        (f"k create deploy a --image=a {APPLY}", "apply Deployment prod/a: completes"),
        (f"k create secret generic a --from-file=b {APPLY}", "apply: completes"),
        (f"k create role a --verb=get {APPLY}", "apply: no-effect"),
        ("k cordon worker-1; [ $? -eq 0 ] && k cordon worker-2", "cordon Node worker-2: completes"),
        (
            "k cordon worker-1; k cordon no; [ $? -eq 0 ] && k cordon worker-2",
            "cordon: not reached",
        ),
        (
            "k cordon no && true; r=$?; k cordon worker-1 && [ $r -eq 0 ] && k cordon worker-2",
            "cordon: not reached",
        ),
        (
            "k cordon no || true; [ $? -eq 0 ] && k cordon worker-2",
            "cordon Node worker-2: completes",
        ),
        ("k delete all --all; k get sts db", "get: refused"),
    ],
)
def test_last_command_sees_what_the_earlier_ones_did(script, last):
    assert commands(script)[-1] == last


@pytest.mark.parametrize("program", ["k", "oc adm", "oc -n prod adm"])
def test_other_names_of_kubectl_work_as_plain_words(program):
    words = f"{program} cordon worker-1 --dry-run=none".split()

    assert commands("-n", "k", *words) == ["cordon Node worker-1: completes"]


def test_variables_come_from_the_environment_only_by_name(monkeypatch):
    monkeypatch.setenv("NODE", "worker-1")

    assert "--env NODE=VALUE" in tried("k cordon $NODE").err
    assert commands("--env", "NODE", "k cordon $NODE") == ["cordon Node worker-1: completes"]


@pytest.mark.parametrize(
    "script",
    [
        "k set env deploy/web A=$S",
        "$S now",
        "k $S",
        "k delete $S a",
        "k apply -f $S",
        'k delete po -l "$S ("',
        "k label no worker-1 a=$S!",
        "k set resources deploy/web --requests=cpu=$S",
        "k taint no worker-1 a=b:$S",
    ],
)
def test_no_message_quotes_a_value(script):
    _, out, err = tried("--env", "S=swordfish", script)

    assert "swordfish" not in out + err


@pytest.mark.parametrize(
    ("script", "named"),
    [
        ("echo $(k get po db-0 -o jsonpath={.status.podIP})", "this JSONPath"),
        ("echo $(k get po -o jsonpath={.metadata.name})", "this JSONPath"),
        ("echo $(k get po db-0 -o jsonpath={.metadata.labels.no})", "lacks the label"),
        ("echo $(k get secret -o name)", "does not hold"),
        ("echo $(k get po -o name --sort-by=a)", "--sort-by"),
        ("echo $(k get po -o name 2>&1)", "redirected"),
        ("echo $(k delete po db-0)", "only get"),
        ("k get po | grep a && k cordon worker-2", "what grep finds"),
        ("k get po | grep a; [ $? -eq 0 ] && k cordon worker-2", "what grep finds"),
        ("[ 1 -eq 0 ] && k cordon worker-2", "cannot read ["),
        ("[ $? -eq 1 ] && k cordon worker-2", "cannot read ["),
        ("N=$?; k scale deploy/web --replicas=$N", "an exit status"),
        ("k drain worker-2 | head", "changes nothing"),
        ("k cordon no && N=a; k cordon $N", "N is not set"),
        ("export KUBECONFIG=other", "KUBECONFIG"),
        ("A=b k cordon worker-2", "for one command"),
        ("for f in *.yaml; do k apply -f $f; done", "a pattern"),
        ("for f in ${NONE:-}; do ssh $f; done", "ssh"),
        ("for n in a; do k cordon $n", "syntax"),
        ("az aks nodepool upgrade", "simulate-upgrade --nodes"),
    ],
)
def test_script_is_not_judged_in_part(script, named):
    code, out, err = tried(f"k cordon worker-1\n{script}")

    assert (code, out) == (2, "")
    assert "line 2: " in err
    assert named in err


def test_refusal_lists_every_line_with_a_hint():
    script = """V=$(cat VERSION)
        k set image deploy/web a=$V
        if true; then
          gcloud container clusters upgrade
        fi
        for n in a $(k get no -o name); do
          k drain $n --forse
        done"""

    parts = refusal(script).parts

    assert [part.message[:6] for part in parts] == ["line 1", "line 3", "line 4", "line 7"]
    assert all(part.hint in tried(script).err for part in parts)


@pytest.mark.parametrize(
    ("script", "limit"),
    [
        ("for n in a b; do " * 8 + "k cordon $n" + "; done" * 8, "200 commands"),
        ("for n in a b c; do " * 18 + "true" + "; done" * 18, "steps of expansion"),
        ("A=a\n" + "A=$A$A\n" * 40, "characters after expansion"),
        ("echo " + "$(" * 5000, "levels deep"),
        ("a|" * 5000, "operators"),
    ],
    ids=lambda text: text[:20],
)
def test_expansion_is_bounded(script, limit):
    assert limit in refusal(script).message


def test_a_query_for_a_kind_that_was_not_read_ends_the_script():
    code, out, err = ask("try", "-f", "example:pending", "echo $(kubectl get cronjobs -o name)")

    assert (code, out) == (2, "")
    assert "not all read" in err


def test_a_pod_that_admission_refuses_is_not_said_to_be_created():
    said = tried(
        "kubectl label ns prod pod-security.kubernetes.io/enforce=restricted\n"
        "kubectl apply -f - <<EOF\n"
        "{apiVersion: v1, kind: Pod, metadata: {name: x},\n"
        " spec: {containers: [{name: a, image: a}]}}\n"
        "EOF"
    )

    assert "refuses Pod prod/x" in " ".join(said.out.split())
    assert "the command still" not in said.out
