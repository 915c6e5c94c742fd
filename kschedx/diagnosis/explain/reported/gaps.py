"""What an input leaves out about a pod, and whether a replay holds in spite of that."""

import re
from collections.abc import Iterable
from typing import Final, Self

from kschedx.base.record import Record
from kschedx.base.words import format_count, join_few_names
from kschedx.diagnosis.explain.reported.agreement import gives_same_reasons, parse_fit_error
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
_WORDS: Final[dict[type[Object], dict[str, str]]] = {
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
"""The fields that decide most, in the order in which an answer names them."""
_DECIDES: Final = ((unknown.ALLOCATABLE, "Insufficient"), (unknown.LABELS, "didn't match"))
"""The fields of a node whose mere absence makes a replay give a reason."""
OTHER_NODES: Final = ("the other nodes",)


class Gap(Record):
    """The reason why the known fields give no answer about a pod."""

    lacking: tuple[str, ...]
    """What the input lacks, in words."""
    consequence: str
    """The text of the Unsure row, on what kschedx can therefore not do."""
    resources: str = ""
    """The resources that `kubectl get` must print to close the gap; empty for those of a replay."""
    matches_no_node: bool = False
    """Whether the recorded message proves that the unknown node affinity excludes all nodes."""
    obstacle: str = ""
    """A cause that the replay finds nevertheless, as a clause; empty if there is none."""

    @classmethod
    def of(cls, lacks: tuple[str, ...], resources: str = "", recorded: str = "") -> Self:
        text = f"{_input_lacks(lacks, recorded)}, so the cause was not checked"
        return cls(lacks, text, resources)


def _input_lacks(lacks: tuple[str, ...], recorded: str) -> str:
    """Return a clause that suggests an affinity only if the recorded message shows one."""
    has_one = re.search(f"match pod (?:anti-)?affinity|{PINNED_REASON}", recorded)
    others = [lack for lack in lacks if has_one or lack != AFFINITY]
    if not others:
        return "the input does not show whether the pod has an affinity"
    return f"the input lacks {join_few_names(others)}"


def lacking(pod: Pod, snapshot: Snapshot) -> tuple[str, ...]:
    """Return, in words, the most decisive fields that are unknown for this pod's replay."""
    of_pod = snapshot.unknown_fields_of(pod)
    of_nodes = snapshot.unknown_fields_in(Node)
    words = [text for path, text in _WORDS[Pod].items() if path in of_pod]
    if unknown.CONTAINERS in of_pod and unknown.VOLUMES in of_pod:
        words = ["the pod's spec"]
    elif unknown.AFFINITY in of_pod and (pod.spec.init_containers or pod.spec.runtime_class_name):
        words.append("its sidecars" if pod.spec.init_containers else "its overhead")
    words += [text for path, text in _WORDS[Node].items() if path in of_nodes]
    return (OTHER_RULES,) if not words and snapshot.unknown_fields_in(Pod) else tuple(words)


def has_whole_nodes(snapshot: Snapshot) -> bool:
    """Return whether the input has all fields of its nodes that decide a replay."""
    return snapshot.unknown_fields_in(Node).isdisjoint(_WORDS[Node])


def gap_in(attempt: Attempt, snapshot: Snapshot) -> Gap | None:
    """Return why an attempt says nothing about the real pod; None if it does.

    An unknown field may reject any node. So only the recorded message can confirm an attempt.
    """
    pod = attempt.pod.pod
    lacks = lacking(pod, snapshot)
    if not lacks:
        return None
    condition = pod.condition("PodScheduled")
    recorded = condition.message if condition is not None else ""
    if {unknown.CONTAINERS, unknown.INIT_CONTAINERS, unknown.GROUP} & snapshot.unknown_fields_of(
        pod
    ):
        return Gap.of(lacks)
    parsed = parse_fit_error(recorded)
    count = len(snapshot.all(Node))
    if attempt.held or (parsed is None and _has_chosen_node(event_subjects([pod], snapshot))):
        return None
    if not recorded:
        if attempt.prefilter and not any(volume.ephemeral for volume in pod.spec.volumes):
            return None
        return Gap.of(lacks)
    if gives_same_reasons(recorded, attempt.message):
        if any(
            text in recorded for path, text in _DECIDES if path in snapshot.unknown_fields_in(Node)
        ):
            return Gap.of(lacks)
        is_same = _preempts_alike(attempt, parsed.tail if parsed else "")
        return None if is_same else Gap.of(("the priorities and rules of other pods",))
    if parsed is not None and parsed.node_count != count:
        nodes = (
            f"the input has {format_count(count, 'node')}, "
            f"and the message counts {parsed.node_count}"
        )
        return Gap(OTHER_NODES, nodes)
    if lacks[0] == AFFINITY and _matches_no_node(recorded) and has_whole_nodes(snapshot):
        text = f"the input lacks {AFFINITY}, so it does not show which rule the nodes fail"
        return Gap(lacks, text, matches_no_node=True)
    return Gap(lacks, f"{_input_lacks(lacks, recorded)}, and a replay gives other reasons")


def _matches_no_node(recorded: str) -> bool:
    """Return whether the message has no other reason than the pod's rules for node labels."""
    parsed = parse_fit_error(recorded)
    reasons = {
        reason for reason in (parsed and parsed.reasons) or () if "[NodeAffinity]" not in reason
    }
    return bool(reasons) and all(re.search(SELECTOR_REASON, reason) for reason in reasons)


def _preempts_alike(attempt: Attempt, recorded: str) -> bool:
    """Return whether the part on preemption shows no priority or rule that the replay lacks."""
    evicts = attempt.preemption is not None and bool(attempt.preemption.candidates)
    dry_run = parse_fit_error(recorded.partition("preemption: ")[2])
    replayed = attempt.message.partition("preemption: ")[2]
    if dry_run is None:
        return not (evicts and "preemption: " in recorded)
    after_evictions = (reason for reason in dry_run.reasons or () if "reemption" not in reason)
    return not evicts and all(reason in replayed for reason in after_evictions)


def _has_chosen_node(items: Iterable[Object]) -> bool:
    """Return whether the scheduler has picked a node, and waits for a volume without any event."""
    claims = (item for item in items if isinstance(item, PersistentVolumeClaim))
    return any(SELECTED_NODE in claim.metadata.annotations for claim in claims)
