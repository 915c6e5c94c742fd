"""Tells a simulation which components of the real cluster are broken.

A simulated rollout must not count on a new node if Karpenter keeps crashing in the real cluster. So
the simulation asks `BrokenActors`, which looks for such failures in the snapshot. A *need* is
something that a pod waits for, such as a node or a volume, and its *actor* is the component that
should provide it. A *lead* is a finding about an actor, such as that its pod is not Ready.
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import cache, cached_property
from itertools import islice, takewhile
from typing import Final

from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.leads.actors import Actor, ActorState, find_actor
from kschedx.diagnosis.leads.certainty import Certainty
from kschedx.diagnosis.leads.waits import general_needs
from kschedx.diagnosis.reported.placement import Placement
from kschedx.model.api.pod import Pod
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.api.quantity import show_amount
from kschedx.model.api.vertical_autoscaler import VpaUpdates
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.scheduling.placement import is_hard_spread
from kschedx.model.cluster.startup.start_progress import StartProgress
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    controller_chain,
    pods_by_owner,
    top_controller_of,
)
from kschedx.model.cluster.workloads.template_differences import (
    TemplateDifferences,
    placement_rules,
)
from kschedx.model.cluster.workloads.workload_progress import (
    active_pods,
    is_controller_behind,
    is_overdue,
)
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.simulate.actors import ActorFailure, Actors
from kschedx.replay.simulate.control_plane import ControlPlane
lazy from kschedx.diagnosis.diagnoses.kubelet.sandbox import SandboxNotCreated
lazy from kschedx.diagnosis.diagnoses.table import diagnose
lazy from kschedx.diagnosis.investigation import leads_for

_MAX_WORKLOADS: Final = 10
"""Maximum number of workloads whose Pending pods are investigated, the oldest first."""


_MAX_PODS: Final = 5
"""Maximum number of a workload's pods about which the autoscaler's replay is asked."""


class BrokenActors(Actors):
    """Finds out whether the actor of a need works in the real cluster.

    Each question is investigated when it is first asked, and the result is cached.
    """

    def __init__(self, snapshot: Snapshot, control_plane: ControlPlane) -> None:
        self._snapshot = snapshot
        self._control_plane = control_plane
        self._cached_failures = cache(self._investigate)
        self._cached_actor = cache(self._find_actor)
        self._cached_network_failure = cache(self._investigate_network)

    def failure(self, need: Need, pod: Pod) -> ActorFailure | None:
        """Return why the actor may not provide `need` to the pod; None if no failure is known."""
        pod_key = self._similarity_key(pod)
        # A failure is certain if the actor fails all pods, or has failed a pod like this one.
        failures = (
            failure._replace(is_certain=failed_key in (None, pod_key))
            for failed_key, failure in self._cached_failures(need)
        )
        return max(failures, key=lambda failure: failure.is_certain, default=None)

    def running_workload(self, need: Need) -> Owner | None:
        """Return the workload that runs the actor for `need`; None unless it has a Ready pod."""
        actor = self._cached_actor(need)
        return _workload_of(actor) if actor.state is ActorState.READY else None

    def waiting_workload(self, need: Need) -> Owner | None:
        """Return the workload that runs the actor for `need`, if it lacks a pod on a node."""
        actor = self._cached_actor(need)
        lacks_node = actor.pod is not None and not actor.pod.spec.node_name
        return _workload_of(actor) if lacks_node or actor.state is ActorState.NO_PODS else None

    def _find_actor(self, need: Need) -> Actor:
        return find_actor(need, Pod(), self._cluster)

    def network_failure(self, node: str) -> ActorFailure | None:
        return self._cached_network_failure(node)

    def _investigate_network(self, node: str) -> ActorFailure | None:
        """Return why new pods get no network on a node; None if no Pending pod there shows that.

        Only the pods that are newer than the node's newest Ready pod count, because the network
        still worked for that pod.
        """
        cluster = self._cluster
        views = cluster.nodes[node].pods if node in cluster.nodes else ()
        if not any(view.pod.pending for view in views):
            return None
        # A pod with hostNetwork does not use the network plugin.
        oldest_first = sorted(
            (view for view in views if not view.pod.spec.host_network), key=_creation_order
        )
        for view in takewhile(lambda view: not view.pod.ready, reversed(oldest_first)):
            progress = StartProgress.of(view.pod, cluster.snapshot, cluster.calendar)
            placement = Placement(node, node_known=True, progress=progress)
            evidence = Evidence(Attempt(view, ""), cluster, placement=placement)
            diagnosis = SandboxNotCreated.recognize(evidence) if view.pod.pending else None
            if diagnosis is None:
                continue
            needs = diagnosis.needs(evidence)
            network_need = next((need for need in needs if need.kind is NeedKind.NETWORK), None)
            if network_need is None:
                continue
            for lead in leads_for(network_need, evidence):
                if lead.code == "actor-broken" and lead.certainty is Certainty.SEEN:
                    return ActorFailure(lead.message, lead.state_text)
            # The network plugin is not seen to be broken, so the fault may be that of this pod.
            return ActorFailure(f"pod {view.key} gets none there", "", is_certain=False)
        return None

    def why_pods_may_differ(self, owner: Owner) -> str:
        """Return why a workload's real new pods may not match its template; "" if they should."""
        snapshot = self._snapshot
        kind = WORKLOADS_BY_NAME.get(owner.kind)
        workload = snapshot.get(kind, f"{owner.namespace}/{owner.name}") if kind else None
        if workload is None:
            return ""
        pods = self._pods_by_owner.get(owner, ())
        if is_controller_behind(workload, pods, snapshot) and is_overdue(workload, self._cluster):
            return "its controller has not seen its latest change"
        waiting = active_pods(pod for pod in pods if not pod.spec.node_name)
        newest = max(waiting, key=lambda pod: pod.metadata.creation_timestamp or "", default=None)
        if newest is not None and (addition := next(self._describe_additions(newest), "")):
            return f"its Pending pod {newest.name} has {addition}, unlike its template"
        return ""

    def _describe_additions(self, pod: Pod) -> Iterator[str]:
        """Yield what a real pod has, and a simulated pod from the same template would not get.

        An example is "the scheduling gate x", which a webhook may have added. Yield nothing if the
        pod may come from an older template.
        """
        cluster = self._cluster
        owners = controller_chain(pod, self._snapshot)
        if not owners or not owners[0].template.spec.containers:
            return
        owner = owners[0]
        # After a rollback, a StatefulSet keeps its stuck pod, and reports no rollout.
        may_have_old_pods = isinstance(owner, Rollable) and (
            owner.is_rolling_out or owner.has_ordinals
        )
        if may_have_old_pods and owner.may_have_changed_since(pod):
            return

        simulated_pod = next_pod_of(owner, Admission(self._snapshot, self._control_plane.server))
        differences = TemplateDifferences.of(pod, self._snapshot)
        expected_rules = {*differences.controller_rule_reasons, *placement_rules(simulated_pod)}
        for rule in differences.added_rules:
            if rule.kind is not RuleKind.TOLERATION and rule not in expected_rules:
                yield f"the {rule.description}"
        for gate in pod.spec.scheduling_gates:
            if gate not in simulated_pod.spec.scheduling_gates:
                yield f"the scheduling gate {gate.name}"

        # A new pod gets the VerticalPodAutoscaler's present recommendation, not these requests.
        if VpaUpdates.of(pod).autoscaler:
            return
        expected_requests = cluster.view(simulated_pod).spec_requests
        for resource, amount in cluster.view(pod).spec_requests.items():
            if amount > expected_requests.get(resource, 0):
                yield f"a request of {show_amount(resource, amount)} {resource}"

    @cached_property
    def _pods_by_owner(self) -> Mapping[Owner | None, Sequence[Pod]]:
        return pods_by_owner(self._snapshot)

    def _similarity_key(self, pod: Pod) -> object:
        """Return a key that is equal for pods that ask an actor for the same thing.

        These pods share their workload, their nodeSelector and the maxSkew of their required spread
        constraints. An actor that fails them may still serve a pod with another key.
        """
        skews = [
            rule.max_skew for rule in pod.spec.topology_spread_constraints if is_hard_spread(rule)
        ]
        return self._workload_key(pod), pod.spec.node_selector, skews

    def _workload_key(self, pod: Pod) -> object:
        """Return a key for the pod's top controller, or for the pod itself if it has none."""
        top = top_controller_of(pod, self._snapshot)
        return (pod.namespace, top.kind, top.name) if top else pod.key

    @cached_property
    def _cluster(self) -> ClusterView:
        return self._control_plane.initial_state(self._snapshot).cluster

    @cached_property
    def _pending_examples(self) -> list[Evidence]:
        """The evidence about one Pending pod of each workload, for the oldest few workloads."""
        cluster = self._cluster
        pods_by_workload = dict[object, list[PodView]]()
        for view in sorted(cluster.waiting.values(), key=_creation_order):
            if self._control_plane.scheduler.serves(view):
                pods_by_workload.setdefault(self._workload_key(view.pod), []).append(view)
        autoscaling = self._control_plane.autoscaling
        replay = (
            autoscaling.model_for(cluster).predict_scale_up
            if autoscaling and pods_by_workload
            else None
        )
        examples = []
        for views in islice(pods_by_workload.values(), _MAX_WORKLOADS):
            # Prefer a pod for which the replayed autoscaler adds a node. Only such a pod can show
            # that the real autoscaler does not act as the replay predicts.
            with_new_node = (
                view for view in views[:_MAX_PODS] if replay and replay(view.pod).adds_node
            )
            attempt = self._control_plane.scheduler.attempt(next(with_new_node, views[0]), cluster)
            examples.append(Evidence(attempt, cluster, replay_autoscaler=replay))
        return examples

    def _investigate(self, need: Need) -> list[tuple[object, ActorFailure]]:
        """Return the failures of the actor for `need`, each with the pods that it concerns.

        In each pair, the first item is the `_similarity_key` of the pods that the actor has failed,
        or None if it fails all pods.
        """

        def failures_of(need: Need, evidence: Evidence) -> list[ActorFailure]:
            leads = leads_for(need, evidence)
            # Only a lead that is strong enough for the first sentence of an answer counts.
            return [
                ActorFailure(lead.message, lead.state_text) for lead in leads if lead.is_in_headline
            ]

        # Ask on behalf of an empty pod first. A failure that shows even then concerns every pod.
        cluster = self._cluster
        empty_pod_evidence = Evidence(Attempt(cluster.view(Pod()), ""), cluster, was_replayed=False)
        if general_failures := failures_of(need, empty_pod_evidence):
            return [(None, failure) for failure in general_failures]

        # Otherwise, see how the actor treats the Pending pods that have the same need.
        findings: list[tuple[object, ActorFailure]] = []
        for evidence in self._pending_examples:
            failures: list[ActorFailure] = []
            for pod_need in (*diagnose(evidence).needs(evidence), *general_needs(evidence)):
                if (pod_need.kind, pod_need.name) == (need.kind, need.name):
                    failures += failures_of(pod_need, evidence)
            if scale_up_failure := _scale_up_failure(need, evidence):
                failures.append(scale_up_failure)
            findings += [(self._similarity_key(evidence.pod), failure) for failure in failures]
        return findings


