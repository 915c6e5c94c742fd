"""The diagnoses that translate the scheduler's recorded message, because no replay is possible."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final, Self

from kschedx.api.node import Node
from kschedx.api.pod import Pod
from kschedx.api.words import agree, few_names, join_names
from kschedx.cluster.daemon_pods import target_node_of
from kschedx.cluster.events import Reported, events_of
from kschedx.cluster.host_ports import ports_overlap
from kschedx.cluster.units import Unit
from kschedx.ecosystem.taints import CONTROL_PLANE, TROUBLES
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.evidence import Evidence
from kschedx.explain.reported.gaps import SELECTOR_REASON
from kschedx.explain.reported.recorded import recorded_message
from kschedx.fixes.commands import kubectl
from kschedx.fixes.edits.manual import ManualStep, reading_step
from kschedx.snapshot import unknown_fields as unknown

_MAX_REASONS: Final = 3
_NO_PORTS: Final = "node(s) didn't have free ports for the requested pod ports"
_CLAIMS: Final = r"(?i)persistentvolume|volume node affinity|volume zone|persistent volumes"
_NODES: Final = "describe nodes"
_ADVICE: Final = (
    (r'claim "(\S+)" not found', r"Create the claim \1, or correct its name.", "get pvc -n {}"),
    (
        r"unbound|find available persistent volumes",
        "Read in the claim's events why it has no volume. Its StorageClass may be missing.",
        "describe pvc -n {}",
    ),
    (
        r"volume node affinity|PersistentVolume's node affinity|volume zone",
        "Look up the zone or node of the pod's volume, and make room for the pod there.",
        "describe pv",
    ),
    (r"pod affinity rules", "Check that the pods which it must run next to are running.", ""),
    (r"anti-affinity", "Add a node, run fewer replicas, or make the anti-affinity preferred.", ""),
    (r"missing required label", "Check the topologyKey.", "get nodes --show-labels"),
    (r"topology spread", "Add a node where the fewest replicas run, or raise maxSkew.", ""),
    (
        r"Insufficient (\S+/\S+)",
        r"Check that a node has free \1. If none lists it, its device plugin does not run.",
        _NODES,
    ),
    (r"Too many pods|Insufficient pods", "Add a node, or remove pods that are not needed.", ""),
    (r"Insufficient (\S+)", r"Lower the pod's request for \1, free some, or add a node.", _NODES),
    (r"free ports", "Remove the pod's hostPort, change it, or run fewer replicas.", ""),
    *(
        (re.escape(key), own.remedy.format(nodes="such a node"), _NODES)
        for key, own in TROUBLES.items()
    ),
    (r"were not ready|pressure|out of disk", "Read the conditions of the nodes.", _NODES),
    (
        SELECTOR_REASON,
        "Correct the pod's nodeSelector or node affinity, or label a node.",
        "get nodes --show-labels",
    ),
    (r"unschedulable", "Find out why the node is cordoned, and uncordon it.", "get nodes"),
    (
        rf"taint \{{(?!{'|'.join(CONTROL_PLANE)}|node\.kubernetes\.io/)([^\s:]+):",
        r"If the pod may run on such a node, add a toleration for \1.",
        "",
    ),
    (r"taint\(s\)|had taints", "Compare the nodes' taints with the pod's tolerations.", _NODES),
)
"""For the pattern of a reason, what usually helps and the arguments of kubectl that show more.

The reasons that reject the nodes which come closest are first. {} is the pod's namespace.
"""


class NotReplayed(Diagnosis):
    """Base class of the diagnoses that rest on the recorded message."""

    reasons: tuple[str, ...]
    """The reasons in the scheduler's own words, starting with the one for the most nodes."""

    def has_reason(self, pattern: str) -> bool:
        return any(re.search(pattern, reason) for reason in self.reasons)

    def translation(self, evidence: Evidence) -> Iterator[str]:
        """Yield the reasons in plain words, and the pod's own fields that they are about."""
        pod, lacks = evidence.pod, evidence.snapshot.unknown_of(evidence.pod)
        recorded = recorded_message(pod)
        yield from recorded.sentences(_MAX_REASONS) if recorded else ()
        if short := [
            Unit.of(name, amount, ()).amount(amount, needed=True)
            for name, amount in sorted(evidence.attempt.pod.spec_requests.items())
            if amount and name != "pods" and f"Insufficient {name}" in self.reasons
        ]:
            at_least = "at least " if lacks and pod.spec.init_containers else ""
            yield f"The pod requests {at_least}{join_names(short)}."
        if self.has_reason(SELECTOR_REASON) and unknown.NODE_SELECTOR not in lacks:
            labels = few_names([f"{key}={value}" for key, value in pod.spec.node_selector.items()])
            yield f"Its nodeSelector is {labels}." if labels else "It has no nodeSelector."
        mounted = (volume.persistent_volume_claim for volume in pod.spec.volumes)
        if (claims := [own.claim_name for own in mounted if own]) and self.has_reason(_CLAIMS):
            yield f"It mounts the {agree(len(claims), 'claim', 'claims')} {few_names(claims)}."

    def outlook(self, evidence: Evidence) -> Iterator[str]:
        recorded, nominated = (
            recorded_message(evidence.pod),
            evidence.pod.status.nominated_node_name,
        )
        if recorded is None or not recorded.preemption:
            yield "Whether waiting or preemption helps was not checked."
            return
        yield "Whether waiting helps was not checked."
        if nominated:
            yield f"Preemption is making room on {nominated}."
        else:
            yield "The scheduler reports that preemption cannot help."

    def usual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        """Yield what usually helps against the reason of the nodes that come closest."""
        snapshot = evidence.snapshot
        has_nodes = snapshot.all(Node) and unknown.TAINTS not in snapshot.unknown_in(Node)
        for pattern, action, shows in _ADVICE:
            if match := re.search(pattern, "\n".join(self.reasons)):
                is_shown = not shows or ("nodes" in shows and has_nodes)
                command = "" if is_shown else kubectl(*shows.format(evidence.pod.namespace).split())
                notes = ["To see more:"] if command else []
                yield reading_step(match.expand(action), command, *notes)
                return

    def resources(self) -> str:
        """Return the resources that a replay of these reasons needs."""
        return "nodes,pods,pvc,pv,sc" if self.has_reason(_CLAIMS) else "nodes,pods"


