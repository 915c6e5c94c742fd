"""Reads whether nodes and pods are Ready, from the Ready conditions of the real cluster."""

from kschedx.model.api.node import NO_NETWORK_PLUGIN, Node
from kschedx.model.api.pod import Pod


def why_not_ready(node: Node) -> str | None:
    """Return why a node reports Ready=False; None if it does not report that.

    Only known phrases of the kubelet are kept when a node is read, such as "container runtime is
    down". For any other message, the result is empty.
    """
    ready = (condition for condition in node.status.conditions if condition.type == "Ready")
    return next((condition.message for condition in ready if condition.status == "False"), None)


def is_dead(node: Node) -> bool:
    """Return whether the node can neither start nor stop pods.

    That is so if its kubelet has stopped reporting, or reports a grave fault such as a container
    runtime that is down.
    """
    is_unreachable = any(
        taint.key == "node.kubernetes.io/unreachable" for taint in node.spec.taints
    )
    if is_unreachable or node.readiness == "Unknown":
        return True
    # Only a running kubelet reports Ready=False, so a missing network plugin or an unknown reason
    # does not make the node dead.
    return why_not_ready(node) not in (None, "", NO_NETWORK_PLUGIN)


def ready_since(pod: Pod) -> str | None:
    """Return when a pod became Ready; "" if that is unknown, and None if it is not Ready.

    A running pod without any condition, as in a hand-written file, counts as Ready.
    """
    if not pod.spec.node_name or pod.terminal:
        return None
    if (ready := pod.condition("Ready")) is not None:
        return (ready.last_transition_time or "") if ready.status == "True" else None
    counts_as_ready = not pod.status.conditions and pod.status.phase in ("", "Running")
    return "" if counts_as_ready else None
