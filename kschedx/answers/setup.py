"""The schedulers, the autoscaler and the API server that an answer replays."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING

from kschedx.api.pod import Pod
from kschedx.api.record import Record, field, replace
from kschedx.api.release import Release
from kschedx.autoscalers.autoscaler import AutoscalerSettings
from kschedx.autoscalers.factory import autoscaler_of
from kschedx.engine.scheduler import Ability, Scheduler
from kschedx.schedulers.factory import Request, engine_of, make_schedulers, release_of
from kschedx.snapshot.snapshot import Snapshot

if TYPE_CHECKING:  # few answers need the simulation: it is loaded for them alone
    from kschedx.simulate.control_plane import ControlPlane


class Setup(Record):
    """What is replayed: schedulers beside an API server."""

    server: Release
    """The API server's release, which is also that of its controllers."""
    scheduler: Scheduler
    """For every pod that no other one serves."""
    others: Mapping[str, Scheduler] = field(default_factory=dict)
    """schedulerName -> the scheduler that it calls for."""
    version_assumed: bool = False
    """The scheduler's version is a guess: neither the user nor the snapshot named one."""
    autoscaler: AutoscalerSettings = AutoscalerSettings()
    request: Request = Request()

    def renamed(self, name_of: Callable[[str], str]) -> Setup:
        """The same for a redacted snapshot, in which private scheduler names have pseudonyms."""
        names = tuple(replace(own, name=name_of(own.name)) for own in self.request.other_names)
        if names == self.request.other_names:
            return self
        return set_up(replace(self.request, other_names=names), self.server.version)

    @property
    def configured_texts(self) -> frozenset[str]:
        """Names and labels that a redacted snapshot has to keep for the same answers."""
        texts = (scheduler.configured_texts for scheduler in self.others.values())
        return self.scheduler.configured_texts.union(self.others, *texts)

    def scheduler_for(self, pod: Pod) -> Scheduler:
        """The scheduler that decides about this pod."""
        return self.others.get(pod.spec.scheduler_name, self.scheduler)

    @property
    def batch_scheduler(self) -> Scheduler:
        """The one that decides about queues and groups of pods. Raises KschedxError without one."""
        schedulers = (self.scheduler, *self.others.values())
        found = next((one for one in schedulers if Ability.BATCH in one.abilities), None)
        if found is None:
            self.scheduler.require(Ability.BATCH)
            raise AssertionError("require raises")
        return found


def set_up(
    request: Request = Request(),  # noqa: B008 - immutable
    stated: str | None = None,
) -> Setup:
    """Make the schedulers that are asked for; `stated` is the version in the snapshot.

    Raises KschedxError for an engine, version, feature gate or configuration that cannot be used.
    """
    engine = engine_of(request)
    release = release_of(request, stated)
    scheduler, others = make_schedulers(request, release)
    return Setup(
        server=release,
        scheduler=scheduler,
        others=others,
        version_assumed=engine.follows_cluster and request.version is None and stated is None,
        request=request,
    )


def control_plane(
    scheduler: Scheduler,
    server: Release,
    snapshot: Snapshot,
    settings: AutoscalerSettings,
    others: Mapping[str, Scheduler] = MappingProxyType({}),
) -> ControlPlane:
    """What simulations need; with the autoscaler if the snapshot shows one."""
    from kschedx.simulate.control_plane import Autoscaling, ControlPlane

    autoscaler = autoscaler_of(snapshot, scheduler, settings)
    autoscaling = (
        None if autoscaler is None else Autoscaling(autoscaler, settings.node_start_seconds)
    )
    return ControlPlane(scheduler, server, others, autoscaling)


def control_plane_of(setup: Setup, snapshot: Snapshot) -> ControlPlane:
    """The same for what the user asked for."""
    return control_plane(setup.scheduler, setup.server, snapshot, setup.autoscaler, setup.others)
