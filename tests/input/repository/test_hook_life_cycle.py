"""When hooks of any kind exist, for `check` and for `try`. Each case is as Helm 4.2 handles it."""

import itertools
import json

import pytest

from tests.changes.detection.recordings import risks_of, tried
from tests.input.repository.hook_charts import (
    KINDS,
    ON_CLUSTER,
    admission_jobs,
    hook,
    job,
    needed,
    pod,
    web,
    write_chart,
)
from tests.input.repository.trees import application, as_yaml, needs_programs, write
from tests.questions import ask

pytestmark = needs_programs
ACCOUNT = "ServiceAccount"
CLAIM = "PersistentVolumeClaim"
PRE = "pre-install,pre-upgrade"
POST = "post-install,post-upgrade"
INSTALL = "helm install web app --wait"
UPGRADE = "helm upgrade web app --wait"
SUCCEEDED = "hook-succeeded"


def checked(objects, *options, stored=()):
    write_chart(objects, stored=stored)
    return check("app", *(options or ON_CLUSTER))


def check(*arguments):
    return json.loads(ask("check", *arguments, "-o", "json")[1])


def messages(report):
    return [finding["message"] for finding in report["findings"]]


def run(script):
    return tried((*ON_CLUSTER, "--no-fixes"), script)


def outcomes(script):
    return [command["outcome"] for command in run(script)["commands"]]


def severity(report):
    """Return 2 for a risk, 1 for a doubt and else 0. With a snapshot, Helm always has one doubt."""
    assessment = report["assessment"]
    if assessment["risks"]:
        return 2
    return int(any(doubt["code"] != "helm-snapshot" for doubt in assessment["doubts"]))


@pytest.mark.law
@pytest.mark.parametrize(
    ("kind", "events", "policy", "weight", "user"),
    list(
        itertools.product(
            KINDS,
            ["", PRE, POST, f"{PRE},{POST}", "pre-upgrade"],
            ["", SUCCEEDED],
            [0, 1],
            ["", PRE, POST],
        )
    ),
)
def test_check_and_try_agree_on_charts_with_hooks(kind, events, policy, weight, user):
    """The object x is needed by a Deployment, or by a Job that is a hook at the events `user`."""
    users = [web(), hook(job(kind), user)] if user else [web(kind)]

    by_check = severity(checked([hook(needed(kind), events, policy, weight), *users]))
    by_try = severity(run(INSTALL))

    # A snapshot has no ConfigMaps and Secrets. Only `check` infers that one has been deleted.
    infers_absence = kind in ("ConfigMap", "Secret") and events and policy == SUCCEEDED
    assert by_check == by_try or (infers_absence and (by_check, by_try) == (2, 1))


HARMLESS = {
    "admission jobs": [*admission_jobs(), web()],
    "a Job with the name of its account": [hook(job(ACCOUNT), PRE), hook(needed(ACCOUNT), PRE)],
    "a Secret of a lower weight": [
        hook(job("Secret", "a"), PRE),
        hook(needed("Secret"), PRE, SUCCEEDED, -1),
    ],
    "a kept hook for a Deployment": [hook(needed("Secret"), "pre-install"), web("Secret")],
    "a migration after the install": [
        needed(ACCOUNT),
        hook(job(ACCOUNT), "post-install,pre-upgrade"),
        web(ACCOUNT),
    ],
    "a migration only in upgrades": [needed(ACCOUNT), hook(job(ACCOUNT), "pre-upgrade"), web()],
    "a test": [hook(pod(ACCOUNT), "test"), hook(needed(ACCOUNT), "test", weight=1), web()],
    "a cleanup": [hook(job(ACCOUNT), "pre-delete"), needed(ACCOUNT), web()],
    "a pod": [hook(pod(), PRE), web()],
    "an account that is also ordinary": [
        needed(ACCOUNT),
        hook(needed(ACCOUNT), "pre-install", SUCCEEDED),
        hook(job(ACCOUNT), PRE),
        web(ACCOUNT),
    ],
}


