"""Finds the workloads that could not complete a rollout, or reach their autoscaler's maximum.

Each workload is tested alone, in the cluster as it is. Most have so much room that this is evident.
The others are simulated once, and only one that fails is simulated again to find the cause.
"""

from collections.abc import Collection, Iterator
from functools import cached_property
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.changes.detection.audit.causes import origin_of_fault
from kschedx.changes.detection.audit.scope import AuditScope
from kschedx.changes.detection.orders import simulate_orders
from kschedx.changes.detection.result import AssessmentOptions, ChangeResult
from kschedx.changes.detection.single_rollout import AssessedRollout, assess_alone
from kschedx.changes.scenarios.rollout.capacity_proof import CapacityProof
from kschedx.changes.scenarios.rollout.change import default_change
from kschedx.changes.verdicts.origin import NEXT_ROLLOUT, RiskOrigin
from kschedx.changes.verdicts.risk import (
    ChangeOutcome,
    Doubt,
    DoubtCode,
    certainty_verb,
)
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.scalers import workload_scaled_by
from kschedx.replay.simulate.controllers.kinds import why_not_simulated
from kschedx.replay.simulate.rivals import pods_compete
from kschedx.replay.simulate.rollout import Rollout
from kschedx.replay.simulate.unready_pods import Recovery

_MAX_ADDED_PODS: Final = 300
"""The most pods that are simulated for one autoscaler. A cluster may have hundreds of those."""
_ABOUT_MAXIMUM: Final = "maximum"
_ONE_ORDER: Final = AssessmentOptions(
    event_order="worst", tests_arriving_pods=False, simulates_rollback=False, looks_ahead=False
)


