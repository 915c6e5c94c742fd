"""The search for devices on one node, which is first fit with full backtracking.

It answers whether a node can serve all of a pod's ResourceClaims at once, and with which DRA
devices. The search goes through the claims, their requests and the requested devices in order, and
takes the first device that is possible. If a later request finds none, it undoes the last choice
and tries the next device. Each device that is tried counts as a "step".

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
from kschedx.replay.schedulers.kube.devices.constraints import Constraint, typed_elements
from kschedx.replay.schedulers.kube.devices.holdings import DeviceSupply, Holdings, shares_of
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


class _Outcome(enum.Enum):
    """The outcome of one branch of the search."""

    FOUND = enum.auto()
    NOTHING = enum.auto()
    TOO_MANY = enum.auto()
    """The claim would exceed its maximum number of devices.

    Upstream: errAllocationResultMaxSizeExceeded.
    """


_SearchCall = Generator["_SearchCall", _Outcome, _Outcome]
"""One call of a recursive search method, written as a generator.

`outcome = yield self._method(...)` stands for a recursive call: `DeviceSearch.run` runs the yielded
generator, and sends its return value back.
"""

OnDeadEnd = Callable[[int, WantedRequest], None]
"""A callback for a request that finds no device. It gets the claim's index and the request."""


class DeviceSearch:
    """A search for devices that satisfy a pod's claims on one node."""

    def __init__(
        self,
        claims: Sequence[WantedClaim],
        supply: DeviceSupply,
        max_steps: int,
        on_dead_end: OnDeadEnd = lambda claim_index, request: None,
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
        """The steps that the real scheduler would have taken so far, including skipped ones."""
        self._node = supply.node
        self._max_steps = max_steps
        self._on_dead_end = on_dead_end
        self.candidates = [
            device
            for pool in self.pools
            if pool.usable or not self.features.skips_unusable_pools
            for device in pool.devices
        ]
        """The devices of the node's pools, in the order in which they are tried."""
        self._dead_ends = DeadEnds(claims, self.candidates, self.holdings)
        self._executed_steps = 0
        """The steps that were really executed."""
        self._required_devices: dict[WantedRequest, list[PublishedDevice]] = {}
        """The devices needed by each request with allocationMode All."""

    def prepare(self) -> None:
        """Validate the claims and set up their constraints before the search.

        Raises AbortedError.
        """
        for claim_index, claim in enumerate(self.claims):
            self._prepare_claim(claim_index, claim)

    def run(self) -> bool:
        """Search, and return whether all claims get devices. The chosen ones are in `holdings`.

        Raises AbortedError or TooLongError.
        """
        self.prepare()
        # Upstream recurses for each device, which is too deep for Python. So this loop keeps its
        # own call stack of generators.
        stack = [self._search_claim(0)]
        outcome: _Outcome | None = None
        while stack:
            try:
                nested_call = stack[-1].send(outcome)  # type: ignore[arg-type]  # None starts it
                stack.append(nested_call)
                outcome = None
            except StopIteration as returned:
                outcome = returned.value
                stack.pop()
        return outcome is _Outcome.FOUND

    def _prepare_claim(self, claim_index: int, claim: WantedClaim) -> None:
        """Check that a claim does not ask for too many devices, and set up its constraints.

        Raises AbortedError if the claim cannot be allocated as written.
        """
        total = 0
        for alternatives in claim.requests:
            # Which subrequest will be used is not known yet, so count the smallest.
            device_count = min(self._device_counts(alternatives))
            if self.features.limit_by_request and total + device_count > MAX_DEVICES_PER_CLAIM:
                name = alternatives[0].parent or alternatives[0].name
                raise AbortedError(
                    TooManyDevices(claim.key, name, device_count, total, MAX_DEVICES_PER_CLAIM)
                )
            total += device_count
        if total > MAX_DEVICES_PER_CLAIM:
            # Releases without `limit_by_request` report only the total, and name no request.
            raise AbortedError(TooManyDevices(claim.key, "", total, 0, MAX_DEVICES_PER_CLAIM))
        self.holdings.constraints[claim_index] = [
            self._build_constraint(claim.key, index, spec)
            for index, spec in enumerate(claim.constraints)
        ]

    def _build_constraint(self, claim_key: str, index: int, spec: DeviceConstraint) -> Constraint:
        """Build the claim's constraint number `index`. Raises AbortedError if unsupported."""
        requests = frozenset(spec.requests)
        if spec.match_attribute is not None:
            return Constraint(spec.match_attribute, requests)
        if spec.distinct_attribute is not None and self.features.distinct_attribute:
            remembers = self.features.distinct_compares_all
            return Constraint(
                spec.distinct_attribute, requests, distinct=True, remembers_values=remembers
            )
        raise AbortedError(ConstraintNotSupported(claim_key, index))

    def _device_counts(self, alternatives: Sequence[WantedRequest]) -> list[int]:
        """Return how many devices each subrequest, or the one plain request, needs on this node.

        For `allocationMode: All`, this also finds and stores the devices. Raises AbortedError.
        """
        counts = []
        match_caches: list[dict[PublishedDevice, bool]] = [{} for _ in alternatives]
        for index, request in enumerate(alternatives):
            if request.asks_admin_access and not self.features.admin_access:
                raise AbortedError(
                    RequestNotSupported(request.claim, request.name, "DRAAdminAccess")
                )
            if request.wants_all_devices:
                # Before 1.36 (no `tries_each_set_once`), the second subrequest gets the cached
                # selector results of the first.
                cache_index = index if self.features.tries_each_set_once else max(index - 1, 0)
                self._required_devices[request] = self._all_matching_devices(
                    request, match_caches[cache_index]
                )
                counts.append(len(self._required_devices[request]))
            else:
                counts.append(request.count)
        return counts

    def _all_matching_devices(
        self, request: WantedRequest, match_cache: dict[PublishedDevice, bool]
    ) -> list[PublishedDevice]:
        """Return the devices that a request with allocationMode All needs.

        `match_cache` caches which devices match.
        """
        devices = []
        for pool in self.pools:
            if not pool.usable:
                # With an incomplete or invalid pool, nobody can tell what "all devices" are.
                cause = PoolBlocksAll(
                    request.claim, request.name, *pool.id, invalid=not pool.incomplete
                )
                raise AbortedError(cause)
            for device in pool.devices:
                if device not in match_cache:
                    match_cache[device] = self.selects(request, device)
                if match_cache[device] and self._is_included_in_all(request, device):
                    devices.append(device)
        return devices

    def _is_included_in_all(self, request: WantedRequest, device: PublishedDevice) -> bool:
        """Return whether a request with `allocationMode: All` includes this device.

        The request skips a device that has too little capacity for it.
        """
        if not self.features.consumable_capacity:
            return True
        # Older releases compare with the capacity that is left, newer ones with the total.
        if not self.features.all_uses_total_capacity:
            return self.holdings.has_capacity_for(request, device)
        needed = shares_of(request, device, self.features, device.spec.name)
        return needed is not None and all(
            share.is_allowed_by_policy and share.nano <= device.capacities[name]
            for name, share in needed.items()
        )

    def node_can_access(self, device: PublishedDevice) -> bool:
        """Return whether the node of this search can access the device."""
        return device.is_accessible_from(self._node)

    def selects(self, request: WantedRequest, device: PublishedDevice) -> bool:
        """Return whether the device matches the request and the node can access it.

        Raises AbortedError.
        """
        if device.spec.binding_conditions and not self.features.binding_conditions:
            return False
        return request.matches(device) and self.node_can_access(device)

    def _search_claim(self, claim_index: int) -> _SearchCall:
        """Search for the devices of this claim and of all later claims."""
        if claim_index == len(self.claims):
            return _Outcome.FOUND
        outcome = yield self._search_request(claim_index, 0)
        # Other devices for an earlier claim do not change how many this one may have.
        return _Outcome.NOTHING if outcome is _Outcome.TOO_MANY else outcome

    def _search_request(self, claim_index: int, request_index: int) -> _SearchCall:
        """Search for the devices of this request and of everything after it."""
        requests = self.claims[claim_index].requests
        if request_index == len(requests):
            return (yield self._search_claim(claim_index + 1))
        alternatives = requests[request_index]
        if not alternatives[0].parent:  # a plain request, without `firstAvailable`
            return (
                yield self._search_device(claim_index, request_index, 0, chosen_count=0, start=0)
            )
        failures = set()
        for subrequest_index in range(len(alternatives)):
            outcome = yield self._search_device(
                claim_index, request_index, subrequest_index, chosen_count=0, start=0
            )
            if outcome is _Outcome.FOUND:
                return outcome
            failures.add(outcome)
        return _Outcome.TOO_MANY if failures == {_Outcome.TOO_MANY} else _Outcome.NOTHING

    def _search_device(
        self,
        claim_index: int,
        request_index: int,
        subrequest_index: int,
        chosen_count: int,
        start: int,
    ) -> _SearchCall:
        """Search for one more device for a request, and then for everything after it.

        `subrequest_index` is 0 for a request without subrequests. `chosen_count` is the number of
        devices that the request already has. Candidates before the index `start` are skipped.
        """
        progress = (claim_index, request_index, subrequest_index, chosen_count)
        steps_before = self.steps
        # If this state has failed before, count its steps again without repeating them.
        known_failure_steps = self._dead_ends.steps(progress, start)
        self._count_steps(known_failure_steps or 1)
        if known_failure_steps:
            return _Outcome.NOTHING

        request = self.claims[claim_index].requests[request_index][subrequest_index]
        # Only a request with `allocationMode: All` has such a list.
        required_devices = self._required_devices.get(request)
        needed_count = request.count if required_devices is None else len(required_devices)
        if not needed_count:
            return _Outcome.NOTHING  # a request for all devices needs at least one
        if chosen_count >= needed_count:
            return (yield self._search_request(claim_index, request_index + 1))
        room_in_claim = MAX_DEVICES_PER_CLAIM - len(self.holdings.chosen[claim_index])
        if needed_count - chosen_count > room_in_claim:
            return _Outcome.TOO_MANY

        if required_devices is not None:
            # There is no choice: the request must get the next device in its list.
            candidates = required_devices
            positions = range(chosen_count, chosen_count + 1)
            # Before 1.36, upstream goes on with the first subrequest, whichever it was trying.
            next_subrequest = subrequest_index if self.features.tries_each_set_once else 0
        else:
            candidates = self.candidates
            positions = range(start, len(candidates))
            next_subrequest = subrequest_index
        # Looking only at later candidates tries each set of devices once, and not in every order.
        skips_earlier = self.features.tries_each_set_once and required_devices is None

        for position in positions:
            if not self._try_device(claim_index, request, candidates[position]):
                continue
            next_start = position + 1 if skips_earlier else 0
            outcome = yield self._search_device(
                claim_index, request_index, next_subrequest, chosen_count + 1, next_start
            )
            if outcome is _Outcome.FOUND:
                return outcome
            self.holdings.release_last(claim_index)
            if outcome is _Outcome.TOO_MANY or required_devices is not None:
                return outcome  # another device for this request would not help
        self._on_dead_end(claim_index, request)
        self._dead_ends.record(progress, start, self.steps - steps_before)
        return _Outcome.NOTHING

    def _try_device(
        self, claim_index: int, request: WantedRequest, device: PublishedDevice
    ) -> bool:
        """Try to allocate the device to the request, and return whether that worked."""
        self._count_steps()
        if self.holdings.is_busy(claim_index, request, device):
            return False
        if (
            not request.wants_all_devices
        ):  # the devices of a request for all were selected in `prepare`
            if not self.selects(request, device):
                return False
            if self.features.consumable_capacity and not self.holdings.has_capacity_for(
                request, device
            ):
                return False
        return self.holdings.take(claim_index, request, device)

    def _count_steps(self, steps: int = 1) -> None:
        """Count `steps` of the real scheduler as one step here. Raises TooLongError at a limit."""
        self.steps += steps
        self._executed_steps += 1
        if self.steps > self._max_steps or self._executed_steps > MAX_SEARCH_WORK:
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
        self._requests: list[WantedRequest] = []
        for claim in claims:
            for alternatives in claim.requests:
                self._requests += alternatives
        constraints = [spec for claim in claims for spec in claim.constraints]
        self._attributes = [
            spec.match_attribute or spec.distinct_attribute or "" for spec in constraints
        ]
        """The names of the device attributes that constraints compare."""
        self._positions = {device: position for position, device in enumerate(candidates)}
        self._holdings = holdings
        self._equivalence_keys: dict[PublishedDevice, Hashable] = {}
        self._steps: dict[Hashable, int] = {}
        """The number of steps that each failed state took, by the state's key."""

        # A state's key holds only which devices are chosen. In some releases more than that
        # matters: rejected devices keep their counters, or the order of the choices counts.
        features = holdings.features
        leaks_counters = features.partitionable_devices and not features.releases_rejected_counters
        has_distinct = any(spec.distinct_attribute is not None for spec in constraints)
        depends_on_order = has_distinct and not features.distinct_compares_all
        self._can_cache = not leaks_counters and not depends_on_order

    def steps(self, progress: tuple[int, ...], start: int) -> int:
        """Return how many steps the device search spent on this state before it failed.

        Returns 0 if the state is not cached. `progress` holds the indexes of the current claim,
        request and subrequest, and the number of devices that the request has. `start` is the index
        of the first device that is still a candidate for that request.
        """
        return self._steps.get(self._state_key(progress, start), 0) if self._steps else 0

    def record(self, progress: tuple[int, ...], start: int, steps: int) -> None:
        """Remember that the search failed from the current state, after so many steps."""
        if self._can_cache and steps >= _MIN_STEPS_TO_CACHE:
            self._steps[self._state_key(progress, start)] = steps

    def _state_key(self, progress: tuple[int, ...], start: int) -> Hashable:
        """Return the cache key of a search state.

        It covers the remaining candidates and the properties of the devices chosen so far.
        """
        chosen = Counter(
            (choice.request, self._device_key(choice.device, start))
            for devices in self._holdings.chosen
            for choice in devices
        )
        return progress, start, frozenset(chosen.items())

    def _device_key(self, device: PublishedDevice, start: int) -> Hashable:
        """Return what stands for a chosen device in the key of a search state."""
        # If `start` is 0, all devices are candidates, and their positions make no difference.
        if start and self._positions[device] >= start:
            # The choice takes this device from the remaining candidates, so its identity matters.
            return device
        if device not in self._equivalence_keys:
            self._equivalence_keys[device] = self._equivalence_key(device)
        return self._equivalence_keys[device]

    def _equivalence_key(self, device: PublishedDevice) -> Hashable:
        """Return a key that is equal for devices that are interchangeable in this search.

        The key is the device itself if no other device can be assumed to behave the same.
        """
        holdings = self._holdings
        if (
            device.counters
            or device.shared
            or any(request.wants_all_devices for request in self._requests)
        ):
            return device
        try:
            is_allocated = holdings.is_allocated(device)
            is_supported = holdings.is_supported(device)
            suits_request = [
                request.matches(device)
                and holdings.has_capacity_for(request, device)
                and not untolerated_taint(device, request)
                for request in self._requests
            ]
            attribute_values = [_attribute_key(device, attribute) for attribute in self._attributes]
        except AbortedError:
            return device
        return is_allocated, is_supported, *suits_request, *attribute_values


def _attribute_key(device: PublishedDevice, attribute: str) -> Hashable:
    """Return an attribute's value in a comparable form; None if the device lacks the attribute."""
    try:
        return typed_elements(device.attribute(attribute))
    except KeyError:
        return None
