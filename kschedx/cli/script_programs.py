"""Lets the commands of a script use helm and kustomize, whose code loads only when they do."""

from __future__ import annotations

from functools import cached_property
from typing import TYPE_CHECKING, Any

from kschedx.cli.kubectl_options import KubectlOptions
from kschedx.cli.options import Sources

if TYPE_CHECKING:
    from kschedx.changes.deploy.helm.reader import HelmReader
    from kschedx.changes.deploy.kubectl.reader import Script
    from kschedx.changes.deploy.shell import Line
    from kschedx.model.repository.workstation import Workstation


class ScriptPrograms:
    """The readers for `helm`, for `-k` and for kubectl's preferences in one script."""

    def __init__(self, sources: Sources, *, may_download: bool = False) -> None:
        self._sources = sources
        self._may_download = may_download

    @cached_property
    def _workstation(self) -> Workstation:
        from kschedx.model.repository.workstation import Workstation

        return Workstation(may_download=self._may_download)

    @cached_property
    def _helm_reader(self) -> HelmReader:
        from kschedx.changes.deploy.helm.reader import HelmReader

        return HelmReader(self._workstation)

    def helm(self, line: Line) -> Script:
        sources = self._sources
        script = self._helm_reader.read(line)
        # With --server, --as and the like, helm might reach another cluster than kschedx does.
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
        from kschedx.model.snapshot.live.kuberc import command_defaults

        return command_defaults(self._sources.kubectl.kuberc or "")

    def kustomization(self, folder: str) -> list[dict[str, Any]]:
        from kschedx.changes.deploy.errors import UnreadableError
        from kschedx.model.api.release import DEFAULT, parse_release
        from kschedx.model.repository.problems import NotRenderedError

        try:
            return self._workstation.kustomization(folder, parse_release(f"1.{DEFAULT}"))
        except NotRenderedError as error:
            raise UnreadableError(str(error)) from None
