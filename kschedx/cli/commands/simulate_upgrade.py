"""`kschedx simulate-upgrade`, which checks whether a rollout or a node upgrade would get stuck.

This module checks the options and selects one of four modes:

- `deploy/web --image web:2` or `--to new.yaml` simulates the rollout of a change.
- `--all` simulates a restart of each workload in turn.
- `deploy/web --replicas max` or `--requests cpu=max` searches for the largest value that works.
- `--nodes pool=workers` simulates the replacement of nodes.

The simulations themselves are in `kschedx.answers`.
"""

import enum
import functools
import re
from collections.abc import Sequence
from typing import Annotated, NamedTuple

import typer

from kschedx.base.errors import KschedxError, UsageError
from kschedx.cli.arguments.completion import complete_workload
from kschedx.cli.arguments.options import (
    PRUNE_HELP,
    Accept,
    AllNamespaces,
    AutoscalerOptions,
    DefinitionPaths,
    Details,
    Display,
    FailOnOutcome,
    FixNumber,
    Namespace,
    PageFormat,
    PageOutput,
    ServerQueryOptions,
    Sources,
    with_option_groups,
)
from kschedx.cli.arguments.workload_edits import MAX, WorkloadEdits, change_option, contradiction
from kschedx.cli.commands.simulate_drain import run_drain
from kschedx.cli.printing.simulation_output import (
    SimulationOutput,
    StartSeconds,
    StopSeconds,
    parse_strictness,
    parse_timing,
)
from kschedx.cli.sources.live_cluster import LiveCluster
from kschedx.cli.sources.needs import Needs, ReplicaSetsToRead
from kschedx.cli.sources.reading import (
    file_progress_bar,
    max_bytes,
    read_cluster_and_setup,
    read_definitions,
    refuse_stdin_twice,
)
from kschedx.cli.sources.required_input import RequiredInput
lazy from kschedx.answers.nodes.drain import DrainPlan, selected_nodes
lazy from kschedx.answers.nodes.node_upgrades import UpgradeSettings, upgrade_plan
lazy from kschedx.answers.rollouts.maximum import RequestedMaximum, find_maximum
lazy from kschedx.answers.rollouts.upgrade import UpgradeOptions
lazy from kschedx.answers.rollouts.upgrade_list import simulate_all
lazy from kschedx.answers.rollouts.upgrade_target import simulate_change, writes_of_change
lazy from kschedx.base.record import replace
lazy from kschedx.changes.deploy.manifests.plan import ManifestChange
lazy from kschedx.changes.verdicts.risk import RiskCode
lazy from kschedx.cli.processes import map_in_processes
lazy from kschedx.input.files.manifests import read_manifests
lazy from kschedx.model.api.quantity import QuantityError, scheduler_amount
lazy from kschedx.model.api.selectors import parse_selector_text
lazy from kschedx.model.cluster.clock import Timing
lazy from kschedx.output.reports.cards.upgrade import rollout_card
lazy from kschedx.output.reports.settled import ignore_unfinished
lazy from kschedx.output.reports.upgrade import RolloutList, RolloutReport

_rollout_option = functools.partial(typer.Option, rich_help_panel="Rollouts: how to simulate")
_node_option = functools.partial(typer.Option, rich_help_panel="Node upgrades")
_simulation_option = functools.partial(typer.Option, rich_help_panel="Simulation options")


class CloudOption(enum.StrEnum):
    """Managed Kubernetes services whose procedure for node upgrades can be simulated."""

    GKE = "gke"
    EKS = "eks"
    AKS = "aks"


