"""The command `kschedx check`, which reports what would go wrong if manifests were applied.

This module declares the options, validates them and prints the report. `CheckRun` reads the input
and does the work. Each reported problem is a *finding*, and a *baseline* is a file of findings that
the user has accepted.
"""

import enum
import functools
import json
import shlex
import sys
from collections.abc import Mapping, Sequence
from contextlib import redirect_stdout
from pathlib import Path
from typing import Annotated, Final

import typer

from kschedx import __version__
from kschedx.base.errors import EXIT_FINDING, KschedxError, UsageError
from kschedx.base.words import format_count, printable
from kschedx.cli.arguments.command_line import options_for_other_input
from kschedx.cli.arguments.completion import complete_file
from kschedx.cli.arguments.habits import hint_for_check_error, no_manifests_error
from kschedx.cli.arguments.options import (
    ACCEPT_HELP,
    PRUNE_HELP,
    AutoscalerOptions,
    DefinitionPaths,
    Details,
    Display,
    PageFormat,
    RenderingOptions,
    ServerQueryOptions,
    Sources,
    cluster_option,
    namespace_option,
    output_option,
    with_option_groups,
)
from kschedx.cli.printing.simulation_output import write_exit_code_remarks
from kschedx.cli.printing.writing import what_if_of, write_report
from kschedx.cli.sources.live_cluster import add_cluster_options
from kschedx.cli.sources.reading import refuse_stdin_twice
lazy from kschedx.answers.manifests.check_result import CheckResult, check_report
lazy from kschedx.base.record import replace
lazy from kschedx.cli.commands.check_run import CheckRun
lazy from kschedx.cli.commands.check_settings import (
    SettingsSource,
    read_baseline,
    without_own_leniency,
)
lazy from kschedx.findings import baseline
lazy from kschedx.findings.findings import Finding
lazy from kschedx.findings.own_settings import SettingChange
lazy from kschedx.findings.settings import CheckSettings
lazy from kschedx.input.files.save import require_replaceable, write_snapshot_file
lazy from kschedx.input.files.sources import path_in_repository
lazy from kschedx.input.repository.repository import Base
lazy from kschedx.output.render.github import render_github
lazy from kschedx.output.render.junit import render_junit
lazy from kschedx.output.render.markdown import render_markdown
lazy from kschedx.output.render.sarif import render_sarif
lazy from kschedx.output.render.text.check import render_check
lazy from kschedx.output.reports.assumed_cluster import AssumedCluster
lazy from kschedx.output.reports.check import CheckReport
lazy from kschedx.output.reports.printable import printable_report

_DEFAULT_NODE_COUNT: Final = 3
"""The default number of nodes in the cluster that --no-cluster assumes."""
_INPUT_SPECIFIC_OPTIONS: Final = (
    "--base",
    "--write-baseline",
    "--stdin-filename",
    "--output",
    "-o",
    "--base-ref",
    "--values",
    "--set",
    "--release",
    "--destination",
    "--local-source",
    "--exclude",
)
"""The options that are left out when the report suggests a check of other manifests.

It does so for a Helm chart that must be rendered first, for example.
"""
_finding_option = functools.partial(typer.Option, rich_help_panel="Finding options")


class CheckFormat(enum.StrEnum):
    """The output formats of `kschedx check`."""

    TEXT = "text"
    JSON = "json"
    YAML = "yaml"
    SARIF = "sarif"
    JUNIT = "junit"
    GITHUB = "github"
    MARKDOWN = "markdown"
    HTML = "html"


class FailOnOption(enum.StrEnum):
    """The values of --fail-on."""

    ERROR = "error"
    HARM = "harm"
    UNSAFE = "unsafe"
    RISK = "risk"
    WARNING = "warning"
    NOT_CHECKED = "not-checked"
    NEVER = "never"


