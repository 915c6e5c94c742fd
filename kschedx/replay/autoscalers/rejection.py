"""Why the scheduler would not put a pod on a node that an autoscaler adds."""

from collections.abc import Iterable

from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views import ClusterView
from kschedx.replay.autoscalers.reasons import Reason, Why
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.engine.traces import PluginResult


def rejection(pod: Pod, node: str, cluster: ClusterView, scheduler: Scheduler) -> Reason | None:
    """Return why the scheduler rejects a node for the pod; None if the pod fits."""
    try:
        rules = scheduler.rules(cluster.view(pod), cluster)
        return first_cause(rules.verdicts_on(cluster.nodes[node]))
    except CycleError as error:
        return Why.QUOTED.of(text=str(error))


def first_cause(verdicts: Iterable[PluginResult]) -> Reason | None:
    """Return the first cause of these verdicts; None if there is none."""
    return next((Why.CAUSE.of(cause=cause) for each in verdicts for cause in each.causes), None)
