"""The published schemas are those of the reports.

To write them again: `python -m tests.output.render.test_schema`.
"""

import json

import jsonschema
import pytest

from kschedx.output.reports.capacity import CapacityReport
from kschedx.output.reports.check import CheckReport
from kschedx.output.reports.drain import DrainReport
from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport
from kschedx.output.reports.preempt import PreemptReport
from kschedx.output.reports.queues import QueuesReport
from kschedx.output.reports.score import ScoreReport
from kschedx.output.reports.snapshot import SnapshotReport
from kschedx.output.reports.upgrade import RolloutList, RolloutReport
from kschedx.output.reports.verify import VerifyReport
from kschedx.output.reports.what_if import FailureReport, MaximumReport, NodeCaseList, ScriptReport
from kschedx.output.reports.why import WhyReport
from tests.output.render.json_schema import json_schema
from tests.output.render.schemas import COMMANDS, SCHEMAS

REPORTS = (
    CapacityReport,
    CheckReport,
    PodGroupReport,
    DrainReport,
    PreemptReport,
    QueueReport,
    QueuesReport,
    RolloutList,
    RolloutReport,
    ScoreReport,
    SnapshotReport,
    VerifyReport,
    WhyReport,
    ScriptReport,
    FailureReport,
    NodeCaseList,
    MaximumReport,
)


def text_of(name: str) -> str:
    """The schema of what one command publishes."""
    reports = [report for report in REPORTS if COMMANDS[report.__name__] == name]
    return json.dumps(json_schema(name, *reports), indent=2) + "\n"


@pytest.mark.parametrize("name", sorted(set(COMMANDS.values())))
def test_the_published_schema_is_current(name: str) -> None:
    text = (SCHEMAS / f"{name}.json").read_text(encoding="utf-8")

    assert text == text_of(name)
    jsonschema.Draft202012Validator.check_schema(json.loads(text))


if __name__ == "__main__":
    for command in set(COMMANDS.values()):
        (SCHEMAS / f"{command}.json").write_text(text_of(command), encoding="utf-8")
