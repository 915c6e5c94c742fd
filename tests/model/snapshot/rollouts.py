"""Plain objects of a Deployment with two revisions, whose new pod crashes."""

from typing import Any

from tests.input.live.troubled_cluster import Raw, custom, event, item
from tests.replay.simulate.clusters import node


def template(**container: Any) -> Raw:
    return {"spec": {"containers": [{"name": "main", "image": "app:1", **container}]}}


def stuck_rollout(old: Raw, new: Raw, owner: Raw | None = None, last_words: str = "") -> list[Raw]:
    """Return the Deployment default/web with these templates, its pods and their node."""
    web = item("apps/v1", "Deployment", "default/web", owner, spec={"replicas": 1, "template": new})
    ended = {"terminated": {"exitCode": 1, "message": last_words}}
    crashes = {"name": "main", "restartCount": 3, "lastState": ended}
    items = [web, node("n1")]
    for number, version in enumerate((old, new), 1):
        spec = {"replicas": 1, "template": version}
        revision = item("apps/v1", "ReplicaSet", f"default/web-{number}", web, spec=spec)
        revision["metadata"]["annotations"] = {"deployment.kubernetes.io/revision": str(number)}
        ready = [{"type": "Ready", "status": str(version is old)}]
        statuses = [] if version is old else [crashes]
        status = {"phase": "Running", "conditions": ready, "containerStatuses": statuses}
        placed = template()["spec"] | {"nodeName": "n1"}
        pod = item("v1", "Pod", f"default/web-{number}-a", revision, spec=placed, status=status)
        items += [revision, pod]
    return items


def owned_rollout(reason: str, message: str, **container: Any) -> list[Raw]:
    """Return a Ledger that reports a fault and has a Warning, and its stuck Deployment."""
    ready = {"type": "Ready", "status": "False", "reason": reason, "message": message}
    ledger = custom("Ledger", "default/books", status={"conditions": [ready]})
    warning = event(ledger, "Refused", message=message)
    return [ledger, warning, *stuck_rollout(template(), template(**container), ledger, message)]
