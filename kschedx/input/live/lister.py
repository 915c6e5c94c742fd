"""Listing of all objects of one kind from an API server, page by page.

`Lister` sends the list requests from which the snapshot of a live cluster is built. Lists are
requested with `resourceVersion=0`, as the scheduler does. If the server:

* refuses a kind (403) or does not serve it (404), the kind is not read. The same holds if it serves
  the kind only in an unknown version. `read.py` says what follows from that.
* does not serve a custom kind, such as those of Volcano, Karpenter or an operator, no request is
  sent for it. One discovery request shows that there are no such objects. A 404 shows the same
  for a built-in kind that a cluster may lack, such as ValidatingAdmissionPolicy.
* is busy (429) or fails (5xx), the request is repeated after the delay that the server names, or
  after 0.25 s, 0.5 s and so on. A page gets up to 11 attempts, or 3 for a custom kind or Events.
  Then the kind is not read, which is an error for pods and nodes. Other kinds are recorded in
  `Lister.failed_reads`, and are an error only for an answer that needs them.
* sends JSON that is no list, the request is repeated twice, and has then failed in the same way.
* expires a list before its last page (410), the list starts again, the last time without pages.
* closes the connection or sends half an answer, the same request is sent again. If the answer was
  long, the list is requested in pages of 500.
* does not finish within `--request-timeout`, the request is repeated twice. The default is 60 s,
  and 0 means no limit.
* is unknown, is not trusted or rejects the credentials, that is an error (exit code 3).

Upstream: client-go tools/pager/pager.go (v0.35.4).
Differences: after a lost connection only the page is requested again, not the whole list.
"""

import threading
import time
from collections import ChainMap
from collections.abc import Callable, Mapping, Sequence
from email.utils import parsedate_to_datetime
from functools import partial
from http import HTTPStatus
from itertools import chain
from operator import call
from typing import Any, Final, Protocol, cast
from urllib.parse import quote, urlencode

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record
from kschedx.base.words import OnProgress, no_progress
from kschedx.input.files.old_versions import may_need_conversion
from kschedx.input.files.parts import PART_BYTES, ListParts, NotStreamableError
from kschedx.input.live import discovery
from kschedx.input.live.client import (
    CONNECTIONS,
    ClusterConnection,
    HttpResponse,
    NoAnswerError,
)
from kschedx.input.live.pages import Originals, Page, PageDecoder, decode_meta, items_decoder
from kschedx.input.live.retries import (
    FORBIDDEN,
    MAX_CUSTOM_TRIES,
    MAX_TRIES,
    NOT_SERVED,
    BadRequestError,
    ExpiredError,
    RetryingReader,
    Transport,
    UnreadableError,
    header,
    read_whole_body,
)
from kschedx.input.live.threads import in_parallel
from kschedx.model.api.event import Event
from kschedx.model.api.lease import NODE_LEASE_NAMESPACE, Lease
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.optional import DEVICE_TAINT_RULE
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.api.webhooks import ValidatingAdmissionPolicy, ValidatingAdmissionPolicyBinding
from kschedx.model.snapshot.kinds import Kind
from kschedx.model.snapshot.snapshot import Original
lazy from kschedx.input.live.follower import Follower

ESSENTIAL_KINDS: Final[tuple[type[Object], ...]] = (Pod, Node)
"""Kinds without which scheduling cannot be evaluated at all."""
PAGE_ITEMS: Final = 500
MAX_PAGES: Final = 10_000
"""Maximum number of pages of one list. A page may be empty."""
MAX_OBJECTS: Final = 1_000_000
"""Maximum number of objects of one kind. Kubernetes supports 150,000 pods."""
MAX_SELECTED_ITEMS: Final = 5000
"""Maximum number of objects that one request for Warnings or for owners returns."""

_HANDSHAKE_SECONDS: Final = 0.002
"""The assumed cost of one TLS handshake. See `Lister.connections`."""
_MIN_CONNECTIONS: Final = 3

