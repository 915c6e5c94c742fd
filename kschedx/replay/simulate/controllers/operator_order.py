"""Decides in which order an operator replaces its pods, and which of them it may delete now.

Operators of databases and brokers roll out a change by their own rules, which a `PodReplacement`
describes. The rules sort the pods into *roles* that are replaced one after another: CloudNativePG
replaces the replicas first and the primary last. ECK, the operator of Elasticsearch, also keeps its
*tiers* available, such as the hot data nodes. The simulated controllers call `next_deletions` in
each sync of a rollout.

A *guard* is a safety check of the operator, which `rules.disabled_guards` may switch off. The
*budget* is `rules.max_unavailable`, the number of pods that may be down at once.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence

from kschedx.base.record import Record
from kschedx.model.ecosystem.pod_replacement import Guard, PodReplacement, Role, StuckPod
from kschedx.replay.simulate.live_pod import LivePod


class Slot(Record):
    """The place of one pod name in an operator's order, with the pod that now has the name."""

    role: Role
    live: LivePod | None
    """The pod that has the name now; None between its removal and the creation of the next."""
    outdated: bool
    """Whether the operator has to replace the pod."""
    tiers: frozenset[tuple[str, str]] = frozenset()
    """The labels that mark the pod's tiers, such as that of Elasticsearch's hot data nodes."""

    @property
    def down(self) -> bool:
        """Whether the pod is missing, terminating or not Ready."""
        return self.live is None or self.live.terminating or not self.live.ready


def replacement_order(
    pods: Mapping[str, Mapping[str, str]], rules: PodReplacement, choose: Callable[[int], int]
) -> list[tuple[str, Role]]:
    """Return the name and role of each pod, in the order in which the operator replaces them.

    `pods` has the labels of each pod, by name. In some roles the real order depends on replication
    lag or leadership. Then `choose` gets the number of pods, and picks the one to begin with.
    """

    def sort_key(name: str) -> tuple[str, int, str]:
        stem, _, number = name.rpartition("-")
        if not (number.isascii() and number.isdecimal()):
            return name, 0, name
        return stem, -int(number) if rules.highest_first else int(number), name

    order = []
    for rank, role in enumerate(rules.roles):
        names = sorted(
            (name for name in pods if rules.role_index_of(pods[name]) == rank), key=sort_key
        )
        first = choose(len(names)) if role.has_unknown_order and len(names) > 1 else 0
        rotated = names[first:] + names[:first]
        order += [(name, role) for name in rotated]
    return order


def next_deletions(slots: Sequence[Slot], rules: PodReplacement) -> Iterator[LivePod]:
    """Yield the outdated pods that the operator deletes now. `slots` are in its order."""
    if rules.unready_first:  # within each role, the pods that are down go first
        unready = [slot for slot in reversed(slots) if slot.down]
        ready = [slot for slot in slots if not slot.down]
        slots = sorted(unready + ready, key=lambda slot: rules.roles.index(slot.role))
    # The slots that count against `max_unavailable`. Some operators count all that are down, and
    # others only those that they have passed on their way through the order.
    down = [slot for slot in slots if slot.down] if rules.counts_later_pods else []
    # The order of tiers depends only on a pod's role and tiers, so one example of each is enough.
    outdated_examples = {
        (slot.role, slot.tiers): slot for slot in slots if slot.outdated and slot.live is not None
    }
    for slot in slots:
        if any(_waits_for_tier(slot, other, rules) for other in outdated_examples.values()):
            continue
        has_budget = len(down) < rules.max_unavailable
        live = slot.live
        old_pod = live if slot.outdated and live is not None and not live.terminating else None
        if slot.down:
            # If the pod is in `down` already, its deletion needs no further budget.
            is_affordable = has_budget or rules.counts_later_pods
            if old_pod and _replaces_unready(old_pod, rules) and is_affordable:
                yield old_pod
            if not rules.counts_later_pods:
                down.append(slot)
        elif old_pod and has_budget and not _must_stay(slot, slots, down, rules.disabled_guards):
            yield old_pod
            down.append(slot)
        elif old_pod and not rules.passes_waiting_pods:
            return  # this pod has to wait, and the operator does not go on to later ones


def _waits_for_tier(slot: Slot, other: Slot, rules: PodReplacement) -> bool:
    """Whether the order of tiers makes the pod of `slot` wait for the outdated pod of `other`."""
    # Pods in several tiers can each come after the other. Then neither waits.
    return _has_later_tier(slot, other, rules) and not _has_later_tier(other, slot, rules)


def _has_later_tier(slot: Slot, other: Slot, rules: PodReplacement) -> bool:
    """Whether a tier of `slot` comes after a tier of `other`. Upstream: ECK's Node.DependsOn."""
    stages = _upgrade_stages(slot, rules)
    other_stages = _upgrade_stages(other, rules)
    # The masters of Elasticsearch, which go one at a time, come last whatever their tiers are.
    other_comes_last = other.role.one_at_a_time and not slot.role.one_at_a_time
    if not stages or not other_stages or other_comes_last:
        return False
    return max(stages) > min(other_stages)


def _upgrade_stages(slot: Slot, rules: PodReplacement) -> list[int]:
    """Return the indexes of the stages in `rules.tier_order` that include a tier of the pod."""
    return [
        stage for stage, labels in enumerate(rules.tier_order) if slot.tiers.intersection(labels)
    ]


def _must_stay(
    slot: Slot, slots: Sequence[Slot], down: Sequence[Slot], guards_off: frozenset[Guard]
) -> bool:
    """Whether one of the operator's guards (safety checks) forbids deleting a Ready pod now."""
    others = [other for other in slots if other is not slot]
    if slot.role.one_at_a_time:
        # Only one pod of the role may be down.
        if Guard.ONE_AT_A_TIME not in guards_off and any(other.role == slot.role for other in down):
            return True
        # The last outdated pod of the role waits until all other roles are replaced.
        roles_to_replace = {
            other.role for other in others if other.outdated and other.live is not None
        }
        is_last_of_role = slot.role not in roles_to_replace
        if Guard.LAST_OF_ROLE not in guards_off and roles_to_replace and is_last_of_role:
            return True
    if Guard.LAST_OF_TIER in guards_off:
        return False
    # A tier with several pods keeps at least one of them Ready. Slots are compared by identity.
    down_ids = set(map(id, down))
    for tier in slot.tiers:
        peer_ids = [id(other) for other in others if tier in other.tiers]
        if peer_ids and down_ids.issuperset(peer_ids):
            return True
    return False


def _replaces_unready(live: LivePod, rules: PodReplacement) -> bool:
    """Whether the operator replaces this outdated pod although the pod is not Ready."""
    return rules.stuck is StuckPod.ANY or (rules.stuck is StuckPod.UNSCHEDULABLE and not live.node)