class Rollouts(Record, dict=True):
    """Tests the rollouts and the scale-ups of an audit's workloads."""

    audit: ChangeResult
    scope: AuditScope
    failing: Collection[ObjectName]
    """The workloads with another fault, which would stop these too."""

    @cached_property
    def _proof(self) -> CapacityProof:
        return CapacityProof(self.audit.control_plane, self.audit.before)

    def stuck_restarts(self) -> Iterator[RiskOrigin | Doubt]:
        """Yield each workload whose next rollout would get stuck, or else a doubt."""
        for target in self.audit.targets:
            name = target.shown_name
            workload = target.rollable
            if workload is None or name in self.failing or not target.pods_in(self.audit.world):
                continue
            if why := target.why_not_simulated:
                yield doubt_about_rollout(name, why)
            elif not self._proof.proves_completion(workload) or self._proof.needs_simulation(
                workload
            ):
                yield from self._simulate_restart(name, workload)

    def _simulate_restart(
        self, name: ObjectName, workload: Rollable
    ) -> Iterator[RiskOrigin | Doubt]:
        rollout = self._rollout_of(default_change(workload, self.audit.before))
        run = rollout.simulate()
        if run.succeeds and not (run.world.not_checked or pods_compete(run.world)):
            return  # the order of events that is most likely to fail has no rival
        result = assess_alone(rollout, self.audit.detect)
        outcome = result.worst_rollout.outcome
        subject = f"the next rollout of {name}"
        if outcome.is_problem:
            is_certain = outcome is ChangeOutcome.STUCK
            verb = certainty_verb(is_certain=is_certain)
            origin = _origin_of_stuck(name, f"{subject} {verb} get stuck", result)
            origin = replace(
                origin,
                about=NEXT_ROLLOUT,
                shared_cause_key=(is_certain, origin.shared_cause_key),
                plural_predicate=f"{verb} get stuck in their next rollout",
            )
            yield origin
        elif doubt := result.worst_rollout.doubt:
            yield doubt_about_rollout(name, doubt.message, doubt.code)

    def unreachable_maximums(self) -> Iterator[RiskOrigin | Doubt]:
        """Yield each autoscaler whose maximum does not fit, or else a doubt."""
        for _, scaler in sorted(self.audit.before.all(HorizontalPodAutoscaler).items()):
            name = ObjectName.of(scaler)
            if not self.scope.covers(name):
                continue
            workload = workload_scaled_by(scaler, self.audit.world.store.workloads)
            if not isinstance(workload, Scalable) or ObjectName.of(workload) in self.failing:
                continue
            # An autoscaler leaves a workload alone that is scaled to zero.
            if 0 < workload.replicas < scaler.maximum and not self._has_room(workload, scaler):
                yield from self._simulate_maximum(name, workload, scaler.maximum)

    def _has_room(self, workload: Scalable, scaler: HorizontalPodAutoscaler) -> bool:
        """Return whether the quotas and the nodes evidently take all the pods that are added."""
        world = self.audit.world
        added = scaler.maximum - workload.replicas
        pod = world.cluster.view(world.admission.next_pod_of(workload))
        is_plain = workload.uses_replica_sets and not any(
            volume.ephemeral or volume.persistent_volume_claim for volume in pod.pod.spec.volumes
        )
        if not is_plain or world.admission.quota_refusal(pod, beside=added - 1) is not None:
            return False
        # Without the nodes, the doubt `room` says that nobody has looked at them.
        return world.snapshot.has_unread_nodes or self._proof.can_surge(added, pod)

    def _simulate_maximum(
        self, name: ObjectName, workload: Scalable, maximum: int
    ) -> Iterator[RiskOrigin | Doubt]:
        subject = f"the maximum of {name}"
        added = maximum - workload.replicas
        scaled = workload.with_replicas(min(maximum, workload.replicas + _MAX_ADDED_PODS))
        why = why_not_simulated(workload)
        if why or not isinstance(scaled, Rollable):
            yield _doubt(name, subject, why or "its workload has no rollouts", _ABOUT_MAXIMUM)
            return
        result = simulate_orders(self._rollout_of(scaled), _ONE_ORDER, self.audit.detect)
        if result.worst_rollout.outcome.is_problem:
            effect = result.worst_run.result.effect_reader.effect_on(
                result.worst_rollout.worst_run.owner
            )
            reach = f"{effect.after.min} of {maximum} pods"
            origin = _origin_of_stuck(name, f"{name} could reach only {reach}", result)
            origin = replace(
                origin,
                about=_ABOUT_MAXIMUM,
                label=f"by then, {origin.label}",
                # The rows describe the cluster with those pods, and not today's.
                rows=(),
                effect=reach,
                plural_predicate="could not reach their maximum",
                # A fix for fewer pods than the maximum would promise too much.
                facts=origin.facts if added <= _MAX_ADDED_PODS else None,
            )
            yield origin
        elif doubt := result.worst_rollout.doubt:
            yield _doubt(name, subject, doubt.message, _ABOUT_MAXIMUM, doubt.code)
        elif added > _MAX_ADDED_PODS:
            why = f"the first {_MAX_ADDED_PODS} further pods fit, and no more are simulated"
            yield _doubt(name, subject, why, _ABOUT_MAXIMUM)

    def _rollout_of(self, version: Rollable) -> Rollout:
        return Rollout(
            self.audit.control_plane,
            self.audit.before,
            [version],
            recovery=Recovery.FULL,
            deletes_old_pods=True,
        )


def _origin_of_stuck(name: ObjectName, headline: str, result: ChangeResult) -> RiskOrigin:
    """Return the origin for a simulated rollout that gets stuck, with the facts for its fixes."""
    analysis = result.worst_rollout
    summary = result.summaries[analysis.worst_run.owner]
    refusal = next(iter(analysis.run_report.refusals), None)
    origin = origin_of_fault(name, headline, summary, refusal)
    return replace(origin, facts=AssessedRollout(result))


def doubt_about_rollout(
    name: ObjectName, why: str, code: DoubtCode = DoubtCode.NOT_SIMULATED
) -> Doubt:
    """Return the doubt that the next rollout of a workload is not checked."""
    return _doubt(name, f"the next rollout of {name}", why, NEXT_ROLLOUT, code)


def _doubt(
    name: ObjectName, subject: str, why: str, about: str, code: DoubtCode = DoubtCode.NOT_SIMULATED
) -> Doubt:
    """Return the doubt that `subject`, such as "the next rollout of X", is not checked."""
    origin = RiskOrigin(
        name,
        f"{subject} is not checked",
        why,
        about=about,
        cause=(why, about),
        plural_predicate=f"are not checked for their {about}",
    )
    return Doubt.of(origin, code)
