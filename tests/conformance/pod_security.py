"""kschedx's verdict on a case of the Pod Security judge, and the patch of its fix."""

import json
from typing import Any

from kschedx.advice.remedies.meet_pod_security import CompleteSecurityContext
from kschedx.advice.remedies.refusal_search import edits_against_refusal
from kschedx.input.files.decode import read_document
from kschedx.input.files.manifest_builder import ManifestBuilder
from kschedx.input.files.sources import Document
from kschedx.model.api.json_patch import Operation
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.job import Job
from kschedx.model.cluster.admission.pod_creation import SecurityRefusal, creation_refusals
from kschedx.model.snapshot.admission.admit import Admission


def _refusal(case: dict[str, Any]) -> tuple[SecurityRefusal | None, Admission]:
    """Read the pod as `check` reads a manifest, and admit it."""
    metadata = {"name": "shop", "labels": case["labels"]}
    objects = [{"apiVersion": "v1", "kind": "Namespace", "metadata": metadata}, case["pod"]]
    builder = ManifestBuilder("shop")
    read_document(Document("case", json.dumps(objects).encode()), builder)
    admission = Admission(builder.snapshot(), Release(int(case["version"].split(".")[1])))
    (pod,) = admission.snapshot.all(Pod).values()
    found = (
        refusal
        for refusal in creation_refusals(pod, admission, pod)
        if isinstance(refusal, SecurityRefusal)
    )
    return next(found, None), admission


def verdict(case: dict[str, Any]) -> list[str]:
    refusal, _ = _refusal(case)
    return refusal.violations_text.split(", ") if refusal else []


def fix_patch(case: dict[str, Any]) -> tuple[Operation, ...]:
    """Return the patch that sets the missing fields; empty unless nothing else is at fault."""
    refusal, admission = _refusal(case)
    item = Job(metadata=ObjectMeta("job", "shop"))
    edits = edits_against_refusal(refusal, item, admission) if refusal else ()
    completions = (edit for edit in edits if isinstance(edit, CompleteSecurityContext))
    return tuple(
        operation for edit in completions for operation in edit.unread_patch(None, "/spec")
    )
