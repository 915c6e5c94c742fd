"""Whether an autoscaler would add a node for a pod: the forecast, corrected by events and time.

Cluster Autoscaler's events do not name the group that is at its maximum. Such an event counts only
if it cannot be about another pool.
"""

import enum
from collections.abc import Callable
from typing import Final

from kschedx.api.cluster_autoscaler import NodeGroupStatus
from kschedx.api.karpenter import NodeClaim, NodePool
from kschedx.api.lazy_regex import lazy_compile
from kschedx.api.node import Node
from kschedx.api.pod import Pod
from kschedx.api.published import Hidden, published
from kschedx.api.record import Record, replace
from kschedx.api.words import format_count, join_names, noun_and_names
from kschedx.autoscalers.shortfalls import Shortfall
from kschedx.cluster.clock import format_age, format_duration
from kschedx.cluster.events import Reported, events_of, later_group_failures
from kschedx.cluster.home import Home
from kschedx.cluster.needs import GIVE_UP_SECONDS, RETRY_SECONDS
from kschedx.cluster.views import ClusterView
from kschedx.ecosystem.event_phrases import (
    KARPENTER_COMPONENTS,
    Meaning,
    phrases_in,
    unsuitable_groups,
)
from kschedx.ecosystem.node_groups import CLUSTER_AUTOSCALER, KARPENTER

OTHERS: Final = "(others)"
"""The placeholder name for node groups that the snapshot does not show."""
IGNORES_DAEMON_PODS: Final = "it leaves pods of DaemonSets and static pods alone"


class Obstacle(enum.StrEnum):
    """The kind of limit or failure that stops an autoscaler from adding a suitable node."""

    LIMIT = "limit"
    QUOTA = "quota"
    NO_MACHINE = "no-machine"
    NOT_READY = "not-ready"
    FAULT = "fault"


def obstacle_in(failure: str) -> Obstacle:
    """Classify an error on creating a machine: quota, no machine available, or other fault."""
    meanings = {phrase.meaning for phrase in phrases_in(failure)}
    if Meaning.QUOTA in meanings:
        return Obstacle.QUOTA
    return Obstacle.NO_MACHINE if Meaning.OUT_OF_STOCK in meanings else Obstacle.FAULT


class ScaleUpEvent(Record):
    """The newest event of an autoscaler on the pod."""

    reason: str
    """The event's reason, such as "NotTriggerScaleUp"."""
    message: str
    """What the event says that the autoscaler did, such as "has failed to add a node"."""
    adds: bool
    """Whether the event says that a node is on its way."""
    obstacle: Hidden[Obstacle | None] = None
    mismatch: Hidden[str] = ""
    """The pod's requirements that no node group meets, such as "volume and node selector"."""
    taint: Hidden[str] = ""
    """Words such as "the taint gpu=true" or "a taint", if taints are the only reason to decline."""
    names_taint: Hidden[bool] = False
    """Whether the event says which taint that is."""
    is_cluster_limit: Hidden[bool] = False
    """Whether the obstacle is a limit that no node group's size lifts."""
    unsuitable_groups: Hidden[int] = 0
    """The number of node groups that the event says do not suit the pod, or a lower limit."""
    may_be_limit: Hidden[bool] = False
    """Whether the event names a maximum, and nothing shows that it is that of the pod's pool."""


class GroupAnswer(Record):
    """The autoscaler's result for the pod in one NodePool or node group."""

    name: str
    reason: str
    """The reason why this group adds no node for the pod; empty if it adds one."""
    decided: bool = True
    """Whether the snapshot has enough information about the group to decide."""
    remedy: str = ""
    """A change, verified by simulation, that makes the group add a node; empty if none is known."""
    shortfalls: Hidden[tuple[Shortfall, ...]] = ()
    """The settings of the group whose change may make it add a node."""
    closeness: Hidden[int] = 0
    """A score for how close this group is to adding a node for the pod; higher is closer."""
    obstacle: Hidden[Obstacle | None] = None
    """The limit or failure that stops this group from adding a suitable node; None if none does."""


