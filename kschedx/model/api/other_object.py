"""A generic API type for objects of kinds that have no class of their own.

An example is the custom resource of an operator that owns pods. kschedx does not know its spec, but
its phase and conditions may still say why its pods are missing or stuck.
"""

from kschedx.model.api.meta import Object
from kschedx.model.api.numbers import Int64
from kschedx.model.api.struct import Struct
from kschedx.model.api.workloads.workload import WorkloadCondition


class GenericStatus(Struct, frozen=True):
    """The status fields that most kinds have in common."""

    phase: str = ""
    observed_generation: Int64 = 0
    conditions: tuple[WorkloadCondition, ...] = ()


class OtherObject(Object, frozen=True, kw_only=True):
    """An object of a custom kind, reduced to its metadata, phase and conditions.

    Objects of all such kinds share this class, so the `name` includes the kind: "KIND.GROUP/NAME".
    A cluster-scoped object is put in the namespace "default", where Kubernetes also keeps its
    events.
    """

    status: GenericStatus = GenericStatus()
    undoes_patches: bool | None = None
    """For a GitOps application, whether it reverts manual changes to the objects that it manages.

    The value is None if that is unknown, or if the object is not a GitOps application.
    """

    @staticmethod
    def name_of(api_version: str, kind: str, name: str) -> str:
        """Return the `name` under which an object is stored: "KIND.GROUP/NAME"."""
        group = api_version.rpartition("/")[0]
        return f"{kind}.{group}/{name}"

    @property
    def identity(self) -> tuple[str, str, str]:
        """The object's real API group, kind and name."""
        full_kind, _, name = self.name.partition("/")
        kind, _, group = full_kind.partition(".")
        return group, kind, name
