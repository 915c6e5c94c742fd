"""Explains whom the scheduler evicts for a Pending pod, or why it evicts nobody.

The results are *rows*, the labelled lines of an answer, such as "Preemption: cannot help now: no
pod there has a lower priority". A row that is a *detail* is shown only with `--details`. In the
`Evidence` about a pod, `remaining_groups` has the nodes that the pod may use, grouped by why they
reject it. `what_if.by_hand` is set if the pod would fit once somebody deletes certain pods of lower
priority. `what_if.preempts_on` has the cordoned or unhealthy nodes on which it would preempt once
they have recovered.
"""

from collections.abc import Iterable, Iterator
from enum import Enum, auto
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import inflect, join_few_names
from kschedx.diagnosis.autoscaling.refusal import refusal_clause
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.higher_priority import (
    MAX_USER_PRIORITY,
    HelpfulPriority,
    PriorityReplay,
)
from kschedx.diagnosis.forecasts.if_pods_leave import ByHand, PreemptionVerdict
from kschedx.diagnosis.forecasts.victims_fate import Fate, fate_of_victims
from kschedx.diagnosis.history.change import Suspect
from kschedx.diagnosis.rejections.funnel import FunnelStage
from kschedx.diagnosis.situation import Situation
from kschedx.model.api.pod import Pod
from kschedx.model.api.scheduling import PREEMPT_NEVER, SYSTEM_PRIORITIES
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.workloads.ownership import (
    is_one_per_node,
    owner_of,
    pods_of,
    template_owner,
)
from kschedx.model.snapshot.unknown_fields import PRIORITY
from kschedx.replay.engine.attempt import PreemptionCandidate
from kschedx.replay.engine.causes.claims import StorageExhausted
from kschedx.replay.engine.causes.neighbours import (
    PodAffinityNotMet,
    PodAntiAffinityConflict,
    RepelledByPod,
    SkewTooLarge,
)
from kschedx.replay.engine.causes.optional import NO_DEVICES
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.evictions import eviction_rows, priority_rows
from kschedx.rows.naming import Naming
from kschedx.rows.row import Label, Row

_KEEPS_DEVICES: Final = "the scheduler never takes devices from running pods"
_FATE_PREDICATES: Final = frozendict() | {
    Fate.NOT_RECREATED: ("has no controller to bring it back", "have no controller"),
    Fate.NO_NODE: ("then fits no node", "then fit no node"),
    Fate.PREEMPTS: ("then preempts in turn", "then preempt in turn"),
    Fate.FITS: ("fits elsewhere", "fit elsewhere"),
}
"""The words for what becomes of the victims: for one victim, and for several."""
_PRIORITY_DEPENDENT_VERDICTS: Final = (
    PreemptionVerdict.CANNOT_HELP,
    PreemptionVerdict.NOT_ELIGIBLE,
)
"""The results of a preemption dry run that another PriorityClass may change."""
_CAUSES_BEYOND_EVICTION: Final = (PodAffinityNotMet, SkewTooLarge, StorageExhausted)
"""The causes about capacity or other pods that nobody expects an eviction to remove."""


class _LackOfVictims(Enum):
    """Why the scheduler's dry run finds no pods to evict."""

    NOT_ENOUGH = auto()
    DEVICES = auto()
    NONE_LOWER = auto()


def victim_rows(evidence: Evidence) -> tuple[Row, ...]:
    """Return rows on the pods that the pod's whole workload evicts in a simulation of waiting."""
    if (outcome := outcome_with_victims(evidence)) is None:
        return ()
    naming = Naming(evidence.cluster, evidence.pod.namespace)
    return *eviction_rows(outcome, naming, Label.PREEMPTION), *priority_rows(outcome, naming)


def outcome_with_victims(evidence: Evidence) -> Outcome | None:
    """Return the result of the simulation of waiting, if the pod's workload evicts pods in it."""
    outcome = evidence.waiting_outcome
    if outcome is None or outcome.not_checked or not outcome.may_preempt:
        return None
    return outcome