class NewNode(Record):
    """The node that the autoscaler would add."""

    group: str
    instance_types: tuple[str, ...] = ()
    """The possible instance types, cheapest first; empty if the node group determines the type."""
    price: float = 0.0
    """The hourly on-demand price of the cheapest instance type in US dollars; 0 if unknown."""
    pods: tuple[str, ...] = ()
    """Other pending pods that would run on the same new node."""
    starting: str = ""
    """The name of the NodeClaim or node if it is already starting; otherwise empty."""
    source: Hidden[str] = ""
    """The bare name of the `starting` NodeClaim or node, or else of the NodePool; may be empty."""
    delay_seconds: Hidden[int] = 0
    """The age that the pod must have, by its annotation, before the node is ordered."""

    @property
    def verb(self) -> str:
        """What the autoscaler does about this node: "is adding" or "would add"."""
        return "is adding" if self.starting else "would add"

    @property
    def message(self) -> str:
        """The new node as text, such as "NodePool default, m5.xlarge or 11 other types"."""
        text = f"{self.starting} of {self.group}" if self.starting else self.group
        if self.instance_types:
            first, *others = self.instance_types
            text += f", {first}"
            if others:
                text += f" or {format_count(len(others), 'other type')}"
        if self.delay_seconds:
            text += (
                f", once the pod is {format_age(self.delay_seconds)} old, as its annotation asks"
            )
        if self.price:
            text += f", from ${self.price:.3g} an hour"
        if self.pods:
            text += f", together with {format_count(len(self.pods), 'other pod')}"
        return text


