"""A node is lost with all its pods, and controllers and scheduler react."""

from __future__ import annotations

from kschedx.cluster.clock import Timing
from kschedx.simulate import nodes
from kschedx.simulate.control_plane import ControlPlane
from kschedx.simulate.simulation import Simulation
from kschedx.simulate.world import World
from kschedx.snapshot.snapshot import Snapshot


def lose(control_plane: ControlPlane, snapshot: Snapshot, node: str) -> World:
    """The cluster once nothing changes any more."""
    world = World(control_plane, snapshot, Timing())
    simulation = Simulation(world)
    simulation.start()
    nodes.remove(world, node)
    simulation.run()
    return world
