"""What is measured: the rows of the table, and how the files that their commands name are made."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from functools import partial
from itertools import chain
from pathlib import Path

from benchmarks import flux_repository, helm_release
from benchmarks.bench import IN_SHELL, TERMINAL, Bench
from benchmarks.clusters import (
    as_stored,
    described,
    devices,
    drain,
    every_node,
    karpenter,
    kueue,
    large,
    large_workload,
    one_per_node,
    platform,
    trace,
    volcano,
    workloads,
)
from benchmarks.clusters.objects import ZONE, Raw, write_case, write_list, write_yaml_list
from benchmarks.live import serve, serve_far_away, small_apps


@dataclass(frozen=True)
class AtMost:
    """The targets, on two cores. None: there is none. Seconds depend on the machine."""

    megabytes: float | None = None
    ratio: float | None = None
    """Of its time to that of the command beside it."""
    memory_ratio: float | None = None

    written_megabytes: float | None = None
    of_linear: float | None = None
    """Of the time that it would take if the time grew as the number of nodes does."""


@dataclass(frozen=True)
class Row:
    """One command."""

    name: str
    work: str
    command: str
    at_most: AtMost = AtMost()
    beside: str = ""
    """Another program on the same input, run in turn with it."""
    against: str = ""
    """What the page calls `beside`."""
    is_everyday: bool = False
    """Whether `work` is a user's question, and `beside` asks it about a smaller cluster."""
    writes: str = ""
    """The file whose size counts."""
    nodes: int = 0
    """Set where the time is compared with that of other sizes."""

    @property
    def is_live(self) -> bool:
        """Whether it reads from an API server. Such rows have their own part of the page."""
        return self.name.startswith("live-")

    @property
    def is_beside_shell(self) -> bool:
        """Whether `beside` asks the same question in `kschedx shell`."""
        return IN_SHELL in self.beside

    @property
    def group(self) -> str:
        """The rows of a group take turns, and share their servers."""
        return "growth" if self.nodes else "live-shell" if self.is_beside_shell else self.name

    @property
    def title(self) -> str:
        """The work, with a remark if the command skips the search for fixes."""
        return f"{self.work} (without fixes)" if "--no-fixes" in self.command else self.work


GROWTH = (10, 500, 1000, 2000, 3500, 5000)
LARGE = {f"large-{n}.json": partial(large.cluster, nodes=n, pods=10 * n) for n in (100, *GROWTH)}
PLATFORM_NODES = (150, 1500)
five_thousand = LARGE["large-5000.json"]
CLUSTERS: dict[str, Callable[[], Iterable[Raw]]] = {
    **LARGE,
    "150000-pods.json": partial(large.cluster, nodes=5000, pods=150_000),
    "placed.json": partial(large.cluster, nodes=1500, pods=10_000),
    "crowded.json": large.crowded,
    "devices.json": devices.cluster,
    "queue.json": lambda: chain(workloads.cluster(), workloads.many_kinds()),
    "rollout.json": lambda: chain(workloads.cluster(), workloads.waiting()),
    "roomy.json": partial(workloads.cluster, cpu="16"),
    "manifests.json": workloads.manifests,
    "fifty.json": small_apps,
    "daemons.json": every_node.cluster,
    "full.json": partial(every_node.cluster, full=True),
    "evicting.json": every_node.evicting,
    "apart.json": one_per_node.cluster,
    "large-deployment.json": large_workload.cluster,
    "large-statefulset.json": partial(large_workload.cluster, kind="StatefulSet"),
    "trace.json": trace.cluster,
    "drain.json": drain.cluster,
    **{f"drain-{n}.json": partial(drain.cluster, nodes=n) for n in (30, 300)},
    "one-new-pod.json": partial(karpenter.cluster, nodes=100, pools=5, pods=1),
    "new-pods.json": partial(karpenter.cluster, nodes=2000, pools=20, pods=5000),
    **{f"platform-{n}.json": partial(platform.cluster, nodes=n) for n in PLATFORM_NODES},
    "platform-manifests.json": platform.manifests,
    "volcano.json": volcano.cluster,
    "volcano-full.json": volcano.full_cluster,
    "kueue.json": kueue.cluster,
    "kueue-fair.json": partial(kueue.cluster, fair=True),
}
FAR_NODES = {"plain.far": 100, "add-ons.far": 100, "followed.far": 500}
"""The sizes of the live clusters that are far away, by their kubeconfigs."""

