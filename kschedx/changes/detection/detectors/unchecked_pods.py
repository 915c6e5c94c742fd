"""Raises the doubts about new pods that no rollout in the runs accounts for.

For example, a pod names a PriorityClass while no PriorityClasses were read, or a custom resource
makes pods in a way that is not simulated. Such an object is reported as "not checked", and never as
fine. A `RiskOrigin` holds the object and the words of a doubt. Its `about` is a short tag that
tells the doubts about one object apart.
"""

from collections.abc import Hashable, Iterator, Sequence
from typing import Final

from kschedx.base.record import replace
from kschedx.base.words import inflect, join_names
from kschedx.changes.deploy.target import CHANGED, SAME
from kschedx.changes.detection import suspects
from kschedx.changes.detection.detectors.unplaced import describe_blocked_volume
from kschedx.changes.detection.new_pods.facts import Course, NewPods
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import ABOUT_MISSING_INPUT, RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.scheduling import SYSTEM_PRIORITIES, PriorityClass, RuntimeClass
from kschedx.model.cluster.admission.injected_security import why_security_is_unknown
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.status.missing_facts import MissingFact, missing_fact
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.pod_security import SecurityLevel
lazy from kschedx.changes.detection.new_pods.volcano_jobs import VolcanoJobOutcome

ABOUT_CUSTOM_RESOURCE: Final = "custom resource"
"""The value of `RiskOrigin.about` for a custom resource whose pods are not checked."""
_CODE_BY_ABOUT: Final = frozendict() | {
    ABOUT_MISSING_INPUT: DoubtCode.NOT_READ,
    ABOUT_CUSTOM_RESOURCE: DoubtCode.CUSTOM_RESOURCE,
    "mutating policy": DoubtCode.POLICY,
    "unknown fields": DoubtCode.FIELD,
}
"""The public code of a doubt, by its `RiskOrigin.about`. Any other doubt is "not-simulated"."""
_CLASS_FIELDS: Final = frozendict() | {
    "PriorityClass": "priorityClassName",
    "RuntimeClass": "runtimeClassName",
}


def detect(change: ChangeResult) -> Iterator[Doubt]:
    """Yield a doubt for each reason why a workload's new pods are not checked, or only partly."""
    for name, fact in _missing_facts(change):
        yield _as_doubt(not_checked_origin(name, fact.clause, ABOUT_MISSING_INPUT), fact.kind)
    yield from _unknown_surroundings(change)
    yield from _unknown_security(change)
    yield from _undecided_placements(change.placed_pods)
    yield from _undecided_despite_nodes(change.placed_pods)
    for pods in change.pods_outside_runs:
        yield from _unmodelled_workload(pods, change)
    for pods in change.placed_pods:
        if not pods.world.settled:
            message = "the simulation of its pods never settles"
            yield _as_doubt(not_checked_origin(pods.name, message, "endless"))
    yield from _undecided_volcano_jobs(change.volcano_jobs)
    if change.kueue:
        yield from map(_as_doubt, change.kueue.not_checked())


def _unknown_surroundings(change: ChangeResult) -> Iterator[Doubt]:
    """Report workloads whose namespace, operator or admission is not fully known."""
    for pods in change.new_pods:
        if pods.lacks_namespace:
            namespace = pods.name.namespace
            why = f"the cluster has no namespace {namespace}, and its deploy tool creates none"
            yield _as_doubt(not_checked_origin(pods.name, why, "namespace"))
    decided_by_kueue = change.kueue.decided_names if change.kueue else ()
    for resource in change.resource_changes:
        name = resource.shown_name
        if resource.why_unchecked and name not in decided_by_kueue:
            origin = not_checked_origin(name, resource.why_unchecked, ABOUT_CUSTOM_RESOURCE)
            yield _as_doubt(replace(origin, headline=resource.unchecked_headline))
    for name, why in change.unknown_field_clauses:
        yield _as_doubt(_partly_checked(name, why, "unknown fields"))
    for pods in change.new_pods:
        if pods.new_policy:
            why = f"the new MutatingAdmissionPolicy {pods.new_policy} may change its pods"
            yield _as_doubt(_partly_checked(pods.name, why, "mutating policy"))


def _unknown_security(change: ChangeResult) -> Iterator[Doubt]:
    """Report workloads whose new pods get a container that Pod Security may refuse."""
    world = change.world
    for pods in change.new_pods:
        target = pods.target
        is_enforced = SecurityLevel.of(target.item.namespace, world.snapshot, world.server)
        if not is_enforced or target.difference == SAME or pods.is_refused:
            continue
        pod = world.admission.next_pod_of(target.item)
        if why := why_security_is_unknown(pod, world.snapshot, change.before, world.server):
            yield _as_doubt(_partly_checked(pods.name, why, "injected container"))


def _partly_checked(name: ObjectName, message: str, about: str) -> RiskOrigin:
    return replace(
        not_checked_origin(name, message, about), headline=f"{name} is only partly checked"
    )


def _as_doubt(origin: RiskOrigin, *details: Hashable) -> Doubt:
    code = _CODE_BY_ABOUT.get(origin.about, DoubtCode.NOT_SIMULATED)
    return Doubt.of(origin, code, details=details)


