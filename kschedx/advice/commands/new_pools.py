"""Builds the command that creates a node pool, for a fix whose nodes no existing pool can add.

A fix describes new nodes as an `AddNode` edit: copies of an existing node, with some differences,
such as more memory or another label. `NewPool` turns that into a command such as `gcloud container
node-pools create`, and `with_machine_set` does the same for OpenShift. `wording` holds the pending
pod and its cluster.

The zone of the new nodes is empty if any will do. A zone or a label value that starts with
`NEW_DOMAIN_PREFIX` stands for a new one, which the user has to choose. `edit.count_at_once` is the
number of nodes that it takes if they all join at once, or 0 if `edit.count` is enough even then.
"""

import re
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import Any, Final, Self

from kschedx.advice.edits.accept_new_pool import AcceptNewPool
from kschedx.advice.edits.added_nodes import AddNode, may_span_zone_of_volume
from kschedx.advice.edits.autoscaler import AddNodeGroup
from kschedx.advice.edits.cloud_pools import CloudPool, lookup_rows
from kschedx.advice.edits.edit import Edits, FixScope, Step
from kschedx.advice.edits.moves import replicas
from kschedx.advice.edits.node_words import NEW_DOMAIN_PREFIX
from kschedx.advice.edits.required_labels import required_label_keys
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.base.words import join_all, noun_and_names
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.node import Node, Taint
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.scheduling.placement import HOSTNAME, ZONE, is_zone_label
from kschedx.model.cluster.wording.command_line import join_commands
from kschedx.model.cluster.wording.printed_commands import copy_command, create_command
from kschedx.model.ecosystem.clouds import (
    EKS,
    GOOGLE,
    NEW_POOL,
    Values,
    cloud_of,
    safe_names,
)
from kschedx.model.ecosystem.karpenter import INSTANCE_TYPE
from kschedx.model.ecosystem.machine_api import (
    MACHINE_SET,
    MACHINE_TYPE_FIELDS,
    OPENSHIFT,
    SET_LABEL,
)
from kschedx.model.ecosystem.node_kinds import MACHINE_LABELS, OS_LABELS
from kschedx.model.ecosystem.pool_options import (
    CLOUD_LABEL_KEY,
    GKE_GPU_TYPE,
    KUBERNETES_LABEL_KEY,
    NVIDIA_GPU,
    POOL_OPTIONS,
    PoolOption,
    PoolOptions,
)
from kschedx.rows.row import Label, Row

_SAFE_LABEL_OR_TAINT: Final = lazy_compile(r"\w[\w./-]*=[\w.-]*(:\w+)?", re.ASCII)
"""Matches a label or a taint that is safe to put into a cloud's command line as it is."""


def can_join_existing_pool(edit: AddNode, scope: FixScope) -> bool:
    """Return whether the pool of the copied node can add the edit's nodes, in their zone."""
    if edit.needs_new_pool:
        return False
    zones = scope.target_pools.all_pools.by_node[edit.copied_node].zones
    zone = edit.added_nodes(scope).zone
    return zone in ("", *zones) or may_span_zone_of_volume(edit, scope)


def nodes_of_new_pools(edits: Edits, scope: FixScope) -> list[AddNode]:
    """Return the nodes of each pool that the edits of a fix have to create."""
    nodes = [edit.node for edit in edits if isinstance(edit, AddNodeGroup)]
    additions = (edit for edit in edits if isinstance(edit, AddNode))
    return [*nodes, *(edit for edit in additions if not can_join_existing_pool(edit, scope))]


def _numbered(placeholder: str, number: int) -> str:
    """Return the placeholder for a fix's new pool with this number, such as NEW_POOL_2."""
    return placeholder if number == 1 else f"{placeholder}_{number}"


