"""Manifests, and the objects that a deploy tool makes of them."""

import json

from kschedx.model.api.schema import schema_of
from kschedx.model.snapshot.admission.field_sets import fields_of
from tests.findings.sets import document, running, workload

HELM = {"annotations": {"meta.helm.sh/release-name": "shop"}}
FLUX = {"labels": {"kustomize.toolkit.fluxcd.io/name": "shop"}}
OPTIONS = "argocd.argoproj.io/sync-options"


def argo_cd(kind: str = "StatefulSet", name: str = "db") -> dict:
    return {"annotations": {"argocd.argoproj.io/tracking-id": f"shop:apps/{kind}:prod/{name}"}}


def db(cpu: str = "3", name: str = "db", annotations: dict | None = None, **more) -> str:
    return workload(
        "StatefulSet", name, 1, cpu, metadata={"annotations": annotations or {}}, **more
    )


def job(cpu: str = "1", annotations: dict | None = None, **more) -> str:
    metadata = {"annotations": annotations or {}}
    return workload("Job", "setup", None, cpu, metadata=metadata, restartPolicy="Never", **more)


def value(manifest: str) -> dict:
    return json.loads(manifest.removeprefix("---\n"))


def spec_fields(spec: dict) -> dict:
    """The spec of a workload as managedFields state it."""
    return fields_of({"spec": spec}, schema_of("apps/v1", "Deployment"))


def managed(manifest: str, manager: str, operation: str, *others: dict) -> dict:
    """The metadata of an object that this manager wrote; `others`: parts of the spec."""
    specs = [(manager, operation, value(manifest)["spec"]), *(("x", "Update", o) for o in others)]
    entries = [
        {"manager": name, "operation": how, "fieldsV1": spec_fields(spec)}
        for name, how, spec in specs
    ]
    return {"managedFields": entries}


def stored(manifest: str, *metadata: dict) -> str:
    """The object in the cluster: a set with its one pod, or a Job that has succeeded."""
    item = value(manifest)
    for part in metadata:
        for field, content in part.items():
            known = item["metadata"].get(field)
            item["metadata"][field] = {**known, **content} if known else content
    name, spec = item["metadata"]["name"], item["spec"]["template"]["spec"]
    if item["kind"] == "Job":
        return document(
            "batch/v1", "Job", item["metadata"], spec=item["spec"], status={"succeeded": 1}
        )
    pod = running(f"{name}-0", "", "a", (item["kind"], name), labels={"app": name}, **spec)
    return document("apps/v1", item["kind"], item["metadata"], spec=item["spec"]) + pod


def hpa(minimum=1, maximum=20, target="db", kind="StatefulSet", **metadata) -> str:
    spec = {"minReplicas": minimum, "maxReplicas": maximum}
    spec["scaleTargetRef"] = {"apiVersion": "apps/v1", "kind": kind, "name": target}
    metadata = {"name": "db", "namespace": "prod", **metadata}
    return document("autoscaling/v2", "HorizontalPodAutoscaler", metadata, spec=spec)


def keda_hpa(**more) -> str:
    """The HPA that KEDA makes of `scaled_object`."""
    return hpa(name="keda-hpa-db", labels={"scaledobject.keda.sh/name": "db"}, **more)


def scaled_object(minimum=0, kind="StatefulSet", **annotations) -> str:
    annotations = {f"autoscaling.keda.sh/{key}": text for key, text in annotations.items()}
    metadata = {"name": "db", "namespace": "prod", "annotations": annotations}
    spec = {"scaleTargetRef": {"kind": kind, "name": "db"}, "minReplicaCount": minimum}
    return document("keda.sh/v1alpha1", "ScaledObject", metadata, spec=spec)


REFUSED = ["immutable-field"]


def claims(size="1Gi", metadata=None, **spec):
    spec |= {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}
    claim = {"metadata": {"name": "data", **(metadata or {})}, "spec": spec}
    return workload("StatefulSet", "db", 0, "1", workload_spec={"volumeClaimTemplates": [claim]})


def rolling(**limits):
    return {"type": "RollingUpdate", "rollingUpdate": limits}
