"""API types for RoleBinding and ClusterRoleBinding.

Upstream: api/rbac/v1 (v0.35.4).
"""

from msgspec.structs import force_setattr

from kschedx.model.api.meta import Object
from kschedx.model.api.struct import Struct


class BindingSubject(Struct, frozen=True):
    kind: str = ""
    name: str = ""
    namespace: str = ""
    """The namespace of a ServiceAccount. In a RoleBinding, it is the binding's own if empty."""

    def __post_init__(self) -> None:
        # No link needs the name of a user or a group, which is often an email address.
        if self.kind != "ServiceAccount":
            force_setattr(self, "name", "")


class RoleRef(Struct, frozen=True):
    kind: str = ""
    name: str = ""


class Binding(Object, frozen=True, kw_only=True):
    """Base class of the objects that give a role to their subjects."""

    role_ref: RoleRef = RoleRef()
    subjects: tuple[BindingSubject, ...] = ()


class RoleBinding(Binding, frozen=True, kw_only=True):
    pass


class ClusterRoleBinding(Binding, frozen=True, kw_only=True):
    pass
