"""The errors for a request that cannot be made at all, such as creating an object that exists.

An invalid field is not raised as an error. The request then returns a `Refused`.
"""

from kschedx.base.errors import KschedxError


class RefusedError(KschedxError):
    """Error for a command that kubectl or the API server refuses in this cluster."""

    def __init__(self, problem: str, hint: str | None = None, code: str = "refused-change") -> None:
        super().__init__(code, problem, hint=hint)


class NoNamespaceError(RefusedError):
    """Error for a new object whose namespace is known not to exist."""
