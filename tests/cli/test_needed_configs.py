"""Whether the Secrets and ConfigMaps of running pods still exist, when their successors start."""

import asyncio
import copy
import json
from urllib.parse import urlsplit

import pytest
import yaml
from mcp import Client

from kschedx.cli.agents.mcp_tools import create_server
from kschedx.cli.arguments.options import AutoscalerOptions, Display, Sources
from kschedx.cli.sources.rereading import Rereader
from kschedx.input.live.access import ClusterAccess
from kschedx.input.live.client import HttpResponse
from tests.cli.judging_server import JudgingServer
from tests.input.live.tls_server import write_kubeconfig
from tests.judges.live import admission
from tests.judges.live.admission import apply
from tests.questions import ask, ask_about
from tests.replay.simulate.clusters import daemon_set, deployment, node, pod
from tests.screens import flat

TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io"
GONE = "it needs Secret db, which does not exist"
RESTART = "kubectl rollout restart deploy/web"


class TableServer(JudgingServer):
    """Serves Secrets and ConfigMaps only as Tables. `fault` spoils the requests that it wants."""

    def __init__(self, items, fault):
        super().__init__(items, {})
        self._fault = fault
        self.tables = []

    def get(self, path, **options):
        url = urlsplit(path)
        _, _, plural, *name = [*url.path.split("/")[3:], "", "", ""][:4]
        if plural not in ("secrets", "configmaps"):
            assert "secrets" not in path
            return super().get(path, **options)
        if plural == "secrets" or not name[0]:  # of one ConfigMap, the keys are read too
            assert (options["accept"], url.query) == (TABLE, "includeObject=None")
        request = f"{plural}/{name[0]}".rstrip("/")
        self.tables.append(request)
        if fault := self._fault(request):
            return HttpResponse(fault[0], {"retry-after": "0"}, json.dumps(fault[1]).encode())
        names = [i["metadata"]["name"] for i in self._items if f"{i['kind'].lower()}s" == plural]
        rows = [{"cells": [each], "object": None} for each in names if name[0] in ("", each)]
        if name[0] and not rows:
            return HttpResponse(404, {}, b'{"kind": "Status"}')
        return HttpResponse(200, {}, json.dumps({"kind": "Table", "rows": rows}).encode())


def named(kind, name, version="v1", **fields):
    return admission.named(kind, name, version, "default", **fields)


def needing(items, *names, field="secretRef", **reference):
    """Let the pod templates among the items take their variables from these objects."""
    items = copy.deepcopy(items)
    for item in items:
        spec = item["spec"].get("template", item)["spec"]
        spec["containers"][0]["envFrom"] = [{field: {"name": name, **reference}} for name in names]
    return items


def cluster(*names, **how):
    web = needing(deployment("web", "1", "n1", "n2"), *(names or ["db"]), **how)
    return [node("n1"), node("n2"), *web, *deployment("cache", "100m", "n1", "n2")]


def web(image="app:2"):
    item = named("Deployment", "web", "apps/v1", spec=cluster()[2]["spec"])
    item["spec"]["template"]["spec"]["containers"][0]["image"] = image
    return item


DB = named("Secret", "db", stringData={"password": "x"})


@pytest.fixture
def serve(tmp_path, monkeypatch):
    """A function that makes a stand-in with these objects the live cluster, and returns it."""
    monkeypatch.chdir(tmp_path)
    write_kubeconfig(tmp_path / "config", {"server": "https://127.0.0.1"}, {})
    monkeypatch.setenv("KUBECONFIG", "config")
    monkeypatch.setattr("kschedx.input.live.retries._delay", lambda *_: 0)
    (tmp_path / "new.yaml").write_text(yaml.safe_dump(web()))
    (tmp_path / "same.yaml").write_text(yaml.safe_dump(web("app:1")))
    (tmp_path / "db.yaml").write_text(yaml.safe_dump_all([DB, node("n3")]))
    (tmp_path / "both.yaml").write_text(yaml.safe_dump_all([DB, web()]))

    def serve(items, fault=lambda _: None):
        server = TableServer(items, fault)
        monkeypatch.setattr(ClusterAccess, "connect", lambda _: server)
        return server

    return serve


