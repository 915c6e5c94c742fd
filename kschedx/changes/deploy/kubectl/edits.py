"""What each kubectl verb that edits an object does to it.

Each function here reads a command, and returns its edit and the arguments that name the objects.

Upstream: kubectl pkg/cmd/{annotate,drain,label,patch,rollout,scale,set,taint} (v0.35.4).
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from fnmatch import fnmatchcase
from typing import Any, Final

from kschedx.changes.deploy.errors import UndecidedError, UnreadableError
from kschedx.changes.deploy.kubectl.flags import KubectlCall
from kschedx.changes.verdicts.risk import DoubtCode
from kschedx.model.api.label_syntax import is_label, label_key_error
from kschedx.model.api.meta import Object
from kschedx.model.api.node import NO_EXECUTE, NO_SCHEDULE, PREFER_NO_SCHEDULE, Node
from kschedx.model.api.quantity import is_quantity
from kschedx.model.api.schema import Value
from kschedx.model.api.workloads.workload import RESTART_ANNOTATION, Scalable, Workload
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.admission.stored_template import changed_fields
from kschedx.model.snapshot.custom_resources import value_at
from kschedx.model.snapshot.files.convert import is_read
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.replay.apiserver.documents import containers_in, pod_spec_in
from kschedx.replay.apiserver.errors import RefusedError
from kschedx.replay.apiserver.patches import (
    PatchError,
    json_patched,
    merge_patched,
    strategically_patched,
)
from kschedx.replay.apiserver.server import Server
from kschedx.replay.apiserver.write import schema_in

Edit = Callable[[Value, Object, Server], Any]
"""A function that returns the new version of an object, and may change the copy that it gets.

