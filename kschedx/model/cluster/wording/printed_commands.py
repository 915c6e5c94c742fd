"""Builds the shell commands that answers print for users to paste, such as `kubectl patch ...`.

Nothing here runs a command. Names and values come from a cluster or a file and cannot be trusted,
so they are quoted for the shell. A builder returns NO_COMMAND if it cannot write a safe command.
"""

import json
import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.model.api.json_patch import Operation, as_merge_patch
from kschedx.model.api.meta import Object
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import ContainerState, ContainerStatus, Pod
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    Call,
    CommandLine,
    PatchCommand,
    Redirection,
    Syntax,
    join_commands,
)
from kschedx.model.ecosystem.clients import CLUSTER_OPTIONS

DELETE_IF_FOUND_OPTIONS: Final = ("--wait=false", "--ignore-not-found")
"""The options of `kubectl delete` for a pod that may be gone already.

Without `--wait=false`, kubectl could wait for the end of a replacement pod with the same name.
"""
_SHORT_OPTIONS: Final = frozenset(("-c", "-f", "-l", "-L", "-n", "-o", "-p"))
"""The short options that these commands may contain. Each takes the next argument as its value."""
_LONG_OPTION: Final = lazy_compile(
    r"--(all-containers|all-namespaces|containers|cascade=(foreground|orphan)|to-revision=\d+"
    r"|delete-emptydir-data|disable-eviction|force|grace-period=\d+"
    r"|skip-wait-for-delete-timeout=\d+|field-selector=.*|ignore-(daemonsets|not-found)"
    r"|list|local|overwrite|previous|show-labels|type=(json|merge)|wait=false"
    r"|(for|from(-file|-literal)?|limits|pod-selector|raw|replicas|max-unavailable|selector"
    r"|requests|resource|(cluster)?role|serviceaccount|timeout|user|value|verb)=.*)",
    re.DOTALL,
)
"""Pattern of the long kubectl options that these commands may contain."""


def kubectl(*arguments: str, program: str = "kubectl") -> CommandLine:
    """Return a kubectl command with its arguments quoted for the shell.

    The arguments may hold any text from a cluster or a file. The result is empty if kubectl would
    read a name as an option. For example, a file can contain a pod named "--all", and "kubectl
    delete pod --all" would delete every pod in the namespace.
    """
    expects_value = False
    for argument in arguments:
        if expects_value:  # the value of an option may be any text
            expects_value = False
        elif argument in _SHORT_OPTIONS:
            expects_value = True
        elif argument.startswith("-") and not _LONG_OPTION.fullmatch(argument):
            return NO_COMMAND
    return CommandLine(Call(program, arguments))


def kschedx(command: str, *arguments: str, options: Sequence[str] = ()) -> CommandLine:
    """Return a kschedx command line, quoted for the shell.

    If an argument begins with "-", "--" is inserted so that it is not read as an option.
    """
    if any(argument.startswith("-") for argument in arguments):
        return CommandLine.of("kschedx", command, *options, "--", *arguments)
    return CommandLine.of("kschedx", command, *arguments, *options)


def with_source_options(command: CommandLine, options: Sequence[str]) -> CommandLine:
    """Add the user's options, such as `-f` and `--context`, to a suggested kschedx command.

    The suggested command then reads the same cluster or file. A command of another program, or one
    that already names a cluster, is returned unchanged.
    """

    def add_options(call: Call) -> Call:
        words = call.arguments
        if any(word.partition("=")[0] in CLUSTER_OPTIONS for word in words):
            return call
        end = words.index("--") if "--" in words else len(words)
        return Call(call.program, (*words[:end], *options, *words[end:]))

    return command.with_calls(add_options) if command.programs == {"kschedx"} else command


def pipe_into_check_command(arguments: Sequence[str], options: Sequence[str] = ()) -> CommandLine:
    """Return a command line that pipes the output of the command `arguments` into `kschedx check`.

    `options` are added to `kschedx check`.
    """
    check = CommandLine.of("kschedx", "check", "-", *options)
    return join_commands([CommandLine.of(*arguments), check], Syntax.PIPE)


