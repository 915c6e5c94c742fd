"""Proposes to lower an oversized request, the pod's own or a neighbour's, where use is known."""

from bisect import bisect_left
from collections.abc import Iterable, Iterator
from itertools import islice

from kschedx.advice.candidate import Candidate, steps_for_edits
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import reading_step
from kschedx.advice.edits.other_request import LowerOtherRequest
from kschedx.advice.edits.resources import LowerRequest
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.harm import forbidden_reason
from kschedx.advice.kubectl import checks
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.amounts import least
from kschedx.advice.trials.fix_rule import DOES_NOT_HELP, ONLY_MOVES
from kschedx.advice.trials.incident import Incident
from kschedx.advice.trials.outcomes import Outcomes
from kschedx.base.record import Record, replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.resources.oversized import OversizedRequest, idle_requests
from kschedx.diagnosis.explain.resources.shortage import Shortage
from kschedx.diagnosis.rows.naming import Naming
from kschedx.diagnosis.rows.outcomes import Dip
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import MEMORY
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.operators import followers_of, operator_of_pod
from kschedx.model.cluster.ownership import Owner, is_one_per_node, rollable_owner
from kschedx.model.cluster.use import MEASURED, ContainerUse
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.experiment import Wanted
from kschedx.replay.simulate.outcome import Outcome, StopCode


class _Oversized(Record):
    """A container's request, with the deepest cut that its use allows."""

    pod: Pod
    cut: LowerRequest
    use: ContainerUse
    needs_peak: bool
    """Whether a wrong cut could kill or throttle it, and only a sample speaks for one."""