def said(*words):
    answer = ask(words[0], "--context", "test", *words[1:])
    return answer.code, flat(answer.out + answer.err)


def forbidding(prefix):
    return lambda request: request.startswith(prefix) and (403, {"kind": "Status"})


NEW_PODS = {
    "a restart": ("try", RESTART),
    "a new image": ("try", apply(web())),
    "a scale-up": ("try", "kubectl scale deploy/web --replicas=3"),
    "a deleted pod": ("try", "kubectl delete pod web-old-0"),
    "a taint": ("try", "kubectl taint node n1 a=b:NoExecute"),
    "kubectl drain": ("try", "kubectl drain n1"),
    "check": ("check", "new.yaml"),
    "check with a base": ("check", "new.yaml", "--base", "same.yaml"),
    "a rollout": ("simulate-upgrade", "deploy/web"),
    "a rollout to a manifest": ("simulate-upgrade", "--to", "new.yaml"),
    "all rollouts": ("simulate-upgrade", "--all"),
    "the most replicas": ("simulate-upgrade", "deploy/web", "--replicas", "max"),
    "a drain": ("simulate-drain", "n1"),
    "each drain": ("simulate-drain", "--each"),
    "a failure": ("simulate-failure", "n1"),
    "each failure": ("simulate-failure",),
}
each_command = pytest.mark.parametrize("words", NEW_PODS.values(), ids=NEW_PODS)


@each_command
def test_new_pods_do_not_start_if_their_secret_is_gone(serve, words):
    server = serve(cluster())
    _, screen = said(*words)

    assert "Secret db, which does not exist" in screen
    assert not screen.startswith("OK")
    assert server.tables == ["secrets/db"]


@each_command
def test_a_secret_that_exists_changes_nothing(serve, words):
    server = serve([*cluster(), DB])
    code, screen = said(*words)

    assert code == 0
    assert "Secret" not in screen
    assert server.tables == ["secrets/db"]


@each_command
def test_a_forbidden_secret_is_assumed(serve, words):
    serve(cluster(), forbidding("secrets"))
    code, screen = said(*words)

    assert code == 0
    assert "that Secret default/db, which you may not read, still exists" in screen


@each_command
@pytest.mark.parametrize("fault", [(429, {}), (503, {}), (200, {"status": "ok"}), (200, DB)])
def test_a_failed_request_is_no_answer(serve, words, fault):
    serve([*cluster(), DB], lambda _: fault)
    code, screen = said(*words)

    assert code == 3
    assert "/secrets/db" in screen


@pytest.mark.parametrize("words", [("try", RESTART), ("check", "new.yaml")])
def test_a_stuck_rollout_fails(serve, words):
    serve(cluster())
    code, screen = said(*words)

    assert code == 1
    assert "create secret generic db" in screen


def with_pod_fields(**fields):
    item = web()
    item["spec"]["template"]["spec"].update(fields)
    return item


def scaled():
    item = web("app:1")
    item["spec"]["replicas"] = 3
    return item


INNOCENT = {
    "an image": web(),
    "a security context": with_pod_fields(securityContext={"runAsUser": 1000}),
    "more replicas": scaled(),
}


@pytest.mark.parametrize("item", INNOCENT.values(), ids=INNOCENT)
@pytest.mark.parametrize("words", [("check", "a.yaml"), ("try", "kubectl apply -f a.yaml")])
def test_a_change_is_not_blamed_for_a_secret_that_was_gone(serve, tmp_path, words, item):
    serve(cluster())
    (tmp_path / "a.yaml").write_text(yaml.safe_dump(item))
    code, screen = said(*words)

    assert code == 1
    assert "1. Create Secret default/db" in screen
    assert " 2. " not in screen
    assert "Cause" not in screen
    assert (" name: db | ^" in screen) == (words[0] == "check")


