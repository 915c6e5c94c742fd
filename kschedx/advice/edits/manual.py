"""Advice that cannot be simulated, such as installing a driver or reading a log.

Most edits of a fix are tested on a copy of the cluster. A `ManualStep` is an edit that only has
words and perhaps a command, and the answer marks its result as "not simulated".
"""

from typing import ClassVar, Final, Self

from kschedx.advice.edits.edit import Cost, Edit, Edits, Step
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import as_sentence
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import save_objects_command
from kschedx.rows.row import Label, Row, not_simulated_row, result_row

NO_FIX: Final = Row(Label.NOTE, "kschedx knows no fix for this")
LOSES_DATA: Final = Row(Label.NOTE, "kschedx prints no command for this, because it loses data")
UNTIL_CHANGE_IS_MADE: Final = "until you have made the change"
"""The `until_clause` of a step that must follow the user's change."""


class ManualStep(Edit):
    """A step whose effect cannot be simulated, such as installing a driver or reading a log."""

    code: ClassVar[str] = "manual-step"
    cost: ClassVar[Cost] = Cost.REPAIRED

    action: str
    """The instruction without its full stop, such as "Install the driver ebs.csi.aws.com"."""
    notes: tuple[Row, ...] = ()
    """The step's Harm, Ask, Unsure and Note rows."""
    command: CommandLine = NO_COMMAND
    """The command that carries out the step; empty if there is none."""
    confirm_command: CommandLine = NO_COMMAND
    """A read-only command with which the user can confirm the cause."""
    look_for: str = ""
    """What to look for in `confirm_command`'s output, such as "a status other than Running"."""
    looked_up_placeholder: str = ""
    """The placeholder in `command` whose value `confirm_command` shows, such as "NEW_SIZE".

    It is often empty.
    """
    diff: Diff | None = None
    """The exact change of a manifest, if no edit makes it."""
    expected_result: str = ""
    """What the step should achieve, such as "the claim gets a volume"."""
    remedy: RemedyKind = RemedyKind.REPAIR_COMPONENT
    """The kind of fix, which decides its place in the list of fixes."""
    repairs_cause: bool = False
    """Whether the step removes the diagnosed cause, although `remedy` is not a kind of repair."""
    is_guess: bool = False
    """Whether nothing proves that the step repairs the cause."""
    edits: Edits = ()
    """The same change as edits, for its patch. If a simulation confirms them, they are used."""
    makes_change: bool = True
    """Whether the step changes something. Waiting or reading a log does not."""
    is_always_shown: bool = False
    """Whether to keep a step that only reads, even if the diagnosis already says where to look."""
    is_follow_up: bool = False
    """Whether the step is needed as well as the one before it, and so is no alternative."""
    changes_template: bool = False
    """Whether the step changes the pod's own template.

    If so, the advice also says whether a rollout starts, and where to make the change so that it is
    not reverted.
    """
    prefers_anti_affinity: bool = False
    """Whether the step makes the pod's required anti-affinity preferred."""
    asks_for_more_input: bool = False
    """Whether the step only tells the user to save objects that kschedx has not read."""
    deleted_pods: tuple[str, ...] = ()
    """The pods that `command` deletes, as "namespace/name"."""
    why_untested: str = ""
    """Why the step was not simulated, if such a step usually is."""
    until_clause: str = ""
    """What a person must do before `command` is safe, such as "until the owner has agreed"."""
    loses_data: bool = False
    """Whether the step deletes data. No command is then printed, because users paste commands."""

    @property
    def counts_as_solution(self) -> bool:
        """Whether the step counts as solving the problem, although it is not simulated."""
        if self.is_guess:
            return False
        has_effect = self.makes_change or self.remedy is RemedyKind.WAIT
        return self.repairs_cause or (has_effect and self.remedy.is_repair)

    @property
    def message(self) -> str:
        return self.action

    @property
    def sentence(self) -> str:
        return as_sentence(self.action)

    @property
    def untested_rows(self) -> tuple[Row, ...]:
        """The rows of the step if no simulation tests it."""
        rows = [*self.notes]
        is_check = not self.makes_change and (self.confirm_command or self.command)
        # Checking and waiting leave nothing to simulate, unless the step promises a result.
        if self.expected_result or not (is_check or self.remedy is RemedyKind.WAIT):
            rows.append(not_simulated_row(self.expected_result))
        if self.why_untested:
            rows.append(Row(Label.UNSURE, self.why_untested))
        return tuple(rows)

    @property
    def tested_rows(self) -> tuple[Row, ...]:
        """The step's rows if simulating the user's change with it has shown `expected_result`."""
        return *self.notes, result_row(self.expected_result)

    @property
    def diff_rows(self) -> tuple[Row, ...]:
        return (self.diff.row,) if self.diff else ()

    def with_check(self, check: Check, looks_up: str = "") -> Self:
        """Return the step with this read-only command, which may look up a placeholder."""
        return replace(
            self,
            confirm_command=check.command,
            look_for=check.look_for,
            looked_up_placeholder=looks_up,
        )

    def with_command_after(self, until: str, command: CommandLine) -> Self:
        """Return the step with a `command` that has to wait for the condition `until`."""
        return replace(self, until_clause=until, command=command)

    @property
    def all_instructions(self) -> tuple[Step, ...]:
        """`instructions`, preceded by a step that waits if the command has an `until_clause`."""
        if not (self.until_clause and self.command):
            return (self.instructions,)
        wait = waiting_step(f"wait {self.until_clause}", self.until_clause)
        return wait, replace(self.instructions, is_check_first=True)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return self.instructions

    @property
    def instructions(self) -> Step:
        """The `Step` with the commands. Unlike that of other edits, it depends on no pod."""
        if not (self.makes_change or self.confirm_command):
            # `Step.command` is only for changes, so a command that only reads becomes
            # `confirm_command`.
            return Step(
                self.code, self.message, confirm_command=self.command, look_for=self.look_for
            )
        return Step(
            self.code,
            self.message,
            command=self.command,
            confirm_command=self.confirm_command,
            look_for=self.look_for,
            looked_up_placeholder=self.looked_up_placeholder,
            deleted_pods=self.deleted_pods,
        )


