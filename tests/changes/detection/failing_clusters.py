"""Small clusters in zones, with a control plane or an autoscaler that can fail too."""

import json
import shlex

from tests.form import form_faults
from tests.questions import ask
from tests.replay.autoscalers.cloud_clusters import ZONE, node, status
from tests.replay.autoscalers.node_pools import CAPACITY, TYPE, node_pool
from tests.screens import flat

ROLE = "node-role.kubernetes.io/control-plane"


def in_zones(**sizes):
    """Return the nodes a0, a1 and so on of each zone."""
    return [node(f"{zone}{n}", {ZONE: zone}) for zone, size in sizes.items() for n in range(size)]


def control_plane_in(zones):
    """Return the nodes cp0, cp1 and so on, one for each letter."""
    taints = [{"key": ROLE, "effect": "NoSchedule"}]
    return [node(f"cp{n}", {ZONE: zone, ROLE: ""}, taints=taints) for n, zone in enumerate(zones)]


def node_groups(**sizes):
    """Return the nodes of each zone, as one group of Cluster Autoscaler that may grow."""
    nodes, suffix = in_zones(**sizes), "12c5a1b2-3c4d-5e6f-7a8b-9c0d1e2f3a4b"
    for labels in (each["metadata"]["labels"] for each in nodes):
        labels["eks.amazonaws.com/nodegroup"] = f"pool{labels[ZONE]}"
    return [*nodes, status((f"eks-pool{z}-{suffix}", size, 1, 20) for z, size in sizes.items())]


def karpenter_in_zone_a():
    """Return a NodePool and its only node, a0."""
    labels = {ZONE: "a", TYPE: "m5.xlarge", CAPACITY: "spot", "karpenter.sh/nodepool": "web"}
    labels |= {"karpenter.sh/registered": "true", "karpenter.sh/initialized": "true"}
    labels |= {"karpenter.k8s.aws/ec2nodeclass": "c", "kubernetes.io/arch": "amd64"}
    return [node_pool(cpu=100), node("a0", labels, "aws:///a/i-0")]


class ClusterFile:
    """A complete cluster in a file, and the answers about it."""

    def __init__(self, folder, *items):
        self.file = folder / "cluster.json"
        self.file.write_text(json.dumps({"kind": "List", "items": items}))

    def arguments(self, command, *options):
        verb, *words = shlex.split(command)
        return verb, "-f", str(self.file), "--complete", *options, *words

    def screen(self, command):
        """Return the exit code, and the screen on one line."""
        code, out, err = ask(*self.arguments(command))
        assert form_faults(out) == []
        assert not err or err.startswith("hint: if that is intended, add --accept "), err
        return code, flat(out)

    def report(self, command):
        return json.loads(ask(*self.arguments(command, "-o", "json")).out)
