"""Conditions: what a simulation assumes where the snapshot does not decide."""

from collections.abc import Callable, Mapping
from types import MappingProxyType

from kschedx.base.record import Record
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.pod_view import PodView
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.replay.simulate.world import DEFAULT_POLICY, SchedulingPolicy, World


class Conditions(Record):
    """The assumptions of one simulation. Those that `World` has too are explained there."""

    timing: Timing = Timing()
    policy: SchedulingPolicy = DEFAULT_POLICY
    recovery: Recovery = Recovery.BY_RESTART
    never_ready: Callable[[World, LivePod], bool] | None = None
    """The function that tells which new pods never become Ready."""
    arrivals: Mapping[str, Pod] = MappingProxyType({})
    keeps_waiting: bool = False
    taken_by_undecided: frozenset[str] = frozenset()
    is_held_back: Callable[[World, LivePod], bool] | None = None
    """The function that tells which pods the scheduler never tries, as in a test of blame."""
    keeps_first_order: bool = False
    is_late: Callable[[PodView], bool] | None = None
    """The function that tells which waiting pods come after the others of their priority."""
    queued_later: Callable[[World], frozenset[str]] | None = None
    """The function that chooses the waiting pods which a later step adds to the queue."""
    is_cut_off: Callable[[], object] = bool
    syncs_ready_daemons: bool = True
