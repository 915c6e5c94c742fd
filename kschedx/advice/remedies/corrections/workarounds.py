"""The ways to apply a refused change of a workload all the same, each tried in a simulation.

Adopting the old pods needs a new selector that matches them. Deleting them once the new ones are
Ready needs room for both, and does not work with `Recreate`, `OnDelete` or a shared claim for one
node.

Upstream: pkg/controller/statefulset/stateful_set_utils.go, storageMatches (v1.35.4).
"""

from collections.abc import Iterator, Mapping, Sequence

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Wording
from kschedx.advice.edits.manual import APPLY, WorkAroundRefusal
from kschedx.advice.remedies.corrections.old_value import keep_old_value
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import Record, replace
from kschedx.changes.deploy.manifests.plan import ApplyPlan, delete_objects, without_pods_of
from kschedx.changes.deploy.manifests.simulated import ManifestApply, SimulatedApply
from kschedx.changes.deploy.target import NEW, Target
from kschedx.changes.detection.refusals.claim_expansion import expansion_of
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.selectors import SelectorError, parse
from kschedx.model.api.storage import SHARED_MODES, PersistentVolumeClaim
from kschedx.model.api.workloads.rollable import Rollable, as_rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.claims import named_claims
from kschedx.model.cluster.ownership import replicas_of
from kschedx.model.cluster.printed_commands import join_commands, kubectl, patch_command
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.tool_options import ARGO_CD_SERVER_SIDE
from kschedx.model.snapshot.admission.defaults import apply_defaults
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.control_plane import ControlPlane
from kschedx.replay.simulate.end_state import read_outcome
from kschedx.replay.simulate.world import World


class _Workaround(Record):
    """Commands after which the API server accepts a workload's manifest."""

    target: Target
    """The workload as it is then applied."""
    action: str
    rows: tuple[Row, ...]
    commands: tuple[str, ...]
    orphans: Sequence[Pod] = ()
    """The old pods that keep running without a controller. The last command deletes them."""
    remedy: RemedyKind = RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM
    drawbacks: tuple[str, ...] = ()
    """What the commands cost beyond what the user has asked for."""

    def candidate(self, world: World | None) -> Candidate:
        """Return it with its outcome. `world` is its simulation, unless that was not decided."""
        is_pod = isinstance(self.target.item, Pod)
        step = WorkAroundRefusal(
            self.action, command=self.commands[0], remedy=self.remedy, is_for_pod=is_pod
        )
        steps = [replace(step, command=each).instructions for each in self.commands]
        steps.insert(len(steps) - bool(self.orphans), APPLY)
        found = Candidate((step,), steps=tuple(steps), drawbacks=self.drawbacks, notes=self.rows)
        if world is None:
            return replace(found, replayed=False)
        context = Wording(world.initial.cluster, self.target.shown.namespace, Pod())
        return replace(found, context=context).with_outcome(read_outcome(world, self.target.owner))


def workarounds(plan: ApplyPlan, control_plane: ControlPlane) -> Mapping[ObjectName, Candidate]:
    """Return the gentlest way that works for each workload with a refused change.

    All are simulated together, because they compete for room and may need each other's pods.
    """
    left = {t.shown: candidates for t in plan.targets if (candidates := list(_candidates(t, plan)))}
    while left:
        tried = {name: candidates[0] for name, candidates in left.items()}
        applied = ManifestApply.of(_followed(plan, tried), control_plane).simulate().rolled_out
        failed = [name for name, workaround in tried.items() if not _works(workaround, applied)]
        if not any(left[name][1:] for name in failed):
            return {name: _fix(workaround, applied) for name, workaround in tried.items()}
        left |= {name: left[name][1:] or left[name] for name in failed}
    return {}


def _followed(plan: ApplyPlan, candidates: Mapping[ObjectName, _Workaround]) -> ApplyPlan:
    """Return the change as it is delivered after the first commands of each way."""
    beside = {
        name: workaround.orphans for name, workaround in candidates.items() if workaround.orphans
    }
    gone = [t.before for t in plan.targets if t.before and t.shown in beside]
    orphans = (
        replace(pod, metadata=replace(pod.metadata, owner_references=()))
        for pods in beside.values()
        for pod in pods
    )
    targets = tuple(
        candidates[t.shown].target if t.shown in candidates else t for t in plan.targets
    )
    before = delete_objects(plan.before, gone).with_objects(orphans)
    # Unlike a deploy tool, the commands wait until the pods that they delete are gone.
    deleted = [
        workaround.target.replaces
        for workaround in candidates.values()
        if workaround.target.replaces
    ]
    return replace(plan, before=without_pods_of(deleted, before), targets=targets)


