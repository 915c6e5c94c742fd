"""A control plane that can return to a saved state, with a stand-in for the kubelets."""

import base64
import contextlib
import http.client
import json
import threading
import time
from urllib.parse import urlsplit

from tests.judges.live.control_plane import ADMIN, ControlPlane, trusting

CONTROLLERS = (
    "deployment,replicaset,statefulset,daemonset,job,disruption,garbagecollector,podgc,"
    "namespace,resourcequota,serviceaccount,root-ca-cert-publisher,taint-eviction-controller,"
    "persistentvolume-binder,pvc-protection,pv-protection,clusterrole-aggregation"
)
SYNCED = (
    "deployment",
    "ReplicaSet",
    "stateful set",
    "daemon sets",
    "job",
    "disruption",
    "garbage collector",
    "resource quota",
    "namespace",
    "taint-eviction-controller",
)
GROUPS = {
    "apps/v1": "Deployment ReplicaSet StatefulSet DaemonSet",
    "batch/v1": "Job",
    "policy/v1": "PodDisruptionBudget",
    "scheduling.k8s.io/v1": "PriorityClass",
    "storage.k8s.io/v1": "StorageClass",
    "apiextensions.k8s.io/v1": "CustomResourceDefinition",
    "example.com/v1": "Broker",
}
WATCHED = [
    "Pod",
    "Deployment",
    "ReplicaSet",
    "StatefulSet",
    "DaemonSet",
    "Job",
    "Broker",
    "Node",
    "Namespace",
    "ConfigMap",
    "Secret",
    "ResourceQuota",
    "PersistentVolumeClaim",
]
START, STOP = 1.5, 0.5  # seconds that a pod takes to become Ready, and to end
NETWORK_ERRORS = (OSError, http.client.HTTPException)


def now():
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def until(test, what, limit=150):
    end = time.time() + limit
    while time.time() < end:
        try:
            if test():
                return
        except NETWORK_ERRORS:
            pass
        time.sleep(0.1)
    raise TimeoutError(what)


def api_version(kind):
    return next((group for group, kinds in GROUPS.items() if kind in kinds.split()), "v1")


def url(kind, namespace=None, name=None):
    group, plural = api_version(kind), kind.lower() + ("es" if kind.endswith("s") else "s")
    parts = [
        "api" if group == "v1" else "apis",
        group,
        namespace and f"namespaces/{namespace}",
        plural,
        name,
    ]
    return "/" + "/".join(filter(None, parts))


def key(obj):
    return obj["metadata"].get("namespace"), obj["metadata"]["name"]


def condition(obj, name):
    return next((c for c in obj["status"].get("conditions", []) if c["type"] == name), {})


def terminating(obj):
    return "deletionTimestamp" in obj["metadata"]


def ready(pod):
    return not terminating(pod) and condition(pod, "Ready").get("status") == "True"


def references(spec):
    """Yield the kind and the reference, or None, for each place that can name settings."""
    for kind, field in (("ConfigMap", "configMap"), ("Secret", "secret")):
        for volume in spec.get("volumes", []):
            for source in [volume, *volume.get("projected", {}).get("sources", [])]:
                yield kind, source.get(field)
        for container in spec["containers"] + spec.get("initContainers", []):
            for source in container.get("envFrom", []):
                yield kind, source.get(field + "Ref")
            for variable in container.get("env", []):
                yield kind, variable.get("valueFrom", {}).get(field + "KeyRef")


