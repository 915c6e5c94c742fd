"""The most that a request may be, beside the round amount that a fix proposes."""

from bisect import bisect_left
from collections.abc import Callable, Iterator
from typing import Final

from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.resources import LowerRequest
from kschedx.base.record import replace
from kschedx.base.work import MAX_EXTRA_WORK, spare_limit
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, format_exact
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView

_STEPS: Final = {CPU: 1, MEMORY: 2**20}
_SHARE_OF_WORK: Final = 1
_MAX_NODES: Final = 100
MAX_WORK_OF_TRIAL: Final = MAX_EXTRA_WORK // 16
"""A search may take a dozen trials or more. With costlier ones, a note is not worth it."""


def limit_rows(
    edits: Edits, is_enough: Callable[[Edits], bool], pod: Pod, cluster: ClusterView
) -> Iterator[Row]:
    """Yield the highest request that is enough, if one more unit is not.

    The edits are enough, and the next higher round amount is not.
    """
    match edits:
        # A correction needs the container's real amount, and not the most that fits.
        case [LowerRequest(corrects_unit=False, replaces_default=False) as cut] if (
            cut.resource in _STEPS
        ):
            step = _STEPS[cut.resource]
            is_too_costly = spare_limit(_SHARE_OF_WORK)
        case _:
            return
    low = cut.after
    high = min((each.after for each in cut.milder()), default=cut.before)

    def fails(amount: int) -> bool:
        return is_too_costly() or not is_enough((replace(cut, after=amount),))

    guesses = sorted({n - n % step for n in _guesses(cut, pod, cluster) if low + step <= n < high})
    place = bisect_left(guesses, x=True, key=fails)
    low = [low, *guesses][place]
    high = [*guesses, high][place]
    if low + step < high and not fails(low + step):
        amounts = range(low + step, high, step)
        low = amounts[bisect_left(amounts, x=True, lo=1, key=fails) - 1]
    if not is_too_costly():
        most = format_exact(cut.resource, low)
        text = f"up to {most} would fit too" if low > cut.after else f"{most} is the most that fits"
        yield Row(Label.NOTE, text, is_replayed=True)


def _guesses(cut: LowerRequest, pod: Pod, cluster: ClusterView) -> Iterator[int]:
    """Yield the requests with which the pod just fills a node: as it is, or without some pods."""
    name = cut.resource
    keys = pod.labels.keys()
    others = cluster.view(pod).requests.get(name, 0) - cut.before
    for node in map(
        cluster.nodes.__getitem__, sorted(TargetPools(pod, cluster).open_nodes)[:_MAX_NODES]
    ):
        alike = (p for p in node.pods if p.namespace == pod.namespace and p.labels.keys() == keys)
        freed = {0, *(each.requests.get(name, 0) for each in alike)}
        yield from (node.free(name) + amount - others for amount in freed)
        daemons = sum(each.requests.get(name, 0) for each in node.daemon_pods)
        yield node.allocatable.get(name, 0) - daemons - others