class NewPool(Record, dict=True):
    """A pool of EKS, GKE or AKS that is created for the nodes of an edit."""

    edit: AddNode
    scope: FixScope
    source_pool: CloudPool
    """The existing pool of the copied node, which gives the cloud and the cluster's names."""
    node: Node
    """One of the new nodes."""
    number: int = 1
    """The pool's place among those that the fix creates, as for nodes in several zones."""

    @classmethod
    def of(cls, edit: AddNode, scope: FixScope, number: int = 1) -> Self | None:
        """Return the pool for the edit's nodes; None if no command is known to create it."""
        model = CloudPool.of(edit.copied_node, scope.cluster)
        if model is None or not model.kind.create_command:
            return None
        pool = cls(edit, scope, model, edit.empty_node(scope.cluster).node, number)
        if number > 1 and pool._selected_name:
            return None  # an earlier pool has taken that name
        pairs = (*_format_labels(pool._labels), *map(_format_taint, pool._taints))
        return pool if all(map(_SAFE_LABEL_OR_TAINT.fullmatch, pairs)) else None

    @property
    def _cloud_options(self) -> PoolOptions:
        return POOL_OPTIONS[self.source_pool.kind.cloud.name]

    @property
    def name(self) -> str:
        """The pool's name: the one that the pod selects, or else a placeholder."""
        return self._selected_name or _numbered(NEW_POOL, self.number)

    @property
    def _selected_name(self) -> str:
        name_labels = self._cloud_options.name_labels
        names = (("name", value) for key, value in self.edit.changed_labels if key in name_labels)
        return safe_names(names).get("name", "")

    @cached_property
    def _required_labels(self) -> Mapping[str, str]:
        """The labels that the nodes must have."""
        keys = {
            *required_label_keys(self.scope.pod, self.scope.cluster),
            *dict(self.edit.changed_labels),
        }
        return {key: self.node.labels[key] for key in sorted(keys & self.node.labels.keys())}

    @cached_property
    def _extended_resources(self) -> list[str]:
        """The extended resources that the pod requests."""
        requests = self.scope.cluster.view(self.scope.pod).requests
        return sorted(name for name, amount in requests.items() if amount and "/" in name)

    @cached_property
    def _options(self) -> list[PoolOption]:
        """The command's options that the new nodes need, such as --spot. Each flag occurs once."""
        # An option applies if the nodes have all its marks: "key=value" labels, and resources.
        marks = {
            *_format_labels(self._required_labels),
            *self._extended_resources,
            *dict(self.edit.larger_resources),
        }
        taint_keys = (taint.key for taint in self.node.spec.taints)
        machine_and_taint_keys = (*OS_LABELS, *MACHINE_LABELS, *taint_keys)
        marks.update(
            _format_labels({key: self.node.labels.get(key, "") for key in machine_and_taint_keys})
        )
        # A pod may select a deprecated label, such as beta.kubernetes.io/os.
        marks.update(
            _format_labels(
                {key.removeprefix("beta."): value for key, value in self.edit.changed_labels}
            )
        )
        by_flag: dict[str, PoolOption] = {}
        for option in self._cloud_options.options:
            if marks.issuperset(option.applies_to):
                flag = option.arguments.split()[0]
                by_flag.setdefault(flag, option)
        return list(by_flag.values())

    @cached_property
    def _labels(self) -> Mapping[str, str]:
        """The required labels that do not follow from the pool's name, location and machines."""
        implied_keys = {*OS_LABELS, *MACHINE_LABELS, HOSTNAME}
        for option in self._options:
            implied_keys.update(mark.partition("=")[0] for mark in option.applies_to)
        labels = {}
        for key, value in self._required_labels.items():
            if is_zone_label(key) or key in self._cloud_options.name_labels:
                continue
            if _is_reserved(key) and (key in implied_keys or key.endswith("/region")):
                continue
            labels[key] = value
        return labels

    @property
    def _taints(self) -> list[Taint]:
        """The taints of the new nodes, without those that the cloud adds by itself."""
        automatic_keys = self._cloud_options.own_taints
        return [taint for taint in self.node.spec.taints if taint.key not in automatic_keys]

    @property
    def labels_to_add_by_kubectl(self) -> Mapping[str, str]:
        """The labels that the pool cannot set, but that kubectl can add to its nodes afterwards."""
        return {
            key: value
            for key, value in self._labels.items()
            if KUBERNETES_LABEL_KEY.match(key) and not CLOUD_LABEL_KEY.match(key)
        }

    def rows(self) -> Iterator[Row]:
        """Yield a note on the labels and taints that the pool needs, if it needs any."""
        by_noun = {
            "label": list(_format_labels(self._labels)),
            "taint": list(map(_format_taint, self._taints)),
        }
        needs = [f"the {noun_and_names(noun, names)}" for noun, names in by_noun.items() if names]
        if needs:
            yield Row(Label.NOTE, f"the new pool needs {' and '.join(needs)}")

    def selector_edits(self) -> Iterator[AcceptNewPool]:
        """Yield the edits that let a pod use the new pool, if it selects the old one by name."""
        if self._selected_name:
            return  # the pod already selects the new pool's name
        pod = self.scope.pod
        is_old_pool_too_small = dict(self.edit.larger_resources).keys() - {PODS}
        has_other_replicas = (
            pod.metadata.controller and len([*replicas(pod, self.scope.cluster)]) != 1
        )
        # Other pods of the workload may depend on the old pool's room or zones.
        needs_old_room = has_other_replicas and not is_old_pool_too_small
        zone = self.edit.added_nodes(self.scope).zone
        keeps_old = bool(needs_old_room or zone or self.number > 1)
        for key in self._cloud_options.name_labels:
            edit = AcceptNewPool(key, self.name, keeps_old)
            if edit.apply_to_pod(pod) != pod:
                yield edit

    def add_command_to(self, step: Step, maximum: int = 0) -> Step:
        """Return the step with the command that creates the pool.

        With a `maximum`, the pool starts empty, and the autoscaler grows it up to that size.
        """
        edit = self.edit
        kind = self.source_pool.kind
        zone = edit.added_nodes(self.scope).zone
        if kind.cloud is GOOGLE:  # or else each of the cluster's zones gets that many nodes
            zone = zone or self.node.labels.get(ZONE, NEW_DOMAIN_PREFIX)
        labels = _format_labels(
            {key: value for key, value in self._labels.items() if not _is_reserved(key)}
        )
        old_zones = self.scope.target_pools.all_pools.by_node[edit.copied_node].zones
        values = {
            "new_pool": self.name,
            **self._machine_values(),
            **_zone_values(zone, old_zones),
            **_size_values(0 if maximum else edit.count_at_once or edit.count, maximum),
            "labels": ",".join(labels),
            "label_words": tuple(labels) or "",
            "taints": ",".join(map(_format_taint, self._taints)),
            "eks_taints": tuple(map(_format_taint_for_eks, self._taints)) or "",
        }
        if kind is EKS and zone:
            values["subnet_id"] = _numbered("SUBNET_IN_ZONE", self.number)
        template = " ".join((kind.create_command, *(option.arguments for option in self._options)))
        step = self.source_pool.add_commands_to(step, (template,), values)
        return replace(step, hints=(*self._hint_rows(), *step.hints))

    def _machine_values(self) -> Values:
        """Return the command's values for the machine type, its GPUs and its maximum of pods."""
        changed_labels = dict(self.edit.changed_labels)
        larger_resources = dict(self.edit.larger_resources)
        # If the cloud has an option for the number of pods, more of them need no other machine.
        has_max_pods_option = any(PODS in option.applies_to for option in self._options)
        needs_larger_machine = larger_resources.keys() - ({PODS} if has_max_pods_option else set())
        needs_other_machine = needs_larger_machine or changed_labels.keys() & MACHINE_LABELS
        labels = changed_labels if needs_other_machine else self.node.labels
        machine_type = labels.get(INSTANCE_TYPE, "")  # if empty, the command gets a placeholder
        gpu_type = self.node.labels.get(GKE_GPU_TYPE, "")
        allocatable = {
            **self.scope.cluster.nodes[self.edit.copied_node].allocatable,
            **larger_resources,
        }
        gpus = allocatable.get(NVIDIA_GPU) or 1
        return {
            **safe_names((("machine_type", machine_type), ("gpu_type", gpu_type))),
            "gpus": 1 << (gpus - 1).bit_length(),  # GKE attaches 1, 2, 4, 8 or 16
            "max_pods": larger_resources.get(PODS, 0),
        }

    def _hint_rows(self) -> Iterator[Row]:
        """Yield what the user should know before running the command."""
        nodes = self.scope.cluster.nodes.values()
        unset = _format_labels(
            {key: value for key, value in self._labels.items() if CLOUD_LABEL_KEY.match(key)}
        )
        if unset:
            yield Row(Label.UNSURE, f"whether its nodes get {join_all(unset)}, which no pool sets")
        yield from (Row(Label.NOTE, option.note) for option in self._options if option.note)
        for name in self._extended_resources:
            is_offered = any(node.allocatable.get(name) for node in nodes)
            if not (is_offered or name in self._cloud_options.own_resources):
                yield Row(Label.NOTE, f"the nodes need a device plugin to offer {name}")
        yield Row(Label.NOTE, "the new pool gets the cloud's defaults for all else")


