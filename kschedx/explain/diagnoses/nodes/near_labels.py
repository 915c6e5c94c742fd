"""What to try in place of a node's name or a label's value that the cluster does not have."""

from kschedx.api.karpenter import NodePool
from kschedx.api.pod import Pod
from kschedx.base.similar import meant_name, near_names
from kschedx.cluster.names import domain_word
from kschedx.cluster.placement import HOSTNAME
from kschedx.cluster.views import ClusterView
from kschedx.ecosystem.karpenter import NODE_POOL
from kschedx.ecosystem.node_groups import POOL_KEY
from kschedx.ecosystem.node_kinds import POOL_LABELS
from kschedx.engine.causes.placement import FailedRequirement
from kschedx.explain.evidence import Evidence


def meant_node(name: str, cluster: ClusterView, *, by_label: bool = True) -> str:
    """Return the hostname or the name of the node that `name` misspells; empty if there is none.

    One of the two may lack the domain. Clouds end a pool's names in random letters, so a name that
    differs from several only there belongs to a node that is gone.
    """
    nodes = cluster.nodes.values()
    names = [node.labels.get(HOSTNAME, "") if by_label else node.name for node in nodes]
    pods = cluster.snapshot.all(Pod).values()
    if any(pod.spec.node_name == name and not pod.pending for pod in pods):
        return ""
    host, pool = name.partition(".")[0], name.rpartition("-")[0]
    same_host = [other for other in names if other == host or other.startswith(f"{name}.")]
    if len(same_host) == 1:
        return same_host[0]
    members = {other for other in names if pool and other.rpartition("-")[0] == pool}
    is_generated = len(members) > 1 and any(map(str.isdigit, "".join(members)))
    return meant_name(name, set(names) - members if is_generated else names)


def likely_value(unmet: FailedRequirement, evidence: Evidence) -> str:
    """Return a value to select instead of one that no node has; empty if none stands out.

    That is its only variant, such as apps for apps-v1, or else the only pool that is left.
    """
    values = label_values(unmet.key, evidence)
    if unmet.operator != "In" or not values.isdisjoint(unmet.values) or _may_get_node(evidence):
        return ""
    if domain_word(unmet.key) in ("zone", "region"):  # another place is a choice, not a correction
        return ""
    choices = [{near for wanted in unmet.values for near in near_names(wanted, values)}]
    is_pool = unmet.key in POOL_LABELS or POOL_KEY.search(unmet.key)
    if is_pool and evidence.scale_up is None:
        nodes, home = evidence.cluster.nodes, evidence.home
        open_nodes = home.access.tolerated if home.speaks_of_pools else ()
        choices += values, values & {nodes[name].labels.get(unmet.key) for name in open_nodes}
    return next((min(each) for each in choices if len(each) == 1), "")


def label_values(key: str, evidence: Evidence) -> set[str]:
    """Return the values of a node label. A NodePool has its name even while it has no node."""
    values = {node.labels[key] for node in evidence.cluster.nodes.values() if key in node.labels}
    return values.union(evidence.snapshot.all(NodePool) if key == NODE_POOL else ())


def _may_get_node(evidence: Evidence) -> bool:
    """Return whether the autoscaler has a pool for the pod, which may be scaled to zero."""
    if (scale_up := evidence.scale_up) is None:
        return False
    forecast = scale_up.forecast
    has_pool = forecast.suitable_groups or any(pool.is_selected for pool in forecast.own_pools)
    return bool(has_pool or scale_up.adds or scale_up.obstacle or forecast.node)
