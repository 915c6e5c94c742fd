"""The schedulers, autoscaler settings and Kubernetes release that a command works with.

A snapshot holds the objects of a cluster, but predictions also depend on the programs that act on
them. `set_up` chooses the models of those programs, from the user's options and the version in the
snapshot. The resulting `Setup` is passed to every function that computes an answer.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence

from kschedx.base.record import Record, field, replace
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.schedulers import (
    SCHEDULERS,
    SCHEDULERS_BY_DOMAIN,
    UNKNOWN_SCHEDULER,
    KubeBased,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.unusual_pods import pods_of_other_schedulers
from kschedx.replay.autoscalers.autoscaler import AutoscalerSettings
from kschedx.replay.autoscalers.factory import Autoscaling, autoscaling_of
from kschedx.replay.engine.scheduler import Ability, Scheduler
from kschedx.replay.schedulers.choice import SchedulerChoice
from kschedx.replay.schedulers.factory import main_engine_of, make_schedulers, release_of
from kschedx.replay.schedulers.kube.configuration import KubeBasedName
from kschedx.replay.simulate.effect import Effect
from kschedx.rows.effects import loss_clause
from kschedx.rows.row import Label, Row
lazy from kschedx.diagnosis.broken_actors import BrokenActors
lazy from kschedx.diagnosis.reported.agreement import parse_fit_error
lazy from kschedx.input.live.config_objects import ConfigFinder
lazy from kschedx.input.live.link_ends import LinkEndReader
lazy from kschedx.input.live.metrics import MetricsReader
lazy from kschedx.replay.simulate.control_plane import ControlPlane
lazy from kschedx.replay.simulate.refusals import Refusals


class Setup(Record):
    """The schedulers, autoscaler settings and API server release that a command uses."""

    server_release: Release
    """The Kubernetes release of the API server and its controllers."""
    scheduler: Scheduler
    """The main scheduler."""
    other_schedulers: Mapping[str, Scheduler] = field(default_factory=dict)
    """The schedulers for pods with another `schedulerName`, such as "volcano", by that name."""
    version_assumed: bool = False
    """Whether the scheduler's version is a guess."""
    autoscaler: AutoscalerSettings = AutoscalerSettings()
    request: SchedulerChoice = SchedulerChoice()
    """The user's choice of scheduler, from which this setup was made."""
    known_cluster: ClusterView | None = None
    """The view of the cluster, if it was built while the cluster was read."""
    source: str = ""
    """What was read, such as "context prod" or "cluster.json"."""
    what_if_effects: tuple[Effect, ...] = ()
    """What the what-if changes of --with and --without have done to workloads."""
    workload_by_stopped_pod: Mapping[str, ObjectName] = field(default_factory=dict)
    """For each pod that the what-if changes have stopped, its workload."""
    read_metrics: MetricsReader | None = None
    """The function that asks a live cluster what pods use; None if it has no metrics API."""
    config_finder: ConfigFinder | None = None
    """What asks a live cluster whether ConfigMaps and Secrets exist; None for other input."""
    read_link_ends: LinkEndReader | None = None
    """The function that adds a live cluster's Ingresses and the like; None for other input."""

    def view_of(self, snapshot: Snapshot, scheduler: Scheduler) -> ClusterView:
        """Return the view of the snapshot, with requests counted as this scheduler counts them."""
        known = self.known_cluster
        if known and known.snapshot is snapshot and known.accounting == scheduler.accounting:
            return known
        return ClusterView.of(snapshot, scheduler.accounting)

    def with_pseudonyms(self, name_of: Callable[[str], str]) -> Setup:
        """Return a copy for a redacted snapshot. `name_of` gives a scheduler name's pseudonym."""
        names = tuple(
            replace(other, name=name_of(other.name)) for other in self.request.other_kube_schedulers
        )
        if names == self.request.other_kube_schedulers:
            return self
        return set_up(
            replace(self.request, other_kube_schedulers=names), self.server_release.version
        )

    @property
    def configured_texts(self) -> frozenset[str]:
        """The names and labels that occur in the schedulers' configuration.

        Redacting a snapshot must leave them unchanged.
        """
        texts = (scheduler.configured_texts for scheduler in self.other_schedulers.values())
        return self.scheduler.configured_texts.union(self.other_schedulers, *texts)

    @property
    def version_rows(self) -> list[Row]:
        """The doubts about the scheduler's version, as rows that only --details shows."""
        return [Row(Label.UNSURE, text, is_detail=True) for text in self.scheduler.doubts]

    def doubt_rows(self, snapshot: Snapshot) -> tuple[Row, ...]:
        """Return the lines that every answer gets: doubts about the input and the scheduler.

        If --with or --without has already cost a workload pods, a note says that too.
        """
        rows = [*(Row(Label.UNSURE, text) for text in snapshot.warnings), *self.version_rows]
        if self.request.engine in self.other_schedulers:
            # The user may think that all pods were tested with the chosen scheduler.
            name = self.request.engine
            text = f"--scheduler {name} applies only to pods whose schedulerName is {name}"
            rows.append(Row(Label.NOTE, text))
        if self.what_if_effects and (loss := loss_clause(self.what_if_effects)):
            rows.append(Row(Label.NOTE, f"even before that, with your changes, {loss}"))
        return tuple(rows)

    def scheduler_for(self, pod: Pod) -> Scheduler:
        return self.other_schedulers.get(pod.spec.scheduler_name, self.scheduler)

    def scheduler_with(self, ability: Ability) -> Scheduler:
        """Return the first scheduler that has the ability, or else the main one."""
        schedulers = (self.scheduler, *self.other_schedulers.values())
        return next(
            (scheduler for scheduler in schedulers if ability in scheduler.abilities),
            self.scheduler,
        )

    @property
    def batch_scheduler(self) -> Scheduler:
        """The scheduler that handles queues and pod groups, such as Volcano.

        Raises KschedxError if there is none.
        """
        scheduler = self.scheduler_with(Ability.BATCH)
        scheduler.require(Ability.BATCH)
        return scheduler


