"""The scheduler's filter rules for one pod, prepared once and then evaluated on any node.

`Rules` answers questions such as "would the pod fit this node if these two pods were gone?" without
a whole scheduling cycle. A *rule* is a filter plugin. A *verdict* (`PluginResult`) is one plugin's
reasons for not accepting the pod, and a *trace* holds all verdicts on one node.
"""

from collections.abc import Collection
from typing import Self

from kschedx.base.record import Record
from kschedx.model.cluster.scheduling.device_claims import device_claim_name
from kschedx.model.cluster.storage.claims import claim_name
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.replay.engine.causes.cause import FilterResult
from kschedx.replay.engine.causes.placement import ExcludedByPreFilter
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.traces import NodeTrace, PluginResult, Traces


class Rules:
    """The filter rules prepared for one pod. Evaluating a node has no side effects.

    This is a base class: each scheduler that can filter single nodes has its own subclass.
    """

    pod: PodView
    prefilter_rejection: PluginResult | None
    """The verdict that rejects the pod before any node is evaluated, if any."""
    prefilter_node_names: frozenset[str] | None
    """Names of the only nodes that are evaluated; None for all nodes."""
    narrowing_plugins: tuple[str, ...]
    """Sorted names of the plugins that limited the search to certain nodes."""
    not_checked: tuple[PluginResult, ...]
    """The results of the filter rules that kschedx could not check for this pod.

    They are the same for every node.
    """
    configured_plugins: tuple[str, ...]
    """Names of all the scheduler's filter rules, in the order in which it runs them."""
    applicable_plugins: tuple[str, ...]
    """Names of the filter rules that apply to this pod."""

    def trace(
        self,
        node: NodeView,
        *,
        removed: tuple[PodView, ...] = (),
        added: tuple[PodView, ...] = (),
        every: bool = True,
    ) -> NodeTrace:
        """Run the filters on one node, optionally with some pods removed from or added to it.

        If `every` is set, report all rejections instead of only the first. Raise CycleError if the
        real scheduler would fail with an error.
        """
        raise NotImplementedError

    def reuse_for(self, pod: PodView, cluster: ClusterView) -> Self:
        """Return a copy of these filter rules for use with another pod.

        That pod must be equivalent for scheduling, such as another replica. `cluster` must be the
        cluster for which the rules were prepared, except that pods' nominated nodes may differ.
        """
        raise NotImplementedError

    def rejected_by_node_alone(self, node: NodeView) -> bool:
        """Return whether the pod fails a filter that depends only on the pod and this node.

        A taint is an example. Filters that look at other nodes, such as topology spread, are not
        run.
        """
        raise NotImplementedError

    def traces(self, cluster: ClusterView, *, every: bool) -> Traces:
        """Run the filters on every node that the scheduler evaluates, in the cluster's order."""
        names = self.prefilter_node_names
        nodes: Collection[NodeView]
        if names is None:
            nodes = cluster.nodes.values()
        else:
            existing = [name for name in names if name in cluster.nodes]
            nodes = [cluster.nodes[name] for name in cluster.sort_node_names(existing)]
        return Traces.of({node.name: self.trace(node, every=every) for node in nodes})

    def evaluates(self, node: str) -> bool:
        """Return whether the scheduler looks at this node, which PreFilter may have excluded."""
        return self.prefilter_node_names is None or node in self.prefilter_node_names

    def fits(
        self,
        node: NodeView,
        *,
        removed: tuple[PodView, ...] = (),
        added: tuple[PodView, ...] = (),
    ) -> bool:
        """Return whether the pod is known to fit the node.

        The pods in `removed` are first taken off the node, and those in `added` are put on it.
        """
        if self.prefilter_rejection is not None or not self.evaluates(node.name):
            return False
        try:
            trace = self.trace(node, removed=removed, added=added, every=False)
        except CycleError:
            return False
        return trace.outcome is FilterResult.FITS

    def verdicts_on(self, node: NodeView) -> tuple[PluginResult, ...]:
        """Return all verdicts that keep the pod off the node, including those from PreFilter."""
        if self.prefilter_rejection is not None:
            return (self.prefilter_rejection,)
        verdicts = self.trace(node).verdicts
        if not verdicts and not self.evaluates(node.name):
            return (self._excluded_verdict(),)
        return verdicts

    def verdicts_on_own_node(
        self, node: NodeView, *, removed: tuple[PodView, ...] = ()
    ) -> tuple[PluginResult, ...]:
        """Return the reasons why a running pod would be rejected if it were scheduled again.

        `node` is the node on which it runs. The pods in `removed` are first taken off that node.
        Capacity reserved for nominated pods is ignored, because the running pod already has its
        resources.
        """
        if self.prefilter_rejection is not None:
            return (self.prefilter_rejection,)
        trace = self.trace(node, removed=removed)
        verdicts = () if trace.fits_without_nominated else trace.verdicts
        if not verdicts and not self.evaluates(node.name):
            return (self._excluded_verdict(),)
        return verdicts

    def _excluded_verdict(self) -> PluginResult:
        """Return the verdict for a node that PreFilter has left out of the search."""
        # The verdict has no single plugin: its cause names all that have narrowed the search.
        return PluginResult(plugin="", causes=(ExcludedByPreFilter(self.narrowing_plugins),))


