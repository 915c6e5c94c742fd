"""The amounts of a fix: enough to reach the goal, and not one step more.

The edits propose amounts from one replay or a sum. Simulations then correct them.
"""

from bisect import bisect_left
from collections.abc import Callable

from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.resources import LowerRequest, lower_requests
from kschedx.base.record import replace
from kschedx.base.work import stop_if_out_of_work


def fitted(edits: Edits, is_enough: Callable[[Edits], bool], pods: int) -> Edits:
    """Return the mildest edits that are enough, with amounts for up to `pods` more; or none."""
    stronger = tuple(edit.for_more(pods) for edit in edits)
    return least(next(filter(is_enough, dict.fromkeys((edits, stronger))), ()), is_enough)


def least(edits: Edits, is_enough: Callable[[Edits], bool]) -> Edits:
    """Return the mildest version of edits that are enough. One step less of any is not."""
    for place in reversed(range(len(edits))):
        stop_if_out_of_work()
        before = edits[:place]
        after = edits[place + 1 :]
        choices = [(*before, *after)] if edits[1:] else []
        choices += ((*before, edit, *after) for edit in edits[place].milder())
        # Most amounts are right already, which one simulation shows.
        if choices and is_enough(choices[-1]):
            edits = choices[bisect_left(choices[:-1], x=True, key=is_enough)]
    return edits


def lasting(edits: Edits, lasts: Callable[[Edits], bool]) -> Edits:
    """Return the mildest deeper cut of a request with which the next rollout completes too.

    Return `edits` if they are no such cut, or if only a cut of another kind would last.
    """
    cut = edits[0]
    if len(edits) > 1 or not isinstance(cut, LowerRequest) or cut.takes_nothing_away:
        return edits
    amounts = (after for after in lower_requests(cut.resource, cut.before) if after < cut.after)
    deeper = (replace(cut, after=after) for after in amounts if 2 * after >= cut.before)
    choices: list[Edits] = [(each,) for each in deeper if each.remedy is cut.remedy]
    if not (choices and lasts(choices[-1])):
        return edits
    return choices[bisect_left(choices[:-1], x=True, key=lasts)]