def test_a_new_reference_to_a_secret_that_is_gone_is_still_blamed(serve, tmp_path):
    other = needing(deployment("other", "100m", "n1"), "db")
    serve([*cluster("login"), *other, named("Secret", "login")])
    (tmp_path / "a.yaml").write_text(yaml.safe_dump(web("app:1")))

    assert "back to login" in said("check", "a.yaml")[1]


@pytest.mark.parametrize("group", ["containers", "initContainers"])
def test_the_reference_of_a_cron_job_is_pointed_at(serve, tmp_path, group):
    old, new = cron_job("report:1"), cron_job("report:2")
    for item in old, new:
        spec = item["spec"]["jobTemplate"]["spec"]["template"]["spec"]
        spec.update({"containers": [{"name": "d", "image": "d:1"}], group: spec["containers"]})
    serve([node("n1"), old])
    (tmp_path / "a.yaml").write_text(yaml.safe_dump(new))
    _, screen = said("check", "a.yaml")

    assert " name: db | ^" in screen
    assert "report:1" not in screen


def test_markdown_has_the_assumptions(serve):
    serve(cluster(), forbidding("secrets"))
    _, screen = said("check", "new.yaml", "-o", "markdown")

    assert "* **Assumes:** that image app:2 exists and starts" in screen
    assert "* **Assumes:** that Secret default/db, which you may not read, still exists" in screen


@pytest.mark.parametrize("output", ["text", "markdown"])
def test_a_finding_does_not_hide_that_a_secret_is_unread(serve, tmp_path, output):
    serve(cluster(), forbidding("secrets"))
    (tmp_path / "a.yaml").write_text(yaml.safe_dump(*needing([web()], "db", "new")))
    _, screen = said("check", "a.yaml", "-o", output)

    assert "Secret new" in screen
    assert "that Secret default/db, which you may not read, still exists" in screen


def test_a_drain_gets_the_fix_too(serve):
    serve(cluster())

    assert "create secret generic db" in said("simulate-drain", "n1")[1]


def test_a_removed_taint_starts_pods_that_need_their_secret(serve):
    tainted = node("n2") | {"spec": {"taints": [{"key": "a", "effect": "NoSchedule"}]}}
    server = serve([node("n1"), tainted, *needing(daemon_set("agent", "1", "n1"), "db")])
    code, screen = said("try", "kubectl taint node n2 a-")

    assert code == 1
    assert "would not start. It needs Secret db, which does not exist" in screen
    assert server.tables == ["secrets/db"]


def test_a_waiting_pod_that_gets_a_node_needs_its_secret(serve):
    tainted = node("n2") | {"spec": {"taints": [{"key": "a", "effect": "NoSchedule"}]}}
    items = deployment("web", "3", "n1", "n1")
    items[-1] = pod("web-old-1", "3", owner=("ReplicaSet", "web-old"), labels={"app": "web"})
    serve([node("n1"), tainted, *needing(items, "db")])

    assert GONE in said("try", "kubectl taint node n2 a-")[1]


def cron_job(image):
    container = {"name": "c", "image": image, "envFrom": [{"secretRef": {"name": "db"}}]}
    template = {"spec": {"restartPolicy": "Never", "containers": [container]}}
    spec = {"schedule": "@daily", "jobTemplate": {"spec": {"template": template}}}
    return named("CronJob", "report", "batch/v1", spec=spec)


@pytest.mark.parametrize(("image", "code"), [("report:1", 0), ("report:2", 1)])
def test_a_cron_job_is_asked_about_only_if_its_pods_change(serve, tmp_path, image, code):
    serve([node("n1"), cron_job("report:1")])
    (tmp_path / "report.yaml").write_text(yaml.safe_dump(cron_job(image)))

    assert said("check", "report.yaml")[0] == code
    assert said("try", "kubectl apply -f report.yaml")[0] == code


