"""The ReplicaSets that an input lacks, where its Deployments and pods leave no doubt about them."""

from kschedx.base.record import replace
from kschedx.model.api.meta import LabelSelector, ObjectMeta, OwnerReference
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.replicaset import ReplicaSet, ReplicaSetSpec, ReplicaSetStatus
from kschedx.model.cluster.ownership import pods_of, replica_sets_of
from kschedx.model.snapshot.snapshot import Snapshot


def with_implied_replica_sets(snapshot: Snapshot) -> Snapshot:
    """Add the ReplicaSet of each Deployment that has none, and whose rollout is complete."""
    lacking = (
        item
        for item in snapshot.all(Deployment).values()
        if item.status.replicas and not replica_sets_of(snapshot, item)
    )
    if not (implied := list(filter(None, (_replica_set(item, snapshot) for item in lacking)))):
        return snapshot
    filled = replace(snapshot.with_objects(implied), as_stored=snapshot.as_stored)
    return replace(
        filled, unread=snapshot.unread | {ReplicaSet.kind_name}
    )  # the old ones stay unknown


def _replica_set(item: Deployment, snapshot: Snapshot) -> ReplicaSet | None:
    status = item.status
    label = "pod-template-hash"
    pods = [pod for pod in pods_of(snapshot, item) if not (pod.terminal or pod.terminating)]
    revisions = {(pod.metadata.controller, pod.labels.get(label, "")) for pod in pods}
    is_current = status.observed_generation >= item.metadata.generation
    if not (is_current and len(revisions) == 1 and status.updated_replicas == status.replicas):
        return None
    ((owner, revision),) = revisions
    if owner is None or not revision or len(pods) != status.replicas:
        return None
    template = item.template
    selector = item.selector or LabelSelector()
    labels = {**template.metadata.labels, label: revision}
    parent = OwnerReference(
        api_version="apps/v1",
        kind=item.kind_name,
        name=item.name,
        uid=item.metadata.uid,
        controller=True,
    )
    return ReplicaSet(
        metadata=ObjectMeta(
            owner.name, item.namespace, owner.uid, labels, owner_references=(parent,)
        ),
        spec=ReplicaSetSpec(
            status.replicas,
            item.min_ready_seconds,
            replace(selector, match_labels={**selector.match_labels, label: revision}),
            replace(template, metadata=replace(template.metadata, labels=labels)),
        ),
        status=ReplicaSetStatus(status.replicas, status.ready_replicas),
    )
