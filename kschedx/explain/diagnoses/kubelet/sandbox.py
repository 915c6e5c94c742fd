"""The diagnoses for a pod whose volumes, sandbox or network the kubelet cannot set up."""

from collections.abc import Collection, Iterator
from typing import Final, Self

from kschedx.api.pod import Pod
from kschedx.base.record import replace
from kschedx.base.words import few_names, format_count, noun_and_names
from kschedx.cluster.claims import bound_volumes, claim_name
from kschedx.cluster.events import Reported
from kschedx.cluster.needs import Need, NeedKind
from kschedx.cluster.ownership import is_one_per_node, pods_in_namespace
from kschedx.cluster.start_progress import RepeatedClaim, StartProgress, unmounted_volumes
from kschedx.cluster.statements import Origin
from kschedx.ecosystem.event_phrases import Meaning
from kschedx.ecosystem.kubelet import SANDBOX_EVENTS, VOLUME_EVENTS
from kschedx.ecosystem.start_failures import (
    ADDRESS_PLUGINS,
    MOUNT_ADVICE,
    RUNTIME_ADVICE,
    SANDBOX_ADVICE,
)
from kschedx.explain.diagnoses.kubelet.placed import (
    SANDBOX_CREATED,
    PlacedDiagnosis,
    advice_step,
    failure_clause,
    phrase_of,
    progress_of,
    reported_row,
    step_for,
    symptom_of,
)
from kschedx.explain.diagnoses.own_spec import spec_diff
from kschedx.explain.evidence import Evidence
from kschedx.explain.forecasts.outlook import STAYS, Outlook, waits_until
from kschedx.fixes import checks
from kschedx.fixes.commands import kubectl
from kschedx.fixes.diffs import Diff, field_diff
from kschedx.fixes.edits.edit import KUBELET, Approach
from kschedx.fixes.edits.manual import ManualStep, reading_step
from kschedx.rows.row import Label, Row


def _setback(progress: StartProgress, reasons: Collection[str]) -> Reported | None:
    """Return the event that holds the pod up, if it has one of these reasons and lasts."""
    event = progress.setback
    return None if event is None or event.reason not in reasons or progress.normal else event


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
        if event is None and (progress.normal or not progress.repeated):
            return None
        return cls(evidence.pod.spec.node_name, event.reason if event else "", phrase_of(event))

    def reason(self, evidence: Evidence) -> str:
        if repeated := progress_of(evidence).repeated:
            return f"its volumes {few_names(repeated.volumes)} use the same claim {repeated.claim}"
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
        event, volumes = symptom_of(evidence), bound_volumes(evidence.pod, evidence.snapshot)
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

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        mounted = "the kubelet mounts the volume"
        if repeated := progress_of(evidence).repeated:
            action = f"Keep one volume for claim {repeated.claim}, and name it in all these mounts"
            diff = _one_volume_diff(repeated, evidence)
            yield ManualStep(action, result=mounted, in_template=True, diff=diff)
        elif symptom_of(evidence).meaning is Meaning.ATTACHED_ELSEWHERE and _is_only_user(evidence):
            yield reading_step(
                "Check for a stale attachment of the volume, as no other pod uses its claim",
                kubectl("get", "volumeattachments"),
                Row(Label.NOTE, "if the disk is already detached, restart kube-controller-manager"),
                look_for=f"the volume on another node than {self.node}",
            )
        else:
            yield advice_step(MOUNT_ADVICE, evidence, mounted)


def _one_volume_diff(repeated: RepeatedClaim, evidence: Evidence) -> Diff:
    """Return the edit that keeps the first volume. Snapshots do not say who mounts the others."""
    kept, *others = repeated.volumes
    source = {"persistentVolumeClaim": {"claimName": repeated.claim}}
    volumes = [{"name": name, **source} for name in repeated.volumes]
    diff = spec_diff(evidence, {"volumes": volumes}, {"volumes": volumes[:1]})
    mounts = (line for name in others for line in (f"- - name: {name}", f"+ - name: {kept}"))
    return replace(diff, lines=(*diff.lines, "  containers[*].volumeMounts:", *mounts))


