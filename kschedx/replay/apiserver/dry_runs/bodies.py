"""The bodies of the requests with which kschedx tries a write as a dry run on the real API server.

A `DryRunQuestion` describes the write. Sending a Deployment does not show whether admission accepts
its pods, so this module also builds a pod, and a StatefulSet's claims, as the controller would
create them. It also finds the secret values that must be masked in the server's reply.
"""

import json
from base64 import b64decode
from collections.abc import Iterator
from typing import Any, Final

from kschedx.base.nested_values import value_at
from kschedx.input.repository.masking import secrets_in
from kschedx.model.api.json_patch import merge_patch_between
from kschedx.model.api.saved_facts import FieldOwners
from kschedx.model.api.schema import Value
from kschedx.model.ecosystem.deploy_tools import KUBECTL
from kschedx.model.snapshot.admission.field_owners import last_applied_manifest
from kschedx.model.snapshot.admission.requirements import DATA_FIELDS
from kschedx.replay.apiserver.dry_runs.questions import DryRunQuestion
from kschedx.replay.apiserver.merging.apply import ManifestToApply
from kschedx.replay.apiserver.method import ApplyMode, WriteMethod
from kschedx.replay.apiserver.objects.documents import containers_in, metadata_of
from kschedx.replay.apiserver.objects.version import Knowledge, Version

_DUMMY_LABEL_VALUE: Final = "dryrun0000"
_POD_CREATORS: Final = frozendict() | {
    "CronJob": ("batch/v1", "Job"),
    "Deployment": ("apps/v1", "ReplicaSet"),
}
"""For the kinds that do not create pods themselves, the API version and kind that owns the pods."""
_CONTROLLER_LABELS: Final = frozendict() | {
    "DaemonSet": ("controller-revision-hash",),
    "Job": ("job-name", "batch.kubernetes.io/job-name"),
    "ReplicaSet": ("pod-template-hash",),
    "StatefulSet": ("controller-revision-hash", "statefulset.kubernetes.io/pod-name"),
}
"""The keys of the labels that each controller adds to its pods. Policies may require them."""
_DUMMY_UID: Final = "00000000-0000-4000-8000-000000000000"


def merge_patch_for(question: DryRunQuestion, live: Value) -> Value:
    """Return a JSON merge patch that has the effect of a client-side apply on the object `live`.

    The patch is empty if the apply changes nothing.
    """
    last = question.last or last_applied_manifest(metadata_of(live)) or {}
    apply = ManifestToApply(
        manifest=question.document,
        stored=Version(None, live, Knowledge.WHOLE),
        last_applied=last,
        owners=FieldOwners(),
        method=WriteMethod(tool=KUBECTL, mode=ApplyMode.CLIENT_SIDE),
        kind=None,
    )
    patch: Value = merge_patch_between(live, apply.merged(question.document))
    return patch


def dry_run_object(question: DryRunQuestion) -> Value:
    """Return the object to send. For a Pod, references to still missing objects are left out."""
    document = question.document
    if document.get("kind") != "Pod":
        return document
    return document | {"spec": _without_lacking(document.get("spec") or {}, question)}


def _without_lacking(spec: Value, question: DryRunQuestion) -> Value:
    """Return a pod spec without the fields that name an object which only the change creates."""
    dropped = set(question.lacking)
    if "serviceAccountName" in dropped:
        dropped.add("serviceAccount")  # the deprecated alias of that field
    return {key: value for key, value in spec.items() if key not in dropped}


