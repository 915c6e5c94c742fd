"""The fixes for risks in manifests whose solution is known without a simulation.

For example, if a Helm hook starts before its claim exists, the fix is to run the hook later. A
detector describes each risk with a `RiskOrigin`: the object that causes it, and a `RiskFacts`
record with the details. The table `MANUAL_FIXES_BY_FACTS` has a function for each class of facts,
which returns the instructions for the user.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

from kschedx.advice.edits.drains import AllowOneEviction, BudgetEdit, NarrowBudget
from kschedx.advice.edits.manual import LOSES_DATA, UNTIL_CHANGE_IS_MADE, ManualStep, reading_step
from kschedx.advice.fix import Fix
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff
from kschedx.advice.remedies.drains.edits import CountBudgetInPods
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_names, noun_and_names
from kschedx.changes.deploy.manifests.scaling import ReplicasReset
from kschedx.changes.detection.detectors.namespaces import describe_namespaces
from kschedx.changes.detection.facts import (
    ApplyConflict,
    BudgetCannotCount,
    BudgetNeverAllows,
    BudgetOverJobs,
    ClaimBeforePods,
    ClaimsNotRetained,
    ClaimUsedTwice,
    ForcedClaim,
    HookBeforeManifest,
    JobHoldsCronJob,
    LeftHook,
    LostNamespaces,
    MistypedValue,
    NeedsAbsentHook,
    NeedsLaterWave,
    PrunedClaim,
    SelectsOldRevision,
    UndrainableNode,
    UnknownKubernetesVersion,
    UnservedKind,
)
from kschedx.changes.verdicts.origin import RiskFacts, RiskOrigin
from kschedx.input.files.hooks import SYNC_WAVE
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.served_kinds import is_stable
from kschedx.model.api.workloads.job import JOB_NAME_LABELS
from kschedx.model.cluster.wording.command_line import NO_COMMAND, join_commands
from kschedx.model.cluster.wording.printed_commands import (
    forget_replicas_command,
    kschedx,
    kubectl,
    patch_command,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.ecosystem.deploy_tools import (
    ARGO_CD,
    FLUX,
    HELM,
    UNKNOWN_TOOL,
)
from kschedx.model.snapshot.served_api import needs_definition
from kschedx.model.snapshot.snapshot import key_of
from kschedx.rows.row import Label, Row

_ACTIONS_THAT_KEEP_NAMESPACES: Final = frozendict() | {
    "dropped": "Keep {} in the manifests",
    "uninstalled": "First deploy a chart that annotates {} with helm.sh/resource-policy=keep",
    "pruned": "Apply without --prune, or add {} to the manifests",
}
"""For each way in which a change deletes namespaces, the action that keeps them."""
_AUTOSCALER_KEEPS_REPLICAS: Final = "an apply leaves the number to the autoscaler"


def manual_fixes(action: str, result: str, *notes: Row, diff: Diff | None = None) -> tuple[Fix]:
    """Return a single fix that is not simulated, as a tuple.

    `action` tells the user what to do, and `result` says what that achieves.
    """
    step = ManualStep(
        action, notes, expected_result=result, diff=diff, remedy=RemedyKind.CORRECT_VALUE
    )
    return (Fix.of_manual_step(step),)


def _run_hook_later(facts: HookBeforeManifest, _: ObjectName) -> tuple[Fix, ...]:
    needed = f"{facts.needed.kind} {facts.needed.name}"
    action = "Run the hook at post-install and pre-upgrade"
    if facts.event == "PreSync":
        action = f"Make it a Sync hook, in the sync wave of {needed}"
    elif facts.event == "pre-upgrade":
        action = f"Deploy {needed} first, in an upgrade of its own"
    return manual_fixes(action, f"{needed} exists when the hook starts")


def _create_hook_in_time(facts: NeedsAbsentHook, _: ObjectName) -> tuple[Fix, ...]:
    needed = f"{facts.needed.kind} {facts.needed.name}"
    action = f"Remove the hook annotations of {needed}"
    if facts.deleting_policy:  # other hooks may need the object, so it must stay a hook
        action = f"Remove {facts.deleting_policy} from the delete policy of {needed}"
    elif facts.event:
        order = "sync wave" if facts.event[0].isupper() else "weight"  # as in Argo CD's PreSync
        action = f"Make {needed} a {facts.event} hook with a {order} below {facts.order}"
    return manual_fixes(action, "it exists when the pods start")


def _delete_hook_first(facts: LeftHook, _: ObjectName) -> tuple[Fix, ...]:
    policy = "before-hook-creation" if facts.is_run_by_helm else "BeforeHookCreation"
    return manual_fixes(f"Add {policy} to its delete policy", "each deploy creates the hook anew")


def _move_claim_to_later_wave(facts: ClaimBeforePods, _: ObjectName) -> tuple[Fix, ...]:
    return manual_fixes(
        f"Move it to wave {facts.wave_of_pods}, with the annotation {SYNC_WAVE}",
        "the claim is bound",
    )


def _move_object_to_earlier_wave(facts: NeedsLaterWave, _: ObjectName) -> tuple[Fix, ...]:
    needed = f"{facts.needed.kind} {facts.needed.name}"
    return manual_fixes(
        f"Move {needed} to wave {facts.wave_of_pods}, with the annotation {SYNC_WAVE}",
        "it exists when the pods start",
    )


def _share_claim(facts: ClaimUsedTwice, _: ObjectName) -> tuple[Fix, ...]:
    """Return the fix for a ReadWriteOnce claim that two pods would use at the same time."""
    # `by` says where the second pod comes from: a rollout, more replicas, or another workload.
    if facts.by == "surge":
        return manual_fixes(
            "Set maxUnavailable to 1, or use the strategy Recreate",
            "the old pod releases the volume first",
            Row(Label.HARM, "the pod is down during a rollout"),
            diff=diff_of(
                "its manifest",
                {},
                {"maxSurge": 0, "maxUnavailable": 1},
                "spec.strategy.rollingUpdate",
            ),
        )
    if facts.by == "replicas":
        return manual_fixes(
            "Use ReadWriteMany, or a StatefulSet with a claim for each pod",
            "the pods can start on different nodes",
            diff=field_diff("the claim", "spec.accessModes", ["ReadWriteOnce"], ["ReadWriteMany"]),
        )
    return manual_fixes(
        "Use ReadWriteMany, or keep both on one node with a required pod affinity",
        "both pods can use the volume",
    )


def _allow_one_eviction(facts: BudgetNeverAllows, _: ObjectName) -> tuple[Fix, ...]:
    instead = " instead of minAvailable" if facts.budget.spec.max_unavailable is None else ""
    notes = []
    if facts.pod_count == 1:
        notes.append(
            Row(Label.HARM, "a drain then causes downtime, unless you add a second replica")
        )
    return manual_fixes(
        f"Set maxUnavailable to 1{instead}",
        "one pod at a time can be evicted",
        *notes,
        diff=_budget_diff(facts.budget, AllowOneEviction(key_of(facts.budget))),
    )


def _count_budget_in_pods(facts: BudgetCannotCount, _: ObjectName) -> tuple[Fix, ...]:
    """Return the fix for a PodDisruptionBudget whose limit needs a replica count in vain."""
    budget = facts.budget
    minimum = max(facts.ready_count - 1, 0)
    instead = " instead of maxUnavailable" if budget.spec.max_unavailable is not None else ""
    harm = "the number does not follow the pods, so adjust it when their number changes"
    return manual_fixes(
        f"Set minAvailable to {minimum}{instead}, which needs no replica count",
        "a pod can be evicted",
        Row(Label.HARM, harm if minimum else "the budget then protects no pod"),
        diff=_budget_diff(budget, CountBudgetInPods(key_of(budget), minimum)),
    )


def _delete_stuck_job(facts: JobHoldsCronJob, name: ObjectName) -> tuple[Fix, ...]:
    """Return the fix for the CronJob `name`, which waits for a Job that does not start."""
    notes = [Row(Label.NOTE, "the last run that was skipped may then start at once")]
    if facts.has_begun:
        notes.append(Row(Label.HARM, "the work that this Job has begun stays unfinished"))
    if facts.may_recur:
        notes.append(Row(Label.UNSURE, "whether the next Job starts, unless the cause is repaired"))
    step = ManualStep(
        f"{'After the change, delete' if facts.follows_change else 'Delete'} Job {facts.job}",
        tuple(notes),
        command=kubectl("delete", "job", facts.job, "-n", name.namespace),
        until_clause=UNTIL_CHANGE_IS_MADE if facts.follows_change else "",
        expected_result="the CronJob creates Jobs again",
        remedy=RemedyKind.CORRECT_VALUE,
    )
    if facts.owns_data:
        harm = Row(Label.HARM, "a claim that the Job owns is deleted with it")
        step = replace(step, notes=(*notes, harm, LOSES_DATA), command=NO_COMMAND, loses_data=True)
    return (Fix.of_manual_step(step),)


def _exclude_jobs_from_budget(facts: BudgetOverJobs, _: ObjectName) -> tuple[Fix, ...]:
    """Return the fix for a PodDisruptionBudget whose selector also matches the pods of Jobs."""
    return manual_fixes(
        "Leave the pods of Jobs out of the selector",
        "the budget can allow evictions again",
        diff=_budget_diff(facts.budget, budget_without_jobs(facts.budget)),
    )


def budget_without_jobs(budget: PodDisruptionBudget) -> NarrowBudget:
    """Return the edit that takes the pods of all Jobs out of the budget's selector."""
    return NarrowBudget(key_of(budget), JOB_NAME_LABELS[0])


