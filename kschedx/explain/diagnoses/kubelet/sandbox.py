"""The diagnoses for a pod whose volumes, sandbox or network the kubelet cannot set up."""

from collections.abc import Iterator
from typing import Final, Self

from kschedx.api.words import format_count, noun_and_names
from kschedx.cluster.claims import bound_volumes, claim_name
from kschedx.cluster.events import Reported
from kschedx.cluster.ownership import is_one_per_node
from kschedx.ecosystem.event_phrases import Meaning
from kschedx.ecosystem.kubelet import SANDBOX_EVENTS, VOLUME_EVENTS
from kschedx.ecosystem.start_failures import (
    ADDRESS_PLUGINS,
    MOUNT_FAILURES,
    NETWORK_FAILURES,
    SANDBOX_FAILURES,
    Failure,
)
from kschedx.explain.diagnoses.kubelet.placed import (
    PlacedDiagnosis,
    phrase_of,
    progress_of,
    remedy_step,
    report_sentence,
    step_for,
    symptom_of,
)
from kschedx.explain.evidence import Evidence
from kschedx.explain.needs import Need, NeedKind
from kschedx.explain.reported.placement import StartProgress
from kschedx.fixes.edits.edit import Approach
from kschedx.fixes.edits.manual import ManualStep


class VolumeNotMounted(PlacedDiagnosis):
    """The pod has a node, but one of its volumes cannot be attached to it or mounted."""

    code = "volume-not-mounted"
    helps = "Read the pod's events, and the log of the volume's driver on that node."

    event: str
    """The reason of the event, such as "FailedMount"."""
    phrase: str
    """The error phrase that kschedx recognized in the event; empty if there is none."""

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        event = progress.setback
        if event is None or event.reason not in VOLUME_EVENTS or progress.normal:
            return None
        return cls(evidence.pod.spec.node_name, event.reason, phrase_of(event))

    def reason(self, evidence: Evidence) -> str:
        return _mount_failure(symptom_of(evidence))[0]

    def story(self, evidence: Evidence) -> Iterator[str]:
        pod = evidence.pod
        yield report_sentence(symptom_of(evidence))
        if claims := [name for own in pod.spec.volumes if (name := claim_name(pod, own))]:
            yield f"The pod uses {noun_and_names('claim', claims)}."
        yield "No container starts until all volumes are mounted."

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        event, volumes = symptom_of(evidence), bound_volumes(evidence.pod, evidence.snapshot)
        drivers = [volume.spec.csi.driver for _, volume in volumes if volume.spec.csi is not None]
        drivers += [own.csi.driver for own in evidence.pod.spec.volumes if own.csi is not None]
        if phrase := event.phrase(Meaning.DRIVER_NOT_REGISTERED):
            drivers = list(phrase.names) or drivers
        elif event.meaning in MOUNT_FAILURES.keys() - {Meaning.UNREACHABLE, Meaning.STALE_MOUNT}:
            return  # the event shows another cause
        attaches = event.reason == "FailedAttachVolume" and phrase is None
        waited = progress_of(evidence).seconds if event.meaning is Meaning.TIMED_OUT else None
        for driver in drivers:
            attachment = Need(NeedKind.ATTACHMENT, driver, waited=waited)
            yield attachment if attaches else self.need(NeedKind.MOUNT, driver)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        yield remedy_step(_mount_failure(symptom_of(evidence)), evidence)


def _mount_failure(event: Reported) -> Failure:
    verb = "attached" if event.reason == "FailedAttachVolume" else "mounted"
    remedy = "Read the whole event, and the log of the volume's driver."
    unknown = Failure(f"one of its volumes cannot be {verb}", remedy, changes=False)
    return MOUNT_FAILURES.get(event.meaning, unknown)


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
        event = progress.setback
        if event is None or event.reason not in SANDBOX_EVENTS or progress.normal:
            return None
        if event.meaning is not Meaning.NO_IP_ADDRESS:
            return None
        name, phrase = evidence.pod.spec.node_name, phrase_of(event)
        plugin, node = ADDRESS_PLUGINS.get(phrase), evidence.cluster.nodes.get(name)
        all_read = evidence.snapshot.complete and evidence.snapshot.only_namespace is None
        few = all_read and node is not None and len(node.pods) < _FEW_PODS
        return cls(name, phrase, plugin is not None and (few or not plugin.per_node))

    def story(self, evidence: Evidence) -> Iterator[str]:
        yield report_sentence(symptom_of(evidence))
        node = evidence.cluster.nodes.get(self.node)
        if self.may_be_stale:
            plugin = ADDRESS_PLUGINS[self.phrase]
            if plugin.per_node and node is not None:
                yield f"The range of the IPAM plugin {plugin.name} is full, although the node has only {format_count(len(node.pods), 'pod')}."
            else:
                yield f"The range of the IPAM plugin {plugin.name} is full. All pods of that network share it."
            yield "Often addresses are still reserved for pods that are gone, as after a reboot or a forced deletion."
        elif node is not None:
            pods, limit = format_count(len(node.pods), "pod"), node.allocatable.get("pods", 0)
            yield f"The scheduler does not count addresses, only pods: the node has {pods} and allows {limit}."

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield self.need(NeedKind.NETWORK, "")

    def on_waiting(self, evidence: Evidence) -> str:
        where = "in that range" if self.may_be_stale else "for this node"
        return f"It waits until an address becomes free {where}."

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if self.may_be_stale:
            risk = "Releasing the address of a running pod lets two pods get the same one."
            yield step_for(evidence, ADDRESS_PLUGINS[self.phrase].release, risk)
            action = "If running pods hold all addresses, widen the range."
            yield ManualStep(action, approach=Approach.ADD_CAPACITY)
            return
        yield step_for(
            evidence,
            "If the node's subnet or pod range is full, add addresses.",
            "The log of the network plugin on the node tells which limit is reached.",
            approach=Approach.ADD_CAPACITY,
        )
        yield ManualStep(
            "If the node allows more pods than it has addresses, lower maxPods of its pool.",
            ("That usually replaces the nodes, and the same pods may need more of them.",),
            approach=Approach.DISTURB,
        )


