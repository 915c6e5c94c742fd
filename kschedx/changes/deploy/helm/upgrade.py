"""Finds the Helm values that make a chart render the manifests which a fix needs.

A fix such as "lower the CPU request of Deployment web" is of little use to someone who deploys with
Helm, unless it says which value to set. `Upgrade.arguments_for` guesses likely keys, and renders
the chart with each until the field has the wanted value. The result is, for example, `--set
resources.requests.cpu=500m`.

An `Address` is the path of a field or a value, as a tuple of map keys and list indexes.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from itertools import islice
from typing import Any, Final

from kschedx.base.errors import KschedxError
from kschedx.base.nested_values import ABSENT, Address, value_at
from kschedx.base.record import Record
from kschedx.changes.deploy.errors import UndecidedError
from kschedx.changes.deploy.helm.rendering import ChartRenderer
from kschedx.changes.deploy.helm.revisions import ReleaseName, ReleaseRevision
from kschedx.changes.deploy.helm.set_arguments import (
    Arguments,
    MayPrint,
    key_text,
    ways_to_set,
    without_repeats,
)
from kschedx.input.repository.chart_keys import configurable_field, likely_keys
from kschedx.input.repository.plain_values import (
    NewValue,
    differences,
    format_scalar,
    scalar_addresses,
)
from kschedx.input.repository.problems import NotRenderedError
from kschedx.model.api.release import Release
from kschedx.model.cluster.wording.references import ObjectName

_MAX_OTHER_NAMES: Final = 4
"""How many defaults are tried for a field only because they have its value."""
_MAX_RENDERINGS: Final = 10
"""The most guesses that are rendered to find the value for one field."""
_RENDERING_ERRORS: Final = (KschedxError, UndecidedError, NotRenderedError)
"""The errors for a chart that cannot be rendered, or for values that cannot be read."""


class Upgrade(Record, dict=True):
    """An install or an upgrade, which can be rendered again with further arguments."""

    line: int
    """The line of the command in the script."""
    release: ReleaseName
    renderer: ChartRenderer
    number: int
    """The number of the new revision."""
    base: ReleaseRevision | None
    """The revision that the command replaces; None for an install."""
    server: Release
    """The Kubernetes version of the cluster."""
    good_revisions: tuple[int, ...] = ()
    """The numbers of the earlier revisions that have succeeded; empty if they are not known."""

    def manifests(self, arguments: Arguments = ()) -> Mapping[ObjectName, Any]:
        """Return the objects and hooks as rendered with these further arguments; empty on error."""
        with suppress(*_RENDERING_ERRORS):
            renderer = self.renderer.with_arguments(arguments)
            return renderer.render_revision(
                self.release, self.number, self.base, self.server
            ).content.all_manifests
        return {}

    @cached_property
    def given_values(self) -> dict[str, Any]:
        """The values that the command states or reuses; empty if they cannot be read."""
        with suppress(*_RENDERING_ERRORS):
            return self.renderer.given_values(self.release, self.base, self.server)
        return {}

    @cached_property
    def values(self) -> dict[str, Any]:
        """The command's values over the chart's defaults, or only `given_values` on an error."""
        with suppress(*_RENDERING_ERRORS):
            new = self.renderer.render_revision(self.release, self.number, self.base, self.server)
            return new.values(with_defaults=True)
        return self.given_values

    @cached_property
    def earlier_values(self) -> list[NewValue]:
        """Each key that the command changes, with the value that the installed release has."""
        if self.base is None:
            return []
        with suppress(*_RENDERING_ERRORS):
            old_given = self.base.values(with_defaults=False)
            old_values = self.base.values(with_defaults=True)
            changed_keys = [key for key, _ in differences(self.given_values, old_given)]
            settings: list[NewValue] = []
            for key in changed_keys:
                settings.extend(_settings_to_revert(key, self.values, old_values))
            return settings
        return []

    def arguments_for(
        self, goals: Mapping[ObjectName, Any], may_print: MayPrint
    ) -> Arguments | None:
        """Return further arguments with which the chart renders the manifests in `goals`.

        Return None if no arguments are found for some field. `may_print` tells which values are
        no secrets, and so may appear in the arguments.
        """
        arguments: Arguments = ()
        for name, goal in goals.items():
            for address, _ in differences(self.manifests().get(name), goal):
                for guess in self._guesses(name, address, goal, may_print):
                    if self._renders_field_as_wanted(name, address, goal, (*arguments, *guess)):
                        arguments += guess
                        break
                else:
                    return None
        return without_repeats(arguments)

    def _guesses(
        self, name: ObjectName, address: Address, goal: Any, may_print: MayPrint
    ) -> list[Arguments]:
        """Return the arguments to try for one field of the manifest `goal`, the best first."""
        ways_per_key = [
            list(ways_to_set(key, value, self.values, may_print))
            for key, value in self._likely_settings(name, address, goal)
        ]
        # There are up to three ways to set a key. Try the simplest way for every key first.
        guesses = (ways[rank] for rank in range(3) for ways in ways_per_key if rank < len(ways))
        # No argument may be needed, if those for an earlier field have set this field too.
        return [
            (),
            *islice(guesses, _MAX_RENDERINGS),
            *self._last_guesses(name, address, goal, may_print),
        ]

    def _last_guesses(
        self, name: ObjectName, address: Address, goal: Any, may_print: MayPrint
    ) -> Iterator[Arguments]:
        """Yield arguments for the defaults that equal a field, but have another name than it.

        Those whose name has a word of the field's path come first, as probePort for tcpSocket.port.
        """
        current = value_at(self.manifests()[name], address, ABSENT)
        wanted = value_at(goal, address, ABSENT)
        if wanted is ABSENT or isinstance(current, bool) or not isinstance(current, str | int):
            return
        words = [segment.lower() for segment in address[-2:] if isinstance(segment, str)]
        keys = [key for key in _keys_of(self.values, current) if key[-1] != address[-1]]
        keys.sort(key=lambda key: not any(word in key_text(key).lower() for word in words))
        for key in keys[:_MAX_OTHER_NAMES]:
            yield from islice(ways_to_set(key, wanted, self.values, may_print), 1)

    def _renders_field_as_wanted(
        self, name: ObjectName, address: Address, goal: Any, arguments: Arguments
    ) -> bool:
        manifest = self.manifests(arguments).get(name)
        differs = any(
            differences(value_at(manifest, address, ABSENT), value_at(goal, address, ABSENT))
        )
        return manifest is not None and not differs

    def _likely_settings(self, name: ObjectName, address: Address, goal: Any) -> Iterator[NewValue]:
        """Yield keys with values that may give a field its wanted value, the most likely first."""
        manifest = self.manifests()[name]
        current = value_at(manifest, address, ABSENT)
        wanted = value_at(goal, address, ABSENT)
        is_scalar = list(scalar_addresses(current)) == [()]  # the address () is the value itself
        if is_scalar:
            sources = [self.given_values]
            if wanted is not ABSENT:  # to remove a field, only the user's own values are tried
                sources.append(self.values)
            for values in sources:
                for key in self._keys_with_value(values, current, address):
                    yield key, wanted
        # Charts usually let their values set some fields as a whole, such as `resources`. Such a
        # value replaces the chart's defaults and presets, so the whole field is written.
        if field := configurable_field(address):
            for key in likely_keys(self.values, manifest, field, f"{name.name} {name.kind}"):
                yield key, value_at(goal, field, ABSENT)

    def _keys_with_value(self, values: Any, scalar: Any, address: Address) -> list[Address]:
        """Return the keys in `values` that equal `scalar`, and so may set the field at `address`.

        Keys that are named like the field come first.
        """
        keys = _keys_of(values, scalar)
        # Among a chart's many defaults, an equal value may be chance, so other names come last.
        if values is not self.given_values:
            keys = [key for key in keys if key[-1] == address[-1]]
        return sorted(keys, key=lambda key: key[-1] != address[-1])


def _keys_of(values: Any, scalar: Any) -> list[Address]:
    """Return the keys in `values` that have this value."""
    text = format_scalar(scalar)
    return [
        key
        for key in scalar_addresses(values)
        if format_scalar(value_at(values, key, ABSENT)) == text
    ]


def _settings_to_revert(key: Address, new_values: Any, old_values: Any) -> Sequence[NewValue]:
    """Return the settings at or below `key` that would turn `new_values` back into `old_values`.

    Both include the chart's defaults, so a key that the user had not set gets its old default.
    """
    new = value_at(new_values, key, ABSENT)
    old = value_at(old_values, key, ABSENT)
    if isinstance(new, dict) and isinstance(old, dict):
        return list(differences(new, old, key))
    return [(key, old)]
