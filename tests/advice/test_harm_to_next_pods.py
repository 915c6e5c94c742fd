"""A fix is not blamed for a next pod that could not start without it either."""

import pytest

from tests.advice.on_call import named, recorded_answer, recorded_card

SCALE = "try", "kubectl", "scale", "deploy/ranker", "-n", "search", "--replicas=6"


@pytest.mark.parametrize("question", [SCALE, ("simulate-drain", "node-0")])
def test_new_nodes_do_no_harm_to_a_cron_job_that_fits_no_node_today(question):
    card = recorded_card("cron-job-without-room", *question)

    assert "add-node" in card.offered
    assert not any("nightly" in fix.text for fix in card.fixes)


def test_cron_job_that_fits_today_is_still_named_if_it_loses_its_room():
    def shrink(items):
        template = named(items, "CronJob", "nightly")["spec"]["jobTemplate"]["spec"]["template"]
        template["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "1"

    cordon = "try", "kubectl", "cordon", "-l", "kubernetes.io/hostname"

    assert "reports/nightly" in recorded_answer("cron-job-without-room", *cordon, edit=shrink)