@pytest.mark.parametrize("name", HARMLESS)
def test_check_passes_an_ordinary_chart(name):
    assert messages(checked(HARMLESS[name])) == []
    assert messages(check("app", "--no-cluster")) == []


@pytest.mark.parametrize("server_side", ["true", "false"])
@pytest.mark.parametrize("name", HARMLESS)
def test_try_installs_and_upgrades_an_ordinary_chart(name, server_side):
    write_chart(HARMLESS[name])

    report = run(f"{INSTALL} --server-side={server_side}\n{UPGRADE}\n{UPGRADE}")

    assert [command["outcome"] for command in report["commands"]] == ["completes"] * 3
    assert severity(report) == 0


FAILING = {
    "a Deployment after the deletion": (
        [hook(needed(ACCOUNT), PRE, SUCCEEDED), web(ACCOUNT)],
        "its ServiceAccount x is a hook that Helm deletes at the end of pre-install",
    ),
    "a later hook after the deletion": (
        [hook(needed("ConfigMap"), PRE, SUCCEEDED), hook(job("ConfigMap"), POST)],
        "its ConfigMap x is a hook that Helm deletes at the end of pre-install",
    ),
    "a higher weight": (
        [hook(needed(CLAIM), PRE, weight=5), hook(job(CLAIM), PRE)],
        "its claim x is only created after the hook",
    ),
    "a later name": (
        [hook(needed(ACCOUNT), PRE), hook(job(ACCOUNT, "a"), PRE)],
        "its ServiceAccount x is only created after the hook",
    ),
    "an account that is no hook": (
        [needed(ACCOUNT), hook(job(ACCOUNT), PRE)],
        "its ServiceAccount x is only created after the hook",
    ),
    "a claim that is deleted while in use": (
        [hook(needed(CLAIM), "pre-install,post-install"), web(CLAIM)],
        "its claim x is deleted as a post-install hook",
    ),
}


@pytest.mark.parametrize("options", [ON_CLUSTER, ("--no-cluster",)], ids=["cluster", "none"])
@pytest.mark.parametrize("name", FAILING)
def test_check_names_the_hook_that_is_absent(name, options):
    objects, reason = FAILING[name]

    (finding,) = checked(objects, *options)["findings"]

    assert finding["severity"] == "error"
    assert reason in finding["message"]


@pytest.mark.parametrize("name", FAILING)
def test_try_gets_stuck_where_check_does(name):
    objects, _ = FAILING[name]
    write_chart(objects)

    assert run(INSTALL)["assessment"]["verdict"] == "stuck"


def test_a_later_hook_may_be_left_from_an_earlier_deploy():
    objects = [hook(needed(ACCOUNT), PRE, weight=5), hook(job(ACCOUNT), PRE)]
    stored = {"kind": ACCOUNT, "metadata": {"name": "x", "namespace": "prod", "uid": "2"}}

    assert messages(checked(objects, stored=[stored])) == []


def test_the_next_run_of_a_cron_job_lacks_a_deleted_hook():
    spec = {"schedule": "0 * * * *", "jobTemplate": {"spec": job("Secret")["spec"]}}
    cron_job = job() | {"kind": "CronJob", "spec": spec}

    report = checked([hook(needed("Secret"), PRE, SUCCEEDED), cron_job])

    assert [risk["code"] for risk in report["assessment"]["risks"]] == ["no-restart"]


def test_a_hook_that_deletes_a_stored_claim_loses_its_data():
    stored = needed(CLAIM) | {"metadata": {"name": "x", "namespace": "prod", "uid": "2"}}
    stored |= {"spec": stored["spec"] | {"volumeName": "v"}, "status": {"phase": "Bound"}}

    report = checked([hook(needed(CLAIM), PRE, SUCCEEDED), web()], stored=[stored])

    assert [risk["code"] for risk in report["assessment"]["risks"]] == ["data-loss"]


