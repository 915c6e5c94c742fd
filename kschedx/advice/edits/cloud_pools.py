"""Recognizes the cloud's node pool behind a node, and fills in the cloud's commands for it.

A command such as `aws eks update-nodegroup-config` needs the names of the cluster, the region and
the pool. They are read from the node's labels and providerID, and from the kubeconfig. A name that
is not found stays in the command as a placeholder, such as REGION, with a row that says where to
look it up.
"""

import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final, Self

from kschedx.advice.edits.added_nodes import AddNode
from kschedx.advice.edits.edit import Edits, Step, remedy_kind_of
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import Record, replace
from kschedx.base.words import join_all
from kschedx.model.api.node import Node
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
    join_commands,
)
from kschedx.model.ecosystem import clouds
from kschedx.model.ecosystem.clouds import Cloud, Names, PoolKind, Values, command_words
from kschedx.model.ecosystem.karpenter import NODE_POOL
from kschedx.model.ecosystem.machine_api import MACHINE_KINDS
from kschedx.model.ecosystem.node_kinds import AUTOPILOT_LABEL, MADE_BY_PROVIDER, kind_labels
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row

_KNOWN_TO_ADMINS: Final = frozenset(
    {"cluster_name", "location", "project", "region", "resource_group", "subscription"}
)
"""The placeholders that a cluster's administrator can fill in without being told how."""


def cloud_names_of_node(cloud: Cloud, node: Node, snapshot: Snapshot, group: str = "") -> Names:
    """Return the values for a cloud's commands that the kubeconfig and the node reveal.

    `group` is the name of the node's group in Cluster Autoscaler's status, if it has one.
    """
    in_node = clouds.extract_names(_identifying_texts(node, group), cloud.node_sources)
    return {**snapshot.cloud_names.get(cloud.name, {}), **in_node}


def cluster_names(cloud: Cloud, cluster: ClusterView) -> Names:
    """Return the values for a cloud's commands that the kubeconfig and its first node reveal."""
    for view in cluster.nodes.values():
        node_cloud = clouds.cloud_of(view.node)
        if node_cloud and node_cloud.name == cloud.name:
            return cloud_names_of_node(cloud, view.node, cluster.snapshot)
    return cloud_names_of_node(cloud, Node(), cluster.snapshot)


def with_cloud_commands(
    step: ManualStep, cloud: Cloud, templates: Iterable[str], cluster: ClusterView, **given: str
) -> ManualStep:
    """Put the cloud's commands before the step's own, and say where to find their placeholders.

    `templates` are the commands, and `given` has values for them beyond the cluster's names.
    """
    values = {**cluster_names(cloud, cluster), **given}
    cloud_commands = join_commands(cloud_command(template, values) for template in templates)
    notes = *step.notes, *lookup_rows(cloud, cloud_commands.placeholders, values)
    return replace(
        step, command=join_commands(filter(None, (cloud_commands, step.command))), notes=notes
    )


def _identifying_texts(node: Node, group: str) -> Mapping[str, str]:
    """Return all texts of a node that may contain the cloud's names, by where they come from."""
    fields = {"providerID": node.spec.provider_id, "group": group}
    return {**node.metadata.annotations, **node.labels, **fields}


