"""The names of nodes and the values of labels that a pod may have meant."""

from kschedx.base.similar import likely_intended_name
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.placement import HOSTNAME
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.karpenter import NODE_POOL


def likely_intended_node(name: str, cluster: ClusterView, *, by_label: bool = True) -> str:
    """Return the hostname or the name of the node that `name` misspells; empty if there is none.

    One of the two may lack the domain. Clouds end a pool's names in random letters, so a name that
    differs from several only there belongs to a node that is gone.
    """
    nodes = cluster.nodes.values()
    names = [node.labels.get(HOSTNAME, "") if by_label else node.name for node in nodes]
    pods = cluster.snapshot.all(Pod).values()
    if any(pod.spec.node_name == name and not pod.pending for pod in pods):
        return ""
    host = name.partition(".")[0]
    pool = name.rpartition("-")[0]
    same_host = [other for other in names if other == host or other.startswith(f"{name}.")]
    if len(same_host) == 1:
        return same_host[0]
    members = {other for other in names if pool and other.rpartition("-")[0] == pool}
    is_generated = len(members) > 1 and any(map(str.isdigit, "".join(members)))
    return likely_intended_name(name, set(names) - members if is_generated else names)


def label_values(key: str, evidence: Evidence) -> set[str]:
    """Return the values of a node label. A NodePool has its name even while it has no node."""
    values = {node.labels[key] for node in evidence.cluster.nodes.values() if key in node.labels}
    return values.union(evidence.snapshot.all(NodePool) if key == NODE_POOL else ())
