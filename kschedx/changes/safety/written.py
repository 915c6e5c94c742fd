"""The risks in written workloads and budgets that show only later, whoever has written them."""

from collections.abc import Collection, Iterator

from kschedx.base.record import replace
from kschedx.changes.deploy.gitops.applying import Applied
from kschedx.changes.deploy.gitops.targets import SAME
from kschedx.changes.risks.origin import RiskOrigin
from kschedx.changes.risks.risk import Concern, Doubt, Risk, RiskCode, RiskTopic
from kschedx.changes.safety.assessed import Depth
from kschedx.changes.safety.assessed_rollout import FixSearch
from kschedx.changes.safety.blocked_drains import blocked_drains
from kschedx.changes.safety.failed_starts import start_concern
from kschedx.changes.safety.left_claims import left_claims
from kschedx.changes.safety.next_rollout import NextRollouts
from kschedx.model.api.meta import Object
from kschedx.model.api.quantity import MEMORY, milli
from kschedx.model.cluster.ownership import template_of, templates_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.ecosystem.kubelet import meant_memory


def concerns_in_written(
    applied: Applied,
    depth: Depth,
    stuck: Collection[ObjectName],
    search: FixSearch | None = None,
) -> Iterator[Concern]:
    """Yield those of the next rollout, the next drain, and amounts that are not meant.

    The workloads in `stuck` already lack pods. `search` finds the fixes for a later rollout.
    """
    yield from NextRollouts(applied, depth, search).concerns(stuck)
    yield from blocked_drains(applied, depth)
    yield from left_claims(applied)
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


def unstartable_templates(applied: Applied, depth: Depth) -> Iterator[Concern]:
    """Yield what certainly keeps the pods of a written template from starting, or else a doubt."""
    for name, found in applied.start_obstacles.items():
        target = applied.by_name[name]
        is_old = target.before and templates_of(target.before) == templates_of(target.item)
        if depth.as_it_stands or target.change != SAME or not is_old:
            for obstacle in [each for each in found if each.is_certain] or found[:1]:
                concern = start_concern(name, obstacle)
                is_doubt = isinstance(concern, Doubt)
                yield replace(concern, is_about_outcome=False) if is_doubt else concern
