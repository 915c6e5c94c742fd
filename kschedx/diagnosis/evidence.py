"""Collects everything that is known about one pod, as the input for its diagnosis.

To answer "why is this pod Pending?", kschedx *replays* the scheduler: it computes what the real one
would decide now, and why. An `Evidence` holds that attempt, and derives further facts on demand,
such as what the autoscaler would do. Most diagnoses read its *funnel*, which groups the nodes by
their main reason to reject the pod, for example 3 for a taint and 2 for too little cpu.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Sequence, Set
from functools import cache, cached_property, partial
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.autoscaling.report import ScaleUpReport
from kschedx.diagnosis.forecasts.if_pods_leave import (
    NO_WHAT_IF,
    PreemptionSummary,
    WhatIf,
    fits_once_recovered,
    summarize_preemption,
)
from kschedx.diagnosis.forecasts.waiting import WaitingSimulations, has_moving_pod
from kschedx.diagnosis.leads.actors import Actor, find_actor
from kschedx.diagnosis.rejections.funnel import (
    Funnel,
    RejectionGroup,
    funnel_of,
    resource_changes_funnel,
)
from kschedx.diagnosis.rejections.further_blockers import FurtherBlockers
from kschedx.diagnosis.remark import CauseIndex
from kschedx.diagnosis.reported.agreement import Agreement, ReplayedResult, compare_with_recorded
from kschedx.diagnosis.reported.gaps import InputGap
from kschedx.diagnosis.reported.placement import Nomination, Placement
from kschedx.diagnosis.reported.recorded import RecordedMessage, recorded_message
from kschedx.diagnosis.resource_rules import with_custom_resource_differences
from kschedx.diagnosis.resources.requests import resource_request
from kschedx.diagnosis.resources.shortage import Shortage
from kschedx.diagnosis.situation import (
    LACKS_A_NODE,
    Situation,
    classify_attempt,
    classify_unschedulable,
)
from kschedx.model.api.event import Event
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.workload import Templated, Workload
from kschedx.model.cluster.nodes.node_kinds import is_control_plane
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.startup.start_progress import StartProgress
from kschedx.model.cluster.status.events import events_of
from kschedx.model.cluster.status.needs import Need
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import relative_name, workload_name
from kschedx.model.cluster.wording.units import Unit
from kschedx.model.cluster.workloads.ownership import pods_of, template_of, template_owner
from kschedx.model.cluster.workloads.pod_counts import WorkloadState, workload_state
from kschedx.model.cluster.workloads.template_differences import TemplateDifferences
from kschedx.model.cluster.workloads.workload_progress import started_unready_pods
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.unknown_fields import UNNAMED
from kschedx.replay.autoscalers.scale_up import ReplayAutoscaler
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.engine.causes.cause import Cause
from kschedx.replay.engine.causes.placement import FailedRequirement, NodeAffinityMismatch
from kschedx.replay.engine.causes.room import InsufficientResource
from kschedx.replay.engine.scheduler import Scheduler
from kschedx.replay.simulate.outcome import Outcome
lazy from kschedx.diagnosis.autoscaling.events import report_with_events
lazy from kschedx.replay.autoscalers.autoscaler import Autoscaler
lazy from kschedx.replay.simulate.waiting_forecast import WaitingForecast

_ROOM_IS_BEING_FREED: Final = (Situation.PREEMPTION_WILL_HELP, Situation.WAITING_FOR_TERMINATING)
"""The situations in which other pods are about to leave, and make room for the pod."""
_WAITING_MAY_HELP: Final = frozenset(
    {*LACKS_A_NODE, Situation.PREEMPTION_WILL_HELP, Situation.WAITING_FOR_TERMINATING}
)
"""The situations in which a simulation of waiting is worthwhile, as the pod may get a node."""


class Subject(Record):
    """A workload or other object that the user asks about, with its pods and their state."""

    item: Object
    pods: Sequence[Pod]
    state: WorkloadState


class Evidence(Record, dict=True):
    """Everything that is known about one pod, as the input for its diagnosis.

    This is a simulated scheduling attempt, and follow-up simulations such as one without
    terminating pods. Fixes are not included, so the search for fixes cannot change the diagnosis.
    """

    attempt: Attempt
    cluster: ClusterView
    what_if: WhatIf = NO_WHAT_IF
    """Whether the pod would fit without certain other pods, such as the terminating ones."""
    placement: Placement | None = None
    """The pod's state on its node; None if the pod still needs a node."""
    nomination: Nomination | None = None
    """The pod's nominated node, and what it waits for there; None if it has no such node."""
    further_blockers: FurtherBlockers | None = None
    """For a pod that is rejected before any node is checked, what would block it after that."""
    evidence_if_tried: Evidence | None = None
    """For a pod that the scheduler skips, such as a gated one, the results if it were tried."""
    reason_if_tried: str = ""
    """Why a skipped pod, such as a gated one, would stay Pending if tried; empty if it fits."""
    replay_autoscaler: ReplayAutoscaler | None = None
    """The function that simulates the cluster's autoscaler for a pod; None if there is none."""
    autoscaler: Autoscaler | None = None
    """The autoscaler behind `replay_autoscaler`; None unless `is_explained_in_full` is set."""
    waiting_simulations: WaitingSimulations | None = None
    """The simulator of what happens to the pod's workload if nobody acts; None without one."""
    is_explained_in_full: bool = False
    """Whether the answer explains this pod in full. The pod then gets simulations of its own."""
    ignores_autoscaler: bool = False
    """Whether the user has asked to leave the autoscaler out."""
    was_replayed: bool = True
    """Whether scheduling was simulated. False if the snapshot lacks the nodes."""
    input_gap: InputGap | None = None
    """The fields that the input lacks for a replay, as pasted text may; None if it lacks none."""
    cluster_before: ClusterView | None = None
    """The cluster as it is now, if `cluster` is the end of a simulated change."""
    is_from_unapplied_manifest: bool = False
    """Whether the pod comes from a manifest that has not been applied."""
    replay_pod: Callable[[Pod], Evidence] | None = None
    """The function that replays another pod, such as a broken agent; None if there is none."""
    replay_in_cluster: Callable[[Pod, ClusterView], Evidence] | None = None
    """The function that replays a changed pod in a changed cluster; None if there is none."""
    subject: Subject | None = None
    """The workload or other object to explain. `pod` is then the one that it would create."""

    @property
    def pod_exists(self) -> bool:
        """Whether the pod exists in the cluster, and not only in a manifest or a simulation."""
        return bool(self.pod.metadata.uid) and not self.is_from_unapplied_manifest

    @property
    def pod(self) -> Pod:
        return self.attempt.pod.pod

    @property
    def snapshot(self) -> Snapshot:
        return self.cluster.snapshot

    @property
    def lacks_nodes_or_pods(self) -> bool:
        """Whether no replay can show free room, as for a user who may read only one namespace."""
        return self.cluster.lacks_nodes or self.snapshot.coverage.lacks_pods

    @property
    def start_progress(self) -> StartProgress | None:
        """How far the kubelet has got in starting the pod; None unless it is Pending on a node."""
        return self.placement.progress if self.placement is not None else None

    @property
    def template_owner(self) -> Templated | None:
        """The owner, such as a Deployment, whose template the pod comes from; None without one."""
        return template_owner(self.pod, self.snapshot)

    @cached_property
    def preemption(self) -> PreemptionSummary | None:
        """The result of the preemption dry run; None if the attempt ended before it."""
        return summarize_preemption(self.attempt, self.cluster)

    @cached_property
    def situation(self) -> Situation:
        """The broad category of the pod's problem, such as "the nodes are too small"."""
        if not self.was_replayed:
            return Situation.NOT_CHECKED
        attempt = self.attempt
        cluster = self.cluster
        situation = classify_attempt(attempt, cluster, self.placement, self.nomination)
        return situation or classify_unschedulable(attempt, cluster, self.preemption, self.what_if)

    @property
    def oversized_resources(self) -> frozenset[str]:
        """The resources, such as memory, of which the pod requests more than any eligible node has.

        Empty if an autoscaler would add a node for the pod.
        """
        shortage = self.shortage
        # `other_rejection_groups` are nodes that the pod may use, but that reject it for another
        # reason.
        if shortage is None or shortage.other_rejection_groups or self.gets_new_node:
            return frozenset()
        return frozenset(filter(shortage.exceeds_every_node, shortage.short_on_all_nodes))

    @cached_property
    def target_pools(self) -> TargetPools:
        """The node pools that the pod is meant for, going by its selectors and tolerations."""
        return TargetPools(self.pod, self.cluster)

    @cached_property
    def _scope(self) -> tuple[str, bool]:
        """The pair of `node_scope_text` and `scope_has_label_value`."""
        funnel = self.funnel
        target_pools = self.target_pools
        usable_nodes = {*funnel.remaining_nodes, *funnel.ignored_unavailable_nodes}
        pools_text = target_pools.describe_nodes(usable_nodes)
        pools = target_pools.all_pools.containing(usable_nodes) if pools_text else []
        is_named_by_label = any("=" in pool.name for pool in pools)  # such as dedicated=data

        # The pod may use whole pools: " of pool general".
        if pools_text and usable_nodes == {node for pool in pools for node in pool.nodes}:
            return f" of {pools_text}", is_named_by_label

        # The pod may use exactly the nodes that have one label: " with disk=ssd".
        is_limited_by_selector = (
            target_pools.prefers_pool_names
            and funnel.excluded_groups
            and usable_nodes == target_pools.node_access.selected
        )
        if is_limited_by_selector and len(target_pools.required_labels) == 1:
            [(key, values)] = target_pools.required_labels.items()
            label = f"{key}={join_few_names(values, 'or')}" if any(values) else key
            return f" with {label}", any(values)

        may_use = " that it may use" if funnel.excluded_groups else ""
        text = f" of {pools_text}{may_use}" if pools_text else may_use
        return text, is_named_by_label

    @property
    def node_scope_text(self) -> str:
        """The words to put after "node" to say which nodes the pod may use, with a leading space.

        Examples are " of pool general" and " that it may use". The text is empty if no node is
        ruled out and no pool needs naming.
        """
        return self._scope[0]

    @property
    def scope_has_label_value(self) -> bool:
        """Whether `node_scope_text` names a label with its value, as in " with disk=ssd"."""
        return self._scope[1]

    def nodes_in_words(self, nodes: Sequence[str]) -> str:
        """Return words such as "n1 and n2", or "5 nodes of pool data" in a large cluster."""
        pools = self.target_pools.describe_nodes(nodes)
        return f"{len(nodes)} nodes of {pools}" if pools else join_few_names(nodes)

    @property
    def funnel(self) -> Funnel:
        """The nodes that reject the pod, grouped by the main cause on each."""
        return self._funnel_and_shortage[0]

    @property
    def remaining_groups(self) -> tuple[RejectionGroup, ...]:
        """The groups of nodes that the diagnosis is about; empty if the pod gets a node.

        These nodes reject the pod although no permanent cause, such as a label or a taint, rules
        them out. If every node has a permanent cause, they are those that pass the most checks.
        """
        # `best_nodes` are the best nodes that fit the pod.
        return () if self.attempt.best_nodes else self.funnel.remaining_groups

    def common_causes[C: Cause](self, kind: type[C]) -> dict[str, C]:
        """Return the main cause on each node of `remaining_groups`, if all have the type `kind`.

        The result is empty if any of these nodes has a main cause of another type.
        """
        return self.funnel.common_causes(kind, self.remaining_groups)

    @cached_property
    def _funnel_and_shortage(self) -> tuple[Funnel, Shortage | None]:
        """The funnel and the shortage, which depend on each other.

        The shortage is computed from a funnel. But the funnel should count a node that lacks
        several resources under the scarcest one, which only the shortage knows. So both are
        computed a second time if that makes a difference.
        """
        recoverable = self.what_if.recoverable_nodes
        funnel = funnel_of(self.attempt, self.target_pools, recoverable)
        shortage = Shortage.of(self.attempt, funnel, self.cluster)
        if shortage is None or not shortage.short_on_all_nodes or len(shortage.resources) == 1:
            return funnel, shortage
        if not resource_changes_funnel(self.attempt, self.cluster, recoverable, shortage.resource):
            return funnel, shortage
        refined = funnel_of(self.attempt, self.target_pools, recoverable, shortage.resource)
        return refined, Shortage.of(self.attempt, refined, self.cluster)

    @property
    def has_no_events(self) -> bool:
        """Whether the pod's events were read, and there are none."""
        were_read = self.snapshot.was_read(Event, self.pod.namespace)
        return were_read and not events_of(self.snapshot, self.pod)

    @cached_property
    def causes(self) -> CauseIndex:
        """All causes on all nodes. `funnel`, in contrast, has only the main cause on each."""
        return CauseIndex(self.attempt)

    def nodes_failing(self, requirement: FailedRequirement) -> Set[str]:
        """Return the nodes that are known to fail one requirement of the pod's node selector.

        This includes nodes that the pod could not use anyway.
        """
        rule = requirement.key, requirement.operator, requirement.values
        return self._nodes_by_failed_rule.get(rule, frozenset())

    @cached_property
    def _nodes_by_failed_rule(self) -> dict[Hashable, set[str]]:
        """The nodes that fail each requirement, by its (key, operator, values)."""
        nodes_by_rule: dict[Hashable, set[str]] = {}
        for group in self.attempt.grouped_traces.alike:
            for cause in group.template_trace.causes:
                if not isinstance(cause, NodeAffinityMismatch):
                    continue
                for failure in cause.failed:
                    rule = failure.key, failure.operator, failure.values
                    # `group.causes_by_node` is keyed by the names of the group's nodes.
                    nodes_by_rule.setdefault(rule, set()).update(group.causes_by_node)
        return nodes_by_rule

    @cached_property
    def template_differences(self) -> TemplateDifferences:
        """The placement rules in which the pod differs from its template or custom resource."""
        differences = TemplateDifferences.of(self.pod, self.snapshot)
        return (
            with_custom_resource_differences(differences, self.pod, self.snapshot)
            if self.pod_exists
            else differences
        )

    @cached_property
    def scale_up(self) -> ScaleUpReport | None:
        """What the autoscaler would do for the pod; None if there is none or no node is needed."""
        if self.situation not in LACKS_A_NODE:
            return None
        forecast = self.replay_autoscaler(self.pod) if self.replay_autoscaler else None
        if self.situation is Situation.REJECTED_BEFORE_NODES:
            # The pod lacks more than a node, such as a bound claim. So the autoscaler is worth
            # mentioning only if it would add a node.
            return ScaleUpReport(forecast) if forecast and forecast.expected_node else None
        return report_with_events(forecast, self.target_pools, self.waited_seconds)

    @cached_property
    def waiting_outcome(self) -> Outcome | None:
        """How far the pod's workload gets if nobody acts; None if that was not simulated."""
        if self.waiting_simulations is None or self.situation not in _WAITING_MAY_HELP:
            return None
        if self.is_explained_in_full:
            outcome = self.waiting_simulations.outcome_for(self.pod)
        elif self.situation in _ROOM_IS_BEING_FREED or self.gets_new_node:
            outcome = self.waiting_simulations.shared_outcome_for(self.pod)
        else:
            return None
        if self.gets_new_node and outcome and not outcome.best_case.placed:
            return None  # the autoscaler reports a node of which the simulation knows nothing
        return outcome

    @cached_property
    def waiting_forecast(self) -> WaitingForecast | None:
        """What becomes of the workload once the pods that stop or start now have done so.

        It is None if that is not known, or is not worth a simulation.
        """
        simulations = self.waiting_simulations
        if simulations is None:
            return None
        if (subject := self.subject) is not None:
            return simulations.forecast_for_workload(subject.item, subject.pods, subject.state)
        return simulations.forecast_for_pod(self.pod) if self._may_only_wait_its_turn else None

    @property
    def _may_only_wait_its_turn(self) -> bool:
        """Whether the pod may be starting, or get a node once others have stopped or started."""
        if self.pod_exists and started_unready_pods([self.pod]):
            # Only a known time can show that the pod has just started, and is not failing.
            return self.cluster.calendar.has_known_start
        if not self.pod_exists or self.situation not in _WAITING_MAY_HELP or self.gets_new_node:
            return False
        if self.situation is Situation.ROLLOUT_DEADLOCK:
            # An old pod stops as soon as another new pod is Ready, which may end the deadlock.
            owner = self.template_owner
            siblings = pods_of(self.snapshot, owner) if isinstance(owner, Workload) else ()
            return has_moving_pod(siblings)
        outcome = self.waiting_outcome
        return outcome is not None and outcome.needs_no_help

    @property
    def recovery_forecast(self) -> WaitingForecast | None:
        """The `waiting_forecast` if the workload recovers by itself; otherwise None."""
        forecast = self.waiting_forecast
        return forecast if forecast is not None and forecast.recovers else None

    @property
    def gets_new_node(self) -> bool:
        """Whether an autoscaler would add a node for the pod, or is adding one."""
        return self.scale_up is not None and bool(self.scale_up.adds)

    @property
    def shortage(self) -> Shortage | None:
        """The resources that are short on the nodes that the pod may use; None if none are."""
        return self._funnel_and_shortage[1]

    @cached_property
    def replayed_result(self) -> ReplayedResult:
        """The simulated scheduling result, to compare with the real scheduler's message."""
        if not self.was_replayed:
            return ReplayedResult()
        return ReplayedResult.of(
            self.attempt, has_what_if_changes=self.snapshot.has_what_if_changes
        )

    @cached_property
    def recorded_message(self) -> RecordedMessage | None:
        """The real scheduler's message in the pod's status; None if the pod has none.

        The result also says whether all cordoned nodes belong to the control plane.
        """
        recorded = recorded_message(self.pod)
        if recorded is None:
            return None
        cordoned = [node for node in self.snapshot.all(Node).values() if node.spec.unschedulable]
        only_control_plane = bool(cordoned) and all(map(is_control_plane, cordoned))
        return replace(recorded, only_control_plane_is_cordoned=only_control_plane)

    @cached_property
    def message_agreement(self) -> Agreement:
        """The comparison of the simulated result with the real scheduler's message."""
        return compare_with_recorded(self.pod, self.replayed_result)

    @cached_property
    def _units(self) -> dict[str, Unit]:
        """The cache of `display_unit`, by resource name."""
        return {}

    def display_unit(self, resource: str) -> Unit:
        """Return the unit, such as Mi, for all amounts of the resource in the pod's explanation."""
        if resource not in self._units:
            request = resource_request(self.attempt.pod, resource)
            amounts = [*self._compared_amounts(resource), request.containers]
            parts = [part.amount for part in request.parts]
            self._units[resource] = Unit.of(resource, request.amount, amounts, parts)
        return self._units[resource]

    def _compared_amounts(self, resource: str) -> tuple[int, ...]:
        """Return the node amounts that an explanation may show next to the pod's request.

        These are the allocatable and free amounts of the node that is closest to fitting, and the
        allocatable amount of the largest node.
        """
        cause_by_node = self.attempt.grouped_traces.insufficient_by_resource.get(resource, {})
        causes = [
            cause_by_node[node] for node in self.funnel.remaining_nodes if node in cause_by_node
        ]
        causes = causes or [
            cause_by_node[node] for node in self.attempt.traces if node in cause_by_node
        ]
        if not causes:
            return ()
        closest = min(causes, key=InsufficientResource.missing_amount)
        largest = max([cause.allocatable for cause in causes])
        if closest.requested > largest:  # what is free does not matter then, and is not shown
            return (largest,)
        return closest.allocatable, closest.allocatable - closest.used, largest

    def seconds_since(self, timestamp: str | None) -> int | None:
        """Return the seconds from a timestamp to the snapshot's time; None if that is unknown."""
        seconds = self.cluster.calendar.seconds_from_start(timestamp) if timestamp else None
        return None if seconds is None or seconds > 0 else -seconds

    @cached_property
    def waited_seconds(self) -> int | None:
        """A lower bound on the pod's age in seconds; None if that is unknown.

        It is also None if the pod does not exist yet, or if `--with` or `--without` has changed the
        cluster.
        """
        is_real = self.pod_exists and not self.snapshot.has_what_if_changes
        return self.seconds_since(self.pod.metadata.creation_timestamp) if is_real else None

    def seconds_together_with(self, objects: Iterable[Object]) -> int | None:
        """Return the seconds for which the pod and all of these objects have existed together.

        Return None if the pod's age is unknown. Objects of unknown age are ignored.
        """
        ages = (self.seconds_since(item.metadata.creation_timestamp) for item in objects)
        if not self.waited_seconds:
            return self.waited_seconds
        return min([self.waited_seconds, *(age for age in ages if age is not None)])

    @cached_property
    def find_actor(self) -> Callable[[Need], Actor]:
        """A cached function that finds the component that should provide what the pod waits for."""
        return cache(partial(find_actor, asker=self.pod, cluster=self.cluster))

    @property
    def subject_name(self) -> str:
        """The kind and name of `subject`, such as "Deployment web"."""
        return f"{self.subject.state.kind} {self.subject.state.name}" if self.subject else ""

    def relative_name(self, key: str) -> str:
        """Shorten the key "namespace/name" to "name" if it is in the pod's namespace."""
        return relative_name(key, self.pod.namespace)

    def join_short_names(self, keys: Iterable[str], last: str = "and") -> str:
        """Return shortened keys as a list such as "a, b and c", with `last` in place of "and"."""
        return join_few_names([self.relative_name(key) for key in keys], last)

    @property
    def own_workload(self) -> str:
        """The workload of the pod that is explained, such as "Deployment web"."""
        return self.workload_of(self.pod)

    def workload_of(self, pod: Pod) -> str:
        """Return a pod's workload, such as "Deployment web", or "pod NAME" for a bare pod."""
        if pod.name == UNNAMED and pod.metadata.controller is None:
            return "the pod"  # the input does not show the pod's name
        return workload_name(pod, self.snapshot, self.pod.namespace)


