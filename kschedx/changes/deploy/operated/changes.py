"""Turns the operators' custom resources in the manifests into workloads that can be simulated.

It answers "will the pods of this Kafka or Elasticsearch still run after my change?". A new resource
gets pods that are derived from its fields. For a changed one, the change is applied to its running
pods. Either way, the workload is a `NamedPods`, in which each pod has its own template.

A `PodSet` is the equal pods that one part of a resource asks for, such as a node set. A "whole" is
the resource that others belong to, as KafkaNodePools belong to a Kafka; most resources are their
own whole. What cannot be derived is explained to the user in `ResourceChange.gap`.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import count, islice
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.manifests.sync import Sync
from kschedx.changes.deploy.operated.gaps import (
    SetsByPrefix,
    shrinks,
    why_partly_modelled,
    why_pods_are_unknown,
)
from kschedx.changes.deploy.operated.pod_set_change import (
    changed_fields,
    changed_template,
    with_image_like,
)
from kschedx.changes.deploy.operated.pod_sets import (
    custom_resources_in,
    nodes_without_pods,
    pod_sets_of,
    tied_nodes,
    tied_template,
    whole_of,
)
from kschedx.changes.deploy.operated.resource_change import PlannedStage, ResourceChange
from kschedx.changes.deploy.target import CHANGED, NEW, SAME, SCALED, Target, WorkloadDifference
from kschedx.model.api.meta import ObjectMeta, OwnerReference
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.validation import InvalidField
from kschedx.model.api.workloads.named_pod import NamedPod
from kschedx.model.api.workloads.named_pods import NamedPods
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.operated.places import ResourcePart
from kschedx.model.cluster.operated.pod_requests import refused_request
from kschedx.model.cluster.operated.pod_sets import PodSet
from kschedx.model.cluster.operated.run_pods import (
    STAGES_BY_KIND,
    RunStage,
    stage_of_machine_without_requests,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.operators import OperatorResource, operators_of_pod
from kschedx.model.cluster.workloads.ownership import Owner, controller_chain
from kschedx.model.snapshot.coverage import ABSENT
from kschedx.model.snapshot.custom_resources import CustomResource
from kschedx.model.snapshot.kinds import BY_TYPE
from kschedx.model.snapshot.snapshot import key_of
from kschedx.replay.simulate.named_pods import (
    MAX_SET_SIZE,
    derive_operator_workloads,
    replacement_for,
)

MAX_STAGES: Final = 30
"""Maximum number of different pods that are checked for a run, such as an Argo Workflow.

Each of them takes a simulation.
"""


def resource_changes(sync: Sync) -> tuple[ResourceChange, ...]:
    """Compare the manifests' custom resources with the cluster. Return a change for each whole."""
    groups: dict[tuple[str, OperatorResource], list[CustomResource]] = {}
    for item in custom_resources_in(sync.manifests.applied_objects):
        groups.setdefault((item.namespace, whole_of(item)), []).append(item)
    planner = _Planner(sync)
    return tuple(planner.plan(whole, written) for (_, whole), written in groups.items())


