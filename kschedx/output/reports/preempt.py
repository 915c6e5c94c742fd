"""The report of `kschedx preempt`, with the dry run of preemption on each node."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.fix import Fix, Fixes, fix_by_number
from kschedx.base.published import Hidden, NodeNames, published
from kschedx.base.record import Record
from kschedx.base.words import (
    begin_sentence,
    best_names,
    format_count,
    format_range,
    inflect,
    join_few_names,
    join_names,
)
from kschedx.diagnosis.explain.history.change import RecentChange
from kschedx.diagnosis.explain.rejections.blockers import ReportedCause, causes_of, unchecked_causes
from kschedx.diagnosis.explain.reported.placement import Nomination
from kschedx.diagnosis.explain.topic import Topic, TopicParagraph
from kschedx.diagnosis.rows.outcomes import scheduled_pods
from kschedx.diagnosis.rows.row import Row, in_label_order
from kschedx.model.cluster.names import relative_name
from kschedx.model.cluster.references import ObjectName, PodReference
from kschedx.output.reports.admission import AdmissionExplanation, QuotaHolder
from kschedx.output.reports.candidates import RankedCandidate, Shortlist, may_nominate
from kschedx.output.reports.report import PodReport, not_replayed
from kschedx.output.reports.victims import EvictedPod, HigherPriority, RecordedVictim
from kschedx.replay.engine.attempt import Attempt, Preemption
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.room import NO_DEVICES_CODE
from kschedx.replay.engine.traces import NodeTrace
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.outcome import Outcome

COMPARISON: Final = "Compared from left to right; the first difference decides"
CRITERIA: Final = ("PDB violations", "top priority", "sum, each + 2^31", "pods", "latest start")
_MAX_GROUPS: Final = 6


class RejectedNodes(Record):
    """Nodes that reject the pod for the same causes."""

    nodes: NodeNames
    causes: tuple[ReportedCause, ...]
    """The reasons why these nodes reject the pod.

    Details, such as the free amount of a resource, describe only the first of the nodes.
    """

    @property
    def text(self) -> str:
        """The causes as text, such as "needs 3 cpu, 1 of 1 free on n1"."""
        causes = "; ".join(cause.message for cause in self.causes)
        return f"{causes} on {self.nodes[0]}" if len(self.nodes) > 1 else causes


class PreemptReport(PodReport, kw_only=True):
    """A report on whether evicting pods of lower priority lets a pod be scheduled."""

    not_checked: bool = False
    """True if it is unknown whether evictions are needed.

    That happens when kschedx could not check one of the scheduling rules.
    """
    enabled: bool = True
    """Whether the scheduler's profile has preemption enabled."""
    eligible: bool = True
    """Whether the pod is allowed to preempt other pods."""
    ineligible_reason: str = ""
    """The scheduler's reason why the pod may not preempt other pods."""
    ineligible_cause: Hidden[str] = ""
    tried: NodeNames = ()
    """Nodes on which evictions were tried."""
    not_helpful: tuple[RejectedNodes, ...] = ()
    """The nodes where no eviction can help, grouped by cause. The largest group comes first."""
    nothing_to_evict: NodeNames = ()
    """Nodes without any pod of lower priority."""
    still_rejected: tuple[RejectedNodes, ...] = ()
    """Nodes that would reject the pod even after all pods of lower priority were evicted."""
    candidates: tuple[RankedCandidate, ...] = ()
    """The nodes where the pod would fit after evictions, the best first."""
    nominated: NodeNames = ()
    """The node that the scheduler would nominate for the pod.

    Several nodes are listed if they are equally good candidates.
    """
    decided_by: str = ""
    """The criterion that selected the best candidate; empty if there was no choice."""
    evicted: tuple[EvictedPod, ...] = ()
    """The pods that would be evicted for this one pod, and what happens to each afterwards.

    If `nominated` lists several nodes, these are the pods on the first of them.
    """
    shortlist: Shortlist | None = None
    """The limit on how many candidate nodes the real scheduler compares; null without a limit."""
    budgets_read: bool = True
    """Whether disruption budgets were read. If not, the real ranking may differ."""
    undecided_by: tuple[str, ...] = ()
    """The plugins that kschedx does not replay and that could change the answer.

    They are also listed in `notModelled`.
    """

    diagnosis: str = ""
    """The reason why the pod fits no node, as `why` words it; empty if the pod fits."""
    changes: tuple[RecentChange, ...] = ()
    """The recent changes that are to blame for that; empty if none stands out."""
    admission: AdmissionExplanation | None = None
    """Kueue's decision, if the pod or its workload waits for admission; otherwise null.

    Kueue then decides whom to evict. If no pod exists yet, `pod` has the name of the workload.
    """
    priority_class: str = ""
    """The pod's PriorityClass, or the one that is assumed; empty if it has none."""
    is_class_assumed: bool = False
    """Whether `priorityClass` is that of --priority-class."""
    outcome: Outcome | None = None
    """How far the pod's whole workload gets with `priorityClass`; null if that was not simulated.

    It has the victims of all waiting pods. The other fields describe the dry run for one pod.
    """
    higher_priority: HigherPriority | None = None
    """The lowest priority with which the pod would preempt; null unless it needs a higher one."""
    no_priority_helps: bool = False
    """Whether the pod would not preempt even with the highest priority that users may give it."""
    recorded_victims: tuple[RecordedVictim, ...] | None = None
    """The workloads whose pods it has preempted, as events record; null if it has a Pending pod.

    Without a Pending pod, nothing is replayed, and `pod` has the name of the workload.
    """
    left_short: Hidden[tuple[Effect, ...]] = ()
    """The effects on the workloads to which the evictions would move the problem."""
    nomination: Nomination | None = None
    """The node for which the pod has preempted others already; null if there is none."""
    fixes: Fixes | None = None
    """What to do next; null if the pod fits, or if no search for fixes was made."""
    rows: tuple[Row, ...] = ()
    """The facts that decide, and the victims at the pod's own priority."""
    priority_rows: Hidden[tuple[Row, ...]] = ()
    """The victims at an assumed or a higher priority. The fix for that priority has them too."""
    outlook: tuple[str, ...] = ()
    """A sentence on what happens if nobody acts; empty if unknown, or if a class is assumed."""
    needs_system_class: Hidden[bool] = False
    """Whether the pod would preempt only with a priority that is reserved for the system."""
    workload: Hidden[ObjectName | None] = None
    """The pod's workload; None if the verdict names the pod itself."""
    partner: Hidden[str] = ""
    """The workload that the pod's affinity needs, if preemption fails as it would evict that."""
    too_small: Hidden[tuple[str, ...]] = ()
    """The resources of which all nodes with possible victims have too little, even when empty."""
    place: Hidden[str] = ""
    """The pools of `usable`, such as "pool general"; empty in a small cluster."""
    error: Hidden[str] = ""
    """The error with which the scheduler gives up on the pod; empty if there is none."""
    usable: Hidden[tuple[str, ...]] = ()
    """The nodes that the pod's fixed rules allow, or else those that come closest."""

    @property
    def solved(self) -> bool:
        """Whether all waiting pods get a node, either now or after evictions."""
        if self.admission is not None:
            return bool(self.admission.evicts) or not self.admission.finding
        return not self.has_pending_pod or (self._gets_node and not self.helps_only_some)

    @property
    def has_pending_pod(self) -> bool:
        """Whether there is a pod to replay. A pod that the user has named counts as Pending."""
        return self.recorded_victims is None

    @property
    def _gets_node(self) -> bool:
        return bool(self.winners or (self.nominated and self.enabled)) and not self.undecided_by

    @property
    def helps_only_some(self) -> bool:
        """Whether this pod gets a node, and others of its workload may not."""
        outcome = self.outcome if self._gets_node else None
        return outcome is not None and not outcome.not_checked and outcome.placed < outcome.waiting

    @property
    def outcome_of_evictions(self) -> Outcome | None:
        """The outcome that has the victims, if need be that of a higher priority."""
        if self.higher_priority is not None:
            return self.higher_priority.outcome
        return self.outcome if self._gets_node or self.under_way else None

    @property
    def under_way(self) -> Nomination | None:
        """The pod's nomination, if it waits for the pods that it has preempted to stop."""
        return self.nomination if self.nomination and self.nomination.victims else None

    @property
    def may_need_priority(self) -> bool:
        """Whether the pod gets no node, and it is known what another priority would change."""
        is_unknown = self.not_checked or self.undecided_by or self.error or not self.enabled
        return not (self.winners or self.nominated or self.held or self.under_way or is_unknown)

    @property
    def victims(self) -> tuple[EvictedPod, ...]:
        """The victims of the dry run for one pod, if need be with a higher priority."""
        return self.higher_priority.evicted if self.higher_priority else self.evicted

    def fix(self, number: int) -> Fix:
        """Return the fix with this number. Raises KschedxError if there is none."""
        return fix_by_number(self.fixes.items if self.fixes else (), number)

    @published
    def message(self) -> str:
        """The verdict, whose first sentence has the answer, such as "Yes" or "Not needed"."""
        if self.admission is not None:
            return self._about_kueue(self.admission)
        if self.recorded_victims is not None:
            return self._without_pending_pod(self.recorded_victims)
        return self._if_not_tried() or (self._if_it_fits() if self._gets_node else self._if_not())

    @property
    def _subject(self) -> str:
        return str(self.workload or f"pod {self.pod.key}")

    def _without_pending_pod(self, victims: Sequence[RecordedVictim]) -> str:
        state = f"{self._subject} has no Pending pod"
        if not victims:
            return f"{state}, and kschedx found no record that it has preempted one."
        pods = format_count(sum(victim.preempted_count for victim in victims), "pod")
        names = join_few_names([victim.workload.key for victim in victims])
        return f"{state}, and has preempted {pods} of {names}."

    @property
    def _moved_problem(self) -> str:
        """Words such as "the outage to shop/cart", for the workloads of `left_short`."""
        down = [effect for effect in self.left_short if effect.ends_down]
        others = [effect for effect in self.left_short if not effect.ends_down]
        names = join_few_names([effect.workload.key for effect in (*down, *others)])
        return f"the {'outage' if down else 'shortage'} to {names}"

    @property
    def _surely_moves_problem(self) -> bool:
        """Whether a victim stays without a node in every order of events."""
        outcome = self.outcome_of_evictions
        has_pending = outcome is not None and outcome.harm.fewest_pending > 0
        return has_pending or any(effect.is_surely_short for effect in self.left_short)

    def _if_not_tried(self) -> str:
        """Return the verdict if no dry run decides; otherwise ""."""
        if self.held or self.error or not self.node_count:
            return f"No: preemption cannot help {self._subject}, as {self.diagnosis}."
        if self.not_checked:
            return f"Not known: some rules for {self._subject} could not be checked."
        if (waits := self.under_way) is not None and (waits.fits_after or not self._gets_node):
            count = len(waits.victims)
            has = f"{self._subject} has preempted {format_count(count, 'pod')} on {waits.node}"
            if not waits.fits_after:
                return f"No: {has}, but that is not enough."
            return f"Yes: {has}, and waits for {inflect(count, 'it', 'them')} to stop."
        if not self.eligible:
            return f"No: {self._subject} may not preempt, because of {self.ineligible_cause}."
        if self.undecided_by:
            return f"Not known: {not_replayed(self.undecided_by)}, and may reject {self._subject}."
        return ""

    def _if_it_fits(self) -> str:
        """Return the verdict if the pod gets a node in the dry run, with or without evictions."""
        assumed = f"with PriorityClass {self._priority}, " if self.is_class_assumed else ""
        subject = f"{assumed}{self._subject}"
        outcome = self.outcome if self.outcome and not self.outcome.not_checked else None
        if self.winners and not (outcome and outcome.harm.most):
            if outcome and self.helps_only_some:
                return f"No: {subject} would evict nothing, and {_progress(outcome)}."
            return f"Not needed: {subject} {self.dry_run_result}."
        if outcome is None:
            return f"Yes: {subject} {self.dry_run_result}."
        evicts = f"{subject} would evict {_victim_count(outcome, self.nominated)}"
        if not self.helps_only_some:
            is_plain = outcome.waiting <= 1 and outcome.harm.most
            result = evicts if is_plain else f"{evicts}, and {_progress(outcome)}"
            return f"{self._with_price('Yes')}: {result}."
        if not outcome.best.placed:
            return f"No: {evicts}, but {_progress(outcome)}."
        answer = "Only in part" if outcome.best.placed < outcome.waiting else "Perhaps"
        return f"{self._with_price(answer)}: {evicts}, and {_progress(outcome)}."

    def _with_price(self, answer: str) -> str:
        """Return an answer such as "Yes", and say so if the evictions move the problem."""
        if not self.left_short:
            return answer
        moves = "moves" if self._surely_moves_problem else "may move"
        return f"{answer}, but that {moves} {self._moved_problem}"

    def _if_not(self) -> str:
        """Return the verdict if the dry run finds no node."""
        if not self.enabled:
            return f"No: {self._subject} cannot preempt, as the scheduler's profile disables that."
        if self.no_priority_helps and not self.needs_system_class:
            scope = "" if self.too_small else " at any priority"
            return f"No: preemption cannot help {self._subject}{scope}, as {self._obstacle()}."
        at = "with PriorityClass" if self.is_class_assumed else "at its priority,"
        cannot = f"{self._subject} cannot evict anything {at} {self._priority}"
        higher = self.higher_priority
        fixes = self.fixes.items if self.fixes else ()
        if higher and self.left_short:
            moves = "would only move" if self._surely_moves_problem else "may only move"
            return f"A higher priority {moves} {self._moved_problem}. {begin_sentence(cannot)}"
        offered = (fix for fix in fixes if not fix.is_detail)
        if higher and any(isinstance(fix.edits[0], RaisePriority) for fix in offered):
            return f"Only with a higher priority: {cannot}. With {higher.words} it could."
        return f"No: {cannot}. {begin_sentence(self._obstacle())}"

    def _about_kueue(self, queued: AdmissionExplanation) -> str:
        name = queued.subject or queued.workloads[0]
        if queued.evicts:
            victims = join_few_names([self._holder(each) for each in queued.evicts])
            has_evicted = queued.diagnosis.code == "victims-not-leaving"
            evicts = "has evicted" if has_evicted else "would evict"
            return f"Yes: Kueue {evicts} {victims} for {name}."
        if not queued.replayed_with or queued.diagnosis.code == "admission-not-checked":
            return f"Not known: {queued.message}"
        answer = "No" if queued.finding else "Not needed"
        return f"{answer}: Kueue would evict nothing for {name}, as {queued.diagnosis.reason}."

    @property
    def _priority(self) -> str:
        value = self.pod.priority
        return f"{self.priority_class} ({value})" if self.priority_class else str(value)

    def _holder(self, holder: QuotaHolder) -> str:
        owner = holder.owner
        return f"{owner.kind} {self._name(f'{owner.namespace}/{owner.name}')}"

    @property
    def evicted_workloads(self) -> tuple[tuple[str, str, str], ...]:
        """The priority, name and ClusterQueue of each workload that Kueue evicts."""
        victims = self.admission.evicts if self.admission is not None else ()
        return tuple((str(v.priority), self._holder(v), v.cluster_queue) for v in victims)

    def figures(self, candidate: RankedCandidate) -> tuple[str, ...]:
        """Return a candidate's value for each of the `CRITERIA`."""
        violations = str(candidate.violations) if self.budgets_read else "not known"
        numbers = candidate.highest_priority, candidate.priority_sum, len(candidate.victims)
        return violations, *map(str, numbers), candidate.started or "not known"

    @property
    def obstacle_is_diagnosis(self) -> bool:
        """Whether evictions fail for the very reason for which the pod has no node."""
        has_other = self.needs_system_class or self.partner or self.too_small
        return self.no_priority_helps and not has_other

    def _obstacle(self) -> str:
        """Return why preemption does not help, such as "no pod on n1 has a lower priority".

        Only the nodes in `usable` count, such as those that the pod's node selector allows.
        """
        usable = set(self.usable)
        if self.partner:
            return f"its pod affinity needs {self.partner}, which preemption would evict too"
        if self.too_small:
            lack = f"too little {join_names(self.too_small)} for it, even when empty"
            return f"the nodes with pods of lower priority have {lack}"
        if self.obstacle_is_diagnosis:
            return self.diagnosis
        if any(usable.intersection(group.nodes) for group in self.still_rejected):
            return "it would not fit even without all pods of lower priority"
        if nodes := [name for name in self.nothing_to_evict if name in usable]:
            where = f"in {self.place}" if self.place and nodes[1:] else _on_nodes(nodes)
            return f"no pod {where} has a lower priority"
        return self.diagnosis

    @property
    def dry_run_result(self) -> str:
        """What the dry run finds for the one pod, such as "would evict 2 pods on n1"."""
        if self.winners:
            fits = "would fit" if self.on_node else "fits"
            return f"{fits} {best_names(self.winners)} without preemption"
        if not self.nominated:
            return "would fit no node, even with preemption"
        pods = format_count(len(self.candidates[0].victims), "pod")
        return f"would evict {pods} on {best_names(self.nominated)}"

    def _name(self, key: str) -> str:
        return relative_name(key, self.pod.namespace)

    @published
    def story(self) -> tuple[str, ...]:
        """The rows as plain lines, with those on an assumed or a higher priority."""
        return tuple(
            row.statement.text for row in in_label_order((*self.rows, *self.priority_rows))
        )

    @property
    def dry_run_budgets(self) -> tuple[str, ...]:
        """The disruption budgets that the evictions for one pod break."""
        if self.higher_priority is not None:
            return self.higher_priority.budgets_violated
        victims = (victim for best in self.candidates[:1] for victim in best.victims)
        return tuple(sorted({key for each in victims for key in each.budgets_violated}))

    def dry_run(self) -> Iterator[TopicParagraph]:
        if self.unchecked:
            yield Topic.NOT_CHECKED, "; ".join(cause.message for cause in self.unchecked)
        if self.winners or self.held or self.not_checked or not (self.eligible and self.node_count):
            return
        if not self.has_pending_pod:
            return
        yield (
            Topic.TRIED,
            f"{len(self.tried)} of {format_count(self.node_count, 'node')}, without the pods of "
            f"priority below {self.pod.priority}",
        )
        yield from _groups(Topic.NO_HELP, "", self.not_helpful)
        if self.nothing_to_evict:
            verb = inflect(len(self.nothing_to_evict), "has", "have")
            yield (
                Topic.NO_VICTIMS,
                f"{join_names(self.nothing_to_evict)} {verb} no pods of lower priority",
            )
        yield from _groups(Topic.STILL_REJECTED, "even then ", self.still_rejected)

    def consequences(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs on why the node was chosen, what happens next, and what is uncertain."""
        if self.decided_by:
            yield Topic.DECIDED_BY, self.decided_by
        elif len(self.candidates) == 1:
            yield Topic.DECIDED_BY, "there is only one candidate"
        yield from self._ties()
        for pod in self.evicted if self.outcome is None or self.outcome.waiting <= 1 else ():
            yield Topic.THEN, pod.message
        if self.candidates and not self.budgets_read:
            yield (
                Topic.BUDGETS,
                "not read, so the real scheduler may choose another node",
            )
        if self.shortlist is not None:
            yield Topic.SHORTLIST, self._about_shortlist(self.shortlist)
        if self.scheduler_message:
            yield Topic.SCHEDULER, self.scheduler_message
        yield from self.ignored_field_paragraphs()
        if self.undecided_by:
            yield Topic.NOT_REPLAYED, ", ".join(self.undecided_by)
        others = [name for name in self.not_modelled if name not in self.undecided_by]
        if others:
            yield Topic.NOT_REPLAYED, f"{', '.join(others)}: {self._influence()}"

    def _ties(self) -> Iterator[TopicParagraph]:
        if len(self.nominated) > 1:
            yield Topic.TIE, "by every criterion; the scheduler picks any of them"
        equals = self.candidates[0].equals if self.candidates else ()
        if equals:
            names = join_names([pod.key for pod in equals])
            yield Topic.OPEN, f"{names} may be evicted instead: equal priority and start time"

    def _about_shortlist(self, shortlist: Shortlist) -> str:
        stops = f"the scheduler compares only {shortlist.size} candidates, from a random start"
        best = set(self.nominated)
        others = [name for name in shortlist.may_nominate if name not in best]
        if others:
            return f"{stops}, so it may choose {join_names(others, 'or')} instead"
        same = "one of these" if len(self.nominated) > 1 else self.nominated[0]
        return f"{stops}, but always finds {same}"

    def _influence(self) -> str:
        """Return a phrase on how plugins that kschedx does not replay could change the result."""
        if self.nominated:
            return "may affect what happens after the evictions, not who is evicted"
        if len(self.winners) > 1:
            return "may affect which of these nodes is chosen"
        return "does not affect this answer"


def _on_nodes(nodes: Sequence[str]) -> str:
    return f"on the {len(nodes)} nodes that it may use" if nodes[1:] else f"on {nodes[0]}"


def _victim_count(outcome: Outcome, nominated: Sequence[str]) -> str:
    """Return words such as "2 or 3 pods", with the node if it is the same in every order."""
    harm = outcome.harm
    nodes = outcome.victim_nodes
    if not harm.most:
        return "no running pod"
    pods = format_range(harm.fewest, harm.most, format_count(harm.most, "pod"))
    is_one_node = len(nodes) == 1 and outcome.harm_range is None and not outcome.evicted_instead
    if is_one_node and nodes[0] in nominated:  # the scheduler may choose any of these
        return f"{pods} on {best_names(nominated)}"
    return f"{pods} on {nodes[0]}" if is_one_node else pods


def _progress(outcome: Outcome) -> str:
    is_futile = outcome.waiting and not outcome.best.placed
    return "no waiting pod is scheduled" if is_futile else scheduled_pods(outcome)


def _groups(
    heading: Topic, before: str, groups: Sequence[RejectedNodes]
) -> Iterator[TopicParagraph]:
    for group in groups[:_MAX_GROUPS]:
        yield heading, f"{join_names(group.nodes)}: {before}{group.text}"
    left = sum(len(group.nodes) for group in groups[_MAX_GROUPS:])
    if left:
        yield heading, f"and {format_count(left, 'more node')}"


def dry_run_report(
    attempt: Attempt,
    *,
    version_assumed: bool,
    not_modelled: tuple[str, ...],
    evicted: tuple[EvictedPod, ...],
    budgets_read: bool,
) -> PreemptReport:
    """Build the part of the report that one scheduling attempt gives.

    The report lists no evictions if the pod already fits a node or could not be checked.
    """
    preemption = attempt.preemption
    dry_run = preemption or Preemption(eligible=True, undecided_by=attempt.may_reject)
    rejection = attempt.held if preemption is None else attempt.prefilter
    ranked = [
        RankedCandidate.of(candidate, chosen=candidate.node in dry_run.best)
        for candidate in dry_run.candidates.values()
    ]
    ranked.sort(key=lambda candidate: (*(-figure for figure in candidate.rank), candidate.node))
    shortlist = None
    if dry_run.max_candidates is not None:
        names = may_nominate(dry_run.tried_nodes, ranked, dry_run.max_candidates)
        shortlist = Shortlist(dry_run.max_candidates, len(dry_run.tried_nodes), names)
    return PreemptReport(
        scheduler=attempt.scheduler,
        version_assumed=version_assumed,
        pod=PodReference.of(attempt.pod.pod),
        node_count=attempt.node_count,
        winners=attempt.winners,
        held=causes_of([rejection]) if rejection is not None else (),
        unchecked=unchecked_causes(attempt) if preemption is None else (),
        not_modelled=not_modelled,
        unknown_fields=attempt.unknown_fields,
        scheduler_message=attempt.message,
        error=attempt.error if preemption is None else "",
        not_checked=preemption is None and attempt.outcome is FilterResult.NOT_CHECKED,
        enabled=dry_run.enabled,
        eligible=dry_run.eligible,
        ineligible_reason=dry_run.ineligible_reason,
        ineligible_cause=dry_run.ineligible_cause,
        tried=dry_run.tried_nodes,
        not_helpful=_group_by_causes(
            attempt.traces[name] for name in dry_run.not_helpful if name in attempt.traces
        )
        if rejection is None
        else (),
        nothing_to_evict=dry_run.no_victims,
        still_rejected=_group_by_causes(dry_run.still_rejected.values()),
        candidates=tuple(ranked),
        nominated=dry_run.best,
        decided_by=dry_run.decided_by,
        evicted=evicted,
        shortlist=shortlist,
        budgets_read=budgets_read,
        undecided_by=dry_run.undecided_by,
    )


def _group_by_causes(traces: Iterable[NodeTrace]) -> tuple[RejectedNodes, ...]:
    """Group the nodes that reject the pod for the same causes, the largest group first."""
    groups: dict[object, tuple[list[str], tuple[ReportedCause, ...]]] = {}
    for trace in traces:
        causes = causes_of(trace.verdicts)
        # Different problems with devices stay apart.
        key = tuple((c.code, c.subject, c.code == NO_DEVICES_CODE and c.message) for c in causes)
        groups.setdefault(key, ([], causes))[0].append(trace.node)
    rejected = [RejectedNodes(tuple(nodes), causes) for nodes, causes in groups.values()]
    return tuple(sorted(rejected, key=lambda group: (-len(group.nodes), group.nodes)))
