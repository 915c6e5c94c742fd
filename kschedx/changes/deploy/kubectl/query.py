"""Answers a `kubectl get` whose output a script uses, from the simulated cluster.

An example is `for node in $(kubectl get nodes -o name)`. The output must show the cluster as the
script's earlier commands have left it. If the input lacks some of the objects or fields, the query
raises UnreadableError, because a partial output would simulate another script than the real one.
"""

from collections.abc import Sequence
from typing import Final

from kschedx.base.record import Record
from kschedx.changes.deploy.errors import UnreadableError
from kschedx.changes.deploy.kind_roles import KindRole, role_in_script
from kschedx.changes.deploy.kubectl.flags import GLOBAL_FLAGS, KubectlCall, parse_flags
from kschedx.changes.deploy.kubectl.json_path import JsonPath, parse_json_path
from kschedx.changes.deploy.selection import Selection, parse_selection
from kschedx.model.api.meta import DEFAULT_NAMESPACE, Object
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.status.missing_facts import require_whole_cluster
from kschedx.model.snapshot.kinds import BY_TYPE, Kind
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.model.snapshot.unknown_fields import LABELS
from kschedx.replay.apiserver.errors import RefusedError
from kschedx.replay.apiserver.objects.named import RequestedObject

PLACEHOLDER_OUTPUT: Final = "1999999937"
"""The placeholder that a query prints while the script is only parsed, without a cluster.

It is valid both as a name and as a number.
"""

_FLAGS: Final = f"{GLOBAL_FLAGS} output,o= selector,l= field-selector= all-namespaces,A no-headers"
_WRITE_OUT_HINT: Final = "write out the value, or give it with --env NAME=VALUE"
"""The advice for a query that cannot be answered."""


class Query(Record):
    """The objects that `kubectl get` looks up, and what it prints of them."""

    selection: Selection
    path: JsonPath | None
    """The template of `-o jsonpath`; None for `-o name`."""

    def sample(self) -> str:
        """Return a made-up output of the right form, with which later commands can be parsed."""
        if self.path is not None:
            return self.path.sample(PLACEHOLDER_OUTPUT)
        return _name_line(
            require_simulated_kind(self.selection.requested_objects[0]), PLACEHOLDER_OUTPUT
        )

    def answer(self, snapshot: Snapshot) -> tuple[str, list[RefusedError]]:
        """Return the output and kubectl's errors. Raises UnreadableError if it is not known."""
        items: list[Object] = []
        errors: list[RefusedError] = []
        for named in self.selection.requested_objects:
            try:
                items += self.find(named, snapshot)
            except RefusedError as error:
                errors.append(error)
        if self.path is None:
            return "".join(_name_line(BY_TYPE[type(item)], item.name) for item in items), errors
        try:
            return self.path.text(items), errors
        except RefusedError as error:
            return "", errors or [error]

    def find(self, named: RequestedObject, snapshot: Snapshot) -> list[Object]:
        """Return the objects for one entry of the selection, if the input shows enough of them."""
        kind = require_simulated_kind(named)
        if kind.type is Node and snapshot.has_unread_nodes:
            require_whole_cluster(snapshot)
        default_namespace = snapshot.context_namespace or DEFAULT_NAMESPACE
        namespace = self.selection.namespace_of(named, default_namespace)
        is_in_one_namespace = kind.namespaced and not self.selection.all_namespaces
        exists = kind.key(named.name, namespace) in snapshot.all(kind.type)
        searched_namespace = namespace if is_in_one_namespace else None
        # A list, or the absence of a named object, is only certain if all objects were read.
        if not (exists or _has_all_objects(snapshot, kind, searched_namespace)):
            hint = "add them to the input, or write out the names"
            raise UnreadableError(f"the {kind.plural} for kubectl get were not all read", hint)
        # An input such as the pasted output of kubectl shows only some fields of its objects.
        if snapshot.coverage.has_excerpts:
            for item in snapshot.all(kind.type).values():
                unknown_fields = snapshot.unknown_fields_of(item)
                if self._used_fields & unknown_fields:
                    raise UnreadableError(
                        "the input lacks a field for kubectl get", _WRITE_OUT_HINT
                    )
        return self.selection.find(named, kind, snapshot, default_namespace)

    @property
    def _used_fields(self) -> set[str]:
        """The paths of the fields that the query selects by or prints."""
        fields = {path for path, _, _ in self.selection.field_selector}
        if self.path:
            fields.update(self.path.fields)
        if self.selection.label_selector.requirements:
            fields.add(LABELS)
        return fields


def parse_query(arguments: Sequence[str]) -> Query:
    """Parse the words after "kubectl", whose verb is get. Raises UsageError."""
    flags = parse_flags(arguments, _FLAGS, strict=True)
    # The words that are not flags are under the empty key, and the first of them is the verb.
    call = KubectlCall("get", flags.pop("")[1:], flags)
    selection = parse_selection(call, call.arguments, (), needs_all=False)
    kinds = [require_simulated_kind(named) for named in selection.requested_objects]
    output_format, _, template = call.flag_text("output").partition("=")
    if output_format == "name":
        return Query(selection, path=None)
    if output_format != "jsonpath":
        hint = "use -o name or -o jsonpath='{.items[*].metadata.name}'"
        raise UnreadableError("kschedx cannot pass on this output of kubectl get", hint)
    # kubectl prints a List, unless the command names exactly one object.
    is_list = len(selection.requested_objects) > 1 or not selection.requested_objects[0].name
    return Query(selection, parse_json_path(template, kinds, is_list=is_list))


def require_simulated_kind(named: RequestedObject) -> Kind:
    """Return the kind of `named`. Raises UnreadableError unless a simulation tracks that kind."""
    kind = named.kind
    if not isinstance(kind, Kind) or role_in_script(kind, named.name) is not KindRole.SIMULATED:
        raise UnreadableError(
            f"a simulation does not hold the {kind.name} objects", _WRITE_OUT_HINT
        )
    return kind


def _has_all_objects(snapshot: Snapshot, kind: Kind, namespace: str | None) -> bool:
    """Return whether the input has all objects of a kind in a namespace, or with None in all."""
    if kind.namespaced and not snapshot.coverage.covers(namespace):
        return False
    if kind.type is Pod and snapshot.coverage.may_lack_pods_anywhere:
        return False
    return snapshot.was_read(kind.type, namespace)


def _name_line(kind: Kind, name: str) -> str:
    """Return the line that `-o name` prints for an object, such as "deployment.apps/web"."""
    resource = f"{kind.kind.lower()}.{kind.groups[0]}".rstrip(".")
    return f"{resource}/{name}\n"