def _is_reserved(key: str) -> bool:
    """Return whether a label's key is in a domain of a cloud, a node agent or Kubernetes."""
    return bool(CLOUD_LABEL_KEY.match(key) or KUBERNETES_LABEL_KEY.match(key))


def _format_labels(labels: Mapping[str, str]) -> list[str]:
    return [f"{key}={value}" for key, value in labels.items()]


def _format_taint(taint: Taint) -> str:
    return f"{taint.key}={taint.value}:{taint.effect}"


def _zone_values(zone: str, old_zones: Sequence[str]) -> Values:
    """Return the command's values for the zone. If `zone` is empty, any zone will do."""
    if zone.startswith(NEW_DOMAIN_PREFIX):
        return {}  # the zone is yet to be chosen, so the command keeps its placeholders
    # AKS takes zones as numbers, such as 1 for "eastus-1". In a region without zones, the label is
    # a fault domain, which does not match.
    zones = [zone] if zone else old_zones
    matches = (re.fullmatch(r".+-(\d)", name) for name in zones)
    numbers = tuple(match[1] for match in matches if match)
    zone_name = safe_names([("zone", zone)]) if zone else {"zone": ""}
    return {**zone_name, "zone_number": numbers or ""}


def _size_values(size: int, maximum: int) -> Values:
    """Return the command's values for the size. A `maximum` of 0 means no autoscaling."""
    return {
        "size": size,
        "most": maximum or size,
        "minimum": 0 if maximum else "",
        "maximum": maximum or "",
        "autoscaling": ("--enable-autoscaling",) if maximum else (),
        "cluster_autoscaler": ("--enable-cluster-autoscaler",) if maximum else (),
    }


