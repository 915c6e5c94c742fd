"""Finds recent changes of workloads: they are new, have more pods, or have another template.

A pod may be Pending because its own template has changed, or because another workload has grown and
taken the room. Each such change is returned as a `Suspect`, which has the pods that it added and
the earlier state of those that it changed. With that, kschedx can test whether the pod would run
without the change.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from typing import Final, cast

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.base.words import format_count
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.history.change import ChangeCode, RecentChange, Suspect
from kschedx.diagnosis.history.period import Period, runs_as_revisions
from kschedx.diagnosis.history.template_words import (
    SECURITY_CHANGE,
    describe_changes,
    is_request_change,
    likeliest_change,
)
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Container, Pod, PodTemplate, ResourceRequirements
from kschedx.model.api.saved_facts import ReplicaGrowth, TemplateFieldChange
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.clock import seconds_between
from kschedx.model.cluster.history.growth import ScalingHistory
from kschedx.model.cluster.history.scaling_events import SAME_STEP_SECONDS, scaling_steps
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.scheduling.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.names import name_owner, object_name
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.workloads.owners import owners_of
from kschedx.model.cluster.workloads.ownership import Owner, ordinal_of, owner_of, pods_of
from kschedx.model.cluster.workloads.pod_counts import jobs_of
from kschedx.model.cluster.workloads.revisions import (
    changes_since,
    is_of_revision,
    revisions_of,
    template_changes,
    template_of_revision,
)
from kschedx.model.cluster.workloads.scalers import scaler_name, scaler_of
from kschedx.model.cluster.workloads.workload_progress import active_pods
from kschedx.model.snapshot.admission.pod_security import traits_of
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.model.cluster.workloads.scaler_measures import deciding_measure, scaler_status_of

_REVISION_HISTORY_ANNOTATION: Final = "deployment.kubernetes.io/revision-history"
"""The annotation that a ReplicaSet gets when a Deployment uses it again, as in a rollback."""
_BLOCKING_FIELDS: Final = lazy_compile(
    r"(\]|^)\.?resources\.|hostPort$|^affinity\.podAntiAffinity\.required|^labels\."
)
"""Matches the paths of the template fields through which pods can keep other pods from a node."""
_PLACEMENT_FIELDS: Final = lazy_compile(
    r"^(nodeSelector|affinity\.nodeAffinity\.required|tolerations)"
)
"""Matches the paths of the template fields that can move pods to other nodes."""


class WorkloadChanges(Record):
    """Finds the changes of workloads that may be to blame for one workload's problem."""

    cluster: ClusterView
    period: Period
    """The time since that workload last worked. Earlier changes are ignored."""
    namespace: str
    """The namespace that messages leave out."""

    def changes_behind(self, pods: Iterable[Pod], own_workload: Workload) -> Iterator[Suspect]:
        """Yield the changes that have added or changed any of these pods.

        Changes of `own_workload`, whose problem is being explained, are left out.
        """
        snapshot = self.cluster.snapshot
        start = self.period.start
        young_pods = (pod for pod in pods if (pod.metadata.creation_timestamp or "") > start)
        # One pod for each direct owner is enough to find the workloads.
        examples = {
            (pod.namespace, pod.metadata.owner_references or pod.name): pod for pod in young_pods
        }
        top_owners = (_top_owner_of(pod, snapshot) for pod in examples.values())
        owners_by_key = {Owner.of(owner): owner for owner in top_owners if owner is not None}
        for key, owner in sorted(owners_by_key.items()):
            if key == Owner.of(own_workload):
                continue
            if self.period.includes(owner.metadata.creation_timestamp):
                yield self._creation_suspect(owner)
            elif isinstance(owner, Workload):
                yield from filter(None, (self.growth(owner), self._template_suspect(owner)))

    def _change(self, code: ChangeCode, item: Object, what: str, time: str | None) -> RecentChange:
        change = RecentChange(code, ObjectName.of(item), object_name(item, self.namespace), what)
        return change.with_time(time, self.cluster.calendar)

    def _pods(self, item: Object) -> list[Pod]:
        """Return the active pods of a workload or a CronJob. A bare pod stands for itself."""
        snapshot = self.cluster.snapshot
        if isinstance(item, Pod):
            return [item]
        owners = [item] if isinstance(item, Workload) else jobs_of(cast("PodOwner", item), snapshot)
        return active_pods(pod for owner in owners for pod in pods_of(snapshot, owner))

    def _creation_suspect(self, item: Object) -> Suspect:
        time = item.metadata.creation_timestamp
        change = self._change(ChangeCode.CREATED, item, "was created", time)
        return Suspect(change, tuple(self._pods(item)), earlier_replicas=0)

    def growth(self, workload: Workload) -> Suspect | None:
        """Return the rise in the workload's replicas within the period; None if there was none."""
        history = self.cluster.cached_for_pods(_scaling_history_of, Owner.of(workload))
        growth = history.last_growth(self.period.start) if history else None
        if growth is None:
            return None
        from_count = f" from {growth.before}" if growth.is_count_certain else ""
        what = f"grew{from_count} to {format_count(workload.replicas, 'replica')}"
        time = growth.at if growth.is_time_certain else None
        pods = sorted(self._pods(workload), key=lambda pod: _seniority(pod, workload))
        change = self._change(ChangeCode.SCALED_UP, workload, what, time)
        change = replace(change, autoscaler=self._autoscaler_behind(growth, workload))
        return Suspect(
            change, added_objects=tuple(pods[growth.before :]), earlier_replicas=growth.before
        )

    def _autoscaler_behind(self, growth: ReplicaGrowth, workload: Workload) -> str:
        """Return a clause on the pod autoscaler that has set the replicas; empty if none has."""
        snapshot = self.cluster.snapshot
        scaler = scaler_of(ObjectIdentity.of(workload), snapshot)
        if scaler is None or not scaler.minimum <= workload.replicas <= scaler.maximum:
            return ""  # an autoscaler sets no number outside its own range
        scaled_at = scaler_status_of(scaler, snapshot).scaled_at
        if scaled_at and seconds_between(scaled_at, growth.at) > SAME_STEP_SECONDS:
            return ""  # someone else has scaled it since
        if workload.replicas == scaler.minimum:
            return f"{scaler_name(scaler)} keeps it at its minimum of {scaler.minimum}"
        measure = deciding_measure(scaler, workload, snapshot)
        return f"{scaler_name(scaler)} scales it" + (f": {measure.clause}" if measure else "")

    def own_rollout(self, workload: Workload) -> RecentChange | None:
        """Return who has got a new template since the workload last worked, and when; else None.

        The result does not say what has changed.
        """
        snapshot = self.cluster.snapshot
        earlier = self.period.last_working_revision
        # For a Job of a CronJob, these are the Job itself and the last one that succeeded.
        runs = runs_as_revisions(workload, snapshot)
        revisions = runs or revisions_of(workload, snapshot)
        if earlier is None or earlier is revisions[0]:
            return None  # no revisions were read, or the newest one, which comes first, has worked
        # With revisions in between, any of them may have made the change.
        time = _time_of_rollout(revisions[0], earlier) if earlier is revisions[1] else None
        recent = self._change(ChangeCode.TEMPLATE_CHANGED, workload, "", time)
        if runs and (cron_job := owner_of(workload.metadata)):
            # It is the CronJob's template that has changed.
            who = name_owner(cron_job, self.namespace)
            return replace(recent, object=ObjectName(*cron_job), subject_text=who)
        return recent

    def own_template_change(
        self, workload: Workload, evidence: Evidence, blamed: str
    ) -> Suspect | None:
        """Return the change of the workload's template since its last working revision, or None.

        `blamed` describes the part of it that causes the obstacle; it is empty if that is unknown.
        """
        snapshot = self.cluster.snapshot
        earlier = self.period.last_working_revision
        recent = self.own_rollout(workload)
        if earlier is None or recent is None:
            return None
        runs = runs_as_revisions(workload, snapshot)
        old = template_of_revision(earlier)
        new = runs[0].template if runs else workload.template
        changes = template_changes(old, new)
        if not blamed and self._changes_security(earlier, workload, evidence):
            changes = changes_since(earlier, workload, snapshot)
            if runs:  # a Job that stands for a revision is compared without its labels
                changes = tuple(each for each in changes if not each.path.startswith("labels."))
            if runs and all(change.path.endswith(".image") for change in changes):
                blamed = SECURITY_CHANGE  # a snapshot file does not show which setting it was
        # Most revisions change an image, which does not decide whether a pod fits.
        changes = tuple(change for change in changes if not change.path.endswith(".image"))
        if not (blamed or changes):
            return None
        what = blamed or describe_changes(likeliest_change(changes, evidence), changes, old, new)
        return Suspect(
            replace(recent, action_text=what), earlier_revision=earlier, is_own_workload=True
        )

    def _changes_security(self, earlier: Revision, workload: Workload, evidence: Evidence) -> bool:
        """Return whether the workload is refused, and has changed what Pod Security reads.

        Scheduling does not read those fields, so `PodTemplate` lacks them and `template_changes`
        misses the change.
        """
        snapshot = self.cluster.snapshot
        earlier_traits = traits_of(earlier, snapshot)
        if evidence.subject is None or earlier_traits is None:
            return False
        return earlier_traits != traits_of(workload, snapshot)

    def _template_suspect(self, workload: Workload) -> Suspect | None:
        """Return the latest template change in the period that can affect other pods, or None."""
        for newer, older in pairwise(self._revisions_without_failed_releases(workload)):
            if not self._was_replaced_in_period(workload, older, newer):
                return None
            old = template_of_revision(older)
            new = template_of_revision(newer)
            changes = [change for change in template_changes(old, new) if _concerns_others(change)]
            if changes:
                what = describe_changes(max(changes, key=is_request_change), changes, old, new)
                time = _time_of_rollout(newer, older)
                recent = self._change(ChangeCode.TEMPLATE_CHANGED, workload, what, time)
                suspect = Suspect(recent, earlier_revision=older)
                return self._with_affected_pods(suspect, workload, _creation_time(newer), old, new)
        return None

    def _revisions_without_failed_releases(self, workload: Workload) -> list[Revision]:
        """Return the revisions, the newest first, without those that were given up half-way.

        A release that never replaced the pods has freed no room, so leaving it has taken none.
        """
        revisions = list(revisions_of(workload, self.cluster.snapshot))
        if not revisions:
            return []
        current, *earlier = revisions
        times = (
            _creation_time(pod) for pod in self._pods(workload) if is_of_revision(pod, current)
        )
        oldest_pod_time = min(filter(None, times), default="")
        kept = [current]
        for position, revision in enumerate(earlier):
            # A complete rollout would have replaced a pod that is older than the revision.
            is_outlived = "" < oldest_pod_time < _creation_time(revision)
            if not (
                is_outlived or self._never_had_node(revision, kept[-1], earlier[position + 1 :])
            ):
                kept.append(revision)
        return kept

    def _never_had_node(
        self, revision: Revision, successor: Revision, predecessors: Sequence[Revision]
    ) -> bool:
        """Return whether a revision selects no node, and its successor has gone back on that.

        Without the way back, the revision may have run on a pool that has been replaced since.
        """
        rules = _node_rules_of(revision)
        later_rules = _node_rules_of(successor)
        is_taken_back = _time_of_rollout(successor, revision) is None or any(
            _node_rules_of(predecessor) == later_rules for predecessor in predecessors
        )
        if rules == later_rules or not is_taken_back:
            return False
        affinity = RequiredNodeAffinity.of(Pod(spec=revision.template.spec))
        return not any(map(affinity.matches, self.cluster.nodes.values()))

    def _was_replaced_in_period(self, workload: Workload, older: Revision, newer: Revision) -> bool:
        if time := _time_of_rollout(newer, older):
            return self.period.includes(time)
        # A rollback has no time of its own. It counts as recent if either revision was created in
        # the period, or if the replaced one was still being scaled then.
        steps = scaling_steps(workload, self.cluster.snapshot)
        scaling_times = (step.at for step in steps if step.replica_set == older.name)
        return any(
            map(
                self.period.includes, (_creation_time(older), _creation_time(newer), *scaling_times)
            )
        )

    def _with_affected_pods(
        self, suspect: Suspect, workload: Workload, since: str, old: PodTemplate, new: PodTemplate
    ) -> Suspect:
        """Complete the suspect with the pods that the workload has created `since` a timestamp.

        A pod counts as added if the `old` template would not have allowed its node. Any other pod
        counts as changed, and is given as the `old` template would have made it.
        """
        old_node_rules = RequiredNodeAffinity.of(Pod(spec=old.spec))
        new_tolerations = set(new.spec.tolerations).difference(old.spec.tolerations)
        added: list[Pod] = []
        earlier: list[Pod] = []
        for pod in self._pods(workload):
            if _creation_time(pod) < since:
                continue
            node = self.cluster.nodes.get(pod.spec.node_name)
            old_tolerations = [
                toleration
                for toleration in pod.spec.tolerations
                if toleration not in new_tolerations
            ]
            needs_new_toleration = (
                node
                and new_tolerations
                and untolerated_taints(node.node.spec.taints, old_tolerations)
            )
            if node is not None and (needs_new_toleration or not old_node_rules.matches(node)):
                added.append(pod)
            else:
                earlier.append(_with_earlier_fields(pod, old, new))
        return replace(suspect, added_objects=tuple(added), earlier_objects=tuple(earlier))


