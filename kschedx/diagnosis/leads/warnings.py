"""Turns the Warning events and failing conditions of objects around a stuck pod into leads.

A "lead" is a finding that may explain why the pod is stuck. The leads here are only what the
cluster itself reports, such as a Warning on the pod's claim, or a node that is not Ready. A lead
with `is_in_headline` may appear in the answer's first sentence.
"""

from collections.abc import Collection, Iterable, Iterator

from kschedx.base.record import replace
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.leads.certainty import Certainty
from kschedx.diagnosis.leads.lead import Lead, LeadFacts
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.other_object import OtherObject
from kschedx.model.cluster.status.health import Fault, fault_of
from kschedx.model.cluster.status.surroundings import present_warnings, warning_fault
from kschedx.model.cluster.wording.names import object_key, object_name
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.snapshot.events import FAILED_CREATE
from kschedx.rows.row import Label, Row


def reported_faults(
    items: Iterable[Object], evidence: Evidence, quoted: Collection[Origin | None] = ()
) -> Iterator[Lead]:
    """Yield a lead for each failing condition and each current Warning of the objects.

    `quoted` has the sources of the events that the answer already quotes. These are left out.
    """
    # If the API server refuses a workload's pods, FailedCreate only repeats the diagnosis.
    is_refused = evidence.subject is not None and evidence.subject.state.not_created
    for item in items:
        # Conditions count only for kinds that kschedx does not model. Those of a known kind, such
        # as a Deployment, only repeat the symptom.
        fault = fault_of(item, evidence.cluster) if isinstance(item, OtherObject) else None
        if fault is not None:
            yield _lead_from_fault("condition", item, fault, evidence)
        for event in present_warnings(item, evidence.cluster):
            if event.source in quoted or (event.reason == FAILED_CREATE and is_refused):
                continue
            lead = _lead_from_fault(
                "warning", item, warning_fault(event, evidence.cluster), evidence
            )
            row = Row.of(Label.REPORTED, event.summary(evidence.cluster.calendar))
            yield replace(lead, rows=(row,)) if _is_asked_about(item, evidence) else lead


def unready_node_leads(evidence: Evidence) -> Iterator[Lead]:
    """Yield a lead if the pod does not start, and its node reports that it is not Ready.

    A node that only lacks its network is left to the lead about the network plugin.
    """
    progress = evidence.start_progress
    node = evidence.snapshot.get(Node, evidence.pod.spec.node_name)
    if node is None or progress is None:
        return
    if progress.node_ready_status != "False" or progress.is_starting_normally:
        return
    has_symptom = progress.container is not None or progress.setup_failure is not None
    if has_symptom and not node.lacks_network and (fault := fault_of(node, evidence.cluster)):
        lead = _lead_from_fault("condition", node, fault, evidence)
        yield replace(lead, subject=f"Node {node.name}", is_in_headline=True)


def _is_asked_about(item: Object, evidence: Evidence) -> bool:
    """Return whether `item` is the pod or the workload that the user asks about."""
    return item is (evidence.pod if evidence.subject is None else evidence.subject.item)


def _lead_from_fault(code: str, item: Object, fault: Fault, evidence: Evidence) -> Lead:
    name = object_name(item, evidence.pod.namespace)
    is_asked_about = _is_asked_about(item, evidence)
    return Lead(
        code,
        object_name(item),
        f"{'it' if is_asked_about else name} {fault.state}",
        Certainty.SEEN,
        source=fault.source,
        subject_key=object_key(item),
        rows=(Row.of(Label.REPORTED, fault.clause(name)),),
        is_in_headline=not isinstance(item, Node) or is_asked_about,
        facts=LeadFacts(evidence, item),
    )
