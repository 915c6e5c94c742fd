"""A cluster of `large.py` in the layout of `kubectl describe`, for one pod and all nodes.

The real kubectl needs one request for each node's pods, and too long for 1,000 nodes.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator

from benchmarks.clusters.objects import Raw
from kschedx.model.api.quantity import scheduler_amount

DATE = "Thu, 01 Jan 2026 00:00:00 +0000"
SYSTEM = ("Machine ID", "System UUID", "Boot ID", "Kernel Version", "OS Image", "Architecture")
POD = """\
Name:             {name}
Namespace:        {namespace}
Priority:         0
Node:             <none>
Labels:           app={app}
Annotations:      <none>
Status:           Pending
Controlled By:    ReplicaSet/{app}
Containers:
  main:
    Image:  registry.example/{app}:v3
    Requests:
      cpu:        {cpu}
      memory:     {memory}
Volumes:          <none>
Node-Selectors:   <none>
Tolerations:      <none>
Events:
  Type     Reason            Age   From               Message
  ----     ------            ----  ----               -------
  Warning  FailedScheduling  20s   default-scheduler  {message}
"""


def requests(pod: Raw) -> Raw:
    return dict(pod["spec"]["containers"][0]["resources"]["requests"])


def listed(label: str, items: Iterable[str]) -> str:
    return f"{label + ':':20}" + (f"\n{'':20}".join(items) or "<none>")


def node_lines(node: Raw, pods: list[Raw]) -> Iterator[str]:
    metadata, status = node["metadata"], node["status"]
    yield f"Name:               {metadata['name']}\nRoles:              <none>"
    yield listed("Labels", (f"{key}={value}" for key, value in metadata["labels"].items()))
    yield listed(
        "Annotations", (f"{key}: {value}" for key, value in metadata["annotations"].items())
    )
    yield f"CreationTimestamp:  {DATE}"
    taints = node["spec"].get("taints", ())
    yield listed("Taints", ("{key}={value}:{effect}".format(**taint) for taint in taints))
    yield (
        f"Unschedulable:      false\nLease:\n  AcquireTime:     <unset>\n  RenewTime:       {DATE}"
    )
    yield "Conditions:\n  Type  Status  LastHeartbeatTime  LastTransitionTime  Reason  Message"
    for condition in status["conditions"]:
        yield f"  {condition['type']:16} {condition['status']:7} {DATE}   {DATE}   KubeletOk   fine"
    yield f"Addresses:\n  InternalIP:  10.0.0.1\n  Hostname:    {metadata['name']}"
    for part in ("capacity", "allocatable"):
        yield f"{part.title()}:"
        yield from (f"  {name + ':':20}{value}" for name, value in status[part].items())
    yield "System Info:"
    yield from (f"  {label + ':':28}{metadata['uid']:>32}" for label in SYSTEM)
    yield (
        "  Kubelet Version:            v1.35.4\n"
        f"Non-terminated Pods:          ({len(pods)} in total)"
    )
    yield (
        "  Namespace  Name  CPU Requests  CPU Limits  Memory Requests  Memory Limits  Age\n"
        "  ---------"
    )
    for pod in pods:
        row = "  {namespace:27} {name:40} {cpu} (1%)    0 (0%)    {memory} (1%)    1Gi (3%)    1d"
        yield row.format(**pod["metadata"], **requests(pod))
    yield "Allocated resources:\n  Resource           Requests  Limits"
    yield from (f"  {name:18} 1 (1%)    0 (0%)" for name in ("cpu", "memory", "ephemeral-storage"))
    yield "Events:              <none>\n\n"


def reasons(pod: Raw, node: Raw, pods: list[Raw]) -> Iterator[str]:
    if node["spec"].get("taints"):
        yield "node(s) had untolerated taint(s)"
        return
    for name, room in node["status"]["allocatable"].items():
        if sum(
            scheduler_amount(name, requests(counted).get(name, "0")) for counted in (pod, *pods)
        ) > scheduler_amount(name, room):
            yield f"Insufficient {name}"


def text(cluster: Iterable[Raw], name: str) -> str:
    """Return the text, with the scheduler's message, so that `why` replays the pod."""
    items = list(cluster)
    nodes = [item for item in items if item["kind"] == "Node"]
    pod = next(item for item in items if item["metadata"]["name"] == name)
    on_node = defaultdict(list)
    for item in items:
        on_node[item.get("spec", {}).get("nodeName")].append(item)
    filled = [(node, on_node[node["metadata"]["name"]]) for node in nodes]
    counts = Counter(
        reason for node_with_pods in filled for reason in reasons(pod, *node_with_pods)
    )
    message = (
        f"0/{len(nodes)} nodes are available: {', '.join(f'{n} {r}' for r, n in counts.items())}."
    )
    start = POD.format(
        **pod["metadata"], **pod["metadata"]["labels"], **requests(pod), message=message
    )
    return "\n".join(
        (start, *(line for node_with_pods in filled for line in node_lines(*node_with_pods)))
    )