def _scaling_history_of(cluster: ClusterView, owner: Owner) -> ScalingHistory | None:
    workload = stored_workload(owner, cluster.snapshot)
    return ScalingHistory(workload, cluster.snapshot) if workload else None


def _creation_time(item: Object) -> str:
    return item.metadata.creation_timestamp or ""


def _node_rules_of(revision: Revision) -> object:
    spec = revision.template.spec
    return spec.node_selector, spec.required_node_affinity


def _time_of_rollout(newer: Revision, older: Revision) -> str | None:
    """Return when one revision replaced another; None for a rollback, which reuses an old one."""
    is_reused = (
        _creation_time(newer) <= _creation_time(older)
        or _REVISION_HISTORY_ANNOTATION in newer.metadata.annotations
    )
    return None if is_reused else _creation_time(newer)


def _top_owner_of(pod: Pod, snapshot: Snapshot) -> Object | None:
    """Return the object that decides how many such pods there are; None if that is not known.

    That is the topmost workload, such as a Deployment, or the pod itself if it has no owner.
    """
    if pod.metadata.controller is None:
        return None if pod.metadata.owner_references else pod
    owners = [owner for owner in owners_of(pod, snapshot) if isinstance(owner, PodOwner)]
    if not owners:
        return None
    top = owners[-1]
    # Something else may control a ReplicaSet or a Job. It then creates new ones routinely, so that
    # their creation is no sign of a change.
    is_routine = not isinstance(top, Rollable) and top.metadata.controller is not None
    return None if is_routine else top


