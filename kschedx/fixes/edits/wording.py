"""The context that an edit needs to describe itself, and helpers that shorten object names."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable

from kschedx.api.pod import Pod
from kschedx.api.record import Record
from kschedx.api.words import few_names
from kschedx.cluster.names import relative_name, workload_name
from kschedx.cluster.ownership import workload_kind
from kschedx.cluster.views import ClusterView


class Wording(Record):
    """The context for describing a fix: its pod and cluster, and the namespace that names omit."""

    pod: Pod
    cluster: ClusterView
    namespace: str
    """The namespace to omit from object names; empty to always show the namespace."""
    workload: str
    """The pod's workload, such as "Deployment web"; "the pod" if an operator owns it."""
    alone: bool = True
    """Whether the edit being described gets the pod a node by itself, without other edits."""
    new: bool = False
    """Whether the pod is yet to be made from a new template, so that nothing needs a restart."""

    def name(self, key: str) -> str:
        """Return "namespace/name" without the namespace if that is the pod's own."""
        return relative_name(key, self.namespace)

    def names(self, keys: Iterable[str]) -> str:
        """Join the short names of some objects, such as "a, b and 2 more"."""
        return few_names([self.name(key) for key in keys])

    def pods(self, keys: Iterable[str]) -> str:
        """List pods in words.

        ReplicaSet and DaemonSet pods are counted: "2 pods of Deployment web".
        """
        named, counts = [], Counter[str]()
        for key in keys:
            pod = self.cluster.snapshot.get(Pod, key)
            if pod is not None and workload_kind(pod.metadata.controller).has_anonymous_pods:
                counts[workload_name(pod, self.cluster.snapshot, self.namespace)] += 1
            else:
                named.append(self.name(key))
        groups = (f"{f'{n} pods' if n > 1 else 'a pod'} of {name}" for name, n in counts.items())
        return few_names([*named, *groups])

    def shorten(self, text: str) -> str:
        """Return a message without the pod's own namespace in front of names."""
        if not self.namespace:
            return text
        return re.sub(rf"(?<!\S){re.escape(self.namespace)}/", "", text)
