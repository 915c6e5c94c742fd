"""The recent changes of workloads: they are new, have more pods, or have another template."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from typing import Final, cast

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.base.words import format_count
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.diagnosis.explain.history.change import ChangeCode, RecentChange, Suspect
from kschedx.diagnosis.explain.history.period import Period, runs_as_revisions
from kschedx.diagnosis.explain.history.template_words import (
    blocking_change,
    describe_changes,
    is_of_request,
)
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Container, Pod, PodTemplate, ResourceRequirements
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import PodOwner, Workload
from kschedx.model.cluster.clock import seconds_between
from kschedx.model.cluster.history.growth import ReplicaGrowth, ScalingHistory
from kschedx.model.cluster.history.scaling_events import SAME_STEP_SECONDS, scaling_steps
from kschedx.model.cluster.mutations.example import stored_workload
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.names import name_owner, object_name
from kschedx.model.cluster.owners import owners_of
from kschedx.model.cluster.ownership import Owner, ordinal_of, owner_of, pods_of
from kschedx.model.cluster.placement import RequiredNodeAffinity, untolerated_taints
from kschedx.model.cluster.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.revisions import (
    TemplateFieldChange,
    changes_since,
    revisions_of,
    template_changes,
    template_of_revision,
)
from kschedx.model.cluster.scalers import scaler_name, scaler_of
from kschedx.model.cluster.views import ClusterView
from kschedx.model.cluster.workload import jobs_of
from kschedx.model.cluster.workload_progress import active_pods
from kschedx.model.snapshot.admission.pod_security import traits_of
from kschedx.model.snapshot.snapshot import Snapshot

_EARLIER_NUMBERS: Final = "deployment.kubernetes.io/revision-history"
_OF_ROOM: Final = lazy_compile(
    r"(\]|^)\.?resources\.|hostPort$|^affinity\.podAntiAffinity\.required|^labels\."
)
"""The paths of the fields of a template with which its pods can keep others from a node."""
_OF_PLACE: Final = lazy_compile(r"^(nodeSelector|affinity\.nodeAffinity\.required|tolerations)")
"""The paths of the fields with which its pods can come to other nodes."""


class WorkloadChanges(Record):
    """Finds the changes of workloads in one period."""

    cluster: ClusterView
    period: Period
    namespace: str
    """The namespace that messages leave out."""

    def behind(self, pods: Iterable[Pod], but: Workload) -> Iterator[Suspect]:
        """Yield the changes that have added or changed any of these pods, apart from one's own."""
        snapshot = self.cluster.snapshot
        start = self.period.start
        young = (pod for pod in pods if (pod.metadata.creation_timestamp or "") > start)
        examples = {(p.namespace, p.metadata.owner_references or p.name): p for p in young}
        tops = (_top_of(pod, snapshot) for pod in examples.values())
        items = {Owner.of(item): item for item in tops if item is not None}
        for _, item in sorted(items.items()):
            if Owner.of(item) == Owner.of(but):
                continue
            if self.period.includes(item.metadata.creation_timestamp):
                yield self._creation(item)
            elif isinstance(item, Workload):
                yield from filter(None, (self.growth(item), self._new_revision(item)))

    def _change(self, code: ChangeCode, item: Object, what: str, time: str | None) -> RecentChange:
        change = RecentChange(code, ObjectName.of(item), object_name(item, self.namespace), what)
        return change.dated(time, self.cluster.calendar)

    def _pods(self, item: Object) -> list[Pod]:
        snapshot = self.cluster.snapshot
        if isinstance(item, Pod):
            return [item]
        owners = [item] if isinstance(item, Workload) else jobs_of(cast("PodOwner", item), snapshot)
        return active_pods(pod for owner in owners for pod in pods_of(snapshot, owner))

    def _creation(self, item: Object) -> Suspect:
        time = item.metadata.creation_timestamp
        change = self._change(ChangeCode.CREATED, item, "was created", time)
        return Suspect(change, tuple(self._pods(item)), replicas=0)

    def growth(self, item: Workload) -> Suspect | None:
        """Return the rise in the workload's replicas. It has added the youngest pods."""
        history = self.cluster.cached_for_pods(_scaling_of, Owner.of(item))
        growth = history.growth(self.period.start) if history else None
        if growth is None:
            return None
        start = f" from {growth.before}" if growth.is_count_certain else ""
        what = f"grew{start} to {format_count(item.replicas, 'replica')}"
        time = growth.at if growth.is_time_certain else None
        pods = sorted(self._pods(item), key=lambda pod: _seniority(pod, item))
        change = self._change(ChangeCode.SCALED_UP, item, what, time)
        change = replace(change, autoscaler=self._autoscaler_behind(growth, item))
        return Suspect(change, tuple(pods[growth.before :]), replicas=growth.before)

    def _autoscaler_behind(self, growth: ReplicaGrowth, item: Workload) -> str:
        """Return a clause on the autoscaler that has set the replicas; empty if none has."""
        snapshot = self.cluster.snapshot
        scaler = scaler_of(ObjectIdentity.of(item), snapshot)
        if scaler is None or not scaler.minimum <= item.replicas <= scaler.maximum:
            return ""
        from kschedx.model.cluster.scaler_measures import deciding_measure, status_of

        scaled_at = status_of(scaler, snapshot).scaled_at
        if scaled_at and seconds_between(scaled_at, growth.at) > SAME_STEP_SECONDS:
            return ""  # someone else has scaled it since
        if item.replicas == scaler.minimum:
            return f"{scaler_name(scaler)} keeps it at its minimum of {scaler.minimum}"
        measure = deciding_measure(scaler, item, snapshot)
        return f"{scaler_name(scaler)} scales it" + (f": {measure.clause}" if measure else "")

    def own_template(self, item: Workload, evidence: Evidence) -> Suspect | None:
        """Return the change of the workload's template since its last working revision."""
        snapshot = self.cluster.snapshot
        earlier = self.period.revision
        runs = runs_as_revisions(item, snapshot)
        revisions = runs or revisions_of(item, snapshot)
        if earlier is None or earlier is revisions[0]:
            return None
        templates = template_of_revision(earlier), runs[0].template if runs else item.template
        changes = template_changes(*templates)
        if self._changes_security(earlier, item, evidence):
            changes = changes_since(earlier, item, self.cluster.snapshot)
        if not (changes := tuple(c for c in changes if not c.path.endswith(".image"))):
            return None
        # With revisions in between, any of them may have made the change.
        time = _time_of_rollout(revisions[0], earlier) if earlier is revisions[1] else None
        what = describe_changes(blocking_change(changes, *templates, evidence), changes, *templates)
        change = self._change(ChangeCode.TEMPLATE_CHANGED, item, what, time)
        if runs and (cron_job := owner_of(item.metadata)):
            name = ObjectName(*cron_job)
            change = replace(change, object=name, who=name_owner(cron_job, self.namespace))
        return Suspect(change, revision=earlier, is_own=True)

    def _changes_security(self, earlier: Revision, item: Workload, evidence: Evidence) -> bool:
        """Return whether the workload is refused, and has changed what Pod Security reads.

        Scheduling does not read those fields, so the typed templates do not show the change.
        """
        snapshot = self.cluster.snapshot
        earlier_traits = traits_of(earlier, snapshot)
        if evidence.subject is None or earlier_traits is None:
            return False
        return earlier_traits != traits_of(item, snapshot)

    def _new_revision(self, item: Workload) -> Suspect | None:
        """Return the last revision whose pods are larger, repel others, or run elsewhere."""
        for newer, older in pairwise(revisions_of(item, self.cluster.snapshot)):
            if not self._was_replaced_in_period(item, older, newer):
                return None
            templates = template_of_revision(older), template_of_revision(newer)
            changes = [c for c in template_changes(*templates) if _concerns_others(c)]
            if changes:
                what = describe_changes(max(changes, key=is_of_request), changes, *templates)
                time = _time_of_rollout(newer, older)
                change = self._change(ChangeCode.TEMPLATE_CHANGED, item, what, time)
                suspect = Suspect(change, revision=older)
                return self._as_before(suspect, item, _created(newer), *templates)
        return None

    def _was_replaced_in_period(self, item: Workload, older: Revision, newer: Revision) -> bool:
        if time := _time_of_rollout(newer, older):
            return self.period.includes(time)
        steps = scaling_steps(item, self.cluster.snapshot)
        in_use = (step.at for step in steps if step.replica_set == older.name)
        return any(map(self.period.includes, (_created(older), _created(newer), *in_use)))

    def _as_before(
        self, suspect: Suspect, item: Workload, since: str, old: PodTemplate, new: PodTemplate
    ) -> Suspect:
        """Add the workload's new pods as they were. Some could not have been on their nodes."""
        rules = RequiredNodeAffinity.of(Pod(spec=old.spec))
        lost = set(new.spec.tolerations).difference(old.spec.tolerations)
        added = list[Pod]()
        earlier = list[Pod]()
        for pod in (pod for pod in self._pods(item) if _created(pod) >= since):
            node = self.cluster.nodes.get(pod.spec.node_name)
            tolerations = [each for each in pod.spec.tolerations if each not in lost]
            is_closed = node and lost and untolerated_taints(node.node.spec.taints, tolerations)
            if node is not None and (is_closed or not rules.matches(node)):
                added.append(pod)
            else:
                earlier.append(_with_earlier_fields(pod, old, new))
        return replace(suspect, added=tuple(added), earlier=tuple(earlier))


