"""Why the scheduler would not put a pod on a node that an autoscaler adds.

A new node helps a Pending pod only if it passes the scheduler's filters. The autoscaler models add
the node to a copy of the cluster, and use this module to run those filters on it.
"""

from collections.abc import Iterable

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.engine.traces import PluginResult


def scheduler_rejection(
    pod: Pod, node: str, cluster: ClusterView, scheduler: Scheduler
) -> Reason | None:
    """Return why the scheduler rejects the node named `node` for the pod; None if the pod fits."""
    try:
        rules = scheduler.prepare_rules(cluster.view(pod), cluster)
        return first_cause(rules.verdicts_on(cluster.nodes[node]))
    except CycleError as error:
        return Why.QUOTED.of(text=str(error))


def first_cause(verdicts: Iterable[PluginResult]) -> Reason | None:
    """Return the first cause of rejection in the results of filter plugins; None if all pass."""
    causes = (cause for verdict in verdicts for cause in verdict.causes)
    return next((Why.CAUSE.of(cause=cause) for cause in causes), None)
