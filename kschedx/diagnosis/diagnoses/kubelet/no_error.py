"""Diagnoses for a pod that has a node and does not start, although it reports no error.

The node may be down, the pod may simply be new, or the kubelet may not have picked the pod up.
`NotStarted` is the answer if nothing else applies. Each class has a method `of`, which returns None
unless the diagnosis applies. It reads a `StartProgress`, which sums up the pod's status, its events
and the state of its node.

The progress's `container` is the one that fails, or else the init container that runs. Its
`setup_failure` is an event about the volumes or the sandbox, and `seconds_on_node` is the time
since the pod got its node. `node_down` means that the node is gone or has stopped reporting.
"""

from collections.abc import Iterator
from typing import Final, Self

from kschedx.base.similar import nearest_first
from kschedx.base.words import format_count, join_names
from kschedx.diagnosis.diagnoses.kubelet.placed import (
    PlacedDiagnosis,
    progress_of,
    reported_row,
    time_on_node_rows,
)
from kschedx.diagnosis.diagnoses.nodes.near_labels import likely_intended_node
from kschedx.diagnosis.diagnoses.nodes.state import condition_of
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import Outlook, waiting_outlook
from kschedx.diagnosis.meant_values import MeantValue
from kschedx.model.api.event import Event
from kschedx.model.api.node import NO_EXECUTE, Node
from kschedx.model.api.pod import MIRROR_POD_ANNOTATION
from kschedx.model.cluster.startup.start_progress import StartProgress
from kschedx.model.cluster.status.events import ReportedMessage, latest_event
from kschedx.model.cluster.status.needs import AGENT_SECONDS, Need, NeedKind
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.ecosystem.taints import NOT_READY, UNREACHABLE
from kschedx.rows.row import Label, Row

_REASON_BY_READY_STATUS: Final = frozendict() | {
    "Gone": "its node does not exist",
    "Unknown": "its node has stopped reporting",
    "False": "its node is not Ready",
}
"""The headline's reason for each status of a node's Ready condition; "Gone" is a deleted node."""
_TAINT_BY_READY_STATUS: Final = frozendict() | {"Unknown": UNREACHABLE, "False": NOT_READY}
"""The key of the taint that Kubernetes gives a node for each status of its Ready condition."""
_READY_AGAIN_TEXT: Final = "the node has become Ready again since it got the pod"
_WAITS_FOR_IMAGE: Final = waiting_outlook("its image is pulled")


class OwnNodeDown(PlacedDiagnosis):
    """The pod is assigned to a node that is deleted, unreachable or not Ready."""

    code = "own-node-down"
    helps = "Repair the node, or let the pod's controller create it on another one."

    ready: str
    """The status of the node's Ready condition, or "Gone" if the node was deleted."""
    pinned: bool = False
    """Whether the template of the pod's workload names that node in spec.nodeName."""

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        # A kubelet that is not Ready still reports, and this pod may be the network plugin that
        # the node lacks. So blame such a node only if the pod shows no problem of its own.
        has_own_problem = progress.container is not None or progress.setup_failure is not None
        waits_for_ready_node = (
            progress.node_ready_status == "False"
            and not has_own_problem
            and not progress.is_starting_normally
        )
        if not (progress.node_down or waits_for_ready_node):
            return None
        node = evidence.pod.spec.node_name
        owner = evidence.template_owner
        pinned = owner is not None and owner.template.spec.node_name == node
        return cls(node, progress.node_ready_status, pinned)

    def reason(self, evidence: Evidence) -> str:
        if self.pinned and self.ready == "Gone":
            return "its template sets nodeName to that node, which does not exist"
        return _REASON_BY_READY_STATUS[self.ready]

    def origin(self, evidence: Evidence) -> Origin | None:
        node = evidence.snapshot.get(Node, self.node)
        return None if node is None else Origin.of(node, "status.conditions[Ready]")

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        view = evidence.cluster.nodes.get(self.node)
        if view is not None:
            ready = condition_of(view.node, "Ready")
            if ready and ready.message:
                reported = ReportedMessage.of_condition(view.node, ready)
                yield Row.of(Label.REPORTED, reported.summary(evidence.cluster.calendar))
        elif self.pinned and evidence.cluster.nodes:
            # The template names a node that does not exist, so list nodes with similar names.
            yield Row(Label.FOUND, join_names(nearest_first(self.node, evidence.cluster.nodes)))
        if self.pinned:
            owner = evidence.own_workload
            yield Row(
                Label.WHY, f"each new pod of {owner} bypasses the scheduler and gets that node"
            )
        elif self._is_never_evicted(evidence):
            yield Row(Label.WHY, "the pod is not evicted: it tolerates this state without limit")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        if self.ready == "Gone":
            return waiting_outlook("a node of that name joins the cluster") if self.pinned else None
        is_tied_to_node = self.pinned or self._is_never_evicted(evidence)
        return waiting_outlook("that node is Ready again") if is_tied_to_node else None

    def _is_never_evicted(self, evidence: Evidence) -> bool:
        """Return whether the pod tolerates the taint of its unhealthy node without a time limit."""
        if self.ready == "Gone":
            return False
        # In a toleration, an empty key or effect matches every taint.
        return any(
            toleration.key in ("", _TAINT_BY_READY_STATUS[self.ready])
            and toleration.effect in ("", NO_EXECUTE)
            and toleration.toleration_seconds is None
            for toleration in evidence.pod.spec.tolerations
        )

    def meant_values(self, evidence: Evidence) -> Iterator[MeantValue]:
        """Yield the correction of the template's nodeName, if that looks like a misspelling."""
        if not self.pinned or self.ready != "Gone":
            return
        if intended_node := likely_intended_node(self.node, evidence.cluster, by_label=False):
            yield MeantValue("nodeName", self.node, intended_node)


