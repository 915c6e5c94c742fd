"""Records what each kubectl prints about a cluster, beside the same cluster as JSON.

The objects are written into the etcd of a control plane on 127.0.0.1, since no API request can set
their ages. Each record is one JSON file: the question, the objects and the texts.
"""

from __future__ import annotations

import base64
import http.client
import itertools
import json
import random
import re
import subprocess
import tempfile
import time
import zlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from functools import partial
from pathlib import Path
from typing import Final

import yaml

from kschedx.input.files.saved_annotations import TAKEN_AT
from kschedx.model.cluster.clock import calendar_at_latest_time
from kschedx.model.snapshot.kinds import kind_of
from tests.case_files import REPORT_CASES
from tests.judges.fixes import random_clusters
from tests.judges.live import generated
from tests.judges.live.control_plane import ControlPlane, Raw
from tests.loading import read_text
from tests.questions import REPORTS

SERVER_OPTIONS: Final = ("--storage-media-type=application/json", "--watch-cache=false")
TABLES: Final = ("get events -A", "get pods -A -o wide", "get nodes --show-labels", "get pvc -A")
_FOLDERS: Final = {
    "nodes": "minions",
    "services": "services/specs",
    "replicationcontrollers": "controllers",
}
_TIME: Final = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?=(\.\d+)?Z)")
_TRIED_SECONDS: Final = 4
_WITH_TABLES: Final = 12
"""One case in so many also gets the tables, since each run of kubectl takes time."""


def report_cases() -> Iterator[Raw]:
    """The report cases that ask `why` about the cluster as it is, moved to the present."""
    for name, case in REPORT_CASES.items():
        args = list(case.args)
        if args[0] == "why" and not any(word.endswith(".yaml") for word in args):
            yield {"id": name, "args": args, "file": REPORTS / f"{name}.yaml"}


def generated_cases(seed: str) -> Iterator[Raw]:
    """Clusters of the scheduler's judge, with workloads and budgets, whose pod fits no node."""
    families = [generated.cases(family, seed, 100_000) for family in random_clusters.KINDS]
    for family in itertools.cycle(families):
        waits = (c for c in family if random_clusters.scheduler(c["pod"], c["objects"])["message"])
        case = next(waits)
        yield case | {
            "objects": random_clusters.enriched(case["objects"], random.Random(case["id"]))
        }


def as_question(case: Raw) -> Raw:
    """Ask about the pod of a generated case."""
    objects = case["objects"]
    spaces = {member["metadata"].get("namespace") for member in objects} - {None}
    spaces -= {member["metadata"]["name"] for member in objects if member["kind"] == "Namespace"}
    # The API server takes events only in a namespace that exists.
    objects += (_namespace(name) for name in sorted(spaces))
    return {"id": case["id"], "args": ["why", case["pod"], "--complete"], "objects": objects}


def _namespace(name: str) -> Raw:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}}


def _objects_now(path: Path) -> list[Raw]:
    """The objects of a file, as old as they were, with the event that goes with each message."""
    then = calendar_at_latest_time(read_text(path.read_bytes())).timestamp(0)
    shift = datetime.fromtimestamp(time.time(), UTC) - datetime.fromisoformat(then)
    moved = _TIME.sub(
        lambda old: f"{datetime.fromisoformat(old[0]) + shift:%Y-%m-%dT%H:%M:%S}", path.read_text()
    )
    documents = filter(None, yaml.load_all(moved, yaml.CSafeLoader))
    items = [item for each in documents for item in each.get("items", [each])]
    items = json.loads(json.dumps(items, default=lambda at: f"{at:%Y-%m-%dT%H:%M:%SZ}"))
    told = {e["involvedObject"]["name"] for e in items if e.get("reason") == "FailedScheduling"}
    pods = (
        item for item in items if item["kind"] == "Pod" and item["metadata"]["name"] not in told
    )
    return [*items, *(event for pod in pods for event in _scheduler_event(pod))]