def _is_only_user(evidence: Evidence) -> bool:
    """Return whether the pod has claims, and a complete list shows no other pod with any."""
    pod, snapshot = evidence.pod, evidence.snapshot
    claims = {claim_name(pod, volume) for volume in pod.spec.volumes} - {None}
    users = {
        other.name
        for other in pods_in_namespace(snapshot, pod.namespace)
        if any(claim_name(other, volume) in claims for volume in other.spec.volumes)
    }
    return snapshot.complete and snapshot.read(Pod, pod.namespace) and users == {pod.name}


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
        name, phrase = evidence.pod.spec.node_name, phrase_of(event)
        plugin, node = ADDRESS_PLUGINS.get(phrase), evidence.cluster.nodes.get(name)
        all_read = evidence.snapshot.complete and evidence.snapshot.only_namespace is None
        few = all_read and node is not None and len(node.pods) < _FEW_PODS
        return cls(name, phrase, plugin is not None and (few or not plugin.per_node))

    def rows(self, evidence: Evidence) -> Iterator[Row]:
        if (node := evidence.cluster.nodes.get(self.node)) is not None:
            pods, limit = format_count(len(node.pods), "pod"), node.allocatable.get("pods", 0)
            yield Row(Label.FOUND, f"{pods} on the node, whose maxPods is {limit}")
        yield reported_row(evidence)

    def outlook(self, evidence: Evidence) -> Outlook | None:
        return waits_until("an address is free")

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        yield self.need(NeedKind.NETWORK, "")

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        result = "the pod gets an address"
        if self.may_be_stale:
            risk = Row(Label.HARM, "if a running pod's address is released, two pods may get it")
            in_use = checks.node_pods(self.node, "the addresses in use, which must stay")
            yield step_for(
                evidence, ADDRESS_PLUGINS[self.phrase].release, in_use, risk, result=result
            )
            action = "Widen the range, if running pods hold all addresses"
            yield ManualStep(action, result=result, approach=Approach.ADD_CAPACITY).with_check(
                checks.columns("nodes", RANGES=".spec.podCIDRs", look_for="the size of the ranges")
            )
            return
        yield step_for(
            evidence,
            "Add addresses, if the node's subnet or pod range is full",
            checks.node_pods(self.node, "the pod of the network plugin, and the addresses in use"),
            Row(
                Label.NOTE, "the log of the network plugin on the node says which limit is reached"
            ),
            result=result,
            approach=Approach.ADD_CAPACITY,
        )
        yield ManualStep(
            "Lower maxPods of the node's pool, if a node has fewer addresses than that",
            (
                Row(
                    Label.HARM,
                    "usually replaces the nodes, and the same pods may need more of them",
                ),
            ),
            result="a node gets no more pods than it has addresses",
            approach=Approach.DISTURB,
            diff=field_diff(f"{KUBELET} of the pool", "maxPods", None, "NUMBER_OF_ADDRESSES"),
        )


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
        if plugin := _plugin(symptom_of(evidence)):
            return failure_clause(f"the network plugin {plugin} fails", evidence)
        is_network = self.event == "NetworkNotReady" or symptom_of(evidence).phrase(*_OF_NETWORK)
        what = "set up its network" if is_network else "create its sandbox"
        return failure_clause(f"the kubelet cannot {what}", evidence)

    def needs(self, evidence: Evidence) -> Iterator[Need]:
        event = symptom_of(evidence)
        keys = {event.reason, *(phrase.meaning for phrase in event.phrases)}
        needs_none = evidence.pod.spec.host_network or _may_be_plugin(evidence)
        if keys.isdisjoint(RUNTIME_ADVICE) and not needs_none:
            yield self.need(NeedKind.NETWORK, _plugin(event))

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        event = symptom_of(evidence)
        if _may_be_plugin(evidence):
            yield step_for(
                evidence,
                f"Remove {_plugin(event)} from /etc/cni/net.d on {self.node} and restart its "
                "kubelet, if this pod sets up that plugin and so waits for itself",
                checks.on_node(self.node, "ls -l /etc/cni/net.d", "the file of that plugin"),
                Row(Label.HARM, "new pods there lack the plugin, so cordon the node first"),
                result=SANDBOX_CREATED,
            )
            return
        # Only a network plugin's "unauthorized" is about its token.
        is_token = event.phrase(Meaning.NETWORK_FAILED) and "unauthorized" in event.text.lower()
        table = {k: each for k, each in SANDBOX_ADVICE.items() if is_token or k != Meaning.DENIED}
        plugin = f"the network plugin {_plugin(event)}".rstrip()
        yield advice_step(table, evidence, SANDBOX_CREATED, plugin)


_OF_NETWORK: Final = (Meaning.NETWORK_FAILED, Meaning.NETWORK_NOT_READY)


def _plugin(event: Reported) -> str:
    """Return the name of the CNI plugin that has failed, or "" if the event names none."""
    named = (phrase.names for phrase in event.phrases if phrase.meaning is Meaning.NETWORK_FAILED)
    return next((names[0] for names in named if names), "")


def _may_be_plugin(evidence: Evidence) -> bool:
    """Return whether the pod has the name of the CNI plugin that fails to set up its network."""
    pod, event = evidence.pod, symptom_of(evidence)
    is_agent = is_one_per_node(pod) and _plugin(event) and _plugin(event) in pod.name
    return bool(is_agent) and event.meaning is not Meaning.NO_ATTACHMENT
