"""Remarks about devices: missing drivers or plugins, unhealthy devices and claim templates."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from difflib import get_close_matches
from typing import Final

from kschedx.api.devices import DeviceClass, ResourceClaim, ResourceClaimTemplate
from kschedx.api.quantity import amount
from kschedx.api.words import join_names
from kschedx.api.workloads.daemonset import DaemonSet
from kschedx.cluster.accounting import is_extended
from kschedx.cluster.daemon_pods import DaemonNodes
from kschedx.cluster.device_claims import device_claim_name
from kschedx.cluster.ownership import Owner, owner_of
from kschedx.cluster.views import ClusterView, NodeView
from kschedx.engine.attempt import Attempt
from kschedx.engine.causes.devices import DeviceClaimPending, TooFewDevices
from kschedx.engine.causes.room import InsufficientResource
from kschedx.explain.remark import Causes, Remark, remark

_DRIVER: Final = re.compile(r"""device\.driver\s*==\s*['"]([^'"]+)['"]""")
_DRA_WORD: Final = "dra"
"""The word by which a Dynamic Resource Allocation driver is recognized.

It is searched for in the names of DaemonSets, such as "nvidia-dra-driver-gpu".
"""
_MAX_PODS_PER_CLAIM: Final = 256
"""The maximum number of pods that can use one claim. Upstream: ResourceClaimReservedForMaxSize."""


def device_remarks(attempt: Attempt, cluster: ClusterView, causes: Causes) -> Iterator[Remark]:
    """Yield remarks that explain why nodes lack devices, or why a ResourceClaim is unusable."""
    for cause in attempt.held.causes if attempt.held is not None else ():
        if isinstance(cause, DeviceClaimPending):
            yield from _template(cause, cluster)
    yield from _full_claims(attempt, cluster)
    for name, short in causes.on_nodes(InsufficientResource):
        if is_extended(short.resource):
            yield from _unhealthy(cluster.nodes[name], short.resource)
    for (name, for_claims), nodes in _nodes_not_reporting(cluster, causes).items():
        yield from _daemon_set_remarks(name, nodes, cluster, for_claims=for_claims)


def _nodes_not_reporting(
    cluster: ClusterView, causes: Causes
) -> dict[tuple[str, bool], list[NodeView]]:
    """Return the nodes that advertise none of the devices that the pod needs.

    The nodes are grouped by what they lack. The key is (name, False) for an extended resource, and
    (name, True) for a Dynamic Resource Allocation driver.
    """
    silent: dict[tuple[str, bool], list[NodeView]] = {}
    for name, short in causes.on_nodes(InsufficientResource):
        node = cluster.nodes[name]
        if is_extended(short.resource) and short.resource not in node.node.status.capacity:
            silent.setdefault((short.resource, False), []).append(node)
    for name, cause in causes.on_nodes(TooFewDevices):
        for request in cause.lacking:
            for driver in () if request.groups else _drivers(request.device_class, cluster):
                silent.setdefault((driver, True), []).append(cluster.nodes[name])
    return silent


def _template(cause: DeviceClaimPending, cluster: ClusterView) -> Iterator[Remark]:
    namespace = cause.pod.partition("/")[0]
    templates = cluster.snapshot.all(ResourceClaimTemplate)
    if not cluster.snapshot.read(ResourceClaimTemplate):
        return
    if f"{namespace}/{cause.template}" in templates:
        message = (
            f"ResourceClaimTemplate {cause.template} exists: kube-controller-manager should create "
            "the claim within seconds"
        )
    else:
        names = [item.name for item in templates.values() if item.namespace == namespace]
        similar = get_close_matches(cause.template, sorted(names), n=1)
        hint = f"; did you mean {similar[0]}?" if similar else ""
        message = (
            f"ResourceClaimTemplate {cause.template} does not exist in namespace {namespace}{hint}"
        )
    yield remark("claim-template", message, namespace=namespace, template=cause.template)


def _full_claims(attempt: Attempt, cluster: ClusterView) -> Iterator[Remark]:
    """Yield a remark for each claim that is already used by the maximum number of pods.

    The scheduler does not check this limit, so binding fails.
    """
    pod = attempt.pod.pod
    for entry in pod.spec.resource_claims:
        key = f"{pod.namespace}/{device_claim_name(pod, entry)}"
        claim = cluster.snapshot.get(ResourceClaim, key)
        users = claim.status.reserved_for if claim is not None else ()
        if len(users) >= _MAX_PODS_PER_CLAIM and pod.metadata.uid not in {
            user.uid for user in users
        }:
            yield remark(
                "device-claim-full",
                f"claim {key} is used by {len(users)} pods, the maximum: binding will fail",
                claim,
                claim=key,
                pod_count=len(users),
            )


def _unhealthy(node: NodeView, resource: str) -> Iterator[Remark]:
    """Yield a remark if the kubelet reports only some of the node's devices as healthy."""
    total = amount(resource, node.node.status.capacity.get(resource, 0))
    healthy = node.allocatable.get(resource, 0)
    if 0 < healthy < total:
        yield remark(
            "unhealthy-devices",
            f"{node.name} has {total} {resource}, but its kubelet reports only {healthy} as healthy",
            node.node,
            node=node.name,
            resource=resource,
            capacity=total,
            allocatable=healthy,
        )


