"""Detection of a cluster's autoscalers, and creation of their models.

Whether a Pending pod will get a new node depends on whether the cluster runs Karpenter, Cluster
Autoscaler, both or neither. A model is valid for one state of the cluster, so this module returns a
factory that makes a model for any state. The models are imported lazily, so that a cluster without
an autoscaler does not have to load them.
"""

from collections.abc import Callable
from functools import cache, partial, reduce
from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import OnProgress, no_progress
from kschedx.input.files.gaps import lacks_node_pools
from kschedx.model.api.cluster_autoscaler import STATUS_CONFIG_MAP
from kschedx.model.api.core import ConfigMap
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.clock import Seconds
from kschedx.model.cluster.nodes.pools import autoscaler_status
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.ecosystem.node_groups import AUTOSCALER_IMAGE, AUTOSCALER_NAME, AUTOSCALER_TAINTS
from kschedx.model.snapshot.config_maps import read_status
from kschedx.model.snapshot.group_members import group_creator
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.unusual_pods import pods_where
from kschedx.replay.autoscalers.autoscaler import Autoscaler, AutoscalerSettings
from kschedx.replay.engine.scheduler import Ability, Scheduler
lazy from kschedx.model.snapshot.instance_types import ec2_instance_types
lazy from kschedx.replay.autoscalers.catalogue import catalogue
lazy from kschedx.replay.autoscalers.cluster_autoscaler.answers import NodeGroupAnswers
lazy from kschedx.replay.autoscalers.combined import TwoAutoscalers
lazy from kschedx.replay.autoscalers.karpenter.launches import Launches
lazy from kschedx.replay.autoscalers.karpenter.provisioner import Provisioner
lazy from kschedx.replay.autoscalers.karpenter_answer import (
    Karpenter,
    KarpenterAnswers,
    features_by_pool,
)
lazy from kschedx.replay.autoscalers.unread_node_pools import UnreadNodePools

AutoscalerFactory = Callable[[ClusterView], Autoscaler]
"""A function that takes a cluster state and returns an autoscaler model for it."""


class Autoscaling(Record):
    """A factory for the cluster's autoscaler, and the time that its new nodes need to start."""

    model_for: AutoscalerFactory
    """The function that returns the autoscaler's model for a state of the cluster."""
    node_start_seconds: Seconds
    """Time from the autoscaler's decision until the new node is ready."""


def autoscaling_of(
    snapshot: Snapshot,
    scheduler: Scheduler,
    settings: AutoscalerSettings,
    on_progress: OnProgress = no_progress,
) -> Autoscaling | None:
    """Return the cluster's autoscaler for simulations; None if it has none."""
    factory = autoscaler_of(snapshot, scheduler, settings, on_progress)
    return None if factory is None else Autoscaling(factory, settings.node_start_seconds)


def autoscaler_of(
    snapshot: Snapshot,
    scheduler: Scheduler,
    settings: AutoscalerSettings,
    on_progress: OnProgress = no_progress,
) -> AutoscalerFactory | None:
    """Return a function that creates a model of the cluster's autoscaler.

    Return None if the cluster has no autoscaler. The function takes a view of the cluster, such as
    a later state in a simulation. `on_progress` is called with the autoscaler's name, the number of
    pods that it has planned so far, and the number of all waiting pods.
    """
    if settings.ignored:
        return None
    detected = (detect(snapshot, scheduler, settings, on_progress) for detect in DETECTORS)
    factories = [factory for factory in detected if factory is not None]
    return reduce(_combine, factories) if factories else None


def _combine(first: AutoscalerFactory, second: AutoscalerFactory) -> AutoscalerFactory:
    return partial(TwoAutoscalers, first, second)


def _detect_cluster_autoscaler(
    snapshot: Snapshot, scheduler: Scheduler, settings: AutoscalerSettings, on_progress: OnProgress
) -> AutoscalerFactory | None:
    # The model runs the scheduler's filters on each new node, which not every scheduler model has.
    if Ability.FILTER_NODE not in scheduler.abilities:
        return None
    if autoscaler_status(snapshot) is None and not _has_cluster_autoscaler_signs(snapshot):
        return None
    return partial(NodeGroupAnswers, scheduler=scheduler)


def _detect_karpenter(
    snapshot: Snapshot, scheduler: Scheduler, settings: AutoscalerSettings, on_progress: OnProgress
) -> AutoscalerFactory | None:
    if not snapshot.all(NodePool):
        if not lacks_node_pools(snapshot):
            return None
        # The cluster has nodes from Karpenter, but the input lacks their NodePools.
        return UnreadNodePools

    @cache  # Built on first use, and shared by the models of all states of the cluster.
    def karpenter() -> Karpenter:
        types = catalogue(snapshot, ec2_instance_types, settings.instance_types)
        provisioner = Provisioner(types.instance_types)
        return Karpenter(types, provisioner, Launches(snapshot), features_by_pool(snapshot))

    return lambda cluster: KarpenterAnswers(cluster, scheduler, karpenter(), on_progress)


DETECTORS: Final = (_detect_karpenter, _detect_cluster_autoscaler)
"""The functions that detect autoscalers in a snapshot, one for each kind of autoscaler.

A function returns None if it finds no sign of its autoscaler. If a cluster has several autoscalers,
they are consulted in the order of this list.
"""


def _has_cluster_autoscaler_signs(snapshot: Snapshot) -> bool:
    """Return whether the snapshot has indirect signs of Cluster Autoscaler.

    Examples are its taints, its running pod, or a status in an old format. Node pool labels alone
    do not count.
    """
    for config_map in snapshot.all(ConfigMap).values():
        # Releases before 1.30 write their status as plain text, which `read_status` cannot parse.
        if config_map.name == STATUS_CONFIG_MAP and read_status(config_map.data) is None:
            return True
    nodes = snapshot.all(Node).values()
    if any(taint.key in AUTOSCALER_TAINTS for node in nodes for taint in node.spec.taints):
        return True
    if group_creator(nodes):  # a cloud feature that creates node groups, such as GKE Autopilot
        return True
    return bool(_running_autoscalers(snapshot))


@pods_where
def _running_autoscalers(pod: Pod) -> bool:
    return any(
        AUTOSCALER_IMAGE.fullmatch(container.image) and pod.status.phase == "Running"
        for container in pod.spec.containers
        if AUTOSCALER_NAME in container.image  # much faster than the pattern
    )