HARMLESS = {
    "the change applies it": ("try", apply(DB, web())),
    "the script creates it first": ("try", f"{apply(DB, verb='create')}\n{RESTART}"),
    "the script creates it afterwards": ("try", f"{RESTART}\n{apply(DB, verb='create')}"),
    "it is only created": ("try", "kubectl create secret generic db --from-literal=password=x"),
    "the manifests have it": ("check", "both.yaml"),
    "the base has it too": ("check", "both.yaml", "--base", "both.yaml"),
    "a what-if has it": ("try", "--with", "db.yaml", RESTART),
}


@pytest.mark.parametrize("words", HARMLESS.values(), ids=HARMLESS)
def test_a_secret_that_the_change_brings_back_is_harmless(serve, words):
    serve(cluster())
    code, screen = said(*words)

    assert (code, screen[:3]) == (0, "OK:")


def test_a_secret_that_a_volume_may_create_is_only_a_doubt(serve):
    volume = {"name": "vault", "csi": {"driver": "secrets-store.csi.k8s.io"}}
    serve([node("n1"), *needing(deployment("web", "1", volumes=[volume]), "db")])
    code, screen = said("try", "kubectl scale deploy/web --replicas=1")

    assert (code, screen.partition(":")[0]) == (0, "Not checked")
    assert "Secret db" in screen


def test_a_patch_does_not_bring_a_secret_back(serve):
    serve(cluster())
    patch = """kubectl patch secret db -p '{"stringData":{"password":"y"}}'"""

    assert said("try", f"{patch}\n{RESTART}")[1].startswith("Refused")


@pytest.mark.parametrize(
    ("items", "words"),
    [
        (cluster(optional=True), ("try", RESTART)),
        (cluster(), ("try", "kubectl rollout restart deploy/cache")),
        (cluster(), ("try", "kubectl scale deploy/web --replicas=1")),
        (cluster(), ("try", "kubectl cordon n1")),
        (cluster(), ("check", "same.yaml")),
        (cluster(), ("why",)),
        (cluster("kube-root-ca.crt", field="configMapRef"), ("try", RESTART)),
    ],
)
def test_nothing_is_asked_unless_a_new_pod_requires_it(serve, items, words):
    server = serve(items)

    assert (said(*words)[0], server.tables) == (0, [])


def test_a_new_reference_does_not_reveal_whether_a_secret_exists(serve):
    server = serve([*cluster(), DB, named("Secret", "private")])
    _, screen = said("try", apply(*needing([web()], "db", "private")))

    assert screen.startswith("Not checked")
    assert server.tables == ["secrets/db"]


MANY = [f"s{number}" for number in range(8)]


def test_the_first_forbidden_request_is_the_last_in_its_namespace(serve):
    server = serve(cluster(*MANY), forbidding("secrets"))
    _, screen = said("try", RESTART)

    names = "Secret default/s0, Secret default/s1, Secret default/s2 and 5 more"
    assert f"Assumes that {names}, which you may not read, still exist" in screen
    assert server.tables == ["secrets/s0"]


def test_config_maps_are_checked_for_a_user_who_may_read_no_secret(serve):
    items = cluster()
    for item in items[2:4]:
        container = item["spec"]["template"]["spec"]["containers"][0]
        container["envFrom"] = [{"secretRef": {"name": "db"}}, {"configMapRef": {"name": "mode"}}]
    serve(items, forbidding("secrets"))

    assert "it needs ConfigMap mode, which does not exist" in said("try", RESTART)[1]


def test_many_objects_of_a_namespace_take_one_list(serve):
    server = serve([*cluster(*MANY), *(named("Secret", name) for name in MANY[:-1])])

    assert "it needs Secret s7, which does not exist" in said("simulate-drain", "--each")[1]
    assert server.tables == ["secrets/s0", "secrets"]


def test_the_right_to_get_is_enough_for_many_objects(serve):
    items = [*cluster(*MANY), *(named("Secret", name) for name in MANY[:-1])]
    serve(items, lambda request: request == "secrets" and (403, {"kind": "Status"}))

    assert "it needs Secret s7, which does not exist" in said("try", RESTART)[1]


