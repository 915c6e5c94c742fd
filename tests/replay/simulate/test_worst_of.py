"""Of several orders of events, only the effects and the victims are combined."""

import pytest

from kschedx.base.record import asdict, replace
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.effect import Effect, Range, Stop, StopCode
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.victim import PreemptedPod, Preemptions

WEB, API, BATCH, CACHE = (
    ObjectName("Deployment", "default", name) for name in ("web", "api", "batch", "cache")
)
NO_NODE = Stop(StopCode.NO_NODE)
COMBINED = {"own_effect", "effects", "neighbours", "preemptions", "otherwise"}


def run(workload, *, lowest, after, **fields):
    effect = Effect.of(workload, wanted=3, before=3, after=after).dropping_to(lowest)
    return Outcome(effect, ready=after, waiting=0, placed=0, effects=(effect,), **fields)


def preempting(workload, **fields):
    owner = Owner(workload.kind, workload.namespace, workload.name)
    pod = PreemptedPod(f"{workload.key}-0", workload, owner, 1, 0, "n1")
    return Preemptions((pod,), possible_victims=frozenset({pod.key}), **fields)


def test_all_other_fields_are_those_of_the_worst_run():
    worst = run(WEB, lowest=2, after=2, stop=NO_NODE, preemptions=preempting(API))
    neighbour = run(CACHE, lowest=1, after=1, stop=NO_NODE).as_neighbour()
    best = run(WEB, lowest=1, after=3, preemptions=preempting(BATCH), neighbours=(neighbour,))
    # A field that is added later differs between the runs too.
    others = asdict(best).keys() - COMBINED - {"stop", "not_checked", "drain", "queue"}
    best = replace(best, **dict.fromkeys(others, 7))

    combined = Outcome.worst_of([best, worst])

    changed = {name for name, value in asdict(combined).items() if value != getattr(worst, name)}
    assert changed == COMBINED
    assert combined.otherwise == best


def test_the_workload_has_the_lowest_number_of_all_runs_and_the_end_of_the_worst():
    runs = run(WEB, lowest=1, after=3), run(WEB, lowest=2, after=2, stop=NO_NODE)

    effect = Outcome.worst_of(runs).own_effect

    assert (effect.lowest, effect.after) == (Range(1, 2), Range(2, 2))


def test_the_victims_of_other_runs_may_be_hit_instead():
    worst = run(WEB, lowest=2, after=2, stop=NO_NODE, preemptions=preempting(API))
    of_best = preempting(BATCH, cascades=True, evicted_instead=(API, CACHE))

    combined = Outcome.worst_of([worst, run(WEB, lowest=3, after=3, preemptions=of_best)])

    assert combined.victims == ("default/api-0",)
    assert combined.preemptions.evicted_instead == (BATCH, CACHE)
    assert combined.preemptions.possible_victims == {"default/api-0", "default/batch-0"}
    assert combined.preemptions.cascades


@pytest.mark.parametrize(
    ("other_end", "is_certain"),
    [
        ({"stop": Stop(StopCode.STALLED)}, True),
        ({"stop": Stop(StopCode.STALLED), "not_checked": "it does not end"}, False),
        ({"stop": Stop(StopCode.HELD)}, False),
        ({}, False),
    ],
)
def test_a_neighbour_is_surely_stuck_only_if_it_is_in_every_run(other_end, is_certain):
    ends = run(API, lowest=2, after=3, **other_end), run(API, lowest=1, after=1, stop=NO_NODE)
    runs = (run(WEB, lowest=3, after=3, neighbours=(end.as_neighbour(),)) for end in ends)

    ((effect, stop),) = Outcome.worst_of(runs).other_stuck_rollouts

    assert (stop, effect.after.min, effect.is_stop_certain) == (NO_NODE, 1, is_certain)
