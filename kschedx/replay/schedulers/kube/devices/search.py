"""The search for devices on one node, which is first fit with full backtracking.

Upstream: dynamic-resource-allocation structured/internal/incubating/allocator_incubating.go
(v0.34.4, v0.35.4, v0.36.8, v0.37.3, v0.38.0-rc.0), Allocate, validateDeviceRequest, allocateOne.
Differences: upstream stops the search after a timeout. kschedx stops after the number of steps that
upstream would take in that time. Steps that would only repeat an attempt with interchangeable
devices count towards that number, but are skipped.
"""

import enum
from collections import Counter
from collections.abc import Callable, Generator, Hashable, Sequence
from typing import Final

from kschedx.model.api.devices import DeviceConstraint
from kschedx.replay.engine.causes.devices import (
    ConstraintNotSupported,
    PoolBlocksAll,
    RequestNotSupported,
    TooManyDevices,
)
from kschedx.replay.schedulers.kube.devices.constraints import Constraint, elements
from kschedx.replay.schedulers.kube.devices.holdings import Holdings, Supply, shares_of
from kschedx.replay.schedulers.kube.devices.published import PublishedDevice
from kschedx.replay.schedulers.kube.devices.requests import (
    AbortedError,
    WantedClaim,
    WantedRequest,
    untolerated_taint,
)

MAX_DEVICES_PER_CLAIM: Final = 32
"""Maximum number of devices in one claim. Upstream: AllocationResultsMaxSize."""

MAX_SEARCH_WORK: Final = 1_000_000
"""Maximum number of steps that a device search executes. That many take about 5 seconds.

Steps that are skipped because their result is cached do not count.
"""


class TooLongError(Exception):
    """The search needs more steps than the real scheduler can take before its timeout."""


class _End(enum.Enum):
    FOUND = enum.auto()
    NOTHING = enum.auto()
    TOO_MANY = enum.auto()
    """The claim would exceed its maximum number of devices.

    Upstream: errAllocationResultMaxSizeExceeded.
    """


_Steps = Generator["_Steps", _End, _End]

OnDeadEnd = Callable[[int, WantedRequest], None]


