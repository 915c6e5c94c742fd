"""A small app with many links, and the answers of `try` and `check` to a change of it.

A `Case` is a list of replacements in the text of app.yaml. No traffic flows in these tests, so what
counts as broken is model-labelled.
"""

import json
from pathlib import Path

import yaml

from tests.changes.detection.links.fix_law import assert_fix_1_mends, assessment_of
from tests.changes.detection.manifests import listed
from tests.changes.detection.recordings import merged

APP = Path(__file__).with_name("app.yaml").read_text()
NODES = "n1", "n2", "n3"

PORT = "containerPort: 8080", "containerPort: 9090"
TARGET = "targetPort: 8080", "targetPort: 9090"
BY_NAME = "targetPort: 8080", "targetPort: http"
READY = "/ready, port: 8080", "/ready, port: 9090"
LIVE = "/live, port: 8080", "/live, port: 9090"
TIER = "labels: {app: store, tier: front}", "labels: {app: store, tier: web}"
BUDGET = "{matchLabels: {tier: front}}", "{matchLabels: {tier: web}}"
PEER = "{app: store, tier: front}}}]", "{app: store}}}]"
STORE = "kind: Deployment\nmetadata: {name: store"
"""The start of the workload's manifest, for cases that change its kind or its name."""


def in_spec(fields):
    """Return the replacement that adds fields to the spec of Deployment store."""
    selector = "  selector: {matchLabels: {app: store}}\n"
    return selector, f"  {fields}\n{selector}"


def variable(name, value):
    """Return the replacement that gives the container of Deployment store one more variable."""
    return "env: [", f'env: [{{name: {name}, value: "{value}"}}, '


def added(document):
    """Return the replacement that adds an object."""
    return APP[-60:], f"{APP[-60:]}---\n{document}\n"


def removed(kind, name):
    """Return the replacement that removes an object. `try` does not delete it, but `check` does."""
    start = f"kind: {kind}\nmetadata: {{name: {name},"
    return next(part for part in APP.split("---\n") if start in part), ""


NO_AUTOSCALER = removed("HorizontalPodAutoscaler", "store")


class Case:
    """A change, with its verdict and a phrase of each of its broken links.

    `before` has replacements that are made in the app before it is deployed.
    """

    def __init__(self, *replacements, verdict="ok", says=(), before=()):
        self.base = replaced(APP, before)
        self.new = replaced(self.base, replacements)
        self.verdict = verdict
        self.says = (says,) if isinstance(says, str) else says

    @classmethod
    def of_objects(cls, before, after):
        """Return the change from some objects to others, in place of the app."""
        case = cls()
        case.base = yaml.safe_dump_all(before)
        case.new = yaml.safe_dump_all(after)
        return case

    def write(self, folder):
        """Write base.yaml, new.yaml and cluster.json, in which the base runs."""
        (folder / "base.yaml").write_text(self.base)
        (folder / "new.yaml").write_text(self.new)
        (folder / "cluster.json").write_text(json.dumps(listed(deployed(self.base))))

    def commands(self, folder):
        """Write the files, and return the command lines that must agree about the change."""
        self.write(folder)
        base, new = str(folder / "base.yaml"), str(folder / "new.yaml")
        cluster = "-f", str(folder / "cluster.json"), "--complete"
        return {
            "try": ("try", *cluster, f"kubectl apply -f {new}"),
            "check": ("check", "--no-config", *cluster, new),
            "no cluster": ("check", "--no-config", "--no-cluster", "--base", base, new),
        }

    def verify(self, folder, only=("try", "check", "no cluster")):
        """Assert that the commands give the verdict, and report just these broken links.

        If all commands report a link, their fix 1 must mend it.
        """
        commands = self.commands(folder)
        for name in only:
            assessment = assessment_of(*commands[name])
            links = [r["message"] for r in assessment["risks"] if r["code"] == "broken-link"]
            assert (name, assessment["verdict"]) == (name, self.verdict), assessment
            assert len(links) == len(self.says), (name, links)
            for phrase, message in zip(self.says, links, strict=True):
                assert phrase in message, name
        if self.says and len(only) == len(commands):
            assert_fix_1_mends(self, folder)


def audit_of(case, folder):
    """Return the assessment of `check --all` for the cluster in which the base of a case runs."""
    case.write(folder)
    cluster = str(folder / "cluster.json")
    return assessment_of("check", "--no-config", "--all", "-f", cluster, "--complete")


