"""What a golden file keeps of a JSON report: its codes and facts, and none of its sentences.

Only the screens in tests/fixtures/goldens/screens pin the wording, so that a change of one phrase
rewrites few files.
"""

import json
from typing import Any

from tests.cases.findings import Findings, Json

WHOLE_REPORTS = (
    "drain/drain.json",
    "preempt/evicts.json",
    "queues/queues.json",
    "queues/research.json",
    "queues/train.json",
    "score/fits-several.json",
    "why/devices/training.json",
    "why/pending/all.json",
    "why/pending/api-7-worker-2.json",
    "why/pending/statefulset-api.json",
    "why/volumes/db-1.json",
    "../cases/statefulset-freed-room-taken-by-a-waiting-pod/report.json",
)
"""The reports whose golden files have every field. Keep them few: a new field rewrites them."""
PROSE = "..."
"""What a golden file has in place of a text for people."""
MAX_WORDS_OF_NAME = 2
"""A name such as "StatefulSet prod/db", or an amount such as "3 cpu", is not prose."""
_WORDED = {"message", "action", "result", "ask", "detail", "outlook", "text"}
"""The fields that are prose however short they are."""
_VERBATIM = {"command", "decidedBy", "error", "lines", "recorded", "schedulerMessage", "selector"}
"""The fields whose words are a command, a fixed value, or a quote from Kubernetes or the input."""

_OUTCOME = "waiting placed lowestReady readyAfter reachesGoal stop.code evictions.pods"
_FIX = "steps.code kind complete isDetail placedCount nodes evicts steps.command"
_EXPLANATION = """
    pods.name situation nodeCount feasibleCount winners closest.node closest.resource closest.free
    preemption.verdict preemption.nodes agreement.status schedulerMessage fixes.avoid.steps.code
"""
_EFFECTS = "effects.workload.name effects.before effects.lowest effects.after effects.evicted"
_NODES = "nodeCount winners held.code schedulerMessage"
_PATHS = {
    "WhyReport": "finding podCount",
    "ScoreReport": f"{_NODES} feasibleCount nodes.node nodes.total nodes.weighted margins",
    "PreemptReport": f"""
        {_NODES} eligible triedCount nothingToEvict notHelpful.nodes stillRejected.nodes
        candidates.node nominated decidedBy evicted.pod.name evicted.recreated
        higherPriority.priority higherPriority.node
    """,
    "PodGroupReport": """
        finding group.phase group.minMember group.podCount group.placedCount group.waiting.pod
        group.waiting.causes.code group.protected.pods queue.name queue.state queue.resources
        fixes.avoid.steps.code
    """,
    "RolloutReport": f"""
        {_EFFECTS} worst.step worst.stuck worst.updated worst.old worst.seconds worst.thieves.pod
        worst.waits.heldBy worst.evicted worst.undo.helps worst.workloadOutcome.stop.code
    """,
    "DrainReport": f"{_EFFECTS} worst.nodes worst.seconds worst.budgets.budget",
}
"""The facts that are kept of each kind of report, beside those that all reports have."""


def whole_without_prose(report: Json) -> str:
    """Return the golden file of one of WHOLE_REPORTS."""
    return json.dumps(without_prose(report), indent=2, ensure_ascii=False) + "\n"


def codes_and_facts(report: Json) -> str:
    """Return the golden file of any other report. A new field of the report is not in it."""
    found = Findings.of(report)
    facts = {
        "verdict": found.verdict,
        "outcome": found.outcome,
        "codes": found.codes,
        "facts": [subject["diagnosis"]["facts"] for subject in found.subjects],
        "lead": found.lead,
        "risks": found.risks,
        "doubts": found.doubts,
        **_values(report, _PATHS[report["kind"]]),
        "explanations": [_values(pods, _EXPLANATION) for pods in report.get("explanations", ())],
        "fixes": [_facts_of_fix(fix) for fixes in found.fix_lists for fix in fixes],
    }
    lines = [
        f'  "{name}": {_written(without_prose(value, name))}'
        for name, value in facts.items()
        if _is_stated(value)
    ]
    return "{\n" + ",\n".join(lines) + "\n}\n"


def without_prose(value: Any, path: str = "") -> Any:
    """Return the value of the field at `path`, with PROSE in place of each text for people."""
    field = path.rpartition(".")[2]
    if isinstance(value, dict):
        return {name: without_prose(item, name) for name, item in value.items()}
    if isinstance(value, list):
        items = [without_prose(item, field) for item in value]
        # The number of sentences is a matter of wording, too.
        return [PROSE] if items and all(item == PROSE for item in items) else items
    if not isinstance(value, str) or not value or field in _VERBATIM:
        return value
    return PROSE if field in _WORDED or len(value.split()) > MAX_WORDS_OF_NAME else value


def _facts_of_fix(fix: Json) -> Json:
    return {
        "remedyKind": fix["remedyKind"],
        **_values(fix, _FIX),
        **_values(fix["outcome"], _OUTCOME),
    }


def _values(source: Json | None, paths: str) -> Json:
    """Return the values at these paths, except for those that are empty."""
    values = {path: _value_at(source, path) for path in paths.split()}
    return {path: value for path, value in values.items() if _is_stated(value)}


def _value_at(source: Any, path: str) -> Any:
    """Return the value at a path such as `steps.code`, which goes through all items of a list."""
    if source is None or not path:
        return source
    if isinstance(source, list):
        return [value for item in source if _is_stated(value := _value_at(item, path))]
    field, _, rest = path.partition(".")
    return _value_at(source[field], rest)


def _is_stated(value: Any) -> bool:
    return value not in (None, "", [], {})


def _written(value: Any) -> str:
    """Return a value as JSON on one line, or a list of objects with one line for each."""
    if isinstance(value, list) and isinstance(value[0], dict):
        return "[\n" + ",\n".join(f"    {_written(item)}" for item in value) + "\n  ]"
    return json.dumps(value, ensure_ascii=False)