class DeviceSearch:
    """A search for devices that satisfy a pod's claims on one node."""

    def __init__(
        self,
        claims: Sequence[WantedClaim],
        supply: Supply,
        max_steps: int,
        on_dead_end: OnDeadEnd = lambda place, request: None,
    ) -> None:
        """Set up the search.

        `on_dead_end` is called with the claim's index and the request whenever a request finds no
        device.
        """
        self.claims = claims
        self.pools = supply.pools
        self.features = supply.features
        self.holdings = Holdings(len(claims), supply)
        self.steps = 0
        self._node = supply.node
        self._max_steps = max_steps
        self._on_dead_end = on_dead_end
        self.candidates = [
            device
            for pool in self.pools
            if pool.usable or not self.features.only_complete
            for device in pool.devices
        ]
        self._dead_ends = DeadEnds(claims, self.candidates, self.holdings)
        self._work = 0
        self._every: dict[WantedRequest, list[PublishedDevice]] = {}
        """The devices needed by each request with allocationMode All."""

    def prepare(self) -> None:
        """Validate the claims and set up their constraints before the search.

        Raises AbortedError.
        """
        for place, claim in enumerate(self.claims):
            self._check(place, claim)

    def run(self) -> bool:
        """Search, and return whether all claims get devices. The chosen ones are in `holdings`.

        Raises AbortedError or TooLongError.
        """
        self.prepare()
        calls = [self._claim(0)]
        end: _End | None = None
        while calls:  # upstream recurses for each device, which is too deep for Python
            try:
                calls.append(calls[-1].send(end))  # type: ignore[arg-type]  # None starts it
                end = None
            except StopIteration as done:
                end = done.value
                calls.pop()
        return end is _End.FOUND

    def _check(self, place: int, claim: WantedClaim) -> None:
        """Check that a claim does not ask for too many devices, and set up its constraints.

        `place` is the index of the claim. Raises AbortedError if the claim cannot be allocated as
        written.
        """
        total = 0
        for alternatives in claim.requests:
            number = min(self._device_counts(alternatives))
            if self.features.limit_by_request and total + number > MAX_DEVICES_PER_CLAIM:
                name = alternatives[0].parent or alternatives[0].name
                raise AbortedError(
                    TooManyDevices(claim.key, name, number, total, MAX_DEVICES_PER_CLAIM)
                )
            total += number
        if total > MAX_DEVICES_PER_CLAIM:
            raise AbortedError(TooManyDevices(claim.key, "", total, 0, MAX_DEVICES_PER_CLAIM))
        self.holdings.constraints[place] = [
            self._constraint(claim.key, index, spec) for index, spec in enumerate(claim.constraints)
        ]

    def _constraint(self, claim: str, index: int, spec: DeviceConstraint) -> Constraint:
        requests = frozenset(spec.requests)
        if spec.match_attribute is not None:
            return Constraint(spec.match_attribute, requests)
        if spec.distinct_attribute is not None and self.features.distinct:
            remembers = self.features.distinct_compares_all
            return Constraint(
                spec.distinct_attribute, requests, distinct=True, remembers_values=remembers
            )
        raise AbortedError(ConstraintNotSupported(claim, index))

    def _device_counts(self, alternatives: Sequence[WantedRequest]) -> list[int]:
        numbers = []
        matches: list[dict[PublishedDevice, bool]] = [{} for _ in alternatives]
        for index, request in enumerate(alternatives):
            if request.asks_admin_access and not self.features.admin_access:
                raise AbortedError(
                    RequestNotSupported(request.claim, request.name, "DRAAdminAccess")
                )
            if request.takes_all:
                # In 1.35 the second alternative sees the results of the first.
                known = matches[index if self.features.combinations else max(index - 1, 0)]
                self._every[request] = self._all_matching_devices(request, known)
                numbers.append(len(self._every[request]))
            else:
                numbers.append(request.count)
        return numbers

    def _all_matching_devices(
        self, request: WantedRequest, known: dict[PublishedDevice, bool]
    ) -> list[PublishedDevice]:
        """Return the devices that a request with allocationMode All needs.

        `known` caches which devices match.
        """
        found = []
        for pool in self.pools:
            if not pool.usable:
                where = request.claim, request.name, *pool.id
                raise AbortedError(PoolBlocksAll(*where, invalid=not pool.incomplete))
            for device in pool.devices:
                if device not in known:
                    known[device] = self.selects(request, device)
                if known[device] and self._counts(request, device):
                    found.append(device)
        return found

    def _counts(self, request: WantedRequest, device: PublishedDevice) -> bool:
        """Return whether a request with `allocationMode: All` includes this device.

        The request skips a device that has too little capacity for it.
        """
        if not self.features.shares:
            return True
        if not self.features.whole_capacity:
            return self.holdings.fits(request, device)
        needed = shares_of(request, device, self.features, device.spec.name)
        return needed is not None and all(
            share.allowed and share.nano <= device.capacities[name]
            for name, share in needed.items()
        )

    def reaches(self, device: PublishedDevice) -> bool:
        return device.reaches(self._node)

    def selects(self, request: WantedRequest, device: PublishedDevice) -> bool:
        """Return whether the device matches the request and the node can access it.

        Raises AbortedError.
        """
        if device.spec.binding_conditions and not self.features.binding_conditions:
            return False
        return request.matches(device) and self.reaches(device)

    def _claim(self, place: int) -> _Steps:
        if place == len(self.claims):
            return _End.FOUND
        end = yield self._request(place, 0)
        # Other devices for an earlier claim do not change how many this one may have.
        return _End.NOTHING if end is _End.TOO_MANY else end

    def _request(self, place: int, index: int) -> _Steps:
        requests = self.claims[place].requests
        if index == len(requests):
            return (yield self._claim(place + 1))
        alternatives = requests[index]
        if not alternatives[0].parent:
            return (yield self._devices(place, index, 0, 0, 0))
        ends = set()
        for choice in range(len(alternatives)):
            end = yield self._devices(place, index, choice, 0, 0)
            if end is _End.FOUND:
                return end
            ends.add(end)
        return _End.TOO_MANY if ends == {_End.TOO_MANY} else _End.NOTHING

    def _devices(self, place: int, index: int, choice: int, had: int, start: int) -> _Steps:
        """Search for one more device for a request.

        `place` is the index of the claim, `index` that of the request, and `choice` that of the
        subrequest being tried. `had` is the number of devices that the request already has.
        Candidate devices before index `start` are skipped.
        """
        where = (place, index, choice, had)
        before = self.steps
        steps = self._dead_ends.steps(where, start)
        self._step(steps or 1)
        if steps:
            return _End.NOTHING
        request = self.claims[place].requests[index][choice]
        every = self._every.get(request)
        number = request.count if every is None else len(every)
        if not number:
            return _End.NOTHING
        if had >= number:
            return (yield self._request(place, index + 1))
        if number - had > MAX_DEVICES_PER_CLAIM - len(self.holdings.chosen[place]):
            return _End.TOO_MANY
        again = choice
        first = start
        if every is not None:
            candidates = every
            first = had
            stop = had + 1
            # 1.35 goes on with the first alternative.
            again = choice if self.features.combinations else 0
        else:
            candidates = self.candidates
            stop = len(self.candidates)
        for position in range(first, stop):
            if not self._take(place, request, candidates[position]):
                continue
            after = position + 1 if self.features.combinations and every is None else 0
            end = yield self._devices(place, index, again, had + 1, after)
            if end is _End.FOUND:
                return end
            self.holdings.drop(place)
            if end is _End.TOO_MANY or every is not None:
                return end
        self._on_dead_end(place, request)
        self._dead_ends.record(where, start, self.steps - before)
        return _End.NOTHING

    def _take(self, place: int, request: WantedRequest, device: PublishedDevice) -> bool:
        self._step()
        if self.holdings.busy(place, request, device):
            return False
        if not request.takes_all:
            if not self.selects(request, device):
                return False
            if self.features.shares and not self.holdings.fits(request, device):
                return False
        return self.holdings.take(place, request, device)

    def _step(self, steps: int = 1) -> None:
        self.steps += steps
        self._work += 1
        if self.steps > self._max_steps or self._work > MAX_SEARCH_WORK:
            raise TooLongError


