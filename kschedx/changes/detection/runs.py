"""Finds the rollouts and the drain in a simulated change, whatever kind of change it is.

A "run" is one simulation of a change. It may be a single rollout, a drain, or a script that
contains several rollouts and drains. With these functions, callers need not tell those apart.
"""

from collections.abc import Mapping

from kschedx.base.deferred import DeferredClass
from kschedx.changes.scenarios.drain.maintenance import SimulatedMaintenance
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.replay.simulate.rollout import SimulatedRollout
from kschedx.replay.simulate.scenario import Simulated
lazy from kschedx.changes.deploy.simulated import SimulatedScript

# Most commands never import this class. As long as it is not imported, no run can be a script.
_SCRIPT: DeferredClass[SimulatedScript] = DeferredClass(
    "kschedx.changes.deploy.simulated.SimulatedScript"
)


def as_script_run(run: Simulated) -> SimulatedScript | None:
    """Return `run` if it is the simulation of a script, and otherwise None."""
    return run if isinstance(run, _SCRIPT.if_loaded) else None


def rollouts_in(run: Simulated) -> Mapping[Owner, SimulatedRollout]:
    """Return the rollouts of a run, by workload."""
    if (script := as_script_run(run)) is not None:
        return script.rollouts
    return {run.owner: run} if isinstance(run, SimulatedRollout) else {}


def drain_in(run: Simulated) -> SimulatedMaintenance | None:
    """Return the drain of a run; None if it has none."""
    if (script := as_script_run(run)) is not None:
        return script.drain
    return run if isinstance(run, SimulatedMaintenance) else None
