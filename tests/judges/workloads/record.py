"""Records cases on one control plane. Each has its own namespace and its own nodes."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import time
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final

from tests.conformance.rollouts import merged
from tests.judges.live.control_plane import MERGE, UP_SECONDS, ControlPlane, Raw
from tests.judges.live.record_rollouts import STILL_SECONDS, VERSIONS
from tests.judges.live.rollout_objects import HOST, ZONE
from tests.judges.live.rollout_scenarios import Scenario
from tests.judges.workloads.compare import fix_of
from tests.judges.workloads.kubelets import Kubelets

_PAUSE_SECONDS: Final = 3
_LISTED: Final = (
    "Pod ResourceQuota PodDisruptionBudget ControllerRevision "
    "StatefulSet Deployment ReplicaSet DaemonSet"
)
_OF_WEB: Final = "?labelSelector=app=web"
_VERSIONS: Final = VERSIONS | {"ControllerRevision": "apps/v1"}
_PRIORITIES: Final = (("high", 1000, None), ("low", 10, None), ("high-never", 1000, "Never"))


def _collection(item: Raw, namespace: str = "") -> str:
    version, plural = (
        item.get("apiVersion") or _VERSIONS.get(item["kind"], "v1"),
        item["kind"].lower(),
    )
    base = f"/apis/{version}" if "/" in version else f"/api/{version}"
    ending = "es" if plural[-1] == "s" else "s"
    return f"{base}{namespace and '/namespaces/'}{namespace}/{plural}{ending}"


def _in_case(value: Any, case: str) -> Any:
    """Return objects or patches with the names of the case's own nodes."""
    return json.loads(re.sub(r'"(n\d)"', rf'"{case}-\1"', json.dumps(value)))


def _confined(value: Any, case: str) -> Any:
    """Return an object whose pods can only use the nodes of the case."""
    if not isinstance(value, dict):
        return value
    selector = {"nodeSelector": {**value.get("nodeSelector", {}), "case": case}}
    return (
        value | selector
        if "containers" in value
        else {k: _confined(v, case) for k, v in value.items()}
    )


