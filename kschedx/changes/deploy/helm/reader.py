"""Turns each Helm line of a script into commands that can be simulated.

For example, `helm uninstall web api` becomes one `HelmCommand` for each release, while `helm list`
becomes a command without effect. A `Workstation` is the user's machine, with its files, its `helm`
program and its access to the cluster.
"""

import re
from collections.abc import Iterator
from functools import cache
from typing import Any, Final

from kschedx.base.record import replace
from kschedx.changes.deploy.commands import Command
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.helm.commands import HelmCommand
from kschedx.changes.deploy.helm.flags import CHANGING_VERBS, parse_helm
from kschedx.changes.deploy.helm.rendering import ChartRenderer
from kschedx.changes.deploy.helm.revisions import InstalledRevision, ReleaseHistory, ReleaseName
from kschedx.changes.deploy.kubectl.flags import KubectlCall
from kschedx.changes.deploy.kubectl.reader import Script, parse_seconds
from kschedx.changes.deploy.shell import Line
from kschedx.input.repository.workstation import Workstation

_DEFAULT_TIMEOUT: Final = "5m"
_DEFAULT_HISTORY_LIMIT: Final = 10
_FLAG_OF_VARIABLE: Final = frozendict() | {
    "HELM_NAMESPACE": "namespace",
    "HELM_KUBECONTEXT": "kube-context",
}
"""The environment variables that Helm reads, each with the flag that overrides it."""


class HelmReader:
    """Parses the Helm lines of one script.

    Charts and installed releases are only read when a simulation first needs them, and are then
    shared by all simulations of the script.
    """

    def __init__(self, workstation: Workstation) -> None:
        self._workstation = workstation
        self._repositories: dict[str, str] = {}
        """The URL of each repository that the script has added with `helm repo add`."""
        self._installed = cache(self._read_history)
        self._renderer = cache(self._new_renderer)

    def read(self, line: Line) -> Script:
        """Return the commands of a line. Raises UnreadableError."""
        call = parse_helm(line.words[1:])
        return Script(
            tuple(self._commands(call, line)),
            call.flag_text("kube-context"),
            call.flag_text("kubeconfig"),
        )

    def _commands(self, call: KubectlCall, line: Line) -> Iterator[Command]:
        common_fields: dict[str, Any] = {"line": line.number, "program": "helm", "verb": call.verb}
        match call.verb, call.arguments:
            case "repo", ["add", name, url]:
                self._repositories[name] = url
            case "rollback", [_, revision] if not re.fullmatch("[0-9]{1,9}", revision):
                raise UnreadableError("the revision must be a number")
        if call.verb not in CHANGING_VERBS:
            yield Command(**common_fields, no_effect_reason="it changes nothing in the cluster")
        elif call.flag_text("dry-run", "none") not in ("none", "false"):
            yield Command(**common_fields, no_effect_reason="it is a dry run")
        else:
            self._refuse_variables(call)
            timeout = parse_seconds(call.flag_text("timeout", _DEFAULT_TIMEOUT), "--timeout")
            renderer = self._renderer(line.words, line.stdin)
            # Only `helm uninstall` takes several releases.
            releases = call.arguments if call.verb == "uninstall" else call.arguments[:1]
            for release in releases:
                yield HelmCommand(
                    **common_fields,
                    call=call,
                    release=release,
                    timeout=timeout,
                    history_limit=self._history_limit(call),
                    renderer=renderer,
                    installed=self._installed,
                )

    def _history_limit(self, call: KubectlCall) -> int:
        """Return the value of --history-max. Helm ignores a variable that is no number."""
        text = self._workstation.variable("HELM_MAX_HISTORY")
        default = int(text) if re.fullmatch("[-+]?[0-9]{1,9}", text) else _DEFAULT_HISTORY_LIMIT
        return call.flag_number("history-max", default)

    def _refuse_variables(self, call: KubectlCall) -> None:
        """Raise UnreadableError if the environment would lead the real helm to another release."""
        for variable, flag in _FLAG_OF_VARIABLE.items():
            if self._workstation.variable(variable) and not call.flag_text(flag):
                raise UnreadableError(
                    f"kschedx does not follow ${variable}", f"add --{flag} to the command"
                )
        if self._workstation.variable("HELM_KUBEAPISERVER"):
            raise UnreadableError("kschedx does not follow $HELM_KUBEAPISERVER", "use a kubeconfig")

    def _new_renderer(self, words: tuple[str, ...], stdin: str | None) -> ChartRenderer:
        call = parse_helm(words[1:])
        repository, _, chart = call.arguments[-1].partition("/")
        # The script's `helm repo add` is never run, so REPO/CHART becomes CHART --repo=URL.
        if chart and repository in self._repositories:
            flags = {**call.flags, "repo": (self._repositories[repository],)}
            call = replace(call, arguments=(call.arguments[0], chart), flags=flags)
        return ChartRenderer(call, stdin, self._workstation)

    def _read_history(self, release: ReleaseName) -> ReleaseHistory | None:
        """Return the revisions of an installed release; None if there is no live cluster to ask."""
        if self._workstation.cluster_options is None:
            return None
        statuses = self._workstation.history(release.namespace, release.name)
        return ReleaseHistory(
            {
                number: (InstalledRevision(release, number, self._workstation), status)
                for number, status in statuses.items()
            }
        )
