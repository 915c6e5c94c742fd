"""Builders of affinity and spread rules, and the changes that fixes make to templates."""

from typing import Any

from kschedx.advice.edits.edit import PodEdit
from kschedx.advice.edits.manual import ManualStep
from kschedx.output.reports.explanation import Explanation

HOSTNAME = "kubernetes.io/hostname"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


def affinity(side: str, app: str, **more: Any) -> dict[str, Any]:
    term = {"topologyKey": HOSTNAME, "labelSelector": {"matchLabels": {"app": app}}, **more}
    return {"affinity": {side: {REQUIRED: [term]}}}


def spread(key: str, **more: Any) -> dict[str, Any]:
    selector = {"labelSelector": {"matchLabels": {"app": "web"}}}
    rule = {"topologyKey": key, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule", **selector}
    return {"topologySpreadConstraints": [rule | more]}


def template_changes(explanation: Explanation) -> list[str]:
    return [
        edit.message
        for fix in explanation.fixes.items
        for edit in fix.edits
        if isinstance(edit, PodEdit) or (isinstance(edit, ManualStep) and edit.changes_template)
    ]
