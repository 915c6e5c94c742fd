"""Small repositories, and a way to check them."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from tests.findings.sets import COMPLETE, node, workload
from tests.questions import ask

needs_git = pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")
needs_programs = pytest.mark.skipif(
    not all(map(shutil.which, ("git", "helm", "kustomize"))),
    reason="git, helm or kustomize is not installed",
)
CLUSTER = COMPLETE + "".join(node(name, labels={"pool": "general"}) for name in "abc")
TEMPLATE = """\
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
spec:
  replicas: {{ .Values.replicaCount }}
  selector: {matchLabels: {app: {{ .Release.Name }} }}
  template:
    metadata:
      labels: {app: {{ .Release.Name }} }
      annotations: {{ toJson .Values.notes }}
    spec:
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      containers:
        - name: main
          image: app:1
          resources: {{ toJson .Values.resources }}
"""
VALUES = """\
# The defaults.
replicaCount: 1
notes: {}
nodeSelector: {}
tolerations: []
resources:
  requests:
    memory: 64Mi
"""


def chart(folder, **more):
    name = folder.rpartition("/")[2]
    files = {
        "Chart.yaml": f"apiVersion: v2\nname: {name}\nversion: 1.0.0\n",
        "values.yaml": VALUES,
        "templates/app.yaml": TEMPLATE,
        **more,
    }
    return {f"{folder}/{path}": text for path, text in files.items()}


def as_yaml(*values):
    return yaml.safe_dump_all(values, sort_keys=False)


def deployment(name="web", memory="64Mi", **more):
    text = workload("Deployment", name, 1, "", resources={"requests": {"memory": memory}}, **more)
    return as_yaml(json.loads(text.removeprefix("---")))


def claim(annotation="", **more):
    key, _, value = annotation.partition("=")
    metadata = {"name": "data", "namespace": "prod", "annotations": {key: value} if key else {}}
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    return as_yaml(
        {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": metadata,
            "spec": spec | more,
        }
    )


def resource(api_version, kind, name, namespace="flux-system", **fields):
    metadata = {"name": name, "namespace": namespace}
    return "---\n" + as_yaml(
        {"apiVersion": api_version, "kind": kind, "metadata": metadata, **fields}
    )


OWN = {"kind": "GitRepository", "name": "flux-system", "namespace": "flux-system"}


def flux_kustomization(name, path, **spec):
    spec = {"path": path, "sourceRef": OWN, "interval": "5m", "prune": False, **spec}
    return resource("kustomize.toolkit.fluxcd.io/v1", "Kustomization", name, spec=spec)


def helm_release(name, folder="charts/app", source=OWN, version="1.0.0", **spec):
    spec = {"chart": {"spec": {"chart": folder, "version": version, "sourceRef": source}}, **spec}
    spec.setdefault("interval", "5m")
    return resource("helm.toolkit.fluxcd.io/v2", "HelmRelease", name, "prod", spec=spec)


def application(name, server="https://kubernetes.default.svc", **spec):
    spec = {"destination": {"server": server, "namespace": "prod"}, "project": "default", **spec}
    return resource("argoproj.io/v1alpha1", "Application", name, "argocd", spec=spec)


def memory(amount):
    return {"resources": {"requests": {"memory": amount}}}


URL = "https://git.example.com/team/deploy.git"
FINE = {"plain/fine.yaml": deployment("fine")}
TOO_LITTLE = {"resources": {"limits": {"memory": "512m"}, "requests": None}}
"""Values of a chart with which its pod never starts, on any cluster."""


def faulty(name="web"):
    return deployment(name, "512m").replace("requests", "limits")


def application_set(generators, source, name="{{name}}", **spec):
    destination = {"name": "in-cluster", "namespace": "prod"}
    inner = {"source": {"repoURL": URL, **source}, "destination": destination}
    inner["project"] = "default"
    spec |= {"generators": generators, "template": {"metadata": {"name": name}, "spec": inner}}
    return resource("argoproj.io/v1alpha1", "ApplicationSet", "all", "argocd", spec=spec)


def write(files):
    for name, content in files.items():
        Path(name).parent.mkdir(parents=True, exist_ok=True)
        Path(name).write_bytes(content if isinstance(content, bytes) else content.encode())


def git(*arguments, text=None):
    command = ["git", "-c", "user.name=a", "-c", "user.email=a@example.com", *arguments]
    return subprocess.run(
        command, input=text and text.encode(), check=True, capture_output=True
    ).stdout


def commit(files):
    write(files)
    git("init", "--quiet")
    git("add", "--all")
    git("commit", "--quiet", "--no-gpg-sign", "--message=state")


def check(*arguments):
    cluster = () if "--no-cluster" in arguments else ("-f", "../cluster.yaml")
    return ask("check", *cluster, *arguments)


def report(*arguments):
    answer = check(*arguments, "-o", "json")
    assert answer.out, answer.err
    return json.loads(answer.out)


def checked(*arguments):
    objects = (each["object"] for each in report(*arguments)["checked"])
    return sorted(f"{each['namespace']}/{each['name']}" for each in objects)


def findings(*arguments):
    return [(each["rule"], each["message"]) for each in report(*arguments)["findings"]]


def parts(*arguments):
    """The state of each kustomization, chart, helmfile, release and application."""
    listed = report(*arguments)["coverage"]["parts"]
    return {f"{each['kind']} {each['name']}": each["state"] for each in listed}


def lines_at_fault(*arguments):
    """The file and the text of the line that each finding points at."""
    places = ((each["field"] or each)["place"] for each in report(*arguments)["findings"])
    return [
        (place["file"], Path(place["file"]).read_text().splitlines()[place["line"] - 1].strip())
        for place in places
    ]


def patched(*arguments):
    """Apply the printed patch, after which the check must pass. Return the changed lines."""
    status = git("status", "--porcelain", "--ignored"), git("diff")
    code, patch, errors = check(*arguments, "--diff")
    assert (git("status", "--porcelain", "--ignored"), git("diff")) == status
    assert (code, bool(patch)) == (1, True), errors
    git("apply", text=patch)
    assert check(*arguments).code == 0
    lines = (line for line in patch.splitlines() if line[0] in "+-" and line[:3] != "---")
    return [" ".join(line.replace("+++ b/", "").split()) for line in lines]
