"""`kschedx try`, which shows what kubectl and Helm commands would do. It never runs them.

The input is one command, as in `kschedx try kubectl delete node worker-3`, or a shell script. This
module reads that input and the cluster, and `kschedx.answers.any_change.script` simulates the
commands.
"""

import os
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Annotated

import typer

from kschedx.cli.arguments.command_line import ARGUMENTS
from kschedx.cli.arguments.completion import complete_namespace, complete_try_command
from kschedx.cli.arguments.options import (
    Accept,
    AutoscalerOptions,
    DefinitionPaths,
    Details,
    Display,
    FailOnOutcome,
    FixNumber,
    PageFormat,
    PageOutput,
    ServerQueryOptions,
    Sources,
    namespace_option,
    with_option_groups,
)
from kschedx.cli.printing.simulation_output import (
    NoFixes,
    SimulationOutput,
    StartSeconds,
    StopSeconds,
    parse_strictness,
    parse_timing,
)
from kschedx.cli.sources.live_cluster import LiveCluster
from kschedx.cli.sources.needs import Needs, ReplicaSetsToRead
from kschedx.cli.sources.reading import (
    max_bytes,
    read_cluster_and_setup,
    read_definitions,
    refuse_stdin_twice,
)
from kschedx.cli.sources.required_input import RequiredInput
from kschedx.cli.sources.script_programs import ScriptPrograms
lazy from kschedx.answers.any_change.script import try_script
lazy from kschedx.answers.any_change.written_objects import requests_of_script
lazy from kschedx.answers.rollouts.upgrade import UpgradeOptions
lazy from kschedx.base.record import replace
lazy from kschedx.changes.deploy.errors import UnreadableError
lazy from kschedx.changes.deploy.kubectl.reader import Readers, Script
lazy from kschedx.changes.deploy.shell.limits import MAX_SCRIPT_BYTES, require_size
lazy from kschedx.changes.deploy.shell.reading import given_variables, read_script
lazy from kschedx.input.files.sources import STDIN_NAME, kubectl_documents, to_utf_8
lazy from kschedx.output.reports.cards.what_if import what_if_card
lazy from kschedx.replay.apiserver.objects.named import ManifestFile


