"""Changes in a namespace whose nodes may not be read, which are simulated on assumed ones."""

import asyncio
import copy
import json
import re

import pytest
from mcp import Client

from kschedx.cli.agents.mcp_tools import create_server
from kschedx.cli.arguments.options import AutoscalerOptions, Display, Sources
from kschedx.cli.sources.rereading import Rereader
from kschedx.input.live.client import HttpResponse
from tests.questions import ask
from tests.replay.simulate.clusters import daemon_set, pod, stateful_set
from tests.screens import flat
from tests.unread.tenant_cluster import (
    HOSTNAME,
    NODES,
    RESTART,
    ZONE,
    affinity,
    assessment,
    stored,
    tenant,
    tried,
    web,
)
from tests.unread.tenant_server import TenantServer

ASSUMED_NODE = re.compile(r"(?<!logs-)rack-[ab]|node-\d|zone-[abc]|\d+ (?:assumed )?nodes?\b")
"""A named or counted node. The pods of the DaemonSet logs have their nodes in their names."""
SCALE = "kubectl scale deploy/web --replicas=7"


def claim(name, mode="ReadWriteOnce"):
    spec = {"accessModes": [mode], "storageClassName": "fast", "volumeName": f"pv-{name}"}
    spec["resources"] = {"requests": {"storage": "1Gi"}}
    item = stored("PersistentVolumeClaim", name, spec=spec, status={"phase": "Bound"})
    item["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    return item


def using(name):
    return {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": name}}]}


def patch(target, **spec):
    body = json.dumps({"spec": {"template": {"spec": spec}}}, separators=(",", ":"))
    return f"kubectl patch {target} -p {body}"


def database(storage_class="fast"):
    template = claim("data")
    del template["spec"]["volumeName"], template["status"]
    template["spec"]["storageClassName"] = storage_class
    template["metadata"] = {"name": "data"}
    items = stateful_set("db", "1", "rack-a", workload_spec={"volumeClaimTemplates": [template]})
    return [*items, claim("data-db-0")]


def with_pending_pod():
    items = web("rack-a", "")
    message = "0/9 nodes are available: 9 Insufficient cpu."
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    items[-1]["status"]["conditions"] = [{**condition, "message": message}]
    return items


def with_held_pod():
    items = stateful_set("db", "1", *NODES)
    items[-1]["metadata"] |= {
        "deletionTimestamp": "2026-03-01T09:00:00Z",
        "finalizers": ["example.com/backup"],
    }
    return items


OTHER_TEAM = {"labelSelector": {"matchLabels": {"app": "cache"}}, "namespaces": ["other"]}
MAY_FIT = {
    "affinity to another team": (web(**affinity("podAffinity", ZONE, **OTHER_TEAM)), RESTART),
    "node selector": (web(nodeSelector={"pool": "apps"}), SCALE),
    "shared claim": ([*web(**using("data")), claim("data", "ReadWriteMany")], SCALE),
    "new claim": (database(), "kubectl scale sts/db --replicas=3"),
    "two daemon sets": (
        [*daemon_set("logs", "1", "rack-a", "rack-c"), *daemon_set("gpu", "1", "rack-b")],
        "kubectl rollout restart ds/logs",
    ),
}


@pytest.mark.parametrize(("items", "command"), MAY_FIT.values(), ids=MAY_FIT)
def test_rule_that_the_real_nodes_may_meet_leaves_only_the_doubt_room(tmp_path, items, command):
    assert assessment(tmp_path, items, command) == ("not-checked", {"room"})


UNDECIDED = {
    "new selector": (web(), patch("deploy/web", nodeSelector={"pool": "aps"}), "pool=aps"),
    "new node name": (web(), patch("deploy/web", nodeName="elsewhere"), "elsewhere"),
    "selector of a daemon set": (
        daemon_set("logs", "1", *NODES),
        patch("ds/logs", nodeSelector={"pool": "aps"}),
        "pool=aps",
    ),
    "unknown storage class": (database("fsat"), "kubectl scale sts/db --replicas=2", "fsat"),
    "surge with a claim for one node": (
        [*web("rack-a", **using("data")), claim("data")],
        RESTART,
        "claim data is ReadWriteOnce",
    ),
    "pod that is Pending already": (
        with_pending_pod(),
        "kubectl rollout status deploy/web",
        "Pending already",
    ),
}


@pytest.mark.parametrize(("items", "command", "reason"), UNDECIDED.values(), ids=UNDECIDED)
def test_what_only_the_cluster_shows_stops_a_gate_that_accepts_room(
    tmp_path, items, command, reason
):
    answer = tried(tmp_path, items, command, "--fail-on", "risk", "--accept", "room")

    assert answer.code == 1
    assert answer.out.startswith("Not checked")
    assert reason in flat(answer.out)


QUOTA = stored(
    "ResourceQuota",
    "compute",
    spec={"hard": {"requests.cpu": "2"}},
    status={"hard": {"requests.cpu": "2"}, "used": {"requests.cpu": "2"}},
)
STUCK = {
    "quota": ([*web(), QUOTA], RESTART, "ResourceQuota compute is full"),
    "missing claim": (web(), patch("deploy/web", **using("uploads")), "uploads does not exist"),
    "missing claim of a daemon set": (
        daemon_set("logs", "1", *NODES),
        patch("ds/logs", **using("uploads")),
        "uploads does not exist",
    ),
    "claim for one pod": (
        [*web("rack-a", **using("data")), claim("data", "ReadWriteOncePod")],
        RESTART,
        "ReadWriteOncePod",
    ),
    "missing account": (web(), patch("deploy/web", serviceAccountName="runer"), "runer"),
    "invalid image": (
        daemon_set("logs", "1", *NODES),
        "kubectl set image ds/logs *=Logs:2",
        "Logs:2",
    ),
    "finalizer": (with_held_pod(), "kubectl rollout restart sts/db", "example.com/backup"),
}


@pytest.mark.parametrize(("items", "command", "reason"), STUCK.values(), ids=STUCK)
def test_fault_that_the_namespace_shows_is_decided_and_names_no_node(
    tmp_path, items, command, reason
):
    formats = (("--details",), ("-o", "json"), ("-o", "html"))
    answers = [tried(tmp_path, items, command, *options) for options in formats]

    assert answers[0].out.startswith("Stuck")
    assert reason in flat(answers[0].out)
    assert [(answer.code, ASSUMED_NODE.findall(answer.out)) for answer in answers] == [(1, [])] * 3


@pytest.mark.parametrize("output", ["text", "json", "sarif", "junit", "github", "markdown"])
def test_check_neither_names_nor_counts_assumed_nodes(tmp_path, output):
    items = with_pending_pod()
    manifest = tmp_path / "web.json"
    manifest.write_text(json.dumps({**items[0], "metadata": {"name": "web"}, "status": {}}))

    answer = tenant(items).ask(tmp_path, "check", str(manifest), "-o", output, namespace="default")

    assert "already failing" in flat(answer.out)
    # The scheduler's own message counts the real nodes.
    assert not ASSUMED_NODE.search(flat(answer.out).replace("9 nodes", ""))


@pytest.mark.parametrize("options", [("--details",), ("-o", "json"), ("-o", "html")])
@pytest.mark.parametrize("target", ["deploy/web", "ds/logs", "sts/db", "--all"])
def test_simulated_upgrade_names_no_assumed_node(tmp_path, target, options):
    server = tenant([*web(), *daemon_set("logs", "1", *NODES), *database()])

    answer = server.ask(tmp_path, "simulate-upgrade", target, *options, namespace="default")

    assert (answer.code, ASSUMED_NODE.findall(answer.out)) == (0, [])


def test_fix_says_who_may_raise_a_quota_and_that_the_room_is_unknown(tmp_path):
    screen = flat(tried(tmp_path, [*web(), QUOTA], RESTART).out)

    fix = screen[screen.index("Raise requests.cpu") :].partition("kubectl patch")[0]
    assert "Ask an administrator of the cluster" in fix
    assert "Unsure" in fix


@pytest.mark.parametrize("everywhere", [(), ("nodes",)])
@pytest.mark.parametrize(
    "arguments",
    [
        "try kubectl drain rack-a",
        "try kubectl cordon rack-a",
        "try kubectl taint node rack-a a=b:NoExecute",
        "try kubectl delete node -l pool=apps",
        "simulate-drain rack-a",
        "simulate-failure rack-a",
        "preempt",
        "score web-0",
    ],
)
def test_question_about_nodes_names_the_missing_right(tmp_path, arguments, everywhere):
    server = tenant(web(), everywhere=everywhere)

    answer = server.ask(tmp_path, *arguments.split(), namespace="default")

    assert answer.code == 3
    assert re.search(r"error\[forbidden\]: .*listing (nodes|pods)", flat(answer.err))


@pytest.mark.parametrize(
    ("items", "command", "verdict"),
    [
        (web(), patch("deploy/web", nodeSelector={"pool": "aps"}), "stuck"),
        (web(), "kubectl set resources deploy/web --requests=cpu=5", "stuck"),
        (web(), patch("deploy/web", nodeSelector={"pool": "apps"}), "not-checked"),
        (*MAY_FIT["shared claim"][:1], RESTART, "not-checked"),
        (web(**affinity("podAffinity", HOSTNAME, **OTHER_TEAM)), RESTART, "not-checked"),
    ],
)
def test_readable_nodes_decide_selectors_and_sizes_but_not_room(tmp_path, items, command, verdict):
    found, doubts = assessment(tmp_path, items, command, everywhere=("nodes",))

    assert (found, doubts) == (verdict, {"room"} if verdict == "not-checked" else set())


class JudgingTenantServer(TenantServer):
    """Refuses each dry run, as a policy outside the namespace would."""

    def get(self, path, **options):
        if path == "/apis/apps/v1":
            resources = [{"kind": "Deployment", "name": "deployments", "namespaced": True}]
            return HttpResponse(
                200, {}, json.dumps({"kind": "APIResourceList", "resources": resources}).encode()
            )
        if path.endswith("/deployments/web"):
            return HttpResponse(200, {}, json.dumps(web()[0]).encode())
        return super().get(path, **options)

    def dry_run(self, method, path, body, query):
        message = 'admission webhook "policy.example.com" denied the request: no such tag'
        return HttpResponse(400, {}, json.dumps({"kind": "Status", "message": message}).encode())


def test_dry_run_decides_what_a_policy_outside_the_namespace_refuses(tmp_path):
    server = tenant(web(), JudgingTenantServer)
    command = ["kubectl", "set", "image", "deploy/web", "*=web:2"]

    answer = server.ask(tmp_path, "try", "--dry-run=server", *command, namespace="default")

    assert answer.out.startswith("Refused")
    assert "policy.example.com" in flat(answer.out)


def dump(folder, *items):
    file = folder / "namespace.json"
    file.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    return str(file)


def test_dump_of_a_namespace_is_enough_but_manifests_are_not(tmp_path):
    manifest = {**web()[0], "metadata": {"name": "web"}}

    assert ask("try", "-f", dump(tmp_path, *web(), QUOTA), *RESTART.split()).out.startswith("Stuck")
    assert "error[no-nodes]" in ask("try", "-f", dump(tmp_path, manifest), *RESTART.split()).err


def test_overhead_of_an_unread_runtime_class_counts_for_the_quota(tmp_path):
    running = pod("job", "1", on="rack-a", runtimeClassName="kata", overhead={"cpu": "500m"})
    quota = copy.deepcopy(QUOTA)
    quota["spec"]["hard"] = quota["status"]["hard"] = {"requests.cpu": "3700m"}
    quota["status"]["used"] = {"requests.cpu": "2500m"}

    command = patch("deploy/web", runtimeClassName="kata")
    answer = tried(tmp_path, [*web("rack-a"), running, quota], command)

    assert "ResourceQuota compute is full" in flat(answer.out)


def test_agents_get_answers_about_changes_but_not_about_nodes(tmp_path):
    sources = Sources(filenames=[dump(tmp_path, *web(), QUOTA)])
    server = create_server(Rereader(sources, Display(), AutoscalerOptions()))
    calls = {
        "try": {"commands": RESTART},
        "simulate_upgrade": {"target": "deploy/web"},
        "drain": {"nodes": ["rack-a"]},
    }

    async def call_all():
        async with Client(server) as client:
            return [(await client.call_tool(*call)).content[0].text for call in calls.items()]

    *changes, drain = asyncio.run(call_all())

    assert all("compute" in text and not ASSUMED_NODE.search(text) for text in changes)
    assert "no-nodes" in drain
