"""Tests a known fix for a finding by simulating the apply of the manifests again, with that fix.

For some findings the fix needs no search: a claim can grow once its StorageClass allows expansion.
The fix counts as simulated only if the finding is then gone, and no other takes its place.
"""

from kschedx.advice.fix import Fix
from kschedx.advice.remedies.manifest_steps import budget_without_jobs
from kschedx.advice.trial import Proof
from kschedx.base.record import replace
from kschedx.base.work import Allowance, SearchKind
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.manifests.simulated import ManifestApply, SimulatedApply
from kschedx.changes.detection.facts import BudgetOverJobs, RefusedChange
from kschedx.changes.detection.manifests import assess_manifests
from kschedx.changes.detection.new_pods.analysis import NewPodAnalysis
from kschedx.changes.detection.result import AssessmentOptions
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.storage import PersistentVolumeClaim, StorageClass
from kschedx.model.cluster.storage.claims import storage_class_name
from kschedx.model.cluster.storage.storage_classes import driver_of
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.apiserver.corrections import FieldCorrection
from kschedx.replay.apiserver.validation.claim_sizes import SIZE_FIELD
from kschedx.rows.row import assumption_row


def tested_by_reapplying(fix: Fix, origin: RiskOrigin, applied: SimulatedApply) -> Fix:
    """Return the fix for `origin` as a simulated one if it works, and otherwise as it is."""
    facts = origin.facts
    plan = applied.plan
    if isinstance(facts, BudgetOverJobs) and origin.object == ObjectName.of(facts.budget):
        budget = budget_without_jobs(facts.budget).apply_to_budget(facts.budget)
        selector = as_document(budget.spec)["selector"]
        correction = FieldCorrection(origin.object, path=("spec", "selector"), value=selector)
        if _is_free_of_risks(origin.object, plan.corrected([correction]), applied):
            return fix.with_trial(proof=Proof.SOLVES)
    elif (
        isinstance(facts, RefusedChange)
        and facts.refused_field.field == SIZE_FIELD
        and fix.commands
    ):
        claim = plan.before.get(
            PersistentVolumeClaim, f"{origin.object.namespace}/{origin.object.name}"
        )
        fixed_size = plan.before.get(StorageClass, storage_class_name(claim)) if claim else None
        if fixed_size is None or fixed_size.allow_volume_expansion:
            return fix
        cluster = plan.before.with_objects([replace(fixed_size, allow_volume_expansion=True)])
        if _is_free_of_risks(origin.object, plan.in_cluster(cluster), applied):
            assumption = assumption_row(f"{driver_of(fixed_size, cluster)} expands the volume")
            return fix.with_trial(proof=Proof.SOLVES).with_rows(assumption)
    return fix


def _is_free_of_risks(name: ObjectName, plan: ApplyPlan, applied: SimulatedApply) -> bool:
    """Return whether applying `plan` has no risk from the object; False at the work limit."""
    with Allowance(SearchKind.BLAME):
        again = ManifestApply.of(plan, applied.control_plane).simulate()
        result = assess_manifests(
            NewPodAnalysis(again, AssessmentOptions(simulates_rollback=False))
        )
        return not any(
            risk.origin and risk.origin.object == name for risk in result.assessment.risks
        )
    return False
