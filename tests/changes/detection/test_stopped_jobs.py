"""`check` and `try` have the same words for a Job or a bare pod that does not run."""

import pytest

from tests.changes.detection.manifests import both_reports, job_spec, manifest, messages, template
from tests.changes.detection.recordings import risks_of

TOO_LARGE = {"resources": {"requests": {"cpu": "500"}}}
NO_IMAGE = {"image": "no name"}


def job(container):
    return manifest("batch/v1", "Job", spec=job_spec(container))


def pod(container):
    return manifest("v1", "Pod", spec=template(container)["spec"])


@pytest.mark.parametrize(
    ("item", "start"),
    [
        (job(TOO_LARGE), "the only pod of Job prod/new would not get a node: "),
        (pod(TOO_LARGE), "Pod prod/new would not get a node: "),
        (job(NO_IMAGE), "a new pod of Job prod/new would not start: "),
    ],
)
def test_both_commands_describe_the_stop_alike(item, start, tmp_path):
    checked, script = both_reports(tmp_path, item)

    assert messages(script, "stuck").startswith(start)
    assert messages(script, "stuck") == messages(checked, "stuck")


def test_a_second_obstacle_is_named_once(tmp_path):
    _, script = both_reports(tmp_path, job(TOO_LARGE | NO_IMAGE))

    assert risks_of(script) == {"stuck prod/new"}
    assert messages(script, "stuck").count("has no valid name") == 1
