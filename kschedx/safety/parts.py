"""The rollouts, the drain and the commands of which a simulated change consists."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, cast

from kschedx.cluster.ownership import Owner
from kschedx.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.scenarios.failure import SimulatedFailure
from kschedx.simulate.rollout import SimulatedRollout
from kschedx.simulate.scenario import Simulated, SimulatedChange

if TYPE_CHECKING:
    from kschedx.deploy.simulated import SimulatedScript


def script_in(run: Simulated) -> SimulatedScript | None:
    """Return the run if it is that of a script. Other commands do not load that class."""
    is_plain = isinstance(
        run, SimulatedRollout | SimulatedMaintenance | SimulatedFailure | SimulatedChange
    )
    return None if is_plain else cast("SimulatedScript", run)


def rollouts_in(run: Simulated) -> Mapping[Owner, SimulatedRollout]:
    """Return the rollouts of a run, by workload."""
    if (script := script_in(run)) is not None:
        return script.rollouts
    return {run.owner: run} if isinstance(run, SimulatedRollout) else {}


def drain_in(run: Simulated) -> SimulatedMaintenance | None:
    """Return the drain of a run; None if it has none."""
    if (script := script_in(run)) is not None:
        return script.drain
    return run if isinstance(run, SimulatedMaintenance) else None
