"""The API type VerticalPodAutoscaler (VPA), and the annotations that a VPA leaves on pods.

A VPA overwrites the requests of a pod when it is created, so a Pending pod may request more than
its template says. kschedx reads these types to explain where such a request comes from, and to try
a lower `maxAllowed` as a fix. "Older snapshots" are files in which an earlier version of kschedx
has saved a cluster's objects.

Upstream: autoscaler/vertical-pod-autoscaler, pkg/apis/autoscaling.k8s.io/v1 and
pkg/admission-controller/resource/pod/patch (1.8.1).
"""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple, Self

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import replace
from kschedx.model.api.horizontal_autoscaler import ScaleTarget
from kschedx.model.api.meta import Object
from kschedx.model.api.numbers import Int32
from kschedx.model.api.pod import Pod, ResourceList
from kschedx.model.api.quantity import CPU, MEMORY, Quantity, scheduler_amount, to_nano
from kschedx.model.api.struct import Struct

VPA_UPDATES: Final = "vpaUpdates"
"""The annotation that lists what a VerticalPodAutoscaler has set in a pod."""
STARTUP_BOOST: Final = "vpaCpuStartupBoost"
"""The annotation of a pod with a startup boost. Upstream appends "/" and the container's name."""
OFF: Final = "Off"
"""The mode in which a VPA, or its policy for one container, changes no requests."""
VPA_WEBHOOK: Final = "vpa.k8s.io"
"""The name of the webhook that applies the recommendations."""
ALL_CONTAINERS: Final = "*"
_UNRELIABLE_CONDITIONS: Final = (
    ("ConfigUnsupported", "True"),
    ("FetchingHistory", "True"),
    ("LowConfidence", "True"),
    ("NoPodsMatched", "True"),
    ("RecommendationProvided", "False"),
)
"""The conditions, as (type, status), under which a recommendation may be old or unreliable."""

# The parts of the annotation `vpaUpdates`. `VpaUpdates` has an example.
_UPDATED_BY: Final = lazy_compile(r"Pod resources updated by ([a-z0-9.-]{1,253}):")
_CONTAINER_ENTRY: Final = lazy_compile(r"(?<!init )container ([0-9]{1,4}): ([^;]*)")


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
        """Return `minAllowed` and `maxAllowed` in millicores or bytes, with 0 for an unset one."""
        minimum = self.min_allowed.get(resource, 0)
        maximum = self.max_allowed.get(resource, 0)
        return scheduler_amount(resource, minimum), scheduler_amount(resource, maximum)

    def capped(self, resource: str, wanted: int) -> int:
        """Return the amount between `minAllowed` and `maxAllowed` that is nearest to `wanted`."""
        minimum, maximum = self.bounds(resource)
        amount = max(wanted, minimum)
        return min(amount, maximum) if maximum else amount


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
    """The autoscaler's conditions. Older snapshots lack them."""


class VerticalPodAutoscaler(Object, frozen=True, kw_only=True):
    """An autoscaler that overwrites the requests of a workload's pods when they are created."""

    spec: VerticalAutoscalerSpec = VerticalAutoscalerSpec()
    status: VerticalAutoscalerStatus = VerticalAutoscalerStatus()

    @property
    def is_off(self) -> bool:
        """Whether the autoscaler only recommends requests, and does not apply them to pods."""
        return self.spec.update_policy.update_mode == OFF

    @property
    def has_unreliable_recommendation(self) -> bool:
        """Whether a condition says that the recommendation may not fit the workload's pods."""
        return any(
            (condition.type, condition.status) in _UNRELIABLE_CONDITIONS
            for condition in self.status.conditions
        )

    @property
    def policies(self) -> tuple[ContainerPolicy, ...]:
        return self.spec.resource_policy.container_policies if self.spec.resource_policy else ()

    def policy_for(self, container: str) -> ContainerPolicy:
        """Return the policy that names the container, or else the one for all containers."""
        # The order is reversed so that the first of several policies with one name wins.
        by_name = {policy.container_name: policy for policy in reversed(self.policies)}
        return by_name.get(container) or by_name.get(ALL_CONTAINERS) or ContainerPolicy()

    def with_maximum(self, container: str, resource: str, maximum: Quantity) -> Self:
        """Return a copy with this `maxAllowed` for one resource of a container.

        A `minAllowed` above the new maximum is lowered to it.
        """
        old_policy = self.policy_for(container)
        max_allowed = old_policy.max_allowed | {resource: maximum}
        new_policy = replace(old_policy, container_name=container, max_allowed=max_allowed)
        if to_nano(old_policy.min_allowed.get(resource, 0)) > to_nano(maximum):
            min_allowed = old_policy.min_allowed | {resource: maximum}
            new_policy = replace(new_policy, min_allowed=min_allowed)

        policies = [
            new_policy if policy.container_name == container else policy for policy in self.policies
        ]
        if new_policy not in policies:  # the container had no policy of its own
            policies.append(new_policy)
        resource_policy = ResourcePolicy(tuple(policies))
        return replace(self, spec=replace(self.spec, resource_policy=resource_policy))

    def recommendation_for(self, container: str) -> ContainerRecommendation:
        """Return the recommendation for a container; an empty one if there is none yet."""
        for recommendation in self.status.recommendation.container_recommendations:
            if recommendation.container_name == container:
                return recommendation
        return ContainerRecommendation()


class VpaUpdates(NamedTuple):
    """The content of the pod annotation `vpaUpdates`, in which a VPA lists what it has set.

    An example is "Pod resources updated by web: container 0: cpu request, memory request".
    """

    autoscaler: str = ""
    """The name of the VerticalPodAutoscaler; empty if none has changed the pod."""
    requests: Mapping[int, Sequence[str]] = {}
    """The resources whose requests the VPA has set, by the index in spec.containers.

    The map is empty in older snapshots, which have only the autoscaler's name.
    """

    @classmethod
    def parse(cls, text: str) -> Self:
        if (match := _UPDATED_BY.match(text)) is None:
            return cls()
        requests: dict[int, list[str]] = {}
        for index, changes in _CONTAINER_ENTRY.findall(text):
            requests[int(index)] = [name for name in (CPU, MEMORY) if f"{name} request" in changes]
        return cls(match[1], requests)

    @classmethod
    def of(cls, pod: Pod) -> Self:
        return cls.parse(pod.metadata.annotations.get(VPA_UPDATES, ""))

    @property
    def text(self) -> str:
        """The annotation's text, with only the autoscaler and the requests; empty without a VPA."""
        if not self.autoscaler:
            return ""
        entries = []
        for index, resources in self.requests.items():
            changes = ", ".join(f"{resource} request" for resource in resources)
            entries.append(f" container {index}: {changes}")
        return f"Pod resources updated by {self.autoscaler}:{';'.join(entries)}"

    def has_set_request(self, pod: Pod, container: str, resource: str) -> bool:
        """Return whether the VPA has set a container's request. It leaves init containers alone."""
        names = [c.name for c in pod.spec.containers]
        if not self.autoscaler or container not in names or resource not in (CPU, MEMORY):
            return False
        if not any(self.requests.values()):
            return True  # the annotation does not say which requests were set
        if len(names) > len(self.requests):  # the pod has more containers than the VPA has seen
            # A later webhook may have put its sidecar first, so the indexes cannot be trusted.
            return any(resource in resources for resources in self.requests.values())
        return resource in self.requests.get(names.index(container), ())


def has_startup_boost(pod: Pod) -> bool:
    """Return whether the pod's cpu requests are raised until it has started."""
    return any(key.partition("/")[0] == STARTUP_BOOST for key in pod.metadata.annotations)
