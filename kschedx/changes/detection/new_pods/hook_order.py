"""Finds what fails because of the time at which a hook is created or deleted.

For example, Helm deletes a pre-install ServiceAccount with the policy hook-succeeded before it
applies the Deployment that uses it. Or a migration Job starts before the Secret that it needs. Or
a hook is never deleted, and is in the way of its own next run. The `LifeCycle` of a release says
what the deploy has created and deleted at each moment. The cluster and the base show the rest.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.phases import meets_ordinary_manifests
from kschedx.changes.deploy.manifests.plan import ApplyPlan
from kschedx.changes.deploy.target import SAME, Target
from kschedx.changes.detection import suspects
from kschedx.changes.detection.detectors.no_restart import risk_of_deleted_hook
from kschedx.changes.detection.detectors.stuck import risk_of_stopped_pods
from kschedx.changes.detection.facts import HookBeforeManifest, LeftHook, NeedsAbsentHook
from kschedx.changes.detection.new_pods.waves import needed_objects
from kschedx.changes.verdicts.origin import (
    Grounds,
    RiskFacts,
    RiskOrigin,
    SuspectField,
)
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Issue, Risk, RiskTopic
from kschedx.input.files.hooks import APPLY_PHASE, Hook
from kschedx.input.files.manifest import ManifestKey
from kschedx.input.files.manifests import Manifests
from kschedx.model.api.meta import Object
from kschedx.model.api.saved_facts import RequiredObject
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.api.workloads.workload import runs_to_completion
from kschedx.model.cluster.admission.named_objects import named_object_exists
from kschedx.model.cluster.startup.required_objects import required_by_ready_pods
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import wants_pods
from kschedx.model.snapshot.admission.requirements import CONFIG_KINDS
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.rows.row import Label, Row

_CLAIM_KIND: Final = PersistentVolumeClaim.kind_name
_UNSURE_OF_CLAIM: Final = Row(
    Label.UNSURE, "whether an earlier deploy has created the claim: use --base"
)


def issue_of_hook(hook: Hook, plan: ApplyPlan) -> Issue | None:
    """Return the issue of a Job or pod that needs a manifest which is absent when it starts."""
    manifests = plan.manifests
    name = ObjectName(*hook.key)
    cycle = manifests.life_cycle_of(hook.key)
    steps = cycle.last_steps(hook)
    headline = f"as a {hook.event} hook, {name} would not start"
    if deleter := _deleted_by_other_release(name, hook.item, manifests):
        origin = _describe_deleted(name, headline, deleter)
        return risk_of_stopped_pods(_topic_of(ObjectName(*deleter.key)), origin)
    for needed in _needed_manifests(name, hook.item, manifests):
        step = steps.get(needed.as_tuple)
        is_hook = manifests.first_run_of(needed.as_tuple) is not None
        is_ordinary = not cycle.is_only_hook(needed.as_tuple)
        is_applied = is_ordinary and meets_ordinary_manifests(hook, plan)
        is_created = step.creates if step else is_applied
        if is_created:
            continue
        why = _deletion_clause(step.hook) if step else "is only created after the hook"
        facts: RiskFacts = HookBeforeManifest(hook.event, needed)
        if is_hook:
            facts = NeedsAbsentHook(needed, hook.event, hook.order)
        origin = replace(_describe(name, headline, needed, why), facts=facts)
        exists = False if step else _exists_before(needed, plan)
        if exists is False:
            return risk_of_stopped_pods(_topic_of(needed), origin)
        if exists is None and (issue := _issue_if_new(hook, needed, origin, plan)):
            return issue
    return None


def _issue_if_new(
    hook: Hook, needed: ObjectName, origin: RiskOrigin, plan: ApplyPlan
) -> Issue | None:
    """Return the issue of a hook that needs a later manifest, which may exist already, if any."""
    if not plan.before.is_invented:
        # The simulation of a hook that runs first lacks the object, and raises the doubt itself.
        return None if hook.runs_before else _doubt_whether_left(origin)
    if plan.base is not None:
        return None
    is_claim = needed.kind == _CLAIM_KIND
    # Without a cluster and a base, a chart must at least be able to install.
    if hook.event.endswith("-install") and (hook.is_run_by_helm or is_claim):
        return risk_of_stopped_pods(_topic_of(needed), origin)
    if is_claim:
        return _stuck_if(replace(origin, rows=(_UNSURE_OF_CLAIM,)), "the claim is new")
    return None


def issues_of_workloads(plan: ApplyPlan) -> Iterator[Issue]:
    """Yield an issue for each ordinary workload that needs a hook which is late or goes early."""
    for target in plan.targets:
        name = target.shown_name
        if plan.manifests.first_run_of(name.as_tuple) or not wants_pods(target.item):
            continue
        if deleter := _deleted_by_other_release(name, target.item, plan.manifests):
            yield _risk_of_foreign_hook(target, deleter, plan)
            continue
        for needed in _needed_manifests(name, target.item, plan.manifests):
            hook = plan.manifests.first_run_of(needed.as_tuple)
            if hook and (issue := _issue_of_workload(target, hook, plan)):
                yield issue
                break


def _risk_of_foreign_hook(target: Target, deleter: Hook, plan: ApplyPlan) -> Risk:
    """Return the risk of a workload that needs a hook which another release deletes."""
    name = target.shown_name
    if target.difference == SAME or name in map(ObjectName.of, plan.manifests.cron_jobs):
        return _risk_of_next_pod(name, deleter)
    origin = _describe_deleted(name, f"a new pod of {name} would not start", deleter)
    return risk_of_stopped_pods(_topic_of(ObjectName(*deleter.key)), origin)


def _issue_of_workload(target: Target, hook: Hook, plan: ApplyPlan) -> Issue | None:
    """Return the issue of a workload that needs the object of `hook`; None if there is none."""
    name = target.shown_name
    needed = ObjectName(*hook.key)
    cycle = plan.manifests.life_cycle_of(hook.key)
    step = cycle.last_steps(None).get(hook.key)
    headline = f"a new pod of {name} would not start"
    is_scheduled = name in map(ObjectName.of, plan.manifests.cron_jobs)
    starts_now = target.difference != SAME and not is_scheduled
    if step and not step.creates and starts_now:
        origin = _describe_deleted(name, headline, hook)
        return risk_of_stopped_pods(_topic_of(needed), origin)

    is_created = step or not cycle.is_only_hook(hook.key)
    exists = True if is_created or not starts_now else _exists_before(needed, plan)
    late = _describe(name, headline, needed, f"is only created as a {hook.event} hook")
    if exists is False and hook.is_run_by_helm and not hook.is_in_later_upgrade:
        return _stuck_if(late, "Helm waits for it, as with --wait")
    if exists is False:
        return risk_of_stopped_pods(_topic_of(needed), late)

    keeps_running = not runs_to_completion(target.item)
    deleter = cycle.deleted_after_apply(hook.key)
    if needed.kind == _CLAIM_KIND and keeps_running and deleter and exists:
        why = f"is deleted as a {deleter.event} hook, and Helm waits in vain until it is gone"
        origin = _describe(name, f"{name} would keep the deploy from ending", needed, why)
        return risk_of_stopped_pods(RiskTopic.UNUSABLE_CLAIM, origin)
    if (keeps_running or is_scheduled) and (final_deleter := cycle.final_deleter(hook.key)):
        return _risk_of_next_pod(name, final_deleter)
    if exists is None and not plan.before.is_invented:
        return _doubt_whether_left(late)
    return None


def _risk_of_next_pod(user: ObjectName, deleter: Hook) -> Risk:
    """Return the risk of a workload that needs the object which the policy of `deleter` removes."""
    origin = _describe_deleted(user, f"the next pod of {user} would not start", deleter)
    return risk_of_deleted_hook(_topic_of(ObjectName(*deleter.key)), origin)


def _doubt_whether_left(origin: RiskOrigin) -> Doubt:
    """Return the doubt about pods that start only if an earlier deploy has left an object."""
    headline = f"a new pod of {origin.object} may not start"
    label = f"{origin.label}, and it is not known whether it exists already"
    return Doubt.of(replace(origin, headline=headline, label=label), DoubtCode.REFERENCE)


def _needed_manifests(user: ObjectName, item: Object, manifests: Manifests) -> Iterator[ObjectName]:
    """Yield the objects that the pods of `user` need, and that its own release deploys."""
    release = manifests.release_name_of(user.as_tuple)
    for key in _needed_keys(user, item, manifests):
        if manifests.release_name_of(key) == release and manifests.is_deployed(key):
            yield ObjectName(*key)


def _deleted_by_other_release(user: ObjectName, item: Object, manifests: Manifests) -> Hook | None:
    """Return a hook that the pods of `user` need, and that another release deletes; else None.

    Such an object is missing whichever of the two releases is deployed first.
    """
    release = manifests.release_name_of(user.as_tuple)
    for key in _needed_keys(user, item, manifests):
        is_foreign = manifests.release_name_of(key) != release
        if is_foreign and (deleter := manifests.life_cycle_of(key).final_deleter(key)):
            return deleter
    return None


def _needed_keys(user: ObjectName, item: Object, manifests: Manifests) -> Iterator[ManifestKey]:
    """Yield the objects that the pods of `user` need, and that exactly one release defines."""
    for kind, name in dict.fromkeys(needed_objects(manifests, item)):
        key = kind, "" if kind.endswith("Class") else user.namespace, name
        if key in manifests.documents and key not in manifests.defined_twice:
            yield key


def _exists_before(name: ObjectName, plan: ApplyPlan) -> bool | None:
    """Return whether a manifest's object exists before the deploy; None if that is not known."""
    cluster = plan.before
    if not cluster.is_invented and (stored := _is_stored(name, plan)) is not None:
        return stored
    hook = plan.manifests.first_run_of(name.as_tuple)
    earlier = plan.base.documents.get(name.as_tuple) if plan.base else None
    if plan.base and earlier is not None:
        rules = plan.manifests.rules_for(name.as_tuple)
        was_ordinary = name.as_tuple in plan.base.life_cycle_of(name.as_tuple).ordinary_keys
        if was_ordinary or not rules.trigger_events(earlier.metadata_object):
            return True
        return hook.is_left_by(rules, earlier.metadata_object) if hook else None
    cycle = plan.manifests.life_cycle_of(name.as_tuple)
    is_absent = plan.base is not None or cycle.final_deleter(name.as_tuple)
    return False if is_absent else None


