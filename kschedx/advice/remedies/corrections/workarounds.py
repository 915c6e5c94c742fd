"""Finds commands after which the API server accepts a workload's refused manifest.

A change of an immutable field, such as a selector, needs the workload to be recreated. The gentlest
way is to delete it with `--cascade=orphan`, so that the new workload adopts the old pods. That
needs a new selector that matches them. The next way is to delete the old pods once the new ones are
Ready. That needs room for both, and does not work with `Recreate`, `OnDelete` or a shared
ReadWriteOnce claim. The last way is to delete the pods first. A simulation decides which way works.

An `ApplyPlan` has the writes with which a tool applies the manifests, and a `Target` is one
workload among them.

Upstream: pkg/controller/statefulset/stateful_set_utils.go, storageMatches (v1.35.4).
"""

from collections.abc import Iterator, Mapping, Sequence

from kschedx.advice.delivery import Delivery
from kschedx.advice.edits.edit import FixScope
from kschedx.advice.edits.manual import APPLY_MANIFESTS_STEP, WorkAroundRefusal
from kschedx.advice.fix import Fix, FixContext
from kschedx.advice.remedies.corrections.old_value import keep_old_value
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trial import Proof
from kschedx.advice.wording.outcome_rows import recreation_rows
from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, replace
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.manifests.plan import ApplyPlan, delete_objects, without_pods_of
from kschedx.changes.deploy.manifests.simulated import ManifestApply, SimulatedApply
from kschedx.changes.deploy.target import NEW, Target
from kschedx.changes.detection.refusals.claim_expansion import plan_claim_expansion
from kschedx.model.api.core import Service
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import SelectorError, parse_label_selector
from kschedx.model.api.storage import SHARED_MODES, PersistentVolumeClaim
from kschedx.model.api.workloads.rollable import Rollable, as_rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.webhooks import selects
from kschedx.model.cluster.storage.claims import named_claims
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
    join_commands,
)
from kschedx.model.cluster.wording.printed_commands import kubectl, patch_command
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import replicas_of
from kschedx.model.ecosystem.tool_options import ARGO_CD_SERVER_SIDE
from kschedx.model.snapshot.admission.defaults import apply_defaults
from kschedx.model.snapshot.coverage import ABSENT
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot, key_of
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.end_state import read_outcome
from kschedx.replay.simulate.world import World
from kschedx.rows.row import Label, Row, not_simulated_row


class _BeforeApply(FixContext):
    """The context of a workaround: commands after which the API server accepts a manifest."""

    scope: FixScope | None = None
    """The cluster in which the workaround was simulated; None if it was not."""

    def describe(self, fix: Fix) -> Fix:
        step = fix.edits[0]
        assert isinstance(step, WorkAroundRefusal)
        outcome = fix.outcome
        if fix.trial.still_at_risk and (outcome is None or outcome.reaches_goal):
            note = Row(Label.NOTE, "another is still refused")
            rows = [not_simulated_row("that object is accepted"), note]
        elif outcome and self.scope:
            rows = list(recreation_rows(outcome, self.scope, is_pod=step.is_for_pod))
        else:
            doubt = Row(Label.UNSURE, "whether the pods then become Ready")
            rows = [not_simulated_row("the manifest is accepted"), doubt]
        rows += (Row(Label.HARM, drawback) for drawback in fix.trial.price.drawbacks)
        return fix.with_description(step.action, rows)


class _Workaround(Record):
    """Commands after which the API server accepts a workload's manifest."""

    target: Target
    """The workload as it is then applied."""
    action: str
    rows: tuple[Row, ...]
    commands: tuple[CommandLine, ...]
    orphans: Sequence[Pod] = ()
    """The old pods that keep running without a controller. The last command deletes them."""
    remedy: RemedyKind = RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM
    drawbacks: tuple[str, ...] = ()
    """What the commands cost beyond what the user has asked for."""

    def candidate(self, world: World | None) -> Fix:
        """Return the workaround as a fix.

        `world` is the end state of its simulation; None if the simulation could not decide.
        """
        is_pod = isinstance(self.target.item, Pod)
        step = WorkAroundRefusal(
            self.action, command=self.commands[0], remedy=self.remedy, is_for_pod=is_pod
        )
        steps = [replace(step, command=command).instructions for command in self.commands]
        # The apply comes last, unless a command then has to delete the orphaned pods.
        apply_index = len(steps) - 1 if self.orphans else len(steps)
        steps.insert(apply_index, APPLY_MANIFESTS_STEP)
        fix = Fix((step,), Delivery(tuple(steps)), notes=self.rows)
        fix = fix.with_price(drawbacks=self.drawbacks)
        if world is None:
            return replace(fix, context=_BeforeApply()).with_trial(proof=Proof.UNTESTED)
        scope = FixScope(world.initial.cluster, self.target.shown_name.namespace, Pod())
        outcome = read_outcome(world, self.target.owner)
        return replace(fix, context=_BeforeApply(scope)).with_outcome(outcome)


