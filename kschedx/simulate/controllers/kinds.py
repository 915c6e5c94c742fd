"""The table of simulated controllers, by workload kind.

A workload whose kind has no controller is reported as not checked. There is no default
controller, since another kind's controller would give a confident wrong answer.
"""

from collections.abc import Mapping, Sequence
from typing import Any, Final, cast

from kschedx.api.workloads.advanced_statefulset import AdvancedStatefulSet
from kschedx.api.workloads.argo_rollout import ArgoRollout
from kschedx.api.workloads.cloneset import CloneSet
from kschedx.api.workloads.daemonset import DaemonSet
from kschedx.api.workloads.deployment import Deployment
from kschedx.api.workloads.job import Job
from kschedx.api.workloads.leaderworkerset import LeaderWorkerSet
from kschedx.api.workloads.named_pods import NamedPods
from kschedx.api.workloads.replicaset import ReplicaSet, ReplicationController
from kschedx.api.workloads.statefulset import StatefulSet
from kschedx.api.workloads.workload import Workload
from kschedx.cluster.ownership import Owner
from kschedx.simulate.controllers.advanced_statefulset import AdvancedStatefulSetController
from kschedx.simulate.controllers.argo_rollouts.controller import ArgoRolloutController
from kschedx.simulate.controllers.cloneset import CloneSetController
from kschedx.simulate.controllers.controller import Controller
from kschedx.simulate.controllers.daemonset import DaemonSetController
from kschedx.simulate.controllers.deployment import DeploymentController
from kschedx.simulate.controllers.leaderworkerset import LeaderWorkerSetController
from kschedx.simulate.controllers.ordered import OrderedController
from kschedx.simulate.controllers.replicaset import (
    JobController,
    ReplicaSetController,
    ReplicationManager,
)
from kschedx.simulate.controllers.statefulset import StatefulSetController
from kschedx.simulate.live_pod import LivePod
from kschedx.simulate.world import World

CONTROLLERS: Final[Mapping[type[Workload], type[Controller[Any]]]] = {
    ArgoRollout: ArgoRolloutController,
    AdvancedStatefulSet: AdvancedStatefulSetController,
    CloneSet: CloneSetController,
    DaemonSet: DaemonSetController,
    Deployment: DeploymentController,
    Job: JobController,
    LeaderWorkerSet: LeaderWorkerSetController,
    NamedPods: OrderedController,
    ReplicaSet: ReplicaSetController,
    ReplicationController: ReplicationManager,
    StatefulSet: StatefulSetController,
}


def why_not_simulated(item: Workload) -> str:
    """Return why the workload cannot be simulated; empty if it can."""
    if type(item) in CONTROLLERS:
        return item.not_simulated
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
        kind = type(world.store.workloads[owner])
        world.controllers[owner] = CONTROLLERS.get(kind, _MissingController)(world, owner)
    return cast("Controller[Workload]", world.controllers[owner])
