"""Edits that get other pods out of the way, by moving them or holding them back."""

import shlex
import zlib
from collections.abc import Iterable, Iterator, Sequence
from typing import ClassVar, Final, Self

from kschedx.advice.edits.edit import Cost, Edit, Edits, KeyedEdit, Step, Wording
from kschedx.advice.edits.move_price import Price, count_ready
from kschedx.advice.kubectl.diffs import Diff, field_diff, source_row
from kschedx.advice.kubectl.recreation import recreatable, still_waits
from kschedx.advice.kubectl.scalers import scaler_edit
from kschedx.advice.kubectl.shell import IF_LAST_SUCCEEDED, with_cleanup
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_few_names, join_names
from kschedx.diagnosis.rows.evictions import work_seconds
from kschedx.diagnosis.rows.outcomes import Dip
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.clock import format_roughly
from kschedx.model.cluster.managed_by import managed_by
from kschedx.model.cluster.mutations.example import own_empty_dirs
from kschedx.model.cluster.names import relative_name, workload_name
from kschedx.model.cluster.operators import operator_of_pod
from kschedx.model.cluster.ownership import (
    Owner,
    ordinal_of,
    pods_in_namespace,
    template_owner,
    workload_kind,
)
from kschedx.model.cluster.printed_commands import delete_command, join_commands, kubectl
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.cluster.scalers import scaler_of
from kschedx.model.cluster.views import ClusterView
from kschedx.model.ecosystem.gates import GATES

# The edit that moves a running pod to another node, and its commands.

_MARK: Final = "kschedx.io/move"
"""The label by which kubectl drain selects the one pod."""


class MovePod(Edit):
    """An edit that evicts one pod while its node is cordoned, so that it is recreated elsewhere."""

    code: ClassVar[str] = "move-pods"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.MOVE_POD
    cost: ClassVar[Cost] = Cost.OTHER_POD
    is_ask_obvious: ClassVar[bool] = True
    pod: str
    """The pod, as "namespace/name"."""
    node: str
    place: str
    """The node that the replacement gets in the replay."""
    price: Price
    also_cordons: tuple[str, ...] = ()
    """The nodes that later moves free. The replacement must not go there either."""
    uncordons: tuple[str, ...] = ()
    """The nodes that no later move needs cordoned. After the last, all that the plan cordons."""
    is_first: bool = True
    is_last: bool = True
    awaits_ready: bool = False
    """Whether a later move takes another pod of its workload, which must be Ready again by then."""

    @property
    def ask(self) -> str:
        return "" if self.price is Price.HARMLESS else f"the owner of {self.pod}"

    @property
    def message(self) -> str:
        return f"move {self.pod} from {self.node} to {self.place}"

    def describe_with(self, others: Sequence[Self], wording: Wording) -> str:
        moves = self, *others
        nodes = join_few_names(list(dict.fromkeys(move.node for move in moves)))
        if (count := len(_by_workload(moves, wording))) > 1:  # the Harm rows name them
            return f"move {len(moves)} pods of {count} workloads off {nodes}"
        return f"move {wording.pods(move.pod for move in moves)} off {nodes}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        pod = cluster.snapshot.all(Pod)[self.pod]
        return cluster.without_pods([self.pod]).with_objects([pod.with_spec(node_name=self.place)])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        """Return the commands.

        An eviction waits for the pod's budget, which a deletion would not.
        """
        moved = cluster.snapshot.all(Pod)[self.pod]
        mark = f"{_MARK}={zlib.crc32(self.pod.encode()):08x}"
        has_data = any(volume.empty_dir is not None for volume in moved.spec.volumes)
        timeout = f"--timeout={10 + (moved.spec.termination_grace_period_seconds or 0) // 60}m"
        delete_data = ["--delete-emptydir-data"] if has_data else []
        options = f"--pod-selector={mark}", timeout, *delete_data
        # A pod has more labels than its template, such as its zone.
        owner = template_owner(moved, cluster.snapshot)
        labels = (owner.template.metadata.labels if owner else None) or moved.labels
        siblings = ",".join(map("=".join, sorted(labels.items() & moved.labels.items())))
        # The wait is for the replacement, so it leaves out the pods that would never end it.
        late = {
            f"metadata.name!={each.name}"
            for each in (pod, *pods_in_namespace(cluster.snapshot, moved.namespace))
            if not (each.ready if self.awaits_ready else each.spec.node_name)
            and not (each.terminal or each.key == self.pod)
            and labels.items() <= each.labels.items()
        }
        fields = ",".join(["status.phase!=Failed", "status.phase!=Succeeded", *sorted(late)])
        state = "--for=jsonpath={.spec.nodeName}", "--timeout=2m"
        if self.awaits_ready:
            state = "--for=condition=Ready", "--timeout=10m"
        commands = [
            *([] if self.is_first else [IF_LAST_SUCCEEDED]),
            *([kubectl("cordon", *self.also_cordons)] if self.also_cordons else ()),
            kubectl("label", "pod", moved.name, "-n", moved.namespace, mark, "--overwrite"),
            kubectl("drain", self.node, *options),
            "sleep 5",  # until the controller has created the replacement
            kubectl(
                "wait",
                "pod",
                "-n",
                moved.namespace,
                "-l",
                siblings,
                f"--field-selector={fields}",
                *state,
            ),
        ]
        command = join_commands(commands if siblings else commands[:-1])
        if self.uncordons and self.is_last:
            command = with_cleanup(command, kubectl("uncordon", *self.uncordons))
        elif self.uncordons:
            # A waiting pod may be in a backoff of 10 s, and the next replacement must come later.
            command = join_commands([command, kubectl("uncordon", *self.uncordons), "sleep 15"])
        return Step(self.code, self.message, command=command)


