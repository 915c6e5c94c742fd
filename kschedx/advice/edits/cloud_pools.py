"""A node pool as its cloud knows it, and the steps that change it with the cloud's command line."""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, Self

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edits, Step, kind_of
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import Record, replace
from kschedx.base.words import join_all
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.node import Node
from kschedx.model.cluster.printed_commands import join_commands
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem import clouds
from kschedx.model.ecosystem.clouds import Cloud, Names, PoolKind, Values, cloud_command
from kschedx.model.ecosystem.karpenter import NODE_POOL
from kschedx.model.ecosystem.machine_api import MACHINE_KINDS
from kschedx.model.ecosystem.node_kinds import AUTOPILOT_LABEL, MADE_BY_PROVIDER, kind_labels
from kschedx.model.snapshot.snapshot import Snapshot

_KNOWN_TO_OPERATORS: Final = frozenset(
    {"cluster_name", "location", "project", "region", "resource_group", "subscription"}
)
"""The placeholders that whoever may change a pool can fill in without being told how."""


def names_of(cloud: Cloud, node: Node, snapshot: Snapshot, group: str = "") -> Names:
    """Return the names that the kubeconfig, the node and its group's name in the status tell."""
    in_node = clouds.names_in(_texts(node, group), cloud.in_node)
    return {**snapshot.cloud_names.get(cloud.name, {}), **in_node}


def cluster_names(cloud: Cloud, cluster: ClusterView) -> Names:
    """Return the names that the kubeconfig and any node of the cloud tell."""
    found = ((view.node, clouds.cloud_of(view.node)) for view in cluster.nodes.values())
    nodes = (node for node, own in found if own and own.name == cloud.name)
    return names_of(cloud, next(nodes, Node()), cluster.snapshot)


def with_cloud_commands(
    step: ManualStep, cloud: Cloud, templates: Iterable[str], cluster: ClusterView, **given: str
) -> ManualStep:
    """Put these commands before the step's own, and say where to find their placeholders."""
    values = {**cluster_names(cloud, cluster), **given}
    first = join_commands(cloud_command(each, values) for each in templates)
    notes = *step.notes, *lookup_rows(cloud, first, values)
    return replace(step, command=join_commands(filter(None, (first, step.command))), notes=notes)


def _texts(node: Node, group: str) -> Mapping[str, str]:
    own = {"providerID": node.spec.provider_id, "group": group}
    return {**node.metadata.annotations, **node.labels, **own}


class CloudPool(Record):
    """A pool that a cloud's command line can change."""

    kind: PoolKind
    names: Names

    @classmethod
    def of(
        cls, like: str, cluster: ClusterView, group: str = "", *, has_total: bool = False
    ) -> Self | None:
        """Return the pool of the node `like`, whose name in the autoscaler's status is `group`."""
        node = cluster.nodes[like].node
        if (kind := _kind(node, group, has_total=has_total)) is None:
            return None
        own = clouds.plain_names((("pool", node.labels.get(kind.label, "")), ("group", group)))
        return cls(kind, {**names_of(kind.cloud, node, cluster.snapshot, group), **own})

    def count_nodes(self, cluster: ClusterView) -> int | None:
        """Count the nodes for which the commands are the same; None if they do not name a group."""
        if self.kind.label == "" and "name" not in self.names:
            return None
        return sum(self.of(name, cluster) == self for name in cluster.nodes)

    def fill(self, step: Step, templates: tuple[str, ...], values: Values) -> Step:
        """Give the step these commands, and the rows on where to find their placeholders."""
        values = {**self.names, **values}
        command = join_commands(cloud_command(each, values) for each in templates)
        notes = [Row(Label.NOTE, self.kind.note)] if self.kind.note else []
        hints = *notes, *lookup_rows(self.kind.cloud, command, values)
        return replace(step, command=command, hints=hints)


def lookup_rows(cloud: Cloud, command: str, values: Values) -> Iterator[Row]:
    """Yield where to find the values for the placeholders of a command."""
    words = set(re.split(r"[ =,/]", command))
    for lookup in cloud.lookups:
        names = join_all([name.upper() for name in lookup.names if name.upper() in words])
        shows = cloud_command(lookup.command, values)
        if names and lookup.look_for:
            yield from Check(shows, f"{names}: {lookup.look_for}").rows
        elif names:
            is_known = _KNOWN_TO_OPERATORS.issuperset(lookup.names)
            yield Row(Label.NOTE, "", (f"{names}: see {shows}",), is_detail=is_known)


def _kind(node: Node, group: str, *, has_total: bool) -> PoolKind | None:
    labels = node.labels
    texts = _texts(node, group)
    is_managed = any(labels.get(key) == value for key, value in MADE_BY_PROVIDER)
    if is_managed or NODE_POOL in labels or AUTOPILOT_LABEL in kind_labels(node):
        return None
    for key, pattern, of_machines in MACHINE_KINDS:  # they would undo a change in the cloud
        if re.fullmatch(pattern, texts.get(key, "")):
            return of_machines
    gke = clouds.GKE_WITH_TOTAL if has_total else clouds.GKE
    aks = clouds.AKS_OF_MACHINES if clouds.OF_MACHINES in labels.items() else clouds.AKS
    for kind in (clouds.EKS, gke, aks):
        if labels.get(kind.label):
            return kind
    in_group = group or clouds.SELF_MANAGED_LABEL in labels
    return clouds.AUTO_SCALING_GROUP if in_group and clouds.cloud_of(node) is clouds.AWS else None


def kind_in(edits: Edits, cluster: ClusterView) -> RemedyKind:
    """Return the kind of a fix. More nodes only grow a pool if a command adds them."""
    models = (
        edit.like for edit in edits if isinstance(edit, AddNode) and edit.like in cluster.nodes
    )
    by_hand = any(CloudPool.of(name, cluster) is None for name in models)
    return max(kind_of(edits), RemedyKind.ADD_MACHINES) if by_hand else kind_of(edits)
