"""Detects the templates whose pods would start on no node, as when a Secret is missing.

Only a certain obstacle is a risk. The detector `doubts` has the uncertain ones, and `unplaced` has
those that depend on the pod's node.
"""

from collections.abc import Iterator

from kschedx.changes.detection.detectors.stuck import (
    as_seen_in_runs,
    risk_of_stopped_pods,
    unless_helped,
)
from kschedx.changes.detection.failed_starts import describe_start_obstacle, start_topic
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.risk import Risk, RiskCode
from kschedx.model.api.node import Node
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import is_one_per_node


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each certain obstacle of a template that gets new pods."""
    for risk in _daemons_that_cannot_start(change):
        yield unless_helped(risk, change)
    of_templates = (
        (pods.name, obstacle)
        for pods in change.new_pods
        for obstacle in pods.new_template_obstacles
    )
    for name, obstacle in (*change.doubted_starts, *of_templates):
        if obstacle.is_certain:
            origin = describe_start_obstacle(name, obstacle)
            yield as_seen_in_runs(risk_of_stopped_pods(start_topic(obstacle), origin), change)


def _daemons_that_cannot_start(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each DaemonSet that gains a node, where its pod lacks a ConfigMap or Secret.

    That happens if a node loses a taint or gets a label. No Ready pod is lost, and nothing rolls
    out, so no other risk shows it.
    """
    world = change.world
    if not world.cannot_start:
        return
    initial = world.initial
    rolled_out = {rollout.worst_run.owner for rollout in change.rollouts}
    for live in world.store.pods.unready_or_terminating():
        obstacle = world.cannot_start.get(live.uid)
        owner = world.store.workload_of(live)
        if not (obstacle and obstacle.missing_object and owner and is_one_per_node(live.pod)):
            continue
        old_node = initial.snapshot.get(Node, live.node)
        is_node_changed = old_node not in (None, world.snapshot.get(Node, live.node))
        had_pod = any(old.node == live.node for old in initial.store.pods_of_workload(owner))
        if is_node_changed and not had_pod and owner not in rolled_out:
            clause = f"the new pod of {owner} on {live.node} would not start"
            yield Risk(RiskCode.STUCK, ObjectName(*owner), clause, obstacle.clause)
