"""What is sent for a question: the patch of a merge, and a pod as its controller would make it."""

import json
from base64 import b64decode
from collections.abc import Iterator
from typing import Any, Final

from kschedx.model.api.schema import Value
from kschedx.model.ecosystem.deploy_tools import KUBECTL
from kschedx.model.repository.masking import secrets_in
from kschedx.model.snapshot.admission.field_owners import LAST_APPLIED, FieldOwners
from kschedx.model.snapshot.admission.requirements import DATA_FIELDS
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.snapshot import decode_annotation
from kschedx.replay.apiserver.apply import ManifestToApply, Method
from kschedx.replay.apiserver.documents import containers_in, metadata_of
from kschedx.replay.apiserver.dry_run import DryRunQuestion

_HASH: Final = "dryrun0000"
_CREATORS: Final = {"CronJob": ("batch/v1", "Job"), "Deployment": ("apps/v1", "ReplicaSet")}
_LABELS: Final = {
    "DaemonSet": ("controller-revision-hash",),
    "Job": ("job-name", "batch.kubernetes.io/job-name"),
    "ReplicaSet": ("pod-template-hash",),
    "StatefulSet": ("controller-revision-hash", "statefulset.kubernetes.io/pod-name"),
}
"""The labels that each controller adds. Policies may ask for their keys."""
_UID: Final = "00000000-0000-4000-8000-000000000000"


def merge_patch_for(question: DryRunQuestion, live: Value) -> Value:
    """Return the JSON merge patch with the effect of a three-way merge, which may be empty."""
    last = question.last or decode_annotation(metadata_of(live), LAST_APPLIED, dict) or {}
    method = Method(tool=KUBECTL, server_side=False)
    apply = ManifestToApply(
        question.document, live, last, FieldOwners(), method, None, is_whole=True
    )
    patch: Value = _difference(live, apply.merged(question.document))
    return patch


def _difference(old: Any, new: Any) -> Any:
    if not (isinstance(old, dict) and isinstance(new, dict)):
        return new
    changed = (key for key in {**old, **new} if old.get(key) != new.get(key))
    return {key: _difference(old.get(key), new.get(key)) for key in changed}


def trial_object(question: DryRunQuestion) -> Value:
    """Return the object to send. A Pod leaves out what names an object that does not exist yet."""
    document = question.document
    if document.get("kind") != "Pod":
        return document
    return document | {"spec": _without_lacking(document.get("spec") or {}, question)}


def _without_lacking(spec: Value, question: DryRunQuestion) -> Value:
    dropped = set(question.lacking)
    if "serviceAccountName" in dropped:
        dropped.add("serviceAccount")
    return {key: part for key, part in spec.items() if key not in dropped}


def trial_pod(workload: Value, question: DryRunQuestion) -> Value | None:
    """Return a pod of a workload, with its owner and its claims; None without a template."""
    kind = str(workload.get("kind"))
    name = str(value_at(workload, "metadata.name"))
    template = value_at(value_at(workload, "spec.jobTemplate") or workload, "spec.template")
    if not isinstance(stated := value_at(template, "spec"), dict):
        return None
    version, kind = _CREATORS.get(kind, (str(workload.get("apiVersion")), kind))
    spec = _without_lacking(stated, question)
    claims = [
        value_at(c, "metadata.name") for c in value_at(workload, "spec.volumeClaimTemplates") or ()
    ]
    spec["volumes"] = [
        *({"name": c, "persistentVolumeClaim": {"claimName": f"{c}-{name}-0"}} for c in claims),
        *(each for each in spec.get("volumes") or () if each.get("name") not in claims),
    ]
    written = value_at(template, "metadata") or {}
    owner = {"apiVersion": version, "kind": kind, "name": name, "uid": _UID, "controller": True}
    metadata = {
        "generateName": f"{name}-",
        "namespace": question.namespace,
        "labels": dict.fromkeys(_LABELS.get(kind, ()), _HASH) | (written.get("labels") or {}),
        "annotations": written.get("annotations") or {},
        "ownerReferences": [owner],
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def trial_claims(workload: Value, question: DryRunQuestion) -> Iterator[Value]:
    """Yield the claims that a StatefulSet would create for a new pod."""
    templates = value_at(workload, "spec.volumeClaimTemplates") if question.claims_for else None
    selected = value_at(workload, "spec.selector.matchLabels") or {}
    for template in templates or ():
        written = template.get("metadata") or {}
        metadata = {
            "name": f"{written.get('name')}-{question.claims_for}",
            "labels": (written.get("labels") or {}) | selected,
            "annotations": written.get("annotations") or {},
        }
        head = {"apiVersion": "v1", "kind": "PersistentVolumeClaim"}
        yield head | {"metadata": metadata, "spec": template.get("spec")}


def secrets_of(document: Any) -> set[str]:
    """Return the values that a message about an object must not show."""
    found = secrets_in(json.dumps(document, default=str))
    if value_at(document, "kind") == "Secret":
        for field in DATA_FIELDS:
            values = map(str, (value_at(document, field) or {}).values())
            found.update(text for each in values for text in (each, _decoded(each)))
    for container in containers_in(document) if isinstance(document, dict) else ():
        variables = (value_at(each, "value") for each in container.get("env") or ())
        words = *variables, *(container.get("args") or ()), *(container.get("command") or ())
        found.update(each for each in words if isinstance(each, str))
    return found


def _decoded(text: str) -> str:
    try:
        return b64decode(text).decode()
    except ValueError:
        return text
