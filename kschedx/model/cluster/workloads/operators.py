"""Finds the custom resource from which an operator has created a pod or a workload.

If an operator runs a database, a patch of its StatefulSet may be reverted. The fix has to go into
the custom resource instead, such as a CloudNativePG Cluster. `OperatorResource` identifies such a
resource. What kschedx knows about each operator comes from the tables in `model/ecosystem`.
"""

from kschedx.base.record import Record
from kschedx.model.api.meta import Object, OwnerReference
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.named_pod import init_containers_with_same_resources
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.workloads.ownership import top_controller_of
from kschedx.model.ecosystem.operator_pods import POD_RULES
from kschedx.model.ecosystem.operators import OWNER_KINDS
from kschedx.model.ecosystem.owner_kind import OwnerKind
from kschedx.model.ecosystem.pod_replacement import PARENT_RESOURCES, REPLACEMENTS
from kschedx.model.ecosystem.pod_rules import PodRules
from kschedx.model.ecosystem.top_owners import SHORT_NAMES, TOPS_BY_LABEL
from kschedx.model.snapshot.custom_resources import CustomResource
from kschedx.model.snapshot.kinds import BY_NAME, is_group_meant
from kschedx.model.snapshot.snapshot import Snapshot


class OperatorResource(Record):
    """A custom resource from which an operator creates other objects, such as a database's pods."""

    group: str
    kind: str
    name: str

    def __str__(self) -> str:
        return f"{self.kind} {self.name}"

    def has_kind_named(self, word: str) -> bool:
        """Return whether `word` names the resource's kind as kubectl would accept it.

        The word can be the singular, the plural or a short name. It may end with the API group, as
        "clusters.postgresql.cnpg.io" does.
        """
        name, _, group = word.lower().partition(".")
        kind = self.kind.lower().partition(".")[0]
        possible_plurals = (f"{kind}s", f"{kind}es", f"{kind.removesuffix('y')}ies")
        spellings = (kind, *possible_plurals, *self.owner_kind.short_names)
        names_kind = name in spellings or SHORT_NAMES.get(name) == kind
        return names_kind and is_group_meant(group, self.group)

    @property
    def owner_kind(self) -> OwnerKind:
        """Where this kind of resource keeps pod settings such as tolerations; empty if unknown."""
        return OWNER_KINDS.get((self.group, self.kind)) or OwnerKind()


def find_object(target: ObjectIdentity, snapshot: Snapshot) -> Object | None:
    """Return the object that `target` identifies; None if it is not in the snapshot."""
    kind = BY_NAME[target.kind].type_if_loaded if target.kind in BY_NAME else None
    key = f"{target.namespace}/{target.name}".removeprefix("/")
    return snapshot.get(kind, key) if kind is not None else None


def operator_of_pod(pod: Pod, snapshot: Snapshot) -> OperatorResource | None:
    """Return the operator's custom resource that owns the pod, even indirectly, or else None."""
    top_owner = top_controller_of(pod, snapshot)
    if top_owner is None:
        return None
    # For some operators the owner references do not lead to the resource, but a pod label does.
    for rule in TOPS_BY_LABEL:
        has_extra_label = rule.required_label is None or rule.required_label in pod.labels.items()
        if top_owner.kind in rule.last_owner_kinds and rule.label in pod.labels and has_extra_label:
            name = top_owner.name if rule.same_name else pod.labels[rule.label]
            return OperatorResource(rule.group, rule.kind, name)
    # The last owner is either the custom resource itself, or a workload that the resource owns.
    item = find_object(ObjectIdentity(top_owner.kind, pod.namespace, top_owner.name), snapshot)
    if item is None or isinstance(item, CustomResource):
        return _as_custom_resource(top_owner)
    return operator_of(item)


def operators_of_pod(pod: Pod, snapshot: Snapshot) -> tuple[OperatorResource, ...]:
    """Return all custom resources that a pod belongs to, such as a KafkaNodePool and its Kafka."""
    resource = operator_of_pod(pod, snapshot)
    if resource is None:
        return ()
    direct_owner = operator_of(pod)
    resources = filter(None, (resource, whole_resource(resource, pod), direct_owner))
    return tuple(dict.fromkeys(resources))


