"""The changes of queues and jobs that get a workload admitted.

Each is replayed as it is printed.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import islice
from typing import Any, ClassVar, Final

from kschedx.advice.edits.edit import AmountEdit, Cost, CountEdit, Edit, Edits, Step
from kschedx.advice.kubectl.diffs import Diff, diff_of
from kschedx.advice.remedies.queues.kueue_steps import ADMINISTRATOR
from kschedx.advice.remedies.queues.manifest_changes import count_change
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.amounts import least
from kschedx.advice.trials.review import Review
from kschedx.base.record import Record, replace
from kschedx.base.similar import nearest_first
from kschedx.base.words import format_count, join_all, join_few_names
from kschedx.base.work import Allowance, SearchKind, stop_if_out_of_work
from kschedx.diagnosis.explain.kueue.diagnoses import AdmissionNotChecked, diagnose_admission
from kschedx.diagnosis.explain.kueue.diagnosis import AdmissionDiagnosis
from kschedx.diagnosis.explain.kueue.evidence import AdmissionEvidence, missing
from kschedx.diagnosis.explain.kueue.outcome import admission_outcome, newly_evicted
from kschedx.diagnosis.explain.kueue.owners import GROUP_LABEL, is_gated
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api import kueue as api
from kschedx.model.api.core import Namespace
from kschedx.model.api.json_patch import Operation, apply_patch, as_document, json_patch
from kschedx.model.api.kueue import ClusterQueue, KueueWorkload
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.optional import QUEUE_LABEL
from kschedx.model.api.pod import PodTemplate, Toleration
from kschedx.model.api.quantity import format_exact, scheduler_amount
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.placement import is_tolerated
from kschedx.model.cluster.printed_commands import compact_json, kubectl, patch_command
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.round_amounts import round_up
from kschedx.model.cluster.units import Unit
from kschedx.model.snapshot.files.convert import convert
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.replay.kueue.results import FlavorLabels, FlavorTaint, QueueObstacle, Slot
from kschedx.replay.simulate.outcome import AdmissionStage, Outcome

_RAISES: Final = {
    "nominalQuota": "raise-nominal-quota",
    "borrowingLimit": "raise-borrowing-limit",
    "lendingLimit": "raise-lending-limit",
}


_KINDS: Final = {
    "repair-active": RemedyKind.REPAIR_COMPONENT,
    "repair-stop-policy": RemedyKind.REPAIR_COMPONENT,
    "repair-flavors": RemedyKind.CORRECT_VALUE,
    "repair-namespaces": RemedyKind.CORRECT_VALUE,
    "cover-resource": RemedyKind.RAISE_LIMIT,
    "raise-borrowing-limit": RemedyKind.RAISE_LIMIT,
    "raise-lending-limit": RemedyKind.RAISE_LIMIT,
    "raise-nominal-quota": RemedyKind.RAISE_LIMIT,
    "add-toleration": RemedyKind.ADD_TOLERATION,
    "drop-node-selector": RemedyKind.RELAX_RULE,
    "use-queue": RemedyKind.RELAX_RULE,
    "set-preemption-policy": RemedyKind.PRIORITY,
    "set-queueing-strategy": RemedyKind.PRIORITY,
    "run-fewer-pods": RemedyKind.FEWER_REPLICAS,
}
"""The kind of each change, by the code of its step."""


class _Quota(AmountEdit):
    """The amount of one resource in a change of a ClusterQueue."""

    flavor: str
    resource: str
    before: int
    after: int


class _PodCount(CountEdit):
    """The number of pods in a change of a pod set."""

    before: int
    after: int


class QueueingChange(Edit):
    """A change of a queue of Kueue or of a job, with the objects that it leaves."""

    code: ClassVar[str] = "change-queueing"
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED

    made: Step
    objects: tuple[Object, ...]
    """Kueue's objects after the change."""
    item: Object | None
    """The object to change, if the snapshot has it."""
    notes: tuple[Row, ...] = ()
    diffs: tuple[Diff, ...] = ()
    amounts: Edits = ()
    """The numbers in the change, which the search makes as mild as it can."""
    with_amounts: Callable[[Any], "QueueingChange"] | None = None
    """The function that makes the same change with other `amounts`."""

    @property
    def remedy(self) -> RemedyKind:
        return _KINDS[self.made.code]

    @property
    def message(self) -> str:
        return self.made.message

    @property
    def ask(self) -> str:
        of_job = all(isinstance(item, api.KueueWorkload) for item in self.objects)
        return "" if of_job else ADMINISTRATOR


