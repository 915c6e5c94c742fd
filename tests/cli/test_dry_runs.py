"""What --dry-run=server sends, and what the server's answers mean. Its words are those of 1.34."""

import copy
import json
from base64 import b64encode

import pytest
import yaml

from kschedx.changes.deploy.helm.revisions import ReleaseName, RevisionContent
from kschedx.input.live.access import ClusterAccess
from kschedx.model.api.facts import FACTS_KEY
from tests.cli.judging_server import JudgingServer
from tests.input.live.tls_server import write_kubeconfig
from tests.judges.live import admission
from tests.judges.live.admission import apply
from tests.questions import ask
from tests.replay.simulate.clusters import deployment, node
from tests.screens import flat


def named(kind, name, version="v1", **fields):
    return admission.named(kind, name, version, "default", **fields)


def cluster(manager="", marks=None, **container):
    """Return a node and the Deployment web. With a manager, it was applied server-side."""
    web, *rest = copy.deepcopy(deployment("web", "1", "n1"))
    web["spec"]["template"]["spec"]["containers"][0] |= container
    web["metadata"] |= marks or {}
    if manager:
        owned = {"f:containers": {'k:{"name":"c"}': {"f:image": {}}}}
        fields = {"f:spec": {"f:selector": {}, "f:template": {"f:spec": owned}}}
        entry = {"manager": manager, "operation": "Apply", "fieldsV1": fields}
        web["metadata"]["managedFields"] = [entry]
    return [node("n1"), web, *rest]


def web(**container):
    item = named("Deployment", "web", "apps/v1", spec=cluster()[1]["spec"])
    item["spec"]["template"]["spec"]["containers"][0] |= {"image": "app:2", **container}
    return item


@pytest.fixture
def answer(tmp_path, monkeypatch):
    """A function that returns the screen for a script or for manifests, and the server."""
    monkeypatch.chdir(tmp_path)
    write_kubeconfig(tmp_path / "config", {"server": "https://127.0.0.1"}, {})

    def run(change, items=None, options=("--dry-run=server",), **refusals):
        server = JudgingServer(items or cluster(), refusals)
        monkeypatch.setattr(ClusterAccess, "connect", lambda _: server)
        if not isinstance(change, str):
            (tmp_path / "new.yaml").write_text(yaml.safe_dump_all(change))
        command, last = ("try", change) if isinstance(change, str) else ("check", "new.yaml")
        said = ask(command, "--kubeconfig", "config", "--context", "test", *options, last)
        return flat(said.out + said.err), server

    return run


SETTINGS = named("ConfigMap", "settings", data={"a": "b"})
DENIED = "ValidatingAdmissionPolicy 'p' with binding 'p' denied request: "
CONFLICT = 409, 'Apply failed with 1 conflict: conflict with "other": .data.a'


@pytest.mark.parametrize(
    ("script", "manager"),
    [
        (apply(web()), "kubectl-client-side-apply"),
        (apply(web(), verb="apply --server-side --field-manager=ci"), "ci"),
        (apply(web(), verb="apply --server-side --force-conflicts"), "kubectl"),
        (apply(web(), verb="replace"), "kubectl-replace"),
        ("kubectl set image deploy/web c=app:2", "kubectl-set"),
        ("kubectl label deploy/web a=b --field-manager=me", "me"),
    ],
    ids=lambda value: value[:25],
)
def test_a_command_is_sent_with_its_manager(answer, script, manager):
    screen, server = answer(script, cluster("ci"))

    assert screen.startswith("OK")
    assert server.sent["deployments"].query["fieldManager"] == manager


def test_an_apply_under_another_name_conflicts_without_a_dry_run(answer):
    screen, _ = answer(apply(web(), verb="apply --server-side"), cluster("ci"), options=())

    assert "image belongs to ci, so the apply needs --force-conflicts" in screen


FLUX = {f"kustomize.toolkit.fluxcd.io/{key}": "apps" for key in ("name", "namespace")}
RELEASE = {"meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": "default"}
HELM = {"labels": {"app.kubernetes.io/managed-by": "Helm"}, "annotations": RELEASE}