It raises RefusedError or UndecidedError.
"""
Edited = tuple[Edit, Sequence[str]]

_WITH_REVISIONS: Final = ("DaemonSet", "Deployment", "StatefulSet")
_EFFECTS: Final = (NO_SCHEDULE, PREFER_NO_SCHEDULE, NO_EXECUTE)
_PAUSABLE: Final = ("Deployment",)
_PATCH_TYPES: Final = ("strategic", "merge", "json")


def _merging(patch: Any, document: Value) -> Any:
    return merge_patched(document, patch)


def _refused(item: Object, predicate: str, hint: str | None = None) -> RefusedError:
    return RefusedError(f"{ObjectName.of(item)} {predicate}", hint)


def _objects_and_pairs(call: KubectlCall) -> tuple[Sequence[str], Sequence[str]]:
    """Split the arguments before the first that is KEY=VALUE or KEY-."""
    words = call.arguments
    is_pair = ["=" in word[1:] or (word.endswith("-") and word != "-") for word in words]
    first = is_pair.index(True) if any(is_pair) else len(words)
    if not all(is_pair[first:]):
        raise UnreadableError("all objects must come before the first KEY=VALUE")
    return words[:first], words[first:]


def _assignments(pairs: Sequence[str]) -> dict[str, str | None]:
    """Read KEY=VALUE and KEY-, which removes the key."""
    if not pairs:
        raise UnreadableError("the command needs at least one KEY=VALUE")
    values: dict[str, str | None] = {}
    for pair in pairs:
        key, equals, value = pair.partition("=")
        key = key if equals else key.removesuffix("-")
        if key in values and (values[key] is None) == bool(equals):
            raise UnreadableError("one command cannot both set and remove a key")
        values[key] = value if equals else None
    return values


def scale(call: KubectlCall) -> Edited:
    """Read `kubectl scale`."""
    replicas = call.number("replicas", -1)
    expected = call.number("current-replicas", -1)
    if replicas < 0:
        raise UnreadableError("kubectl scale needs --replicas with a number of at least 0")

    def edit(document: Value, item: Object, server: Server) -> Any:
        if not isinstance(item, Scalable):
            raise _refused(item, "cannot be scaled")
        if expected not in (-1, item.replicas):
            raise _refused(item, f"has {item.replicas} replicas, and not {expected}")
        return _merging({"spec": {"replicas": replicas}}, document)

    return edit, call.arguments


def mark(call: KubectlCall) -> Edited:
    """Read `kubectl label` or `kubectl annotate`."""
    objects, pairs = _objects_and_pairs(call)
    values = _assignments(pairs)
    overwrites = call.is_set("overwrite")
    field = "labels" if call.verb == "label" else "annotations"
    if any(label_key_error(key) for key, value in values.items() if value is not None):
        raise UnreadableError("a key may have only letters, digits, -, _ and . after its prefix")

    def edit(document: Value, item: Object, server: Server) -> Any:
        stored = getattr(item.metadata, field)
        for key, value in values.items():
            if value is not None and stored.get(key, value) != value and not overwrites:
                raise _refused(item, f"has a value for {key} already", "add --overwrite")
        return _merging({"metadata": {field: values}}, document)

    return edit, objects


def marked_keys(call: KubectlCall) -> list[str]:
    """Return the keys that `kubectl label` or `kubectl annotate` writes or removes."""
    return list(_assignments(_objects_and_pairs(call)[1]))


def cordon(call: KubectlCall) -> Edited:
    """Read `kubectl cordon` or `kubectl uncordon`."""

    def edit(document: Value, item: Object, server: Server) -> Any:
        if not isinstance(item, Node):
            raise _refused(item, "is no node")
        return _merging({"spec": {"unschedulable": call.verb != "uncordon"}}, document)

    return edit, node_words(call)


def node_words(call: KubectlCall) -> Sequence[str]:
    """Return the arguments of a verb for nodes, with the kind that it implies."""
    words = call.arguments
    return words if any("/" in word for word in words) else ("nodes", *words)


def taint(call: KubectlCall) -> Edited:
    """Read `kubectl taint`."""
    is_taint = [bool({"=", ":"} & set(word)) or word.endswith("-") for word in call.arguments]
    if not any(is_taint):
        raise UnreadableError("kubectl taint needs a taint, such as KEY=VALUE:NoSchedule")
    first = is_taint.index(True)
    overwrites = call.is_set("overwrite")
    if any("/" in word for word in call.arguments[:first]):
        raise UnreadableError("kubectl taint does not take KIND/NAME", "write: taint nodes NAME")
    added = [_taint(word) for word in call.arguments[first:] if not word.endswith("-")]
    removed = [_taint(word) for word in call.arguments[first:] if word.endswith("-")]
    if any(_is_meant(gone, new) for gone in removed for new in added):
        raise UnreadableError("one command cannot both add and remove a taint")

    def edit(document: Value, item: Object, server: Server) -> Any:
        if not isinstance(item, Node):
            raise _refused(item, "is no node")
        stored = document["spec"].get("taints", [])
        kept = [old for old in stored if not any(_is_meant(new, old) for new in added)]
        if kept != stored and not overwrites:
            raise _refused(item, "has a taint with that key and effect already", "add --overwrite")
        for gone in removed:
            if not any(_is_meant(gone, old) for old in kept):
                raise _refused(item, f"has no taint {gone['key']}")
            kept = [old for old in kept if not _is_meant(gone, old)]
        return _merging({"spec": {"taints": [*added, *kept]}}, document)

    return edit, call.arguments[:first]


def _taint(word: str) -> Value:
    pair, _, effect = word.removesuffix("-").partition(":")
    key, equals, value = pair.partition("=")
    is_any_effect = word.endswith("-") and ":" not in word and not equals
    if not is_label(key, value) or not (effect in _EFFECTS or is_any_effect):
        raise UnreadableError(
            f"write a taint as KEY=VALUE:EFFECT, with one of {', '.join(_EFFECTS)}"
        )
    return {"key": key, "value": value, "effect": effect}


def _is_meant(stated: Value, stored: Value) -> bool:
    return stated["key"] == stored.get("key") and stated["effect"] in ("", stored.get("effect"))


def patch(call: KubectlCall, body: Any) -> Edited:
    """Read `kubectl patch`, whose patch is `body`."""
    kind = call.text("type", "strategic").lower()
    if kind not in _PATCH_TYPES or not isinstance(body, list if kind == "json" else dict):
        problem = "a patch must be an object, or with --type=json a list"
        raise UnreadableError(problem if kind in _PATCH_TYPES else "--type has an unknown value")

    def edit(document: Value, item: Object, server: Server) -> Any:
        if kind == "strategic" and BY_TYPE[type(item)].custom:
            raise _refused(item, "takes no strategic patch", "add --type=merge")
        try:
            if kind == "strategic":
                return strategically_patched(document, body, schema_in(document))
            if isinstance(body, list):
                return json_patched(document, body)
            return _merging(body, document)
        except PatchError as error:
            if not (server.is_whole(item) or is_read(type(item), error.pointer)):
                why = f"{error.pointer} of {ObjectName.of(item)} was not read"
                raise UndecidedError(why, DoubtCode.NOT_READ) from None
            raise _refused(item, f"cannot be patched: {error}") from None

    return edit, call.arguments


def _containers(document: Value, item: Object, pattern: str) -> list[Value]:
    every = containers_in(document)
    chosen = [each for each in every if fnmatchcase(str(each.get("name")), pattern)]
    if not chosen:
        names = ", ".join(str(each.get("name")) for each in every)
        raise _refused(item, f"has no container {pattern}", names and f"containers: {names}")
    return chosen


def set_image(call: KubectlCall) -> Edited:
    """Read `kubectl set image`."""
    objects, pairs = _objects_and_pairs(call)
    images = _assignments(pairs)
    if not all(images.values()):
        raise UnreadableError("write each image as CONTAINER=IMAGE")

    def edit(document: Value, item: Object, server: Server) -> Any:
        for name, image in images.items():
            for container in _containers(document, item, name):
                container["image"] = image
        return document

    return edit, objects


def amounts_in(call: KubectlCall, flag: str) -> dict[str, str]:
    """Read a flag such as --requests=cpu=2,memory=4Gi."""
    pairs = (part.partition("=") for part in call.text(flag).split(",") if call.text(flag))
    amounts = {name: amount for name, _, amount in pairs}
    if not all(name and is_quantity(amount) for name, amount in amounts.items()):
        raise UnreadableError(f"--{flag} must be like cpu=500m,memory=2Gi")
    return amounts


def set_resources(call: KubectlCall) -> Edited:
    """Read `kubectl set resources`."""
    sides = {side: found for side in ("requests", "limits") if (found := amounts_in(call, side))}
    if not sides:
        raise UnreadableError("kubectl set resources needs --requests or --limits")

    def edit(document: Value, item: Object, server: Server) -> Any:
        for container in _containers(document, item, call.text("containers", "*")):
            container["resources"] = _merging(sides, container["resources"])
        return document

    return edit, call.arguments


def set_env(call: KubectlCall) -> Edited:
    """Read `kubectl set env`."""
    objects, pairs = _objects_and_pairs(call)
    values = _assignments((*call.flags.get("env", ()), *pairs))

    def edit(document: Value, item: Object, server: Server) -> Any:
        if None in values.values() and not server.is_whole(item):
            raise UndecidedError(
                f"the variables of {ObjectName.of(item)} were not read", DoubtCode.NOT_READ
            )
        for container in _containers(document, item, call.text("containers", "*")):
            container["env"] = list(_with_variables(container.get("env") or (), values))
        return document

    return edit, objects


def _with_variables(stored: Sequence[Any], values: Mapping[str, str | None]) -> Iterator[Any]:
    by_name = {str(value_at(each, "name")): each for each in stored}
    by_name |= {name: {"name": name, "value": value} for name, value in values.items()}
    return (each for name, each in by_name.items() if values.get(name, "") is not None)


def set_service_account(call: KubectlCall) -> Edited:
    """Read `kubectl set serviceaccount`."""
    if not call.arguments:
        raise UnreadableError("kubectl set serviceaccount needs the name of one")

    def edit(document: Value, item: Object, server: Server) -> Any:
        if (spec := pod_spec_in(document)) is None:
            raise _refused(item, "has no pods")
        spec["serviceAccountName"] = spec["serviceAccount"] = call.arguments[-1]
        return document

    return edit, call.arguments[:-1]


def _rolled_out(item: Object, verb: str, kinds: Sequence[str] = _WITH_REVISIONS) -> Workload:
    if not isinstance(item, Workload) or item.kind_name not in kinds:
        raise _refused(item, f"does not support {verb}")
    if item.paused and verb != "rollout resume":
        raise _refused(item, "is paused")
    return item


def restart(call: KubectlCall) -> Edited:
    """Read `kubectl rollout restart`."""

    def edit(document: Value, item: Object, server: Server) -> Any:
        annotations = _rolled_out(item, call.verb).template.metadata.annotations
        return _marked(document, annotations.get(RESTART_ANNOTATION, "") + "true")

    return edit, call.arguments


def _marked(document: Value, mark: str) -> Any:
    template = {"metadata": {"annotations": {RESTART_ANNOTATION: mark}}}
    return _merging({"spec": {"template": template}}, document)


def pause(call: KubectlCall) -> Edited:
    """Read `kubectl rollout pause` or `kubectl rollout resume`."""
    pauses = call.verb == "rollout pause"

    def edit(document: Value, item: Object, server: Server) -> Any:
        if _rolled_out(item, call.verb, _PAUSABLE).paused == pauses:
            raise _refused(item, "is not paused")
        return _merging({"spec": {"paused": pauses}}, document)

    return edit, call.arguments


def undo(call: KubectlCall) -> Edited:
    """Read `kubectl rollout undo`."""
    wanted = call.number("to-revision", 0)

    def edit(document: Value, item: Object, server: Server) -> Any:
        revisions = server.revisions.of(_rolled_out(item, call.verb))
        number = wanted or max(sorted(revisions)[:-1], default=-1)
        if not revisions or not value_at(revisions.get(number, document), "spec"):
            raise UndecidedError(
                f"the revisions of {ObjectName.of(item)} were not read", DoubtCode.NOT_READ
            )
        if number not in revisions:
            raise _refused(
                item, f"has no revision {wanted}" if wanted else "has no earlier revision"
            )
        limit = value_at(document, "spec.revisionHistoryLimit")
        if isinstance(limit, int) and sum(each > number for each in revisions) > limit:
            why = f"its revisionHistoryLimit of {limit} may have deleted revision {number}"
            raise UndecidedError(f"{ObjectName.of(item)} may not roll back: {why}")
        if number == max(revisions):
            return document
        looks_equal = not changed_fields(document["spec"]["template"], revisions[number])
        document["spec"]["template"] = revisions[number]
        # The two differ in fields that were not read.
        return _marked(document, f"revision {number}") if looks_equal else document

    return edit, call.arguments
