"""An object with which Argo CD or Flux deploys something, kept so that `check` can validate it.

What such an object deploys is rendered and simulated in its place. But the tool may refuse the
object itself, as it does an Application whose path begins with a slash.
"""

from typing import Any, Final

from kschedx.base.nested_values import Address
from kschedx.base.record import Record
from kschedx.model.snapshot.snapshot import Source

GITOPS_KINDS: Final = (
    ("argoproj.io", "Application"),
    ("argoproj.io", "ApplicationSet"),
    ("helm.toolkit.fluxcd.io", "HelmRelease"),
    ("kustomize.toolkit.fluxcd.io", "Kustomization"),
)
"""The API group and the kind of such objects."""
VARIABLE_NAME_RULE: Final = "a name may have only letters, digits and _, and no digit at its start"


def is_variable_name(name: str) -> bool:
    """Return whether Flux accepts the name of a variable. It tests unused variables too."""
    return name.isascii() and name.isidentifier()


class Conflict(Record):
    """A field that the tool refuses because of another object, such as an AppProject."""

    segments: Address
    why: str
    """The rest of a sentence that begins with the field."""
    subject: str = ""
    """What tells this conflict from others of the same field, such as the name of a variable."""
    doubt: str = ""
    """Why the tool may accept the field after all; empty if it does not."""
    is_missing_field: bool = False
    application: str = ""
    """For an ApplicationSet, the name of the generated Application that has the conflict."""
    new_namespace: str = ""
    """The namespace that must be missing in the cluster for there to be a conflict; else empty."""
    is_endless_wait: bool = False
    """Whether the tool accepts the object, but waits for the object itself before it applies it."""


class GitOpsObject(Record):
    """An Application, an ApplicationSet, a Kustomization of Flux or a HelmRelease."""

    kind: str
    namespace: str
    name: str
    value: dict[str, Any]
    """The whole object, with the patches and variables that are known."""
    source: Source
    text: bytes = b""
    """The content of the file of `source`."""
    is_applied_as_is: bool = False
    """Whether the tool is known to apply it as it is, so that no patch can add a missing field."""
    may_be_overridden: bool = True
    """Whether a patch of Flux that was not rendered may replace its values."""
    has_default_values: bool = False
    """Whether it comes from a chart that was rendered without the values of an installation."""
    generated_applications: tuple[dict[str, Any], ...] = ()
    """For an ApplicationSet that was expanded, its Applications."""
    conflicts: tuple[Conflict, ...] = ()
    """If there are any, this entry stands only for them, since the object may be unchanged."""

    @property
    def identity(self) -> tuple[str, str, str]:
        """The file, the kind and the name, which are the same however the object is rendered."""
        return self.source.file, self.kind, self.name

    def __repr__(self) -> str:
        """Show no value, which may be secret."""
        return f"GitOpsObject({self.kind} {self.namespace}/{self.name})"
