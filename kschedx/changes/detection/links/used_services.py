"""The Services that a route or an address names, and the link from each of them to any pod.

A Service without pods is often a leftover. It is a fault only if something sends requests to it.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from typing import Final, NamedTuple

from kschedx.base.caching import cached_by_identity
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.detection.links.addresses import changes_addresses
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.links.pod_addresses import used_addresses
from kschedx.changes.detection.links.routes import GATEWAY_ROUTES, INGRESSES
from kschedx.changes.detection.links.target_ports import selected_pods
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
_why_pods_are_unseen: Final = cached_by_identity(describe_unseen_pods, size=1)


class _Uses(NamedTuple):
    """Who names which Service. A user is a route, or a workload with an address."""

    users: Mapping[ObjectName, Collection[ObjectName]]
    """The users of each Service, routes first."""
    services: Mapping[ObjectName, Set[ObjectName]]
    """The Services of each user."""


def _find_uses(cluster: LinkedCluster) -> _Uses:
    namespaces = set(cluster.namespaces_with(Service))
    pairs = [*INGRESSES.senders(cluster, namespaces), *GATEWAY_ROUTES.senders(cluster, namespaces)]
    for used in used_addresses(cluster, namespaces):
        ports = {port.port for port in used.service.spec.ports} if used.service else set()
        # With another number, a short name such as redis:7 is rather an image.
        is_address = used.address.form != "short" or used.address.port in (0, *ports)
        if is_address and not used.address.may_be_replaced:
            pairs.append((used.service_name, used.client.name))
    users: dict[ObjectName, dict[ObjectName, None]] = {}
    services: dict[ObjectName, set[ObjectName]] = {}
    for service, user in pairs:
        users.setdefault(service, {})[user] = None
        services.setdefault(user, set()).add(service)
    return _Uses(users, services)


_uses_in: Final = cached_by_identity(_find_uses, size=2)  # before and after one change


def user_of(service: ObjectName, cluster: LinkedCluster) -> ObjectName | None:
    """Return a route or a workload that names a Service, as it is shown; None if none is known."""
    return next(map(without_api_group, _uses_in(cluster).users.get(service, ())), None)


def is_touched_by(changed: ChangedObject) -> bool:
    """Return False, as `services.py` finds what a change does to the pods of a Service."""
    return False


def find_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a broken link for each Service that has neither a pod nor a workload to wait for."""
    for namespace in namespaces:
        if _knows_pods_in(namespace, cluster):
            for name in map(ObjectName.of, _services_without_pods(namespace, cluster)):
                source = LinkEnd(name, SuspectField(("spec", "selector")))
                yield Link(name, source, LinkEnd(name), LinkState.BROKEN)


def _knows_pods_in(namespace: str, cluster: LinkedCluster) -> bool:
    was_read = all(cluster.has_all(kind, namespace) for kind in _KINDS_BEHIND_SERVICES)
    return was_read and not _why_pods_are_unseen(cluster.running)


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
    return BrokenLink(
        (_selector_repair(name),),
        source=new.source,
        target=None,
        stayed_behind=new.source,
        clause=f"{name} has no endpoints, but {user} sends to it",
        cause=f"its selector {_selector_text(service)} matches no pod",
    )


def names_new_service(changed: ChangedObject) -> bool:
    """Return whether a route gets a new backend, or a workload a new address."""
    is_of_route = INGRESSES.has_new_backend(changed) or GATEWAY_ROUTES.has_new_backend(changed)
    return is_of_route or changes_addresses(changed)


def find_uses(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a broken link for each user of a Service without pods.

    In `check --no-cluster`, those are the pods of the manifests.
    """
    for namespace in namespaces:
        if cluster.running.is_invented or _knows_pods_in(namespace, cluster):
            for name in map(ObjectName.of, _services_without_pods(namespace, cluster)):
                target = LinkEnd(name, SuspectField(("spec", "selector")))
                for user in _uses_in(cluster).users.get(name, ()):
                    yield Link((user, name), LinkEnd(user), target, LinkState.BROKEN)


def explain_move(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a user that leaves a Service with pods for one without any."""
    assert new.target is not None
    user, name = new.source.object, new.target.object
    named_before = _uses_in(change.before).services.get(user, set())
    if name in named_before or change.may_make_services_in(name.namespace):
        return None
    dropped = sorted(named_before - _uses_in(change.after).services[user])
    earlier = (change.before.get(Service, each.namespace, each.name) for each in dropped)
    left = next((each for each in earlier if each and _has_workload(each, change.before)), None)
    service = change.after.get(Service, name.namespace, name.name)
    if left is None or service is None:
        return None
    is_certain = not change.after.running.is_invented
    return BrokenLink(
        (_selector_repair(name),),
        source=new.source,
        target=new.target,
        stayed_behind=new.target,
        clause=f"{without_api_group(user)} {'would' if is_certain else 'may'} reach no pod",
        cause=f"it moves from Service {left.name} to Service {name.name}, whose selector "
        f"{_selector_text(service)} matches no pod{'' if is_certain else ' of these manifests'}",
        is_certain=is_certain,
    )


def _has_workload(service: Service, cluster: LinkedCluster) -> bool:
    return service.has_endpoints and bool(selected_pods(service, cluster))


def _selector_text(service: Service) -> str:
    return ",".join(f"{key}={value}" for key, value in service.spec.selector.items())


def _selector_repair(service: ObjectName) -> Repair:
    return Repair(action=f"give {service} the labels of its pods as its selector")
