"""Reads one expanded line of a script into its commands."""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from kschedx.base.durations import parse_nanoseconds
from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.changes.deploy.commands import (
    Command,
    DeleteObjects,
    DrainNodes,
    DryRun,
    EditObjects,
    Get,
    KnownResult,
    Runner,
    SetNamespace,
    Sleep,
    WaitFor,
)
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.kubectl import derived, edits
from kschedx.changes.deploy.kubectl.default_flags import ReadDefaults, default_flags
from kschedx.changes.deploy.kubectl.flags import READING_VERBS, KubectlCall, parse_call
from kschedx.changes.deploy.kubectl.generators import generated
from kschedx.changes.deploy.kubectl.prune import ApplyAndPrune, pruned_kinds
from kschedx.changes.deploy.kubectl.query import STAND_IN
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.selection import Selection, named_in, selection_of
from kschedx.changes.deploy.shell import Line
from kschedx.changes.deploy.shell.programs import kubectl_arguments, program_of
from kschedx.changes.deploy.write_manifests import DiffCommand, WriteManifests
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.model.api.selectors import EVERYTHING, Selector, parse_selector_text
from kschedx.model.ecosystem.deploy_tools import KUBECTL
from kschedx.model.snapshot.files.yaml_values import YamlDocument, documents
from kschedx.replay.apiserver.apply import Method
from kschedx.replay.apiserver.documents import metadata_of
from kschedx.replay.apiserver.named import ManifestFile, Named

ReadFile = Callable[[str, bool], Iterable[ManifestFile]]
"""A function that returns the files at a path, and is told whether to include subfolders."""

_EDITS: Final[Mapping[str, Callable[[KubectlCall], edits.Edited]]] = {
    "annotate": edits.mark,
    "cordon": edits.cordon,
    "label": edits.mark,
    "rollout pause": edits.pause,
    "rollout restart": edits.restart,
    "rollout resume": edits.pause,
    "rollout undo": edits.undo,
    "scale": edits.scale,
    "set env": edits.set_env,
    "set image": edits.set_image,
    "set resources": edits.set_resources,
    "set serviceaccount": edits.set_service_account,
    "taint": edits.taint,
    "uncordon": edits.cordon,
}
_DERIVED: Final = {"autoscale": derived.autoscaler, "expose": derived.service}
_CONDITIONS: Final = {
    "delete": "delete",
    "condition=ready": "ready",
    "condition=available": "available",
}
ONLY_READS: Final = "it only reads"
_DEFAULT_WAIT: Final = "30s"


class Script(Record):
    """The commands of a script, and the cluster that they name."""

    commands: tuple[Command, ...]
    """The commands if none fails, and each `kubectl get` prints one made-up object."""
    context: str | None = None
    kubeconfig: str | None = None
    expand: Callable[[Runner], None] | None = None
    """The function that gives a simulation the real commands; None for a single line."""


def refuse_files(path: str, recursive: bool) -> Iterable[ManifestFile]:  # noqa: FBT001 - a ReadFile
    """Read no file."""
    raise UnreadableError("no file is read", "give manifests as a here-document: -f - <<'EOF'")


class Readers(Record):
    """The functions that read what a script refers to. By default, nothing is read or started."""

    file: ReadFile = refuse_files
    kustomization: Callable[[str], Iterable[Any]] | None = None
    """The function that returns the rendered objects of a folder."""
    helm: Callable[[Line], Script] | None = None
    defaults: ReadDefaults = dict


def read_line(line: Line, readers: Readers) -> Script:
    """Read a command of kubectl, Helm or sleep. Raises KschedxError."""
    if program_of(line.words) == "helm":
        if readers.helm is None:
            raise _not_started("helm")
        return readers.helm(line)
    if (arguments := kubectl_arguments(line.words)) is None:
        seconds = seconds_in(" ".join(line.words[1:]), "sleep")
        return Script((Sleep(line=line.number, verb="sleep", seconds=seconds),))
    defaults = default_flags(line.words, readers.defaults)
    call = parse_call((*defaults.arguments, *arguments))
    first, *others = _Reader(line, call, readers).commands()
    return Script(
        (replace(first, defaults=defaults), *others),
        call.text("context"),
        call.text("kubeconfig"),
    )


