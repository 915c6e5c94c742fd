"""The factory: the only place that makes schedulers."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final

from kschedx.api.config_map import ConfigMap
from kschedx.api.errors import UsageError
from kschedx.api.record import Record, field, replace
from kschedx.api.release import DEFAULT, Release, parse_release
from kschedx.api.volcano import VOLCANO
from kschedx.engine.scheduler import Scheduler
from kschedx.schedulers.kube.configuration import Configuration, OtherName, parse_configuration
from kschedx.schedulers.kube.cycle import KubeScheduler


class Request(Record):
    """Which scheduler the user asks for. By default the snapshot decides."""

    engine: str | None = None
    """A key of ENGINES."""
    version: str | None = None
    """Of Kubernetes, such as "1.35" or "1.35.4"."""
    gates: Mapping[str, bool] = field(default_factory=dict)
    configuration: Any = None
    """The scheduler's configuration as plain values; None for the default."""
    configuration_file: str = ""
    """Named in errors."""
    volcano_settings: ConfigMap | None = None
    """The settings of Volcano in the snapshot: they apply if the user names no others."""
    other_names: tuple[OtherName, ...] = ()
    """The names in the snapshot under which kube-scheduler runs, too."""


class Engine(Record):
    """A kind of scheduler that kschedx replays."""

    make: Callable[[Release, Request], Scheduler]
    scheduler_names: frozenset[str] = frozenset()
    """Pods with these schedulerNames go to it unless the user names another engine."""
    follows_cluster: bool = True
    """Its version is the cluster's."""


def _kube(release: Release, request: Request) -> Scheduler:
    configuration = Configuration()
    if request.configuration is not None:
        configuration = parse_configuration(request.configuration, request.configuration_file)
    return KubeScheduler(release, configuration, request.other_names)


def _volcano(release: Release, request: Request) -> Scheduler:
    # Not at the top: few clusters have it.
    from kschedx.schedulers.volcano import configuration as volcano
    from kschedx.schedulers.volcano.scheduler import VolcanoScheduler

    if request.configuration is not None:
        file = request.configuration_file
        configured = volcano.parse_configuration(request.configuration, file)
    else:
        configured = volcano.settings_of(request.volcano_settings)
    return VolcanoScheduler(configured)


def _legacy(release: Release, request: Request) -> Scheduler:
    """Its version is always 1.11; the release is the API server's."""
    # Not at the top: few runs need it.
    from kschedx.schedulers.legacy.cycle import LegacyScheduler
    from kschedx.schedulers.legacy.policy import Policy, parse_policy

    policy = Policy()
    if request.configuration is not None:
        policy = parse_policy(request.configuration, request.configuration_file)
    return LegacyScheduler(policy)


DEFAULT_ENGINE: Final = "kube"
ENGINES: Final[dict[str, Engine]] = {
    DEFAULT_ENGINE: Engine(_kube),
    "legacy": Engine(_legacy, follows_cluster=False),
    VOLCANO: Engine(_volcano, frozenset((VOLCANO,)), follows_cluster=False),
}


def _request_for(name: str, request: Request) -> Request:
    """The request to an engine that the pods call for: a configuration belongs to one of them."""
    if request.configuration is None:
        return request
    from kschedx.schedulers.volcano.configuration import is_configuration

    for_volcano = is_configuration(request.configuration)
    return request if (name == VOLCANO) == for_volcano else replace(request, configuration=None)


class _OtherSchedulers(Mapping[str, Scheduler]):
    """schedulerName -> the scheduler that it calls for, made when the first pod does so."""

    def __init__(self, release: Release, request: Request) -> None:
        self._engines = {
            scheduler_name: (engine, _request_for(name, request))
            for name, engine in ENGINES.items()
            for scheduler_name in engine.scheduler_names
        }
        self._release = release
        self._made: dict[str, Scheduler] = {}
        for name, (_, own) in self._engines.items():
            if own.configuration is not None:
                self[name]  # an error in it must not wait

    def __getitem__(self, name: str) -> Scheduler:
        if name not in self._made:
            engine, request = self._engines[name]
            self._made[name] = engine.make(self._release, request)
        return self._made[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._engines)

    def __len__(self) -> int:
        return len(self._engines)


def release_of(request: Request, stated: str | None) -> Release:
    """The release that the user names, else the one that the snapshot states, else the default.

    Raises KschedxError for a version or a feature gate that is not known.
    """
    return parse_release(request.version or stated or f"1.{DEFAULT}", request.gates)


def make_schedulers(
    request: Request, release: Release
) -> tuple[Scheduler, Mapping[str, Scheduler]]:
    """Make the default scheduler, and by schedulerName the others that pods can call for.

    Raises KschedxError for a configuration that cannot be used.
    """
    if request.engine is not None:
        return engine_of(request).make(release, request), {}
    own = _request_for(DEFAULT_ENGINE, request)
    others = _OtherSchedulers(release, request)
    return engine_of(request).make(release, own), others


def engine_of(request: Request) -> Engine:
    """The engine that the user names, else the default. Raises KschedxError for an unknown one."""
    if request.engine is not None and request.engine not in ENGINES:
        raise UsageError(
            "unknown-scheduler",
            f"no scheduler {request.engine!r}",
            hint=f"kschedx replays {', '.join(ENGINES)}",
        )
    return ENGINES[request.engine or DEFAULT_ENGINE]