def _scheduler_event(pod: Raw) -> Iterator[Raw]:
    """A scheduler writes its message into the status and into an event.

    Many cases lack the event.
    """
    for condition in pod.get("status", {}).get("conditions", []):
        if condition.get("reason") in ("Unschedulable", "SchedulerError") and condition.get(
            "message"
        ):
            about = {key: pod["metadata"].get(key, "default") for key in ("name", "namespace")}
            at = (
                condition.get("lastTransitionTime")
                or pod["metadata"].get("creationTimestamp")
                or _now()
            )
            yield {
                "apiVersion": "v1",
                "kind": "Event",
                "metadata": about | {"name": f"{about['name']}.scheduler"},
                "involvedObject": {"kind": "Pod", **about},
                "type": "Warning",
                "reason": "FailedScheduling",
                "message": condition["message"],
                "source": {"component": pod["spec"].get("schedulerName", "default-scheduler")},
                "firstTimestamp": at,
                "lastTimestamp": at,
            }


def _now() -> str:
    return f"{datetime.fromtimestamp(time.time(), UTC):%Y-%m-%dT%H:%M:%SZ}"


class Recorder:
    """Puts one cluster after the other into a control plane, and runs each kubectl on it."""

    def __init__(self, plane: ControlPlane, kubectls: Mapping[str, Path]) -> None:
        self._plane = plane
        self._kubectls = kubectls
        self._etcd = http.client.HTTPConnection(plane.etcd.removeprefix("http://"), timeout=30)
        self._keys: list[str] = []
        self._defined: set[str] = set()
        self._lists: dict[str, str] = {}

    def record(self, case: Raw, *, scheduled: bool) -> Raw | None:
        """Return a case's record. If `scheduled`, the real scheduler must reject its pod first."""
        objects = case.get("objects") or _objects_now(case["file"])
        try:
            self._lists = {"/api/v1/events": ""}
            self.load(objects, pause=scheduled)
            if scheduled and not self._await_rejection(case["args"][1]):
                return None
            before = self.dump()
            tables = () if zlib.crc32(case["id"].encode()) % _WITH_TABLES else TABLES
            with ThreadPoolExecutor() as pool:
                printed = pool.map(partial(self._texts, tables), self._kubectls.values())
            texts = dict(zip(self._kubectls, printed, strict=True))
            if scheduled and _without_events(before) != _without_events(self.dump()):
                return None
            return {"id": case["id"], "args": case["args"], "cluster": before, "texts": texts}
        finally:
            for key in reversed(self._keys):
                self._call("deleterange", key=key)
            self._call("deleterange", key="/registry/events/", range_end="/registry/events0")
            self._keys.clear()

    def load(self, objects: Sequence[Raw], *, pause: bool = False) -> None:
        """Store the objects. With `pause`, a scheduler sees all others before the Pending pod."""
        uids = {}
        for item in objects:
            metadata = item["metadata"]
            metadata.pop("resourceVersion", None)
            metadata.setdefault("creationTimestamp", _now())
            metadata.setdefault(
                "uid", f"{item['kind']}-{metadata.get('namespace')}-{metadata['name']}"
            )
            if "deletionTimestamp" in metadata:
                metadata.setdefault("deletionGracePeriodSeconds", 30)
            uids[item["kind"], metadata["name"]] = metadata["uid"]
        for item in sorted(objects, key=generated.is_pending):
            if about := item.get("involvedObject"):
                about.setdefault("namespace", item["metadata"].get("namespace", "default"))
                about.setdefault("uid", uids.get((about.setdefault("kind", "Pod"), about["name"])))
            if item["kind"] == "Pod":
                item.setdefault("status", {}).setdefault("phase", "Pending")
            if pause and generated.is_pending(item):
                time.sleep(generated.SEEN_SECONDS)
            self._put(item)

    def _put(self, item: Raw) -> None:
        version, name = item["apiVersion"], item["kind"]
        group, known = version.rpartition("/")[0], kind_of(version, name)
        plural = known.plural if known else f"{name.lower()}s"
        if known.namespaced if known else "namespace" in item["metadata"]:
            item["metadata"].setdefault("namespace", "default")
        folder = _FOLDERS.get(plural, plural)
        if "." in group and not re.fullmatch(r"[a-z]+\.k8s\.io", group):
            self._define(item, plural)
            folder = f"{group}/{plural}"
        parts = (folder, item["metadata"].get("namespace"), item["metadata"]["name"])
        self._keys.append("/registry/" + "/".join(filter(None, parts)))
        self._call("put", key=self._keys[-1], value=json.dumps(item))
        described = "" if name in ("Event", "Lease") else f"{plural}.{group}".rstrip(".")
        self._lists[f"/{'apis' if group else 'api'}/{version}/{plural}"] = described

    def _define(self, item: Raw, plural: str) -> None:
        group, version = item["apiVersion"].split("/")
        if (name := f"{plural}.{group}") in self._defined:
            return
        self._defined.add(name)
        schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        served = {"name": version, "served": True, "storage": True}
        spec = {
            "group": group,
            "names": {"plural": plural, "kind": item["kind"]},
            "scope": "Namespaced" if "namespace" in item["metadata"] else "Cluster",
            "versions": [served | {"schema": {"openAPIV3Schema": schema}}],
        }
        path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
        self._plane.api.call("POST", path, {"metadata": {"name": name}, "spec": spec})
        time.sleep(1)

    def _call(self, action: str, **fields: str) -> None:
        body = {name: base64.b64encode(value.encode()).decode() for name, value in fields.items()}
        self._etcd.request("POST", f"/v3/kv/{action}", json.dumps(body))
        self._etcd.getresponse().read()

    def _await_rejection(self, pod: str) -> bool:
        namespace, name = pod.split("/")
        path = f"/api/v1/namespaces/{namespace}/events?fieldSelector=involvedObject.name={name}"
        until = time.monotonic() + _TRIED_SECONDS
        while time.monotonic() < until:
            time.sleep(0.1)
            if events := self._plane.api.call("GET", path)[1]["items"]:
                time.sleep(0.2)
                return bool(events[0]["reason"] == "FailedScheduling")
        return False

    def dump(self) -> Raw:
        """Return the stored objects as the API server serves them."""
        items = []
        for path in list(self._lists):
            status, said = self._plane.api.call("GET", path)
            if status != 200:  # a kind that this server does not have
                del self._lists[path]
                continue
            head = {"apiVersion": said["apiVersion"], "kind": said["kind"].removesuffix("List")}
            leases = (
                i
                for i in said["items"]
                if "apiserver.kubernetes.io/identity" not in i["metadata"].get("labels", ())
            )
            items += [head | item for item in leases]
        metadata = {"annotations": {TAKEN_AT: _now()}}
        return {"apiVersion": "v1", "kind": "List", "metadata": metadata, "items": items}

    def _texts(self, tables: Sequence[str], kubectl: Path) -> dict[str, str]:
        resources = ",".join(filter(None, self._lists.values()))
        commands = {"describe": f"describe {resources} -A"} | {table: table for table in tables}
        return {name: self.run(kubectl, command) for name, command in commands.items()}

    def run(self, kubectl: Path, command: str) -> str:
        """Return what a terminal shows of a command, errors too."""
        config = self._plane.kubeconfig
        options = (f"--kubeconfig={config}", f"--cache-dir={config.parent}/cache")
        done = subprocess.run(
            [str(kubectl), *command.split(), *options],
            capture_output=True,
            text=True,
            check=False,
            env={"HOME": str(config.parent), "GOGC": "off"},
        )
        return done.stdout + done.stderr


def _without_events(cluster: Raw) -> list[Raw]:
    return [item for item in cluster["items"] if item["kind"] != "Event"]


def record_all(
    binaries: Path, kubectls: Mapping[str, Path], folder: Path, cases: Iterable[Raw], count: int
) -> None:
    """Record `count` generated cases, or all report cases if it is 0. Existing records stay."""
    folder.mkdir(parents=True, exist_ok=True)
    with (
        tempfile.TemporaryDirectory() as scratch,
        ControlPlane(
            binaries, Path(scratch), scheduler=bool(count), server_options=SERVER_OPTIONS
        ) as plane,
    ):
        recorder, done = Recorder(plane, kubectls), 0
        for case in cases:
            path = folder / f"{case['id'].replace('/', '-')}.json"
            if not path.exists() and (record := recorder.record(case, scheduled=bool(count))):
                path.write_text(json.dumps(record))
            done += path.exists()
            if count and done == count:
                return
