"""The link from a Service to the pods of a further workload that its selector matches.

A numeric `targetPort` makes each selected pod an endpoint, whether or not it listens there. So a
worker that shares the label of a web server gets a part of its requests, and refuses them.
"""

from collections.abc import Collection, Iterator
from typing import NamedTuple

from kschedx.base.words import noun_and_names
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster, PodSource
from kschedx.changes.detection.links.link import BrokenLink, Link, LinkEnd, LinkState
from kschedx.changes.detection.links.mentions import is_mentioned
from kschedx.changes.detection.links.pod_ports import declared_port, declared_ports
from kschedx.changes.detection.links.selectors import Candidate, brings_new_pods
from kschedx.changes.detection.links.service_ports import target_of
from kschedx.changes.detection.links.target_ports import selected_pods
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.changes.verdicts.repairs import FieldValue, Repair
from kschedx.model.api.core import Service
from kschedx.model.cluster.wording.references import ObjectName


class _Key(NamedTuple):
    service: ObjectName
    pods: tuple[ObjectName, int]


def is_touched_by(changed: ChangedObject) -> bool:
    """Return whether a Service gets a selector, or there are pods with new labels."""
    old, new = changed.old, changed.new
    if isinstance(new, Service):
        return not isinstance(old, Service) or old.spec.selector != new.spec.selector
    return brings_new_pods(changed)


def _numeric_targets(service: Service) -> list[int]:
    """Return the numbers to which a Service sends. A name leads only to pods that have it."""
    targets = map(target_of, service.spec.ports)
    return sorted({target for target in targets if target and isinstance(target, int)})


def _has_port_of(service: Service, pods: PodSource) -> bool:
    # A running pod also shows the ports of the sidecars that a webhook adds.
    specs = [pods.spec, *(pod.spec for pod in pods.pods[:1])]
    ports = service.spec.ports
    return any(declared_port(spec, target_of(p), p.protocol) for spec in specs for p in ports)


def find_links(cluster: LinkedCluster, namespaces: Collection[str]) -> Iterator[Link]:
    """Yield a link for each workload that a Service selects.

    It is broken if its pods declare only other ports, while the Service has pods that fit. If none
    fit, it is unknown, as all of them may listen on a port that they do not declare.
    """
    for namespace in namespaces:
        for service in cluster.objects(Service, namespace):
            # The clients of a headless Service choose their own pod and port.
            if service.is_headless or not (service.has_endpoints and _numeric_targets(service)):
                continue
            name = ObjectName.of(service)
            selected = selected_pods(service, cluster)
            fitting = {pods.key for pods in selected if _has_port_of(service, pods)}
            is_served = bool(fitting) or any(
                pods.pods and not declared_ports(pods.spec) for pods in selected
            )
            source = LinkEnd(name, SuspectField(("spec", "selector")))
            for pods in selected:
                state = LinkState.BROKEN if is_served else LinkState.UNKNOWN
                if pods.key in fitting or not declared_ports(pods.spec):
                    state = LinkState.HOLDS
                yield Link(_Key(name, pods.key), source, LinkEnd(pods.name), state)


def explain(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain pods that a Service newly selects, unless they mention one of its numbers."""
    key = new.key
    assert isinstance(key, _Key)
    name = key.service
    service = change.after.get(Service, name.namespace, name.name)
    pods = change.after.pod_source(key.pods)
    if old is not None or service is None or pods is None:
        return None
    numbers = _numeric_targets(service)
    if any(is_mentioned(number, pods, change.after) for number in numbers):
        return None
    earlier = change.before.get(Service, name.namespace, name.name)
    selector = service.spec.selector
    labels = LinkEnd(pods.name, SuspectField(("spec", "template", "metadata", "labels")))
    described = Candidate.of(pods).description
    selected_labels = ",".join(f"{label}={value}" for label, value in selector.items())
    if earlier and earlier.has_endpoints and earlier.spec.selector != selector:
        stayed_behind = new.source
        repair = _earlier_selector(earlier, service)
    else:
        stayed_behind = labels if earlier else new.source
        repair = Repair(action=f"give {described} labels that {selected_labels} does not match")
    is_partial = new.state is LinkState.BROKEN
    wanted = noun_and_names("port", list(map(str, numbers)))
    declared = dict.fromkeys(str(port.number) for port in declared_ports(pods.spec))
    return BrokenLink(
        (repair,),
        source=new.source,
        target=labels,
        stayed_behind=stayed_behind,
        clause=f"{'some' if is_partial else 'the'} requests to {name} may fail",
        cause=f"its selector {selected_labels} {'also' if is_partial else 'now'} matches "
        f"{described}, with only "
        f"{noun_and_names('port', list(declared))}, and it sends to {wanted}",
        is_certain=False,
    )


def explain_switch(old: Link | None, new: Link, change: LinkedChange) -> BrokenLink | None:
    """Explain a Service that leaves running pods which declare its port for pods that do not."""
    name = new.source.object
    earlier = change.before.get(Service, name.namespace, name.name)
    service = change.after.get(Service, name.namespace, name.name)
    if not (earlier and earlier.has_endpoints and service):
        return None
    if earlier.spec.selector == service.spec.selector:
        return None
    # If the earlier workload is gone or is relabelled, this is its port, which has moved.
    if not any(_has_port_of(service, pods) for pods in selected_pods(earlier, change.after)):
        return None
    return explain(old, new, change)


def _earlier_selector(earlier: Service, service: Service) -> Repair:
    was, now = earlier.spec.selector, service.spec.selector
    labels = sorted({label for label, _ in was.items() ^ now.items()})
    name = ObjectName.of(service)
    return Repair(tuple(FieldValue(name, ("spec", "selector", k), was.get(k)) for k in labels))
