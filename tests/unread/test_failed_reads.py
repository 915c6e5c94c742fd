"""Each command ends with exit code 3 if it needs a list that has failed, and only then."""

import json

import pytest
from mcp.server.mcpserver.exceptions import ToolError

from kschedx.cli.agents.mcp_tools import Tools
from kschedx.cli.arguments.options import AutoscalerOptions, Display, Sources
from kschedx.cli.sources.rereading import Rereader
from kschedx.model.snapshot.kinds import BY_NAME
from tests.changes.detection.manifests import saved
from tests.model.cluster.mutations.objects import vpa
from tests.questions import ask
from tests.recorded.written_changes import CHANGES, WEB
from tests.unread.asking import live_cluster
from tests.unread.clusters import APPS, BASE, item

CLUSTER = [*BASE, *WEB, vpa("1") | {"spec": {}}, item("NodePool", "default", spec={})]
SCALE = "-n shop -- kubectl scale deploy web --replicas=3"
NEEDED = {
    f"try {SCALE}": "ResourceQuota",
    f"try --fail-on never --accept not-read {SCALE}": "ResourceQuota",
    f"try --fix 1 {SCALE}": "HorizontalPodAutoscaler",
    "simulate-upgrade deploy/web -n shop": "ResourceQuota",
    "simulate-upgrade deploy/web": "Deployment",
    "simulate-upgrade deploy/web -n shop --replicas max": "ResourceQuota",
    "simulate-upgrade --all": "StatefulSet",
    "simulate-upgrade --nodes all": "PodDisruptionBudget",
    "simulate-drain n1": "PodDisruptionBudget",
    "simulate-drain --each": "PodDisruptionBudget",
    "simulate-failure n1": "ResourceQuota",
    "simulate-failure": "ResourceQuota",
    "why --exit-code": "Deployment",
    "preempt deploy/web -n shop --exit-code": "PriorityClass",
    "watch --port 0": "Deployment",
    "snapshot -": "NodePool",
}
NEEDLESS = {
    f"try {SCALE}": "NodePool",
    "simulate-drain n1": "NodePool",
    "why": "Deployment",
    "why --exit-code": "NodePool",
    "why deploy/web --exit-code": "Lease",
    "snapshot -": "Lease",
    "snapshot - --plain": "Event",
    "snapshot - --with-messages": "PodMetrics",
}


def ask_without(kind, question, folder, objects=CLUSTER, status=503):
    command, *arguments = question.split()
    with live_cluster(objects, folder, BY_NAME[kind], status) as source:
        return ask(command, *source, *arguments)


@pytest.mark.parametrize(("question", "kind"), NEEDED.items())
def test_a_failed_list_that_could_show_a_risk_is_an_error(question, kind, tmp_path):
    code, out, err = ask_without(kind, question, tmp_path)

    assert (code, out) == (3, "")
    assert "error[read-failed]" in err
    assert f"/{BY_NAME[kind].plural} returned 503" in err
    assert "right" not in err


@pytest.mark.parametrize(("question", "kind"), NEEDLESS.items())
def test_another_failed_list_fails_no_command(question, kind, tmp_path):
    assert ask_without(kind, question, tmp_path).code == 0


def test_a_forbidden_list_stays_a_doubt(tmp_path):
    code, out, _ = ask_without("ResourceQuota", f"try {SCALE}", tmp_path, status=403)

    assert (code, out.startswith("Not checked")) == (0, True)


def test_a_change_that_is_stuck_anyway_keeps_its_answer(tmp_path):
    objects = CHANGES["scale beyond a quota"].objects
    question = "try -n shop -- kubectl scale deploy web --replicas=4"

    code, out, _ = ask_without("StorageClass", question, tmp_path, objects)

    assert (code, out.startswith("Stuck")) == (1, True)


def test_no_setting_of_check_passes_a_failed_list(tmp_path):
    change = CHANGES["deploy beyond a quota"]
    file = saved(tmp_path, *change.manifests)
    baseline = tmp_path / "accepted.json"

    for options in (f"--base {file}", f"--write-baseline {baseline}", "--fail-on never"):
        answer = ask_without("ResourceQuota", f"check {file} {options}", tmp_path, change.objects)
        assert answer.code == 3
    assert not baseline.exists()


def test_a_failed_list_keeps_the_earlier_snapshot(tmp_path):
    file = tmp_path / "nightly.json"
    assert ask_without("Lease", f"snapshot {file}", tmp_path).code == 0
    earlier = file.read_bytes()

    assert ask_without("ResourceQuota", f"snapshot {file}", tmp_path).code == 3
    assert file.read_bytes() == earlier


@pytest.mark.parametrize(("status", "expected"), [(403, 0), (503, 3)])
def test_unread_events_may_hide_why_a_workload_lacks_pods(status, expected, tmp_path):
    objects = [each for each in (*BASE, *APPS["StatefulSet"]) if each["kind"] != "Pod"]
    question = "try -n shop -- kubectl rollout restart sts web"

    code, out, _ = ask_without("Event", question, tmp_path, objects, status)

    assert (code, out.startswith("OK")) == (expected, False)


def test_unread_policies_may_refuse_new_pods(tmp_path):
    _, out, _ = ask_without("ValidatingAdmissionPolicy", f"try {SCALE}", tmp_path, status=403)

    assert out.startswith("Not checked")


@pytest.mark.parametrize(
    ("kind", "call"),
    [
        ("ResourceQuota", lambda tools: tools.try_("kubectl scale deploy web --replicas=3")),
        ("ResourceQuota", lambda tools: tools.simulate_upgrade("deploy/web")),
        ("PodDisruptionBudget", lambda tools: tools.drain(["n1"])),
        ("Deployment", lambda tools: tools.pending()),
    ],
)
def test_an_agent_gets_an_error_and_then_a_new_read(kind, call, tmp_path):
    with live_cluster(CLUSTER, tmp_path, BY_NAME[kind], 503) as (_, config):
        reader = Rereader(Sources(kubeconfig=config), Display(quiet=True), AutoscalerOptions())
        tools = Tools(reader, "shop")
        with pytest.raises(ToolError, match="read-failed"):
            call(tools)

    with live_cluster(CLUSTER, tmp_path):
        assert json.loads(call(tools))["answer"]