def workarounds(plan: ApplyPlan, control_plane: ControlPlane) -> Mapping[ObjectName, Fix]:
    """Return the gentlest workaround that works for each workload with a refused change.

    All are simulated together, because they compete for room and may need each other's pods. If
    none works for a workload, its fix is to keep the old value.
    """
    remaining: dict[ObjectName, list[_Workaround]] = {}
    for target in plan.targets:
        if choices := list(_possible_workarounds(target, plan)):
            remaining[target.shown_name] = choices
    if not remaining:
        return {}

    # Each workload whose workaround fails moves on to its next one, until no more is left to try.
    while True:
        chosen = {name: choices[0] for name, choices in remaining.items()}
        applied = (
            ManifestApply.of(_plan_after_commands(plan, chosen), control_plane)
            .simulate()
            .with_rollouts
        )
        failed = [name for name, workaround in chosen.items() if not _works(workaround, applied)]
        with_other_choice = [name for name in failed if len(remaining[name]) > 1]
        if not with_other_choice:
            break
        for name in with_other_choice:
            remaining[name].pop(0)

    fixes = {}
    for target in plan.targets:
        if workaround := chosen.get(target.shown_name):
            harms = _harms_to_services(target, plan, applied.world.snapshot)
            workaround = replace(workaround, drawbacks=(*workaround.drawbacks, *harms))
            fixes[target.shown_name] = _as_fix(workaround, applied)
    return fixes


def _harms_to_services(target: Target, plan: ApplyPlan, after: Snapshot) -> Iterator[str]:
    """Yield a clause for each Service that selects a label which the target's new template drops.

    The detector of lost traffic cannot report this: it sees the refused change, in which the pods
    keep their labels. `after` is the cluster after the workaround and the apply.
    """
    old = as_rollable(target.stored) if target.stored else None
    if old is None:
        return
    dropped = old.template.metadata.labels.items() - target.template.metadata.labels.items()
    if not dropped:
        return
    pods = _OldPods.of(old, plan).items
    for key, service in sorted(after.in_namespace(Service, old.namespace).items()):
        stale = sorted(dropped.intersection(service.spec.selector.items()))
        stored = plan.before.get(Service, key)
        if not stale or stored is None or service.spec.type == "ExternalName":
            continue
        if any(selects(stored, pod) for pod in pods):
            labels = join_few_names([f"{label}={value}" for label, value in stale])
            yield (
                f"Service {service.name} loses the pods of {old.name} "
                f"until it no longer selects {labels}"
            )


def _plan_after_commands(plan: ApplyPlan, chosen: Mapping[ObjectName, _Workaround]) -> ApplyPlan:
    """Return the plan for the cluster after the workarounds' commands that precede the apply."""
    orphans_by_workload = {
        name: workaround.orphans for name, workaround in chosen.items() if workaround.orphans
    }
    deleted_without_pods = [
        target.stored
        for target in plan.targets
        if target.stored and target.shown_name in orphans_by_workload
    ]
    orphans = (
        replace(pod, metadata=replace(pod.metadata, owner_references=()))
        for pods in orphans_by_workload.values()
        for pod in pods
    )
    targets = tuple(
        chosen[target.shown_name].target if target.shown_name in chosen else target
        for target in plan.targets
    )
    before = delete_objects(plan.before, deleted_without_pods).with_objects(orphans)
    # Unlike a deploy tool, the commands wait until the pods that they delete are gone.
    deleted_with_pods = [
        workaround.target.replaced_object
        for workaround in chosen.values()
        if workaround.target.replaced_object
    ]
    return replace(plan, before=without_pods_of(deleted_with_pods, before), targets=targets)