def _is_stored(name: ObjectName, plan: ApplyPlan) -> bool | None:
    """Return whether the cluster has an object; None if the input does not show that."""
    cluster = plan.before
    if name.kind in CONFIG_KINDS:
        if name.as_tuple in cluster.config_data_keys:
            return cluster.config_data_keys[name.as_tuple] is not None
        if RequiredObject(name.kind, name.name) in required_by_ready_pods(cluster, name.namespace):
            return True
    if cluster.untyped_object(*name.as_tuple) is not None:
        return True
    if name.kind in CONFIG_KINDS or name.kind not in BY_NAME:
        return False if cluster.has_listed_untyped(name.kind, name.namespace) else None
    return named_object_exists(BY_NAME[name.kind].type, name.name, name.namespace, cluster)


def _deletion_clause(hook: Hook) -> str:
    """Return the words that follow the name of a hook which its tool deletes on success."""
    if hook.is_run_by_helm:
        return f"is a hook that Helm deletes at the end of {hook.event} (hook-succeeded)"
    return "is a hook that Argo CD deletes at the end of the sync (HookSucceeded)"


def _describe_deleted(user: ObjectName, headline: str, hook: Hook) -> RiskOrigin:
    """Describe pods that lack the object of `hook`, because its delete policy removes it."""
    needed = ObjectName(*hook.key)
    policy = "hook-succeeded" if hook.is_run_by_helm else "HookSucceeded"
    origin = _describe(user, headline, needed, _deletion_clause(hook))
    return replace(origin, facts=NeedsAbsentHook(needed, deleting_policy=policy))


