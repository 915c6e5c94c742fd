"""What people try when a pod with data stays Pending, and what that would destroy."""

from collections.abc import Iterator, Sequence

from kschedx.advice.fix import Fix
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.claims import bound_volumes, is_own_claim, volume_node_affinity
from kschedx.model.cluster.ownership import pods_in_namespace, workload_kind
from kschedx.model.cluster.unused_claims import is_unused
from kschedx.model.cluster.views import ClusterView


def temptations(pod: Pod, cluster: ClusterView, fixes: Sequence[Fix]) -> Iterator[str]:
    """Yield sentences of the form "Do not ...", the worst first. None contradicts a fix."""
    if pod.key not in cluster.waiting:
        return
    if last := _last_replica(pod, cluster):
        yield f"Do not restart or delete pod {last.name}: it is the last running replica."
    deleting = RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM, RemedyKind.LOSE_DATA
    if all(fix.is_detail or fix.remedy_kind not in deleting for fix in fixes):
        yield from _claim_warnings(pod, cluster)


def _last_replica(pod: Pod, cluster: ClusterView) -> Pod | None:
    """Return the only Ready pod of a controller that stops a pod before it starts the next."""
    owner = pod.metadata.controller
    kind = workload_kind(owner)
    if owner is None or kind.has_anonymous_pods or kind.one_per_node or kind.runs_to_completion:
        return None
    if not (kind.has_ordinals or any(bound_volumes(pod, cluster.snapshot))):
        return None
    others = pods_in_namespace(cluster.snapshot, pod.namespace)
    ready = [each for each in others if each.metadata.controller == owner and each.ready]
    return ready[0] if len(ready) == 1 else None


def _claim_warnings(pod: Pod, cluster: ClusterView) -> Iterator[str]:
    for key, volume in bound_volumes(pod, cluster.snapshot):
        claim = cluster.snapshot.all(PersistentVolumeClaim)[key]
        if (volume_node_affinity(volume) or is_own_claim(key, pod)) and not is_unused(
            claim, pod, cluster
        ):
            is_deleted = volume.spec.persistent_volume_reclaim_policy == "Delete"
            loss = (
                "its data would be lost" if is_deleted else "the pod would start without its data"
            )
            yield f"Do not delete claim {claim.name}: {loss}."