SNAPSHOT = "kschedx snapshot ./snapshot.json -f large-5000.json"
"""With ./ it is a file to write, not one that must exist."""


def _write_described(path: Path) -> None:
    cluster = LARGE[f"large-{path.stem.partition('-')[2]}.json"]()
    path.write_text(described.text(cluster, "pending-2"))


def make(bench: Bench, name: str) -> None:  # noqa: C901 - one branch for each kind of file
    """Make this file, if it is one of those that commands read."""
    path = bench.folder / name
    if path.exists():
        return
    if name in CLUSTERS:
        write_list(path, CLUSTERS[name]())
    elif name == "large-1000.yaml":
        write_yaml_list(path, LARGE["large-1000.json"]())
    elif name.startswith("described-"):
        # A command inherits the peak memory of the process that starts it, which must stay small.
        with ProcessPoolExecutor(1) as child:
            child.submit(_write_described, path).result()
    elif name in FAR_NODES:
        serve_far_away(bench, as_stored.cluster(nodes=FAR_NODES[name]), path.stem)
    elif name.startswith(f"{flux_repository.FOLDER}/"):
        flux_repository.write(path.parent)
    elif name.startswith(f"{helm_release.FOLDER}/"):
        helm_release.install(bench, path.parent)
    elif name == "case.jsonl":
        write_case(path, five_thousand(), "pending-1")
    elif name == "snapshot.json":
        bench.run(SNAPSHOT)
    elif name == "kubeconfig":
        serve(bench, as_stored.cluster(nodes=5000, pods_per_node=10))


LARGEST = "5,000 nodes, 50,000 pods"
BUSY = "1,000 nodes, 10,000 pods"
VARIED = "2,000 nodes, 20,000 pods"
QUEUED = "200 queues, 5,000 waiting Workloads"
READING = "only reading the cluster"
SMALL_PLATFORM, LARGE_PLATFORM = (f"-f platform-{n}.json --complete" for n in PLATFORM_NODES)
PLATFORM_WORK = {
    "why": "`why` for one workload",
    "why-all": "`why` for all Pending pods",
    "preempt": "`preempt` with a higher PriorityClass",
    "upgrade": "`simulate-upgrade` of 45 pods",
    "drain": "`simulate-drain` of three nodes",
    "check": "`check` of one manifest",
}
ASKED = {
    **{name: f"kschedx {arguments} {{}}" for name, arguments in platform.QUESTIONS.items()},
    "try": "kschedx try {} kubectl set resources deploy/web -n prod -c main --requests=cpu=1500m",
    "max-replicas": "kschedx simulate-upgrade deploy/web -n prod {} --replicas max",
    "max-cpu": "kschedx simulate-upgrade deploy/web -n prod {} --requests main:cpu=max",
    "zone": f"kschedx simulate-failure {{}} -l {ZONE}=z0 --no-fixes",
    "fragile": "kschedx simulate-failure {}",
    "each-drain": "kschedx simulate-drain {} --each --ignore-daemonsets --delete-emptydir-data",
}
"""The commands for a company's platform. The options that name the cluster replace the `{}`."""


