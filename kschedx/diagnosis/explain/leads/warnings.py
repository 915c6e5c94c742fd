"""Leads from what the objects near a pod report themselves: Warnings and failing conditions."""

from collections.abc import Collection, Iterable, Iterator

from kschedx.base.record import replace
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.leads.certainty import Certainty
from kschedx.diagnosis.explain.leads.lead import Lead, LeadFacts
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import OtherObject
from kschedx.model.cluster.health import Fault, fault_of
from kschedx.model.cluster.names import object_key, object_name
from kschedx.model.cluster.statements import Origin
from kschedx.model.cluster.surroundings import present_warnings, warning_fault
from kschedx.model.snapshot.events import FAILED_CREATE


def reported_faults(
    items: Iterable[Object], evidence: Evidence, quoted: Collection[Origin | None] = ()
) -> Iterator[Lead]:
    """Yield a lead for each present report of the objects that is not `quoted` already."""
    is_refused = evidence.subject is not None and evidence.subject.state.not_created
    for item in items:
        # The fault of a known kind only repeats the symptom.
        fault = fault_of(item, evidence.cluster) if isinstance(item, OtherObject) else None
        if fault is not None:
            yield _lead("condition", item, fault, evidence)
        for event in present_warnings(item, evidence.cluster):
            if event.source not in quoted and not (event.reason == FAILED_CREATE and is_refused):
                lead = _lead("warning", item, warning_fault(event, evidence.cluster), evidence)
                row = Row.of(Label.REPORTED, event.summary(evidence.cluster.calendar))
                yield replace(lead, rows=(row,)) if _is_asked(item, evidence) else lead


def node_not_ready(evidence: Evidence) -> Iterator[Lead]:
    """Yield a lead if the pod does not start, and its node is not Ready for a reason of its own."""
    progress = evidence.progress
    node = evidence.snapshot.get(Node, evidence.pod.spec.node_name)
    if (
        node is None
        or progress is None
        or progress.node_ready != "False"
        or progress.is_starting_normally
    ):
        return
    has_symptom = progress.container is not None or progress.setback is not None
    if has_symptom and not node.lacks_network and (fault := fault_of(node, evidence.cluster)):
        lead = _lead("condition", node, fault, evidence)
        yield replace(lead, subject=f"Node {node.name}", in_headline=True)


def _is_asked(item: Object, evidence: Evidence) -> bool:
    return item is (evidence.pod if evidence.subject is None else evidence.subject.item)


def _lead(code: str, item: Object, fault: Fault, evidence: Evidence) -> Lead:
    name = object_name(item, evidence.pod.namespace)
    is_asked = _is_asked(item, evidence)
    return Lead(
        code,
        object_name(item),
        f"{'it' if is_asked else name} {fault.state}",
        Certainty.SEEN,
        source=fault.source,
        key=object_key(item),
        rows=(Row.of(Label.REPORTED, fault.clause(name)),),
        in_headline=not isinstance(item, Node) or is_asked,
        facts=LeadFacts(evidence, item),
    )
