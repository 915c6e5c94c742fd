"""`kschedx shell`, which reads a cluster once for all commands of a shell or a script.

The folder `cli/shell` has the processes that do that. This one becomes the user's shell.
"""

import errno
import os
import shutil
import signal
import sys
from typing import Annotated

import typer

from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.words import format_count, printable
from kschedx.cli.arguments.kubectl_options import KubectlOptions
from kschedx.cli.arguments.options import (
    ContextName,
    Display,
    KubeconfigPath,
    RequestTimeout,
    Sources,
    namespace_option,
    with_option_groups,
)
from kschedx.cli.sources.live_cluster import LiveCluster
from kschedx.cli.sources.needs import EventsToRead, Needs
from kschedx.cli.sources.required_input import RequiredInput
lazy from kschedx.base.words import inflect, join_names
lazy from kschedx.cli.shell.client import VARIABLE
lazy from kschedx.cli.shell.server import Server
lazy from kschedx.model.api.node import Node
lazy from kschedx.model.api.pod import Pod
lazy from kschedx.model.snapshot.snapshot import Snapshot


@with_option_groups
def shell(
    command: Annotated[
        list[str] | None,
        typer.Argument(
            metavar="-- COMMAND",
            help="The program to run, with its arguments. Default: $SHELL.",
            show_default=False,
        ),
    ] = None,
    *,
    context: ContextName = None,
    kubeconfig: KubeconfigPath = None,
    request_timeout: RequestTimeout = None,
    kubectl: KubectlOptions,
    namespace: Annotated[
        str | None, namespace_option(help="The namespace to follow, if you may not read all.")
    ] = None,
    display: Display,
) -> None:
    """Read the cluster once, for many questions.

    Starts your shell, or a script. Until it ends, the cluster is kept in memory and follows all
    changes, so each kschedx command in it gives its usual answer much sooner. A command for another
    context, user or file runs as always. Nothing is left running, or written to disk.

    Examples:
      kschedx shell
      kschedx shell -- ./deploy.sh
    """
    if not hasattr(os, "fork"):
        raise KschedxError("no-shell", "kschedx shell needs Linux or macOS", hint="use it in WSL")
    words = command or [os.environ.get("SHELL") or "/bin/sh"]
    if (program := shutil.which(words[0])) is None:
        raise UsageError(
            "no-program",
            f"{words[0]}: not found, or not executable",
            hint="name a program, such as: kschedx shell -- bash deploy.sh",
        )
    sources = Sources(None, context, kubeconfig, request_timeout, kubectl)
    cluster = LiveCluster(sources)
    namespace = namespace or cluster.namespace
    # These needs include the lists of all commands.
    server = Server(cluster, Needs(RequiredInput.CHANGE, namespace, events=EventsToRead.ASKED))
    line = _describe(server.read(display), cluster, sources, is_followed=server.follows_pods)
    if not display.quiet:
        ending = "" if command else " Type exit to end this shell."
        print(f"{printable(line)}{ending}", file=sys.stderr, flush=True)  # noqa: T201
    environment = {**os.environ, VARIABLE: server.start()}
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores these, and exec keeps that
        signal.signal(number, signal.SIG_DFL)
    try:
        os.execve(program, words, environment)
    except OSError as error:
        if error.errno != errno.ENOEXEC:
            raise
    # As in any shell, a script without a #! line is one for sh.
    os.execve("/bin/sh", ["sh", program, *words[1:]], environment)


def _describe(
    snapshot: Snapshot, cluster: LiveCluster, sources: Sources, *, is_followed: bool
) -> str:
    """Return the sentence that says what the shell follows."""
    name = cluster.access.resolved_context.display_name
    if not is_followed:
        return (
            f"The pods of {name} cannot be watched, so each command lists them: see kschedx rbac."
        )
    counts = format_count(len(snapshot.all(Pod)), "pod")
    if namespaces := snapshot.coverage.covered_namespaces:
        counts += f" in {inflect(len(namespaces), 'namespace', 'namespaces')} "
        counts += join_names(namespaces)
    else:
        counts = f"{format_count(len(snapshot.all(Node)), 'node')} and {counts}"
    # The shell changes no default, so `kschedx why` may mean another cluster than this one.
    has_options = sources.context or sources.kubeconfig or any(sources.kubectl)
    condition = ", for commands with the same options" if has_options else ""
    return f"Following {counts} of {name}{condition}."
