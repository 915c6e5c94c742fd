"""Input that would create pods but cannot be checked, such as unrendered Helm charts."""

from collections.abc import Sequence
from typing import Final, Self

from kschedx.api.record import Record
from kschedx.gate.delivery import ManifestChange
from kschedx.snapshot.files.manifests import Unread
from kschedx.snapshot.files.other_resources import OtherResource
from kschedx.snapshot.files.unrendered import Unrendered

MUST_BE_RENDERED: Final = "the manifests must be rendered first"


class UncheckedInput(Record):
    """Input that would create pods but cannot be checked, such as unrendered Helm charts."""

    unrendered: Sequence[Unrendered] = ()
    """The kustomizations and Helm charts, which must be rendered before they can be checked."""
    skipped: Sequence[Unread] = ()
    """The patches and templates that --skip-other-files has skipped."""
    custom_resources: Sequence[OtherResource] = ()
    """The custom resources that create pods.

    Those that are identical in the --base manifests are left out.
    """
    unrendered_base: Sequence[Unrendered] = ()
    """The kustomizations and Helm charts in --base, unless the new manifests have some too."""

    @classmethod
    def of(cls, change: ManifestChange) -> Self:
        manifests = change.manifests
        in_base = [] if change.base is None else [item.value for item in change.base.custom]
        custom = [
            item for item in manifests.custom if item.makes_pods and item.value not in in_base
        ]
        base = () if change.base is None or manifests.unrendered else change.base.unrendered
        return cls(manifests.unrendered, manifests.unread, custom, base)
