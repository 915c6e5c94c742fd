"""`Follower`: lists a cluster's objects once, and then keeps them current with watches.

`Lister` hands each of its lists to the follower, which answers from memory if it follows that list,
and else lets it be requested and begins to follow it. So a question is answered by the same code
with and without a follower. A list whose watch is refused or not known to be current is forgotten,
and the next question requests it again.

An event costs the decoding of its object. A list that a question has got is never changed: the next
event changes a copy of its table.
"""

import itertools
from collections.abc import Callable, Collection, Sequence
from threading import Lock
from typing import Protocol

import msgspec

from kschedx.base.errors import KschedxError
from kschedx.input.live.pages import ListMeta, Page, PageDecoder
from kschedx.input.live.watches import Change, WatchRequest
from kschedx.model.api.pod import Pod
from kschedx.model.snapshot.coverage import InputCoverage
from kschedx.model.snapshot.snapshot import Snapshot


class Feed(Protocol):
    """Where a follower's changes come from: `Watches`, or a process that has them."""

    def start(self, request: WatchRequest) -> bool:
        """Begin to deliver the changes of a list. Return False if this feed cannot."""

    def settle(self, stopped: Collection[int]) -> Collection[int]:
        """Stop some watches, and deliver all changes that have arrived for the others.

        Return the numbers of the lists that are then current.
        """


class _FollowedList:
    """The objects of one list, in the order of their keys, in which a server lists them."""

    def __init__(self, path: str, selector: str, decoder: PageDecoder, listed: Page) -> None:
        self.place = path, selector
        self.decoder = decoder
        self._objects = dict(listed.objects)
        self._originals = listed.originals
        self._page: Page | None = None
        """The list as a question has got it, which shares the two tables; None after a change."""
        self._has_new_keys = False

    def page(self) -> Page:
        if self._has_new_keys:
            self._objects = {key: self._objects[key] for key in sorted(self._objects)}
            self._has_new_keys = False
        self._page = self._page or Page(ListMeta(), self._objects, self._originals)
        return self._page

    def apply(self, change: Change) -> None:
        """Raises DecodeError if the change has no object of this list's kind."""
        changed = self.decoder.one(change.document)
        if not changed.objects:
            raise msgspec.ValidationError("the event has no usable object")
        if self._page is not None:
            self._objects = self._objects.copy()
            self._originals = self._originals.copy()
            self._page = None
        for key, item in changed.objects.items():
            self._originals.pop((type(item), key), None)
            if change.is_deleted:
                self._objects.pop(key, None)
            else:
                self._has_new_keys |= key not in self._objects
                self._objects[key] = item
        if not change.is_deleted:
            self._originals.update(changed.originals)


class Follower:
    """The lists of one cluster, as one user may see them. Several threads may use it."""

    def __init__(self, feed_for: Callable[[Callable[[Change], None]], Feed]) -> None:
        """`feed_for` makes the feed, given the function that is to get its changes."""
        self._lists: dict[int, _FollowedList] = {}
        """The lists by the numbers of their watches. No number is used twice."""
        self._numbers = itertools.count()
        self._forgotten: set[int] = set()
        """The lists that were forgotten while their watches still run."""
        self._lock = Lock()
        self.kinds_not_served: set[str] = set()
        """The kinds that have got a 404. They cost no further request until discovery has them."""
        self.feed = feed_for(self.apply)

    @property
    def lists_of_pods(self) -> Sequence[str]:
        """The paths of the followed lists of pods: one for the cluster, or one per namespace."""
        with self._lock:
            lists = self._lists.values()
            return [each.place[0] for each in lists if each.decoder.kind.type_or_deferred is Pod]

    def snapshot(self) -> Snapshot | None:
        """Return the whole lists as they are, perhaps behind; None without that of all pods."""
        with self._lock:
            objects = {
                each.decoder.kind.type_if_loaded: each.page().objects
                for each in self._lists.values()
                if each.place == (each.decoder.kind.list_url_path(), "")
            }
        coverage = InputCoverage(complete=True, namespaces_read={})
        return Snapshot(objects, coverage) if Pod in objects else None

    @property
    def numbers(self) -> Collection[int]:
        """The numbers of the followed lists."""
        with self._lock:
            return set(self._lists)

    def forget(self, numbers: Collection[int] | None = None) -> None:
        """Forget some lists, or all. `catch_up` stops their watches."""
        with self._lock:
            self._forgotten.update(self._lists if numbers is None else numbers)
            self._lists = {n: each for n, each in self._lists.items() if n not in self._forgotten}

    def catch_up(self) -> None:
        """Take the changes that have arrived, and forget each list that may not be current."""
        with self._lock:
            stopped, self._forgotten = self._forgotten, set()
        current = set(self.feed.settle(stopped))
        with self._lock:
            self._lists = {n: each for n, each in self._lists.items() if n in current}

    def list(
        self, path: str, selector: str, decoder: PageDecoder, request: Callable[[], Page]
    ) -> Page:
        """Return a list from memory. If it is not there, call `request`, and follow its result."""
        with self._lock:
            for followed in self._lists.values():
                # A custom kind may be listed both with its own type and as `OtherObject`.
                if followed.place == (path, selector) and followed.decoder.kind == decoder.kind:
                    return followed.page()
        page = request()
        if page.meta.resource_version and not page.meta.continue_:
            with self._lock:  # the first change must wait until the list is there
                number = next(self._numbers)
                watch = WatchRequest(number, path, selector, page.meta.resource_version)
                if self.feed.start(watch):
                    self._lists[number] = _FollowedList(path, selector, decoder, page)
                    return self._lists[number].page()  # indexes know a list by its identity
        return page

    def apply(self, change: Change) -> None:
        """Change an object of a list."""
        with self._lock:
            if (followed := self._lists.get(change.number)) is None:
                return
            try:
                followed.apply(change)
            except msgspec.DecodeError, RecursionError, KschedxError:
                # The next question requests the list, and reports what is wrong with it.
                del self._lists[change.number]
                self._forgotten.add(change.number)