class CloudPool(Record):
    """A pool that a cloud's command line can change."""

    kind: PoolKind
    """The kind of pool, such as an EKS node group, with its command templates."""
    placeholder_values: Names
    """The known values for those templates, such as the names of the cluster and the pool."""

    @classmethod
    def of(
        cls, like: str, cluster: ClusterView, group: str = "", *, has_total: bool = False
    ) -> Self | None:
        """Return the pool of the node named `like`; None if no command is known to change it.

        `group` is the pool's name in Cluster Autoscaler's status, if it has one. `has_total` says
        that the limits of a GKE pool are for all its zones together.
        """
        node = cluster.nodes[like].node
        if (kind := _find_pool_kind(node, group, has_total=has_total)) is None:
            return None
        pool_names = clouds.safe_names(
            (("pool", node.labels.get(kind.label, "")), ("group", group))
        )
        return cls(
            kind, {**cloud_names_of_node(kind.cloud, node, cluster.snapshot, group), **pool_names}
        )

    def count_nodes(self, cluster: ClusterView) -> int | None:
        """Count the cluster's nodes that are in this pool; None if its name is not known."""
        # A pool is told apart by its kind's node label or, if the kind has none, by its own name.
        if self.kind.label == "" and "name" not in self.placeholder_values:
            return None
        return sum(self.of(name, cluster) == self for name in cluster.nodes)

    def add_commands_to(self, step: Step, templates: tuple[str, ...], values: Values) -> Step:
        """Return the step with the commands `templates`, filled in with `values`.

        `placeholder_values` has the defaults. The step's hints say where to find the values of the
        remaining placeholders.
        """
        values = {**self.placeholder_values, **values}
        command = join_commands(cloud_command(template, values) for template in templates)
        notes = [Row(Label.NOTE, self.kind.note)] if self.kind.note else []
        hints = *notes, *lookup_rows(self.kind.cloud, command.placeholders, values)
        return replace(step, command=command, hints=hints)


def cloud_command(template: str, values: Values) -> CommandLine:
    """Return a cloud's command, filled in with `values`; NO_COMMAND if the template is empty."""
    words = command_words(template, values)
    return CommandLine.of(*words) if words else NO_COMMAND


def lookup_rows(cloud: Cloud, wanted: Collection[str], values: Values) -> Iterator[Row]:
    """Yield where to find the values for the placeholders `wanted`."""
    for lookup in cloud.lookups:
        placeholders = join_all([name.upper() for name in lookup.names if name.upper() in wanted])
        lookup_command = cloud_command(lookup.command, values)
        if placeholders and lookup.look_for:
            yield from Check(lookup_command, f"{placeholders}: {lookup.look_for}").rows
        elif placeholders:
            is_known = _KNOWN_TO_ADMINS.issuperset(lookup.names)
            yield Row(
                Label.NOTE, "", (f"{placeholders}: see {lookup_command}",), is_detail=is_known
            )


def _find_pool_kind(node: Node, group: str, *, has_total: bool) -> PoolKind | None:
    """Return the kind of the node's pool; None if it is unknown, or if users cannot resize it."""
    labels = node.labels
    texts = _identifying_texts(node, group)
    # With EKS Auto Mode, Karpenter and GKE Autopilot, there is no pool whose size could be set.
    is_made_by_provider = any(labels.get(key) == value for key, value in MADE_BY_PROVIDER)
    if is_made_by_provider or NODE_POOL in labels or AUTOPILOT_LABEL in kind_labels(node):
        return None
    # Cluster API and OpenShift come first, because they would undo a change in the cloud.
    for key, pattern, machine_kind in MACHINE_KINDS:
        if re.fullmatch(pattern, texts.get(key, "")):
            return machine_kind
    gke = clouds.GKE_WITH_TOTAL if has_total else clouds.GKE
    aks = clouds.AKS_OF_MACHINES if clouds.OF_MACHINES in labels.items() else clouds.AKS
    for kind in (clouds.EKS, gke, aks):
        if labels.get(kind.label):
            return kind
    in_group = group or clouds.SELF_MANAGED_LABEL in labels
    return clouds.AUTO_SCALING_GROUP if in_group and clouds.cloud_of(node) is clouds.AWS else None


def remedy_kind_in_cluster(edits: Edits, cluster: ClusterView) -> RemedyKind:
    """Return the kind of a fix in this cluster, which decides its place in the list of fixes.

    Adding nodes counts as `GROW_POOL` only if a command does it, and otherwise as `ADD_MACHINES`.
    """
    copied_nodes = (
        edit.copied_node
        for edit in edits
        if isinstance(edit, AddNode) and edit.copied_node in cluster.nodes
    )
    lacks_command = any(CloudPool.of(name, cluster) is None for name in copied_nodes)
    return (
        max(remedy_kind_of(edits), RemedyKind.ADD_MACHINES)
        if lacks_command
        else remedy_kind_of(edits)
    )