class IgnoredRejection(Record):
    """A problem that keeps the pod off all nodes, but that the analysis treats as fixed.

    An example is an unbound claim. Ignoring it shows what else would block the pod. `claims` and
    `skipped_plugins` list the claims and plugins that are ignored for this purpose.
    """

    rejection: PluginResult
    claims: tuple[str, ...] = ()
    """The claims ("namespace/name") that are ignored because they keep the pod off all nodes.

    The pod's other claims are still checked.
    """
    skipped_plugins: tuple[str, ...] = ()
    """The scheduler plugins that the simulation skips, because they reject the pod on all nodes.

    Empty if it is enough to ignore the claims listed in `claims`.
    """


class HypotheticalRules(Record):
    """The filter rules that would apply to the pod once its cluster-wide problems are fixed.

    Such a problem, for example a missing claim, rejects the pod before any node is evaluated.
    """

    ignored_rejections: tuple[IgnoredRejection, ...]
    """The pod's problems that are assumed to be fixed, such as a missing claim.

    They are in the order in which the scheduler would find them. It reports only the first.
    """
    rules: Rules | None
    """The filter rules that remain once the `ignored_rejections` are assumed to be fixed.

    None if the scheduling cycle would then end in an error.
    """
    error: str = ""
    """The error that the scheduler would report after the `ignored_rejections` are fixed."""


def without_claims(
    pod: PodView, rejection: PluginResult, cluster: ClusterView
) -> tuple[tuple[str, ...], PodView | None]:
    """Return the claims ("namespace/name") that `rejection` blames, and the pod without them.

    The returned pod is None if the rejection also has a cause other than a claim, or if the pod
    uses none of these claims.
    """
    # A cause that is not about a claim contributes "".
    claim_of_each_cause = (str(cause.facts().get("claim", "")) for cause in rejection.causes)
    claims = tuple(dict.fromkeys(claim_of_each_cause))
    spec = pod.pod.spec
    volumes = tuple(
        volume
        for volume in spec.volumes
        if f"{pod.namespace}/{claim_name(pod.pod, volume)}" not in claims
    )
    devices = tuple(
        entry
        for entry in spec.resource_claims
        if f"{pod.namespace}/{device_claim_name(pod.pod, entry)}" not in claims
    )
    is_unchanged = len(volumes) == len(spec.volumes) and len(devices) == len(spec.resource_claims)
    if "" in claims or is_unchanged:
        return claims, None
    return claims, cluster.view(pod.pod.with_spec(volumes=volumes, resource_claims=devices))