class Plane(ControlPlane):
    """The servers. `objects` is a live copy of the WATCHED kinds, by kind and `key`."""

    def __init__(self, binaries, folder):
        options = "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none"
        super().__init__(
            binaries,
            folder,
            scheduler=False,
            controllers=True,
            service_accounts=True,
            server_options=options,
        )
        self.folder, self.kubectl = folder, binaries / "kubectl"
        self.local, self.kubelet_lock = threading.local(), threading.Lock()
        self.objects, self.changed = {kind: {} for kind in WATCHED}, time.time()
        self.alive, self.start_delay, self.stop_delay = True, 0, 0
        self.on_pod_change = lambda: None

    def __enter__(self):
        super().__enter__()
        self.stop_controllers()  # only CONTROLLERS are wanted, since all start anew for each script
        for kind in WATCHED:
            threading.Thread(target=self.watch, args=(kind,), daemon=True).start()
        threading.Thread(target=self.kubelet, daemon=True).start()
        return self

    def __exit__(self, *error):
        self.alive = False
        super().__exit__(*error)

    def logged(self, name, *texts):
        log = (self.folder / f"{name}.log").read_text()
        return all(text in log for text in texts)

    def start_controllers(self, scheduler=True):
        common = (
            f"--kubeconfig={self.kubeconfig}",
            "--leader-elect=false",
            "--secure-port=0",
            "--kube-api-qps=300",
            "--kube-api-burst=600",
        )
        self._run("kube-controller-manager", *common, f"--controllers={CONTROLLERS}")
        if scheduler:
            self._run("kube-scheduler", *common, "-v=3")
            until(lambda: self.logged("kube-scheduler", "Handlers synced"), "scheduler")
        lines = [f'"Caches are synced" controller="{name}"' for name in SYNCED]
        until(lambda: self.logged("kube-controller-manager", *lines), "controllers")

    # Saving and restoring

    def ask_etcd(self, verb, body):
        connection = http.client.HTTPConnection(urlsplit(self.etcd).netloc, timeout=60)
        connection.request("POST", f"/v3/kv/{verb}", json.dumps(body))
        answer = json.load(connection.getresponse())
        connection.close()
        if "error" in answer:
            raise RuntimeError(answer["error"])
        return answer

    def save(self):
        """Every object as etcd stores it, but for the API server's own lease."""
        first, last = (base64.b64encode(k).decode() for k in (b"/registry/", b"/registry0"))
        rows = self.ask_etcd("range", {"key": first, "range_end": last})["kvs"]
        return {r["key"]: r["value"] for r in rows if b"/leases/" not in base64.b64decode(r["key"])}

    def restore(self, saved):
        """Write back what differs, and start new controllers. A new API server takes longer."""
        self.stop_controllers()
        with self.kubelet_lock:
            while (current := self.save()) != saved:
                # One write at a time, as the API server expects a revision for each change.
                for k, value in saved.items():
                    if current.get(k) != value:
                        self.ask_etcd("put", {"key": k, "value": value})
                for k in current.keys() - saved.keys():
                    self.ask_etcd("deleterange", {"key": k})
            self.start_controllers()
            until(self.caught_up, "watches")

    # The API

    def send(self, connection, method, path, body=None):
        form = "application/strategic-merge-patch+json" if method == "PATCH" else "application/json"
        connection.request(
            method,
            path,
            body and json.dumps(body),
            {"Authorization": f"Bearer {ADMIN}", "Content-Type": form},
        )
        return connection.getresponse()

    def connect(self, timeout=None):
        return http.client.HTTPSConnection(
            urlsplit(self.server).netloc, context=trusting(), timeout=timeout
        )

    def call(self, method, path, body=None):
        connection, self.local.idle = getattr(self.local, "idle", None), None
        if not connection or time.time() - self.local.used > 30:
            connection = self.connect(60)
        response = self.send(connection, method, path, body)
        data = response.read()
        self.local.idle, self.local.used = connection, time.time()
        return response.status, data

    def must(self, method, path, body=None):
        status, data = self.call(method, path, body)
        if status >= 300:
            raise RuntimeError(f"{method} {path}: {data[:400]}")
        return json.loads(data)

    def all(self, kind):
        return list(self.objects[kind].values())

    def fetch(self, kind):
        """The objects of a kind and their version; none if the kind isn't served."""
        status, data = self.call("GET", url(kind))
        if status == 404:
            return {}, None
        if status != 200:
            raise http.client.HTTPException(status)
        answer = json.loads(data)
        return {key(o): o for o in answer["items"]}, answer["metadata"]["resourceVersion"]

    def caught_up(self):
        """Whether the live copy is level with the API server."""

        def versions(objects):
            return {o["metadata"]["resourceVersion"] for o in objects}

        return all(
            versions(self.fetch(kind)[0].values()) == versions(self.all(kind)) for kind in WATCHED
        )

    def watch(self, kind):
        while self.alive:
            try:
                self.objects[kind], version = self.fetch(kind)
                if version:
                    self.follow(kind, version)
            except (*NETWORK_ERRORS, ValueError):
                pass
            time.sleep(0.3)

    def follow(self, kind, version):
        for line in self.send(
            self.connect(),
            "GET",
            f"{url(kind)}?watch=1&resourceVersion={version}&timeoutSeconds=86400",
        ):
            event = json.loads(line)
            if event.get("type", "ERROR") == "ERROR":
                return
            if event["type"] == "DELETED":
                self.objects[kind].pop(key(event["object"]), None)
            else:
                self.objects[kind][key(event["object"])] = event["object"]
            self.changed = time.time()
            if kind == "Pod":
                self.on_pod_change()

    # The kubelets

    def lacks_reference(self, pod):
        """Whether a required ConfigMap or Secret, or a required key of one, is missing."""
        for kind, ref in references(pod["spec"]):
            if ref and not ref.get("optional"):
                found = self.objects[kind].get((key(pod)[0], ref.get("name") or ref["secretName"]))
                keys = {item["key"] for item in [ref, *ref.get("items", [])] if "key" in item}
                if not found or keys - found.get("data", {}).keys():
                    return True
        return False

    def node_of(self, pod):
        return self.objects["Node"].get((None, pod["spec"].get("nodeName")))

    def kubelet(self):
        """Start and end the pods of the nodes that exist, each after its delay."""
        due = {}
        while self.alive:
            time.sleep(0.05)
            with self.kubelet_lock:
                earlier, due = due, {}
                for pod in filter(self.node_of, self.all("Pod")):
                    if terminating(pod):
                        step, delay = self.end_pod, self.stop_delay
                    elif pod["status"]["phase"] == "Pending" and not self.lacks_reference(pod):
                        step, delay = self.start_pod, self.start_delay
                    else:
                        continue
                    task = pod["metadata"]["uid"], step
                    due[task] = earlier.get(task, time.time() + delay)
                    if due[task] <= time.time():
                        due[task] = time.time() + 2  # again, unless it has taken effect by then
                        with contextlib.suppress(NETWORK_ERRORS):
                            step(pod)

    def report(self, pod, phase, state):
        running = phase == "Running"
        conditions = [
            {
                "type": name,
                "status": str(running or name == "Initialized"),
                "lastTransitionTime": now(),
            }
            for name in ("Initialized", "ContainersReady", "Ready")
        ]
        containers = [
            {
                "name": c["name"],
                "image": c["image"],
                "imageID": "",
                "ready": running,
                "started": running,
                "restartCount": 0,
                "state": state,
            }
            for c in pod["spec"]["containers"]
        ]
        self.call(
            "PATCH",
            url("Pod", *key(pod)) + "/status",
            {
                "metadata": {"uid": pod["metadata"]["uid"]},
                "status": {
                    "phase": phase,
                    "startTime": pod["status"].get("startTime", now()),
                    "conditions": conditions,
                    "containerStatuses": containers,
                },
            },
        )

    def start_pod(self, pod):
        self.report(pod, "Running", {"running": {"startedAt": now()}})

    def end_pod(self, pod):
        if pod["spec"]["restartPolicy"] != "Always":
            self.report(pod, "Failed", {"terminated": {"exitCode": 143, "finishedAt": now()}})
        self.call(
            "DELETE",
            url("Pod", *key(pod)),
            {"gracePeriodSeconds": 0, "preconditions": {"uid": pod["metadata"]["uid"]}},
        )