_VERSIONS: Final[Mapping[str, tuple[str, ...]]] = frozendict() | {
    "gateway.networking.k8s.io": ("v1", "v1beta1", "v1alpha2"),
    "kafka.strimzi.io": ("v1", "v1beta2"),
    "kueue.x-k8s.io": ("v1beta2", "v1beta1"),
    "policy": ("v1", "v1beta1"),
    "scheduling.k8s.io": ("v1", "v1beta1", "v1alpha3", "v1alpha2", "v1alpha1"),
    "node.k8s.io": ("v1", "v1beta1"),
    "storage.k8s.io": ("v1", "v1beta1"),
    "resource.k8s.io": ("v1", "v1beta2", "v1beta1", "v1alpha3"),
}
"""Versions to try for each API group, newest first. Other groups have only one version."""
_OPTIONAL_KINDS: Final = (
    DEVICE_TAINT_RULE,
    ValidatingAdmissionPolicy,
    ValidatingAdmissionPolicyBinding,
)
"""Built-in kinds that a cluster may lack, because it is older or has the feature off."""
_SELECTORS: Final[Mapping[type[Object], str]] = frozendict() | {
    Lease: f"metadata.namespace!={NODE_LEASE_NAMESPACE}"
}
"""Field selectors that leave out objects that are not needed: every node has a Lease."""

# Values of `ListResult.failure_reason`, which users see in notes.
LIST_FAILED: Final = "not read, because the server failed to list them"
LIST_TRUNCATED: Final = f"read only the first {MAX_SELECTED_ITEMS:,}"

_LIST_FAILURE_CODES: Final = ("api-failed", "api-busy", "api-timeout", "api-unusable")
"""Codes of the errors that only leave one kind unread, unless it is pods or nodes."""

DISCOVERY: Final = "APIGroup"
"""The key in `Lister.failed_reads` for the list of the kinds that the server has."""

_METADATA_ONLY: Final = "application/json;as=PartialObjectMetadataList;v=v1;g=meta.k8s.io"

NamespacedNames = Sequence[tuple[str, str]]
"""A sequence of (namespace, name) pairs. The namespace is "" for cluster-scoped objects."""


class PodListener(Protocol):
    """Gets a long list of pods part by part while it arrives, in the thread that reads it."""

    def add(self, pods: Mapping[str, Pod], version: str | None) -> None:
        """Take the next pods, by key, from a server of this Kubernetes version."""

    def discard(self) -> None:
        """Forget the pods so far, because the list has broken off."""


class ListResult(Record):
    """The result of listing one kind: its objects, or the reason why they were not read."""

    kind: Kind
    objects: Mapping[str, Object] | None
    """The objects by key, or None if they could not be read."""
    failure_reason: str = ""
    """Why objects are missing, such as "forbidden"; `LIST_TRUNCATED` if only some were read."""
    namespace: str = ""
    """Namespace that was listed; empty for all namespaces."""


ResultsByType = dict[object, ListResult]
"""The result of each list request, by the Python type of its kind (`Kind.type_or_deferred`)."""


def join_results(kind: Kind, results: Sequence[ListResult]) -> ListResult:
    """Join the results of several namespaces. A kind that is missing in one counts as unread."""
    objects: dict[str, Object] = {}
    for result in results:
        if result.objects is None:
            return ListResult(kind, None, result.failure_reason)
        objects |= result.objects
    return ListResult(kind, objects, max(result.failure_reason for result in results))


class _VersionInfo(msgspec.Struct, rename="camel"):
    git_version: str = ""


def read_names(
    cluster: ClusterConnection,
    kind: Kind,
    seconds: float,
    *,
    pending: bool = False,
    namespace: str = "",
) -> NamespacedNames:
    """List the namespaces and names of all objects of a kind, fetching only their metadata.

    `seconds` is the timeout of each request, and `pending` selects only Pending pods. The result is
    empty if the server refuses.
    """
    query: dict[str, Any] = {"limit": PAGE_ITEMS}
    if pending:
        query["fieldSelector"] = "status.phase=Pending"
    names: list[tuple[str, str]] = []
    while True:
        path = f"{kind.list_url_path(namespace=namespace)}?{urlencode(query)}"
        answer = cluster.get(path, accept=_METADATA_ONLY, seconds=seconds)
        if answer.status != HTTPStatus.OK:
            return names
        page = items_decoder(Object)(read_whole_body(answer, cluster.display_name))
        names += [(item.namespace, item.name) for item in page.items]
        if not page.metadata.continue_:
            return names
        query["continue"] = page.metadata.continue_


