"""Would a pod that is created after a change be admitted, get a node, and start?

A change can do its harm later: a new NoSchedule taint stops no pod, but keeps the next one Pending.
`NextPod` is the quick test of one such pod. It asks admission and the scheduler once, and runs no
simulation. Its subclasses test the replacement of a running pod, and the next Job of a CronJob. A
`World` is the state of the simulated cluster.
"""

from collections.abc import Collection
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.base.work import Units, charge_work
from kschedx.changes.scenarios.pending_pod import pending_summary, with_autoscaler
from kschedx.changes.scenarios.summary import Summary
from kschedx.diagnosis.evidence import Evidence, evidence_without_autoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import ResourceQuota
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.admission.new_claims import first_claim_refusal
from kschedx.model.cluster.admission.pod_creation import CreationRefusal, creation_refusals
from kschedx.model.cluster.admission.quotas import (
    quota_refusals,
)
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.storage.claims import ephemeral_claims, named_claims
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.engine.scheduler import Ability
from kschedx.replay.simulate.autoscaler import lazy_autoscaler_model, scale_up
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.persistent_volumes import bind_immediate_claims
from kschedx.replay.simulate.other_pods import may_run_on
from kschedx.replay.simulate.placing import find_node_with_alternatives
from kschedx.replay.simulate.world import World
from kschedx.rows.refusals import refusal_reason, refusal_rows

_MAX_NODES_ASKED_ABOUT: Final = 30_000
"""A limit on the work for the autoscaler: the number of questions times the number of nodes.

Each question looks at all nodes. Beyond the limit, it stays unknown whether a pod gets a node.
"""


class ScaleUps:
    """Asks the node autoscaler whether it would add a node for a pod, in one state of the cluster.

    The answer is cached for all pods with the same controller and volume claims.
    """

    def __init__(self, world: World) -> None:
        self._world = world
        self._model = lazy_autoscaler_model(world)
        self._answers: dict[object, bool | None] = {}

    @property
    def is_at_limit(self) -> bool:
        """Whether the limit on questions to the autoscaler is reached."""
        return len(self._answers) * len(self._world.cluster.nodes) >= _MAX_NODES_ASKED_ABOUT

    def adds_node(self, pod: Pod) -> bool | None:
        """Return whether the autoscaler would add a node for the pod; None if that is unknown."""
        if self._model() is None:  # there is no autoscaler to ask
            return False
        key = pod.namespace, pod.metadata.controller or pod.name, tuple(named_claims(pod.spec))
        if key not in self._answers:
            charge_work(Units.NODE_IN_SCALE_UP * len(self._world.cluster.nodes))
            answer = scale_up(self._world, pod, self._model)
            is_known = answer is not None and not answer.is_undecided
            # `new_node_problem` is a reason why the new node may never run the pod.
            adds = bool(answer and answer.adds_node and not answer.new_node_problem)
            self._answers[key] = adds if is_known else None
        return self._answers[key]


