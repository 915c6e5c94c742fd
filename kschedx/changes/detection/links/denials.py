"""Says why NetworkPolicies deny a connection, and what would allow it again.

The best answer names the rule that has allowed the connection before the change, and the label or
the port in which it now differs. If there was none, a policy is new to the pods, and needs a rule.
"""

from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Any, NamedTuple

from kschedx.base.nested_values import Address, path_from_segments
from kschedx.base.record import Record
from kschedx.base.words import join_few_names, noun_and_names
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.detection.links.change import LinkedChange
from kschedx.changes.detection.links.connections import DNS_PORT, Connection, Traffic, traffic_in
from kschedx.changes.detection.links.link import BrokenLink, LinkEnd
from kschedx.changes.detection.links.policy_rules import (
    NAME_LABEL,
    Direction,
    Pods,
    Port,
    allows_port,
    rules_of,
)
from kschedx.changes.verdicts.origin import SuspectField
from kschedx.changes.verdicts.repairs import FieldValue, Repair
from kschedx.model.api.meta import LabelSelector
from kschedx.model.api.network_policies import NetworkPolicy, NetworkPolicyPeer, NetworkPolicyPort
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectName


class _Reason(NamedTuple):
    """The field of a policy that is to blame for a denial."""

    policy: NetworkPolicy
    path: Address
    cause: str
    repairs: tuple[Repair, ...] = ()