def everyday_rows() -> Iterator[Row]:
    """Yield each everyday question for the large platform, beside itself for the small one."""
    for name, question, at_most in (
        ("why", "Why is this workload Pending?", AtMost(ratio=13)),
        ("why-all", "Which pods are Pending, and why?", AtMost(ratio=13)),
        ("preempt", "Would a higher priority help?", AtMost(ratio=13)),
        ("upgrade", "Would a rollout of 45 pods complete?", AtMost(ratio=13)),
        ("drain", "Can these three nodes be drained?", AtMost(ratio=13)),
        ("check", "Would this manifest work?", AtMost(ratio=13)),
        ("try", "What would this `kubectl set resources` do?", AtMost(2000, ratio=13)),
        ("max-replicas", "How many replicas fit?", AtMost(2000, ratio=13)),
        ("max-cpu", "How much cpu may each pod request?", AtMost(2000, ratio=13)),
        ("zone", "Would we survive the loss of this zone?", AtMost(2000, ratio=15)),
        (
            "fragile",
            "Which workloads does the loss of a node or zone hurt?",
            AtMost(2000, ratio=20),
        ),
        ("each-drain", "Which nodes cannot be drained?", AtMost(2000, ratio=20)),
    ):
        large, small = map(ASKED[name].format, (LARGE_PLATFORM, SMALL_PLATFORM))
        yield Row(f"everyday-{name}", question, large, at_most, beside=small, is_everyday=True)


def platform_rows() -> Iterator[Row]:
    """Yield questions about the small platform, each beside a simpler one that it builds on."""
    asked = {name: command.format(SMALL_PLATFORM) for name, command in ASKED.items()}
    for name, work in PLATFORM_WORK.items():
        yield Row(
            f"platform-{name}",
            f"{work}: 150 nodes",
            asked[name],
            AtMost(ratio=4 if name.startswith(("why", "preempt")) else 10),
            beside=f"kschedx why prod/web-1-0 {SMALL_PLATFORM}",
            against=READING,
        )
    drain = platform.QUESTIONS["drain"].removeprefix("simulate-")
    for name, work, command in (
        ("upgrade", "a rollout of 45 pods", asked["try"]),
        ("drain", "a drain of three nodes", f"kschedx try {SMALL_PLATFORM} kubectl {drain}"),
    ):
        yield Row(
            f"what-if-try-{name}",
            f"`try` for {work}: 150 nodes",
            command,
            AtMost(ratio=1.1),
            beside=asked[name],
            against=f"the same question to `simulate-{name}`",
        )
    for name, value in (("replicas", "90"), ("cpu", "1500m")):
        command = asked[f"max-{name}"]
        yield Row(
            f"what-if-max-{name}",
            f"`max` for the {name} of 45 pods: 150 nodes",
            command,
            AtMost(ratio=10),
            beside=f"{command.removesuffix('max')}{value} --no-fixes",
            against="testing one value, without fixes",
        )
    yield Row(
        "what-if-zones",
        "`simulate-failure --each` for three zones: 150 nodes",
        f"{asked['fragile']} --each {ZONE} --no-fixes",
        AtMost(ratio=3),
        beside=asked["zone"],
        against="one zone, without fixes",
    )
    each_node = "kschedx simulate-failure -f drain-{}.json --complete --each node --no-fixes"
    yield Row(
        "what-if-each-node",
        "`simulate-failure --each node`: 300 nodes",
        each_node.format(300),
        AtMost(ratio=15, megabytes=1000),
        beside=each_node.format(30),
        against="the same with 30 nodes",
    )


