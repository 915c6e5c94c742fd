"""The edit that lowers a request which a VerticalPodAutoscaler sets.

The autoscaler overwrites the request of the pod template, so the edit sets `maxAllowed` in its
policy for the container instead.
"""

from collections.abc import Iterator
from typing import ClassVar

from kschedx.advice.edits.edit import FixScope, Step
from kschedx.advice.edits.resources import LowerAmount, LowerRequest
from kschedx.advice.kubectl.diffs import diff_of
from kschedx.base.record import replace
from kschedx.model.api.json_patch import json_patch
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import (
    MEMORY,
    scheduler_amount,
)
from kschedx.model.api.vertical_autoscaler import VerticalPodAutoscaler
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    join_commands,
)
from kschedx.model.cluster.wording.printed_commands import delete_command
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.rows.row import Row


class CapRequest(LowerAmount):
    """An edit that limits the request that a VerticalPodAutoscaler may give to a container."""

    code: ClassVar[str] = "cap-request"
    container: str
    namespace: str
    autoscaler: str
    """The name of the VerticalPodAutoscaler."""

    @property
    def message(self) -> str:
        return (
            f"set maxAllowed {self.resource} to {self.quantity} for container "
            f"{self.container} in VerticalPodAutoscaler {self.autoscaler}"
        )

    def describe(self, scope: FixScope) -> str:
        _, after = scope.format_amounts(self.resource, self.before, self.after)
        vpa = self.find_autoscaler(scope.cluster)
        min_allowed = vpa.policy_for(self.container).min_allowed.get(self.resource, 0) if vpa else 0
        fields = (
            "minAllowed and maxAllowed"
            if scheduler_amount(self.resource, min_allowed) > self.after
            else "maxAllowed"
        )
        follow_up = "" if scope.is_new_pod else ", and delete the pod"
        return (
            f"cap the {self.resource} of container {self.container} at {after} with {fields} in "
            f"spec.resourcePolicy.containerPolicies{follow_up}"
        )

    @property
    def drawback(self) -> str:
        risk = "run out of memory" if self.resource == MEMORY else "be slow"
        return f"the container gets less than is recommended, and may {risk}"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield from super().rows(scope)
        if self.find_autoscaler(scope.cluster) is None:
            owner = f"{VerticalPodAutoscaler.kind_name} {self.autoscaler}"
            path = f"spec.resourcePolicy.containerPolicies[{self.container}].maxAllowed"
            yield diff_of(owner, {}, {self.resource: self.quantity}, path).row

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        lower = LowerRequest(self.resource, self.before, self.after, self.container)
        return lower.apply(pod, self.apply_to_cluster(cluster))

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        vpa = self.find_autoscaler(cluster)
        return cluster.with_objects([self._with_cap(vpa)]) if vpa else cluster

    def can_be_made_in(self, cluster: ClusterView) -> bool:
        return self.find_autoscaler(cluster) is not None

    def find_autoscaler(self, cluster: ClusterView) -> VerticalPodAutoscaler | None:
        """Return the VerticalPodAutoscaler; None if the snapshot does not have it."""
        return cluster.snapshot.get(VerticalPodAutoscaler, f"{self.namespace}/{self.autoscaler}")

    def _with_cap(self, vpa: VerticalPodAutoscaler) -> VerticalPodAutoscaler:
        return vpa.with_maximum(self.container, self.resource, self.quantity)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        target = ObjectIdentity(VerticalPodAutoscaler.kind_name, pod.namespace, self.autoscaler)
        if (vpa := self.find_autoscaler(cluster)) is None:
            # Its other container policies are unknown, and a patch might drop them.
            return Step(self.code, self.message, target)
        step = self.patch_step(target, json_patch(vpa, self._with_cap(vpa)))
        if pod.metadata.controller is None or pod.key not in cluster.snapshot.all(Pod):
            return step
        # The autoscaler's webhook sets the request when the controller recreates the pod.
        command = join_commands([step.command, delete_command([pod.key])])
        return replace(step, command=command, deleted_pods=(pod.key,))
