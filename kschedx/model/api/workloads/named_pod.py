"""NamedPod: one pod of an operator's custom resource, with the template of its replacement.

An operator, such as Strimzi for Kafka, recreates each pod under the same name, and its pods may
differ from each other. To simulate a change of the custom resource, kschedx therefore keeps a
template for each pod. `NamedPods` combines these pods into one workload.
"""

from typing import Self

from kschedx.base.record import replace
from kschedx.model.api.meta import OwnerReference, StringMap
from kschedx.model.api.pod import Container, PodSpec, PodTemplate
from kschedx.model.api.struct import Struct


def init_containers_with_same_resources(spec: PodSpec, container: Container) -> tuple[str, ...]:
    """Return the names of the init containers that have the same resources as `container`.

    Sidecars do not count. The result is empty if `container` has no requests and no limits.
    """
    resources = container.resources
    if not resources.requests and not resources.limits:
        return ()
    return tuple(
        init_container.name
        for init_container in spec.init_containers
        if not init_container.restartable and init_container.resources == resources
    )


def with_copied_resources(old: PodSpec, new: PodSpec) -> PodSpec:
    """Return `new` with the changes of its containers' resources copied to init containers.

    Some operators give init containers the same resources as a main container. So an init container
    that still has a container's resources from `old` gets that container's resources from `new`.
    """
    new_resources = {container.name: container.resources for container in new.containers}
    for old_container in old.containers:
        if old_container.name not in new_resources:
            continue
        resources = new_resources[old_container.name]
        followers = init_containers_with_same_resources(new, old_container)
        init_containers = tuple(
            replace(c, resources=resources) if c.name in followers else c
            for c in new.init_containers
        )
        new = replace(new, init_containers=init_containers)
    return new


class NamedPod(Struct, frozen=True):
    """A pod that keeps its name and its claims when it is replaced."""

    name: str
    controller: OwnerReference
    """The pod's direct owner, such as a StrimziPodSet, a StatefulSet or the custom resource."""
    labels: StringMap
    """The labels of the running pod, which show its role."""
    template: PodTemplate
    """The template for the pod's replacement: that of its StatefulSet, or else the pod itself."""
    selected: bool = True
    """Whether a change of the workload applies to this pod."""
    init_containers_follow: bool = False
    """Whether the operator copies a container's resources to init containers."""

    def with_template(self, template: PodTemplate) -> Self:
        """Return a copy with this template, and update the fields that depend on changed ones."""
        old = self.template.spec
        new = template.spec
        if new.priority_class_name != old.priority_class_name and new.priority == old.priority:
            # Admission took these values from the old PriorityClass, so they no longer apply.
            new = replace(new, priority=None, preemption_policy=None)
        if self.init_containers_follow:
            new = with_copied_resources(old, new)
        return replace(self, template=replace(template, spec=new))
