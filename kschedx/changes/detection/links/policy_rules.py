"""Decides whether the NetworkPolicies of a cluster allow one connection.

A pod that no policy selects allows everything. Otherwise, its policies add up: the connection needs
a rule in any of them, once for the client's egress and once for the server's ingress. The answer is
True, False, or None if it depends on something that the objects do not show, such as a pod's IP.

Upstream: the comments of api/networking/v1/types.go (v0.35.4), which are the specification.
"""

import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final, Literal, NamedTuple

from kschedx.changes.detection.links.cluster import LinkedCluster, PodSource
from kschedx.changes.detection.links.pod_ports import declared_port
from kschedx.model.api.core import Namespace
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.network_policies import (
    IPBlock,
    NetworkPolicy,
    NetworkPolicyEgressRule,
    NetworkPolicyIngressRule,
    NetworkPolicyPeer,
    NetworkPolicyPort,
)
from kschedx.model.api.pod import PodSpec
from kschedx.model.api.selectors import SelectorError, parse_label_selector

Direction = Literal["ingress", "egress"]
Rule = NetworkPolicyIngressRule | NetworkPolicyEgressRule

NAME_LABEL: Final = "kubernetes.io/metadata.name"
"""The label in which the API server repeats the name of each namespace."""
_LABEL_OF_ONE_POD: Final = re.compile(
    r"(statefulset|apps|batch)\.kubernetes\.io/.*|job-name|controller-uid|.*-hash"
)
"""Matches the labels that a controller adds to pods, with values that differ between them."""
_PRIVATE_RANGES: Final = frozenset({"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"})
_MESH_PORTS: Final = (4143, 15008)
"""The ports on which Linkerd and Istio's ambient mode carry a pod's traffic for any other port."""


class Labels(NamedTuple):
    """The labels of a pod or a namespace, as far as they are known."""

    values: Mapping[str, str]
    are_complete: bool = True

    def match(self, selector: LabelSelector) -> bool | None:
        """Return whether the selector matches; None if that depends on an unknown label."""
        try:
            parsed = parse_label_selector(selector)
        except SelectorError:
            return None
        results = [(key, self.values.get(key) == value) for key, value in parsed.exact]
        results += ((each.key, each.matches(self.values)) for each in parsed.requirements or ())
        return all_of(result if self._knows(key) else None for key, result in results)

    def _knows(self, key: str) -> bool:
        return (self.are_complete or key in self.values) and not _LABEL_OF_ONE_POD.fullmatch(key)


class Pods(NamedTuple):
    """The pods at one end of a connection."""

    namespace: str
    labels: Labels
    spec: PodSpec | None = None
    """The spec that resolves the names of ports; None if the pods are not known."""

    @classmethod
    def of(cls, source: PodSource) -> Pods:
        return cls(source.name.namespace, Labels(source.labels), source.spec)


class Port(NamedTuple):
    """The port of the server's pods, after a Service has translated it."""

    number: int | None
    """The number; None if it is not known."""
    protocol: str = "TCP"
    of_service: int | None = None
    """The port before the translation, which some network plugins compare with an ipBlock."""


def all_of(results: Iterable[bool | None]) -> bool | None:
    """Return the conjunction of results, in which None means unknown."""
    found = set(results)
    return False if False in found else (None if None in found else True)


def any_of(results: Iterable[bool | None]) -> bool | None:
    """Return the disjunction of results, in which None means unknown."""
    found = set(results)
    return True if True in found else (None if None in found else False)


def rules_of(policy: NetworkPolicy, direction: Direction) -> Sequence[Rule]:
    """Return the rules that a policy has for a direction."""
    return policy.spec.ingress if direction == "ingress" else policy.spec.egress


def allows_port(rule: Rule, port: Port, server: Pods) -> bool | None:
    """Return whether a rule's ports include this port of the server. No ports mean all."""
    return any_of(_is_port(entry, port, server) for entry in rule.ports) if rule.ports else True


def _is_port(entry: NetworkPolicyPort, port: Port, server: Pods) -> bool | None:
    if (entry.protocol or "TCP") != port.protocol:
        return False
    if entry.port is None:
        return True
    if port.number is None:
        return None
    if isinstance(entry.port, str):
        declared = server.spec and declared_port(server.spec, entry.port, port.protocol)
        return None if server.spec is None else bool(declared and declared.number == port.number)
    if entry.port <= port.number <= (entry.end_port or entry.port):
        return True
    return None if entry.port in _MESH_PORTS else False