def patch_command(kind: str, namespace: str, name: str, patch: object) -> CommandLine:
    """Return the kubectl command that patches an object.

    `patch` is a JSON patch, or a merge patch if it is a dict. A JSON patch is converted to a merge
    patch if possible, because that reads like the manifest.
    """
    if isinstance(patch, list | tuple):
        patch = as_merge_patch(patch) or patch
    command = kubectl(
        "patch",
        f"{kind.lower()}/{name}",
        "-n",
        namespace,
        _patch_type(patch),
        "-p",
        compact_json(patch),
    )
    return PatchCommand(*command.parts)


def merge_patch_command(
    item: str, name: str, namespace: str, spec: Mapping[str, Any]
) -> CommandLine:
    """Return the command that patches a custom resource's spec. `item` is its kind and group."""
    namespace_option = ("-n", namespace) if namespace else ()
    return kubectl(
        "patch", item, name, *namespace_option, "--type=merge", "-p", compact_json({"spec": spec})
    )


def _patch_type(patch: object) -> str:
    """Return the option for a JSON patch, or for a merge patch, which is a dict."""
    return "--type=merge" if isinstance(patch, dict) else "--type=json"


def await_revision_command(namespace: str, name: str, old: str) -> CommandLine:
    """Return a command that waits until a StatefulSet's `updateRevision` is no longer `old`.

    The result is empty if `old` is empty.
    """
    path = "jsonpath={.status.updateRevision}"
    get_revision = kubectl("get", f"statefulset/{name}", "-n", namespace, "-o", path)
    if not get_revision or not old:
        return NO_COMMAND
    is_old = *get_revision.parts, Syntax.PIPE, Call("grep", ("-qxFe", old))
    return CommandLine(Syntax.WHILE, *is_old, Syntax.DO, Call("sleep", ("5",)), Syntax.DONE)


class ResourcePatch(Record):
    """A change of an operator's custom resource."""

    group: str
    kind: str
    namespace: str
    name: str
    change: Mapping[str, Any] | tuple[Operation, ...]
    """A merge patch, or a JSON patch if items of a list change."""

    @property
    def command(self) -> CommandLine:
        return patch_command(f"{self.kind}.{self.group}", self.namespace, self.name, self.change)


def replace_command(item: Sequence[str], *patches: object) -> CommandLine:
    """Return a command line that recreates an object, in order to change immutable fields.

    `item` holds the kubectl arguments that name the object, such as ("pod", "web-0", "-n",
    "default"). Each patch is a JSON patch, or a merge patch if it is a dict.

    kubectl deletes the object before it learns whether the new one is accepted, so the line first
    saves a copy. The objects that the old one owns are kept.
    """
    recreate = _patched_copy_command(
        ("get", *item), patches, ("replace", "--force", "--cascade=orphan")
    )
    return join_commands([save_command(item), recreate])


def saved_file(item: Sequence[str]) -> str:
    """Return the name of the file in which `save_command` saves an object."""
    return re.sub(r"[^a-z0-9.-]", "-", f"saved-{item[0]}-{item[1]}.json")


def save_command(item: Sequence[str]) -> CommandLine:
    """Return the command that saves a copy of the object that the kubectl arguments `item` name.

    It appends to the file, which a second run would otherwise empty once the object is gone.
    """
    get = kubectl("get", *item, "-o", "json")
    return get and CommandLine(*get.parts, Redirection(saved_file(item), appends=True))


def copy_command(item: Sequence[str], patch: object) -> CommandLine:
    """Return a command line that creates a copy of an object. `patch` must give it a new name."""
    return _patched_copy_command(("get", *item), [patch], ["create"])


def forget_replicas_command(kind: str, namespace: str, name: str) -> CommandLine:
    """Return a pipe that takes `replicas` out of the last applied manifest of a workload."""
    view = "apply", "view-last-applied", f"{kind.lower()}/{name}", "-n", namespace
    patch = {"spec": {"replicas": None}}
    return _patched_copy_command(view, [patch], ("apply", "set-last-applied"))


def _patched_copy_command(
    first: Sequence[str], patches: Sequence[object], then: Sequence[str]
) -> CommandLine:
    """Return a pipe that patches locally what the subcommand `first` prints, and ends in `then`."""
    changes = ((_patch_type(patch), "-p", compact_json(patch)) for patch in patches if patch)
    commands = (
        kubectl(*first, "-o", "json"),
        *(kubectl("patch", "--local", "-f", "-", *change, "-o", "json") for change in changes),
        kubectl(*then, "-f", "-"),
    )
    return join_commands(commands, Syntax.PIPE)