@pytest.mark.parametrize(
    ("manager", "marks", "force"),
    [
        ("kustomize-controller", {"labels": FLUX}, "true"),
        ("helm", HELM, "false"),
        ("ci", {}, "false"),
    ],
)
def test_check_sends_all_manifests_as_their_workload_was_applied(answer, manager, marks, force):
    screen, server = answer([SETTINGS, web()], cluster(manager, marks))

    assert screen.startswith("OK")
    for sent in (server.sent["deployments"], server.sent["configmaps"]):
        assert sent.is_apply
        assert (sent.query["fieldManager"], sent.query["force"]) == (manager, force)
        assert {key: sent.body["metadata"][key] for key in marks} == marks


def test_a_conflict_is_a_refusal_only_if_the_tool_is_known(answer):
    known, _ = answer([SETTINGS, web()], cluster("helm", HELM), configmaps=CONFLICT)
    unknown, _ = answer([SETTINGS, web()], cluster("ci"), configmaps=CONFLICT)

    assert "Refused:" in known
    assert "Refused:" not in unknown
    assert "if your tool applies as ci without force" in unknown


def test_the_objects_of_a_release_have_the_marks_of_helm():
    (item,) = RevisionContent(ReleaseName("default", "web"), [SETTINGS]).objects.values()

    assert {key: item.manifest["metadata"][key] for key in HELM} == HELM


def limits(memory):
    limit = {"type": "Container", "default": {"memory": memory}}
    return named("LimitRange", "l", spec={"limits": [limit]})


def claim(size):
    spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": "disk", "volumeName": "v"}
    spec["resources"] = {"requests": {"storage": size}}
    return named("PersistentVolumeClaim", "data", spec=spec, status={"phase": "Bound"})


DISK = admission.named("StorageClass", "disk", "storage.k8s.io/v1", "", provisioner="example.com/d")
LARGE = web(resources={"requests": {"memory": "1Gi"}})
ABOVE_LIMIT = 422, 'resources.requests: Invalid value: "1Gi": must be less than or equal to memory'
NO_RESIZE = 403, "the storageclass that provisions the pvc must support resize"
EXPAND = """kubectl patch storageclass disk -p '{"allowVolumeExpansion":true}'\n"""
BUDGET = named("PodDisruptionBudget", "b", "policy/v1", spec={"maxUnavailable": 1})
QUOTA = admission.named("ResourceQuota", "q", namespace="other", spec={"hard": {"pods": "9"}})
AFTER_STEPS = {
    "a raised default limit": ("OK", apply(limits("2Gi"), LARGE), {"pods": ABOVE_LIMIT}),
    "a limit that is still low": ("Stuck", apply(limits("600Mi"), LARGE), {"pods": ABOVE_LIMIT}),
    "a raised limit and a policy": (
        "Stuck",
        apply(LARGE, limits("2Gi")),
        {"pods": (403, f"{DENIED}no")},
    ),
    "an expandable class": (
        "OK",
        EXPAND + apply(claim("2Gi")),
        {"persistentvolumeclaims": NO_RESIZE},
    ),
    "an expandable class and a policy": (
        "Refused",
        EXPAND + apply(claim("2Gi")),
        {"persistentvolumeclaims": (403, f"{DENIED}too large")},
    ),
    "a kind that the policy names": (
        "Not checked",
        apply(BUDGET, web()),
        {"deployments": (403, f"{DENIED}it has no PodDisruptionBudget")},
    ),
    "another kind": ("Refused", apply(BUDGET, web()), {"deployments": (403, f"{DENIED}no team")}),
    "the quota of another namespace": (
        "Refused",
        apply(QUOTA, SETTINGS),
        {"configmaps": (403, "exceeded quota: q, requested: configmaps=1")},
    ),
    "the object itself": (
        "Not checked",
        "kubectl label cm settings a=b\n" + apply(SETTINGS, verb="apply --server-side"),
        {"configmaps": CONFLICT},
    ),
}


