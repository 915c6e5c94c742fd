"""Lookup of the Services that select a pod.

The scheduler needs them for its default topology spread: a pod without spread constraints of its
own is spread among the pods that the same Services select.

Upstream: client-go listers/core/v1 service_expansion.go (v1.11), GetPodServices;
kubernetes pkg/scheduler/framework/plugins/helper/spread.go (v1.35.4), GetPodServices.
Differences: none.
"""

from collections.abc import Iterator

from kschedx.model.api.core import Service
from kschedx.model.api.selectors import from_labels
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.snapshot.snapshot import Snapshot


def services_of(pod: PodView, snapshot: Snapshot) -> Iterator[Service]:
    """Yield the Services that select the pod. A Service without a selector selects no pod."""
    for service in snapshot.in_namespace(Service, pod.namespace).values():
        selector = service.spec.selector
        if selector and from_labels(selector).matches(pod.labels):
            yield service