@pytest.mark.parametrize(("policy", "verdict"), [(SUCCEEDED, "ok"), ("", "stuck")])
def test_a_quota_that_is_a_hook_counts_only_while_it_exists(policy, verdict):
    quota = needed("ResourceQuota") | {"spec": {"hard": {"pods": "1"}}}

    assert checked([hook(quota, PRE, policy), web()])["assessment"]["verdict"] == verdict


@pytest.mark.parametrize(
    ("objects", "risks"),
    [
        ([hook(needed(ACCOUNT), "PreSync"), hook(job(ACCOUNT, "a"), "PreSync")], []),
        ([hook(needed(ACCOUNT), "PreSync", "HookSucceeded"), hook(job(ACCOUNT), "PostSync")], []),
        ([hook(needed(ACCOUNT), "PreSync", weight=1), hook(job(ACCOUNT), "PreSync")], ["stuck"]),
        ([hook(needed(ACCOUNT), "PreSync", "HookSucceeded"), web(ACCOUNT)], ["no-restart"]),
        ([hook(needed(ACCOUNT), "PostSync"), web(ACCOUNT)], ["stuck"]),
    ],
)
def test_argo_cd_runs_a_wave_together_and_deletes_hooks_after_the_sync(objects, risks):
    write_chart([])
    write({"all.yaml": as_yaml(*objects)})

    assert [risk["code"] for risk in check("all.yaml", *ON_CLUSTER)["assessment"]["risks"]] == risks


def test_the_hooks_of_a_chart_follow_argo_cd_in_an_application():
    objects, _ = FAILING["a later name"]
    write_chart([*objects, hook(needed("Secret"), PRE, SUCCEEDED), hook(job("Secret"), POST)])
    write(
        {"app.yaml": application("web", source={"repoURL": "https://git.example/a", "path": "app"})}
    )

    report = check(".", *ON_CLUSTER)

    assert (messages(report), len(report["checked"])) == ([], 2)


def test_the_hooks_of_a_kustomization_are_not_run_by_helm():
    objects, _ = FAILING["a Deployment after the deletion"]
    write_chart([])
    write({"k/kustomization.yaml": "resources: [all.yaml]", "k/all.yaml": as_yaml(*objects)})

    assert messages(check("k", *ON_CLUSTER)) == []


@pytest.mark.parametrize(("server_side", "outcome"), [("true", "completes"), ("false", "refused")])
@pytest.mark.parametrize(
    "item", [job(), pod(), *map(needed, (*KINDS, "Role"))], ids=lambda item: item["kind"]
)
def test_a_kept_hook_is_applied_server_side_and_refused_client_side(item, server_side, outcome):
    write_chart([hook(item, PRE, "hook-failed"), web()])

    assert outcomes(f"{INSTALL} --server-side={server_side}\n{UPGRADE}") == ["completes", outcome]


@pytest.mark.parametrize("item", [job(), needed("ConfigMap")], ids=["Job", "ConfigMap"])
def test_a_kept_hook_that_the_script_deletes_is_created_again(item):
    write_chart([hook(item, PRE, "hook-failed"), web()])
    script = f"{INSTALL} --server-side=false\nkubectl delete {item['kind']} x\n{UPGRADE}"

    assert outcomes(script) == ["completes"] * 3


def test_a_kept_job_cannot_be_applied_with_another_template():
    write_chart([hook(job(), PRE, "hook-failed")])
    write_chart([hook(job("Secret"), PRE, "hook-failed")], "new")

    assert outcomes(f"{INSTALL}\nhelm upgrade web new") == ["completes", "refused"]


def test_a_secret_that_comes_after_a_wait_does_not_settle_its_doubt():
    write_chart([needed("Secret"), hook(job("Secret"), PRE)])

    report = run(INSTALL)

    assert risks_of(report) == set()
    assert "reference" in [doubt["code"] for doubt in report["assessment"]["doubts"]]
