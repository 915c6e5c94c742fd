"""VerticalPodAutoscaler, and the annotations that it leaves on pods.

Upstream: autoscaler/vertical-pod-autoscaler, pkg/apis/autoscaling.k8s.io/v1 and
pkg/admission-controller/resource/pod/patch (1.8.1).
"""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple, Self

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.horizontal_autoscaler import ScaleTarget
from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.numbers import Int32
from kschedx.model.api.pod import Pod, ResourceList
from kschedx.model.api.quantity import CPU, MEMORY, Quantity, scheduler_amount, to_nano

VPA_UPDATES: Final = "vpaUpdates"
"""The annotation that lists what a VerticalPodAutoscaler has set in a pod."""
STARTUP_BOOST: Final = "vpaCpuStartupBoost"
"""The annotation of a pod with a startup boost. Upstream appends "/" and the container's name."""
OFF: Final = "Off"
VPA_WEBHOOK: Final = "vpa.k8s.io"
"""The name of the webhook that applies the recommendations."""
ALL_CONTAINERS: Final = "*"
_DOUBTING: Final = (
    ("ConfigUnsupported", "True"),
    ("FetchingHistory", "True"),
    ("LowConfidence", "True"),
    ("NoPodsMatched", "True"),
    ("RecommendationProvided", "False"),
)
"""The conditions with which an autoscaler may still show an old or unreliable recommendation."""
_UPDATED_BY: Final = lazy_compile(r"Pod resources updated by ([a-z0-9.-]{1,253}):")
_CONTAINER: Final = lazy_compile(r"(?<!init )container ([0-9]{1,4}): ([^;]*)")


class CpuBoost(Struct, frozen=True):
    factor: Int32 | None = None
    quantity: Quantity | None = None


class StartupBoost(Struct, frozen=True):
    cpu: CpuBoost | None = None


class ContainerPolicy(Struct, frozen=True):
    container_name: str = ""
    mode: str = ""
    min_allowed: ResourceList = {}
    max_allowed: ResourceList = {}
    controlled_resources: tuple[str, ...] | None = None
    controlled_values: str = ""
    startup_boost: StartupBoost | None = None

    def controls(self, resource: str) -> bool:
        """Return whether the autoscaler sets the container's request for this resource."""
        names = (CPU, MEMORY) if self.controlled_resources is None else self.controlled_resources
        return self.mode != OFF and resource in names

    def bounds(self, resource: str) -> tuple[int, int]:
        """Return `minAllowed` and `maxAllowed` in whole units. One that is not set is 0."""
        least = self.min_allowed.get(resource, 0)
        most = self.max_allowed.get(resource, 0)
        return scheduler_amount(resource, least), scheduler_amount(resource, most)

    def capped(self, resource: str, wanted: int) -> int:
        """Return the nearest amount within the bounds."""
        least, most = self.bounds(resource)
        return min(max(wanted, least), most) if most else max(wanted, least)


class ResourcePolicy(Struct, frozen=True):
    container_policies: tuple[ContainerPolicy, ...] = ()


class UpdatePolicy(Struct, frozen=True):
    update_mode: str = ""


class VerticalAutoscalerSpec(Struct, frozen=True):
    target_ref: ScaleTarget = ScaleTarget()
    update_policy: UpdatePolicy = UpdatePolicy()
    resource_policy: ResourcePolicy | None = None
    startup_boost: StartupBoost | None = None


class ContainerRecommendation(Struct, frozen=True):
    container_name: str = ""
    target: ResourceList = {}
    uncapped_target: ResourceList = {}
    """The target without `minAllowed` and `maxAllowed`. Older snapshots lack it."""
    upper_bound: ResourceList = {}
    """The most that is worth requesting, but at most `maxAllowed`. Older snapshots lack it."""


class Recommendation(Struct, frozen=True):
    container_recommendations: tuple[ContainerRecommendation, ...] = ()


class VerticalAutoscalerCondition(Struct, frozen=True):
    type: str = ""
    status: str = ""


class VerticalAutoscalerStatus(Struct, frozen=True):
    recommendation: Recommendation = Recommendation()
    conditions: tuple[VerticalAutoscalerCondition, ...] = ()
    """Older snapshots lack them."""


