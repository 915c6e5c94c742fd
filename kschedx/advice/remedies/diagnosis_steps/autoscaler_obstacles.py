"""The manual step for a Pending pod for which the autoscaler cannot add a node.

The obstacle is a limit, a cloud quota, a lack of machines, unready nodes or a fault. For example, a
node group is at its maximum size, and the step is to raise that. A `ScaleUpReport` says what the
autoscaler would do: its `forecast` comes from a replay, and its `event`, if there is one, from the
autoscaler itself. `table.py` maps the diagnosis to the public function here.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.autoscaler import status_command
from kschedx.advice.edits.manual import NO_FIX, ManualStep
from kschedx.advice.remedies.autoscaler.pools import has_pool_fix, pool_fixes
from kschedx.advice.remedies.diagnosis_steps.common_steps import advise_waiting
from kschedx.advice.remedies.new_nodes.manual import (
    with_cloud_quota_advice,
    with_node_pool_diff,
    with_pool_maximum_command,
)
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.diagnoses.capacity.at_maximum import (
    OBSTACLE_STEPS,
    AutoscalerHeldBack,
    scale_up_of,
)
from kschedx.diagnosis.diagnoses.capacity.lacks_room import (
    shortage_of,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.cluster.status.events import events_of
from kschedx.model.cluster.status.needs import GIVE_UP_SECONDS
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import describe_command, kubectl
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.node_groups import KARPENTER
from kschedx.replay.autoscalers.reasons import Why
from kschedx.replay.autoscalers.scale_up import Obstacle
from kschedx.replay.simulate.effect import StopCode

_LOOK_FOR: Final = frozendict() | {
    Obstacle.LIMIT: "which limit is reached",
    Obstacle.QUOTA: "the cloud's error",
    Obstacle.NO_MACHINE: "the cloud's error",
    Obstacle.NOT_READY: "unready and unregistered nodes",
    Obstacle.FAULT: "the last error",
}
"""For each obstacle, what to look for in the output of the command that confirms it."""

_KARPENTER_FAULTS: Final = frozendict() | {
    Why.ONCE_READY: "Repair the NodeClass of {group}, so that it is ready",
    Why.NEVER_JOINED: (
        "Check the image, user data, role and network in the NodeClass, and undo a recent change"
    ),
}
"""The action for each fault of Karpenter that has a known repair."""


def autoscaler_held_back_steps(
    diagnosis: AutoscalerHeldBack, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the step that removes the autoscaler's obstacle, unless a tested fix covers that."""
    scale_up = scale_up_of(evidence)
    obstacle = diagnosis.obstacle
    if has_pool_fix(evidence):
        return
    if obstacle == Obstacle.LIMIT and _higher_maximum_was_tried(evidence):
        return  # the search has found no higher maximum that helps
    confirm = _confirming_command(diagnosis, scale_up, evidence)
    if obstacle == Obstacle.NOT_READY and _may_recover_soon(evidence):
        wait = advise_waiting("Wait a few minutes, as all nodes are Ready")
        yield replace(wait, confirm_command=confirm, look_for="machines that do not register")
        return

    is_fault = obstacle in (Obstacle.NOT_READY, Obstacle.FAULT)
    remedy = RemedyKind.REPAIR_COMPONENT if is_fault else RemedyKind.RAISE_LIMIT
    if obstacle == Obstacle.NO_MACHINE and diagnosis.autoscaler != KARPENTER:
        remedy = RemedyKind.NEW_POOL  # a node group has one instance type
    step = ManualStep(
        _describe_action(diagnosis, scale_up, evidence),
        confirm_command=confirm,
        look_for=_LOOK_FOR[Obstacle(obstacle)],
        expected_result=f"{diagnosis.autoscaler} can add a node at its next try",
        remedy=remedy,
        repairs_cause=True,
    )
    if obstacle == Obstacle.FAULT and _known_fault(scale_up) is None:
        # No repair is known, so the step only says where to look.
        step = replace(
            step, notes=(NO_FIX,), expected_result="", makes_change=False, is_always_shown=True
        )
    if any(fixes.limit_hit for fixes in pool_fixes(evidence).values()):
        step = replace(step, why_untested="the search for a value that is enough was cut short")
    event_is_about_group = scale_up.event is not None and not scale_up.event.is_cluster_limit
    if obstacle == Obstacle.LIMIT and event_is_about_group and _only_pool_without_room(evidence):
        step = with_pool_maximum_command(step, shortage_of(evidence).closest_node, evidence)
    step = with_node_pool_diff(step, scale_up, evidence)
    yield with_cloud_quota_advice(step, scale_up, evidence)