def _not_started(program: str) -> UnreadableError:
    return UnreadableError(
        f"this server does not start {program}", "start it with kschedx mcp --render"
    )


def seconds_in(text: str, what: str) -> int:
    """Return the duration that a flag or `sleep` states. Raises UnreadableError."""
    nanoseconds = parse_nanoseconds(f"{text}s" if what == "sleep" and text[-1:].isdigit() else text)
    if nanoseconds is None or nanoseconds < 0:
        raise UnreadableError(f"{what} needs a duration, such as 30s or 5m")
    return math.ceil(nanoseconds / 10**9)


class _Reader(Record):
    """Reads one kubectl command."""

    line: Line
    call: KubectlCall
    readers: Readers

    def commands(self) -> list[Command]:
        command = self._command()
        if not (isinstance(command, WriteManifests) and self.call.is_set("force")):
            return [command]
        deletion = replace(self._delete(command.selection), ignores_missing=True)
        return [deletion, replace(command, verb="create", mode="create")]

    def _command(self) -> Command:
        verb = self.call.verb
        dry_run = self.call.text("dry-run", "none")
        if verb in READING_VERBS:
            return self._reading()
        if verb == "config set-context":
            return self._set_context()
        command = self._by_verb()
        if dry_run not in ("none", "false", "true", "client", "server"):
            raise UnreadableError("--dry-run must be none, client or server")
        if dry_run == "server":
            command = command.apply if isinstance(command, ApplyAndPrune) else command
            return DryRun(
                **self._place,
                selection=command.selection,
                without_effect="it is a dry run",
                command=command,
            )
        if dry_run not in ("none", "false"):
            return Command(**self._place, without_effect="it is a dry run")
        if verb == "rollout status" and not self.call.is_set("watch", default=True):
            return Command(**self._place, without_effect=ONLY_READS)
        return command

    @property
    def _place(self) -> dict[str, Any]:
        return {"line": self.line.number, "verb": self.call.verb}

    @property
    def _editing(self) -> dict[str, Any]:
        usual = f"kubectl-{self.call.verb.split()[0]}"
        return self._place | {"manager": self.call.text("field-manager", usual)}

    def _by_verb(self) -> Command:
        call = self.call
        if call.verb == "patch":
            return self._patch()
        if call.verb in _EDITS:
            edit, words = _EDITS[call.verb](call)
            keys = edits.marked_keys(call) if call.verb in ("label", "annotate") else ()
            selection = self._selection(words)
            return EditObjects(**self._editing, selection=selection, edit=edit, keys=keys)
        if call.verb in ("wait", "rollout status"):
            return self._wait()
        if call.verb == "delete":
            return self._delete()
        return self._drain() if call.verb == "drain" else self._write()

    def _selection(self, words: Sequence[str]) -> Selection:
        manifests = list(self._manifests())
        needs_all = not self.call.verb.startswith("rollout")
        return selection_of(self.call, words, manifests, needs_all=needs_all)

    def _manifests(self) -> Iterator[Named]:
        if folder := self.call.text("kustomize"):
            if self.readers.kustomization is None:
                raise _not_started("kustomize")
            yield from (
                each for value in self.readers.kustomization(folder) for each in named_in(value)
            )
        paths = ",".join(self.call.flags.get("filename", ()))
        for path in paths.split(",") if paths else ():
            named = [
                replace(each, file=file)
                for value, file in self._values(path)
                for each in named_in(value)
            ]
            if not named:
                raise UnreadableError("a file after -f has no objects")
            yield from named

    def _values(self, path: str) -> Iterator[tuple[Any, ManifestFile]]:
        if STAND_IN in path:
            raise UnreadableError("a file's name cannot come from kubectl get", "write it out")
        if "://" in path:
            raise UnreadableError("kschedx reads no URL", "download the file first")
        if path in ("-", "/dev/stdin") and self.line.stdin is not None:
            files: Iterable[ManifestFile] = [ManifestFile("the here-document", self.line.stdin)]
        else:
            files = self.readers.file(path, self.call.is_set("recursive"))
        for file in files:
            for document in _parsed(file.text, "the manifest"):
                yield document.value, file._replace(line=document.line)

    def _patch(self) -> Command:
        text = self.call.text("patch")
        path = self.call.text("patch-file")
        if bool(text) == bool(path):
            raise UnreadableError("kubectl patch needs either -p or --patch-file")
        written = (each.value for each in _parsed(text, "the patch"))
        body = next(written if text else (value for value, _ in self._values(path)), None)
        edit, words = edits.patch(self.call, body)
        return EditObjects(**self._editing, selection=self._selection(words), edit=edit, patch=body)

    def _reading(self) -> Command:
        call = self.call
        selection = Selection((), "")
        place = self._place | {"without_effect": ONLY_READS}
        if call.verb == "diff":
            apply = None
            with suppress(KschedxError):  # whatever it names, it changes nothing
                apply = self._manifest_command("apply", list(self._manifests()))
            return DiffCommand(**place, apply=apply)
        if any(call.text(flag) == "true" for flag in ("follow", "watch", "watch-only")):
            return KnownResult(
                **place, request=Request(interruption="it never ends", never_ends=True)
            )
        if call.verb in ("describe", "get") and "unknown" not in call.flags:
            with suppress(KschedxError):
                selection = selection_of(call, call.arguments, (), needs_all=False)
        return Get(**place, selection=selection, takes_prefixes=call.verb == "describe")

    def _set_context(self) -> Command:
        call = self.call
        if call.arguments or not (call.is_set("current") and call.text("namespace")):
            problem = "kubectl config set-context is read only with --current and --namespace"
            raise UnreadableError(problem)
        unchanged = "it changes nothing in the cluster"
        return SetNamespace(
            **self._place, namespace=call.text("namespace"), without_effect=unchanged
        )

    def _write(self) -> Command:
        call = self.call
        if call.verb in _DERIVED:
            return self._derived(call.arguments, _DERIVED[call.verb](call))
        if "from" in call.flags:
            kind, _, name = call.text("from").partition("/")
            if not (kind.startswith(("cronjob", "cj")) and name and call.arguments):
                raise UnreadableError("kubectl create job needs a name, and --from=cronjob/NAME")
            return self._derived([f"cronjob/{name}"], derived.job_from_cron_job(call))
        if " " in call.verb:
            return self._manifest_command("create", [generated(call)])
        if call.arguments or call.flags.keys().isdisjoint(("filename", "kustomize")):
            raise UnreadableError(f"{call.name} needs files with -f, and no other arguments")
        labels = (
            parse_selector_text(call.text("selector")) if "selector" in call.flags else EVERYTHING
        )
        named = [n for n in self._manifests() if labels.matches(metadata_of(n.manifest).labels)]
        if not named:
            raise UnreadableError("no object in the files has the labels of --selector")
        command = self._manifest_command(call.verb, named)
        return self._pruning(command, labels) if call.is_set("prune") else command

    def _pruning(self, apply: WriteManifests, labels: Selector) -> Command:
        call = self.call
        if call.is_set("all") == ("selector" in call.flags) or apply.method.server_side:
            raise UnreadableError("--prune needs --selector or --all, and a client-side apply")
        kinds = pruned_kinds(call.flags.get("prune-allowlist", ()))
        return ApplyAndPrune(
            **self._place, selection=apply.selection, apply=apply, labels=labels, kinds=kinds
        )

    def _derived(self, words: Sequence[str], derive: derived.Derive) -> Command:
        selection = selection_of(self._only_namespace, words, list(self._manifests()))
        method = self._method("create")
        return derived.CreateFrom(**self._place, selection=selection, method=method, derive=derive)

    def _manifest_command(self, mode: str, named: Sequence[Named]) -> WriteManifests:
        selection = selection_of(self._only_namespace, (), named)
        return WriteManifests(
            **self._place, selection=selection, method=self._method(mode), mode=mode
        )

    @property
    def _only_namespace(self) -> KubectlCall:
        return KubectlCall(self.call.verb, (), {"namespace": (self.call.text("namespace"),)})

    def _method(self, mode: str) -> Method:
        call = self.call
        is_apply = mode == "apply"
        return Method(
            tool=KUBECTL,
            manager=call.text("field-manager"),
            server_side=call.is_set("server-side") if is_apply else not call.is_set("save-config"),
            replaces=mode == "replace",
            is_strict=call.text("validate", "true") in ("true", "strict"),
            forces_conflicts=call.is_set("force-conflicts") or not is_apply,
        )

    def _delete(self, selection: Selection | None = None) -> Command:
        call = self.call
        cascade = self.call.text("cascade", "true")
        if cascade not in ("true", "false", "background", "foreground", "orphan"):
            raise UnreadableError("--cascade must be background, foreground or orphan")
        grace = 1 if call.is_set("now") else call.number("grace-period", -1)
        if call.is_set("force") and call.verb == "delete":
            grace = max(grace, 0)
        elif grace == 0:
            grace = 1
        return DeleteObjects(
            **self._place,
            selection=selection or self._selection(call.arguments),
            grace_seconds=None if grace < 0 else grace,
            waits=call.is_set("wait", default=True),
            in_foreground=cascade == "foreground",
            orphans=cascade in ("orphan", "false"),
            ignores_missing=call.is_set("ignore-not-found", default=call.is_set("all")),
            timeout=seconds_in(call.text("timeout", "0"), "--timeout"),
        )

    def _drain(self) -> Command:
        call = self.call
        pods = self.call.text("pod-selector")
        grace = call.number("grace-period", -1)
        options = DrainOptions(
            ignore_daemonsets=call.is_set("ignore-daemonsets"),
            delete_emptydir_data=call.is_set("delete-emptydir-data"),
            force=call.is_set("force"),
            disable_eviction=call.is_set("disable-eviction"),
            grace_period_seconds=None if grace < 0 else grace,
            timeout_seconds=seconds_in(call.text("timeout", "0"), "--timeout"),
            pod_selector=parse_selector_text(pods) if pods else EVERYTHING,
            skip_wait_seconds=max(call.number("skip-wait-for-delete-timeout", 0), 0),
        )
        selection = self._selection(edits.node_words(call))
        return DrainNodes(**self._place, selection=selection, options=options)

    def _wait(self) -> Command:
        call = self.call
        is_rollout = self.call.verb == "rollout status"
        stated = call.text("for").lower().removesuffix("=true")
        if not is_rollout and stated not in _CONDITIONS:
            raise UnreadableError(
                "--for is read only as delete, condition=Ready or condition=Available"
            )
        timeout = seconds_in(
            call.text("timeout", "0" if is_rollout else _DEFAULT_WAIT), "--timeout"
        )
        return WaitFor(
            **self._place,
            selection=self._selection(call.arguments),
            condition="rollout" if is_rollout else _CONDITIONS[stated],
            timeout=None if is_rollout and not timeout else timeout,
        )


def _parsed(text: str, name: str) -> list[YamlDocument]:
    try:
        found = documents(text, name, boolean_words=True)
        return [document for document in found if document.value is not None]
    except KschedxError as error:
        raise UnreadableError(error.message, error.hint) from None
