"""Edits that get other pods out of the way, by moving them or holding them back.

An edit is one change that a fix proposes: it can be applied to the modelled cluster, and gives the
user's commands as a `Step`. `MovePod` evicts a running pod, so that a Pending pod gets its room.
`HoldPods` and `HoldNewPods` keep other workloads from taking the room that a rollout or a pod
needs. A `Row` is one labelled line of the answer, such as "Harm: restarts web-0".
"""

import zlib
from collections.abc import Iterable, Iterator, Sequence
from typing import ClassVar, Final, Self

from kschedx.advice.edits.edit import Cost, Edit, Edits, FixScope, KeyedEdit, Step
from kschedx.advice.edits.move_price import MovePrice, count_ready
from kschedx.advice.kubectl.admission import pod_refusal
from kschedx.advice.kubectl.diffs import Diff, field_diff, source_row
from kschedx.advice.kubectl.recreation import (
    find_recreatable,
    leftover_commands,
    still_waits_command,
)
from kschedx.advice.kubectl.scalers import scaler_edit
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import Record, replace
from kschedx.base.words import format_count, inflect, join_few_names, join_names
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import Scalable
from kschedx.model.cluster.clock import format_roughly
from kschedx.model.cluster.mutations.example import own_empty_dirs
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
    Syntax,
    join_commands,
)
from kschedx.model.cluster.wording.names import relative_name, workload_name
from kschedx.model.cluster.wording.printed_commands import (
    delete_command,
    kubectl,
    save_command,
    saved_file,
)
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.workloads.managed_by import managed_by
from kschedx.model.cluster.workloads.operators import operator_of_pod
from kschedx.model.cluster.workloads.ownership import (
    Owner,
    ordinal_of,
    pods_in_namespace,
    template_owner,
    workload_kind,
)
from kschedx.model.cluster.workloads.pod_workload import workload_kind_and_name
from kschedx.model.cluster.workloads.scalers import scaler_of
from kschedx.model.ecosystem.gates import GATES
from kschedx.replay.simulate.effect import Effect, Range
from kschedx.rows.dips import dip_row, dip_to
from kschedx.rows.evictions import work_seconds
from kschedx.rows.row import Label, Row

# The edit that moves a running pod to another node, and its commands.

_MOVE_LABEL: Final = "kschedx.io/move"
"""The label that is put on the pod to move, so that `kubectl drain` evicts only that pod."""


