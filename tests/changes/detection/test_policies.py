"""A policy or a webhook that may refuse a change is a doubt, and harmless changes stay OK."""

import json
from pathlib import Path

import pytest

from tests.changes.detection.manifests import (
    both_reports,
    cron_job,
    deployment,
    manifest,
    messages,
    named,
    running,
)
from tests.changes.detection.policy_cases import (
    CASES,
    FOREIGN,
    MORE_CPU,
    NAMESPACE,
    NEW_TAG,
    NO_OWNER,
    POD,
    POD_REGISTRY,
    PODS,
    RUNNING,
    UNPRIVILEGED,
    WITH_ENV,
    WITH_SIDECAR,
    changed,
    in_namespace,
    policy,
    rule,
    snapshot_of,
    webhook,
)
from tests.changes.detection.recordings import report_of, tried
from tests.questions import ask

DIGEST = "@sha256:" + "a" * 64
FROM_PARAMETERS = f"{POD}.containers.all(c, c.image.startsWith(params.data.registry))"
"""An expression that cannot be evaluated."""


def doubts(report):
    """Return what a policy or a webhook refuses, or may refuse."""
    risks = " ".join(
        risk["message"] for risk in report["assessment"]["risks"] if risk["code"] != "removed"
    )
    return messages(report, "may-be-refused") + risks


def config_maps(operation):
    return rule("configmaps", "", [operation])


@pytest.mark.parametrize("name", CASES)
def test_a_change_is_ok_only_if_no_policy_denies_it(name, tmp_path):
    case = CASES[name]
    cluster = running(tmp_path, NAMESPACE, RUNNING, *case.policy)

    for report in both_reports(tmp_path, case.new, cluster=cluster):
        assert ("policy rules" in doubts(report)) is case.is_refused
        assert (report["assessment"]["verdict"] == "ok") is not case.is_refused


@pytest.mark.parametrize("name", CASES)
def test_a_snapshot_gives_the_same_doubts(name, tmp_path):
    case = CASES[name]
    cluster = snapshot_of(running(tmp_path, NAMESPACE, RUNNING, *case.policy), tmp_path)

    for report in both_reports(tmp_path, case.new, cluster=cluster):
        assert ("policy rules may refuse" in doubts(report)) is case.is_refused


def test_a_field_that_a_snapshot_lacks_may_have_changed(tmp_path):
    rules = policy(f"{POD}.containers.all(c, c.?env.orValue([]).all(e, e.name != 'MODE'))")
    cluster = snapshot_of(running(tmp_path, NAMESPACE, RUNNING, *rules), tmp_path)

    for report in both_reports(tmp_path, WITH_ENV, cluster=cluster):
        assert "whose old value the input lacks" in doubts(report)


@pytest.mark.parametrize("options", [(), ("--redact",)])
def test_a_snapshot_has_no_value_of_an_expression(options, tmp_path):
    rules = policy(f"{POD}.containers.all(c, c.name != 'hunter2' && !('hunter2' in c.args))")
    _, file = snapshot_of(running(tmp_path, NAMESPACE, RUNNING, *rules), tmp_path, *options)

    text = Path(file).read_text()

    assert "hunter2" not in text
    assert '"validationActions":["Deny"]' in text


def test_a_redacted_policy_may_read_any_field(tmp_path):
    cluster = running(tmp_path, NAMESPACE, RUNNING, *policy(UNPRIVILEGED))
    cluster = snapshot_of(cluster, tmp_path, "--redact")
    items = json.loads(Path(cluster[1]).read_text())["items"]
    names = next(item["metadata"] for item in items if item["kind"] == "Deployment")

    script = f"kubectl set env deploy/{names['name']} A=b -n {names['namespace']}"

    assert "may read a field that changes" in doubts(tried(cluster, script))


def test_a_policy_counts_as_denying_if_the_bindings_were_not_read(tmp_path):
    option, file, _ = running(tmp_path, NAMESPACE, RUNNING, policy()[0])

    for report in both_reports(tmp_path, FOREIGN, cluster=(option, file)):
        assert "policy rules may refuse" in doubts(report)


@pytest.mark.parametrize(
    ("new", "reason"),
    [
        (named(RUNNING, "other"), "checks each new one"),
        (cron_job(), "checks each new one"),
        (FOREIGN, "another registry, other.example"),
        (changed(image="app:1"), "another registry, docker.io"),
        (changed(image="registry.example/app:latest"), "the tag latest"),
        (changed(image="registry.example/app"), "the tag latest"),
        (changed(securityContext={"runAsUser": 0}), "new security settings"),
        (deployment({"image": "registry.example/app:1"}, hostNetwork=True), "security settings"),
        (NEW_TAG, ""),
        (changed(image=f"registry.example/app:2{DIGEST}"), ""),
        (changed(image="registry.example/other:1"), ""),
        (WITH_SIDECAR, ""),
        (MORE_CPU, ""),
        (WITH_ENV, ""),
        (RUNNING, ""),
        (manifest("v1", "ConfigMap", data={"a": "b"}), ""),
    ],
)
@pytest.mark.parametrize("on", [PODS, rule("*", "*")])
def test_a_webhook_is_a_doubt_for_what_webhooks_usually_check(on, new, reason, tmp_path):
    cluster = running(tmp_path, NAMESPACE, RUNNING, webhook(on))

    for report in both_reports(tmp_path, new, cluster=cluster):
        assert bool(doubts(report)) is bool(reason)
        assert reason in doubts(report)


