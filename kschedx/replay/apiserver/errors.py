"""The errors for a request that cannot be made at all, such as creating an object that exists.

An invalid field is not raised as an error. The request then returns a `Refused`.
"""

from collections.abc import Hashable
from enum import Enum, auto

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record
from kschedx.model.cluster.wording.references import ObjectName


class Objection(Enum):
    """The reason for which the API server, kubectl or Helm refuses a command."""

    # The API server's.
    NOT_FOUND = auto()
    NO_NAMESPACE = auto()
    NOT_SERVED = auto()
    EXISTS = auto()
    PROTECTED = auto()
    INVALID_FIELD = auto()
    ADMISSION = auto()
    PATCH_TYPE = auto()
    FAILED_PATCH = auto()

    # kubectl's.
    NO_NAME = auto()
    NO_MATCH = auto()
    TOO_FEW_OBJECTS = auto()
    WRONG_KIND = auto()
    GENERATED_NAME = auto()
    OTHER_REPLICAS = auto()
    HAS_VALUE = auto()
    HAS_TAINT = auto()
    NO_TAINT = auto()
    NO_CONTAINER = auto()
    NO_SELECTOR = auto()
    NO_PORT = auto()
    NO_LAST_APPLIED = auto()
    NO_REVISION = auto()
    NO_ROLLOUT_STATUS = auto()
    PAUSED = auto()
    NOT_PAUSED = auto()
    OTHER_STATE = auto()
    TOO_EARLY = auto()

    # Helm's.
    UNKNOWN_FLAG = auto()
    BUSY_RELEASE = auto()
    FAILED_RENDERING = auto()
    FOREIGN_OBJECT = auto()
    FORCED_REPLACEMENT = auto()

    def of(self, *details: Hashable) -> RefusalSubject:
        return RefusalSubject(self, details)


class RefusalSubject(Record):
    """What tells two refusals of a command apart, whatever their words."""

    objection: Objection
    details: tuple[Hashable, ...]
    """What is refused, such as an object and its field."""


class RefusedError(KschedxError):
    """Error for a command that kubectl or the API server refuses in this cluster."""

    def __init__(
        self,
        problem: str,
        hint: str | None = None,
        code: str = "refused-change",
        *,
        subject: RefusalSubject,
    ) -> None:
        super().__init__(code, problem, hint=hint)
        self.subject = subject


class NoNamespaceError(RefusedError):
    """Error for a new object whose namespace is known not to exist."""

    def __init__(self, name: ObjectName) -> None:
        problem = f"no Namespace {name.namespace} for {name}"
        super().__init__(problem, code="no-such-object", subject=Objection.NO_NAMESPACE.of(name))
        self.namespace = name.namespace
