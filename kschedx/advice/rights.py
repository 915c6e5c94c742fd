"""Says who can run a fix's commands, for a user who may read only their own namespace.

Such a user has the role `edit` or `admin` there, at most. Neither may touch a node, a class or
another namespace, nor change a ResourceQuota, a LimitRange or the Namespace itself. A fix with such
a command stays, since it may be the best one, and its Ask row names who has the right. So it does
for a change inside the namespace, if a live cluster says that the user may not make it.
"""

import re
from collections.abc import Collection, Iterable, Iterator
from itertools import pairwise
from typing import Final

from kschedx.advice.fix import Fix
from kschedx.advice.fixes import Fixes
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.model.cluster.wording.command_line import Call, CommandLine
from kschedx.model.snapshot.kinds import find_kind
from kschedx.model.snapshot.snapshot import Rights, Snapshot
from kschedx.rows.row import Label, Row

_ADMINISTRATOR: Final = "an administrator of the cluster"
_FOR_CHECK: Final = Row(Label.ASK, f"{_ADMINISTRATOR}, who may run the check")
_UNKNOWN_ROOM: Final = Row(Label.UNSURE, "whether the nodes have room for the new pods")
_ADDS_NODES: Final = (RemedyKind.GROW_POOL, RemedyKind.ADD_MACHINES, RemedyKind.NEW_POOL)
_NODE_PROGRAMS: Final = ("ssh", "journalctl", "crictl", "systemctl")
_NODE_VERBS: Final = ("cordon", "uncordon", "drain", "taint")
_READING_VERBS: Final = ("get", "describe", "top", "logs", "events")
_READING_RIGHTS: Final = ("get", "list", "watch")
_RIGHT_BY_VERB: Final = frozendict() | {
    **dict.fromkeys(("annotate", "label", "patch", "rollout", "scale", "set"), "patch"),
    "create": "create",
    "delete": "delete",
    "apply": "",
    "replace": "",
}
"""The verb of RBAC that each writing verb of kubectl needs; "" if that depends on a manifest."""
_HELM_WRITES: Final = ("install", "rollback", "uninstall", "upgrade")
_READ_ONLY_KINDS: Final = ("resourcequota", "quota", "limitrange")
"""The kinds in a namespace that its roles may read, but not write."""
_UNMODELLED_CLUSTER_KINDS: Final = ("clusterrole", "crd", "apiservice", "customresourcedefinition")
"""The beginnings of the names of kinds outside any namespace that kschedx does not read."""


def with_assumed_room(fixes: Fixes, snapshot: Snapshot) -> Fixes:
    """Say of each fix that starts pods that their room is unknown, and drop its assumed nodes."""

    def adjusted(fix: Fix) -> Fix:
        if fix.outcome is None:
            return fix
        if fix.outcome.ready and not _shows_row(fix, Label.UNSURE):
            fix = fix.with_rows(_UNKNOWN_ROOM)
        return fix.with_trial(best_nodes=()) if snapshot.has_unread_nodes else fix

    items = tuple(map(adjusted, fixes.items))
    return replace(fixes, items=items, avoid=tuple(map(adjusted, fixes.avoid)))


def with_who_may_run(fixes: Fixes, snapshot: Snapshot) -> Fixes:
    """Add an Ask row wherever a command needs more than the rights in the snapshot's namespaces."""
    namespaces = {item.namespace for items in snapshot.objects.values() for item in items.values()}
    checks = (line for row in fixes.check for line in row.lines if isinstance(line, CommandLine))
    ask = (_FOR_CHECK,) if _need_more_rights(checks, namespaces) else ()
    items = tuple(_with_ask_row(fix, namespaces, snapshot) for fix in fixes.items)
    return replace(fixes, items=items, check=(*ask, *fixes.check))


