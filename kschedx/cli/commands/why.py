"""`kschedx why`, which explains why a pod is Pending.

The target can be a pod, a workload or another object. Without a target, the answer is an overview
of all Pending pods. This module checks the options and writes the output, and
`kschedx.answers.pending.why` computes the report.
"""

from typing import Annotated, Final

import typer

from kschedx.base.errors import EXIT_FINDING, KschedxError, UsageError
from kschedx.cli.arguments.completion import complete_node, complete_target
from kschedx.cli.arguments.options import (
    AllNamespaces,
    AutoscalerOptions,
    Details,
    Display,
    FixNumber,
    Namespace,
    PageFormat,
    PageOutput,
    Sources,
    with_option_groups,
)
from kschedx.cli.printing.answer_writer import AnswerWriter
from kschedx.cli.printing.writing import write_fix
from kschedx.cli.sources.live_cluster import add_cluster_options
from kschedx.cli.sources.needs import EventsToRead, Needs, ReplicaSetsToRead
from kschedx.cli.sources.reading import read_cluster_and_setup
from kschedx.cli.sources.required_input import RequiredInput
lazy from kschedx.answers.pending.pod_groups import why_group_or_queue
lazy from kschedx.answers.pending.why import WhyQuestion
lazy from kschedx.answers.pending.why import why as build_report
lazy from kschedx.answers.question.failed_reads import require_reads_for_all_clear
lazy from kschedx.answers.question.targets import may_name_volcano_group
lazy from kschedx.base.record import replace
lazy from kschedx.cli.processes import map_in_processes
lazy from kschedx.model.api.selectors import parse_selector_text
lazy from kschedx.output.render.text.page import Style
lazy from kschedx.output.render.text.pod_groups import render_group, render_queue
lazy from kschedx.output.render.text.why import render_why
lazy from kschedx.output.reports.cards.why import preview_card
lazy from kschedx.output.reports.pod_groups import PodGroupReport, QueueReport
lazy from kschedx.output.reports.why import WhyReport

_POD_WORDS: Final = ("pods", "pod", "po")
"""kubectl's names for the kind Pod. `kschedx why pods` asks about all Pending pods."""


