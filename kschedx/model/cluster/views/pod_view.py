"""An immutable view of a pod, with the derived values that scheduling rules read.

The rules ask for the same facts about a pod again and again, such as its total requests or its
parsed affinity. A `PodView` wraps the API object and computes each fact once.
"""

from collections.abc import Callable, Hashable, Mapping
from functools import cached_property
from typing import Final, Self

from kschedx.base.caching import cached_by_identity
from kschedx.base.record import Record
from kschedx.model.api.pod import Pod, PodSpec
from kschedx.model.api.selectors import (
    EVERYTHING,
    Selector,
    SelectorError,
    from_labels,
    parse_label_selector,
)
from kschedx.model.cluster.scheduling.accounting import (
    Accounting,
    Amounts,
    counted_requests,
    pod_limits,
    to_scheduler_units,
)
from kschedx.model.cluster.scheduling.affinity import NO_TERMS, AffinityTerms, affinity_terms
from kschedx.model.cluster.scheduling.host_ports import HostPort, host_ports_of
from kschedx.model.cluster.scheduling.nonzero_requests import nonzero_requests


class PodView(Record, dict=True, eq=False):
    """A pod with cached derived values, such as its requests. Upstream: framework PodInfo."""

    pod: Pod
    accounting: Accounting
    """The rules by which requests are summed, which depend on the Kubernetes version."""
    namespace: str
    name: str
    key: str
    """The pod's "namespace/name"."""
    labels: Mapping[str, str]
    priority: int
    terminating: bool
    has_affinity: bool
    """Whether the pod has inter-pod affinity or anti-affinity. Node affinity does not count."""
    requests: Amounts
    """Resources that the pod uses on its node: cpu in millicores, others in whole units."""

    @classmethod
    def of(cls, pod: Pod, accounting: Accounting, key: str = "") -> Self:
        meta = pod.metadata
        affinity = pod.spec.affinity
        return cls(
            pod,
            accounting,
            meta.namespace,
            meta.name,
            key or pod.key,
            meta.labels,
            pod.spec.priority or 0,
            meta.deletion_timestamp is not None,
            affinity is not None and bool(affinity.pod_affinity or affinity.pod_anti_affinity),
            counted_requests(pod, accounting, use_status=True),
        )

    def __repr__(self) -> str:
        return f"PodView({self.key})"

    @cached_property
    def spec_requests(self) -> Amounts:
        """The requests in the pod's spec, which count when the pod is scheduled.

        Amounts that the pod's status reports during a resize are ignored.
        """
        return counted_requests(self.pod, self.accounting, use_status=False)

    @cached_property
    def limits(self) -> Amounts:
        return to_scheduler_units(pod_limits(self.pod, self.accounting))

    @cached_property
    def scoring_requests(self) -> tuple[int, int]:
        """The pod's (millicores, memory bytes) for scoring, with defaults for missing requests."""
        return nonzero_requests(self.pod, self.accounting)

    @cached_property
    def host_ports(self) -> tuple[HostPort, ...]:
        """Host ports of containers and sidecars. Upstream: schedutil.GetHostPorts (1.33 on)."""
        spec = self.pod.spec
        if not self.accounting.ports_of_sidecars:
            return host_ports_of(spec.containers)
        sidecars = [container for container in spec.init_containers if container.restartable]
        return host_ports_of([*spec.containers, *sidecars])

    @cached_property
    def affinity(self) -> AffinityTerms:
        """The pod's parsed inter-pod affinity.

        Pods with the same namespace and equal terms share one AffinityTerms object.
        """
        affinity = self.pod.spec.affinity
        if affinity is None or not (affinity.pod_affinity or affinity.pod_anti_affinity):
            return NO_TERMS
        return affinity_terms(affinity, self.namespace)

    @cached_property
    def spread_selectors(self) -> tuple[Selector, ...]:
        """For each DoNotSchedule spread constraint, a selector for the pods that it may count.

        If any selector is invalid, the result is a single selector that matches every pod.
        """
        selectors = []
        for constraint in self.pod.spec.topology_spread_constraints:
            if constraint.when_unsatisfiable != "DoNotSchedule":
                continue
            try:
                selector = parse_label_selector(constraint.label_selector)
            except SelectorError:
                return (EVERYTHING,)
            # matchLabelKeys narrows the selector to pods that share this pod's values of the keys.
            keys = (key for key in constraint.match_label_keys if key in self.labels)
            same_values = from_labels({key: self.labels[key] for key in keys})
            selectors.append(same_values.combine(selector))
        return tuple(selectors)

    @property
    def is_nominated(self) -> bool:
        return bool(self.pod.status.nominated_node_name) and not self.pod.spec.node_name

    @property
    def has_required_anti_affinity(self) -> bool:
        affinity = self.pod.spec.affinity
        anti_affinity = affinity.pod_anti_affinity if affinity is not None else None
        return anti_affinity is not None and bool(anti_affinity.required)


spec_text: Final[Callable[[PodSpec], str]] = cached_by_identity(repr, 4096)
"""Returns the `repr` of a pod spec, for use as a dictionary key.

The text is cached by the identity of the spec, because the new pods of a workload share one spec.
"""


def replica_key(pod: Pod) -> Hashable:
    """Return a key that is equal for interchangeable pods: same namespace, spec and labels."""
    # Pods with volumes are not interchangeable, because a claim may be named after its pod.
    name = pod.name if pod.spec.volumes else ""
    return pod.namespace, spec_text(pod.spec), frozenset(pod.labels.items()), name
