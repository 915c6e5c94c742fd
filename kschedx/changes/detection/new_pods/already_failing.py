"""The workloads that lack Ready pods before and after the change."""

from collections.abc import Iterable, Iterator
from typing import Final

from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import CHANGED, Target, image_repositories
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.new_pods.pending import wanted_pods
from kschedx.changes.scenarios.pods import state_on_node, why_not_removed
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.daemon_pods import misspelled_selector
from kschedx.model.cluster.ownership import Owner
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.kinds import ROLLED_OUT
from kschedx.model.snapshot.snapshot import key_of

_WAITS: Final = (
    "Nothing shows that the change repairs it. A tool that waits for it, such as helm upgrade "
    "--wait, fails unless it recovers."
)


def already_failing(analysis: NewPodAnalysis) -> Iterator[RiskOrigin]:
    """Yield the written workloads whose pods are refused, Pending or not Ready, and stay so."""
    applied = analysis.applied
    stuck = {rollout.target.shown for rollout in analysis.rollouts if rollout.result.outcome.stops}
    failures: dict[ObjectName, str] = {}
    for target in () if applied.before.assumed_nodes else applied.targets:
        name = target.shown
        was = target.before
        if target.rollable is None or target.why_not_simulated:
            continue
        if was is None:
            yield from _successor(applied, target)
            continue
        versions = () if applied.pods(target) else (was, target.item)
        typos = [misspelled_selector(item, applied.world.cluster) for item in versions]
        if typos and all(typos):
            yield RiskOrigin(name, f"{name} has no pods", typos[-1])
            continue
        if target.change == CHANGED:
            failures[name] = _failure(applied, target) if name in stuck else ""
        else:  # the rollouts of other workloads may free room for it
            failures[name] = _failure(applied, target) and _failure(applied.rolled_out, target)
    for change in () if applied.before.assumed_nodes else applied.plan.resources:
        if not failures.get(change.shown) and _pod_failure(applied, change.other_pods):
            failures[change.shown] = _pod_failure(applied.rolled_out, change.other_pods)
    for name, why in failures.items():
        if why:
            yield RiskOrigin(name, f"{name} is already failing", why, outlook=_WAITS)


def _successor(applied: SimulatedApply, target: Target) -> Iterator[RiskOrigin]:
    """Report a new workload that takes the place of a failing one, by its name or images."""
    name = target.shown
    before = applied.before
    namesakes = (before.get(kind, key_of(target.item)) for kind in ROLLED_OUT)
    pruned = (removed for removed in applied.plan.pruned if isinstance(removed, Rollable))
    alike = (
        workload
        for workload in pruned
        if image_repositories(workload) & image_repositories(target.item)
    )
    for old in filter(None, (*namesakes, *alike)):
        unready = applied.control_plane.initial_state(before).unready
        for live in unready.of(Owner.of(old)):
            if unready.may_recur(live, target.template.spec):
                headline = (
                    f"{name} takes the place of {ObjectName.of(old)}, which is already failing"
                )
                yield RiskOrigin(
                    name, headline, f"pod {live.pod.name} is not Ready", outlook=_WAITS
                )
                return


def _failure(applied: SimulatedApply, target: Target) -> str:
    """Return why the workload lacks a Ready pod at the end of the simulation; "" if it does not."""
    refusals = applied.scenario.refused.get(target.shown, ())
    if refusal := next(iter(refusals), applied.scenario.doubts.get(target.shown)):
        return refusal.message
    keys = [live.key for live in applied.pods(target)]
    wanted = wanted_pods(applied, target)
    return _pod_failure(applied, keys, wanted) or applied.world.actors.doubt(target.owner)


def _pod_failure(applied: SimulatedApply, keys: Iterable[str], wanted: int = 0) -> str:
    """Return why one of these pods of the snapshot is not Ready in the end; "" if all are."""
    from kschedx.changes.detection.new_pods.diagnosed_pod import DiagnosedPod

    world = applied.world
    pods = [live for live in map(world.store.pods.get, keys) if live and not live.terminal]
    down = [live for live in pods if live.terminating or not live.ready]
    if len(pods) - len(down) >= wanted:
        # Nothing waits for a pod that is replaced, or for a DaemonSet's pod on a dead node.
        down = [p for p in down if p.active and (p.pod.pending or not world.is_dead(p.node))]
    for live in sorted(down, key=lambda live: live.terminating):
        if live.key not in world.initial.store.pods or live.key in world.initial.unready.young:
            continue
        if live.terminating:
            return f"pod {live.pod.name} {why_not_removed(world, live)}"
        if live.node:
            return f"pod {live.pod.name} {state_on_node(live, world)}"
        scheduler = applied.control_plane.scheduler_for(live.pod)
        diagnosed = DiagnosedPod.of(live.view, world.cluster, scheduler)
        return f"pod {live.pod.name} is Pending, because {diagnosed.reason}"
    return ""
