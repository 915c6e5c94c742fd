"""Finds the pod, workload or node that the user names; suggests similar names if there is none."""

from collections.abc import Collection, Iterable, Sequence
from typing import Final, TypeVar

from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.similar import closest_names, did_you_mean
from kschedx.base.words import MAX_NAMES_LISTED, format_count, join_names
from kschedx.model.api.core import Namespace
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.optional import POD_GROUP, QUEUE, VOLCANO_JOB
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.names import short_node_names
from kschedx.model.cluster.ownership import pods_of
from kschedx.model.cluster.pod_workload import workload_kind_and_name
from kschedx.model.cluster.printed_commands import kschedx
from kschedx.model.cluster.workload_progress import added_manifest
from kschedx.model.snapshot.bare_names import (
    BARE_KINDS,
    KindGroups,
    full_name,
    full_names,
    matches_by_name,
)
from kschedx.model.snapshot.kinds import (
    ALL,
    BY_TYPE,
    OPERATED,
    WORKLOAD_WORDS,
    WORKLOADS,
    Kind,
    find_kind,
    parse_kind,
)
from kschedx.model.snapshot.snapshot import Snapshot, key_of

_FETCH_COMMAND: Final = "kubectl get pods,nodes -A -o json > FILE"

GROUP_KINDS: Final = (POD_GROUP, QUEUE, VOLCANO_JOB)
"""The object kinds that the `why` command explains as a whole, not pod by pod."""
_TARGETS: Final = (Pod, *WORKLOADS, *GROUP_KINDS)

Item = TypeVar("Item", bound=Object)


def find_target(
    snapshot: Snapshot, target: str, namespace: str | None, more_kinds: Sequence[str] = ()
) -> Pod | Workload:
    """Find the pod or workload named "POD", "NAMESPACE/POD", "KIND/NAME" or "KIND/NAMESPACE/NAME".

    A workload needs no kind if no pod has its name. Without a namespace, all namespaces are
    searched. Raises KschedxError unless exactly one object matches. Its hint also lists
    `more_kinds`, which the command accepts besides workloads.
    """
    if not all(target.split("/")):
        raise UsageError(
            "not-a-name",
            f"{target!r} is not a valid name",
            hint="POD, NAMESPACE/POD or KIND/NAME, such as prod/api-7 or deploy/web",
        )
    target = with_kind(snapshot, target, namespace, [WORKLOADS])
    others = BARE_KINDS if more_kinds else [WORKLOADS]
    first, slash, rest = target.partition("/")
    if not slash:
        return _find_pod(snapshot, target, namespace, others)
    kind = kind_meant(snapshot, target, namespace)
    if kind is not None:
        inner, slash, name = rest.partition("/")
        return find_of_kind(
            snapshot, kind, name or inner, inner if slash else namespace, more_kinds
        )
    if "/" in rest:
        parse_kind(first)  # raises: only a kind can come before a namespace
    namespaces = sorted({pod.namespace for pod in snapshot.all(Pod).values()})
    if first not in namespaces:
        hint = _suggestion(first, namespaces, "namespaces with pods")
        if similar := _similar(snapshot, rest, namespace, others):
            hint = did_you_mean(similar)
        elif more_kinds and not closest_names(first, namespaces):
            hint = f"{hint}; kinds: {_kind_words(more_kinds)}"
        raise KschedxError(
            "no-such-pod",
            f"no pod {target}: {first} is neither a kind that was read nor a namespace with pods",
            hint=hint,
        )
    if namespace not in (None, first):
        raise UsageError(
            "options-contradict",
            f"{target} is in namespace {first}, not in {namespace}",
            hint="leave out -n, or the namespace before the slash",
        )
    return _find_pod(snapshot, rest, first, others)


def with_kind(snapshot: Snapshot, target: str, namespace: str | None, kinds: KindGroups) -> str:
    """Add the kind to a name that no pod has. Raises KschedxError if several objects have it."""
    names = full_names(snapshot, target, namespace, kinds)
    if len(names) > 1:
        problem = f"{len(names)} workloads are named {target}: {join_names(names)}"
        raise KschedxError("ambiguous-workload", problem, hint=f"choose one: {names[0]}")
    return names[0] if names else target


def means_all_pods(snapshot: Snapshot, target: str, namespace: str | None) -> bool:
    """Return whether the target is a word such as "pods", and nothing has that name."""
    pods = snapshot.all(Pod).values()
    return find_kind(target) is BY_TYPE[Pod] and not (
        matches_by_name(snapshot, pods, target, namespace)
        or full_names(snapshot, target, namespace, BARE_KINDS)
    )


