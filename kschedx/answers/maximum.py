"""The answer for `--replicas max` and `--requests cpu=max`: the most that works.

The search bisects with the least favourable order of events, and then tests its figure in all the
orders that `simulate-upgrade` tries.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import Final

from kschedx.answers.limited import with_work_limit
from kschedx.answers.setup import Setup, control_plane_of
from kschedx.answers.upgrade import NO_NEW_PODS, UpgradeOptions, describe_timing, simulate_upgrade
from kschedx.answers.upgrade_target import RequestedChange, apply_requested_change, find_workload
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import OnProgress, format_count, no_progress
from kschedx.changes.scenarios.rollout.change import container_of, with_container, with_replicas
from kschedx.changes.scenarios.rollout.report import RolloutOutcome
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.outcomes import change_outcome
from kschedx.changes.verdicts.risk import ChangeOutcome, RiskCode
from kschedx.diagnosis.rows.row import Label, Row, fit_rows_to_card
from kschedx.model.api.pod import Container
from kschedx.model.api.quantity import Quantity, format_exact, scheduler_amount
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.quotas import QuotaRefusal, counted_resource, quota_use
from kschedx.model.cluster.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.revisions import with_restart_annotation
from kschedx.model.cluster.round_amounts import smallest_amount
from kschedx.model.cluster.scalers import scaler_of
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.upgrade import RolloutReport
from kschedx.output.reports.what_if import Limit, MaximumReport
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.kinds import why_not_simulated
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.pod_limit import MAX_PODS_PER_CONTROLLER
from kschedx.replay.simulate.rollout import Rollout, SimulatedRollout
from kschedx.replay.simulate.unready_pods import Recovery

REPLICAS: Final = "replicas"
_MAX_DOUBLINGS: Final = 40
_LIMITING: Final = (Label.QUOTA, Label.LIMIT, Label.AUTOSCALER, Label.UNSURE)
"""The rows of the failing step that say which limit ends the search."""


class MaximumQuestion(Record):
    """The figure to raise."""

    item: Rollable
    resource: str = REPLICAS
    """It is "replicas", or the resource of a request."""
    container: str = ""
    on_progress: OnProgress = no_progress


class RequestedMaximum(Record):
    """The figure that the user wants as high as possible, and the other changes beside it."""

    change: RequestedChange
    container: str
    resource: str

    def question(
        self,
        snapshot: Snapshot,
        name: str,
        namespace: str | None,
        on_progress: OnProgress = no_progress,
    ) -> MaximumQuestion:
        """Return the question for the workload with this name. Raises KschedxError."""
        item = apply_requested_change(
            find_workload(snapshot, name, namespace), self.change, snapshot
        )
        if why := why_not_simulated(item):
            raise KschedxError("not-simulated", f"{ObjectName.of(item)}: {why}")
        return MaximumQuestion(item, self.resource, self.container, on_progress)


@with_work_limit
def find_maximum(
    snapshot: Snapshot, question: MaximumQuestion, setup: Setup, options: UpgradeOptions
) -> MaximumReport:
    """Search for the most that evicts nothing, and the most that completes. Raises KschedxError."""
    plain = replace(options, fixes=False, undo=False, new_pods=False, looks_ahead=False)
    return _Search(snapshot, question, setup, plain).report()


def largest(
    works: Callable[[int], bool],
    low: int,
    high: int,
    guesses: Callable[[], Iterable[int]] = tuple,
) -> int:
    """Return a number that works, while the next does not. `low` is taken to, and `high` not to."""
    while high - low > 1:
        middle = next((each for each in guesses() if low < each < high), (low + high) // 2)
        low, high = (middle, high) if works(middle) else (low, middle)
    return low


class _Probe(Record):
    """How one figure ends in one order of events."""

    completes: bool
    evicts: bool
    guesses: tuple[int, ...] = ()
    """The figures that may be the maximum, by how far a failed rollout has come."""


def _within_quota(run: SimulatedRollout, resource: str, steps: int) -> Iterator[int]:
    """Yield the requests that fill a quota, if the last new pod comes before or after its old."""
    refusal = next(run.refusals, None)
    if isinstance(refusal, QuotaRefusal) and counted_resource(refusal.resource) == resource:
        uses = [quota_use(live.view, refusal.resource) for live in run.pods]
        room = refusal.hard - refusal.used + sum(uses)
        for old in (min(uses, default=0), 0):
            per_pod = (room - old) // max(run.rollout.steps[0].desired_pods, 1)
            yield steps + (per_pod - refusal.need) // smallest_amount(resource)


class _Search(Record, dict=True):
    """A search in steps: of one replica, 1m cpu or 1Mi of memory."""

    snapshot: Snapshot
    question: MaximumQuestion
    setup: Setup
    options: UpgradeOptions

    @cached_property
    def _plane(self) -> ControlPlane:
        return control_plane_of(self.setup, self.snapshot)

    @cached_property
    def _probes(self) -> dict[int, _Probe]:
        return {}

    @cached_property
    def _reports(self) -> dict[int, RolloutReport]:
        return {}

    @property
    def _is_scaling(self) -> bool:
        return self.question.resource == REPLICAS

    @cached_property
    def _container(self) -> Container:
        return container_of(self.question.item, self.question.container)

    @cached_property
    def _current(self) -> int:
        if self._is_scaling:
            return self.question.item.replicas
        resource = self.question.resource
        stated = self._container.resources
        request = {**stated.limits, **stated.requests}.get(resource, "0")
        return scheduler_amount(resource, request) // smallest_amount(resource)

    def _text(self, steps: int) -> str:
        resource = self.question.resource
        return (
            str(steps)
            if self._is_scaling
            else format_exact(resource, steps * smallest_amount(resource))
        )

    def _changed(self, steps: int) -> Rollable:
        item = self.question.item
        resource = self.question.resource
        if self._is_scaling:
            return with_replicas(item, steps)

        if isinstance(item, Scalable) and not item.replicas:  # without a pod, any request works
            item = with_replicas(item, 1)

        def resized(container: Container) -> Container:
            stated = container.resources
            new = dict[str, Quantity]({resource: self._text(steps)})
            limit = stated.limits.get(resource)
            is_above = limit is not None and scheduler_amount(resource, limit) < scheduler_amount(
                resource, new[resource]
            )
            limits = stated.limits | new if is_above else stated.limits
            return replace(
                container, resources=replace(stated, requests=stated.requests | new, limits=limits)
            )

        changed = with_container(item, self.question.container, resized)
        return changed if steps != self._current else with_restart_annotation(changed)

    def _probe(self, steps: int) -> _Probe:
        if steps not in self._probes:
            self.question.on_progress("simulations", len(self._probes) + len(self._reports), 0)
            rollout = Rollout(
                self._plane,
                self.snapshot,
                [self._changed(steps)],
                self.options.timing,
                recovery=Recovery.FULL,
                deletes_old_pods=True,
            )
            run = rollout.simulate()
            resource = self.question.resource
            completes = run.complete and run.world.settled and not run.world.not_checked
            guesses = (run.updated,) if self._is_scaling else _within_quota(run, resource, steps)
            self._probes[steps] = _Probe(completes, _evicts(run.result.effects), tuple(guesses))
        return self._probes[steps]

    def _report(self, steps: int) -> RolloutReport:
        if steps not in self._reports:
            self.question.on_progress("simulations", len(self._probes) + len(self._reports), 0)
            item = self._changed(steps)
            self._reports[steps] = simulate_upgrade(
                self.snapshot, [item], self.setup, self.options, self._plane
            )
        return self._reports[steps]

    @cached_property
    def _start(self) -> int:
        """Today's figure. Admission may give a request to a container that states none."""
        if self._current or self._is_scaling:
            return self._current
        resource = self.question.resource
        pod = next_pod_of(self.question.item, Admission(self.snapshot, self.setup.server))
        own = (each for each in pod.spec.containers if each.name == self._container.name)
        return sum(
            scheduler_amount(resource, c.resources.requests.get(resource, 0)) for c in own
        ) // smallest_amount(resource)

    @cached_property
    def _server_limit(self) -> int | None:
        """The largest request that the API server takes beside a request of the whole pod."""
        resource = self.question.resource
        spec = self.question.item.template.spec
        stated = {**spec.resources.limits, **spec.resources.requests} if spec.resources else {}
        if resource not in stated:
            return None
        others = (each for each in spec.containers if each.name != self._container.name)
        taken = sum(
            scheduler_amount(resource, each.resources.requests.get(resource, 0)) for each in others
        )
        return max(scheduler_amount(resource, stated[resource]) - taken, 0) // smallest_amount(
            resource
        )

    def _end(self) -> int:
        """Return a figure that does not complete, or the first that is too high to simulate."""
        most = max(MAX_PODS_PER_CONTROLLER, self._current) + 1
        if not self._is_scaling:
            most = 1 << _MAX_DOUBLINGS if self._server_limit is None else self._server_limit + 1
        steps = max(self._start, 1)
        while steps < most and self._probe(steps).completes:
            steps *= 4 if self._is_scaling else 2  # a failed scaling shows how many pods fit
        return min(steps, most)

    def _guesses(self) -> list[int]:
        """Return the likely maximums by the first failure that shows any, and the next figures."""
        failed = (each.guesses for each in self._probes.values() if not each.completes)
        return [each for guess in next(filter(None, failed), ()) for each in (guess, guess + 1)]

    def _most(self, high: int, *, may_evict: bool) -> int:
        """Return the most that works below `high`; 0 if nothing does."""

        def seems_to_work(steps: int) -> bool:
            # The maximum and the figure after it need a report anyway, so they get no probe.
            if steps in self._reports or (steps not in self._probes and steps in self._guesses()):
                return is_reported(steps)
            probe = self._probe(steps)
            return probe.completes and (may_evict or not probe.evicts)

        def is_reported(steps: int) -> bool:
            report = self._report(steps)
            return report.outcome is RolloutOutcome.COMPLETES and (
                may_evict or not _evicts(report.effects)
            )

        def works(steps: int) -> bool:
            return seems_to_work(steps) and is_reported(steps)

        high = min([high, *(steps for steps in self._probes if not seems_to_work(steps))])
        low = max([0, *(steps for steps in self._probes if steps < high)])
        most = largest(seems_to_work, low, high, self._guesses if may_evict else lambda: [high - 1])
        if not most or works(most):
            return most
        return largest(
            works, self._start if 0 < self._start < most and works(self._start) else 0, most
        )

    def report(self) -> MaximumReport:
        end = self._end()
        completing = self._most(end, may_evict=True)
        harmless = self._most(completing + 1, may_evict=False)
        is_open = completing + 1 == end and end not in self._probes
        failing = None if is_open else self._report(completing + 1)
        at_most = Limit(
            self._figure(completing),
            None if is_open else self._text(completing + 1),
            _why_not(failing),
        )
        calm = at_most
        if harmless < completing:
            calm = Limit(
                self._figure(harmless),
                self._text(harmless + 1),
                _why_not(self._report(harmless + 1)),
            )
        best = self._report(completing) if completing else None
        assessment = self._report(completing or 1).assessment
        is_unknown = failing is not None and failing.outcome is RolloutOutcome.NOT_CHECKED
        if best and failing and is_unknown:
            assessment = Assessment.of(
                assessment.risks, (*assessment.doubts, *failing.assessment.doubts)
            )
        outcome = change_outcome(assessment) if best or is_unknown else ChangeOutcome.STUCK
        rows = (
            *self._rows(calm, at_most, failing, completing),
            *self.setup.doubt_rows(self.snapshot),
        )
        return MaximumReport(
            scheduler=self.setup.scheduler.name,
            version_assumed=self.setup.version_assumed,
            outcome=outcome,
            assessment=assessment,
            prediction=self._figures(
                calm, at_most, is_open=(is_open and completing != self._server_limit) or is_unknown
            ),
            rows=fit_rows_to_card(rows),
            effects=best.effects if best else (),
            outlook=f"The table is for {self._amount(at_most)}."
            if best and not assessment.table(best.effects).is_detail
            else "",
            assumptions=(describe_timing(self.options.timing), NO_NEW_PODS),
            workload=ObjectName.of(self.question.item),
            resource=self.question.resource,
            current=self._text(self._current),
            harmless=calm,
            completing=at_most,
        )

    def _figure(self, steps: int) -> str | None:
        return self._text(steps) if steps else None

    def _amount(self, limit: Limit) -> str:
        return self._with_unit(limit.most or "0")

    def _with_unit(self, text: str) -> str:
        return (
            format_count(int(text), "replica")
            if self._is_scaling
            else f"{text} {self.question.resource}"
        )

    def _figures(self, calm: Limit, most: Limit, *, is_open: bool) -> str:
        name = ObjectName.of(self.question.item)
        bound = "at least" if is_open else "at most"
        verb, unit = ("run", "") if self._is_scaling else ("request", " per pod")
        can = f"{name} can {verb}"
        if calm == most:
            text = f"{can} {bound} {self._amount(most)}{unit}, and evicts nothing for that"
        elif calm.most is None:
            text = f"{can} {bound} {self._amount(most)}{unit}, but evicts other pods even with less"
        else:
            harmless = f"at most {self._amount(calm)}{unit} without evicting anything"
            text = f"{can} {harmless}, and {bound} {most.most} if it evicts other pods"
        return text

    def _rows(
        self, calm: Limit, most: Limit, failing: RolloutReport | None, steps: int
    ) -> Iterator[Row]:
        item = self.question.item
        resource = self.question.resource
        yield Row(Label.FOUND, f"it has {self._with_unit(self._text(self._current))} now")
        for limit in dict.fromkeys((calm, most)):
            if limit.failing is not None:
                yield Row(
                    Label.WHY,
                    f"with {self._with_unit(limit.failing)}, {limit.reason}",
                    is_replayed=True,
                )
        if steps == self._server_limit:
            yield Row(
                Label.WHY, f"containers cannot request more {resource} than their whole pod does"
            )
        elif failing is None:
            yield Row(Label.UNSURE, "more was not simulated")
        else:
            for row in (row for row in failing.rows if row.label in _LIMITING):
                text = f"with {self._with_unit(self._text(steps + 1))}, {row.text}"
                yield row if row.label is Label.UNSURE else replace(row, text=text)
        risks = self._report(steps).assessment.risks if steps else ()
        # What an autoscaler would undo has a note of its own.
        for risk in [each for each in risks if each.code is not RiskCode.UNDONE][:1]:
            yield Row(Label.HARM, f"with {self._amount(most)}, {risk.clause}")
        if not self._is_scaling:
            limit_now = self._container.resources.limits.get(resource)
            if limit_now is not None and scheduler_amount(
                resource, limit_now
            ) < steps * smallest_amount(resource):
                yield Row(
                    Label.NOTE, f"its limit of {limit_now} {resource} must rise with the request"
                )
        elif (scaler := scaler_of(ObjectIdentity.of(item), self.snapshot)) is not None:
            yield Row(
                Label.NOTE,
                f"HorizontalPodAutoscaler {scaler.name} allows {scaler.maximum} replicas",
            )


def _evicts(effects: tuple[Effect, ...]) -> bool:
    return any(each.is_bystander for each in effects)


def _why_not(report: RolloutReport | None) -> str:
    if report is None:
        return ""
    if report.outcome is RolloutOutcome.AT_RISK:
        return f"it may deadlock: {report.reason}"
    return report.reason or "it may evict other pods"
