"""The fields that a release has changed are put back, and the rest of it stays."""

import re

import pytest

from tests.advice.cards import in_why_and_try, of_release
from tests.advice.objects import metrics, with_container
from tests.grid.cells import cell_named
from tests.replay.simulate.clusters import deployment, node
from tests.screens import Screen

NODES = [node("n1", labels={"pool": "apps"})]
ON_APPS = {"nodeSelector": {"pool": "apps"}}
ON_GPUS = {"nodeSelector": {"accelerator": "a100"}}
OOM_KILLED = {"name": "c", "ready": True, "lastState": {"terminated": {"reason": "OOMKilled"}}}


def with_new_image(items):
    return with_container(items, image="app:2")


def with_memory(memory, node_name):
    web = deployment("web", "1", node_name)
    return with_container(web, resources={"requests": {"memory": memory}})


def earlier_requests(card):
    return [fix for fix in card.fixes if "to 1Gi" in fix.action]


@pytest.mark.parametrize(
    ("command", "code", "action"),
    [
        ("why", "put-fields-back", "Put back the earlier nodeSelector of Deployment web"),
        (
            "try",
            "correct-value",
            "Keep the earlier pool instead of accelerator in nodeSelector "
            "of Deployment default/web",
        ),
    ],
)
def test_selector_is_put_back_once_and_the_new_image_stays(command, code, action):
    old = deployment("web", "1", "n1", **ON_APPS)
    new = with_new_image(deployment("web", "1", "", **ON_GPUS))

    card = of_release(command, NODES, old, new)

    (fix,) = (each for each in card.shown if "pool: apps" in each.text)
    assert (fix.codes, fix.action, fix.is_complete) == (code, action, True)
    assert "app:1" not in fix.text


def test_field_is_not_put_back_if_it_is_the_whole_change():
    old = deployment("web", "1", "n1", **ON_APPS)

    card = of_release("try", NODES, old, deployment("web", "1", "", **ON_GPUS))

    assert card.shown
    assert "put-fields-back" not in card.mentioned


@in_why_and_try
def test_request_goes_back_to_its_earlier_value_and_not_to_the_most_that_fits(command):
    new = with_new_image(with_memory("20Gi", ""))

    card = of_release(command, NODES, with_memory("1Gi", "n1"), new)

    assert earlier_requests(card) == [card.fix("lower-request")]
    assert "app:1" not in card.fix("lower-request").text


@in_why_and_try
def test_memory_does_not_go_back_to_where_the_old_pod_was_killed(command):
    old = with_memory("1Gi", "n1")
    old[-1]["status"]["containerStatuses"] = [OOM_KILLED]

    card = of_release(command, NODES, old, with_new_image(with_memory("20Gi", "")))

    assert card.shown
    assert earlier_requests(card) == []


@in_why_and_try
@pytest.mark.parametrize(("use", "goes_back"), [("800Mi", True), ("850Mi", False)])
def test_request_goes_back_only_if_it_was_not_nearly_used_up(command, use, goes_back):
    others = [*NODES, metrics("web-old-0", memory=use)]
    new = with_new_image(with_memory("20Gi", ""))

    card = of_release(command, others, with_memory("1Gi", "n1"), new)

    assert bool(earlier_requests(card)) is goes_back


def test_job_gets_the_request_of_the_last_successful_run_of_its_cron_job(tmp_path):
    screen = Screen.of(cell_named("more-cpu.cronjob").asked_why())

    assert re.search(r"cpu request .* from 300m to 3000m", screen.rows["Changed"])
    assert screen.fixes[0].action.startswith("Lower the cpu request of CronJob reports")
    assert '"value":"300m"' in screen.fixes[0].commands[0]
