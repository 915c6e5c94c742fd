"""The reports on recorded cases: the real message agrees, and every form of the report holds."""

import gzip
import json
from pathlib import Path
from typing import Any

import msgspec
import pytest

from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.diagnosis.reported.agreement import AgreementStatus
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.release import Release
from kschedx.output.render.json import render_json
from kschedx.output.render.text.page import Style
from kschedx.output.render.text.why import render_why
from tests.builders import setup as setup_of
from tests.loading import snapshot_from_objects
from tests.output.render.schemas import checked

VECTORS = Path(__file__).parents[1] / "fixtures" / "conformance" / "kube-1.35"
FAMILIES = ("interpod", "mix", "nominated", "preemption", "resources", "topology", "volumes")
COUNT = 12
CHOICE = setup_of(Release(35))


def lines(family: str, what: str) -> list[dict[str, Any]]:
    with gzip.open(VECTORS / f"{family}.{what}.jsonl.gz") as file:
        return [json.loads(line) for line, _ in zip(file, range(COUNT), strict=False)]


def with_recorded(case: dict[str, Any], message: str) -> list[msgspec.Raw]:
    """The case's objects, the pod with the condition that the scheduler writes."""
    namespace, _, name = case["pod"].partition("/")
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    for item in case["objects"]:
        metadata = item["metadata"]
        if item["kind"] == "Pod" and (metadata["namespace"], metadata["name"]) == (namespace, name):
            item.setdefault("status", {})["conditions"] = [{**condition, "message": message}]
    return [msgspec.Raw(json.dumps(item).encode()) for item in case["objects"]]


@pytest.mark.parametrize("family", FAMILIES)
def test_report_agrees_with_the_recorded_message_and_fits_the_width(family: str) -> None:
    for case, verdict in zip(lines(family, "cases"), lines(family, "verdicts"), strict=True):
        message = verdict.get("message", "")
        held = snapshot_from_objects(with_recorded(case, message), CHOICE.server_release)
        for question in (WhyQuestion(case["pod"]), WhyQuestion(case["pod"], with_nodes=True)):
            report = why(held, question, CHOICE)
            found = report.explanations[0]

            assert found.agreement is not None
            if message:
                assert found.agreement.status is AgreementStatus.AGREES, case["id"]
            else:
                assert found.situation is Situation.FITS_NOW, case["id"]
            checked(render_json(report))
            for width in (60, 100, 160):
                text = render_why(report, Style(width))
                assert max(map(len, text.splitlines())) <= width, case["id"]
