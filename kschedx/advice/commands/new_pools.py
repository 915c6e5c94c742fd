"""The command that creates a pool, for nodes that no pool of the cluster can add."""

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final, Self

from kschedx.advice.edits.added_nodes import (
    NEW_DOMAIN,
    AcceptNewPool,
    AddNode,
    had_node_in_zone_of_volume,
    required_label_keys,
)
from kschedx.advice.edits.cloud_pools import CloudPool, lookup_rows
from kschedx.advice.edits.edit import Step, Wording
from kschedx.advice.edits.moves import replicas
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, cached_property, replace
from kschedx.base.words import join_all, noun_and_names
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.node import Node, Taint
from kschedx.model.api.quantity import PODS
from kschedx.model.cluster.placement import HOSTNAME, ZONE, is_zone_label
from kschedx.model.cluster.printed_commands import create_command, join_commands, replace_command
from kschedx.model.ecosystem.clouds import (
    EKS,
    GOOGLE,
    NEW_POOL,
    Values,
    cloud_of,
    plain_names,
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
    GKE_GPU_TYPE,
    NVIDIA_GPU,
    OF_CLOUD,
    OF_KUBERNETES,
    POOL_OPTIONS,
    PoolOption,
    PoolOptions,
)

_PAIR: Final = lazy_compile(r"\w[\w./-]*=[\w.-]*(:\w+)?", re.ASCII)
"""A label or a taint without anything that a cloud's command line would read as more than that."""


def joins_pool(edit: AddNode, wording: Wording) -> bool:
    """Return whether the pool of the copied node can add these nodes."""
    if edit.needs_new_pool:
        return False
    zones = wording.target_pools.all_pools.by_node[edit.like].zones
    zone = edit.added_nodes(wording).zone
    return zone in ("", *zones) or had_node_in_zone_of_volume(edit, wording)


