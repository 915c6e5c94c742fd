"""The published form of a fix, of its steps, and of a list of fixes."""

from collections.abc import Mapping
from typing import Final, Self

from kschedx.advice.edits.added_nodes import AddedNodes
from kschedx.advice.edits.edit import KUBELET, Cost, Step
from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes, MoveOutcome, RejectedFix
from kschedx.advice.kubectl.diffs import Diff
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import Record
from kschedx.model.api.json_patch import Operation
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.wording.statements import StatementKind
from kschedx.model.snapshot.kinds import WORKLOADS_BY_NAME
from kschedx.output.markers import NodeNames
from kschedx.output.published.forms import published_form_of
from kschedx.replay.simulate.effect import Effect
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.row import Row

_FOLLOW_UP: Final[Mapping[str, str]] = frozendict() | {
    **dict.fromkeys(
        ("Pod", "PersistentVolumeClaim", "ResourceClaim", "Job", "Job.batch.volcano.sh"),
        ", then recreate it",
    ),
    "ResourceClaimTemplate": ", then recreate it and its pods",
    "CronJob": ", then recreate its Job",
    "Deployment": "",
    "Rollout": "",
}
"""What to do after changing a manifest of each kind. For others, the pods are recreated."""


@published_form_of(Step)
class StepJson(Record):
    """The instructions for making one edit."""

    code: str
    """The stable identifier of the kind of edit, such as "set-partition"."""
    message: str
    """The edit in words, such as "uncordon n1"."""
    target: ObjectIdentity | None
    """The object that the edit changes; null if it changes no existing object."""
    patch: tuple[Operation, ...]
    """The change to the target, as a JSON patch (RFC 6902).

    It is empty in three cases. The edit can only be made with a command. Or the target is a custom
    resource. Or the field to change is in the pod, but not in its workload's template.
    """
    command: str
    """The command that makes the edit; empty if the edit has to be made by hand."""
    prerequisite: str
    """A command to run before `command`; empty if none is needed."""
    wait: str
    """What the next step has to wait for, such as "until the new nodes are Ready"; may be empty."""
    confirm: str
    """A read-only command with which the user can confirm the cause; usually empty."""
    owner: str
    """The custom resource in which to make the change, such as "Cluster pg"; usually empty.

    Its operator writes the target and may undo a patch, so a command patches the custom resource.
    """
    deployed_by: str
    """The tool or release that deploys the target, such as "Helm release loki"; empty if unknown.

    If that tool would soon revert a direct change, the step has no command.
    """
    scaled_by: str
    """The autoscaler that overwrites the target's replicas, such as "ScaledObject web".

    The change has to be made in its limits, so the step has no command. Usually empty.
    """
    by_hand: str
    """Instructions for changing the target by hand; empty if a command makes the edit."""

    @classmethod
    def convert(cls, step: Step) -> Self:
        return cls(
            code=step.code,
            message=step.message,
            target=step.target,
            patch=step.patch,
            command=step.command,
            prerequisite=step.prerequisite,
            wait=step.wait,
            confirm=step.confirm_command,
            owner=step.owner,
            deployed_by=step.deployed_by,
            scaled_by=step.scaled_by,
            by_hand=_describe_change_by_hand(step),
        )


@published_form_of(Fix)
class FixJson(Record):
    """A set of edits that together solve a problem, with the result of simulating them."""

    nodes: NodeNames
    """The node that the pod gets; several if the scheduler may choose any of them."""
    steps: tuple[Step, ...]
    """The steps that make the edits, in order; empty if the fix does harm."""
    replayed: bool
    """Whether a simulation showed that the fix works.

    It is false for a step that cannot be simulated, such as installing a driver.
    """
    outcome: Outcome | None
    """How far the whole workload gets with the fix; null if that was not simulated."""
    is_estimate: bool
    """Whether the number of new nodes only adds up requests, as the pods are too many to replay."""
    harm: str
    """The reason not to make the fix; empty if it does no harm."""
    rule: str
    """The rule by which only --details shows the fix, such as "no-place"; else empty."""
    added_nodes: tuple[AddedNodes, ...]
    """The nodes that the fix adds, by pool and zone."""
    diffs: tuple[Diff, ...]
    """The changes of manifests, one for each object."""
    helm_arguments: tuple[str, ...]
    """The arguments that make the fix if they are added to the user's helm command."""
    remedy_kind: RemedyKind
    """What the fix does."""
    complete: bool
    """Whether the fix is known to solve the whole problem.

    It is false if the fix helps only in part or could not be fully checked.
    """
    lasts: bool | None
    """Whether the problem stays away if what led to it is repeated; null if not tested.

    That is the next rollout, the next node's drain, or the end of a temporary step.
    """
    evicts: tuple[str, ...]
    """Pods that are evicted as a result of the fix, as "namespace/name"."""
    effects: tuple[Effect, ...]
    """What happens to the Ready pods of each workload that the fix touches, the worst first."""
    waiting_count: int | None
    """Number of the workload's pods that wait; null unless several were simulated."""
    placed_count: int | None
    """Number of the workload's waiting pods that get a node with this fix."""
    other_placed_count: int
    """Number of pending pods of other workloads that the fix gets a node too."""
    kind: StatementKind
    """What the fix rests on: "replayed", or "to-check" if no simulation has tested it."""
    cost: Cost
    """The highest cost among the fix's edits."""
    message: str
    """The edits in words, such as "uncordon n1"."""
    is_detail: bool
    """Whether only --details shows the fix."""
    ask: str
    """The people who must agree, such as "whoever runs the nodes".

    Empty if the pod's owner can decide alone.
    """
    action: str
    """What to do, in one line, such as "Uncordon n1"."""
    rows: tuple[Row, ...]
    """The rows below the action: what the fix achieves and costs, and its commands."""

    @classmethod
    def convert(cls, fix: Fix) -> Self:
        trial = fix.trial
        delivery = fix.delivery
        return cls(
            nodes=trial.best_nodes,
            steps=delivery.steps,
            replayed=fix.is_simulated,
            outcome=trial.outcome,
            is_estimate=trial.is_estimate,
            harm=fix.reason_to_avoid,
            rule=fix.rule,
            added_nodes=delivery.added_nodes,
            diffs=delivery.diffs,
            helm_arguments=delivery.helm_arguments,
            remedy_kind=fix.remedy_kind,
            complete=fix.solves_problem,
            lasts=trial.is_lasting,
            evicts=trial.evicted_pods,
            effects=trial.effects,
            waiting_count=trial.waiting_count,
            placed_count=trial.placed_count,
            other_placed_count=trial.other_placed_count,
            kind=fix.statement_kind,
            cost=fix.cost,
            message=fix.message,
            is_detail=fix.is_detail,
            ask=fix.ask,
            action=fix.action,
            rows=fix.rows,
        )