def preemption_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield rows on what preemption does for this one pod; none if no pods are in its way."""
    if evidence.snapshot.has_unread_nodes:
        return
    preemption = evidence.preemption
    if preemption is not None and preemption.verdict is PreemptionVerdict.WOULD_EVICT:
        names = name_pods((victim.pod.key for victim in preemption.victims), evidence)
        yield _preemption_row(f"for one pod, evicts {names} from {preemption.nodes[0]}")
    elif _is_blocked_by_pods(evidence):
        yield from _no_preemption_rows(evidence)


def _is_blocked_by_pods(evidence: Evidence) -> bool:
    """Return whether other pods keep the pod off a node that is large enough for it.

    They may use up the node's resources, hold a host port, or conflict through an anti-affinity.
    """
    if evidence.what_if.by_hand is not None or evidence.what_if.preempts_on:
        return True
    if (
        (shortage := evidence.shortage) is not None
        and shortage.are_nodes_too_small
        and not shortage.other_rejection_groups
    ):
        return False  # all usable nodes are too small for it, even without other workloads
    groups = (
        group
        for group in evidence.remaining_groups
        if not isinstance(group.cause, _CAUSES_BEYOND_EVICTION)
    )
    return any(group.stage in (FunnelStage.NEIGHBOURS, FunnelStage.CAPACITY) for group in groups)


def _preemption_row(text: str) -> Row:
    return Row(Label.PREEMPTION, text, is_from_simulation=True)


def name_pods(keys: Iterable[str], evidence: Evidence) -> str:
    """Describe pods by their workloads, such as "pod debug and 2 pods of Deployment web"."""
    views = evidence.cluster.pod_views()  # the snapshot lacks the pods that a simulation created
    pods = {
        key: views[key].pod if key in views else evidence.snapshot.all(Pod)[key] for key in keys
    }
    keys_by_workload: dict[str, list[str]] = {}
    for key, pod in pods.items():
        keys_by_workload.setdefault(evidence.workload_of(pod), []).append(key)

    # With one pod of each workload, say "pods a and b" rather than "pod a and pod b".
    if len(pods) > 1 and len(keys_by_workload) == len(pods):
        return f"pods {join_few_names([evidence.relative_name(key) for key in pods])}"
    phrases = []
    for workload, pod_keys in keys_by_workload.items():
        if len(pod_keys) == 1:
            phrases.append(f"pod {evidence.relative_name(pod_keys[0])}")
        else:
            phrases.append(f"{len(pod_keys)} pods of {workload}")
    return join_few_names(phrases)


def _no_preemption_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield why the scheduler evicts none of the pods that are in the way."""
    preemption = evidence.preemption
    by_hand = evidence.what_if.by_hand
    if preemption is not None and preemption.verdict is PreemptionVerdict.NOT_CHECKED:
        yield Row(Label.UNSURE, preemption.why_not)
    elif by_hand is not None:
        pods = name_pods(by_hand.pods, evidence)
        why = why_not_preempted(by_hand, evidence)
        yield _preemption_row(f"it would fit {by_hand.nodes[0]} without {pods}, but {why}")
    elif nodes := evidence.what_if.preempts_on:
        yield _preemption_row(f"can help once {join_few_names(nodes, 'or')} can be used again")
    elif why := why_not_tried(evidence) or _why_no_victims(evidence):
        # If a host port or an anti-affinity is in the way, users expect preemption only from a pod
        # that has a priority, and only if the answer is not about an autoscaler.
        is_expected = evidence.pod.priority and not (
            evidence.gets_new_node or refusal_clause(evidence)
        )
        is_shown = _lacks_room(evidence) or (is_expected and not _blocks_itself(evidence))
        yield replace(_cannot_help_row(why), is_detail=not is_shown)


def _lacks_room(evidence: Evidence) -> bool:
    return any(group.stage is FunnelStage.CAPACITY for group in evidence.remaining_groups)


def may_need_priority(evidence: Evidence) -> bool:
    """Return whether the pod lacks capacity that is held by pods which it may not preempt."""
    preemption = evidence.preemption
    if not (
        evidence.waiting_simulations
        and preemption
        and preemption.verdict in _PRIORITY_DEPENDENT_VERDICTS
    ):
        return False
    if evidence.pod.status.nominated_node_name:  # it waits for its victims
        return False
    priorities_are_known = PRIORITY not in evidence.snapshot.coverage.unknown_fields_in(Pod)
    return priorities_are_known and _lacks_room(evidence) and _is_blocked_by_pods(evidence)


def knows_why_not_preempting(evidence: Evidence) -> bool:
    """Return whether the replay shows why the pod evicts none of the pods that are in its way."""
    if not evidence.was_replayed or evidence.placement is not None or evidence.preemption is None:
        return False
    return (
        evidence.what_if.by_hand is not None
        or bool(evidence.what_if.preempts_on)
        or evidence.preemption.verdict is PreemptionVerdict.NOT_ELIGIBLE
        or _lack_of_victims(evidence) is not None
    )