def _budget_diff(budget: PodDisruptionBudget, edit: BudgetEdit) -> Diff:
    after = edit.apply_to_budget(budget)
    return diff_of(f"{budget.kind_name} {budget.name}", as_document(budget), as_document(after))


def _refer_to_drain_simulation(facts: UndrainableNode, _: ObjectName) -> tuple[Fix, ...]:
    """Return a step that sends the user to simulate-drain, whose search is too slow here."""
    step = reading_step(
        "Before the next drain, make room for the evicted pods or allow more evictions",
        kschedx("simulate-drain", facts.node, options=facts.flags),
        look_for="the fixes that it has tested, once the change is applied",
    )
    return (Fix.of_manual_step(step),)


def _keep_forced_claim(facts: ForcedClaim, _: ObjectName) -> tuple[Fix, ...]:
    """Return the fix for a claim that a deploy tool's force option would delete and recreate."""
    action = "Keep this claim as it is, without that option, and copy its data to a new claim"
    # The tool also reads the option from the claim in the cluster. So it would even force the
    # commit that removes the option from the manifest.
    if facts.live_options:
        options = join_names(facts.live_options)
        action = (
            f"Pause the deploy tool, and remove {options} from the claim in the cluster first. "
            "Then keep the claim as it is, without that option"
        )
    return manual_fixes(action, "the claim and its data stay")


