"""The base class of the rules of `kschedx check`, and the context that each rule receives."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Collection, Iterator, Mapping, Sequence
from enum import IntEnum, auto
from typing import TYPE_CHECKING, ClassVar

from kschedx.api.optional import LOCAL_QUEUE, QUEUE_LABEL
from kschedx.api.served_kinds import served_kinds
from kschedx.api.validation import InvalidField
from kschedx.base.record import Record, cached_property
from kschedx.check.applied import Applied
from kschedx.check.delivery import UncheckedInput
from kschedx.check.findings import Finding, Severity
from kschedx.check.new_pods import NewPods
from kschedx.check.next_rollout import NextRolloutProblem, next_rollout_problems
from kschedx.check.refusals import unserved
from kschedx.check.rollouts import RolloutProblem, Simulate, rollout_problems
from kschedx.cluster.references import ObjectName
from kschedx.risks.risk import RiskCode
from kschedx.snapshot.kinds import KUEUE

if TYPE_CHECKING:
    from kschedx.check.kueue_jobs import KueueJobs
    from kschedx.check.volcano_jobs import JobOutcome


class RuleScope(IntEnum):
    """The part of a change that a rule checks. Rules run in this order."""

    POD_CREATION = auto()
    PLACEMENT = auto()
    ROLLOUT = auto()
    OTHER = auto()


class CheckRule(ABC):
    """One kind of finding, with the logic that finds it."""

    code: ClassVar[str]
    """The public name of the rule, in kebab-case. It never changes."""
    severity: ClassVar[Severity]
    """The severity of the findings, unless the settings give another one."""
    summary: ClassVar[str]
    """A short title of the rule, for SARIF."""
    description: ClassVar[str]
    """The text of the rule's row in docs/ci.md."""
    risk: ClassVar[RiskCode] = RiskCode.STUCK
    """The risk that a finding stands for, unless it `leaves_unchecked`."""
    of_several: ClassVar[str] = "have the same problem"
    """What the headline says when several objects break this rule.

    For example, "are not checked" gives the headline "3 objects are not checked".
    """
    scope: ClassVar[RuleScope] = RuleScope.OTHER
    """The part of the change that the rule checks.

    Rules with the scope POD_CREATION or PLACEMENT also check the pods of Helm and Argo CD hooks.
    """
    stops_pods: ClassVar[bool] = False
    """Whether a finding of this rule means that some pods of the workload do not run.

    A rule that sets this must not read `CheckContext.next_rollouts`. That property runs such rules
    to learn which workloads to skip, so reading it would cause a cycle.
    """
    leaves_unchecked: ClassVar[bool] = False
    """Whether a finding means that its object was not checked."""
    puts_at_risk: ClassVar[bool] = False
    """Whether a finding means that a tool that waits for the workload may wait forever."""
    recurs: ClassVar[bool] = False
    """Whether each apply does the harm anew, so that the same finding in the base is no excuse."""

    @abstractmethod
    def find(self, context: CheckContext) -> Iterator[Finding]:
        """Yield the findings of this rule. The caller adds their places and severities."""


class CheckContext(Record, dict=True):
    """The input of all rules. An analysis that several rules need runs once, on first use."""

    applied: Applied
    simulate: Simulate
    rules: Sequence[CheckRule]
    unchecked_input: UncheckedInput = UncheckedInput()
    node_loss: bool = False
    version_assumed: bool = False
    suspected: Collection[ObjectName] = ()
    """In the check of a base: the workloads whose budgets count although nothing changes."""

    def findings(self) -> Iterator[Finding]:
        for rule in self.rules:
            yield from self._stopping_findings[rule] if rule.stops_pods else rule.find(self)

    @cached_property
    def new_pods(self) -> NewPods:
        return NewPods(self.applied.for_new_pods)

    @cached_property
    def rollouts(self) -> Sequence[RolloutProblem]:
        """The rollouts of changed workloads that stop, may stop, wait, do harm or are unknown."""
        return [each for each in self.all_rollouts if each.is_problem]

    @cached_property
    def all_rollouts(self) -> Sequence[RolloutProblem]:
        """All rollouts that are not proved to be harmless."""
        return list(rollout_problems(self.applied, self.simulate))

    @cached_property
    def next_rollouts(self) -> Sequence[NextRolloutProblem]:
        """The workloads whose pods run after this change, but whose next rollout may stop."""
        stuck = {f.object for findings in self._stopping_findings.values() for f in findings}
        return list(next_rollout_problems(self.applied, self.simulate, stuck))

    def unserved(self, *, certain: bool) -> Iterator[tuple[ObjectName, InvalidField]]:
        """Yield the manifests that are not served, or else those for which the release decides."""
        delivery = self.applied.delivery
        for name, refused in unserved(delivery):
            manifest = delivery.manifests.documents[name.parts]
            is_open = (
                self.version_assumed and (manifest.api_version, manifest.kind) in served_kinds()
            )
            if is_open != certain:
                yield name, refused

    @cached_property
    def volcano_jobs(self) -> Sequence[JobOutcome]:
        if not (jobs := self.applied.delivery.manifests.new_volcano_jobs(self.applied.before)):
            return ()
        from kschedx.check.volcano_jobs import schedule_new_jobs

        return schedule_new_jobs(jobs, self.applied)

    @cached_property
    def kueue(self) -> KueueJobs | None:
        """Kueue's decisions about the workloads; None if nothing shows that Kueue has a part."""
        applied = self.applied
        unread = not applied.before.read(
            LOCAL_QUEUE.if_loaded
        )  # Kueue's webhook may then suspend it
        items = (t.workload for t in applied.targets if t.workload)
        labelled = any(QUEUE_LABEL in w.metadata.labels and (unread or w.suspended) for w in items)
        if not labelled and not any(
            applied.with_non_workloads.all(kind.type_if_loaded) for kind in KUEUE
        ):
            return None
        from kschedx.check.kueue_jobs import replay_kueue_jobs

        return replay_kueue_jobs(applied)

    @cached_property
    def _stopping_findings(self) -> Mapping[CheckRule, list[Finding]]:
        return {rule: list(rule.find(self)) for rule in self.rules if rule.stops_pods}