def test_a_webhook_of_other_namespaces_is_no_doubt(tmp_path):
    hook = webhook(namespaceSelector=in_namespace("test"))
    cluster = running(tmp_path, NAMESPACE, RUNNING, hook)

    assert [doubts(each) for each in both_reports(tmp_path, FOREIGN, cluster=cluster)] == ["", ""]


@pytest.mark.parametrize("validators", [policy(FROM_PARAMETERS), [webhook()]])
@pytest.mark.parametrize(("tag", "is_doubt"), [(":2", True), (f":2{DIGEST}", False)])
def test_a_new_tag_is_a_doubt_if_it_drops_the_digest(validators, tag, is_doubt, tmp_path):
    pinned = changed(image=f"registry.example/app:1{DIGEST}")
    cluster = running(tmp_path, NAMESPACE, pinned, *validators)

    report = tried(cluster, f"kubectl set image deploy/new app=registry.example/app{tag} -n prod")

    assert bool(doubts(report)) is is_doubt


@pytest.mark.parametrize(
    ("rules", "command", "is_doubt"),
    [
        (policy(), "rollout restart deploy/new", False),
        (policy(POD_REGISTRY, PODS), "rollout restart deploy/new", False),
        (policy("request.userInfo.username != 'a'", PODS), "rollout restart deploy/new", False),
        (policy("object.spec.replicas < 3"), "scale deploy/new --replicas=3", False),
        (
            policy("object.spec.replicas < 3", rule("deployments/scale")),
            "scale deploy/new --replicas=3",
            True,
        ),
        (policy(), "delete deploy/new", False),
        (policy("false", rule(operations=["DELETE"])), "delete deploy/new", True),
        (policy(NO_OWNER, rule("configmaps", "")), "label configmap a owner=b", True),
        (policy("!has(object.data)", rule("configmaps", "")), "label configmap a owner=b", False),
        (policy(), "create deployment other --image=busybox:1", True),
        (policy("false", config_maps("CREATE")), "create configmap a --from-literal=k=v", True),
        (policy("false", config_maps("UPDATE")), "create configmap a --from-literal=k=v", False),
        (policy("false", config_maps("CREATE")), "create secret generic a", False),
        (policy("false", rule("secrets", "")), "create secret generic a", True),
        (policy("false", config_maps("DELETE")), "delete configmap a", True),
        (policy("false", config_maps("DELETE")), "delete configmap --all", True),
        (policy("false", config_maps("CREATE")), "delete configmap a", False),
        (policy("false", rule("*", "*", ["DELETE"])), "delete role a", True),
    ],
)
def test_a_command_is_a_doubt_if_a_policy_sees_its_request(rules, command, is_doubt, tmp_path):
    cluster = running(tmp_path, NAMESPACE, RUNNING, *rules)

    report = tried(cluster, f"kubectl {command} -n prod", "--no-fixes")

    assert bool(doubts(report)) is is_doubt


def test_the_check_row_names_the_dry_run(tmp_path):
    cluster = running(tmp_path, NAMESPACE, RUNNING, *policy(FROM_PARAMETERS))
    command = "kubectl set image deploy/new app=other.example/app:1 -n prod"

    screen = " ".join(ask("try", *cluster, *command.split()).out.split())

    assert "Check ask the live cluster: give kschedx the option --dry-run=server" in screen


def test_simulate_upgrade_has_the_doubt_too(tmp_path):
    cluster = running(tmp_path, NAMESPACE, RUNNING, *policy(FROM_PARAMETERS))
    edit = "--image", "app=other.example/app:1"

    report = report_of("simulate-upgrade", "deploy/new", "-n", "prod", *edit, *cluster)

    assert "policy rules may refuse" in doubts(report)


def test_the_doubt_hides_no_doubt_about_an_unread_kind(tmp_path):
    option, file, _ = running(tmp_path, NAMESPACE, RUNNING, *policy())

    for report in both_reports(tmp_path, named(RUNNING, "other"), cluster=(option, file)):
        assert doubts(report)
        assert "ResourceQuota" in messages(report, "not-read")


@pytest.mark.parametrize(
    ("operation", "reason"),
    [
        ("CREATE", "it checks each new ConfigMap"),
        ("UPDATE", "it checks updates, and the stored ConfigMap was not read"),
    ],
)
def test_the_reason_for_an_unread_object_names_the_operation(operation, reason, tmp_path):
    cluster = running(
        tmp_path, NAMESPACE, RUNNING, *policy("params.isOpen", config_maps(operation))
    )

    for report in both_reports(tmp_path, manifest("v1", "ConfigMap"), cluster=cluster):
        assert reason in doubts(report)


@pytest.mark.parametrize(
    "image",
    ["bob:hunter2@other.example/app:2", "bob:a/hunter2@other.example:5000"],
)
def test_no_part_of_an_image_shows_its_password(image, tmp_path):
    cluster = running(tmp_path, NAMESPACE, RUNNING, webhook())

    reports = both_reports(tmp_path, changed(image=image), cluster=cluster)
    created = tried(cluster, f"kubectl create deployment other --image={image} -n prod")

    assert all("another registry" in doubts(each) for each in reports)
    assert "hunter2" not in json.dumps([*reports, created])