@published_form_of(AddedNodes)
class AddedNodesJson(Record):
    """Equal nodes that a fix adds."""

    count: int
    pool: str
    """The pool that they join; empty if they need a new one."""
    zone: str
    """The zone in which they must be; empty if any will do."""
    machine_type: str
    """Their instance type or size; empty if they need a new pool."""

    @classmethod
    def convert(cls, nodes: AddedNodes) -> Self:
        return cls(
            count=nodes.count, pool=nodes.pool, zone=nodes.zone, machine_type=nodes.machine_type
        )


@published_form_of(RejectedFix)
class RejectedFixJson(Record):
    """Edits that were proposed, but that a rule has left out."""

    message: str
    """The edits in words, such as "uncordon n1"."""
    rule: str
    """The name of the rule that has left the edits out, such as "does-not-help"."""
    reason: str
    """What that rule says."""

    @classmethod
    def convert(cls, fix: RejectedFix) -> Self:
        return cls(message=fix.message, rule=fix.rule, reason=fix.reason)


@published_form_of(Fixes)
class FixesJson(Record):
    """The fixes that a search found, in the order in which to try them."""

    items: tuple[Fix, ...]
    avoid: tuple[Fix, ...]
    """Fixes that would also work, but do harm."""
    rejected: tuple[RejectedFix, ...]
    """One example of each kind of edits that a rule has left out."""
    replays: int
    """Number of sets of edits that were replayed."""
    limit_hit: bool
    """Whether the search stopped at the work limit, so that other fixes may exist."""
    moves: MoveOutcome | None
    """How the search for pods to move has ended; null if there was none."""
    tempting: tuple[str, ...]
    """Warnings against what people often try in such an incident, the worst first."""
    check: tuple[Row, ...]
    """The Check rows that say where to look, if there is no fix."""
    message: str
    """The heading of the list of fixes. If the list is empty, it says why."""
    why_no_way_back: str
    """The sentence that it is too late to take the culprit's change back; otherwise empty."""

    @classmethod
    def convert(cls, fixes: Fixes) -> Self:
        return cls(
            items=fixes.items,
            avoid=fixes.avoid,
            rejected=fixes.rejected,
            replays=fixes.replays,
            limit_hit=fixes.limit_hit,
            moves=fixes.moves,
            tempting=fixes.tempting,
            check=fixes.check,
            message=fixes.message,
            why_no_way_back=fixes.why_no_way_back,
        )


@published_form_of(Diff)
class DiffJson(Record):
    """A change of a manifest, as lines of YAML."""

    owner: str
    """The object whose manifest changes, such as "Deployment web"."""
    path: str
    """The field below which the lines belong, such as "spec.template.spec"."""
    lines: tuple[str, ...]
    """The lines. Each begins with "+" (add), "-" (remove) or a space (context)."""

    @classmethod
    def convert(cls, diff: Diff) -> Self:
        return cls(owner=diff.owner, path=diff.path, lines=diff.lines)


def _describe_change_by_hand(step: Step) -> str:
    """Return how to change the step's target by hand; empty if a command makes the edit."""
    if step.command or step.target is None or step.target.kind == "Node":
        return ""  # a node's command is missing only if kubectl would misread it
    name = f"{step.target.kind} {step.target.name}"
    if step.scaled_by:
        return f"change the limits of {step.scaled_by}, which scales {name}"
    if step.owner and step.owner != name:
        return f"change the manifest of {step.owner}, which manages {name}"
    if step.deployed_by:
        return f"change {name} in the source of {step.deployed_by}"
    if step.is_field_unread:
        return f"change {name}, whose field the input lacks"
    if not step.patch and step.target.kind in WORKLOADS_BY_NAME:
        return f"not in the template of {name}: something else adds it to the pods"
    if step.target.kind == KUBELET:
        node = step.target.name
        return f"change the kubelet configuration of {node}, then restart the kubelet"
    if step.changes_claim_template:
        return (
            f"change volumeClaimTemplates in the manifest of {name}, delete {name} with "
            "--cascade=orphan, apply the manifest, then delete the claim that is not bound"
        )
    then = _FOLLOW_UP.get(step.target.kind, ", then recreate its pods")
    return f"change the manifest of {name}{then}"