@pytest.mark.parametrize(("verdict", "script", "refusals"), AFTER_STEPS.values(), ids=AFTER_STEPS)
def test_a_refusal_counts_only_if_no_earlier_step_may_end_it(answer, verdict, script, refusals):
    screen, _ = answer(script, [*cluster(), limits("512Mi"), DISK, claim("1Gi")], **refusals)

    assert screen.startswith(verdict)
    assert verdict != "OK" or "no dry run has tested" in screen


def test_a_refused_pod_of_a_cron_job_is_stuck(answer):
    pod = {"containers": [{"name": "c", "image": "a:1"}], "restartPolicy": "Never"}
    spec = {"schedule": "0 0 * * *", "jobTemplate": {"spec": {"template": {"spec": pod}}}}

    screen, _ = answer(
        apply(named("CronJob", "j", "batch/v1", spec=spec)), pods=(403, f"{DENIED}no")
    )

    assert screen.startswith("Stuck: the API server would refuse the pods of CronJob")


def test_a_pod_is_tried_without_the_account_that_does_not_exist_yet(answer):
    spec = {"serviceAccountName": "task", "containers": [{"name": "c", "image": "a:1"}]}
    script = apply(named("ServiceAccount", "task"), named("Pod", "task", spec=spec))
    items = [*cluster(), named("ServiceAccount", "default")]

    accepted, server = answer(script, items)
    denied, _ = answer(script, items, pods=(403, f"{DENIED}no"))

    assert accepted.startswith("OK")
    assert "serviceAccountName" not in server.sent["pods"].body["spec"]
    assert denied.startswith("Not checked")


@pytest.mark.parametrize(
    ("word", "message", "verdict"),
    [
        ("create", 'User "ci" cannot create resource "pods"', "Not checked"),
        ("quota", "exceeded quota: q", "OK"),
        ("support", 'admission webhook "a" does not support dry run', "Not checked"),
    ],
)
def test_a_message_is_classified_before_it_is_masked(answer, word, message, verdict):
    screen, _ = answer(apply(web(args=[word])), pods=(403, message))

    assert screen.startswith(verdict)


def test_no_field_is_blamed_if_the_user_may_not_write_the_object(answer):
    denied = 403, 'User "ci" cannot patch resource "deployments"'

    screen, _ = answer(apply(web(args=["new"])), deployments=denied)

    assert screen.startswith("Refused")
    assert ("Cause" in screen, "What to do" in screen) == (False, False), screen


@pytest.mark.parametrize("value", [b"STORED-0815", b"abc", b"a", bytes(range(200, 230))])
def test_the_stored_value_of_a_secret_is_masked(answer, value):
    stored = b64encode(value).decode()
    message = f"{DENIED}password url={stored} may not become SENT-4711"
    secret = named("Secret", "db", stringData={"url": "SENT-4711"})

    screen, server = answer(apply(secret), secrets=(403, message))

    assert f"{DENIED}password url=*** may not become ***" in screen
    assert not [path for path in server.asked if "secrets" in path]


@pytest.mark.parametrize(
    ("item", "quoted", "is_variable"),
    [
        (named("Secret", "a", stringData={"a": "b"}), "<secret contents redacted>", False),
        (named("Secret", "a", stringData={"a": "${B}"}), "<secret contents redacted>", True),
        (named("ConfigMap", "a", data={"a": "${B}"}), "<nil>", False),
        (named("ConfigMap", "a", data={"a": "${B}"}), "${B}", True),
    ],
)
def test_only_what_was_sent_can_be_a_variable(answer, item, quoted, is_variable):
    refusal = 422, f"data[a]: Invalid value: {json.dumps(quoted)}"

    screen, _ = answer([item, web()], secrets=refusal, configmaps=refusal)

    assert ("may still be filled in" in screen) == is_variable
    assert ("Refused:" in screen) != is_variable


NEEDS_DB = cluster(env=[{"name": "T", "valueFrom": {"secretKeyRef": {"name": "db", "key": "url"}}}])


