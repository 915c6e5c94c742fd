"""The assumptions under which a simulation runs.

A snapshot of a cluster does not show how long pods take to start, or whether a crashing pod will
recover. `Conditions` holds such assumptions, and some hooks for what-if tests. The defaults suit
most simulations. `run` copies most of the values to the `World`, the state of the simulated
cluster.
"""

from collections.abc import Callable, Mapping

from kschedx.base.record import Record
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import Timing
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.replay.simulate.world import DEFAULT_POLICY, SchedulingPolicy, World


class Conditions(Record):
    """The assumptions of one simulation."""

    timing: Timing = Timing()
    """How long pods take to start and to stop."""
    policy: SchedulingPolicy = DEFAULT_POLICY
    """How the scheduler reacts to pod changes. The default is that of the real scheduler."""
    recovery: Recovery = Recovery.BY_RESTART
    """Whether the pods that are not Ready in the snapshot, or their replacements, become Ready."""
    never_ready: Callable[[World, LivePod], bool] | None = None
    """A function that returns True for the new pods that never become Ready."""
    extra_pods_by_trigger: Mapping[str, Pod] = frozendict()
    """Extra pods to create. For example, {"prod/db-0": pod} creates `pod` when db-0 stops."""
    outside_waits_never_end: bool = False
    """Whether a controller that waits for something outside the simulation waits forever.

    An example is a hook that must finish first. By default, such a wait ends at once.
    """
    taken_by_undecided: frozenset[str] = frozenset()
    """The nodes that Pending pods of other workloads take if it is unknown whether they fit.

    By default, such pods stay Pending.
    """
    is_held_back: Callable[[World, LivePod], bool] | None = None
    """A function that returns True for the pods that the scheduler never tries.

    Holding a pod back tests whether it is to blame when a change gets stuck.
    """
    keeps_first_order: bool = False
    """Whether the pods that are Pending at the start keep their order in the scheduling queue.

    By default, other orders of pods with equal priority may be tried too.
    """
    is_queued_last: Callable[[PodView], bool] | None = None
    """A function that returns True for the Pending pods to queue last among equal priorities."""
    queued_later: Callable[[World], frozenset[str]] | None = None
    """A function that returns the keys of the Pending pods to leave out of the queue at the start.

    A later action must add them to the queue.
    """
    is_cut_off: Callable[[], object] = bool
    """A function that is called before each scheduling attempt; a true result stops scheduling.

    It limits the computing time of a simulation. The default, `bool()`, always returns False.
    """
    syncs_ready_daemons: bool = True
    """Whether a DaemonSet is synced again when one of its pods becomes Ready."""
