"""NamedPod: one pod of an operator's custom resource, with the template of its replacement."""

from typing import Self

from kschedx.base.record import replace
from kschedx.model.api.meta import OwnerReference, StringMap, Struct
from kschedx.model.api.pod import Container, PodSpec, PodTemplate


def copies_of_resources(spec: PodSpec, container: Container) -> tuple[str, ...]:
    """Return the names of the init containers, except sidecars, with a container's resources."""
    stated = container.resources
    steps = (
        c for c in spec.init_containers if not c.restartable and (stated.requests or stated.limits)
    )
    return tuple(step.name for step in steps if step.resources == stated)


def with_copied_resources(old: PodSpec, new: PodSpec) -> PodSpec:
    """Give a container's new resources to the init containers that have its old ones."""
    resources = {container.name: container.resources for container in new.containers}
    for container in (previous for previous in old.containers if previous.name in resources):
        now = resources[container.name]
        names = copies_of_resources(new, container)
        followed = (
            replace(c, resources=now) if c.name in names else c for c in new.init_containers
        )
        new = replace(new, init_containers=tuple(followed))
    return new


class NamedPod(Struct, frozen=True):
    """A pod that keeps its name and its claims when it is replaced."""

    name: str
    controller: OwnerReference
    """The pod's direct owner, such as a StrimziPodSet, a StatefulSet or the custom resource."""
    labels: StringMap
    """The labels of the running pod, which show its role."""
    template: PodTemplate
    """What its replacement is made from: its StatefulSet's template, or else the pod itself."""
    selected: bool = True
    """Whether a change of the workload applies to this pod."""
    init_containers_follow: bool = False
    """Whether init containers with the same resources as a container get its new ones too."""

    def with_template(self, template: PodTemplate) -> Self:
        """Return a copy with another template, and with the fields that follow from it."""
        old = self.template.spec
        new = template.spec
        if new.priority_class_name != old.priority_class_name and new.priority == old.priority:
            new = replace(new, priority=None, preemption_policy=None)  # the old class's values
        new = with_copied_resources(old, new) if self.init_containers_follow else new
        return replace(self, template=replace(template, spec=new))
