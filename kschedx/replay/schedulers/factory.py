"""The scheduler factory, which is the only module that creates schedulers."""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from kschedx.base.errors import UsageError
from kschedx.base.record import Record, replace
from kschedx.model.api.optional import VOLCANO
from kschedx.model.api.release import DEFAULT, Release, parse_release
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.schedulers.choice import SchedulerChoice
from kschedx.replay.schedulers.kube.configuration import KubeConfiguration, parse_configuration
from kschedx.replay.schedulers.kube.cycle import KubeScheduler


class Engine(Record):
    """A kind of scheduler that kschedx can model, such as kube-scheduler or Volcano."""

    make: Callable[[Release, SchedulerChoice], Scheduler]
    scheduler_names: frozenset[str] = frozenset()
    """The `schedulerName` values, such as "volcano", with which a pod asks for this scheduler.

    The names are ignored if the user has chosen a scheduler engine explicitly.
    """
    follows_cluster: bool = True
    """Whether the scheduler has the same version as the cluster."""


def _kube(release: Release, request: SchedulerChoice) -> Scheduler:
    configuration = KubeConfiguration()
    if request.configuration is not None:
        configuration = parse_configuration(request.configuration, request.configuration_file)
    return KubeScheduler(release, configuration, request.other_names)


def _volcano(release: Release, request: SchedulerChoice) -> Scheduler:
    # Not at the top: few clusters have it.
    from kschedx.replay.schedulers.volcano import configuration as volcano
    from kschedx.replay.schedulers.volcano.scheduler import VolcanoScheduler

    if request.configuration is not None:
        file = request.configuration_file
        configured = volcano.parse_configuration(request.configuration, file)
    else:
        configured = volcano.settings_of(request.volcano_settings)
    return VolcanoScheduler(configured)


def _legacy(release: Release, request: SchedulerChoice) -> Scheduler:
    """Create the model of kube-scheduler 1.11.

    `release`, the cluster's Kubernetes version, is ignored because this model is always 1.11.
    """
    # Not at the top: few runs need it.
    from kschedx.replay.schedulers.legacy.cycle import LegacyScheduler
    from kschedx.replay.schedulers.legacy.policy import ResolvedPolicy, parse_policy

    policy = ResolvedPolicy()
    if request.configuration is not None:
        policy = parse_policy(request.configuration, request.configuration_file)
    return LegacyScheduler(policy)


DEFAULT_ENGINE: Final = "kube"
ENGINES: Final[dict[str, Engine]] = {
    DEFAULT_ENGINE: Engine(_kube),
    "legacy": Engine(_legacy, follows_cluster=False),
    VOLCANO: Engine(_volcano, frozenset((VOLCANO,)), follows_cluster=False),
}


def _request_for(name: str, request: SchedulerChoice) -> SchedulerChoice:
    """Return the user's scheduler settings, adjusted for the scheduler engine `name`.

    A configuration meant for a different engine is removed. For example, a Volcano configuration is
    not passed to kube-scheduler.
    """
    if request.configuration is None:
        return request
    from kschedx.replay.schedulers.volcano.configuration import is_configuration

    for_volcano = is_configuration(request.configuration)
    return request if (name == VOLCANO) == for_volcano else replace(request, configuration=None)


class _OtherSchedulers(Mapping[str, Scheduler]):
    """A mapping from `schedulerName` to each scheduler other than the default one.

    Each scheduler is created on first use.
    """

    def __init__(self, release: Release, request: SchedulerChoice) -> None:
        self._engines = {
            scheduler_name: (engine, _request_for(name, request))
            for name, engine in ENGINES.items()
            for scheduler_name in engine.scheduler_names
        }
        self._release = release
        self._made: dict[str, Scheduler] = {}
        for name, (_, engine_request) in self._engines.items():
            if engine_request.configuration is not None:
                self[name]  # an error in it must not wait

    def __getitem__(self, name: str) -> Scheduler:
        if name not in self._made:
            engine, request = self._engines[name]
            self._made[name] = engine.make(self._release, request)
        return self._made[name]

    def __contains__(self, name: object) -> bool:
        return name in self._engines

    def __iter__(self) -> Iterator[str]:
        return iter(self._engines)

    def __len__(self) -> int:
        return len(self._engines)


def release_of(request: SchedulerChoice, stated: str | None) -> Release:
    """Return the Kubernetes release to model.

    This is the version that the user chose, if any. Otherwise it is `stated`, the version in the
    snapshot. Without either, the default is used. Raises KschedxError for an unknown version or
    feature gate.
    """
    version = request.version or stated
    return replace(parse_release(version or f"1.{DEFAULT}", request.gates), is_assumed=not version)


def make_schedulers(
    request: SchedulerChoice, release: Release
) -> tuple[Scheduler, Mapping[str, Scheduler]]:
    """Create the default scheduler and a mapping from schedulerName to the other schedulers.

    Raises KschedxError for a configuration that cannot be used.
    """
    if request.engine is not None:
        return engine_of(request).make(release, request), {}
    default_request = _request_for(DEFAULT_ENGINE, request)
    others = _OtherSchedulers(release, request)
    return engine_of(request).make(release, default_request), others


def engine_of(request: SchedulerChoice) -> Engine:
    """Return the kind of scheduler to model, such as kube-scheduler or Volcano.

    This is the user's choice, or else the default. Raises KschedxError if the chosen name is
    unknown.
    """
    if request.engine is not None and request.engine not in ENGINES:
        raise UsageError(
            "unknown-scheduler",
            f"no scheduler {request.engine!r}",
            hint=f"kschedx replays {', '.join(ENGINES)}",
        )
    return ENGINES[request.engine or DEFAULT_ENGINE]