def _patch(code: str, message: str, item: Object, patch: Any, *notes: Row) -> QueueingChange:
    """Return a change of one of Kueue's objects. A dict is merged, and a list is a JSON patch."""
    merges = isinstance(patch, dict)
    kind = BY_TYPE[type(item)]
    if merges:
        patch = {"spec": patch}
        after = convert(_merged(as_document(item), patch), type(item))
    else:
        after = apply_patch(item, patch)
    place = ("-n", item.namespace) if kind.namespaced else ()
    style = "--type=merge" if merges else "--type=json"
    command = kubectl("patch", kind.resource, item.name, *place, style, "-p", compact_json(patch))
    target = replace(ObjectIdentity.of(item), kind=kind.kind)
    step = Step(code, message, target, () if merges else tuple(patch), command)
    return QueueingChange(step, (after,), item, notes)


def _merged(document: Any, patch: Any) -> Any:
    if not (isinstance(document, dict) and isinstance(patch, dict)):
        return patch
    return document | {key: _merged(document.get(key), value) for key, value in patch.items()}


def _flavors(queue: api.ClusterQueue) -> Iterator[tuple[str, Any]]:
    """Yield the quotas of each flavor of a queue, with their path for a JSON patch."""
    for g, group in enumerate(queue.spec.resource_groups):
        for f, flavor in enumerate(group.flavors):
            yield f"/spec/resourceGroups/{g}/flavors/{f}", flavor


def _test(path: str, name: str) -> Operation:
    """Return the operation that makes a patch fail if the list has changed since the snapshot."""
    return {"op": "test", "path": f"{path}/name", "value": name}


def _add(path: str, value: object) -> Operation:
    return {"op": "add", "path": path, "value": value}


def repairs(evidence: AdmissionEvidence) -> Iterator[QueueingChange]:
    """Yield the changes that are needed in any case, each for a fault of its own."""
    queue = evidence.queue
    name = evidence.queue_name
    now = evidence.current_attempt
    for item in (evidence.local_queue, queue):
        if item.spec.stop_policy != api.NOT_STOPPED:
            message = f"start {item.kind_name} {item.name} again, unless it is stopped on purpose"
            yield _patch("repair-stop-policy", message, item, {"stopPolicy": api.NOT_STOPPED})
    if evidence.verdict.obstacle is QueueObstacle.DEACTIVATED:
        message = "activate its Workload again"
        yield _patch("repair-active", message, evidence.workload, {"active": True})
    if now is not None and now.obstacle is QueueObstacle.NAMESPACE:
        if queue.spec.namespace_selector is None:
            message = f"let {name} accept all namespaces, with namespaceSelector {{}}"
            yield _patch("repair-namespaces", message, queue, {"namespaceSelector": {}})
        yield from _label_namespace(evidence)
    gone = next(
        (
            inactivity.names
            for inactivity in evidence.inactive
            if inactivity.reason == "FlavorNotFound"
        ),
        (),
    )
    groups = queue.spec.resource_groups
    if gone and all(any(flavor.name not in gone for flavor in group.flavors) for group in groups):
        found = reversed(
            [(path, flavor.name) for path, flavor in _flavors(queue) if flavor.name in gone]
        )
        patch = [o for path, n in found for o in (_test(path, n), {"op": "remove", "path": path})]
        yield _patch(
            "repair-flavors", f"remove flavor {join_few_names(gone)} from {name}", queue, patch
        )
    if evidence.uncovered and groups and groups[0].flavors:
        yield _cover(evidence, len(groups[0].flavors))