def lowest_priority_that_helps(evidence: Evidence) -> HelpfulPriority | None:
    """Return the lowest priority with which the pod preempts; None if no priority helps."""
    assert evidence.waiting_simulations is not None
    scheduler = evidence.waiting_simulations.control_plane.scheduler_for(evidence.pod)
    replay = PriorityReplay(evidence.pod, evidence.cluster, scheduler)
    return replay.lowest_helpful(
        replay.priorities_to_try(evidence.attempt, evidence.funnel.remaining_nodes)
    )


def _has_pod_for_system_class(evidence: Evidence) -> bool:
    """Return whether a usable node has a pod that only a system class, never tried, could evict."""
    lowest = max(MAX_USER_PRIORITY, evidence.pod.priority)
    highest = max(SYSTEM_PRIORITIES.values())
    nodes = (evidence.cluster.nodes[name] for name in evidence.funnel.remaining_nodes)
    return any(lowest <= other.priority < highest for node in nodes for other in node.pods)


def priority_row(
    helpful: HelpfulPriority | None, evidence: Evidence, displacement: Suspect | None
) -> Row:
    """Return a row on whom the pod would evict with a higher priority, and what becomes of them.

    `helpful` is the result of `lowest_priority_that_helps`. `displacement` has the pods that have
    recently taken the pod's place, if any. The row is only a detail if the priority would leave
    pods of other workloads than theirs without a node.
    """
    if helpful is None:
        limit = " below the system classes" if _has_pod_for_system_class(evidence) else ""
        return _preemption_row(f"no priority{limit} would change that")
    assert evidence.waiting_simulations is not None
    higher, chosen = helpful
    control_plane = evidence.waiting_simulations.control_plane
    priority = higher.class_text if higher.priority_class else "a higher priority"
    victims = name_pods((victim.key for victim in chosen.victims), evidence)
    eviction = f"with {priority}, it would evict {victims}"
    own_workload = evidence.workload_of(evidence.pod)
    if any(evidence.workload_of(victim.pod) == own_workload for victim in chosen.victims):
        # The victims' fate is left open, because a rollout may not replace an old pod.
        return _preemption_row(eviction)
    raised_pod = evidence.cluster.view(evidence.pod.with_spec(priority=higher.priority))
    replay = PriorityReplay(
        evidence.pod, evidence.cluster, control_plane.scheduler_for(evidence.pod)
    )
    worst = fate_of_victims(raised_pod, chosen, replay.cluster_with(higher), control_plane)
    if worst.fate is Fate.UNKNOWN:
        return _preemption_row(eviction)

    which = "which" if worst.count == len(chosen.victims) else f"of which {worst.count}"
    predicates = _FATE_PREDICATES[worst.fate]
    is_detail = False
    if worst.fate is Fate.NO_NODE:
        if _has_old_pods(evidence):
            predicates = "then waits for room", "then wait for room"
        elif control_plane.autoscaling is not None:
            predicates = "then needs a new node", "then need a new node"
        elif _hits_bystanders(chosen, displacement, evidence):
            eviction = f"{priority} would only move the problem: it evicts {victims}"
            # A DaemonSet's pod has no other way to its node, so its row is always shown.
            is_detail = not is_one_per_node(evidence.pod)
    text = f"{eviction}, {which} {inflect(worst.count, *predicates)}"
    return replace(_preemption_row(text), is_detail=is_detail)


def _hits_bystanders(
    chosen: PreemptionCandidate, displacement: Suspect | None, evidence: Evidence
) -> bool:
    """Return whether any victim belongs to a workload that did not take the pod's place."""
    displacing_workloads = set(
        map(evidence.workload_of, displacement.changed_pods if displacement else ())
    )
    return any(
        evidence.workload_of(victim.pod) not in displacing_workloads for victim in chosen.victims
    )


def _has_old_pods(evidence: Evidence) -> bool:
    """Return whether a rollout may still free room, which a victim could then get."""
    outcome = evidence.waiting_outcome
    if outcome is not None and outcome.replaces_pods:
        return True
    workload = template_owner(evidence.pod, evidence.snapshot)
    pods = pods_of(evidence.snapshot, workload) if isinstance(workload, Workload) else ()
    return any(owner_of(pod.metadata) != owner_of(evidence.pod.metadata) for pod in pods)


def low_priority_row(evidence: Evidence) -> Row:
    """Return the row that says that the pod's own priority is too low."""
    return _cannot_help_row(_why_no_victims(evidence))


