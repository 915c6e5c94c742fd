"""The reports that answer a user's "what if" questions.

- `ScriptReport`, for `kschedx try`: what would this kubectl command or script do?
- `FailureReport`, for `simulate-failure`: what if these nodes fail?
- `NodeCaseList`, for `--each`: what if any one node or zone is drained or fails? Each is a "case".
- `MaximumReport`, for `max`: how many replicas, or how large a request, would still work?

The fields and `@published` properties appear in JSON, except for the `Hidden` fields.
"""

from typing import Annotated, Final

from kschedx.advice.fix import Fix
from kschedx.advice.fixes import fix_by_number
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record
from kschedx.base.words import as_sentence, as_sentence_keeping_names, inflect, join_few_names
from kschedx.changes.scenarios.rollout.report import Search
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.blamed_part import BlamedPart
from kschedx.changes.verdicts.fragility import Fragility
from kschedx.changes.verdicts.risk import ChangeOutcome, Risk, Verdict
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.output.markers import Hidden, NodeNames, published
from kschedx.output.reports.drain import DrainReport
from kschedx.output.reports.outcome_words import WhatIfOutcome
from kschedx.output.reports.simulation import SimulationReport
from kschedx.output.reports.upgrade import RolloutReport
from kschedx.replay.simulate.effect import Effect

_USUALLY_SHOWN_IN_FULL: Final = 4
_MAX_SHOWN_IN_FULL: Final = 25


class BrokenWorkload(Record):
    """A workload that is stuck or lacks pods before the commands, and its state after them."""

    workload: ObjectName
    recovers: bool
    """Whether it gets all its pods in every simulated order of events."""
    reason: str
    """How the workload recovers, or why it stays stuck."""
    depends_on_timing: bool = False
    """Whether it recovers in some orders of events, and stays stuck in others."""

    @published
    def message(self) -> str:
        """The workload's state after the commands, in one or two sentences."""
        return self.describe(str(self.workload))

    def describe(self, subject: str) -> str:
        """Return `message` with another subject, such as "It"."""
        if self.recovers:
            return f"{subject} recovers: {self.reason}."
        state = "may stay stuck, depending on timing" if self.depends_on_timing else "stays stuck"
        return f"{subject} {state}. {as_sentence_keeping_names(self.reason)}"


class WhatIfReport(SimulationReport, kw_only=True):
    """The base class of the reports on a "what if" question."""

    outcome: Annotated[ChangeOutcome, WhatIfOutcome]
    fixes: tuple[Fix, ...] = ()
    """The changes that help, if they are made beforehand."""
    heading: Hidden[str] = "What to do beforehand"
    """The heading above the fixes."""
    assumptions: tuple[str, ...] = ()
    search: Search | None = None
    """The orders of events that were simulated; null if the report's parts have their own."""

    @property
    def footer(self) -> str:
        """The report's last line, which names the scheduler and the limits of the simulation."""
        limits = self.search.caveats if self.search else ()
        return " ".join((f"Simulated with {self.scheduler_name}.", *limits))

    def fix(self, number: int) -> Fix:
        """Return the fix with this number. Raises KschedxError if there is none."""
        return fix_by_number(self.fixes, number)


class TriedCommand(Record):
    """One command of a script. Its values are left out, as they may be secret."""

    line: int
    verb: str
    """The words after the program, such as "rollout restart"."""
    objects: tuple[ObjectName, ...]
    """The objects that the command changes, or waits for."""
    outcome: Annotated[ChangeOutcome | None, WhatIfOutcome]
    """How the command itself ends; null if bash does not run it."""
    program: str = "kubectl"
    """The program that the command runs: "kubectl", or "helm" for a command of Helm."""

    @published
    def message(self) -> str:
        """The command and its outcome, in one line."""
        names = join_few_names(list(map(str, self.objects)))
        command = " ".join(filter(None, (self.verb, names)))
        word = WhatIfOutcome.of(self.outcome) if self.outcome else "not reached"
        return f"line {self.line}, {command}: {word}"


class ScriptReport(WhatIfReport, kw_only=True):
    """What a kubectl command, or a script of them, would do."""

    commands: tuple[TriedCommand, ...]
    undone: tuple[str, ...] = ()
    """Clauses on the autoscalers, deploy tools and operators that would undo a command."""
    already_broken: tuple[BrokenWorkload, ...] = ()
    """The workloads that are stuck or lack pods before, and that the commands touch or help.

    One whose rollout the commands start in vain is not among them: it has the risk `stuck`.
    """
    blamed: tuple[BlamedPart, ...] = ()
    """The fewest parts of the change without which its worst risk is gone; empty if unknown."""
    rollout: RolloutReport | None = None
    """The script's rollout with the worst outcome; null if it starts none."""
    drain: DrainReport | None = None
    """The script's drains, up to the first that gets stuck; null if it has none."""
    error: Hidden[KschedxError | None] = None
    """The error with which the script is refused, if it changes nothing because of that."""

    @published
    def message(self) -> str:
        """The verdict, and whether the workloads that were broken recover."""
        if self.only_fails_to_help:
            subject = "the script" if len(self.commands) > 1 else "the command"
            stuck = self.already_broken[0]
            return f"{Verdict.OK.headline_word}: {subject} would do no harm, but {stuck.message}"
        sentences = [self.assessment.verdict_text(self.prediction)]
        recovering = [broken for broken in self.already_broken if broken.recovers]
        if len(recovering) == 1:
            # The verdict on a single rollout names the workload already.
            is_named = self.rollout is not None and self._affects_only(recovering[0])
            sentences.append(recovering[0].describe("It") if is_named else recovering[0].message)
        elif recovering:
            names = [str(broken.workload) for broken in recovering]
            sentences.append(f"{join_few_names(names)} recover.")
        if names := [str(one.workload) for one in self.already_broken if one.depends_on_timing]:
            verb = inflect(len(names), "recovers", "recover")
            sentences.append(f"Timing decides whether {join_few_names(names)} {verb}.")
        not_helped = (b for b in self.already_broken if not (b.recovers or b.depends_on_timing))
        if names := [str(broken.workload) for broken in not_helped]:
            sentences.append(
                f"{join_few_names(names)} {inflect(len(names), 'stays', 'stay')} stuck."
            )
        return " ".join(sentences)

    @property
    def only_fails_to_help(self) -> bool:
        """Whether the commands are harmless, and about one workload, which stays stuck."""
        if len(self.already_broken) != 1 or self.assessment.verdict is not Verdict.OK:
            return False
        (broken,) = self.already_broken
        stops_no_pod = self.drain is None and not any(
            effect.has_ready_pod_drop for effect in self.effects
        )
        return not broken.recovers and stops_no_pod and self._affects_only(broken)

    def _affects_only(self, broken: BrokenWorkload) -> bool:
        return all(effect.workload == broken.workload for effect in self.effects)