def _keep_pruned_claim(facts: PrunedClaim, name: ObjectName) -> tuple[Fix, ...]:
    """Return the fix that stops a deploy tool from pruning a claim."""
    action = "Keep it in the manifests, or first annotate it"
    result = "the claim and its data stay"
    if facts.tool is UNKNOWN_TOOL:
        # No tool honours the annotation of another, so the user must choose.
        notes = (
            Row(Label.NOTE, f"for {tool.name}: {tool.keep_options[0]}")
            for tool in (HELM, ARGO_CD, FLUX)
        )
        return manual_fixes(f"{action} for the tool that deploys it", result, *notes)
    annotation = facts.tool.keep_options[0]
    key = annotation.key
    value = annotation.enabling_value
    diff = diff_of(f"{name.kind} {name.name}", {}, {key: value}, "metadata.annotations")
    return manual_fixes(f"{action} with {key}={value}", result, diff=diff)


def _retain_claims(facts: ClaimsNotRetained, name: ObjectName) -> tuple[Fix, ...]:
    """Return the fix for the claims that the retention policy of StatefulSet `name` deletes."""
    field = f"persistentVolumeClaimRetentionPolicy.{facts.policy}"
    diff = field_diff(f"{name.kind} {name.name}", f"spec.{field}", "Delete", "Retain")
    action = f"Set {field} to Retain first"
    result = "the claims and their data stay"
    if not facts.unreached:
        return manual_fixes(action, result, diff=diff)

    # The policy is set first, or the controller may put the owner references back.
    claims = noun_and_names("claim", [claim.name for claim in facts.unreached])
    owner_reference = f"the owner reference of the {claims}"
    remove_owners = {"metadata": {"ownerReferences": None}}
    commands = [patch_command(*claim.as_tuple, remove_owners) for claim in facts.unreached]
    if facts.policy:  # "whenDeleted" or "whenScaled"; empty if no policy has to change
        retain = {"spec": {"persistentVolumeClaimRetentionPolicy": {facts.policy: "Retain"}}}
        commands.insert(0, patch_command(*name.as_tuple, retain))
    step = ManualStep(
        f"{action}, and remove {owner_reference}"
        if facts.policy
        else f"Remove {owner_reference} first",
        (Row(Label.NOTE, facts.why_unreached),),
        command=join_commands(commands),
        expected_result=result,
        diff=diff if facts.policy else None,
        remedy=RemedyKind.CORRECT_VALUE,
    )
    return (Fix.of_manual_step(step),)


