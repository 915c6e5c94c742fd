"""Finds the exact highest request that fits, for a note below a fix that lowers a request.

The fix itself proposes a round amount, such as 1500m of cpu. The note adds "up to 1730m would fit
too". Each amount is tested in a simulation, so a few likely amounts are tried first, and a binary
search follows only if those do not settle it.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterator, Sequence
from typing import Final

from kschedx.advice.edits.deletions import RecreatePods
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.resources import LowerRequest
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.base.work import MAX_EXTRA_WORK, charge_work, extra_work_limit_in_allowance, work_done
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, format_exact
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.row import Label, Row

_STEPS: Final = frozendict() | {CPU: 1, MEMORY: 2**20}
"""The precision of the search for each resource: 1m of cpu, and 1Mi of memory."""
_SHARE_OF_WORK: Final = 1
"""The work that the search may do, as a multiple of `MAX_EXTRA_WORK`."""
_MAX_NODES: Final = 100
"""The most nodes from which likely amounts are computed."""
MAX_WORK_OF_TRIAL: Final = MAX_EXTRA_WORK // 16
"""The note is not worth a search if one simulation costs more, as it may take a dozen or more."""


class _Budget:
    """The work for the trials of one search, which shows nothing unless it can finish."""

    def __init__(self) -> None:
        self.is_used_up = extra_work_limit_in_allowance(_SHARE_OF_WORK)
        self.trials_needed = 0
        """The fewest further trials with which the search can finish."""
        self._end = work_done() + _SHARE_OF_WORK * MAX_EXTRA_WORK
        self._costs_of_successes: list[int] = []
        self._costs_of_failures: list[int] = []

    def fails(self, trial: Callable[[], bool]) -> bool:
        """Return whether a trial fails. It is not run if the search cannot finish anyway."""
        # A simulation that gets stuck may end much earlier than one that completes.
        if self._costs_of_successes and self._costs_of_failures:
            least_cost = min(*self._costs_of_successes, *self._costs_of_failures)
            is_hopeless = self.trials_needed * least_cost // 2 > max(self._end - work_done(), 0)
            while is_hopeless and not self.is_used_up():
                charge_work(least_cost)  # in place of the trials, so that no later search grows
        if self.is_used_up():
            return True
        start = work_done()
        succeeds = trial()
        costs = self._costs_of_successes if succeeds else self._costs_of_failures
        costs.append(work_done() - start)
        self.trials_needed -= 1
        return not succeeds


def highest_request_rows(
    edits: Edits,
    is_enough: Callable[[Edits], bool],
    outcome_of: Callable[[Edits], Outcome | None],
    pod: Pod,
    cluster: ClusterView,
) -> Iterator[Row]:
    """Yield a note with the highest request that `is_enough` accepts, if `edits` are one cut.

    The deletion of stuck pods may follow the cut. The cut must be enough as it is, and must not be
    with the next higher round amount. Nothing is yielded if the search runs out of work.
    `outcome_of` simulates edits, which tells whether a still higher request evicts pods.
    """
    if not edits or not all(isinstance(edit, RecreatePods) for edit in edits[1:]):
        return
    if cluster.snapshot.lacks_rest_of_cluster:
        return  # the pods of other namespaces may hold that room
    cut, *deletions = edits
    if not isinstance(cut, LowerRequest) or cut.resource not in _STEPS:
        return
    # The correction of a mistake needs the container's real amount, and not the most that fits.
    if cut.corrects_unit or cut.replaces_default:
        return
    step = _STEPS[cut.resource]
    budget = _Budget()

    def fails(amount: int) -> bool:
        return budget.fails(lambda: is_enough((replace(cut, after=amount), *deletions)))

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
        # Of the amounts above the first, each trial rules out at most half.
        budget.trials_needed = len(amounts).bit_length() - 1
        low = amounts[bisect_left(amounts, x=True, lo=1, key=fails) - 1]
    if budget.is_used_up():
        return
    above_limit = (replace(cut, after=low + step), *deletions)
    victims = _new_victims(outcome_of(edits), outcome_of(above_limit))
    yield Row(Label.NOTE, _describe_limit(cut, low, victims), is_from_simulation=True)


def _new_victims(with_fix: Outcome | None, above_limit: Outcome | None) -> list[str]:
    """Return the workloads that lose pods just above the limit, if the fix itself evicts none."""
    if with_fix is None or with_fix.victims or above_limit is None:
        return []
    return list(dict.fromkeys(str(pod.workload) for pod in above_limit.preemptions.pods))


def _describe_limit(cut: LowerRequest, limit: int, victims: Sequence[str]) -> str:
    """Return the note on the highest request, and on the workloads that a higher one would hit."""
    evictions = f"may evict pods of {join_few_names(victims)}" if victims else ""
    if limit <= cut.after:
        return f"a higher request {evictions or 'does not fit'}"
    amount = format_exact(cut.resource, limit)
    if amount.isdigit():  # a bare number could be read as millicores
        amount += f" {cut.resource}"
    return f"up to {amount} would fit too" + (f", but above that it {evictions}" if victims else "")


def _guess_limits(cut: LowerRequest, pod: Pod, cluster: ClusterView) -> Iterator[int]:
    """Yield the likely limits: the container's requests with which the pod just fills a node."""
    resource = cut.resource
    label_keys = pod.labels.keys()
    rest_of_pod = cluster.view(pod).requests.get(resource, 0) - cut.before
    for name in sorted(TargetPools(pod, cluster).allowed_nodes)[:_MAX_NODES]:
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
