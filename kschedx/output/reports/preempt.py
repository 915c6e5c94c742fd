"""The report of `kschedx preempt`, which answers "would evicting other pods let this pod run?".

The report extends the "dry run", the test for one pod. The `outcome` comes from a longer simulation
of all waiting pods of the workload. The "verdict" is the opening answer, such as "Yes: ..." or "No:
...". The fields and `@published` properties appear in JSON, except for the `Hidden` fields.

Two inherited fields decide much. `winners` are the best nodes that the pod fits without evictions,
and `held` has the reasons why the scheduler does not even try the pod. An `Outcome` counts the pods
that were `waiting` and those that it has `placed`. If it is `not_checked`, it may differ from the
cluster, and the verdict does not rest on its counts.
"""

from collections.abc import Iterator, Sequence

from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes, fix_by_number
from kschedx.base.words import (
    as_sentence_keeping_names,
    format_count,
    inflect,
    join_few_names,
    join_names,
)
from kschedx.diagnosis.forecasts.higher_priority import describe_class
from kschedx.diagnosis.history.change import RecentChange
from kschedx.diagnosis.reported.placement import Nomination
from kschedx.diagnosis.topic import Topic, TopicParagraph
from kschedx.model.cluster.wording.names import relative_name
from kschedx.output.markers import Hidden, published
from kschedx.output.reports.admission import AdmissionExplanation, QuotaHolder
from kschedx.output.reports.candidates import Shortlist
from kschedx.output.reports.gang_preemption import GangPreemption, GangResult
from kschedx.output.reports.preempt_dry_run import PreemptionDryRun
from kschedx.output.reports.preempt_sentences import (
    describe_permanent_harm,
    describe_progress,
    describe_victim_count,
)
from kschedx.output.reports.rejected_nodes import (
    rejected_node_paragraphs,
)
from kschedx.output.reports.report import not_replayed_clause
from kschedx.output.reports.victim_table import VictimTable
from kschedx.output.reports.victims import HigherPriority, RecordedVictim
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.row import Row


