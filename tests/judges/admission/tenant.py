"""One case's share of a control plane: a namespace, its mutators and its nodes."""

import contextlib
import gzip
import json
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path
from traceback import format_exception
from typing import Any, NamedTuple

from tests.judges.admission.mutations import INTERFACE, Edit, Injector
from tests.judges.admission.mutators import PROBE, SERVER_OPTIONS, Webhook, policy_objects
from tests.judges.helm import release
from tests.judges.helm.record import read
from tests.judges.helm.troubles import now
from tests.judges.live.control_plane import MERGE, Api, ControlPlane, Raw
from tests.judges.live.machines import Machines
from tests.judges.live.rollout_objects import HOST

AT_ONCE = 12
LOOK_SECONDS = 0.7
MAX_WAIT_SECONDS = 240
WORKLOADS = ("Deployment", "StatefulSet", "DaemonSet", "Job")
_ADMISSION = "/apis/admissionregistration.k8s.io"
_MUTATORS = {
    "MutatingWebhookConfiguration": f"{_ADMISSION}/v1/mutatingwebhookconfigurations",
    "MutatingAdmissionPolicy": f"{_ADMISSION}/v1beta1/mutatingadmissionpolicies",
    "MutatingAdmissionPolicyBinding": f"{_ADMISSION}/v1beta1/mutatingadmissionpolicybindings",
}
_WITHOUT_GRACE = "gracePeriodSeconds=0&propagationPolicy=Background"
_OWNED = (*WORKLOADS, "ReplicaSet", "ControllerRevision", "Pod")
_LISTED = ("Namespace", "Node", "PriorityClass", "RuntimeClass", "LimitRange", "ResourceQuota")
PATHS = {
    **{kind: release.PATHS[kind] for kind in (*_LISTED, *_OWNED, "Event")},
    "PodDisruptionBudget": f"/apis/policy/v1/namespaces/{release.NAMESPACE}/poddisruptionbudgets",
    **_MUTATORS,
}
_SHARED = (
    ("PriorityClass", "high", {"value": 1000}),
    ("PriorityClass", "low", {"value": 10}),
    ("PriorityClass", "patient", {"value": 500, "preemptionPolicy": "Never"}),
    ("RuntimeClass", "sandbox", {"handler": "runsc", "overhead": {"podFixed": {"cpu": "120m"}}}),
)


class Platform(NamedTuple):
    """What all cases share."""

    plane: ControlPlane
    webhook: Webhook
    binaries: Path
    folder: Path


class OwnKubelets(Machines):
    """The kubelets for the pods below one path. None of these pods has a volume."""

    def __init__(self, api: Api, pods: str) -> None:
        super().__init__(api)
        self._pods = pods

    def items(self, path: str) -> list[Raw]:
        return super().items(self._pods) if path.endswith("/pods") else []


