"""The fix for new pods whose victims get no node again: enough room for both."""

from functools import cache

from kschedx.base.record import replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.check.applied import Applied, apply
from kschedx.check.targets import CheckTarget
from kschedx.fixes.advice import advise
from kschedx.fixes.edits.edit import Edits, are_supported
from kschedx.fixes.fix import Fix, Fixes, steps
from kschedx.fixes.harm_rows import NO_LASTING_LOSS
from kschedx.scenarios.more_room import Ending, MoreRoom
from kschedx.scenarios.pending_pod import evidence_of
from kschedx.simulate.effect import harmed_in
from kschedx.simulate.effect_reader import pods_under
from kschedx.simulate.end_state import read_outcome
from kschedx.simulate.outcome import Outcome


def room_for_victims(applied: Applied, target: CheckTarget) -> tuple[Fix, ...]:
    """Return the new nodes with which the target's pods leave no other pod without a node."""
    plane, delivery = applied.control_plane, applied.delivery
    before = plane.initial_state(delivery.before).cluster

    @cache
    def simulate(edits: Edits) -> Applied:
        cluster = before
        for edit in edits:
            cluster = edit.apply_to_cluster(cluster)
        changed = replace(delivery, before=cluster.snapshot)
        return apply(changed, plane, with_fixes=False).for_new_pods if edits else applied

    def outcome(edits: Edits) -> Outcome:
        return read_outcome(simulate(edits).world, target.owner, applied.world.initial)

    def ending(edits: Edits) -> Ending:
        world, losses = simulate(edits).world, harmed_in(outcome(edits).effects)
        lost = (live for each in losses for live in pods_under(each.owner, world.store))
        # Nothing replaces a pod without a controller, so the new pods need the room instead.
        pods = [live for live in lost if not live.node] or simulate(edits).pods(target)
        return Ending(not losses, lambda: evidence_of(world, pods[0]) if pods else None)

    first = outcome(())
    most = len(first.victims) + len(before.waiting)
    room = MoreRoom(
        before, plane.scheduler, ending, most, first.victim_nodes, (), plane.autoscaling
    )
    with Allowance(SearchKind.FIXES):
        edits = room.find()
        if edits and are_supported(edits, delivery.before) and outcome(edits).reaches_goal:
            pod = applied.pods(target)[0].pod
            fix = Fix(edits, steps=steps(edits, pod, before)).with_outcome(outcome(edits))
            fix = fix.with_rows(NO_LASTING_LOSS) if outcome(edits).victims else fix
            return advise(Fixes((fix,)), pod, before, new=True, baseline=first).items
    return ()