def _with_ask_row(fix: Fix, namespaces: Collection[str], snapshot: Snapshot) -> Fix:
    if _shows_row(fix, Label.ASK):
        return fix
    if fix.remedy_kind in _ADDS_NODES or _need_more_rights(fix.commands, namespaces):
        return fix.with_rows(Row(Label.ASK, _ADMINISTRATOR))
    for call in (call for command in fix.commands for call in command.calls):
        if who := _who_else_may_run(call, snapshot):
            return fix.with_rows(Row(Label.ASK, who))
    if _need_more_rights(fix.confirm_commands, namespaces):
        return fix.with_rows(_FOR_CHECK)
    return fix


def _who_else_may_run(call: Call, snapshot: Snapshot) -> str:
    """Return whom to ask if the cluster says that the user may not make a call; otherwise ""."""
    named = (name for option, name in pairwise(call.arguments) if option == "-n")
    namespace = next(named, snapshot.coverage.sole_namespace)
    if not (snapshot.find_rights and namespace and _is_write(call)):
        return ""
    rights = snapshot.find_rights(namespace)
    denied = "" if rights is None else denied_action(call, rights)
    return denied and f"an administrator of namespace {namespace}: you may not {denied}"


def _is_write(call: Call) -> bool:
    verb, *others = call.arguments or ("",)
    if call.program != "kubectl":
        return call.program == "helm" and verb in _HELM_WRITES
    return verb in _RIGHT_BY_VERB and others[:1] not in (["status"], ["history"])


def denied_action(call: Call, rights: Rights) -> str:
    """Return what a writing call does beyond `rights`, such as "patch deployments"; or ""."""
    verb, *targets = call.arguments
    needed = _RIGHT_BY_VERB.get(verb) if call.program == "kubectl" else None
    position = 1 if verb in ("rollout", "set") else 0  # these have subcommands
    kind = find_kind("".join(targets[position : position + 1]).partition("/")[0])
    if not (needed and kind):
        may_write = any(allowed not in _READING_RIGHTS for allowed, _ in rights)
        return "" if may_write else "change anything there"
    resource, names = kind.plural, {"*", kind.plural}
    if verb == "scale" or any(word.startswith("--subresource") for word in targets):
        # The right for any of the kind's subresources counts, so that none is denied in error.
        names = {"*", *(name for _, name in rights if name.startswith((f"{resource}/", "*/")))}
    if any(allowed in ("*", needed) and name in names for allowed, name in rights):
        return ""
    return f"{'scale' if verb == 'scale' else needed} {resource}"


def _shows_row(fix: Fix, label: Label) -> bool:
    return any(row.label is label and not row.is_detail for row in fix.rows)


def _need_more_rights(commands: Iterable[CommandLine], namespaces: Collection[str]) -> bool:
    calls = (call for command in commands for call in command.calls)
    return any(needs_more_rights(call, namespaces) for call in calls)


def needs_more_rights(call: Call, namespaces: Collection[str]) -> bool:
    """Return whether the role `admin` in these namespaces is not enough for a call."""
    arguments = call.arguments
    if call.program == "printf":  # it passes a manifest to kubectl
        kinds = re.findall(r'"kind":"(\w+)"', " ".join(arguments))
        return any(_is_closed(kind, writes=True) for kind in kinds)
    if call.program != "kubectl" or not arguments:
        return call.program in _NODE_PROGRAMS
    verb = arguments[0]
    if verb in _NODE_VERBS or {"-A", "--all-namespaces", "--raw"}.intersection(arguments):
        return True
    if any(option == "-n" and name not in namespaces for option, name in pairwise(arguments)):
        return True
    writes = verb not in _READING_VERBS
    return any(_is_closed(kind, writes=writes) for kind in _named_kinds(arguments))


def _named_kinds(arguments: tuple[str, ...]) -> Iterator[str]:
    """Yield the kinds in a call of kubectl such as `get nodes,pods` or `patch node/n1`."""
    verb, *targets = arguments
    if targets and verb != "logs":  # `logs` takes the name of a pod
        yield from targets[0].partition("/")[0].split(",")


def _is_closed(kind_name: str, *, writes: bool) -> bool:
    name = kind_name.lower()
    if name.startswith(_UNMODELLED_CLUSTER_KINDS) or (writes and name.startswith(_READ_ONLY_KINDS)):
        return True
    kind = find_kind(name)
    return kind is not None and not kind.namespaced