def deployment(name, labels, ports="", replicas=2, env=""):
    """Return the replacement that adds a Deployment. Its pods have these labels, and `role`."""
    return added(f"""apiVersion: apps/v1
kind: Deployment
metadata: {{name: {name}, namespace: shop}}
spec:
  replicas: {replicas}
  selector: {{matchLabels: {{{labels}, role: {name}}}}}
  template:
    metadata: {{labels: {{{labels}, role: {name}}}}}
    spec:
      containers:
      - {{name: side, image: "{name}:1", ports: [{ports}], env: [{env}],
          resources: {{requests: {{cpu: 50m}}}}}}""")


def replaced(text, replacements):
    for old, new in replacements:
        assert text.count(old) == 1, old
        text = text.replace(old, new)
    return text


def deployed(text):
    """Return the objects of a cluster in which these manifests are applied, and all pods run."""
    room = {"cpu": "64", "memory": "256Gi", "pods": "110"}
    ready = {"conditions": [{"type": "Ready", "status": "True"}]}
    node = {"apiVersion": "v1", "kind": "Node", "status": {"allocatable": room, **ready}}
    items = list(filter(None, yaml.safe_load_all(text)))
    objects = [node | {"metadata": {"name": name}} for name in NODES]
    for name in sorted({item["metadata"].get("namespace") or "shop" for item in items}):
        objects.append({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}})
        account = {"name": "default", "namespace": name}
        objects.append({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": account})
    for item in items:
        last = {"kubectl.kubernetes.io/last-applied-configuration": json.dumps(item)}
        uid = f"{item['kind']}-{item['metadata']['name']}"
        stored = merged(item, ["metadata"], {"uid": uid, "annotations": last})
        stored = merged(
            stored, ["metadata", "annotations"], item["metadata"].get("annotations", {})
        )
        if item["kind"] == "Service":  # the API server's defaults
            ports = [{"protocol": "TCP", **port} for port in item["spec"].get("ports", ())]
            stored |= {"spec": {"type": "ClusterIP", **item["spec"], "ports": ports}}
        has_pods = item["kind"] in ("Deployment", "StatefulSet", "DaemonSet")
        objects += _with_pods(stored, ready) if has_pods else [stored]
    return objects


def _with_pods(workload, ready):
    kind, name = workload["kind"], workload["metadata"]["name"]
    count = len(NODES) if kind == "DaemonSet" else workload["spec"].get("replicas", 3)
    revision = "5d8f7b6c9" if kind == "Deployment" else f"{name}-5d8f7b6c9"
    label = {"pod-template-hash" if kind == "Deployment" else "controller-revision-hash": revision}
    status = dict.fromkeys(("replicas", "readyReplicas", "updatedReplicas"), count)
    if kind == "StatefulSet":
        status |= {"currentRevision": revision, "updateRevision": revision}
    if kind != "DaemonSet":
        workload = merged(workload, ["spec"], {"replicas": count})
    owner = workload | {"status": status}
    yield owner
    spec = merged(workload["spec"], ["template", "metadata", "labels"], label)
    template = spec["template"]
    if kind == "Deployment":
        spec = merged(spec, ["selector", "matchLabels"], label)
        owner = _owned("apps/v1", "ReplicaSet", owner, revision, template) | {"spec": spec}
        yield owner
    for index in range(count):
        pod = _owned("v1", "Pod", owner, index, template)
        pod_spec = template["spec"] | {"nodeName": NODES[index % len(NODES)]}
        for claim in spec.get("volumeClaimTemplates", ()):
            claim_name = f"{claim['metadata']['name']}-{pod['metadata']['name']}"
            yield from _bound_claim(claim_name, pod["metadata"]["namespace"], claim["spec"])
            source = {"persistentVolumeClaim": {"claimName": claim_name}}
            volume = {"name": claim["metadata"]["name"], **source}
            pod_spec["volumes"] = [*pod_spec.get("volumes", ()), volume]
        yield pod | {"spec": pod_spec, "status": {"phase": "Running", **ready}}


def _owned(api_version, kind, owner, suffix, template):
    names = {key: owner["metadata"][key] for key in ("name", "uid")}
    reference = {"apiVersion": "apps/v1", "kind": owner["kind"], "controller": True, **names}
    name = f"{names['name']}-{suffix}"
    identity = {"name": name, "namespace": owner["metadata"]["namespace"], "uid": name}
    metadata = {**template["metadata"], **identity, "ownerReferences": [reference]}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata}


def _bound_claim(name, namespace, spec):
    bound = {"pv.kubernetes.io/bind-completed": "yes"}
    yield {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, "namespace": namespace, "uid": name, "annotations": bound},
        "spec": spec | {"volumeName": name},
        "status": {"phase": "Bound"},
    }
    yield {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": name},
        "spec": {
            "accessModes": spec["accessModes"],
            "capacity": spec["resources"]["requests"],
            "claimRef": {"namespace": namespace, "name": name},
        },
        "status": {"phase": "Bound"},
    }