class NewPool(Record, dict=True):
    """A pool of EKS, GKE or AKS that is created for the nodes of an edit."""

    edit: AddNode
    wording: Wording
    model: CloudPool
    """The pool of the copied node."""
    node: Node
    """One of the new nodes."""

    @classmethod
    def of(cls, edit: AddNode, wording: Wording) -> Self | None:
        """Return the pool; None if no command creates it."""
        model = CloudPool.of(edit.like, wording.cluster)
        if model is None or not model.kind.create:
            return None
        pool = cls(edit, wording, model, edit.empty_node(wording.cluster).node)
        pairs = (*_pairs(pool._labels), *map(_plain, pool._taints))
        return pool if all(map(_PAIR.fullmatch, pairs)) else None

    @property
    def _known(self) -> PoolOptions:
        return POOL_OPTIONS[self.model.kind.cloud.name]

    @property
    def name(self) -> str:
        """The name by which the pod selects it, or else a placeholder."""
        named = (("name", v) for key, v in self.edit.labels if key in self._known.name_labels)
        return plain_names(named).get("name", NEW_POOL)

    @cached_property
    def _required(self) -> Mapping[str, str]:
        """The labels that the nodes must have."""
        keys = {
            *required_label_keys(self.wording.pod, self.wording.cluster),
            *dict(self.edit.labels),
        }
        return {key: self.node.labels[key] for key in sorted(keys & self.node.labels.keys())}

    @cached_property
    def _resources(self) -> list[str]:
        """The extended resources that the pod requests."""
        asked = self.wording.cluster.view(self.wording.pod).requests
        return sorted(name for name, amount in asked.items() if amount and "/" in name)

    @cached_property
    def _options(self) -> list[PoolOption]:
        marks = {*_pairs(self._required), *self._resources, *dict(self.edit.room)}
        labels = self.node.labels
        keys = (taint.key for taint in self.node.spec.taints)
        marks.update(_pairs({k: labels.get(k, "") for k in (*OS_LABELS, *MACHINE_LABELS, *keys)}))
        marks.update(_pairs({k.removeprefix("beta."): v for k, v in self.edit.labels}))
        by_flag: dict[str, PoolOption] = {}
        for option in self._known.options:
            if marks.issuperset(option.marks):
                by_flag.setdefault(option.words.split()[0], option)
        return list(by_flag.values())

    @cached_property
    def _labels(self) -> Mapping[str, str]:
        """The required labels that do not follow from the pool's name, place and machines."""
        implied = {*OS_LABELS, *MACHINE_LABELS, HOSTNAME}
        implied.update(mark.partition("=")[0] for each in self._options for mark in each.marks)
        return {
            key: value
            for key, value in self._required.items()
            if not (is_zone_label(key) or key in self._known.name_labels)
            if not (_is_reserved(key) and (key in implied or key.endswith("/region")))
        }

    @property
    def _taints(self) -> list[Taint]:
        return [each for each in self.node.spec.taints if each.key not in self._known.own_taints]

    @property
    def later_labels(self) -> Mapping[str, str]:
        """The labels that the pool cannot set, but kubectl can."""
        items = self._labels.items()
        return {k: v for k, v in items if OF_KUBERNETES.match(k) and not OF_CLOUD.match(k)}

    def rows(self) -> Iterator[Row]:
        """Yield the labels and taints that the pool needs. The action has its size and zone."""
        parts = {"label": list(_pairs(self._labels)), "taint": list(map(_plain, self._taints))}
        if needs := [f"the {noun_and_names(noun, each)}" for noun, each in parts.items() if each]:
            yield Row(Label.NOTE, f"the new pool needs {' and '.join(needs)}")

    def selector_edits(self) -> Iterator[AcceptNewPool]:
        """Yield the edits for a pod that selects the old pool by its name."""
        if self.name != NEW_POOL:
            return
        pod = self.wording.pod
        is_too_small = dict(self.edit.room).keys() - {PODS}
        has_others = pod.metadata.controller and len([*replicas(pod, self.wording.cluster)]) != 1
        # Other pods of the workload may depend on the old pool's room or zones.
        keeps_old = bool(
            (has_others and not is_too_small) or self.edit.added_nodes(self.wording).zone
        )
        for key in self._known.name_labels:
            edit = AcceptNewPool(key, NEW_POOL, keeps_old)
            if edit.apply_to_pod(pod) != pod:
                yield edit

    def fill(self, step: Step, maximum: int = 0) -> Step:
        """Give the step its command. With a `maximum`, the pool is left to the autoscaler."""
        edit = self.edit
        kind = self.model.kind
        zone = edit.added_nodes(self.wording).zone
        if kind.cloud is GOOGLE:  # or else each of the cluster's zones gets that many nodes
            zone = zone or self.node.labels.get(ZONE, NEW_DOMAIN)
        labels = _pairs({k: v for k, v in self._labels.items() if not _is_reserved(k)})
        values = {
            "new_pool": self.name,
            **self._machine_values(),
            **_zone_values(zone, self.wording.target_pools.all_pools.by_node[edit.like].zones),
            **_size_values(0 if maximum else edit.count_at_once or edit.count, maximum),
            "labels": ",".join(labels),
            "label_words": tuple(labels) or "",
            "taints": ",".join(map(_plain, self._taints)),
            "eks_taints": tuple(map(_for_eks, self._taints)) or "",
        }
        if kind is EKS and zone:
            values["subnet_id"] = "SUBNET_IN_ZONE"
        template = " ".join((kind.create, *(option.words for option in self._options)))
        step = self.model.fill(step, (template,), values)
        return replace(step, hints=(*self._rows(), *step.hints))

    def _machine_values(self) -> Values:
        changed = dict(self.edit.labels)
        room = dict(self.edit.room)
        has_flag = any(PODS in option.marks for option in self._options)
        is_other = room.keys() - ({PODS} if has_flag else set()) or changed.keys() & MACHINE_LABELS
        machine = (changed if is_other else self.node.labels).get(INSTANCE_TYPE, "")
        gpu_type = self.node.labels.get(GKE_GPU_TYPE, "")
        sizes = {**self.wording.cluster.nodes[self.edit.like].allocatable, **room}
        gpus = sizes.get(NVIDIA_GPU) or 1
        return {
            **plain_names((("machine_type", machine), ("gpu_type", gpu_type))),
            "gpus": 1 << (gpus - 1).bit_length(),  # GKE attaches 1, 2, 4, 8 or 16
            "max_pods": room.get(PODS, 0),
        }

    def _rows(self) -> Iterator[Row]:
        nodes = self.wording.cluster.nodes.values()
        unset = _pairs({key: value for key, value in self._labels.items() if OF_CLOUD.match(key)})
        if unset:
            yield Row(Label.UNSURE, f"whether its nodes get {join_all(unset)}, which no pool sets")
        yield from (Row(Label.NOTE, option.note) for option in self._options if option.note)
        for name in self._resources:
            is_offered = any(node.allocatable.get(name) for node in nodes)
            if not (is_offered or name in self._known.own_resources):
                yield Row(Label.NOTE, f"the nodes need a device plugin to offer {name}")
        yield Row(Label.NOTE, "the new pool gets the cloud's defaults for all else")


