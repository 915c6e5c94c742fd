"""What OpenKruise's workloads share: updates in place, and lifecycle hooks.

An update in place changes a pod's images without recreating the pod, so the pod keeps its name,
node and claims, and needs no scheduling. A lifecycle hook makes a pod wait for another controller
before it becomes available, is updated or is deleted.

Upstream: openkruise/kruise pkg/util/inplaceupdate/inplace_update_defaults.go,
apis/apps/pub/lifecycle.go (1.9).
Differences: the gate InPlaceWorkloadVerticalScaling is off, as it is by default.
"""

from collections.abc import Collection, Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.pod import PodSpec, PodTemplate
from kschedx.model.api.struct import Struct
from kschedx.model.api.validation import InvalidField, RefusalAdvice

# The policies for updating a pod.
RECREATE: Final = "ReCreate"
IN_PLACE_IF_POSSIBLE: Final = "InPlaceIfPossible"
IN_PLACE_ONLY: Final = "InPlaceOnly"
IN_PLACE: Final = (IN_PLACE_IF_POSSIBLE, IN_PLACE_ONLY)
IN_PLACE_FIELDS: Final = frozenset({"annotations", "image", "labels"})
"""The fields of a pod template that can change in place."""


def with_images_of(spec: PodSpec, other: PodSpec) -> PodSpec:
    """Return a copy of `spec` whose containers have the images of their namesakes in `other`."""
    images = {container.name: container.image for container in other.containers}
    containers = tuple(replace(c, image=images.get(c.name, c.image)) for c in spec.containers)
    return replace(spec, containers=containers)


def can_update_in_place(old: PodTemplate, new: PodTemplate) -> bool:
    """Return whether a pod can be updated in place from the template `old` to `new`.

    The templates may differ only in labels, annotations and the images of `containers`.
    """
    if old.metadata.facts.has_unseen_change != new.metadata.facts.has_unseen_change:
        return False
    return with_images_of(old.spec, new.spec) == new.spec


def validate_in_place_only(
    old: PodTemplate, new: PodTemplate, changed: Collection[str]
) -> Iterator[InvalidField]:
    """Yield an error if the policy InPlaceOnly forbids a template with these `changed` fields."""
    if not (can_update_in_place(old, new) and IN_PLACE_FIELDS.issuperset(changed)):
        remedy = RefusalAdvice("Use InPlaceIfPossible", harm="OpenKruise then recreates the pods")
        yield InvalidField("spec.template.spec", "may change only in images (InPlaceOnly)", remedy)


STATE_LABEL: Final = "lifecycle.apps.kruise.io/state"
"""The pod label with the pod's lifecycle state, such as "PreparingDelete"."""
REPLACES_EARLY_LABEL: Final = "apps.kruise.io/cloneset-scaling-exclude-preparing-delete"
"""The label of a CloneSet that replaces a pod while the pod still waits for its preDelete hook."""
PREPARING_DELETE: Final = "PreparingDelete"
PREPARING_UPDATE: Final = "PreparingUpdate"
HOOK_BY_STATE: Final = frozendict() | {
    "PreparingNormal": "preNormal",
    PREPARING_UPDATE: "inPlaceUpdate",
    "Updated": "inPlaceUpdate",
    PREPARING_DELETE: "preDelete",
}
"""The hook for which a pod waits in each lifecycle state."""


class LifecycleHook(Struct, frozen=True):
    """One hook. Only its presence is read, as `STATE_LABEL` shows whether a pod waits for it."""


class Lifecycle(Struct, frozen=True):
    pre_normal: LifecycleHook | None = None
    in_place_update: LifecycleHook | None = None
    pre_delete: LifecycleHook | None = None

    @property
    def hooks(self) -> frozenset[str]:
        """The names of the hooks that are set, as a manifest writes them, such as "preDelete"."""
        names = zip(self.__struct_encode_fields__, self.__struct_fields__, strict=True)
        return frozenset(
            json_name for json_name, attribute in names if getattr(self, attribute) is not None
        )
