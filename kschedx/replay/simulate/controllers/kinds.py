"""Says which simulated controller runs each kind of workload.

When a simulation needs to sync a workload, it gets the controller from `controller_of`. If a kind
has no controller, the result for its workloads is reported as "not checked". There is no default
controller, since another kind's controller would give a confident wrong answer.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final, cast

from kschedx.base.deferred import Deferred
from kschedx.model.api.workloads.advanced_statefulset import AdvancedStatefulSet
from kschedx.model.api.workloads.argo_rollout import ArgoRollout
from kschedx.model.api.workloads.cloneset import CloneSet
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.leaderworkerset import LeaderWorkerSet
from kschedx.model.api.workloads.named_pods import NamedPods
from kschedx.model.api.workloads.replicaset import ReplicaSet, ReplicationController
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.controllers.controller import Controller
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.world import World


def _named(name: str) -> Deferred[type[Controller[Any]]]:
    """Refer to the controller class "module.Class" of this package, without importing it yet."""
    return Deferred(f"kschedx.replay.simulate.controllers.{name}")


CONTROLLERS: Final[Mapping[type[Workload], Deferred[type[Controller[Any]]]]] = {
    ArgoRollout: _named("argo_rollouts.controller.ArgoRolloutController"),
    AdvancedStatefulSet: _named("advanced_statefulset.AdvancedStatefulSetController"),
    CloneSet: _named("cloneset.CloneSetController"),
    DaemonSet: _named("daemonset.DaemonSetController"),
    Deployment: _named("deployment.DeploymentController"),
    Job: _named("job.JobController"),
    LeaderWorkerSet: _named("leaderworkerset.LeaderWorkerSetController"),
    NamedPods: _named("ordered.OrderedController"),
    ReplicaSet: _named("replicaset.ReplicaSetController"),
    ReplicationController: _named("replicaset.ReplicationManager"),
    StatefulSet: _named("statefulset.StatefulSetController"),
}
"""The controller class of each kind. Its module is imported when `.value` is first read."""


def why_not_simulated(item: Workload) -> str:
    """Return why the workload cannot be simulated; empty if it can."""
    if type(item) in CONTROLLERS:
        return item.not_simulated_reason
    return f"the controller of {item.kind} is not simulated"


class _MissingController(Controller[Workload]):
    """A placeholder for the controller of a workload kind that kschedx cannot simulate.

    If it is asked to sync, it marks the workload as not checked.
    """

    def sync(self) -> None:
        self.world.not_checked[str(self.owner)] = why_not_simulated(self.item)

    def updated_pods(self, pods: Sequence[LivePod]) -> Sequence[LivePod]:
        return ()


def controller_of(world: World, owner: Owner) -> Controller[Workload]:
    """Return the simulated controller of the workload `owner`, creating it on first use."""
    if owner not in world.controllers:
        entry = CONTROLLERS.get(type(world.store.workloads[owner]))
        controller_class = entry.value if entry else _MissingController
        world.controllers[owner] = controller_class(world, owner)
    return cast("Controller[Workload]", world.controllers[owner])