_DEVICES: Final = Failure(
    "its devices cannot be prepared on the node",
    "Check that the device driver's pod runs on this node, and read its log.",
    changes=False,
)
_UNKNOWN: Final = Failure(
    "the kubelet cannot create its sandbox",
    "Read the whole event, and the logs of the node's container runtime and network plugin.",
    changes=False,
)


class SandboxNotCreated(PlacedDiagnosis):
    """The pod has a node, but its sandbox cannot be created there, usually because of its network."""

    code = "sandbox-not-created"
    helps = "Repair the network plugin or the container runtime on that node."

    event: str
    """The reason of the event, such as "FailedCreatePodSandBox"."""
    phrase: str
    """The error phrase that kschedx recognized in the event; empty if there is none."""

    @classmethod
    def of(cls, progress: StartProgress, evidence: Evidence) -> Self | None:
        event = progress.setback
        if event is None or event.reason not in SANDBOX_EVENTS or progress.normal:
            return None
        return cls(evidence.pod.spec.node_name, event.reason, phrase_of(event))

    def reason(self, evidence: Evidence) -> str:
        return _case(symptom_of(evidence))[0]

    def story(self, evidence: Evidence) -> Iterator[str]:
        yield report_sentence(symptom_of(evidence))
        if _is_own_plugin(evidence):
            yield "This pod sets up that very plugin, so it waits for itself, and a restart does not help."
        elif symptom_of(evidence).phrase(Meaning.RUNTIME_STORAGE):
            yield "No container starts until the pod has its sandbox."
        else:
            yield "No container starts until the pod has its sandbox and network."

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        event = symptom_of(evidence)
        meanings = {own.meaning for own in event.phrases}
        if meanings & {*SANDBOX_FAILURES, Meaning.NO_ATTACHMENT} or _case(event) is _DEVICES:
            return
        if not (evidence.pod.spec.host_network or _is_own_plugin(evidence)):
            yield self.need(NeedKind.NETWORK, _plugin(event))

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        event = symptom_of(evidence)
        if _is_own_plugin(evidence):
            yield step_for(
                evidence,
                f"Remove {_plugin(event)} from the CNI configuration in /etc/cni/net.d on {self.node}, and restart its kubelet.",
                "This pod can then start and install the plugin again.",
                "Pods that start there meanwhile do not get that plugin, so cordon the node first.",
            )
        else:
            yield remedy_step(_case(event), evidence)


def _plugin(event: Reported) -> str:
    """Return the name of the CNI plugin that has failed, or "" if the event names none."""
    named = (own.names for own in event.phrases if own.meaning is Meaning.NETWORK_FAILED)
    return next((names[0] for names in named if names), "")


def _is_own_plugin(evidence: Evidence) -> bool:
    """Return whether the pod itself belongs to the CNI plugin that fails to set up its network."""
    pod, event = evidence.pod, symptom_of(evidence)
    is_agent = is_one_per_node(pod) and _plugin(event) and _plugin(event) in pod.name
    return bool(is_agent) and event.meaning is not Meaning.NO_ATTACHMENT


def _case(event: Reported) -> Failure:
    if event.reason == "FailedPrepareDynamicResources":
        return _DEVICES
    meanings = [own.meaning for own in event.phrases]
    if event.reason == "NetworkNotReady":
        meanings.append(Meaning.NETWORK_NOT_READY)
    plugin = f"the network plugin {_plugin(event)}".rstrip()
    unauthorized = any(own.template == "unauthorized" for own in event.phrases)
    for meaning in meanings:
        if meaning is Meaning.DENIED and not (unauthorized and Meaning.NETWORK_FAILED in meanings):
            continue  # this is not about the token of a network plugin
        if failure := SANDBOX_FAILURES.get(meaning) or NETWORK_FAILURES.get(meaning):
            cause, remedy = (text.format(plugin=plugin) for text in failure[:2])
            return Failure(cause, remedy, failure.changes)
    return _UNKNOWN
