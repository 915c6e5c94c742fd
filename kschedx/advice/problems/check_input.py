"""The advice on what `check` was given: input that is not rendered, and no cluster."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.manual import ManualStep, reading_step
from kschedx.advice.fix import Fix
from kschedx.advice.pipeline import ManualProblem, advise
from kschedx.advice.problems.corrected import CorrectedProblem
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.fix_rule import NO_PLACE
from kschedx.advice.trials.places import MAX_SHOWN
from kschedx.advice.trials.review import Review
from kschedx.base.record import cached_property, replace
from kschedx.base.words import inflect

_SET_NODES: Final = ManualStep(
    "Set --nodes, if your cluster has more nodes",
    result="the check assumes that many",
    repairs_cause=True,  # the missing nodes are only an assumption
    remedy=RemedyKind.ADD_MACHINES,
)


class AssumedClusterProblem(CorrectedProblem):
    """A problem in a cluster that is only assumed. The real one may have more nodes."""

    lacks_node: bool = False
    """Whether it is known without a search that another node would help."""

    @cached_property
    def facts(self) -> ProblemFacts:
        return replace(self.inner.facts, is_cluster_assumed=True)

    def propose(self, review: Review) -> Iterator[Candidate]:
        found = list(super().propose(review))
        yield from found
        if self.lacks_node or any(each.needs_consent and not each.harm for each in found):
            yield Candidate.of_manual_step(_SET_NODES)


def fixes_for_unrendered(commands: Sequence[str], known: Sequence[Fix]) -> tuple[Fix, ...]:
    """Return the fixes for objects that must be rendered, each with one of the commands."""
    action = f"Render {inflect(len(commands), 'it', 'them')}, and check the output"
    steps = [reading_step(action, command) for command in dict.fromkeys(commands)]
    render = Candidate((steps[0],), steps=tuple(s.instructions for s in steps), replayed=False)
    rendering = advise(ManualProblem([render])).items[0]
    shown = [fix for fix in known if not fix.is_detail]
    details = [fix for fix in known if fix.is_detail]
    if len(shown) >= MAX_SHOWN:
        rendering = replace(rendering, rule=NO_PLACE.name)
    return *shown, rendering, *details
