"""Finds the pod, workload or node that the user names on the command line.

That argument is called the *target*, such as "deploy/web" in `kschedx why deploy/web`. It is looked
up in a `Snapshot`: the objects that were read from a cluster or from files. Most of this module
builds the hint of the error for a target that matches nothing, such as "did you mean ...". Unless a
docstring says otherwise, `namespace` is the value of -n, or None without that option.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import Final

from kschedx.base.errors import KschedxError, UsageError
from kschedx.base.similar import closest_names, did_you_mean, is_nearly_equal
from kschedx.base.words import MAX_NAMES_LISTED, format_count, join_names
from kschedx.model.api.core import Namespace
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.meta import Object
from kschedx.model.api.node import Node
from kschedx.model.api.optional import POD_GROUP, QUEUE, VOLCANO_JOB
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.status.missing_facts import require_namespace_read
from kschedx.model.cluster.wording.names import short_node_names
from kschedx.model.cluster.wording.printed_commands import kschedx
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.cluster.workloads.pod_workload import workload_kind_and_name
from kschedx.model.cluster.workloads.workload_progress import added_manifest_file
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
    OPERATOR_KINDS,
    WORKLOAD_WORDS,
    WORKLOADS,
    Kind,
    find_kind,
    parse_kind,
)
from kschedx.model.snapshot.snapshot import Snapshot, key_of
lazy from kschedx.model.cluster.scheduling.pod_groups import pods_of_gang

_FETCH_COMMAND: Final = "kubectl get pods,nodes -A -o json > FILE"

GROUP_KINDS: Final = (POD_GROUP, QUEUE, VOLCANO_JOB)
"""The kinds of Volcano that the `why` command explains as a whole, not pod by pod."""
_GANG_KINDS: Final = (POD_GROUP, VOLCANO_JOB)
_TARGET_KINDS: Final = (Pod, *WORKLOADS, *GROUP_KINDS)


def find_target(
    snapshot: Snapshot, target: str, namespace: str | None, more_kinds: Sequence[str] = ()
) -> Pod | Workload:
    """Find the pod or workload named "POD", "NAMESPACE/POD", "KIND/NAME" or "KIND/NAMESPACE/NAME".

    A workload needs no kind if no pod has its name. Without a namespace, all namespaces are
    searched. Raises KschedxError unless exactly one object matches.

    `more_kinds` are words for the other kinds that the command accepts, such as "node". They only
    affect the hint of the error.
    """
    if not all(target.split("/")):
        raise UsageError(
            "not-a-name",
            f"{target!r} is not a valid name",
            hint="POD, NAMESPACE/POD or KIND/NAME, such as prod/api-7 or deploy/web",
        )
    target = complete_target_with_kind(snapshot, target, namespace, [WORKLOADS])
    hint_kinds = BARE_KINDS if more_kinds else [WORKLOADS]
    prefix, slash, rest = target.partition("/")
    if not slash:
        return _find_pod(snapshot, target, namespace, hint_kinds)

    kind = kind_named_in_target(snapshot, target, namespace)
    if kind is not None:
        if "/" in rest:  # KIND/NAMESPACE/NAME
            namespace, _, rest = rest.partition("/")
        return find_pod_or_workload_of_kind(snapshot, kind, rest, namespace, more_kinds)
    if "/" in rest:
        parse_kind(prefix)  # Raises an error, because only a kind can come before a namespace.

    # The target has the form NAMESPACE/POD.
    namespaces = sorted({pod.namespace for pod in snapshot.all(Pod).values()})
    if prefix not in namespaces:
        hint = _suggest_names(prefix, namespaces, "namespaces with pods")
        if similar := _find_similar_targets(snapshot, rest, namespace, hint_kinds):
            hint = did_you_mean(similar)
        elif more_kinds and not closest_names(prefix, namespaces):
            hint = f"{hint}; kinds: {_list_accepted_kinds(more_kinds)}"
        raise KschedxError(
            "no-such-pod",
            f"no pod {target}: {prefix} is neither a kind that was read nor a namespace with pods",
            hint=hint,
        )
    if namespace not in (None, prefix):
        raise UsageError(
            "options-contradict",
            f"{target} is in namespace {prefix}, not in {namespace}",
            hint="leave out -n, or the namespace before the slash",
        )
    return _find_pod(snapshot, rest, prefix, hint_kinds)


def complete_target_with_kind(
    snapshot: Snapshot, target: str, namespace: str | None, kinds: KindGroups
) -> str:
    """Complete a target without a kind, such as "web", to a name such as "deploy/shop/web".

    Return `target` unchanged if it means a pod, already has a kind, or matches no object of
    `kinds`. Raises KschedxError if several objects match.
    """
    names = full_names(snapshot, target, namespace, kinds)
    if len(names) > 1:
        problem = f"{len(names)} workloads are named {target}: {join_names(names)}"
        raise KschedxError("ambiguous-workload", problem, hint=f"choose one: {names[0]}")
    return names[0] if names else target


def means_all_pods(snapshot: Snapshot, target: str, namespace: str | None) -> bool:
    """Return whether the target is a word such as "pods", and no object has that word as name."""
    pods = snapshot.all(Pod).values()
    if find_kind(target) is not BY_TYPE[Pod]:
        return False
    if matches_by_name(snapshot, pods, target, namespace):
        return False
    return not full_names(snapshot, target, namespace, BARE_KINDS)


def _list_accepted_kinds(more_kinds: Sequence[str]) -> str:
    """Return the words for the built-in workload kinds and `more_kinds`, as "a, b and c"."""
    words = [word for word in WORKLOAD_WORDS if not parse_kind(word).is_custom]
    words.extend(more_kinds)
    return f"{', '.join(words[:-1])} and {words[-1]}"


def may_name_volcano_group(snapshot: Snapshot, target: str | None) -> bool:
    """Return whether the target may be one of Volcano's `GROUP_KINDS`, or a pod in a PodGroup.

    This is a cheap test that lets the caller skip importing the code for Volcano.
    """
    kind = find_kind((target or "").partition("/")[0])
    # These classes are imported on first use. `if_loaded` avoids triggering that import.
    has_group_objects = any(snapshot.all(group_kind.if_loaded) for group_kind in GROUP_KINDS)
    return has_group_objects or (kind is not None and kind.type_or_deferred in GROUP_KINDS)


def kind_named_in_target(snapshot: Snapshot, target: str, namespace: str | None) -> Kind | None:
    """Return the object kind that `target` begins with, such as Deployment for "deploy/web".

    Return None if the target does not begin with a kind. "jobs/x" could mean the Job x, or the pod
    x in the namespace "jobs". If both exist, the Job wins, and the pod is named by "pod/jobs/x".
    """
    prefix, _, name = target.partition("/")
    kind = find_kind(prefix) if name else None
    if kind is None:
        return None
    if "." not in prefix:  # The user has not given an API group.
        kind = _choose_kind_among_api_groups(snapshot, kind, name, namespace)

    may_be_namespace = "/" not in name and namespace in (None, prefix)
    if not may_be_namespace:
        return kind
    objects = snapshot.all(kind.type).values() if kind.type_or_deferred in _TARGET_KINDS else ()
    if any(item.name == name for item in objects):
        return kind
    pods = snapshot.all(Pod)
    if target in pods:
        return None
    # Neither an object nor a pod matches. Choose the reading that gives the more useful error.
    if not objects and any(pod.namespace == prefix for pod in pods.values()):
        return None
    return kind


def _choose_kind_among_api_groups(
    snapshot: Snapshot, kind: Kind, key: str, namespace: str | None
) -> Kind:
    """Return the kind that has the object `key`, among the kinds that are called like `kind`.

    For example, "job/train" means Volcano's Job if there is no such batch/v1 Job. `key` is "NAME"
    or "NAMESPACE/NAME". Return `kind` if none of the kinds has the object.
    """
    key_namespace, _, name = key.rpartition("/")
    namesakes = (
        other
        for other in ALL
        if other.kind == kind.name and other.type_or_deferred in _TARGET_KINDS
    )
    for candidate in (kind, *namesakes):
        scope = key_namespace or namespace
        if matches_by_name(snapshot, snapshot.within(candidate.type, scope).values(), name, scope):
            return candidate
    return kind


def find_workload_without_pending_pod(
    snapshot: Snapshot, target: str, namespace: str | None
) -> Workload | None:
    """Return the workload that `target` names, if it has pods and none of them waits for a node.

    Otherwise return None. For such a workload, `kschedx preempt` shows the preemptions that the
    cluster's events record.
    """
    if namespace is None and snapshot.get(Pod, target) is not None:
        return None
    if snapshot.has_what_if_changes:  # No event records whom the simulated pods have preempted.
        return None
    item = find_target(snapshot, target, namespace)
    if isinstance(item, Pod):
        return None
    pods = pods_of(snapshot, item)
    has_waiting_pod = any(pod.pending and not pod.spec.node_name for pod in pods)
    return item if pods and not has_waiting_pod else None


def find_pod_named(snapshot: Snapshot, target: str, namespace: str | None) -> Pod:
    """Find the pod named "POD", "NAMESPACE/POD" or "pod/POD".

    If the target is a workload or a gang of Volcano, return its first pod that waits for a node.
    Raises KschedxError if there is no such pod, or if the pod has ended.
    """
    pod_with_key = snapshot.get(Pod, target) if namespace is None else None
    kind = kind_named_in_target(snapshot, target, namespace)
    if pod_with_key is None and kind is not None and kind.type_or_deferred in _GANG_KINDS:
        target_namespace, _, name = target.partition("/")[2].rpartition("/")
        gang = find_object_by_name(snapshot, kind, name, target_namespace or namespace)
        return _find_first_waiting_pod(snapshot, gang, target)
    item = pod_with_key or find_target(snapshot, target, namespace)
    if not isinstance(item, Pod):
        return _find_first_waiting_pod(snapshot, item, target)
    if item.terminal:
        raise KschedxError(
            "pod-has-ended",
            f"pod {item.key} has {item.status.phase.lower()}: there is nothing left to schedule",
            hint=f"{kschedx('why', item.key)} shows what happened to it",
        )
    return item


def _find_first_waiting_pod(snapshot: Snapshot, workload: Object, target: str) -> Pod:
    """Return the first pod of a workload or gang that waits for a node, or raise UsageError."""
    if isinstance(workload, Workload):
        pods = list(pods_of(snapshot, workload))
    else:
        pods = pods_of_gang(workload, snapshot)
    pods.sort(key=lambda pod: (bool(pod.spec.node_name), pod.key))
    waiting = [pod for pod in pods if pod.pending and not pod.spec.node_name]
    if waiting:
        return waiting[0]
    if pods:
        hint = f"name one of its pods, such as {pods[0].key}"
    else:
        command = kschedx("why", target, options=("-n", workload.namespace))
        hint = f"{command} says why it has no pods"
    if isinstance(workload, Workload) and (file := added_manifest_file(workload, (), snapshot)):
        # The workload comes from --with.
        command = kschedx("check", file, options=("-n", workload.namespace))
        hint = f"{command} simulates its pods, and says whom they evict"
    raise UsageError("not-a-pod", f"{target} has no Pending pod", hint=hint)


def find_node(snapshot: Snapshot, name: str) -> Node:
    """Find a node by name. Raises KschedxError if there is none."""
    nodes = snapshot.all(Node)
    if name not in nodes:
        # kschedx prints node names without a DNS suffix that all share, so accept that form too.
        full_name_by_short = {short: full for full, short in short_node_names(nodes).items()}
        name = full_name_by_short.get(name, name)
    node = nodes.get(name)
    if node is None:
        hint = suggest_full_host_names(name, nodes) or _suggest_names(name, nodes, "nodes")
        raise KschedxError("no-such-node", f"no node {name}", hint=hint)
    return node


def suggest_full_host_names(host: str, names: Iterable[str]) -> str:
    """Return a "did you mean" hint for a short host name; empty if no name matches.

    For example, the host "node-1" matches the name "node-1.example.com".
    """
    return did_you_mean([name for name in names if name.startswith(f"{host}.")])


def _find_pod(snapshot: Snapshot, name: str, namespace: str | None, hint_kinds: KindGroups) -> Pod:
    """Find a pod by name. Raises KschedxError unless exactly one matches.

    Besides pods, the hint of the error may suggest objects of `hint_kinds`.
    """
    pods = snapshot.within(Pod, namespace).values()
    if matches := matches_by_name(snapshot, pods, name, namespace):
        return _only_match(matches, "ambiguous-pod", "pods")
    require_namespace_read(snapshot, namespace)
    if kind := find_kind(name):
        raise _error_for_kind_without_name(snapshot, name, kind, namespace, hint_kinds)
    similar = _find_similar_targets(snapshot, name, namespace, hint_kinds)
    hint = "kschedx why without a name lists the Pending pods"
    if snapshot.redacted:
        hint = f"the names are redacted; {hint}"
    elif not snapshot.all(Pod):
        hint = _empty_snapshot_hint("pods")
    namespace = namespace or snapshot.coverage.sole_namespace
    place = f" in namespace {namespace}" if namespace is not None else ""
    raise KschedxError("no-such-pod", f"no pod {name}{place}", hint=did_you_mean(similar) or hint)


def _error_for_kind_without_name(
    snapshot: Snapshot, word: str, kind: Kind, namespace: str | None, hint_kinds: KindGroups
) -> KschedxError:
    """Return the error for a target that is only a kind, such as "deploy".

    The hint gives an object of that kind as an example, preferably one that has a Pending pod.
    """
    hint = "kschedx why without a name lists all Pending pods and stuck workloads"
    if kind.type is Pod or any(kind.type in group for group in hint_kinds):
        pending = [pod for pod in snapshot.all(Pod).values() if pod.pending]
        with_pending = {(pod.namespace, *workload_kind_and_name(pod, snapshot)) for pod in pending}
        items = pending if kind.type is Pod else snapshot.all(kind.type).values()
        examples = [item for item in items if namespace in (None, item.namespace)]
        examples.sort(key=lambda item: (item.namespace, kind.name, item.name) not in with_pending)
        if examples:
            hint = f"name one, such as {full_name(examples[0])}; {hint}"
    return KschedxError("no-such-pod", f"{word} is a kind, and needs a name", hint=hint)


def _find_similar_targets(
    snapshot: Snapshot, name: str, namespace: str | None, hint_kinds: KindGroups
) -> list[str]:
    """Return the pods, and the objects of `hint_kinds`, that the user may have meant by `name`.

    Each is written as a target that works together with the user's -n.
    """
    pods = list(snapshot.all(Pod).values())
    other_objects: list[Object] = []
    for kinds in hint_kinds:
        for kind in kinds:
            if kind is Namespace:
                continue
            # Skip objects that have a controller. A ReplicaSet's name is as similar as that of its
            # pods or its Deployment, and of less use.
            objects = snapshot.all(kind).values()
            other_objects += (item for item in objects if not item.metadata.controller)
    preferred_pods = [pod for pod in pods if namespace in (None, pod.namespace)] or pods

    # An object with exactly this name, in another namespace or of another kind, is the best guess.
    similar: list[Object] = [item for item in (*pods, *other_objects) if item.name == name]
    if not similar:
        candidates = (item for item in other_objects if _may_be_meant(item, name, namespace))
        similar = _find_similar_objects(name, [*preferred_pods, *candidates], namespace)
        similar += (pod for pod in preferred_pods if pod.name.startswith(name))

    targets = []
    for item in similar:
        if isinstance(item, Pod) and namespace in (None, item.namespace):
            targets.append(item.key)
        else:
            targets.append(full_name(item))
    return list(dict.fromkeys(targets))[:MAX_NAMES_LISTED]


def _may_be_meant(item: Object, name: str, namespace: str | None) -> bool:
    """Return whether `item` may be suggested for a pod's `name`, if their names are alike.

    An object without a namespace, such as a node, needs more than a few letters in common. Whoever
    names a namespace does not mean one.
    """
    if BY_TYPE[type(item)].namespaced:
        return True
    return namespace is None and is_nearly_equal(name, item.name)


def _find_similar_objects(
    name: str, items: Iterable[Object], namespace: str | None
) -> list[Object]:
    """Return the objects whose names resemble `name`.

    If several objects share a name, only one is returned, preferably the one in `namespace`.
    """
    preferred_last = sorted(items, key=lambda item: item.namespace == namespace)
    by_name = {item.name: item for item in preferred_last}
    return [by_name[similar_name] for similar_name in closest_names(name, by_name)]


def find_pod_or_workload_of_kind(
    snapshot: Snapshot, kind: Kind, name: str, namespace: str | None, more_kinds: Sequence[str] = ()
) -> Pod | Workload:
    """Find a pod or workload by kind and name. Raises KschedxError unless exactly one matches."""
    if kind.type is Pod:
        return _find_pod(snapshot, name, namespace, [WORKLOADS])
    if kind in OPERATOR_KINDS:  # The custom resource of an operator, such as a Kafka.
        hint = f"{kschedx('why', f'{kind.plural}.{kind.groups[0]}/{name}')} lists its Pending pods"
        raise UsageError("not-a-workload", f"name a pod of {kind.kind} {name}", hint=hint)
    if kind.type_or_deferred in _GANG_KINDS:
        options = ("-n", namespace) if namespace else ()
        command = kschedx("why", f"{kind.plural}.{kind.groups[0]}/{name}", options=options)
        problem = f"this question is about one pod, and not about a whole {kind.kind} of Volcano"
        raise UsageError("not-a-workload", problem, hint=f"{command} says why its pods wait")
    if kind.type not in WORKLOADS:
        hint = f"these have: {_list_accepted_kinds(more_kinds)}, such as deploy/web"
        if kind.name in ("ClusterQueue", "LocalQueue", "Queue"):
            hint = (
                f"{kschedx('queues')} shows each queue's quota, and how many workloads wait in it"
            )
        raise UsageError("not-a-workload", f"{kind.name} is not a kind that has pods", hint=hint)
    workload = find_object_by_name(snapshot, kind, name, namespace)
    assert isinstance(workload, Workload)
    return workload


def resolve_hpa_target(snapshot: Snapshot, target: str, namespace: str | None) -> str:
    """Replace the name of a HorizontalPodAutoscaler, such as "hpa/web", with that of its workload.

    Any other target is returned unchanged. Raises KschedxError unless exactly one autoscaler
    matches.
    """
    kind = kind_named_in_target(snapshot, target, namespace)
    if kind is not BY_TYPE[HorizontalPodAutoscaler]:
        return target
    names = target.split("/")[1:]
    is_well_formed = all(names) and len(names) in (1, 2)  # NAME, or NAMESPACE and NAME
    if not is_well_formed:
        return target
    if snapshot.get(Pod, target) is not None:
        return target  # The target is a pod in a namespace that is called "hpa".
    if len(names) > 1:
        namespace = names[0]
    autoscaler = find_object_by_name(snapshot, kind, names[-1], namespace)
    assert isinstance(autoscaler, HorizontalPodAutoscaler)
    reference = autoscaler.spec.scale_target_ref
    if not (reference.kind and reference.name):
        problem = f"{kind.name} {key_of(autoscaler)} has no scaleTargetRef"
        raise KschedxError(
            "no-such-workload", problem, hint="name the workload, such as deploy/web"
        )
    return f"{reference.kind.lower()}/{autoscaler.namespace}/{reference.name}"


def find_object_by_name(
    snapshot: Snapshot, kind: Kind, name: str, namespace: str | None, noun: str = ""
) -> Object:
    """Find an object by kind and name. Raises KschedxError unless exactly one matches.

    `noun` is what the error calls the kind. By default, that is `kind.name`.
    """
    noun = noun or kind.name
    namespace = namespace if kind.namespaced else None
    in_scope = snapshot.within(kind.type, namespace).values()
    if matches := matches_by_name(snapshot, in_scope, name, namespace):
        return _only_match(matches, "ambiguous-workload", f"{noun}s")
    items = list(snapshot.all(kind.type).values())
    require_namespace_read(snapshot, namespace)
    similar = [full_name(item) for item in _find_similar_objects(name, items, namespace)]
    place = f"{namespace}/" if namespace is not None else ""
    if failed := snapshot.coverage.failure_of(kind.name):
        problem = f"{noun} {place}{name} is not known: {failed.failure}"
        raise KschedxError("read-failed", problem, hint="try again later")
    if snapshot.coverage.is_unreadable(kind.name):
        problem = (
            f"{noun} {place}{name} is not known: listing {kind.plural} has failed or is forbidden"
        )
        raise KschedxError("no-such-workload", problem, hint="ask about one of its pods")
    if snapshot.coverage.sole_namespace is not None and kind.namespaced and not place:
        place = f"{snapshot.coverage.sole_namespace}/"
    hint = did_you_mean(similar) or _no_similar_name_hint(snapshot, kind, noun, len(items))
    if kind.type in WORKLOADS:
        # The user may mean a workload of another kind, such as OpenKruise's StatefulSet.
        workloads = (item for other in WORKLOADS for item in snapshot.all(other).values())
        namesakes = matches_by_name(snapshot, workloads, name, namespace)
        hint = did_you_mean([full_name(item) for item in namesakes]) or hint
    if not items:
        # The input may have the workload's pods, although it has no object of the workload's kind.
        for pod in snapshot.all(Pod).values():
            is_candidate = pod.pending and namespace in (None, pod.namespace)
            if is_candidate and workload_kind_and_name(pod, snapshot) == (kind.name, name):
                hint = f"ask about its Pending pod {pod.key}; {hint}"
                break
    raise KschedxError("no-such-workload", f"no {noun} {place}{name}", hint=hint)


def _only_match[Item: Object](matches: Sequence[Item], code: str, noun: str) -> Item:
    """Return the single match. If there are several, raise KschedxError with this code."""
    first = matches[0]
    if len(matches) > 1:
        keys = join_names([f"{item.namespace}/{item.name}" for item in matches])
        problem = f"{len(matches)} {noun} are named {first.name}: {keys}"
        raise KschedxError(code, problem, hint=f"choose one: -n {first.namespace}")
    return first


def _suggest_names(word: str, names: Collection[str], noun: str) -> str:
    """Return a hint that lists similar names, or the first few names if none is similar."""
    if not names:
        return _empty_snapshot_hint(noun)
    similar = closest_names(word, names)
    return did_you_mean(similar) or f"{noun}: {join_names(list(names))}"


def _no_similar_name_hint(snapshot: Snapshot, kind: Kind, noun: str, count: int) -> str:
    """Return the hint for a name that resembles none of the `count` objects of its kind."""
    if count:
        return f"no similar name among {format_count(count, noun)}"
    if snapshot.was_read(kind.type):
        return f"found no {noun}s"
    # `kind.resource` comes from kschedx's table of kinds, so it needs no quoting for the shell.
    return (
        f"found no {noun}s; to add them, run kubectl get {kind.resource} -A -o json > FILE, "
        "and read it with another -f FILE"
    )


def _empty_snapshot_hint(noun: str) -> str:
    return f"found no {noun}; to save them to a file: {_FETCH_COMMAND}"


def require_namespace(snapshot: Snapshot, name: str | None) -> None:
    """Raise KschedxError if all namespaces were read, and this one is not among them."""
    known = snapshot.all(Namespace)
    if (
        name is None
        or name in known
        or not (known and snapshot.coverage.has_all(Namespace.kind_name))
    ):
        return
    if not snapshot.coverage.has_read_in(name):
        hint = did_you_mean(closest_names(name, known)) or None
        raise KschedxError("no-such-namespace", f"namespace {name} does not exist", hint=hint)