@with_option_groups
def check(
    manifests: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="MANIFEST",
            help="Files or folders to check, or - for standard input. Kustomizations, charts and "
            "the objects of Flux and Argo CD in them are rendered.",
            autocompletion=complete_file,
            show_default=False,
        ),
    ] = None,
    *,
    audits: Annotated[
        bool,
        typer.Option(
            "--all",
            help="Take no manifests, and check the cluster's own workloads: what would fail at "
            "the next restart, rollout, drain, run or scale-up. -n narrows it to one namespace.",
        ),
    ] = False,
    base: Annotated[
        list[str] | None,
        _finding_option(
            "--base",
            metavar="PATH",
            help="The manifests that were applied last: remove what only they have, "
            "and report only what the change makes worse. Repeatable.",
        ),
    ] = None,
    prune: Annotated[
        bool | None, _finding_option("--prune/--no-prune", help=PRUNE_HELP, show_default=False)
    ] = None,
    server_side: Annotated[
        bool | None,
        _finding_option(
            "--server-side/--client-side",
            help="How the manifests will be applied. Default: as the cluster's objects were.",
            show_default=False,
        ),
    ] = None,
    baseline: Annotated[
        str | None,
        _finding_option(
            "--baseline", metavar="FILE", help="Ignore the accepted findings in this file."
        ),
    ] = None,
    write_baseline: Annotated[
        str | None,
        _finding_option(
            "--write-baseline",
            metavar="FILE",
            help="Accept all current findings and save them to this file.",
        ),
    ] = None,
    severity: Annotated[
        list[str] | None,
        _finding_option(
            "--severity",
            metavar="RULE=LEVEL",
            help="Set the severity of a rule to error, warning or note. Repeatable.",
        ),
    ] = None,
    disable: Annotated[
        list[str] | None,
        _finding_option("--disable", metavar="RULE", help="Disable a rule. Repeatable."),
    ] = None,
    fail_on: Annotated[
        list[FailOnOption] | None,
        _finding_option(
            "--fail-on",
            metavar=f"<{'|'.join(FailOnOption)}>",
            help="Exit with code 1 if a finding has at least this severity. A finding that is "
            "Stuck or Unsafe is an error. not-checked is the lowest: pods that could not be "
            "checked fail too. harm: also if another workload loses Ready pods for good. unsafe: "
            "also if the settings have lowered a Stuck or Unsafe finding. risk: for any verdict "
            "but OK. Repeatable. Default: error.",
            show_default=False,
        ),
    ] = None,
    accept: Annotated[
        list[str] | None, _finding_option("--accept", metavar="CODE", help=ACCEPT_HELP)
    ] = None,
    node_loss: Annotated[
        bool,
        _finding_option(
            "--node-loss", help="Also check whether the pods still fit if any one node fails."
        ),
    ] = False,
    no_fixes: Annotated[
        bool, _finding_option("--no-fixes", help="Do not search for fixes.")
    ] = False,
    config: Annotated[
        str | None,
        _finding_option(
            "--config",
            metavar="FILE",
            help="The settings file. Default: .kschedx.yaml, if it exists. With --base-ref, a "
            "milder setting counts once it is in the base.",
        ),
    ] = None,
    no_config: Annotated[
        bool,
        _finding_option(
            "--no-config",
            help="Ignore .kschedx.yaml.",
        ),
    ] = False,
    allow_empty: Annotated[
        bool,
        _finding_option(
            "--allow-empty", help="Accept manifests without workloads instead of failing."
        ),
    ] = False,
    skip_other_files: Annotated[
        bool,
        _finding_option(
            "--skip-other-files",
            help="Skip files that are not plain manifests, such as values, templates and patches, "
            "instead of failing.",
        ),
    ] = False,
    exclude: Annotated[
        list[str] | None,
        _finding_option(
            "--exclude",
            metavar="PATH",
            help="Leave out a file or folder, or those that match a pattern such as '**/test'. "
            "Repeatable.",
            autocompletion=complete_file,
        ),
    ] = None,
    no_cluster: Annotated[
        bool,
        cluster_option(
            "--no-cluster",
            help="Read no cluster: assume one with room and with all that the manifests ask for, "
            "and report what fails even there.",
        ),
    ] = False,
    nodes: Annotated[
        int | None,
        cluster_option(
            "--nodes",
            metavar="N",
            min=1,
            max=1000,
            help="With --no-cluster: the number of nodes, up to 1000. "
            f"Default: {_DEFAULT_NODE_COUNT}.",
            show_default=False,
        ),
    ] = None,
    rendering: RenderingOptions,
    sources: Sources,
    asking: ServerQueryOptions,
    definitions: DefinitionPaths = None,
    autoscaler: AutoscalerOptions,
    namespace: Annotated[
        str | None,
        namespace_option(
            help="The namespace for objects that do not state one. Default: "
            "that of the context, or default. With --all: the only namespace to check.",
        ),
    ] = None,
    output: Annotated[
        CheckFormat, output_option("--output", "-o", help="Output format.")
    ] = CheckFormat.TEXT,
    stdin_filename: Annotated[
        str | None,
        output_option(
            "--stdin-filename",
            metavar="PATH",
            help="The file that findings point to if the manifests come from standard input, such "
            "as chart/Chart.yaml.",
        ),
    ] = None,
    details: Details = False,
    display: Display,
) -> int:
    """Check manifests before you apply them.

    Simulates the change on a copy of the cluster and reports pods that would not be created or
    scheduled, rollouts that would get stuck, evictions, and nodes that could no longer be drained.
    Exits with code 1 if any finding is an error.

    Examples:
      kschedx check . --no-cluster
      kschedx check prod/ --base-ref origin/main -f cluster.json
      kschedx check . -f cluster.json --diff | git apply
      kschedx check --all
    """
    paths = manifests or []
    only_for_manifests = {
        "manifests": paths,
        "--no-cluster": no_cluster,
        "--base": base,
        "--prune": prune is not None,
        "--server-side": server_side is not None,
        "--node-loss": node_loss,
        "--exclude": exclude,
        "--stdin-filename": stdin_filename,
        "options for rendering": rendering != RenderingOptions(),
        "--dry-run or --read-keys": asking != ServerQueryOptions(),
    }
    _require_one_subject(only_for_manifests, sources, audits=audits)
    if no_cluster and (sources.filenames or sources.add_nodes):
        option = "-f" if sources.filenames else "--add-nodes"
        raise UsageError("options-contradict", f"{option} cannot be used with --no-cluster")
    asking.refuse_together_with({"-f": sources.filenames, "--no-cluster": no_cluster})
    if nodes is not None and not no_cluster:
        raise UsageError("options-contradict", "--nodes can be used only with --no-cluster")
    cluster_files = (*(sources.filenames or ()), *(sources.with_files or ()))
    refuse_stdin_twice([*paths, *(base or ()), *cluster_files])
    _refuse_contradictions(rendering, base, write_baseline, no_fixes=no_fixes)

    def with_options(of_file: CheckSettings) -> CheckSettings:
        settings = of_file.with_options(
            severity or (), disable or (), fail_on or (), baseline, node_loss=node_loss
        )
        settings = replace(settings, definitions=(*settings.definitions, *(definitions or ())))
        return settings.excluding(exclude or ()).accepting(accept or ())

    settings_source = SettingsSource(config, no_config, with_options)
    settings = settings_source.read()
    repeated_options = options_for_other_input(paths, _INPUT_SPECIFIC_OPTIONS)
    run = CheckRun(
        paths,
        sources,
        display,
        autoscaler,
        settings,
        # A new baseline must have all findings, including those that the old one accepts.
        accepted=read_baseline(settings.baseline) if write_baseline is None else [],
        assumed_pool_size=(nodes or _DEFAULT_NODE_COUNT) if no_cluster else 0,
        guesses_nodes=no_cluster and nodes is None,
        namespace=namespace,
        base=base or (),
        base_revision=_open_base(paths, rendering.base_ref),
        prune=prune,
        server_side=server_side,
        allow_empty=allow_empty,
        skips_others=skip_other_files,
        stdin_as=stdin_filename,
        options=repeated_options,
        asking=asking,
        with_fixes=not no_fixes,
    )
    try:
        run, setting_changes = without_own_leniency(run, settings_source, rendering)
        is_short = output is CheckFormat.TEXT and not details
        result, patch = (
            (run.audit(is_short=is_short, with_fixes=not no_fixes and write_baseline is None), None)
            if audits
            else run.answer(rendering)
        )
    except KschedxError as error:
        error.hint = hint_for_check_error(error, base or (), sources.filenames or (), audits=audits)
        raise
    if write_baseline is not None:
        _write_baseline(result.findings, write_baseline)
        result = result.with_all_accepted()
    result = _add_notes_on_settings(result, setting_changes)
    report = check_report(_add_options_to_commands(result, repeated_options), run.settings)
    report = add_cluster_options(report, sources)
    # With --diff, stdout must have only the patch, so that it can be piped to `git apply`.
    with redirect_stdout(sys.stderr if rendering.diff else sys.stdout):
        what_if = what_if_of(run.snapshot)
        if (
            text := _render_for_ci(report, output, run.source, what_if, setting_changes)
        ) is not None:
            sys.stdout.write(text)
        else:
            write_report(
                report,
                functools.partial(render_check, verbose=display.verbose),
                PageFormat(output.value),
                display,
                details=details,
                snapshot=run.snapshot,
                source=run.source,
                what_if=what_if,
            )
    if patch is not None:
        sys.stderr.writelines(f"note: {printable(note)}\n" for note in patch.notes)
        sys.stdout.flush()
        sys.stdout.buffer.write(patch.text.encode())
    write_exit_code_remarks(report.accept_remarks)
    return EXIT_FINDING if report.failed else 0


