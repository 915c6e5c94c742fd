"""Kubelets that follow a watch, and so see every state that the pods pass through."""

import contextlib
import json
import threading
import time
import urllib.request

from tests.judges.live.control_plane import ADMIN, Api, Raw, trusting
from tests.judges.live.machines import STATUS, Machines

STEP_SECONDS = 0.25
"""Kubelets act when no pod has changed for so long. Real ones are also slower than controllers."""
_LONG_AGO = "2020-01-01T00:00:00Z"
"""A Job's back-off, which can take minutes, counts from the time when its pod has failed."""


class Kubelets(Machines):
    """All kubelets of a cluster without volumes. They act while the `with` block runs."""

    def __init__(self, server: str) -> None:
        super().__init__(Api(server))
        self.pods: dict[str, Raw] = {}
        """By uid. Each change makes a new dictionary."""
        self.history: list[dict[str, Raw]] = []
        """All values of `pods` since the list was cleared."""
        self.changed_at = time.monotonic()
        self.are_paused = False
        self._done = threading.Event()

    def __enter__(self):
        for target in (self._watch, self._play):
            threading.Thread(target=target, daemon=True).start()
        return self

    def __exit__(self, *_) -> None:
        self._done.set()

    def _watch(self) -> None:
        request = urllib.request.Request(
            f"{self.api.server}/api/v1/pods?watch=true&timeoutSeconds=86400",
            headers={"Authorization": f"Bearer {ADMIN}"},
        )
        direct = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=trusting())
        )
        with direct.open(request) as events:
            for event in map(json.loads, events):
                if self._done.is_set():
                    return
                pod, pods = event["object"], dict(self.pods)
                pod["metadata"].pop("managedFields", None)
                pods[pod["metadata"]["uid"]] = pod
                if event["type"] == "DELETED":
                    del pods[pod["metadata"]["uid"]]
                self.pods, self.changed_at = pods, time.monotonic()
                self.history.append(pods)

    def _play(self) -> None:
        with contextlib.closing(self.api):
            while not self._done.wait(0.05):
                if not self.are_paused and time.monotonic() - self.changed_at > STEP_SECONDS:
                    self.act()

    def items(self, path: str) -> list[Raw]:
        return list(self.pods.values()) if path.endswith("/pods") else []

    def _stop(self, pod: Raw) -> bool:
        metadata = pod["metadata"]
        if "deletionTimestamp" not in metadata:
            return False
        if metadata.get("finalizers") and pod["status"]["phase"] != "Failed":
            stopped = {"type": "Ready", "status": "False", "lastTransitionTime": _LONG_AGO}
            status = {"phase": "Failed", "conditions": [stopped], "containerStatuses": None}
            path = f"/api/v1/namespaces/{metadata['namespace']}/pods/{metadata['name']}/status"
            self.api.call("PATCH", path, {"status": status}, STATUS)
        return metadata["deletionGracePeriodSeconds"] > 0