class ScaleUp(Record):
    """The expected reaction of the cluster's autoscaler to a pod that fits no node."""

    autoscaler: str
    """The autoscaler's name: "Karpenter" or "Cluster Autoscaler"."""
    groups: Hidden[str]
    """The autoscaler's term for a group of nodes: "NodePool" or "node group"."""
    reported: bool = True
    """Whether the snapshot shows which node groups the autoscaler may scale up."""
    node: NewNode | None = None
    """The node that the autoscaler would add; null if it adds none, or if that is unknown."""
    trouble: str = ""
    """The reason why the new node may never run the pod; usually empty."""
    overdue: Hidden[bool] = False
    """Whether the autoscaler should have begun to add `node` long ago."""
    retries: Hidden[bool] = False
    """Whether the autoscaler has failed to add a node and will try again."""
    answers: tuple[GroupAnswer, ...] = ()
    """The result for each NodePool or node group, in the order tried; empty if a node is added."""
    reason: str = ""
    """The reason why the autoscaler considers no group at all for the pod; usually empty."""
    notes: tuple[str, ...] = ()
    """Notes on the data behind this prediction, and on autoscaler messages that may mislead."""
    other_obstacles: Hidden[frozenset[Obstacle]] = frozenset()
    """What holds back the node groups that would not take the pod anyway."""
    suitable_groups: Hidden[tuple[NodeGroupStatus, ...]] = ()
    """The node groups whose nodes suit the pod, unless other pods or its zone are in the way."""
    event: ScaleUpEvent | None = None
    """The autoscaler's event on the pod, if it corrects or adds to the prediction; else null."""

    @published
    def adds(self) -> bool | None:
        """Whether the autoscaler would add a node that runs the pod; null if that is uncertain."""
        if self.event is not None:
            return self.event.adds
        if self.node is not None:
            return True if self.reported and not self.trouble else None
        undecided = any(not answer.decided for answer in self.answers)
        return None if undecided and not self.reason else False

    @property
    def changes_headline(self) -> bool:
        """Whether a headline about full nodes goes on to say what the autoscaler does."""
        return bool(self.adds or (self.event and (self.event.taint or self.event.mismatch)))

    @property
    def undecided(self) -> bool:
        """Whether too little is known to say if the autoscaler adds a node for the pod."""
        return self.adds is None and not self.trouble

    @property
    def obstacle(self) -> Obstacle | None:
        """The limit or failure that stops the autoscaler from adding a node; None if none does."""
        if self.event is not None:
            return self.event.obstacle
        if self.node is not None:
            return obstacle_in(self.trouble) if self.retries else None
        nearest = self.nearest
        return nearest.obstacle if nearest is not None and not self.reason else None

    @property
    def nearest(self) -> GroupAnswer | None:
        """The node group that is most likely to add a node; None if there are no groups."""
        return max(
            self.answers, key=lambda a: (not a.decided, bool(a.obstacle), a.closeness), default=None
        )

    @published
    def message(self) -> str:
        """One sentence that says whether the autoscaler would add a node."""
        if self.node is not None and self.adds:
            return f"{self.autoscaler} {self.node.verb} a node: {self.node.message}"
        if self.node is not None and (self.reported or self.event is not None):
            return f"{self.headline}; the expected node: {self.node.message}"
        if self.node is not None or self.event is not None:
            return self.headline
        if self.reason:
            return f"{self.autoscaler} would add no node: {self.reason}"
        if self.adds is None:
            return f"{self.autoscaler} may or may not add a node"
        if not self.answers:
            return f"{self.autoscaler} would add no node: there is no {self.groups}"
        return f"{self.autoscaler} would add no node"

    @property
    def headline(self) -> str:
        """The autoscaler's reaction with its main reason, as a clause or sentence; may be empty."""
        if self.event is not None:
            return f"{self.autoscaler} {self.event.message}"
        if self.node is not None:
            if not self.reported:
                return (
                    f"{self.autoscaler} may or may not add a node: one of {self.node.message} "
                    "would take the pod, but the autoscaler's status was not read"
                )
            but = f", but {self.trouble}" if self.trouble else ""
            return f"{self.autoscaler} {self.node.verb} a node{but}"
        if self.reason == IGNORES_DAEMON_PODS:
            return ""  # nobody expects a new node for a pod that is tied to its own
        nearest = self.nearest
        if self.reason or nearest is None:
            return f"{self.autoscaler} adds no node: {self.reason or f'there is no {self.groups}'}"
        group = f"to {self.groups} {nearest.name}"
        if not nearest.decided:
            where = "" if nearest.name == OTHERS else f" {group}"
            return f"{self.autoscaler} may or may not add a node{where}: {nearest.reason}"
        even = ", not even" if len(self.answers) > 1 else ""
        return f"{self.autoscaler} adds no node{even} {group}: {nearest.reason}"


_ADDING: Final = ("TriggeredScaleUp", "Nominated")
_FAILED: Final = ("FailedScaleUp", "FailedToScaleUpGroup", "ScaleUpFailed", "ScaleUpTimedOut")
_DECLINED: Final = ("NotTriggerScaleUp", "FailedScheduling")
_OF_KARPENTER: Final = ("Nominated", "FailedScheduling")
_OBSTACLES: Final = {
    Meaning.QUOTA: Obstacle.QUOTA,
    Meaning.OUT_OF_STOCK: Obstacle.NO_MACHINE,
    Meaning.NO_IP_ADDRESS: Obstacle.FAULT,
    Meaning.BACKOFF: Obstacle.FAULT,
    Meaning.GROUP_NOT_READY: Obstacle.NOT_READY,
    Meaning.MAX_SIZE: Obstacle.LIMIT,
    Meaning.CLUSTER_LIMIT: Obstacle.LIMIT,
}
_MISMATCHES: Final = {
    Meaning.VOLUME_MISMATCH: "volume",
    Meaning.SELECTOR_MISMATCH: "node selector",
    Meaning.TAINT_MISMATCH: "tolerations",
    Meaning.SIZE_MISMATCH: "requests",
}
_TAINT: Final = lazy_compile(
    r"taint \{([\w./-]+): ?([\w.-]*)\}|did not tolerate (?:taint \(taint=)?([\w./-]+)=?([\w.-]*):No"
)
"""A taint's key and value, as Cluster Autoscaler or Karpenter writes them."""