def _require_one_subject(given: Mapping[str, object], sources: Sources, *, audits: bool) -> None:
    """Raise UsageError unless either manifests or --all say what to check.

    `given` has the manifests, and the values of the options that apply only to them.
    """
    if not (audits or given["manifests"]):
        raise no_manifests_error(sources.filenames or ())
    if audits and (option := next((name for name in given if given[name]), None)):
        raise UsageError("options-contradict", f"{option} cannot be used with --all")


def _refuse_contradictions(
    rendering: RenderingOptions,
    base: Sequence[str] | None,
    write_baseline: str | None,
    *,
    no_fixes: bool,
) -> None:
    if rendering.diff and no_fixes:
        raise UsageError("options-contradict", "--diff cannot be used with --no-fixes")
    if base and rendering.base_ref is not None:
        raise UsageError("options-contradict", "--base cannot be used with --base-ref")
    if rendering.diff and write_baseline is not None:
        raise UsageError("options-contradict", "--diff cannot be used with --write-baseline")


def _add_options_to_commands(result: CheckResult, options: Sequence[str]) -> CheckResult:
    """Append the user's options to each suggested command that renders and checks manifests."""
    if not options:
        return result
    findings = []
    for finding in result.findings:
        if finding.command:
            findings.append(replace(finding, command=finding.command.with_arguments(*options)))
        else:
            findings.append(finding)
    return replace(result, findings=tuple(findings))


