"""The sentences that explain why a pod is Pending at the end of a drain."""

from collections.abc import Iterator

from kschedx.engine.causes.neighbours import SkewTooLarge
from kschedx.explain.evidence import Evidence
from kschedx.explain.rejections.funnel import without_nodes
from kschedx.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.scenarios.story import describe_nodes, evidence_of, tell_additions
from kschedx.simulate.live_pod import LivePod


def stays_pending(simulated: SimulatedMaintenance, live: LivePod) -> str:
    """Return the words that begin the first sentence of `why_pending`. Alike pods share them."""
    if not simulated.is_new(live):
        return f"Pod {live.key} was already Pending"
    has_name = live.ordinal is not None or live.key in simulated.world.initial.store.pods
    name = live.key if has_name else f"a pod of {simulated.world.store.workload_of(live)}"
    return f"After its eviction, {name} stays Pending"


def why_pending(
    simulated: SimulatedMaintenance, live: LivePod, *, is_first: bool = True
) -> Iterator[str]:
    """Yield sentences that explain why a pod stays Pending after the drain.

    The explanation leaves out the cordoned nodes of the drain, which obviously reject the pod.
    Only the first pod of a report, `is_first`, gets the sentences on what admission adds.
    """
    world, plan = simulated.world, simulated.maintenance
    evidence = evidence_of(world, live)
    stays = stays_pending(simulated, live)
    nodes = world.cluster.nodes
    drained = {n for n in plan.nodes if n in nodes and nodes[n].node.spec.unschedulable}
    if not simulated.is_new(live):  # an earlier cordon may be why it was Pending
        drained.difference_update(world.initial.cluster.cordoned)
    funnel = evidence.funnel
    groups = without_nodes(funnel.groups, drained | funnel.unavailable)
    groups = groups or without_nodes(funnel.groups, drained)
    groups = [group for group in groups if not group.stage.permanent] or groups
    groups = without_nodes(groups, funnel.foreign) or groups
    if groups:
        why = f"{stays}: {describe_nodes(groups, evidence)}.{_volume_zone(evidence)}"
        yield f"{why} {tell_additions(evidence)}".rstrip() if is_first else why
    elif funnel.groups:
        yield f"{stays}: no other node is left."
    elif not evidence.attempt.winners:
        from kschedx.explain.diagnoses.table import diagnose

        yield f"{stays}: {diagnose(evidence).reason(evidence)}."
    else:
        yield f"{stays}."
    if drained and evidence.funnel.causes(SkewTooLarge, groups):
        yield "Its spread rule still counts the cordoned node."


def _volume_zone(evidence: Evidence) -> str:
    """Return a sentence, after a space, on the zone to which a volume confines the pod; or ""."""
    from kschedx.explain.diagnoses.storage.confined import VolumeInZone

    found = VolumeInZone.recognize(evidence)
    return f" Its volume is {found.place}." if found and found.label and not found.local else ""