def _format_taint_for_eks(taint: Taint) -> str:
    """Return the taint as the AWS CLI takes it, where NoSchedule is NO_SCHEDULE."""
    effect = re.sub("(?<=.)(?=[A-Z])", "_", taint.effect).upper()
    value = f",value={taint.value}" if taint.value else ""
    return f"key={taint.key}{value},effect={effect}"


# The command that creates a pool in OpenShift, as a copy of a MachineSet.

_NOT_COPIED: Final = dict.fromkeys(("annotations", "ownerReferences"))
"""A merge patch that removes the metadata which the copy of a MachineSet must not have."""


def with_machine_set(
    step: Step, edit: AddNode, scope: FixScope, maximum: int = 0, number: int = 1
) -> Step | None:
    """Return the step with a command that copies the OpenShift MachineSet of the copied node.

    Return None if that node has no MachineSet, or if the new nodes differ from it in more than
    size, labels and taints. With a `maximum`, the new MachineSet starts empty and gets a
    MachineAutoscaler. `number` is its place among those that the fix creates.
    """
    pool = CloudPool.of(edit.copied_node, scope.cluster)
    if pool is None or pool.kind is not OPENSHIFT:
        return None
    machine = _machine_spec_changes(edit, scope)
    if machine is None:
        return None
    name = _numbered(NEW_POOL, number)
    labels = {SET_LABEL: name}
    spec = {
        "replicas": 0 if maximum else edit.count_at_once or edit.count,
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": machine},
    }
    patch = {"metadata": {"name": name, **_NOT_COPIED}, "spec": spec}
    namespace = pool.placeholder_values.get("namespace", "NAMESPACE")
    original = pool.placeholder_values.get("name", "NAME"), "-n", namespace
    command = copy_command((MACHINE_SET, *original), patch)
    if maximum:
        autoscaler = _machine_autoscaler(name, namespace, maximum)
        command = join_commands((command, create_command(autoscaler)))
    hints = (
        Row(Label.NOTE, pool.kind.note),
        *lookup_rows(pool.kind.cloud, command.placeholders, pool.placeholder_values),
    )
    return replace(step, command=command, hints=hints)


def _machine_autoscaler(name: str, namespace: str, maximum: int) -> dict[str, Any]:
    target = {"apiVersion": "machine.openshift.io/v1beta1", "kind": "MachineSet", "name": name}
    return {
        "apiVersion": "autoscaling.openshift.io/v1beta1",
        "kind": "MachineAutoscaler",
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"minReplicas": 0, "maxReplicas": maximum, "scaleTargetRef": target},
    }


def _machine_spec_changes(edit: AddNode, scope: FixScope) -> dict[str, Any] | None:
    """Return the fields in which the new Machines differ from the old ones, as a merge patch.

    Return None if they do not differ, or if a copy of the MachineSet cannot produce them.
    """
    labels = dict(edit.changed_labels)
    node = edit.empty_node(scope.cluster).node
    machine_type = labels.pop(INSTANCE_TYPE, "MACHINE_TYPE" if edit.larger_resources else "")
    # Another zone would need its subnet, and another platform its machine image.
    changes_zone_or_platform = any(
        is_zone_label(key) or key in (*OS_LABELS, *MACHINE_LABELS) for key in labels
    )
    cloud = cloud_of(scope.cluster.nodes[edit.copied_node].node)
    if changes_zone_or_platform or edit.as_worker or (machine_type and cloud is None):
        return None
    spec: dict[str, Any] = {}
    if labels:
        node_labels = {
            key: "NEW_VALUE" if value.startswith(NEW_DOMAIN_PREFIX) else value
            for key, value in labels.items()
        }
        spec["metadata"] = {"labels": node_labels}
    if edit.drops_taints:
        spec["taints"] = [as_document(taint) for taint in node.spec.taints]
    if machine_type and cloud is not None:
        spec["providerSpec"] = {"value": {MACHINE_TYPE_FIELDS[cloud.name]: machine_type}}
    return spec or None
