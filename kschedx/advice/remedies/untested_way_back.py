"""Proposes to take back the last revision, if only the cluster's own message blames it.

Without the nodes, no simulation can test that. The values are real all the same, since they are
those of the last revision that ran, and the commands are those of a tested fix.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.host_network import DropHostPort
from kschedx.advice.edits.put_parts_back import PutPartsBack
from kschedx.advice.edits.rollback import UndoRollout
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.put_back import leaves_too_little
from kschedx.advice.remedies.roll_back import rollback_edits, untested_rollback
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trial import Proof, Trial
from kschedx.base.record import replace
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.history.culprit import Culprit
from kschedx.diagnosis.investigation import Investigation
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.workloads.revisions import previous_revision
from kschedx.model.cluster.workloads.template_parts import TemplateChange, TemplatePart
from kschedx.rows.row import Label, Row, not_simulated_row

_STILL_USEFUL: Final = (RemedyKind.CREATE_MISSING, RemedyKind.STRATEGY)
"""The kinds of untested advice that let the new revision run as it is."""


def with_untested_ways_back(
    candidates: Sequence[Fix], investigation: Investigation, pod: Pod
) -> list[Fix]:
    """Return the ways back, and those candidates that they do not replace.

    They replace general advice, such as "Lower the pod's request", and any other rollback. `pod`
    is the waiting pod, or the one that the workload would create.
    """
    culprit = investigation.culprit
    change = investigation.obstacle_search.change
    if culprit is None or change is None:
        return list(candidates)
    evidence = investigation.evidence
    parts = culprit.reported_parts
    ways_back = list(_rollback(change.workload, investigation, pod))
    is_corrected = any(edit.corrects_misspelling for fix in candidates for edit in fix.edits)
    if not is_corrected:
        ways_back += _put_back(culprit, change, evidence)
    if not ways_back:
        return list(candidates)

    if evidence.snapshot.lacks_rest_of_cluster:  # the user cannot save more
        candidates = [fix for fix in candidates if not fix.asks_for_more_input]
    # Only the user knows whether a new claim should be created or dropped, so that advice stays.
    if evidence.subject is None and any(part.volume for part in parts):
        return [*(fix for fix in candidates if not fix.asks_for_more_input), *ways_back]
    return [*ways_back, *(fix for fix in candidates if not _is_replaced(fix))]


def _is_replaced(fix: Fix) -> bool:
    if any(isinstance(edit, UndoRollout) for edit in fix.all_edits):
        return True
    step = fix.manual_step
    if step is None or step.asks_for_more_input:
        return False
    return step.remedy not in _STILL_USEFUL or step.command.has_placeholder


def _rollback(workload: Workload, investigation: Investigation, pod: Pod) -> Iterator[Fix]:
    """Yield the rollback, if it leads to the revision that has worked."""
    snapshot = investigation.evidence.snapshot
    undo = UndoRollout.of(workload, snapshot) if isinstance(workload, Rollable) else None
    working = investigation.obstacle_search.working_revision
    if undo and previous_revision(workload, snapshot) is working:
        edits = rollback_edits(undo, pod, workload, snapshot)
        yield replace(untested_rollback(edits), repairs_cause=True)


def _put_back(culprit: Culprit, change: TemplateChange, evidence: Evidence) -> Iterator[Fix]:
    """Yield the fix that takes back only the blamed parts, if it can be written."""
    edits = _without_new_host_ports(culprit.reported_parts, change)
    kind = None
    if not edits:
        edit = PutPartsBack.of_parts(culprit.reported_parts, change)
        if edit is None or leaves_too_little(edit, evidence):
            return
        edits = (edit,)
        if edit.proviso:  # it gives up something that the new revision may need
            kind = RemedyKind.ROLLBACK
    # With further changes that may be in the way, a rollback is likelier to work, and comes first.
    fix = Fix(
        edits,
        trial=Trial(Proof.UNTESTED),
        remedy_kind_override=kind,
        repairs_cause=not culprit.untested_text,
    )
    if culprit.untested_text:
        fix = fix.with_rows(Row(Label.UNSURE, "whether its other changes are in the way too"))
    yield fix.with_rows(not_simulated_row("the new revision goes on without that change"))


def _without_new_host_ports(parts: Sequence[TemplatePart], change: TemplateChange) -> Edits:
    """Return the edits that drop the host ports, if the parts have only added such ports.

    The container's ports then stay, because a Service or a probe may use their names.
    """
    spec = change.workload.template.spec
    if spec.host_network or any(part.paths[0][-1] != "ports" for part in parts):
        return ()
    earlier = change.workload_without(parts).template.spec
    if any(port.host_port for container in containers_of(earlier) for port in container.ports):
        return ()  # a changed host port goes back to its earlier number
    ports = (port for container in containers_of(spec) for port in container.ports)
    return tuple(
        DropHostPort(port.host_port, port.protocol or "TCP") for port in ports if port.host_port
    )