def _seniority(pod: Pod, workload: Workload) -> tuple[object, ...]:
    """Return a sort key that puts the pods last which a scale-up has most likely added."""
    if workload.has_ordinals:
        return ordinal_of(pod) or 0, pod.name
    return not pod.spec.node_name, _creation_time(pod), pod.name


def _concerns_others(change: TemplateFieldChange) -> bool:
    """Return whether a change of one workload's template can affect where other pods fit."""
    if ".resources." in change.path:
        return ".requests." in change.path or ".limits." in change.path
    return bool(_BLOCKING_FIELDS.search(change.path) or _PLACEMENT_FIELDS.search(change.path))


def _with_earlier_fields(pod: Pod, old: PodTemplate, new: PodTemplate) -> Pod:
    """Return a pod of the `new` template as it would have been with the `old` one.

    Only what can affect other pods is reverted: resources, ports, affinity and labels.
    """
    labels = {key: value for key, value in pod.labels.items() if key not in new.metadata.labels}
    spec = replace(
        pod.spec,
        containers=_revert_containers(pod.spec.containers, old, new),
        init_containers=_revert_containers(pod.spec.init_containers, old, new),
        affinity=pod.spec.affinity if old.spec.affinity == new.spec.affinity else old.spec.affinity,
    )
    metadata = replace(pod.metadata, labels=labels | old.metadata.labels)
    # The status has the amounts that the kubelet has allocated, and they would count too.
    status = replace(pod.status, container_statuses=(), init_container_statuses=())
    return replace(pod, metadata=metadata, spec=spec, status=status)


def _revert_containers(
    containers: Sequence[Container], old: PodTemplate, new: PodTemplate
) -> tuple[Container, ...]:
    """Return a pod's containers with the resources and ports that the `old` template gave them.

    A container that neither template has, such as an injected sidecar, stays as it is.
    """
    old_by_name = {container.name: container for container in containers_of(old.spec)}
    new_by_name = {container.name: container for container in containers_of(new.spec)}
    reverted = []
    for container in containers:
        before = old_by_name.get(container.name)
        after = new_by_name.get(container.name)
        if before is None and after is not None:
            continue  # the new template has added this container
        if before is not None and _resources_and_ports(before) != _resources_and_ports(after):
            reverted.append(
                replace(container, resources=_resources_as_admitted(before), ports=before.ports)
            )
        else:
            reverted.append(container)
    return tuple(reverted)


def _resources_and_ports(container: Container | None) -> object:
    return container and (container.resources, container.ports)


def _resources_as_admitted(container: Container) -> ResourceRequirements:
    """Return the resources of a template's container, with the requests that its limits imply."""
    resources = container.resources
    return replace(resources, requests=resources.limits | resources.requests)