@with_option_groups
def try_commands(
    words: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="kubectl ...",
            help="A command of kubectl, k, oc or helm as you would type it, a script in quotes, "
            "or - for a script on standard input.",
            autocompletion=complete_try_command,
            show_default=False,
        ),
    ] = None,
    *,
    download: Annotated[
        bool,
        typer.Option("--download", help="Download the remote charts and bases that commands name."),
    ] = False,
    env: Annotated[
        list[str] | None,
        typer.Option(
            "--env",
            metavar="NAME[=VALUE]",
            help="Set a variable of the script. A name alone takes its value from the "
            "environment, which a script cannot read otherwise. Can be repeated.",
            show_default=False,
        ),
    ] = None,
    stop_seconds: StopSeconds = None,
    start_seconds: StartSeconds = 10,
    no_fixes: NoFixes = False,
    fix: FixNumber = None,
    sources: Sources,
    asking: ServerQueryOptions,
    definitions: DefinitionPaths = None,
    autoscaler: AutoscalerOptions,
    namespace: Annotated[
        str | None,
        namespace_option(
            help="The namespace for commands that name none.", autocompletion=complete_namespace
        ),
    ] = None,
    output: PageOutput = PageFormat.TEXT,
    fail_on: FailOnOutcome = None,
    accept: Accept = None,
    details: Details = False,
    display: Display,
) -> int:
    """See what kubectl or Helm commands would do.

    Reads kubectl's apply, create, replace, patch, set, scale, autoscale, expose, label, annotate,
    taint, cordon, uncordon, drain, delete, rollout and wait, Helm's install, upgrade, rollback and
    uninstall, and sleep. It simulates what follows, and changes nothing. If you may write, it sends
    the command's requests to a live cluster as a dry run. Its own options come before the word
    kubectl or helm. Exits with code 1 if the change gets stuck.

    A script may use variables, for, &&, || true, $(date), and kubectl get in $(...) or before
    xargs. If any lines cannot be read, it lists them and simulates nothing.

    Examples:
      kschedx try kubectl scale deploy/web -n shop --replicas=16
      kschedx try helm upgrade web ./chart -n shop
      kschedx try --fail-on risk kubectl apply -f web.yaml
      kschedx try -f cluster.json kubectl delete node worker-3
      kschedx try --env NODE=worker-3 - < runbook.sh
    """
    report_output = SimulationOutput(
        output, details, fix, parse_strictness(fail_on, accept), display
    )
    report_output.validate(no_fixes=no_fixes)
    timing = parse_timing(stop_seconds, start_seconds)
    asking.refuse_together_with({"-f": sources.filenames})
    programs = ScriptPrograms(sources, may_download=download, quiet=display.quiet)
    script = _read_script(words or (), env or (), sources, programs)
    if not sources.filenames:
        # Read the cluster that the commands are for, which they may name with --context.
        sources = sources._replace(context=script.context, kubeconfig=script.kubeconfig)
    _drop_script_from_arguments()
    live = LiveCluster(sources)
    needs = Needs(
        RequiredInput.CHANGE,
        namespace=namespace,
        other_namespaces=script.namespaces(namespace or live.namespace or "default"),
        writes=True,
        replica_sets=ReplicaSetsToRead.IN_USE,
        expendable_classes=report_output.strictness.expendable_classes,
    )
    snapshot, setup = read_cluster_and_setup(sources, display, needs, autoscaler, live=live)
    snapshot = replace(
        snapshot,
        context_namespace=namespace or snapshot.context_namespace,
        given_definitions=read_definitions(definitions or (), sources),
    )
    snapshot = live.add_answers_for_script(
        asking,
        snapshot,
        lambda asked: requests_of_script(asked, script, setup),
        display,
        setup.config_finder,
    )
    writer = report_output.make_writer(snapshot, sources, setup.source)
    with writer.show_progress("simulating"):
        options = UpgradeOptions(
            timing=timing, with_fixes=not no_fixes, all_fixes=report_output.shows_all_fixes
        )
        report = try_script(
            snapshot, script, setup, options, writer.make_settled_callback(what_if_card, fix)
        )
    return report_output.write(report, sources, writer, report.error)


def _drop_script_from_arguments() -> None:
    """Keep only kschedx's own options in `ARGUMENTS`, which suggested commands repeat.

    The command to try follows a "--", and "-" stands for a script on standard input.
    """
    arguments = ARGUMENTS.get()
    if "--" in arguments:
        arguments = arguments[: arguments.index("--")]
    ARGUMENTS.set([word for word in arguments if word != "-"])


def _read_script(
    words: Sequence[str], env: Sequence[str], sources: Sources, programs: ScriptPrograms
) -> Script:
    """Read the command in the arguments, or the script on standard input. Raises KschedxError."""
    # All paths that this run reads. At most one of them may be "-", for standard input.
    input_paths = [*(sources.filenames or ()), *(sources.with_files or ())]

    def read_file(path: str, recursive: bool) -> Iterator[ManifestFile]:
        """Yield the manifests of `kubectl -f PATH`. `recursive` is kubectl's flag -R."""
        input_paths.append(path)
        refuse_stdin_twice(input_paths)
        for document in kubectl_documents(path, max_bytes(sources), recursive=recursive):
            yield ManifestFile(document.name, document.content.decode())

    source: str | Sequence[str] = words
    if list(words) == ["-"]:
        input_paths.append("-")
        refuse_stdin_twice(input_paths)
        content = sys.stdin.buffer.read(MAX_SCRIPT_BYTES + 1)  # one more byte reveals an excess
        require_size(len(content))
        source = to_utf_8(content, STDIN_NAME).decode()
    elif len(words) == 1 and " " in words[0]:  # a whole script in quotes, such as "a && b"
        source = words[0]
    elif len(words) == 1 and Path(words[0]).suffix:  # a file name, such as runbook.sh
        raise UnreadableError("a script is read from standard input", "use kschedx try - < FILE")
    return read_script(
        source,
        Readers(
            read_file,
            programs.build_kustomization,
            programs.read_helm_line,
            programs.kubectl_defaults,
        ),
        sources.context,
        sources.kubeconfig,
        given_variables(env, os.environ),
    )
