"""Warnings against what people often try when a pod with data stays Pending.

Deleting the pod's claim or restarting another replica may look like a way out, but can destroy data
or take the workload down. So the answer has sentences such as "Do not delete claim data-db-0: its
data would be lost."
"""

from collections.abc import Iterator

from kschedx.advice.fixes import Fixes
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.cluster.storage.claims import (
    bound_volumes,
    is_claim_named_after,
    volume_node_affinity,
)
from kschedx.model.cluster.storage.unused_claims import is_volume_unused
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.workloads.ownership import pods_in_namespace, workload_kind


def with_data_loss_warnings(fixes: Fixes, pod: Pod, cluster: ClusterView) -> Fixes:
    """Add sentences of the form "Do not ...", the worst first. None contradicts a shown fix."""
    if pod.key not in cluster.waiting:
        return fixes
    warnings = []
    if last := _last_replica(pod, cluster):
        warnings.append(
            f"Do not restart or delete pod {last.name}: it is the last running replica."
        )
    shown = [fix for fix in fixes.items if not fix.is_detail]
    # A fix of these kinds may itself delete a claim.
    deleting_kinds = RemedyKind.RECREATE_POD_OR_EMPTY_CLAIM, RemedyKind.LOSE_DATA
    deletes_claim = any(fix.remedy_kind in deleting_kinds for fix in shown)
    on_claims = () if deletes_claim else tuple(_claim_warnings(pod, cluster))
    # People reach for the claim when nothing else helps.
    needless = on_claims if any(fix.solves_problem for fix in shown) else ()
    return replace(fixes, tempting=(*warnings, *on_claims), less_tempting=needless)


def _last_replica(pod: Pod, cluster: ClusterView) -> Pod | None:
    """Return the only Ready pod of the Pending pod's controller, if that workload is stateful.

    Such a controller stops a pod before it starts its replacement. Return None for other workloads,
    such as Deployments, or unless exactly one pod is Ready.
    """
    owner = pod.metadata.controller
    kind = workload_kind(owner)
    if owner is None or kind.has_anonymous_pods or kind.one_per_node or kind.runs_to_completion:
        return None
    if not (kind.has_ordinals or any(bound_volumes(pod, cluster.snapshot))):
        return None
    others = pods_in_namespace(cluster.snapshot, pod.namespace)
    ready = [other for other in others if other.metadata.controller == owner and other.ready]
    return ready[0] if len(ready) == 1 else None


def _claim_warnings(pod: Pod, cluster: ClusterView) -> Iterator[str]:
    """Yield a warning for each claim of the pod that may have data, and is tempting to delete."""
    for key, volume in bound_volumes(pod, cluster.snapshot):
        claim = cluster.snapshot.all(PersistentVolumeClaim)[key]
        # Such a volume ties the pod to some nodes, or a StatefulSet would simply recreate it.
        is_tempting = volume_node_affinity(volume) or is_claim_named_after(key, pod)
        if not is_tempting or is_volume_unused(claim, pod, cluster):
            continue
        if volume.spec.persistent_volume_reclaim_policy == "Delete":
            yield f"Do not delete claim {claim.name}: its data would be lost."
        else:
            yield f"Do not delete claim {claim.name}: the pod would start without its data."
