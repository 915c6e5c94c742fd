"""Finds and words a dip: a temporary drop in a workload's Ready pods, which a fix causes.

A dip is an `Effect`, such as "web drops from 3 to 2 Ready pods until it recovers". It comes from a
simulation, or is estimated from the workload's strategy. If the workload is the effect's
`is_change_target`, its rollout causes the dip.
"""

from collections.abc import Iterable, Iterator

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.simulate.effect import Effect, Range
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.naming import Naming
from kschedx.rows.row import Label, Row


def dip_to(
    lowest: Range, workload: ObjectName, *, before: int, wanted: int, in_rollout: bool
) -> Effect:
    """Return the effect on a workload that drops to `lowest` Ready pods, and then recovers."""
    recovered = Effect.of(workload, wanted=wanted, before=before, after=before)
    return replace(recovered, lowest=lowest, is_change_target=in_rollout)


def dip_in(effect: Effect, *, in_rollout: bool) -> Effect | None:
    """Return the dip that is part of an effect; None if it has none, or only a scale-down."""
    if not effect.has_ready_pod_drop:
        return None
    return replace(effect, after=Range.of(effect.before), is_change_target=in_rollout)


def own_dip(outcome: Outcome, baseline: Outcome | None = None) -> Effect | None:
    """Return the dip of the outcome's workload; None if there is none.

    A drop does not count in a drain, or if it goes as low in `baseline`, which is without the fix.
    """
    effect = outcome.own_effect
    if outcome.drain or (baseline and baseline.own_effect.lowest.min <= effect.lowest.min):
        return None
    return dip_in(effect, in_rollout=outcome.replaces_pods)


def all_dips(outcome: Outcome, baseline: Outcome | None) -> Iterator[Effect]:
    """Yield the `own_dip`, and the dips of the other workloads whose rollouts a fix starts."""
    yield from filter(None, [own_dip(outcome, baseline)])
    for effect in outcome.effects:
        is_other = not (effect.is_change_target or effect.workload == outcome.workload)
        loses_pods = effect.disruptions or effect.ends_with_fewer_pods
        if is_other and effect.has_ready_pod_drop and not loses_pods:
            yield replace(effect, is_change_target=True)


def deepened(dip: Effect, effect: Effect) -> Effect:
    """Return the dip, lowered as far as another effect on its workload goes at worst."""
    return replace(dip, lowest=Range(min(dip.lowest.min, effect.lowest.min), dip.lowest.max))


def dip_rows(dips: Iterable[Effect], naming: Naming) -> Iterator[Row]:
    """Yield a row on each dip, which calls its workload by its short name."""
    return (dip_row(dip, naming.short_name(dip.workload.key)) for dip in dips)


def dip_row(dip: Effect, name: str) -> Row:
    """Return a "Harm" row on the dip of the workload `name`. Rows on equal dips can be merged."""
    is_certain = dip.lowest.max < dip.before
    if not dip.lowest.min:
        pod = "Ready pod" if dip.wanted > dip.before else "pod"
        pods = inflect(dip.before, f"only {pod} restarts", f"{dip.before} {pod}s restart")
        return Row(Label.HARM, f"{name} {'is' if is_certain else 'may be'} down while its {pods}")
    duration = "during the rollout" if dip.is_change_target else "until it recovers"
    drop = f"from {dip.before} to {format_count(dip.lowest.min, 'Ready pod')} {duration}"
    verb, plural = ("drops", "each drop") if is_certain else ("may drop", "may each drop")
    return Row(
        Label.HARM, f"{name} {verb} {drop}", workload_and_plural_text=(name, f"{plural} {drop}")
    )