def _works(workaround: _Workaround, applied: SimulatedApply) -> bool:
    displaces = bool(workaround.orphans and applied.world.evictions)
    is_admitted = workaround.target.shown not in applied.scenario.refused
    return is_admitted and applied.all_run([workaround.target]) and not displaces


def _fix(workaround: _Workaround, applied: SimulatedApply) -> Candidate:
    subjects = {
        str(workaround.target.owner),
        *(live.key for live in applied.pods(workaround.target)),
    }
    is_known = applied.world.settled and subjects.isdisjoint(applied.world.not_checked)
    if _works(workaround, applied) or not is_known:
        return workaround.candidate(applied.world if is_known else None)
    note = f"the pods would not become Ready if you recreated the {workaround.target.shown.kind}"
    return keep_old_value(Row(Label.NOTE, note))


def _candidates(target: Target, plan: ApplyPlan) -> Iterator[_Workaround]:
    """Yield the ways out for a workload, the gentlest first."""
    before = target.before
    if before is None or BY_TYPE[type(before)].custom or target.why_not_simulated:
        return
    if any(invalid.needs_recreation for invalid in target.refused):
        manifest = plan.manifests.written.all(type(before))[key_of(before)]
        candidates = (
            workaround
            for workaround in _recreations(target, before, manifest, plan)
            if all(workaround.commands)
        )
        yield from (_with_claims(workaround, before, manifest, plan) for workaround in candidates)
        return
    if any(each.field.endswith(".type") for each in target.refused):
        return  # the patch would be refused too
    written = plan.manifests.written.original(target.item)
    for field in (invalid.field for invalid in target.refused if invalid.has_workaround):
        if not value_at(written, field):
            strategy = field.removesuffix(".rollingUpdate")
            name = target.shown
            value = {"type": value_at(written, f"{strategy}.type")}
            patch = [{"op": "replace", "path": f"/{strategy.replace('.', '/')}", "value": value}]
            action = "Patch the strategy before you apply, which restarts no pod"
            how = "helm upgrade --server-side=false, and --client-side here"
            if ARGO_CD_SERVER_SIDE.is_in(plan.manifests.documents[name.parts].item.metadata):
                how = "the sync option ServerSideApply=false on this object"
            other_way = f"or set rollingUpdate to null and apply client-side, with {how}"
            command = patch_command(name.kind, name.namespace, name.name, patch)
            is_flux = plan.manifests.deployer(name.parts).is_server_side
            notes = () if is_flux else (Row(Label.NOTE, other_way),)
            yield _Workaround(target, action, notes, (command,), remedy=RemedyKind.CORRECT_VALUE)


def _with_claims(
    workaround: _Workaround, before: Object, manifest: Object, plan: ApplyPlan
) -> _Workaround:
    """Add what becomes of the existing claims, and the commands that expand them."""
    old = as_rollable(before)
    new = as_rollable(manifest)
    if old is None or new is None:
        return workaround
    rows, commands = expansion_of(old, new, plan.before)
    action = workaround.action
    if commands:
        action = f"Expand the existing claims, and {action[:1].lower()}{action[1:]}"
    return replace(
        workaround,
        action=action,
        rows=(*workaround.rows, *rows),
        commands=(*commands, *workaround.commands),
    )