class RemoveOwnWorkload(ManualStep):
    """The step that removes the very workload which the user has asked about."""

    defeats_workload: ClassVar[bool] = True


class WorkAroundRefusal(ManualStep):
    """The commands after which the API server accepts a manifest. They are simulated as a whole."""

    is_for_pod: bool = False
    """Whether the refused object is a Pod, and not a workload."""


def waiting_step(message: str, until: str) -> Step:
    """Return a step without a command, which a person must do before the next command is run.

    `message` says what to do, and `until` is the same as a clause that begins with "until".
    """
    return Step(ManualStep.code, message, wait=until)


APPLY_MANIFESTS_STEP: Final = waiting_step(
    "apply the manifests", "until you have applied the manifests"
)
"""The step in which the user applies the edited manifests."""


def reading_step(
    action: str, command: CommandLine = NO_COMMAND, *notes: Row, look_for: str = ""
) -> ManualStep:
    """Return a step that changes nothing, with the command that shows what to read."""
    return ManualStep(action, notes, confirm_command=command, look_for=look_for, makes_change=False)


def no_fix_step(action: str, check: Check) -> ManualStep:
    """Return what stands for a fix if none is known: where to look for the cause."""
    return reading_step(action, check.command, NO_FIX, look_for=check.look_for)


def saving_step(action: str, resources: str, *notes: Row) -> ManualStep:
    """Return the step that saves objects, such as "nodes,pods", in the file more.json."""
    command = save_objects_command(resources)
    return ManualStep(
        action, notes, confirm_command=command, makes_change=False, asks_for_more_input=True
    )
