"""The parts of a repository that `kschedx check` has found, and whether each was checked.

A part is something that produces manifests: a kustomization, a Helm chart, a helmfile, or an object
of Flux or Argo CD that deploys one. The report lists the parts, so that a user can see which ones a
passing check has not covered, such as a chart that could not be rendered.
"""

import enum

from kschedx.base.record import Record


class PartState(enum.StrEnum):
    """Whether a part of a repository was checked."""

    CHECKED = "checked"
    INCLUDED = "included"
    UNCHANGED = "unchanged"
    NOT_CHECKED = "not-checked"
    EXCLUDED = "excluded"

    @property
    def rank(self) -> int:
        """The position of the state in this class, by which parts are sorted."""
        return list(PartState).index(self)


class RepositoryPart(Record):
    """A kustomization, chart or helmfile, or an object of Flux or Argo CD that deploys one."""

    kind: str
    """One of "kustomization", "Helm chart" and "helmfile", or the kind of the object."""
    name: str
    """The folder, or the object's namespace and name, or its file if it was not rendered."""
    file: str
    state: PartState
    """`included` means that a checked part has it. `unchanged` occurs only with --base-ref."""
    reason: str = ""
    """Why it is not checked, or the part that includes it; else usually empty."""

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"