_MIN_STEPS_TO_CACHE: Final = 100
"""A lookup costs about ten steps, so a failed branch with fewer than this is not cached."""


class DeadEnds:
    """A cache of the states of one device search that lead to no solution.

    It keeps the search from repeating a failed attempt with interchangeable devices. The real
    scheduler has none, and tries every combination until its timeout.
    """

    def __init__(
        self,
        claims: Sequence[WantedClaim],
        candidates: Sequence[PublishedDevice],
        holdings: Holdings,
    ) -> None:
        alternatives = [each for claim in claims for each in claim.requests]
        self._requests = [request for each in alternatives for request in each]
        specs = [spec for claim in claims for spec in claim.constraints]
        self._attributes = [spec.match_attribute or spec.distinct_attribute or "" for spec in specs]
        self._places = {device: place for place, device in enumerate(candidates)}
        self._holdings = holdings
        self._kinds: dict[PublishedDevice, Hashable] = {}
        self._steps: dict[Hashable, int] = {}
        features = holdings.features
        distinct = any(spec.distinct_attribute is not None for spec in specs)
        self._comparable = features.returns_counters or not features.partitions
        if distinct and not features.distinct_compares_all:
            self._comparable = False  # the order in which devices were chosen matters, too

    def steps(self, where: tuple[int, ...], start: int) -> int:
        """Return how many steps the device search spent on this state before it failed.

        Returns 0 if the state is not cached. `where` identifies the next request to allocate.
        `start` is the index of the first device that is still a candidate for that request.
        """
        return self._steps.get(self._state_key(where, start), 0) if self._steps else 0

    def record(self, where: tuple[int, ...], start: int, steps: int) -> None:
        if self._comparable and steps >= _MIN_STEPS_TO_CACHE:
            self._steps[self._state_key(where, start)] = steps

    def _state_key(self, where: tuple[int, ...], start: int) -> Hashable:
        """Return the cache key of a search state.

        It covers the remaining candidates and the properties of the devices chosen so far.
        """
        chosen = Counter(
            (each.request, self._kind(each.device, start))
            for devices in self._holdings.chosen
            for each in devices
        )
        return where, start, frozenset(chosen.items())

    def _kind(self, device: PublishedDevice, start: int) -> Hashable:
        if start and self._places[device] >= start:
            return device
        if device not in self._kinds:
            self._kinds[device] = self._equivalence_key(device)
        return self._kinds[device]

    def _equivalence_key(self, device: PublishedDevice) -> Hashable:
        """Return a key that is equal for devices that are interchangeable in this search."""
        holdings = self._holdings
        if device.counters or device.shared or any(each.takes_all for each in self._requests):
            return device
        try:
            return (
                holdings.is_allocated(device),
                holdings.is_supported(device),
                *(
                    request.matches(device)
                    and holdings.fits(request, device)
                    and not untolerated_taint(device, request)
                    for request in self._requests
                ),
                *(_value(device, attribute) for attribute in self._attributes),
            )
        except AbortedError:
            return device


def _value(device: PublishedDevice, attribute: str) -> Hashable:
    try:
        return elements(device.attribute(attribute))
    except KeyError:
        return None