def _kind_words(more: Sequence[str]) -> str:
    *words, last = (*(word for word in WORKLOAD_WORDS if not parse_kind(word).custom), *more)
    return f"{', '.join(words)} and {last}"


def may_name_group(snapshot: Snapshot, target: str | None) -> bool:
    """Return False if the target can be neither an object of Volcano nor a pod in a PodGroup."""
    kind = find_kind((target or "").partition("/")[0])
    has_objects = any(snapshot.all(each.if_loaded) for each in GROUP_KINDS)
    return has_objects or (kind is not None and kind.source in GROUP_KINDS)


def kind_meant(snapshot: Snapshot, target: str, namespace: str | None) -> Kind | None:
    """Return the object kind that `target` names, such as Deployment for "deploy/web".

    Return None if it names no kind. "jobs/x" could mean the Job x, or the pod x in the namespace
    "jobs". If both exist, it means the Job. The user can name the pod with "pod/jobs/x".
    """
    word, _, name = target.partition("/")
    kind = find_kind(word) if name else None
    if kind is not None and "." not in word:
        kind = _kind_in_any_group(snapshot, kind, name, namespace)
    if kind is None or "/" in name or namespace not in (None, word):
        return kind
    objects = snapshot.all(kind.type).values() if kind.source in _TARGETS else ()
    if any(item.name == name for item in objects):
        return kind
    pods = snapshot.all(Pod)
    is_namespace = target in pods or (
        not objects and any(p.namespace == word for p in pods.values())
    )
    return None if is_namespace else kind


def _kind_in_any_group(snapshot: Snapshot, kind: Kind, key: str, namespace: str | None) -> Kind:
    """Return `kind`, unless only its namesake has the object, such as Volcano's Job for a Job."""
    inner, _, name = key.rpartition("/")
    namesakes = (k for k in ALL if k.kind == kind.name and k.source in _TARGETS)
    for each in (kind, *namesakes):
        if matches_by_name(snapshot, snapshot.all(each.type).values(), name, inner or namespace):
            return each
    return kind


def find_workload_without_pending_pod(
    snapshot: Snapshot, target: str, namespace: str | None
) -> Workload | None:
    """Return the workload that `target` names, if it has pods and none of them waits for a node."""
    if namespace is None and snapshot.get(Pod, target) is not None:
        return None
    if snapshot.has_what_if_changes:  # no event records whom the simulated pods have preempted
        return None
    item = find_target(snapshot, target, namespace)
    if isinstance(item, Pod):
        return None
    pods = pods_of(snapshot, item)
    waits = any(pod.pending and not pod.spec.node_name for pod in pods)
    return item if pods and not waits else None


def find_pod_named(snapshot: Snapshot, target: str, namespace: str | None) -> Pod:
    """Find the pod named "POD", "NAMESPACE/POD" or "pod/POD", or a workload's first that waits.

    Raises KschedxError if there is no such pod, or if the pod has ended.
    """
    by_key = snapshot.get(Pod, target) if namespace is None else None
    pod = by_key or find_target(snapshot, target, namespace)
    if not isinstance(pod, Pod):
        its_pods = sorted(
            pods_of(snapshot, pod), key=lambda each: (bool(each.spec.node_name), each.key)
        )
        if waiting := [each for each in its_pods if each.pending and not each.spec.node_name]:
            return waiting[0]
        example = f", such as {its_pods[0].key}" if its_pods else ""
        hint = f"name one of its pods{example}"
        if not its_pods:
            hint = (
                f"{kschedx('why', target, options=('-n', pod.namespace))} says why it has no pods"
            )
        if file := added_manifest(pod, (), snapshot):
            command = kschedx("check", file, options=("-n", pod.namespace))
            hint = f"{command} simulates its pods, and says whom they evict"
        raise UsageError("not-a-pod", f"{target} has no Pending pod", hint=hint)
    if pod.terminal:
        raise KschedxError(
            "pod-has-ended",
            f"pod {pod.key} has {pod.status.phase.lower()}: there is nothing left to schedule",
            hint=f"{kschedx('why', pod.key)} shows what happened to it",
        )
    return pod


def find_node(snapshot: Snapshot, name: str) -> Node:
    """Find a node by name. Raises KschedxError if there is none."""
    names = snapshot.all(Node)
    if name not in names:  # answers leave out a DNS suffix that the nodes share
        name = {short: full for full, short in short_node_names(names).items()}.get(name, name)
    if (node := names.get(name)) is None:
        hint = completions(name, names) or _suggestion(name, names, "nodes")
        raise KschedxError("no-such-node", f"no node {name}", hint=hint)
    return node


