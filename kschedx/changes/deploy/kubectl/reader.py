"""Turns one line of a script, such as `kubectl scale deploy/web --replicas=3`, into commands.

The shell interpreter has already expanded the line's variables and split it into words. This module
picks the subclass of `Command` for the verb, reads the files that the line names, and translates
the flags into the command's fields. Nothing is looked up in a cluster yet. Anything that kschedx
does not support raises UnreadableError.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from kschedx.base.durations import parse_nanoseconds
from kschedx.base.errors import KschedxError
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.changes.deploy.commands import (
    Command,
    CommandRunner,
    DrainNodes,
    DryRun,
    KnownResult,
    ReadObjects,
    SetNamespace,
    Sleep,
    WaitFor,
)
from kschedx.changes.deploy.delete_objects import DeleteObjects
from kschedx.changes.deploy.edit_objects import EditObjects
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.kubectl import derived, edits
from kschedx.changes.deploy.kubectl.default_flags import ReadDefaults, default_flags
from kschedx.changes.deploy.kubectl.flags import READING_VERBS, KubectlCall, parse_call
from kschedx.changes.deploy.kubectl.generators import generate_object
from kschedx.changes.deploy.kubectl.last_applied import SetLastApplied
from kschedx.changes.deploy.kubectl.prune import ApplyAndPrune, pruned_kinds
from kschedx.changes.deploy.kubectl.query import PLACEHOLDER_OUTPUT
from kschedx.changes.deploy.kubectl.state_tests import parse_state_test
from kschedx.changes.deploy.request import Request
from kschedx.changes.deploy.selection import Selection, objects_in_document, parse_selection
from kschedx.changes.deploy.shell import Line
from kschedx.changes.deploy.shell.programs import kubectl_arguments, program_of
from kschedx.changes.deploy.write_manifests import DiffCommand, WriteManifests
from kschedx.changes.scenarios.drain.kubectl import DrainOptions
from kschedx.model.api.facts import NO_FACTS
from kschedx.model.api.selectors import EVERYTHING, Selector, parse_selector_text
from kschedx.model.ecosystem.deploy_tools import KUBECTL
from kschedx.model.snapshot.yaml_values import YamlDocument, documents
from kschedx.replay.apiserver.method import ApplyMode, Verb, WriteMethod
from kschedx.replay.apiserver.objects.documents import metadata_of
from kschedx.replay.apiserver.objects.named import ManifestFile, RequestedObject

ReadFile = Callable[[str, bool], Iterable[ManifestFile]]
"""A function that returns the files at a path. Its second argument says to include subfolders."""

_STDIN_PATHS: Final = ("-", "/dev/stdin")
_EDITS: Final[Mapping[str, Callable[[KubectlCall], edits.ParsedEdit]]] = frozendict() | {
    "annotate": edits.label_or_annotate,
    "cordon": edits.cordon,
    "label": edits.label_or_annotate,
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
"""For each verb that edits objects, the function that parses it. `patch` is handled separately."""
_DERIVING_VERBS: Final = frozendict() | {
    "autoscale": derived.parse_autoscale,
    "expose": derived.parse_expose,
}
"""For each verb that builds a new object from an existing one, the function that parses it."""
_CONDITIONS: Final = frozendict() | {
    "delete": "delete",
    "condition=ready": "ready",
    "condition=available": "available",
    "condition=podscheduled": "scheduled",
}
"""The supported values of `kubectl wait --for`, each with its value for `WaitFor.condition`."""
_HAS_NODE: Final = "jsonpath={.spec.nodeName}"
"""The value of `--for` that waits until a pod has any node."""
_READY_REPLICAS: Final = lazy_compile(r"jsonpath=\{\.status\.readyReplicas\}=([1-9][0-9]{0,8})")
"""The value of `--for` that waits for a number of Ready pods. The status omits the number 0."""
ONLY_READS: Final = "it only reads"
"""The value of `Command.no_effect_reason` for a command such as `kubectl get`."""
_DEFAULT_WAIT: Final = "30s"
"""The default timeout of `kubectl wait`."""


class Script(Record):
    """The commands of a script or of one line, and the cluster that their flags name."""

    commands: tuple[Command, ...]
    """The commands as they would be if none failed, and each `kubectl get` found one object."""
    context: str | None = None
    kubeconfig: str | None = None
    run_with: Callable[[CommandRunner], None] | None = None
    """A function that runs the script, and hands each command that it reaches to a `CommandRunner`.

    In a simulation, these may differ from `commands`. It is None in the result of `read_line`.
    """

    def namespaces(self, default: str) -> list[str]:
        """Return the namespaces that the commands name. `default` is that of the context."""
        return [name for command in self.commands for name in command.namespaces(default) if name]


def refuse_files(path: str, recursive: bool) -> Iterable[ManifestFile]:  # noqa: FBT001 - a ReadFile
    """Refuse to read any file. This is the `ReadFile` for callers that allow no file access."""
    raise UnreadableError("no file is read", "give manifests as a here-document: -f - <<'EOF'")


class Readers(Record):
    """The functions that read what a script refers to, such as files and charts.

    With the defaults, no file is read and no program is started.
    """

    file: ReadFile = refuse_files
    kustomization: Callable[[str], Iterable[Any]] | None = None
    """The function that renders a folder with kustomize; None if that is not allowed."""
    helm: Callable[[Line], Script] | None = None
    """The function that reads a Helm line; None if helm may not be started."""
    read_default_flags: ReadDefaults = dict
    """The function that reads the default flags in the user's kuberc."""


