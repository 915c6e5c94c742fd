"""The base class of all modelled kube-scheduler plugins, such as NodeAffinity.

A plugin is an immutable record of the Kubernetes release that it imitates and of its arguments from
the scheduler's configuration. To filter or score nodes, it also derives from `FilterPlugin` or
`ScorePlugin` in replay/engine/plugin.py.
"""

from collections.abc import Mapping
from typing import Any, ClassVar, Self

from kschedx.base.record import Record
from kschedx.model.api.release import Release


class KubePlugin(Record):
    """A plugin of one kube-scheduler release. Subclasses add the plugin's arguments as fields."""

    name: ClassVar[str]
    """The plugin's name, as written in a scheduler configuration."""
    release: Release

    @classmethod
    def from_args(cls, args: Mapping[str, Any], release: Release) -> Self:
        """Create the plugin from its pluginConfig arguments.

        Raises KschedxError for arguments that the scheduler would reject.
        """
        return cls(release)
