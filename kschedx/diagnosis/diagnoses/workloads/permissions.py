"""Recognizes an error which says that a controller lacks a permission.

A workload gets no pods if the API server forbids its controller to create them. The controller then
records a message such as `User "x" cannot create resource "pods"`.
"""

from typing import Final

from kschedx.base.lazy_regex import lazy_compile

_RBAC_DENIAL: Final = lazy_compile(r"cannot \w+ resource")
NO_FINALIZERS: Final = "resource you can't set finalizers"
"""Part of the error of the admission plugin OwnerReferencesPermissionEnforcement.

That plugin refuses an owner reference with blockOwnerDeletion unless the controller may update the
owner's finalizers. Unlike an RBAC error, its message names no user.
"""


def lacks_permission(message: str) -> bool:
    """Return whether a controller's error message says that the controller lacks a permission."""
    return NO_FINALIZERS in message or bool(_RBAC_DENIAL.search(message))