def read_line(line: Line, readers: Readers) -> Script:
    """Read a command of kubectl, Helm or sleep. Raises KschedxError."""
    if program_of(line.words) == "helm":
        if readers.helm is None:
            raise _not_started_error("helm")
        return readers.helm(line)
    arguments = kubectl_arguments(line.words)
    if arguments is None:  # the program is sleep
        seconds = parse_seconds(" ".join(line.words[1:]), "sleep")
        return Script((Sleep(line=line.number, verb="sleep", seconds=seconds),))
    defaults = default_flags(line.words, readers.read_default_flags)
    call = parse_call((*defaults.arguments, *arguments))
    # Only the first command reports the flags from kuberc.
    first, *others = _Reader(line, call, readers).commands()
    return Script(
        (replace(first, default_flags=defaults), *others),
        call.flag_text("context"),
        call.flag_text("kubeconfig"),
    )


def _not_started_error(program: str) -> UnreadableError:
    """Return the error for a program that the MCP server was not allowed to start."""
    return UnreadableError(
        f"this server does not start {program}", "start it with kschedx mcp --render"
    )


def parse_seconds(text: str, what: str) -> int:
    """Return a duration such as "5m" in whole seconds, rounded up. Raises UnreadableError.

    `what` is the name of the flag that states the duration, or "sleep".
    """
    if what == "sleep" and text[-1:].isdigit():  # unlike a flag, sleep needs no unit
        text += "s"
    nanoseconds = parse_nanoseconds(text)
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
        # `kubectl replace --force` deletes the objects, and then creates them.
        deletion = replace(self._delete(command.selection), ignores_missing=True)
        return [deletion, replace(command, verb="create", kubectl_verb=Verb.CREATE)]

    def _command(self) -> Command:
        """Return the command for the line, with regard to --dry-run."""
        verb = self.call.verb
        dry_run = self.call.flag_text("dry-run", "none")
        if verb in READING_VERBS:
            return self._read_only_command()
        if verb == "config set-context":
            return self._set_context()
        command = self._command_for_verb()
        if dry_run not in ("none", "false", "true", "client", "server"):
            raise UnreadableError("--dry-run must be none, client or server")
        if dry_run == "server":
            if isinstance(command, ApplyAndPrune):
                command = command.apply
            return DryRun(
                **self._common_fields,
                selection=command.selection,
                no_effect_reason="it is a dry run",
                command=command,
            )
        if dry_run not in ("none", "false"):  # a client-side dry run, which sends nothing
            return Command(**self._common_fields, no_effect_reason="it is a dry run")
        if verb == "rollout status" and not self.call.is_set("watch", default=True):
            return Command(**self._common_fields, no_effect_reason=ONLY_READS)
        return command

    @property
    def _common_fields(self) -> dict[str, Any]:
        """The constructor arguments that every `Command` needs."""
        return {"line": self.line.number, "verb": self.call.verb}

    @property
    def _edit_fields(self) -> dict[str, Any]:
        """The constructor arguments that every `EditObjects` gets, with the field manager."""
        default_manager = f"kubectl-{self.call.verb.split()[0]}"
        return self._common_fields | {
            "manager": self.call.flag_text("field-manager", default_manager)
        }

    def _command_for_verb(self) -> Command:
        call = self.call
        if call.verb == "patch":
            return self._patch()
        if call.verb in _EDITS:
            edit, words = _EDITS[call.verb](call)
            keys = (
                edits.label_or_annotation_keys(call) if call.verb in ("label", "annotate") else ()
            )
            selection = self._selection(words)
            return EditObjects(**self._edit_fields, selection=selection, edit=edit, keys=keys)
        if call.verb == "rollout status":
            return self._rollout_status()
        if call.verb == "wait":
            return self._wait()
        if call.verb == "delete":
            return self._delete()
        if call.verb == "apply set-last-applied":
            return SetLastApplied(**self._common_fields, selection=self._selection(()))
        if call.verb == "drain":
            return self._drain()
        return self._write()

    def _selection(self, words: Sequence[str]) -> Selection:
        """Return the objects that the arguments `words`, the files and the selectors name."""
        manifests = list(self._manifests())
        # `kubectl rollout restart deploy` means all Deployments, even without --all.
        needs_all = not self.call.verb.startswith("rollout")
        return parse_selection(self.call, words, manifests, needs_all=needs_all)

    def _manifests(self) -> Iterator[RequestedObject]:
        """Yield the objects in the folder after -k, and in the files after -f."""
        if folder := self.call.flag_text("kustomize"):
            if self.readers.kustomization is None:
                raise _not_started_error("kustomize")
            for document in self.readers.kustomization(folder):
                yield from objects_in_document(document)
        # -f may be repeated, and each may have a comma-separated list.
        paths = ",".join(self.call.flags.get("filename", ()))
        if not paths:
            return
        for path in paths.split(","):
            objects: list[RequestedObject] = []
            facts = self.line.stdin_facts if path in _STDIN_PATHS else NO_FACTS
            for document, file in self._documents_at(path):
                objects.extend(
                    replace(named, file=file, facts=facts)
                    for named in objects_in_document(document)
                )
            if not objects:
                raise UnreadableError("a file after -f has no objects")
            yield from objects

    def _documents_at(self, path: str) -> Iterator[tuple[Any, ManifestFile]]:
        """Yield each YAML document at a path, with the file and the line where it begins."""
        if PLACEHOLDER_OUTPUT in path:
            raise UnreadableError("a file's name cannot come from kubectl get", "write it out")
        if "://" in path:
            raise UnreadableError("kschedx reads no URL", "download the file first")
        if path in _STDIN_PATHS and self.line.stdin is not None:
            files: Iterable[ManifestFile] = [ManifestFile("the here-document", self.line.stdin)]
        else:
            files = self.readers.file(path, self.call.is_set("recursive"))
        for file in files:
            for document in parse_yaml(file.text, "the manifest"):
                yield document.value, file._replace(line=document.line)

    def _patch(self) -> Command:
        if "local" in self.call.flags:
            raise UnreadableError("kschedx reads the flag --local only in a pipe after kubectl get")
        text = self.call.flag_text("patch")
        path = self.call.flag_text("patch-file")
        if bool(text) == bool(path):  # both are given, or neither
            raise UnreadableError("kubectl patch needs either -p or --patch-file")
        if text:
            bodies = (document.value for document in parse_yaml(text, "the patch"))
        else:
            bodies = (value for value, _ in self._documents_at(path))
        body = next(bodies, None)
        edit, words = edits.patch(self.call, body)
        return EditObjects(
            **self._edit_fields,
            selection=self._selection(words),
            edit=edit,
            patch=body,
            patch_type=self.call.flag_text("type", "strategic").lower(),
        )

    def _read_only_command(self) -> Command:
        """Return a command that only reads. By failing or hanging, it can still stop a script."""
        call = self.call
        fields: dict[str, Any] = self._common_fields | {"no_effect_reason": ONLY_READS}
        if call.verb == "diff":
            apply = None
            with suppress(KschedxError):  # even with unreadable files, it changes nothing
                apply = self._manifest_command(Verb.APPLY, list(self._manifests()))
            return DiffCommand(**fields, apply=apply)
        if any(call.flag_text(flag) == "true" for flag in ("follow", "watch", "watch-only")):
            request = Request(interruption_reason="it never ends", never_ends=True)
            return KnownResult(**fields, request=request)
        selection = Selection(requested_objects=(), namespace="")
        # The value of a flag that kschedx does not know could be mistaken for an object's name.
        if call.verb in ("describe", "get") and "unknown" not in call.flags:
            with suppress(KschedxError):
                selection = parse_selection(call, call.arguments, (), needs_all=False)
        return ReadObjects(**fields, selection=selection, takes_prefixes=call.verb == "describe")

    def _set_context(self) -> Command:
        call = self.call
        if call.arguments or not (call.is_set("current") and call.flag_text("namespace")):
            problem = "kubectl config set-context is read only with --current and --namespace"
            raise UnreadableError(problem)
        return SetNamespace(
            **self._common_fields,
            namespace=call.flag_text("namespace"),
            no_effect_reason="it changes nothing in the cluster",
        )

    def _write(self) -> Command:
        """Return the command for `apply`, `create`, `replace`, `autoscale` or `expose`."""
        call = self.call
        if call.verb in _DERIVING_VERBS:
            return self._derived_command(call.arguments, _DERIVING_VERBS[call.verb](call))
        if "from" in call.flags:
            kind, _, name = call.flag_text("from").partition("/")
            if not (kind.startswith(("cronjob", "cj")) and name and call.arguments):
                raise UnreadableError("kubectl create job needs a name, and --from=cronjob/NAME")
            return self._derived_command([f"cronjob/{name}"], derived.job_from_cron_job(call))
        if " " in call.verb:  # such as "create deployment"
            return self._manifest_command(Verb.CREATE, [generate_object(call)])
        if call.arguments or call.flags.keys().isdisjoint(("filename", "kustomize")):
            raise UnreadableError(f"{call.name} needs files with -f, and no other arguments")
        labels = (
            parse_selector_text(call.flag_text("selector"))
            if "selector" in call.flags
            else EVERYTHING
        )
        selected = [
            named
            for named in self._manifests()
            if labels.matches(metadata_of(named.manifest).labels)
        ]
        if not selected:
            raise UnreadableError("no object in the files has the labels of --selector")
        command = self._manifest_command(Verb(call.verb), selected)
        return self._with_pruning(command, labels) if call.is_set("prune") else command

    def _with_pruning(self, apply: WriteManifests, labels: Selector) -> Command:
        call = self.call
        has_either_all_or_selector = call.is_set("all") != ("selector" in call.flags)
        if not has_either_all_or_selector or apply.method.mode is ApplyMode.SERVER_SIDE:
            raise UnreadableError("--prune needs --selector or --all, and a client-side apply")
        kinds = pruned_kinds(call.flags.get("prune-allowlist", ()))
        return ApplyAndPrune(
            **self._common_fields,
            selection=apply.selection,
            apply=apply,
            labels=labels,
            kinds=kinds,
        )

    def _derived_command(self, words: Sequence[str], derive: derived.Derive) -> Command:
        """Return the command that creates an object from each of those that `words` name."""
        selection = parse_selection(self._call_with_only_namespace, words, list(self._manifests()))
        method = self._method(Verb.CREATE)
        return derived.CreateFrom(
            **self._common_fields, selection=selection, method=method, derive=derive
        )

    def _manifest_command(self, verb: Verb, named: Sequence[RequestedObject]) -> WriteManifests:
        selection = parse_selection(self._call_with_only_namespace, (), named)
        return WriteManifests(
            **self._common_fields, selection=selection, method=self._method(verb), kubectl_verb=verb
        )

    @property
    def _call_with_only_namespace(self) -> KubectlCall:
        """The call with only its --namespace, for verbs whose --selector finds no stored objects.

        For `apply`, it filters the manifests, and for `expose`, it is the new Service's selector.
        """
        return KubectlCall(self.call.verb, (), {"namespace": (self.call.flag_text("namespace"),)})

    def _method(self, verb: Verb) -> WriteMethod:
        """Return how kubectl sends its manifests."""
        call = self.call
        is_apply = verb is Verb.APPLY
        # `create` and `replace` are modelled as a server-side apply that knows no conflicts. With
        # --save-config, they leave the last-applied annotation, as a client-side apply does.
        server_side = call.is_set("server-side") if is_apply else not call.is_set("save-config")
        return WriteMethod(
            verb=Verb.REPLACE if verb is Verb.REPLACE else Verb.APPLY,
            mode=ApplyMode.of(server_side=server_side),
            tool=KUBECTL,
            manager=call.flag_text("field-manager"),
            is_strict=call.flag_text("validate", "true") in ("true", "strict"),
            forces_conflicts=call.is_set("force-conflicts") or not is_apply,
        )

    def _delete(self, selection: Selection | None = None) -> Command:
        call = self.call
        cascade = call.flag_text("cascade", "true")
        if cascade not in ("true", "false", "background", "foreground", "orphan"):
            raise UnreadableError("--cascade must be background, foreground or orphan")
        # A negative grace period means that of each pod. kubectl allows 0 only with --force, for
        # which 0 is also the default.
        grace_seconds = 1 if call.is_set("now") else call.flag_number("grace-period", -1)
        if call.is_set("force") and call.verb == "delete":
            grace_seconds = max(grace_seconds, 0)
        elif grace_seconds == 0:
            grace_seconds = 1
        return DeleteObjects(
            **self._common_fields,
            selection=selection or self._selection(call.arguments),
            grace_seconds=None if grace_seconds < 0 else grace_seconds,
            waits=call.is_set("wait", default=True),
            in_foreground=cascade == "foreground",
            orphans_dependents=cascade in ("orphan", "false"),
            ignores_missing=call.is_set("ignore-not-found", default=call.is_set("all")),
            timeout=parse_seconds(call.flag_text("timeout", "0"), "--timeout"),
        )

    def _drain(self) -> Command:
        call = self.call
        pod_selector = self.call.flag_text("pod-selector")
        grace_seconds = call.flag_number("grace-period", -1)
        options = DrainOptions(
            ignore_daemonsets=call.is_set("ignore-daemonsets"),
            delete_emptydir_data=call.is_set("delete-emptydir-data"),
            force=call.is_set("force"),
            disable_eviction=call.is_set("disable-eviction"),
            grace_period_seconds=None if grace_seconds < 0 else grace_seconds,
            timeout_seconds=parse_seconds(call.flag_text("timeout", "0"), "--timeout"),
            pod_selector=parse_selector_text(pod_selector) if pod_selector else EVERYTHING,
            skip_wait_seconds=max(call.flag_number("skip-wait-for-delete-timeout", 0), 0),
        )
        selection = self._selection(edits.node_arguments(call))
        return DrainNodes(**self._common_fields, selection=selection, options=options)

    def _rollout_status(self) -> Command:
        # For `rollout status`, a timeout of 0 means none. For `wait`, it means to look once.
        timeout = parse_seconds(self.call.flag_text("timeout", "0"), "--timeout") or None
        selection = self._selection(self.call.arguments)
        return WaitFor(
            **self._common_fields, selection=selection, condition="rollout", timeout=timeout
        )

    def _wait(self) -> Command:
        call = self.call
        stated = call.flag_text("for")
        condition = _CONDITIONS.get(stated.lower().removesuffix("=true"))
        ready_replicas = 0
        if stated == _HAS_NODE:
            condition = "scheduled"
        elif match := _READY_REPLICAS.fullmatch(stated):
            condition = "ready-replicas"
            ready_replicas = int(match[1])
        if condition is None and call.flag_text("timeout") in ("0", "0s"):
            return parse_state_test(call, self._selection(call.arguments), self.line.number)
        if condition is None:
            raise UnreadableError(
                "--for is read only as delete, condition=Ready, Available or PodScheduled, "
                f"{_HAS_NODE} or jsonpath={{.status.readyReplicas}}=N"
            )
        timeout = parse_seconds(call.flag_text("timeout", _DEFAULT_WAIT), "--timeout")
        return WaitFor(
            **self._common_fields,
            selection=self._selection(call.arguments),
            condition=condition,
            ready_replicas=ready_replicas,
            timeout=timeout,
        )


def parse_yaml(text: str, name: str) -> list[YamlDocument]:
    """Return the YAML documents in `text` that are not empty. `name` is for error messages."""
    try:
        # To kubectl, unquoted words such as yes and off are booleans.
        parsed = documents(text, name, boolean_words=True)
        return [document for document in parsed if document.value is not None]
    except KschedxError as error:
        raise UnreadableError(error.message, error.hint) from None