def _describe(user: ObjectName, headline: str, needed: ObjectName, why: str) -> RiskOrigin:
    """Describe pods that lack the object `needed`. `why` continues a sentence after its name."""
    noun = "claim" if needed.kind == _CLAIM_KIND else needed.kind
    return RiskOrigin(
        user,
        headline,
        f"its {noun} {needed.name} {why}",
        facts=NeedsAbsentHook(needed),
        suspect_fields=_fields_that_name(needed),
        about=needed.name,
        grounds=Grounds.only(needed.name),
    )


def _fields_that_name(needed: ObjectName) -> tuple[SuspectField, ...]:
    if needed.kind == _CLAIM_KIND:
        return tuple(suspects.claim_name_fields(needed.name))
    if needed.kind in CONFIG_KINDS:
        missing = RequiredObject(needed.kind, needed.name)
        return suspects.fields_for_obstacle(StartObstacle("", missing_object=missing))
    # Such as serviceAccountName and priorityClassName.
    return (suspects.in_pod(f"{needed.kind[0].lower()}{needed.kind[1:]}Name"),)


def _topic_of(needed: ObjectName) -> RiskTopic:
    """Return how pods fail without the object. Admission refuses them for an account or a class."""
    if needed.kind == _CLAIM_KIND:
        return RiskTopic.UNUSABLE_CLAIM
    return RiskTopic.CANNOT_START if needed.kind in CONFIG_KINDS else RiskTopic.POD_REFUSED