class Tenant:
    """A namespace of this name. The objects outside it have the name as their label "case"."""

    def __init__(self, platform: Platform, name: str) -> None:
        self.platform, self.name = platform, name
        self.api = Api(platform.plane.server)
        self._kubelets = OwnKubelets(self.api, self.path("Pod"))
        self.nodes_of = name
        """The case whose nodes this one uses."""

    def __enter__(self):
        self.create("Namespace", self.name)
        return self

    def __exit__(self, *_) -> None:
        """The namespace stays, because its deletion costs a request for each kind."""
        self._delete_mutators()
        for kind in _OWNED:
            self.api.call("DELETE", f"{self.path(kind)}?{_WITHOUT_GRACE}")
        self.api.call("DELETE", f"{self.path('Node')}?labelSelector=case={self.name}")
        self.api.close()

    def path(self, kind: str, name: str = "") -> str:
        path = PATHS[kind].replace(f"/{release.NAMESPACE}/", f"/{self.name}/")
        return f"{path}/{name}".rstrip("/")

    def create(self, kind: str, name: str, labels: Raw | None = None, **fields: Any) -> None:
        metadata = {"name": name, "labels": {"case": self.name, **(labels or {})}}
        self.api.create(self.path(kind), {"metadata": metadata, **fields})

    def add(self, item: Raw) -> None:
        self.api.create(self.path(item["kind"]), item)

    def patch(self, kind: str, name: str, change: Raw) -> None:
        status, said = self.api.call("PATCH", self.path(kind, name), change, MERGE)
        assert status < 300, said

    def delete(self, item: Raw) -> None:
        self.api.call(
            "DELETE", f"{self.path(item['kind'], item['metadata']['name'])}?{_WITHOUT_GRACE}"
        )

    def items(self, kind: str) -> list[Raw]:
        owner = self.nodes_of if kind == "Node" else self.name
        is_own = kind in ("Namespace", "Node", *_MUTATORS)
        query = f"?labelSelector=case={owner}" if is_own else ""
        listed = self.api.call("GET", self.path(kind) + query)[1]
        return [{"apiVersion": listed["apiVersion"], "kind": kind, **i} for i in listed["items"]]

    def dump(self) -> Raw:
        """The objects as the API server lists them. Of the events, only warnings are kept."""
        items = [item for kind in PATHS for item in self.items(kind)]
        kept = [item for item in items if item["kind"] != "Event" or item["type"] == "Warning"]
        return {"apiVersion": "v1", "kind": "List", "items": kept}

    def version(self) -> str:
        return self.api.call("GET", "/version")[1]["gitVersion"]

    def add_node(
        self,
        name: str,
        labels: Raw,
        taints: tuple[Raw, ...] = (),
        while_not_ready: Callable[[], None] = lambda: None,
        **room: str,
    ) -> None:
        room = {"cpu": "900", "memory": "900Gi", "pods": "900", INTERFACE: "900", **room}
        ready = [{"type": "Ready", "status": "True"}]
        status = {"capacity": room, "allocatable": room, "conditions": ready}
        self.create("Node", name, {HOST: name, **labels}, status=status)
        while_not_ready()
        # Admission adds the taint not-ready, and no controller here removes it.
        self.patch("Node", name, {"spec": {"taints": taints}})

    def wait_for(self, what: str, find: Callable[[], Any]) -> Any:
        """Plays the kubelets until `find` returns something."""
        until = time.monotonic() + MAX_WAIT_SECONDS
        while not (found := find()):
            assert time.monotonic() < until, f"{self.name} waits in vain for {what}"
            self._kubelets.act()
            time.sleep(LOOK_SECONDS)
        return found

    def wake_controllers(self) -> bool:
        """After a refusal, a controller waits for minutes unless its object changes."""
        woken = {"metadata": {"annotations": {"woken": str(time.monotonic())}}}
        for kind in ("ReplicaSet", "StatefulSet", "DaemonSet", "Job"):
            for item in self.items(kind):
                self.api.call("PATCH", self.path(kind, item["metadata"]["name"]), woken, MERGE)
        return True

    def dry_run(self, template: Raw) -> Raw:
        """The pod that the API server would store, or its refusal."""
        pod = {**template, "metadata": {**template["metadata"], "name": PROBE}}
        return self.api.call("POST", f"{self.path('Pod')}?dryRun=All", pod)[1]

    def mutate(self, injector: Injector, policy: list[Edit], webhook: list[Edit]) -> None:
        """Replaces the mutators, and returns when new pods get exactly these edits."""
        self._delete_mutators()
        self._await_mutators(injector, set())
        if injector.place == "namespace":
            labels = injector.switch if policy or webhook else dict.fromkeys(injector.switch)
            self.patch("Namespace", self.name, {"metadata": {"labels": labels}})
        objects = policy_objects(self.name, injector, policy) if policy else {}
        if webhook:
            objects |= self.platform.webhook.objects(self.name, injector, webhook)
        for kind, fields in objects.items():
            self.create(kind, self.name, **fields)
        active = {"policy": policy, "webhook": webhook}
        self._await_mutators(injector, {f"{PROBE}-{name}" for name in active if active[name]})

    def _delete_mutators(self) -> None:
        for kind in _MUTATORS:
            self.api.call("DELETE", self.path(kind, self.name))

    def _await_mutators(self, injector: Injector, marks: set[str]) -> None:
        metadata = {"labels": injector.switch, "annotations": injector.switch}
        probe = {"metadata": metadata, "spec": {"containers": [{"name": "c", "image": "c"}]}}

        def are_in_effect() -> bool:
            pod = self.dry_run(probe)
            assert pod.get("code") not in (403, 422), pod["message"]
            seen = {key for key in pod["metadata"].get("annotations", ()) if key.startswith(PROBE)}
            return pod["kind"] == "Pod" and seen == marks

        self.wait_for("its mutators", are_in_effect)

    def replace_a_pod(self, pod: Raw) -> Raw:
        """Returns the replacement, whose creation time is later than that of all other pods."""
        time.sleep(1.1)
        known = {each["metadata"]["uid"] for each in self.items("Pod")}
        self.delete(pod)
        return self.wait_for(
            "a replacement",
            lambda: [p for p in self.items("Pod") if p["metadata"]["uid"] not in known],
        )[0]


@contextlib.contextmanager
def running_platform(binaries: Path, options: Sequence[str] = SERVER_OPTIONS) -> Iterator[Platform]:
    with (
        tempfile.TemporaryDirectory() as name,
        Webhook(Path(name) / "webhook") as webhook,
        ControlPlane(binaries, Path(name), controllers=True, server_options=options) as plane,
    ):
        for kind, its_name, fields in _SHARED:
            plane.api.create(PATHS[kind], {"metadata": {"name": its_name}, **fields})
        yield Platform(plane, webhook, binaries, Path(name))


def write_records(file: Path, seed: str, count: int, play: Callable[[int], Raw]) -> int:
    """Adds the cases that the file lacks, so a run can be continued. Returns 1 if one failed."""
    done = {each["seed"] for each in read(file)} if file.exists() else set()
    failed, pool = False, ThreadPoolExecutor(AT_ONCE)
    seeds = {pool.submit(play, n): f"{seed}-{n}" for n in range(count) if f"{seed}-{n}" not in done}
    try:
        for case in as_completed(seeds):
            if error := case.exception():
                failed = True
                sys.stderr.write(f"{seeds[case]} failed: {''.join(format_exception(error))}")
                continue
            line = json.dumps({"seed": seeds[case], **case.result()})
            sys.stderr.write(f"{now()} recorded {seeds[case]}\n")
            with file.open("ab") as out:
                out.write(gzip.compress(f"{line}\n".encode(), mtime=0))
    finally:
        pool.shutdown(cancel_futures=True)
    return int(failed)
