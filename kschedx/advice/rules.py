"""The rules that decide which fixes are offered, for every command.

A fix can work in a simulation and still be bad advice, such as buying a node when a misspelt label
could be corrected. Each entry of `FIX_RULES` has a name, a reason for the user, and a condition
that is true if a candidate breaks the rule. Such a candidate is dropped, or with
`keeps_fix_in_details` shown only with --details. A condition named by `is_outdone` also gets the
competing fixes.

A fix `is_partial` if its trial shows that it does not solve the whole problem. Its `rule` is empty
unless it breaks one. `corrects_mistake` holds if it corrects the user's planned change itself, and
`corrects_misspelling` for any edit that corrects a wrong value. `problem.asked_priority` is the
edit that `kschedx preempt` is about.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final

from kschedx.advice import called_for
from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.drains import DISABLE_EVICTION, AddDrainOptions, AddReplicaForDrain
from kschedx.advice.edits.edit import Edit, Step
from kschedx.advice.edits.nodes import LabelNode, LabelNodes
from kschedx.advice.edits.placement import AddToleration
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.workloads import SetStrategy
from kschedx.advice.fix import Fix, Relation
from kschedx.advice.fixes import LONGER_SEARCH
from kschedx.advice.order import corrects_mistake, restores_intent
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.diagnosis_steps import conditions
from kschedx.advice.remedies.diagnosis_steps.unknown_fields import is_certain
from kschedx.advice.remedies.fewer_replicas import caps_busy_autoscaler, shrinks_stateful_set
from kschedx.advice.remedies.label_node import copies_label_for_new_selector
from kschedx.advice.remedies.lower_request import (
    cuts_request_in_use,
    cuts_request_that_can_be_met,
    cuts_request_without_metrics,
)
from kschedx.advice.remedies.moves.remedy import has_chain_of_moves
from kschedx.advice.remedies.new_nodes.remedy import buys_machine_for_surge
from kschedx.advice.remedies.put_back import repeats_other_fix
from kschedx.advice.remedies.raise_priority import (
    outbids_class_of_victims,
    priority_moves_outage,
    raises_priority_without_reason,
    stops_what_job_serves,
)
from kschedx.advice.remedies.relax_limit_range import raises_older_maximum
from kschedx.advice.remedies.relax_node_rules import (
    bypasses_pool_that_can_grow,
    drops_rule_that_a_node_meets,
)
from kschedx.advice.remedies.roll_back import rolls_back_blameless_revision, rolls_back_in_vain
from kschedx.advice.remedies.scale_down_neighbour import stops_other_workload
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trial import Proof
from kschedx.advice.trials.culprit import (
    losses_of,
    removes_safeguard,
    takes_back_culprit,
)
from kschedx.advice.trials.fix_rule import (
    ASSUMED_CLUSTER,
    DEEP_CUT,
    DESTROYS,
    DOES_NOT_HELP,
    LEFT_TO_MOVES,
    LESSER_RISK,
    NO_BETTER,
    NO_PLACE,
    ONLY_MOVES,
    TOO_COSTLY,
    FixRule,
)
from kschedx.advice.trials.recreation import recreates_refused_object
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.cluster.storage.claims import exclusive_claims

_MANY_WORKLOADS: Final = 8
"""A fix that leaves this many workloads with the same risk is partial, even if none is better."""


_FIRST_STEPS: Final = (
    RemedyKind.CORRECT_VALUE,
    RemedyKind.ROLLBACK,
    RemedyKind.UNCORDON,
    RemedyKind.ADD_TOLERATION,
    RemedyKind.OPEN_NODE,
    RemedyKind.BORROW_NODES,
)
"""The kinds of fixes that remove a mistake or an obstacle, whatever else the workload needs."""


def _only_swaps_pods(candidate: Fix, problem: Problem) -> bool:
    """Return whether the candidate gets one pod a node, and leaves another Pending in its place."""
    outcome = candidate.outcome
    if outcome is None or not candidate.is_partial or candidate.remedy_kind in _FIRST_STEPS:
        return False
    if candidate.remedy_kind is RemedyKind.WAIT:  # that happens whether or not it is chosen
        return False
    is_asked_for = candidate.edits == (problem.asked_priority,)
    return outcome.best_case.only_swaps_pods and not is_asked_for


def _helps_only_some(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether the candidate leaves pods or workloads with the problem.

    Unless it leaves very many, that counts only if another candidate solves the whole problem.
    """
    if candidate.trial.still_at_risk >= _MANY_WORKLOADS:
        return True
    is_asked_for = candidate.edits == (problem.asked_priority,)
    working = [other for other in others if other.solves_problem and not other.rule]
    if candidate.trial.still_at_risk:
        for other in working:
            is_kind_as_good = other.remedy_kind <= candidate.remedy_kind  # lower is preferred
            if is_kind_as_good and not (other.trial.still_at_risk or any(other.count_losses())):
                return True
    # With several obstacles, what is not proved to remove them all is about the first alone.
    is_for_first_obstacle = problem.has_several_obstacles and not candidate.solves_problem
    is_partial = candidate.is_partial or is_for_first_obstacle
    return is_partial and not is_asked_for and any(working)