def with_events(forecast: ScaleUp | None, home: Home, waited: int | None) -> ScaleUp | None:
    """Return the predicted scale-up, corrected by the autoscaler's newest event and the clock."""
    pod, cluster = home.pod, home.cluster
    events = [
        event
        for event in events_of(cluster.snapshot, pod, *_ADDING, *_FAILED, *_DECLINED)
        if event.reason not in _OF_KARPENTER or event.component in KARPENTER_COMPONENTS
    ]
    if not events or cluster.snapshot.has_what_if_changes:
        return forecast and _with_clock(forecast, cluster, waited or 0)
    # With two autoscalers, one keeps declining the pods that the other one serves.
    newest = {_author(event): event for event in reversed(events)}
    latest = next(
        (reported for reported in newest.values() if reported.reason in _ADDING), events[0]
    )
    if latest.phrase(Meaning.BACKOFF, Meaning.GROUP_NOT_READY):
        latest = next((reported for reported in events if reported.reason in _FAILED), latest)
    latest = next(later_group_failures(latest, cluster.snapshot), latest)
    author, event = _author(latest), _read(latest, cluster)
    if author == CLUSTER_AUTOSCALER and _may_mean_other_pools(event, forecast, home):
        if forecast is not None and forecast.reported and forecast.autoscaler == author:
            note = (
                f"{author} {event.message}, which is true of a node group that the pod cannot use"
            )
            return replace(forecast, notes=(*forecast.notes, note))
        message = f"{event.message}, but not of which node group"
        event = replace(
            event, message=message, obstacle=None, may_be_limit=event.obstacle is Obstacle.LIMIT
        )
    retries = event.obstacle not in (None, Obstacle.LIMIT)
    if forecast is None or forecast.autoscaler != author:
        if forecast is not None and forecast.adds is not False and not event.adds:
            return _with_clock(forecast, cluster, waited or 0)
        groups = "NodePool" if author == KARPENTER else "node group"
        return ScaleUp(author, groups, retries=retries, event=event)
    if event.adds:
        says_more = bool(forecast.adds or forecast.trouble)
    else:
        refuses = forecast.adds is False or bool(forecast.trouble)
        says_more = refuses and event.obstacle in (None, forecast.obstacle)
    if says_more:  # Karpenter keeps nominating a NodeClaim that never joins
        forecast = _with_clock(forecast, cluster, 0)
        return replace(forecast, notes=(*forecast.notes, f"{author} {event.message}"))
    return replace(forecast, node=None, trouble="", retries=retries, event=event)


def _may_mean_other_pools(event: ScaleUpEvent, forecast: ScaleUp | None, home: Home) -> bool:
    """Return whether the event's obstacle may be that of a node group which the pod cannot use.

    Cluster Autoscaler counts the groups that it skips before it checks which of them suit the pod.
    """
    if event.reason not in _DECLINED or event.obstacle is None or event.is_cluster_limit:
        return False
    if forecast is not None and forecast.autoscaler == CLUSTER_AUTOSCALER and forecast.reported:
        is_explained = forecast.adds is False and forecast.obstacle is None
        at_limit = Obstacle.LIMIT in forecast.other_obstacles
        others = (
            at_limit
            if event.obstacle is Obstacle.LIMIT
            else forecast.other_obstacles - {Obstacle.LIMIT}
        )
        return is_explained and bool(others)
    labelled = [pool for pool in home.all_pools.items if pool.is_labelled]
    is_open = [not home.open_nodes.isdisjoint(pool.nodes) for pool in labelled]
    return any(is_open) and is_open.count(False) > event.unsuitable_groups


