"""Gives a simulated script access to helm, to kustomize and to kubectl's preferences.

`kschedx try` simulates commands such as `helm upgrade web ./chart` or `kubectl apply -k prod/`, and
needs to know which objects they would apply. The script's parser calls the methods of
`ScriptPrograms` for that. The code for each program is imported only if a script uses the program.
"""

import sys
from functools import cached_property
from typing import Any

from kschedx.cli.arguments.kubectl_options import KubectlOptions
from kschedx.cli.arguments.options import Sources
from kschedx.cli.printing.progress import progress_bar
lazy from kschedx.changes.deploy.errors import UnreadableError
lazy from kschedx.changes.deploy.helm.reader import HelmReader
lazy from kschedx.changes.deploy.kubectl.reader import Script
lazy from kschedx.changes.deploy.shell import Line
lazy from kschedx.input.live.kuberc import command_defaults
lazy from kschedx.input.repository.problems import NotRenderedError
lazy from kschedx.input.repository.workstation import Workstation
lazy from kschedx.model.api.release import DEFAULT_MINOR, parse_release


class ScriptPrograms:
    """The readers for `read_helm_line`, `kubectl -k` and kubectl's preferences in one script.

    `may_download` is the option --download, which allows remote charts and bases. `quiet` hides
    the progress.
    """

    def __init__(self, sources: Sources, *, may_download: bool = False, quiet: bool = True) -> None:
        self._sources = sources
        self._may_download = may_download
        self._quiet = quiet

    @cached_property
    def _workstation(self) -> Workstation:
        """The access to the user's files, and to the installed helm and kustomize."""
        return Workstation(may_download=self._may_download)

    @cached_property
    def _helm_reader(self) -> HelmReader:
        return HelmReader(self._workstation)

    def read_helm_line(self, line: Line) -> Script:
        """Parse one `read_helm_line` line of the script. Raises UnreadableError.

        If kschedx reads a live cluster, helm may then read its installed releases too.
        """
        sources = self._sources
        script = self._helm_reader.read(line)
        # helm is given only the context and the kubeconfig. With --server, --as and the like, it
        # might therefore reach another cluster than kschedx does.
        if not sources.filenames and sources.kubectl == KubectlOptions():
            self._workstation.connect(
                sources.context or script.context, sources.kubeconfig or script.kubeconfig
            )
        return script

    def kubectl_defaults(self) -> dict[str, dict[str, str]]:
        """Return the default flags of kubectl's commands, from kuberc. Raises KschedxError."""
        return self._kubectl_defaults

    @cached_property
    def _kubectl_defaults(self) -> dict[str, dict[str, str]]:
        return command_defaults(self._sources.kubectl.kuberc or "")

    def build_kustomization(self, folder: str) -> list[dict[str, Any]]:
        """Return the objects that kustomize builds from a folder. Raises UnreadableError."""
        try:
            with progress_bar(sys.stderr, "rendering", quiet=self._quiet):
                return self._workstation.kustomization(folder, parse_release(f"1.{DEFAULT_MINOR}"))
        except NotRenderedError as error:
            raise UnreadableError(str(error)) from None
