"""Reads and dry runs on an API server, which are repeated if they fail for a passing reason.

Such a reason is a busy server (429), one that fails (5xx), a lost connection, a timeout, or a reply
that is not what was asked for, such as half an answer or the status page of a gateway.

Upstream: client-go rest/with_retry.go (v0.35.4).
"""

import math
import time
from collections.abc import Callable, Mapping
from functools import partial
from http import HTTPStatus
from typing import Any, Final, Protocol

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.input.live.client import HttpResponse, NoAnswerError

MAX_PAGE_BYTES: Final = 2**30
MAX_TRIES: Final = 11
"""Maximum number of attempts to get one page before the server counts as unavailable.

kubectl repeats a request ten times if the server is busy.
"""
MAX_FIRST_TRIES: Final = 3
"""Maximum number of attempts for a request if the API server has not yet responded at all.

Such a server may not exist.
"""
MAX_CUSTOM_TRIES: Final = 3
"""Maximum number of attempts to read events, a custom kind or a single object, or for a dry run.

It is a separate limit because a broken conversion webhook can make every attempt fail.
"""
MAX_TIMEOUTS: Final = 3
"""Number of timeouts after which a request is not repeated again."""
MAX_FOREIGN_REPLIES: Final = 3
"""Number of replies with other JSON than the API's after which a request is not repeated again."""
MAX_DELAY_SECONDS: Final = 60.0
_MAX_STATUS_LENGTH: Final = 304
"""Maximum length of a quoted HTTP status with the server's message."""

# The reasons of an `UnreadableError`. Users see them in notes such as "forbidden: events".
FORBIDDEN: Final = "forbidden"
NOT_SERVED: Final = "not served"
_REASON_BY_STATUS: Final[Mapping[int, str]] = frozendict() | {
    HTTPStatus.FORBIDDEN: FORBIDDEN,
    HTTPStatus.NOT_FOUND: NOT_SERVED,
    HTTPStatus.NOT_ACCEPTABLE: "not served in this form",
}
_JUDGED_DRY_RUN: Final = lazy_compile(
    r"admission webhook |failed calling webhook |conversion webhook for |AdmissionPolicy "
    r"|policy '[^']*' with binding |failed to create typed "
)
"""Pattern for the server's message if a dry run has a 429 or a 5xx that is an answer all the same.

A webhook chooses its own status. The server sends a 500 if a webhook is down, and for a wrong field
in a server-side apply.
"""


class Transport(Protocol):
    """A connection that sends GET requests to one API server."""

    display_name: str
    """Name of the cluster in messages. It contains no secrets."""

    def get(self, path: str, *, accept: str = ...) -> HttpResponse:
        """Send one GET request. Raises NoAnswerError if a retry may succeed, else KschedxError."""


class UnreadableError(Exception):
    """Error for something that is forbidden or not served. Its text is the reason."""


class ExpiredError(Exception):
    """Signal to restart a list, because it has expired or a long response was cut off."""


class BadRequestError(KschedxError):
    """Error for a request that the server would reject again, such as with the status 400."""


class _Status(msgspec.Struct):
    message: Any = None


def _is_temporary(answer: HttpResponse) -> bool:
    is_late_or_busy = answer.status in (HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_MANY_REQUESTS)
    return is_late_or_busy or answer.status >= HTTPStatus.INTERNAL_SERVER_ERROR


def _is_unjudged_dry_run(answer: HttpResponse) -> bool:
    return _is_temporary(answer) and not _JUDGED_DRY_RUN.search(_message_of(answer))


def _message_of(answer: HttpResponse) -> str:
    """Return the message of the Status in a response; empty if it has none."""
    try:
        return str(msgspec.json.decode(answer.body, type=_Status).message or "")
    except msgspec.DecodeError, RecursionError:
        return ""


