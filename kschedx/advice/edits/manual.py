"""The edit for advice that cannot be simulated, such as installing a driver."""

from typing import ClassVar, Final, Self

from kschedx.advice.edits.edit import Cost, Edit, Edits, Step
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import as_sentence
from kschedx.diagnosis.rows.row import Label, Row, not_simulated
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.printed_commands import saving_command
from kschedx.model.cluster.views import ClusterView

NO_FIX: Final = Row(Label.NOTE, "kschedx knows no fix for this")
LOSES_DATA: Final = Row(Label.NOTE, "kschedx prints no command for this, because it loses data")


class ManualStep(Edit):
    """A step whose effect cannot be simulated, such as installing a driver or reading a log."""

    code: ClassVar[str] = "manual-step"
    cost: ClassVar[Cost] = Cost.REPAIRED

    action: str
    """The instruction without its full stop, such as "Install the driver ebs.csi.aws.com"."""
    notes: tuple[Row, ...] = ()
    """The step's Harm, Ask, Unsure and Note rows."""
    command: str = ""
    """The command that carries out the step; empty if there is none."""
    confirm: str = ""
    """A read-only command with which the user can confirm the cause."""
    look_for: str = ""
    """What to look for in the output of `confirm`, such as "a status other than Running"."""
    diff: Diff | None = None
    """The exact change of a manifest, if no edit makes it."""
    result: str = ""
    """What the step should achieve, such as "the claim gets a volume"."""
    remedy: RemedyKind = RemedyKind.REPAIR_COMPONENT
    repairs_cause: bool = False
    """Whether it addresses the cause in the headline, although its kind is no repair."""
    is_guess: bool = False
    """Whether nothing proves that it repairs the cause."""
    edits: Edits = ()
    """The change as edits, which give its patch. If a replay confirms them, that fix is shown."""
    changes: bool = True
    """Whether the step changes something. Waiting or reading a log does not."""
    always: bool = False
    """Whether a step that only reads is kept although a lead already says where to look."""
    follows: bool = False
    """Whether the step is needed as well as the one before it, and so is no alternative."""
    in_template: bool = False
    """Whether the step changes the pod's own template.

    If so, the advice also says whether a rollout starts, and where to make the change so that it is
    not reverted.
    """
    prefers_anti_affinity: bool = False
    """Whether the step makes the pod's required anti-affinity preferred."""
    saves_input: bool = False
    """Whether the step only saves objects that kschedx has not read."""
    deleted_pods: tuple[str, ...] = ()
    """The pods that `command` deletes, as "namespace/name"."""
    why_untested: str = ""
    """Why the step was not simulated, if such a step usually is."""
    until: str = ""
    """What a person must do before `command` is safe, such as "until the owner has agreed"."""
    loses_data: bool = False
    """Whether the step deletes data. Its fix has no command, as a pasted one must lose none."""

    @property
    def removes_cause(self) -> bool:
        """Whether the step counts as reaching the goal, although it is not simulated."""
        acts = self.changes or self.remedy is RemedyKind.WAIT
        return not self.is_guess and (self.repairs_cause or (acts and self.remedy.is_repair))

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
        is_check = not self.changes and (self.confirm or self.command)
        if self.result or not (is_check or self.remedy is RemedyKind.WAIT):
            rows.append(not_simulated(self.result))
        if self.why_untested:
            rows.append(Row(Label.UNSURE, self.why_untested))
        return tuple(rows)

    @property
    def diff_rows(self) -> tuple[Row, ...]:
        return (self.diff.row,) if self.diff else ()

    def with_check(self, check: Check) -> Self:
        """Return the step with this read-only command."""
        return replace(self, confirm=check.command, look_for=check.look_for)

    def after(self, until: str, command: str) -> Self:
        """Return the step with a command that has to wait for a person."""
        return replace(self, until=until, command=command)

    @property
    def all_instructions(self) -> tuple[Step, ...]:
        """The step's commands, behind what they have to wait for."""
        if not (self.until and self.command):
            return (self.instructions,)
        wait = waiting_step(f"wait {self.until}", self.until)
        return wait, replace(self.instructions, is_check_first=True)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return self.instructions

    @property
    def instructions(self) -> Step:
        """The step's commands, which depend on no pod."""
        if not (self.changes or self.confirm):  # a step's `command` always changes something
            return Step(self.code, self.message, confirm=self.command, look_for=self.look_for)
        return Step(
            self.code,
            self.message,
            command=self.command,
            confirm=self.confirm,
            look_for=self.look_for,
            deleted_pods=self.deleted_pods,
        )


class RemoveOwnWorkload(ManualStep):
    """The step that removes the very workload which the user has asked about."""

    defeats_workload: ClassVar[bool] = True


class WorkAroundRefusal(ManualStep):
    """The commands after which the API server accepts a manifest. They are simulated as a whole."""

    is_for_pod: bool = False


def waiting_step(message: str, until: str) -> Step:
    """Return a step for a person that the next command needs, and so ends a Run row."""
    return Step(ManualStep.code, message, wait=until)


APPLY: Final = waiting_step("apply the manifests", "until you have applied the manifests")


def reading_step(action: str, command: str = "", *notes: Row, look_for: str = "") -> ManualStep:
    """Return a step that changes nothing, with the command that shows what to read."""
    return ManualStep(action, notes, confirm=command, look_for=look_for, changes=False)


def no_fix_step(action: str, check: Check) -> ManualStep:
    """Return what stands for a fix if none is known: where to look for the cause."""
    return reading_step(action, check.command, NO_FIX, look_for=check.look_for)


def saving_step(action: str, resources: str, *notes: Row) -> ManualStep:
    """Return the step that saves objects, such as "nodes,pods", in the file more.json."""
    command = saving_command(resources)
    return ManualStep(action, notes, confirm=command, changes=False, saves_input=True)