def _cannot_help_row(why: str) -> Row:
    return _preemption_row(f"cannot help now: {why}")


def _blocks_itself(evidence: Evidence) -> bool:
    """Return whether only pods of the pod's own workload are in its way, and capacity is not."""
    # The stages from NEIGHBOURS on are conflicts with other pods, CAPACITY and UNKNOWN.
    groups = [group for group in evidence.remaining_groups if group.stage >= FunnelStage.NEIGHBOURS]
    if any(group.stage is FunnelStage.CAPACITY for group in groups):
        return False
    pods = evidence.snapshot.all(Pod)
    return evidence.situation is Situation.ROLLOUT_DEADLOCK or all(
        isinstance(cause, PodAntiAffinityConflict | RepelledByPod)
        and cause.pod in pods
        and evidence.workload_of(pods[cause.pod]) == evidence.workload_of(evidence.pod)
        for group in groups
        for cause in group.causes.values()
    )


def why_not_tried(evidence: Evidence) -> str:
    """Return why the scheduler does not look for victims at all, or "" if it does."""
    preemption = evidence.preemption
    spec = evidence.pod.spec
    if preemption is None:
        return ""
    if preemption.verdict is PreemptionVerdict.DISABLED:
        return "the scheduler's profile disables preemption"
    if preemption.verdict is not PreemptionVerdict.NOT_ELIGIBLE:
        return ""
    if spec.preemption_policy == PREEMPT_NEVER:
        name = spec.priority_class_name
        policy_source = f"PriorityClass {name}" if name else "the pod"
        return f"{policy_source} has preemptionPolicy Never"
    return preemption.why_not


def _why_no_victims(evidence: Evidence) -> str:
    """Return why evictions do not help on the nodes that the pod may use; empty if unknown."""
    match _lack_of_victims(evidence):
        case _LackOfVictims.NOT_ENOUGH:
            return "evicting all pods of lower priority would not be enough on any node"
        case _LackOfVictims.DEVICES:
            return _KEEPS_DEVICES
        case _LackOfVictims.NONE_LOWER:
            nodes = _nodes_without_victims(evidence)
            where = f"on {nodes[0]}" if len(nodes) == 1 else "there"
            return f"no pod {where} has a lower priority"
    return ""


def _lack_of_victims(evidence: Evidence) -> _LackOfVictims | None:
    """Return why the dry run finds no victims on the pod's nodes; None if that is not known."""
    preemption = evidence.attempt.preemption
    if preemption is None:
        return None
    if not set(evidence.funnel.remaining_nodes).isdisjoint(preemption.still_rejecting_nodes):
        return _LackOfVictims.NOT_ENOUGH
    if not _nodes_without_victims(evidence):
        is_full = evidence.situation is Situation.FULL_NOW
        lacks_devices = is_full and evidence.common_causes(NO_DEVICES.if_loaded)
        return _LackOfVictims.DEVICES if lacks_devices else None
    # If the input hides the priorities of pods, only the real scheduler's message can confirm that
    # none is lower.
    is_assumed = (
        evidence.pod.priority > 0 and PRIORITY in evidence.snapshot.coverage.unknown_fields_in(Pod)
    )
    if is_assumed and "No preemption victims" not in evidence.message_agreement.recorded:
        return None
    return _LackOfVictims.NONE_LOWER


def _nodes_without_victims(evidence: Evidence) -> list[str]:
    """Return the nodes that the pod may use, and that have no pod of lower priority."""
    preemption = evidence.attempt.preemption
    if preemption is None:
        return []
    usable_nodes = set(evidence.funnel.remaining_nodes)
    return [node for node in preemption.nodes_without_victims if node in usable_nodes]


def why_not_preempted(by_hand: ByHand, evidence: Evidence) -> str:
    """Explain why preemption does not evict pods whose manual deletion would let the pod fit."""
    if why := why_not_tried(evidence):
        return why
    if by_hand.near:
        return (
            "the scheduler's dry run first removes all pods of lower priority, "
            f"including {evidence.join_short_names(by_hand.near)}, which this pod must run next to"
        )
    if evidence.causes.on_nodes(NO_DEVICES.if_loaded):
        return _KEEPS_DEVICES
    pods = evidence.snapshot.all(Pod)
    if any(pods[key].spec.node_name not in by_hand.nodes for key in by_hand.pods):
        return "the scheduler only looks for victims on the node itself"
    return "the scheduler's dry run without all pods of lower priority still rejects it"
