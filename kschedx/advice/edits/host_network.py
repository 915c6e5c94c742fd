"""Edits for a pod that is Pending because its host port is taken on the nodes.

They remove the port, choose another one, or take the pod off the host's network.

An edit is one change within a fix (see `edit.py`). Its `apply...` methods make it in a simulation,
`message` and `describe` put it in words, and `step` gives the user the command for it.
"""

from collections.abc import Iterator, Sequence
from typing import ClassVar, Self

from kschedx.advice.edits.edit import Cost, FixScope, PodEdit, Step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_few_names, noun_and_names
from kschedx.model.api.pod import ContainerPort, Pod
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
)
from kschedx.rows.row import Label, Row


class DropHostPort(PodEdit):
    """An edit that removes one host port from the pod."""

    code: ClassVar[str] = "drop-host-port"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    drawback: ClassVar[str] = "clients must reach it another way, such as through a Service"
    port: int
    protocol: str

    @property
    def message(self) -> str:
        return f"remove host port {self.port}/{self.protocol}"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        ports = noun_and_names("host port", [str(edit.port) for edit in (self, *others)])
        return f"remove the {ports} from {scope.workload_text}"

    def apply_to_pod(self, pod: Pod) -> Pod:
        return pod.with_containers(
            lambda container: container.without_host_port(self.port, self.protocol)
        )


class ChangeHostPort(PodEdit):
    """An edit that gives the pod another host port."""

    code: ClassVar[str] = "change-host-port"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    drawback: ClassVar[str] = "its clients must use the new port"
    port: int
    protocol: str
    new_port: int

    @property
    def message(self) -> str:
        return f"change host port {self.port}/{self.protocol} to {self.new_port}"

    def describe(self, scope: FixScope) -> str:
        return f"change the host port of {scope.workload_text} from {self.port} to {self.new_port}"

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        numbers = join_few_names([str(edit.new_port) for edit in (self, *others)])
        return f"give {scope.workload_text} other host ports, such as {numbers}"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield from super().rows(scope)
        if scope.pod.spec.host_network:
            yield Row(Label.NOTE, "with hostNetwork, also set the port in its program and probes")

    def apply_to_pod(self, pod: Pod) -> Pod:
        def change(port: ContainerPort) -> ContainerPort:
            # On the host's network every port is a host port, also if a template does not say so.
            port_on_host = port.container_port if pod.spec.host_network else port.host_port
            if (port_on_host, port.protocol or "TCP") != (self.port, self.protocol):
                return port
            container_port = self.new_port if pod.spec.host_network else port.container_port
            host_port = port.host_port and self.new_port  # an unset host port stays unset
            return replace(port, container_port=container_port, host_port=host_port)

        return pod.with_containers(
            lambda container: replace(container, ports=tuple(map(change, container.ports)))
        )

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        step = PodEdit.step(self, pod, cluster)
        # A patch alone would leave the program listening on the port that is taken.
        return replace(step, command=NO_COMMAND) if pod.spec.host_network else step


class LeaveHostNetwork(PodEdit):
    """An edit that turns off hostNetwork and removes all of the pod's host ports."""

    code: ClassVar[str] = "leave-host-network"
    defeats_workload: ClassVar[bool] = True
    usual_kind: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    removes_placement_rule: ClassVar[bool] = True
    drawback: ClassVar[str] = "it no longer sees or serves the node's network"
    message: ClassVar[str] = "set hostNetwork: false and remove every host port"

    def describe(self, scope: FixScope) -> str:
        return f"turn off hostNetwork in {scope.workload_text} and remove its host ports"

    def apply_to_pod(self, pod: Pod) -> Pod:
        # With hostNetwork, the API server has set a host port for every port of the pod.
        edited = pod.with_spec(host_network=False)
        for container in (*pod.spec.containers, *pod.spec.init_containers):
            for port in container.ports:
                edited = DropHostPort(port.host_port, port.protocol or "TCP").apply_to_pod(edited)
        return edited
