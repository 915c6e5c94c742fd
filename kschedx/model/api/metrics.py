"""The API type PodMetrics: one short sample of the cpu and memory that a pod's containers use.

It comes from the metrics API, or from output of `kubectl top pods` that the user has pasted.
kschedx compares the use with what the pod requests.

Upstream: metrics/pkg/apis/metrics/v1beta1, as metrics-server fills it in pkg/storage.
"""

from typing import Self

from kschedx.base.record import replace
from kschedx.model.api.meta import Object, ObjectMeta
from kschedx.model.api.pod import ResourceList
from kschedx.model.api.struct import Struct


class ContainerMetrics(Struct, frozen=True):
    name: str = ""
    """The container's name; empty for the total of a pod, as `kubectl top pods` prints it."""
    usage: ResourceList = {}
    """The mean cpu use during the sample, such as "20481337n", and the working set of memory."""


class PodMetrics(Object, frozen=True, kw_only=True):
    """The resource use of the pod that has the same name as this object.

    A container whose sample was faulty is left out.
    """

    timestamp: str | None = None
    """The time at which the sample ended; None for pasted text."""
    window: str = ""
    """The length of the sample, such as "15.021s"; empty for pasted text."""
    containers: tuple[ContainerMetrics, ...] = ()

    def without_metadata(self) -> Self:
        """Return a copy whose metadata has only the name and the namespace.

        The rest is of no use: metrics-server fills in the pod's labels and the time of the request.
        """
        return replace(self, metadata=ObjectMeta(self.name, self.namespace))
