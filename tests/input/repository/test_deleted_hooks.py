"""What is reported and advised if pods need a hook that Helm has deleted after its success."""

import json

import pytest

from tests.input.repository.hook_charts import (
    KINDS,
    ON_CLUSTER,
    hook,
    job,
    needed,
    web,
    write_chart,
)
from tests.input.repository.trees import needs_programs
from tests.questions import ask
from tests.screens import flat

pytestmark = needs_programs


def install(kind, policy):
    first = hook(needed(kind), "pre-install", policy, -5)
    write_chart([first, hook(job(kind, "migrate"), "pre-install"), web(kind)])
    return flat(ask("try", *ON_CLUSTER, "helm install web app").out)


@pytest.mark.parametrize("policy", ["hook-succeeded", "before-hook-creation,hook-succeeded"])
@pytest.mark.parametrize("kind", KINDS[:3])
def test_the_delete_policy_is_the_cause(kind, policy):
    screen = install(kind, policy)

    assert screen.startswith("Stuck")
    assert "at the end of pre-install, because it is a hook with the delete policy" in screen
    assert "1. In the chart, remove hook-succeeded" in screen
    assert "kubectl" not in screen


@pytest.mark.parametrize("kind", KINDS[:3])
def test_the_advice_works(kind):
    assert "Stuck" not in install(kind, "")


def test_check_gives_the_same_advice():
    install("ServiceAccount", "hook-succeeded")

    screen = flat(ask("check", "app", "--no-cluster").out)

    assert "1. Remove hook-succeeded from the delete policy of ServiceAccount" in screen


def verdict_of(*folders):
    report = json.loads(ask("check", *folders, *ON_CLUSTER, "-o", "json").out)
    return report["assessment"]["verdict"]


@pytest.mark.parametrize("hook_is_last", [False, True])
@pytest.mark.parametrize(("weight", "verdict"), [(-5, "ok"), (5, "stuck")])
def test_an_object_with_two_manifests_exists_only_in_their_turns(weight, verdict, hook_is_last):
    account = needed("ServiceAccount")
    both = [hook(account, "pre-install", "hook-succeeded", weight), account]
    migration = hook(job("ServiceAccount", "migrate"), "pre-install")
    write_chart([*(both[::-1] if hook_is_last else both), migration, web("ServiceAccount")])

    assert verdict_of("app") == verdict


def test_a_later_hook_deletes_the_ordinary_object_too():
    secret = needed("Secret")
    write_chart([hook(secret, "post-install", "hook-succeeded"), secret, web("Secret")])

    screen = flat(ask("check", "app", *ON_CLUSTER).out)

    assert "the next pod of Deployment prod/web would not start" in screen


@pytest.mark.parametrize(("policy", "verdict"), [("", "ok"), ("hook-succeeded", "stuck")])
@pytest.mark.parametrize("user", [web("Secret"), hook(job("Secret"), "post-install")])
def test_a_hook_that_another_release_deletes_is_missing(user, policy, verdict):
    write_chart([user])
    write_chart([hook(needed("Secret"), "pre-install", policy)], "other")

    assert verdict_of("app", "other") == verdict