def _confirming_command(
    diagnosis: AutoscalerHeldBack, scale_up: ScaleUpReport, evidence: Evidence
) -> CommandLine:
    """Return the command that shows the obstacle in the autoscaler's status or the pod's events."""
    obstacle = diagnosis.obstacle
    if diagnosis.autoscaler == KARPENTER and (not scale_up.event or obstacle == Obstacle.FAULT):
        return kubectl("describe", "nodepools,nodeclaims")
    if scale_up.event is None or obstacle in (Obstacle.NOT_READY, Obstacle.FAULT):
        return status_command(evidence.cluster)
    return describe_command(evidence.pod)


def _may_recover_soon(evidence: Evidence) -> bool:
    """Return whether all nodes are Ready, and the pod has waited less than a node may take."""
    is_recent = (evidence.waited_seconds or 0) <= GIVE_UP_SECONDS
    nodes = evidence.cluster.nodes.values()
    # `readiness` is the status of a node's Ready condition.
    return is_recent and {view.node.readiness for view in nodes} == {"True"}


def _known_fault(scale_up: ScaleUpReport) -> Why | None:
    """Return Karpenter's fault if it has a known repair, and otherwise None."""
    nearest = scale_up.forecast.likeliest_group
    cause = scale_up.forecast.new_node_problem or (nearest.reason if nearest else None)
    return cause.kind if cause is not None and cause.kind in _KARPENTER_FAULTS else None


def _describe_action(
    diagnosis: AutoscalerHeldBack, scale_up: ScaleUpReport, evidence: Evidence
) -> str:
    """Return the instruction that removes the obstacle, with the name of the group if known."""
    template = OBSTACLE_STEPS[Obstacle(diagnosis.obstacle)]
    # `scale_up.group_noun` is the autoscaler's word for a group: "NodePool" or "node group".
    group = f"a {scale_up.group_noun} that suits the pod"
    if scale_up.event is None and scale_up.nearest is not None:
        group = f"{scale_up.group_noun} {scale_up.nearest.name}"
    elif diagnosis.autoscaler != KARPENTER and (name := _only_pool_without_room(evidence)):
        group = f"{scale_up.group_noun} {name}, or of another one that suits the pod"
    if (fault := _known_fault(scale_up)) is not None:
        template = _KARPENTER_FAULTS[fault]

    limit = "limit" if diagnosis.autoscaler == KARPENTER else "maximum size"
    if scale_up.event is not None and scale_up.event.is_cluster_limit:
        quota = _capacity_quota(evidence)
        limit = "limit" if quota else "cluster-wide limit"
        group = quota or diagnosis.autoscaler
    return template.format(limit=limit, group=group, autoscaler=diagnosis.autoscaler)


def _higher_maximum_was_tried(evidence: Evidence) -> bool:
    """Return whether the search for fixes has replayed the pod's node groups without maxima."""
    # These are the conditions under which `remedies/autoscaler` searches for higher maxima.
    scale_up = scale_up_of(evidence)
    outcome = evidence.waiting_outcome
    lacks_node = outcome is None or bool(outcome.stop and outcome.stop.code is StopCode.NO_NODE)
    are_groups_known = scale_up.event is None and bool(scale_up.forecast.suitable_groups)
    return (
        are_groups_known
        and lacks_node
        and bool(evidence.autoscaler and evidence.waiting_simulations)
    )


def _capacity_quota(evidence: Evidence) -> str:
    """Return "CapacityQuota NAME" if the autoscaler's event names one; otherwise empty."""
    events = events_of(evidence.snapshot, evidence.pod, "NotTriggerScaleUp")
    phrases = filter(None, (event.find_phrase(Meaning.CLUSTER_LIMIT) for event in events))
    names = (name for phrase in phrases for name in phrase.object_names)
    return next((name.replace("/", " ") for name in names if name.startswith("CapacityQuota/")), "")


def _only_pool_without_room(evidence: Evidence) -> str:
    """Return the pool of the nodes that lack room; empty unless labels show exactly one."""
    pool, *others = evidence.target_pools.all_pools.containing(shortage_of(evidence).nodes)
    return pool.name if pool.is_labelled and not others else ""
