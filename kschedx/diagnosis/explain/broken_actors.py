"""The controllers, autoscalers and provisioners that the investigation finds at fault."""

from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from itertools import islice, takewhile
from typing import Final

from kschedx.base.record import cached_property
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.leads.actors import Actor, ActorState, find_actor
from kschedx.diagnosis.explain.leads.certainty import Certainty
from kschedx.diagnosis.explain.leads.waits import general_needs
from kschedx.diagnosis.explain.reported.placement import Placement
from kschedx.model.api.pod import Pod
from kschedx.model.api.pod_fields import RuleKind
from kschedx.model.api.quantity import show
from kschedx.model.api.vertical_autoscaler import VpaUpdates
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.ownership import (
    Owner,
    controller_chain,
    pods_by_owner,
    top_controller_of,
)
from kschedx.model.cluster.placement import is_hard
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.start_progress import StartProgress
from kschedx.model.cluster.template_differences import (
    TemplateDifferences,
    placement_rules,
)
from kschedx.model.cluster.views import ClusterView
from kschedx.model.cluster.workload_progress import active_pods, is_behind, is_overdue
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.engine.attempt import Attempt
from kschedx.replay.simulate.actors import ActorFailure, Actors
from kschedx.replay.simulate.control_plane import ControlPlane

_MAX_WORKLOADS: Final = 10
"""Maximum number of workloads whose Pending pods are investigated, the oldest first."""


_MAX_PODS: Final = 5
"""Maximum number of a workload's pods about which the autoscaler's replay is asked."""