def _keep_namespaces(facts: LostNamespaces, _: ObjectName) -> tuple[Fix, ...]:
    action = _ACTIONS_THAT_KEEP_NAMESPACES[facts.how].format(describe_namespaces(facts.names))
    return manual_fixes(action, "no namespace is deleted")


def _select_all_revisions(facts: SelectsOldRevision, name: ObjectName) -> tuple[Fix, ...]:
    """Return the fix for a Service whose selector names a revision, and so misses the new pods."""
    if name == facts.service:  # the change writes the Service itself, which would undo a patch
        return ()
    patch = {"spec": {"selector": {facts.key: None}}}
    step = ManualStep(
        f"Remove {facts.key} from the selector of {facts.service}, before the change",
        command=patch_command(*facts.service.as_tuple, patch),
        expected_result="it leads to the old and the new pods",
        remedy=RemedyKind.CREATE_MISSING,
    )
    return (Fix.of_manual_step(step),)


def step_against_replicas_reset(reset: ReplicasReset) -> ManualStep:
    """Return the step that keeps an apply from lowering the replicas that an autoscaler has set."""
    workload = reset.item
    if reset.stated is None:
        # The manifest has lost the field. An apply then removes it, and the default is 1 replica.
        if reset.has_annotation:  # kubectl has recorded the last applied manifest
            return ManualStep(
                "Before you apply, remove spec.replicas from the last applied manifest",
                command=forget_replicas_command(
                    workload.kind_name, workload.namespace, workload.name
                ),
                expected_result=_AUTOSCALER_KEEPS_REPLICAS,
                remedy=RemedyKind.CORRECT_VALUE,
            )
        return ManualStep(
            "Apply this change when the load is low",
            expected_result="fewer pods are missed",
            remedy=RemedyKind.STRATEGY,
        )

    harm = "the first client-side apply without it sets 1 replica"
    if reset.has_annotation:
        harm += ", unless you first remove the field with kubectl apply edit-last-applied"
    notes = () if reset.is_server_side else (Row(Label.HARM, harm),)
    diff = field_diff(f"{workload.kind_name} {workload.name}", "spec.replicas", reset.stated, None)
    return ManualStep(
        "Remove replicas from the manifest",
        notes,
        expected_result=_AUTOSCALER_KEEPS_REPLICAS,
        diff=diff,
        remedy=RemedyKind.CORRECT_VALUE,
    )