def _scaling_of(cluster: ClusterView, owner: Owner) -> ScalingHistory | None:
    item = stored_workload(owner, cluster.snapshot)
    return ScalingHistory(item, cluster.snapshot) if item else None


def _created(item: Object) -> str:
    return item.metadata.creation_timestamp or ""


def _time_of_rollout(newer: Revision, older: Revision) -> str | None:
    """Return when one revision replaced another; None for a rollback, which reuses an old one."""
    is_reused = _created(newer) <= _created(older) or _EARLIER_NUMBERS in newer.metadata.annotations
    return None if is_reused else _created(newer)


def _top_of(pod: Pod, snapshot: Snapshot) -> Object | None:
    """Return the object that decides how many such pods there are; None if that is not known."""
    if pod.metadata.controller is None:
        return None if pod.metadata.owner_references else pod
    owners = [each for each in owners_of(pod, snapshot) if isinstance(each, PodOwner)]
    if not owners:
        return None
    # The controller of a ReplicaSet or a Job makes new ones without any change.
    top = owners[-1]
    is_routine = not isinstance(top, Rollable) and top.metadata.controller is not None
    return None if is_routine else top


def _seniority(pod: Pod, item: Workload) -> tuple[object, ...]:
    """Return the key that sorts the pods which a scale-up has added to the end."""
    if item.has_ordinals:
        return ordinal_of(pod) or 0, pod.name
    return not pod.spec.node_name, _created(pod), pod.name


