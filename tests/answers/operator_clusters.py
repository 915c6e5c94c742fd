"""Nodes in zones, and operators' pods with the containers that clusters add."""

from tests.replay.simulate.clusters import node

ZONE = "topology.kubernetes.io/zone"
NODES = [node(name, "4", labels={ZONE: f"zone-{name}"}) for name in "ab"]
SIDECAR = {"name": "proxy", "image": "proxy:1", "resources": {"requests": {"cpu": "100m"}}}


def specs(items):
    return [item["spec"].get("template", item)["spec"] for item in items]


def with_additions(items, main, image="app:1"):
    """Put a sidecar before the main container, and give an init container the same resources."""
    for spec in specs(items):
        container = {**spec["containers"][0], "name": main, "image": image}
        spec.update(
            containers=[SIDECAR, container], initContainers=[{**container, "name": "prepare"}]
        )
    return items
