"""The answer for `--replicas max` and `--requests cpu=max`: the highest value that works.

A user asks, for example, how many replicas of a Deployment the cluster can run. There are two
maximums: the highest value whose rollout completes, and the highest that also evicts no other pods.

The search counts in "steps" of one replica, 1m of CPU or 1Mi of memory. It bisects with "probes",
which simulate the rollout only in the least favourable order of events. It then confirms the result
with a full "report", which tries all the orders that `simulate-upgrade` tries.
"""

from collections.abc import Callable, Iterable, Iterator
from functools import cached_property
from typing import Final

from kschedx.answers.question.limited import with_work_limit
from kschedx.answers.question.needed_configs import look_up_for_workloads
from kschedx.answers.question.setup import Setup, control_plane_of
from kschedx.answers.rollouts.requested_change import RequestedChange, apply_requested_change
from kschedx.answers.rollouts.sent_change import send_change
from kschedx.answers.rollouts.upgrade import (
    NO_NEW_PODS,
    UpgradeOptions,
    describe_timing,
    simulate_upgrade,
)
from kschedx.answers.rollouts.upgrade_target import find_workload
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.base.words import OnProgress, format_count, no_progress
from kschedx.changes.scenarios.rollout.change import container_of, with_container, with_replicas
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.assumption import assumption_rows
from kschedx.changes.verdicts.outcomes import change_outcome
from kschedx.changes.verdicts.risk import ChangeOutcome, RiskCode
from kschedx.model.api.pod import Container
from kschedx.model.api.quantity import Quantity, format_exact, scheduler_amount
from kschedx.model.api.validation import ValidationFault
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.admission.quotas import QuotaRefusal, counted_resource, quota_use
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.wording.round_amounts import smallest_amount
from kschedx.model.cluster.workloads.revisions import with_restart
from kschedx.model.cluster.workloads.scalers import scaler_of
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.output.reports.upgrade import RolloutReport
from kschedx.output.reports.what_if import Limit, MaximumReport
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.controllers.kinds import why_not_simulated
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.pod_limit import MAX_PODS_IN_SEARCH
from kschedx.replay.simulate.rollout import Rollout, SimulatedRollout
from kschedx.replay.simulate.unready_pods import Recovery
from kschedx.rows.row import Label, Row, fit_rows_to_card

REPLICAS: Final = "replicas"
_MAX_DOUBLINGS: Final = 40
"""A request is searched up to 2 to the power of this many steps."""
_LIMIT_LABELS: Final = (Label.QUOTA, Label.LIMIT, Label.AUTOSCALER, Label.UNSURE)
"""The labels of those rows of a failing rollout's report that say which limit it has hit."""


class MaximumQuestion(Record):
    """A workload, and the value in it whose maximum is wanted."""

    item: Rollable
    resource: str = REPLICAS
    """Either "replicas", or the resource whose request is raised, such as "cpu"."""
    container: str = ""
    """The container whose request is raised; may be empty if the pod has only one."""
    on_progress: OnProgress = no_progress


class RequestedMaximum(Record):
    """The value that the user wants as high as possible, before the workload is looked up."""

    change: RequestedChange
    """The user's other changes to the workload, such as a new image."""
    container: str
    resource: str

    def question(
        self,
        snapshot: Snapshot,
        name: str,
        namespace: str | None,
        on_progress: OnProgress = no_progress,
    ) -> MaximumQuestion:
        """Return the question for the named workload, with `change` applied to it.

        Raises KschedxError if the workload is not found or cannot be simulated.
        """
        stored = find_workload(snapshot, name, namespace)
        workload = apply_requested_change(stored, self.change)
        if reason := why_not_simulated(workload):
            raise KschedxError("not-simulated", f"{ObjectName.of(workload)}: {reason}")
        return MaximumQuestion(workload, self.resource, self.container, on_progress)


