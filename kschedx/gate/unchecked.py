"""The parts of the input that lead to pods but cannot be checked."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from kschedx.api.record import Record
from kschedx.gate.delivery import ManifestChange
from kschedx.snapshot.files.custom_resources import CustomResource
from kschedx.snapshot.files.manifest_builder import Unread
from kschedx.snapshot.files.unrendered import Unrendered

MUST_BE_RENDERED: Final = "not checked, because it must be rendered first"


class UncheckedInput(Record):
    """The parts of the input that lead to pods but cannot be checked."""

    unrendered: Sequence[Unrendered] = ()
    """The kustomizations and Helm charts."""
    skipped: Sequence[Unread] = ()
    """The patches and templates that --skip-other-files has skipped."""
    custom_resources: Sequence[CustomResource] = ()
    """The custom resources that create pods, except those that are the same in the base."""

    @classmethod
    def of(cls, change: ManifestChange) -> UncheckedInput:
        manifests = change.manifests
        in_base = [] if change.base is None else [item.value for item in change.base.custom]
        custom = [
            item for item in manifests.custom if item.makes_pods and item.value not in in_base
        ]
        return cls(manifests.unrendered, manifests.unread, custom)
