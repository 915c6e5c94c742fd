"""Takes many cases through an upgrade at once, and pastes a fix into those that get stuck."""

from __future__ import annotations

import os
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path
from typing import Final

from tests.judges.databases.compare import commands_for, is_done, manifest_to_apply, summary
from tests.judges.databases.generate import PRIORITY
from tests.judges.databases.plane import PATIENCE_SECONDS, SYNC_SECONDS, OperatedPlane, path_of
from tests.judges.databases.stand_ins import Databases, is_instance
from tests.judges.live.control_plane import Raw

_BACK_OFF_SECONDS: Final = 11
_STILL_SECONDS: Final = 20
"""Longer than the scheduler's back-off, and than any pause of an operator between two pods."""
_HOPELESS_SECONDS: Final = PATIENCE_SECONDS + 3 * SYNC_SECONDS
_LIMIT_SECONDS: Final = 1800
_IN_NAMESPACE: Final = {
    "v1": ("Pod", "PersistentVolumeClaim", "Event"),
    "apps/v1": ("StatefulSet", "ControllerRevision", "Deployment", "ReplicaSet"),
    "batch/v1": ("Job",),
    "policy/v1": ("PodDisruptionBudget",),
}
_OF_CASE: Final = {
    "v1": ("Namespace", "Node", "PersistentVolume"),
    "storage.k8s.io/v1": ("StorageClass",),
}
_CLASS: Final = {
    "apiVersion": "scheduling.k8s.io/v1",
    "kind": "PriorityClass",
    "metadata": {"name": PRIORITY},
    "value": 1000,
}