class UnusedRoom(Record):
    """The proposer for one pod for which nodes lack cpu or memory."""

    incident: Incident
    evidence: Evidence
    shortage: Shortage
    outcomes: Outcomes
    """What simulates the rollout of a neighbour, in the cluster as it is."""

    def candidates(self) -> Iterator[Candidate]:
        """Yield the least cut of its own request and of a neighbour's, or else whom to look at."""
        if self.shortage.resource not in MEASURED or self._is_clean((), self.incident.pod):
            return
        own = self._oversized(self.incident.pod)
        fixes = [self._fix(own)] if own and self._is_allowed(own) and not own.needs_peak else []
        holders = list(filter(self._is_allowed, self._holders()))
        others = (each for each in holders if not (each.needs_peak or self._is_own(each)))
        fixes.append(_least_disruptive(filter(None, map(self._fix, others))))
        yield from filter(None, fixes)
        if not any(fixes):
            yield from islice((self._question(each) for each in holders if each.needs_peak), 1)

    def _oversized(self, pod: Pod) -> _Oversized | None:
        """Return the pod's container that can spare the most."""
        resource = self.shortage.resource
        cluster = self.incident.cluster
        request = OversizedRequest.of(pod, resource, cluster)
        if request is None:
            return None
        cut = LowerRequest(
            resource,
            request.requested,
            request.least,
            request.container,
            followers=followers_of(pod, request.container, cluster.snapshot),
            keeps_limit=bool(operator_of_pod(pod, cluster.snapshot)),
            is_unused=True,
        )
        return _Oversized(pod, cut, request.use, request.needs_peak)

    def _holders(self) -> list[_Oversized]:
        """Return the workloads of the In use row that can be rolled out, the idlest first."""
        idle = idle_requests(self.shortage.resource, self.shortage.near_nodes, self.evidence)
        pods = (each.pod for each in idle if each.suffices)
        # A pod that only a simulation has made has no use, and no command can name it.
        real = (pod for pod in pods if self.incident.cluster.find(pod.key) is not None)
        rollable = (pod for pod in real if rollable_owner(pod, self.evidence.snapshot))
        return list(filter(None, map(self._oversized, rollable)))

    def _is_own(self, found: _Oversized) -> bool:
        return self.evidence.workload_of(found.pod) == self.evidence.own_workload

    def _is_allowed(self, found: _Oversized) -> bool:
        candidate = Candidate(next(self._ways(found)))
        return self.incident.review.is_worth_simulating(candidate, with_details=False)

    def _ways(self, found: _Oversized) -> Iterator[Edits]:
        """Yield the deepest cut, and for a neighbour also with a rollout that needs no room."""
        item = rollable_owner(found.pod, self.evidence.snapshot)
        if item is None or self._is_own(found):
            yield (found.cut,)
            return
        edit = LowerOtherRequest(Owner.of(item), found.pod.key, found.cut)
        yield (edit,)
        limits = item.replica_limits
        if limits and not limits.max_unavailable and item.metadata.controller is None:
            yield (_without_surge(edit, item),)

    def _fix(self, found: _Oversized) -> Candidate | None:
        with Allowance(SearchKind.FIXES):
            for deepest in self._ways(found):
                edits = self._admitted(deepest)
                if not self._is_enough(edits):
                    continue
                if not self._only_moves_a_pod(edits):
                    return self._candidate(least(edits, self._is_enough), found)
                # A DaemonSet needs room on each of its nodes, which no move gives it.
                if is_one_per_node(self.incident.pod) and self._frees_whole_pod(edits):
                    return self._candidate(least(edits, self._frees_whole_pod), found)
                self.incident.review.reject(Candidate(edits), ONLY_MOVES)
                return None
            self.incident.review.reject(Candidate(deepest), DOES_NOT_HELP)
        return None

    def _only_moves_a_pod(self, edits: Edits) -> bool:
        """Return whether a neighbour's rollout makes the room even if it cuts next to nothing.

        Its new pods then go to other nodes. The remedy that moves a pod does that without an edit.
        """
        edit = edits[0]
        if not isinstance(edit, LowerOtherRequest):
            return False
        token_cut = replace(edit.cut, after=edit.cut.before - 1)
        return self._is_enough((replace(edit, cut=token_cut),))

    def _frees_whole_pod(self, edits: Edits) -> bool:
        """Return whether a neighbour's cut works, and is as large as the waiting pod's request."""
        edit = edits[0]
        if not isinstance(edit, LowerOtherRequest):
            return False
        needed = self.evidence.attempt.pod.spec_requests.get(edit.cut.resource, 0)
        return edit.cut.before - edit.cut.after >= needed and self._is_enough(edits)

    def _admitted(self, deepest: Edits) -> Edits:
        """Return the deepest version that nothing refuses, such as the minimum of a LimitRange."""
        if not self._is_refused(deepest):
            return deepest
        milder: list[Edits] = [(each,) for each in deepest[0].milder()]
        count = bisect_left(milder, x=True, key=self._is_refused)
        return milder[count - 1] if count else deepest

    def _as_own(self, edits: Edits) -> tuple[Edits, Pod]:
        """Return the edits as the changed workload sees them, with one of its pods."""
        if isinstance(edit := edits[0], LowerOtherRequest):
            return edit.parts, edit.pod_in(self.evidence.snapshot)
        return edits, self.incident.pod

    def _outcome(self, edits: Edits, pod: Pod) -> Outcome | None:
        if pod is self.incident.pod:
            return self.incident.outcome(edits, Wanted.WITHOUT_VICTIMS)
        return self.outcomes.of(edits, pod, Wanted.WITHOUT_VICTIMS)

    def _is_refused(self, edits: Edits) -> bool:
        if forbidden_reason(*self._as_own(edits), self.incident.cluster):
            return True
        outcome = self._outcome(*self._as_own(edits))
        return bool(outcome and outcome.stop and outcome.stop.code is StopCode.REFUSED)

    def _is_clean(self, edits: Edits, pod: Pod) -> bool:
        """Return whether the pod's workload gets all its pods, with no victim and no new node."""
        outcome = self._outcome(edits, pod)
        if outcome is None or outcome.victims or outcome.added_nodes:
            return False
        return outcome.reaches_goal and outcome.stop is None

    def _is_enough(self, edits: Edits) -> bool:
        """Return whether the changed workload rolls out, and the waiting one gets its nodes."""
        rolls_out = not self._is_refused(edits) and self._is_clean(*self._as_own(edits))
        return rolls_out and self._is_clean(edits, self.incident.pod)

    def _candidate(self, edits: Edits, found: _Oversized) -> Candidate:
        pod = self.incident.pod
        check = self._check(found)
        first, *rest = steps_for_edits(edits, pod, self.incident.cluster)
        first = replace(first, confirm=check.command, look_for=check.look_for, is_check_first=True)
        fix = Candidate(edits, steps=(first, *rest), notes=tuple(self._basis(found)))
        fix = self.incident.tested(fix)
        if self._is_own(found):
            return fix
        if self._is_deeper_for_surge(edits):
            text = "a smaller cut would do, but its rollout needs room for an extra pod"
            fix = fix.with_rows(Row(Label.NOTE, text))
        rollout = self._outcome(*self._as_own(edits))
        if rollout and (dip := Dip.of(rollout, Naming(self.incident.cluster, pod.namespace))):
            return replace(fix, dips=(dip,)).with_rows(dip.row)
        name = self.evidence.workload_of(found.pod)
        return fix.with_rows(Row(Label.HARM, f"replaces the pods of {name} in a rollout"))

    def _is_deeper_for_surge(self, edits: Edits) -> bool:
        """Return whether a neighbour could keep more if its rollout had no extra pod."""
        edit = edits[0]
        snapshot = self.evidence.snapshot
        if not isinstance(edit, LowerOtherRequest) or edit.strategy:
            return False
        item = rollable_owner(edit.pod_in(snapshot), snapshot)
        milder = edit.milder()
        if not (milder and item and item.replica_limits) or self._is_enough((milder[-1],)):
            return False
        return self._is_enough((_without_surge(milder[-1], item),))

    def _question(self, found: _Oversized) -> Candidate:
        """Name a workload whose request only its peak could show to be too high."""
        resource = found.cut.resource
        check = self._check(found)
        request = self.evidence.unit(resource).amount(found.cut.before, needed=True)
        fate = "killed" if resource == MEMORY else "throttled"
        step = reading_step(
            f"Find out whether {self.evidence.workload_of(found.pod)} needs its {request}",
            check.command,
            Row(Label.UNSURE, f"{self._sample(found)}. With too little, it may be {fate}"),
            look_for=check.look_for,
        )
        kind = found.cut.remedy if self._is_own(found) else RemedyKind.STOP_OTHER
        return Candidate.of_manual_step(replace(step, remedy=kind))

    def _check(self, found: _Oversized) -> checks.Check:
        return checks.peak_use(found.pod, found.cut.resource, self.evidence.snapshot)

    def _sample(self, found: _Oversized) -> str:
        use = found.use
        used = self.evidence.unit(found.cut.resource).part(use.highest)
        used = f"up to {used} per pod" if use.running > 1 else used
        text = f"it uses {used}, but that is one short sample"
        if use.witnesses < use.running:
            text += f" of {use.witnesses} of its {use.running} pods"
        return text

    def _basis(self, found: _Oversized) -> Iterator[Row]:
        yield Row(Label.UNSURE, self._sample(found))
        resource = found.cut.resource
        use = found.use
        if use.bounded_by:
            most = self.evidence.unit(resource).part(use.recommended)
            text = f"VerticalPodAutoscaler {use.bounded_by} recommends at most {most}"
            yield Row(Label.NOTE, text)
        if not self.evidence.snapshot.read(HorizontalPodAutoscaler, found.pod.namespace):
            text = f"HorizontalPodAutoscalers were not read, and one on {resource} may add replicas"
            yield Row(Label.UNSURE, text)


def _least_disruptive(fixes: Iterable[Candidate]) -> Candidate | None:
    """Return the first fix whose rollout keeps all pods Ready, or else one that keeps any."""
    with_dips = []
    for fix in fixes:
        if not fix.dips:
            return fix
        with_dips.append(fix)
    return min(with_dips, key=lambda fix: fix.losses().down, default=None)


def _without_surge(edit: LowerOtherRequest, item: Workload) -> LowerOtherRequest:
    return replace(edit, strategy=SetStrategy(key_of(item), 0, 1, item.kind))
