"""Answers `kschedx verify`: does kschedx's model of the scheduler agree with the real one?

To *replay* a pod is to compute what the scheduler would decide about it. For a Pending pod, the
replay's message is compared with the one that the real scheduler has recorded. A pod that already
has a node is checked against that node. If the node would reject the pod now, for example because a
label has changed, that is called *drift*.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from kschedx.answers.question.setup import Setup
from kschedx.base.words import OnProgress, no_progress
from kschedx.diagnosis.rejections.blockers import causes_of
from kschedx.diagnosis.reported.agreement import (
    Agreement,
    AgreementStatus,
    ReplayedResult,
    compare_with_recorded,
)
from kschedx.model.api.pod import MIRROR_POD_ANNOTATION, Pod
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.wording.references import PodReference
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
    in_namespace = [pod for pod in snapshot.all(Pod).values() if namespace in (None, pod.namespace)]
    pods = [pod for pod in in_namespace if not pod.terminating]
    verifier.compare_pending([pod for pod in pods if pod.key in verifier.cluster.waiting])
    verifier.check_placed([pod for pod in pods if pod.spec.node_name and not pod.terminal])
    return verifier.report(snapshot.notes)


class _Verifier:
    """Replays pods, and collects the results for the report."""

    def __init__(self, snapshot: Snapshot, setup: Setup, on_progress: OnProgress) -> None:
        self._setup = setup
        self._scheduler = setup.scheduler
        self.cluster = setup.view_of(snapshot, self._scheduler)
        self._nodes_not_read = self.cluster.lacks_nodes
        self._on_progress = on_progress
        self._pending_counts: Counter[AgreementStatus] = Counter()
        self._disagreements: list[Disagreement] = []
        self._not_compared: list[SkippedPod] = []
        self._placed_count = 0
        self._drifted: list[Drift] = []
        self._not_checked: list[SkippedPod] = []
        self._not_modelled: set[str] = set()
        self._last_rules: Rules | None = None
        self._last_equivalence_key = ""

    def compare_pending(self, pods: Sequence[Pod]) -> None:
        """Compare the replay of each Pending pod with the scheduler's recorded message."""
        for done, pod in enumerate(pods, 1):
            reference = PodReference.of(pod)
            agreement, replayed_message = self._compare(pod)
            self._pending_counts[agreement.status] += 1
            if agreement.status is AgreementStatus.DIFFERS:
                self._disagreements.append(
                    Disagreement(
                        reference,
                        agreement.difference,
                        agreement.recorded,
                        agreement.recorded_at,
                        replayed_message,
                    )
                )
            elif agreement.status is AgreementStatus.NOT_COMPARABLE:
                self._not_compared.append(SkippedPod(reference, agreement.difference))
            self._on_progress("Pending pods", done, len(pods))

    def _compare(self, pod: Pod) -> tuple[Agreement, str]:
        """Return how the replay compares with the recorded message, and the replay's message."""
        if self._nodes_not_read:
            return _not_comparable(NO_NODES)
        pod_scheduler = self._setup.scheduler_for(pod)
        if pod_scheduler is not self._scheduler:
            return _not_comparable(f"{pod_scheduler.name} decides about it")
        view = self.cluster.waiting[pod.key]
        attempt = self._scheduler.attempt(view, self.cluster, every_rule=False)
        self._not_modelled.update(attempt.not_modelled)
        agreement = compare_with_recorded(
            pod,
            ReplayedResult.of(
                attempt, has_what_if_changes=self.cluster.snapshot.has_what_if_changes
            ),
        )
        # `has_same_reasons` means that the messages differ, but not in substance. That is expected
        # with an `unsupported_version`: a cluster version in whose place kschedx replays another
        # one.
        if agreement.has_same_reasons and (
            version := self._setup.server_release.unsupported_version
        ):
            return _not_comparable(f"the same reasons, in the wording of {version}")
        if (
            agreement.status is AgreementStatus.DIFFERS
            and self.cluster.snapshot.coverage.lacks_pods
        ):
            return _not_comparable("the pods of other namespaces were not read")
        return agreement, attempt.message

    def check_placed(self, pods: Sequence[Pod]) -> None:
        """Check whether each scheduled pod would still be allowed on its node."""
        # Pods of one workload come one after the other, so that they share prepared rules.
        for done, pod in enumerate(sorted(pods, key=_workload_sort_key), 1):
            why_not = self._why_not_checked(pod)
            if why_not:
                self._not_checked.append(SkippedPod(PodReference.of(pod), why_not))
            elif MIRROR_POD_ANNOTATION not in pod.metadata.annotations:
                # Static pods, which have that annotation, are skipped: they bypass the scheduler.
                self._replay_on_node(pod)
            self._on_progress("placed pods", done, len(pods))

    def _why_not_checked(self, pod: Pod) -> str:
        """Return why a scheduled pod cannot be checked against its node; empty if it can."""
        if self._nodes_not_read:
            return NO_NODES
        if pod.spec.node_name not in self.cluster.nodes:
            return f"node {pod.spec.node_name} was not found"
        if pod.spec.scheduler_name not in self._scheduler.scheduler_names:
            return f"scheduler {pod.spec.scheduler_name} placed it"
        return ""

    def _replay_on_node(self, pod: Pod) -> None:
        """Check a scheduled pod against its node, and record the result for the report."""
        node = self.cluster.nodes[pod.spec.node_name]
        view = next(other for other in node.pods if other.key == pod.key)
        reference = PodReference.of(pod)
        try:
            verdicts = self._find_drift(view, node)
        except CycleError as error:
            self._not_checked.append(SkippedPod(reference, str(error)))
            return
        # The results are ordered from best to worst, so this is the worst one.
        outcome = max((verdict.outcome for verdict in verdicts), default=FilterResult.FITS)
        causes = causes_of(verdicts)
        if outcome is FilterResult.NOT_CHECKED:
            first_cause = next(cause for verdict in verdicts for cause in verdict.causes)
            missing_input = (
                first_cause.describe_lack() if isinstance(first_cause, SnapshotLacks) else ""
            )
            self._not_checked.append(SkippedPod(reference, causes[0].message, missing_input))
            return
        self._placed_count += 1
        if outcome is not FilterResult.FITS:
            self._drifted.append(Drift(reference, node.name, causes))

    def _find_drift(self, pod: PodView, node: NodeView) -> tuple[PluginResult, ...]:
        """Check a scheduled pod against its node, and return a verdict for each failed rule.

        Raises CycleError if the real scheduler would fail with an error.
        """
        # The pod must be taken off its node first, or it would compete with itself. Pods can share
        # a claim, so removing one does not always lower the node's count of volumes. For a pod with
        # claims, the scheduler's rules are therefore prepared anew, for the cluster without it.
        volumes = pod.pod.spec.volumes
        if any(volume.persistent_volume_claim or volume.ephemeral for volume in volumes):
            node_without_pod = node.without_pods((pod,))
            return self._scheduler.prepare_rules(
                pod, self.cluster.with_node(node_without_pod)
            ).verdicts_on_own_node(node_without_pod)
        # For other pods, it is much cheaper to adjust the rules of the unchanged cluster.
        return self._get_cached_rules(pod).verdicts_on_own_node(node, removed=(pod,))

    def _get_cached_rules(self, pod: PodView) -> Rules:
        """Return the pod's scheduling rules.

        The rules from the previous call are reused if the scheduler treats both pods alike.
        """
        view = self.cluster.view(pod.pod.with_spec(node_name=""))
        equivalence_key = self._scheduler.equivalence_key(view)
        if self._last_rules is None or self._last_equivalence_key != equivalence_key:
            self._last_rules = self._scheduler.prepare_rules(view, self.cluster)
            self._last_equivalence_key = equivalence_key
        return self._last_rules

    def report(self, notes: tuple[str, ...]) -> VerifyReport:
        """Return the report on the pods so far. `notes` are remarks on the input."""
        return VerifyReport(
            scheduler=self._scheduler.name,
            version_assumed=self._setup.version_assumed,
            pending={
                status: self._pending_counts[status]
                for status in AgreementStatus
                if self._pending_counts[status]
            },
            disagreements=tuple(sorted(self._disagreements, key=lambda entry: entry.pod.key)),
            not_compared=tuple(sorted(self._not_compared, key=lambda skipped: skipped.pod.key)),
            placed=self._placed_count,
            drifted=tuple(sorted(self._drifted, key=lambda entry: entry.pod.key)),
            not_checked=tuple(sorted(self._not_checked, key=lambda skipped: skipped.pod.key)),
            not_modelled=tuple(sorted(self._not_modelled)),
            notes=notes,
        )


def _not_comparable(why: str) -> tuple[Agreement, str]:
    return Agreement(AgreementStatus.NOT_COMPARABLE, difference=why), ""


def _workload_sort_key(pod: Pod) -> tuple[str, str, str]:
    owner = pod.metadata.controller
    return pod.namespace, owner.name if owner is not None else "", pod.name