class PreemptReport(PreemptionDryRun, kw_only=True):
    """A report on whether evicting pods of lower priority lets a pod be scheduled."""

    diagnosis: str = ""
    """The reason why the pod fits no node, as `why` words it; empty if the pod fits."""
    changes: tuple[RecentChange, ...] = ()
    """The recent changes that keep the pod from fitting a node; empty if none stands out."""
    admission: AdmissionExplanation | None = None
    """Kueue's decision, if the pod or its workload waits for admission; otherwise null.

    Kueue then decides whom to evict. If no pod exists yet, `pod` has the name of the workload.
    """
    gang: GangPreemption | None = None
    """Volcano's decision, if the pod is Volcano's; otherwise null.

    `evicted` and `nominated` are then for the whole gang, and priorities are those of PodGroups. If
    no pod waits, `pod` has the name of the PodGroup.
    """
    priority_class: str = ""
    """The pod's PriorityClass, or the one that is assumed; empty if it has none.

    It is also empty if no class has the value of --priority.
    """
    is_class_assumed: bool = False
    """Whether the priority comes from the option --priority-class or --priority."""
    outcome: Outcome | None = None
    """How far the pod's whole workload gets with `priorityClass`; null if that was not simulated.

    It has the victims of all waiting pods. The other fields describe the dry run for one pod.
    """
    victim_table: VictimTable = VictimTable()
    """The pods that are evicted for all waiting pods, at `higherPriority` if that is set."""
    higher_priority: HigherPriority | None = None
    """The lowest priority with which the pod would preempt; null unless it needs a higher one."""
    no_priority_helps: bool = False
    """Whether the pod would not preempt even with the highest priority that users may give it."""
    recorded_victims: tuple[RecordedVictim, ...] | None = None
    """The workloads whose pods the workload asked about has preempted, as events record it.

    Null if that workload has a Pending pod. Without one, `pod` has the name of the workload, which
    is empty if none was asked about. Only the rollout of an assumed class is then simulated.
    """
    bystander_effects: Hidden[tuple[Effect, ...]] = ()
    """The effects on other workloads that would lack pods after the evictions."""
    nomination: Nomination | None = None
    """The node for which the pod has preempted others already; null if there is none."""
    fixes: Fixes | None = None
    """What to do next; null if the pod fits, or if no search for fixes was made."""
    rows: tuple[Row, ...] = ()
    """The facts that decide, and what the evictions do besides."""
    rows_in_table: Hidden[tuple[Row, ...]] = ()
    """The rows of the fix with this priority that only repeat `victim_table`."""
    outlook: tuple[str, ...] = ()
    """A sentence on what happens if nobody acts; empty if unknown, or if a class is assumed."""
    needs_system_class: Hidden[bool] = False
    """Whether the pod would preempt only with a priority that is reserved for the system."""
    partner: Hidden[str] = ""
    """The workload that the pod's affinity needs, if preemption fails by evicting that too."""
    helps_only_some: Hidden[bool] = False
    """Whether this pod gets a node, while other waiting pods of its workload may not."""
    outcome_of_evictions: Hidden[Outcome | None] = None
    """The simulation in which the evictions happen; None if there is none."""
    is_under_way: Hidden[bool] = False
    """Whether the pod has a `nomination`, and waits for the pods that it has preempted to stop."""
    obstacle_is_diagnosis: Hidden[bool] = False
    """Whether evictions fail for the same reason that `diagnosis` gives for the Pending pod."""

    @property
    def solved(self) -> bool:
        """Whether all waiting pods get a node, either now or after evictions."""
        if self.gang is not None:
            return self.gang.is_solved
        if self.admission is not None:
            return bool(self.admission.evicts) or not self.admission.finding
        return not self.has_pending_pod or (self.gets_node and not self.helps_only_some)

    @property
    def has_pending_pod(self) -> bool:
        """Whether there is a pod to replay. A pod that the user has named counts as Pending."""
        if self.gang is not None:
            return self.gang.result is not GangResult.NOT_WAITING
        return self.recorded_victims is None

    def fix(self, number: int) -> Fix:
        """Return the fix with this number. Raises KschedxError if there is none."""
        return fix_by_number(self.fixes.items if self.fixes else (), number)

    @published
    def message(self) -> str:
        """The verdict, whose first sentence has the answer, such as "Yes" or "Not needed"."""
        if self.gang is not None:
            assumption = f"with {self._assumed_class}" if self.is_class_assumed else ""
            return self.gang.verdict(len(self.evicted), assumption)
        if self.admission is not None:
            return self._verdict_for_kueue(self.admission)
        if self.recorded_victims is not None:
            return self._verdict_without_pending_pod(self.recorded_victims)
        if verdict := self._verdict_without_dry_run():
            return verdict
        return self._verdict_with_node() if self.gets_node else self._verdict_without_node()

    @property
    def _subject(self) -> str:
        """The subject of the verdict: the workload, or else the pod."""
        return str(self.workload or f"pod {self.pod.key}")

    def _verdict_without_pending_pod(self, victims: Sequence[RecordedVictim]) -> str:
        if self.workload is None:
            where = f" in namespace {self.pod.namespace}" if self.pod.namespace else ""
            return f"Not needed: no pod{where} waits for a node."
        state = f"{self._subject} has no Pending pod"
        if self.is_class_assumed:
            return f"Not needed now: {state}. {self._describe_rollout_of_class()}"
        if not victims:
            return f"{state}, and kschedx found no record that it has preempted one."
        pods = format_count(sum(victim.preempted_count for victim in victims), "pod")
        names = join_few_names([victim.workload.key for victim in victims])
        return f"{state}, and has preempted {pods} of {names}."

    def _describe_rollout_of_class(self) -> str:
        """Return sentences on what the assumed class does to a workload whose pods all run."""
        outcome = self.outcome
        if outcome is None or not outcome.replaces_pods:
            return f"Only its future pods would get {self._assumed_class}."
        rollout = f"the rollout that gives it {self._assumed_class}"
        if outcome.not_checked:
            return f"It is not known whom {rollout} would evict."
        evicted = outcome.preemptions.victims_by_order.count
        victims = describe_victim_count(evicted.min, evicted.max)
        return self._with_permanent_harm(f"In {rollout}, {victims}.")

    def _with_permanent_harm(self, sentence: str) -> str:
        """Return the sentence, and another on the workloads that do not recover, if any."""
        harm = describe_permanent_harm(
            self.outcome_of_evictions, self.bystander_effects, self.victim_table
        )
        return f"{sentence} {harm}".rstrip()

    def _verdict_without_dry_run(self) -> str:
        """Return the verdict if something other than the dry run decides it; otherwise ""."""
        if self.held or self.error or not self.node_count:
            return f"No: preemption cannot help {self._subject}, as {self.diagnosis}."
        if self.not_checked:
            return f"Not known: some rules for {self._subject} could not be checked."
        nomination = self.nomination if self.is_under_way else None
        # `fits_after` says whether the pod fits its nominated node once the victims are gone. If it
        # does not, but the dry run finds a node, the verdict comes from the dry run instead.
        if nomination is not None and (nomination.fits_after or not self.gets_node):
            count = len(nomination.victims)
            pods = format_count(count, "pod")
            has_preempted = f"{self._subject} has preempted {pods} on {nomination.node}"
            if not nomination.fits_after:
                return f"No: {has_preempted}, but that is not enough."
            return f"Yes: {has_preempted}, and waits for {inflect(count, 'it', 'them')} to stop."
        if self.may_lack_blocking_pods:
            return (
                f"Not known: the scheduler finds other pods in the way of {self._subject}, "
                "and the input lacks some pods."
            )
        if not self.eligible:
            return self._verdict_if_ineligible()
        if self.undecided_by:
            not_replayed = not_replayed_clause(self.undecided_by)
            return f"Not known: {not_replayed}, and may reject {self._subject}."
        return ""

    def _verdict_if_ineligible(self) -> str:
        """Return the verdict if the pod may not preempt, with what another class would do."""
        reason = f"because of {self.ineligible_cause}"
        if self.never_preempts and self.priority_class:
            reason = f"as PriorityClass {self.priority_class} has preemptionPolicy Never"
        verdict = f"No: {self._subject} may not preempt, {reason}."
        if (higher := self.higher_priority) is None:
            return verdict
        return f"{verdict} With {higher.priority_text}, {self._describe_result()}"

    def _verdict_with_node(self) -> str:
        """Return the verdict if the pod gets a node in the dry run, with or without evictions."""
        outcome = self._checked_outcome
        # This pod may fit as it is, while other pods of its workload still have to evict.
        # `harm.most` is the largest number of victims in any simulated order of events.
        if self.winners and not (outcome and outcome.may_preempt) and not self.helps_only_some:
            assumed = f"with {self._assumed_class}, " if self.is_class_assumed else ""
            return f"Not needed: {assumed}{self._subject} {self.dry_run_result}."
        answer = self._answer if outcome is None or outcome.may_preempt or self.nominated else "No"
        assumed = f", with {self._assumed_class}" if self.is_class_assumed else ""
        return f"{answer}{assumed}: {self._describe_result()}"

    @property
    def _checked_outcome(self) -> Outcome | None:
        """The simulation with the evictions; None if there is none whose counts can be trusted."""
        outcome = self.outcome_of_evictions
        return None if outcome is None or outcome.not_checked else outcome

    @property
    def _answer(self) -> str:
        """Whether the evictions get the waiting pods a node, such as "Yes" or "Only in part"."""
        outcome = self._checked_outcome
        if outcome is None or outcome.placed >= outcome.waiting:
            return "Yes"
        # `best_case` is the outcome of the most favourable order of events.
        if not outcome.best_case.placed:
            return "No"
        return "Only in part" if outcome.best_case.placed < outcome.waiting else "Perhaps"

    def _describe_result(self) -> str:
        """Return who gets a node, how many pods are evicted, and who does not recover."""
        if (outcome := self._checked_outcome) is None:
            count = len(self.victim_table.pods)
            progress = f"pod {self.pod.key} gets a node"
            victims = describe_victim_count(count, count)
        else:
            progress = describe_progress(outcome, self._subject)
            evicted = outcome.preemptions.victims_by_order.count
            victims = describe_victim_count(evicted.min, evicted.max)
        return self._with_permanent_harm(f"{progress}, and {victims}.")

    def _verdict_without_node(self) -> str:
        """Return the verdict if the dry run finds no node."""
        if not self.enabled:
            return f"No: {self._subject} cannot preempt, as the scheduler's profile disables that."
        if self.no_priority_helps and not self.needs_system_class:
            scope = "" if self.too_small_resources else " at any priority"
            obstacle = self._describe_obstacle()
            return f"No: preemption cannot help {self._subject}{scope}, as {obstacle}."
        if self.is_class_assumed:
            priority = f"with {self._assumed_class}"
        else:
            priority = f"at its priority, {self._priority_text}"
        cannot_evict = f"No: {self._subject} cannot evict anything {priority}."
        if (higher := self.higher_priority) is None:
            return f"{cannot_evict} {as_sentence_keeping_names(self._describe_obstacle())}"
        result = self._describe_result()
        if self.is_class_assumed or self._answer == "No":
            return f"{cannot_evict} With {higher.priority_text}, {result}"
        too_low = f"A priority of {self.pod.priority} is too low"
        return f"{too_low}, but with {higher.priority_text}, {result}"

    @property
    def _assumed_class(self) -> str:
        return describe_class(self.priority_class, self.pod.priority)

    def _verdict_for_kueue(self, admission: AdmissionExplanation) -> str:
        """Return the verdict for a job that waits for Kueue, which then decides whom to evict."""
        name = admission.subject or admission.workloads[0]
        if admission.evicts:
            victims = join_few_names([self._holder_name(holder) for holder in admission.evicts])
            has_evicted = admission.diagnosis.code == "victims-not-leaving"
            evicts = "has evicted" if has_evicted else "would evict"
            return f"Yes: Kueue {evicts} {victims} for {name}."
        if not admission.replayed_with or admission.diagnosis.code == "admission-not-checked":
            return f"Not known: {admission.message}"
        is_blocked = admission.finding
        answer = "No" if is_blocked else "Not needed"
        return f"{answer}: Kueue would evict nothing for {name}, as {admission.diagnosis.reason}."

    @property
    def _priority_text(self) -> str:
        value = self.pod.priority
        return f"{self.priority_class} ({value})" if self.priority_class else str(value)

    def _holder_name(self, holder: QuotaHolder) -> str:
        """Return the holder's kind and name. The namespace is left out if it is the pod's."""
        owner = holder.owner
        name = relative_name(f"{owner.namespace}/{owner.name}", self.pod.namespace)
        return f"{owner.kind} {name}"

    @property
    def evicted_workloads(self) -> tuple[tuple[str, str, str], ...]:
        """The priority, name and ClusterQueue of each workload that Kueue evicts."""
        victims = self.admission.evicts if self.admission is not None else ()
        return tuple(
            (str(victim.priority), self._holder_name(victim), victim.cluster_queue)
            for victim in victims
        )

    def _describe_obstacle(self) -> str:
        """Return why preemption does not help, such as "no pod on n1 has a lower priority".

        Only the nodes in `usable_nodes` count, such as those that the pod's node selector allows.
        """
        usable = set(self.usable_nodes)
        if self.partner:
            return f"its pod affinity needs {self.partner}, which preemption would evict too"
        if self.too_small_resources:
            return (
                "the nodes with pods of lower priority have too little "
                f"{join_names(self.too_small_resources)} for it, even when empty"
            )
        if self.obstacle_is_diagnosis:
            return self.diagnosis
        if any(usable.intersection(group.nodes) for group in self.still_rejected):
            return "it would not fit even without all pods of lower priority"
        if nodes := [name for name in self.nothing_to_evict if name in usable]:
            where = (
                f"in {self.usable_nodes_text}"
                if self.usable_nodes_text and len(nodes) > 1
                else _on_nodes(nodes)
            )
            return f"no pod {where} has a lower priority"
        return self.diagnosis

    def dry_run_paragraphs(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs on the nodes that were tried, and on why evictions do not help there."""
        if self.gang is not None:
            yield from self.gang.paragraphs
            return
        if self.unchecked:
            yield Topic.NOT_CHECKED, "; ".join(cause.message for cause in self.unchecked)
        may_preempt = self.eligible and self.node_count and self.has_pending_pod
        if self.winners or self.held or self.not_checked or not may_preempt:
            return  # there was no dry run
        yield (
            Topic.TRIED,
            f"{len(self.tried)} of {format_count(self.node_count, 'node')}, without the pods of "
            f"priority below {self.pod.priority}",
        )
        yield from rejected_node_paragraphs(Topic.NO_HELP, "", self.not_helpful)
        if self.nothing_to_evict:
            verb = inflect(len(self.nothing_to_evict), "has", "have")
            yield (
                Topic.NO_VICTIMS,
                f"{join_names(self.nothing_to_evict)} {verb} no pods of lower priority",
            )
        yield from rejected_node_paragraphs(Topic.STILL_REJECTED, "even then ", self.still_rejected)

    def consequence_paragraphs(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs on why the node was chosen, what happens next, and what is uncertain."""
        if self.gang is not None:  # The table of victims and the rows have said it all.
            return
        if self.decided_by:
            yield Topic.DECIDED_BY, self.decided_by
        elif len(self.candidates) == 1:
            yield Topic.DECIDED_BY, "there is only one candidate"
        yield from self._tie_paragraphs()
        # `evicted` is for one pod, so it tells the whole story only if no other pod waits.
        if self.outcome is None or self.outcome.waiting <= 1:
            yield from ((Topic.THEN, pod.message) for pod in self.evicted)
        if self.candidates and not self.budgets_read:
            yield Topic.BUDGETS, "not read, so the real scheduler may choose another node"
        if self.shortlist is not None:
            yield Topic.SHORTLIST, self._describe_shortlist(self.shortlist)
        if self.scheduler_message:
            yield Topic.SCHEDULER, self.scheduler_message
        yield from self.ignored_field_paragraphs()
        if self.undecided_by:
            yield Topic.NOT_REPLAYED, ", ".join(self.undecided_by)
        minor_plugins = [name for name in self.not_modelled if name not in self.undecided_by]
        if minor_plugins:
            yield (
                Topic.NOT_REPLAYED,
                f"{', '.join(minor_plugins)}: {self._describe_plugin_influence()}",
            )

    def _tie_paragraphs(self) -> Iterator[TopicParagraph]:
        """Yield paragraphs on equally good nodes and victims, among which the choice is open."""
        if len(self.nominated) > 1:
            yield Topic.TIE, "by every criterion; the scheduler picks any of them"
        equivalent_victims = self.candidates[0].equals if self.candidates else ()
        if equivalent_victims:
            names = join_names([pod.key for pod in equivalent_victims])
            yield Topic.OPEN, f"{names} may be evicted instead: equal priority and start time"

    def _describe_shortlist(self, shortlist: Shortlist) -> str:
        limit = f"the scheduler compares only {shortlist.size} candidates, from a random start"
        best_nodes = set(self.nominated)
        other_nodes = [name for name in shortlist.may_nominate if name not in best_nodes]
        if other_nodes:
            return f"{limit}, so it may choose {join_names(other_nodes, 'or')} instead"
        best = "one of these" if len(self.nominated) > 1 else self.nominated[0]
        return f"{limit}, but always finds {best}"

    def _describe_plugin_influence(self) -> str:
        """Return a phrase on how plugins that kschedx does not replay could change the result."""
        if self.nominated:
            return "may affect what happens after the evictions, not who is evicted"
        if len(self.winners) > 1:
            return "may affect which of these nodes is chosen"
        return "does not affect this answer"


def _on_nodes(nodes: Sequence[str]) -> str:
    """Return "on n1" for one node, or words such as "on the 3 nodes that it may use"."""
    return f"on the {len(nodes)} nodes that it may use" if len(nodes) > 1 else f"on {nodes[0]}"