@with_option_groups
def why(
    target: Annotated[
        str | None,
        typer.Argument(
            metavar="POD | KIND/NAME",
            help="A pod, as NAME or NAMESPACE/NAME, or a workload; by default, all Pending pods. "
            "A workload is deploy/web, sts/db, ds/agent, cronjob/backup, or any resource that owns "
            "pods, such as cluster/pg. You can also name hpa/web, pvc/data, node/n1, "
            "pdb/web or ns/shop; for Volcano vcjob/train, pg/train or queue/research; for Kueue "
            "jobset/x, rayjob/x or workload/x. KIND NAME works too, as in kubectl. A workload or "
            "node needs no kind if no pod has its name.",
            autocompletion=complete_target,
            show_default=False,
        ),
    ] = None,
    name: Annotated[str | None, typer.Argument(hidden=True)] = None,  # kubectl's "KIND NAME"
    *,
    selector: Annotated[
        str | None,
        typer.Option(
            "--selector",
            "-l",
            metavar="LABELS",
            help="Explain only pods with these labels, such as app=web,tier!=db.",
        ),
    ] = None,
    node: Annotated[
        str | None,
        typer.Option(
            "--node",
            metavar="NODE",
            help="Show every rule for this node.",
            autocompletion=complete_node,
        ),
    ] = None,
    nodes: Annotated[bool, typer.Option("--nodes", help="Show one row for each node.")] = False,
    no_fixes: Annotated[bool, typer.Option("--no-fixes", help="Do not search for fixes.")] = False,
    all_fixes: Annotated[
        bool, typer.Option("--all-fixes", help="Show more than the first 3 fixes.")
    ] = False,
    fix: FixNumber = None,
    exit_code: Annotated[
        bool,
        typer.Option(
            "--exit-code", help="Exit with code 1 if something blocks a pod or a rollout."
        ),
    ] = False,
    sources: Sources,
    autoscaler: AutoscalerOptions,
    namespace: Namespace = None,
    all_namespaces: AllNamespaces = False,
    output: PageOutput = PageFormat.TEXT,
    details: Details = False,
    display: Display,
) -> int:
    """Explain why a pod is Pending.

    Shows the cause, whether waiting or preemption can help, and what to do. Each fix has been
    tested with a replay, or says that it cannot be.

    Examples:
      kschedx why
      kschedx why prod/api-7
      kschedx why deploy/web -n prod
      kschedx why cronjob backup -n prod
      kschedx why prod/api-7 --node worker-2
      kschedx why prod/api-7 -f cluster.json --without pod/prod/low
    """
    if name is not None and target is not None and ("/" in target or name.count("/") > 1):
        raise UsageError("options-contradict", "name only one object", hint="such as deploy/web")
    if name is not None:
        target = f"{target}/{name}"
    is_all_pods = target in _POD_WORDS
    if is_all_pods and selector is not None:  # `why pods -l app=web` means `why -l app=web`
        target = None
    _check_options(target, selector=selector, node=node, nodes=nodes, fix=fix)
    if fix is not None and output is PageFormat.HTML:
        raise UsageError("options-contradict", "--fix cannot be used with -o html")
    namespace = None if all_namespaces else namespace
    is_only_diagnosis = no_fixes and fix is None and target and not is_all_pods
    needs = Needs(
        RequiredInput.PODS,
        namespace=namespace,
        target=None if is_all_pods else target,
        events=EventsToRead.ASKED,
        head_start=True,
        replica_sets=ReplicaSetsToRead.ASKED if is_only_diagnosis else ReplicaSetsToRead.IN_USE,
        takes_excerpts=True,
        takes_cut_off=not exit_code,
    )
    snapshot, setup = read_cluster_and_setup(sources, display, needs, autoscaler)
    writer = AnswerWriter(snapshot, sources, display, output, details=details, source=setup.source)
    question = WhyQuestion(
        target=target,
        namespace=namespace,
        selector=parse_selector_text(selector or ""),
        node=node,
        with_nodes=nodes or (output is PageFormat.HTML and target is not None),
        with_fixes=fix is not None or not no_fixes,
        all_fixes=all_fixes,
        for_short_screen=output is PageFormat.TEXT and not (details or all_fixes or fix),
        parallel_map=map_in_processes,
        # A terminal gets the first lines of the answer while the search for fixes goes on.
        on_settled=writer.make_settled_callback(preview_card, fix),
    )
    with writer.show_progress("explaining") as on_progress:

        def ask(question: WhyQuestion) -> PodGroupReport | QueueReport | WhyReport:
            # Volcano's PodGroups and queues have reports of their own. The code for them is loaded
            # only if the target may be such an object, or a pod in a PodGroup.
            volcano_report = None
            if may_name_volcano_group(snapshot, target):
                volcano_report = why_group_or_queue(snapshot, question, setup, on_progress)
            report = volcano_report or build_report(snapshot, question, setup, on_progress)
            return (
                _answer_for_single_cause(report) if fix is not None and target is None else report
            )

        report = ask(question)
        # The fix with this number may be one that only the longer search of --all-fixes finds.
        if fix is not None and not all_fixes and not _has_fix(report, fix):
            report = ask(replace(question, all_fixes=True))
    if exit_code and not report.finding:
        require_reads_for_all_clear(snapshot)
    report = add_cluster_options(report, sources)
    if fix is not None:
        write_fix(report, fix, output)
    else:
        writer.write(report, _render_text, target or "")
    return EXIT_FINDING if exit_code and report.finding else 0


def _answer_for_single_cause(overview: PodGroupReport | QueueReport | WhyReport) -> WhyReport:
    """Return the report whose fixes are meant by `--fix N` without a target.

    An overview that has a single cause includes the full answer for it, with numbered fixes.
    Raises UsageError for any other overview.
    """
    if isinstance(overview, WhyReport) and overview.full_answer is not None:
        return overview.full_answer
    raise UsageError(
        "options-contradict",
        "--fix needs the name of a pod or workload, such as deploy/web",
        hint="see kschedx why --help",
    )


def _has_fix(report: PodGroupReport | QueueReport | WhyReport, number: int) -> bool:
    try:
        report.fix(number)
    except KschedxError:
        return False
    return True


def _render_text(report: PodGroupReport | QueueReport | WhyReport, style: Style) -> str:
    if isinstance(report, WhyReport):
        return render_why(report, style)
    if isinstance(report, PodGroupReport):
        return render_group(report, style)
    return render_queue(report, style)


def _check_options(
    target: str | None, *, selector: str | None, node: str | None, nodes: bool, fix: int | None
) -> None:
    """Raise UsageError for options that contradict each other."""
    problem = None
    if target is not None and selector is not None:
        problem = "-l cannot be used with a name"
    elif node is not None and nodes:
        problem = "--node cannot be used with --nodes"
    elif node is not None and target is None:
        problem = "--node needs a pod or workload"
    elif fix is not None and node is not None:
        problem = "--fix cannot be used with --node"
    if problem is not None:
        raise UsageError("options-contradict", problem, hint="see kschedx why --help")