@with_work_limit
def find_maximum(
    snapshot: Snapshot, question: MaximumQuestion, setup: Setup, options: UpgradeOptions
) -> MaximumReport:
    """Find the highest value that completes, and the highest that evicts nothing.

    Raises KschedxError for invalid input, such as an unknown container, and if the API server
    refuses the other changes to the workload.
    """
    stored = snapshot.get(type(question.item), key_of(question.item)) or question.item
    refusal = send_change(stored, question.item, snapshot, setup.server_release).refusal
    # The search sets the request anew, and raises its limit, so their present values may disagree.
    sets_resources = question.resource != REPLICAS
    if refusal and not (sets_resources and refusal.fault is ValidationFault.RESOURCES):
        problem = f"the API server refuses {ObjectName.of(stored)}: {refusal.message}"
        hint = refusal.remedy.action if refusal.remedy else None
        raise KschedxError("refused-change", problem, hint=hint)
    snapshot, unread_configs = look_up_for_workloads([question.item], snapshot, setup)
    rollout_only = replace(
        options,
        rows=(*options.rows, *assumption_rows(unread_configs)),
        with_fixes=False,
        simulates_rollback=False,
        tests_arriving_pods=False,
        looks_ahead=False,
    )
    return _Search(snapshot, question, setup, rollout_only).report()


