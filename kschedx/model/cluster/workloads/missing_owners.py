"""Reconstructs the ReplicaSets that an input lacks, from its Deployments and their pods.

A user may have dumped only Deployments and pods, but a simulation of a rollout needs the
ReplicaSets too. If a Deployment's rollout is complete, its current ReplicaSet follows from its
template and its pods.
"""

from kschedx.base.record import replace
from kschedx.model.api.meta import LabelSelector, ObjectMeta, OwnerReference
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.replicaset import ReplicaSet, ReplicaSetSpec, ReplicaSetStatus
from kschedx.model.cluster.workloads.ownership import Owner, owner_of, pods_of, replica_sets_of
from kschedx.model.snapshot.retired import without_retired
from kschedx.model.snapshot.snapshot import Snapshot


def with_implied_replica_sets(snapshot: Snapshot) -> Snapshot:
    """Add the ReplicaSet of each Deployment that has none, and whose rollout is complete."""
    implied: list[ReplicaSet] = []
    in_use = {owner_of(item.metadata) for item in without_retired(snapshot, ReplicaSet).values()}
    for deployment in snapshot.all(Deployment).values():
        is_complete = not deployment.status.replicas or Owner.of(deployment) in in_use
        if is_complete or replica_sets_of(snapshot, deployment):
            continue
        if replica_set := _infer_replica_set(deployment, snapshot):
            implied.append(replica_set)
    if not implied:
        return snapshot
    return replace(
        snapshot.with_objects(implied),
        # `with_objects` clears this flag, but these ReplicaSets stand for stored objects.
        is_from_api_server=snapshot.is_from_api_server,
        # The ReplicaSets of older revisions are still unknown.
        coverage=snapshot.coverage.with_unreadable([ReplicaSet.kind_name]),
    )


def _infer_replica_set(deployment: Deployment, snapshot: Snapshot) -> ReplicaSet | None:
    """Build a Deployment's current ReplicaSet; None unless all its pods are of that revision."""
    status = deployment.status
    hash_label = "pod-template-hash"
    pods = [pod for pod in pods_of(snapshot, deployment) if not (pod.terminal or pod.terminating)]
    revisions = {(pod.metadata.controller, pod.labels.get(hash_label, "")) for pod in pods}
    is_status_current = status.observed_generation >= deployment.metadata.generation
    is_rolled_out = is_status_current and status.updated_replicas == status.replicas
    if not is_rolled_out or len(revisions) != 1:
        return None
    # The pods' owner reference gives the name and the UID of the ReplicaSet.
    owner, template_hash = revisions.pop()
    if owner is None or not template_hash or len(pods) != status.replicas:
        return None

    template = deployment.template
    selector = deployment.selector or LabelSelector()
    labels = {**template.metadata.labels, hash_label: template_hash}
    deployment_ref = OwnerReference(
        api_version="apps/v1",
        kind=deployment.kind_name,
        name=deployment.name,
        uid=deployment.metadata.uid,
        controller=True,
    )
    return ReplicaSet(
        metadata=ObjectMeta(
            owner.name, deployment.namespace, owner.uid, labels, owner_references=(deployment_ref,)
        ),
        spec=ReplicaSetSpec(
            status.replicas,
            deployment.min_ready_seconds,
            replace(selector, match_labels={**selector.match_labels, hash_label: template_hash}),
            replace(template, metadata=replace(template.metadata, labels=labels)),
        ),
        status=ReplicaSetStatus(status.replicas, status.ready_replicas),
    )