class Denial(Record, dict=True):
    """A connection that the policies after a change deny."""

    connection: Connection
    direction: Direction
    traffic: Traffic
    earlier: Connection | None
    """The same connection before the change; None if it is new."""
    change: LinkedChange

    def as_broken_link(self) -> BrokenLink:
        connection = self.connection
        reason = self._near_miss() or self._lack_of_rule()
        # The policy that is to blame may no longer select the pods, and then blocks nothing itself.
        blocking = reason.policy if reason.policy in self._limiting else self._limiting[0]
        policy = ObjectName.of(blocking)
        client = _shown(connection.client_name)
        if connection.service is None:
            clause = f"{policy} would block the DNS lookups of {client}"
        else:
            clause = f"{policy} would block requests from {client} to {connection.service}"
        # The value tells apart the connections of one client that one policy denies.
        server = connection.server_name or connection.service or "DNS"
        source = LinkEnd(
            ObjectName.of(reason.policy),
            SuspectField(reason.path),
            f"{server} {connection.port_name}".strip(),
        )
        return BrokenLink(
            (*reason.repairs, self._new_rule(blocking)),
            source=source,
            target=self._moved_end(),
            stayed_behind=source,
            clause=clause,
            cause=reason.cause,
            client=client,
        )

    def _moved_end(self) -> LinkEnd:
        """Return the pods whose labels change, or else the client."""
        connection = self.connection
        for name in filter(None, (connection.client_name, connection.server_name)):
            changed = self.change.changed.get(name)
            if changed and changed.old and changed.changes_pod_labels:
                return LinkEnd(name, SuspectField(("spec", "template", "metadata", "labels")))
        return connection.used.end if connection.used else LinkEnd(connection.client_name)

    @property
    def _own(self) -> Pods:
        """The pods that the denying policies select."""
        pods = self.connection.pods_for(self.direction)
        assert pods is not None
        return pods

    @property
    def _own_name(self) -> ObjectName | None:
        return (
            self.connection.client_name
            if self.direction == "egress"
            else self.connection.server_name
        )

    @property
    def _other(self) -> Pods | None:
        """The pods that a rule must name; None for the controller of a route."""
        return self.connection.server if self.direction == "egress" else self.connection.client

    @property
    def _other_name(self) -> ObjectName | None:
        connection = self.connection
        if self.direction == "ingress":
            return connection.client_name
        return connection.server_name or connection.service

    @property
    def _port(self) -> Port:
        return self.connection.ports[0]

    @property
    def _peers_field(self) -> str:
        return "from" if self.direction == "ingress" else "to"

    @cached_property
    def _limiting(self) -> list[NetworkPolicy]:
        """The policies that surely select the pods. Changed ones, and those with rules, lead."""
        policies = [
            each for each, match in self.traffic.selecting(self._own, self.direction) if match
        ]
        changed = self.change.changed
        return sorted(
            policies,
            key=lambda each: (
                ObjectName.of(each) not in changed,
                not rules_of(each, self.direction),
            ),
        )

    @cached_property
    def _allowed_by(self) -> tuple[NetworkPolicy, int] | None:
        """The policy that allowed the connection before the change, and the index of its rule."""
        earlier = self.earlier
        pods = earlier and earlier.pods_for(self.direction)
        if earlier is None or pods is None:
            return None
        traffic = traffic_in(self.change.before)
        for policy, _ in traffic.selecting(pods, self.direction):
            for index, rule in enumerate(rules_of(policy, self.direction)):
                results = (traffic.covers(earlier, self.direction, p, rule) for p in earlier.ports)
                if any(result is not False for result in results):
                    return policy, index
        return None

    def _near_miss(self) -> _Reason | None:
        """Return the one thing in which a rule misses the connection; None if there is no such."""
        if self._allowed_by is None:
            reasons = (
                self._wrong_port(policy, index)
                for policy in self._limiting
                for index, rule in enumerate(rules_of(policy, self.direction))
                if self.connection.service and self._other and self._names_other(policy, index)
            )
            return next(filter(None, reasons), None)
        old, index = self._allowed_by
        policy = self.change.after.get(NetworkPolicy, old.namespace, old.name)
        if policy is None:
            return None
        if policy not in self._limiting:
            return self._lost_pods(policy)
        if len(rules_of(policy, self.direction)) != len(rules_of(old, self.direction)):
            return None
        return self._wrong_port(policy, index) or self._wrong_labels(policy, index)

    def _names_other(self, policy: NetworkPolicy, index: int) -> bool:
        rule = rules_of(policy, self.direction)[index]
        return bool(rule.peers and self.traffic.has_peer(self.connection, self.direction, rule))

    def _wrong_port(self, policy: NetworkPolicy, index: int) -> _Reason | None:
        """Explain a rule that is for the right peer, but lacks the port."""
        rule = rules_of(policy, self.direction)[index]
        port = self._port
        is_for_peer = self.traffic.has_peer(self.connection, self.direction, rule) is not False
        if not (is_for_peer and rule.ports and port.number):
            return None
        if allows_port(rule, port, self.connection.server) is not False:
            return None
        allowed = noun_and_names("port", [_describe_port(entry) for entry in rule.ports])
        wanted = _describe_port(NetworkPolicyPort(port.protocol, port.number))
        cause = f"its rule allows {allowed}, but the requests go to port {wanted}"
        if port.of_service not in (None, port.number):
            cause += " of the pods"
        path: Address = "spec", self.direction, index, "ports"
        # Add the port, because other connections and old pods may need those that are there.
        entry = {"port": port.number, "protocol": port.protocol}
        name = ObjectName.of(policy)
        addition = Repair(
            (FieldValue(name, path_from_segments((*path, port.number)), entry),),
            action=f"add port {wanted} to {self.direction} rule {index + 1} of {name}",
        )
        slip = self._changed_port(policy, index)
        if slip is None:
            return _Reason(policy, (*path, 0, "port"), cause, (addition,))
        slip_path = (*path, rule.ports[slip].port or slip, "port")
        correction = Repair((FieldValue(name, path_from_segments(slip_path), port.number),))
        return _Reason(policy, (*path, slip, "port"), cause, (correction, addition))

    def _changed_port(self, policy: NetworkPolicy, index: int) -> int | None:
        """Return the index of the one port that the change writes into a rule in place of ours."""
        if self._allowed_by is None:
            return None
        old_ports = rules_of(self._allowed_by[0], self.direction)[index].ports
        ports = rules_of(policy, self.direction)[index].ports
        added = [position for position, entry in enumerate(ports) if entry not in old_ports]
        if len(added) != 1:
            return None
        entry = ports[added[0]]
        is_number = isinstance(entry.port, int) and entry.end_port is None
        return added[0] if is_number and entry.protocol == self._port.protocol else None

    def _wrong_labels(self, policy: NetworkPolicy, index: int) -> _Reason | None:
        """Explain a rule that has the port, but asks for a label that the other end lacks."""
        rule = rules_of(policy, self.direction)[index]
        other = self._other
        if other is None or other.spec is None or not (self._allowed_by and self.earlier):
            return None
        old_peers = rules_of(self._allowed_by[0], self.direction)[index].peers
        earlier = self.earlier.server if self.direction == "egress" else self.earlier.client
        if earlier is None or len(old_peers) != len(rule.peers):
            return None
        before = traffic_in(self.change.before)
        for position, (old_peer, peer) in enumerate(zip(old_peers, rule.peers, strict=True)):
            if not before.is_peer(old_peer, policy.namespace, earlier):
                continue
            path = "spec", self.direction, index, self._peers_field, position
            in_namespace = self.traffic.namespace_labels(other.namespace).values
            reason = _mismatch(
                policy,
                (*path, "podSelector"),
                peer.pod_selector,
                other.labels.values,
                ("its rule allows pods", f"those of {self._other_name} have"),
            )
            if reason and peer == old_peer:
                # Until the rollout ends, the old pods need the peer as it is.
                addition = self._new_peer(policy, index, peer)
                return reason._replace(repairs=(addition, *reason.repairs))
            return reason or _mismatch(
                policy,
                (*path, "namespaceSelector"),
                peer.namespace_selector,
                in_namespace,
                ("its rule allows namespaces", f"namespace {other.namespace} has"),
            )
        return None

    def _new_peer(self, policy: NetworkPolicy, index: int, like: NetworkPolicyPeer) -> Repair:
        """Return the repair that adds a peer to a rule, with the labels that `like` asks for."""
        assert self._other is not None
        labels = self._other.labels.values
        peer = self._peer()
        keys = like.pod_selector.match_labels if like.pod_selector else {}
        if keys.keys() <= labels.keys():
            peer["podSelector"] = {"matchLabels": {key: labels[key] for key in keys}}
        name = ObjectName.of(policy)
        count = len(rules_of(policy, self.direction)[index].peers)
        path = path_from_segments(("spec", self.direction, index, self._peers_field, count))
        rule = f"{self.direction} rule {index + 1} of {name}"
        action = f"also allow the new pods of {self._other_name} in {rule}"
        return Repair((FieldValue(name, path, peer),), action=action)

    def _lost_pods(self, policy: NetworkPolicy) -> _Reason | None:
        """Explain an allowing policy that no longer selects the pods, while another one does."""
        reason = _mismatch(
            policy,
            ("spec", "podSelector"),
            policy.spec.pod_selector,
            self._own.labels.values,
            ("is for pods", f"those of {self._own_name} have"),
        )
        if reason is None:
            return None
        return reason._replace(cause=f"{ObjectName.of(policy)}, which allowed them, {reason.cause}")

    def _lack_of_rule(self) -> _Reason:
        policy = self._limiting[0]
        connection = self.connection
        if connection.service is None:
            assert connection.used is not None
            used = connection.used
            needed = f"UDP port {DNS_PORT}, which its pods need to find {used.service_name}"
        else:
            number = self._port.number
            port = f"port {number} " if number and len(connection.ports) == 1 else ""
            other = _shown(self._other_name) if self._other else "an ingress controller"
            needed = f"{port or 'traffic '}{self._peers_field} {other}"
        cause = f"it limits the {self.direction} of {self._own_name}, and no rule allows {needed}"
        if self._allowed_by is not None:
            old = ObjectName.of(self._allowed_by[0])
            if old in self.change.changed and self.change.changed[old].new is None:
                cause = f"the change deletes {old}, and no other policy allows {needed}"
        path = ("spec", self.direction if rules_of(policy, self.direction) else "podSelector")
        return _Reason(policy, path, cause)

    def _new_rule(self, policy: NetworkPolicy) -> Repair:
        """Return the repair that adds a rule for just this connection."""
        name = ObjectName.of(policy)
        rule: dict[str, Any] = {}
        if self.connection.service is None:
            rule["ports"] = [{"port": DNS_PORT, "protocol": each} for each in ("UDP", "TCP")]
            allowed = f"port {DNS_PORT} with UDP and TCP, for DNS"
        else:
            ports = [port for port in self.connection.ports if port.number]
            if peer := self._peer():
                rule[self._peers_field] = [peer]
            if ports:
                rule["ports"] = [{"port": each.number, "protocol": each.protocol} for each in ports]
            numbers = sorted({str(port.number) for port in ports})
            what = f"port {join_few_names(numbers)}" if ports else "traffic"
            if self._other is None:
                allowed = f"{what} from anywhere, and so from the ingress controller"
            else:
                allowed = f"{what} {self._peers_field} {self._other_name}"
        # The path chooses no item, so it appends one.
        path = path_from_segments(("spec", self.direction, len(rules_of(policy, self.direction))))
        action = f"add an {self.direction} rule to {name} that allows {allowed}"
        if self.connection.service and policy.spec.pod_selector == LabelSelector():
            action += " (it holds for all pods of the namespace)"
        return Repair((FieldValue(name, path, rule),), action=action)

    def _peer(self) -> dict[str, Any]:
        """Return a peer that selects the other end, as a manifest has it; empty for a route."""
        other = self._other
        if other is None:
            return {}
        peer: dict[str, Any] = {}
        if other.namespace != self._own.namespace:
            peer["namespaceSelector"] = {"matchLabels": {NAME_LABEL: other.namespace}}
        source = self._other_name and self.change.after.pod_source((self._other_name, 0))
        labels = dict(other.labels.values)
        if source:
            selector = source.item.selector if isinstance(source.item, Workload) else None
            labels = (selector and selector.match_labels) or source.template.metadata.labels
        if labels or not peer:
            peer["podSelector"] = {"matchLabels": dict(labels)} if labels else {}
        return peer


