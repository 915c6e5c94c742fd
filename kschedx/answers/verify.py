"""The `verify` command's answer: a comparison of the replay with the real scheduler's results."""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from kschedx.answers.setup import Setup
from kschedx.base.words import OnProgress, no_progress
from kschedx.diagnosis.explain.rejections.blockers import causes_of
from kschedx.diagnosis.explain.reported.agreement import (
    Agreement,
    AgreementStatus,
    Replayed,
    compare,
)
from kschedx.model.api.node import Node
from kschedx.model.api.pod import MIRROR, Pod
from kschedx.model.cluster.node_view import NodeView
from kschedx.model.cluster.pod_view import PodView
from kschedx.model.cluster.references import PodReference
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.output.reports.verify import Disagreement, Drift, SkippedPod, VerifyReport
from kschedx.replay.engine.causes.cause import FilterResult, SnapshotLacks
from kschedx.replay.engine.plugin import CycleError
from kschedx.replay.engine.rules import Rules
from kschedx.replay.engine.scheduler import Ability
from kschedx.replay.engine.traces import PluginResult

NO_NODES: Final = "no nodes were read"


def verify(
    snapshot: Snapshot,
    setup: Setup,
    *,
    namespace: str | None = None,
    on_progress: OnProgress = no_progress,
) -> VerifyReport:
    """Replay the pods of one or all namespaces, and compare with the real scheduler's results."""
    setup.scheduler.require(Ability.FILTER_NODE)
    verifier = _Verifier(snapshot, setup, on_progress)
    wanted = [p for p in snapshot.all(Pod).values() if namespace in (None, p.namespace)]
    verifier.compare_pending(
        [p for p in wanted if p.key in verifier.cluster.waiting and not p.terminating]
    )
    verifier.check_placed(
        [p for p in wanted if p.spec.node_name and not p.terminal and not p.terminating]
    )
    return verifier.report()


