"""Detects the written workloads that lack Ready pods both before and after the change.

The change is not to blame for these, but a deploy that waits for such a workload fails. They are
reported only with the option `reports_existing_problems`.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.changes.deploy.target import CHANGED, Target, image_repositories
from kschedx.changes.detection.new_pods.facts import NewPods, count_wanted_pods
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.pods import describe_unready_pod, why_not_removed
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Risk, RiskCode, RiskTopic
from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.nodes.daemon_pods import describe_misspelled_selector
from kschedx.model.cluster.status.health import restarts_with_its_node
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.world import World
lazy from kschedx.changes.detection.new_pods.diagnosed_pod import DiagnosedPod

_OUTLOOK: Final = (
    "Nothing shows that the change repairs it. A tool that waits for it, such as helm upgrade "
    "--wait, fails unless it recovers."
)


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the written workloads whose pods are refused, Pending or not Ready, and stay so."""
    # Without a real cluster, the existing pods are made up.
    if change.options.reports_existing_problems and not change.before.is_invented:
        for origin in _failing_workloads(change):
            yield Risk.of(RiskCode.SIDE_EFFECT, RiskTopic.ALREADY_FAILING, origin)


def _failing_workloads(change: ChangeResult) -> Iterator[RiskOrigin]:
    world = change.world
    # The rollouts of other workloads may free room, so a failure must last until after those.
    rolled_out = change.rolled_out or (lambda: world)
    # Why each workload fails; empty for one that does not.
    reasons: dict[ObjectName, str] = {}
    for pods in change.new_pods:
        target = pods.target
        if target.rollable is None or target.why_not_simulated:
            continue
        if target.stored is None:
            yield from _check_predecessors(pods, change)
        elif typo := _permanent_selector_typo(world, target, target.stored):
            yield RiskOrigin(pods.name, f"{pods.name} has no pods", typo)
        elif target.difference == CHANGED:  # a rollout that does not stop replaces the failing pods
            may_stop = pods.rollout and pods.rollout.outcome.may_not_finish
            reasons[pods.name] = _why_failing(pods, world) if may_stop else ""
        else:
            reasons[pods.name] = _why_failing(pods, world) and _why_failing(pods, rolled_out())
    # An operator's resource also has pods that the change leaves alone, such as those of its Jobs.
    for resource in change.resource_changes:
        keys = resource.other_pods
        if not reasons.get(resource.shown_name) and _why_not_ready(
            world, change.control_plane, keys
        ):
            reasons[resource.shown_name] = _why_not_ready(rolled_out(), change.control_plane, keys)
    for name, why in reasons.items():
        if why:
            yield RiskOrigin(name, f"{name} is already failing", why, outlook=_OUTLOOK)


def _permanent_selector_typo(world: World, target: Target, old: Object) -> str:
    """Describe a typo in a nodeSelector that keeps a DaemonSet off all nodes; "" without one.

    It only counts if the old version `old` has such a typo too.
    """
    if target.pods_in(world):
        return ""
    old_typo = describe_misspelled_selector(old, world.cluster)
    new_typo = describe_misspelled_selector(target.item, world.cluster)
    return new_typo if old_typo else ""


def _check_predecessors(pods: NewPods, change: ChangeResult) -> Iterator[RiskOrigin]:
    """Yield one result if a new workload takes the place of a failing workload.

    A predecessor has the same name and another kind, or is deleted and has one of the same images.
    """
    target = pods.target
    name = pods.name
    before = pods.before
    with_same_name = (before.get(kind, key_of(target.item)) for kind in ROLLED_OUT)
    pruned = (
        write.before.typed_object
        for write in change.writes
        if write.name in change.options.pruned_by
        and isinstance(write.before.typed_object, Rollable)
    )
    with_same_image = (
        workload
        for workload in pruned
        if image_repositories(workload) & image_repositories(target.item)
    )
    for old in filter(None, (*with_same_name, *with_same_image)):
        unready = change.control_plane.initial_state(before).unready_pods
        for live in unready.failing_pods_of(Owner.of(old)):
            if unready.fault_may_recur(live, target.template.spec):
                headline = (
                    f"{name} takes the place of {ObjectName.of(old)}, which is already failing"
                )
                yield RiskOrigin(
                    name, headline, f"pod {live.pod.name} is not Ready", outlook=_OUTLOOK
                )
                return


def _why_failing(pods: NewPods, world: World) -> str:
    """Return why the workload lacks a Ready pod at the end of a simulation; "" if it does not."""
    if refusal := next(iter(pods.refusals), pods.possible_refusal):
        return refusal.message
    target = pods.target
    keys = [live.key for live in target.pods_in(world)]
    why = _why_not_ready(
        world, pods.run.scenario.control_plane, keys, count_wanted_pods(world, target)
    )
    return why or world.actors.why_pods_may_differ(target.owner)


def _why_not_ready(world: World, plane: ControlPlane, keys: Iterable[str], wanted: int = 0) -> str:
    """Return why one of the pods with these keys is not Ready in the end; "" if none counts.

    `wanted` is the number of pods that their workload should have.
    """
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
            or (not live.terminating and restarts_with_its_node(live.pod, world.cluster))
        ):
            continue
        if live.terminating:
            return f"pod {live.pod.name} {why_not_removed(world, live)}"
        if live.node:
            return f"pod {live.pod.name} {describe_unready_pod(live, world)}"
        scheduler = plane.scheduler_for(live.pod)
        diagnosed = DiagnosedPod.of(live.view, world.cluster, scheduler)
        return f"pod {live.pod.name} is Pending, because {diagnosed.reason}"
    return ""