def set_up(
    request: SchedulerChoice = SchedulerChoice(),  # noqa: B008 - immutable
    stated: str | None = None,
) -> Setup:
    """Return a Setup with the schedulers that the user has chosen in `request`.

    `stated` is the Kubernetes version that the snapshot records. Raises KschedxError if the chosen
    scheduler engine, version, feature gate or configuration cannot be used.
    """
    engine = main_engine_of(request)
    release = release_of(request, stated)
    scheduler, others = make_schedulers(request, release)
    return Setup(
        server_release=release,
        scheduler=scheduler,
        other_schedulers=others,
        version_assumed=engine.follows_cluster and request.version is None and stated is None,
        request=request,
    )


def control_plane(
    scheduler: Scheduler,
    server: Release,
    snapshot: Snapshot,
    autoscaling: Autoscaling | None,
    others: Mapping[str, Scheduler] = frozendict(),
) -> ControlPlane:
    """Create the simulated control plane that runs the schedulers and controllers over time."""
    refusals = Refusals(snapshot, server)
    plane = ControlPlane(
        scheduler,
        server,
        others,
        autoscaling,
        refusals,
        assumes_room=snapshot.lacks_rest_of_cluster,
    )
    plane.actors = BrokenActors(snapshot, plane)
    return plane


def control_plane_of(setup: Setup, snapshot: Snapshot) -> ControlPlane:
    """Create the control plane for simulations from the schedulers and settings of a Setup."""
    autoscaling = autoscaling_of(snapshot, setup.scheduler, setup.autoscaler)
    return control_plane(
        setup.scheduler, setup.server_release, snapshot, autoscaling, setup.other_schedulers
    )


def kube_based_scheduler_names(snapshot: Snapshot) -> Iterator[KubeBasedName]:
    """Yield the non-default scheduler names that refer to a variant of kube-scheduler.

    Known names are looked up in a built-in list. An unknown name is included if the scheduling
    messages of its pods look like those of kube-scheduler.
    """
    node_labels = {label for node in snapshot.all(Node).values() for label in node.labels}
    # A node label shows that some schedulers are built into the cluster. They count even without
    # pods, because a manifest may name them.
    pods_by_scheduler: dict[str, list[Pod]] = {
        name: []
        for name, product in SCHEDULERS.items()
        if isinstance(product, KubeBased) and product.node_label in node_labels
    }
    for pod in pods_of_other_schedulers(snapshot):
        pods_by_scheduler.setdefault(pod.spec.scheduler_name, []).append(pod)
    for name, pods in sorted(pods_by_scheduler.items()):
        product = SCHEDULERS.get(name) or SCHEDULERS_BY_DOMAIN.get(name.rpartition("/")[0])
        if product is None and _writes_as_kube_scheduler(pods):
            product = UNKNOWN_SCHEDULER
        if isinstance(product, KubeBased):
            is_built_in = product.node_label in node_labels
            yield KubeBasedName(
                name, product, is_known_to_run=is_built_in or any(map(_was_tried, pods))
            )


def _was_tried(pod: Pod) -> bool:
    """Return whether a scheduler has handled the pod, which shows that the scheduler runs."""
    condition = pod.condition("PodScheduled")
    # The API server, and not a scheduler, sets the reason SchedulingGated.
    return bool(pod.spec.node_name) or (
        condition is not None and condition.reason != "SchedulingGated"
    )


def _writes_as_kube_scheduler(pods: Sequence[Pod]) -> bool:
    """Return whether a pod has a message in kube-scheduler's form, "0/3 nodes are available"."""
    conditions = filter(None, (pod.condition("PodScheduled") for pod in pods))
    return any(parse_fit_error(condition.message) for condition in conditions)