class MovePod(Edit):
    """An edit that evicts one pod while its node is cordoned, so that it is recreated elsewhere.

    A fix may consist of several moves, whose commands run one after the other.
    """

    code: ClassVar[str] = "move-pods"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.MOVE_POD
    cost: ClassVar[Cost] = Cost.OTHER_POD
    is_approver_obvious: ClassVar[bool] = True
    pod: str
    """The pod, as "namespace/name"."""
    node: str
    """The node that the pod leaves."""
    new_node: str
    """The node that the pod's replacement gets when the scheduler is replayed."""
    price: MovePrice
    """How much the move disrupts the pod's workload. A greater value is worse."""
    also_cordons: tuple[str, ...] = ()
    """The other nodes that the fix is freeing. The replacement must not go there either."""
    uncordons: tuple[str, ...] = ()
    """The nodes to uncordon after this move, because no later move needs them cordoned.

    For the last move, these are all the nodes that the fix has cordoned.
    """
    is_first: bool = True
    """Whether this is the first move of its fix."""
    is_last: bool = True
    """Whether this is the last move of its fix."""
    awaits_ready: bool = False
    """Whether to wait until the replacement is Ready, and not only until it has a node.

    That is needed if a later move evicts another pod of the same workload.
    """

    @property
    def approver(self) -> str:
        return "" if self.price is MovePrice.HARMLESS else f"the owner of {self.pod}"

    @property
    def message(self) -> str:
        return f"move {self.pod} from {self.node} to {self.new_node}"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        moves = self, *others
        nodes = join_few_names(list(dict.fromkeys(move.node for move in moves)))
        workload_count = len(_group_by_workload(moves, scope))
        if workload_count > 1:
            # A count is enough here, because the Harm rows name the workloads.
            return f"move {len(moves)} pods of {workload_count} workloads off {nodes}"
        return f"move {scope.describe_pods(move.pod for move in moves)} off {nodes}"

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        pod = cluster.snapshot.all(Pod)[self.pod]
        return cluster.without_pods([self.pod]).with_objects(
            [pod.with_spec(node_name=self.new_node)]
        )

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        """Return the commands that evict the pod and wait for its replacement.

        `pod` is the pod that needs the room. The commands use `kubectl drain`, because an eviction
        respects the PodDisruptionBudget, which a deletion would not.
        """
        moved = cluster.snapshot.all(Pod)[self.pod]
        commands: list[CommandLine] = []
        if not self.is_first:
            commands.append(CommandLine(Syntax.IF_LAST_SUCCEEDED))
        if self.also_cordons:
            commands.append(kubectl("cordon", *self.also_cordons))
        commands.extend(self._eviction_commands(moved))
        commands.append(CommandLine.of("sleep", "5"))  # until the replacement is created
        commands.extend(self._wait_commands(moved, pod, cluster))

        command = join_commands(commands)
        if self.uncordons and self.is_last:
            command = command.with_cleanup(kubectl("uncordon", *self.uncordons))
        elif self.uncordons:
            # A waiting pod may be in a scheduler backoff of 10 s. It must get the freed room
            # before the replacement of the next moved pod can take it.
            command = join_commands(
                [command, kubectl("uncordon", *self.uncordons), CommandLine.of("sleep", "15")]
            )
        return Step(self.code, self.message, command=command)

    def _eviction_commands(self, moved: Pod) -> list[CommandLine]:
        """Return the commands that label the pod, and drain only that pod from its node."""
        mark = f"{_MOVE_LABEL}={zlib.crc32(self.pod.encode()):08x}"
        grace_minutes = (moved.spec.termination_grace_period_seconds or 0) // 60
        options = [f"--pod-selector={mark}", f"--timeout={10 + grace_minutes}m"]
        if any(volume.empty_dir is not None for volume in moved.spec.volumes):
            options.append("--delete-emptydir-data")
        return [
            kubectl("label", "pod", moved.name, "-n", moved.namespace, mark, "--overwrite"),
            kubectl("drain", self.node, *options),
        ]

    def _wait_commands(
        self, moved: Pod, waiting_pod: Pod, cluster: ClusterView
    ) -> list[CommandLine]:
        """Return the command that waits for the replacement; none if no label can select it."""
        # The template's labels are used, because a pod may have more, such as its zone.
        owner = template_owner(moved, cluster.snapshot)
        labels = (owner.template.metadata.labels if owner else None) or moved.labels
        selector = ",".join(map("=".join, sorted(labels.items() & moved.labels.items())))
        if not selector:
            return []

        # The labels also select the other replicas. Leave out those that do not meet the
        # condition now, since they could keep the wait from ever ending.
        exclusions: set[str] = set()
        for other in (waiting_pod, *pods_in_namespace(cluster.snapshot, moved.namespace)):
            meets_condition = other.ready if self.awaits_ready else bool(other.spec.node_name)
            if meets_condition or other.terminal or other.key == self.pod:
                continue
            if labels.items() <= other.labels.items():
                exclusions.add(f"metadata.name!={other.name}")
        fields = ",".join(["status.phase!=Failed", "status.phase!=Succeeded", *sorted(exclusions)])

        if self.awaits_ready:
            condition = "--for=condition=Ready", "--timeout=10m"
        else:
            condition = "--for=jsonpath={.spec.nodeName}", "--timeout=2m"
        selection = "-n", moved.namespace, "-l", selector, f"--field-selector={fields}"
        return [kubectl("wait", "pod", *selection, *condition)]


def moved_pods(edits: Edits) -> list[str]:
    """Return the running pods that these edits evict or stop, as "namespace/name"."""
    return [*(edit.pod for edit in edits if isinstance(edit, MovePod)), *held_pods(edits)]


def held_pods(edits: Edits) -> list[str]:
    """Return the running pods that the `HoldPods` edits stop, as "namespace/name"."""
    return [key for edit in edits if isinstance(edit, HoldPods) for key in edit.running]


def move_rows(edits: Edits, scope: FixScope) -> Iterator[Row]:
    """Yield rows on what the moves among these edits cost each workload, the worst first."""
    moves = [edit for edit in edits if isinstance(edit, MovePod)]
    worst_first = sorted(moves, key=lambda move: -move.price)
    for workload, workload_moves in _group_by_workload(worst_first, scope).items():
        yield from _workload_rows(workload, workload_moves, scope)
    snapshot = scope.cluster.snapshot
    pods_with_data = [
        move.pod for move in moves if own_empty_dirs(snapshot.all(Pod)[move.pod], snapshot)
    ]
    if pods_with_data:
        yield Row(Label.HARM, f"loses the emptyDir data of {scope.describe_pods(pods_with_data)}")
    for move in moves:
        yield Row(
            Label.NOTE,
            f"{scope.short_name(move.pod)} is evicted while {move.node} is cordoned, "
            f"and its replacement fits {move.new_node}",
            is_detail=True,
        )


