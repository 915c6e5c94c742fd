"""The Services that a route or an address names, and the link from each of them to any pod.

A Service without pods is often a leftover. It is a fault only if something sends requests to it.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final

from kschedx.base.caching import cached_for_last
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.links.pod_addresses import used_addresses
from kschedx.changes.detection.links.routes import GATEWAY_ROUTES, INGRESSES
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.changes.verdicts.repairs import Repair
from kschedx.model.api.core import Service
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.status.missing_facts import describe_unseen_pods
from kschedx.model.cluster.wording.references import ObjectName

_KINDS_BEHIND_SERVICES: Final = (Pod, Deployment, StatefulSet, DaemonSet)


def user_of(service: ObjectName, cluster: LinkedCluster) -> ObjectName | None:
    """Return a route or a workload that names a Service; None if none is known."""
    return _users(cluster).get(service)


@cached_for_last
def _users(cluster: LinkedCluster) -> Mapping[ObjectName, ObjectName]:
    namespaces = set(cluster.namespaces_with(Service))
    users: dict[ObjectName, ObjectName] = {}
    for routes in (INGRESSES, GATEWAY_ROUTES):
        for service, route in routes.senders(cluster, namespaces):
            users.setdefault(service, route)
    for used in used_addresses(cluster, namespaces):
        ports = {port.port for port in used.service.spec.ports} if used.service else set()
        # With another number, a short name such as redis:7 is rather an image.
        is_address = used.address.form != "short" or used.address.port in (0, *ports)
        if is_address and not used.address.may_be_replaced:
            users.setdefault(used.service_name, used.client.name)
    return users


def is_touched_by(changed: ChangedObject) -> bool:
    """Return False, as `services.py` finds what a change does to the pods of a Service."""
    return False


def find_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a broken link for each Service that has neither a pod nor a workload to wait for."""
    if describe_unseen_pods(cluster.running):
        return
    for namespace in namespaces:
        if all(cluster.has_all(kind, namespace) for kind in _KINDS_BEHIND_SERVICES):
            for name in map(ObjectName.of, _services_without_pods(namespace, cluster)):
                source = LinkEnd(name, SuspectField(("spec", "selector")))
                yield Link(name, source, LinkEnd(name), LinkState.BROKEN)


def _services_without_pods(namespace: str, cluster: LinkedCluster) -> Iterator[Service]:
    services = [each for each in cluster.objects(Service, namespace) if each.has_endpoints]
    if not services:
        return
    pods_by_label: dict[tuple[str, str], list[Pod]] = {}
    for pod in cluster.objects(Pod, namespace):
        for label in () if pod.terminal else pod.labels.items():
            pods_by_label.setdefault(label, []).append(pod)
    sources = cluster.pod_sources(namespace)
    template_keys = {key for source in sources for key in source.template.metadata.labels}
    for service in services:
        selector = service.spec.selector
        candidates: Sequence[Pod] = min(
            (pods_by_label.get(label, ()) for label in selector.items()), key=len
        )
        if any(selector.items() <= pod.labels.items() for pod in candidates):
            continue
        if cluster.selected_by(namespace, selector):  # it is switched off, or is reported itself
            continue
        # A label that no template has, such as a role, is given to pods once they run.
        declared = {key: value for key, value in selector.items() if key in template_keys}
        meant = cluster.selected_by(namespace, declared) if declared else ()
        if not meant or any(pod.ready for source in meant for pod in source.pods):
            yield service


def explain(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a Service without pods, if a route or an address names it."""
    name = new.source.object
    service = change.after.get(Service, name.namespace, name.name)
    user = user_of(name, change.after)
    if service is None or user is None:
        return None
    selector = ",".join(f"{key}={value}" for key, value in service.spec.selector.items())
    return BrokenLink(
        (Repair(action=f"give {name} the labels of its pods as its selector"),),
        source=new.source,
        target=None,
        stayed_behind=new.source,
        clause=f"{name} has no endpoints, but {user} sends to it",
        cause=f"its selector {selector} matches no pod",
    )
