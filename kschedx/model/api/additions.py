"""What mutating admission adds to a simulated pod, and the evidence for it."""

import enum
from typing import Final, cast

from kschedx.model.api.facts import PodFact
from kschedx.model.api.pod import Pod, PodTemplate, ResourceRequirements


class AdditionSource(enum.Enum):
    """The evidence for an addition."""

    POD = "pod"
    """The workload's own newest pod has the addition."""
    DRY_RUN = "dry-run"
    """The API server has returned a pod with the addition in a dry run."""
    VPA = "vpa"
    """A VerticalPodAutoscaler sets the amounts."""
    REFUSAL = "refusal"
    """A quota's refusal of the workload's pods names the amount."""
    NAMESPACE = "namespace"
    """An annotation of the namespace asks for the addition, as OpenShift's node selector does."""
    NEIGHBOUR = "neighbour"
    """The pods of another, similar workload have the addition."""
    INJECTOR = "injector"
    """The table of well-known injectors, such as Istio, has the container."""
    VPA_MINIMUM = "vpa-minimum"
    """A VerticalPodAutoscaler has no recommendation yet, and will not go below `minAllowed`."""
    UNKNOWN = "unknown"
    """Nothing shows what admission does. The addition only carries an assumption for the user."""


_ASSUMED_SOURCES: Final = (
    AdditionSource.NEIGHBOUR,
    AdditionSource.INJECTOR,
    AdditionSource.VPA_MINIMUM,
    AdditionSource.UNKNOWN,
)
"""The sources that are not certain, so that answers state their additions as assumptions."""


class Addition(PodFact, frozen=True):
    """An injected container, the changed resources of a container, or a placement rule."""

    source: AdditionSource
    name: str
    """The name of the source, such as that of a pod or an injector, or "Deployment web".

    For the source `UNKNOWN`, it is the whole assumption as a clause.
    """
    container: str = ""
    """The name of the injected or changed container; empty if the addition is about none."""
    written: ResourceRequirements | None = None
    """The container's resources without the change; None if the container is injected."""
    rule: str = ""
    """The added placement rule in words, such as "nodeSelector for disk"; else empty."""

    @property
    def is_assumed(self) -> bool:
        return self.source in _ASSUMED_SOURCES

    @property
    def is_injected(self) -> bool:
        return bool(self.container) and self.written is None


class RealPod(PodFact, frozen=True):
    """The question and the answer of a server-side dry run of a pod."""

    template: PodTemplate
    """The template that was sent. A command-line option may change the workload's afterwards."""
    pod: Pod
    """The pod that the API server has returned."""


def real_pod_of(pod: Pod) -> RealPod | None:
    """Return the dry run of the template that a simulated pod was made from, if there was one."""
    return cast("RealPod | None", pod.metadata.facts.real_pod)
