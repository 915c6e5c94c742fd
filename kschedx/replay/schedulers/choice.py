"""The user's choice of scheduler, which can be made without loading any scheduler."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from kschedx.base.record import Record, field
from kschedx.model.api.core import ConfigMap

if TYPE_CHECKING:
    from kschedx.replay.schedulers.kube.configuration import KubeBasedName


class SchedulerChoice(Record):
    """The user's choice of scheduler. Anything that is not chosen is derived from the snapshot."""

    engine: str | None = None
    """Name of the scheduler engine, which is a key of `factory.ENGINES`."""
    version: str | None = None
    """The Kubernetes version, such as "1.35" or "1.35.4"."""
    gates: Mapping[str, bool] = field(default_factory=dict)
    configuration: Any = None
    """The scheduler's configuration as parsed YAML or JSON; None for the default."""
    configuration_file: str = ""
    volcano_settings: ConfigMap | None = None
    """Volcano's ConfigMap from the snapshot.

    It is used only if the user gives no scheduler configuration.
    """
    other_names: tuple[KubeBasedName, ...] = ()
    """The names of additional kube-schedulers that pods in the snapshot use as `schedulerName`.

    The configuration of those schedulers is not known.
    """
