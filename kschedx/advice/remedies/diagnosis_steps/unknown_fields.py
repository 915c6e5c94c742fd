"""Which fixes can be proved for a pod of pasted text, which lacks some of its fields."""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Edit, Step
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.workloads import ReduceReplicas
from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import save_step, usual_steps
from kschedx.diagnosis.explain.diagnoses.scheduler.recorded_reasons import needed_resources
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.reported.agreement import gives_same_reasons
from kschedx.diagnosis.explain.reported.gaps import (
    AFFINITY,
    OTHER_RULES,
    lacking,
)
from kschedx.diagnosis.explain.situation import LACKS_A_NODE
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.cluster.operators import find_object
from kschedx.model.cluster.ownership import template_owner, workload_kind
from kschedx.model.cluster.placement import is_hard
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.snapshot import Snapshot

_LISTED: Final = (CPU, MEMORY)
_PROVABLE: Final = frozenset(
    ("lower-request", "cap-request", "raise-max-pods", "uncordon", "remove-taint", "add-toleration")
) | {ReduceReplicas.code}
"""The edits that change no label, and no rule about labels."""


def may_offer(edit: Edit, evidence: Evidence) -> bool:
    """Return whether the input could ever prove an edit, so that the search should try it."""
    return edit.code in _PROVABLE or not lacking(evidence.pod, evidence.snapshot)


def is_certain(fix: Candidate, evidence: Evidence) -> bool:
    """Return whether no unknown field can defeat the fix. A manual step promises nothing.

    No message shows that. The scheduler records the first filter that rejects a node, and the rules
    about other pods come last. Only the pods that already run can show what these rules allow.
    """
    pod = evidence.pod
    snapshot = evidence.snapshot
    recorded = evidence.agreement.recorded
    if not fix.replayed or any(_is_blind(step, snapshot) for step in fix.steps):
        return fix.codes == (ManualStep.code,)
    if not (lacks := lacking(pod, snapshot)):
        return True
    if len(fix.edits) == 1 and isinstance(edit := fix.edits[0], ReduceReplicas):
        owner = template_owner(pod, snapshot)  # a pod that the input lacks might be a running one
        is_known = owner is not None and unknown.REPLICAS not in snapshot.unknown_fields_of(owner)
        return is_known and edit.before == edit.after + (fix.waiting_count or 1)
    # Spread rules have options that are not printed, and a device claim shows only in the message.
    has_other_rules = (
        unknown.SPREAD in snapshot.unknown_fields_of(pod)
        or any(map(is_hard, pod.spec.topology_spread_constraints))
        or any(volume.ephemeral for volume in pod.spec.volumes)
        or "still not schedulable" in recorded
    )
    return (
        lacks in ((AFFINITY,), (OTHER_RULES,))
        and not (has_other_rules or fix.evicts)
        and _PROVABLE.issuperset(fix.codes)
        and gives_same_reasons(recorded, evidence.attempt.message)
        and _replicas_prove(fix, evidence)
    )


def _replicas_prove(fix: Candidate, evidence: Evidence) -> bool:
    """Return whether the ReplicaSet's other pods show that no affinity excludes the fix's nodes.

    One on a node meets all rules there. Two on a node do not repel each other by any of its labels.
    """
    pod = evidence.attempt.pod
    nodes = evidence.cluster.nodes
    owner = pod.pod.metadata.controller
    if owner is None or not workload_kind(owner).holds_one_revision or not fix.nodes:
        return False
    replicas = [  # a table of a node's pods has their names, but not their owners
        (name, replica)
        for name, node in nodes.items()
        for replica in node.pods
        if replica.key.rpartition("-")[0] == f"{pod.pod.namespace}/{owner.name}"
    ]
    # The table counts what is not printed, such as an overhead.
    if any(
        replica.requests.get(r) != pod.requests.get(r) for _, replica in replicas for r in _LISTED
    ):
        return False
    counts = Counter(name for name, _ in replicas)
    keys = {key for name, count in counts.items() if count > 1 for key in nodes[name].labels}
    used = (*fix.nodes, *((fix.other_nodes or ()) if fix.waiting_count else ()))
    return all(counts[name] and keys and keys.issuperset(nodes[name].labels) for name in used)


def _is_blind(step: Step, snapshot: Snapshot) -> bool:
    """Return whether a step patches an unknown field, so that it could fail or overwrite it."""
    item = step.target and find_object(step.target, snapshot)
    paths = [f"{operation['path'][1:].replace('/', '.')}." for operation in step.patch]
    lacks = snapshot.unknown_fields_of(item) if item else ()
    return any(path.startswith(f"{lack}.") for path in paths for lack in lacks)


def steps_without_proof(found: Sequence[Candidate], evidence: Evidence) -> Iterator[ManualStep]:
    """Yield how to get a tested answer, if one is lacking, and the usual steps if all are."""
    pod = evidence.pod
    snapshot = evidence.snapshot
    certain = [is_certain(each, evidence) for each in found]
    if not all(certain) or (evidence.situation in LACKS_A_NODE and lacking(pod, snapshot)):
        if not any(certain):
            yield from usual_steps(evidence)
        yield save_step(snapshot, needed_resources(pod, snapshot))
