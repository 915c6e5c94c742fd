"""NamedPods: the pods of an operator's custom resource, as a workload that can be rolled out.

It is no API object and is in no snapshot. `replay/simulate/named_pods.py` derives it from the pods.
"""

from collections.abc import Callable, Collection
from typing import ClassVar, Self

from kschedx.base.record import replace
from kschedx.model.api.change import carry_over
from kschedx.model.api.meta import LabelSelector, OwnerReference, kind_name
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.workloads.named_pod import NamedPod
from kschedx.model.api.workloads.workload import Rollable


class NamedPods(Rollable, frozen=True, kw_only=True):
    """The pods of one custom resource, such as a Kafka. The metadata is that of the resource."""

    group: str
    resource_kind: str
    pods: tuple[NamedPod, ...]
    """The pods, the largest first."""
    deletes_pods: bool = True
    """Whether the operator deletes old pods. If not, the controller of its StatefulSets does."""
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
        """Return a copy in which each selected pod gets the difference to the present template."""
        before = self.template
        return self.with_each_template(
            lambda pod_template: carry_over(before, template, pod_template)
        )

    def with_each_template(self, change: Callable[[PodTemplate], PodTemplate]) -> Self:
        pods = (p.with_template(change(p.template)) if p.selected else p for p in self.pods)
        return replace(self, pods=tuple(pods))

    def with_templates_of(self, other: Self) -> Self:
        return replace(self, pods=other.pods)

    def as_before(self, stored: Self) -> Self:
        """Return the stored version, with the same pods selected."""
        selected = {pod.name for pod in self.pods if pod.selected}
        all_new = selected.isdisjoint(pod.name for pod in stored.pods)
        return stored if all_new or len(selected) == len(self.pods) else stored.selecting(selected)

    def selecting(self, names: Collection[str]) -> Self:
        """Return a copy in which changes apply only to the pods with these names, at least one."""
        return replace(self, pods=tuple(replace(p, selected=p.name in names) for p in self.pods))

    def with_set_size(self, stateful_set: str, replicas: int) -> Self:
        """Return a copy in which one of its StatefulSets has this number of pods, at least one."""
        of_set = {pod.name: pod for pod in self.pods if pod.controller.name == stateful_set}
        model = next(iter(of_set.values()))
        model = replace(model, labels=model.template.metadata.labels)
        names = dict.fromkeys(f"{stateful_set}-{number}" for number in range(replicas))
        kept = (pod for pod in self.pods if pod.name not in of_set or pod.name in names)
        added = (replace(model, name=name) for name in names if name not in of_set)
        return replace(self, pods=(*kept, *added))

    @property
    def named_pods(self) -> tuple[NamedPod, ...]:
        return self.pods

    @property
    def deletes_pods_of_members(self) -> bool:
        return self.deletes_pods

    @property
    def members(self) -> tuple[OwnerReference, ...]:
        selected_first = sorted(self.pods, key=lambda pod: not pod.selected)
        return tuple(dict.fromkeys(pod.controller for pod in selected_first))

    @property
    def selector(self) -> LabelSelector | None:
        return None

    @property
    def replicas(self) -> int:
        return len(self.pods)