def _open_base(paths: Sequence[str], ref: str | None) -> Base | None:
    if ref is None:
        return None
    return Base.around(paths, ref)


def _add_notes_on_settings(result: CheckResult, changes: Sequence[SettingChange]) -> CheckResult:
    notes = result.notes
    for change in changes:
        notes = notes.with_limit(change.note)
    return replace(result, notes=notes)


def _write_baseline(findings: Sequence[Finding], path: str) -> None:
    """Save the findings to the baseline file, as accepted."""
    require_replaceable(Path(path), "baseline")
    accepted = json.dumps(baseline.to_document(findings), indent=2) + "\n"
    write_snapshot_file([accepted.encode()], Path(path))
    counted = format_count(len(findings), "finding")
    option = f"--baseline {printable(shlex.quote(path))}"
    sys.stderr.write(f"note: saved {counted} as accepted; later checks need {option}\n")


def _with_repository_paths(report: CheckReport) -> CheckReport:
    """Make the findings' paths relative to the root of their git repository, as GitHub expects."""

    def with_repository_path(finding: Finding) -> Finding:
        place = finding.reported_position
        if place is None:
            return finding
        place = replace(place, file=path_in_repository(place.file))
        # A finding points at the faulty field if it has one, and else at the whole object.
        if finding.field:
            return replace(finding, field=replace(finding.field, place=place))
        return replace(finding, place=place)

    return replace(report, findings=tuple(map(with_repository_path, report.findings)))


def _render_for_ci(
    report: CheckReport,
    output: CheckFormat,
    source: str,
    what_if: AssumedCluster | None,
    setting_changes: Sequence[SettingChange],
) -> str | None:
    """Render the report for a CI server. Return None for the formats that all commands have."""
    what_if = what_if and printable_report(what_if)
    match output:
        case CheckFormat.SARIF:
            return render_sarif(
                printable_report(_with_repository_paths(report)), __version__, what_if
            )
        case CheckFormat.JUNIT:
            return render_junit(printable_report(report), what_if, setting_changes)
        case CheckFormat.GITHUB:
            report = printable_report(_with_repository_paths(report))
            return render_github(report, what_if, setting_changes, printable_report(source))
        case CheckFormat.MARKDOWN:
            return render_markdown(printable_report(report), printable_report(source))
    return None
