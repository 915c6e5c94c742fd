"""Builders of objects and events that report why a pod waits, and the answers about them."""

from typing import Any

import msgspec

from kschedx.base.record import replace
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.output.reports.explanation import Explanation
from tests.builders import node, pod, replay, snapshot
from tests.lines import row_text

WAITING = {
    "containerStatuses": [{"name": "c", "state": {"waiting": {"reason": "ContainerCreating"}}}]
}


FULL = (pod("big", node="n1", requests={"cpu": "4"}), pod(requests={"cpu": "1"}))


def explained(*objects: Object, **changes: Any) -> Explanation:
    held = replace(snapshot(node("n1"), *objects), taken_at="2026-03-01T10:00:00Z", **changes)
    return replay(held).explain(held.all(Pod)["default/p"], with_fixes=True)


def told(*objects: Object, **changes: Any) -> str:
    found = explained(*objects, **changes)
    fixes = [fix.text for fix in found.fixes.items] if found.fixes else []
    return " ".join((found.message, row_text(found.diagnosis), found.waiting, *fixes))


def event(reason: str, message: str, component: str = "", at: str = "09:59") -> Event:
    raw = {
        "metadata": {"name": f"p.{at}", "namespace": "default"},
        "involvedObject": {"kind": "Pod", "namespace": "default", "name": "p"},
        "reason": reason,
        "message": message,
        "source": {"component": component},
        "lastTimestamp": f"2026-03-01T{at}:00Z",
    }
    return msgspec.convert(raw, Event)


def made(at: str, kind: str = "", owner: str = "web") -> dict[str, Any]:
    owners = [{"kind": kind, "name": owner, "controller": True}] if kind else []
    return {"creationTimestamp": f"2026-03-01T{at}:00Z", "ownerReferences": owners}


def declined(message: str) -> tuple[Object, ...]:
    return (*FULL, event("NotTriggerScaleUp", f"pod didn't trigger scale-up: {message}"))


SELECTOR = "2 node(s) didn't match Pod's node affinity/selector"
