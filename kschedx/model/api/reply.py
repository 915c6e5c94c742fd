"""Reply: what the API server says to one request."""

from typing import Any, Final

from kschedx.base.record import Record

_SUCCESS: Final = (200, 201)
_CONFLICT: Final = 409
_FAULTS: Final = (429, *range(500, 600))


class Reply(Record):
    """What the server says to one request. It may hold secrets."""

    status: int
    """The HTTP status; 0 if there was no answer."""
    message: str = ""
    value: Any = None
    warnings: tuple[str, ...] = ()

    def __repr__(self) -> str:
        return f"Reply({self.status})"

    @property
    def succeeds(self) -> bool:
        return self.status in _SUCCESS

    @property
    def is_admitted(self) -> bool:
        """The server finds that a name is taken only after validation and admission."""
        return self.succeeds or (self.status == _CONFLICT and "already exists" in self.message)

    @property
    def is_fault(self) -> bool:
        """Whether the server is too busy or has failed, so that it has not judged the request."""
        return self.status in _FAULTS