class BrokenActors(Actors):
    """Finds out, when first asked, whether the actor of a need works in the real cluster."""

    def __init__(self, snapshot: Snapshot, control_plane: ControlPlane) -> None:
        self._snapshot = snapshot
        self._plane = control_plane
        self._findings = cache(self._investigate)
        self._actors = cache(self._find_actor)
        self._networks = cache(self._investigate_network)

    def failure(self, need: Need, pod: Pod) -> ActorFailure | None:
        family = self._alike(pod)
        found = (
            failure._replace(is_certain=whose in (None, family))
            for whose, failure in self._findings(need)
        )
        return max(found, key=lambda each: each.is_certain, default=None)

    def running_workload(self, need: Need) -> Owner | None:
        actor = self._actors(need)
        return _workload_of(actor) if actor.state is ActorState.READY else None

    def waiting_workload(self, need: Need) -> Owner | None:
        actor = self._actors(need)
        lacks_node = actor.pod is not None and not actor.pod.spec.node_name
        return _workload_of(actor) if lacks_node or actor.state is ActorState.NO_PODS else None

    def _find_actor(self, need: Need) -> Actor:
        return find_actor(need, Pod(), self._cluster)

    def network_failure(self, node: str) -> ActorFailure | None:
        return self._networks(node)

    def _investigate_network(self, name: str) -> ActorFailure | None:
        """Investigate the pods on a node that are newer than the last one to become Ready."""
        cluster = self._cluster
        views = cluster.nodes[name].pods if name in cluster.nodes else ()
        if not any(view.pod.pending for view in views):
            return None
        from kschedx.diagnosis.explain.diagnoses.kubelet.sandbox import SandboxNotCreated
        from kschedx.diagnosis.explain.investigation import leads_for

        pods = sorted((view for view in views if not view.pod.spec.host_network), key=_age)
        for view in takewhile(lambda each: not each.pod.ready, reversed(pods)):
            progress = StartProgress.of(view.pod, cluster.snapshot, cluster.calendar)
            placement = Placement(name, node_known=True, progress=progress)
            evidence = Evidence(Attempt(view, ""), cluster, placement=placement)
            if not (view.pod.pending and (diagnosis := SandboxNotCreated.recognize(evidence))):
                continue
            for need in (n for n in diagnosis.needs(evidence) if n.kind is NeedKind.NETWORK):
                for lead in leads_for(need, evidence):
                    if lead.code == "actor-broken" and lead.certainty is Certainty.SEEN:
                        return ActorFailure(lead.message, lead.state)
                return ActorFailure(f"pod {view.key} gets none there", "", is_certain=False)
        return None

    def doubt(self, owner: Owner) -> str:
        snapshot = self._snapshot
        kind = WORKLOADS_BY_NAME.get(owner.kind)
        item = snapshot.get(kind, f"{owner.namespace}/{owner.name}") if kind else None
        if item is None:
            return ""
        pods = self._pods.get(owner, ())
        if is_behind(item, pods, snapshot) and is_overdue(item, self._cluster):
            return "its controller has not seen its latest change"
        waiting = (pod for pod in active_pods(pods) if not pod.spec.node_name)
        newest = max(waiting, key=lambda pod: pod.metadata.creation_timestamp or "", default=None)
        if newest is not None and (added := next(self._added_to(newest), "")):
            return f"its Pending pod {newest.name} has {added}, unlike its template"
        return ""

    def _added_to(self, pod: Pod) -> Iterator[str]:
        """Yield what a webhook or the like has added to a pod, and no simulated pod would get."""
        cluster = self._cluster
        owners = controller_chain(pod, self._snapshot)
        if not owners or not owners[0].template.spec.containers:
            return
        # After a rollback, a StatefulSet keeps its stuck pod, and reports no rollout.
        is_changing = isinstance(owners[0], Rollable) and (
            owners[0].is_rolling_out or owners[0].has_ordinals
        )
        if is_changing and owners[0].may_have_changed_since(pod):
            return
        plain = next_pod_of(owners[0], Admission(self._snapshot, self._plane.server))
        differences = TemplateDifferences.of(pod, self._snapshot)
        known = {*differences.generated, *placement_rules(plain)}
        for rule in differences.added:
            if rule.kind is not RuleKind.TOLERATION and rule not in known:
                yield f"the {rule.words}"
        gates = (
            gate for gate in pod.spec.scheduling_gates if gate not in plain.spec.scheduling_gates
        )
        yield from (f"the scheduling gate {gate.name}" for gate in gates)
        if VpaUpdates.of(pod).autoscaler:  # its present recommendation counts
            return
        wanted = cluster.view(plain).spec_requests
        for name, amount in cluster.view(pod).spec_requests.items():
            if amount > wanted.get(name, 0):
                yield f"a request of {show(name, amount)} {name}"

    @cached_property
    def _pods(self) -> Mapping[Owner | None, Sequence[Pod]]:
        return pods_by_owner(self._snapshot)

    def _alike(self, pod: Pod) -> object:
        """Return a key for the pods that ask an actor for the same. Others may fare better."""
        skews = [rule.max_skew for rule in pod.spec.topology_spread_constraints if is_hard(rule)]
        return self._family(pod), pod.spec.node_selector, skews

    def _family(self, pod: Pod) -> object:
        top = top_controller_of(pod, self._snapshot)
        return (pod.namespace, top.kind, top.name) if top else pod.key

    @cached_property
    def _cluster(self) -> ClusterView:
        return self._plane.initial_state(self._snapshot).cluster

    @cached_property
    def _waiting(self) -> list[Evidence]:
        """The evidence about one Pending pod of each workload."""
        cluster = self._cluster
        families = dict[object, list[PodView]]()
        for view in sorted(cluster.waiting.values(), key=_age):
            if self._plane.scheduler.serves(view):
                families.setdefault(self._family(view.pod), []).append(view)
        autoscaling = self._plane.autoscaling
        replay = autoscaling.of(cluster).answer if autoscaling and families else None
        found = []
        for views in islice(families.values(), _MAX_WORKLOADS):
            # Only a pod for which the replay adds a node can show that the autoscaler does not.
            served = (each for each in views[:_MAX_PODS] if replay and replay(each.pod).adds)
            attempt = self._plane.scheduler.attempt(next(served, views[0]), cluster)
            found.append(Evidence(attempt, cluster, replay_autoscaler=replay))
        return found

    def _investigate(self, need: Need) -> list[tuple[object, ActorFailure]]:
        """Return pairs of a workload that the actor fails and the reason. None stands for all."""
        from kschedx.diagnosis.explain.diagnoses.table import diagnose
        from kschedx.diagnosis.explain.investigation import leads_for

        def failures_of(need: Need, evidence: Evidence) -> list[ActorFailure]:
            leads = leads_for(need, evidence)
            return [ActorFailure(lead.message, lead.state) for lead in leads if lead.in_headline]

        cluster = self._cluster
        anybody = Evidence(Attempt(cluster.view(Pod()), ""), cluster, replayed=False)
        if broken := failures_of(need, anybody):
            return [(None, failure) for failure in broken]
        found: list[tuple[object, ActorFailure]] = []
        for evidence in self._waiting:
            needs = (*diagnose(evidence).needs(evidence), *general_needs(evidence))
            same = (other for other in needs if (other.kind, other.name) == (need.kind, need.name))
            failures = [failure for other in same for failure in failures_of(other, evidence)]
            answer = evidence.scale_up if need.kind is NeedKind.NODE else None
            if answer and answer.autoscaler == need.name and answer.event:
                replay = evidence.replay_autoscaler
                forecast = replay(evidence.pod) if replay and not answer.event.adds else None
                # A node that is starting may be for other pods than those that the replay picks.
                is_refused = (
                    forecast and forecast.adds and forecast.node and not forecast.node.starting
                )
                if answer.retries or is_refused:
                    failures.append(ActorFailure(answer.headline, answer.event.message))
            found += [(self._alike(evidence.pod), failure) for failure in failures]
        return found


def _age(view: PodView) -> tuple[str, str]:
    return view.pod.metadata.creation_timestamp or "", view.key


def _workload_of(actor: Actor) -> Owner | None:
    item = actor.program.workload if actor.program else None
    return Owner.of(item) if item else None