class VerticalPodAutoscaler(Object, frozen=True, kw_only=True):
    """An autoscaler that overwrites the requests of a workload's pods when they are created."""

    spec: VerticalAutoscalerSpec = VerticalAutoscalerSpec()
    status: VerticalAutoscalerStatus = VerticalAutoscalerStatus()

    @property
    def is_off(self) -> bool:
        """Whether it only recommends."""
        return self.spec.update_policy.update_mode == OFF

    @property
    def doubts_recommendation(self) -> bool:
        """Whether a condition says that the recommendation may not fit the workload's pods."""
        return any((each.type, each.status) in _DOUBTING for each in self.status.conditions)

    @property
    def policies(self) -> tuple[ContainerPolicy, ...]:
        return self.spec.resource_policy.container_policies if self.spec.resource_policy else ()

    def policy_for(self, container: str) -> ContainerPolicy:
        """Return the policy that names the container, or else the one for all containers."""
        by_name = {policy.container_name: policy for policy in reversed(self.policies)}
        return by_name.get(container) or by_name.get(ALL_CONTAINERS) or ContainerPolicy()

    def with_maximum(self, container: str, resource: str, maximum: Quantity) -> Self:
        """Return a copy that gives the container at most this amount. A higher minimum follows."""
        old = self.policy_for(container)
        new = replace(
            old, container_name=container, max_allowed=old.max_allowed | {resource: maximum}
        )
        if to_nano(old.min_allowed.get(resource, 0)) > to_nano(maximum):
            new = replace(new, min_allowed=old.min_allowed | {resource: maximum})
        policies = [new if each.container_name == container else each for each in self.policies]
        policy = ResourcePolicy(tuple(policies if new in policies else (*policies, new)))
        return replace(self, spec=replace(self.spec, resource_policy=policy))

    def recommendation_for(self, container: str) -> ContainerRecommendation:
        """Return the recommendation for a container; an empty one if there is none yet."""
        items = self.status.recommendation.container_recommendations
        found = (item for item in items if item.container_name == container)
        return next(found, ContainerRecommendation())


class VpaUpdates(NamedTuple):
    """The content of the annotation `vpaUpdates`."""

    autoscaler: str = ""
    """The name of the VerticalPodAutoscaler; empty if none has changed the pod."""
    requests: Mapping[int, Sequence[str]] = {}
    """The resources that it has set, by the position in spec.containers.

    Older snapshots have only the autoscaler's name.
    """

    @classmethod
    def parse(cls, text: str) -> Self:
        if (match := _UPDATED_BY.match(text)) is None:
            return cls()
        requests = {
            int(position): [name for name in (CPU, MEMORY) if f"{name} request" in changes]
            for position, changes in _CONTAINER.findall(text)
        }
        return cls(match[1], requests)

    @classmethod
    def of(cls, pod: Pod) -> Self:
        return cls.parse(pod.metadata.annotations.get(VPA_UPDATES, ""))

    @property
    def text(self) -> str:
        """The annotation with nothing but these facts."""
        parts = (
            f" container {position}: {', '.join(f'{name} request' for name in names)}"
            for position, names in self.requests.items()
        )
        return self.autoscaler and f"Pod resources updated by {self.autoscaler}:{';'.join(parts)}"

    def has_set(self, pod: Pod, container: str, resource: str) -> bool:
        """Return whether the autoscaler has set this request. It leaves init containers alone."""
        names = [each.name for each in pod.spec.containers]
        if not self.autoscaler or container not in names or resource not in (CPU, MEMORY):
            return False
        # A webhook that runs later may put its sidecar first, and so shift the positions.
        is_shifted = len(names) > len(self.requests)
        lists = (
            self.requests.values()
            if is_shifted
            else [self.requests.get(names.index(container), ())]
        )
        is_unlisted = not any(self.requests.values())
        return is_unlisted or any(resource in resources for resources in lists)


def has_startup_boost(pod: Pod) -> bool:
    """Return whether the pod's cpu requests are raised until it has started."""
    return any(key.partition("/")[0] == STARTUP_BOOST for key in pod.metadata.annotations)