def dry_run_pod(workload: Value, question: DryRunQuestion) -> Value | None:
    """Return a pod as the workload's controller would create it; None if it has no template."""
    kind = str(workload.get("kind"))
    name = str(value_at(workload, "metadata.name"))
    template = value_at(value_at(workload, "spec.jobTemplate") or workload, "spec.template")
    template_spec = value_at(template, "spec")
    if not isinstance(template_spec, dict):
        return None
    spec = _without_lacking(template_spec, question)

    # A StatefulSet's claim templates become volumes, and replace any volumes of the same names.
    claim_templates = value_at(workload, "spec.volumeClaimTemplates") or ()
    claim_names = [value_at(claim, "metadata.name") for claim in claim_templates]
    claim_volumes = [
        {"name": claim, "persistentVolumeClaim": {"claimName": f"{claim}-{name}-0"}}
        for claim in claim_names
    ]
    volumes = spec.get("volumes") or ()
    other_volumes = [volume for volume in volumes if volume.get("name") not in claim_names]
    spec["volumes"] = [*claim_volumes, *other_volumes]

    owner_version, owner_kind = _POD_CREATORS.get(kind, (str(workload.get("apiVersion")), kind))
    owner = {
        "apiVersion": owner_version,
        "kind": owner_kind,
        "name": name,
        "uid": _DUMMY_UID,
        "controller": True,
    }
    controller_labels = dict.fromkeys(_CONTROLLER_LABELS.get(owner_kind, ()), _DUMMY_LABEL_VALUE)
    template_metadata = value_at(template, "metadata") or {}
    metadata = {
        "generateName": f"{name}-",
        "namespace": question.namespace,
        "labels": controller_labels | (template_metadata.get("labels") or {}),
        "annotations": template_metadata.get("annotations") or {},
        "ownerReferences": [owner],
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def dry_run_claims(workload: Value, question: DryRunQuestion) -> Iterator[Value]:
    """Yield the claims that a StatefulSet would create for the pod `question.claims_for`."""
    if not question.claims_for:
        return
    # The StatefulSet controller adds the labels of its selector to each claim.
    selector_labels = value_at(workload, "spec.selector.matchLabels") or {}
    for template in value_at(workload, "spec.volumeClaimTemplates") or ():
        template_metadata = template.get("metadata") or {}
        metadata = {
            "name": f"{template_metadata.get('name')}-{question.claims_for}",
            "labels": (template_metadata.get("labels") or {}) | selector_labels,
            "annotations": template_metadata.get("annotations") or {},
        }
        yield {
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": metadata,
            "spec": template.get("spec"),
        }


def created_document(workload: Value, resource: str, namespace: str) -> Value | None:
    """Return what a controller creates for a workload, by its resource; None if it is not known."""
    question = DryRunQuestion("get", workload, namespace, claims_for="0")
    if resource == "pods":
        return dry_run_pod(workload, question)
    if resource == "persistentvolumeclaims":
        claims = list(dry_run_claims(workload, question))
        if len(claims) != 1:
            return None
        metadata = {key: claims[0]["metadata"][key] for key in ("labels", "annotations")}
        return claims[0] | {"metadata": metadata | {"namespace": namespace}}
    if not (creator := _POD_CREATORS.get(str(workload.get("kind")))):
        return None
    job = value_at(workload, "spec.jobTemplate")
    template = job or value_at(workload, "spec.template") or {}
    metadata = {
        "labels": value_at(template, "metadata.labels") or {},
        # A ReplicaSet gets the annotations of its Deployment, and not those of the template.
        "annotations": value_at(job or workload, "metadata.annotations") or {},
        "namespace": namespace,
    }
    spec = job.get("spec") if job else {"template": template}
    return {"apiVersion": creator[0], "kind": creator[1], "metadata": metadata, "spec": spec}


def secrets_of(document: Any) -> set[str]:
    """Return the values that a message about an object must not show.

    These are the texts that look like credentials, the data of a Secret both encoded and decoded,
    and the variables, arguments and commands of containers.
    """
    secrets = secrets_in(json.dumps(document, default=str))
    if not isinstance(document, dict):
        return secrets
    if document.get("kind") == "Secret":
        for field in DATA_FIELDS:
            for text in map(str, (value_at(document, field) or {}).values()):
                secrets.update((text, _decode_base64(text)))
    for container in containers_in(document):
        env_values = (value_at(variable, "value") for variable in container.get("env") or ())
        values = *env_values, *(container.get("args") or ()), *(container.get("command") or ())
        secrets.update(value for value in values if isinstance(value, str))
    return secrets


def _decode_base64(text: str) -> str:
    """Return the decoded text, or `text` itself if it is not base64 of UTF-8."""
    try:
        return b64decode(text).decode()
    except ValueError:
        return text