def _mismatch(
    policy: NetworkPolicy,
    path: Address,
    selector: LabelSelector | None,
    labels: Mapping[str, str],
    words: tuple[str, str],
) -> _Reason | None:
    """Explain the labels of a selector that `labels` lack. `words` begin the two clauses."""
    asks, has = words
    wanted = selector.match_labels if selector else {}
    keys = [key for key, value in wanted.items() if labels.get(key) != value]
    if not keys:
        return None
    asked = join_few_names([f"{key}={wanted[key]}" for key in keys])
    found = [f"{key}={labels[key]}" if key in labels else f"no label {key}" for key in keys]
    cause = f"{asks} with {asked}, but {has} {join_few_names(found)}"
    repairs = tuple(_label_repairs(ObjectName.of(policy), path, wanted, keys, labels))
    return _Reason(policy, (*path, "matchLabels", keys[0]), cause, repairs)


def _label_repairs(
    policy: ObjectName,
    path: Address,
    wanted: Mapping[str, str],
    keys: list[str],
    labels: Mapping[str, str],
) -> Iterator[Repair]:
    """Yield the repair that gives the selector the new values, unless it would then select all."""
    if len(keys) < len(wanted) or any(key in labels for key in keys):
        yield Repair(
            tuple(
                FieldValue(policy, path_from_segments((*path, "matchLabels", key)), labels.get(key))
                for key in keys
            )
        )


def _describe_port(entry: NetworkPolicyPort) -> str:
    text = "any" if entry.port is None else str(entry.port)
    text += f" to {entry.end_port}" if entry.end_port else ""
    return text if entry.protocol == "TCP" else f"{text}/{entry.protocol}"


def _shown(name: ObjectName | None) -> str:
    return str(name and without_api_group(name))
