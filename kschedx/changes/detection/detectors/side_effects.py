"""Detects what else a change does that its author probably does not intend.

Examples are a patch that removes all resource requests, a misspelt field that the API server
ignores, and a memory request of `512m` in place of `512Mi`. These risks give the verdict "Caution".
"""

from collections.abc import Iterator

from kschedx.base.words import format_count, inflect, noun_and_names
from kschedx.changes.detection import suspects
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import DRAIN, Risk, RiskCode, RiskTopic
from kschedx.changes.verdicts.risk_subject import Aspect, RiskSubject
from kschedx.diagnosis.remark import ignored_fields_sentence
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import MEMORY, to_whole_units
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.startup.start_obstacles import is_too_little_memory
from kschedx.model.cluster.workloads.ownership import template_of
from kschedx.replay.apiserver.write import Write


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the side effects of the drain, the rollouts, the commands and the written workloads."""
    if change.drain:
        for subject, clause in change.drain.summarizer(change.effects).side_effects():
            yield Risk(RiskCode.SIDE_EFFECT, None, clause, change_part=DRAIN, subject=subject)
    yield from _rollout_side_effects(change)
    for command in change.commands:
        for write in command.end.writes:
            workload = write.name if isinstance(write.after.typed_object, PodOwner) else None
            for subject, clause in _mistakes_in(write, is_patch=command.is_patch):
                yield Risk(
                    RiskCode.SIDE_EFFECT,
                    workload,
                    clause,
                    script_line=command.line,
                    subject=subject,
                )
    yield from _tiny_memory_risks(change)
    if (
        change.options.reports_existing_problems
    ):  # `check` also reports problems that are older than the change
        yield from _fields_without_effect(change)


def _rollout_side_effects(change: ChangeResult) -> Iterator[Risk]:
    for rollout in change.rollouts:
        owner = rollout.worst_run.owner
        # A DaemonSet with a misspelt nodeSelector completes its rollout, but on no node.
        if rollout.why_without_pods:
            clause = f"{rollout.name} gets no pod"
            subject = RiskSubject.of(Aspect.NO_PODS)
            yield Risk(
                RiskCode.SIDE_EFFECT, rollout.name, clause, change_part=owner, subject=subject
            )
        if warning := rollout.worst_run.controller.warning:
            subject = RiskSubject.of(Aspect.CONTROLLER_WARNING)
            yield Risk(
                RiskCode.SIDE_EFFECT, rollout.name, warning, change_part=owner, subject=subject
            )


def _mistakes_in(write: Write, *, is_patch: bool) -> Iterator[tuple[RiskSubject, str]]:
    """Yield each probable mistake in a write that the API server accepts, with a clause on it."""
    # For example, a JSON merge patch replaces the whole list of containers.
    if (
        is_patch
        and _has_requests(write.before.typed_object)
        and not _has_requests(write.after.typed_object)
    ):
        subject = RiskSubject.of(Aspect.REMOVED_REQUESTS, write.name)
        yield subject, f"the patch would remove all resource requests of {write.name}"
    if ignored := write.validation.ignored_by_server:
        paths = [unknown.field for unknown in ignored]
        subject = RiskSubject.of(Aspect.IGNORED_FIELDS, write.name, *paths)
        fields = noun_and_names("unknown field", paths)
        yield subject, f"the API server would ignore the {fields} of {write.name}"


def _has_requests(item: Object | None) -> bool:
    containers = item.template.spec.containers if isinstance(item, PodOwner) else ()
    return any(container.resources.requests for container in containers)


def _tiny_memory_risks(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each memory request such as "512m" or "512" that the change introduces."""
    for target in change.targets:
        name = target.shown_name
        new_amounts = _tiny_memory_requests(target.item) - _tiny_memory_requests(target.stored)
        for amount in sorted(new_amounts):
            if amount.endswith("m"):
                size = amount
                cause = "the unit m is a thousandth of a byte, and Mi is a mebibyte"
            else:
                size = format_count(to_whole_units(amount), "byte")
                cause = "a plain number means bytes, and Mi is a mebibyte"
            origin = RiskOrigin(name, f"{name} would get {size} of memory", cause, about=amount)
            yield Risk.of(RiskCode.SIDE_EFFECT, RiskTopic.OTHER, origin)


def _tiny_memory_requests(item: Object | None) -> set[str]:
    """Return the workload's memory requests that have the unit "m" or none, and are below 1Mi."""
    if not item:
        return set()
    amounts: set[str] = set()
    for container in template_of(item).spec.containers:
        resources = container.resources
        # With the same typo in its limit, the container does not even start: a worse risk.
        if is_too_little_memory(resources.limits.get(MEMORY, 0)):
            continue
        amount = str(resources.requests.get(MEMORY, ""))
        if amount.removesuffix("m").replace(".", "").isdecimal() and is_too_little_memory(amount):
            amounts.add(amount)
    return amounts


def _fields_without_effect(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each workload whose pods have fields that the scheduler is too old for."""
    scheduler = change.control_plane.scheduler
    for target in change.targets:
        pod = Pod(metadata=target.item.metadata, spec=target.template.spec)
        if fields := scheduler.unknown_fields(change.world.cluster.view(pod)):
            message = ignored_fields_sentence(scheduler.name, fields)
            suspected_fields = suspects.fields_at(
                *(field.removeprefix("spec.") for field in fields)
            )
            origin = RiskOrigin(
                target.shown_name,
                f"{target.shown_name} has {inflect(len(fields), 'a field', 'fields')} "
                "without effect",
                message,
                suspect_fields=tuple(
                    suspects.in_pod(*suspect.path) for suspect in suspected_fields
                ),
                cause=(message,),
            )
            yield Risk.of(RiskCode.SIDE_EFFECT, RiskTopic.UNKNOWN_FIELD, origin)
