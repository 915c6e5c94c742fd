"""A cache of the states in which a device search has failed.

It keeps the search from repeating a failed attempt with interchangeable devices.

Upstream: none. The real scheduler tries every combination until its timeout.
"""

from collections import Counter
from collections.abc import Hashable, Sequence
from typing import Final

from kschedx.schedulers.kube.devices.holdings import Holdings
from kschedx.schedulers.kube.devices.published import PublishedDevice
from kschedx.schedulers.kube.devices.requests import AbortedError, WantedClaim, untolerated_taint

_MIN_STEPS_TO_CACHE: Final = 100
"""A lookup costs about ten steps, so a failed branch with fewer than this is not cached."""


class DeadEnds:
    """A cache of the states of one device search that lead to no solution."""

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
        """Record that the search found no solution from this state after `steps` steps."""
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
                device.id in holdings.allocated.whole,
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
        value = device.attribute(attribute)
    except KeyError:
        return None
    return type(value), value