def moved_pods(edits: Edits) -> list[str]:
    """Return the running pods that these edits evict or stop."""
    return [*(edit.pod for edit in edits if isinstance(edit, MovePod)), *held_pods(edits)]


def held_pods(edits: Edits) -> list[str]:
    """Return the running pods that these edits stop."""
    return [key for edit in edits if isinstance(edit, HoldPods) for key in edit.running]


def move_rows(edits: Edits, wording: Wording) -> Iterator[Row]:
    """Yield what the moves among these edits cost each workload, the worst first."""
    moves = [edit for edit in edits if isinstance(edit, MovePod)]
    worst_first = sorted(moves, key=lambda move: -move.price)
    for workload, own in _by_workload(worst_first, wording).items():
        yield from _workload_rows(workload, own, wording)
    snapshot = wording.cluster.snapshot
    if keys := [m.pod for m in moves if own_empty_dirs(snapshot.all(Pod)[m.pod], snapshot)]:
        yield Row(Label.HARM, f"loses the emptyDir data of {wording.pods(keys)}")
    for move in moves:
        how = f"{wording.name(move.pod)} is evicted while {move.node} is cordoned"
        yield Row(Label.NOTE, f"{how}, and its replacement fits {move.place}", is_detail=True)


def _by_workload(moves: Iterable[MovePod], wording: Wording) -> dict[str, list[MovePod]]:
    snapshot = wording.cluster.snapshot
    groups = dict[str, list[MovePod]]()
    for move in moves:
        name = workload_name(snapshot.all(Pod)[move.pod], snapshot, wording.namespace)
        groups.setdefault(name, []).append(move)
    return groups


def _workload_rows(workload: str, moves: Sequence[MovePod], wording: Wording) -> Iterator[Row]:
    """Yield what one workload loses. Its pods move one at a time."""
    pods = [wording.cluster.snapshot.all(Pod)[move.pod] for move in moves]
    price = moves[0].price
    ready = count_ready(pods[0], wording.cluster)
    if price is Price.LOST_WORK:
        seconds = max(work_seconds(pod, wording.cluster) for pod in pods)
        work = f"{format_roughly(seconds)} of work" if seconds else "the work so far"
        failed = format_count(len(pods), "failed pod")
        yield Row(Label.HARM, f"{workload} loses {work}, and counts {failed}")
    elif price is Price.DOWNTIME:
        yield Dip(workload, 1, 0).row
    elif any(pod.ready for pod in pods):
        yield Dip(workload, ready, ready - 1, has_more=True).row
    elif price is Price.RESTART:
        yield Row(Label.HARM, f"restarts {wording.pods(pod.key for pod in pods)}")


# Edits that keep other pods out of the way of a rollout.