def _undecided_placements(placed: Sequence[NewPods]) -> Iterator[Doubt]:
    """Report workloads whose new pods may or may not get a node."""
    for pods in placed:
        if (pod := pods.pending_pod) is None:
            continue
        if pod.unknown_reason:
            yield _as_doubt(not_checked_origin(pods.name, pod.unknown_reason, "placing"))
        elif pod.held_reason:
            origin = not_checked_origin(pods.name, pod.held_reason, "held")
            yield _as_doubt(replace(origin, suspect_fields=pod.suspect_fields, cause=()))


def _undecided_despite_nodes(placed: Sequence[NewPods]) -> Iterator[Doubt]:
    """Report workloads whose simulated pods have nodes, and that may still lack Ready pods."""
    for pods in placed:
        if why := pods.why_start_is_doubted:
            yield _as_doubt(not_checked_origin(pods.name, why, "starting"))
    for pods in placed:
        # With an excess, it is certain that the pods do not fit.
        if pods.capacity_if_partly_simulated is not None and not pods.excess_count:
            wanted = pods.wanted_count
            message = f"only {len(pods.live)} of its {wanted} pods were simulated"
            origin = _partly_checked(pods.name, message, "placing")
            fields = suspects.replica_fields(wanted)
            yield _as_doubt(replace(origin, suspect_fields=fields, cause=()), wanted)
    for pods in placed:
        if pods.blocked_volumes and not pods.waits_for_volume:
            yield _as_doubt(describe_blocked_volume(pods), pods.blocked_volumes[0].driver)


def _unmodelled_workload(pods: NewPods, change: ChangeResult) -> Iterator[Doubt]:
    """Report why kschedx cannot simulate a workload reliably."""
    target = pods.target
    if reason := target.why_not_simulated:
        yield _as_doubt(not_checked_origin(pods.name, reason, "controller"))
    # The cluster has recorded a refusal of the workload's pods, which may or may not last.
    if target.difference != CHANGED and (refusal := pods.possible_refusal):
        origin = not_checked_origin(pods.name, refusal.not_checked_reason, "refusal")
        yield _as_doubt(origin, refusal.code, refusal.object_or_resource)
    pod = pods.world.admission.next_pod_of(target.item)
    scheduler = change.control_plane.scheduler_for(pod)
    if plugins := scheduler.not_modelled(pods.world.cluster.view(pod)):
        verb = inflect(len(plugins), "affects", "affect")
        message = f"{join_names(plugins)} {verb} placement but cannot be replayed"
        yield _as_doubt(not_checked_origin(pods.name, message, "not-modelled"), *plugins)
    for kind, name in _unread_classes(pods):
        message = f"no {kind} objects were read, so {name} is unknown"
        origin = not_checked_origin(pods.name, message, f"{kind} {name}")
        yield _as_doubt(replace(origin, suspect_fields=(suspects.in_pod(_CLASS_FIELDS[kind]),)))


def _undecided_volcano_jobs(jobs: Sequence[VolcanoJobOutcome]) -> Iterator[Doubt]:
    for job in jobs:
        if job.group is None:
            yield _as_doubt(not_checked_origin(job.name, job.unknown_reason, "placing"))
        # A job that waits anyway is reported for that.
        elif job.group.may_refuse and not job.waits:
            plugins = join_names(job.group.may_refuse)
            message = f"{plugins} may keep it waiting and cannot be replayed"
            yield _as_doubt(
                not_checked_origin(job.name, message, "not-modelled"), *job.group.may_refuse
            )


def not_checked_origin(name: ObjectName, message: str, about: str) -> RiskOrigin:
    """Return the report that the object `name` is not checked, for the reason in `message`.

    Objects with the same message are reported together.
    """
    return RiskOrigin(name, f"{name} is not checked", message, about=about, cause=(message,))


def _missing_facts(change: ChangeResult) -> Iterator[tuple[ObjectName, MissingFact]]:
    """Yield the workloads whose pods run in the simulation, but need a fact that was not read."""
    running = [pods for pods in change.placed_pods if not pods.without_node]
    running += (
        pods
        for pods in change.new_pods
        if pods.course in (Course.SIMULATED_ALONE, Course.PROVED)
        and not (pods.rollout and pods.rollout.outcome.is_problem)
    )
    if not running:
        return
    snapshot = change.worst_run.scenario.snapshot
    admission = Admission(snapshot, change.control_plane.server)
    for pods in running:
        # `_unmodelled_workload` reports the unread classes.
        if not pods.target.pods_in(change.world) or any(_unread_classes(pods)):
            continue
        item = pods.target.item
        if fact := missing_fact(next_pod_of(item, admission), item, snapshot):
            yield pods.name, fact


def _unread_classes(pods: NewPods) -> Iterator[tuple[str, str]]:
    """Yield the kind and name of each class that the pods name, and whose kind was not read."""
    snapshot = pods.run.scenario.snapshot
    if snapshot.lacks_rest_of_cluster:
        return  # a class that no running pod has is the doubt `placement`
    spec = pods.target.template.spec
    priority_class = spec.priority_class_name
    is_absent = (
        priority_class
        and priority_class not in SYSTEM_PRIORITIES
        and not snapshot.get(PriorityClass, priority_class)
    )
    if is_absent and not snapshot.was_read(PriorityClass):
        yield "PriorityClass", priority_class
    runtime_class = spec.runtime_class_name
    if (
        runtime_class
        and not snapshot.get(RuntimeClass, runtime_class)
        and not snapshot.was_read(RuntimeClass)
    ):
        yield "RuntimeClass", runtime_class
