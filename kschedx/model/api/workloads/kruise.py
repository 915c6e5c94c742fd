"""What OpenKruise's workloads share: updates in place, and lifecycle hooks.

After an update in place, a pod has the same name, node and claims.

Upstream: openkruise/kruise pkg/util/inplaceupdate/inplace_update_defaults.go,
apis/apps/pub/lifecycle.go (1.9).
Differences: the gate InPlaceWorkloadVerticalScaling is off, as it is by default.
"""

from collections.abc import Collection, Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.meta import Struct
from kschedx.model.api.pod import PodSpec, PodTemplate
from kschedx.model.api.validation import InvalidField, RefusalAdvice

RECREATE: Final = "ReCreate"
IN_PLACE_IF_POSSIBLE: Final = "InPlaceIfPossible"
IN_PLACE_ONLY: Final = "InPlaceOnly"
IN_PLACE: Final = (IN_PLACE_IF_POSSIBLE, IN_PLACE_ONLY)
IN_PLACE_FIELDS: Final = frozenset({"annotations", "image", "labels"})
"""The fields of a pod template that can change in place."""
UNSEEN_CHANGE: Final = "kschedx.io/unseen-change"
"""The annotation of a template that has changed in a field that kschedx drops, such as `env`."""


def with_images_of(spec: PodSpec, other: PodSpec) -> PodSpec:
    """Return the pod spec with the images of the containers of the same names in `other`."""
    images = {container.name: container.image for container in other.containers}
    containers = tuple(replace(c, image=images.get(c.name, c.image)) for c in spec.containers)
    return replace(spec, containers=containers)


def fits_in_place(old: PodTemplate, new: PodTemplate) -> bool:
    """Whether two templates differ only in labels, annotations and the images of `containers`."""
    marks = {template.metadata.annotations.get(UNSEEN_CHANGE) for template in (old, new)}
    return len(marks) == 1 and with_images_of(old.spec, new.spec) == new.spec


def validate_in_place_only(
    old: PodTemplate, new: PodTemplate, changed: Collection[str]
) -> Iterator[InvalidField]:
    """Yield an error if the policy InPlaceOnly forbids a template with these `changed` fields."""
    if not (fits_in_place(old, new) and IN_PLACE_FIELDS.issuperset(changed)):
        remedy = RefusalAdvice("Use InPlaceIfPossible", harm="OpenKruise then recreates the pods")
        yield InvalidField("spec.template.spec", "may change only in images (InPlaceOnly)", remedy)


STATE_LABEL: Final = "lifecycle.apps.kruise.io/state"
REPLACES_EARLY_LABEL: Final = "apps.kruise.io/cloneset-scaling-exclude-preparing-delete"
"""The label of a CloneSet that replaces a pod while that still waits for its preDelete hook."""
PREPARING_DELETE: Final = "PreparingDelete"
PREPARING_UPDATE: Final = "PreparingUpdate"
HOOKS: Final = {
    "PreparingNormal": "preNormal",
    PREPARING_UPDATE: "inPlaceUpdate",
    "Updated": "inPlaceUpdate",
    PREPARING_DELETE: "preDelete",
}
"""The hook for which a pod waits in each state."""


class LifecycleHook(Struct, frozen=True):
    """One hook. Only its presence is read: a pod's state shows whether it waits."""


class Lifecycle(Struct, frozen=True):
    pre_normal: LifecycleHook | None = None
    in_place_update: LifecycleHook | None = None
    pre_delete: LifecycleHook | None = None

    @property
    def hooks(self) -> frozenset[str]:
        fields = zip(self.__struct_encode_fields__, self.__struct_fields__, strict=True)
        return frozenset(name for name, field in fields if getattr(self, field) is not None)
