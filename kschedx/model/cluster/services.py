"""Lookup of the Services that select a pod.

The scheduler needs them for its default topology spread: a pod without spread constraints of its
own is spread among the pods that the same Services select.

Upstream: client-go listers/core/v1 service_expansion.go (v1.11), GetPodServices;
kubernetes pkg/scheduler/framework/plugins/helper/spread.go (v1.35.4), GetPodServices.
Differences: none.
"""

from collections import Counter
from collections.abc import Iterator, Mapping

from kschedx.base.caching import LazyDict, cached_for_last
from kschedx.model.api.core import Service
from kschedx.model.api.selectors import from_labels
from kschedx.model.cluster.views.label_index import LabelIndex, RequiredLabel
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.snapshot.snapshot import Snapshot, in_namespace


def services_of(pod: PodView, snapshot: Snapshot) -> Iterator[Service]:
    """Yield the Services that select the pod. A Service without a selector selects no pod."""
    index = _indexes_by_namespace(snapshot.all(Service))[pod.namespace]
    for service in index.candidates(pod.labels):
        if from_labels(service.spec.selector).matches(pod.labels):
            yield service


@cached_for_last
def _indexes_by_namespace(services: Mapping[str, Service]) -> Mapping[str, LabelIndex[Service]]:
    return LazyDict(lambda namespace: _index_of(in_namespace(Service, services, namespace)))


def _index_of(services: Mapping[str, Service]) -> LabelIndex[Service]:
    """Index each Service by the rarest label of its selector. All of a chart may share another."""
    selecting = [service for service in services.values() if service.spec.selector]
    counts = Counter(label for service in selecting for label in service.spec.selector.items())

    def rarest_label(service: Service) -> RequiredLabel:
        key, value = min(service.spec.selector.items(), key=counts.__getitem__)
        return key, frozenset((value,))

    return LabelIndex((service, rarest_label(service)) for service in selecting)
