"""Finds the namespaces in which a change of manifests makes a policy for pods stricter.

A lower ResourceQuota, for example, can stop a workload that the change does not touch. So in such a
namespace, even an unchanged workload that kschedx cannot read or simulate is "not checked".
"""

from kschedx.base.record import replace
from kschedx.input.files.manifests import Manifests
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import Object
from kschedx.model.api.policy import LimitRange, ResourceQuota
from kschedx.model.api.quantity import to_nano
from kschedx.model.snapshot.admission.pod_security import ENFORCE_LABEL
from kschedx.model.snapshot.snapshot import key_of


def tightened_namespaces(new: Manifests, base: Manifests) -> set[str]:
    """Return the namespaces in which `new` adds a policy to `base`, or may make one stricter."""
    namespaces = set()
    for item in new.items:
        if _may_be_stricter(item, base.all_objects.get(type(item), key_of(item))):
            namespaces.add(item.namespace or item.name)  # a Namespace has only a name
    return namespaces


def _may_be_stricter(new: Object, old: Object | None) -> bool:
    """Return whether `new` is a policy that may refuse a pod which its version `old` allows."""
    if isinstance(new, ResourceQuota):
        if not isinstance(old, ResourceQuota) or replace(new.spec, hard=old.spec.hard) != old.spec:
            return True
        return any(
            name not in old.spec.hard or to_nano(amount) < to_nano(old.spec.hard[name])
            for name, amount in new.spec.hard.items()
        )
    if isinstance(new, LimitRange):
        return not isinstance(old, LimitRange) or new.spec != old.spec
    if isinstance(new, Namespace):
        old_level = old.labels.get(ENFORCE_LABEL) if old else None
        level = new.labels.get(ENFORCE_LABEL)
        return level in ("baseline", "restricted") and old_level not in (level, "restricted")
    return False
