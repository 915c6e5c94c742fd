"""Decides whether kschedx can trust its own result for a pod if the input lacks some fields.

Pasted output of `kubectl describe pod` does not show the pod's affinity, for example. kschedx's
simulation of the scheduler, the "replay", may then be wrong. It is trusted mainly if it gives the
same reasons as the message that the real scheduler has recorded in the pod. Otherwise, `gap_in`
returns an `InputGap`, which tells the user what is missing.
"""

import re
from collections.abc import Iterable
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.base.words import format_count, join_few_names
from kschedx.diagnosis.reported.agreement import gives_same_reasons, parse_fit_error
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import SELECTED_NODE, PersistentVolumeClaim
from kschedx.model.ecosystem.scheduler_advice import PINNED_REASON, SELECTOR_REASON
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.events import event_subjects
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.attempt import Attempt

AFFINITY: Final = "the pod's affinity"
OTHER_RULES: Final = "the rules of other pods"
_FIELD_DESCRIPTIONS: Final[frozendict[type[Object], dict[str, str]]] = frozendict() | {
    Pod: {
        unknown.CONTAINERS: "the pod's containers",
        unknown.INIT_CONTAINERS: "the pod's init containers",
        unknown.NODE_SELECTOR: "the pod's nodeSelector",
        unknown.TOLERATIONS: "the pod's tolerations",
        unknown.VOLUMES: "the pod's volumes",
        unknown.GROUP: "the pod's group",
        unknown.AFFINITY: AFFINITY,
    },
    Node: {
        unknown.LABELS: "the nodes' labels",
        unknown.TAINTS: "the nodes' taints",
        unknown.ALLOCATABLE: "the nodes' resources",
        unknown.NODE_PODS: "the nodes' pods",
    },
}
"""The fields that matter most for scheduling, with the words for each, in the order of mention."""
_REASONS_FROM_MISSING_FIELDS: Final = (
    (unknown.ALLOCATABLE, "Insufficient"),
    (unknown.LABELS, "didn't match"),
)
"""Fields of a node, each with the reason that a replay gives just because the field is missing."""
OTHER_NODES: Final = ("the other nodes",)
"""The value of `InputGap.lacking` if the input's node count differs from the scheduler's."""


class InputGap(Record):
    """The reason why the known fields give no answer about a pod."""

    lacking: tuple[str, ...]
    """What the input lacks, in words."""
    consequence: str
    """The sentence for the user on what the input lacks, and what therefore was not checked."""
    resources: str = ""
    """What `kubectl get` must fetch to close the gap; empty for the kinds that any replay needs."""
    matches_no_node: bool = False
    """Whether the recorded message proves that the unknown node affinity excludes all nodes."""
    obstacle_clause: str = ""
    """A cause that the replay finds nevertheless, as a clause; empty if there is none."""

    @classmethod
    def of(cls, lacks: tuple[str, ...], resources: str = "", recorded: str = "") -> Self:
        """Return a gap with the standard sentence. `recorded` is the scheduler's message."""
        text = f"{_describe_missing_input(lacks, recorded)}, so the cause was not checked"
        return cls(lacks, text, resources)


def _describe_missing_input(lacks: tuple[str, ...], recorded: str) -> str:
    """Return a clause such as "the input lacks the pod's tolerations".

    Saying that the pod's affinity is missing would suggest that it has one. So the clause does that
    only if the scheduler's `recorded` message shows an affinity.
    """
    has_affinity = re.search(f"match pod (?:anti-)?affinity|{PINNED_REASON}", recorded)
    to_mention = [lack for lack in lacks if has_affinity or lack != AFFINITY]
    if not to_mention:
        return "the input does not show whether the pod has an affinity"
    return f"the input lacks {join_few_names(to_mention)}"


def describe_missing_fields(pod: Pod, snapshot: Snapshot) -> tuple[str, ...]:
    """Return words for the main fields that a replay of the pod needs and the input lacks."""
    unknown_in_pod = snapshot.unknown_fields_of(pod)
    unknown_in_nodes = snapshot.coverage.unknown_fields_in(Node)
    missing = [text for path, text in _FIELD_DESCRIPTIONS[Pod].items() if path in unknown_in_pod]
    if unknown.CONTAINERS in unknown_in_pod and unknown.VOLUMES in unknown_in_pod:
        missing = ["the pod's spec"]
    elif unknown.AFFINITY in unknown_in_pod:
        # Text without the affinity does not show either which init containers are sidecars, or
        # what overhead a RuntimeClass adds.
        if pod.spec.init_containers:
            missing.append("its sidecars")
        elif pod.spec.runtime_class_name:
            missing.append("its overhead")
    missing += [
        text for path, text in _FIELD_DESCRIPTIONS[Node].items() if path in unknown_in_nodes
    ]
    if not missing and snapshot.coverage.unknown_fields_in(Pod):
        return (OTHER_RULES,)
    return tuple(missing)