class Starting(PlacedDiagnosis):
    """The pod got its node a short time ago and is starting. Nothing shows a problem yet."""

    code = "starting"
    helps = "Wait. Large images and new volumes can take a few minutes."

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        return cls(evidence.pod.spec.node_name) if progress.is_starting_normally else None

    def reason(self, evidence: Evidence) -> str:
        # Without the exact time of the snapshot, the pod may have waited longer than it seems.
        return (
            "it is starting"
            if progress_of(evidence).is_time_exact
            else "it reports no error so far"
        )

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        progress = progress_of(evidence)
        if progress.is_time_exact:
            yield from time_on_node_rows(progress)
        else:
            yield Row(
                Label.UNSURE, "the pod's age is not known: the input does not say when it was saved"
            )
        if progress.container is None and progress.setup_failure is not None:
            yield reported_row(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        progress = progress_of(evidence)
        if progress.container is not None:
            return waiting_outlook(f"its init container {progress.container.name} is done")
        if progress.pulling:
            return _WAITS_FOR_IMAGE
        return waiting_outlook("the kubelet has started its containers")


class NotStarted(PlacedDiagnosis):
    """The pod has a node, its containers are still not created, and no error says why."""

    code = "not-started"
    helps = (
        "Read the pod's events. If you use -f, include them in the file. If they name no error, "
        "delete the pod so that its controller recreates it."
    )

    names_only_symptom = True

    pulling: bool
    sandbox_ready: bool | None
    """Whether the volumes are mounted and the sandbox has its network; null if unknown."""
    interrupted: bool = False
    """Whether the node or the pod's sandbox seems to have restarted since the pod got its node."""

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self:
        sandbox = evidence.pod.condition("PodReadyToStartContainers")
        ready = None if sandbox is None else sandbox.status == "True"
        interrupted = _was_interrupted(progress, evidence)
        return cls(evidence.pod.spec.node_name, progress.pulling, ready, interrupted)

    def reason(self, evidence: Evidence) -> str:
        if evidence.pod.all_containers_running:
            # The pod's status contradicts itself.
            statuses = evidence.pod.status.init_container_statuses
            unready = [status.name for status in statuses if not status.ready]
            stated = f"waits for init container {unready[0]}" if unready else "is Pending"
            return f"its containers are already running, but its status {stated}"
        if self.pulling:
            return "the node is still pulling its image"
        quantifier = "all " if evidence.pod.has_started_container else ""
        return f"the kubelet has not created {quantifier}its containers"

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        yield from time_on_node_rows(progress_of(evidence))
        # Without a SandboxChanged event, `interrupted` means that the node became Ready again.
        if self.interrupted and not latest_event(evidence.snapshot, evidence.pod, "SandboxChanged"):
            yield Row(Label.FOUND, _READY_AGAIN_TEXT)
        if evidence.snapshot.coverage.is_unreadable(Event.__name__):
            yield Row(Label.UNSURE, "the pod's events could not be listed")

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return _WAITS_FOR_IMAGE if self.pulling else None

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        has_network = self.sandbox_ready or evidence.pod.all_containers_running
        if not (self.pulling or has_network or evidence.pod.spec.host_network):
            yield self.need_on_node(NeedKind.NETWORK, "")


def _was_interrupted(progress: StartProgress, evidence: Evidence) -> bool:
    """Return whether the pod's sandbox or node seems to have restarted since the pod was placed."""
    if latest_event(evidence.snapshot, evidence.pod, "SandboxChanged"):
        return True
    view = evidence.cluster.nodes.get(evidence.pod.spec.node_name)
    ready = condition_of(view.node, "Ready") if view is not None else None
    if view is None or ready is None or ready.status != "True":
        return False
    seconds_ready = evidence.seconds_since(ready.last_transition_time)
    node_age = evidence.seconds_since(view.node.metadata.creation_timestamp)
    if seconds_ready is None or progress.seconds_on_node is None:
        return False
    if seconds_ready >= progress.seconds_on_node:
        return False  # the node has been Ready for as long as it has had the pod
    # A node that became Ready soon after its creation was starting for the first time.
    return node_age is not None and node_age - seconds_ready > AGENT_SECONDS


class KubeletSilent(PlacedDiagnosis):
    """The pod has a node, but its kubelet has reported no status for any of its containers."""

    code = "kubelet-silent"
    helps = (
        "Delete the pod if the kubelet has missed only this one. "
        "Otherwise read the kubelet's log on the node, and restart the kubelet."
    )

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        return cls(evidence.pod.spec.node_name) if progress.lacks_container_statuses else None

    def lacks_status(self, evidence: Evidence) -> bool:
        return comes_from_manifest(evidence)

    def state(self, evidence: Evidence) -> str:
        return (
            f"is assigned to {self.node}"
            if comes_from_manifest(evidence)
            else super().state(evidence)
        )

    def reason(self, evidence: Evidence) -> str:
        if comes_from_manifest(evidence):
            return "the input has no status for it, so its state is not known"
        return "the kubelet of its node has not picked it up"

    def origin(self, evidence: Evidence) -> Origin | None:
        return None

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if comes_from_manifest(evidence):
            return
        yield from time_on_node_rows(progress_of(evidence))
        node = evidence.cluster.nodes.get(self.node)
        views = node.pods if node else ()
        other_pods = [view.pod for view in views if view.key != evidence.pod.key]
        silent_count = sum(pod.pending and not pod.status.container_statuses for pod in other_pods)
        text = "no container status for the pod"
        if silent_count:
            text += f", nor for {format_count(silent_count, 'other pod')} there"
        yield Row(Label.FOUND, text)
        if sign := why_kubelet_missed_pod(evidence):
            yield Row(Label.FOUND, sign)


def comes_from_manifest(evidence: Evidence) -> bool:
    """Return whether the pod comes from a manifest, which never has a status."""
    metadata = evidence.pod.metadata
    return not (metadata.uid or metadata.creation_timestamp or evidence.pod.status.conditions)


def why_kubelet_missed_pod(evidence: Evidence) -> str:
    """Return a sign that the kubelet works and has only missed this pod; "" if there is none."""
    progress = progress_of(evidence)
    node = evidence.cluster.nodes.get(evidence.pod.spec.node_name)
    if node is None or progress.node_ready_status != "True" or not progress.seconds_on_node:
        return ""
    for view in node.pods:
        pod = view.pod
        # Static pods prove nothing: a kubelet starts them without hearing from the API server.
        if not pod.status.container_statuses or MIRROR_POD_ANNOTATION in pod.metadata.annotations:
            continue
        age = evidence.seconds_since(pod.metadata.creation_timestamp)
        if age is not None and age < progress.seconds_on_node:
            return "the kubelet has picked up newer pods"
    return _READY_AGAIN_TEXT if _was_interrupted(progress, evidence) else ""