def may_contain_pods(block: IPBlock) -> bool:
    """Return False for the usual way to say "the internet": all but the private addresses."""
    return not (block.cidr == "0.0.0.0/0" and _PRIVATE_RANGES.issubset(block.excepted))


class Policies:
    """The NetworkPolicies of one state of a cluster."""

    def __init__(self, cluster: LinkedCluster) -> None:
        self.cluster = cluster
        self._by_label: dict[str, dict[tuple[str, str] | None, list[NetworkPolicy]]] = {}
        """For each namespace, its policies by one label that they require; None for no label."""

    def namespace_labels(self, name: str) -> Labels:
        namespace = self.cluster.snapshot.get(Namespace, name)
        labels = {**(namespace.labels if namespace else {}), NAME_LABEL: name}
        # `check --no-cluster` invents the namespaces that the manifests lack, without labels.
        is_invented = self.cluster.running.is_invented and len(labels) == 1
        return Labels(labels, are_complete=namespace is not None and not is_invented)

    def sources_matching(self, namespace: str, selector: LabelSelector) -> list[PodSource]:
        """Return the pod sources of a namespace that a selector matches, or may match."""
        try:
            required = parse_label_selector(selector).exact
        except SelectorError:
            required = ()  # an invalid selector may match any pod
        fixed = {key: value for key, value in required if not _LABEL_OF_ONE_POD.fullmatch(key)}
        candidates = self.cluster.selected_by(namespace, fixed)
        return [each for each in candidates if Labels(each.labels).match(selector) is not False]

    def selecting(
        self, pods: Pods, direction: Direction
    ) -> list[tuple[NetworkPolicy, bool | None]]:
        """Return the policies that limit the pods in a direction, each with True or None (may)."""
        selecting: list[tuple[NetworkPolicy, bool | None]] = []
        for policy in self._candidates(pods):
            spec = policy.spec
            limits = spec.limits_ingress if direction == "ingress" else spec.limits_egress
            if limits and (match := pods.labels.match(spec.pod_selector)) is not False:
                selecting.append((policy, match))
        return selecting

    def _candidates(self, pods: Pods) -> Sequence[NetworkPolicy]:
        """Return the policies that may select the pods. An index spares a look at all others."""
        if not pods.labels.are_complete:
            return self.cluster.objects(NetworkPolicy, pods.namespace)
        if pods.namespace not in self._by_label:
            index = self._by_label[pods.namespace] = {}
            for policy in self.cluster.objects(NetworkPolicy, pods.namespace):
                labels = policy.spec.pod_selector.match_labels.items()
                fixed = (label for label in labels if not _LABEL_OF_ONE_POD.fullmatch(label[0]))
                index.setdefault(max(fixed, default=None), []).append(policy)
        index = self._by_label[pods.namespace]
        labels_or_none = None, *pods.labels.values.items()
        candidates = (policy for label in labels_or_none for policy in index.get(label, ()))
        return sorted(candidates, key=lambda policy: policy.name)

    def allow(
        self, pods: Pods, direction: Direction, fits: Callable[[Rule], bool | None]
    ) -> bool | None:
        """Return whether the pods allow a connection. `fits` says whether a rule covers it."""
        policies = self.selecting(pods, direction)
        is_limited = any_of(match for _, match in policies)
        if is_limited is False:
            return True
        is_allowed = any_of(self._allowances(policies, direction, fits))
        return True if is_allowed else (False if is_limited and is_allowed is False else None)

    @staticmethod
    def _allowances(
        policies: Iterable[tuple[NetworkPolicy, bool | None]],
        direction: Direction,
        fits: Callable[[Rule], bool | None],
    ) -> Iterator[bool | None]:
        for policy, match in policies:
            yield from (all_of((match, fits(rule))) for rule in rules_of(policy, direction))

    def is_peer(self, peer: NetworkPolicyPeer, namespace: str, pods: Pods) -> bool | None:
        """Return whether a peer in a policy of `namespace` stands for these pods."""
        if peer.ip_block is not None:
            return None if may_contain_pods(peer.ip_block) else False
        if peer.namespace_selector is None:
            in_namespace: bool | None = pods.namespace == namespace
        else:
            in_namespace = self.namespace_labels(pods.namespace).match(peer.namespace_selector)
        return all_of((in_namespace, pods.labels.match(peer.pod_selector or LabelSelector())))
