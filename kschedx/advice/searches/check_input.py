"""Advice on the input of `kschedx check`, when that may be at fault rather than a manifest.

With --no-cluster, the nodes are only assumed, so a pod may fit nowhere just because too few are
assumed. And input that is not rendered yet, such as a template, cannot be checked. In both cases,
the fix is to call `check` differently.
"""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final

from kschedx.advice.edits.edit import NODE_OWNER
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import KnownFixes, advise
from kschedx.advice.problem import Problem, UserChange
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.searches.corrected import SearchWithCorrections
from kschedx.advice.trials.fix_rule import ASSUMED_CLUSTER, NO_PLACE
from kschedx.advice.trials.places import MAX_SHOWN
from kschedx.advice.trials.review import Review
from kschedx.base.record import replace
from kschedx.base.words import inflect
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)

_SET_NODES: Final = ManualStep(
    "Set --nodes, if your cluster has more nodes",
    expected_result="the check assumes that many",
    repairs_cause=True,  # the missing nodes are only an assumption
    remedy=RemedyKind.ADD_MACHINES,
)


class AssumedClusterSearch(SearchWithCorrections):
    """A search in the made-up cluster of --no-cluster. The real one may have more nodes."""

    lacks_node: bool = False
    """Whether it is known without a search that another node would help."""

    @cached_property
    def problem(self) -> Problem:
        problem = self.inner.problem
        change = replace(problem.change or UserChange(), assumes_cluster=True)
        return replace(problem, change=change)

    def propose(self, review: Review) -> Iterator[Fix]:
        candidates = list(super().propose(review))
        for candidate in candidates:
            # A search for a rollout has the rules judge by a problem of its own, without the mark.
            if _changes_nodes(candidate) and not review.problem.is_cluster_assumed:
                review.reject(candidate, ASSUMED_CLUSTER)
            else:
                yield candidate
        if self.lacks_node or any(map(_shows_lack_of_nodes, candidates)):
            yield Fix.of_manual_step(_SET_NODES)


def _changes_nodes(fix: Fix) -> bool:
    return any(edit.approver == NODE_OWNER for edit in fix.edits)


def _shows_lack_of_nodes(fix: Fix) -> bool:
    """Return whether a fix helps by adding or changing nodes, or by evicting pods from them."""
    return not fix.reason_to_avoid and (_changes_nodes(fix) or bool(fix.trial.evicted_pods))


def fixes_for_unrendered(commands: Sequence[CommandLine], known: Sequence[Fix]) -> tuple[Fix, ...]:
    """Return the `known` fixes, and one more that tells the user to render the input first.

    `commands` has the command that renders each object. The new fix follows those that are shown
    by default. If they fill all places, only --details shows it.
    """
    action = f"Render {inflect(len(commands), 'it', 'them')}, and check the output"
    steps = [reading_step(action, command) for command in dict.fromkeys(commands)]
    instructions = tuple(step.instructions for step in steps)
    candidate = Fix.of_manual_step(steps[0]).with_steps(instructions)
    render_fix = advise(KnownFixes([candidate])).items[0]
    shown = [fix for fix in known if not fix.is_detail]
    details = [fix for fix in known if fix.is_detail]
    if len(shown) >= MAX_SHOWN:
        render_fix = replace(render_fix, rule=NO_PLACE.name)
    return *shown, render_fix, *details
