"""Decides which fixes can be trusted if the input is pasted text that omits some fields.

For example, `kubectl describe pod` does not print the pod's affinity. A fix that works in the
simulation could then still fail in the cluster, because of a rule that kschedx has not seen. Such a
fix counts as certain only if other facts rule that out. Otherwise the user is told how to save the
complete objects.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.edits.edit import Edit, Step
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.workloads import ReduceReplicas
from kschedx.advice.fix import Fix
from kschedx.diagnosis.diagnoses.scheduler.recorded_reasons import needed_resources
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.reported.agreement import gives_same_reasons
from kschedx.diagnosis.reported.gaps import (
    AFFINITY,
    OTHER_RULES,
    describe_missing_fields,
)
from kschedx.diagnosis.situation import LACKS_A_NODE
from kschedx.model.api.quantity import CPU, MEMORY
from kschedx.model.cluster.scheduling.placement import is_hard_spread
from kschedx.model.cluster.workloads.operators import find_object
from kschedx.model.cluster.workloads.ownership import template_owner, workload_kind
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.advice.remedies.diagnosis_steps.scheduler.usual_steps import (
    save_objects_step,
    usual_steps,
)

_LISTED_RESOURCES: Final = (CPU, MEMORY)
"""The resources whose requests `kubectl describe node` lists for each of the node's pods."""
_PROVABLE_EDITS: Final = frozenset(
    ("lower-request", "cap-request", "raise-max-pods", "uncordon", "remove-taint", "add-toleration")
) | {ReduceReplicas.code}
"""The codes of the edits that change no label, and no rule about labels."""


def is_provable_edit(edit: Edit, evidence: Evidence) -> bool:
    """Return whether the input could ever prove that an edit works, so that it is worth trying."""
    return edit.code in _PROVABLE_EDITS or not describe_missing_fields(
        evidence.pod, evidence.snapshot
    )


def is_certain(fix: Fix, evidence: Evidence) -> bool:
    """Return whether no unknown field can defeat the fix.

    A lone manual step counts as certain, because it promises nothing.

    The scheduler's recorded message is not proof enough. It has only the first filter that rejects
    each node, and the rules about other pods come last. Only the pods that already run can show
    what those rules allow.
    """
    pod = evidence.pod
    snapshot = evidence.snapshot
    recorded_message = evidence.message_agreement.recorded
    if not fix.is_simulated or any(_patches_unknown_field(step, snapshot) for step in fix.steps):
        return fix.codes == (ManualStep.code,)  # certain only if it is a lone manual step
    missing_fields = describe_missing_fields(pod, snapshot)
    if not missing_fields:
        return True

    if len(fix.edits) == 1 and isinstance(edit := fix.edits[0], ReduceReplicas):
        # Dropping exactly the waiting pods needs no scheduling. But the number of replicas must be
        # known, since a pod that the input lacks might be a running one.
        owner = template_owner(pod, snapshot)
        if owner is None or unknown.REPLICAS in snapshot.unknown_fields_of(owner):
            return False
        return edit.before == edit.after + (fix.trial.waiting_count or 1)

    # Spread rules have options that are not printed. A device claim shows only in the message, as
    # "still not schedulable" comes from the scheduler's plugin for devices.
    has_other_rules = (
        unknown.SPREAD in snapshot.unknown_fields_of(pod)
        or any(map(is_hard_spread, pod.spec.topology_spread_constraints))
        or any(volume.ephemeral for volume in pod.spec.volumes)
        or "still not schedulable" in recorded_message
    )
    lacks_only_affinities = missing_fields in ((AFFINITY,), (OTHER_RULES,))
    return (
        lacks_only_affinities
        and not (has_other_rules or fix.trial.evicted_pods)
        and _PROVABLE_EDITS.issuperset(fix.codes)
        and gives_same_reasons(recorded_message, evidence.attempt.message)
        and _is_proved_by_replicas(fix, evidence)
    )


def _is_proved_by_replicas(fix: Fix, evidence: Evidence) -> bool:
    """Return whether the ReplicaSet's other pods show that no affinity excludes the fix's nodes.

    The replicas all have the same rules. So a node that runs a replica meets those rules. And if
    two replicas share a node, no label of that node is the topology key of an anti-affinity between
    the replicas.
    """
    pod = evidence.attempt.pod
    nodes = evidence.cluster.nodes
    owner = pod.pod.metadata.controller
    if owner is None or not workload_kind(owner).holds_one_revision or not fix.trial.best_nodes:
        return False

    owner_key = f"{pod.pod.namespace}/{owner.name}"
    replicas_per_node: Counter[str] = Counter()
    for node_name, node in nodes.items():
        for other in node.pods:
            # `kubectl describe node` lists the names of the node's pods, but not their owners.
            if other.key.rpartition("-")[0] != owner_key:
                continue
            # That list includes requests that the pod's own text omits, such as an overhead.
            if any(
                other.requests.get(name) != pod.requests.get(name) for name in _LISTED_RESOURCES
            ):
                return False
            replicas_per_node[node_name] += 1

    # The label keys by which the replicas are shown not to repel each other.
    safe_keys: set[str] = set()
    for node_name, count in replicas_per_node.items():
        if count > 1:
            safe_keys.update(nodes[node_name].labels)
    target_nodes = list(fix.trial.best_nodes)
    if fix.trial.waiting_count:  # several pods wait, and may be spread over all nodes that fit
        target_nodes += fix.trial.lower_scoring_nodes or ()
    return all(
        replicas_per_node[name] and safe_keys and safe_keys.issuperset(nodes[name].labels)
        for name in target_nodes
    )


def _patches_unknown_field(step: Step, snapshot: Snapshot) -> bool:
    """Return whether a step patches an unknown field, so that it could fail or overwrite it."""
    target = step.target and find_object(step.target, snapshot)
    # The JSON pointer "/spec/affinity" becomes "spec.affinity.", to compare whole field names.
    paths = [f"{operation['path'][1:].replace('/', '.')}." for operation in step.patch]
    unknown_paths = snapshot.unknown_fields_of(target) if target else ()
    return any(path.startswith(f"{field}.") for path in paths for field in unknown_paths)


def steps_for_incomplete_input(fixes: Sequence[Fix], evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the advice to save the complete objects, if unknown fields leave the answer in doubt.

    If none of the `fixes` is certain, first yield the untested steps that usually help.
    """
    pod = evidence.pod
    snapshot = evidence.snapshot
    certainties = [is_certain(fix, evidence) for fix in fixes]
    if not all(certainties) or (
        evidence.situation in LACKS_A_NODE and describe_missing_fields(pod, snapshot)
    ):
        if not any(certainties):
            yield from usual_steps(evidence)
        yield save_objects_step(snapshot, needed_resources(pod, snapshot))
