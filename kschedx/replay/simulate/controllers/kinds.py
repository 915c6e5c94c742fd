"""Says which simulated controller runs each kind of workload.

When a simulation needs to sync a workload, it gets the controller from `controller_of`. If a kind
has no controller, the result for its workloads is reported as "not checked". There is no default
controller, since another kind's controller would give a confident wrong answer.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, cast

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
lazy from kschedx.replay.simulate.controllers import (
    advanced_statefulset,
    cloneset,
    daemonset,
    deployment,
    job,
    leaderworkerset,
    ordered,
    replicaset,
    statefulset,
)
lazy from kschedx.replay.simulate.controllers.argo_rollouts import (
    controller as argo_rollouts_controller,
)

CONTROLLERS: Final[Mapping[type[Workload], Callable[[], type[Controller[Any]]]]] = frozendict() | {
    ArgoRollout: lambda: argo_rollouts_controller.ArgoRolloutController,
    AdvancedStatefulSet: lambda: advanced_statefulset.AdvancedStatefulSetController,
    CloneSet: lambda: cloneset.CloneSetController,
    DaemonSet: lambda: daemonset.DaemonSetController,
    Deployment: lambda: deployment.DeploymentController,
    Job: lambda: job.JobController,
    LeaderWorkerSet: lambda: leaderworkerset.LeaderWorkerSetController,
    NamedPods: lambda: ordered.OrderedController,
    ReplicaSet: lambda: replicaset.ReplicaSetController,
    ReplicationController: lambda: replicaset.ReplicationManager,
    StatefulSet: lambda: statefulset.StatefulSetController,
}
"""The controller class of each kind. Its module is imported when its function is first called."""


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
        controller_class = entry() if entry else _MissingController
        world.controllers[owner] = controller_class(world, owner)
    return cast("Controller[Workload]", world.controllers[owner])