def _is_reserved(key: str) -> bool:
    return bool(OF_CLOUD.match(key) or OF_KUBERNETES.match(key))


def _pairs(labels: Mapping[str, str]) -> list[str]:
    return [f"{key}={value}" for key, value in labels.items()]


def _plain(taint: Taint) -> str:
    return f"{taint.key}={taint.value}:{taint.effect}"


def _zone_values(zone: str, zones: Sequence[str]) -> Values:
    if zone.startswith(NEW_DOMAIN):
        return {}
    # AKS has the numbers of zones. In a region without zones, the label is a fault domain.
    found = (re.fullmatch(r".+-(\d)", each) for each in ([zone] if zone else zones))
    numbers = tuple(match[1] for match in found if match)
    named = plain_names([("zone", zone)]) if zone else {"zone": ""}
    return {**named, "zone_number": numbers or ""}


def _size_values(size: int, maximum: int) -> Values:
    return {
        "size": size,
        "most": maximum or size,
        "minimum": 0 if maximum else "",
        "maximum": maximum or "",
        "autoscaling": ("--enable-autoscaling",) if maximum else (),
        "cluster_autoscaler": ("--enable-cluster-autoscaler",) if maximum else (),
    }


def _for_eks(taint: Taint) -> str:
    effect = re.sub("(?<=.)(?=[A-Z])", "_", taint.effect).upper()
    value = f",value={taint.value}" if taint.value else ""
    return f"key={taint.key}{value},effect={effect}"


# The command that creates a pool in OpenShift, as a copy of a MachineSet.

_NOT_COPIED: Final = dict.fromkeys(("annotations", "ownerReferences"))


def with_machine_set(step: Step, edit: AddNode, wording: Wording, maximum: int = 0) -> Step | None:
    """Give the step the command; None if the nodes differ in more than size, labels and taints.

    With a `maximum`, the MachineSet starts empty and gets a MachineAutoscaler.
    """
    pool = CloudPool.of(edit.like, wording.cluster)
    if pool is None or pool.kind is not OPENSHIFT or (machine := _machine(edit, wording)) is None:
        return None
    labels = {SET_LABEL: NEW_POOL}
    spec = {
        "replicas": 0 if maximum else edit.count_at_once or edit.count,
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": machine},
    }
    patch = {"metadata": {"name": NEW_POOL, **_NOT_COPIED}, "spec": spec}
    namespace = pool.names.get("namespace", "NAMESPACE")
    original = pool.names.get("name", "NAME"), "-n", namespace
    command = replace_command((MACHINE_SET, *original), patch, then=["create"])
    if maximum:
        command = join_commands((command, create_command(_autoscaler(namespace, maximum))))
    hints = Row(Label.NOTE, pool.kind.note), *lookup_rows(pool.kind.cloud, command, pool.names)
    return replace(step, command=command, hints=hints)


def _autoscaler(namespace: str, maximum: int) -> dict[str, Any]:
    target = {"apiVersion": "machine.openshift.io/v1beta1", "kind": "MachineSet", "name": NEW_POOL}
    return {
        "apiVersion": "autoscaling.openshift.io/v1beta1",
        "kind": "MachineAutoscaler",
        "metadata": {"name": NEW_POOL, "namespace": namespace},
        "spec": {"minReplicas": 0, "maxReplicas": maximum, "scaleTargetRef": target},
    }


def _machine(edit: AddNode, wording: Wording) -> dict[str, Any] | None:
    """Return what the new Machines have in place of the old ones' settings."""
    labels = dict(edit.labels)
    node = edit.empty_node(wording.cluster).node
    machine_type = labels.pop(INSTANCE_TYPE, "MACHINE_TYPE" if edit.room else "")
    # A zone needs its subnet, and a platform its image.
    is_elsewhere = any(is_zone_label(key) or key in (*OS_LABELS, *MACHINE_LABELS) for key in labels)
    cloud = cloud_of(wording.cluster.nodes[edit.like].node)
    if is_elsewhere or edit.worker or (machine_type and cloud is None):
        return None
    spec: dict[str, Any] = {}
    if labels:
        named = {k: "NEW_VALUE" if v.startswith(NEW_DOMAIN) else v for k, v in labels.items()}
        spec["metadata"] = {"labels": named}
    if edit.untainted:
        spec["taints"] = [as_document(taint) for taint in node.spec.taints]
    if machine_type and cloud is not None:
        spec["providerSpec"] = {"value": {MACHINE_TYPE_FIELDS[cloud.name]: machine_type}}
    return spec or None
