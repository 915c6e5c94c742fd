"""Diagnoses for a pod whose volumes, sandbox or network the kubelet cannot set up.

Such a pod has a node and stays in ContainerCreating, with events such as FailedMount or
FailedCreatePodSandBox. Each class has a method `of`, which returns None unless the diagnosis
applies. kschedx looks for known phrases in an event's message, and each phrase has a `Meaning`,
such as `NO_IP_ADDRESS`. The method `needs` yields what the pod waits for, such as a CSI driver, so
that kschedx can check whether that component is broken.
"""

from collections.abc import Collection, Iterator
from typing import Final, Self

from kschedx.base.words import format_count, join_few_names, noun_and_names
from kschedx.diagnosis.diagnoses.kubelet.placed import (
    PlacedDiagnosis,
    failure_clause,
    main_error_phrase,
    progress_of,
    reported_row,
    symptom_of,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.startup.start_progress import StartProgress, unmounted_volumes
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.storage.claims import bound_volumes, claim_name
from kschedx.model.cluster.wording.statements import Origin
from kschedx.model.cluster.workloads.ownership import is_one_per_node
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.kubelet import SANDBOX_EVENTS, VOLUME_EVENTS
from kschedx.model.ecosystem.start_failures import (
    ADDRESS_PLUGINS,
    MOUNT_ADVICE,
    RUNTIME_ADVICE,
)
from kschedx.rows.row import Label, Row


def _blocking_event(progress: StartProgress, reasons: Collection[str]) -> ReportedMessage | None:
    """Return the event that holds the pod up, if it has one of these reasons; otherwise None.

    A pod that has only just got its node may fail once or twice, so its events do not count yet.
    """
    event = progress.setup_failure
    if event is None or event.reason not in reasons or progress.is_starting_normally:
        return None
    return event


class VolumeNotMounted(PlacedDiagnosis):
    """The pod has a node, but one of its volumes cannot be attached to it or mounted."""

    code = "volume-not-mounted"
    helps = "Read the pod's events, and the log of the volume's driver on that node."

    event: str
    """The reason of the event, such as "FailedMount"; empty if there is none."""
    phrase: str
    """The error phrase that kschedx recognized in the event; empty if there is none."""

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        event = _blocking_event(progress, VOLUME_EVENTS)
        # If a pod lists the same claim under two volume names (`repeated_claim`), the kubelet
        # waits forever. Newer kubelets do that without an event.
        if event is None and (progress.is_starting_normally or not progress.repeated_claim):
            return None
        return cls(
            evidence.pod.spec.node_name, event.reason if event else "", main_error_phrase(event)
        )

    def reason(self, evidence: Evidence) -> str:
        if repeated := progress_of(evidence).repeated_claim:
            return (
                f"its volumes {join_few_names(repeated.volumes)} "
                f"use the same claim {repeated.claim}"
            )
        verb = "attached" if self.event == "FailedAttachVolume" else "mounted"
        names = unmounted_volumes(symptom_of(evidence))
        subject = f"its {noun_and_names('volume', names)}" if names else "one of its volumes"
        return failure_clause(f"{subject} cannot be {verb}", evidence)

    def origin(self, evidence: Evidence) -> Origin | None:
        if progress_of(evidence).repeated_claim:
            return Origin.of(evidence.pod, "spec.volumes")
        return super().origin(evidence)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        pod = evidence.pod
        claims = [name for volume in pod.spec.volumes if (name := claim_name(pod, volume))]
        if claims and not progress_of(evidence).repeated_claim:
            yield Row(Label.NEEDS, noun_and_names("claim", list(dict.fromkeys(claims))))
        if self.event:
            yield reported_row(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS if progress_of(evidence).repeated_claim else super().outlook(evidence)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        if progress_of(evidence).repeated_claim:
            return  # the pod's spec is at fault, and not a driver
        event = symptom_of(evidence)
        drivers = _csi_drivers(evidence)
        unregistered = event.find_phrase(Meaning.DRIVER_NOT_REGISTERED)
        if unregistered:
            drivers = list(unregistered.object_names) or drivers
        elif event.meaning in MOUNT_ADVICE and event.meaning not in _MAY_BE_DRIVER_FAULTS:
            return  # the event shows another cause, such as a wrong mount option

        # The driver's controller attaches a volume, and the driver's pod on the node mounts it.
        needs_attachment = event.reason == "FailedAttachVolume" and unregistered is None
        waited = (
            progress_of(evidence).seconds_on_node if event.meaning is Meaning.TIMED_OUT else None
        )
        for driver in drivers:
            if needs_attachment:
                yield Need(NeedKind.ATTACHMENT, driver, waited_seconds=waited)
            else:
                yield self.need_on_node(NeedKind.MOUNT, driver)


_MAY_BE_DRIVER_FAULTS: Final = (Meaning.UNREACHABLE, Meaning.STALE_MOUNT, None)
"""The meanings of a mount error that a broken CSI driver could cause. None is an unknown error."""


def _csi_drivers(evidence: Evidence) -> list[str]:
    """Return the CSI drivers of the pod's PersistentVolumes, and then of its inline volumes."""
    drivers = []
    for _, persistent_volume in bound_volumes(evidence.pod, evidence.snapshot):
        if persistent_volume.spec.csi is not None:
            drivers.append(persistent_volume.spec.csi.driver)
    for volume in evidence.pod.spec.volumes:
        if volume.csi is not None:
            drivers.append(volume.csi.driver)
    return drivers


_FEW_PODS: Final = 28
"""A node with fewer pods than this cannot have used up its pod CIDR, even a small /27."""


class NoIpAddress(PlacedDiagnosis):
    """The pod has a node, but the network plugin has no IP address for it there.

    The scheduler checks only the node's pod limit. The node or its subnet can run out of addresses
    before that limit is reached.
    """

    code = "no-ip-address"
    helps = (
        "Release stale reservations, add addresses, or lower maxPods to the number that a node "
        "really has."
    )
    fixed_reason = "the network plugin has no IP address for it"

    phrase: str
    """The error phrase that kschedx recognized in the event, such as "no IPs available"."""
    may_be_stale: bool = False
    """Whether the network plugin may still reserve IP addresses for pods that are gone."""

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        event = _blocking_event(progress, SANDBOX_EVENTS)
        if event is None or event.meaning is not Meaning.NO_IP_ADDRESS:
            return None
        node_name = evidence.pod.spec.node_name
        phrase = main_error_phrase(event)
        node = evidence.cluster.nodes.get(node_name)
        are_all_pods_read = evidence.snapshot.coverage.has_all(Pod.kind_name)
        has_few_pods = are_all_pods_read and node is not None and len(node.pods) < _FEW_PODS
        # Some IPAM plugins can leak the addresses of deleted pods. If each node has its own range,
        # suspect a leak only if the node has too few pods to have used that range up.
        plugin = ADDRESS_PLUGINS.get(phrase)
        may_be_stale = plugin is not None and (has_few_pods or not plugin.per_node)
        return cls(node_name, phrase, may_be_stale)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if (node := evidence.cluster.nodes.get(self.node)) is not None:
            pods = format_count(len(node.pods), "pod")
            limit = node.allocatable.get("pods", 0)
            yield Row(Label.FOUND, f"{pods} on the node, whose maxPods is {limit}")
        yield reported_row(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return waiting_outlook("an address is free")

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield self.need_on_node(NeedKind.NETWORK, "")


class SandboxNotCreated(PlacedDiagnosis):
    """The pod has a node, but its sandbox cannot be created, usually because of its network."""

    code = "sandbox-not-created"
    helps = "Repair the network plugin or the container runtime on that node."

    event: str
    """The reason of the event, such as "FailedCreatePodSandBox"."""
    phrase: str
    """The error phrase that kschedx recognized in the event; empty if there is none."""

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        event = _blocking_event(progress, SANDBOX_EVENTS)
        return (
            cls(evidence.pod.spec.node_name, event.reason, main_error_phrase(event))
            if event
            else None
        )

    def reason(self, evidence: Evidence) -> str:
        if self.event == "FailedPrepareDynamicResources":
            return failure_clause("its devices cannot be prepared on the node", evidence)
        if plugin := failed_plugin(symptom_of(evidence)):
            return failure_clause(f"the network plugin {plugin} fails", evidence)
        is_network = self.event == "NetworkNotReady" or symptom_of(evidence).find_phrase(
            *_NETWORK_MEANINGS
        )
        task = "set up its network" if is_network else "create its sandbox"
        return failure_clause(f"the kubelet cannot {task}", evidence)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        # A pod on the host's network needs no plugin, and a plugin should not wait for itself.
        if evidence.pod.spec.host_network or may_be_pod_of_failed_plugin(evidence):
            return
        event = symptom_of(evidence)
        errors = {event.reason, *(phrase.meaning for phrase in event.known_phrases)}
        # `RUNTIME_ADVICE` lists the errors that the network plugin's pod does not cause.
        if errors.isdisjoint(RUNTIME_ADVICE):
            yield self.need_on_node(NeedKind.NETWORK, failed_plugin(event))


_NETWORK_MEANINGS: Final = (Meaning.NETWORK_FAILED, Meaning.NETWORK_NOT_READY)


def failed_plugin(event: ReportedMessage) -> str:
    """Return the name of the CNI plugin that has failed, or "" if the event names none."""
    for phrase in event.known_phrases:
        if phrase.meaning is Meaning.NETWORK_FAILED and phrase.object_names:
            return phrase.object_names[0]
    return ""


def may_be_pod_of_failed_plugin(evidence: Evidence) -> bool:
    """Return whether the pod may itself belong to the CNI plugin that fails to set up its network.

    The sign is that the pod runs once per node, as in a DaemonSet, and has the plugin's name in
    its own name.
    """
    pod = evidence.pod
    event = symptom_of(evidence)
    if not is_one_per_node(pod):
        return False
    plugin = failed_plugin(event)
    if not plugin or plugin not in pod.name:
        return False
    # A plugin that reports a missing NetworkAttachmentDefinition is working.
    return event.meaning is not Meaning.NO_ATTACHMENT