def _stuck_if(origin: RiskOrigin, condition: str) -> Risk:
    origin = replace(origin, headline=f"{origin.headline} if {condition}")
    return risk_of_stopped_pods(RiskTopic.MAY_STOP, origin)


def issues_of_left_hooks(plan: ApplyPlan) -> Iterator[Issue]:
    """Yield an issue for each hook whose object from an earlier run makes it fail, or may."""
    for cycle in plan.manifests.life_cycles.values():
        for hook in cycle.first_runs.values():
            runs_now = hook.phase != APPLY_PHASE and not hook.is_deleted_first
            if runs_now and (issue := _issue_of_left_hook(hook, plan)):
                yield issue


def _issue_of_left_hook(hook: Hook, plan: ApplyPlan) -> Issue | None:
    name = ObjectName(*hook.key)
    is_refused = hook.is_refused_if_left(server_side=plan.release_owners.server_side)
    write = plan.sync.writes.get(name)
    # An apply passes only if it changes no immutable field, and a Job's last run has succeeded.
    if write and any(refusal.needs_recreation for refusal in write.validation.refusals):
        is_refused = True
    if hook.is_awaited and plan.earlier_result_of(hook) is False:
        is_refused = True
    if is_refused is False:
        return None
    is_left = _is_left(hook, plan)
    origin = RiskOrigin(
        name,
        f"as a {hook.event} hook, {name} would not be created",
        "it still exists from an earlier run, and its delete policy keeps it",
        facts=LeftHook(hook.is_run_by_helm),
        grounds=Grounds.only(),
    )
    if is_left and is_refused:
        return risk_of_stopped_pods(RiskTopic.POD_REFUSED, origin)
    if is_left is False or plan.before.is_invented:
        return None
    headline = f"as a {hook.event} hook, {name} may not be created"
    label = "Helm refuses a hook that is left from an earlier run, unless it applies server-side"
    return Doubt.of(replace(origin, headline=headline, label=label), DoubtCode.MAY_BE_REFUSED)


def _is_left(hook: Hook, plan: ApplyPlan) -> bool | None:
    """Return whether the object of a hook exists from an earlier run; None if that is not known."""
    name = ObjectName(*hook.key)
    if hook.is_awaited:
        return _is_stored(name, plan) is True
    is_installed = plan.manifests.rules_for(hook.key).is_upgrade
    exists = _exists_before(name, plan)
    return False if exists is None and not is_installed else exists
