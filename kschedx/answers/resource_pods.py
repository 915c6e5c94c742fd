"""Finds the custom resource that a user names, such as "cluster/pg", and its pods.

The resource itself need not be in the snapshot, because its pods' owner references name it.
"""

from collections.abc import Mapping, Sequence

from kschedx.base.errors import KschedxError
from kschedx.base.record import Record, replace
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.base.words import join_names
from kschedx.diagnosis.explain.evidence import Subject
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.pod import Pod
from kschedx.model.api.release import Release
from kschedx.model.cluster.operators import Operated, operator_of, operators_of_pod, pause_of
from kschedx.model.cluster.owners import owners_of
from kschedx.model.cluster.ownership import Owner, controller_chain
from kschedx.model.cluster.pod_creation import NotCreated
from kschedx.model.cluster.workload import state_of_pods, workload_state
from kschedx.model.snapshot.kinds import OPERATED, WORKLOADS, find_kind, kind_of
from kschedx.model.snapshot.snapshot import Snapshot

_Found = Mapping[tuple[str, Operated], Sequence[Pod]]


class ResourcePods(Record):
    """An operator's custom resource and the pods that belong to it."""

    owner: Operated
    namespace: str
    pods: Sequence[Pod]

    def subject(self, snapshot: Snapshot, server: Release) -> Subject:
        """Count the pods. The resource and its workloads tell how many are missing, and why."""
        owner = self.owner
        namespace = self.namespace
        living = [pod for pod in self.pods if not pod.terminal and not pod.terminating]
        owned = {
            (item.kind, item.name): item
            for kind in WORKLOADS
            for item in snapshot.all(kind).values()
            if item.namespace == namespace and operator_of(item) == owner
        }
        owned |= {
            (w.kind, w.name): w for pod in living for w in controller_chain(pod, snapshot)[-1:]
        }
        parts = [
            workload_state(snapshot, w, server) for w in owned.values() if not w.runs_to_completion
        ]
        lacking = self._lacking(snapshot, living)
        state = state_of_pods(Owner(owner.kind, namespace, owner.name), living, parts, lacking)
        pause = pause_of(owner, namespace, snapshot)
        if pause and (state.missing or not living) and not state.not_created:
            item = snapshot.custom_resource(owner.group, owner.kind, namespace, owner.name)
            state_text = (
                f"it is {item.paused_as}" if item is not None and item.pause == pause else pause
            )
            state = replace(state, not_created=(NotCreated("paused", state_text),))
        elif pause:
            state = replace(state, remark=f"{pause}, so changes are not rolled out.")
        found = self.item(snapshot)
        is_global = found.namespace != namespace  # such an object is stored under "default"
        return Subject(found, self.pods, replace(state, namespace="") if is_global else state)

    def item(self, snapshot: Snapshot) -> OtherObject:
        """Return the resource with its status; one without a status if it was not read."""
        name = OtherObject.name_of(f"{self.owner.group}/", self.owner.kind, self.owner.name)
        keys = (f"{namespace}/{name}" for namespace in (self.namespace, "default"))
        read = filter(None, (snapshot.get(OtherObject, key) for key in keys))
        return next(read, OtherObject(metadata=ObjectMeta(name, self.namespace)))

    def _lacking(self, snapshot: Snapshot, living: Sequence[Pod]) -> int:
        """Return how many more pods the resource asks for, if its kind keeps them running."""
        from kschedx.changes.deploy.operated.pod_sets import pod_sets_of, resources_in, whole_of

        owner = self.owner
        kind = kind_of(f"{owner.group}/", owner.kind)
        if kind is None or not kind.listed or not snapshot.read(Pod, self.namespace):
            return 0
        resources = [
            item
            for item in resources_in(snapshot)
            if item.namespace == self.namespace
            and owner in (whole_of(item), Operated(item.group, item.kind, item.name))
        ]
        sets = pod_sets_of(resources, whole_of(resources[0])) if resources else ()
        return sum(pod_set.replicas for pod_set in sets) - len(living)