def create_command(manifest: Mapping[str, Any]) -> CommandLine:
    """Return the command line that creates an object."""
    print_manifest = CommandLine.of("printf", "%s", compact_json(manifest))
    return join_commands([print_manifest, kubectl("create", "-f", "-")], Syntax.PIPE)


def helm(*arguments: str) -> CommandLine:
    """Return a helm command, with the same quoting and the same check of options as `kubectl`."""
    return kubectl(*arguments, program="helm")


def delete_command(pods: Iterable[str], *options: str) -> CommandLine:
    """Return the command line that deletes these pods, given as "namespace/name"."""
    by_namespace: dict[str, list[str]] = {}
    for namespace, _, name in (key.partition("/") for key in pods):
        by_namespace.setdefault(namespace, []).append(name)
    return join_commands(
        kubectl("delete", "pod", "-n", namespace, *names, *options)
        for namespace, names in by_namespace.items()
    )


def log_command(pod: Pod, container: str = "", *, may_have_crashed: bool = True) -> CommandLine:
    """Return the command that shows a container's log, or that of its last run if it has crashed.

    If `container` is empty, the command is for the pod's only container, or else for all of them.
    Without `may_have_crashed`, the container's restarts are known to have another cause.
    """
    name = container
    if not name and len(pod.spec.containers) == 1:
        name = pod.spec.containers[0].name
    statuses = (*pod.status.init_container_statuses, *pod.status.container_statuses)
    has_crashed = may_have_crashed and any(
        _has_crashed(status, is_asked_for=bool(container))
        for status in statuses
        if status.name == name
    )
    container_option = ("-c", name) if name else ("--all-containers",)
    previous_option = ("--previous",) if has_crashed and not pod.terminal else ()
    return kubectl("logs", pod.name, "-n", pod.namespace, *container_option, *previous_option)


def _has_crashed(status: ContainerStatus, *, is_asked_for: bool) -> bool:
    """Return whether a container is in CrashLoopBackOff, or has restarted and is not ready.

    A restart counts for a status without any state only if the caller asked for this container.
    """
    waiting = status.state.waiting
    if waiting and waiting.reason == "CrashLoopBackOff":
        return True
    if not status.restart_count or status.ready:
        return False
    return is_asked_for or status.state != ContainerState()


def describe_command(item: Object) -> CommandLine:
    """Return the command that shows an object with its events."""
    kind = item.kind_name
    name = item.name
    if isinstance(item, OtherObject):
        group, kind, name = item.identity
        kind = f"{kind}.{group}"
    namespace = ("-n", item.namespace) if item.namespace else ()
    return kubectl("describe", kind.lower(), name, *namespace)


def compact_json(value: object) -> str:
    """Return a value as JSON without spaces."""
    return json.dumps(value, separators=(",", ":"))


_TO_MORE_JSON: Final = Redirection("more.json")


def save_objects_command(resources: str, namespace: str | None = None) -> CommandLine:
    """Return the command that saves objects, such as "nodes,pods", in the file more.json."""
    scope = ("-n", namespace) if namespace else ("-A",)
    get = kubectl("get", resources, "-o", "json").with_arguments(*scope)
    return get and CommandLine(*get.parts, _TO_MORE_JSON)


def merged_save_command(first: str, second: str) -> CommandLine | None:
    """Return one command that saves the objects of two, as the second would overwrite the file.

    Return None unless both come from `save_objects_command`, and are for the same namespaces.
    """
    if not (isinstance(first, CommandLine) and isinstance(second, CommandLine)):
        return None
    if _TO_MORE_JSON not in first.parts or _TO_MORE_JSON not in second.parts:
        return None
    verb, resources, *options = first.arguments
    _, other_resources, *other_options = second.arguments
    if options != other_options:
        return None
    all_resources = dict.fromkeys((*resources.split(","), *other_resources.split(",")))
    get = kubectl(verb, ",".join(all_resources)).with_arguments(*options)
    return CommandLine(*get.parts, _TO_MORE_JSON)
