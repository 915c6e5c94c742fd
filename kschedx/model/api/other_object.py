"""The status of an object of any kind, such as an operator's resource that owns pods."""

from kschedx.model.api.meta import Object, Struct
from kschedx.model.api.numbers import Int64
from kschedx.model.api.workloads.workload import WorkloadCondition


class GenericStatus(Struct, frozen=True):
    phase: str = ""
    observed_generation: Int64 = 0
    conditions: tuple[WorkloadCondition, ...] = ()


class OtherObject(Object, frozen=True, kw_only=True):
    """An object of a custom kind, reduced to its metadata, phase and conditions.

    Its name is "KIND.GROUP/NAME". A cluster-scoped object is in the namespace "default", where
    Kubernetes also keeps its events.
    """

    status: GenericStatus = GenericStatus()
    undoes_patches: bool | None = None
    """Whether this GitOps application corrects drift by itself; None if unknown or not one."""

    @staticmethod
    def name_of(api_version: str, kind: str, name: str) -> str:
        return f"{kind}.{api_version.rpartition('/')[0]}/{name}"

    @property
    def identity(self) -> tuple[str, str, str]:
        """The object's real API group, kind and name."""
        full_kind, _, name = self.name.partition("/")
        kind, _, group = full_kind.partition(".")
        return group, kind, name