def _label_namespace(evidence: AdmissionEvidence) -> Iterator[QueueingChange]:
    selector = evidence.queue.spec.namespace_selector
    name = evidence.namespace
    if selector is None or (item := evidence.snapshot.get(Namespace, name)) is None:
        return
    terms = (
        requirement
        for requirement in selector.match_expressions
        if requirement.operator == "In" and requirement.values
    )
    labels = {
        requirement.key: requirement.values[0] for requirement in terms
    } | selector.match_labels
    if labels and "kubernetes.io/metadata.name" not in labels:
        pairs = [f"{key}={value}" for key, value in labels.items()]
        command = kubectl("label", "namespace", name, *pairs, "--overwrite")
        message = f"label namespace {name} with {join_few_names(pairs)}"
        step = Step("repair-namespaces", message, ObjectIdentity.of(item), command=command)
        metadata = replace(item.metadata, labels=item.metadata.labels | labels)
        yield QueueingChange(step, (replace(item, metadata=metadata),), item)


def _cover(evidence: AdmissionEvidence, flavors: int) -> QueueingChange:
    """Return the change that adds resources to the first group, with all that the nodes have.

    The least quota for this workload would let the whole queue run only one like it at a time.
    """
    path = "/spec/resourceGroups/0"
    quotas = []
    patch = []
    for name, needed in evidence.uncovered.items():
        nodes = (node.status.allocatable for node in evidence.snapshot.all(Node).values())
        quota = format_exact(
            name, max(needed, sum(scheduler_amount(name, node.get(name, 0)) for node in nodes))
        )
        quotas.append(f"{quota} {name}")
        patch.append(_add(f"{path}/coveredResources/-", name))
        value = {"name": name, "nominalQuota": quota}
        patch += (_add(f"{path}/flavors/{f}/resources/-", value) for f in range(flavors))
    each = " in each flavor" if flavors > 1 else ""
    message = f"give {evidence.queue_name} a quota of {join_few_names(quotas)}{each}"
    return _patch("cover-resource", message, evidence.queue, patch)


def policies(evidence: AdmissionEvidence) -> Iterator[QueueingChange]:
    """Yield changes of the queue's order and of its preemption policy, the mildest first."""
    queue = evidence.queue
    name = evidence.queue_name
    lower = "LowerPriority"
    is_strict = queue.spec.queueing_strategy == "StrictFIFO"
    if is_strict and evidence.verdict.obstacle is QueueObstacle.BEHIND_HEAD:
        message = f"set the queueingStrategy of {name} to BestEffortFIFO"
        harm = Row(Label.HARM, "large workloads may wait longer")
        spec = {"queueingStrategy": "BestEffortFIFO"}
        yield _patch("set-queueing-strategy", message, queue, spec, harm)
    policy = queue.spec.preemption
    within = {"withinClusterQueue": lower} if policy.within_cluster_queue == api.NEVER else {}
    reclaim = {"reclaimWithinCohort": lower} if policy.reclaim_within_cohort == api.NEVER else {}
    borrow = reclaim | {"borrowWithinCohort": lower}
    choices = [within, reclaim, {"reclaimWithinCohort": "Any"}, borrow, within | borrow]
    for choice in choices if queue.spec.cohort_name else [within]:
        if choice and evidence.shortfalls and not evidence.never_fitting:
            message = (
                f"set {join_few_names([f'{k} to {to}' for k, to in choice.items()])} in {name}"
            )
            nested = {key: {"policy": lower} for key in choice if key == "borrowWithinCohort"}
            yield _patch("set-preemption-policy", message, queue, {"preemption": choice | nested})


