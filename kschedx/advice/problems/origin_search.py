"""OriginSearch: what is simulated only once for all findings of an apply."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from kschedx.advice.candidate import Candidate
from kschedx.advice.remedies.corrections.refused_fields import workarounds_in
from kschedx.base.record import Record, cached_property, field
from kschedx.model.cluster.references import ObjectName

if TYPE_CHECKING:
    from kschedx.advice.trials.outcomes import Outcomes
    from kschedx.changes.deploy.manifests.simulated import SimulatedApply


class OriginSearch(Record, dict=True, eq=False):
    """The simulations that the searches for the origins of one apply share."""

    applied: SimulatedApply | None = None
    """The manifests that are checked; None for a script."""
    _outcomes: dict[int, Outcomes] = field(default_factory=dict)

    @cached_property
    def workarounds(self) -> Mapping[ObjectName, Candidate]:
        return workarounds_in(self.applied.plan, self.applied.control_plane) if self.applied else {}

    def outcomes(self, phase: SimulatedApply) -> Outcomes:
        """Return the simulator of fixes for the manifests, a group of hooks, or a stage."""
        from kschedx.advice.trials.applied_outcomes import AppliedOutcomes

        if id(phase) not in self._outcomes:
            self._outcomes[id(phase)] = AppliedOutcomes(phase)
        return self._outcomes[id(phase)]
