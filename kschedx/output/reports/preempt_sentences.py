"""Words the result of a simulated preemption for the first sentences of `kschedx preempt`.

    all 3 waiting pods of Deployment shop/web get a node, and 5 pods are evicted.
    Deployment internal/sentry then stays down.

An `Outcome` counts the pods that were `waiting` and those that it has `placed` in the worst order
of events. Its `best_case` is the most favourable order.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.words import format_count, format_range, inflect, join_few_names
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.output.reports.victim_table import VictimTable
from kschedx.replay.simulate.effect import BARE_POD, Effect
from kschedx.replay.simulate.outcome import Outcome
from kschedx.replay.simulate.victim import Aftermath
from kschedx.rows.outcomes import both_or_all

_STAYS_DOWN: Final = ("{then}stays down", "{then}stay down")
_FAILS: Final = ("{then}fails", "{then}fail")
_IS_GONE: Final = ("is {then}gone for good", "are {then}gone for good")
_STAYS_SHORT: Final = ("{then}stays short of pods", "{then}stay short of pods")
_MAY_STAY_DOWN: Final = ("may {then}stay down", "may {then}stay down")
_MAY_STAY_SHORT: Final = ("may {then}stay short of pods", "may {then}stay short of pods")
_MAY_FAIL: Final = ("may {then}fail", "may {then}fail")
_MAY_BE_GONE: Final = ("may {then}be gone for good", "may {then}be gone for good")
_PERMANENT_HARMS: Final = (
    _STAYS_DOWN,
    _FAILS,
    _IS_GONE,
    _STAYS_SHORT,
    _MAY_STAY_DOWN,
    _MAY_FAIL,
    _MAY_BE_GONE,
    _MAY_STAY_SHORT,
)
"""The words for permanent harm to one workload and to several, the worst first."""
_MAX_HARMS: Final = 2
"""How many kinds of permanent harm the verdict names. The table of victims has the others."""


def describe_progress(outcome: Outcome, subject: str) -> str:
    """Return a clause such as "all 3 waiting pods of Deployment web get a node"."""
    fewest = outcome.placed
    most = outcome.best_case.placed
    waiting = outcome.waiting
    if waiting and not most:
        return f"no waiting pod of {subject} gets a node"
    if waiting <= 1:
        pod = f"the waiting pod of {subject}" if outcome.wanted > 1 else subject
        return f"{pod} {'gets' if fewest >= waiting else 'may get'} a node"
    if fewest == waiting:
        return f"{both_or_all(waiting)} waiting pods of {subject} get a node"
    count = f"only {most}" if fewest == most else format_range(fewest, most)
    return (
        f"{count} of the {waiting} waiting pods of {subject} {inflect(most, 'gets', 'get')} a node"
    )


def describe_victim_count(fewest: int, most: int) -> str:
    """Return a clause such as "2 or 3 pods are evicted"."""
    if not most:
        return "no running pod is evicted"
    pods = format_range(fewest, most, format_count(most, "pod"))
    return f"{pods} {inflect(most, 'is', 'are')} evicted"


def describe_permanent_harm(
    outcome: Outcome | None, left_short: Sequence[Effect], table: VictimTable
) -> str:
    """Return a sentence such as "Deployment shop/cart then stays down."; empty without such harm.

    `left_short` has the workloads that are meant to keep running, and would lack pods.
    """
    workloads_by_harm: dict[tuple[str, str], list[ObjectName]] = {}
    for workload, harm in dict(_permanent_harms(outcome, left_short, table)).items():
        workloads_by_harm.setdefault(harm, []).append(workload)
    clauses: list[str] = []
    for harm in sorted(workloads_by_harm, key=_PERMANENT_HARMS.index)[:_MAX_HARMS]:
        workloads = workloads_by_harm[harm]
        names = join_few_names([_name(workload) for workload in workloads])
        then = "" if clauses else "then "
        clauses.append(f"{names} {inflect(len(workloads), *harm).format(then=then)}")
    sentence = ", and ".join(clauses)
    return f"{sentence[:1].upper()}{sentence[1:]}." if sentence else ""


def _permanent_harms(
    outcome: Outcome | None, left_short: Sequence[Effect], table: VictimTable
) -> Iterator[tuple[ObjectName, tuple[str, str]]]:
    """Yield each workload that does not recover from the evictions, with the words for that."""
    losses = outcome.preemptions.victims_by_order.by_workload() if outcome else {}
    for effect in left_short:
        lost = losses.get(effect.workload)
        if lost and lost.left_pending.min >= max(lost.workload_size, 1):
            yield effect.workload, _STAYS_DOWN
        elif lost.left_pending.min if lost else effect.always_ends_with_fewer_pods:
            yield effect.workload, _STAYS_SHORT
        else:
            yield (
                effect.workload,
                _MAY_STAY_DOWN if effect.ends_with_no_ready_pod else _MAY_STAY_SHORT,
            )
    for line in table.pods:
        lost = losses.get(line.workload)
        # If chance picks the victims, the table has only one run, and others may spare this pod.
        is_certain = not table.chance or bool(lost and lost.left_pending.min)
        if line.aftermath is Aftermath.FAILS_JOB:
            yield line.workload, _FAILS if is_certain else _MAY_FAIL
        elif line.aftermath is Aftermath.GONE:
            yield line.workload, _IS_GONE if is_certain else _MAY_BE_GONE


def _name(workload: ObjectName) -> str:
    return f"pod {workload.key}" if workload.kind == BARE_POD else str(workload)
