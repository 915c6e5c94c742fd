"""A Run row that is pasted whole stops at a failure, and acts on the cluster of the question."""

import json
import subprocess

import pytest

from kschedx.advice.commands.run_rows import command_rows, script
from kschedx.advice.edits.edit import Step
from kschedx.rows.row import Label
from tests.command_lines import command_line
from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node, spec
from tests.screens import Screen

KUBECTL = 'kubectl() { echo "$1"; [ "$1" != fail ]; }\n'


def step(*calls, **more):
    return Step("code", "do it", command=command_line(*calls), **more)


def pasted(lines):
    """Return the verbs that kubectl was called with, and the exit code."""
    done = subprocess.run(
        ["sh"], input=KUBECTL + "\n".join(lines), capture_output=True, text=True, check=False
    )
    return done.stdout.split(), done.returncode


def test_row_has_one_command_to_a_line_and_stops_at_a_failure():
    (row,) = command_rows([step("kubectl a", "kubectl fail"), step("kubectl c")])

    assert row.lines == ("kubectl a &&", "kubectl fail &&", "kubectl c")
    assert pasted(row.lines) == (["a", "fail"], 1)


def test_operator_inside_an_argument_ends_no_line():
    command = command_line("kubectl 'a && b | c; result='", "kubectl d")

    assert command.script_lines() == ("kubectl 'a && b | c; result=' &&", "kubectl d")


@pytest.mark.parametrize(("verb", "code"), [("fail", 1), ("drain", 0)])
def test_cleanup_runs_also_after_a_failure_whose_exit_code_a_script_keeps(verb, code):
    command = command_line(f"kubectl {verb}").with_cleanup(command_line("kubectl uncordon"))

    assert pasted(command.script_lines()) == ([verb, "uncordon"], code)
    assert pasted(command.pasted_lines())[0] == [verb, "uncordon"]


def test_step_for_a_person_ends_the_row_and_holds_back_the_rest_of_a_script():
    steps = [step("kubectl a"), step(), step("kubectl c")]

    assert [row.label for row in command_rows(steps)] == [Label.RUN, Label.WAIT, Label.RUN]
    assert pasted(script(steps)) == (["a"], 0)


@pytest.mark.parametrize(
    ("command", "option", "aimed"),
    [
        ("helm rollback web 3", "--context", "helm --kube-context=prod rollback web 3"),
        ("helm history web", "--as", "helm --kube-as-user=prod history web"),
        ("kschedx why web", "--context", "kschedx why --context=prod web"),
        # Helm has no such option, and must fail rather than use the current context.
        (
            "helm history web",
            "--cluster",
            "helm --kubeconfig=KUBECONFIG_OF_THIS_CLUSTER history web",
        ),
    ],
)
def test_each_program_gets_the_options_in_its_own_spelling(command, option, aimed):
    assert command_line(command).with_cluster_options([(option, "prod")]) == aimed


def fixes_for(items, tmp_path):
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    answer = ask("why", "deploy/web", "-f", str(path), "--complete", "--all-fixes", "--details")
    return Screen.of(answer.out).fixes


def test_two_changes_of_a_template_are_one_patch(tmp_path):
    tainted = node("n1")
    tainted["spec"] = {"taints": [{"key": "team", "value": "a", "effect": "NoSchedule"}]}

    fixes = fixes_for([tainted, *deployment("web", "1", "", nodeSelector={"a": "b"})], tmp_path)

    (fix,) = (fix for fix in fixes if "tolerate" in fix.action and "nodeSelector" in fix.action)
    (command,) = fix.commands
    assert "tolerations" in command
    assert "nodeSelector" in command


def test_rollback_of_a_helm_release_says_how_to_find_the_revision(tmp_path):
    item, new, pod = deployment("web", "1", "", nodeSelector={"disk": "nvme"})
    item["metadata"]["annotations"] = {"meta.helm.sh/release-name": "shop"}
    old = json.loads(json.dumps(new))
    old["metadata"] |= {"name": "web-first", "uid": "web-first"}
    old["spec"] |= {"replicas": 0, "template": {**old["spec"]["template"], "spec": spec("1")}}
    for number, each in enumerate((old, new), 1):
        each["metadata"]["annotations"] = {"deployment.kubernetes.io/revision": str(number)}

    fixes = fixes_for([node("n1"), item, old, new, pod], tmp_path)

    (fix,) = (fix for fix in fixes if fix.commands[:1] and fix.commands[0].startswith("helm"))
    assert fix.commands == ["helm rollback shop REVISION -n default"]
    assert fix.rows["Check"].startswith("helm history shop -n default")
    assert list(fix.rows).index("Check") < list(fix.rows).index("Run")