def _works(workaround: _Workaround, applied: SimulatedApply) -> bool:
    """Return whether the workload is accepted and all its pods run.

    A workaround that keeps the old pods beside the new ones also fails if any pod is evicted.
    """
    evicts_pods = bool(workaround.orphans and applied.world.evictions)
    is_admitted = workaround.target.shown_name not in applied.scenario.refusals_by_workload
    return is_admitted and applied.all_run([workaround.target]) and not evicts_pods


def _as_fix(workaround: _Workaround, applied: SimulatedApply) -> Fix:
    """Return the workaround as a fix, or, if it surely fails, the fix that keeps the old value."""
    workload_and_pods = {
        str(workaround.target.owner),
        *(live.key for live in applied.pods(workaround.target)),
    }
    is_decided = applied.world.settled and workload_and_pods.isdisjoint(applied.world.not_checked)
    if _works(workaround, applied) or not is_decided:
        return workaround.candidate(applied.world if is_decided else None)
    note = (
        f"the pods would not become Ready if you recreated the {workaround.target.shown_name.kind}"
    )
    return keep_old_value(Row(Label.NOTE, note))


def _possible_workarounds(target: Target, plan: ApplyPlan) -> Iterator[_Workaround]:
    """Yield the possible workarounds for a workload of a built-in kind, the gentlest first."""
    before = target.stored
    # Not by type, because the workload that stands for an operator's pods has no Kind of its own.
    kind = BY_NAME.get(before.kind_name) if before else None
    if before is None or kind is None or kind.is_custom or target.why_not_simulated:
        return
    if not any(invalid.needs_recreation for invalid in target.refused_fields):
        yield from _strategy_patches(target, plan)
        return
    manifest = plan.manifests.all_objects.all(type(before))[key_of(before)]
    for workaround in _recreations(target, before, manifest, plan):
        # A command is empty if it cannot be written, as when no selector matches just the old pods.
        if all(workaround.commands):
            yield _with_claim_expansion(workaround, before, manifest, plan)


def _strategy_patches(target: Target, plan: ApplyPlan) -> Iterator[_Workaround]:
    """Yield a patch for a strategy whose new type does not allow the stored `rollingUpdate`.

    The manifest does not have that field, but the apply does not remove it either.
    """
    if any(invalid.field.endswith(".type") for invalid in target.refused_fields):
        return  # the patch would be refused too
    written = plan.manifests.all_objects.original_document(target.item)
    name = target.shown_name
    for invalid in target.refused_fields:
        if not invalid.has_workaround or value_at(written, invalid.field):
            continue  # if the manifest states the field itself, the apply would bring it back
        strategy = invalid.field.removesuffix(".rollingUpdate")
        value = {"type": value_at(written, f"{strategy}.type")}
        patch = [{"op": "replace", "path": f"/{strategy.replace('.', '/')}", "value": value}]
        action = "Patch the strategy before you apply, which restarts no pod"
        how = "helm upgrade --server-side=false, and --client-side here"
        if ARGO_CD_SERVER_SIDE.is_enabled_in(
            plan.manifests.documents[name.as_tuple].metadata_object.metadata
        ):
            how = "the sync option ServerSideApply=false on this object"
        other_way = f"or set rollingUpdate to null and apply client-side, with {how}"
        command = patch_command(name.kind, name.namespace, name.name, patch)
        # The other way is no option for a deploy tool that is known to apply server-side.
        is_server_side = plan.manifests.deployer(name.as_tuple).is_server_side
        notes = () if is_server_side else (Row(Label.NOTE, other_way),)
        yield _Workaround(target, action, notes, (command,), remedy=RemedyKind.CORRECT_VALUE)


def _with_claim_expansion(
    workaround: _Workaround, before: Object, manifest: Object, plan: ApplyPlan
) -> _Workaround:
    """Add rows on what becomes of the workload's existing claims, and commands that expand them."""
    old = as_rollable(before)
    new = as_rollable(manifest)
    if old is None or new is None:
        return workaround
    rows, commands = plan_claim_expansion(old, new, plan.before)
    action = workaround.action
    if commands:
        action = f"Expand the existing claims, and {action[:1].lower()}{action[1:]}"
    return replace(
        workaround,
        action=action,
        rows=(*workaround.rows, *rows),
        commands=(*commands, *workaround.commands),
    )


