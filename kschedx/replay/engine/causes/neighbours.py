"""Causes related to other pods: pod affinity, pod anti-affinity and topology spread.

Each class is one reason why the plugin InterPodAffinity or PodTopologySpread rejects a node for a
pod. `sentence` words the reason in full, and `short_label` labels it in a table of nodes. A
cause sets `default_outcome` to UNSCHEDULABLE if evicting other pods could help.
"""

from kschedx.base.words import format_count
from kschedx.replay.engine.causes.cause import Cause, CompoundCause, FilterResult, prefix_clauses


class AffinityUnreadable(CompoundCause):
    """The pod's affinity is invalid, so the scheduler rejects the pod without checking nodes."""

    code = "affinity-unreadable"
    internal_fields = ("old_complaint",)
    complaint: str
    """The validation error, as Kubernetes words it. Several errors are separated by semicolons."""
    old_complaint: str = ""
    """The error as the replayed Kubernetes version words it; empty if that equals `complaint`."""

    def clauses(self) -> tuple[str, ...]:
        return prefix_clauses("the pod's affinity is invalid:", self.complaint.split("; "))

    def short_label(self) -> str:
        return "invalid affinity"


class AffinityLabelMissing(Cause):
    """The node lacks the label that a pod affinity term uses as its `topologyKey`."""

    code = "missing-affinity-label"
    fixed_sentence = "the node has no label {topology_key}, which affinity to {selector} needs"
    has_detail = False
    topology_key: str
    selector: str

    def short_label(self) -> str:
        return f"no label {self.topology_key} for pod affinity"


class PodAffinityNotMet(Cause):
    """No pod in the node's topology domain matches the pod affinity terms."""

    code = "no-pod-to-be-near"
    topology_key: str
    domain: str
    """The node's topology domain, which is its value for the topology key."""
    selector: str
    """The label selector of the affinity term, in the syntax of `kubectl -l`."""
    where: str
    """A description of the namespaces that the term covers, such as "namespace prod"."""
    terms: int
    """The number of required pod affinity terms. One and the same pod has to match all of them."""
    elsewhere: bool
    """Whether a matching pod runs in another topology domain."""

    def sentence(self) -> str:
        all_terms = f" and all {self.terms} affinity terms" if self.terms > 1 else ""
        elsewhere = "" if self.elsewhere else ", nor in any other domain"
        return (
            f"no pod in {self.topology_key} {self.domain} matches {self.selector} in "
            f"{self.where}{all_terms}{elsewhere}"
        )

    def short_label(self) -> str:
        return f"no pod matches its affinity by {self.topology_key}"


def _describe_pods(pod: str, count: int) -> str:
    """Name one of `count` pods and count the rest, as in "pod/prod/web-0 and 2 more"."""
    return f"pod/{pod} and {count - 1} more" if count > 1 else f"pod/{pod}"


class PodAntiAffinityConflict(CompoundCause):
    """The pending pod's anti-affinity matches pods in the node's topology domain."""

    code = "pod-to-be-apart-from"
    default_outcome = FilterResult.UNSCHEDULABLE
    topology_key: str
    domain: str
    """The node's topology domain, which is its value for the topology key."""
    selector: str
    """The label selector of the anti-affinity term, in the syntax of `kubectl -l`."""
    pod: str
    """The "namespace/name" of one of the conflicting pods."""
    count: int
    """The number of conflicting pods. A pod counts once for each anti-affinity term it matches."""

    def clauses(self) -> tuple[str, ...]:
        return (
            f"{self.topology_key} {self.domain} has {_describe_pods(self.pod, self.count)}",
            f"the pod's anti-affinity excludes {self.selector}",
        )

    def short_label(self) -> str:
        return f"pod anti-affinity by {self.topology_key}"


class RepelledByPod(Cause):
    """A running pod's anti-affinity keeps the pending pod out of the node's topology domain."""

    code = "repelled-by-pod"
    default_outcome = FilterResult.UNSCHEDULABLE
    topology_key: str
    domain: str
    """The node's topology domain, which is its value for the topology key."""
    selector: str
    """The label selector of the running pod's anti-affinity, in the syntax of `kubectl -l`."""
    pod: str
    """The "namespace/name" of one running pod whose anti-affinity excludes the pending pod."""
    count: int
    """The number of anti-affinity terms that keep the pending pod off the node.

    The terms belong to pods that are already running.
    """

    def sentence(self) -> str:
        return (
            f"{self.topology_key} {self.domain} has {_describe_pods(self.pod, self.count)}, "
            f"whose anti-affinity excludes {self.selector}"
        )

    def short_label(self) -> str:
        return f"anti-affinity of running pods by {self.topology_key}"


class SpreadLabelMissing(Cause):
    """The node lacks the label that a topology spread constraint uses as its `topologyKey`."""

    code = "missing-spread-label"
    fixed_sentence = (
        "the node has no label {topology_key}, which a topology spread constraint needs"
    )
    has_detail = False
    topology_key: str

    def short_label(self) -> str:
        return f"no label {self.topology_key} for topology spread"


class SkewTooLarge(Cause):
    """Placing the pod on the node would exceed the maxSkew of a topology spread constraint."""

    code = "spread-skew"
    default_outcome = FilterResult.UNSCHEDULABLE
    topology_key: str
    domain: str
    """The node's topology domain, which is its value for the topology key."""
    selector: str
    """The label selector of the spread constraint, in the syntax of `kubectl -l`."""
    count: int
    """The current number of matching pods in the node's domain."""
    itself: int
    """The amount that the pending pod itself adds to the number of matching pods.

    It is 1 if the pod matches the selector of its topology spread constraint, and 0 otherwise.
    """
    minimum: int
    """The lowest number of matching pods in any eligible topology domain (the global minimum)."""
    minimum_domain: str
    """The topology domain that has the lowest number of matching pods."""
    max_skew: int
    domains: int
    """The number of topology domains that are eligible for the spread constraint."""
    min_domains: int
    """The constraint's `minDomains`. With fewer eligible domains, the global minimum is 0."""

    @property
    def skew(self) -> int:
        """The topology spread skew that placing the pod on this node would cause."""
        return self.count + self.itself - self.minimum

    def sentence(self) -> str:
        if self.domains < self.min_domains:
            minimum = f"the minimum is 0 ({self.domains} of {self.min_domains} domains)"
        else:
            minimum = f"{self.minimum_domain or 'the domain without a name'} has {self.minimum}"
        return (
            f"{self.topology_key} {self.domain} would have "
            f"{format_count(self.count + self.itself, 'pod')} matching {self.selector}, {minimum}: "
            f"skew {self.skew}, maxSkew {self.max_skew}"
        )

    def short_label(self) -> str:
        return f"would exceed maxSkew over {self.topology_key}"

    def missing_amount(self) -> int:
        return self.skew - self.max_skew