class Recorder:
    def __init__(self, plane: OperatedPlane, databases: Databases, binaries: Path) -> None:
        self._plane, self._databases, self._folder = plane, databases, plane.kubeconfig.parent
        self._shell = {
            "PATH": os.pathsep.join((str(binaries), os.environ["PATH"])),
            "KUBECONFIG": str(plane.kubeconfig),
            "HOME": str(self._folder),
        }

    def _wait(
        self, is_over: Callable[[], bool] = lambda: True, still: int = _STILL_SECONDS
    ) -> None:
        """Play the machines until `is_over`, and until no pod has changed for `still` seconds."""
        begun = last = time.monotonic()
        while (now := time.monotonic()) < min(begun + _LIMIT_SECONDS, last + _HOPELESS_SECONDS):
            if now > last + still and is_over():
                return
            events = self._databases.events
            self._databases.settle(0.5, limit=0.5)
            self._databases.follow()
            last = last if events == self._databases.events else time.monotonic()

    def _list(self, version: str, kind: str, namespace: str = "", query: str = "") -> Iterator[Raw]:
        head = {"apiVersion": version, "kind": kind}
        path = path_of(head | {"metadata": {"namespace": namespace}})
        for item in self._plane.api.call("GET", path + query)[1]["items"]:
            item["metadata"].pop("managedFields", None)
            if kind != "Event" or item["type"] == "Warning":
                yield head | item

    def _dump(self, case: Raw) -> Raw:
        name, resource = case["id"], case["old"]
        items = [*self._list(resource["apiVersion"], resource["kind"], name)]
        for kinds, where in (
            (_IN_NAMESPACE, [name]),
            (_OF_CASE, ["", f"?labelSelector=case={name}"]),
        ):
            pairs = ((version, kind) for version in kinds for kind in kinds[version])
            items += (item for pair in pairs for item in self._list(*pair, *where))
        items += self._list(_CLASS["apiVersion"], _CLASS["kind"])
        return {"apiVersion": "v1", "kind": "List", "items": items}

    def _pods(self, case: Raw) -> list[Raw]:
        return [summary(pod) for pod in self._list("v1", "Pod", case["id"]) if is_instance(pod)]

    def _prepare(self, cases: Mapping[str, Raw]) -> None:
        databases = self._databases

        def are_up() -> bool:
            return all(len(databases.ready[name]) == len(cases[name]["lags"]) for name in cases)

        self._wait(are_up)
        assert are_up(), {name: list(pods) for name, pods in databases.ready.items()}
        for name, case in cases.items():
            databases.promote(name, case["primary"])
            for item in case["rivals"]:
                self._plane.create(item)
        self._wait()

    def record(self, cases: Mapping[str, Raw]) -> list[Raw]:
        for item in (_CLASS, *(item for case in cases.values() for item in case["objects"])):
            self._plane.create(item)
        upgrades = {name: case for name, case in cases.items() if case["paste"] != "start"}
        self._prepare(upgrades)
        starts = self._starts([case for name, case in cases.items() if name not in upgrades])
        return [*self._upgrades(upgrades), *starts]

    def _head(self, case: Raw) -> Raw:
        """Return what a record keeps of its case."""
        kept = {
            key: value for key, value in case.items() if key not in ("objects", "rivals", "spares")
        }
        return kept | {"version": self._plane.api.call("GET", "/version")[1]["gitVersion"]}

    def _starts(self, cases: list[Raw]) -> list[Raw]:
        records = [self._head(case) | {"stuck": self._dump(case)} for case in cases]
        for record in records:
            record["after"] = [
                summary(pod) for pod in record["stuck"]["items"] if pod["kind"] == "Pod"
            ]
        self._paste(records, lambda waiting: is_done(waiting, self._pods(waiting)))
        return [fixed_one | {"fixed": self._pods(fixed_one)} for fixed_one in records]

    def _upgrades(self, cases: Mapping[str, Raw]) -> list[Raw]:
        databases, records = self._databases, []
        for name, case in cases.items():
            records.append(self._head(case) | {"before": self._dump(case)})
            databases.deleted[name].clear()
            databases.lowest[name] = len(databases.ready[name])
        self._paste([record for record in records if record["paste"] == "before"], lambda _: True)
        self._wait()
        # A deletion in another case would put a rival into back-off, so these cases take turns.
        racing = [
            name for name in cases if cases[name]["rivals"] and cases[name]["paste"] != "before"
        ]
        new = {record["id"]: manifest_to_apply(record, self._folder) for record in records}
        for name in dict.fromkeys((*racing, *cases)):
            self._plane.change(new[name], {"spec": new[name]["spec"]})
            if name in racing:
                self._wait(lambda deleted=databases.deleted[name]: bool(deleted), _BACK_OFF_SECONDS)
        self._wait()
        for node in (spare for case in cases.values() for spare in case["spares"]):
            self._plane.create(node)
        # Zalando's operator still waits for the new pod at first, and has given up later.
        self._end([record for record in records if record["paste"] in ("early", "rollback")])
        undone = [record for record in records if record["paste"] == "rollback"]
        for undone_one in undone:
            self._plane.change(undone_one["old"], {"spec": undone_one["old"]["spec"]})
        self._wait(still=PATIENCE_SECONDS + SYNC_SECONDS)
        self._end([record for record in records if "after" not in record])
        for undone_one in undone:
            undone_one["rolled_back"] = self._pods(undone_one)
        return records

    def _end(self, records: list[Raw]) -> None:
        """Note how the upgrades stand, and paste a fix into those that are stuck."""
        databases = self._databases
        for recorded in records:
            recorded["deleted"] = list(databases.deleted[recorded["id"]].values())
            recorded |= {"lowest": databases.lowest[recorded["id"]], "after": self._pods(recorded)}
            if not all(pod["node"] for pod in recorded["after"]):
                recorded["stuck"] = self._dump(recorded)
        stuck = [
            record
            for record in records
            if "stuck" in record and record["paste"] in ("early", "late")
        ]
        self._paste(stuck, lambda waiting: is_done(waiting, self._pods(waiting)))
        for recorded in stuck:
            recorded |= {
                "fixed": self._pods(recorded),
                "lowest_with_fix": databases.lowest[recorded["id"]],
            }

    def _paste(self, records: list[Raw], has_worked: Callable[[Raw], bool]) -> None:
        for recorded in records:
            recorded["commands"] = commands_for(recorded, self._folder)
        records = [record for record in records if record["commands"]]
        shells = [
            subprocess.Popen(
                ["bash", "-ec", "\n".join(record["commands"])],
                env=self._shell,
                text=True,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.PIPE,
            )
            for record in records
        ]
        self._wait(
            lambda: (
                None not in [process.poll() for process in shells] and all(map(has_worked, records))
            ),
            still=2,
        )
        for recorded, shell in zip(records, shells, strict=True):
            shell.kill()
            error = shell.communicate()[1]
            recorded |= {"refused": error or "it does not end"} if shell.returncode else {}