class Lister(RetryingReader):
    """Reads complete lists from one server."""

    def __init__(
        self,
        transport: Transport,
        sleep: Callable[[float], None] = time.sleep,
        progress: OnProgress = no_progress,
        listener: PodListener | None = None,
        follower: Follower | None = None,
    ) -> None:
        """A `follower` has lists in memory, which then cost no request, and gets the others."""
        super().__init__(transport, sleep)
        self._follower = follower
        self._not_served = follower.kinds_not_served if follower else set()
        self._progress = progress
        self._listener = listener
        self._version: str | None = None
        self._knows_version = threading.Event()
        """Set when `begin` has ended. The listener needs the version, but pods may come first."""
        self._forbidden_paths: set[str] = set()
        """The lists that `select` was refused. Another request would only fill the audit log."""
        self.only_namespaces: Sequence[str] = ()
        """The namespaces that stand for "all" in `select`, if the user may read only these."""
        self.failed_reads: dict[str, str] = {}
        """Why each list has failed for a passing reason, by the name of its kind."""
        self.served: discovery.Discovery | None = None
        """The kinds that the server serves; None until `discover` has succeeded."""
        self.originals = ChainMap[tuple[type[Object], str], Original]()
        """The listed objects with all their fields, for `Snapshot.original_documents`."""

    @property
    def connections(self) -> int:
        """The number of requests to send at once: as many TLS handshakes as fit in a round trip."""
        handshakes = self._fastest_round_trip / _HANDSHAKE_SECONDS
        return int(max(_MIN_CONNECTIONS, min(CONNECTIONS, handshakes)))

    def begin(self) -> tuple[str | None, str]:
        """Do what `version` and `discover` do, and bring the follower up to date.

        All that takes one round trip. Return the result of `version`.
        """
        paths = self._follower.lists_of_pods if self._follower else ()
        tests = (partial(self._may_list_pods, path) for path in paths)
        steps: list[Callable[[], Any]] = [self.version, self.discover, *tests]
        try:
            version, _, *rights = in_parallel(call, steps, len(steps))
        finally:
            self._knows_version.set()
        if self._follower is not None:
            # A watch is authorized only at its start, and does not notice a silent connection.
            if self.has_lost_connection or not all(rights):
                self._follower.forget()
            self._follower.catch_up()
        return cast("tuple[str | None, str]", version)

    def _may_list_pods(self, path: str) -> bool:
        # The server has an index of pods by node, so the empty answer costs it nothing.
        query = urlencode({"resourceVersion": 0, "fieldSelector": "spec.nodeName=-"})
        name = self._transport.display_name
        try:
            self.get(f"{path}?{query}", lambda answer: decode_meta(read_whole_body(answer, name)))
        except UnreadableError, ExpiredError:
            return False
        return True

    def version(self) -> tuple[str | None, str]:
        """Return the server's Kubernetes version (None if unknown) and its current time.

        The time is that of the response's Date header, or else that of the local clock.
        """

        def decode(answer: HttpResponse) -> tuple[str | None, str]:
            info = msgspec.json.decode(answer.body, type=_VersionInfo)
            date = header(answer.headers, "date")
            try:
                now = parsedate_to_datetime(date).utctimetuple()
            except ValueError:
                now = time.gmtime()
            self._version = info.git_version or None
            return self._version, time.strftime("%Y-%m-%dT%H:%M:%SZ", now)

        try:
            return self.get("/version", decode)
        except UnreadableError:
            return None, time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())

    def discover(self) -> None:
        """Ask which kinds are served, so that custom kinds that are not installed cost no request.

        If the server does not tell, each kind is tried.
        """

        def decode(answer: HttpResponse) -> discovery.Discovery:
            return discovery.Discovery.parse(read_whole_body(answer, self._transport.display_name))

        try:
            self.served = self.get(discovery.PATH, decode, MAX_CUSTOM_TRIES, discovery.ACCEPT)
        except UnreadableError:
            pass
        except (ExpiredError, KschedxError) as error:
            self._record_failure(DISCOVERY, error)

    def custom_kinds(self, word: str) -> list[Kind]:
        """Return the custom kinds that discovery lists under a name that kubectl accepts."""
        return [] if self.served is None else list(self.served.custom_kinds(word))

    def is_absent(self, kind: Kind) -> bool:
        """Return whether discovery has shown that a custom kind is not installed."""
        return kind.is_custom and self.served is not None and not self.served.versions(kind)

    def _versions_that_may_exist(self, kind: Kind, newest: str) -> list[str] | None:
        """Return the versions in which the server may serve a kind; None without discovery."""
        if self.served is None:
            return None
        served = self.served.versions(kind)
        if kind.is_custom or (served and kind.type_or_deferred in _OPTIONAL_KINDS):
            return served
        # Discovery leaves out the core group, so a built-in kind is tried once all the same.
        has_failed = kind.groups[0] and kind.name in self._not_served
        return [] if has_failed and not served else [*served, newest]

    def read(
        self, kind: Kind, name: str = "", *, namespace: str = "", labels: str = ""
    ) -> ListResult:
        """List all objects of a kind, or only those with this name, namespace or label selector.

        Raises KschedxError if the server cannot be used.
        """
        reason = NOT_SERVED
        is_optional = kind.type_or_deferred in _OPTIONAL_KINDS
        versions = _VERSIONS.get(kind.groups[0], (kind.version,))
        if (served := self._versions_that_may_exist(kind, versions[0])) is not None:
            versions = tuple(version for version in versions if version in served)
            if served and not versions:
                others = ", ".join(served)[:60]
                return ListResult(kind, None, f"not read, because they are served only as {others}")
        for version in versions:
            try:
                path = kind.list_url_path(version, namespace)
                objects = self._read_list(path, kind, name, labels)
                return ListResult(kind, objects, namespace=namespace)
            except UnreadableError as error:
                reason = str(error)
                if reason == FORBIDDEN:
                    break
                if reason == NOT_SERVED:
                    self._not_served.add(kind.name)
            except KschedxError as error:
                if (
                    kind.type_or_deferred in ESSENTIAL_KINDS
                    or error.code not in _LIST_FAILURE_CODES
                ):
                    raise
                self._record_failure(kind.name, error)
                return ListResult(kind, None, LIST_FAILED)
        if (kind.is_custom or is_optional) and reason != FORBIDDEN:
            # The CRD is not installed or the feature is off, so no such object can exist.
            return ListResult(kind, {})
        return ListResult(kind, None, reason)

    def read_one(self, kind: Kind, name: str) -> ListResult:
        """Get one cluster-scoped object. Raises KschedxError if the server cannot be used."""

        def decode(answer: HttpResponse) -> Mapping[str, Object]:
            body = read_whole_body(answer, self._transport.display_name)
            return self._keep(PageDecoder(kind, self._transport.display_name).one(body))

        try:
            return ListResult(kind, self.get(f"{kind.list_url_path()}/{quote(name, '')}", decode))
        except UnreadableError as error:
            return ListResult(kind, None, str(error))
        except (ExpiredError, KschedxError) as error:
            if isinstance(error, KschedxError) and error.code not in _LIST_FAILURE_CODES:
                raise
            self._record_failure(kind.name, error)
            return ListResult(kind, None, LIST_FAILED)

    def select(
        self, kind: Kind, namespace: str, selector: str = "", *, all_pages: bool = False
    ) -> ListResult:
        """List the Events or the custom objects that a field selector matches. Never raises.

        Without `all_pages`, only one request is sent. If more objects exist, the result's reason is
        `LIST_TRUNCATED`.
        """
        if kind.namespaced and not namespace and self.only_namespaces:
            select = partial(self.select, kind, selector=selector, all_pages=all_pages)
            return join_results(kind, list(map(select, self.only_namespaces)))
        path = kind.list_url_path(namespace=namespace)
        if path in self._forbidden_paths:
            return ListResult(kind, None, FORBIDDEN, namespace)
        selection = {"fieldSelector": selector} if selector else {}
        decoder = PageDecoder(kind, self._transport.display_name)

        def read() -> Page:
            if all_pages:
                return self._read_pages(path, {"limit": PAGE_ITEMS, **selection}, decoder)
            page_path = f"{path}?{urlencode({'limit': MAX_SELECTED_ITEMS, **selection})}"
            return self.get(page_path, partial(self._decode_whole, decoder), MAX_CUSTOM_TRIES)

        try:
            # Events change all the time, and a selection serves only one question.
            if self._follower and not selector and kind.type_or_deferred is OtherObject:
                page = self._follower.list(path, "", decoder, read)
            else:
                page = read()
            reason = LIST_TRUNCATED if page.meta.continue_ else ""
            return ListResult(kind, self._keep(page), reason, namespace)
        except UnreadableError as error:
            if str(error) == FORBIDDEN:
                self._forbidden_paths.add(path)
            return ListResult(kind, None, str(error), namespace)
        except (ExpiredError, KschedxError) as error:
            if kind.type_or_deferred is not OtherObject:  # an unknown kind only explains a risk
                self._record_failure(kind.name, error)
            return ListResult(kind, None, LIST_FAILED, namespace)

    def _keep(self, page: Page) -> Mapping[str, Object]:
        """Keep the originals of a list, and return its objects."""
        if page.originals:  # a copy would take long, if a follower has a large list
            self.originals.maps.insert(0, page.originals)
        return page.objects

    def _read_list(self, path: str, kind: Kind, name: str, labels: str) -> Mapping[str, Object]:
        """Return a whole list. An empty `name` means all objects."""
        selector = f"metadata.name={name}" if name else _SELECTORS.get(kind.type_if_loaded, "")
        is_old = may_need_conversion(path.removeprefix("/apis/").rpartition("/")[0])
        decoder = PageDecoder(kind, self._transport.display_name, is_old)
        read = partial(self._request_list, path, selector, labels, decoder)
        if self._follower is None or labels:
            return self._keep(read())
        return self._keep(self._follower.list(path, selector, decoder, read))

    def _request_list(self, path: str, fields: str, labels: str, decoder: PageDecoder) -> Page:
        """Request a whole list, and start again if it expires."""
        selectors = {"fieldSelector": fields, "labelSelector": labels}
        selection = {name: selector for name, selector in selectors.items() if selector}
        in_pages = {"limit": PAGE_ITEMS}
        # Like the scheduler itself, read what the server holds in memory; etcd would be much
        # slower. The last attempt has no pages, so it has no continue token that could expire.
        from_cache = {**in_pages, "resourceVersion": 0}
        for query in (from_cache, in_pages, in_pages, {}):
            try:
                return self._read_pages(path, {**query, **selection}, decoder)
            except ExpiredError:
                continue
        raise KschedxError(
            "list-expired",
            f"{self._transport.display_name}: the list of {decoder.kind.plural} keeps expiring",
        )

    def _read_pages(self, path: str, query: Mapping[str, Any], decoder: PageDecoder) -> Page:
        """Follow a list's continue tokens to its last page, and return all pages as one."""
        kind = decoder.kind
        objects: dict[str, Object] = {}
        originals: Originals = {}
        # The server's cache may ignore the limit, and send the whole list in one response.
        decode = self._decode_streaming if "resourceVersion" in query else self._decode_whole
        tries = MAX_CUSTOM_TRIES if kind.is_custom or kind.type_or_deferred is Event else MAX_TRIES
        seen_tokens: set[str] = set()
        while True:
            page_path = f"{path}?{urlencode(query)}" if query else path
            page = self.get(page_path, partial(decode, decoder), tries)
            objects.update(page.objects)
            originals.update(page.originals)
            remaining = page.meta.remaining_item_count or 0
            self._progress(kind.plural, len(objects), len(objects) + remaining)
            token = page.meta.continue_
            if not token:
                return Page(page.meta, objects, originals)
            if token in seen_tokens or len(seen_tokens) > MAX_PAGES or len(objects) > MAX_OBJECTS:
                raise self._endless_list_error(kind)
            seen_tokens.add(token)
            decode = self._decode_whole
            query = {**query, "continue": token}
            query.pop("resourceVersion", None)  # the token already contains one

    def _endless_list_error(self, kind: Kind) -> KschedxError:
        return KschedxError(
            "list-endless", f"{self._transport.display_name}: the list of {kind.plural} never ends"
        )

    def _decode_whole(self, decoder: PageDecoder, answer: HttpResponse) -> Page:
        """Read a response to its end, and decode it as one page."""
        return decoder.page(read_whole_body(answer, self._transport.display_name))

    def _decode_streaming(self, decoder: PageDecoder, answer: HttpResponse) -> Page:
        """Decode a list response of any length, streaming it while it arrives."""
        if len(answer.body) < PART_BYTES:
            return self._decode_whole(decoder, answer)
        kind = decoder.kind
        objects: dict[str, Object] = {}
        originals: Originals = {}

        def decode(part: memoryview) -> Page:
            return decoder.page(b"".join((parts.start, part, b"}")))

        listener = self._listener if kind.type_or_deferred is Pod else None
        parts = ListParts(chain((answer.body,), answer.remaining_chunks), decode)
        try:
            for page in parts:
                objects.update(page.objects)
                originals.update(page.originals)
                if len(objects) > MAX_OBJECTS:
                    raise self._endless_list_error(kind)
                self._progress(kind.plural, len(objects), 0)
                if listener is not None:
                    self._knows_version.wait()
                    listener.add(cast("Mapping[str, Pod]", page.objects), self._version)
        except (NotStreamableError, NoAnswerError) as error:
            if listener is not None:
                listener.discard()
            # On a slow connection, the server ends a long response after a minute. Start again
            # with pages, each of which takes less time.
            raise ExpiredError from error
        return Page(decode_meta(parts.outer), objects, originals)

    def _record_failure(self, name: str, error: KschedxError | ExpiredError) -> None:
        """Remember why a list has failed, unless the reason is a lasting one."""
        if isinstance(error, ExpiredError):
            self.failed_reads[name] = f"{self._transport.display_name}: the list has expired"
        elif not isinstance(error, BadRequestError):
            self.failed_reads[name] = error.message
