"""Upgrade: the chart and the values of one Helm command, and the values that change its objects."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import islice
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, cached_property
from kschedx.changes.deploy.errors import UndecidedError
from kschedx.changes.deploy.helm.rendering import ChartRenderer
from kschedx.changes.deploy.helm.revisions import ReleaseName, ReleaseRevision
from kschedx.changes.deploy.helm.set_arguments import (
    Arguments,
    MayPrint,
    ways_to_set,
    without_repeats,
)
from kschedx.model.api.release import Release
from kschedx.model.cluster.references import ObjectName
from kschedx.model.repository.chart_keys import likely_keys, offered_field
from kschedx.model.repository.plain_values import (
    ABSENT,
    NewValue,
    differences,
    format_scalar,
    scalar_addresses,
    value_in,
)
from kschedx.model.repository.problems import NotRenderedError
from kschedx.model.snapshot.files.field_path import Address

_MAX_RENDERINGS: Final = 10
"""How often the chart is rendered to find the value of one field."""
_FAILURES: Final = (KschedxError, UndecidedError, NotRenderedError)


class Upgrade(Record, dict=True):
    """An install or an upgrade, which can be rendered again with further arguments."""

    line: int
    release: ReleaseName
    renderer: ChartRenderer
    number: int
    base: ReleaseRevision | None
    server: Release
    good_revisions: tuple[int, ...] = ()
    """The numbers of those that have not failed, if the history was read."""

    def manifests(self, arguments: Arguments = ()) -> Mapping[ObjectName, Any]:
        """Return the rendered objects and hooks; none if the chart cannot be rendered so."""
        with suppress(*_FAILURES):
            renderer = self.renderer.with_arguments(arguments)
            return renderer.revision(self.release, self.number, self.base, self.server).content.all
        return {}

    @cached_property
    def given(self) -> dict[str, Any]:
        """The values that the command states or reuses."""
        with suppress(*_FAILURES):
            return self.renderer.given_values(self.release, self.base, self.server)
        return {}

    @cached_property
    def values(self) -> dict[str, Any]:
        """Those values on top of the chart's defaults."""
        with suppress(*_FAILURES):
            new = self.renderer.revision(self.release, self.number, self.base, self.server)
            return new.values(with_defaults=True)
        return self.given

    @cached_property
    def earlier_values(self) -> list[NewValue]:
        """Each value that the command changes, as the installed release has it."""
        with suppress(*_FAILURES):
            if self.base is not None:
                given, old = (self.base.values(with_defaults=each) for each in (False, True))
                keys = [key for key, _ in differences(self.given, given)]
                return [each for key in keys for each in _changes_below(key, self.values, old)]
        return []

    def arguments_for(
        self, goals: Mapping[ObjectName, Any], may_print: MayPrint
    ) -> Arguments | None:
        """Return arguments with which objects are rendered as wanted; None if none were found."""
        found: Arguments = ()
        for name, goal in goals.items():
            for address, _ in differences(self.manifests().get(name), goal):
                settings = self._settings(name, address, goal)
                ways = [list(ways_to_set(*each, self.values, may_print)) for each in settings]
                tries = (way[n] for n in range(3) for way in ways if way[n:])
                for more in ((), *islice(tries, _MAX_RENDERINGS)):
                    if self._has(name, address, goal, (*found, *more)):
                        found += more
                        break
                else:
                    return None
        return without_repeats(found)

    def _has(self, name: ObjectName, address: Address, goal: Any, arguments: Arguments) -> bool:
        manifest = self.manifests(arguments).get(name)
        is_other = any(differences(value_in(manifest, address), value_in(goal, address)))
        return manifest is not None and not is_other

    def _settings(self, name: ObjectName, address: Address, goal: Any) -> Iterator[NewValue]:
        """Yield keys with values that may give a field its wanted value, the most likely first."""
        manifest = self.manifests()[name]
        now = value_in(manifest, address)
        wanted = value_in(goal, address)
        if list(scalar_addresses(now)) == [()]:
            for values in (self.given, self.values) if wanted is not ABSENT else (self.given,):
                same = [
                    k
                    for k in scalar_addresses(values)
                    if format_scalar(value_in(values, k)) == format_scalar(now)
                ]
                same = [k for k in same if values is self.given or k[-1] == address[-1]]
                yield from (
                    (key, wanted) for key in sorted(same, key=lambda k: k[-1] != address[-1])
                )
        # A value replaces the defaults and presets of its key, so the whole field is written.
        if field := offered_field(address):
            keys = likely_keys(self.values, manifest, field, f"{name.name} {name.kind}")
            yield from ((key, value_in(goal, field)) for key in keys)


def _changes_below(key: Address, new: Any, old: Any) -> Sequence[NewValue]:
    """Return the earlier single values below a key. One that was not set has the default."""
    now = value_in(new, key)
    before = value_in(old, key)
    if isinstance(now, dict) and isinstance(before, dict):
        return list(differences(now, before, key))
    return [(key, before)]
