"""What `try` blames and advises if pods need a hook that Helm has deleted after its success."""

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