class Recorder:
    """Takes cases through each step, until they stand still."""

    def __init__(self, plane: ControlPlane, binaries: Path, gates: Mapping[str, bool]) -> None:
        self._gates = gates
        self._api, self._kubelets = plane.api, Kubelets(plane.server)
        path = os.pathsep.join((str(binaries), os.environ["PATH"]))
        self._shell = {
            "PATH": path,
            "KUBECONFIG": str(plane.kubeconfig),
            "HOME": str(plane.kubeconfig.parent),
        }
        self._version = self._api.call("GET", "/version")[1]["gitVersion"]
        for name, value, policy in _PRIORITIES:
            self._create(
                {
                    "kind": "PriorityClass",
                    "metadata": {"name": name},
                    "value": value,
                    "preemptionPolicy": policy,
                }
            )

    def _create(self, item: Raw, case: str = "") -> None:
        item = {"apiVersion": _VERSIONS.get(item["kind"], "v1"), **item}
        status, said = self._api.call("POST", _collection(item, case), item)
        assert status < 300 or "quota" in said.get("message", ""), (case, status, said)

    def _items(self, item: Raw, case: str = "", query: str = "") -> Iterator[Raw]:
        listed = self._api.call("GET", _collection(item, case) + query)[1]
        for listed_item in listed["items"]:
            listed_item["metadata"].pop("managedFields", None)
            yield {"apiVersion": listed["apiVersion"], "kind": item["kind"], **listed_item}

    def _add_nodes(self, case: str, scenario: Scenario) -> None:
        self._create({"kind": "Namespace", "metadata": {"name": case}})
        for name, shape in _in_case(scenario.nodes, case).items():
            cpu, zone, _, tainted, *_ = [*shape.split(":"), "", "", ""]
            labels = {HOST: name, "case": case, "disk": "ssd"} | ({ZONE: zone} if zone else {})
            room = {"cpu": cpu, "memory": "16Gi", "pods": "110"}
            status = {
                "capacity": room,
                "allocatable": room,
                "conditions": [{"type": "Ready", "status": "True"}],
            }
            self._create(
                {"kind": "Node", "metadata": {"name": name, "labels": labels}, "status": status}
            )
            taints = [{"key": "team", "value": "a", "effect": "NoSchedule"}] if tainted else None
            self._api.call("PATCH", f"/api/v1/nodes/{name}", {"spec": {"taints": taints}}, MERGE)

    def _dump(self, case: str, web: Raw) -> Raw:
        items = [item for kind in _LISTED.split() for item in self._items({"kind": kind}, case)]
        items += self._items({"kind": "Node"}, query=f"?labelSelector=case={case}")
        items += self._items({"kind": "Namespace"}, query=f"?fieldSelector=metadata.name={case}")
        items += (*self._items({"kind": "PriorityClass"}), *self._items(web, case))
        return {"apiVersion": "v1", "kind": "List", "items": items}

    def _retry_pending_pods(self) -> None:
        """Add a node that no pod selects.

        The scheduler may else take five minutes to retry a pod.
        """
        room = {"cpu": "64", "memory": "1Ti", "pods": "110"}
        labels = {HOST: "spare", ZONE: "spare"}
        status = {"allocatable": room, "conditions": [{"type": "Ready", "status": "True"}]}
        self._create(
            {"kind": "Node", "metadata": {"name": "spare", "labels": labels}, "status": status}
        )
        self._api.call("PATCH", "/api/v1/nodes/spare", {"spec": {"taints": None}}, MERGE)
        self._kubelets.settle(_PAUSE_SECONDS)
        self._api.call("DELETE", "/api/v1/nodes/spare")

    def _prepare(self, cases: Mapping[str, Scenario], *, retries: bool = False) -> dict[str, Raw]:
        """Create the objects of each case one after the other, and begin its record."""
        steps = {
            case: [_confined(member, case) for member in _in_case([*s.first, *s.late], case)]
            for case, s in cases.items()
        }
        for case, scenario in cases.items():
            self._add_nodes(case, scenario)
        for step in range(max(map(len, steps.values()))):
            for case, items in steps.items():
                for item in items[step : step + 1]:
                    self._create(item, case)
            self._settle_or_drop(steps, _PAUSE_SECONDS)
        for _ in range(UP_SECONDS):  # on a new plane, the controllers may still be starting
            if all(any(self._items({"kind": "Pod"}, name, _OF_WEB)) for name in steps):
                break
            self._kubelets.settle(1)
        if retries:
            self._retry_pending_pods()
        self._settle_or_drop(steps, STILL_SECONDS)
        records = {}
        for case, items in steps.items():
            web = next(candidate for candidate in items if candidate["metadata"]["name"] == "web")
            records[case] = {
                "id": case,
                "version": self._version,
                "gates": self._gates,
                "workload": f"{web['kind']}/{case}/web",
                "manifest": web,
                "before": self._dump(case, web),
                "taken_at": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
            }
            self._kubelets.logs.pop(case, None)
        return records

    def _settle_or_drop(self, steps: dict[str, list[Raw]], seconds: float) -> None:
        """Remove the cases in which pods preempt each other forever.

        They have no state to start from.
        """
        while restless := self._kubelets.settle(seconds, limit=60) & steps.keys():
            case = max(restless, key=lambda name: len(self._kubelets.logs[name]))
            sys.stdout.write(f"{case} is not recorded: it never comes to rest before its change\n")
            self._remove(case, next(o for o in steps.pop(case) if o["metadata"]["name"] == "web"))

    def _remove(self, case: str, web: Raw) -> None:
        for item in (web, *({"kind": kind} for kind in _LISTED.split()[::-1])):
            self._api.call("DELETE", _collection(item, case), {"gracePeriodSeconds": 0})

    def _patch(self, record: Raw, patch: Raw) -> None:
        case, web = record["id"], record["manifest"]
        spec = merged(next(self._items(web, case))["spec"], patch["spec"])
        change = [{"op": "replace", "path": "/spec", "value": spec}]
        status, said = self._api.call(
            "PATCH", f"{_collection(web, case)}/web", change, "application/json-patch+json"
        )
        if status >= 300:
            record["refused"] = said["message"]

    def _settle(self, records: Mapping[str, Raw]) -> set[str]:
        """Wait until all stand still, and return the cases that never do.

        After a refusal, a controller's next retry may be minutes away, so a touch brings it
        forward.
        """
        while not (restless := self._kubelets.settle(STILL_SECONDS)):
            seen = sum(map(len, self._kubelets.logs.values()))
            touch = {"metadata": {"annotations": {"retried": str(seen)}}}
            for case, record in records.items():
                if any(self._items({"kind": "ResourceQuota"}, case)):
                    for item in (record["manifest"], *self._items({"kind": "StatefulSet"}, case)):
                        path = f"{_collection(item, case)}/{item['metadata']['name']}"
                        self._api.call("PATCH", path, touch, MERGE)
            self._kubelets.settle(_PAUSE_SECONDS)
            if seen == sum(map(len, self._kubelets.logs.values())):
                break
        return restless

    def rollouts(self, cases: Mapping[str, Scenario]) -> list[Raw]:
        """Run one rollout after the other, so that they hardly disturb each other."""
        records, restless = self._prepare(cases), set[str]()
        for case, record in records.items():
            record["patch"] = _in_case(cases[case].patches, case)
            record |= {"assume": "new-revision-never-ready"} if cases[case].never_ready else {}
        for step in range(max(len(result.patches) for result in cases.values())):
            for record in records.values():
                for patch in record["patch"][step : step + 1]:
                    self._patch(record, patch)
                    self._kubelets.settle(1)
            restless |= self._settle(records)
        return self._finish(records, restless)

    def resources(self, cases: Mapping[str, Scenario]) -> list[Raw]:
        """Create each resource, and run the commands of a fix for one of its Pending pods."""
        records = self._prepare(cases, retries=True)
        for record in records.values():
            found = fix_of(record)
            record["commands"] = [step.command for step in found[1].steps] if found else []
            for command in record["commands"]:
                with subprocess.Popen(
                    ["bash", "-c", command],
                    env=self._shell,
                    text=True,
                    stdout=subprocess.DEVNULL,
                    stderr=subprocess.PIPE,
                ) as shell:
                    while shell.poll() is None:
                        self._kubelets.settle(0.1, limit=0.1)
                    record |= {"refused": shell.communicate()[1]} if shell.returncode else {}
        return self._finish(records, self._kubelets.settle(STILL_SECONDS))

    def _finish(self, records: dict[str, Raw], restless: set[str]) -> list[Raw]:
        """Add the end of each case to its record, and remove its cluster."""
        for case, record in records.items():
            record["after"] = [
                *self._items(record["manifest"], case),
                *self._items({"kind": "Pod"}, case),
            ]
            record |= {"restless": True} if case in restless else {}
            record["log"] = self._kubelets.logs.pop(case, [])
        for case, record in records.items():
            self._remove(case, record["manifest"])
        self._api.call("DELETE", "/api/v1/nodes")
        return list(records.values())
