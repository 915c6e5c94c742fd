"""What one step less is, for each kind of edit that prints an amount."""

from collections.abc import Iterator
from functools import singledispatch

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.autoscaler import RaiseNodePoolLimit
from kschedx.advice.edits.creation import SetResources
from kschedx.advice.edits.edit import Edit, FixScope
from kschedx.advice.edits.placement import LowerMinDomains
from kschedx.advice.edits.priority import RaisePriority
from kschedx.advice.edits.workloads import RaiseQuota, ScaleDown, SetStrategy
from kschedx.advice.remedies.drains.edits import CountBudgetInPods
from kschedx.advice.remedies.queues.kueue_changes import QueueingChange
from kschedx.advice.remedies.recreate_pods import LowerPartition
from kschedx.advice.remedies.relax_limit_range import RaiseDefaultLimit, RaiseMaximum
from kschedx.advice.remedies.shrink_claim_template import ShrinkClaimTemplate
from kschedx.base.record import replace
from kschedx.model.api.quantity import CPU, format_exact, scheduler_amount, unit
from kschedx.model.api.release import Release
from kschedx.model.api.scheduling import PriorityClass
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.mutations.new_pod import admit_pod
from kschedx.model.cluster.wording.round_amounts import round_amounts, round_up
from kschedx.model.snapshot.admission.admit import Admission

GI = 1 << 30


def below(resource: str, value: int) -> list[int]:
    """Return the next lower round amount, if there is one."""
    return list(round_amounts(resource, 0, value))[-1:]


@singledispatch
def one_step_less(edit: Edit, scope: FixScope) -> Iterator[Edit]:
    """Yield the edit with one step less, once for each of its amounts."""
    yield from list(edit.milder_versions())[-1:]


@one_step_less.register
def _nodes(edit: AddNode, scope: FixScope) -> Iterator[Edit]:
    """Sizes of nodes are whole cores, Gi or devices."""
    yield from edit.milder_versions()[-1:]
    for name, size in edit.larger_resources:
        step = 1000 if name == CPU else GI if unit(name) == "bytes" else 1
        yield replace(
            edit,
            larger_resources=tuple((dict(edit.larger_resources) | {name: size - step}).items()),
        )


@one_step_less.register
def _node_pool(edit: RaiseNodePoolLimit, scope: FixScope) -> Iterator[Edit]:
    for name, limit in edit.limits:
        for lower in below(name, scheduler_amount(name, limit)):
            limits = dict(edit.limits) | {name: format_exact(name, lower)}
            yield replace(edit, limits=tuple(limits.items()))


@one_step_less.register
def _quota(edit: RaiseQuota, scope: FixScope) -> Iterator[Edit]:
    """The next rollout is a part of the goal."""
    yield from (
        each for each in edit.milder_versions()[-1:] if each.after >= edit.limit_for_next_rollout
    )


@one_step_less.register
def _kueue(edit: QueueingChange, words: None) -> Iterator[Edit]:
    for number in edit.amount_edits:
        for milder in one_step_less(number, words):
            assert edit.with_amounts is not None
            yield edit.with_amounts(tuple(milder if n is number else n for n in edit.amount_edits))


@one_step_less.register
def _resources(edit: SetResources, scope: FixScope) -> Iterator[Edit]:
    """A step leads toward the present amount. Without one, the fix only names a usual amount."""
    pod = admit_pod(scope.pod, Admission(scope.cluster.snapshot, Release(35)), "")
    name, amounts = edit.resource, dict(edit.amounts)
    for container in containers_of(pod.spec):
        present = getattr(container.resources, edit.side)
        if container.name in amounts and name in present:
            before, after = (
                scheduler_amount(name, present[name]),
                scheduler_amount(name, amounts[container.name]),
            )
            for step in below(name, after) if after > before else [round_up(name, after + 1)]:
                changed = amounts | {container.name: format_exact(name, step)}
                yield replace(edit, amounts=tuple(changed.items()))


@one_step_less.register
def _default_limit(edit: RaiseDefaultLimit, scope: FixScope) -> Iterator[Edit]:
    for lower in below(edit.resource, scheduler_amount(edit.resource, edit.limit)):
        yield replace(edit, limit=format_exact(edit.resource, lower))


@one_step_less.register
def _claims(edit: ShrinkClaimTemplate, scope: FixScope) -> Iterator[Edit]:
    """Disks have whole Gi."""
    larger = round_up("storage", scheduler_amount("storage", edit.amount) + GI)
    yield replace(edit, amount=format_exact("storage", larger))


@one_step_less.register
def _priority(edit: RaisePriority, scope: FixScope) -> Iterator[Edit]:
    """An existing class has the next lower one as its step.

    A new class has a round value, which outranks no more than `least`. Its step is just below that.
    """
    classes = scope.cluster.snapshot.all(PriorityClass).values()
    lower = sorted((each.value, each.name) for each in classes if each.value < edit.priority)
    least = edit.least or edit.priority
    for value, name in lower[-1:] if edit.priority_class else [(least - 1, "")]:
        if value >= (scope.pod.spec.priority or 0):
            yield replace(edit, priority=value, priority_class=name)


@one_step_less.register
def _strategy(edit: SetStrategy, scope: FixScope) -> Iterator[Edit]:
    if edit.max_unavailable > 1:  # maxSurge and maxUnavailable cannot both be 0
        yield replace(edit, max_unavailable=edit.max_unavailable - 1)


@one_step_less.register
def _partition(edit: LowerPartition, scope: FixScope) -> Iterator[Edit]:
    yield replace(edit, partition=edit.partition + 1)


@one_step_less.register
def _scale(edit: ScaleDown, scope: FixScope) -> Iterator[Edit]:
    if edit.pods[1:]:
        yield replace(edit, replicas=edit.replicas + 1, pods=edit.pods[:-1])


@one_step_less.register
def _domains(edit: LowerMinDomains, scope: FixScope) -> Iterator[Edit]:
    yield replace(edit, after=edit.after + 1)


@one_step_less.register
def _budget(edit: CountBudgetInPods, scope: FixScope) -> Iterator[Edit]:
    yield replace(edit, pods=edit.pods + 1)


@one_step_less.register
def _maximum(edit: RaiseMaximum, scope: FixScope) -> Iterator[Edit]:
    for lower in below(edit.resource, scheduler_amount(edit.resource, edit.after)):
        yield replace(edit, after=format_exact(edit.resource, lower))