def live_rows() -> Iterator[Row]:
    """Yield the rows that read from an API server. The first ask outside a shell and in it."""
    pod, followed = as_stored.PENDING_POD, "--kubeconfig followed.far"
    new_image = "kubectl set image deploy/app-0 -n team-0 app=registry.example/app-0:2.0"
    for name, work, command in (
        ("diagnosis", "`why` for one pod", f"kschedx why {pod} {followed} --no-fixes"),
        ("why", "`why` for one pod, with fixes", f"kschedx why {pod} {followed}"),
        ("try", "`try kubectl set image` for five replicas", f"kschedx try {followed} {new_image}"),
        ("preempt", "`preempt` for one pod", f"kschedx preempt {pod} {followed}"),
    ):
        in_shell = f"kschedx shell {followed}{IN_SHELL}{command}"
        yield Row(f"live-shell-{name}", work, command, beside=in_shell, against="in a shell")
    yield Row(
        "live-largest",
        f"`why` for one pod: {LARGEST}, nearby",
        f"kschedx why {pod} --kubeconfig kubeconfig",
        AtMost(ratio=1.3, megabytes=500),
        beside="kubectl get --raw /api/v1/pods --kubeconfig kubeconfig",
        against="`kubectl get --raw` for the pods alone",
    )
    for name, installed in (("plain", ""), ("add-ons", ", all known add-ons")):
        yield Row(
            f"live-far-{name}",
            f"`why` for one pod: 100 nodes{installed}, 100 ms away",
            f"kschedx why {pod} --kubeconfig {name}.far",
            beside=f"kschedx why {pod} --kubeconfig {name}.near",
            against="the same without a delay",
        )
    yield Row(
        "live-dry-run",
        "`try --dry-run=server` for 50 objects: 100 nodes, 100 ms away",
        "kschedx try --dry-run=server --kubeconfig plain.far kubectl apply -f fifty.json",
        AtMost(ratio=2),
        beside="kschedx try --kubeconfig plain.far kubectl apply -f fifty.json",
        against="the same without that option",
    )
    yield Row(
        "live-helm",
        "`try helm upgrade` for a small release: 10 nodes, nearby",
        helm_release.TRY,
        AtMost(ratio=1.3),
        beside=helm_release.BY_HAND,
        against="Helm's own commands, and `check` of their output",
    )