def _depends_on_unknown_field(candidate: Fix, problem: Problem) -> bool:
    """Return whether a field that the input lacks could keep the candidate from working."""
    evidence = None if problem.is_predicted else problem.evidence
    if evidence is None or not evidence.snapshot.coverage.has_excerpts:
        return False
    return not is_certain(candidate, evidence)


def _runs_exclusive_app_twice(candidate: Fix, problem: Problem) -> bool:
    """Return whether the candidate adds a pod to a workload that must have its volume to itself.

    A surge in a rollout does that, and so does an extra replica for a drain.
    """
    for edit in candidate.edits:
        workload = problem.workload if isinstance(edit, SetStrategy) and edit.max_surge else None
        if isinstance(edit, AddReplicaForDrain) and problem.cluster:
            workload = stored_workload(edit.owner, problem.cluster.snapshot)
        if exclusive_claims(workload):
            return True
    return False


def _repeats_correction(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether the candidate is a correction, and another corrects the change itself."""
    if corrects_mistake(candidate):
        return False
    corrections = [other for other in others if corrects_mistake(other)]
    if any(_repeats_patches(candidate, correction) for correction in corrections):
        return True
    # With several obstacles, the candidate may have another remedy for one of them.
    misspellings = [edit.corrects_misspelling for edit in candidate.edits]
    corrects = all(misspellings) if problem.has_several_obstacles else any(misspellings)
    if not candidate.is_simulated:
        corrects = candidate.remedy_kind in (RemedyKind.CORRECT_VALUE, RemedyKind.ROLLBACK)
    return corrects and bool(corrections) and not candidate.keeps_change_intent


def _repeats_patches(first: Fix, second: Fix) -> bool:
    """Return whether each step of `first` is a patch that `second` makes too."""
    steps = [step for step in first.steps if step.edit]
    made = [_written_fields(step) for step in second.steps]
    return bool(steps) and all(step.patch and _written_fields(step) in made for step in steps)


def _written_fields(step: Step) -> tuple[object, ...]:
    """Return the object that a step patches, and the new value at each path."""
    target = step.target and (step.target.kind, step.target.namespace, step.target.name)
    writes = (operation for operation in step.patch if operation["op"] != "test")
    return target, {operation["path"]: operation.get("value") for operation in writes}


def _works_around_mistake(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether the candidate accommodates a wrong value that another fix corrects.

    An example is giving a node the misspelt label that the pod selects.
    """
    for other in others:
        is_correction = (
            other.solves_problem
            and any(edit.corrects_misspelling for edit in other.edits)
            and not corrects_mistake(other)
        )
        if not is_correction:
            continue
        extra_edits = [edit for edit in candidate.edits if edit not in other.edits]
        # The correction works without a toleration, so one is needed only for the wrong value.
        if AddToleration.code not in other.codes and AddToleration in map(type, extra_edits):
            return True
        if any(map(_provides_value, extra_edits)):
            return True
    return False


def _provides_value(edit: Edit) -> bool:
    """Return whether the edit gives a node a label or a size that the pod asks for."""
    if isinstance(edit, AddNode):
        return bool(edit.changed_labels or edit.larger_resources or edit.drops_taints)
    return isinstance(edit, LabelNode | LabelNodes)


def _only_inspects_refusal(candidate: Fix, problem: Problem) -> bool:
    """Return whether the API server refuses the change, and the candidate changes nothing."""
    step = candidate.manual_step
    return problem.is_refusal and step is not None and not step.makes_change


def has_needless_edit(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether another candidate is as good with only some of this candidate's edits."""
    for other in others:
        if len(other.edits) >= len(candidate.edits) or other.relation is Relation.FOLLOW_UP:
            continue
        is_subset = set(other.edits) < set(candidate.edits)
        helps_as_much = is_subset and other.solves_problem >= candidate.solves_problem
        if helps_as_much and other.count_losses() <= candidate.count_losses():
            return True
    return False


def _is_mildest_raised_limit(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether the candidate raises the limit that is the cause, and no repair is milder.

    Users raise a full quota anyway, so they need to see the harm of that.
    """
    raises_limit = candidate.remedy_kind is RemedyKind.RAISE_LIMIT
    if not (raises_limit and candidate.solves_problem and candidate.repairs_cause):
        return False
    losses = losses_of(candidate, problem)
    return not any(
        other.solves_problem and other.repairs_cause and losses_of(other, problem) < losses
        for other in others
        if not other.rule
    )


def _empties_cluster(candidate: Fix, problem: Problem) -> bool:
    """Return whether the candidate only bypasses the budgets, in a drain of the only node.

    The user of such a drain expects that all pods stop, and may have no way to add a node.
    """
    edit, *more_edits = candidate.edits
    is_bypass = isinstance(edit, AddDrainOptions) and DISABLE_EVICTION in edit.added_options
    has_one_node = problem.cluster is not None and len(problem.cluster.nodes) == 1
    return is_bypass and has_one_node and not more_edits


def _is_last_resort(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether the candidate leaves a workload short of pods, or loses data.

    Downtime counts too, if the simulation could not tell whether the candidate helps.
    """
    is_priority = candidate.solves_problem and isinstance(candidate.edits[0], RaisePriority)
    # Undoing the change that is to blame may cost pods, and a priority has rules of its own.
    if takes_back_culprit(candidate, problem) or (is_priority and problem.pod):
        return False
    if problem.asks_for_evictions and candidate.remedy_kind is RemedyKind.PRIORITY:
        return False
    if candidate.lifts_blamed_policy and candidate.solves_problem:
        return False
    if restores_intent(candidate, problem) or candidate.edits == (problem.asked_priority,):
        return False
    if _is_mildest_raised_limit(candidate, problem, others) or _empties_cluster(candidate, problem):
        return False
    losses = losses_of(candidate, problem)
    kind = candidate.remedy_kind
    is_doubtful = candidate.is_simulated and not (
        candidate.counts_as_solution or candidate.is_partial
    )
    # Harm that happens anyway is excused, unless more of the same remedy prevents it.
    same_remedies = (
        other
        for other in others
        if other.solves_problem and set(other.codes) == set(candidate.codes)
    )
    is_avoidable = any(
        not (other.rule or other.count_losses().short_workload_count) for other in same_remedies
    )
    excused_count = 0 if is_avoidable else candidate.trial.price.short_anyway
    # Such a Job only prepares its claims. That moves the fix back, but not off the card.
    excused_count += candidate.trial.price.risks_claims_of_job
    return (
        losses.short_workload_count > excused_count
        or (kind is RemedyKind.LOSE_DATA and not candidate.repairs_cause)
        or (is_doubtful and any(losses))
    )


_before_simulation = partial(FixRule, needs_simulation=False)
"""Makes a rule whose condition can be checked before the candidate is simulated."""
FIX_RULES: Final = (
    # The fix must suit the problem.
    _before_simulation(
        "suits-the-cause",
        "It does not remove the diagnosed cause.",
        conditions.is_useless_for_diagnosis,
    ),
    _before_simulation(
        "up-to-autoscaler",
        "An autoscaler manages these nodes.",
        conditions.interferes_with_autoscaler,
    ),
    _before_simulation(
        "repair-first",
        "It goes around a node, a zone or an agent that has to be repaired.",
        conditions.bypasses_fault,
    ),
    _before_simulation(
        "not-in-template",
        "The pod would not get that change of its template.",
        conditions.does_not_reach_pod,
    ),
    _before_simulation(
        "safeguard", "It takes back a change that protects the cluster.", removes_safeguard
    ),
    _before_simulation(
        "innocent-revision", "The last revision is not to blame.", rolls_back_blameless_revision
    ),
    FixRule("any-revision", "A rollout of any revision would get stuck.", rolls_back_in_vain),
    _before_simulation(
        "request-is-in-use",
        "It leaves too little for what the pods use, or an autoscaler acts on that request.",
        cuts_request_in_use,
    ),
    _before_simulation(
        "use-is-unknown",
        "It lowers the request of running pods on a guess, as the metrics API has failed.",
        cuts_request_without_metrics,
    ),
    _before_simulation(
        "above-target",
        "It lowers the maximum of an autoscaler whose pods are above its target.",
        caps_busy_autoscaler,
    ),
    FixRule(
        "stops-what-it-serves",
        "It evicts the last pod of the resource that the Job works for, such as its database.",
        stops_what_job_serves,
    ),
    FixRule("set-by-kueue", "Kueue sets that nodeSelector.", conditions.changes_kueue_selector),
    ASSUMED_CLUSTER,
    _before_simulation(
        "priority-not-called-for",
        "It takes room from other workloads, which have as much claim to it as this pod.",
        raises_priority_without_reason,
        keeps_fix_in_details=True,
    ),
    FixRule(
        "priority-moves-outage",
        "It leaves a workload short that is not to blame, or stops the one to blame for good.",
        priority_moves_outage,
        keeps_fix_in_details=True,
    ),
    _before_simulation(
        "priority-outbids",
        "It takes a class only to outbid that of its victims, and the pod was not preempted.",
        outbids_class_of_victims,
        keeps_fix_in_details=True,
    ),
    _before_simulation(
        "reserved-nodes",
        "It uses nodes that are reserved for others.",
        is_outdone=called_for.uses_reserved_nodes,
        keeps_fix_in_details=True,
    ),
    FixRule(
        "request-can-be-met",
        "It cuts a request by more than a quarter, although a node could hold all or most of it.",
        is_outdone=cuts_request_that_can_be_met,
        keeps_fix_in_details=True,
    ),
    _before_simulation(
        "rule-can-be-met",
        "It drops a selector or an affinity that is not new, and that a node matches.",
        drops_rule_that_a_node_meets,
        keeps_fix_in_details=True,
    ),
    _before_simulation(
        "stops-another-workload",
        "It stops another workload, or shrinks one that is critical or did not take the room.",
        stops_other_workload,
        keeps_fix_in_details=True,
    ),
    _before_simulation(
        "correction-works",
        "It buys a machine or drops a rule, although a name, label or toleration can be corrected.",
        is_outdone=called_for.ignores_correction,
        keeps_fix_in_details=True,
    ),
    _before_simulation(
        "pool-can-grow",
        "It sends the pod to other nodes, although a higher limit lets its own pool grow.",
        is_outdone=bypasses_pool_that_can_grow,
        keeps_fix_in_details=True,
    ),
    _before_simulation(
        "label-of-other-nodes",
        "It copies a label that sets other nodes apart, although the new selector is to blame.",
        copies_label_for_new_selector,
        keeps_fix_in_details=True,
    ),
    _before_simulation(
        "chain-of-moves",
        "It moves pods only to make room for other moved pods.",
        has_chain_of_moves,
        keeps_fix_in_details=True,
    ),
    _before_simulation(
        "blocks-itself",
        "It buys a machine for a rollout that its own host port or volume blocks.",
        is_outdone=buys_machine_for_surge,
        keeps_fix_in_details=True,
    ),
    _before_simulation(
        "limit-came-first",
        "It raises the maximum of a LimitRange for amounts that no pod of the workload has had.",
        raises_older_maximum,
        keeps_fix_in_details=True,
    ),
    _before_simulation(
        "members-have-data",
        "It takes replicas from a StatefulSet with claims, whose growth is not to blame.",
        shrinks_stateful_set,
        keeps_fix_in_details=True,
    ),
    FixRule(
        "gives-up-the-workload",
        "It parks the rollout, or takes the workload or its network away, although a fix works.",
        is_outdone=called_for.gives_up_workload,
        keeps_fix_in_details=True,
    ),
    FixRule(
        "change-can-work",
        "It takes the change back, although another fix makes it work.",
        is_outdone=called_for.gives_up_change,
        keeps_fix_in_details=True,
    ),
    FixRule(
        "waiting-is-enough",
        "The problem ends by itself.",
        called_for.is_needless_as_waiting_works,
        keeps_fix_in_details=True,
    ),
    # These have no condition: the searches for fixes find out whether they are broken.
    DEEP_CUT,
    DESTROYS,
    LEFT_TO_MOVES,
    ONLY_MOVES,
    TOO_COSTLY,
    DOES_NOT_HELP,
    # The laws hold for every kind of fix.
    # Law 1: the fix is for the risk that the answer's verdict names.
    LESSER_RISK,
    # Law 2: the fix solves the whole problem.
    FixRule(
        "another-pod-waits",
        "It only leaves another pod of the same workload Pending.",
        _only_swaps_pods,
    ),
    FixRule(
        "whole",
        "It helps only some pods or workloads.",
        is_outdone=_helps_only_some,
        keeps_fix_in_details=True,
    ),
    # Law 3: the fix works as it is printed.
    _before_simulation(
        "not-provable", "The input lacks the fields that would prove it.", conditions.is_unprovable
    ),
    _before_simulation(
        "refused-anew",
        "It recreates a pod or a claim, and the API server would refuse the new one.",
        recreates_refused_object,
    ),
    FixRule(
        "fails-as-printed",
        "One of its commands would be refused, or they do not have the effect of its edits.",
        lambda candidate, _: candidate.trial.proof is Proof.FAILS_AS_PRINTED,
    ),
    FixRule(
        "unknown-field", "A field that the input lacks could defeat it.", _depends_on_unknown_field
    ),
    FixRule(
        "undone-by-helm",
        "Helm would undo a patch, and no value of the chart is known to make it.",
        lambda candidate, _: candidate.delivery.is_undone_by_helm,
        keeps_fix_in_details=True,
    ),
    FixRule(
        "other-order",
        "It fails if the events come in another order.",
        lambda candidate, _: candidate.trial.proof is Proof.DEPENDS_ON_ORDER,
    ),
    # Law 4: the fix respects a deliberate setting of the workload.
    _before_simulation(
        "respects-a-choice",
        "An app with Recreate and a volume must not run twice.",
        _runs_exclusive_app_twice,
    ),
    FixRule(
        "replicas-of-operator",
        "It adds a replica that an operator would remove, and no field of its resource is known.",
        is_outdone=called_for.adds_replica_against_operator,
        keeps_fix_in_details=True,
    ),
    # Law 5: the fix keeps the purpose of the user's change.
    FixRule(
        "keeps-the-purpose",
        "It removes the risk only because the change is then refused.",
        lambda candidate, _: candidate.trial.proof is Proof.DEFEATS_CHANGE,
    ),
    # Law 6: a wrong value is corrected, and not worked around.
    _before_simulation(
        "copies-what-works",
        "It changes nodes or adds a toleration, although a value can be corrected.",
        is_outdone=_works_around_mistake,
    ),
    FixRule(
        "same-result",
        "Another fix gives the template the same values.",
        is_outdone=repeats_other_fix,
    ),
    FixRule(
        "corrected-in-change", "The change itself can be corrected.", is_outdone=_repeats_correction
    ),
    # Law 7: a change that the API server refuses gets a real fix, like any other problem.
    FixRule(
        "answers-a-refusal",
        "A refusal gets a correction, and not another command to look at.",
        _only_inspects_refusal,
    ),
    # The fix must be worth one of the few places in the answer.
    FixRule("needless-edit", "A part of it is enough.", is_outdone=has_needless_edit),
    FixRule(
        "last-resort",
        "It leaves a workload short of pods, loses data, or causes downtime and may not help.",
        is_outdone=_is_last_resort,
        keeps_fix_in_details=True,
    ),
    NO_BETTER,
    NO_PLACE,
    FixRule(
        LONGER_SEARCH, "Only the longer search of --all-fixes finds it.", keeps_fix_in_details=True
    ),
)
"""All rules. The first one that a candidate breaks is given as the reason to leave it out."""


REASON_BY_RULE: Final = frozendict() | {rule.name: rule.reason for rule in FIX_RULES}
"""The sentence for users of each rule, by the rule's name."""
