"""Finds the fix in which the user deletes the pods that preemption would not evict."""

from kschedx.advice.edits.deletions import DeletePods
from kschedx.advice.fixes import Fixes
from kschedx.diagnosis.forecasts.if_pods_leave import ByHand
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.replay.engine.attempt import Attempt


def find_manual_deletion(fixes: Fixes, attempt: Attempt, cluster: ClusterView) -> ByHand | None:
    """Return the pods of the first fix that only deletes pods of lower priority, or None."""
    priority = attempt.pod.priority
    for fix in (*fixes.items, *fixes.avoid):
        deletions = [edit for edit in fix.edits if isinstance(edit, DeletePods)]
        keys = tuple(key for edit in deletions for key in edit.pods)
        victims = map(cluster.find_pod, keys)
        outranks_all = all(victim is not None and victim.priority < priority for victim in victims)
        if fix.trial.best_nodes and len(deletions) == len(fix.edits) and outranks_all:
            return ByHand.of(keys, fix.trial.best_nodes, attempt, cluster)
    return None
