"""The reply of a real API server to one request, such as a server-side dry run.

The server's message may quote secrets from the request. Before such a message is shown, those are
masked (replaced by a placeholder), and the original text is kept only for pattern matching.
"""

import re
from typing import Any, Final

from kschedx.base.record import Record

_SUCCESS: Final = (200, 201)
_FORBIDDEN: Final = 403
_CONFLICT: Final = 409
_SERVER_FAULTS: Final = (429, *range(500, 600))
"""The statuses Too Many Requests and all server errors."""


class Reply(Record):
    """The API server's reply to a request. It may hold secrets, so `repr` has only the status."""

    status: int
    """The HTTP status; 0 if the request was not sent or got no usable answer."""
    message: str = ""
    """The reason why the request has failed."""
    value: Any = None
    """The decoded JSON body of a successful reply."""
    warnings: tuple[str, ...] = ()
    unmasked: str = ""
    """The original of a masked `message`; else empty. Only `message_matches` reads it."""

    def __repr__(self) -> str:
        return f"Reply({self.status})"

    def message_matches(self, pattern: str) -> bool:
        """Return whether the server's message matches a regular expression.

        This searches the unmasked text, because masking may also hide one of the server's own
        words.
        """
        return bool(re.search(pattern, self.unmasked or self.message))

    @property
    def succeeds(self) -> bool:
        return self.status in _SUCCESS

    @property
    def is_admitted(self) -> bool:
        """Whether the object has passed the server's validation and admission."""
        # The server finds that a name is taken only after those steps, so that conflict counts too.
        return self.succeeds or (
            self.status == _CONFLICT and self.message_matches("already exists")
        )

    @property
    def is_forbidden(self) -> bool:
        return self.status == _FORBIDDEN

    @property
    def is_server_fault(self) -> bool:
        """Whether the server is too busy or has failed, so that it has not judged the request."""
        return self.status in _SERVER_FAULTS
