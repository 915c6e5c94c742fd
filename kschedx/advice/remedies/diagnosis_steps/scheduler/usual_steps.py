"""The advice that rests on the scheduler's recorded message, and the step to read more objects."""

import re
from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.manual import ManualStep, reading_step, saving_step
from kschedx.advice.kubectl import checks
from kschedx.advice.remedies.diagnosis_steps.own_spec import toleration_diff, with_lower_requests
from kschedx.base.record import replace
from kschedx.diagnosis.explain.diagnoses.scheduler.recorded_reasons import (
    beyond_every_node,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.reported.recorded import RecordedMessage
from kschedx.model.api.node import UNSCHEDULABLE, Node
from kschedx.model.cluster.printed_commands import kubectl
from kschedx.model.ecosystem.scheduler_advice import (
    CORDON_REASON,
    EXCLUDED,
    NOT_MEANT,
    OWN_NODES,
    SELECTOR_REASON,
    TOO_LARGE,
    TOO_LARGE_IF_PINNED,
    USUAL,
)
from kschedx.model.snapshot import unknown_fields as unknown
from kschedx.model.snapshot.kinds import ALL, find_kind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.placement import NodeCordoned, UntoleratedTaint

_MAX_STEPS: Final = 2


def usual_steps(evidence: Evidence) -> Iterator[ManualStep]:
    """Yield what usually helps on the nodes that the pod is meant for, the likeliest first."""
    recorded = evidence.recorded
    if recorded is None:
        return
    steps: dict[str, ManualStep] = {}
    spec = evidence.pod.spec
    selected = spec.node_selector and evidence.target_pools.access.selected
    # Taints are checked before the selector, so the nodes of other pools count as tainted.
    has_own_pool = (spec.node_selector or spec.required_nodes) and any(
        recorded.rank(reason) == OWN_NODES for reason in recorded.reasons
    )
    for reason in recorded.by_weight:
        rank = recorded.rank(reason)
        is_taint = rank == EXCLUDED and not re.search(SELECTOR_REASON, reason.text)
        is_beside = steps and (rank == NOT_MEANT or (is_taint and has_own_pool))
        is_met = steps and selected and re.search(SELECTOR_REASON, reason.text)
        is_futile = re.search(CORDON_REASON, reason.text) and _fits_no_cordoned_node(evidence)
        if is_beside or is_met or is_futile:
            continue
        if step := _step(reason.text, recorded, evidence):
            steps.setdefault(step.action, step)
    yield from list(steps.values())[:_MAX_STEPS]


def _fits_no_cordoned_node(evidence: Evidence) -> bool:
    """Return whether the input has cordoned nodes, and each rejects the pod for another cause too.

    The scheduler's message has only the first cause for each node, so it hides the others.
    """
    cordoned = [node for node, _ in evidence.causes.on_nodes(NodeCordoned)]
    for node in cordoned:
        if all(map(_is_cordon, evidence.causes.by_node[node])):
            return False
    return bool(cordoned)


def _is_cordon(cause: Cause) -> bool:
    if isinstance(cause, UntoleratedTaint):
        return cause.key == UNSCHEDULABLE.key
    return isinstance(cause, NodeCordoned)


def _step(reason: str, recorded: RecordedMessage, evidence: Evidence) -> ManualStep | None:
    found = ((row, re.search(row.pattern, reason)) for row in USUAL)
    usual, match = next((pair for pair in found if pair[1]), (None, None))
    if usual is None or match is None:
        return None
    action = match.expand((recorded.is_pinned and usual.if_pinned) or usual.action)
    resource = reason.removeprefix("Insufficient ")
    if "/" not in resource and resource in beyond_every_node(recorded, evidence):
        action = (TOO_LARGE_IF_PINNED if recorded.is_pinned else TOO_LARGE).format(resource)
    command = _command(usual.shows.split(), evidence)
    step = reading_step(action, command, look_for=usual.look_for)
    if not command:
        step = step.with_check(checks.warnings("", "those of the nodes and of an autoscaler"))
    if taint := match.groupdict().get("taint"):
        step = replace(step, diff=toleration_diff(evidence, taint))
    elif not usual.only_reads and evidence.attempt.pod.spec_requests.get(resource):
        step = with_lower_requests(step, {resource: None}, evidence)
    return step if usual.only_reads else replace(step, result="the pod may then get a node")


def _command(words: list[str], evidence: Evidence) -> str:
    """Return the command that shows more; empty if the input has its output."""
    snapshot = evidence.snapshot
    pod = evidence.pod
    kind = find_kind("".join(words[1:2]))
    has_nodes = snapshot.all(Node) and unknown.TAINTS not in snapshot.unknown_fields_in(Node)
    if kind is None or (kind.type is Node and has_nodes):
        return ""
    is_guessed = pod.key == f"default/{unknown.UNNAMED}"
    is_placed = is_guessed or checks.EVERYWHERE in words
    namespace = ("-n", pod.namespace) if kind.namespaced and not is_placed else ()
    return kubectl(*words, *namespace)


def save_step(snapshot: Snapshot, resources: str = "nodes,pods") -> ManualStep:
    """Return the step that adds missing objects to the input, and replaces the incomplete ones."""
    listed = resources.split(",")
    partial = {kind for kind, _ in snapshot.unknown}
    names = (
        (*kind.short, kind.plural)
        for kind in ALL
        if kind.type_if_loaded in partial and not kind.custom
    )
    resources = ",".join((*listed, *(name[0] for name in names if set(name).isdisjoint(listed))))
    action = (
        "Save the missing objects, and read them with another -f more.json, for a tested answer"
    )
    return saving_step(action, resources)
