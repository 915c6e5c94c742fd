"""The types for a link between two objects, for a kind of link, and for a link that is broken.

For example, the `targetPort` of a Service is the `source` of a link, and the port of a container is
its `target`. If a change moves only the container's port, the source has "stayed behind".
"""

from collections.abc import Callable, Collection, Hashable, Iterable
from enum import Enum, StrEnum, auto
from typing import Literal, Self

from kschedx.base.record import Record
from kschedx.changes.detection.links.change import ChangedObject, LinkedChange
from kschedx.changes.detection.links.cluster import LinkedCluster
from kschedx.changes.detection.links.pod_ports import DeclaredPort
from kschedx.changes.detection.suspects import in_pod
from kschedx.changes.verdicts.origin import RiskOrigin, SuspectField
from kschedx.changes.verdicts.repairs import Repairable
from kschedx.changes.verdicts.risk import Doubt, Verdict
from kschedx.model.api.meta import Object
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.field_path import Where
from kschedx.rows.row import Row


class LinkEnd(Record):
    """One end of a link: a field of an object."""

    object: ObjectName
    field: SuspectField | None = None
    """Where a manifest has the field; None if the end is the object as a whole."""
    value: str | int | None = None
    """The port, name or label in the field; None if there is no single one. It is no secret."""
    default_from: SuspectField | None = None
    """The field that gives the value if a manifest lacks `field`, as a port does for its target."""

    @classmethod
    def of_port(cls, workload: ObjectName, port: DeclaredPort) -> Self:
        containers = "initContainers" if port.is_in_sidecar else "containers"
        container = Where(("name",), port.container)
        item = Where(("containerPort",), str(port.number))
        field = in_pod(containers, container, "ports", item, "containerPort")
        return cls(workload, field, port.number)


class LinkState(Enum):
    """Whether the two ends of a link agree."""

    HOLDS = auto()
    BROKEN = auto()
    UNKNOWN = auto()
    """The other end was not read, or something that was not read could make it."""


class Link(Record):
    """A field of one object that must agree with another object, in one state of a cluster."""

    key: Hashable
    """What identifies the link before and after a change, among the links of its kind.

    A link that keeps its key, and was broken already, is not reported.
    """
    source: LinkEnd
    """The field that refers to something else."""
    target: LinkEnd | None
    """What the field refers to; None if it finds nothing, and names no object either."""
    state: LinkState


class BrokenLink(Repairable, kw_only=True):
    """A link that a change breaks, with the words for the user."""

    source: LinkEnd
    target: LinkEnd | None
    stayed_behind: LinkEnd
    """The end to correct: the one that has not moved, or else the one with the slip."""
    clause: str
    """What happens, as in "Service shop/store may stop reaching its pods"."""
    cause: str
    """A clause on how the two ends disagree."""
    client: str = ""
    """The words of `clause` for the one who is cut off, if the same field can cut off others."""
    rows: tuple[Row, ...] = ()
    outlook: str = ""
    """Sentences on what follows, such as "The rollout would then stop."."""
    is_certain: bool = True
    """False if the link may work all the same, as a container can listen on an undeclared port."""
    verdict: Verdict | None = None
    """The verdict if it is not that of the kind of link."""


class LostEndpoints(Record):
    """A Service that no longer leads to the pods of a workload. Its risk is `no-endpoints`."""

    origin: RiskOrigin
    """The words and the suspect fields. Its object is the Service."""
    workload: ObjectName
    phase: Literal["now", "later", "gap"] = "now"
    """When the endpoints are lacking. A fix that leads from one phase to another does new harm."""


LinkFinding = BrokenLink | LostEndpoints | Doubt


class Moment(Enum):
    """The time at which a link must hold."""

    AFTER = auto()
    DURING = auto()
    """While the workloads still have their old pods."""
    SIMULATED = auto()
    """At the end of the simulation, in which a rollout may be stuck."""
    UNBLOCKED = auto()
    """After the simulation, once the stuck rollouts have completed too."""


class LinkCode(StrEnum):
    """The name of a kind of link. Baselines store it, so it never changes."""

    ADDRESS_LIKELY_PORT = "address-likely-port"
    ADDRESS_PORT = "address-port"
    ADDRESS_SERVICE = "address-service"
    AUTOSCALER_PODS = "autoscaler-pods"
    AUTOSCALER_REQUEST = "autoscaler-request"
    AUTOSCALER_WORKLOAD = "autoscaler-workload"
    BUDGET = "budget"
    CLAIM_MOUNT = "claim-mount"
    CLUSTER_ROLE_BINDING = "cluster-role-binding"
    FOREIGN_PODS = "foreign-pods"
    POD_MONITOR = "pod-monitor"
    ROLE_BINDING = "role-binding"
    SERVICE_MONITOR = "service-monitor"
    SERVICE_PODS = "service-pods"
    MOVED_PORT = "moved-port"
    MOVED_TARGET_PORT = "moved-target-port"
    NEW_SERVICE_PORT = "new-service-port"
    POLICY_ADDRESS = "policy-address"
    POLICY_ROUTE = "policy-route"
    PORT_OF_OLD_PODS = "port-of-old-pods"
    PROBE_PORT = "probe-port"
    ROUTE_PORT = "route-port"
    ROUTE_SERVICE = "route-service"
    USED_SERVICE = "used-service"


FindLinks = Callable[[LinkedCluster, Collection[str]], Iterable[Link]]
"""A function that resolves the links which have an end in one of these namespaces."""
ExplainLink = Callable[[Link | None, Link, LinkedChange], LinkFinding | None]
"""A function that gets a link before a change (None if it is new), and as the change breaks it.

It returns None if the case is harmless, and a doubt if the input cannot decide it.
"""


class LinkKind(Record, kw_only=True):
    """A row of the table of links."""

    code: LinkCode
    verdict: Verdict
    is_touched_by: Callable[[ChangedObject], bool]
    """Whether a changed object can break such a link. If none can, the row costs nothing."""
    reads: tuple[type[Object], ...]
    """The kinds, apart from workloads, that must be read if a change touches such a link."""
    find: FindLinks
    """Where the field is, and how it finds its other end. Rows that share it share the work."""
    explain: ExplainLink
    """The narrow condition under which a newly broken link is a risk, and its words."""
    explain_unknown: ExplainLink | None = None
    """The doubt about a link that cannot be resolved, if the unread `reads` do not cover that."""
    moment: Moment = Moment.AFTER
    crosses_namespaces: bool = False
    """Whether the ends can be in different namespaces, so that `reads` are needed in all."""
    is_certain: bool = False
    """Whether such a link is known to be broken without a look at an earlier state."""
    is_audited: bool = False
    """Whether such a link is known to be broken in a cluster whose other end was read."""
    has_audited_doubts: bool = False
    """Whether the doubts of `explain` also hold without a change, so that an audit has them."""
