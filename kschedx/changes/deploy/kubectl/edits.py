"""What the kubectl verbs that edit an object, such as `scale`, `label` and `patch`, do to it.

There is one function for each verb. It checks the command's arguments and flags at once, and raises
UnreadableError if they are wrong. It returns an `Edit`, which a simulation later calls for each
object, together with the arguments that name the objects. For `kubectl scale deploy/web
--replicas=3`, those are a function that sets `spec.replicas`, and ("deploy/web",).

Upstream: kubectl pkg/cmd/{annotate,drain,label,patch,rollout,scale,set,taint} (v0.35.4).
"""

from collections.abc import Callable, Mapping, Sequence
from fnmatch import fnmatchcase
from typing import Any, Final, NamedTuple

from kschedx.base.nested_values import value_at
from kschedx.changes.deploy.errors import NothingToEditError, UndecidedError, UnreadableError
from kschedx.changes.deploy.kubectl.flags import KubectlCall
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.model.api.convert import type_has_field
from kschedx.model.api.json_patch import merge_patched
from kschedx.model.api.label_syntax import is_valid_label, label_key_error
from kschedx.model.api.meta import Object
from kschedx.model.api.node import NO_EXECUTE, NO_SCHEDULE, PREFER_NO_SCHEDULE, Node
from kschedx.model.api.quantity import is_quantity
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.replicaset import ReplicaSet
from kschedx.model.api.workloads.revision import ControllerRevision
from kschedx.model.api.workloads.workload import (
    RESTARTED_AT,
    Scalable,
    Workload,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.served_api import needs_definition
from kschedx.replay.apiserver.errors import Objection, RefusalSubject, RefusedError
from kschedx.replay.apiserver.merging.patches import PatchError, json_patched, strategically_patched
from kschedx.replay.apiserver.method import (
    NO_INTENT,
    RolloutIntent,
    next_restart_time,
)
from kschedx.replay.apiserver.objects.documents import containers_in, pod_spec_in
from kschedx.replay.apiserver.objects.version import Knowledge
from kschedx.replay.apiserver.server import Server
from kschedx.replay.apiserver.write import schema_in

Edit = Callable[[Value, Object, Server], Any]
"""A function that returns the new version of an object, as plain JSON values.

It gets a copy of the object as such values, which it may change, the typed object, and the API
server. It raises RefusedError if kubectl would fail, and UndecidedError if the input lacks a field.
The verbs of `kubectl rollout` may return a `RolloutEdit` instead.
"""
ParsedEdit = tuple[Edit, Sequence[str]]
"""A parsed command: its edit, and the arguments that name the objects to edit."""

_KINDS_WITH_REVISIONS: Final = ("DaemonSet", "Deployment", "StatefulSet")
_TAINT_EFFECTS: Final = (NO_SCHEDULE, PREFER_NO_SCHEDULE, NO_EXECUTE)
_PAUSABLE_KINDS: Final = ("Deployment",)
_PATCH_TYPES: Final = ("strategic", "merge", "json")


class RolloutEdit(NamedTuple):
    """The new version of a workload as plain JSON values, and what the edit is meant to do."""

    document: Any
    intent: RolloutIntent = NO_INTENT


def _merge_into(patch: Any, document: Value) -> Any:
    return merge_patched(document, patch)


def _refusal(
    item: Object, predicate: str, hint: str | None = None, *, subject: RefusalSubject
) -> RefusedError:
    """Return the error for an object. `predicate` is the rest of a sentence about the object."""
    name = ObjectName.of(item)
    with_name = subject.objection.of(name, *subject.details)
    return RefusedError(f"{name} {predicate}", hint, subject=with_name)


def _split_objects_and_pairs(call: KubectlCall) -> tuple[Sequence[str], Sequence[str]]:
    """Split the arguments into those that name objects, and the KEY=VALUE or KEY- after them."""
    words = call.arguments
    is_pair = ["=" in word[1:] or (word.endswith("-") and word != "-") for word in words]
    first_pair = is_pair.index(True) if any(is_pair) else len(words)
    if not all(is_pair[first_pair:]):
        raise UnreadableError("all objects must come before the first KEY=VALUE")
    return words[:first_pair], words[first_pair:]


def _parse_assignments(pairs: Sequence[str]) -> dict[str, str | None]:
    """Parse words such as KEY=VALUE. KEY- removes the key, and gives the value None."""
    if not pairs:
        raise UnreadableError("the command needs at least one KEY=VALUE")
    values: dict[str, str | None] = {}
    for pair in pairs:
        key, equals, value = pair.partition("=")
        is_removal = not equals
        if is_removal:
            key = key.removesuffix("-")
        if key in values:
            was_removal = values[key] is None
            if was_removal != is_removal:
                raise UnreadableError("one command cannot both set and remove a key")
        values[key] = None if is_removal else value
    return values


def scale(call: KubectlCall) -> ParsedEdit:
    """Read `kubectl scale`."""
    replicas = call.flag_number("replicas", -1)
    expected = call.flag_number("current-replicas", -1)  # -1 means that any number will do
    if replicas < 0:
        raise UnreadableError("kubectl scale needs --replicas with a number of at least 0")

    def edit(document: Value, item: Object, server: Server) -> Any:
        if not isinstance(item, Scalable):
            raise _refusal(item, "cannot be scaled", subject=Objection.WRONG_KIND.of())
        if expected not in (-1, item.replicas):
            raise _refusal(
                item,
                f"has {item.replicas} replicas, and not {expected}",
                subject=Objection.OTHER_REPLICAS.of(item.replicas, expected),
            )
        return _merge_into({"spec": {"replicas": replicas}}, document)

    return edit, call.arguments


def label_or_annotate(call: KubectlCall) -> ParsedEdit:
    """Read `kubectl label` or `kubectl annotate`."""
    objects, pairs = _split_objects_and_pairs(call)
    values = _parse_assignments(pairs)
    overwrites = call.is_set("overwrite")
    field = "labels" if call.verb == "label" else "annotations"
    if any(label_key_error(key) for key, value in values.items() if value is not None):
        raise UnreadableError("a key may have only letters, digits, -, _ and . after its prefix")

    def edit(document: Value, item: Object, server: Server) -> Any:
        stored = getattr(item.metadata, field)
        for key, value in values.items():
            if value is not None and stored.get(key, value) != value and not overwrites:
                raise _refusal(
                    item,
                    f"has a value for {key} already",
                    "add --overwrite",
                    subject=Objection.HAS_VALUE.of(key),
                )
        return _merge_into({"metadata": {field: values}}, document)

    return edit, objects


def label_or_annotation_keys(call: KubectlCall) -> list[str]:
    """Return the keys that `kubectl label` or `kubectl annotate` writes or removes."""
    _, pairs = _split_objects_and_pairs(call)
    return list(_parse_assignments(pairs))


def cordon(call: KubectlCall) -> ParsedEdit:
    """Read `kubectl cordon` or `kubectl uncordon`."""

    def edit(document: Value, item: Object, server: Server) -> Any:
        if not isinstance(item, Node):
            raise _refusal(item, "is no node", subject=Objection.WRONG_KIND.of())
        return _merge_into({"spec": {"unschedulable": call.verb != "uncordon"}}, document)

    return edit, node_arguments(call)


def node_arguments(call: KubectlCall) -> Sequence[str]:
    """Return the arguments of `cordon`, `uncordon` or `drain`, with the implied kind "nodes"."""
    words = call.arguments
    return words if any("/" in word for word in words) else ("nodes", *words)


def taint(call: KubectlCall) -> ParsedEdit:
    """Read `kubectl taint`."""
    is_taint = ["=" in word or ":" in word or word.endswith("-") for word in call.arguments]
    if not any(is_taint):
        raise UnreadableError("kubectl taint needs a taint, such as KEY=VALUE:NoSchedule")
    first_taint = is_taint.index(True)
    objects = call.arguments[:first_taint]
    taint_words = call.arguments[first_taint:]
    overwrites = call.is_set("overwrite")
    if any("/" in word for word in objects):
        raise UnreadableError("kubectl taint does not take KIND/NAME", "write: taint nodes NAME")
    added = [_parse_taint(word) for word in taint_words if not word.endswith("-")]
    removed = [_parse_taint(word) for word in taint_words if word.endswith("-")]
    if any(_refers_to(removal, addition) for removal in removed for addition in added):
        raise UnreadableError("one command cannot both add and remove a taint")

    def edit(document: Value, item: Object, server: Server) -> Any:
        if not isinstance(item, Node):
            raise _refusal(item, "is no node", subject=Objection.WRONG_KIND.of())
        stored = document["spec"].get("taints", [])
        kept = _without_taints(stored, added)
        if kept != stored and not overwrites:
            raise _refusal(
                item,
                "has a taint with that key and effect already",
                "add --overwrite",
                subject=Objection.HAS_TAINT.of(),
            )
        for removal in removed:
            if not any(_refers_to(removal, existing) for existing in kept):
                raise _refusal(
                    item,
                    f"has no taint {removal['key']}",
                    subject=Objection.NO_TAINT.of(removal["key"]),
                )
            kept = _without_taints(kept, [removal])
        return _merge_into({"spec": {"taints": [*added, *kept]}}, document)

    return edit, objects


def _without_taints(stored: Sequence[Value], stated: Sequence[Value]) -> list[Value]:
    """Return those of a node's taints to which none of the command's taints refers."""
    kept = []
    for existing in stored:
        if not any(_refers_to(stated_taint, existing) for stated_taint in stated):
            kept.append(existing)
    return kept


def _parse_taint(word: str) -> Value:
    """Parse KEY=VALUE:EFFECT, or a removal. KEY- removes any effect, and gives an empty one."""
    pair, _, effect = word.removesuffix("-").partition(":")
    key, equals, value = pair.partition("=")
    is_any_effect = word.endswith("-") and ":" not in word and not equals
    if not is_valid_label(key, value) or not (effect in _TAINT_EFFECTS or is_any_effect):
        raise UnreadableError(
            f"write a taint as KEY=VALUE:EFFECT, with one of {', '.join(_TAINT_EFFECTS)}"
        )
    return {"key": key, "value": value, "effect": effect}


def _refers_to(stated: Value, stored: Value) -> bool:
    """Return whether a taint in the command means a stored taint. Their values do not matter."""
    return stated["key"] == stored.get("key") and stated["effect"] in ("", stored.get("effect"))


def patch(call: KubectlCall, body: Any) -> ParsedEdit:
    """Read `kubectl patch`, whose parsed patch is `body`."""
    patch_type = call.flag_text("type", "strategic").lower()
    if patch_type not in _PATCH_TYPES:
        raise UnreadableError("--type has an unknown value")
    if not isinstance(body, list if patch_type == "json" else dict):
        raise UnreadableError("a patch must be an object, or with --type=json a list")

    def edit(document: Value, item: Object, server: Server) -> Any:
        if patch_type == "strategic" and needs_definition(str(document.get("apiVersion"))):
            raise _refusal(
                item,
                "takes no strategic patch",
                "add --type=merge",
                subject=Objection.PATCH_TYPE.of(),
            )
        try:
            if patch_type == "strategic":
                return strategically_patched(document, body, schema_in(document))
            if isinstance(body, list):
                return json_patched(document, body)
            return _merge_into(body, document)
        except PatchError as error:
            # The real object may have the field, if it is one that the input leaves out.
            is_whole = type(item) not in BY_TYPE or server.known_fields_of(item) is Knowledge.WHOLE
            if not (is_whole or type_has_field(type(item), error.pointer)):
                why = f"{error.pointer} of {ObjectName.of(item)} was not read"
                raise UndecidedError(
                    why,
                    DoubtCode.NOT_READ,
                    subject=Uncertainty.UNREAD_FIELD.of(ObjectName.of(item), error.pointer),
                ) from None
            raise _refusal(
                item,
                f"cannot be patched: {error}",
                subject=Objection.FAILED_PATCH.of(error.pointer),
            ) from None

    return edit, call.arguments


def _matching_containers(document: Value, item: Object, pattern: str) -> list[Value]:
    """Return the containers whose names match a pattern such as "*". Raises if none does."""
    containers = containers_in(document)
    matching = [
        container for container in containers if fnmatchcase(str(container.get("name")), pattern)
    ]
    if not matching:
        names = ", ".join(str(container.get("name")) for container in containers)
        hint = f"containers: {names}" if names else ""
        raise _refusal(
            item, f"has no container {pattern}", hint, subject=Objection.NO_CONTAINER.of(pattern)
        )
    return matching


def set_image(call: KubectlCall) -> ParsedEdit:
    """Read `kubectl set image`."""
    objects, pairs = _split_objects_and_pairs(call)
    images = _parse_assignments(pairs)
    if not all(images.values()):
        raise UnreadableError("write each image as CONTAINER=IMAGE")

    def edit(document: Value, item: Object, server: Server) -> Any:
        for name, image in images.items():
            for container in _matching_containers(document, item, name):
                container["image"] = image
        return document

    return edit, objects


def amounts_in(call: KubectlCall, flag: str) -> dict[str, str]:
    """Parse a flag such as --requests=cpu=2,memory=4Gi; empty if the command lacks it."""
    text = call.flag_text(flag)
    if not text:
        return {}
    pairs = (part.partition("=") for part in text.split(","))
    amounts = {name: amount for name, _, amount in pairs}
    if not all(name and is_quantity(amount) for name, amount in amounts.items()):
        raise UnreadableError(f"--{flag} must be like cpu=500m,memory=2Gi")
    return amounts


def set_resources(call: KubectlCall) -> ParsedEdit:
    """Read `kubectl set resources`."""
    resources = {}
    for field in ("requests", "limits"):
        if amounts := amounts_in(call, field):
            resources[field] = amounts
    if not resources:
        raise UnreadableError("kubectl set resources needs --requests or --limits")

    def edit(document: Value, item: Object, server: Server) -> Any:
        for container in _matching_containers(document, item, call.flag_text("containers", "*")):
            container["resources"] = _merge_into(resources, container["resources"])
        return document

    return edit, call.arguments


def set_env(call: KubectlCall) -> ParsedEdit:
    """Read `kubectl set env`."""
    objects, pairs = _split_objects_and_pairs(call)
    values = _parse_assignments((*call.flags.get("env", ()), *pairs))

    def edit(document: Value, item: Object, server: Server) -> Any:
        # A snapshot file has no variables, so it is not known whether a removal changes anything.
        if None in values.values() and server.known_fields_of(item) is not Knowledge.WHOLE:
            raise UndecidedError(
                f"the variables of {ObjectName.of(item)} were not read",
                DoubtCode.NOT_READ,
                subject=Uncertainty.UNREAD_FIELD.of(ObjectName.of(item), "env"),
            )
        try:
            containers = _matching_containers(document, item, call.flag_text("containers", "*"))
        except RefusedError as error:  # unlike `set image` and `set resources`, this verb succeeds
            raise NothingToEditError(error.message) from None
        for container in containers:
            container["env"] = _with_variables(container.get("env") or (), values)
        return document

    return edit, objects


def _with_variables(stored: Sequence[Any], values: Mapping[str, str | None]) -> list[Any]:
    """Return a container's `env` with these values set. A value of None removes its variable."""
    by_name = {str(value_at(variable, "name")): variable for variable in stored}
    for name, value in values.items():
        if value is None:
            by_name.pop(name, None)
        else:
            by_name[name] = {"name": name, "value": value}
    return list(by_name.values())


def set_service_account(call: KubectlCall) -> ParsedEdit:
    """Read `kubectl set serviceaccount`."""
    if not call.arguments:
        raise UnreadableError("kubectl set serviceaccount needs the name of one")

    def edit(document: Value, item: Object, server: Server) -> Any:
        if (spec := pod_spec_in(document)) is None:
            raise _refusal(item, "has no pods", subject=Objection.WRONG_KIND.of())
        spec["serviceAccountName"] = spec["serviceAccount"] = call.arguments[-1]
        return document

    return edit, call.arguments[:-1]


def _require_rollout_support(
    item: Object, verb: str, kinds: Sequence[str] = _KINDS_WITH_REVISIONS
) -> Workload:
    """Return `item` as a workload, or raise if a verb of `kubectl rollout` would refuse it."""
    if not isinstance(item, Workload) or item.kind_name not in kinds:
        raise _refusal(item, f"does not support {verb}", subject=Objection.WRONG_KIND.of())
    if item.paused and verb != "rollout resume":
        raise _refusal(item, "is paused", subject=Objection.PAUSED.of())
    return item


def restart(call: KubectlCall) -> ParsedEdit:
    """Read `kubectl rollout restart`."""

    def edit(document: Value, item: Object, server: Server) -> Any:
        workload = _require_rollout_support(item, call.verb)
        return _restarted(document, next_restart_time(workload.template))

    return edit, call.arguments


def _restarted(document: Value, time: str) -> RolloutEdit:
    """Return a workload with the restart annotation in its pod template, so that it rolls out."""
    template = {"metadata": {"annotations": {RESTARTED_AT: time}}}
    restarted = _merge_into({"spec": {"template": template}}, document)
    return RolloutEdit(restarted, RolloutIntent(is_restart=True))


def pause(call: KubectlCall) -> ParsedEdit:
    """Read `kubectl rollout pause` or `kubectl rollout resume`."""
    pauses = call.verb == "rollout pause"

    def edit(document: Value, item: Object, server: Server) -> Any:
        workload = _require_rollout_support(item, call.verb, _PAUSABLE_KINDS)
        # Pausing a paused workload is refused above, so this only applies to `rollout resume`.
        if workload.paused == pauses:
            raise _refusal(item, "is not paused", subject=Objection.NOT_PAUSED.of())
        return _merge_into({"spec": {"paused": pauses}}, document)

    return edit, call.arguments


def undo(call: KubectlCall) -> ParsedEdit:
    """Read `kubectl rollout undo`."""
    requested = call.flag_number("to-revision", 0)

    def edit(document: Value, item: Object, server: Server) -> Any:
        workload = _require_rollout_support(item, call.verb)
        templates = server.revisions.templates_by_revision(workload)
        previous = max(sorted(templates)[:-1], default=-1)  # -1 if there is no earlier revision
        number = requested or previous  # to kubectl, 0 means the previous revision
        # The input may lack all revisions, or have the wanted one without its pod spec.
        wanted = templates[number].values if number in templates else document
        kind = ReplicaSet if workload.uses_replica_sets else ControllerRevision
        may_be_unread = number not in templates and not server.initial.was_read(kind)
        if not templates or may_be_unread or not value_at(wanted, "spec"):
            raise UndecidedError(
                f"the revisions of {ObjectName.of(item)} were not read",
                DoubtCode.NOT_READ,
                subject=Uncertainty.REVISIONS.of(ObjectName.of(item)),
            )
        if number not in templates:
            raise _refusal(
                item,
                f"has no revision {requested}" if requested else "has no earlier revision",
                subject=Objection.NO_REVISION.of(requested),
            )
        limit = value_at(document, "spec.revisionHistoryLimit")
        newer_revisions = sum(other > number for other in templates)
        is_expired = isinstance(limit, int) and newer_revisions > limit
        if is_expired and not server.revisions.is_in_use(
            workload, templates[number], server.snapshot
        ):
            raise UndecidedError(
                f"{ObjectName.of(item)} may not roll back: "
                f"its revisionHistoryLimit of {limit} may have deleted revision {number}",
                subject=Uncertainty.EXPIRED_REVISION.of(ObjectName.of(item), limit, number),
            )
        if number == max(templates):  # that is the current revision
            return document
        looks_equal = templates[number].is_same_as(document["spec"]["template"])
        document["spec"]["template"] = wanted
        if looks_equal:
            # Two revisions always differ, here in fields that were not read. So force a rollout.
            return _restarted(document, f"revision {number}")
        return RolloutEdit(document, RolloutIntent(revision=templates[number].revision))

    return edit, call.arguments