class NodeUpgrade(NamedTuple):
    """Options that describe which nodes are replaced, and how."""

    nodes: Annotated[
        list[str] | None,
        _node_option(
            "--nodes",
            metavar="SELECTOR",
            help="Replace the nodes with these labels, of this pool, or all. Repeatable.",
        ),
    ] = None
    like: Annotated[
        CloudOption | None,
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
            help="How many new nodes are added before an old one goes, such as 2 or 33%.",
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


class Order(enum.StrEnum):
    """The order in which a simulation handles simultaneous events.

    "worst" tries the least favourable order, "best" the most favourable one, and "both" tries both.
    """

    WORST = "worst"
    BEST = "best"
    BOTH = "both"


@with_option_groups
def simulate_upgrade(
    target: Annotated[
        str | None,
        typer.Argument(
            metavar="KIND/NAME",
            help=(
                "A workload or an operator's resource, such as sts/db, "
                "deploy/prod/web or cluster/pg."
            ),
            autocompletion=complete_workload,
            show_default=False,
        ),
    ] = None,
    *,
    edits: WorkloadEdits,
    to: Annotated[
        str | None,
        change_option(
            "--to",
            metavar="PATH",
            help=(
                "Apply these manifests. All their workloads roll out together, "
                "as with kubectl apply or helm upgrade."
            ),
        ),
    ] = None,
    base: Annotated[
        list[str] | None,
        change_option(
            "--base",
            metavar="PATH",
            help="The manifests that were applied last: what --to no longer has is removed. "
            "Repeatable.",
        ),
    ] = None,
    prune: Annotated[
        bool | None, change_option("--prune/--no-prune", help=PRUNE_HELP, show_default=False)
    ] = None,
    every: Annotated[
        bool,
        _rollout_option("--all", help="Restart each workload in turn, with one line for each."),
    ] = False,
    never_ready: Annotated[
        bool,
        _rollout_option(
            "--never-ready",
            help="Assume that the new pods never become ready, and check whether a rollback works.",
        ),
    ] = False,
    no_new_pods: Annotated[
        bool,
        _rollout_option(
            "--no-new-pods", help="Ignore pods that might be created during the rollout."
        ),
    ] = False,
    order: Annotated[
        Order,
        _rollout_option("--order", help="Which order of simultaneous events to try."),
    ] = Order.BOTH,
    node_upgrade: NodeUpgrade,
    no_fixes: Annotated[
        bool, _simulation_option("--no-fixes", help="Do not search for fixes.")
    ] = False,
    fix: FixNumber = None,
    stop_seconds: StopSeconds = None,
    start_seconds: StartSeconds = 10,
    sources: Sources,
    asking: ServerQueryOptions,
    definitions: DefinitionPaths = None,
    autoscaler: AutoscalerOptions,
    namespace: Namespace = None,
    all_namespaces: AllNamespaces = False,
    output: PageOutput = PageFormat.TEXT,
    fail_on: FailOnOutcome = None,
    accept: Accept = None,
    details: Details = False,
    display: Display,
) -> int:
    """Check whether a rollout or node upgrade gets stuck.

    For a rollout, name a workload and its change. Without a change, a rollout under way goes on,
    or the workload is restarted. With --nodes, nodes are
    upgraded instead. Exits with code 1 if it gets
    stuck in any order of events.

    Examples:
      kschedx simulate-upgrade sts/db
      kschedx simulate-upgrade deploy/web --image web=web:2
      kschedx simulate-upgrade sts/db --requests cpu=2 --limits cpu=2
      kschedx simulate-upgrade deploy/web --replicas max
      kschedx simulate-upgrade --to new.yaml --base old.yaml
      kschedx simulate-upgrade --all -n prod -f cluster.json
      kschedx simulate-upgrade --nodes pool=workers --like gke
    """
    timing = parse_timing(stop_seconds, start_seconds)
    report_output = SimulationOutput(
        output, details, fix, parse_strictness(fail_on, accept), display
    )
    report_output.validate(no_fixes=no_fixes)
    if to is None and (base or prune is not None):
        raise contradiction("--base, --prune and --no-prune need --to")
    seeks_maximum = edits.seeks_maximum
    asking.refuse_together_with(
        {"-f": sources.filenames, "--all": every, "--nodes": node_upgrade.nodes, MAX: seeks_maximum}
    )
    has_changes = bool(to) or edits != WorkloadEdits()
    if node_upgrade.nodes is not None:
        if every or target is not None or has_changes:
            raise contradiction("--nodes cannot be used with a workload or a change")
        if never_ready or no_new_pods or order is not Order.BOTH:
            raise contradiction("--never-ready, --no-new-pods and --order are not for --nodes")
        return _upgrade_nodes(
            node_upgrade, timing, sources, autoscaler, report_output, fixes=not no_fixes
        )
    if node_upgrade != NodeUpgrade():
        raise contradiction("--like, --surge, --max-unavailable and --allocatable need --nodes")
    _check_workload(target, to, every=every, has_changes=has_changes, fix=fix)
    namespace = None if all_namespaces else namespace
    if seeks_maximum:
        if to is not None or never_ready or fix is not None or order is not Order.BOTH:
            raise contradiction(f"{MAX} cannot be used with --to, --never-ready, --order or --fix")
        return _find_maximum(
            target or "",
            namespace,
            edits.parse_maximum(),
            timing=timing,
            sources=sources,
            autoscaler=autoscaler,
            output=report_output,
        )
    change = edits.parse()
    refuse_stdin_twice([to or "", *(base or ()), *(sources.filenames or ())])
    live = LiveCluster(sources)
    default_namespace = namespace or live.namespace
    manifests = _read_change(to, base, prune, default_namespace, sources=sources, display=display)
    needs = Needs(
        RequiredInput.CHANGE,
        namespace=namespace,
        target=target,
        replica_sets=ReplicaSetsToRead.ALL if every else ReplicaSetsToRead.IN_USE,
        other_namespaces=manifests.namespaces if manifests else (),
        writes=bool(to),
        expendable_classes=report_output.strictness.expendable_classes,
    )
    snapshot, setup = read_cluster_and_setup(sources, display, needs, autoscaler, live=live)
    writer = report_output.make_writer(snapshot, sources, setup.source)
    # The beginning of the answer can be shown early only for a single rollout. With --all or --to,
    # the answer may sum up several simulations.
    is_single_rollout = not every and to is None
    options = UpgradeOptions(
        timing=timing,
        never_ready=never_ready,
        event_order=order.value,
        with_fixes=not no_fixes,
        all_fixes=report_output.shows_all_fixes,
        tests_arriving_pods=not no_new_pods,
        parallel_map=map_in_processes,
        on_settled=writer.make_settled_callback(rollout_card, fix)
        if is_single_rollout
        else ignore_unfinished,
    )
    if every:
        with writer.show_progress("simulating") as on_progress:
            report: RolloutReport | RolloutList = simulate_all(
                snapshot, setup, options, namespace, on_progress
            )
    else:
        change = replace(change, manifest_change=manifests)
        snapshot = replace(snapshot, given_definitions=read_definitions(definitions or (), sources))
        # This contacts the API server only with --dry-run=server or --read-keys.
        snapshot = live.add_server_answers(
            asking,
            snapshot,
            lambda s: writes_of_change(s, setup, (target, namespace), change),
            display,
        )
        with writer.show_progress("simulating"):
            report = simulate_change(snapshot, setup, (target, namespace), change, options)
    return report_output.write(report, sources, writer, _refusal_in(report))


def _refusal_in(report: RolloutReport | RolloutList) -> KschedxError | None:
    """Return the error with which the command ends if the change is refused; else None."""
    for risk in report.assessment.risks:
        if risk.code is RiskCode.REFUSED:
            return KschedxError("refused-change", risk.message)
    return None


def _read_change(
    to: str | None,
    base: Sequence[str] | None,
    prune: bool | None,
    namespace: str | None,
    *,
    sources: Sources,
    display: Display,
) -> ManifestChange | None:
    """Read the manifests of --to and --base. Return None if --to is not given.

    `namespace` is the default for objects that state none.
    """
    if to is None:
        return None
    with file_progress_bar((to, *(base or ())), display) as on_read:
        manifests_in = functools.partial(
            read_manifests, namespace=namespace, max_bytes=max_bytes(sources), on_read=on_read
        )
        last_applied = manifests_in(base) if base else None
        return ManifestChange(manifests_in((to,)), last_applied, prune)


def _find_maximum(
    target: str,
    namespace: str | None,
    maximum: RequestedMaximum,
    *,
    timing: Timing,
    sources: Sources,
    autoscaler: AutoscalerOptions,
    output: SimulationOutput,
) -> int:
    """Search for the most replicas or the largest request with which the rollout completes.

    Write the report, and return the exit code.
    """
    needs = Needs(namespace=namespace, expendable_classes=output.strictness.expendable_classes)
    snapshot, setup = read_cluster_and_setup(sources, output.display, needs, autoscaler)
    writer = output.make_writer(snapshot, sources, setup.source)
    with writer.show_progress("searching") as on_progress:
        question = maximum.question(snapshot, target, namespace, on_progress)
        report = find_maximum(snapshot, question, setup, UpgradeOptions(timing=timing))
    return output.write(report, sources, writer)


def _check_workload(
    target: str | None, to: str | None, *, every: bool, has_changes: bool, fix: int | None
) -> None:
    """Raise UsageError unless the options select either some workloads or all of them."""
    if every and (target is not None or has_changes):
        raise contradiction("--all cannot be used with a name or a change")
    if every and fix is not None:
        raise contradiction("--fix needs one workload, and cannot be used with --all")
    if not every and target is None and to is None:
        raise contradiction("no workload: use KIND/NAME, --to PATH or --all")


def _upgrade_nodes(
    upgrade: NodeUpgrade,
    timing: Timing,
    sources: Sources,
    autoscaler: AutoscalerOptions,
    output: SimulationOutput,
    *,
    fixes: bool,
) -> int:
    """Simulate a node upgrade, write the report, and return the exit code."""
    # An empty selector would match every node.
    if not (upgrade.nodes and all(map(str.strip, upgrade.nodes))):
        raise UsageError(
            "not-a-selector", "--nodes is empty", hint="use labels, such as pool=workers, or all"
        )
    selectors = list(map(parse_selector_text, upgrade.nodes))
    allocatable_changes = _parse_allocatable_changes(upgrade.allocatable or "")
    surge = None if upgrade.surge is None else _parse_surge(upgrade.surge)
    needs = Needs(expendable_classes=output.strictness.expendable_classes)
    snapshot, setup = read_cluster_and_setup(sources, output.display, needs, autoscaler)
    matches = (name for selector in selectors for name in selected_nodes(snapshot, selector))
    node_names = tuple(dict.fromkeys(matches))
    cloud = upgrade.like.value if upgrade.like is not None else ""
    settings = UpgradeSettings(cloud, surge, upgrade.max_unavailable, allocatable_changes)
    plan = upgrade_plan(snapshot, node_names, settings, DrainPlan(timing=timing, with_fixes=fixes))
    return run_drain(snapshot, node_names, setup, plan, sources, output=output)


def _parse_surge(text: str) -> int | str:
    """Parse --surge, which is a number or a percentage such as "33%". Raises UsageError."""
    if not re.fullmatch(r"[0-9]{1,9}%?", text):
        raise UsageError("usage", f"--surge {text}: expected a number or a percentage, such as 33%")
    return text if text.endswith("%") else int(text)


def _parse_allocatable_changes(text: str) -> tuple[tuple[str, int], ...]:
    """Parse changes of allocatable resources, such as "cpu=-300m,memory=-500Mi".

    Raises UsageError.
    """
    changes = []
    for part in filter(None, text.split(",")):
        name, _, quantity = part.partition("=")
        try:
            changes.append((name, scheduler_amount(name, quantity)))
        except QuantityError:
            name = ""  # an invalid quantity gets the same error as a missing name
        if not name:
            raise UsageError(
                "not-allocatable",
                f"{part!r} does not change what nodes offer",
                hint="use cpu=-300m,memory=-500Mi",
            )
    return tuple(changes)