class RetryingReader:
    """Sends reads and dry runs to one server, and repeats those that fail for a passing reason."""

    def __init__(self, transport: Transport, sleep: Callable[[float], None] = time.sleep) -> None:
        self._transport = transport
        self._sleep = sleep
        self._fastest_round_trip = math.inf
        """The seconds that the fastest request took; infinite until the server has responded."""
        self.has_lost_connection = False
        """Whether an attempt has got no answer, even if a later one has."""

    def get[T](
        self,
        path: str,
        decode: Callable[[HttpResponse], T],
        tries: int = MAX_TRIES,
        accept: str = "",
    ) -> T:
        """Send a GET request and decode a response with the status 200, in up to `tries` attempts.

        Raises UnreadableError, ExpiredError, or KschedxError if the server cannot be used.
        """

        def decode_success(answer: HttpResponse) -> T:
            if answer.status == HTTPStatus.OK:
                return decode(answer)
            if answer.status in _REASON_BY_STATUS:
                raise UnreadableError(_REASON_BY_STATUS[answer.status])
            if answer.status == HTTPStatus.GONE:
                raise ExpiredError
            raise BadRequestError("api-failed", self._describe_status(path, answer))

        return self._send(path, self._get_request(path, accept), decode_success, tries)

    def get_object(self, path: str) -> HttpResponse:
        """Return the whole response for one object, or a lasting refusal such as 403 or 404.

        Raises KschedxError if every attempt fails for a passing reason.
        """
        read = partial(_read_object, shown=self._transport.display_name)
        return self._send(path, self._get_request(path, accept=""), read, MAX_CUSTOM_TRIES)

    def dry_run(self, path: str, request: Callable[[], HttpResponse]) -> HttpResponse:
        """Repeat the dry run `request` until the server has judged it, and return the response.

        Raises KschedxError if every attempt fails for a passing reason.
        """

        def send() -> HttpResponse:
            answer = request()
            body = read_whole_body(answer, self._transport.display_name)
            answer = HttpResponse(answer.status, answer.headers, body)
            if _is_unjudged_dry_run(answer):
                # The error must not quote the message, which may repeat a secret of the request.
                return HttpResponse(answer.status, answer.headers, b"")
            return answer

        def read(answer: HttpResponse) -> HttpResponse:
            if answer.status in (HTTPStatus.OK, HTTPStatus.CREATED):
                msgspec.json.decode(answer.body, type=dict)  # raises for the page of a gateway
            return answer

        subject = f"the dry run for {path}"
        return self._send(subject, send, read, MAX_CUSTOM_TRIES, _is_unjudged_dry_run)

    def _get_request(self, path: str, accept: str) -> Callable[[], HttpResponse]:
        return partial(self._transport.get, path, **({"accept": accept} if accept else {}))

    def _send[T](
        self,
        path: str,
        request: Callable[[], HttpResponse],
        decode: Callable[[HttpResponse], T],
        tries: int,
        may_pass: Callable[[HttpResponse], bool] = _is_temporary,
    ) -> T:
        """Repeat a request until its response is a lasting one, which `decode` accepts.

        `path` names the request in errors.
        """
        shown = self._transport.display_name
        timeouts = 0
        foreign_replies = 0
        for attempt in range(1, tries + 1):
            try:
                sent = time.monotonic()
                answer = request()
                self._fastest_round_trip = min(self._fastest_round_trip, time.monotonic() - sent)
                if not may_pass(answer):
                    return decode(answer)
            except NoAnswerError as error:
                self.has_lost_connection = True
                timeouts += error.timed_out
                # An infinite round trip means that the server has never responded.
                is_unreachable = self._fastest_round_trip == math.inf and attempt >= MAX_FIRST_TRIES
                if attempt == tries or is_unreachable or timeouts >= MAX_TIMEOUTS:
                    raise error.problem from error
                self._sleep(_delay({}, attempt))
                continue
            except msgspec.ValidationError as error:
                foreign_replies += 1
                if attempt == tries or foreign_replies >= MAX_FOREIGN_REPLIES:
                    problem = f"{path.partition('?')[0]} returned JSON that no API server sends"
                    raise KschedxError("api-unusable", f"{shown}: {problem}") from error
            except (msgspec.DecodeError, RecursionError) as error:  # such as half an answer
                if attempt == tries:
                    raise KschedxError(
                        "api-unusable", f"{shown}: the answer to {path} is not JSON"
                    ) from error
            if attempt == tries:
                is_busy = answer.status == HTTPStatus.TOO_MANY_REQUESTS
                code = "api-busy" if is_busy else "api-failed"
                message = self._describe_status(path, answer)
                raise KschedxError(code, message, hint="try again later")
            self._sleep(_delay(answer.headers, attempt))
        raise AssertionError("the last try returns or raises")

    def _describe_status(self, path: str, answer: HttpResponse) -> str:
        words = [str(answer.status), *_message_of(answer).split()]
        text = " ".join(words)[:_MAX_STATUS_LENGTH].rstrip()
        return f"{self._transport.display_name}: {path.partition('?')[0]} returned {text}"


class _Typed(msgspec.Struct):
    """What every object of the API has."""

    kind: str


def _read_object(answer: HttpResponse, shown: str) -> HttpResponse:
    """Read a response to its end. Raises DecodeError if it claims success, and has no object."""
    body = read_whole_body(answer, shown)
    if answer.status == HTTPStatus.OK and msgspec.json.decode(body, type=_Typed).kind == "Status":
        raise msgspec.ValidationError("a Status is no object")
    return HttpResponse(answer.status, answer.headers, body)


def read_whole_body(answer: HttpResponse, shown: str) -> bytes:
    """Read the whole response body. Raises NoAnswerError, or KschedxError if it is too large."""
    blocks = [answer.body]
    size = len(answer.body)
    for block in answer.remaining_chunks:
        size += len(block)
        if size > MAX_PAGE_BYTES:
            raise KschedxError("api-unusable", f"{shown}: the API server sent a page of over 1 GiB")
        blocks.append(block)
    return b"".join(blocks)


def header(headers: Mapping[str, str], lowercase_name: str) -> str:
    """Return the value of an HTTP header, whatever its case; empty if it is missing."""
    return next((value for name, value in headers.items() if name.lower() == lowercase_name), "")


def _delay(headers: Mapping[str, str], attempt: int) -> float:
    """Return the seconds to wait before a retry, from Retry-After or by exponential backoff."""
    retry_after = header(headers, "retry-after").strip()
    if retry_after.isdecimal():
        return min(float(retry_after), MAX_DELAY_SECONDS)
    return min(0.25 * 2.0 ** (attempt - 1), 8.0)