def completions(host: str, names: Iterable[str]) -> str:
    """Return a "did you mean" hint for a short host name; empty if no name matches.

    For example, the host "node-1" matches the name "node-1.example.com".
    """
    return did_you_mean([name for name in names if name.startswith(f"{host}.")])


def _find_pod(snapshot: Snapshot, name: str, namespace: str | None, others: KindGroups) -> Pod:
    """Find a pod. The hint of an error may also name objects of the `others` kinds."""
    pods = list(snapshot.all(Pod).values())
    if matches := matches_by_name(snapshot, pods, name, namespace):
        return _only_match(matches, "ambiguous-pod", "pods")
    if kind := find_kind(name):
        raise _kind_without_name(snapshot, name, kind, namespace, others)
    similar = _similar(snapshot, name, namespace, others)
    hint = "kschedx why without a name lists the Pending pods"
    if snapshot.redacted:
        hint = f"the names are redacted; {hint}"
    elif not pods:
        hint = _empty_snapshot_hint("pods")
    namespace = namespace or snapshot.only_namespace
    place = f" in namespace {namespace}" if namespace is not None else ""
    raise KschedxError("no-such-pod", f"no pod {name}{place}", hint=did_you_mean(similar) or hint)


def _kind_without_name(
    snapshot: Snapshot, word: str, kind: Kind, namespace: str | None, others: KindGroups
) -> KschedxError:
    """Return the error for a target such as "deploy". Its example has a Pending pod, if any has."""
    hint = "kschedx why without a name lists all Pending pods and stuck workloads"
    if kind.type is Pod or any(kind.type in group for group in others):
        pending = [pod for pod in snapshot.all(Pod).values() if pod.pending]
        waiting = {(pod.namespace, *workload_kind_and_name(pod, snapshot)) for pod in pending}
        items = pending if kind.type is Pod else snapshot.all(kind.type).values()
        near = [item for item in items if namespace in (None, item.namespace)]
        near.sort(key=lambda item: (item.namespace, kind.name, item.name) not in waiting)
        hint = f"name one, such as {full_name(near[0])}; {hint}" if near else hint
    return KschedxError("no-such-pod", f"{word} is a kind, and needs a name", hint=hint)


def _similar(snapshot: Snapshot, name: str, namespace: str | None, others: KindGroups) -> list[str]:
    """Return the pods and other objects that `name` may mean, as targets that work with this -n."""
    pods = list(snapshot.all(Pod).values())
    kinds = (kind for group in others for kind in group if kind is not Namespace)
    # A ReplicaSet's name is as near as that of its pods or its Deployment, and of less use.
    items = [i for kind in kinds for i in snapshot.all(kind).values() if not i.metadata.controller]
    near = [pod for pod in pods if namespace in (None, pod.namespace)] or pods
    found: list[Object] = [item for item in (*pods, *items) if item.name == name]
    if not found:
        found = _closest(name, [*near, *items], namespace)
        found += (pod for pod in near if pod.name.startswith(name))
    targets = (
        item.key
        if isinstance(item, Pod) and namespace in (None, item.namespace)
        else full_name(item)
        for item in found
    )
    return list(dict.fromkeys(targets))[:MAX_NAMES_LISTED]


def _closest(name: str, items: Iterable[Object], namespace: str | None) -> list[Object]:
    """Return the objects with similar names. Of those with one name, `namespace` has the best."""
    by_name = {item.name: item for item in sorted(items, key=lambda i: i.namespace == namespace)}
    return [by_name[each] for each in closest_names(name, by_name)]


def find_of_kind(
    snapshot: Snapshot, kind: Kind, name: str, namespace: str | None, more_kinds: Sequence[str] = ()
) -> Pod | Workload:
    """Find a pod or workload by kind and name. Raises KschedxError unless exactly one matches."""
    if kind.type is Pod:
        return _find_pod(snapshot, name, namespace, [WORKLOADS])
    if kind in OPERATED:
        hint = f"{kschedx('why', f'{kind.plural}.{kind.groups[0]}/{name}')} lists its Pending pods"
        raise UsageError("not-a-workload", f"name a pod of {kind.kind} {name}", hint=hint)
    if kind.type not in WORKLOADS:
        hint = f"these have: {_kind_words(more_kinds)}, such as deploy/web"
        if kind.name in ("ClusterQueue", "LocalQueue", "Queue"):
            hint = (
                f"{kschedx('queues')} shows each queue's quota, and how many workloads wait in it"
            )
        raise UsageError("not-a-workload", f"{kind.name} is not a kind that has pods", hint=hint)
    workload = find_named(snapshot, kind, name, namespace)
    assert isinstance(workload, Workload)
    return workload