ROWS = (
    Row("version", "`kschedx --version`", "kschedx --version"),
    Row("help", "`kschedx --help`", "kschedx --help"),
    Row(
        "why-large",
        f"`why` for one pod: {LARGEST}",
        "kschedx why pending-1 -f large-5000.json",
        AtMost(ratio=0.2, memory_ratio=0.3),
        beside="oracle < case.jsonl",
        against="the code of kube-scheduler",
    ),
    Row(
        "why-json",
        f"`why -o json` for one pod, which has every fix: {LARGEST}",
        "kschedx why pending-1 -f large-5000.json -o json",
    ),
    *(
        Row(
            f"verdict-{nodes}",
            f"`why` for one pod in a terminal, until its first line: {nodes:,} nodes",
            f"kschedx why pending-1 -f large-{nodes}.json > {TERMINAL}",
            AtMost(ratio=1.5),
            beside=f"kschedx why -l app=none -f large-{nodes}.json",
            against=READING,
        )
        for nodes in (100, 5000)
    ),
    Row(
        "why-yaml",
        f"`why` for one pod from YAML: {BUSY}",
        "kschedx why pending-1 -f large-1000.yaml",
        AtMost(ratio=4, memory_ratio=2),
        beside="kschedx why pending-1 -f large-1000.json",
        against="the same from JSON",
    ),
    Row(
        "why-described",
        f"`why` for one pod from `kubectl describe`: {BUSY}",
        "kschedx why pending-2 -f described-1000.txt",
        AtMost(ratio=3),
        beside="kschedx why pending-2 -f large-1000.json",
        against="the same from JSON",
    ),
    Row(
        "why-described-growth",
        f"`why` for one pod from `kubectl describe`: {LARGEST}",
        "kschedx why pending-2 -f described-5000.txt",
        AtMost(ratio=5),
        beside="kschedx why pending-2 -f described-1000.txt",
        against="the same with 1,000 nodes",
    ),
    Row(
        "why-larger",
        "`why` for one pod: 5,000 nodes, 150,000 pods",
        "kschedx why pending-1 -f 150000-pods.json",
        AtMost(megabytes=2000),
    ),
    Row(
        "why-many",
        f"`why` for 300 Pending pods of 30 kinds: {BUSY}",
        "kschedx why -f queue.json --complete",
    ),
    Row(
        "why-different",
        f"`why` for 300 Pending pods that all differ: {LARGEST}",
        "kschedx why -f crowded.json",
    ),
    Row(
        "pending-different",
        "`mcp` for those 300 pods, until its tool `pending` has answered",
        "kschedx mcp -f crowded.json",
    ),
    Row(
        "watch-different",
        "`watch` for those 300 pods, until it has read the cluster once",
        "kschedx watch -f crowded.json --port 0",
    ),
    Row(
        "why-trace",
        "`why` for a pod that needs 8 GPUs, with moves of pods: Alibaba's trace, 1,523 nodes",
        "kschedx why openb-pod-3129 -f trace.json",
        AtMost(megabytes=200),
    ),
    Row(
        "why-trace-all",
        "`why` for 200 Pending pods: Alibaba's trace, 1,523 nodes",
        "kschedx why -f trace.json",
        AtMost(ratio=3, megabytes=200),
        beside="kschedx why openb-pod-3129 -f trace.json",
        against="`why` for one of them",
    ),
    Row(
        "why-daemon",
        f"`why` for one pod of a DaemonSet: {VARIED}",
        "kschedx why agent-0 -f full.json --complete",
        AtMost(ratio=1.5),
        beside="kschedx why urgent -f full.json --complete",
        against="`why` for an ordinary pod",
    ),
    Row(
        "why-daemons",
        f"`why` for 200 Pending pods of a DaemonSet: {VARIED}",
        "kschedx why -l app=agent -f full.json --complete",
    ),
    Row(
        "why-daemonset",
        f"`why` for that DaemonSet: {VARIED}",
        "kschedx why ds/agent -n prod -f full.json --complete",
    ),
    Row(
        "why-evictions",
        "`why` for a pod of a DaemonSet whose fix would evict pods on all of 300 nodes",
        "kschedx why agent-0 -f evicting.json --complete",
    ),
    Row(
        "why-budgets",
        f"`why` for a pod that evicts others, 800 disruption budgets: {VARIED}",
        "kschedx why urgent -f full.json --complete",
    ),
    Row(
        "why-devices",
        "`why` for a pod that claims 4 GPUs: 1,000 nodes with 8 each, 6,000 in use",
        "kschedx why training-0 -f devices.json --complete",
    ),
    Row(
        "why-legacy",
        f"`why --scheduler legacy` for one pod: {LARGEST}",
        "kschedx why pending-1 -f large-5000.json --scheduler legacy",
        AtMost(ratio=3),
        beside="kschedx why pending-1 -f large-5000.json",
        against="the same with the default scheduler",
    ),
    Row(
        "why-volcano",
        "`why` for a pod of Volcano: 2,000 nodes, 5,000 PodGroups, 20,000 pods",
        "kschedx why train-1-0 -f volcano.json --complete",
    ),
    Row(
        "preempt-volcano",
        "`preempt` for a gang of Volcano that evicts: 500 nodes, 50 queues, 5,000 pods",
        "kschedx preempt pg/urgent -f volcano-full.json --complete",
        AtMost(ratio=1.5),
        beside="kschedx why pg/urgent -f volcano-full.json --complete",
        against="`why` for the same gang",
    ),
    Row(
        "queues-kueue",
        f"`queues` of Kueue: {QUEUED}",
        "kschedx queues -f kueue.json --complete",
        AtMost(megabytes=300),
    ),
    Row(
        "queues-kueue-fair",
        f"`queues` of Kueue with fair sharing: {QUEUED}",
        "kschedx queues -f kueue-fair.json --complete",
        AtMost(megabytes=300),
    ),
    Row(
        "why-kueue",
        f"`why` for all that waits for Kueue: {QUEUED}",
        "kschedx why -f kueue.json --complete",
        AtMost(megabytes=300),
    ),
    Row(
        "why-new-node",
        "`why` for a pod for which Karpenter adds a node: 100 nodes",
        "kschedx why new-0000 -f one-new-pod.json --complete",
    ),
    Row(
        "why-new-nodes",
        "`why` for 5,000 pods for which Karpenter adds nodes: 2,000 nodes",
        "kschedx why -f new-pods.json --complete",
    ),
    Row(
        "snapshot",
        f"`snapshot`: {LARGEST}",
        SNAPSHOT,
        AtMost(written_megabytes=40),
        writes="snapshot.json",
    ),
    Row(
        "snapshot-gz",
        f"`snapshot`, compressed: {LARGEST}",
        "kschedx snapshot snapshot.json.gz -f large-5000.json",
        AtMost(written_megabytes=4),
        writes="snapshot.json.gz",
    ),
    Row(
        "why-snapshot",
        "`why` for one pod on that snapshot",
        "kschedx why pending-1 -f snapshot.json",
    ),
    Row(
        "verify",
        "`verify`: 1,500 nodes, 10,000 placed pods",
        "kschedx verify -f placed.json",
    ),
    Row(
        "verify-volumes",
        f"`verify` with anti-affinity and 2,000 volumes: {VARIED}",
        "kschedx verify -f daemons.json --complete",
    ),
    Row(
        "upgrade-waiting",
        f"`simulate-upgrade` of 30 pods among 200 that wait: {BUSY}",
        "kschedx simulate-upgrade sts/database -f rollout.json --complete",
    ),
    Row(
        "upgrade-all",
        f"`simulate-upgrade --all`, 300 workloads: {BUSY}",
        "kschedx simulate-upgrade --all -f rollout.json --complete",
    ),
    Row(
        "upgrade-among",
        f"`simulate-upgrade` of one of 800 workloads with anti-affinity: {VARIED}",
        "kschedx simulate-upgrade deploy/app-0 -f daemons.json --complete",
    ),
    Row(
        "upgrade-apart",
        "`simulate-upgrade` of 1,000 replicas with required anti-affinity: 1,000 nodes",
        "kschedx simulate-upgrade deploy/web -f apart.json --complete",
    ),
    Row(
        "upgrade-large",
        "`simulate-upgrade` of a Deployment with 1,000 replicas: 40 nodes",
        "kschedx simulate-upgrade deploy/web -f large-deployment.json --complete",
    ),
    Row(
        "upgrade-large-set",
        "`simulate-upgrade` of a StatefulSet with 1,000 replicas: 40 nodes",
        "kschedx simulate-upgrade sts/web -f large-statefulset.json --complete",
    ),
    Row(
        "upgrade-daemon",
        f"`simulate-upgrade` of a DaemonSet, node by node: {VARIED}",
        "kschedx simulate-upgrade ds/agent -f daemons.json --complete",
    ),
    Row(
        "upgrade-nodes",
        "`simulate-upgrade --nodes`: 100 nodes, 3,000 pods with disruption budgets",
        "kschedx simulate-upgrade --nodes pool=workers -f drain.json --complete",
    ),
    Row(
        "check",
        f"`check` of 200 manifests: {BUSY}",
        "kschedx check manifests.json -f roomy.json --complete",
    ),
    Row(
        "check-repository",
        "`check --base-ref` after a change to one of 100 HelmReleases of Flux",
        flux_repository.CHECK,
        AtMost(ratio=2),
        beside=flux_repository.FROM_PIPE,
        against="rendering only that release, and `check` of it",
    ),
    *live_rows(),
    *platform_rows(),
    *everyday_rows(),
    *(
        Row(
            f"growth-{nodes}",
            f"{nodes:,} nodes, {10 * nodes:,} pods",
            f"kschedx why pending-1 -f large-{nodes}.json",
            AtMost(of_linear=1.3 if nodes > GROWTH[2] else None),
            nodes=nodes,
        )
        for nodes in GROWTH[:-1]  # why-large has the largest size
    ),
)