def _quotas(queue: ClusterQueue, field: str, extra: Mapping[Slot, int]) -> Iterator[_Quota]:
    """Yield the round amounts that add `extra` to a field, where that can be raised."""
    for _, flavor in _flavors(queue):
        for quota in flavor.resources:
            limits = {"borrowingLimit": quota.borrowing_limit, "lendingLimit": quota.lending_limit}
            name = quota.name
            old = limits.get(field, quota.nominal_quota)
            if old is None or (flavor.name, name) not in extra:
                continue
            before = scheduler_amount(name, old)
            after = round_up(name, before + extra[flavor.name, name])
            if field == "lendingLimit":
                after = min(after, scheduler_amount(name, quota.nominal_quota))
            if after > before:
                yield _Quota(flavor.name, name, before, after)


def _raised(queue: ClusterQueue, field: str, quotas: tuple[_Quota, ...]) -> QueueingChange:
    """Return the change that raises a field of some quotas."""
    patch = list[Operation]()
    words = []
    places = {
        (flavor.name, each.name): (path, f"{path}/resources/{r}")
        for path, flavor in _flavors(queue)
        for r, each in enumerate(flavor.resources)
    }
    for quota in quotas:
        name = quota.resource
        (path, place) = places[quota.flavor, quota.resource]
        patch += [_test(path, quota.flavor), _test(place, name)]
        patch.append(_add(f"{place}/{field}", format_exact(name, quota.after)))
        unit = Unit.of(name, quota.after, [quota.before])
        after = unit.amount(quota.after, needed=True)
        words.append(f"from {unit.number(quota.before)} to {after} in flavor {quota.flavor}")
    message = f"raise the {field} of ClusterQueue {queue.name} {words[0]}"
    rest = [Row(Label.NOTE, f"also raise it {join_all(words[1:])}")] if words[1:] else []
    change = _patch(_RAISES[field], message, queue, patch, *rest)
    return replace(change, amounts=quotas, with_amounts=partial(_raised, queue, field))


def _of_job(
    evidence: AdmissionEvidence, step: Step, diffs: Sequence[Diff] = (), **spec: Any
) -> QueueingChange:
    """Return a change of a job, which gives all its waiting Workloads these fields."""
    owner = evidence.queued.owner
    item = evidence.queued.item
    mutable = isinstance(item, Workload) and item.runs_to_completion and item.suspended
    patch = step.patch if mutable else ()
    exists = evidence.workload.metadata.uid
    command = (patch_command(*owner, patch) if patch else step.command) if exists else ""
    step = replace(step, target=ObjectIdentity(*owner), patch=patch, command=command)
    objects = tuple(
        replace(workload, spec=replace(workload.spec, **spec)) for workload in evidence.siblings
    )
    note = Row(Label.NOTE, f"recreate the {owner.kind} to apply it")
    notes = (note,) if exists and not command else ()
    return QueueingChange(step, objects, item, notes, tuple(diffs))


def other_queues(evidence: AdmissionEvidence) -> Iterator[QueueingChange]:
    """Yield changes to other LocalQueues, first to those that the label may have meant."""
    current = evidence.workload.spec.queue_name
    queues = evidence.local_queues
    others = nearest_first(current, queues.keys() - {current})
    for name in sorted(others, key=lambda other: queues[other].spec.cluster_queue != current):
        step = Step("use-queue", f"use LocalQueue {name}", command=_queue_command(evidence, name))
        labels = ({QUEUE_LABEL: each} for each in (current, name))
        diff = diff_of(_job_name(evidence), next(labels), next(labels), "metadata.labels")
        if evidence.queued.owner.kind == "Workload":
            diff = diff_of(_job_name(evidence), {"queueName": current}, {"queueName": name}, "spec")
        yield _of_job(evidence, step, [diff], queue_name=name)


def _job_name(evidence: AdmissionEvidence) -> str:
    return f"{evidence.queued.owner.kind} {evidence.queued.owner.name}"


