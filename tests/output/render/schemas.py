"""The published schemas, to check any report by."""

import json
from functools import cache
from pathlib import Path
from typing import Any

import jsonschema

SCHEMAS = Path(__file__).parents[3] / "docs" / "schema"
COMMANDS = {
    "WhyReport": "why",
    "PodGroupReport": "why",
    "QueueReport": "why",
    "QueuesReport": "queues",
    "CapacityReport": "capacity",
    "ScoreReport": "score",
    "PreemptReport": "preempt",
    "VerifyReport": "verify",
    "SnapshotReport": "snapshot",
    "CheckReport": "check",
    "RolloutReport": "upgrade",
    "RolloutList": "upgrade",
    "DrainReport": "drain",
    "ScriptReport": "what-if",
    "FailureReport": "what-if",
    "NodeCaseList": "what-if",
    "MaximumReport": "what-if",
}
"""The kind of a report -> the file with its schema."""


@cache
def schema_of(kind: str) -> jsonschema.Draft202012Validator:
    text = (SCHEMAS / f"{COMMANDS[kind]}.json").read_text(encoding="utf-8")
    return jsonschema.Draft202012Validator(json.loads(text))


def checked(text: str) -> dict[str, Any]:
    """The report as a dictionary, once it is known to keep to its schema."""
    report: dict[str, Any] = json.loads(text)
    schema_of(report["kind"]).validate(report)
    return report
