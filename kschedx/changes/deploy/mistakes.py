"""The writes that the API server accepts, and that are almost never meant."""

from collections.abc import Iterator

from kschedx.base.words import noun_and_names
from kschedx.changes.risks.risk import Risk
from kschedx.changes.scenarios.summary import side_effect
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.references import ObjectName
from kschedx.replay.apiserver.write import Write


def mistakes_in(write: Write) -> Iterator[Risk]:
    """Yield the risk for which the server sends kubectl a warning."""
    name = write.name
    workload = name if isinstance(write.new, PodOwner) else None
    if write.ignored:
        fields = noun_and_names("unknown field", [each.field for each in write.ignored])
        yield side_effect(f"the API server would ignore the {fields} of {name}", workload)


def dropped_requests(write: Write) -> Iterator[Risk]:
    """Yield a risk if a patch leaves a workload without any request."""
    if _has_requests(write.old) and not _has_requests(write.new):
        name = ObjectName.of(write.item)
        yield side_effect(f"the patch would remove all resource requests of {name}", name)


def _has_requests(item: Object | None) -> bool:
    containers = item.template.spec.containers if isinstance(item, PodOwner) else ()
    return any(each.resources.requests for each in containers)
