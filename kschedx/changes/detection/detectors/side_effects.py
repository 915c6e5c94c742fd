"""What else a change does that is probably not meant."""

from collections.abc import Iterator

from kschedx.base.words import inflect, noun_and_names
from kschedx.changes.detection import suspects
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import DRAIN, Risk, RiskCode, RiskTopic
from kschedx.diagnosis.explain.remark import ignored_fields_sentence
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import MEMORY, to_milli
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.ownership import template_of
from kschedx.model.ecosystem.kubelet import likely_intended_memory
from kschedx.replay.apiserver.write import Write


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the side effects of the drain, the rollouts, the commands and the written workloads."""
    for clause in change.drain.summarizer(change.effects).side_effects() if change.drain else ():
        yield Risk(RiskCode.SIDE_EFFECT, None, clause, part=DRAIN)
    for each in change.rollouts:
        without_pods = each.why_without_pods and f"{each.name} gets no pod"
        for clause in filter(None, (without_pods, each.worst.controller.warning)):
            yield Risk(RiskCode.SIDE_EFFECT, each.name, clause, part=each.worst.owner)
    for command in change.commands:
        for write in command.end.writes:
            name = write.name if isinstance(write.new, PodOwner) else None
            for clause in _mistakes_in(write, is_patch=command.is_patch):
                yield Risk(RiskCode.SIDE_EFFECT, name, clause, line=command.line)
    yield from _tiny_requests(change)
    if change.options.as_it_stands:
        yield from _fields_without_effect(change)
    for origin in change.already_failing:
        yield Risk.of(RiskCode.SIDE_EFFECT, RiskTopic.ALREADY_FAILING, origin)


def _mistakes_in(write: Write, *, is_patch: bool) -> Iterator[str]:
    if is_patch and _has_requests(write.old) and not _has_requests(write.new):
        yield f"the patch would remove all resource requests of {write.name}"
    if write.ignored:
        fields = noun_and_names("unknown field", [each.field for each in write.ignored])
        yield f"the API server would ignore the {fields} of {write.name}"


def _has_requests(item: Object | None) -> bool:
    containers = item.template.spec.containers if isinstance(item, PodOwner) else ()
    return any(each.resources.requests for each in containers)


def _tiny_requests(change: ChangeResult) -> Iterator[Risk]:
    for target in change.targets:
        name = target.shown
        for amount in sorted(_tiny_memory(target.item) - _tiny_memory(target.before)):
            cause = "the unit m is a thousandth of a byte, and Mi is a mebibyte"
            origin = RiskOrigin(name, f"{name} would get {amount} of memory", cause, about=amount)
            yield Risk.of(RiskCode.SIDE_EFFECT, RiskTopic.OTHER, origin)


def _tiny_memory(item: Object | None) -> set[str]:
    containers = template_of(item).spec.containers if item else ()
    # With such a limit, the container does not even start.
    starting = (
        c.resources
        for c in containers
        if not likely_intended_memory(str(c.resources.limits.get(MEMORY)))
    )
    amounts = (str(each.requests.get(MEMORY, "")) for each in starting)
    return {each for each in amounts if each.endswith("m") and to_milli(each) < to_milli("1Mi")}


def _fields_without_effect(change: ChangeResult) -> Iterator[Risk]:
    """Yield the workloads with fields that the scheduler does not know, as that of 1.11."""
    scheduler = change.plane.scheduler
    for target in change.targets:
        pod = Pod(metadata=target.item.metadata, spec=target.template.spec)
        if fields := scheduler.unknown_fields(change.world.cluster.view(pod)):
            message = ignored_fields_sentence(scheduler.name, fields)
            paths = suspects.at(*(field.removeprefix("spec.") for field in fields))
            origin = RiskOrigin(
                target.shown,
                f"{target.shown} has {inflect(len(fields), 'a field', 'fields')} without effect",
                message,
                suspects=tuple(suspects.in_pod(*each.path) for each in paths),
                cause=(message,),
            )
            yield Risk.of(RiskCode.SIDE_EFFECT, RiskTopic.UNKNOWN_FIELD, origin)
