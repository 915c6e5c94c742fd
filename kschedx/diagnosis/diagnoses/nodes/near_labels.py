"""Find the node name or the label value that a pod's author may have meant.

For example, a pod is tied to the node `wroker-1`, and the cluster has `worker-1`.
"""

from kschedx.base.similar import likely_intended_name
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.karpenter import NodePool
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.ecosystem.karpenter import NODE_POOL


def likely_intended_node(name: str, cluster: ClusterView, *, by_label: bool = True) -> str:
    """Return the node that `name` probably misspells; "" if there is none.

    With `by_label`, the candidates are the values of the nodes' hostname labels. Otherwise they are
    the names of the Node objects.
    """
    nodes = cluster.nodes.values()
    candidates = [node.labels.get(HOSTNAME, "") if by_label else node.name for node in nodes]
    pods = cluster.snapshot.all(Pod).values()
    if any(pod.spec.node_name == name and not pod.pending for pod in pods):
        return ""  # a pod got past Pending on a node of this name, so the name was right

    # The name may differ only in having or lacking a domain, as in "n1" and "n1.example.com".
    host = name.partition(".")[0]
    same_host = [other for other in candidates if other == host or other.startswith(f"{name}.")]
    if len(same_host) == 1:
        return same_host[0]

    # Clouds end the names of a pool's nodes in random characters. A name that differs from several
    # nodes only in that ending is no typo: it belongs to a node of the pool that is gone.
    prefix = name.rpartition("-")[0]
    same_pool = {other for other in candidates if prefix and other.rpartition("-")[0] == prefix}
    are_names_generated = len(same_pool) > 1 and any(map(str.isdigit, "".join(same_pool)))
    if are_names_generated:
        return likely_intended_name(name, set(candidates) - same_pool)
    return likely_intended_name(name, candidates)


def label_values(key: str, evidence: Evidence) -> set[str]:
    """Return the values that a selector for this node label could sensibly have."""
    values = {node.labels[key] for node in evidence.cluster.nodes.values() if key in node.labels}
    if key == NODE_POOL:
        # The name of a Karpenter NodePool is a valid value even while that pool has no node.
        return values.union(evidence.snapshot.all(NodePool))
    return values