def _drivers(device_class: str, cluster: ClusterView) -> Iterable[str]:
    """Return the driver names that appear in the selectors of a DeviceClass."""
    item = cluster.snapshot.get(DeviceClass, device_class)
    selectors = item.spec.selectors if item is not None else ()
    texts = [selector.cel.expression for selector in selectors if selector.cel is not None]
    return dict.fromkeys(name for text in texts for name in _DRIVER.findall(text))


def _daemon_set_remarks(
    name: str, nodes: list[NodeView], cluster: ClusterView, *, for_claims: bool
) -> Iterator[Remark]:
    """Yield a remark if the DaemonSet that provides a device is not running on `nodes`.

    `name` is an extended resource, such as "nvidia.com/gpu". If `for_claims` is set, it is the name
    of a Dynamic Resource Allocation driver instead. The DaemonSet is found by looking for the
    vendor in its name, as in "nvidia-device-plugin" or "nvidia-dra-driver-gpu".
    """
    domain = name if for_claims else name.partition("/")[0]
    vendor = domain.split(".")[-2] if "." in domain else domain
    for item in cluster.snapshot.all(DaemonSet).values():
        words = re.split(r"[-.]", item.name)
        plugin = _DRA_WORD in words if for_claims else "plugin" in words
        if not plugin or not any(word.startswith(vendor) for word in words):
            continue
        if not for_claims and _DRA_WORD in words:
            continue
        excluded = [node.name for node in nodes if not DaemonNodes(item).include(node)]
        missing = [
            node.name
            for node in nodes
            if node.name not in excluded and not _has_ready_pod(item, node)
        ]
        # Usually it is meant for some nodes only.
        everywhere = len(nodes) == len(cluster.nodes)
        for where, why in (
            (excluded if everywhere else [], "its node selector or tolerations exclude"),
            (missing, "it has no Ready pod on"),
        ):
            if where:
                yield remark(
                    "device-plugin-missing",
                    f"DaemonSet {item.namespace}/{item.name} probably reports {name}, but {why} "
                    f"{join_names(where)}",
                    item,
                    daemon_set=f"{item.namespace}/{item.name}",
                    reports=name,
                    node_count=len(where),
                )


def _has_ready_pod(item: DaemonSet, node: NodeView) -> bool:
    """Return whether the DaemonSet has a Ready pod on the node.

    A pod without a Ready condition counts as Ready.
    """
    owner = Owner.of(item)
    pods = (view.pod for view in node.pods if owner_of(view.pod.metadata) == owner)
    return any((ready := pod.condition("Ready")) is None or ready.status == "True" for pod in pods)
