"""The search for the device plugin that should publish a resource on some nodes."""

from __future__ import annotations

import re
from collections.abc import Iterable

from kschedx.api.pod import Pod
from kschedx.cluster.node_view import NodeView
from kschedx.cluster.ownership import is_one_per_node
from kschedx.ecosystem.device_plugins import publisher_of
from kschedx.explain.diagnoses.stalled_agent import (
    is_ready,
    log_command,
)
from kschedx.fixes.commands import kubectl
from kschedx.fixes.edits.manual import ManualStep


def plugin_pods(resource: str, nodes: Iterable[NodeView]) -> list[Pod]:
    """Return the pods of the resource's device plugin on these nodes, unready ones first."""
    pattern = publisher_of(resource).pods
    pods = (
        view.pod
        for node in (nodes if pattern else ())
        for view in node.pods
        if is_one_per_node(view.pod) and re.search(pattern, view.pod.name)
    )
    return sorted(pods, key=is_ready)


def read_log(pod: Pod, action: str, *notes: str) -> ManualStep:
    """Return a manual step with the text `action` and a command to inspect a device plugin's pod.

    The command is `kubectl logs`, or `kubectl describe` if the pod is Pending.
    """
    describe = kubectl("describe", "pod", pod.name, "-n", pod.namespace)
    command = describe if pod.status.phase == "Pending" else log_command(pod)
    return ManualStep(action, notes, confirm=command)
