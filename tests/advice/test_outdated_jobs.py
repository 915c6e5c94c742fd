"""A fix for a waiting Job edits its CronJob only where that still has the Job's values."""

import pytest

from tests.advice.on_call import named, recorded_card


def card_with_request_in_cron_job(cpu, image=None):
    def edit(items):
        template = named(items, "CronJob", "nightly")["spec"]["jobTemplate"]["spec"]["template"]
        (container,) = template["spec"]["containers"]
        container["resources"]["requests"]["cpu"] = cpu
        container["image"] = image or container["image"]

    return recorded_card("job-of-a-corrected-cron-job", "why", "job/reports/manual", edit=edit)


def test_job_is_deleted_if_its_cron_job_is_corrected_already():
    card = card_with_request_in_cron_job("500m")

    assert card.shown[0].action == "Delete Job manual"
    assert not any("Lower" in fix.action for fix in card.fixes)


def test_cron_job_is_not_lowered_from_a_request_that_it_does_not_have():
    assert not any(
        "from 5 to" in fix.action for fix in card_with_request_in_cron_job("4500m").fixes
    )


@pytest.mark.parametrize("image", [None, "registry.example/report:9"])
def test_cron_job_with_the_same_request_is_lowered(image):
    assert "CronJob nightly from 5 to" in card_with_request_in_cron_job("5", image).shown[0].action
