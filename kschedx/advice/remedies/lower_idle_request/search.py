"""Searches for the smallest cut of an oversized request with which a Pending pod gets a node.

A "cut" lowers one container's request for cpu or memory, but never below what metrics show that it
uses. It may be in the Pending pod's own workload, or in a "neighbour": another workload on the
nodes that lack room. A neighbour's cut needs a rollout, so the search simulates that too.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator

from kschedx.advice.commands.edit_steps import steps_for_edits
from kschedx.advice.delivery import Delivery
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import reading_step
from kschedx.advice.edits.other_request import LowerOtherRequest
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.fix import Fix
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.kubectl import checks
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.amounts import minimize_amounts
from kschedx.advice.trials.fix_rule import DOES_NOT_HELP, ONLY_MOVES
from kschedx.advice.trials.outcomes import OutcomeSimulator
from kschedx.advice.trials.remedy_search import RemedySearch
from kschedx.base.record import Record, replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.resources.oversized import OversizedRequest, idle_requests
from kschedx.diagnosis.resources.shortage import Shortage
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import MEMORY
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.workloads.operators import init_containers_following, operator_of_pod
from kschedx.model.cluster.workloads.ownership import Owner, is_one_per_node, rollable_owner
from kschedx.model.cluster.workloads.use import MEASURED_RESOURCES, ContainerUse
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.effect import StopCode
from kschedx.replay.simulate.experiment import WantedOutcome
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.dips import own_dip
from kschedx.rows.row import Label, Row


class _Oversized(Record):
    """A container's request, with the deepest cut that its use allows."""

    pod: Pod
    cut: LowerRequest
    use: ContainerUse
    needs_peak: bool
    """Whether the peak use must be known before a cut is proposed.

    That is so if a wrong cut could kill or throttle the container, and only one sample supports it.
    """