@pytest.mark.parametrize(
    "command",
    ["rollout restart deploy/web", "scale deploy/web --replicas 2", "delete pod -l app=web"],
)
@pytest.mark.parametrize("keys", [None, {}, {"url": "YQ=="}])
def test_read_keys_reads_what_the_running_pods_need(answer, command, keys):
    secrets = [] if keys is None else [named("Secret", "db", data=keys)]

    screen, server = answer(f"kubectl {command}", [*NEEDS_DB, *secrets], ["--read-keys"])

    assert ("Secret db, which does not exist" in screen) != bool(keys)
    assert set(server.sent) <= {"deployments"}


@pytest.mark.parametrize(("field", "verdict"), [("data", "OK"), ("binaryData", "Stuck")])
def test_read_keys_shows_a_key_that_a_variable_cannot_use(answer, field, verdict):
    stored = named("ConfigMap", "db", **{field: {"url": "YQ=="}})
    reference = {"configMapKeyRef": {"name": "db", "key": "url"}}
    changed = web(env=[{"name": "T", "valueFrom": reference}])

    screen, _ = answer(apply(changed), [*cluster(), stored], ["--read-keys"])

    assert screen.startswith(verdict)


def test_read_keys_reads_nothing_if_no_pod_starts(answer):
    screen, server = answer("kubectl label deploy/web a=b", NEEDS_DB, ["--read-keys"])

    assert screen.startswith("OK")
    assert not [path for path in server.asked if "secrets" in path]


@pytest.mark.parametrize(("key", "verdict"), [("url", "OK"), ("ulr", "Stuck")])
def test_read_keys_settles_a_key_of_a_secret_that_the_change_applies_too(answer, key, verdict):
    secret = named("Secret", "db", data={"url": "YQ=="})
    changed = web(env=[{"name": "T", "valueFrom": {"secretKeyRef": {"name": "db", "key": key}}}])

    screen, _ = answer(apply(secret, changed), [*NEEDS_DB, secret], ["--read-keys"])

    assert screen.startswith(verdict)


def test_a_restart_sends_the_annotation_of_kubectl_and_no_fact(answer):
    screen, server = answer("kubectl rollout restart deploy/web")

    assert "a restart of Deployment default/web" in screen
    sent = str(server.sent)
    assert "kubectl.kubernetes.io/restartedAt" in sent
    assert "kschedx.io" not in sent
    assert FACTS_KEY not in sent


SET_IMAGE = "kubectl set image deploy/web c=app:2"
DENIED = 403, "ValidatingAdmissionPolicy 'p' with binding 'p' denied request: no"


@pytest.mark.parametrize(
    ("refusal", "verdict", "phrase"),
    [
        (DENIED, "Refused", "denied request: no"),
        ((500, 'failed calling webhook "a": refused'), "Not checked", "failed calling webhook"),
        ((400, 'admission webhook "a" does not support dry run'), "OK", "no dry run has tested"),
        ((503, "busy"), "OK", "the API server did not answer"),
    ],
)
def test_try_sends_its_request_by_default(answer, refusal, verdict, phrase, monkeypatch):
    monkeypatch.setattr("kschedx.input.live.retries._delay", lambda *_: 0)

    screen, server = answer(SET_IMAGE, options=("--no-fixes",), deployments=refusal)

    assert screen.startswith(verdict)
    assert phrase in screen
    assert list(server.sent) == ["deployments"]


@pytest.mark.parametrize(
    ("denied", "verdict", "phrase"),
    [
        (["*"], "OK", "you may not patch deployments.apps in namespace default"),
        (["patch deployments/scale", "update deployments/scale"], "Refused", "apps/scale"),
    ],
)
def test_only_a_reader_may_lack_a_right(denied, verdict, phrase, answer, monkeypatch):
    monkeypatch.setattr(JudgingServer.__init__, "__defaults__", (denied,))

    screen, server = answer(f"{SET_IMAGE} && kubectl scale deploy/web --replicas=1", options=())

    assert screen.startswith(verdict)
    assert phrase in screen
    assert bool(server.sent) is (verdict == "Refused")