@pytest.mark.parametrize(
    ("tool", "arguments"),
    [
        ("try", {"commands": RESTART}),
        ("try", {"commands": RESTART, "with_objects": json.dumps(node("n3"))}),
        ("check", {"manifests": json.dumps(web())}),
        ("simulate_upgrade", {"target": "deploy/web"}),
        ("drain", {"nodes": ["n1"]}),
        ("failure", {"nodes": ["n1"]}),
    ],
)
def test_the_tools_for_agents_ask_too(serve, tool, arguments):
    serve(cluster())
    reader = Rereader(Sources(context="test"), Display(quiet=True), AutoscalerOptions())

    async def call():
        async with Client(create_server(reader)) as client:
            return (await client.call_tool(tool, arguments)).content[0].text

    assert GONE in asyncio.run(call())


ROOT_CA = named("ConfigMap", "kube-root-ca.crt", data={"ca.crt": "x"})
MODE = named("ConfigMap", "mode", data={"a": "b"})


@pytest.mark.parametrize(
    "name", ["a restart", "a scale-up", "a drain", "each drain", "all rollouts"]
)
@pytest.mark.parametrize(
    ("config_maps", "is_gone"),
    [
        ([ROOT_CA], True),
        ([ROOT_CA, MODE], False),
        ([named("ConfigMap", "other")], False),
        ([admission.named("ConfigMap", "kube-root-ca.crt", namespace="other")], False),
    ],
)
def test_a_dump_with_all_config_maps_outranks_a_ready_pod(tmp_path, name, config_maps, is_gone):
    items = [*cluster("mode", field="configMapRef"), *config_maps]
    (tmp_path / "dump.json").write_text(json.dumps({"kind": "List", "items": items}))
    command, *words = NEW_PODS[name]
    answer = ask(command, "-f", str(tmp_path / "dump.json"), "--complete", *words)

    assert ("ConfigMap mode, which does not exist" in flat(answer.out)) is is_gone
    assert answer.out.startswith("OK") is not is_gone


@pytest.mark.parametrize("name", ["a restart", "a rollout", "a drain", "a failure", "check"])
def test_the_details_say_what_a_snapshot_does_not_show(serve, tmp_path, name):
    items = cluster("mode", field="configMapRef")
    (tmp_path / "new.yaml").write_text(
        yaml.safe_dump(*needing([web()], "mode", field="configMapRef"))
    )
    for file, config_maps in ("gone.json", [ROOT_CA]), ("there.json", [ROOT_CA, MODE]):
        (tmp_path / file).write_text(json.dumps({"kind": "List", "items": items + config_maps}))
    (tmp_path / "silent.json").write_text(json.dumps({"kind": "List", "items": items}))
    ask("snapshot", "saved.json", "-f", "silent.json", "--complete")
    command, *words = NEW_PODS[name]

    def is_said(*options):
        screen = flat(ask(command, *options, *words).out)
        return "ConfigMap default/mode, which the input does not show, still exists" in screen

    assert is_said("-f", "saved.json", "--details")
    assert not is_said("-f", "saved.json")
    assert not is_said("-f", "gone.json", "--details")
    assert not is_said("-f", "there.json", "--details")


def test_a_dump_with_all_config_maps_shows_nothing_about_secrets(tmp_path):
    items = [*cluster(), ROOT_CA, named("Secret", "other")]

    assert ask_about(tmp_path, items, "simulate-drain", "n1").out.startswith("OK")


RUN_NOW = "kubectl create job x --from=cronjob/report"
WAIT = "Wait until you have put your own text in place of each VALUE Run kubectl"


def job(name, *, needs_secret):
    spec = cron_job("report:1")["spec"]["jobTemplate"]["spec"]
    if not needs_secret:
        del spec["template"]["spec"]["containers"][0]["envFrom"]
    return named("Job", name, "batch/v1", spec=spec)


