"""Finds the amounts in a fix that are enough to solve the problem, and not one step more.

An edit, such as "add 8 nodes" or "lower the request to 500m", begins with a rough amount. The
functions here correct it by a binary search over the edit's milder versions. The caller's
`is_enough` tests each version, usually in a simulation.
"""

from bisect import bisect_left
from collections.abc import Callable, Sequence

from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.resources import LowerRequest, lower_request_amounts
from kschedx.base.record import replace
from kschedx.base.work import stop_if_out_of_work


def fit_amounts(edits: Edits, is_enough: Callable[[Edits], bool], pods: int) -> Edits:
    """Return the mildest version of the edits that is enough; () if none is.

    If the edits are not enough as they are, they are first scaled up for `pods` more pods.
    """
    stronger_edits = tuple(edit.for_more_pods(pods) for edit in edits)
    # Edits without an amount stay as they are, and are not tested twice.
    for start in dict.fromkeys((edits, stronger_edits)):
        if is_enough(start):
            return minimize_amounts(start, is_enough)
    return ()


def minimize_amounts(edits: Edits, is_enough: Callable[[Edits], bool]) -> Edits:
    """Return the mildest version of `edits` that is still enough. They must be enough as given.

    Each edit in turn, from the last to the first, gets a milder amount or is dropped.
    """
    for index in reversed(range(len(edits))):
        stop_if_out_of_work()
        before = edits[:index]
        after = edits[index + 1 :]
        # The choices go from the mildest, which lacks this edit, to one step below its amount.
        others = (*before, *after)
        is_relied_on = any(other.relies_on(edits[index]) for other in others)
        choices = [others] if others and not is_relied_on else []
        choices += ((*before, edit, *after) for edit in edits[index].milder_versions())
        # Most amounts are right already, which one test of the last choice shows.
        if choices and is_enough(choices[-1]):
            edits = _first_that_passes(choices, is_enough)
    return edits


def find_lasting_cut(edits: Edits, lasts: Callable[[Edits], bool]) -> Edits:
    """Return the mildest deeper cut of a request with which the next rollout completes too.

    `lasts` tests that. The result is `edits` if they are not one cut of a request, or if no deeper
    cut lasts. A deeper cut must remain the same kind of fix. It must keep a part of the increase if
    the cut knows the earlier request, and otherwise half of the request.
    """
    cut = edits[0]
    if len(edits) > 1 or not isinstance(cut, LowerRequest) or cut.takes_nothing_away:
        return edits
    choices: list[Edits] = []
    for amount in lower_request_amounts(cut.resource, cut.before):
        keeps_enough = (
            amount > cut.request_before_increase
            if cut.request_before_increase
            else 2 * amount >= cut.before
        )
        if amount < cut.after and keeps_enough:
            deeper_cut = replace(cut, after=amount)
            if deeper_cut.remedy is cut.remedy:
                choices.append((deeper_cut,))
    if not (choices and lasts(choices[-1])):
        return edits
    return _first_that_passes(choices, lasts)


def _first_that_passes(choices: Sequence[Edits], passes: Callable[[Edits], bool]) -> Edits:
    """Return the first choice that passes, by binary search. The last one is known to pass."""
    return choices[bisect_left(choices[:-1], x=True, key=passes)]