def _recreations(
    target: Target, before: Object, manifest: Object, plan: ApplyPlan
) -> Iterator[_Workaround]:
    item = apply_defaults(manifest, plan.sync.release)
    name = target.shown
    fresh = Target(item, None, name, target.place, NEW)
    where = f"{name.kind.lower()}/{name.name}", "-n", name.namespace
    start = f"Delete the {name.kind}"
    old = as_rollable(before)
    new = as_rollable(item)
    if old is None or new is None:
        action = f"Use another name, or delete the {name.kind} before you apply"
        command = kubectl("delete", *where, "--cascade=foreground")
        deletion = _Workaround(replace(fresh, replaces=before), action, (), (command,))
        if isinstance(before, Workload) and before.has_ended:
            row = Row(Label.NOTE, "the Job has ended. Its logs are deleted, and it runs again")
            yield replace(deletion, rows=(row,))
        else:
            stops = "deleting it stops it, and the new one starts from the beginning"
            yield replace(deletion, drawbacks=(stops,))
        return
    shrinks: tuple[str, ...] = ()
    if replicas_of(new) < (count := replicas_of(target.item)):
        shrinks = (f"it is scaled down, unless you first set replicas to {count}",)
    orphan = kubectl("delete", *where, "--cascade=orphan")
    pods = _OldPods.of(old, plan)
    keeping = f"{start} without its pods"
    is_rolled = new.replaces_pods and new.template != old.template
    then = "and replaces them as in any rollout" if is_rolled else "which keep running"
    adopts = Row(Label.RESULT, f"the new {name.kind} adopts the pods, {then}")
    # The controller keeps trying to add a new claim to an old pod, and never replaces that pod.
    if _claim_names(new) <= _claim_names(old):
        if _selects(new, old):
            yield _Workaround(
                target, f"{keeping} before you apply", (adopts,), (orphan,), drawbacks=shrinks
            )
        elif new.has_ordinals:
            labels = (f"{key}={value}" for key, value in new.template.metadata.labels.items())
            relabel = pods.command("label", "pods", *sorted(labels), "--overwrite")
            action = f"{keeping} and give them the new labels before you apply"
            yield _Workaround(target, action, (adopts,), (orphan, relabel), drawbacks=shrinks)
        elif pods.items and _may_overlap(old, new, plan):
            cleanup = pods.command("delete", "pods" if new.one_per_node else "replicasets")
            later = join_commands((kubectl("rollout", "status", *where), cleanup))
            action = f"{keeping}, apply, and then delete the old pods"
            yield _Workaround(fresh, action, (), (orphan, later), pods.items, drawbacks=shrinks)
    # Deleting a StatefulSet together with its pods may delete its claims.
    commands = (orphan, pods.command("delete", "pods"))
    yield _Workaround(
        replace(fresh, replaces=before),
        f"{start} and its pods before you apply",
        (),
        commands if old.has_ordinals else (kubectl("delete", *where, "--cascade=foreground"),),
        drawbacks=("downtime, as the new pods cannot take over while the old ones run", *shrinks),
    )


class _OldPods(Record):
    """The pods of a stored workload."""

    items: Sequence[Pod]
    namespace: str
    selector: str
    """A selector for kubectl that matches no other pod, old or new; empty if there is none."""

    @staticmethod
    def of(old: Rollable, plan: ApplyPlan) -> "_OldPods":
        near = [pod for pod in plan.before.all(Pod).values() if pod.namespace == old.namespace]
        left = delete_objects(plan.before, [old]).all(Pod)
        items = [pod for pod in near if left.get(pod.key) is not pod]
        labels = old.template.metadata.labels.items()
        shared = {k: v for k, v in labels if all(pod.labels.get(k) == v for pod in items)}
        used = set(old.template.metadata.labels).union(*(pod.labels for pod in items))
        others = [pod.labels for pod in near if left.get(pod.key) is pod and not pod.terminating]
        others += [t.template.metadata.labels for t in plan.targets if _is_beside(t, old)]
        alike = [other for other in others if shared.items() <= other.items()]
        apart = {min(other.keys() - used, default="") for other in alike}
        words = (
            *(f"{k}={v}" for k, v in sorted(shared.items())),
            *(f"!{k}" for k in sorted(apart)),
        )
        return _OldPods(items, old.namespace, ",".join(words) if shared and all(apart) else "")

    def command(self, verb: str, kind: str, *more: str) -> str:
        place = "-n", self.namespace, "-l", self.selector
        return self.selector and kubectl(verb, kind, *place, *more)


def _is_beside(target: Target, old: Rollable) -> bool:
    """Return whether the target's new pods may exist while those of `old` are selected."""
    return target.item.namespace == old.namespace and not (
        target.before is old and old.has_ordinals
    )


def _claim_names(item: Rollable) -> set[str]:
    return {template.metadata.name for template in item.claim_templates}


def _selects(new: Rollable, old: Rollable) -> bool:
    try:
        return parse(new.selector).matches(old.template.metadata.labels)
    except SelectorError:
        return False


def _may_overlap(old: Rollable, new: Rollable, plan: ApplyPlan) -> bool:
    """Return whether old and new pods may run at the same time, if there is room for both.

    On one node, both could write to a ReadWriteOnce claim. No simulation shows that damage.
    """
    if not new.replaces_pods or new.recreates:
        return False
    claims = plan.manifests.written if plan.before.assumed_nodes else plan.before
    shared = set(named_claims(old.template.spec)).intersection(named_claims(new.template.spec))
    found = (claims.get(PersistentVolumeClaim, f"{old.namespace}/{name}") for name in shared)
    return all(claim and SHARED_MODES.intersection(claim.spec.access_modes) for claim in found)