def has_all_node_fields(snapshot: Snapshot) -> bool:
    """Return whether the input has all fields of its nodes that decide a replay."""
    return snapshot.coverage.unknown_fields_in(Node).isdisjoint(_FIELD_DESCRIPTIONS[Node])


def gap_in(attempt: Attempt, snapshot: Snapshot) -> InputGap | None:
    """Return why a simulated attempt cannot be trusted for the real pod; None if it can.

    An unknown field may reject any node. So once nodes are evaluated, only the scheduler's recorded
    message can confirm the attempt.
    """
    pod = attempt.pod.pod
    lacks = describe_missing_fields(pod, snapshot)
    if not lacks:
        return None
    indispensable = {unknown.CONTAINERS, unknown.INIT_CONTAINERS, unknown.GROUP}
    if indispensable & snapshot.unknown_fields_of(pod):
        return InputGap.of(lacks)

    condition = pod.condition("PodScheduled")
    recorded = condition.message if condition is not None else ""
    parsed = parse_fit_error(recorded)
    # If the pod is not tried at all, or a node is already chosen, the unknown rules do not matter.
    if attempt.pre_enqueue_rejection or (
        parsed is None and _has_chosen_node(event_subjects([pod], snapshot))
    ):
        return None
    if not recorded:
        # Neither do they if the pod is rejected before any node is checked.
        if attempt.prefilter_rejection and not any(volume.ephemeral for volume in pod.spec.volumes):
            return None
        return InputGap.of(lacks)

    if gives_same_reasons(recorded, attempt.message):
        return _gap_despite_same_reasons(attempt, recorded, lacks, snapshot)
    node_count = len(snapshot.all(Node))
    if parsed is not None and parsed.node_count != node_count:
        text = (
            f"the input has {format_count(node_count, 'node')}, "
            f"and the message counts {parsed.node_count}"
        )
        return InputGap(OTHER_NODES, text)
    # The affinity comes first in `lacks` only if the pod's other main fields are all known.
    if lacks[0] == AFFINITY and _matches_no_node(recorded) and has_all_node_fields(snapshot):
        text = f"the input lacks {AFFINITY}, so it does not show which rule the nodes fail"
        return InputGap(lacks, text, matches_no_node=True)
    return InputGap(
        lacks, f"{_describe_missing_input(lacks, recorded)}, and a replay gives other reasons"
    )


def _gap_despite_same_reasons(
    attempt: Attempt, recorded: str, lacks: tuple[str, ...], snapshot: Snapshot
) -> InputGap | None:
    """Return a gap if the replay may agree with the recorded message only by chance."""
    unknown_in_nodes = snapshot.coverage.unknown_fields_in(Node)
    for path, reason in _REASONS_FROM_MISSING_FIELDS:
        if path in unknown_in_nodes and reason in recorded:
            return InputGap.of(lacks)
    parsed = parse_fit_error(recorded)
    if _preempts_alike(attempt, parsed.preemption_text if parsed else ""):
        return None
    return InputGap.of(("the priorities and rules of other pods",))


def _matches_no_node(recorded: str) -> bool:
    """Return whether the message has no other reason than the pod's rules for node labels."""
    parsed = parse_fit_error(recorded)
    if parsed is None or not parsed.node_count_by_reason:
        return False
    # "didn't satisfy plugin(s) [NodeAffinity]" counts the nodes that a pinned pod has skipped.
    reasons = [reason for reason in parsed.node_count_by_reason if "[NodeAffinity]" not in reason]
    return bool(reasons) and all(re.search(SELECTOR_REASON, reason) for reason in reasons)


def _preempts_alike(attempt: Attempt, recorded_tail: str) -> bool:
    """Return whether the replay agrees with the end of the recorded message, about preemption.

    If it does not, other pods have priorities or rules that the input does not show.
    """
    replay_evicts = attempt.preemption is not None and bool(attempt.preemption.candidates)
    recorded_dry_run = parse_fit_error(recorded_tail.partition("preemption: ")[2])
    replayed_dry_run = attempt.message.partition("preemption: ")[2]
    if recorded_dry_run is None:
        return not (replay_evicts and "preemption: " in recorded_tail)
    # "Preemption is not helpful" and "No preemption victims" are left out. The other reasons say
    # why a node rejects the pod even after evictions.
    all_reasons = recorded_dry_run.node_count_by_reason or ()
    after_evictions = (reason for reason in all_reasons if "reemption" not in reason)
    return not replay_evicts and all(reason in replayed_dry_run for reason in after_evictions)


def _has_chosen_node(items: Iterable[Object]) -> bool:
    """Return whether the scheduler has picked a node for one of the claims among `items`.

    The pod then waits for the claim's volume, and gets no message meanwhile.
    """
    claims = (item for item in items if isinstance(item, PersistentVolumeClaim))
    return any(SELECTED_NODE in claim.metadata.annotations for claim in claims)