class FailureReport(WhatIfReport, kw_only=True):
    """What the failure of some nodes would do."""

    nodes: tuple[str, ...]
    out_of_service: bool
    """Whether somebody sets the taint out-of-service on the nodes."""
    down: tuple[ObjectName, ...] = ()
    """The workloads that end with no Ready pod in the least favourable order of events."""
    broken_budgets: tuple[str, ...] = ()
    """The PodDisruptionBudgets that end with too few Ready pods in the least favourable order."""


class NodeCase(Record):
    """The drain or the failure of one node, or of the nodes with one value of a label."""

    name: str
    """The name of the node, or the value of the label."""
    nodes: NodeNames
    outcome: Annotated[ChangeOutcome, WhatIfOutcome]
    cause: str
    """Why the case gets stuck or fails, or else its worst harm; empty if there is none."""
    effects: tuple[Effect, ...]
    assessment: Assessment
    domain: str = ""
    """What the label's value stands for, such as "zone"; empty if the case is one node."""


class FragileWorkload(Record):
    """The worst that any one drain or failure does to a workload."""

    fragility: Fragility
    risk: Risk
    """The risk in the first of `cases`. A risk to the control plane names no workload."""
    cases: tuple[str, ...]
    """The names of the drains or failures that are equally bad for the workload."""
    domain: str = ""
    """What the names in `cases` stand for, such as "zone"; empty if they are nodes."""
    option: Fix | None = None
    """The first fix. It is null if there is none, and for all but the worst workloads."""
    returns_with_node: Hidden[bool] = False
    """Whether the workload is down after a drain, and a simulated uncordon brings it back."""


class NodeCaseList(WhatIfReport, kw_only=True):
    """The answer for `--each`. Its `effects` are the worst on each workload in any case."""

    cases: tuple[NodeCase, ...]
    """The result of each case, the worst first."""
    label: str = ""
    """The label whose values fail in turn; empty if each case is one node."""
    workloads: tuple[FragileWorkload, ...] = ()
    """The workloads that some case harms, or that block a drain, the worst first."""
    missing_flags: tuple[str, ...] = ()
    """The flags that kubectl drain needs, but was not given.

    `cases` has the results without these flags, and `workloads` the results with them.
    """
    leading_verdict: Hidden[Verdict | None] = None
    """The verdict that the drains would get with `missing_flags`, if `message` begins with it.

    If it is None, `message` begins with the verdict of `assessment`.
    """
    noun: Hidden[str] = "loss"
    """What happens to the nodes: "loss" or "drain"."""

    @property
    def shown_in_full(self) -> list[FragileWorkload]:
        """The worst workloads, which the answer shows with their causes and fixes."""
        serious = [workload for workload in self.workloads if workload.fragility.needs_action]
        blocking_count = sum(workload.fragility is Fragility.BLOCKS for workload in serious)
        # The workloads that block a drain come first. Leave room for two others after them.
        wanted_count = max(_USUALLY_SHOWN_IN_FULL, blocking_count + 2)
        return serious[: min(wanted_count, _MAX_SHOWN_IN_FULL)]

    @published
    def message(self) -> str:
        """The worst verdict, and what the cases do to the workloads."""
        return (
            f"{(self.leading_verdict or self.assessment.verdict).headline_word}: {self.prediction}."
        )


class Limit(Record):
    """The largest value that works, and why the next larger one does not. Both were simulated."""

    most: str | None
    """A number of replicas or a quantity; null if none works."""
    failing: str | None
    """The next larger value, which does not work; null if the search has ended at its own limit."""
    reason: str = ""


class MaximumReport(WhatIfReport, kw_only=True):
    """The most replicas or the largest request that a workload can have.

    The report's effects and risks are those of the value in `completing`.
    """

    workload: ObjectName
    resource: str
    """What is maximized: "replicas", "cpu" or "memory"."""
    current: str
    harmless: Limit
    """The largest value with which the change completes, and evicts only expendable pods."""
    completing: Limit
    """The largest value with which the change completes."""

    @published
    def message(self) -> str:
        """One sentence with the values of `harmless` and `completing`, or on why no value works."""
        if self.completing.most is None:
            return self.assessment.verdict_text(self.prediction)
        return as_sentence(self.prediction)
