"""The diagnosis of a DaemonSet that has no pods, because it excludes every node."""

from collections.abc import Iterator
from typing import Self

from kschedx.diagnosis.diagnoses.workloads.states import WorkloadDiagnosis, subject_of
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.leads.waits import is_set_by_a_product
from kschedx.model.api.workloads.daemonset import DaemonSet
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.nodes.daemon_pods import (
    describe_misspelled_selector,
    nearest_node,
    why_excluded,
)
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.workloads.revisions import template_facts
from kschedx.rows.row import Label, Row


class SelectsNoNode(WorkloadDiagnosis):
    """A DaemonSet wants no pods, because its selector or its tolerations exclude every node."""

    code = "selects-no-node"
    helps = "Label the nodes that should run it, or correct its selector or tolerations."

    node: str
    """The node that comes closest; empty if the nodes were not read."""
    label: str
    """The first key of the nodeSelector that this node does not match; empty if there is none."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        subject = subject_of(evidence)
        if not isinstance(subject.item, DaemonSet) or subject.state.existing:
            return None
        if evidence.cluster.lacks_nodes:
            status = subject.item.status
            is_current = 0 < subject.item.metadata.generation <= status.observed_generation
            return cls("", "") if is_current and not status.desired_number_scheduled else None
        nearest = nearest_node(subject.item, evidence.cluster)
        if nearest is None:
            return None
        node, label = nearest
        return cls(node, label)

    def is_finding(self, evidence: Evidence) -> bool:
        # A DaemonSet may well be meant for nodes that the cluster does not have now.
        if not self.node:
            return _has_changed_node_rules(evidence)
        return bool(describe_misspelled_selector(subject_of(evidence).item, evidence.cluster))

    def exclusion_and_remedy(self, evidence: Evidence) -> tuple[str, str]:
        """Return why the DaemonSet excludes the closest node, and what would change that."""
        item = subject_of(evidence).item
        assert isinstance(item, DaemonSet)
        return why_excluded(item, evidence.cluster.nodes[self.node]) or ("", "")

    def reason(self, evidence: Evidence) -> str:
        if not self.node:
            return "its controller finds no node that it selects and whose taints it tolerates"
        if RequiredNodeAffinity.of(evidence.pod).matches(evidence.cluster.nodes[self.node]):
            return "it does not tolerate the taints of the nodes that it selects"
        return "no node has the labels that it selects"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if self.node:
            exclusion, _ = self.exclusion_and_remedy(evidence)
            yield Row(Label.FOUND, f"it {exclusion}")
        if not self.is_finding(evidence):
            yield Row(Label.UNSURE, "it may be meant for nodes that the cluster does not have now")

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        is_absent = self.node and self.label not in evidence.cluster.nodes[self.node].labels
        # An agent in the cluster may be meant to set the label.
        if is_absent and is_set_by_a_product(self.label):
            yield Need(NeedKind.LABEL, self.label, (self.node,), is_expected_on_nodes=False)


def _has_changed_node_rules(evidence: Evidence) -> bool:
    """Return whether the workload's last revision has changed its selectors or tolerations."""
    workload = subject_of(evidence).item
    assert isinstance(workload, Workload)
    changes = template_facts(workload, evidence.snapshot).changes
    return any(
        each.path.startswith(("nodeSelector", "affinity", "tolerations")) for each in changes
    )
