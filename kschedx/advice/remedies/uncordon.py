"""Proposes to uncordon a node that rejects a Pending pod because it is cordoned.

The node may reject the pod for other reasons too. So a later step combines this edit with others,
and offers it as a fix only if the pod then fits.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.advice.edits.edit import Edit
from kschedx.advice.edits.nodes import Uncordon
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.diagnosis.rejections.closest_nodes import PodAndRejectingNode
from kschedx.model.api.node import UNSCHEDULABLE
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.replay.engine.causes.placement import NodeCordoned, UntoleratedTaint


def _uncordon(_: NodeCordoned, rejected: PodAndRejectingNode) -> Iterator[Edit]:
    yield Uncordon(rejected.node.name)


def _uncordon_for_taint(cause: UntoleratedTaint, rejected: PodAndRejectingNode) -> Iterator[Edit]:
    # The node controller mirrors a cordon as a taint, which only an uncordon removes for good.
    if cause.key == UNSCHEDULABLE.key:
        yield Uncordon(rejected.node.name)


def _with_nodes_of_old_pods(search: RemedySearch) -> Iterator[Proposal]:
    """Replace an uncordon after which the rollout would stop at the next cordoned node.

    A rollout replaces the running pods too, and a volume may tie each of them to its node.
    """
    if search.problem.workload is None:
        return
    cluster = search.cluster
    used_nodes = {pod.spec.node_name for pod in pods_of(cluster.snapshot, search.problem.workload)}
    uncordons = [
        Uncordon(name)
        for name in sorted(used_nodes)
        if name in cluster.nodes and cluster.nodes[name].node.spec.unschedulable
    ]
    for fix in list(search.fixes):
        if fix.solves_problem or set(fix.codes) != {Uncordon.code}:
            continue
        further = [edit for edit in uncordons if edit not in fix.edits]
        if not further:
            continue
        wider_fix = search.simulate_fix(Fix((*fix.edits, *further)))
        if wider_fix.solves_problem:
            search.withdraw(fix)
            yield wider_fix
            return


REMEDY: Final[Remedy] = Remedy(
    revise=_with_nodes_of_old_pods,
    propose_by_rejection={NodeCordoned: _uncordon, UntoleratedTaint: _uncordon_for_taint},
)