def _group_by_workload(moves: Iterable[MovePod], scope: FixScope) -> dict[str, list[MovePod]]:
    snapshot = scope.cluster.snapshot
    groups = dict[str, list[MovePod]]()
    for move in moves:
        name = workload_name(snapshot.all(Pod)[move.pod], snapshot, scope.namespace)
        groups.setdefault(name, []).append(move)
    return groups


def _workload_rows(workload: str, moves: Sequence[MovePod], scope: FixScope) -> Iterator[Row]:
    """Yield rows on what one workload loses through its `moves`, which are sorted worst first.

    The pods move one at a time, so the workload lacks at most one Ready pod at any moment.
    """
    pods = [scope.cluster.snapshot.all(Pod)[move.pod] for move in moves]
    price = moves[0].price
    ready = count_ready(pods[0], scope.cluster)
    if price is MovePrice.LOST_WORK:
        seconds = max(work_seconds(pod, scope.cluster) for pod in pods)
        work = f"{format_roughly(seconds)} of work" if seconds else "the work so far"
        failed = format_count(len(pods), "failed pod")
        yield Row(Label.HARM, f"{workload} loses {work}, and counts {failed}")
    elif price is MovePrice.DOWNTIME:
        yield dip_row(_dip_of_move(pods[0], scope, ready=1, wanted=1), workload)
    elif any(pod.ready for pod in pods):
        yield dip_row(_dip_of_move(pods[0], scope, ready=ready, wanted=ready + 1), workload)
    elif price is MovePrice.RESTART:
        yield Row(Label.HARM, f"restarts {scope.describe_pods(pod.key for pod in pods)}")


def _dip_of_move(pod: Pod, scope: FixScope, *, ready: int, wanted: int) -> Effect:
    """Return the dip of the pod's workload, which lacks one of its `ready` pods for a time."""
    kind, name = workload_kind_and_name(pod, scope.cluster.snapshot)
    workload = ObjectName(kind, pod.namespace, name)
    return dip_to(Range.of(ready - 1), workload, before=ready, wanted=wanted, in_rollout=False)


# Edits that keep other pods out of the way of a rollout.


class HoldPods(Edit):
    """An edit that holds back other pods that compete for room, until the rollout is done.

    Kubernetes cannot suspend a pod. So the user suspends its Job or scales its workload down, or
    deletes the pod if it has no controller.
    """

    code: ClassVar[str] = "hold-pods"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STOP_OTHER
    cost: ClassVar[Cost] = Cost.REPAIRED
    pods: tuple[str, ...]
    """The pods to suspend, as "namespace/name"."""
    suggests_gate: bool = True
    """Whether the message also suggests a scheduling gate, which not every scheduler supports."""
    running: tuple[str, ...] = ()
    """The keys in `pods` whose pods already have a node, and so must be stopped."""
    until: str = "the rollout is done"
    """When the hold may end, as a clause that follows "until"."""

    @property
    def approver(self) -> str:
        return f"the owner of {join_names(self.pods)}"

    @property
    def message(self) -> str:
        """The instruction. A gate cannot be added to an existing pod, so it says "recreate"."""
        them = inflect(len(self.pods), "it", "them")
        gate = f", or recreate {them} with a scheduling gate" if self.suggests_gate else ""
        return f"suspend {join_names(self.pods)} until {self.until}{gate}"

    def describe(self, scope: FixScope) -> str:
        return f"{join_names(self._actions(scope))} until {self.until}"

    def _holds(self, cluster: ClusterView) -> list[_Hold]:
        """Return one hold for each controller of the pods, and for each pod that has none."""
        pods = (cluster.snapshot.all(Pod)[key] for key in self.pods)
        pod_by_owner = {(pod.namespace, pod.metadata.controller or pod.name): pod for pod in pods}
        return [_Hold(pod, self.running, cluster) for pod in pod_by_owner.values()]

    def _actions(self, scope: FixScope) -> list[str]:
        """Return what the user does to hold back the pods, once for each of their workloads."""
        return list(dict.fromkeys(hold.action(scope) for hold in self._holds(scope.cluster)))

    def rows(self, scope: FixScope) -> Iterator[Row]:
        holds = self._holds(scope.cluster)
        for hold in holds:
            yield from hold.harm_rows(scope)
        yield from dict.fromkeys(row for hold in holds for row in hold.change(scope.namespace).rows)
        yield Row(Label.ASK, inflect(len(self._actions(scope)), "its owner", "their owners"))

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        """Return the step with the commands that hold back the pods.

        If no safe way is known for one of the workloads, the step only has a command with which the
        user can check that the pods are gone.
        """
        holds = self._holds(cluster)
        changes = [hold.change(pod.namespace) for hold in holds]
        if all(change.is_known for change in changes):
            command = join_commands(change.command for change in changes if change.command)
            return Step(self.code, self.message, command=command)
        pending = "--field-selector=status.phase=Pending"
        confirm = kubectl("get", "pods", "-n", holds[0].pod.namespace, pending)
        look_for = "none of these pods, as their owner may bring them back"
        return Step(self.code, self.message, confirm_command=confirm, look_for=look_for)

    @staticmethod
    def can_hold(pod: Pod, cluster: ClusterView) -> bool:
        """Return whether a user can hold this pending pod back, as by suspending a Job.

        That is impossible for a DaemonSet's pod, or if scaling down would remove a running pod
        first.
        """
        owner = pod.metadata.controller
        kind = workload_kind(owner)
        if kind.has_ordinals:
            # A StatefulSet removes its highest ordinals first, so the waiting pods must come last.
            pods = sorted(replicas(pod, cluster), key=lambda replica: ordinal_of(replica) or 0)
            is_waiting = [not replica.spec.node_name for replica in pods]
            return is_waiting == sorted(is_waiting)
        scales_down = kind.recreates_deleted_pods and not kind.one_per_node
        return owner is None or kind.runs_to_completion or scales_down

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        """Return the cluster in which the held pods have no node, and get none.

        Their schedulerName is cleared, so that no scheduler takes them.
        """
        held = []
        for key in self.pods:
            pod = cluster.snapshot.all(Pod)[key]
            if pod.spec.node_name:
                pod = replace(pod.as_replacement(), metadata=pod.metadata)
            held.append(pod.with_spec(scheduler_name=""))
        return cluster.with_objects(held)