def find_resource(snapshot: Snapshot, target: str, namespace: str | None) -> ResourcePods | None:
    """Find the custom resource named "KIND/NAME" or "KIND/NAMESPACE/NAME".

    Return None if the target means something else. Raises KschedxError if several resources match,
    or if the kind is an operator's and none does.
    """
    word, *rest = target.split("/")
    kind = find_kind(word)
    if len(rest) not in (1, 2) or not all(rest) or snapshot.get(Pod, target) is not None:
        return None
    if kind is not None and kind not in OPERATED and (not kind.custom or snapshot.all(kind.type)):
        return None
    name = rest[-1]
    namespace = rest[0] if rest[1:] else namespace
    words = [word, *([kind.resource] if kind is not None and word.lower() in kind.short else [])]
    resources = _resources(snapshot).items()
    of_kind = {key: pods for key, pods in resources if any(map(key[1].is_called, words))}
    keys = sorted(
        (key for key in of_kind if key[1].name == name and namespace in (None, key[0])),
        key=lambda key: (key[0], key[1].group),
    )
    keys = [key for key in keys if key[0] == snapshot.context_namespace] or keys
    if len(keys) > 1:
        raise _ambiguous(keys)
    if keys:
        return ResourcePods(keys[0][1], keys[0][0], of_kind[keys[0]])
    is_namespace = any(pod.namespace == word for pod in snapshot.all(Pod).values())
    if (is_namespace and not rest[1:]) or not (of_kind or kind in OPERATED):
        return None
    raise _not_found(snapshot, of_kind, word, name, namespace)


def _resources(snapshot: Snapshot) -> _Found:
    """Return the pods of every custom resource that is stored or owns something, by namespace."""
    found: dict[tuple[str, Operated], list[Pod]] = {}
    for kind in OPERATED:
        for stored in snapshot.all(kind.type).values():
            found[stored.namespace, Operated(kind.groups[0], kind.kind, stored.name)] = []
    for item in (workload for kind in WORKLOADS for workload in snapshot.all(kind).values()):
        if owner := operator_of(item):
            found[item.namespace, owner] = []
    for pod in snapshot.all(Pod).values():
        above = owners_of(pod, snapshot) if snapshot.all(OtherObject) else ()
        custom = (Operated(*item.identity) for item in above if isinstance(item, OtherObject))
        for owner in dict.fromkeys((*operators_of_pod(pod, snapshot), *custom)):
            found.setdefault((pod.namespace, owner), []).append(pod)
    known = {owner for _, owner in found}
    for other in snapshot.all(OtherObject).values():
        if other.namespace != "default" or Operated(*other.identity) not in known:
            found.setdefault((other.namespace, Operated(*other.identity)), [])
    return found


def _ambiguous(keys: Sequence[tuple[str, Operated]]) -> KschedxError:
    namespace, first = keys[0]
    if all(owner == first for _, owner in keys):
        names = [f"{its_namespace}/{first.name}" for its_namespace, _ in keys]
        hint = f"-n {namespace}"
    else:
        names = [
            f"{owner.kind}.{owner.group} {its_namespace}/{owner.name}"
            for its_namespace, owner in keys
        ]
        hint = f"{first.kind.lower()}.{first.group}/{namespace}/{first.name}"
    message = f"{len(keys)} resources are named {first.name}: {join_names(names)}"
    return KschedxError("ambiguous-workload", message, hint=f"choose one: {hint}")


def _not_found(
    snapshot: Snapshot, of_kind: _Found, word: str, name: str, namespace: str | None
) -> KschedxError:
    kind = find_kind(word)
    asked = f"{namespace}/{name}" if namespace else name
    keys = {owner.name: f"{word}/{its_namespace}/{owner.name}" for its_namespace, owner in of_kind}
    hint = did_you_mean([keys[close] for close in closest_names(name, keys)]) or None
    shown = kind.kind if kind is not None else next(owner.kind for _, owner in of_kind)
    if kind is not None and snapshot.read(kind.type):
        return KschedxError("no-such-workload", f"no {shown} {asked}", hint=hint)
    message = f"no pod belongs to {shown} {asked}, and the resource itself was not read"
    return KschedxError(
        "no-such-workload", message, hint=hint or "kschedx why lists all Pending pods"
    )
