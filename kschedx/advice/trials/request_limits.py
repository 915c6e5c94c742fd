"""Finds the exact highest request that fits, for a note below a fix that lowers a request.

The fix itself proposes a round amount, such as 1500m of cpu. The note adds "up to 1730m would fit
too". Each amount is tested in a simulation, so a few likely amounts are tried first, and a binary
search follows only if those do not settle it.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterator
from typing import Final

from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.resources import LowerRequest
from kschedx.base.record import replace
from kschedx.base.work import MAX_EXTRA_WORK, extra_work_limit_in_allowance
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, format_exact
from kschedx.model.cluster.target_pools import TargetPools
from kschedx.model.cluster.views import ClusterView

_STEPS: Final = {CPU: 1, MEMORY: 2**20}
"""The precision of the search for each resource: 1m of cpu, and 1Mi of memory."""
_SHARE_OF_WORK: Final = 1
"""The work that the search may do, as a multiple of `MAX_EXTRA_WORK`."""
_MAX_NODES: Final = 100
"""The most nodes from which likely amounts are computed."""
MAX_WORK_OF_TRIAL: Final = MAX_EXTRA_WORK // 16
"""The note is not worth a search if one simulation costs more, as it may take a dozen or more."""


def highest_request_rows(
    edits: Edits, is_enough: Callable[[Edits], bool], pod: Pod, cluster: ClusterView
) -> Iterator[Row]:
    """Yield a note with the highest request that `is_enough` accepts, if `edits` are one cut.

    The cut must be enough as it is, and must not be with the next higher round amount. Nothing is
    yielded if the search runs out of work.
    """
    if len(edits) != 1:
        return
    cut = edits[0]
    if not isinstance(cut, LowerRequest) or cut.resource not in _STEPS:
        return
    # The correction of a mistake needs the container's real amount, and not the most that fits.
    if cut.corrects_unit or cut.replaces_default:
        return
    step = _STEPS[cut.resource]
    is_out_of_work = extra_work_limit_in_allowance(_SHARE_OF_WORK)

    def fails(amount: int) -> bool:
        return is_out_of_work() or not is_enough((replace(cut, after=amount),))

    # From here on, `low` is known to fit, and `high` is known not to.
    low = cut.after
    high = min((milder.after for milder in cut.milder_versions()), default=cut.before)
    in_range = (
        amount for amount in _guess_limits(cut, pod, cluster) if low + step <= amount < high
    )
    guesses = sorted({amount - amount % step for amount in in_range})
    first_failing = bisect_left(guesses, x=True, key=fails)
    if first_failing > 0:
        low = guesses[first_failing - 1]
    if first_failing < len(guesses):
        high = guesses[first_failing]

    # If a guess was exact, one more step fails. Otherwise the rest of the range is searched.
    if low + step < high and not fails(low + step):
        amounts = range(low + step, high, step)
        low = amounts[bisect_left(amounts, x=True, lo=1, key=fails) - 1]
    if not is_out_of_work():
        most = format_exact(cut.resource, low)
        text = f"up to {most} would fit too" if low > cut.after else f"{most} is the most that fits"
        yield Row(Label.NOTE, text, is_replayed=True)


def _guess_limits(cut: LowerRequest, pod: Pod, cluster: ClusterView) -> Iterator[int]:
    """Yield the likely limits: the container's requests with which the pod just fills a node."""
    resource = cut.resource
    label_keys = pod.labels.keys()
    rest_of_pod = cluster.view(pod).requests.get(resource, 0) - cut.before
    for name in sorted(TargetPools(pod, cluster).open_nodes)[:_MAX_NODES]:
        node = cluster.nodes[name]
        # The node as it is, or once an old pod of the workload has left. Equal label keys are a
        # cheap sign of the same workload.
        freed_amounts = {0}
        for other in node.pods:
            if other.namespace == pod.namespace and other.labels.keys() == label_keys:
                freed_amounts.add(other.requests.get(resource, 0))
        for freed in freed_amounts:
            yield node.free(resource) + freed - rest_of_pod
        # The node with nothing but its DaemonSet pods.
        daemon_requests = sum(daemon.requests.get(resource, 0) for daemon in node.daemon_pods)
        yield node.allocatable.get(resource, 0) - daemon_requests - rest_of_pod