class _Instructions(Record):
    """How to hold back the pods of one workload; empty if no safe way is known."""

    command: CommandLine = NO_COMMAND
    """The command to run; empty if a deploy tool or an autoscaler would revert it."""
    rows: tuple[Row, ...] = ()
    """A note on how to end the hold, and a diff of the manifest if there is no command."""

    @property
    def is_known(self) -> bool:
        """Whether there is a command or a diff."""
        return bool(self.command) or any(row.lines for row in self.rows)


class _Hold(Record):
    """The part of a `HoldPods` edit that concerns one workload, or one pod without a controller."""

    pod: Pod
    """One of the workload's pods to hold back."""
    running: tuple[str, ...]
    """The keys of the held pods that have a node, in all workloads."""
    cluster: ClusterView

    @property
    def _workload_or_pod(self) -> Object:
        """The workload that has the pod's template, or the pod itself if there is none."""
        return template_owner(self.pod, self.cluster.snapshot) or self.pod

    @property
    def _job_name(self) -> str:
        """The name of the pod's Job; empty if it has none."""
        owner = self.pod.metadata.controller
        return owner.name if owner and workload_kind(owner).runs_to_completion else ""

    @property
    def _removed_pod_count(self) -> int:
        """The number of pods by which the workload shrinks."""
        pods = replicas(self.pod, self.cluster)
        return sum(not pod.spec.node_name or pod.key in self.running for pod in pods)

    def action(self, scope: FixScope) -> str:
        """Return what the user does, such as "suspend Job backup"."""
        pod = self.pod
        workload = self._workload_or_pod
        if pod.metadata.controller is None:
            return f"remove pod {scope.short_name(pod.key)}"
        if self._job_name:
            return f"suspend Job {scope.short_name(f'{pod.namespace}/{self._job_name}')}"
        name = workload_name(pod, self.cluster.snapshot, scope.namespace)
        if not isinstance(workload, Scalable):
            return f"scale {name} down by {format_count(self._removed_pod_count, 'pod')}"
        new_replicas = format_count(max(0, workload.replicas - self._removed_pod_count), "replica")
        return f"scale {name} from {workload.replicas} to {new_replicas}"

    def harm_rows(self, scope: FixScope) -> Iterator[Row]:
        """Yield rows on the running pods that the hold stops, and on the work that they lose."""
        if self.pod.metadata.controller is None:
            return
        placed = [pod for pod in replicas(self.pod, self.cluster) if pod.spec.node_name]
        # Suspending a Job deletes all its active pods.
        stopped = [pod for pod in placed if self._job_name or pod.key in self.running]
        name = workload_name(self.pod, self.cluster.snapshot, scope.namespace)
        if stopped:
            yield Row(Label.HARM, f"stops {format_count(len(stopped), 'running pod')} of {name}")
        if stopped and len(stopped) == len(placed) and not self._job_name:
            yield Row(Label.HARM, f"{name} is down until you scale it up again")
        if seconds := max((work_seconds(pod, self.cluster) for pod in stopped), default=0):
            yield Row(Label.HARM, f"loses {format_roughly(seconds)} of its work")

    def change(self, namespace: str) -> _Instructions:
        """Return how to remove the pods; an empty change if a queue or an operator would undo it.

        Names in the rows omit `namespace`.
        """
        pod = self.pod
        workload = self._workload_or_pod
        snapshot = self.cluster.snapshot
        name = workload_name(pod, snapshot, namespace)
        is_queued = any(gate.queue_label in workload.metadata.labels for gate in GATES.values())
        if is_queued or operator_of_pod(pod, snapshot):
            return _Instructions()
        if pod.metadata.controller is None:
            return self._save_and_delete_pod()
        if self._job_name:
            patch = '{"spec":{"suspend":true}}'
            command = kubectl("patch", f"job/{self._job_name}", "-n", pod.namespace, "-p", patch)
            diff = field_diff(name, "spec.suspend", None, after=True)
            return self._command_or_diff(
                command, diff, "set suspend to false, or the Job never ends"
            )
        if not isinstance(workload, Scalable) or workload.metadata.controller:
            return _Instructions()
        new_replicas = max(0, workload.replicas - self._removed_pod_count)
        if scaler := scaler_of(ObjectIdentity.of(workload), snapshot):
            # The autoscaler would undo `kubectl scale`, so its limits change. They cannot be 0.
            return _Instructions(
                rows=scaler_edit(scaler, new_replicas, snapshot).rows if new_replicas else ()
            )
        target = f"{workload.kind.lower()}/{workload.name}", "-n", workload.namespace
        command = kubectl("scale", *target, f"--replicas={new_replicas}")
        diff = field_diff(name, "spec.replicas", workload.replicas, new_replicas)
        return self._command_or_diff(
            command, diff, f"scale {workload.name} back to {workload.replicas}"
        )

    def _command_or_diff(self, command: CommandLine, diff: Diff, afterwards: str) -> _Instructions:
        """Return the change as `command`, or as `diff` if a deploy tool would revert the command.

        `afterwards` tells the user how to end the hold.
        """
        note = Row(Label.NOTE, f"afterwards, {afterwards}")
        source = managed_by(self._workload_or_pod, self.cluster.snapshot)
        if source and source.may_revert_patches:
            return _Instructions(rows=(note, source_row(source), diff.row))
        return _Instructions(command, (note,))

    def _save_and_delete_pod(self) -> _Instructions:
        """Return the commands that save a pod without a controller to a file, and delete the pod.

        They first check that the pod still waits, because the commands may be pasted much later.
        """
        pod = self.pod
        snapshot = self.cluster.snapshot
        source = managed_by(pod, snapshot)
        can_be_recreated = find_recreatable(ObjectIdentity.of(pod), pod, snapshot)
        if (
            not can_be_recreated
            or pod_refusal(pod, snapshot)
            or (source and source.may_revert_patches)
        ):
            return _Instructions()  # something would be lost, or a tool would bring the pod back
        arguments = "pod", pod.name, "-n", pod.namespace
        steps = (
            still_waits_command(pod),
            save_command(arguments),
            delete_command([pod.key], "--cascade=orphan"),
            *leftover_commands(pod, snapshot),
        )
        note = Row(Label.NOTE, f"afterwards, create it again from {saved_file(arguments)}")
        return _Instructions(join_commands(steps), (note,))


def replicas(pod: Pod, cluster: ClusterView) -> Iterator[Pod]:
    """Yield the active pods of the pod's controller, including the pod itself."""
    for other in cluster.snapshot.all(Pod).values():
        has_same_controller = (
            other.namespace == pod.namespace
            and other.metadata.controller == pod.metadata.controller
        )
        if has_same_controller and not (other.terminal or other.terminating):
            yield other


class HoldNewPods(KeyedEdit):
    """An edit that stops other workloads from creating pods until the rollout is done."""

    code: ClassVar[str] = "hold-new-pods"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.STOP_OTHER
    cost: ClassVar[Cost] = Cost.REPAIRED
    workload: Owner
    """The workload that must not create pods."""

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield Row(Label.ASK, "its owner, not to restart, change or scale it meanwhile")

    def message_in(self, namespace: str) -> str:
        name = relative_name(f"{self.workload.namespace}/{self.workload.name}", namespace)
        return f"create no new pods of {self.workload.kind} {name} until the rollout is done"