def _queue_command(evidence: AdmissionEvidence, name: str) -> str:
    """Return the command that names another queue; empty if Kueue's webhook would refuse it."""
    queued = evidence.queued
    owner = evidence.queued.owner
    label = "-n", owner.namespace, f"{QUEUE_LABEL}={name}", "--overwrite"
    is_labelled = queued.item and QUEUE_LABEL in queued.item.metadata.labels
    if queued.integration.keeps_queue and is_labelled:
        if any(p.spec.node_name for q in evidence.kueue.index.by_owner[owner] for p in q.pods):
            return ""
    elif not queued.api_version and (pod := next(filter(is_gated, queued.pods), None)):
        group = pod.labels.get(GROUP_LABEL)
        which = ("-l", f"{GROUP_LABEL}={group}") if group else (pod.name,)
        return "" if evidence.siblings[1:] else kubectl("label", "pods", *which, *label)
    elif owner.kind == "Workload":
        return _patch("", "", evidence.workload, {"queueName": name}).made.command
    group = queued.api_version.rpartition("/")[0]
    kind = owner.kind if "." in owner.kind or "." not in group else f"{owner.kind}.{group}"
    return kubectl("label", f"{kind.lower()}/{owner.name}", *label)


def fewer_pods(evidence: AdmissionEvidence) -> Iterator[QueueingChange]:
    """Yield the change to one pod at a time. The search raises that as far as it can."""
    stuck = evidence.stuck
    shortfalls = evidence.shortfalls
    has_some_quota = shortfalls and all(missing(each) < each.request for each in shortfalls)
    if stuck and stuck.count > 1 and has_some_quota and not evidence.queued.integration.keeps_size:
        yield _with_fewer_pods(evidence, stuck.name, (_PodCount(stuck.count, 1),))


def _with_fewer_pods(
    evidence: AdmissionEvidence, name: str, counts: tuple[_PodCount]
) -> QueueingChange:
    pod_sets = evidence.workload.spec.pod_sets
    count = counts[0].after
    pods = format_count(count, "pod") + (f" of pod set {name}" if pod_sets[1:] else "")
    message = f"run {pods} at once instead of {counts[0].before}, if they need not run together"
    patch = (_add("/spec/parallelism", count),) if (pod_sets[0].min_count or 0) < count else ()
    fewer = (replace(p, count=count, min_count=None) if p.name == name else p for p in pod_sets)
    others = sum(each.count for each in pod_sets if each.name != name)
    leader = others if evidence.queued.integration.admits_each_group else 0  # in the group's size
    sizes = counts[0].before + leader, count + leader
    diffs, notes = count_change(evidence.queued.owner, name, *sizes)
    step = Step("run-fewer-pods", message, patch=patch)
    change = _of_job(evidence, step, diffs, pod_sets=tuple(fewer))
    change = replace(change, notes=(*change.notes, *notes))
    return replace(change, amounts=counts, with_amounts=partial(_with_fewer_pods, evidence, name))


def other_flavors(evidence: AdmissionEvidence) -> Iterator[QueueingChange]:
    """Yield changes that let the pods use a flavor: tolerations, or a shorter nodeSelector."""
    item = evidence.queued.item
    pod_sets = evidence.workload.spec.pod_sets
    misfits = evidence.stuck.misfits if evidence.stuck else ()
    tainted = [misfit.flavor for misfit in misfits if isinstance(misfit, FlavorTaint)]
    excluded = [misfit.flavor for misfit in misfits if isinstance(misfit, FlavorLabels)]
    for name in (*tainted, *(excluded if evidence.never_fitting else ())):
        flavor = evidence.snapshot.all(api.ResourceFlavor)[name].spec
        edit = _tolerating if name in tainted else _not_excluding
        sets = tuple(replace(p, template=edit(p.template, flavor)) for p in pod_sets)
        if not (changed := [new.name for new in sets if new not in pod_sets]):
            continue
        which = f"pod set {join_few_names(changed)}" if pod_sets[1:] else "its pods"
        if name in tainted:
            taints = join_few_names(list(map(str, flavor.node_taints)))
            code = "add-toleration"
            what = f"let {which} tolerate {taints}"
        else:
            keys = join_few_names(list(flavor.node_labels), "or")
            code = "drop-node-selector"
            what = f"remove {keys} from the nodeSelector of {which}"
        step = Step(code, f"{what}, to use flavor {name}")
        diffs = []
        if isinstance(item, Workload) and (after := edit(item.template, flavor)) != item.template:
            step = replace(step, patch=json_patch(item.template, after, "/spec/template"))
            documents = as_document(item.template), as_document(after)
            diffs = [diff_of(f"{item.kind} {item.name}", *documents, "spec.template")]
        else:
            pairs = [pair for pair in zip(pod_sets, sets, strict=True) if pair[0] != pair[1]]
            diffs = [
                diff_of(
                    f"The template of pod set {old.name}",
                    as_document(old.template),
                    as_document(new.template),
                )
                for old, new in pairs
            ]
        yield _of_job(evidence, step, [*filter(None, diffs)], pod_sets=sets)