def bisect_largest(
    works: Callable[[int], bool],
    low: int,
    high: int,
    guesses: Callable[[], Iterable[int]] = tuple,
) -> int:
    """Bisect for a number that works while the next higher one does not.

    `low` is assumed to work and `high` to fail; neither is tested. In each round, the first of
    `guesses()` that lies between the two is tested instead of the middle.
    """
    while high - low > 1:
        candidate = next((guess for guess in guesses() if low < guess < high), (low + high) // 2)
        if works(candidate):
            low = candidate
        else:
            high = candidate
    return low


class _Probe(Record):
    """The result of simulating the rollout with one value, in one order of events."""

    completes: bool
    evicts: bool
    guesses: tuple[int, ...] = ()
    """The likely maximums in steps, judging by how far the rollout got before it failed."""


def _guesses_from_quota(run: SimulatedRollout, resource: str, steps: int) -> Iterator[int]:
    """Yield the requests, in steps, that would just fill the quota which refused a pod of `run`.

    `steps` is the request that was simulated. Nothing is yielded if no quota on `resource` refused.
    """
    refusal = next(run.refusals, None)
    if isinstance(refusal, QuotaRefusal) and counted_resource(refusal.resource) == resource:
        usage_of_pods = [quota_use(live.view, refusal.resource) for live in run.pods]
        quota_for_workload = refusal.hard - refusal.used + sum(usage_of_pods)
        # The last old pod may or may not still count when the last new pod is created.
        for old_pod_usage in (min(usage_of_pods, default=0), 0):
            pod_count = max(run.rollout.versions[0].desired_pods, 1)
            quota_per_pod = (quota_for_workload - old_pod_usage) // pod_count
            yield steps + (quota_per_pod - refusal.requested_amount) // smallest_amount(resource)


class _Search(Record, dict=True):
    """One search for the maximums. All values are in steps: one replica, 1m of CPU or 1Mi."""

    snapshot: Snapshot
    question: MaximumQuestion
    setup: Setup
    options: UpgradeOptions

    @cached_property
    def _plane(self) -> ControlPlane:
        return control_plane_of(self.setup, self.snapshot)

    @cached_property
    def _probes(self) -> dict[int, _Probe]:
        """The probes so far, by their value in steps."""
        return {}

    @cached_property
    def _reports(self) -> dict[int, RolloutReport]:
        """The full reports so far, by their value in steps."""
        return {}

    @property
    def _is_scaling(self) -> bool:
        """Whether the search is for replicas, and not for a request."""
        return self.question.resource == REPLICAS

    @cached_property
    def _container(self) -> Container:
        return container_of(self.question.item, self.question.container)

    @cached_property
    def _current(self) -> int:
        """The value that the workload states now, in steps; 0 if it states no request."""
        if self._is_scaling:
            return self.question.item.replicas
        resource = self.question.resource
        stated = self._container.resources
        # Kubernetes defaults a missing request to the limit.
        request = {**stated.limits, **stated.requests}.get(resource, "0")
        return scheduler_amount(resource, request) // smallest_amount(resource)

    def _format_value(self, steps: int) -> str:
        """Return a value as a manifest would state it, such as "12" or "1500m"."""
        if self._is_scaling:
            return str(steps)
        resource = self.question.resource
        return format_exact(resource, steps * smallest_amount(resource))

    def _workload_with(self, steps: int) -> Rollable:
        """Return the workload with its replicas or its request set to `steps`."""
        workload = self.question.item
        resource = self.question.resource
        if self._is_scaling:
            return with_replicas(workload, steps)

        # Without a pod, any request would work.
        if isinstance(workload, Scalable) and not workload.replicas:
            workload = with_replicas(workload, 1)

        def resize(container: Container) -> Container:
            stated = container.resources
            request = self._format_value(steps)
            update = dict[str, Quantity]({resource: request})
            # The API server refuses a request above the limit, so the limit rises with it.
            limits = stated.limits
            limit = limits.get(resource)
            if limit is not None and scheduler_amount(resource, limit) < scheduler_amount(
                resource, request
            ):
                limits = limits | update
            resources = replace(stated, requests=stated.requests | update, limits=limits)
            return replace(container, resources=resources)

        changed = with_container(workload, self.question.container, resize)
        # An unchanged template starts no rollout, so force one as `kubectl rollout restart` does.
        return changed if steps != self._current else with_restart(changed)

    def _probe(self, steps: int) -> _Probe:
        """Simulate the rollout with a value in one order of events. The result is cached."""
        if steps not in self._probes:
            self.question.on_progress("simulations", len(self._probes) + len(self._reports), 0)
            rollout = Rollout(
                self._plane,
                self.snapshot,
                [self._workload_with(steps)],
                self.options.timing,
                recovery=Recovery.FULL,
                deletes_old_pods=True,
            )
            run = rollout.simulate()
            resource = self.question.resource
            completes = run.complete and run.world.settled and not run.world.not_checked
            # If a scaling fails, the number of pods that it reached is the likely maximum.
            guesses = (
                (run.updated_available_count,)
                if self._is_scaling
                else _guesses_from_quota(run, resource, steps)
            )
            self._probes[steps] = _Probe(completes, _evicts(run.result.effects), tuple(guesses))
        return self._probes[steps]

    def _report(self, steps: int) -> RolloutReport:
        """Return the full report of `simulate-upgrade` for a value. The result is cached."""
        if steps not in self._reports:
            self.question.on_progress("simulations", len(self._probes) + len(self._reports), 0)
            workload = self._workload_with(steps)
            self._reports[steps] = simulate_upgrade(
                self.snapshot, [workload], self.setup, self.options, self._plane
            )
        return self._reports[steps]

    @cached_property
    def _start(self) -> int:
        """The value from which the search starts: the one that a new pod would have today."""
        if self._current or self._is_scaling:
            return self._current
        # Admission, such as a LimitRange, may give a request to a container that states none.
        resource = self.question.resource
        pod = next_pod_of(self.question.item, Admission(self.snapshot, self.setup.server_release))
        request = sum(
            scheduler_amount(resource, container.resources.requests.get(resource, 0))
            for container in pod.spec.containers
            if container.name == self._container.name
        )
        return request // smallest_amount(resource)

    @cached_property
    def _server_limit(self) -> int | None:
        """The largest request that the API server accepts; None without pod-level resources.

        The containers together may not request more than the pod's `spec.resources` states.
        """
        resource = self.question.resource
        spec = self.question.item.template.spec
        pod_level = {**spec.resources.limits, **spec.resources.requests} if spec.resources else {}
        if resource not in pod_level:
            return None
        other_requests = sum(
            scheduler_amount(resource, container.resources.requests.get(resource, 0))
            for container in spec.containers
            if container.name != self._container.name
        )
        available = max(scheduler_amount(resource, pod_level[resource]) - other_requests, 0)
        return available // smallest_amount(resource)

    def _find_upper_bound(self) -> int:
        """Return a value that does not complete, or else the first that is too high to try."""
        if self._is_scaling:
            ceiling = max(MAX_PODS_IN_SEARCH, self._current) + 1
        elif self._server_limit is None:
            ceiling = 1 << _MAX_DOUBLINGS
        else:
            ceiling = self._server_limit + 1
        steps = max(self._start, 1)
        while steps < ceiling and self._probe(steps).completes:
            # Replicas may overshoot further, because a failed scaling shows how many pods fit.
            steps *= 4 if self._is_scaling else 2
        return min(steps, ceiling)

    def _guesses(self) -> list[int]:
        """Return the guesses of the first failed probe that has any, each followed by guess + 1.

        If a guess works and the next value fails, the search is over after two simulations.
        """
        for probe in self._probes.values():
            if not probe.completes and probe.guesses:
                return [steps for guess in probe.guesses for steps in (guess, guess + 1)]
        return []

    def _find_highest(self, high: int, *, may_evict: bool) -> int:
        """Return the highest value below `high` that works; 0 if none does.

        A value works if its rollout completes and, unless `may_evict`, evicts no other pods. The
        search bisects with `seems_to_work`, which mostly needs only a cheap probe (one order of
        events). It then confirms the result with `works`, which needs a report (all orders).
        """

        def seems_to_work(steps: int) -> bool:
            if steps in self._reports:
                return works_in_report(steps)
            # The maximum and the value after it need a report anyway, so a guess gets no probe.
            if steps not in self._probes and steps in self._guesses():
                return works_in_report(steps)
            probe = self._probe(steps)
            return probe.completes and (may_evict or not probe.evicts)

        def works_in_report(steps: int) -> bool:
            report = self._report(steps)
            return report.outcome is ChangeOutcome.COMPLETES and (
                may_evict or not _evicts(report.effects)
            )

        def works(steps: int) -> bool:
            return seems_to_work(steps) and works_in_report(steps)

        # Narrow the range to the lowest probed value that fails, and the highest one below that.
        high = min([high, *(steps for steps in self._probes if not seems_to_work(steps))])
        low = max([0, *(steps for steps in self._probes if steps < high)])
        # Without evictions, first try the top of the range: the highest value that may still work.
        guesses = self._guesses if may_evict else lambda: [high - 1]
        highest = bisect_largest(seems_to_work, low, high, guesses)
        if not highest or works(highest):
            return highest
        # The value fails in another order of events, so search below it with full reports.
        current_value_works = 0 < self._start < highest and works(self._start)
        return bisect_largest(works, self._start if current_value_works else 0, highest)

    def report(self) -> MaximumReport:
        """Search for both maximums, and return the answer."""
        upper_bound = self._find_upper_bound()
        # Both are in steps: the highest value that completes, and the highest that evicts no pod.
        completing = self._find_highest(upper_bound, may_evict=True)
        harmless = self._find_highest(completing + 1, may_evict=False)

        # If the upper bound was never simulated, it is the search's own ceiling and no failure.
        reached_ceiling = completing + 1 == upper_bound and upper_bound not in self._probes
        failing = None if reached_ceiling else self._report(completing + 1)
        completing_limit = Limit(
            self._format_maximum(completing),
            None if reached_ceiling else self._format_value(completing + 1),
            _failure_reason(failing),
        )
        harmless_limit = completing_limit
        if harmless < completing:
            harmless_limit = Limit(
                self._format_maximum(harmless),
                self._format_value(harmless + 1),
                _failure_reason(self._report(harmless + 1)),
            )

        # A maximum of 0 means that no value works. The report for one step then says why.
        best = self._report(completing) if completing else None
        assessment = self._report(completing or 1).assessment
        is_next_unknown = failing is not None and failing.outcome is ChangeOutcome.NOT_CHECKED
        if best and failing and is_next_unknown:
            # The next value may work too, so what could not be checked there is a doubt here.
            assessment = Assessment.of(
                assessment.risks, (*assessment.doubts, *failing.assessment.doubts)
            )
        # The answer is "stuck" only if even one step is known to fail.
        outcome = change_outcome(assessment) if best or is_next_unknown else ChangeOutcome.STUCK
        rows = (
            *self._rows(harmless_limit, completing_limit, failing, completing),
            *self.setup.doubt_rows(self.snapshot),
            *self.options.rows,
        )
        # A ceiling that is the API server's own limit is a true maximum.
        may_be_higher = (reached_ceiling and completing != self._server_limit) or is_next_unknown
        harmless_effects = self._report(harmless).effects if harmless else ()
        shows_table = best and not assessment.effect_table(best.effects).is_detail
        return MaximumReport(
            scheduler=self.setup.scheduler.name,
            version_assumed=self.setup.version_assumed,
            outcome=outcome,
            assessment=assessment,
            prediction=self._describe_limits(
                harmless_limit, completing_limit, harmless_effects, may_be_higher=may_be_higher
            ),
            rows=fit_rows_to_card(rows),
            effects=best.effects if best else (),
            outlook=f"The table is for {self._amount(completing_limit)}." if shows_table else "",
            assumptions=(describe_timing(self.options.timing), NO_NEW_PODS),
            workload=ObjectName.of(self.question.item),
            resource=self.question.resource,
            current=self._format_value(self._current),
            harmless=harmless_limit,
            completing=completing_limit,
        )

    def _format_maximum(self, steps: int) -> str | None:
        """Return a maximum as text; None for 0, which means that no value works."""
        return self._format_value(steps) if steps else None

    def _amount(self, limit: Limit) -> str:
        """Return the maximum of a limit with its unit, such as "12 replicas" or "1500m cpu"."""
        return self._with_unit(limit.most or "0")

    def _with_unit(self, text: str) -> str:
        return (
            format_count(int(text), "replica")
            if self._is_scaling
            else f"{text} {self.question.resource}"
        )

    def _describe_limits(
        self,
        harmless: Limit,
        completing: Limit,
        effects: tuple[Effect, ...],
        *,
        may_be_higher: bool,
    ) -> str:
        """Return the answer's opening words, such as "... can run at most 9 replicas".

        `effects` are those of the `harmless` maximum.
        """
        but = " but expendable pods" if any(effect.gives_way for effect in effects) else ""
        name = ObjectName.of(self.question.item)
        bound = "at least" if may_be_higher else "at most"
        verb = "run" if self._is_scaling else "request"
        per_pod = "" if self._is_scaling else " per pod"
        if harmless == completing:
            return (
                f"{name} can {verb} {bound} {self._amount(completing)}{per_pod}, "
                f"and evicts nothing{but} for that"
            )
        if harmless.most is None:  # No value works without an eviction.
            return (
                f"{name} can {verb} {bound} {self._amount(completing)}{per_pod}, "
                "but evicts other pods even with less"
            )
        return (
            f"{name} can {verb} at most {self._amount(harmless)}{per_pod} "
            f"without evicting anything{but}, "
            f"and {bound} {completing.most} if it evicts other pods"
        )

    def _rows(
        self, harmless: Limit, completing: Limit, failing: RolloutReport | None, steps: int
    ) -> Iterator[Row]:
        """Yield the lines that explain the maximums.

        `steps` is the highest value that completes. `failing` is the report for one step more, or
        None if that was not simulated.
        """
        resource = self.question.resource
        yield Row(Label.FOUND, f"it has {self._with_unit(self._format_value(self._current))} now")
        for limit in dict.fromkeys((harmless, completing)):
            if limit.failing is not None:
                yield Row(
                    Label.WHY,
                    f"with {self._with_unit(limit.failing)}, {limit.reason}",
                    is_from_simulation=True,
                )
        if steps == self._server_limit:
            yield Row(
                Label.WHY, f"containers cannot request more {resource} than their whole pod does"
            )
        elif failing is None:
            yield Row(Label.UNSURE, "more was not simulated")
        else:
            for row in failing.rows:
                if row.label in _LIMIT_LABELS:
                    text = f"with {self._with_unit(self._format_value(steps + 1))}, {row.text}"
                    yield row if row.label is Label.UNSURE else replace(row, text=text)
        all_risks = self._report(steps).assessment.risks if steps else ()
        # What an autoscaler would undo has a note of its own.
        risks = [risk for risk in all_risks if risk.code is not RiskCode.UNDONE]
        if risks:
            yield Row(Label.HARM, f"with {self._amount(completing)}, {risks[0].clause}")
        yield from self._notes_on_settings(steps)

    def _notes_on_settings(self, steps: int) -> Iterator[Row]:
        """Yield a note on a setting that caps the value: an autoscaler, or a container's limit."""
        if self._is_scaling:
            scaler = scaler_of(ObjectIdentity.of(self.question.item), self.snapshot)
            if scaler is not None:
                yield Row(
                    Label.NOTE,
                    f"HorizontalPodAutoscaler {scaler.name} allows {scaler.maximum} replicas",
                )
            return
        resource = self.question.resource
        limit = self._container.resources.limits.get(resource)
        if limit is not None and scheduler_amount(resource, limit) < steps * smallest_amount(
            resource
        ):
            yield Row(Label.NOTE, f"its limit of {limit} {resource} must rise with the request")


def _evicts(effects: tuple[Effect, ...]) -> bool:
    """Return whether the rollout costs another workload some of its pods."""
    return any(effect.is_bystander for effect in effects)


def _failure_reason(report: RolloutReport | None) -> str:
    """Return why the value of this report is above a maximum; empty without a report."""
    if report is None:
        return ""
    if report.outcome is ChangeOutcome.AT_RISK:
        return f"it may deadlock: {report.reason}"
    return report.reason or "it may evict other pods"
