"""The diagnoses for a pod whose volumes, sandbox or network the kubelet cannot set up."""

from collections.abc import Collection, Iterator
from typing import Final, Self

from kschedx.base.words import format_count, join_few_names, noun_and_names
from kschedx.diagnosis.explain.diagnoses.kubelet.placed import (
    PlacedDiagnosis,
    failure_clause,
    phrase_of,
    progress_of,
    reported_row,
    symptom_of,
)
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.forecasts.outlook import STAYS, Outlook, waiting_outlook
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.cluster.claims import bound_volumes, claim_name
from kschedx.model.cluster.events import Reported
from kschedx.model.cluster.needs import Need, NeedKind
from kschedx.model.cluster.ownership import is_one_per_node
from kschedx.model.cluster.start_progress import StartProgress, unmounted_volumes
from kschedx.model.cluster.statements import Origin
from kschedx.model.ecosystem.event_phrases import Meaning
from kschedx.model.ecosystem.kubelet import SANDBOX_EVENTS, VOLUME_EVENTS
from kschedx.model.ecosystem.start_failures import (
    ADDRESS_PLUGINS,
    MOUNT_ADVICE,
    RUNTIME_ADVICE,
)


def _setback(progress: StartProgress, reasons: Collection[str]) -> Reported | None:
    """Return the event that holds the pod up, if it has one of these reasons and lasts."""
    event = progress.setback
    return (
        None
        if event is None or event.reason not in reasons or progress.is_starting_normally
        else event
    )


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
        event = _setback(progress, VOLUME_EVENTS)
        if event is None and (progress.is_starting_normally or not progress.repeated):
            return None
        return cls(evidence.pod.spec.node_name, event.reason if event else "", phrase_of(event))

    def reason(self, evidence: Evidence) -> str:
        if repeated := progress_of(evidence).repeated:
            return (
                f"its volumes {join_few_names(repeated.volumes)} "
                f"use the same claim {repeated.claim}"
            )
        verb = "attached" if self.event == "FailedAttachVolume" else "mounted"
        names = unmounted_volumes(symptom_of(evidence))
        which = f"its {noun_and_names('volume', names)}" if names else "one of its volumes"
        return failure_clause(f"{which} cannot be {verb}", evidence)

    def origin(self, evidence: Evidence) -> Origin | None:
        is_in_spec = progress_of(evidence).repeated
        return Origin.of(evidence.pod, "spec.volumes") if is_in_spec else super().origin(evidence)

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        pod = evidence.pod
        claims = [name for volume in pod.spec.volumes if (name := claim_name(pod, volume))]
        if claims and not progress_of(evidence).repeated:
            yield Row(Label.NEEDS, noun_and_names("claim", list(dict.fromkeys(claims))))
        if self.event:
            yield reported_row(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return STAYS if progress_of(evidence).repeated else super().outlook(evidence)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        if progress_of(evidence).repeated:
            return
        event = symptom_of(evidence)
        volumes = bound_volumes(evidence.pod, evidence.snapshot)
        drivers = [volume.spec.csi.driver for _, volume in volumes if volume.spec.csi is not None]
        drivers += [
            volume.csi.driver for volume in evidence.pod.spec.volumes if volume.csi is not None
        ]
        if phrase := event.phrase(Meaning.DRIVER_NOT_REGISTERED):
            drivers = list(phrase.names) or drivers
        elif event.meaning in MOUNT_ADVICE.keys() - {
            Meaning.UNREACHABLE,
            Meaning.STALE_MOUNT,
            None,
        }:
            return  # the event shows another cause
        attaches = event.reason == "FailedAttachVolume" and phrase is None
        waited = progress_of(evidence).seconds if event.meaning is Meaning.TIMED_OUT else None
        for driver in drivers:
            attachment = Need(NeedKind.ATTACHMENT, driver, waited=waited)
            yield attachment if attaches else self.need(NeedKind.MOUNT, driver)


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
        event = _setback(progress, SANDBOX_EVENTS)
        if event is None or event.meaning is not Meaning.NO_IP_ADDRESS:
            return None
        name = evidence.pod.spec.node_name
        phrase = phrase_of(event)
        plugin = ADDRESS_PLUGINS.get(phrase)
        node = evidence.cluster.nodes.get(name)
        all_read = evidence.snapshot.complete and evidence.snapshot.only_namespace is None
        few = all_read and node is not None and len(node.pods) < _FEW_PODS
        return cls(name, phrase, plugin is not None and (few or not plugin.per_node))

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if (node := evidence.cluster.nodes.get(self.node)) is not None:
            pods = format_count(len(node.pods), "pod")
            limit = node.allocatable.get("pods", 0)
            yield Row(Label.FOUND, f"{pods} on the node, whose maxPods is {limit}")
        yield reported_row(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return waiting_outlook("an address is free")

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield self.need(NeedKind.NETWORK, "")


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
        event = _setback(progress, SANDBOX_EVENTS)
        return cls(evidence.pod.spec.node_name, event.reason, phrase_of(event)) if event else None

    def reason(self, evidence: Evidence) -> str:
        if self.event == "FailedPrepareDynamicResources":
            return failure_clause("its devices cannot be prepared on the node", evidence)
        if plugin := failed_plugin(symptom_of(evidence)):
            return failure_clause(f"the network plugin {plugin} fails", evidence)
        is_network = self.event == "NetworkNotReady" or symptom_of(evidence).phrase(*_OF_NETWORK)
        what = "set up its network" if is_network else "create its sandbox"
        return failure_clause(f"the kubelet cannot {what}", evidence)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        event = symptom_of(evidence)
        keys = {event.reason, *(phrase.meaning for phrase in event.phrases)}
        needs_none = evidence.pod.spec.host_network or may_be_plugin(evidence)
        if keys.isdisjoint(RUNTIME_ADVICE) and not needs_none:
            yield self.need(NeedKind.NETWORK, failed_plugin(event))


_OF_NETWORK: Final = (Meaning.NETWORK_FAILED, Meaning.NETWORK_NOT_READY)


def failed_plugin(event: Reported) -> str:
    """Return the name of the CNI plugin that has failed, or "" if the event names none."""
    named = (phrase.names for phrase in event.phrases if phrase.meaning is Meaning.NETWORK_FAILED)
    return next((names[0] for names in named if names), "")


def may_be_plugin(evidence: Evidence) -> bool:
    """Return whether the pod has the name of the CNI plugin that fails to set up its network."""
    pod = evidence.pod
    event = symptom_of(evidence)
    is_agent = is_one_per_node(pod) and failed_plugin(event) and failed_plugin(event) in pod.name
    return bool(is_agent) and event.meaning is not Meaning.NO_ATTACHMENT
