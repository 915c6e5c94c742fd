"""The user's choice of the scheduler to replay: its kind, version, feature gates and configuration.

factory.py creates the schedulers from a `SchedulerChoice`. The class has a module of its own so
that a choice can be made without importing any scheduler.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from kschedx.base.record import Record, field
from kschedx.model.api.core import ConfigMap
lazy from kschedx.replay.schedulers.kube.configuration import KubeBasedName


class SchedulerChoice(Record):
    """The user's choice of scheduler. Anything that is not chosen is derived from the snapshot."""

    engine: str | None = None
    """The kind of scheduler, such as "kube" or "volcano": a key of `factory.ENGINES`."""
    version: str | None = None
    """The Kubernetes version, such as "1.35" or "1.35.4"."""
    gates: Mapping[str, bool] = field(default_factory=dict)
    """The feature gates that are turned on or off explicitly, by name."""
    configuration: Any = None
    """The scheduler's configuration as parsed YAML or JSON; None for the default."""
    configuration_file: str = ""
    """The name of the file that `configuration` comes from, for error messages."""
    volcano_settings: ConfigMap | None = None
    """Volcano's ConfigMap from the snapshot.

    It is used only if the user gives no scheduler configuration.
    """
    other_kube_schedulers: tuple[KubeBasedName, ...] = ()
    """The names of additional kube-schedulers that pods in the snapshot use as `schedulerName`.

    The configuration of those schedulers is not known.
    """
