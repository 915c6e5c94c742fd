"""NamedPods: the pods of an operator's custom resource, as a workload that can be rolled out.

A custom resource, such as a Kafka, has no pod template that kschedx could read. To answer "what if
these pods get more memory?", `replay/simulate/named_pods.py` builds a `NamedPods` from the existing
pods; it is not an API object. Each pod has its own template, and a change applies only to the pods
that are `selected`. The overridden members are documented in the base classes `Workload` and
`Rollable`.
"""

from collections.abc import Callable, Collection
from typing import ClassVar, Self

from kschedx.base.record import replace
from kschedx.model.api.change import three_way_merge
from kschedx.model.api.meta import LabelSelector, OwnerReference, kind_name
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.workloads.named_pod import NamedPod
from kschedx.model.api.workloads.rollable import Rollable


class NamedPods(Rollable, frozen=True, kw_only=True):
    """The pods of one custom resource, such as a Kafka. The metadata is that of the resource."""

    group: str
    """The API group of the custom resource."""
    resource_kind: str
    pods: tuple[NamedPod, ...]
    """The pods, the largest first."""
    deletes_pods: bool = True
    """Whether the operator deletes outdated pods. If not, the StatefulSet controller does."""
    container: str = ""
    """The name of the container that runs the operator's program; empty if it is not known."""

    has_ordinals: ClassVar[bool] = True
    recreates_deleted_pods: ClassVar[bool] = True

    @property
    def kind_name(self) -> str:  # type: ignore[override]
        return kind_name(f"{self.group}/", self.resource_kind)

    @property
    def main_container(self) -> str:
        return self.container

    @property
    def template(self) -> PodTemplate:
        """The template of the largest selected pod."""
        return self.templates[0]

    @property
    def templates(self) -> tuple[PodTemplate, ...]:
        return tuple(pod.template for pod in self.pods if pod.selected)

    def with_template(self, template: PodTemplate) -> Self:
        """Return a copy in which each selected pod's template is changed like the main one.

        The change is the difference between `self.template` and `template`.
        """
        before = self.template
        return self.with_each_template(
            lambda pod_template: three_way_merge(before, template, pod_template)
        )

    def with_each_template(self, change: Callable[[PodTemplate], PodTemplate]) -> Self:
        pods = (p.with_template(change(p.template)) if p.selected else p for p in self.pods)
        return replace(self, pods=tuple(pods))

    def with_templates_of(self, other: Self) -> Self:
        return replace(self, pods=other.pods)

    def comparable_stored_version(self, stored: Self) -> Self:
        """Return `stored`, the version from before a change, with the same pods selected."""
        selected = {pod.name for pod in self.pods if pod.selected}
        all_are_selected = len(selected) == len(self.pods)
        selects_only_new_pods = selected.isdisjoint(pod.name for pod in stored.pods)
        if all_are_selected or selects_only_new_pods:
            return stored
        return stored.with_selected_pods(selected)

    def with_selected_pods(self, names: Collection[str]) -> Self:
        """Return a copy in which changes apply only to the named pods. At least one must exist."""
        return replace(self, pods=tuple(replace(p, selected=p.name in names) for p in self.pods))

    def with_stateful_set_size(self, stateful_set: str, replicas: int) -> Self:
        """Return a copy in which one of the operator's StatefulSets has `replicas` pods.

        The StatefulSet must have a pod already, of which the added pods are copies. `replicas` must
        be at least 1.
        """
        pods_of_set = {pod.name: pod for pod in self.pods if pod.controller.name == stateful_set}
        example = next(iter(pods_of_set.values()))
        # A new pod starts with its template's labels, and not with those of a running pod.
        example = replace(example, labels=example.template.metadata.labels)
        # This dict serves as an ordered set.
        wanted_names = dict.fromkeys(f"{stateful_set}-{ordinal}" for ordinal in range(replicas))
        kept = (pod for pod in self.pods if pod.name not in pods_of_set or pod.name in wanted_names)
        added = (replace(example, name=name) for name in wanted_names if name not in pods_of_set)
        return replace(self, pods=(*kept, *added))

    @property
    def named_pods(self) -> tuple[NamedPod, ...]:
        return self.pods

    @property
    def deletes_pods_of_members(self) -> bool:
        return self.deletes_pods

    @property
    def direct_pod_owners(self) -> tuple[OwnerReference, ...]:
        """The pods' direct owners, such as StatefulSets, with those of selected pods first."""
        selected_first = sorted(self.pods, key=lambda pod: not pod.selected)
        return tuple(dict.fromkeys(pod.controller for pod in selected_first))

    @property
    def selector(self) -> LabelSelector | None:
        return None

    @property
    def replicas(self) -> int:
        return len(self.pods)
