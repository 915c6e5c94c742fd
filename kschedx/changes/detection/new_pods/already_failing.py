"""Finds the workloads of the manifests that lack Ready pods both before and after the apply.

The change is not to blame for these, but `kschedx check` warns of them, because a deploy that waits
for such a workload fails. A `Target` is one workload of the manifests, with its earlier version
from the cluster. Each result is a `RiskOrigin`: an object, with a headline and a cause.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import CHANGED, Target, image_repositories
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.pending import count_wanted_pods
from kschedx.changes.scenarios.pods import describe_unready_pod, why_not_removed
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.nodes.daemon_pods import describe_misspelled_selector
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import key_of

_OUTLOOK: Final = (
    "Nothing shows that the change repairs it. A tool that waits for it, such as helm upgrade "
    "--wait, fails unless it recovers."
)


def find_already_failing(analysis: NewPodAnalysis) -> Iterator[RiskOrigin]:
    """Yield the written workloads whose pods are refused, Pending or not Ready, and stay so."""
    applied = analysis.applied
    stuck = {
        rollout.target.shown_name
        for rollout in analysis.rollouts
        if rollout.analysis.outcome.may_not_finish
    }
    if applied.before.is_invented:
        return  # without a real cluster, the existing pods are made up
    # Why each workload fails; empty for one that does not.
    reasons: dict[ObjectName, str] = {}
    for target in applied.targets:
        name = target.shown_name
        if target.rollable is None or target.why_not_simulated:
            continue
        if target.before is None:
            yield from _check_predecessors(applied, target)
        elif typo := _permanent_selector_typo(applied, target, target.before):
            yield RiskOrigin(name, f"{name} has no pods", typo)
        elif target.difference == CHANGED:  # a rollout that does not stop replaces the failing pods
            reasons[name] = _why_failing(applied, target) if name in stuck else ""
        elif _why_failing(applied, target):
            # The rollouts of other workloads may free room, so look again after those.
            reasons[name] = _why_failing(applied.with_rollouts, target)
        else:
            reasons[name] = ""
    _add_failing_resources(applied, reasons)
    for name, why in reasons.items():
        if why:
            yield RiskOrigin(name, f"{name} is already failing", why, outlook=_OUTLOOK)


def _add_failing_resources(applied: SimulatedApply, reasons: dict[ObjectName, str]) -> None:
    """Add to `reasons` the operators' custom resources that keep a failing pod.

    These are pods that the change leaves alone, such as those of the resource's Jobs.
    """
    for change in applied.plan.resource_changes:
        if not reasons.get(change.shown_name) and _why_not_ready(applied, change.other_pods):
            reasons[change.shown_name] = _why_not_ready(applied.with_rollouts, change.other_pods)


def _permanent_selector_typo(applied: SimulatedApply, target: Target, old: Object) -> str:
    """Describe a typo in a nodeSelector that keeps a DaemonSet off all nodes; "" without one.

    It only counts if the old version `old` has such a typo too.
    """
    if applied.pods(target):
        return ""
    old_typo = describe_misspelled_selector(old, applied.world.cluster)
    new_typo = describe_misspelled_selector(target.item, applied.world.cluster)
    return new_typo if old_typo else ""


def _check_predecessors(applied: SimulatedApply, target: Target) -> Iterator[RiskOrigin]:
    """Yield one result if the new workload `target` takes the place of a failing workload.

    A predecessor has the same name and another kind, or is deleted and has one of the same images.
    """
    name = target.shown_name
    before = applied.before
    with_same_name = (before.get(kind, key_of(target.item)) for kind in ROLLED_OUT)
    pruned = (removed for removed in applied.plan.pruned if isinstance(removed, Rollable))
    with_same_image = (
        workload
        for workload in pruned
        if image_repositories(workload) & image_repositories(target.item)
    )
    for old in filter(None, (*with_same_name, *with_same_image)):
        unready = applied.control_plane.initial_state(before).unready_pods
        for live in unready.failing_pods_of(Owner.of(old)):
            if unready.fault_may_recur(live, target.template.spec):
                headline = (
                    f"{name} takes the place of {ObjectName.of(old)}, which is already failing"
                )
                yield RiskOrigin(
                    name, headline, f"pod {live.pod.name} is not Ready", outlook=_OUTLOOK
                )
                return


def _why_failing(applied: SimulatedApply, target: Target) -> str:
    """Return why the workload lacks a Ready pod at the end of the simulation; "" if it does not."""
    if refusals := applied.scenario.refusals_by_workload.get(target.shown_name):
        return refusals[0].message
    if possible_refusal := applied.scenario.possible_refusals.get(target.shown_name):
        return possible_refusal.message
    keys = [live.key for live in applied.pods(target)]
    wanted = count_wanted_pods(applied, target)
    return _why_not_ready(applied, keys, wanted) or applied.world.actors.why_pods_may_differ(
        target.owner
    )


def _why_not_ready(applied: SimulatedApply, keys: Iterable[str], wanted: int = 0) -> str:
    """Return why one of the pods with these keys is not Ready in the end; "" if none counts.

    `wanted` is the number of pods that their workload should have.
    """
    from kschedx.changes.detection.new_pods.diagnosed_pod import DiagnosedPod

    world = applied.world
    pods = [live for live in map(world.store.pods.get, keys) if live and not live.terminal]
    unready = [live for live in pods if live.terminating or not live.ready]
    # With enough Ready pods, or without a number in `wanted`, fewer unready pods count.
    if len(pods) - len(unready) >= wanted:
        # Nothing waits for a pod that is replaced, or for a DaemonSet's pod on a dead node.
        unready = [
            live
            for live in unready
            if live.active and (live.pod.pending or not world.is_node_dead(live.node))
        ]
    for live in sorted(unready, key=lambda live: live.terminating):
        # A pod that the simulation has made, or that has only just started, is not failing yet.
        if (
            live.key not in world.initial.store.pods
            or live.key in world.initial.unready_pods.just_started
        ):
            continue
        if live.terminating:
            return f"pod {live.pod.name} {why_not_removed(world, live)}"
        if live.node:
            return f"pod {live.pod.name} {describe_unready_pod(live, world)}"
        scheduler = applied.control_plane.scheduler_for(live.pod)
        diagnosed = DiagnosedPod.of(live.view, world.cluster, scheduler)
        return f"pod {live.pod.name} is Pending, because {diagnosed.reason}"
    return ""