def describe_pause(owner: OperatorResource, namespace: str, snapshot: Snapshot) -> str:
    """Return a clause such as "Cluster pg is hibernated (...)" if the custom resource is paused.

    If `owner` is a part of a larger resource, that resource is checked instead. Return "" if the
    resource is not paused, or is not in the snapshot.
    """
    item = snapshot.custom_resource(owner.group, owner.kind, namespace, owner.name)
    if item is None:
        return ""
    parent = whole_resource(owner, item)
    if parent != owner:
        item = snapshot.custom_resource(parent.group, parent.kind, namespace, parent.name)
    return "" if item is None else item.pause_clause


def init_containers_following(pod: Pod, name: str, snapshot: Snapshot) -> tuple[str, ...]:
    """Return the init containers to which an operator copies the resources of container `name`.

    A change to that container's requests in the custom resource changes theirs too.
    """
    container = next(
        (candidate for candidate in pod.spec.containers if candidate.name == name), None
    )
    if container is None:
        return ()
    init_container_names = init_containers_with_same_resources(pod.spec, container)
    if not init_container_names:
        return ()
    resource = operator_of_pod(pod, snapshot)
    if resource is None:
        return ()
    behaviour = REPLACEMENTS.get((resource.group, resource.kind))
    if behaviour is None or not behaviour.init_containers_follow:
        return ()
    return init_container_names


def whole_resource(resource: OperatorResource, item: Object) -> OperatorResource:
    """Return the larger resource that `resource` is a part of, or else `resource` itself.

    For example, a KafkaNodePool is a part of a Kafka. The larger resource's name is read from a
    label of `item`, which is the object of `resource` or one of its pods.
    """
    parent_kind, name_label = PARENT_RESOURCES.get((resource.group, resource.kind), ("", ""))
    parent_name = item.metadata.labels.get(name_label)
    if parent_kind and parent_name:
        return OperatorResource(resource.group, parent_kind, parent_name)
    return resource


def operator_of(item: Object) -> OperatorResource | None:
    """Return the custom resource that directly owns the object, or None.

    The owner is the object's controller, or else its only owner.
    """
    all_owners = item.metadata.owner_references
    controllers = tuple(owner for owner in all_owners if owner.controller)
    owners = controllers or all_owners
    return _as_custom_resource(owners[0]) if len(owners) == 1 else None


def _as_custom_resource(owner: OwnerReference) -> OperatorResource | None:
    """Return the custom resource that an owner reference names; None for a built-in kind."""
    group = owner.api_version.rpartition("/")[0]
    # Built-in API groups have no dot, as "apps" shows, or end with ".k8s.io".
    looks_built_in = "." not in group or group.endswith(".k8s.io")
    # `OWNER_KINDS` lists the known operators' resources, which count whatever their group is.
    if looks_built_in and (group, owner.kind) not in OWNER_KINDS:
        return None
    return OperatorResource(group, owner.kind.removesuffix(f".{group}"), owner.name)


def part_name_of(operated: OperatorResource, pod: Pod, field: str = "") -> str:
    """Return the name of the part of a custom resource that the pod belongs to.

    A part is one set of equal pods, such as a node set of Elasticsearch. Return "" if the pod's
    labels do not show it. With `field`, only the parts that this field of the resource defines
    count.
    """
    rules = POD_RULES.get((operated.group, operated.kind), PodRules())
    rules = rules.rules_by_part.get(field, rules)
    # The label's value follows a template, in which {name} is the resource and {part} is the part.
    template = rules.labels.get(rules.part_label, "")
    prefix, placeholder, _ = template.partition("{part}")
    prefix = prefix.replace("{name}", operated.name)
    value = pod.labels.get(rules.part_label, "")
    # `part_names` has the fixed name of a part by its field, where the two differ.
    if field and value in rules.part_names.values() and value != rules.part_names.get(field):
        return ""  # The part is defined by another field, as Ray's head is.
    return value.removeprefix(prefix) if placeholder and value.startswith(prefix) else ""