class NextPod(Record, dict=True):
    """The test of one future pod, in one state of the cluster. Subclasses say which pod."""

    world: World
    control_plane: ControlPlane
    scale_ups: ScaleUps

    @cached_property
    def source(self) -> Object:
        """The object whose template the pod is made from."""
        raise NotImplementedError

    @cached_property
    def pod(self) -> PodView:
        """The pod as the API server would store it."""
        raise NotImplementedError

    @property
    def gone(self) -> Collection[str]:
        """The keys of the pods that have stopped running by the time that this pod is created."""
        raise NotImplementedError

    @property
    def usual_node(self) -> str:
        """The node that the pod is likeliest to fit; empty if there is none."""
        return ""

    @cached_property
    def lack(self) -> StartObstacle | None:
        """The worst obstacle to the pod's start, such as a deleted Secret; None without one."""
        raise NotImplementedError

    @property
    def deleted(self) -> Collection[str]:
        """The keys of the pods that no longer exist by the time that this pod is created.

        A pod that has only stopped running still counts for a quota such as count/pods.
        """
        return self.gone

    @cached_property
    def cluster(self) -> ClusterView:
        """The cluster in which the pod is scheduled."""
        return self.with_ephemeral_claims(self.world.cluster.without_pods(self.gone))

    def with_ephemeral_claims(self, cluster: ClusterView) -> ClusterView:
        """Return the cluster with new claims for the pod's ephemeral volumes."""
        world = self.world
        claims = ephemeral_claims(self.pod.pod)
        admitted = [world.admission.admit_claim(claim, world.timestamp()) for claim in claims]
        if not admitted:
            return cluster
        bound = bind_immediate_claims(admitted, cluster.snapshot, world.server)
        return cluster.with_snapshot(cluster.snapshot.with_objects(bound))

    @cached_property
    def refusal(self) -> CreationRefusal | None:
        """Why the API server would not create the pod; None if it would."""
        world = self.world
        pod = self.pod
        refusals = list(creation_refusals(pod.pod, world.admission.rules, self.source))
        if quotas := world.snapshot.in_namespace(ResourceQuota, pod.namespace):
            pods = world.store.pods.in_namespace(pod.namespace)
            existing = [live for live in pods if not (live.terminating or live.key in self.deleted)]
            ended = {live.key for live in existing if live.terminal or live.key in self.gone}
            views = (live.view for live in existing)
            refusals += quota_refusals(pod, quotas.values(), views, idle=ended)
        if refusals:
            return refusals[0]
        return world.webhooks.permanent_refusal(pod.pod, world.snapshot)

    @cached_property
    def claim_refusal(self) -> CreationRefusal | None:
        """Why the claim of an ephemeral volume would be refused; None if all are allowed."""
        pod = self.pod.pod
        if not any(volume.ephemeral for volume in pod.spec.volumes):
            return None
        snapshot = self.world.snapshot
        # The claims of ephemeral volumes are deleted with their pods, which frees their quota.
        deleted_pods = self.world.store.pods.with_keys(self.deleted)
        freed = {key_of(claim) for live in deleted_pods for claim in ephemeral_claims(live.pod)}
        freed &= snapshot.all(PersistentVolumeClaim).keys()
        snapshot = snapshot.without_object(PersistentVolumeClaim, *freed) if freed else snapshot
        return first_claim_refusal(list(ephemeral_claims(pod)), snapshot)

    @property
    def any_refusal(self) -> CreationRefusal | None:
        """Why the API server would not create the pod or an object that it needs; else None."""
        return self.refusal or self.claim_refusal

    @cached_property
    def gets_node(self) -> bool | None:
        """Whether the pod gets a node, even by preemption or a scale-up; None if unknown."""
        pod = self.pod
        cluster = self.cluster
        scheduler = self.control_plane.scheduler_for(pod.pod)
        usual_node = cluster.nodes.get(self.usual_node)
        if not scheduler.serves(pod) or Ability.FILTER_NODE not in scheduler.abilities:
            # The pod's scheduler cannot be asked. Assume that its usual node takes it, if it may.
            if (
                usual_node
                and may_run_on(pod, usual_node)
                and not usual_node.node.spec.unschedulable
            ):
                return True
            return None
        # First try the cheap tests, which stop at one node that fits.
        if usual_node is None:
            # With `others=0`, one fitting node is enough.
            if find_node_with_alternatives(pod, cluster, scheduler, others=0):
                return True
        elif (rules := scheduler.rules_if_tried(pod, cluster)) and rules.fits(usual_node):
            return True
        if self.scale_ups.is_at_limit:
            return None
        # Replay a whole scheduling cycle. Its `best_nodes` are the best nodes that fit.
        decision = self.control_plane.without_ties.decisions.session([pod], cluster)[pod.key]
        if decision.best_nodes or (decision.preemption and decision.preemption.nominatable_nodes):
            return True
        if decision.unknown_reason:
            return None
        return self.scale_ups.adds_node(pod.pod)

    @property
    def fails(self) -> bool:
        """Whether it is certain that the pod would not run."""
        cannot_start = self.lack is not None and self.lack.is_certain
        is_refused = self.any_refusal is not None
        return is_refused or cannot_start or self.gets_node is False

    def evidence(self) -> Evidence:
        """Replay the scheduler for a pod that gets no node, and return the facts to diagnose."""
        pod = self.pod.pod
        # Diagnoses compare the pod with its template, and blame admission for any difference.
        snapshot = self.cluster.snapshot.with_objects([self.source, pod])
        cluster = self.cluster.with_snapshot(snapshot).with_pending_pod(self.pod)
        evidence = evidence_without_autoscaler(self.control_plane.scheduler_for(pod), pod, cluster)
        return replace(with_autoscaler(evidence, self.world), is_from_unapplied_manifest=True)

    def explain_failure(self) -> Summary:
        """Explain why the pod would not run. Call this only if it `fails`."""
        if self.refusal is not None:
            rows = tuple(refusal_rows(self.refusal))
            return Summary(refusal_reason(self.refusal), rows, symptom="a new pod would be refused")
        if self.claim_refusal is not None:
            reason = refusal_reason(self.claim_refusal)
            rows = tuple(refusal_rows(self.claim_refusal))
            return Summary(reason, rows, symptom="a new pod would stay Pending")
        if self.lack and self.lack.is_certain and self.gets_node is not False:
            return Summary(self.lack.clause)
        return self.why_no_node()

    def why_no_node(self) -> Summary:
        """Explain why the pod would get no node."""
        # The further obstacles are added to the risk, which knows what the change writes.
        summary = pending_summary(self.evidence(), name="", lists_obstacles=False)
        return replace(summary, symptom="a new pod would stay Pending")
