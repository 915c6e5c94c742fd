"""Gives objects short names for the text of an answer.

An answer about a pod in namespace shop says "web-0" instead of "shop/web-0". It also says "2 pods
of Deployment web" instead of two generated names. A "key" is an object's "namespace/name".
"""

from collections import Counter
from collections.abc import Iterable

from kschedx.base.record import Record
from kschedx.base.words import inflect, join_few_names
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import relative_name, workload_name
from kschedx.model.cluster.workloads.ownership import workload_kind


class Naming(Record):
    """The context for naming objects: their cluster, and the namespace that is left out."""

    cluster: ClusterView
    namespace: str
    """The namespace to omit from object names; empty to always show the namespace."""

    def short_name(self, key: str) -> str:
        """Return a key without its namespace if that is `self.namespace`, else the whole key."""
        return relative_name(key, self.namespace)

    def join_short_names(self, keys: Iterable[str]) -> str:
        """Join the short names of some objects, such as "a, b and 2 more"."""
        return join_few_names([self.short_name(key) for key in keys])

    def describe_pods(self, keys: Iterable[str]) -> str:
        """List pods in words. Those with random names are counted: "2 pods of Deployment web"."""
        named = []
        counts = Counter[str]()
        for key in keys:
            pod = self.cluster.snapshot.get(Pod, key)
            if pod is not None and workload_kind(pod.metadata.controller).has_anonymous_pods:
                counts[workload_name(pod, self.cluster.snapshot, self.namespace)] += 1
            else:
                named.append(self.short_name(key))
        groups = (f"{inflect(n, 'a pod', f'{n} pods')} of {name}" for name, n in counts.items())
        return join_few_names([*named, *groups])