def _concerns_others(change: TemplateFieldChange) -> bool:
    if ".resources." in change.path:
        return ".requests." in change.path or ".limits." in change.path
    return bool(_OF_ROOM.search(change.path) or _OF_PLACE.search(change.path))


def _with_earlier_fields(pod: Pod, old: PodTemplate, new: PodTemplate) -> Pod:
    """Return a pod of the new template with what it would take of its node under the old one."""
    before, after = ({c.name: c for c in containers_of(each.spec)} for each in (old, new))

    def earlier(containers: Sequence[Container]) -> tuple[Container, ...]:
        kept = (each for each in containers if each.name in before or each.name not in after)
        return tuple(
            replace(each, resources=_as_admitted(was), ports=was.ports)
            if (was := before.get(each.name)) and _needs_of(was) != _needs_of(after.get(each.name))
            else each
            for each in kept
        )

    labels = {key: value for key, value in pod.labels.items() if key not in new.metadata.labels}
    spec = replace(
        pod.spec,
        containers=earlier(pod.spec.containers),
        init_containers=earlier(pod.spec.init_containers),
        affinity=pod.spec.affinity if old.spec.affinity == new.spec.affinity else old.spec.affinity,
    )
    metadata = replace(pod.metadata, labels=labels | old.metadata.labels)
    # The status has the amounts that the kubelet has allocated, and they would count too.
    status = replace(pod.status, container_statuses=(), init_container_statuses=())
    return replace(pod, metadata=metadata, spec=spec, status=status)


def _needs_of(container: Container | None) -> object:
    return container and (container.resources, container.ports)


def _as_admitted(container: Container) -> ResourceRequirements:
    """Return the resources of a template's container, with the requests that its limits imply."""
    resources = container.resources
    return replace(resources, requests=resources.limits | resources.requests)