class _Verifier:
    def __init__(self, snapshot: Snapshot, setup: Setup, on_progress: OnProgress) -> None:
        self._setup = setup
        self._scheduler = setup.scheduler
        self.cluster = setup.view_of(snapshot, self._scheduler)
        self._no_nodes = not self.cluster.nodes and not snapshot.read(Node)
        self._on_progress = on_progress
        self._pending: Counter[AgreementStatus] = Counter()
        self._disagreements: list[Disagreement] = []
        self._not_compared: list[SkippedPod] = []
        self._placed = 0
        self._drifted: list[Drift] = []
        self._not_checked: list[SkippedPod] = []
        self._not_modelled: set[str] = set()
        self._shared: tuple[str, Rules] | None = None

    def compare_pending(self, pods: Sequence[Pod]) -> None:
        for done, pod in enumerate(pods, 1):
            reference = PodReference.of(pod)
            (agreement, replayed) = self._compare(pod)
            self._pending[agreement.status] += 1
            if agreement.status is AgreementStatus.DIFFERS:
                self._disagreements.append(
                    Disagreement(
                        reference,
                        agreement.difference,
                        agreement.recorded,
                        agreement.recorded_at,
                        replayed,
                    )
                )
            elif agreement.status is AgreementStatus.NOT_COMPARABLE:
                self._not_compared.append(SkippedPod(reference, agreement.difference))
            self._on_progress("Pending pods", done, len(pods))

    def _compare(self, pod: Pod) -> tuple[Agreement, str]:
        """Return how the replay compares with the recorded message, and the replay's message."""
        if self._no_nodes:
            return _not_comparable(NO_NODES)
        other = self._setup.scheduler_for(pod)
        if other is not self._scheduler:
            return _not_comparable(f"{other.name} decides about it")
        view = self.cluster.waiting[pod.key]
        attempt = self._scheduler.attempt(view, self.cluster, every_rule=False)
        self._not_modelled.update(attempt.not_modelled)
        agreement = compare(
            pod, Replayed.of(attempt, has_what_if_changes=self.cluster.snapshot.has_what_if_changes)
        )
        if agreement.same_reasons and (version := self._setup.server.instead_of):
            return _not_comparable(f"the same reasons, in the wording of {version}")
        if agreement.status is AgreementStatus.DIFFERS and self.cluster.snapshot.lacks_pods:
            return _not_comparable("the pods of other namespaces were not read")
        return agreement, attempt.message

    def check_placed(self, pods: Sequence[Pod]) -> None:
        # Pods of one workload come one after the other, so that they share prepared rules.
        for done, pod in enumerate(sorted(pods, key=_workload_sort_key), 1):
            why_not = self._why_not_checked(pod)
            if why_not:
                self._not_checked.append(SkippedPod(PodReference.of(pod), why_not))
            elif MIRROR not in pod.metadata.annotations:
                self._replay_on_node(pod)
            self._on_progress("placed pods", done, len(pods))

    def _why_not_checked(self, pod: Pod) -> str:
        if self._no_nodes:
            return NO_NODES
        if pod.spec.node_name not in self.cluster.nodes:
            return f"node {pod.spec.node_name} was not found"
        if pod.spec.scheduler_name not in self._scheduler.scheduler_names:
            return f"scheduler {pod.spec.scheduler_name} placed it"
        return ""

    def _replay_on_node(self, pod: Pod) -> None:
        node = self.cluster.nodes[pod.spec.node_name]
        view = next(other for other in node.pods if other.key == pod.key)
        reference = PodReference.of(pod)
        try:
            verdicts = self._drift(view, node)
        except CycleError as error:
            self._not_checked.append(SkippedPod(reference, str(error)))
            return
        outcome = max((verdict.outcome for verdict in verdicts), default=FilterResult.FITS)
        causes = causes_of(verdicts)
        if outcome is FilterResult.NOT_CHECKED:
            first = next(cause for verdict in verdicts for cause in verdict.causes)
            lack = first.describe_lack() if isinstance(first, SnapshotLacks) else ""
            self._not_checked.append(SkippedPod(reference, causes[0].message, lack))
            return
        self._placed += 1
        if outcome is not FilterResult.FITS:
            self._drifted.append(Drift(reference, node.name, causes))

    def _drift(self, pod: PodView, node: NodeView) -> tuple[PluginResult, ...]:
        """Check a scheduled pod against its node, and return a verdict for each failed rule.

        Raises CycleError if the real scheduler would fail with an error.
        """
        # Pods can share a claim, so removing one does not always lower the node's volume count.
        if any(v.persistent_volume_claim or v.ephemeral for v in pod.pod.spec.volumes):
            emptied = node.without((pod,))
            return self._scheduler.rules(pod, self.cluster.with_node(emptied)).drift_on(emptied)
        # Much cheaper: prepares no rules for the changed cluster.
        return self._shared_rules(pod).drift_on(node, removed=(pod,))

    def _shared_rules(self, pod: PodView) -> Rules:
        """Return the pod's scheduling rules.

        The rules from the previous call are reused if the scheduler treats both pods alike.
        """
        view = self.cluster.view(pod.pod.with_spec(node_name=""))
        shape = self._scheduler.equivalence_key(view)
        if self._shared is None or self._shared[0] != shape:
            self._shared = shape, self._scheduler.rules(view, self.cluster)
        return self._shared[1]

    def report(self) -> VerifyReport:
        return VerifyReport(
            scheduler=self._scheduler.name,
            version_assumed=self._setup.version_assumed,
            pending={s: self._pending[s] for s in AgreementStatus if self._pending[s]},
            disagreements=tuple(sorted(self._disagreements, key=lambda d: d.pod.key)),
            not_compared=tuple(sorted(self._not_compared, key=lambda u: u.pod.key)),
            placed=self._placed,
            drifted=tuple(sorted(self._drifted, key=lambda d: d.pod.key)),
            not_checked=tuple(sorted(self._not_checked, key=lambda u: u.pod.key)),
            not_modelled=tuple(sorted(self._not_modelled)),
        )


def _not_comparable(why: str) -> tuple[Agreement, str]:
    return Agreement(AgreementStatus.NOT_COMPARABLE, difference=why), ""


def _workload_sort_key(pod: Pod) -> tuple[str, str, str]:
    owner = pod.metadata.controller
    return pod.namespace, owner.name if owner is not None else "", pod.name
