"""Finds the reasons why a Helm command may fail although all its objects are accepted.

Helm stores each revision in a Secret, which the API server may refuse. And --wait waits for claims
too, of which some are bound only when a pod uses them. And a chart may define an object twice.
"""

import gzip
import json
from base64 import b64encode
from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from kschedx.base.caching import cached_for_recent
from kschedx.changes.deploy.helm.revisions import ReleaseName, RevisionContent, stored_object
from kschedx.changes.deploy.selection import kind_named
from kschedx.changes.deploy.write_manifests import describe_full_quotas
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.input.repository.charts import Chart
from kschedx.model.api.storage import WAIT_FOR_FIRST_CONSUMER, PersistentVolumeClaim, StorageClass
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.named import RequestedObject
from kschedx.replay.apiserver.objects.version import NO_VERSION, Version
from kschedx.replay.apiserver.write import Stored, Write

_KINDS_OF_RECORDS: Final = frozendict() | {
    "": "Secret",
    "secret": "Secret",
    "configmap": "ConfigMap",
}
_MAX_RECORD_BYTES: Final = (1 << 20) * 9 // 10
"""A Secret holds 1 MiB. A tenth is left for what the estimate lacks, such as the user's values."""


def record_write(release: ReleaseName, number: int, driver: str) -> Write | None:
    """Return the creation of a revision's record; None if $HELM_DRIVER keeps it elsewhere."""
    if not (kind := _KINDS_OF_RECORDS.get(driver.removesuffix("s"))):
        return None
    name = f"sh.helm.release.v1.{release.name}.v{number}"
    labels = {"owner": "helm", "name": release.name, "version": str(number)}
    metadata = {"name": name, "namespace": release.namespace, "labels": labels}
    document = {"apiVersion": "v1", "kind": kind, "metadata": metadata}
    named = RequestedObject(kind_named(kind), name, release.namespace, manifest=document)
    return Stored(NO_VERSION, Version(None, document), named)


def record_doubts(
    release: ReleaseName, record: Write, content: RevisionContent, chart: Chart, cluster: Snapshot
) -> Iterator[Doubt]:
    """Yield a doubt for each reason why the record of a revision may be refused."""
    name = record.name
    for clause, subject in describe_full_quotas(name, cluster):
        yield Doubt(clause, subject, code=DoubtCode.MAY_BE_REFUSED)
    if _may_be_too_large((content.documents, chart)):
        clause = f"{release} may exceed the 1 MiB of the {name.kind} in which Helm stores it"
        yield Doubt(clause, Uncertainty.INVALID_FIELD.of(name), code=DoubtCode.MAY_BE_REFUSED)


@partial(cached_for_recent, size=4)  # each simulated order of events runs the command again
def _may_be_too_large(revision: tuple[Sequence[object], Chart]) -> bool:
    """Return whether Helm's record of a revision is near the limit of a Secret, or above it.

    The record has the manifests, and the chart's files in base64, without those of subcharts. Helm
    compresses it, and encodes it in base64 again.

    Upstream: Helm pkg/storage/driver/util.go encodeRelease.
    """
    documents, chart = revision
    files = (file for path, file in chart.files.items() if not path.startswith("charts/"))
    record = json.dumps(documents, default=str).encode()
    record += b"".join(b64encode(file.content) for file in files)
    if len(record) < _MAX_RECORD_BYTES // 2:  # this saves the compression for most charts
        return False
    return len(b64encode(gzip.compress(record))) > _MAX_RECORD_BYTES


def repetition_doubts(content: RevisionContent, *, is_created: bool) -> Iterator[Doubt]:
    """Yield a doubt for each ordinary object of which only the last manifest is simulated.

    `is_created` says that Helm sends a request to create each manifest, so that even an equal
    second one fails. Otherwise it applies them all, and only different ones matter.
    """
    for name, versions in content.versions.items():
        manifests = [named.manifest for named in versions]
        subject = Uncertainty.OBJECT_STATE.of(name)
        if len(manifests) > 1 and is_created:
            clause = f"the chart defines {name} more than once, and Helm can create it only once"
            yield Doubt(clause, subject, code=DoubtCode.MAY_BE_REFUSED)
        elif any(manifest != manifests[-1] for manifest in manifests):
            clause = f"the chart has different manifests for {name}, and only the last is simulated"
            yield Doubt(clause, subject)


def unused_claim_doubts(content: RevisionContent, cluster: Snapshot) -> Iterator[Doubt]:
    """Yield a doubt for each claim of a revision that --wait waits for, and that waits for a pod.

    `cluster` has the revision's objects.
    """
    # Hooks are not among these objects.
    used = set(_claim_names_in([named.manifest for named in content.objects.values()]))
    for name, named in content.objects.items():
        claim = stored_object(named, name, cluster)
        if not isinstance(claim, PersistentVolumeClaim) or claim.spec.volume_name:
            continue
        storage_class = cluster.get(StorageClass, claim.spec.storage_class_name or "")
        if storage_class is None or storage_class.volume_binding_mode != WAIT_FOR_FIRST_CONSUMER:
            continue
        if claim.name not in used:
            clause = f"Helm waits until {name} is bound, which needs a pod that uses it"
            yield Doubt(clause, Uncertainty.WAIT.of(name))


def _claim_names_in(value: object) -> Iterator[str]:
    """Yield each `claimName` at any depth, so that the pods of custom resources count too."""
    if isinstance(value, Mapping):
        if isinstance(name := value.get("claimName"), str):
            yield name
        # The pods of a template for later Jobs come only after the wait.
        value = [child for key, child in value.items() if key != "jobTemplate"]
    if isinstance(value, list):
        for item in value:
            yield from _claim_names_in(item)
