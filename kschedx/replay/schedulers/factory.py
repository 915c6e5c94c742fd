"""Create the scheduler models for a cluster. No other module creates schedulers.

An "engine" is a kind of scheduler that kschedx can model: kube-scheduler, its old version 1.11, or
Volcano. kube-scheduler is the default, and Volcano serves the pods whose `schedulerName` is
"volcano". If the user chooses an engine, only that one is created, unless it needs the default one
beside it.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from kschedx.base.errors import UsageError
from kschedx.base.record import Record, replace
from kschedx.model.api.optional import VOLCANO
from kschedx.model.api.release import DEFAULT_MINOR, Release, parse_release
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.schedulers.choice import SchedulerChoice
from kschedx.replay.schedulers.kube.configuration import KubeConfiguration, parse_configuration
from kschedx.replay.schedulers.kube.cycle import KubeScheduler
lazy from kschedx.replay.schedulers.legacy.cycle import LegacyScheduler
lazy from kschedx.replay.schedulers.legacy.policy import ResolvedPolicy, parse_policy
lazy from kschedx.replay.schedulers.volcano import configuration as volcano
lazy from kschedx.replay.schedulers.volcano.configuration import is_configuration
lazy from kschedx.replay.schedulers.volcano.scheduler import VolcanoScheduler


class Engine(Record):
    """A kind of scheduler that kschedx can model, such as kube-scheduler or Volcano."""

    make: Callable[[Release, SchedulerChoice], Scheduler]
    scheduler_names: frozenset[str] = frozenset()
    """The `schedulerName` values, such as "volcano", with which a pod asks for this scheduler.

    The names are ignored if the user has chosen an engine that is replayed alone.
    """
    follows_cluster: bool = True
    """Whether the scheduler has the same version as the cluster."""
    is_additional: bool = False
    """Whether the default scheduler keeps the other pods, even if the user chooses this engine."""


def _make_kube_scheduler(release: Release, choice: SchedulerChoice) -> Scheduler:
    configuration = KubeConfiguration()
    if choice.configuration is not None:
        configuration = parse_configuration(choice.configuration, choice.configuration_file)
    return KubeScheduler(release, configuration, choice.other_kube_schedulers)


def _make_volcano_scheduler(release: Release, choice: SchedulerChoice) -> Scheduler:
    if choice.configuration is not None:
        file = choice.configuration_file
        configuration = volcano.parse_configuration(choice.configuration, file)
    else:
        configuration = volcano.configuration_from_config_map(choice.volcano_settings)
    return VolcanoScheduler(configuration)


def _make_legacy_scheduler(release: Release, choice: SchedulerChoice) -> Scheduler:
    """Create the model of kube-scheduler 1.11.

    `release`, the cluster's Kubernetes version, is ignored because this model is always 1.11.
    """
    policy = ResolvedPolicy()
    if choice.configuration is not None:
        policy = parse_policy(choice.configuration, choice.configuration_file)
    return LegacyScheduler(policy)


DEFAULT_ENGINE: Final = "kube"
ENGINES: Final[frozendict[str, Engine]] = frozendict() | {
    DEFAULT_ENGINE: Engine(_make_kube_scheduler),
    "legacy": Engine(_make_legacy_scheduler, follows_cluster=False),
    VOLCANO: Engine(
        _make_volcano_scheduler, frozenset((VOLCANO,)), follows_cluster=False, is_additional=True
    ),
}


def _choice_for_engine(engine_name: str, choice: SchedulerChoice) -> SchedulerChoice:
    """Return the user's scheduler settings, adjusted for the scheduler engine `engine_name`.

    A configuration meant for a different engine is removed. For example, a Volcano configuration is
    not passed to kube-scheduler. If the user has chosen an engine, it is meant for that one.
    """
    if choice.configuration is None:
        return choice
    if choice.engine is not None:
        return choice if choice.engine == engine_name else replace(choice, configuration=None)
    is_for_volcano = is_configuration(choice.configuration)
    suits_engine = is_for_volcano == (engine_name == VOLCANO)
    return choice if suits_engine else replace(choice, configuration=None)


class _OtherSchedulers(Mapping[str, Scheduler]):
    """A mapping from `schedulerName` to each scheduler other than the default one.

    Each scheduler is created on first use.
    """

    def __init__(self, release: Release, choice: SchedulerChoice) -> None:
        self._engines = {
            scheduler_name: (engine, _choice_for_engine(name, choice))
            for name, engine in ENGINES.items()
            for scheduler_name in engine.scheduler_names
        }
        self._release = release
        self._schedulers: dict[str, Scheduler] = {}
        for name, (_, engine_choice) in self._engines.items():
            if engine_choice.configuration is not None:
                # Create this scheduler now, so that an invalid configuration is reported at once.
                self[name]

    def __getitem__(self, name: str) -> Scheduler:
        if name not in self._schedulers:
            engine, choice = self._engines[name]
            self._schedulers[name] = engine.make(self._release, choice)
        return self._schedulers[name]

    def __contains__(self, name: object) -> bool:
        return name in self._engines

    def __iter__(self) -> Iterator[str]:
        return iter(self._engines)

    def __len__(self) -> int:
        return len(self._engines)


def release_of(choice: SchedulerChoice, stated: str | None) -> Release:
    """Return the Kubernetes release to model.

    This is the version that the user chose, if any. Otherwise it is `stated`, the version in the
    snapshot. Without either, the default is used. Raises KschedxError for an unknown version or
    feature gate.
    """
    version = choice.version or stated
    release = parse_release(version or f"1.{DEFAULT_MINOR}", choice.gates)
    return replace(release, is_assumed=not version)


def make_schedulers(
    choice: SchedulerChoice, release: Release
) -> tuple[Scheduler, Mapping[str, Scheduler]]:
    """Create the default scheduler and a mapping from schedulerName to the other schedulers.

    Raises KschedxError for a configuration that cannot be used.
    """
    engine = main_engine_of(choice)
    if choice.engine is not None and not ENGINES[choice.engine].is_additional:
        return engine.make(release, choice), {}
    default_choice = _choice_for_engine(DEFAULT_ENGINE, choice)
    others = _OtherSchedulers(release, choice)
    return engine.make(release, default_choice), others


def main_engine_of(choice: SchedulerChoice) -> Engine:
    """Return the kind of scheduler for the pods that ask for no other one.

    This is the user's choice if it can replace the default. Raises KschedxError if the chosen name
    is unknown.
    """
    if choice.engine is not None and choice.engine not in ENGINES:
        raise UsageError(
            "unknown-scheduler",
            f"no scheduler {choice.engine!r}",
            hint=f"kschedx replays {', '.join(ENGINES)}",
        )
    engine = ENGINES[choice.engine or DEFAULT_ENGINE]
    return ENGINES[DEFAULT_ENGINE] if engine.is_additional else engine