class HoldPods(Edit):
    """An edit that holds back other pending pods until the rollout is done.

    A pod cannot be suspended. Its Job is suspended, its workload is scaled down, or it is deleted.
    """

    code: ClassVar[str] = "hold-pods"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STOP_OTHER
    cost: ClassVar[Cost] = Cost.REPAIRED
    pods: tuple[str, ...]
    """The pods to suspend, as "namespace/name"."""
    gates: bool = True
    running: tuple[str, ...] = ()
    """Those of `pods` that have a node already, and so must be stopped."""
    until: str = "the rollout is done"

    @property
    def ask(self) -> str:
        return f"the owner of {join_names(self.pods)}"

    @property
    def message(self) -> str:
        """The instruction. A gate cannot be added to an existing pod, so that is recreated."""
        them = inflect(len(self.pods), "it", "them")
        gate = f", or recreate {them} with a scheduling gate" if self.gates else ""
        return f"suspend {join_names(self.pods)} until {self.until}{gate}"

    def describe(self, wording: Wording) -> str:
        return f"{join_names(self._actions(wording))} until {self.until}"

    def _holds(self, cluster: ClusterView) -> list["_Hold"]:
        pods = map(cluster.snapshot.all(Pod).__getitem__, self.pods)
        one_each = {(pod.namespace, pod.metadata.controller or pod.name): pod for pod in pods}
        return [_Hold(pod, self.running, cluster) for pod in one_each.values()]

    def _actions(self, wording: Wording) -> list[str]:
        """Return what the user does to hold back the pods, once for each of their workloads."""
        return list(dict.fromkeys(hold.action(wording) for hold in self._holds(wording.cluster)))

    def rows(self, wording: Wording) -> Iterator[Row]:
        holds = self._holds(wording.cluster)
        yield from (row for hold in holds for row in hold.harm_rows(wording))
        yield from dict.fromkeys(
            row for hold in holds for row in hold.change(wording.namespace).rows
        )
        yield Row(Label.ASK, inflect(len(self._actions(wording)), "its owner", "their owners"))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        """Return the step. Its command holds the pods that nothing would bring back."""
        holds = self._holds(cluster)
        changes = [hold.change(pod.namespace) for hold in holds]
        if all(change.is_known for change in changes):
            command = join_commands(change.command for change in changes if change.command)
            return Step(self.code, self.message, command=command)
        pending = "--field-selector=status.phase=Pending"
        confirm = kubectl("get", "pods", "-n", holds[0].pod.namespace, pending)
        look_for = "none of these pods, as their owner may bring them back"
        return Step(self.code, self.message, confirm=confirm, look_for=look_for)

    @staticmethod
    def can_hold(pod: Pod, cluster: ClusterView) -> bool:
        """Return whether a user can hold this pending pod back, as by suspending a Job.

        That is impossible for a DaemonSet's pod, or if scaling down would remove a running pod
        first.
        """
        owner = pod.metadata.controller
        kind = workload_kind(owner)
        if kind.has_ordinals:
            pods = sorted(replicas(pod, cluster), key=lambda each: ordinal_of(each) or 0)
            waiting = [not each.spec.node_name for each in pods]
            return waiting == sorted(waiting)
        scales_down = kind.recreates_deleted_pods and not kind.one_per_node
        return owner is None or kind.runs_to_completion or scales_down

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        """Return the cluster with the pods' schedulerName cleared, so that they stay pending."""
        pods = map(cluster.snapshot.all(Pod).__getitem__, self.pods)
        waiting = (
            replace(pod.as_replacement(), metadata=pod.metadata) if pod.spec.node_name else pod
            for pod in pods
        )
        return cluster.with_objects(pod.with_spec(scheduler_name="") for pod in waiting)


class _Change(Record):
    """A command or an edit for git, with a note on how to take it back."""

    command: str = ""
    rows: tuple[Row, ...] = ()

    @property
    def is_known(self) -> bool:
        return bool(self.command) or any(row.lines for row in self.rows)


