"""The errors that say why a chart, a kustomization or a GitOps object could not be rendered.

The class of the error decides what `kschedx check` reports: the error `not-rendered`, the note
`not-checked`, or no finding at all.
"""

from typing import Final

from kschedx.input.files.manifest_builder import RENDER_IT_YOURSELF
from kschedx.model.snapshot.snapshot import Source

UNKNOWN_VARIABLE: Final = "the value of a variable is not known"
EXPAND_IT_YOURSELF: Final = "check a file with the output of argocd appset generate"
"""The remedy for an ApplicationSet that kschedx cannot expand."""


class NotRenderedError(Exception):
    """Base class of all reasons why something is not rendered.

    The message is a clause for the user, such as "helm is not installed".
    """


class OutOfReachError(NotRenderedError):
    """Rendering needs something that kschedx must not or cannot read, such as an encrypted file.

    The input may well be correct, so `check` reports it as `not-checked`.
    """

    def __init__(self, why: str, remedy: str = RENDER_IT_YOURSELF) -> None:
        super().__init__(why)
        self.remedy = remedy
        """What the user can do to get the input checked."""


class ExcludedError(NotRenderedError):
    """The user has excluded the file or folder from the check, so no finding is reported."""


class RenderError(NotRenderedError):
    """Rendering has failed, for example in helm. `check` reports the error `not-rendered`."""

    def __init__(self, why: str, *, lacks_path: bool = False) -> None:
        super().__init__(why)
        self.lacks_path = lacks_path
        """Whether the failure is a reference to a file or folder that does not exist."""


class ParseError(RenderError):
    """A file of a chart has a syntax error, so it fails with any values."""

    def __init__(self, why: str, source: Source) -> None:
        super().__init__(why)
        self.source = source


class SetupError(RenderError):
    """A program such as helm is missing, is too old or cannot be started.

    With --base-ref, a failure that the base revision has too is usually not an error. This failure
    is an error all the same, because nothing could be checked.
    """
