"""The reports of `kschedx try`, `simulate-failure`, `--each`, and `max`."""

from typing import Final

from kschedx.advice.fix import Fix, fix_by_number
from kschedx.base.errors import KschedxError
from kschedx.base.published import Hidden, NodeNames, published
from kschedx.base.record import Record
from kschedx.base.words import Paragraph, as_sentence, join_few_names
from kschedx.changes.scenarios.rollout.report import Search
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.blamed_part import BlamedPart
from kschedx.changes.verdicts.fragility import Fragility
from kschedx.changes.verdicts.risk import ChangeOutcome, Risk, Verdict
from kschedx.model.cluster.references import ObjectName
from kschedx.output.reports.drain import DrainReport
from kschedx.output.reports.simulation import SimulationReport
from kschedx.output.reports.upgrade import RolloutReport
from kschedx.replay.simulate.effect import Effect, LastingLoss, lasting_losses

_MAX_IN_FULL: Final = 4
_MAX_BLOCKERS_IN_FULL: Final = 25


class WhatIfReport(SimulationReport, kw_only=True):
    """The base class of the reports on a user's own question."""

    outcome: ChangeOutcome
    fixes: tuple[Fix, ...] = ()
    """The changes that help, if they are made beforehand."""
    heading: Hidden[str] = "What to do beforehand"
    assumptions: tuple[str, ...] = ()
    search: Search | None = None
    """The orders of events that were simulated; null if the parts of the report say that."""

    @property
    def footer(self) -> str:
        """The report's last line, which names the scheduler and the limits of the simulation."""
        limits = self.search.caveats if self.search else ()
        return " ".join((f"Simulated with {self.scheduler_name}.", *limits))

    @property
    def basis(self) -> list[Paragraph]:
        """What the simulation assumes, and the orders of events that it has tried."""
        searched = [("Simulated", self.search.message)] if self.search else []
        return [*(("Assumed", text) for text in self.assumptions), *searched]

    def fix(self, number: int) -> Fix:
        """Return the fix with this number. Raises KschedxError if there is none."""
        return fix_by_number(self.fixes, number)


class TriedCommand(Record):
    """One command of a script. Its values are left out, as they may be secret."""

    line: int
    verb: str
    """The words after the program, such as "rollout restart"."""
    objects: tuple[ObjectName, ...]
    """The objects that it changes, or waits for."""
    outcome: ChangeOutcome | None
    """How the command itself ends; null if bash does not run it."""
    program: str = "kubectl"
    """It is "helm" for a command of Helm."""

    @published
    def message(self) -> str:
        """The command and its outcome, in one line."""
        words = " ".join(filter(None, (self.verb, join_few_names(list(map(str, self.objects))))))
        return f"line {self.line}, {words}: {self.outcome or 'not reached'}"


class ScriptReport(WhatIfReport, kw_only=True):
    """What a kubectl command, or a script of them, would do."""

    commands: tuple[TriedCommand, ...]
    undone: tuple[str, ...] = ()
    """Clauses on the autoscalers, deploy tools and operators that would undo a command."""
    blamed: tuple[BlamedPart, ...] = ()
    """The fewest parts of the change without which its worst risk is gone; empty if unknown."""
    rollout: RolloutReport | None = None
    """The script's rollout with the worst outcome; null if it starts none."""
    drain: DrainReport | None = None
    """The script's drains, up to the first that gets stuck; null if it has none."""
    error: Hidden[KschedxError | None] = None
    """The refusal, if the script changes nothing because of it."""


class FailureReport(WhatIfReport, kw_only=True):
    """What the failure of some nodes would do."""

    nodes: tuple[str, ...]
    out_of_service: bool
    """Whether somebody sets the taint out-of-service on the nodes."""
    down: tuple[ObjectName, ...] = ()
    """The workloads that end with no Ready pod in the least favourable order of events."""
    broken_budgets: tuple[str, ...] = ()
    """The PodDisruptionBudgets that have too few Ready pods in the end, in that order."""


class NodeCase(Record):
    """The drain or the failure of one node, or of the nodes with one value of a label."""

    name: str
    """The node, or the value."""
    nodes: NodeNames
    outcome: ChangeOutcome
    cause: str
    """Why it gets stuck or fails, or else its worst harm; empty if there is none."""
    effects: tuple[Effect, ...]
    assessment: Assessment
    domain: str = ""
    """What the value is a name of, such as "zone"; empty for a node."""

    @published
    def harmed(self) -> tuple[LastingLoss, ...]:
        """The workloads that lose Ready pods for good."""
        return lasting_losses(self.effects)


class FragileWorkload(Record):
    """The worst that any one drain or failure does to a workload."""

    fragility: Fragility
    risk: Risk
    """The risk in the first of `cases`. It has no workload if it is that of the control plane."""
    cases: tuple[str, ...]
    """The names of the cases that are as bad for it."""
    domain: str = ""
    """What they are names of, such as "zone"; empty for nodes."""
    option: Fix | None = None
    """The first fix. It is null if there is none, and for all but the worst workloads."""


class NodeCaseList(WhatIfReport, kw_only=True):
    """The answer for `--each`. Its `effects` are the worst on each workload in any case."""

    cases: tuple[NodeCase, ...]
    """The result of each case, the worst first."""
    label: str = ""
    """The label whose values fail in turn; empty if each case is one node."""
    workloads: tuple[FragileWorkload, ...] = ()
    """The workloads that some case harms, or that block a drain, the worst first."""
    missing_flags: tuple[str, ...] = ()
    """The flags of kubectl drain that `cases` lack, and with which `workloads` was found."""
    leading_verdict: Hidden[Verdict | None] = None
    """The verdict that the message begins with, if that is not the refusal for `missing_flags`."""
    noun: Hidden[str] = "loss"
    """What happens to the nodes: "loss" or "drain"."""

    @property
    def shown_in_full(self) -> list[FragileWorkload]:
        """The workloads that get a cause and a fix: all that block, and the worst others."""
        serious = [each for each in self.workloads if each.fragility.needs_action]
        blocking = sum(each.fragility is Fragility.BLOCKS for each in serious)
        return serious[: min(max(_MAX_IN_FULL, blocking + 2), _MAX_BLOCKERS_IN_FULL)]

    @published
    def message(self) -> str:
        """The worst verdict, and what the cases do to the workloads."""
        return f"{(self.leading_verdict or self.assessment.verdict).word}: {self.prediction}."


class Limit(Record):
    """The most that works, and why one step more does not. Both were simulated."""

    most: str | None
    """A number of replicas or a quantity; null if none works."""
    failing: str | None
    """The next step; null if the search has ended at its own limit."""
    reason: str = ""


class MaximumReport(WhatIfReport, kw_only=True):
    """The most replicas or the largest request. Effects and risks are those of `completing`."""

    workload: ObjectName
    resource: str
    """It is "replicas", "cpu" or "memory"."""
    current: str
    harmless: Limit
    """The most that completes, and evicts nothing."""
    completing: Limit
    """The most that completes."""

    @published
    def message(self) -> str:
        """The two figures in one sentence, or why there is none."""
        if self.completing.most is None:
            return self.assessment.text(self.prediction)
        return as_sentence(self.prediction)