class _Hold(Record):
    """The part of a hold that concerns the workload of one pod."""

    pod: Pod
    running: tuple[str, ...]
    cluster: ClusterView

    @property
    def _item(self) -> Object:
        return template_owner(self.pod, self.cluster.snapshot) or self.pod

    @property
    def _job(self) -> str:
        """The name of the pod's Job; empty if it has none."""
        owner = self.pod.metadata.controller
        return owner.name if owner and workload_kind(owner).runs_to_completion else ""

    @property
    def _count(self) -> int:
        """The number of pods by which the workload shrinks."""
        pods = replicas(self.pod, self.cluster)
        return sum(not each.spec.node_name or each.key in self.running for each in pods)

    def action(self, wording: Wording) -> str:
        pod = self.pod
        item = self._item
        if pod.metadata.controller is None:
            return f"remove pod {wording.name(pod.key)}"
        if self._job:
            return f"suspend Job {wording.name(f'{pod.namespace}/{self._job}')}"
        name = workload_name(pod, self.cluster.snapshot, wording.namespace)
        if not isinstance(item, Scalable):
            return f"scale {name} down by {format_count(self._count, 'pod')}"
        fewer = format_count(max(0, item.replicas - self._count), "replica")
        return f"scale {name} from {item.replicas} to {fewer}"

    def harm_rows(self, wording: Wording) -> Iterator[Row]:
        if self.pod.metadata.controller is None:
            return
        placed = [each for each in replicas(self.pod, self.cluster) if each.spec.node_name]
        stopped = [each for each in placed if self._job or each.key in self.running]
        name = workload_name(self.pod, self.cluster.snapshot, wording.namespace)
        if stopped:
            yield Row(Label.HARM, f"stops {format_count(len(stopped), 'running pod')} of {name}")
        if stopped and len(stopped) == len(placed) and not self._job:
            yield Row(Label.HARM, f"{name} is down until you scale it up again")
        if seconds := max((work_seconds(each, self.cluster) for each in stopped), default=0):
            yield Row(Label.HARM, f"loses {format_roughly(seconds)} of its work")

    def change(self, namespace: str) -> _Change:
        """Return how to remove the pods; nothing if a queue or an operator would undo that."""
        pod = self.pod
        item = self._item
        snapshot = self.cluster.snapshot
        name = workload_name(pod, snapshot, namespace)
        is_queued = any(gate.queue_label in item.metadata.labels for gate in GATES.values())
        if is_queued or operator_of_pod(pod, snapshot):
            return _Change()
        if pod.metadata.controller is None:
            return self._removal()
        if self._job:
            patch = '{"spec":{"suspend":true}}'
            command = kubectl("patch", f"job/{self._job}", "-n", pod.namespace, "-p", patch)
            diff = field_diff(name, "spec.suspend", None, after=True)
            return self._lasting(command, diff, "set suspend to false, or the Job never ends")
        if not isinstance(item, Scalable) or item.metadata.controller:
            return _Change()
        fewer = max(0, item.replicas - self._count)
        if scaler := scaler_of(ObjectIdentity.of(item), snapshot):  # its limits cannot be 0
            return _Change("", scaler_edit(scaler, fewer, snapshot).rows if fewer else ())
        target = f"{item.kind.lower()}/{item.name}", "-n", item.namespace
        command = kubectl("scale", *target, f"--replicas={fewer}")
        diff = field_diff(name, "spec.replicas", item.replicas, fewer)
        return self._lasting(command, diff, f"scale {item.name} back to {item.replicas}")

    def _lasting(self, command: str, diff: Diff, afterwards: str) -> _Change:
        note = Row(Label.NOTE, f"afterwards, {afterwards}")
        source = managed_by(self._item, self.cluster.snapshot)
        if source and source.reverts:
            return _Change("", (note, source_row(source), diff.row))
        return _Change(command, (note,))

    def _removal(self) -> _Change:
        """Save and delete a bare pod. A second run stops before it would empty the file."""
        pod = self.pod
        snapshot = self.cluster.snapshot
        source = managed_by(pod, snapshot)
        file = f"saved-{pod.namespace}.{pod.name}.json"
        if not recreatable(ObjectIdentity.of(pod), pod, snapshot) or (source and source.reverts):
            return _Change()
        save = kubectl("get", "pod", pod.name, "-n", pod.namespace, "-o", "json")
        steps = still_waits(pod), f"{save} > {shlex.quote(file)}", delete_command([pod.key])
        note = Row(Label.NOTE, f"afterwards, create it again from {file}")
        return _Change(join_commands(steps), (note,)) if "/" not in file else _Change()


def replicas(pod: Pod, cluster: ClusterView) -> Iterator[Pod]:
    """Yield the active pods of the pod's controller, including the pod itself."""
    for each in cluster.snapshot.all(Pod).values():
        same = (
            each.namespace == pod.namespace and each.metadata.controller == pod.metadata.controller
        )
        if same and not (each.terminal or each.terminating):
            yield each


class HoldNewPods(KeyedEdit):
    """An edit that stops other workloads from creating pods until the rollout is done."""

    code: ClassVar[str] = "hold-new-pods"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STOP_OTHER
    cost: ClassVar[Cost] = Cost.REPAIRED
    like: Owner
    """The workload that must not create pods."""

    def rows(self, wording: Wording) -> Iterator[Row]:
        yield Row(Label.ASK, "its owner, not to restart, change or scale it meanwhile")

    def message_in(self, namespace: str) -> str:
        name = relative_name(f"{self.like.namespace}/{self.like.name}", namespace)
        return f"create no new pods of {self.like.kind} {name} until the rollout is done"
