"""Finds whether a workload needs more places than the pods of its namespace show to exist.

Three replicas that keep apart prove three nodes. A fourth replica needs a fourth node, and so does
a rollout that starts a new pod before it stops an old one. Another pod of the namespace may prove
that node, by running on it.
"""

from collections import Counter
from collections.abc import Iterator, Sequence

from kschedx.changes.deploy.target import CHANGED, Target
from kschedx.changes.detection import suspects
from kschedx.changes.detection.new_needs import (
    ComparedPod,
    NewNeed,
    describe_rule,
    may_use_node_of,
    needs_beyond_own_pods,
)
from kschedx.model.api.pod import Pod
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.workloads.keeping_apart import KEEP_APART, hard_spreads, rules_between
from kschedx.model.cluster.workloads.ownership import replicas_of
from kschedx.model.cluster.workloads.template_differences import PlacementRule


def needs_of_more_pods(
    target: Target,
    new: ComparedPod,
    running: Sequence[ComparedPod],
    waiting: Sequence[ComparedPod],
    neighbours: Sequence[ComparedPod],
) -> Iterator[NewNeed]:
    """Yield a need if more pods than before must have a place, for good or during a rollout.

    The scheduler has found no node for the workload's `waiting` pods. `neighbours` has all pods of
    the namespace that have a node, including the workload's `running` ones.
    """
    placed = len(running)
    wanted = (
        placed if target.workload and target.workload.one_per_node else replicas_of(target.item)
    )
    spare = _spare_pods(target)
    missing = wanted + spare - placed
    if missing <= 0:
        return
    # A pod that asks for no more than the new one disproves whatever the others suggest.
    failed = next((pod.pod for pod in waiting if not needs_beyond_own_pods(pod, [new])), None)
    grows = wanted > max(placed, 1)
    rules = new.rules_of(*KEEP_APART) if grows else []
    if spare:
        rules += (rule for old in running for rule in rules_between(new.pod, old.pod))
    rules = [PlacementRule(*rule.kind_and_key) for rule in rules]
    for rule in dict.fromkeys(rules):
        if not failed and _are_places_shown(missing, rule, target, new, neighbours):
            continue
        if grows:
            what = f"{wanted + spare} places that meet their {describe_rule(rule)}"
            fields = suspects.replica_fields(wanted)
        else:
            what = f"a spare place that meets their {describe_rule(rule)} before an old pod stops"
            fields = suspects.STRATEGY
        if failed:
            yield NewNeed(what, "", fields, pending_pod=failed.name)
        else:
            yield NewNeed(what, f"take {placed}", fields)
        return
    if failed:
        yield NewNeed("a node with room", "", pending_pod=failed.name)


def _spare_pods(target: Target) -> int:
    """Return how many new pods must run before the target's rollout stops an old one."""
    rollable = target.rollable
    if target.difference != CHANGED or rollable is None or not rollable.needs_spare_capacity:
        return 0
    # In a rolling update, each old pod that stops leaves its place to the next new one.
    return 1 if rollable.replica_limits else max(rollable.surge_pods, 1)


def _are_places_shown(
    count: int,
    rule: PlacementRule,
    target: Target,
    new: ComparedPod,
    neighbours: Sequence[ComparedPod],
) -> bool:
    """Return whether the namespace shows that a rule leaves a place for `count` more pods."""
    if target.workload and target.workload.one_per_node:
        return False  # each of its pods may use only the node of its predecessor
    pods_by_node = Counter(
        other.pod.spec.node_name
        for other in neighbours
        if rule in rules_between(new.pod, other.pod)
    )
    limit = 1
    if rule.kind is RuleKind.SPREAD:
        if _spread_leaves_a_place(new.pod, rule.key, max(pods_by_node.values(), default=0)):
            return True
        limit = min(each.max_skew for each in hard_spreads(new.pod))
    if rule.kind is not RuleKind.HOST_PORT and rule.key != HOSTNAME:
        return False  # a pod does not show the zone of its node
    nodes = {other.pod.spec.node_name for other in neighbours if may_use_node_of(new, other)}
    return sum(max(limit - pods_by_node[node], 0) for node in nodes) >= count


def _spread_leaves_a_place(pod: Pod, key: str, most_on_one_node: int) -> bool:
    """Return whether the domain with the fewest pods is one that the pod may use.

    The spread constraints with this topology key always allow that domain. They get stuck only if
    one stays empty, such as a tainted node of the control plane, or one that minDomains asks for.
    """
    for spread in hard_spreads(pod):
        if spread.topology_key != key or most_on_one_node > spread.max_skew:
            continue  # with an empty domain, no other could have so many pods
        counts_other_pools = spread.node_affinity_policy == "Ignore"
        # Most clusters have a tainted node, but hardly one has a zone with nothing else.
        counts_tainted_node = key == HOSTNAME and spread.node_taints_policy != "Honor"
        if (spread.min_domains or 1) > 1 or counts_other_pools or counts_tainted_node:
            return False
    return True
