"""The risks in written workloads and budgets that show only later, whoever has written them."""

from collections.abc import Collection, Iterator

from kschedx.api.meta import Object
from kschedx.api.quantity import MEMORY, milli
from kschedx.cluster.mutations.mutation import containers_of
from kschedx.cluster.ownership import template_of, templates_of
from kschedx.cluster.references import ObjectName
from kschedx.deploy.gitops.applying import Applied
from kschedx.ecosystem.kubelet import meant_memory
from kschedx.fixes.diffs import field_diff
from kschedx.risks.origin import RiskOrigin
from kschedx.risks.risk import Concern, Risk, RiskCode, RiskTopic
from kschedx.safety import suspects
from kschedx.safety.advice import manual_fixes
from kschedx.safety.assessed import Depth
from kschedx.safety.assessed_rollout import OptionSearch
from kschedx.safety.blocked_drains import blocked_drains
from kschedx.safety.next_rollout import NextRollouts


def concerns_in_written(
    applied: Applied,
    depth: Depth,
    stuck: Collection[ObjectName],
    search: OptionSearch | None = None,
) -> Iterator[Concern]:
    """Yield those of the next rollout, the next drain, and amounts that are not meant.

    The workloads in `stuck` already lack pods. `search` finds the options for a later rollout.
    """
    yield from NextRollouts(applied, depth, search).concerns(stuck)
    yield from blocked_drains(applied, depth)
    for target in applied.targets:
        name = target.shown
        for amount in sorted(_tiny_memory(target.item) - _tiny_memory(target.before)):
            cause = "the unit m is a thousandth of a byte, and Mi is a mebibyte"
            origin = RiskOrigin(name, f"{name} would get {amount} of memory", cause, about=amount)
            yield Risk.of(RiskCode.SIDE_EFFECT, RiskTopic.OTHER, origin)


def _tiny_memory(item: Object | None) -> set[str]:
    containers = template_of(item).spec.containers if item else ()
    # With such a limit, the container does not even start.
    starting = (
        c.resources for c in containers if not meant_memory(str(c.resources.limits.get(MEMORY)))
    )
    amounts = (str(each.requests.get(MEMORY, "")) for each in starting)
    return {each for each in amounts if each.endswith("m") and milli(each) < milli("1Mi")}


def wrong_units(applied: Applied) -> Iterator[Risk]:
    """Yield the containers whose memory limit is a few bytes."""
    for target in applied.targets:
        containers = (
            c for template in templates_of(target.item) for c in containers_of(template.spec)
        )
        for container in containers:
            name, limit = container.name, str(container.resources.limits.get(MEMORY))
            if meant := meant_memory(limit):
                origin = RiskOrigin(
                    target.shown,
                    f"container {name} of {target.shown} could not start",
                    f"its memory limit is {limit}, and {meant.explanation}",
                    fixes=manual_fixes(
                        f"Write {meant.amount}, if that was meant",
                        "the container can start",
                        diff=field_diff(
                            f"container {name}", "resources.limits.memory", limit, meant.amount
                        ),
                    ),
                    suspects=tuple(suspects.of_container(name, MEMORY, "limits")),
                    about=name,
                    correction=((MEMORY, meant.amount),),
                )
                yield Risk.of(RiskCode.STUCK, RiskTopic.CANNOT_START, origin)
