"""`kschedx preempt`, which shows whether a Pending pod could get a node by evicting others.

This module has the options and writes the output. `kschedx.answers.preemption.preempt` computes the
report.
"""

from typing import Annotated

import typer

from kschedx.base.errors import EXIT_FINDING, UsageError
from kschedx.cli.arguments.completion import complete_pod
from kschedx.cli.arguments.options import (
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
lazy from kschedx.answers.preemption.preempt import preempt as build_report
lazy from kschedx.answers.preemption.question import PreemptQuestion
lazy from kschedx.answers.question.failed_reads import require_reads_for_all_clear
lazy from kschedx.base.record import replace
lazy from kschedx.output.render.text.preempt import render_preempt
lazy from kschedx.output.reports.cards.preempt import preempt_card


@with_option_groups
def preempt(
    pod: Annotated[
        str | None,
        typer.Argument(
            metavar="[POD]",
            help="A pod, as NAME or NAMESPACE/NAME, or a workload. "
            "Without one, the Pending pod with the highest priority.",
            autocompletion=complete_pod,
            show_default=False,
        ),
    ] = None,
    *,
    exit_code: Annotated[
        bool, typer.Option("--exit-code", help="Exit with code 1 if no node has room for the pod.")
    ] = False,
    priority_class: Annotated[
        str | None,
        typer.Option(
            "--priority-class", metavar="NAME", help="Assume this PriorityClass for the pod."
        ),
    ] = None,
    priority: Annotated[
        int | None,
        typer.Option("--priority", metavar="NUMBER", help="Assume this priority for the pod."),
    ] = None,
    no_fixes: Annotated[bool, typer.Option("--no-fixes", help="Do not search for fixes.")] = False,
    all_fixes: Annotated[
        bool, typer.Option("--all-fixes", help="Show more than the first 3 fixes.")
    ] = False,
    fix: FixNumber = None,
    sources: Sources,
    namespace: Namespace = None,
    output: PageOutput = PageFormat.TEXT,
    details: Details = False,
    display: Display,
) -> int:
    """Show whether preemption can help a Pending pod.

    Says how many waiting pods of its workload would get a node, which pods would be evicted for
    them, whether those come back, and which disruption budgets break. If it cannot preempt, names
    the lowest PriorityClass that helps, or says why none does. For a job that waits for Kueue, such
    as job/train, it names the workloads that Kueue would evict. For a pod, a PodGroup or a Job of
    Volcano, it answers for the whole gang. For a workload without a Pending pod, it names those
    that it has preempted, and whom the rollout of another priority would evict.

    Examples:
      kschedx preempt prod/api-7
      kschedx preempt api-7 -n prod -f cluster.json
      kschedx preempt prod/api-7 --priority-class critical
      kschedx preempt deploy/api -n prod --priority 2000
    """
    if fix is not None and output is PageFormat.HTML:
        raise UsageError("options-contradict", "--fix cannot be used with -o html")
    needs = Needs(
        namespace=namespace,
        events=EventsToRead.ASKED,
        preemptor=pod or "",
        replica_sets=ReplicaSetsToRead.IN_USE,
    )
    snapshot, setup = read_cluster_and_setup(sources, display, needs)
    writer = AnswerWriter(snapshot, sources, display, output, details=details, source=setup.source)
    question = PreemptQuestion(
        pod or "",
        namespace,
        priority_class or "",
        with_fixes=fix is not None or not no_fixes,
        # A terminal gets the first lines of the answer while the search for fixes goes on.
        on_settled=writer.make_settled_callback(preempt_card, fix),
        priority=priority,
        all_fixes=all_fixes,
        for_short_screen=output is PageFormat.TEXT and not (details or all_fixes or fix),
    )
    with writer.show_progress("replaying"):
        report = build_report(snapshot, question, setup)
        # The fix with this number may be one that only the longer search of --all-fixes finds.
        if fix is not None and not all_fixes and report.fixes and fix > len(report.fixes.items):
            report = build_report(snapshot, replace(question, all_fixes=True), setup)
    # `winners` are the nodes that the pod would get without preemption.
    lacks_room = report.has_pending_pod and (not report.winners or report.may_lack_blocking_pods)
    if exit_code and not lacks_room:
        require_reads_for_all_clear(snapshot)
    report = add_cluster_options(report, sources)
    if fix is not None:
        write_fix(report, fix, output)
    else:
        writer.write(report, render_preempt)
    return EXIT_FINDING if exit_code and lacks_room else 0