class _Planner:
    """Works out the pods that custom resources have after the manifests are applied."""

    def __init__(self, sync: Sync) -> None:
        self._manifests = sync.manifests
        self._sync = sync
        self._cluster = sync.stored
        self._workloads = {
            Owner.of(item): item for item in derive_operator_workloads(self._cluster)
        }
        self._used_pod_keys = set(self._cluster.all(Pod))
        self._pods_by_owner: dict[tuple[str, OperatorResource | Owner], list[Pod]] = {}
        """The pods by namespace and custom resource, or else by namespace and direct owner."""
        for pod in self._cluster.all(Pod).values():
            controller = pod.metadata.controller
            if controller is not None and not pod.terminal:
                direct_owner = Owner(controller.kind, "", controller.name)
                for owner in operators_of_pod(pod, self._cluster) or (direct_owner,):
                    self._pods_by_owner.setdefault((pod.namespace, owner), []).append(pod)

    def plan(self, whole: OperatorResource, written: Sequence[CustomResource]) -> ResourceChange:
        """Return what happens to the pods of `whole`.

        `written` are the manifests of that resource and of its parts.
        """
        namespace = written[0].namespace
        old = self._old_resources(whole, namespace)
        new = old | {ObjectName.of(item): self._resource_after_apply(item) for item in written}

        def is_same(item: CustomResource) -> bool:
            before = old.get(ObjectName.of(item))
            after = new[ObjectName.of(item)]
            # `stop_mark` is an annotation that leaves the resource without pods.
            return before is not None and (before.spec, before.stop_mark) == (
                after.spec,
                after.stop_mark,
            )

        # Findings name the first resource, so put changed ones first, and a whole before its parts.
        in_order = sorted(written, key=lambda item: (is_same(item), item.kind != whole.kind))
        change = ResourceChange(tuple(in_order))
        sets = pod_sets_of(list(new.values()), whole)
        old_sets = {
            pod_set.name_prefix: pod_set for pod_set in pod_sets_of(list(old.values()), whole)
        }
        pods = self._existing_pods(whole, written[0], sets)
        metadata = ObjectMeta(name=whole.name, namespace=namespace)
        empty = NamedPods(metadata=metadata, group=whole.group, resource_kind=whole.kind, pods=())
        # `before` is None if there are no pods yet, or if their replacement is not modelled.
        before = self._workloads.get(Owner.of(empty))
        workload_pod_names = {pod.name for pod in before.pods} if before else set()
        # A "run" is a resource such as an Argo Workflow, whose pods start in stages and finish.
        is_run = (whole.group, whole.kind) in STAGES_BY_KIND
        staying = [] if is_run else list(_pods_outside_shrinking_sets(pods, sets, old_sets))
        other_pods = tuple(pod.key for pod in staying if pod.name not in workload_pod_names)
        change = replace(change, other_pods=other_pods)

        # Stop if the operator refuses the change or is paused, or if the pods cannot be derived.
        pause = next(filter(None, (item.pause_clause for item in new.values())), "")
        resumes = not pause and any(item.pause_clause for item in old.values())
        unchanged = all(map(is_same, written)) and not resumes
        if not unchanged and (refused := _first_refused_request(sets)):
            return replace(
                change, refused_field=refused, difference_without_target=CHANGED if old else NEW
            )
        pause_gap = f"{pause}, so the change is not rolled out" if pause else ""
        if gap := pause_gap or why_pods_are_unknown(written, sets, old_sets, has_pods=bool(pods)):
            return change if unchanged else replace(change, gap=gap)

        exists = all(self._cluster.get(type(item), key_of(item)) for item in written)
        suspension = next(filter(None, (pod_set.suspension for pod_set in sets)), "")
        difference: WorkloadDifference = CHANGED if suspension and not unchanged else SAME
        change = replace(
            change,
            suspension=suspension,
            difference_without_target=difference if exists or pods else NEW,
        )
        if not (unchanged and exists):
            change = replace(change, gap=why_partly_modelled(sets, old_sets, pods))
        if before is not None:
            return self._plan_existing_workload(change, before, pods, old_sets, sets)
        if unchanged and exists:
            return change
        if is_run:
            return self._plan_run(change, empty, new[change.shown_name], pods)
        # KubeVirt derives the requests of a VirtualMachine that states none, so it has a best case
        # too.
        if not pods and (stage := stage_of_machine_without_requests(sets)):
            return replace(change, stages=(self._plan_stage(change, empty, stage),))
        return self._plan_new_pods(change, empty, pods, old_sets, sets)

    def _old_resources(
        self, whole: OperatorResource, namespace: str
    ) -> dict[ObjectName, CustomResource]:
        """Return `whole` and its parts as they are before the change.

        A resource is taken from the cluster, or else from the manifests that were applied last.
        """
        return {
            ObjectName.of(item): item
            for snapshot in (self._sync.last_applied, self._cluster)
            for item in custom_resources_in(snapshot)
            if item.namespace == namespace and whole_of(item) == whole
        }

    def _existing_pods(
        self, whole: OperatorResource, resource: CustomResource, sets: Sequence[PodSet]
    ) -> list[Pod]:
        """Return the cluster's pods of `whole`. `resource` is its manifest or that of a part."""
        # If the snapshot lacks a pod's StatefulSet, only the set's name links the pod to `whole`.
        stateful_sets = [Owner(StatefulSet.kind_name, "", pod_set.name_prefix) for pod_set in sets]
        owners: list[OperatorResource | Owner] = [
            whole,
            *stateful_sets,
            *self._child_resources(resource),
        ]
        pods: list[Pod] = []
        for owner in owners:
            pods += self._pods_by_owner.get((resource.namespace, owner), ())
        return pods

    def _plan_existing_workload(
        self,
        change: ResourceChange,
        before: NamedPods,
        pods: Sequence[Pod],
        old_sets: SetsByPrefix,
        sets: Sequence[PodSet],
    ) -> ResourceChange:
        """Plan the rollout of the workload `before`. `pods` are all pods of its resource."""
        names = {pod.name for pod in before.pods}
        kinds_with_pods = set()
        for pod in pods:
            # A pod that is not in the workload is a helper, such as a connection pooler.
            if pod.name in names and (resources := operators_of_pod(pod, self._cluster)):
                kinds_with_pods.add(resources[0].kind)
        known_kinds = {pod_set.resource_part.resource.kind for pod_set in sets}
        # If a pod belongs to a kind of resource that no set comes from, that part was not read.
        if kinds_with_pods <= known_kinds:
            return self._plan_rollout(change, before, old_sets, sets)
        all_pods = replace(sets[0], replicas=before.replicas)
        return self._plan_with_unread_parts(change, before, old_sets, all_pods)

    def _child_resources(self, item: CustomResource) -> Iterator[OperatorResource]:
        """Yield the resources that own pods on behalf of `item`, such as a RayJob's RayCluster."""
        child = ResourcePart(item).pod_rules.child_resource
        if not child:
            return
        group, kind, suffix_pattern = child
        name_pattern = re.compile(re.escape(item.name) + suffix_pattern)
        for namespace, owner in self._pods_by_owner:
            has_kind = isinstance(owner, OperatorResource) and (owner.group, owner.kind) == (
                group,
                kind,
            )
            if has_kind and namespace == item.namespace and name_pattern.fullmatch(owner.name):
                yield OperatorResource(group, kind, owner.name)

    def _plan_run(
        self, change: ResourceChange, empty: NamedPods, item: CustomResource, pods: Sequence[Pod]
    ) -> ResourceChange:
        """Plan a run such as an Argo Workflow, whose pods start in stages.

        Of several stages with equal pods, only the first is planned. `pods` are the run's existing
        pods, and `empty` is its workload without any pod.
        """
        if pods and item.kind != "CronWorkflow":
            return replace(change, gap="a run with this name has already started")
        if item.value("suspend"):
            return change
        # Each part is a stage, or a clause on something that cannot be derived.
        parts = list(STAGES_BY_KIND[item.group, item.kind](item))
        gaps = list(dict.fromkeys(part for part in parts if isinstance(part, str)))
        distinct_stages: dict[str, RunStage] = {}
        for part in parts:
            if isinstance(part, RunStage) and part.pods.replicas:
                distinct_stages.setdefault(repr((part.pods.spec, part.doubt)), part)
        if len(distinct_stages) > MAX_STAGES:
            gaps.append(f"only {MAX_STAGES} of its different pods were simulated")
        first_stages = islice(distinct_stages.values(), MAX_STAGES)
        stages = tuple(self._plan_stage(change, empty, stage) for stage in first_stages)
        gap = gaps[0] if gaps else ""
        if len(gaps) > 1:
            gap += f" (and {len(gaps) - 1} more)"
        return replace(change, stages=stages, gap=gap)

    def _plan_stage(
        self, change: ResourceChange, empty: NamedPods, stage: RunStage
    ) -> PlannedStage:
        """Turn the pods of a stage, and those of its best case, into workloads."""

        def plan_set(pod_set: PodSet) -> ResourceChange:
            return self._plan_new_pods(change, empty, (), {}, [pod_set])

        best_case = plan_set(stage.best_case) if stage.best_case else None
        return PlannedStage(stage, plan_set(stage.pods), best_case)

    def _plan_with_unread_parts(
        self, change: ResourceChange, before: NamedPods, old_sets: SetsByPrefix, pod_set: PodSet
    ) -> ResourceChange:
        """Plan the rollout of a resource whose parts, such as KafkaNodePools, were not read.

        Only a new image or version is sure to reach the pods. The parts may override anything else.
        """
        old = old_sets.get(pod_set.name_prefix)
        old_without_image = old and replace(old, image="", version="")
        new_without_image = replace(pod_set, image="", version="")
        if any(
            changed_template(pod.template, old_without_image, new_without_image) != pod.template
            for pod in before.pods
        ):
            return replace(
                change, gap="its node pools were not read, and they may override the change"
            )
        return self._plan_rollout(change, before, old_sets, [pod_set])

    def _resource_after_apply(self, item: CustomResource) -> CustomResource:
        """Return the resource as the cluster stores it after its manifest is applied."""
        stored = self._cluster.get(type(item), key_of(item))
        write = self._sync.write_of(item)
        new = write.after.typed_object if write else None
        if stored is None or not isinstance(new, CustomResource):
            return stored or item
        annotations = {**new.metadata.annotations, **item.metadata.annotations}
        metadata = replace(item.metadata, labels=new.labels, annotations=annotations)
        return replace(item, metadata=metadata, spec=new.spec)

    def _plan_rollout(
        self,
        change: ResourceChange,
        before: NamedPods,
        old_sets: SetsByPrefix,
        sets: Sequence[PodSet],
    ) -> ResourceChange:
        """Apply the change to the running pods, and add or remove pods as the replicas ask."""
        kept_sets = [pod_set for pod_set in sets if pod_set.replicas]
        kept_prefixes = {pod_set.name_prefix for pod_set in kept_sets}
        removed_sets = [
            old_set
            for old_set in old_sets.values()
            if old_set.replicas and old_set.name_prefix not in kept_prefixes
        ]
        if removed_sets and not kept_sets:
            return replace(change, gap="the removal of all its pods is not simulated")
        removed_pods = _pod_names_in_sets(before, removed_sets) - _pod_names_in_sets(
            before, kept_sets
        )
        change = replace(change, removed=tuple(sorted(removed_pods)))

        workload = before
        # The set of each pod, by the pod's name, for the sets that change or grow.
        set_by_pod: dict[str, PodSet] = {}
        for pod_set in sets:
            old = old_sets.get(pod_set.name_prefix)
            members = _pods_in_set(workload, pod_set)
            updated = {
                pod.name: pod.with_template(changed_template(pod.template, old, pod_set))
                for pod in members
            }
            outdated = next((pod for pod in members if pod != updated[pod.name]), None)
            if outdated is not None:
                fields = changed_fields(outdated.template, updated[outdated.name].template, pod_set)
                change = replace(change, rollout_triggers=(*change.rollout_triggers, *fields))
            grows = pod_set.replicas > max(len(members), 0 if old is None else old.replicas)
            if outdated is not None or grows:
                pods = tuple(updated.get(pod.name, pod) for pod in workload.pods)
                change, workload = self._resize_set(change, replace(workload, pods=pods), pod_set)
                set_by_pod |= {pod.name: pod_set for pod in _pods_in_set(workload, pod_set)}
            elif shrinks(pod_set, old_sets):
                change, workload = self._resize_set(change, workload, pod_set)
        if not workload.pods:
            return change

        old_pods = {pod.name: pod for pod in before.pods}
        replaces_pods = any(old_pods.get(pod.name, pod) != pod for pod in workload.pods)
        versions = {pod_set.version for pod_set in (*old_sets.values(), *sets)} - {""}
        # A new set may be the first to get a new version. That is a rollout, and not only growth.
        changes_version = bool(set_by_pod) and len(versions) > 1
        difference: WorkloadDifference = SCALED if set_by_pod else SAME
        if replaces_pods or changes_version:
            difference = CHANGED
        if set_by_pod:
            workload = workload.with_selected_pods(set_by_pod)
        return self._with_target(
            replace(change, set_by_pod=set_by_pod), workload, before, difference
        )

    def _resize_set(
        self, change: ResourceChange, workload: NamedPods, pod_set: PodSet
    ) -> tuple[ResourceChange, NamedPods]:
        """Return the change and the workload after one set gets its wanted number of pods.

        If StatefulSets own the pods, these are resized, so that new pods also get volume claims.
        """
        owner_kinds = {
            pod.controller.name: pod.controller.kind for pod in _pods_in_set(workload, pod_set)
        }
        stateful_sets = [
            name
            for name, kind in owner_kinds.items()
            if kind == StatefulSet.kind_name
            and self._cluster.get(StatefulSet, f"{workload.namespace}/{name}")
        ]
        if pod_set.replicas:
            for name in stateful_sets:
                size = min(pod_set.replicas // pod_set.shards, MAX_SET_SIZE)
                workload = workload.with_stateful_set_size(name, size)
        replacement = replacement_for(workload)
        # Pods at the end are removed. An operator removes the highest numbers first, and a primary
        # last. Sorting by length puts "db-9" before "db-10".
        members = sorted(
            _pods_in_set(workload, pod_set),
            key=lambda pod: (-replacement.role_index_of(pod.labels), len(pod.name), pod.name),
        )
        surplus = set() if stateful_sets else {pod.name for pod in members[pod_set.replicas :]}
        self._used_pod_keys.update(f"{workload.namespace}/{pod.name}" for pod in members)
        example = members[-1].template if members else None
        change, added = self._make_pods(change, pod_set, pod_set.replicas - len(members), example)
        if example is None and workload.pods:
            # The set is new, so its image is taken from a pod of another set.
            running = workload.pods[0].template
            added = [
                replace(pod, template=with_image_like(pod.template, running, pod_set))
                for pod in added
            ]
        kept = [pod for pod in workload.pods if pod.name not in surplus]
        return change, replace(workload, pods=(*kept, *added))

    def _plan_new_pods(
        self,
        change: ResourceChange,
        empty: NamedPods,
        running: Sequence[Pod],
        old_sets: SetsByPrefix,
        sets: Sequence[PodSet],
    ) -> ResourceChange:
        """Plan only the pods that the sets lack, for a resource whose rollout is not simulated.

        If the change affects a set's `running` pods, they are taken to be deleted before any new
        pod is created. `empty` is the resource's workload without any pod.
        """
        new_pods: list[NamedPod] = []
        set_by_pod: dict[str, PodSet] = {}
        pods_per_role: Counter[str] = Counter()
        for pod_set in sets:
            members = [pod for pod in running if pod_set.contains_pod(pod.name, pod.labels)]
            old = old_sets.get(pod_set.name_prefix)
            if old is not None and not old.replicas:
                old = None  # this set had no pods, so another set has made the members
            nodes = None  # None means that the scheduler chooses the nodes
            # `tied_to` is set if selected nodes or disks decide where the pods go.
            if pod_set.resource_part.pod_rules.tied_to:
                nodes, members = tied_nodes(pod_set, members, self._cluster)
            pods_per_role[pod_set.role] += pod_set.replicas if nodes is None else len(nodes)
            templates = [PodTemplate(metadata=pod.metadata, spec=pod.spec) for pod in members]
            does_not_grow = old is not None and pod_set.replicas <= old.replicas
            if any(changed_template(template, old, pod_set) != template for template in templates):
                deleted = (
                    item for pod in members for item in (pod, *controller_chain(pod, self._cluster))
                )
                change = replace(change, deleted=(*change.deleted, *deleted))
                members = []
            elif nodes is None and does_not_grow and members:
                continue
            if nodes is None:
                change, added = self._make_pods(
                    change, pod_set, pod_set.replicas - len(members), None
                )
            else:
                nodes = nodes_without_pods(nodes, members)
                change, added = self._make_pods(change, pod_set, len(nodes), None)
                added = [
                    replace(pod, template=tied_template(pod_set, pod.template, node))
                    for pod, node in zip(added, nodes, strict=False)
                ]
            new_pods += added
            set_by_pod |= {pod.name: pod_set for pod in added}
        if not new_pods:
            return change
        # The unary plus drops the roles that have no pods.
        change = replace(change, set_by_pod=set_by_pod, pod_counts_by_role=+pods_per_role)
        return self._with_target(change, replace(empty, pods=tuple(new_pods)), None, NEW)

    def _with_target(
        self,
        change: ResourceChange,
        workload: NamedPods,
        before: NamedPods | None,
        difference: WorkloadDifference,
    ) -> ResourceChange:
        place = self._manifests.source(change.written_resources[0])
        return replace(
            change, target=Target(workload, before or ABSENT, change.shown_name, place, difference)
        )

    def _make_pods(
        self, change: ResourceChange, pod_set: PodSet, number: int, example: PodTemplate | None
    ) -> tuple[ResourceChange, list[NamedPod]]:
        """Return `number` new pods of a set, and `change` with what is not modelled about them.

        The pods copy the template `example` without its volume claims. If `example` is None, their
        template is derived from the resource. A `number` below 1 gives no pods.
        """
        resource = pod_set.resource_part.resource
        template = pod_set.template
        if example is not None:
            volumes = tuple(
                volume for volume in example.spec.volumes if not volume.persistent_volume_claim
            )
            template = replace(example, spec=replace(example.spec, volumes=volumes))
        change = replace(change, adds_pods=change.adds_pods or number > 0)
        if example is None and number > 0 and (label := next(pod_set.unknown_labels(), "")):
            reason = (
                f"a placement rule selects the label {label}, which its operator may or may not set"
            )
            change = replace(change, gap=reason)
        if number > MAX_SET_SIZE:
            change = replace(
                change,
                gap=f"only {MAX_SET_SIZE:,} of its new pods were simulated",
                unsimulated_pod_counts={
                    **change.unsimulated_pod_counts,
                    pod_set.name_prefix: number - MAX_SET_SIZE,
                },
            )
        api_version = BY_TYPE[type(resource)].api_version
        owner = OwnerReference(resource.kind, resource.name, "", api_version, controller=True)
        ordinals = count(pod_set.resource_part.pod_rules.first_ordinal)
        keys = (f"{resource.namespace}/{pod_set.name_prefix}-{ordinal}" for ordinal in ordinals)
        unused_keys = (key for key in keys if key not in self._used_pod_keys)
        new_keys = list(islice(unused_keys, max(0, min(number, MAX_SET_SIZE))))
        self._used_pod_keys.update(new_keys)
        names = (key.partition("/")[2] for key in new_keys)
        return change, [NamedPod(name, owner, template.metadata.labels, template) for name in names]


def _pods_in_set(workload: NamedPods, pod_set: PodSet) -> list[NamedPod]:
    return [pod for pod in workload.pods if pod_set.contains_pod(pod.name, pod.labels)]


def _pod_names_in_sets(workload: NamedPods, sets: Sequence[PodSet]) -> set[str]:
    return {pod.name for pod_set in sets for pod in _pods_in_set(workload, pod_set)}


def _pods_outside_shrinking_sets(
    pods: Sequence[Pod], sets: Sequence[PodSet], old_sets: SetsByPrefix
) -> Iterator[Pod]:
    """Yield the pods that do not belong to a set which loses replicas."""
    shrinking = [pod_set for pod_set in sets if shrinks(pod_set, old_sets)]
    for pod in pods:
        if not any(pod_set.contains_pod(pod.name, pod.labels) for pod_set in shrinking):
            yield pod


def _first_refused_request(sets: Sequence[PodSet]) -> InvalidField | None:
    """Return the first resource request that the operator's webhook refuses; None if none is."""
    return next(filter(None, (refused_request(pod_set.resource_part) for pod_set in sets)), None)