def _with_clock(forecast: ScaleUp, cluster: ClusterView, waited: int) -> ScaleUp:
    """Add a doubt to the forecast if the new node should have been created or joined long ago."""
    node, snapshot = forecast.node, cluster.snapshot
    if node is None or not forecast.adds:
        return forecast
    if node.starting and not node.source:  # Cluster Autoscaler itself gives up on a late node
        return forecast
    waited -= node.delay_seconds
    kinds = (NodeClaim, Node) if node.starting else (NodePool,)
    start = next(filter(None, (snapshot.get(kind, node.source) for kind in kinds)), None)
    begun = cluster.calendar.seconds(start.metadata.creation_timestamp) if start else None
    if begun is not None:
        waited = -begun if node.starting else min(waited, -begun)
    if waited <= (GIVE_UP_SECONDS if node.starting else RETRY_SECONDS):
        return forecast
    trouble = f"{'it has not' if node.starting else 'none has'} joined in {format_age(waited)}"
    return replace(forecast, overdue=not node.starting, trouble=trouble)


def _author(event: Reported) -> str:
    return KARPENTER if event.reason in _OF_KARPENTER else CLUSTER_AUTOSCALER


def _read(event: Reported, cluster: ClusterView) -> ScaleUpEvent:
    """Summarize an autoscaler's event in a phrase such as "has failed to add a node".

    The event is classified only by its `reason` field and by well-known phrases in its message,
    because a saved snapshot drops the rest of the message.
    """
    if event.reason in _ADDING:
        age = -(cluster.calendar.seconds(event.seen_at) or 0)
        if age <= GIVE_UP_SECONDS:
            return ScaleUpEvent(event.reason, "reports that it is adding a node", adds=True)
        message = f"began to add a node {format_duration(age)} ago, but none has taken the pod"
        return ScaleUpEvent(event.reason, message, adds=False, obstacle=Obstacle.FAULT)
    phrases = [phrase for meaning in _OBSTACLES if (phrase := event.phrase(meaning))]
    obstacle = _OBSTACLES[phrases[0].meaning] if phrases else None
    if event.reason in _FAILED:
        message, obstacle = "has failed to add a node", obstacle or Obstacle.FAULT
    else:
        message = "has declined to add a node"
    # Each node group has its own reason. One that is held back matters more than unsuitable ones.
    parts = [part for meaning, part in _MISMATCHES.items() if event.phrase(meaning)]
    mismatch = "" if obstacle else join_names(parts)
    if obstacle is Obstacle.QUOTA:
        message += ": a quota of the cloud is exceeded"
    elif phrases:
        quote = phrases[0].text.replace('"', "'")
        message += f': its event says "{quote}"'
    elif mismatch and _author(event) != KARPENTER:
        message += f": no node group suits the pod's {mismatch}"
    elif event.is_verbatim and (quote := event.quote.replace('"', "'").partition(";")[0]):
        message += f': "{quote}"'
    elif event.phrases:
        message += f': its event says "{event.phrases[0].text}"'
    else:
        message += f" (event {event.reason})"
    only_taints = mismatch == _MISMATCHES[Meaning.TAINT_MISMATCH]
    return ScaleUpEvent(
        event.reason,
        message,
        adds=False,
        obstacle=obstacle,
        mismatch=mismatch,
        taint=_name_taints(event) if only_taints else "",
        names_taint=_TAINT.search(event.text) is not None,
        unsuitable_groups=max(len(parts), unsuitable_groups(event.text)),
        is_cluster_limit=bool(phrases) and phrases[0].meaning is Meaning.CLUSTER_LIMIT,
    )


def _name_taints(event: Reported) -> str:
    """Return words such as "the taint gpu=true", or "a taint" if the event names none."""
    names = sorted({"=".join(filter(None, found)) for found in _TAINT.findall(event.text)})
    return f"the {noun_and_names('taint', names)}" if names else "a taint"


ReplayAutoscaler = Callable[[Pod], ScaleUp]
"""A function that predicts whether the cluster's autoscaler adds a node for a pod."""