def _not_excluding(template: PodTemplate, flavor: api.ResourceFlavorSpec) -> PodTemplate:
    selector = template.spec.node_selector.items()
    kept = {key: value for key, value in selector if flavor.node_labels.get(key, value) == value}
    return replace(template, spec=replace(template.spec, node_selector=kept))


def _tolerating(template: PodTemplate, flavor: api.ResourceFlavorSpec) -> PodTemplate:
    tolerations = template.spec.tolerations
    taints = flavor.node_taints
    new = (
        Toleration(t.key, "Equal", t.value, t.effect)
        for t in taints
        if not is_tolerated(t, tolerations)
    )
    return replace(template, spec=replace(template.spec, tolerations=(*tolerations, *new)))


_MAX_TRIES: Final = 5
"""The number of changes of one kind that are replayed."""
_MAX_SMALL_STEPS: Final = 3
"""The number of tries after which a quota is raised for all Workloads ahead in line at once."""
_ALTERNATIVES: Final = (other_flavors, other_queues, policies, fewer_pods)
"""Each proposes changes of one kind, of which only the first that helps is shown."""


class TriedChange(Record):
    """A change, and the result of its replay."""

    change: QueueingChange
    after: AdmissionEvidence
    outcome: Outcome
    evicts: tuple[str, ...]
    helps: bool

    @property
    def progress(self) -> tuple[int, ...]:
        """The key by which a milder amount must be at least as good."""
        assert self.outcome.queue is not None
        gets_quota = self.outcome.queue.stage is not AdmissionStage.WAITS
        return self.helps, self.outcome.reaches_goal, gets_quota, -len(self.evicts)