def _old_subdomain_rows(old: Rollable, new: Rollable) -> Iterator[Row]:
    """Yield how adopted pods get a new serviceName, which by itself starts no rollout."""
    if new.service_name in ("", old.service_name):
        return
    text = f"the pods get DNS names under Service {new.service_name} only when they are replaced"
    restart_replaces_all = new.replaces_pods and not new.partition
    how = "run kubectl rollout restart" if restart_replaces_all else "delete them one by one"
    yield Row(Label.NOTE, f"{text}, so {how} after you apply")


def _recreations(
    target: Target, before: Object, manifest: Object, plan: ApplyPlan
) -> Iterator[_Workaround]:
    """Yield the ways to delete the stored object `before` and create it anew, gentlest first."""
    recreated = apply_defaults(manifest, plan.sync.release)
    name = target.shown_name
    as_new_object = Target(recreated, ABSENT, name, target.place, NEW)
    old = as_rollable(before)
    new = as_rollable(recreated)
    if old is None or new is None:
        yield _recreate_job_or_pod(as_new_object, before)
        return

    # A recreated workload gets the manifest's replicas, even if it had been scaled up.
    replicas = replicas_of(target.item)
    scale_down: tuple[str, ...] = ()
    if replicas_of(new) < replicas:
        scale_down = (f"it is scaled down, unless you first set replicas to {replicas}",)
    delete_without_pods = kubectl("delete", *_kubectl_arguments(name), "--cascade=orphan")
    pods = _OldPods.of(old, plan)
    rolls_out = new.replaces_pods and new.template != old.template
    then = "and replaces them as in any rollout" if rolls_out else "which keep running"
    adoption = [Row(Label.RESULT, f"the new {name.kind} adopts the pods, {then}")]
    if not rolls_out:
        adoption += _old_subdomain_rows(old, new)

    # The old pods cannot stay if there is a new claim template. The controller would keep trying to
    # add the claim to an old pod, and never replace that pod.
    if _claim_names(new) <= _claim_names(old):
        if _selects_old_pods(new, old):
            yield _Workaround(
                target,
                f"Delete the {name.kind} without its pods before you apply",
                tuple(adoption),
                (delete_without_pods,),
                drawbacks=scale_down,
            )
        elif new.has_ordinals:
            # A StatefulSet's new pods need the names of the old ones, so both cannot run at once.
            labels = (f"{key}={value}" for key, value in new.template.metadata.labels.items())
            relabel = pods.command("label", "pods", *sorted(labels), "--overwrite")
            yield _Workaround(
                target,
                f"Delete the {name.kind} without its pods and give them the new labels "
                "before you apply",
                tuple(adoption),
                (delete_without_pods, relabel),
                drawbacks=scale_down,
            )
        elif pods.items and _may_overlap(old, new, plan):
            cleanup = pods.command("delete", "pods" if new.one_per_node else "replicasets")
            wait = kubectl("rollout", "status", *_kubectl_arguments(name))
            yield _Workaround(
                as_new_object,
                f"Delete the {name.kind} without its pods, apply, and then delete the old pods",
                (),
                (delete_without_pods, join_commands((wait, cleanup))),
                orphans=pods.items,
                drawbacks=scale_down,
            )

    commands: tuple[CommandLine, ...]
    if old.has_ordinals:
        # Deleting a StatefulSet together with its pods may delete its claims.
        commands = (delete_without_pods, pods.command("delete", "pods"))
    else:
        commands = (kubectl("delete", *_kubectl_arguments(name), "--cascade=foreground"),)
    yield _Workaround(
        replace(as_new_object, replaced_object=before),
        f"Delete the {name.kind} and its pods before you apply",
        (),
        commands,
        drawbacks=(
            "downtime, as the new pods cannot take over while the old ones run",
            *scale_down,
        ),
    )


def _recreate_job_or_pod(as_new_object: Target, before: Object) -> _Workaround:
    """Return the workaround for a kind that has no rollouts: to delete the stored object first."""
    name = as_new_object.shown_name
    action = f"Use another name, or delete the {name.kind} before you apply"
    command = kubectl("delete", *_kubectl_arguments(name), "--cascade=foreground")
    deletion = _Workaround(replace(as_new_object, replaced_object=before), action, (), (command,))
    if isinstance(before, Workload) and before.has_ended:
        row = Row(Label.NOTE, "the Job has ended. Its logs are deleted, and it runs again")
        return replace(deletion, rows=(row,))
    drawback = "deleting it stops it, and the new one starts from the beginning"
    return replace(deletion, drawbacks=(drawback,))


