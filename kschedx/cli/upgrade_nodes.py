"""`kschedx simulate-upgrade --nodes`, which checks whether a node upgrade would get stuck."""

import enum
import functools
import re
from typing import TYPE_CHECKING, Annotated, NamedTuple

import typer

from kschedx.api.errors import UsageError
from kschedx.cli.options import AutoscalerOptions, Sources
from kschedx.cli.reading import read
from kschedx.cli.simulate_drain import run_drain
from kschedx.cli.simulation_output import SimulationOutput

if TYPE_CHECKING:
    from kschedx.cluster.clock import Timing


_node_option = functools.partial(typer.Option, rich_help_panel="Node options")


class Cloud(enum.StrEnum):
    """Managed Kubernetes services whose procedure for node upgrades can be simulated."""

    GKE = "gke"
    EKS = "eks"
    AKS = "aks"


class NodeUpgrade(NamedTuple):
    """Options that describe which nodes are replaced, and how."""

    nodes: Annotated[
        str | None,
        _node_option(
            "--nodes",
            metavar="SELECTOR",
            help="Upgrade the nodes with these labels instead of a workload: drain, replace, next.",
        ),
    ] = None
    like: Annotated[
        Cloud | None,
        _node_option(
            "--like",
            help="Replace nodes as this managed service does, with its defaults and time limits.",
        ),
    ] = None
    surge: Annotated[
        str | None,
        _node_option(
            "--surge",
            metavar="N",
            help="Add so many new nodes before an old one goes, or a percentage such as 33%.",
        ),
    ] = None
    max_unavailable: Annotated[
        int | None,
        _node_option(
            "--max-unavailable",
            metavar="N",
            min=0,
            help="How many nodes may be missing at a time. Default: 1, or 0 with --surge.",
        ),
    ] = None
    allocatable: Annotated[
        str | None,
        _node_option(
            "--allocatable",
            metavar="CHANGES",
            help="How much more or less upgraded nodes offer, such as cpu=-300m,memory=-500Mi.",
        ),
    ] = None


def upgrade_nodes(
    how: NodeUpgrade,
    timing: "Timing",
    sources: Sources,
    autoscaler: AutoscalerOptions,
    output: SimulationOutput,
    *,
    fixes: bool,
) -> int:
    """Simulate a node upgrade, write the report, and return the exit code."""
    from kschedx.answers.drain import DrainPlan, selected_nodes
    from kschedx.answers.node_upgrades import UpgradeSettings, upgrade_plan
    from kschedx.api.selectors import parse_selector_text

    if not how.nodes:  # it would be every node
        raise UsageError("not-a-selector", "--nodes is empty", hint="use labels: pool=workers")
    chosen = parse_selector_text(how.nodes)
    changes = _parse_allocatable_changes(how.allocatable or "")
    surge = None if how.surge is None else _parse_surge(how.surge)
    snapshot, setup = read(sources, output.display, autoscaler)
    names = selected_nodes(snapshot, chosen)
    like = how.like.value if how.like is not None else ""
    settings = UpgradeSettings(like, surge, how.max_unavailable, changes)
    plan = upgrade_plan(snapshot, names, settings, DrainPlan(timing=timing, fixes=fixes))
    return run_drain(snapshot, names, setup, plan, sources, output=output)


def _parse_surge(text: str) -> int | str:
    """Parse --surge, which is a number or a percentage such as "33%". Raises UsageError."""
    if not re.fullmatch(r"[0-9]{1,9}%?", text):
        raise UsageError("usage", f"--surge {text}: expected a number or a percentage, such as 33%")
    return text if text.endswith("%") else int(text)


def _parse_allocatable_changes(text: str) -> tuple[tuple[str, int], ...]:
    """Parse changes of allocatable resources, such as "cpu=-300m,memory=-500Mi".

    Raises UsageError.
    """
    from kschedx.api.quantity import QuantityError, amount

    changes = []
    for part in filter(None, text.split(",")):
        name, _, quantity = part.partition("=")
        try:
            changes.append((name, amount(name, quantity)))
        except QuantityError:
            name = ""
        if not name:
            raise UsageError(
                "not-allocatable",
                f"{part!r} does not change what nodes offer",
                hint="use cpu=-300m,memory=-500Mi",
            )
    return tuple(changes)
