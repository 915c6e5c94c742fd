"""A cache of the simulations that the searches for fixes share within one apply.

Applying manifests may give many findings, each with its origin: the object that causes it. Every
finding gets its own search for fixes, but all start from the same simulated cluster. So the costly
results are computed once, when they are first needed.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import cached_property
from typing import Any

from kschedx.advice.fix import Fix
from kschedx.advice.remedies.corrections.refused_fields import workarounds_in
from kschedx.base.record import Record, field
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.apiserver.write import manifests_in
lazy from kschedx.advice.trials.applied_outcomes import AppliedOutcomes
lazy from kschedx.advice.trials.outcomes import OutcomeSimulator
lazy from kschedx.changes.deploy.manifests.simulated import SimulatedApply


class OriginCache(Record, dict=True, eq=False):
    """The simulations that the searches for the origins of one apply share."""

    applied: SimulatedApply | None = None
    """The simulated apply of the manifests; None if the change is a script of commands."""
    _outcomes: dict[int, OutcomeSimulator] = field(default_factory=dict)
    """The results of `outcomes`, by the `id` of the phase."""

    @cached_property
    def workarounds(self) -> Mapping[ObjectName, Fix]:
        """For each refused object, a fix with the commands after which the API server takes it."""
        return workarounds_in(self.applied.plan, self.applied.control_plane) if self.applied else {}

    @cached_property
    def manifests(self) -> Mapping[ObjectName, Any]:
        """The applied manifests as plain values."""
        return manifests_in(self.applied.plan.writes) if self.applied else {}

    def outcomes(self, phase: SimulatedApply) -> OutcomeSimulator:
        """Return the object that simulates fixes for one phase of the apply.

        A phase is what is applied together: all manifests, a group of hooks, or one stage.
        """
        if id(phase) not in self._outcomes:
            self._outcomes[id(phase)] = AppliedOutcomes(phase)
        return self._outcomes[id(phase)]
