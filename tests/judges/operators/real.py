"""An operator's real code behind an API server that has its real CRDs."""

from __future__ import annotations

import json
import shlex
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

import yaml

from tests.judges.live.control_plane import MERGE, Api
from tests.judges.operators.generate import NAME, NAMESPACE, PRIORITIES, RUNTIME, Raw, stated

_POD_FIELDS: Final = (
    *("nodeSelector", "tolerations", "affinity", "topologySpreadConstraints", "resources"),
    *("priorityClassName", "priority", "schedulerName", "runtimeClassName", "hostNetwork"),
)
_CONTAINER_FIELDS: Final = ("name", "image", "resources", "restartPolicy", "ports")
_PATCHES: Final = {"--type=merge": MERGE, "--type=json": "application/json-patch+json"}
_STRICT: Final = "?fieldValidation=Strict"
"""With it, the API server refuses a field that the schema would prune."""


class RefusedError(Exception):
    """The schema, the webhook or the operator refuses a resource, or the API server its pods."""


def prepare(api: Api) -> None:
    """Create what the generated resources and the patches refer to."""
    api.create("/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
    # A fix may create a class that just outranks the neighbours, and then patch the resource.
    outranking = {f"priority-{value + 1}": value + 1 for value in (0, *PRIORITIES.values())}
    for name, value in (PRIORITIES | outranking).items():
        item = {"metadata": {"name": name}, "value": value}
        api.create("/apis/scheduling.k8s.io/v1/priorityclasses", item)
    runtime = {"metadata": {"name": RUNTIME}, "handler": RUNTIME}
    api.create("/apis/node.k8s.io/v1/runtimeclasses", runtime)


@contextmanager
def operator_of(kind: str, home: Path, api: Api) -> Iterator[Operator]:
    """Install the CRD of a kind, and run the oracle that `build.sh` left in `home`."""
    documents = yaml.load_all((home / "crds.yaml").read_text(), yaml.CSafeLoader)
    crd = next(
        document for document in documents if document and document["spec"]["names"]["kind"] == kind
    )
    api.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd)
    spec = crd["spec"]
    version = next(served["name"] for served in spec["versions"] if served["storage"])
    path = f"/apis/{spec['group']}/{version}/namespaces/{NAMESPACE}/{spec['names']['plural']}"
    for _ in range(600):
        if api.call("GET", path)[0] == 200:
            break
        time.sleep(0.1)
    # Without this variable, Zalando's operator looks for the files of a service account.
    pipe, env = subprocess.PIPE, {"OPERATOR_NAMESPACE": NAMESPACE}
    with subprocess.Popen([home / "oracle"], stdin=pipe, stdout=pipe, text=True, env=env) as oracle:
        yield Operator(api, path, oracle)


class Operator:
    """Keeps one resource at a time. Its methods return the stored resource and its sets of pods."""

    def __init__(self, api: Api, path: str, oracle: subprocess.Popen[str]) -> None:
        self._api, self._path, self._oracle = api, path, oracle
        self.config: dict[str, str] = {}

    def create(self, manifest: Raw) -> Raw:
        self._api.call("DELETE", f"{self._path}/{NAME}")
        made = self._made(self._call("POST", f"{self._path}{_STRICT}&dryRun=All", manifest))
        self._call("POST", self._path, made["stored"])
        return made

    def patch(self, command: str) -> Raw:
        """Send the request of a printed `kubectl patch`."""
        words, path = shlex.split(command), f"{self._path}/{NAME}"
        form = next(_PATCHES[word] for word in words if word in _PATCHES)
        old = self._call("GET", path)
        change = json.loads(words[words.index("-p") + 1])
        return self._made(self._call("PATCH", path + _STRICT, change, form), old)

    def _call(self, *request: Any) -> Raw:
        status, said = self._api.call(*request)
        if status >= 300:
            raise RefusedError(said.get("message", status))
        return said

    def _made(self, resource: Raw, old: Raw | None = None) -> Raw:
        assert self._oracle.stdin
        assert self._oracle.stdout
        question = stated(kind=resource["kind"], resource=resource, old=old, config=self.config)
        self._oracle.stdin.write(json.dumps(question) + "\n")
        self._oracle.stdin.flush()
        answer = json.loads(self._oracle.stdout.readline())
        if "refusal" in answer:
            raise RefusedError(answer["refusal"])
        stored = _only(answer["stored"], "apiVersion", "kind", "spec")
        stored["metadata"] = _only(resource["metadata"], "name", "namespace", "annotations")
        return {"stored": stored, "sets": [self._set(pod_set) for pod_set in answer["sets"]]}

    def _set(self, made: Raw) -> Raw:
        """Reduce a set to what affects scheduling, with a pod as the API server admits it."""
        template, owner = made["template"], made.get("owner")
        pod = {"metadata": {"name": "pod"}, "spec": _reduced(template["spec"])}
        pod = self._call("POST", f"/api/v1/namespaces/{NAMESPACE}/pods?dryRun=All", pod)
        return stated(
            name=made["name"],
            count=made["count"],
            labels=template["metadata"]["labels"],
            spec=_reduced(pod["spec"]),
            isOwned=bool((owner or template)["metadata"].get("ownerReferences")),
            statefulSet=owner
            and {
                **_only(owner["spec"], "selector", "updateStrategy", "podManagementPolicy"),
                "template": {"spec": _reduced(template["spec"])},
            },
        )


def _only(item: Raw, *keys: str) -> Raw:
    return {key: item[key] for key in keys if key in item}


def _reduced(spec: Raw) -> Raw:
    lists = {
        name: [_only(container, *_CONTAINER_FIELDS) for container in spec.get(name, ())]
        for name in ("containers", "initContainers")
    }
    return stated(**_only(spec, *_POD_FIELDS), **lists)