def _kubectl_arguments(name: ObjectName) -> tuple[str, ...]:
    return f"{name.kind.lower()}/{name.name}", "-n", name.namespace


class _OldPods(Record):
    """The pods of a stored workload."""

    items: Sequence[Pod]
    namespace: str
    selector: str
    """A selector for kubectl that matches no other pod, old or new; empty if there is none."""

    @staticmethod
    def of(old: Rollable, plan: ApplyPlan) -> _OldPods:
        in_namespace = [
            pod for pod in plan.before.all(Pod).values() if pod.namespace == old.namespace
        ]
        # The workload's pods are those that its deletion would remove or change.
        after_deletion = delete_objects(plan.before, [old]).all(Pod)
        own_pods = []
        labels_of_others: list[Mapping[str, str]] = []
        for pod in in_namespace:
            if after_deletion.get(pod.key) is not pod:
                own_pods.append(pod)
            elif not pod.terminating:
                labels_of_others.append(pod.labels)
        for target in plan.targets:
            if _may_have_pods_beside(target, old):
                labels_of_others.append(target.template.metadata.labels)
        return _OldPods(
            own_pods, old.namespace, _exclusive_selector(old, own_pods, labels_of_others)
        )

    def command(self, verb: str, kind: str, *arguments: str) -> CommandLine:
        """Return a kubectl command for the objects that `selector` matches; empty without one."""
        if not self.selector:
            return NO_COMMAND
        return kubectl(verb, kind, "-n", self.namespace, "-l", self.selector, *arguments)


def _exclusive_selector(
    old: Rollable, pods: Sequence[Pod], labels_of_others: Sequence[Mapping[str, str]]
) -> str:
    """Return a selector that matches the workload's `pods` but no other; empty if none is found."""
    template_labels = old.template.metadata.labels
    common_labels = {}
    for key, value in template_labels.items():
        if all(pod.labels.get(key) == value for pod in pods):
            common_labels[key] = value
    if not common_labels:
        return ""

    # Another pod that has all these labels is excluded by a key that only it has.
    own_keys = set(template_labels).union(*(pod.labels for pod in pods))
    excluded_keys: set[str] = set()
    for labels in labels_of_others:
        if common_labels.items() <= labels.items():
            extra_key = min(labels.keys() - own_keys, default="")
            if not extra_key:
                return ""
            excluded_keys.add(extra_key)
    terms = [f"{key}={value}" for key, value in sorted(common_labels.items())]
    terms += [f"!{key}" for key in sorted(excluded_keys)]
    return ",".join(terms)


def _may_have_pods_beside(target: Target, old: Rollable) -> bool:
    """Return whether the target's new pods may exist when a command selects the pods of `old`."""
    # The commands for a StatefulSet's old pods run before the apply creates its new ones.
    is_same_stateful_set = target.stored is old and old.has_ordinals
    return target.item.namespace == old.namespace and not is_same_stateful_set


def _claim_names(workload: Rollable) -> set[str]:
    return {template.metadata.name for template in workload.claim_templates}


def _selects_old_pods(new: Rollable, old: Rollable) -> bool:
    """Return whether the new selector matches the labels of the old pods."""
    try:
        return parse_label_selector(new.selector).matches(old.template.metadata.labels)
    except SelectorError:
        return False


def _may_overlap(old: Rollable, new: Rollable, plan: ApplyPlan) -> bool:
    """Return whether old and new pods may run at the same time, if there is room for both.

    On one node, both could write to a ReadWriteOnce claim. No simulation shows that damage.
    """
    if not new.replaces_pods or new.recreates:
        return False
    # If the cluster is only assumed, the claims in the manifests stand in for the real ones.
    snapshot = plan.manifests.all_objects if plan.before.is_invented else plan.before
    shared = set(named_claims(old.template.spec)).intersection(named_claims(new.template.spec))
    claims = (snapshot.get(PersistentVolumeClaim, f"{old.namespace}/{name}") for name in shared)
    return all(claim and SHARED_MODES.intersection(claim.spec.access_modes) for claim in claims)
