"""Finds the operator or deployment tool that manages an object and may revert changes to it."""

from kschedx.base.record import Record
from kschedx.model.api.meta import Object, OwnerReference
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.named_pod import copies_of_resources
from kschedx.model.cluster.ownership import top_controller_of
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.ecosystem.operator_pods import POD_RULES, PodRules
from kschedx.model.ecosystem.operators import OWNER_KINDS, OwnerKind
from kschedx.model.ecosystem.pod_replacement import PARTS, REPLACEMENTS
from kschedx.model.ecosystem.top_owners import SHORT_NAMES, TOPS_BY_LABEL
from kschedx.model.snapshot.custom_resources import CustomResource
from kschedx.model.snapshot.kinds import BY_NAME, is_group_meant
from kschedx.model.snapshot.snapshot import Snapshot


class Operated(Record):
    """A custom resource from which an operator creates other objects, such as a database's pods."""

    group: str
    kind: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"

    def is_called(self, word: str) -> bool:
        """Return whether `word`, such as "clusters.postgresql.cnpg.io", names its kind."""
        name, _, group = word.lower().partition(".")
        kind = self.kind.lower().partition(".")[0]
        names = (kind, f"{kind}s", f"{kind}es", f"{kind.removesuffix('y')}ies", *self.known.short)
        return (name in names or SHORT_NAMES.get(name) == kind) and is_group_meant(
            group, self.group
        )

    @property
    def known(self) -> OwnerKind:
        """Where this kind of resource keeps pod settings such as tolerations; empty if unknown."""
        return OWNER_KINDS.get((self.group, self.kind)) or OwnerKind()


def find_object(target: ObjectIdentity, snapshot: Snapshot) -> Object | None:
    """Return the object that a step changes; None if it is not in the snapshot."""
    kind = BY_NAME[target.kind].type_if_loaded if target.kind in BY_NAME else None
    key = f"{target.namespace}/{target.name}".removeprefix("/")
    return snapshot.get(kind, key) if kind is not None else None


def operator_of_pod(pod: Pod, snapshot: Snapshot) -> Operated | None:
    """Return the operator's custom resource that owns the pod, even indirectly, or else None."""
    top = top_controller_of(pod, snapshot)
    if top is None:
        return None
    for rule in TOPS_BY_LABEL:
        witnessed = rule.witness is None or rule.witness in pod.labels.items()
        if top.kind in rule.below and rule.label in pod.labels and witnessed:
            name = top.name if rule.same_name else pod.labels[rule.label]
            return Operated(rule.group, rule.kind, name)
    item = find_object(ObjectIdentity(top.kind, pod.namespace, top.name), snapshot)
    return _custom(top) if item is None or isinstance(item, CustomResource) else operator_of(item)


def operators_of_pod(pod: Pod, snapshot: Snapshot) -> tuple[Operated, ...]:
    """Return all custom resources that a pod belongs to, such as a node pool and its Kafka."""
    top = operator_of_pod(pod, snapshot)
    if top is None:
        return ()
    return tuple(dict.fromkeys(filter(None, (top, whole_resource(top, pod), operator_of(pod)))))


def pause_of(owner: Operated, namespace: str, snapshot: Snapshot) -> str:
    """Return a clause that says that the resource, or the one that it is a part of, is paused."""
    item = snapshot.custom_resource(owner.group, owner.kind, namespace, owner.name)
    if item is not None and (whole := whole_resource(owner, item)) != owner:
        item = snapshot.custom_resource(whole.group, whole.kind, namespace, whole.name)
    return "" if item is None else item.pause


def followers_of(pod: Pod, name: str, snapshot: Snapshot) -> tuple[str, ...]:
    """Return the init containers to which the pod's operator copies a container's resources."""
    container = next(
        (candidate for candidate in pod.spec.containers if candidate.name == name), None
    )
    copies = () if container is None else copies_of_resources(pod.spec, container)
    top = operator_of_pod(pod, snapshot) if copies else None
    row = REPLACEMENTS.get((top.group, top.kind)) if top else None
    return copies if row is not None and row.init_containers_follow else ()


def whole_resource(top: Operated, item: Object) -> Operated:
    """Return the resource that `top` is a part of, such as a node pool's Kafka; else `top`."""
    kind, label = PARTS.get((top.group, top.kind), ("", ""))
    name = item.metadata.labels.get(label)
    return Operated(top.group, kind, name) if kind and name else top


def operator_of(item: Object) -> Operated | None:
    """Return the custom resource that owns the object: its controller, or else its only owner."""
    owners = item.metadata.owner_references
    owners = tuple(owner for owner in owners if owner.controller) or owners
    return _custom(owners[0]) if len(owners) == 1 else None


def _custom(owner: OwnerReference) -> Operated | None:
    group = owner.api_version.rpartition("/")[0]
    if ("." not in group or group.endswith(".k8s.io")) and (group, owner.kind) not in OWNER_KINDS:
        return None
    return Operated(group, owner.kind.removesuffix(f".{group}"), owner.name)


def part_of(operated: Operated, pod: Pod, field: str = "") -> str:
    """Return the name of the pod's set, such as a node set; empty if its labels do not show it."""
    rules = POD_RULES.get((operated.group, operated.kind), PodRules())
    rules = rules.of_part.get(field, rules)
    start, part, _ = rules.labels.get(rules.part_label, "").partition("{part}")
    start = start.replace("{name}", operated.name)
    value = pod.labels.get(rules.part_label, "")
    if field and value in rules.part_names.values() and value != rules.part_names.get(field):
        return ""  # the set of another field, such as Ray's head
    return value.removeprefix(start) if part and value.startswith(start) else ""
