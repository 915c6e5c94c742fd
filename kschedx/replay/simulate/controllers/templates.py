"""Builds pods from a workload's template, for the simulated controllers.

A new pod gets a name, a revision hash and an owner reference, as from a real controller. Names and
hashes are not random, so that a simulation gives the same result in every run.

Upstream: pkg/controller/controller_utils.go GetPodFromTemplate (v1.35.4).
Differences: hashes and generated names differ from upstream's.
"""

from collections.abc import Mapping

from kschedx.base.caching import cached_for_last
from kschedx.base.record import replace
from kschedx.model.api.change import as_revision, fingerprint
from kschedx.model.api.meta import Object, ObjectMeta, OwnerReference
from kschedx.model.api.pod import Pod, PodStatus, PodTemplate
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.snapshot.kinds import BY_TYPE


@cached_for_last
def template_hash(template: PodTemplate) -> str:
    """Return a short hash that identifies a template.

    The result is cached, because controllers ask for it at every sync.
    """
    return fingerprint(as_revision(template))


def pod_suffix(serial: int) -> str:
    """Return the five-character suffix of a generated pod name.

    For example, the serial number 1 gives "aaaab".
    """
    letters = ""
    for _ in range(5):
        serial, digit = divmod(serial, 26)
        letters = chr(ord("a") + digit) + letters
    return letters


def reference_to(owner: Object) -> OwnerReference:
    """Return the owner reference of the pods or ReplicaSets that are made for `owner`."""
    if isinstance(owner, Workload) and owner.direct_pod_owners:
        # The pods of an operator's resource belong to one of its members, such as a StatefulSet.
        return owner.direct_pod_owners[0]
    kind = BY_TYPE[type(owner)]
    return OwnerReference(
        kind=kind.kind,
        name=owner.name,
        uid=owner.metadata.uid,
        api_version=kind.api_version if kind.is_custom else "apps/v1",
        controller=True,
    )


def pod_from_template(
    template: PodTemplate, owner: Object, name: str, labels: Mapping[str, str], timestamp: str
) -> Pod:
    """Build a pod from a template, before admission. `labels` are added to the template's."""
    metadata = ObjectMeta(
        name=name,
        namespace=owner.namespace,
        labels={**template.metadata.labels, **labels},
        annotations=template.metadata.annotations,
        owner_references=(reference_to(owner),),
        creation_timestamp=timestamp,
        facts=template.metadata.facts,
    )
    spec = template.spec
    if not spec.scheduler_name:
        spec = replace(spec, scheduler_name="default-scheduler")
    return Pod(metadata=metadata, spec=spec, status=PodStatus(phase="Pending"))