class NodesNotRead(NotReplayed):
    """kschedx could not read the nodes, so it only translates the scheduler's recorded message.

    Either the files contain no nodes, or the user may not list them.
    """

    code = "nodes-not-read"
    helps = (
        "Add the nodes and the pods of all namespaces to the files, or ask for the rights in "
        "docs/rbac.yaml."
    )

    forbidden: bool
    """Whether the nodes are missing because the user may not list them."""
    port_holders: tuple[str, ...] = ()
    """The pods in the files that hold a host port of the pod, if the scheduler reports a conflict."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        if evidence.replayed:
            return None
        reasons = _reasons(evidence.pod)
        holders = tuple(_port_holders(evidence)) if _NO_PORTS in reasons else ()
        return cls(reasons, Node.__name__ in evidence.snapshot.unread, holders)

    def reason(self, evidence: Evidence) -> str:
        if self.forbidden:
            return _reported(evidence.pod) or "its scheduler has recorded no reason"
        nothing = "the input has neither nodes nor a message of the scheduler"
        return _reported(evidence.pod) or nothing

    def story(self, evidence: Evidence) -> Iterator[str]:
        yield from self.translation(evidence)
        if self.port_holders:
            key, (port, node) = next(iter(_port_holders(evidence).items()))
            yield f"Pod {evidence.name(key)} holds its host port {port} on {node}."
        elif holder := unread_holder(evidence):
            yield holder
        why = "You may not list nodes" if self.forbidden else "The input has no nodes"
        yield f"{why}, so the cause was not checked."

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        if not self.forbidden:  # otherwise a note of the report names the missing rights
            yield from self.usual_steps(evidence)
            yield save_step("the nodes and pods", self.resources())


class FieldsNotRead(NotReplayed):
    """The answer depends on fields that the input leaves out, so the recorded message decides.

    For example, `kubectl describe` does not print a pod's affinity.
    """

    code = "fields-not-read"
    helps = "Save the objects with `kubectl get -o json`, and read them with another `-f`."

    lacking: tuple[str, ...]
    """What the input lacks, in words."""

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        return None if evidence.gap is None else cls(_reasons(evidence.pod), evidence.gap.lacking)

    def state(self, evidence: Evidence) -> str:
        return super().state(evidence) if evidence.pod.pending else "has a node"

    def reason(self, evidence: Evidence) -> str:
        if evidence.pod.pending and (warning := _best_warning(evidence)):
            return f"it has the Warning {warning.reason}"
        what = "why" if evidence.pod.pending else "whether it runs"
        return _reported(evidence.pod) or f"the input does not show {what}"

    def story(self, evidence: Evidence) -> Iterator[str]:
        yield from self.translation(evidence)
        if not (self.reasons or evidence.pod.spec.node_name):
            yield "It has no message of a scheduler."
        if warning := _best_warning(evidence):
            yield f"Its events report {warning.reason}{warning.with_words}."
        yield from [evidence.gap.consequence] if evidence.gap else []

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        yield from self.usual_steps(evidence)
        if evidence.gap is not None:
            yield save_step("the whole objects", evidence.gap.resources or self.resources())


def _best_warning(evidence: Evidence) -> Reported | None:
    """Return the latest Warning of a pod on a node, in the wording that names a known error."""
    events = events_of(evidence.snapshot, evidence.pod) if evidence.pod.spec.node_name else ()
    warnings = [own for own in events if own.warning and own.reason != "FailedScheduling"]
    same = (
        own for own in warnings if own.meaning and warnings[0].reason in (own.reason, "BackOff")
    )
    return next(same, next(iter(warnings), None))


def save_step(what: str, resources: str) -> ManualStep:
    """Return the step that adds missing objects to the input."""
    action = f"For a tested answer, save {what}, and read them with another -f more.json."
    return reading_step(action, f"{kubectl('get', resources, '-o', 'json')} -A > more.json")


def unread_holder(evidence: Evidence) -> str:
    """Return a sentence on the host ports that the scheduler reports as taken; empty if it does not."""
    ports = [str(port[2]) for port in evidence.attempt.pod.host_ports]
    if not ports or _NO_PORTS not in _reasons(evidence.pod):
        return ""
    return f"A pod that was not read probably holds port {few_names(ports, 'or')}."


def _reasons(pod: Pod) -> tuple[str, ...]:
    recorded = recorded_message(pod)
    return tuple(reason.text for reason in recorded.reasons) if recorded else ()


def _reported(pod: Pod) -> str:
    recorded = recorded_message(pod)
    return f"its scheduler reports {recorded.summary}" if recorded and recorded.reasons else ""


def _port_holders(evidence: Evidence) -> dict[str, tuple[int, str]]:
    """Map each pod that holds a host port of the pod, on a node that it may use, to port and node."""
    pinned = target_node_of(evidence.pod)
    return {
        key: (port[2], pod.spec.node_name)
        for key, pod in sorted(evidence.snapshot.all(Pod).items())
        if pod.spec.node_name and not pod.terminal and pinned in ("", pod.spec.node_name)
        for port in evidence.cluster.view(pod).host_ports
        if any(ports_overlap(port, own) for own in evidence.attempt.pod.host_ports)
    }
