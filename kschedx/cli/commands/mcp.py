"""The command `kschedx mcp`, which offers kschedx's other commands as tools to AI agents.

This module only checks the options and starts the server. The tools are in `mcp_tools.py`, which is
imported lazily because the SDK for the Model Context Protocol is an optional dependency.
"""

import sys
from importlib.util import find_spec
from typing import Annotated

import typer

from kschedx.base.errors import KschedxError
from kschedx.cli.arguments.options import (
    AutoscalerOptions,
    Display,
    ServerQueryOptions,
    Sources,
    namespace_option,
    with_option_groups,
)
from kschedx.cli.sources.rereading import Rereader
lazy from kschedx.cli.agents.mcp_tools import create_server


@with_option_groups
def mcp(
    *,
    sources: Sources,
    asking: ServerQueryOptions,
    autoscaler: AutoscalerOptions,
    namespace: Annotated[
        str | None, namespace_option(help="The namespace to use in place of that of the context.")
    ] = None,
    render: Annotated[
        bool,
        typer.Option("--render", help="Let the tool try start helm and kustomize on local files."),
    ] = False,
    display: Display,
) -> int:
    """Serve the answers to AI agents, over MCP.

    A client of the Model Context Protocol (MCP) starts this command and talks to it over standard
    input and output. The tools are why, pending, preempt, simulate_upgrade, drain, check, try,
    failure and max. They never change the cluster.
    The manual's page on AI agents has the settings of common clients.

    Examples:
      kschedx mcp --context staging
      kschedx mcp -f cluster.json
    """
    if find_spec("mcp") is None:
        raise KschedxError(
            "mcp-not-installed",
            "kschedx mcp needs the MCP SDK, which is not installed",
            hint=(
                "install kschedx from its repository with the extra mcp: "
                "pipx install --force '.[mcp]'"
            ),
        )
    # --dry-run=server and --read-keys need a live cluster, so they cannot be combined with -f.
    asking.refuse_together_with({"-f": sources.filenames})
    # The server runs for a long time, so it must be able to read the cluster again.
    cluster = Rereader(sources, display, autoscaler, asking)
    if sys.stdin.isatty() and not display.quiet:
        print("note: waiting for an MCP client: see kschedx mcp -h", file=sys.stderr)  # noqa: T201
    create_server(cluster, namespace, renders=render).run()  # Runs until stdin is closed.
    return 0