def evidence_without_autoscaler(scheduler: Scheduler, pod: Pod, cluster: ClusterView) -> Evidence:
    """Replay a pod that exists only in a what-if or a simulation, without any autoscaler."""
    if cluster.snapshot.has_unread_nodes and pod.was_found_unschedulable:
        # Assumed nodes cannot explain a real failure. The scheduler's own message can.
        return Evidence(Attempt(cluster.view(pod), scheduler.name), cluster, was_replayed=False)
    attempt = scheduler.attempt(cluster.view(pod), cluster)
    what_if = WhatIf(fits_on=fits_once_recovered(attempt, cluster, scheduler))
    return Evidence(
        attempt, cluster, what_if, replay_in_cluster=partial(evidence_without_autoscaler, scheduler)
    )


def workload_evidence(
    item: Object,
    cluster: ClusterView,
    replay_pod: Callable[[Pod], Evidence] | None,
    subject: Subject | None = None,
) -> Evidence:
    """Return the evidence about a workload as a whole. The scheduler is not replayed.

    If `item` is not a workload, the caller must describe it in `subject`. `replay_pod` lets the
    investigation replay any pod that it comes across.
    """
    snapshot = cluster.snapshot
    if subject is None:
        assert isinstance(item, Workload)
        subject = Subject(item, pods_of(snapshot, item), workload_state(snapshot, item, Release()))
    template = template_of(item)
    metadata = replace(template.metadata, name=subject.state.name, namespace=item.namespace)
    attempt = Attempt(cluster.view(Pod(metadata=metadata, spec=template.spec)), "")
    return Evidence(attempt, cluster, was_replayed=False, replay_pod=replay_pod, subject=subject)