@pytest.mark.parametrize("script", [RUN_NOW, f"{RUN_NOW}\n{apply(job('b', needs_secret=True))}"])
def test_a_job_cannot_make_the_secret_that_it_needs(serve, script):
    serve([node("n1"), cron_job("report:1")])
    code, screen = said("try", script)

    assert (code, screen[:6]) == (1, "Stuck:")
    assert "needs Secret db, which does not exist" in screen


def test_a_job_from_a_cron_job_starts_with_its_secret(serve):
    serve([node("n1"), cron_job("report:1"), DB])

    assert said("try", RUN_NOW)[1].startswith("OK")


def test_another_job_may_make_the_secret(serve):
    serve([node("n1"), cron_job("report:1")])
    _, screen = said("try", f"{apply(job('setup', needs_secret=False))}\n{RUN_NOW}")

    assert screen.startswith("Not checked")
    assert "only if a Job or a controller makes it" in screen


def test_an_init_container_may_make_the_secret(serve):
    item = cron_job("report:1")
    spec = item["spec"]["jobTemplate"]["spec"]["template"]["spec"]
    spec["initContainers"] = [{"name": "setup", "image": "setup:1"}]
    serve([node("n1"), item])

    assert said("try", RUN_NOW)[1].startswith("Not checked")


@pytest.mark.parametrize("words", [("check", "a.yaml"), ("try", "kubectl apply -f a.yaml")])
def test_the_image_of_a_cron_job_is_not_blamed(serve, tmp_path, words):
    serve([node("n1"), cron_job("report:1")])
    (tmp_path / "a.yaml").write_text(yaml.safe_dump(cron_job("report:2")))
    code, screen = said(*words)

    assert code == 1
    assert "1. Create Secret default/db" in screen
    assert WAIT in screen
    assert "Cause" not in screen
    assert "report:1" not in screen


@pytest.mark.parametrize("words", [("simulate-drain", "n1"), ("try", "kubectl drain n1")])
def test_a_blocked_drain_names_the_secret(serve, words):
    items = cluster()
    for item in items:
        if item["kind"] == "Pod":
            item["spec"]["nodeName"] = "n1"
            item["spec"].pop("schedulerName", None)
    spec = {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "web"}}}
    serve([*items, named("PodDisruptionBudget", "web", "policy/v1", spec=spec)])
    _, screen = said(*words)

    assert f"is on n2, but cannot start: {GONE}" in screen
    assert "Unsure" not in screen
    assert WAIT in screen


@pytest.mark.parametrize("name", ["a restart", "a rollout", "a drain", "a failure", "check"])
def test_a_snapshot_knows_what_its_cluster_has_lost(serve, tmp_path, name):
    (tmp_path / "new.yaml").write_text(yaml.safe_dump(*needing([web()], "db")))
    serve(cluster("db"))
    command, *words = NEW_PODS[name]
    assert ask("snapshot", "saved.json").code == 0

    live, saved = ask(command, *words), ask(command, "-f", "saved.json", *words)

    assert GONE in flat(saved.out)
    assert saved.code == live.code


def test_a_redacted_snapshot_doubts_the_namespace_that_has_lost_an_object(serve, tmp_path):
    serve(cluster("db"))
    assert ask("snapshot", "saved.json", "--redact").code == 0

    for question in ("simulate-upgrade", "check"):
        report = json.loads(ask(question, "--all", "-f", "saved.json", "-o", "json").out)
        assert report["assessment"]["verdict"] == "not-checked"
    assert "/db" not in (tmp_path / "saved.json").read_text()


def test_a_snapshot_names_the_objects_that_its_user_could_not_read(serve):
    serve(cluster("db"), lambda request: (403, {}))
    assert ask("snapshot", "saved.json").code == 0

    screen = flat(ask("try", "-f", "saved.json", RESTART).out)

    assert "Secret default/db, which you may not read, still exists" in screen
