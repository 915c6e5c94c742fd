"""What each case must show: the names and amounts of its cause, and its report's fix."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final


@dataclass(frozen=True)
class Expected:
    """One case."""

    pod: str
    situation: str
    verdict: tuple[str, ...]
    """Stands in the verdict."""
    rows: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    """Stands in the rows with this label."""
    fixes: tuple[str, ...] = ()
    """Must be found: the codes of a fix's edits, joined by +."""
    avoids: tuple[str, ...] = ()
    """Must be named as harmful: codes of single edits."""
    shows: tuple[str, ...] = ()
    """Stands anywhere in the text with --details, and in some message in JSON."""
    hides: tuple[str, ...] = ()
    """Stands nowhere, as it has no part in the matter."""
    spares: tuple[str, ...] = ()
    """Must not be found, as it fails or is worse than what is."""
    helps: tuple[tuple[str, int, int], ...] = ()
    """Of a fix: how many of the pods that wait alike it helps."""
    gates: Mapping[str, bool] = field(default_factory=dict)
    """Feature gates of the scheduler that differ from the defaults of 1.35."""
    tried: bool = True
    """False where the pod has a node or another scheduler: the real one says nothing of it."""


EXPECTED: Final[dict[str, Expected]] = {
    "r01-pod-slots-used-up-and-two-cordoned": Expected(
        "default/web-x",
        "full-now",
        ("n1 and n2 are cordoned",),
        {"Nodes": ("3 nodes", "pod slot")},
        fixes=("uncordon",),
        shows=("n3 runs its maximum of 2 pods, although",),
    ),
    "r02-affinity-to-a-node-without-slots": Expected(
        "default/back",
        "full-now",
        ("pod affinity", "n1", "pod slot"),
        {"Found": ("front", "n1"), "Nodes": ("n2 and n3",)},
        fixes=("widen-pod-affinity", "raise-max-pods"),
        avoids=("delete-pods",),
        spares=("drop-pod-affinity",),
    ),
    "r04-larger-than-any-node": Expected(
        "default/giant",
        "too-small",
        ("4 cpu",),
        {"Needs": ("64 cpu",), "Found": ("4 cpu",)},
        fixes=("add-node", "lower-request"),
    ),
    "r07-sidecar-before-an-init-step": Expected(
        "default/app",
        "full-now",
        ("cpu",),
        {"Needs": ("300m", "200m for init container init", "100m for sidecar"), "Free": ("250m",)},
        fixes=("init-steps-first",),
        shows=(
            "init container init decides the cpu request",
            "with init before sidecar the pod would request only 200m cpu",
        ),
    ),
    "r07-init-step-before-the-sidecar": Expected(
        "default/app", "fits-now", ("fits now: the scheduler would choose n1",)
    ),
    "r08-overhead-of-a-runtime-class": Expected(
        "default/second",
        "full-now",
        ("memory",),
        {"Needs": ("2248Mi", "2048Mi", "200Mi", "RuntimeClass vm"), "Free": ("1848Mi",)},
        fixes=("lower-request",),
    ),
    "r09-resource-that-nodes-do-not-report": Expected(
        "default/app",
        "too-small",
        ("no node", "ephemeral-storage"),
        {"Needs": ("12Mi",), "Found": ("n1 and n2",)},
        shows=("because their kubelets do not report it, not because it is used up",),
    ),
    "r10-short-by-less-than-a-percent": Expected(
        "default/app",
        "too-small",
        ("17397Mi ephemeral-storage",),
        {"Needs": ("17405Mi",), "Found": ("17397Mi",)},
        fixes=("lower-request",),
    ),
    "r11-a-gpu-for-each-container": Expected(
        "default/training",
        "too-small",
        ("1 GPU",),
        {"Needs": ("2 GPUs", "1 for cuda", "1 for trainer"), "Found": ("1 GPU",)},
    ),
    "r14-daemon-pod-of-equal-priority": Expected(
        "default/agent-w1",
        "full-now",
        ("w1", "DaemonSet", "pod slot"),
        {"Free": ("3 pods",)},
        fixes=("raise-priority", "move-pods"),
        shows=("no pod on w1 has a lower priority than this one (0)",),
    ),
    "r16-request-of-the-whole-pod": Expected(
        "default/app",
        "full-now",
        ("memory",),
        {"Needs": ("2048Mi", "spec.resources", "256Mi")},
        fixes=("lower-pod-request", "raise-priority"),
    ),
    "r17-room-held-by-a-terminating-pod": Expected(
        "default/new",
        "waiting-for-terminating",
        ("it fits n1 once pod old has terminated",),
        avoids=("end-deletion",),
        spares=("raise-priority", "delete-pods"),
    ),
    "r18-refused-by-the-kubelet": Expected(
        "default/app",
        "finished",
        ("rejected by n1", "cpu"),
        {"Reported": ("OutOfcpu",)},
        tried=False,
    ),
    "n01-label-and-taint-renamed": Expected(
        "default/operator",
        "placement-excludes-all",
        ("node-role.kubernetes.io/master",),
        {"Found": ("node-role.kubernetes.io/control-plane", "replaced"), "Then": ("taint",)},
        fixes=("drop-node-selector",),
        spares=("label-node",),
        shows=("but cp1 has node-role.kubernetes.io/control-plane",),
    ),
    "n03-greater-than-a-label-that-is-no-number": Expected(
        "default/app",
        "full-now",
        ("n1", "cpu"),
        {"Free": ("no cpu",), "Nodes": ("n2 and n3", "cores > 8")},
        shows=(
            "requires cores > 8",
            "n2: label cores=sixteen is not an integer, so Gt never matches",
        ),
    ),
    "n03-greater-than-a-fraction": Expected(
        "default/app",
        "placement-excludes-all",
        ("cores Gt 8.5",),
        {"Why": ("8.5", "integer")},
        fixes=("drop-node-affinity",),
    ),
    "n05-message-that-misses-a-node": Expected(
        "default/agent-w8",
        "fits-now",
        ("fits now: the replay chooses w8, but the scheduler last found no node",),
        shows=("the recorded message mentions only 7 of 8 nodes",),
    ),
    "n06-daemon-pod-whose-node-is-tainted": Expected(
        "default/agent-w1",
        "placement-excludes-all",
        ("w1", "taint maintenance=disk"),
        {},
        fixes=("add-toleration", "remove-taint"),
    ),
    "n07-only-control-planes": Expected(
        "default/web",
        "placement-excludes-all",
        ("there are only control-plane nodes",),
        fixes=("remove-taint", "add-node"),
    ),
    "n09-disk-pressure": Expected(
        "default/web",
        "placement-excludes-all",
        ("n1", "disk space"),
        {"Found": ("DiskPressure=True",)},
        shows=(
            (
                "once the node has recovered; "
                "a toleration would put the pod on a node that does not work"
            ),
        ),
        spares=("add-toleration", "remove-taint"),
    ),
    "n10-node-not-ready": Expected(
        "default/web",
        "placement-excludes-all",
        ("n1", "not ready"),
        {"Found": ("Ready=False", "node.kubernetes.io/not-ready")},
        shows=(
            "tolerates node.kubernetes.io/not-ready only with effect NoExecute, not NoSchedule",
        ),
        spares=("add-toleration", "remove-taint"),
    ),
    "n11-nodes-not-initialized": Expected(
        "kube-system/coredns",
        "placement-excludes-all",
        ("all 3 nodes are still waiting for the cloud controller manager",),
        shows=(
            "the cloud controller manager removes taint",
            "priority 2000000000 does not override taints",
        ),
        spares=("add-toleration", "remove-taint"),
    ),
    "n12-node-unreachable": Expected(
        "default/web",
        "placement-excludes-all",
        ("n1", "unreachable"),
        {"Found": ("Ready=Unknown",)},
        spares=("add-toleration", "remove-taint"),
    ),
    "n13-node-named-by-hand": Expected(
        "default/db",
        "already-placed",
        ("cannot start on n1", "sets nodeName"),
        shows=("claim default/data is not bound until the scheduler chooses a node",),
        tried=False,
    ),
    "n14-prefer-no-schedule": Expected(
        "default/web",
        "full-now",
        ("cpu",),
        {"Needs": ("500m",), "Free": ("no cpu", "n1")},
        hides=("PreferNoSchedule",),
    ),
    "p01-host-port-and-a-dead-node": Expected(
        "default/edge-d",
        "rollout-deadlock",
        ("old pods", "host port 80"),
        {"Found": ("n1 and n2",), "Strategy": ("maxUnavailable 1",)},
        fixes=("add-node", "leave-host-network"),
        spares=("drop-host-port", "delete-pods", "set-strategy"),  # that helps 2 of the 3 pods
    ),
    "p02-host-port-on-a-single-node": Expected(
        "default/monitor-2-b",
        "rollout-deadlock",
        ("old pod", "host port 8003"),
        {"Found": ("n1",), "Strategy": ("maxUnavailable 25%",)},
        fixes=("set-strategy", "leave-host-network"),
        spares=("drop-host-port",),
    ),
    "p04-same-port-other-address": Expected("default/b", "fits-now", ("fits now",)),
    "p04-same-port-any-address": Expected(
        "default/b",
        "full-now",
        ("pod a", "host port"),
        {"Needs": ("8080/TCP",), "Found": ("pod a", "n1")},
        shows=("needs host port 8080/TCP on all addresses, which pod/default/a uses on 10.0.0.1",),
        fixes=("drop-host-port",),
    ),
    "p04-same-port-other-protocol": Expected("default/b", "fits-now", ("fits now",)),
    "p04-same-port-on-loopback": Expected(
        "default/b",
        "full-now",
        ("pod a", "host port"),
        {"Needs": ("127.0.0.1:8080/TCP",), "Found": ("pod a", "n1")},
        fixes=("drop-host-port",),
    ),
    "v01-claim-without-a-class": Expected(
        "default/hub",
        "rejected-before-nodes",
        ("its claim hub-db names no StorageClass, and there is no default",),
        shows=("none is the default", "once the claim is bound, n1, n2 and n3 would fit"),
    ),
    "v02-class-that-does-not-exist": Expected(
        "default/dhcp-0",
        "rejected-before-nodes",
        ("its claim dhcp needs StorageClass standard, which does not exist",),
        fixes=("provide-claim",),
        shows=(
            "StorageClasses found: local-path",
            'hence "immediate" in its message',
            "once the claim is bound, n1 would fit",
        ),
    ),
    "v04-volume-of-another-mode": Expected(
        "default/db",
        "placement-excludes-all",
        ("claim data",),
        {"Needs": ("1Gi", "local-sc"), "Found": ("pv1", "volumeMode Block")},
    ),
    "v07-volume-and-selector-exclude-each-other": Expected(
        "default/elastic",
        "placement-excludes-all",
        ("volume", "node4"),
        {"Needs": ("claim log",), "Nodes": ("node2",)},
        fixes=("drop-node-selector",),
        shows=(
            (
                "the pod's own rules allow node2, "
                "but the volume of claim default/log is only accessible from node4"
            ),
        ),
    ),
    "v08-volume-in-the-zone-of-the-control-plane": Expected(
        "default/web-1",
        "placement-excludes-all",
        ("volume", "zone a"),
        {"Nodes": ("cp1",)},
        fixes=("add-toleration", "add-node"),
        avoids=("remove-taint",),
        shows=(
            "StorageClass fast binds claims before the pod has a node",
            "whose volumes are empty",
            "claim default/data-web-1",
            "topology.kubernetes.io/zone in (a)",
        ),
    ),
    "v11-storage-capacity-never-published": Expected(
        "default/db",
        "placement-excludes-all",
        ("no CSIStorageCapacity",),
        {"Needs": ("4Gi", "class zfs")},
        shows=("the disk is not necessarily full",),
    ),
    "v11-storage-capacity-of-zero": Expected(
        "default/db",
        "full-now",
        ("storage", "claim data"),
        {"Needs": ("4Gi", "class zfs"), "Free": ("nothing",)},
    ),
    "v13-no-limit-before-the-driver-registers": Expected(
        "default/db-new",
        "fits-now",
        ("fits now: the scheduler would choose n1",),
        shows=("driver csi.example.com is not registered on n1 (CSINode)",),
    ),
    "v14-limit-that-is-too-high": Expected(
        "default/db-2",
        "already-placed",
        (
            "is Pending on n1",
            "the kubelet has not created its containers",
        ),
        shows=("the API does not show whether volumes are attached and devices work",),
        tried=False,
    ),
    "v15-claim-for-one-pod-held-by-an-equal": Expected(
        "default/b",
        "rollout-deadlock",
        ("claim vault", "pod a"),
        {"Strategy": ("maxUnavailable 0",)},
        fixes=("set-strategy",),
    ),
    "v15-claim-for-one-pod-held-by-a-lesser": Expected(
        "default/b",
        "preemption-will-help",
        ("claim vault", "pod a"),
        {"Needs": ("ReadWriteOncePod",), "Preemption": ("ReplicaSet vault-1",)},
    ),
    "v17-class-deleted-after-binding": Expected(
        "default/db", "full-now", ("cpu",), {"Needs": ("500m",), "Free": ("no cpu", "n1")}
    ),
    "v17-class-deleted-before-binding": Expected(
        "default/db",
        "rejected-before-nodes",
        ("its claim data needs StorageClass gone, which does not exist",),
    ),
    "v18-volume-for-one-node-in-use-elsewhere": Expected(
        "default/new",
        "fits-now",
        ("fits n2, but could not start there",),
        shows=("the volume of claim default/data is attached to n1, where default/old uses it",),
    ),
    "v19-volume-that-names-no-host": Expected(
        "default/db",
        "placement-excludes-all",
        ("node affinity", "volume"),
        {"Needs": ("claim data", 'kubernetes.io/hostname in ("")')},
    ),
    "a01-repelled-by-running-pods": Expected(
        "default/web",
        "placement-excludes-all",
        ("anti-affinity of running pods",),
        {"Needs": ("team=aj",), "Found": ("guard-1 on n1", "guard-2 on n2")},
        fixes=("add-node",),
    ),
    "a03-each-node-another-cause": Expected(
        "default/consul-1",
        "placement-excludes-all",
        ("n1 or n2",),
        {"Nodes": ("n1 has pod consul-0", "dedicated=db:NoSchedule")},
        fixes=("add-toleration",),
    ),
    "a04-the-terminating-twin-anchors-the-affinity": Expected(
        "default/solo-new",
        "waiting-for-terminating",
        ("it fits n2 once pod solo-old has terminated",),
        shows=(
            (
                "the pod matches its own affinity rule, "
                "but must now run next to default/solo-old on n1"
            ),
        ),
    ),
    "a04-after-the-twin-is-gone": Expected(
        "default/solo-new", "fits-now", ("fits now: the replay chooses n2",)
    ),
    "a06-repelled-from-another-namespace": Expected(
        "default/web",
        "placement-excludes-all",
        ("anti-affinity", "tenant-a/lonely"),
        {"Needs": ("app=web",), "Found": ("n1",)},
        shows=("its anti-affinity applies to all namespaces (namespaceSelector {})",),
        fixes=("add-node", "raise-priority"),
    ),
    "a07-topology-key-that-no-node-has": Expected(
        "default/web",
        "placement-excludes-all",
        ("no node has the label example.com/rack, which its pod affinity needs",),
        fixes=("drop-pod-affinity",),
    ),
    "a08-placeholder-without-a-free-node": Expected(
        "default/mon-c-canary",
        "placement-excludes-all",
        ("anti-affinity", "app=mon"),
        {"Found": ("mon-a on n1", "mon-b on n2")},
        fixes=("add-node",),
    ),
    "t01-minimum-held-by-a-tainted-node": Expected(
        "default/x-4",
        "placement-excludes-all",
        ("spread", "cp1"),
        {"Needs": ("maxSkew 1",), "Found": ("0 pods on cp1", "1 on each")},
        fixes=("honor-taints-in-spread",),
        helps=(("honor-taints-in-spread", 4, 4), ("raise-max-skew", 4, 4)),
        shows=("cp1 cannot take the pod",),
    ),
    "t04-both-revisions-counted": Expected(
        "default/x-new-1",
        "placement-excludes-all",
        ("spread", "3 nodes"),
        {
            "Needs": ("maxSkew 1",),
            "Found": ("0 pods on 3 nodes", "1 on each"),
            "Nodes": ("control-plane",),
        },
        fixes=("honor-taints-in-spread", "count-own-revision"),
        shows=("w1 1 (1 of old)", "no domain may have more than 1"),
    ),
    "t05-newer-pods-took-the-zone-of-a-pinned-one": Expected(
        "default/web-3",
        "placement-excludes-all",
        ("its volume is in zone a", "spread over zones"),
        fixes=("raise-max-skew",),
        shows=("nb cannot take the pod (volume of claim default/data-web-3",),
        hides=("nodeTaintsPolicy is Ignore",),
        spares=("raise-priority", "move-pods"),
    ),
    "t08-fewer-domains-than-the-minimum": Expected(
        "default/x-2",
        "placement-excludes-all",
        ("2 zones", "only 1"),
        {"Needs": ("minDomains",)},
        fixes=("add-node",),
        shows=("the nodes have 1 domain of topology.kubernetes.io/zone, but minDomains is 2",),
    ),
    "t09-nodes-without-the-zone-label": Expected(
        "default/x-1",
        "placement-excludes-all",
        ("no node has the label topology.kubernetes.io/zone, which its spread rule needs",),
        fixes=("spread-if-possible",),
    ),
    "t10-minimum-held-by-a-cordoned-node": Expected(
        "default/x-3a",
        "placement-excludes-all",
        ("spread", "n3", "cordoned"),
        {"Needs": ("maxSkew 1",), "Found": ("0 pods on n3", "2 on each")},
        fixes=("uncordon", "honor-taints-in-spread"),
        shows=("once the node is uncordoned or deleted",),
    ),
    "e01-budget-before-priority": Expected(
        "default/very-high",
        "preemption-will-help",
        ("both nodes", "cpu"),
        {"Preemption": ("pod high",)},
        shows=("would evict default/high (priority 1000) on w1",),
    ),
    "e02-budget-violated-all-the-same": Expected(
        "default/important",
        "preemption-will-help",
        ("cpu",),
        {
            "Needs": ("2 cpu",),
            "Free": ("no cpu", "n1"),
            "Preemption": ("a-1", "a-2", "PodDisruptionBudget a"),
        },
        shows=(
            "would evict default/a-1 (priority 0) and default/a-2 (priority 0) on n1",
            "preemption tries to respect disruption budgets but may violate them",
            "default/a allows 1 disruption (status.disruptionsAllowed",
        ),
    ),
    "victims-that-started-together": Expected(
        "default/important",
        "preemption-will-help",
        ("cpu",),
        {"Needs": ("1 cpu",), "Free": ("no cpu", "n1"), "Preemption": ("web-1", "web-2")},
        shows=(
            (
                "would evict default/web-2 (priority 0) on n1, "
                "or others there that started at the same time"
            ),
            "default/web-1 may be evicted instead: equal priority and start time",
        ),
    ),
    "e04-nomination-that-no-longer-fits": Expected(
        "default/p1",
        "full-now",
        ("nominated", "n1"),
        {"Needs": ("3000m",), "Free": ("2500m",)},
        shows=("3 cpu on n1 is reserved for this pod, and not available to default/p3",),
    ),
    "e06-nominated-node-tainted": Expected(
        "default/high",
        "preemption-will-help",
        ("n1", "n2"),
        {"Nodes": ("maintenance=true:NoSchedule",), "Preemption": ("pod low",)},
    ),
    "e09-victim-on-another-node": Expected(
        "default/p",
        "preemption-by-hand",
        ("anti-affinity", "app=db", "zone"),
        {"Found": ("pod q", "zone z"), "Preemption": ("n1", "pod q")},
        avoids=("delete-pods",),
    ),
    "e10-affinity-to-a-lesser-pod": Expected(
        "default/p",
        "preemption-by-hand",
        ("n1", "evicts no pod"),
        {"Preemption": ("pod batch", "lower priority", "cache")},
        fixes=("lower-request",),
        avoids=("delete-pods",),
        spares=("raise-priority",),
    ),
    "e11-may-not-preempt": Expected(
        "default/p",
        "preemption-by-hand",
        ("n1", "preemptionPolicy Never"),
        {"Preemption": ("pod low", "batch-high", "preemptionPolicy Never")},
        fixes=("add-node", "allow-preemption"),
    ),
    "g01-gate-that-nobody-lifts": Expected(
        "default/train",
        "held-by-gates",
        ("waits for the scheduling gates q.example/admission and team.example/approval",),
        shows=("q.example and team.example", "would choose n1"),
    ),
    "g02-scheduler-that-nobody-serves": Expected(
        "default/web",
        "scheduler-not-served",
        ("its scheduler my-sched has not tried it",),
        shows=(
            "no scheduler has tried the pod yet: it has no PodScheduled condition",
            "would choose n1",
        ),
        tried=False,
    ),
    "g03-scheduler-name-with-a-typo": Expected(
        "default/web",
        "scheduler-not-served",
        ("vocalno",),
        shows=("did you mean schedulerName volcano?",),
        tried=False,
    ),
    "d01-device-class-misspelled": Expected(
        "default/training",
        "rejected-before-nodes",
        ("needs DeviceClass nvidia.com, which does not exist",),
        fixes=("use-device-class",),
    ),
    "d02-no-driver-on-any-node": Expected(
        "default/training",
        "placement-excludes-all",
        ("gpu.nvidia.com",),
        {"Found": ("no driver", "n1 and n2")},
        shows=("its node selector or tolerations exclude n1 and n2",),
    ),
    "d03-slice-without-devices": Expected(
        "default/training",
        "placement-excludes-all",
        ("gpu.nvidia.com",),
        {"Found": ("n1", "driver gpu.nvidia.com")},
    ),
    "d04-claim-template-missing": Expected(
        "default/training",
        "rejected-before-nodes",
        ("ResourceClaimTemplate one-gpu does not exist",),
        shows=("does not exist in namespace default; did you mean one-gpu-h100?",),
    ),
    "d05-priority-frees-no-device": Expected(
        "default/training",
        "preemption-by-hand",
        ("gpu.nvidia.com", "in use"),
        {"Used by": ("old-0", "old-1")},
        fixes=("add-node",),
        avoids=("delete-pods",),
        spares=("raise-priority",),
    ),
    "d06-selector-that-is-never-true": Expected(
        "default/training",
        "placement-excludes-all",
        ("selector", "excludes"),
        {"Found": ("4 such devices", "n1", "81559Mi")},
        shows=("memory is 81559Mi, a little less than 80Gi",),
    ),
    "d06-selector-that-fails": Expected(
        "default/training",
        "scheduler-error",
        ("selector", "fails"),
        {"Why": ("no such key: architecture",)},
        fixes=("check-attribute",),
    ),
    "d07-toleration-in-the-pod": Expected(
        "default/training",
        "placement-excludes-all",
        ("tainted",),
        {"Needs": ("toleration in its claim",), "Found": ("gpu.nvidia.com/xid=79:NoSchedule",)},
        fixes=("tolerate-device-taint",),
        gates={"DRADeviceTaints": True},
    ),
    "d08-partitions-that-the-scheduler-ignores": Expected(
        "default/training",
        "placement-excludes-all",
        ("DRAPartitionableDevices", "off"),
        {"Found": ("2 such devices", "ignores")},
    ),
    "d09-extended-resource-without-a-class": Expected(
        "default/training",
        "too-small",
        ("no node", "nvidia.com/gpu"),
        {"Needs": ("1 GPU",)},
        fixes=("serve-resource",),
        gates={"DRAExtendedResource": True},
    ),
    "d10-shared-claim-on-a-full-node": Expected(
        "default/second",
        "full-now",
        ("n1", "cpu"),
        {"Needs": ("4 cpu",), "Free": ("2 cpu",), "Nodes": ("n2", "claim shared")},
        fixes=("lower-request",),
        shows=("default/shared has its devices on n1", "claim shared, shared with first"),
    ),
    "d11-search-that-takes-too-long": Expected(
        "default/training",
        "placement-excludes-all",
        ("nic.example.com",),
        {"Why": ("10 seconds",)},
        shows=("request nic finds no devices of class nic.example.com",),
    ),
    "d12-no-eviction-where-a-device-is-missing": Expected(
        "default/training",
        "full-now",
        ("cpu",),
        {"Needs": ("4 cpu",), "Free": ("no cpu", "n1")},
        shows=("1 device, in use by default/server",),
        spares=("raise-priority",),
    ),
    "d14-device-plugin-that-reports-too-little": Expected(
        "default/training",
        "too-small",
        ("n1", "6 of its 8"),
        {"Needs": ("7 GPUs",), "Found": ("healthy",)},
        shows=(
            "n1 has 8 nvidia.com/gpu, but its kubelet reports only 6 as healthy",
            "it has no Ready pod on n2",
        ),
    ),
    "d13-message-of-a-pod-with-a-claim": Expected(
        "default/training",
        "too-small",
        ("2 cpu",),
        {"Needs": ("4 cpu",), "Found": ("2 cpu",)},
    ),
}
