"""Plays the kubelets of many small clusters.

Unlike live/machines.py, they know updates in place.
"""

from __future__ import annotations

import contextlib
import http.client
import json
import queue
import threading
import time
from urllib.parse import urlsplit

from tests.judges.live.control_plane import ADMIN, Api, Raw, trusting
from tests.judges.live.machines import CRASH, GONE_SECONDS, STATUS, STOP_SECONDS


class Kubelets:
    """Watches all pods, and reports their status. The watch ends with the API server."""

    def __init__(self, server: str) -> None:
        self._api, self._events = Api(server), queue.SimpleQueue[Raw]()
        self._stopping: dict[str, tuple[float, Raw]] = {}
        """The next step of each deleted pod, by uid."""
        self.logs: dict[str, list[str]] = {}
        """What has happened to the pods of each namespace, for whoever traces a difference."""
        threading.Thread(target=self._watch, args=[server], daemon=True).start()

    def _watch(self, server: str) -> None:
        connection = http.client.HTTPSConnection(urlsplit(server).netloc, context=trusting())
        with (
            contextlib.suppress(OSError, ValueError, http.client.HTTPException),
            contextlib.closing(connection),
        ):
            connection.request(
                "GET",
                "/api/v1/pods?watch=1&resourceVersion=0&timeoutSeconds=86400",
                headers={"Authorization": f"Bearer {ADMIN}"},
            )
            for line in connection.getresponse():
                self._events.put(json.loads(line))
        self._events.put({"type": "ERROR"})

    def settle(self, seconds: float, limit: float = 120) -> set[str]:
        """Act until no pod has changed for so long.

        Return the namespaces that never came to rest.
        """
        begun = last = time.monotonic()
        changed: dict[str, float] = {}
        while (now := time.monotonic()) < last + seconds and now < begun + limit:
            with contextlib.suppress(queue.Empty):
                event = self._events.get(timeout=0.05)
                assert event["type"] != "ERROR", f"the watch of pods has ended: {event}"
                namespace = event["object"]["metadata"]["namespace"]
                last = changed[namespace] = time.monotonic()
                self.logs.setdefault(namespace, []).append(f"{last % 1000:.2f} {_summary(event)}")
                if event["type"] != "DELETED":
                    self._sync(event["object"])
            self._stop_pods()
        return {name for name, at in changed.items() if at > now - seconds}

    def _sync(self, pod: Raw) -> None:
        metadata = pod["metadata"]
        if "deletionTimestamp" in metadata:
            self._stopping.setdefault(metadata["uid"], (time.monotonic() + STOP_SECONDS, pod))
        elif pod["spec"].get("nodeName") and (status := _news(pod)):
            # If the pod has changed since, this fails, and another event follows.
            patch = {"metadata": {"resourceVersion": metadata["resourceVersion"]}, "status": status}
            self._api.call("PATCH", f"{_path(pod)}/status", patch, STATUS)

    def _stop_pods(self) -> None:
        for uid, (due, pod) in list(self._stopping.items()):
            if due > time.monotonic():
                continue
            if pod["status"].get("phase") == "Succeeded":
                del self._stopping[uid]
                self._api.call(
                    "DELETE", _path(pod), {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}}
                )
            else:
                status = {
                    "phase": "Succeeded",
                    "conditions": [{"type": "Ready", "status": "False"}],
                }
                self._api.call(
                    "PATCH",
                    f"{_path(pod)}/status",
                    {"metadata": {"uid": uid}, "status": status},
                    STATUS,
                )
                self._stopping[uid] = time.monotonic() + GONE_SECONDS, pod | {"status": status}


def _summary(event: Raw) -> str:
    pod = event["object"]
    state = pod["status"]["phase"] + (" deleted" if "deletionTimestamp" in pod["metadata"] else "")
    return (
        f"{event['type']} {pod['metadata']['name']} {pod['spec'].get('nodeName', '')[-2:]} {state}"
    )


def _path(pod: Raw) -> str:
    return f"/api/v1/namespaces/{pod['metadata']['namespace']}/pods/{pod['metadata']['name']}"


def _news(pod: Raw) -> Raw:
    """Return what has to change in the status of a pod that has a node."""
    now, spec, status = (
        time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
        pod["spec"],
        pod["status"],
    )
    met = {
        condition["type"]: condition["status"] == "True"
        for condition in status.get("conditions", ())
    }
    runs = pod["metadata"].get("annotations", {}).get(CRASH) != "true"
    gates = all(met.get(gate["conditionType"]) for gate in spec.get("readinessGates", ()))
    wanted = {"Initialized": True, "ContainersReady": runs, "Ready": runs and gates}
    conditions = [
        {"type": kind, "status": str(value), "lastTransitionTime": now}
        for kind, value in wanted.items()
        if met.get(kind) != value
    ]
    news: Raw = {"conditions": conditions} if conditions else {}
    was = status.get("containerStatuses", ())
    if [container["image"] for container in was] != [
        container["image"] for container in spec["containers"]
    ]:
        restarts = was[0]["restartCount"] + 1 if was else 0
        state = {"ready": runs, "restartCount": restarts, "state": {"running": {"startedAt": now}}}
        containers = [
            {"name": c["name"], "image": c["image"], "imageID": c["image"], **state}
            for c in spec["containers"]
        ]
        news |= {
            "phase": "Running",
            "startTime": status.get("startTime", now),
            "containerStatuses": containers,
        }
    return news