def scaled_target(snapshot: Snapshot, target: str, namespace: str | None) -> str:
    """Replace the name of a HorizontalPodAutoscaler, such as "hpa/web", with that of its workload.

    Any other target stays as it is. Raises KschedxError unless exactly one autoscaler matches.
    """
    kind = kind_meant(snapshot, target, namespace)
    names = target.split("/")[1:]
    if kind is not BY_TYPE[HorizontalPodAutoscaler] or not all(names) or names[2:]:
        return target
    if snapshot.get(Pod, target) is not None:
        return target  # a namespace may be called "hpa"
    scaler = find_named(snapshot, kind, names[-1], names[0] if names[1:] else namespace)
    assert isinstance(scaler, HorizontalPodAutoscaler)
    reference = scaler.spec.scale_target_ref
    if not (reference.kind and reference.name):
        problem = f"{kind.name} {key_of(scaler)} has no scaleTargetRef"
        raise KschedxError(
            "no-such-workload", problem, hint="name the workload, such as deploy/web"
        )
    return f"{reference.kind.lower()}/{scaler.namespace}/{reference.name}"


def find_named(
    snapshot: Snapshot, kind: Kind, name: str, namespace: str | None, noun: str = ""
) -> Object:
    """Find an object by kind and name. Raises KschedxError unless exactly one matches.

    `noun` is the word for the kind in the error, if that is not its full name.
    """
    noun = noun or kind.name
    items = list(snapshot.all(kind.type).values())
    namespace = namespace if kind.namespaced else None
    if matches := matches_by_name(snapshot, items, name, namespace):
        return _only_match(matches, "ambiguous-workload", f"{noun}s")
    similar = [full_name(item) for item in _closest(name, items, namespace)]
    place = f"{namespace}/" if namespace is not None else ""
    if kind.name in snapshot.unread:
        problem = (
            f"{noun} {place}{name} is not known: listing {kind.plural} has failed or is forbidden"
        )
        raise KschedxError("no-such-workload", problem, hint="ask about one of its pods")
    if snapshot.only_namespace is not None and kind.namespaced and not place:
        place = f"{snapshot.only_namespace}/"
    hint = did_you_mean(similar) or _contents_hint(snapshot, kind, noun, len(items))
    if kind.type in WORKLOADS:  # it may be of another kind, such as OpenKruise's StatefulSet
        workloads = (item for each in WORKLOADS for item in snapshot.all(each).values())
        namesakes = matches_by_name(snapshot, workloads, name, namespace)
        hint = did_you_mean([full_name(item) for item in namesakes]) or hint
    for pod in () if items else snapshot.all(Pod).values():
        waits = pod.pending and namespace in (None, pod.namespace)
        if waits and workload_kind_and_name(pod, snapshot) == (kind.name, name):
            hint = f"ask about its Pending pod {pod.key}; {hint}"
            break
    raise KschedxError("no-such-workload", f"no {noun} {place}{name}", hint=hint)


def _only_match(matches: Sequence[Item], code: str, noun: str) -> Item:
    """Return the single match. If there are several, raise KschedxError with this code."""
    first = matches[0]
    if len(matches) > 1:
        keys = join_names([f"{item.namespace}/{item.name}" for item in matches])
        problem = f"{len(matches)} {noun} are named {first.name}: {keys}"
        raise KschedxError(code, problem, hint=f"choose one: -n {first.namespace}")
    return first


def _suggestion(word: str, names: Collection[str], noun: str) -> str:
    """Return a hint that lists similar names, or the first few names if none is similar."""
    if not names:
        return _empty_snapshot_hint(noun)
    similar = closest_names(word, names)
    return did_you_mean(similar) or f"{noun}: {join_names(list(names))}"


def _contents_hint(snapshot: Snapshot, kind: Kind, noun: str, count: int) -> str:
    if count:
        return f"no similar name among {format_count(count, noun)}"
    none = f"found no {noun}s"
    if snapshot.read(kind.type):
        return none
    return (  # the resource is one of ours, so nothing needs quotes
        f"{none}; to add them, run kubectl get {kind.resource} -A -o json > FILE, and read it with "
        "another -f FILE"
    )


def _empty_snapshot_hint(noun: str) -> str:
    return f"found no {noun}; to save them to a file: {_FETCH_COMMAND}"