def _scale_up_failure(need: Need, evidence: Evidence) -> ActorFailure | None:
    """Return a failure if the autoscaler that `need` names has an event that shows one.

    The autoscaler has either failed and tries again, or declines a pod for which its replay adds a
    node. Return None otherwise, and if `need` is not for a node.
    """
    scale_up = evidence.scale_up if need.kind is NeedKind.NODE else None
    if scale_up is None or scale_up.autoscaler != need.name or scale_up.event is None:
        return None
    replay = evidence.replay_autoscaler
    forecast = replay(evidence.pod) if replay and not scale_up.event.adds else None
    # A node that is starting may be for other pods than those that the replay picks.
    is_refused = (
        forecast
        and forecast.adds_node
        and forecast.expected_node
        and not forecast.expected_node.starting_count
    )
    if scale_up.will_retry or is_refused:
        return ActorFailure(scale_up.headline, scale_up.event.message)
    return None


def _creation_order(view: PodView) -> tuple[str, str]:
    """Return a sort key that puts the oldest pod first."""
    return view.pod.metadata.creation_timestamp or "", view.key


def _workload_of(actor: Actor) -> Owner | None:
    """Return the workload, such as a DaemonSet, that runs the actor; None if none was found."""
    workload = actor.program.workload if actor.program else None
    return Owner.of(workload) if workload else None