def _avoid_conflict(facts: ApplyConflict, name: ObjectName) -> tuple[Fix, ...]:
    """Return the fix for a server-side apply that conflicts with another field manager."""
    names = join_names([f"spec.{field}" for field in facts.target.overwritten_fields])
    notes = []
    scaling = facts.target.scaling
    if scaling and scaling.lowers_replicas:
        notes.append(Row(Label.HARM, f"if you overwrite it, {scaling.describe_drop(name)}"))
    action = f"Leave {names} out of the manifest, or overwrite it with --force-conflicts"
    return manual_fixes(action, "the apply has no conflict", *notes)


def _use_served_version(facts: UnservedKind, name: ObjectName) -> tuple[Fix, ...]:
    """Return the fix for a manifest whose kind or apiVersion the API server does not serve."""
    assert facts.refused.remedy is not None
    manifest = facts.manifest
    if not facts.refused.remedy.values:
        return manual_fixes(facts.refused.remedy.action, "the API server knows the kind")
    ((field, new),) = facts.refused.remedy.values
    old = manifest.value[field]
    # Only alpha and beta versions are ever removed.
    is_removed = not (is_stable(manifest.api_version) or needs_definition(manifest.api_version))
    notes = []
    if is_removed:
        hint = "if a chart asks for the cluster's versions, give helm template --api-versions"
        notes.append(Row(Label.NOTE, hint))
    return manual_fixes(
        facts.refused.remedy.action,
        "the API server accepts the manifests" if is_removed else "the object is checked",
        *notes,
        diff=field_diff(f"{manifest.kind} {name.name}", field, old, new) if old and new else None,
    )


MANUAL_FIXES_BY_FACTS: Final[
    Mapping[type[RiskFacts], Callable[[Any, ObjectName], tuple[Fix, ...]]]
] = frozendict() | {
    HookBeforeManifest: _run_hook_later,
    NeedsAbsentHook: _create_hook_in_time,
    LeftHook: _delete_hook_first,
    ClaimBeforePods: _move_claim_to_later_wave,
    NeedsLaterWave: _move_object_to_earlier_wave,
    ClaimUsedTwice: _share_claim,
    BudgetNeverAllows: _allow_one_eviction,
    BudgetOverJobs: _exclude_jobs_from_budget,
    BudgetCannotCount: _count_budget_in_pods,
    JobHoldsCronJob: _delete_stuck_job,
    UndrainableNode: _refer_to_drain_simulation,
    ForcedClaim: _keep_forced_claim,
    PrunedClaim: _keep_pruned_claim,
    ClaimsNotRetained: _retain_claims,
    LostNamespaces: _keep_namespaces,
    SelectsOldRevision: _select_all_revisions,
    ReplicasReset: lambda facts, _: (Fix.of_manual_step(step_against_replicas_reset(facts)),),
    ApplyConflict: _avoid_conflict,
    # This gets no manual step, because `corrections/search.py` tests its corrected value.
    MistypedValue: lambda *_: (),
    UnknownKubernetesVersion: lambda *_: manual_fixes(
        "Name the cluster's release with --k8s-version", "the API version is checked"
    ),
    UnservedKind: _use_served_version,
}
"""For each class of facts, the function that returns its fixes.

The function takes the facts, and the name of the object for which the risk is reported.
"""


def manual_fixes_for_origin(origin: RiskOrigin) -> tuple[Fix, ...]:
    """Return the fixes that `MANUAL_FIXES_BY_FACTS` has for the origin's facts, if any."""
    if not origin.facts:
        return ()
    propose = MANUAL_FIXES_BY_FACTS.get(type(origin.facts))
    return propose(origin.facts, origin.object) if propose else ()
