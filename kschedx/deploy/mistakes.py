"""The writes that the API server accepts, and that are almost never meant."""

from collections.abc import Iterator, Sequence

from kschedx.api.meta import Object
from kschedx.api.pod import Container
from kschedx.api.quantity import MEMORY, milli
from kschedx.api.workloads.workload import PodOwner
from kschedx.apiserver.write import Write
from kschedx.base.record import replace
from kschedx.base.words import noun_and_names
from kschedx.cluster.references import ObjectName
from kschedx.risks.risk import Risk
from kschedx.scenarios.summary import side_effect


def mistakes_in(write: Write) -> Iterator[Risk]:
    """Yield the risks for which the server sends kubectl a warning."""
    name = write.name
    workload = name if isinstance(write.new, PodOwner) else None
    if write.ignored:
        fields = noun_and_names("unknown field", [each.field for each in write.ignored])
        yield side_effect(f"the API server would ignore the {fields} of {name}", workload)
    for amount in sorted(_thousandths_of_bytes(write.new) - _thousandths_of_bytes(write.old)):
        risk = side_effect(f"{name} would get {amount} of memory", workload)
        yield replace(risk, cause="the unit m is a thousandth of a byte, and Mi is a mebibyte")


def dropped_requests(write: Write) -> Iterator[Risk]:
    """Yield a risk if a patch leaves a workload without any request."""

    def has_requests(item: Object | None) -> bool:
        return any(each.resources.requests for each in _containers(item))

    if has_requests(write.old) and not has_requests(write.new):
        name = ObjectName.of(write.item)
        yield side_effect(f"the patch would remove all resource requests of {name}", name)


def _containers(item: Object | None) -> Sequence[Container]:
    return item.template.spec.containers if isinstance(item, PodOwner) else ()


def _thousandths_of_bytes(item: Object | None) -> set[str]:
    sides = (side for c in _containers(item) for side in (c.resources.requests, c.resources.limits))
    amounts = (str(side.get(MEMORY, "")) for side in sides)
    return {each for each in amounts if each.endswith("m") and milli(each) < milli("1Mi")}