class UnusedRoom(Record):
    """The search for one Pending pod for which the nodes lack cpu or memory."""

    search: RemedySearch
    """The workload whose pod waits, with the fixes that have been found so far."""
    evidence: Evidence
    shortage: Shortage
    outcomes: OutcomeSimulator
    """The simulator for a neighbour's rollout, in the cluster as it is now."""

    def candidates(self) -> Iterator[Fix]:
        """Yield the smallest working cut of the pod's own request, and that of one neighbour.

        If there is neither, yield the advice to measure a workload whose peak use is unknown.
        """
        if self.shortage.resource not in MEASURED_RESOURCES:
            return
        if self._succeeds_cleanly(edits=(), pod=self.search.pod):
            return  # The workload gets its nodes without any cut.
        own_request = self._most_oversized_request(self.search.pod)
        own_fix = None
        if own_request and self._is_allowed(own_request) and not own_request.needs_peak:
            own_fix = self._find_fix(own_request)

        idle = [request for request in self._idle_requests_nearby() if self._is_allowed(request)]
        of_neighbours = (r for r in idle if not (r.needs_peak or self._is_own(r)))
        neighbour_fix = _least_disruptive(filter(None, map(self._find_fix, of_neighbours)))

        if own_fix:
            yield own_fix
        if neighbour_fix:
            yield neighbour_fix
        if not (own_fix or neighbour_fix):
            unproven = next((request for request in idle if request.needs_peak), None)
            if unproven:
                yield self._measure_peak_advice(unproven)

    def _most_oversized_request(self, pod: Pod) -> _Oversized | None:
        """Return the request of the pod's container that can spare the most; None if none can."""
        resource = self.shortage.resource
        cluster = self.search.cluster
        request = OversizedRequest.of(pod, resource, cluster)
        if request is None:
            return None
        cut = LowerRequest(
            resource,
            request.requested,
            request.least,
            request.container,
            copying_init_containers=init_containers_following(
                pod, request.container, cluster.snapshot
            ),
            keeps_limit=bool(operator_of_pod(pod, cluster.snapshot)),
            is_backed_by_usage=True,
        )
        return _Oversized(pod, cut, request.measured_usage, request.needs_peak)

    def _idle_requests_nearby(self) -> list[_Oversized]:
        """Return the oversized requests of running pods of which each alone could make room.

        The most oversized comes first. Only workloads that can be rolled out are considered.
        """
        requests = []
        for idle in idle_requests(
            self.shortage.resource, self.shortage.nodes_lacking_only_scarcest, self.evidence
        ):
            # A pod that only a simulation has made has no metrics, and no command can name it.
            if not idle.suffices or self.search.cluster.find_pod(idle.pod.key) is None:
                continue
            if not rollable_owner(idle.pod, self.evidence.snapshot):
                continue
            if request := self._most_oversized_request(idle.pod):
                requests.append(request)
        return requests

    def _is_own(self, request: _Oversized) -> bool:
        return self.evidence.workload_of(request.pod) == self.evidence.own_workload

    def _is_allowed(self, request: _Oversized) -> bool:
        """Return whether the rules for fixes permit this cut, so that it is worth simulating."""
        candidate = Fix(next(self._deepest_cuts(request)))
        return self.search.review.is_worth_simulating(candidate, with_details=False)

    def _deepest_cuts(self, request: _Oversized) -> Iterator[Edits]:
        """Yield the ways to make the deepest cut, each as a set of edits.

        A neighbour whose rollout must first add a pod gets a second way, with maxSurge 0.
        """
        workload = rollable_owner(request.pod, self.evidence.snapshot)
        if workload is None or self._is_own(request):
            yield (request.cut,)
            return
        edit = LowerOtherRequest(Owner.of(workload), request.pod.key, request.cut)
        yield (edit,)
        limits = workload.replica_limits
        must_add_pod_first = limits is not None and not limits.max_unavailable
        # If another object controls the workload, its strategy is not the user's to change.
        if must_add_pod_first and workload.metadata.controller is None:
            yield (_without_surge(edit, workload),)

    def _find_fix(self, request: _Oversized) -> Fix | None:
        """Return a fix with the smallest cut of this request that works; None if no cut does."""
        with Allowance(SearchKind.FIXES):  # limits the work that the simulations may cost
            for deepest in self._deepest_cuts(request):
                edits = self._deepest_admitted(deepest)
                if not self._is_enough(edits):
                    continue
                # `minimize_amounts` finds the mildest version of the edits that still passes a
                # test.
                if not self._only_moves_a_pod(edits):
                    return self._build_candidate(minimize_amounts(edits, self._is_enough), request)
                # A DaemonSet needs room on each of its nodes, which no move gives it.
                if is_one_per_node(self.search.pod) and self._frees_whole_pod(edits):
                    return self._build_candidate(
                        minimize_amounts(edits, self._frees_whole_pod), request
                    )
                self.search.review.reject(Fix(edits), ONLY_MOVES)
                return None
            self.search.review.reject(Fix(deepest), DOES_NOT_HELP)
        return None

    def _only_moves_a_pod(self, edits: Edits) -> bool:
        """Return whether a neighbour's rollout makes the room even if it cuts next to nothing.

        Its new pods then go to other nodes. The remedy that moves a pod does that without an edit.
        """
        edit = edits[0]
        if not isinstance(edit, LowerOtherRequest):
            return False
        token_cut = replace(edit.request_edit, after=edit.request_edit.before - 1)
        return self._is_enough((replace(edit, request_edit=token_cut),))

    def _frees_whole_pod(self, edits: Edits) -> bool:
        """Return whether a neighbour's cut works, and is as large as the waiting pod's request."""
        edit = edits[0]
        if not isinstance(edit, LowerOtherRequest):
            return False
        needed = self.evidence.attempt.pod.spec_requests.get(edit.request_edit.resource, 0)
        return edit.request_edit.before - edit.request_edit.after >= needed and self._is_enough(
            edits
        )

    def _deepest_admitted(self, deepest: Edits) -> Edits:
        """Return the deepest version of a cut that is not refused, as by a LimitRange's minimum.

        If every version is refused, return `deepest`.
        """
        if not self._is_refused(deepest):
            return deepest
        # The smallest cut comes first, so the allowed versions are followed by the refused ones.
        milder: list[Edits] = [(edit,) for edit in deepest[0].milder_versions()]
        allowed_count = bisect_left(milder, x=True, key=self._is_refused)
        return milder[allowed_count - 1] if allowed_count else deepest

    def _as_changed_workload(self, edits: Edits) -> tuple[Edits, Pod]:
        """Return the edits as the workload that they change sees them, with one of its pods.

        For a neighbour, that unwraps the `LowerOtherRequest`.
        """
        if isinstance(edit := edits[0], LowerOtherRequest):
            return edit.neighbour_edits, edit.neighbour_pod(self.evidence.snapshot)
        return edits, self.search.pod

    def _outcome(self, edits: Edits, pod: Pod) -> Outcome | None:
        """Simulate the edits, and return how far the workload of `pod` gets; None if unknown."""
        if pod is self.search.pod:
            return self.search.outcome(edits, WantedOutcome.WITHOUT_VICTIMS)
        return self.outcomes.outcome_of(edits, pod, WantedOutcome.WITHOUT_VICTIMS)

    def _is_refused(self, edits: Edits) -> bool:
        """Return whether the cut is forbidden, or the API server would refuse the new pods."""
        if forbidden_reason(*self._as_changed_workload(edits), self.search.cluster):
            return True
        outcome = self._outcome(*self._as_changed_workload(edits))
        return bool(outcome and outcome.stop and outcome.stop.code is StopCode.REFUSED)

    def _succeeds_cleanly(self, edits: Edits, pod: Pod) -> bool:
        """Return whether the workload of `pod` gets all its pods, with no eviction or new node."""
        outcome = self._outcome(edits, pod)
        if outcome is None or outcome.victims or outcome.added_nodes:
            return False
        return outcome.reaches_goal and outcome.stop is None

    def _is_enough(self, edits: Edits) -> bool:
        """Return whether the changed workload rolls out, and the waiting one gets its nodes."""
        rolls_out = not self._is_refused(edits) and self._succeeds_cleanly(
            *self._as_changed_workload(edits)
        )
        return rolls_out and self._succeeds_cleanly(edits, self.search.pod)

    def _build_candidate(self, edits: Edits, request: _Oversized) -> Fix:
        """Return the edits as a tested fix, with its commands and its warnings."""
        pod = self.search.pod
        check = self._peak_use_check(request)
        first, *rest = steps_for_edits(edits, pod, self.search.cluster)
        # The user should look at the real use before running any command.
        first = replace(
            first, confirm_command=check.command, look_for=check.look_for, is_check_first=True
        )
        fix = Fix(edits, Delivery((first, *rest)), notes=tuple(self._evidence_rows(request)))
        fix = self.search.simulate_fix(fix)
        if self._is_own(request):
            return fix

        if self._is_deeper_for_surge(edits):
            text = "a smaller cut would do, but its rollout needs room for an extra pod"
            fix = fix.with_rows(Row(Label.NOTE, text))
        # A dip is a temporary drop in the neighbour's number of Ready pods.
        rollout = self._outcome(*self._as_changed_workload(edits))
        dip = rollout and own_dip(rollout)
        if rollout and dip and fix.outcome:
            own = (effect for effect in rollout.effects if effect.workload == rollout.workload)
            effects = *fix.outcome.effects, *(replace(each, is_change_target=False) for each in own)
            fix = fix.with_trial(outcome=replace(fix.outcome, effects=effects))
            return fix.with_price(dips=(dip,))
        name = self.evidence.workload_of(request.pod)
        return fix.with_rows(Row(Label.HARM, f"replaces the pods of {name} in a rollout"))

    def _is_deeper_for_surge(self, edits: Edits) -> bool:
        """Return whether a smaller cut would do if the neighbour's rollout had no extra pod."""
        edit = edits[0]
        snapshot = self.evidence.snapshot
        if not isinstance(edit, LowerOtherRequest) or edit.strategy:
            return False  # The cut is in the pod's own workload, or comes with maxSurge 0 already.
        workload = rollable_owner(edit.neighbour_pod(snapshot), snapshot)
        milder = edit.milder_versions()  # The last one is the next smaller cut.
        if not (milder and workload and workload.replica_limits) or self._is_enough((milder[-1],)):
            return False
        return self._is_enough((_without_surge(milder[-1], workload),))

    def _measure_peak_advice(self, request: _Oversized) -> Fix:
        """Return the advice to measure a workload's peak use, as one sample is not proof enough."""
        resource = request.cut.resource
        check = self._peak_use_check(request)
        amount = self.evidence.display_unit(resource).format_with_noun(
            request.cut.before, needed=True
        )
        consequence = "killed" if resource == MEMORY else "throttled"
        step = reading_step(
            f"Find out whether {self.evidence.workload_of(request.pod)} needs its {amount}",
            check.command,
            Row(
                Label.UNSURE,
                f"{self._describe_sample(request)}. With too little, it may be {consequence}",
            ),
            look_for=check.look_for,
        )
        kind = request.cut.remedy if self._is_own(request) else RemedyKind.STOP_OTHER
        return Fix.of_manual_step(replace(step, remedy=kind))

    def _peak_use_check(self, request: _Oversized) -> checks.Check:
        return checks.peak_use(request.pod, request.cut.resource, self.evidence.snapshot)

    def _describe_sample(self, request: _Oversized) -> str:
        """Return a clause on the measured use, and on how little that measurement proves."""
        use = request.use
        used = self.evidence.display_unit(request.cut.resource).format_request_part(use.highest)
        used = f"up to {used} per pod" if use.running_pod_count > 1 else used
        text = f"it uses {used}, but that is one short sample"
        if use.measured_pods < use.running_pod_count:
            text += f" of {use.measured_pods} of its {use.running_pod_count} pods"
        return text

    def _evidence_rows(self, request: _Oversized) -> Iterator[Row]:
        """Yield the rows on what a cut rests on, and on what could make it wrong."""
        yield Row(Label.UNSURE, self._describe_sample(request))
        resource = request.cut.resource
        use = request.use
        if use.bounding_vpa:
            upper_bound = self.evidence.display_unit(resource).format_request_part(use.recommended)
            text = f"VerticalPodAutoscaler {use.bounding_vpa} recommends at most {upper_bound}"
            yield Row(Label.NOTE, text)
        # An HPA measures use as a share of the request, so a lower request can make it scale up.
        if not self.evidence.snapshot.was_read(HorizontalPodAutoscaler, request.pod.namespace):
            text = f"HorizontalPodAutoscalers were not read, and one on {resource} may add replicas"
            yield Row(Label.UNSURE, text)


def _least_disruptive(fixes: Iterable[Fix]) -> Fix | None:
    """Return the first fix whose rollout keeps all pods Ready; None if there are no fixes.

    Otherwise return the fix that takes the fewest workloads down completely.
    """
    with_dips = []
    for fix in fixes:
        if not fix.trial.price.dips:
            return fix
        with_dips.append(fix)
    return min(with_dips, key=lambda fix: fix.count_losses().down_workload_count, default=None)


def _without_surge(edit: LowerOtherRequest, workload: Workload) -> LowerOtherRequest:
    """Return the edit with maxSurge 0 and maxUnavailable 1, so that its rollout needs no room."""
    return replace(edit, strategy=SetStrategy(key_of(workload), 0, 1, workload.kind))