class AdmissionSolver:
    """Proposes changes for one Workload, and keeps those that help in a replay."""

    def __init__(self, evidence: AdmissionEvidence, diagnosis: AdmissionDiagnosis) -> None:
        self.evidence = evidence
        self.diagnosis = diagnosis
        self.replays = 0
        self._kept: list[TriedChange] = []

    def run(self, review: Review) -> list[TriedChange]:
        """Return the changes that help, in any order."""
        evidence = self.evidence
        needless = not evidence.waits or evidence.verdict.victims or not evidence.queued.workload
        with Allowance(SearchKind.FIXES) as allowance:
            if not needless and not isinstance(self.diagnosis, AdmissionNotChecked):
                for change in repairs(evidence):
                    self._keep_best([self._try(change)])
                for propose in _ALTERNATIVES:
                    self._keep_best(map(self._try, islice(propose(evidence), _MAX_TRIES)))
                    if any(tried.outcome.reaches_goal for tried in self._kept):
                        allowance.end_if_late()
                self._keep_best(self._raises())
        review.replays, review.limit_hit = self.replays, allowance.ran_out
        return self._kept

    def _keep_best(self, tries: Iterable[TriedChange]) -> None:
        """Keep the first of these alternatives that solves the problem, or else that helps."""
        helping: list[TriedChange] = []
        for tried in (each for each in tries if each.helps):
            helping.append(tried)
            if tried.outcome.reaches_goal:
                break
        if helping:
            self._keep_least(max(helping, key=lambda each: each.outcome.reaches_goal))

    def _keep_least(self, tried: TriedChange) -> None:
        """Keep a change with the least amounts that get as far, or the least by the work limit."""
        self._kept.append(tried)
        if (change_with := tried.change.with_amounts) is None:
            return

        def keep_if_enough(amounts: Edits) -> bool:
            milder = self._try(change_with(amounts))
            if is_enough := milder.progress >= tried.progress:
                self._kept[-1] = milder
            return is_enough

        least(tried.change.amounts, keep_if_enough)

    def _try(self, change: QueueingChange) -> TriedChange:
        """Replay the cohorts that a change concerns."""
        stop_if_out_of_work()
        self.replays += 1
        before = self.evidence
        changed = {
            stored.key: stored for stored in change.objects if isinstance(stored, KueueWorkload)
        }
        workload = changed.get(before.workload.key, before.workload)
        after = replace(before, queued=replace(before.queued, workload=workload))
        queues = before.queue.name, after.local_queue.spec.cluster_queue
        after = replace(after, kueue=before.kueue.around(queues, change.objects))
        diagnosis = diagnose_admission(after)
        evicts = newly_evicted(before, after)
        outcome = admission_outcome(after, diagnosis, evicts)
        assert outcome.queue is not None
        is_progress = is_repair(change.made.code) or (
            self.diagnosis.lasting and not diagnosis.lasting
        )
        helps = is_progress or outcome.queue.stage is not AdmissionStage.WAITS
        return TriedChange(change, after, outcome, evicts, helps)

    def _raises(self) -> Iterator[TriedChange]:
        """Yield changes that raise a limit, and else the quota, by what it takes to admit it."""
        evidence = self.evidence
        name = self.evidence.queue.name
        is_tried = evidence.verdict.obstacle is not QueueObstacle.BEHIND_HEAD
        if is_tried and not evidence.uncovered:
            for shortage in evidence.shortfalls[:1]:
                lender = [(queue, "lendingLimit") for queue in evidence.keepers(shortage)[:1]]
                for queue, field in ((name, "borrowingLimit"), *lender, (name, "nominalQuota")):
                    item = evidence.snapshot.all(ClusterQueue)[queue]
                    yield from self._raise(item, field, shortage.flavor)

    def _raise(self, queue: ClusterQueue, field: str, flavor: str) -> Iterator[TriedChange]:
        """Yield ever higher amounts, because Workloads ahead in line take their part first."""
        extra = Counter[Slot]()
        waiting = self.evidence
        quotas = tuple[_Quota, ...]()
        for step in range(_MAX_TRIES):
            for shortage in waiting.shortfalls_in(flavor) or waiting.shortfalls:
                ahead = _ahead(waiting, shortage.resource) if step >= _MAX_SMALL_STEPS else 0
                extra[shortage.flavor, shortage.resource] += missing(shortage) + ahead
            if not (higher := tuple(_quotas(queue, field, extra))) or higher == quotas:
                return
            yield (tried := self._try(_raised(queue, field, quotas := higher)))
            extra = Counter({(q.flavor, q.resource): q.after - q.before for q in quotas})
            siblings = (tried.after.about(workload.key) for workload in tried.after.siblings)
            waiting = max(siblings, key=lambda each: each.verdict.place or 0, default=tried.after)


def is_repair(code: str) -> bool:
    """Return whether a step is needed in any case, even if the workload then still waits."""
    return code.startswith("repair-")


def _ahead(evidence: AdmissionEvidence, resource: str) -> int:
    """Return how much of a resource the Workloads ahead of this one in its line request."""
    others = (other for other in map(evidence.about, evidence.ahead) if not other.never_fitting)
    return sum(
        quota.requests.get(resource, 0) for other in others for quota in other.verdict.pod_sets
    )
