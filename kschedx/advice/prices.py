"""The side effects of a fix: a rollout, fewer Ready pods, downtime and evictions."""

from collections.abc import Sequence

from kschedx.advice.candidate import Candidate, steps_for_edits
from kschedx.advice.commands.node_commands import kind_of_growth
from kschedx.advice.edits.cloud_pools import kind_in
from kschedx.advice.edits.edit import Edit, Wording, apply_to_workload
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.harm import may_stop_serving, prices_of
from kschedx.base.record import Record, replace
from kschedx.diagnosis.rows.outcomes import Dip
from kschedx.model.cluster.ownership import ordinal_of, pods_of, rollable_owner


class RestartPrice(Record):
    """What a fix does to the running pods of the pending pod's own workload."""

    starts_rollout: bool = False
    dip: Dip | None = None


def restart_of(edits: Sequence[Edit], wording: Wording) -> RestartPrice:
    """Return whether the edits restart running pods of the workload, and how many at a time."""
    snapshot = wording.cluster.snapshot
    before = rollable_owner(wording.pod, snapshot)
    if before is None or not before.replaces_pods:
        return RestartPrice()
    workload = apply_to_workload(edits, before)
    by_hand = any(isinstance(edit, ManualStep) and edit.in_template for edit in edits)
    starts = by_hand or workload.template != before.template
    if not starts and not any(edit.changes_strategy for edit in edits):
        return RestartPrice()
    placed = [p for p in pods_of(snapshot, before) if p.spec.node_name and not p.terminal]
    ready = sum(pod.ready and not pod.terminating for pod in placed)
    lowest = max(0, min(ready, workload.ready_pods_kept(ready, ordinal_of(wording.pod))))
    name = wording.name(f"{before.namespace}/{before.name}")
    dip = Dip(name, ready, lowest, has_more=before.desired_pods > ready, in_rollout=True)
    return RestartPrice(starts and bool(placed), dip if lowest < ready else None)


def with_price(candidate: Candidate, wording: Wording) -> Candidate:
    """Add the steps of a candidate, its kind, and what it costs beyond its outcome."""
    pod = wording.pod
    cluster = wording.cluster
    step = candidate.manual_step
    if step and not step.in_template:
        return candidate
    if step and not step.edits:
        return replace(candidate, dips=tuple(filter(None, [restart_of((step,), wording).dip])))
    if step:
        candidate = replace(candidate, edits=step.edits, steps=(), advice=step)
    edits = candidate.edits
    dip = None
    if candidate.outcome:
        dip = Dip.of(candidate.outcome, wording, wording.baseline)
    elif not wording.new or any(edit.changes_strategy for edit in edits):  # else it dips anyway
        dip = restart_of(edits, wording).dip
    if wording.baseline:
        candidate = candidate.beside_harm(wording.baseline.effects)
    given_up = (text for edit in edits for text in edit.drawbacks(pod))
    return replace(
        candidate,
        steps=candidate.steps or steps_for_edits(edits, pod, cluster),
        stated_kind=kind_of_growth(
            candidate.stated_kind or kind_in(edits, cluster), edits, wording
        ),
        dips=candidate.dips or tuple(filter(None, [dip])),
        drawbacks=(*candidate.drawbacks, *prices_of(edits, pod, cluster), *given_up),
        may_stop_serving=may_stop_serving(edits, pod, cluster),
        leaves_data=any(any(edit.lost_data(pod)) for edit in edits),
    )


def price_for_own_pod(candidate: Candidate, wording: Wording) -> Candidate:
    """Price a candidate that is made for a pod of its own, and keep that pod for its words."""
    return replace(candidate if candidate.harm else with_price(candidate, wording), context=wording)
