"""Simulates an operator, such as Strimzi or CloudNativePG, that replaces its pods in a set order.

It helps to answer "will the rollout finish if these database pods get more memory?". The pods are
*named pods*: each is deleted and then created again with the same name. `NamedPods` presents the
pods of one custom resource as a workload. The rules of each operator are a `PodReplacement` in
`model/ecosystem/pod_replacement.py`. They sort the pods into *roles*, such as replicas and primary,
that are replaced one after another. As in a real cluster, a pod of a StatefulSet is recreated by
that StatefulSet's controller, from the template that the operator wrote.

A rule that ends in `_path` names the field of the custom resource that has a setting, and is "" if
the operator has no such setting. `item.deletes_pods` is false if the operator leaves the deletion
of old pods to its StatefulSets.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import ClassVar, cast

from kschedx.base.record import replace
from kschedx.base.words import format_count, inflect, join_names
from kschedx.model.api.meta import kind_name
from kschedx.model.api.pod import Pod, PodSpec, PodStatus, PodTemplate
from kschedx.model.api.quantity import CPU, MEMORY, to_milli
from kschedx.model.api.workloads.named_pod import NamedPod
from kschedx.model.api.workloads.named_pods import NamedPods
from kschedx.model.cluster.operated.pod_requests import raised_limits
from kschedx.model.cluster.views.node_view import NodeView
from kschedx.model.cluster.views.pod_view import PodView
from kschedx.model.cluster.workloads.ownership import Owner
from kschedx.model.ecosystem.pod_replacement import UNKNOWN_OPERATOR, Guard, PodReplacement, Role
from kschedx.replay.simulate.controllers.controller import Controller
from kschedx.replay.simulate.controllers.facts import OutsideWait
from kschedx.replay.simulate.controllers.image_versions import (
    has_same_version,
    image_version,
    is_version_upgrade,
    main_image_of,
    why_no_rolling_upgrade,
)
from kschedx.replay.simulate.controllers.operator_order import (
    Slot,
    next_deletions,
    replacement_order,
)
from kschedx.replay.simulate.controllers.statefulset import StatefulSetController
from kschedx.replay.simulate.live_pod import LivePod
from kschedx.replay.simulate.named_pods import MAX_SET_SIZE, basis_of, replacement_for
from kschedx.replay.simulate.world import World


def max_pods_to_add(max_surge: int, actual: int, wanted: int) -> int:
    """Return how many pods may be added, if `actual` pods exist and `wanted` pods are the goal.

    A negative `max_surge` means no limit.
    """
    return wanted if max_surge < 0 else max(wanted + max_surge - actual, 0)


def _with_resources_of(spec: PodSpec, other: PodSpec) -> PodSpec:
    """Return `spec` with the resources that the containers of the same names have in `other`."""
    resources = {container.name: container.resources for container in other.containers}
    containers = (replace(c, resources=resources.get(c.name, c.resources)) for c in spec.containers)
    return replace(spec, containers=tuple(containers))


def _only_resources_differ(old_templates: Mapping[str, PodTemplate], pod: NamedPod) -> bool:
    """Whether the pod's template has changed, and only in the resources of its containers."""
    old = old_templates.get(pod.name, pod.template)
    new = pod.template
    return old != new and new == replace(old, spec=_with_resources_of(old.spec, new.spec))


def _quality_of_service(spec: PodSpec) -> str:
    """Return the pod's QoS class, which no resize may change."""
    amounts = []
    for container in (*spec.containers, *spec.init_containers):
        for resource in (CPU, MEMORY):
            request = to_milli(container.resources.requests.get(resource, 0))
            limit = to_milli(container.resources.limits.get(resource, 0))
            amounts.append((request, limit))
    if all(0 < request == limit for request, limit in amounts):
        return "Guaranteed"
    return "Burstable" if any(request or limit for request, limit in amounts) else "BestEffort"


def _without_priority(template: PodTemplate) -> PodTemplate:
    spec = replace(template.spec, priority_class_name="", priority=None, preemption_policy=None)
    return replace(template, spec=spec)


def _count_ready(pods: Sequence[LivePod]) -> int:
    return sum(live.ready and live.active for live in pods)


def _has_request_above_limit(item: NamedPods) -> bool:
    return any(
        raised_limits(container.resources.requests, container.resources.limits)
        for template in item.templates
        for container in template.spec.containers
    )


def _has_room_to_resize(node: NodeView, old: PodView, new: PodView) -> bool:
    """Whether the node has room for the requests of `new` in place of those of its pod `old`."""
    for resource, request in new.requests.items():
        used_by_others = node.requested.get(resource, 0) - old.requests.get(resource, 0)
        if used_by_others + request > node.allocatable.get(resource, 0):
            return False
    return True


class OrderedController(Controller[NamedPods]):
    """Recreates an operator's named pods, and replaces outdated ones in the operator's order."""

    awaited_state: ClassVar[str] = "Ready"

    def __init__(self, world: World, owner: Owner) -> None:
        super().__init__(world, owner)
        item = self.item
        self._default_rules = replacement_for(item)
        """How the operator replaces pods, without the settings of this custom resource."""
        self.resource = world.snapshot.custom_resource(
            item.group, item.resource_kind, item.namespace, item.name
        )
        """The custom resource; None if it was not read from the cluster."""
        self._pause_reason = self.resource.pause_clause if self.resource else ""
        """A clause on the setting that pauses the operator for this resource; usually empty."""
        self._health = self.resource.health if self.resource else ""
        """The health that the resource's status reports, such as "yellow"."""
        self.model_basis = basis_of(item)

        original = world.initial.store.workloads.get(owner)
        original_pods = original.pods if isinstance(original, NamedPods) else ()
        self._original_templates = {pod.name: pod.template for pod in original_pods}
        """The template of each pod at the start of the simulation, by pod name."""
        self._made_from = dict(self._original_templates)
        """The template of each pod that exists now, unless a StatefulSet has made the pod."""
        self._resized_count = 0
        initial_pods = world.initial.store.pods_of_workload(owner)
        self._health_may_recover = _count_ready(initial_pods) < len(original_pods)
        """Whether a pod is down at the start. If so, its return is taken to mend the health."""
        self._health_has_recovered = False

        # `_plan_rollout` sets the following for each version of the workload.
        self._versions: list[NamedPods] = []
        """The versions of the workload that were rolled out, the latest last."""
        self._rules = self._default_rules
        """The operator's rules with the resource's settings, for the latest version."""
        self._order: list[tuple[str, Role]] = []
        """The name and role of each pod, in the order of replacement."""
        self._deferred: set[str] = set()
        """The names of the pods that are replaced only when all others have the new version."""
        self._blocked_by_health: set[str] = set()
        """The names of the pods that are not deleted while they are Ready and the health is bad."""
        self._why_not_simulated = ""
        """The reason why the latest version is not simulated; empty if it is."""

    # The plan of a rollout

    def _setting[T](self, path: str, default: T) -> T:
        """Return a field below the custom resource's `spec`; `default` if it is not known."""
        value: T = self.resource.value(path, default) if self.resource and path else default
        return value

    def _plan_rollout(self) -> None:
        """Work out the rules and the order for the workload's present version."""
        item = self.item
        rules = self._default_rules
        max_unavailable = self._setting(rules.max_unavailable_path, rules.max_unavailable)
        annotations = self.resource.metadata.annotations if self.resource else {}
        # A guard is a safety check of the operator that an annotation can switch off.
        guards_off = rules.guards_disabled_by(annotations)
        if max_unavailable < 0 or Guard.BUDGET in guards_off:
            max_unavailable = len(item.pods)  # no limit
        rules = replace(rules, max_unavailable=max_unavailable, disabled_guards=guards_off)

        # The order of Elasticsearch's data tiers, and the quorum of the last role (its masters),
        # matter only in an upgrade to a higher version of the application.
        images = self._old_and_new_images()
        stated_version = self._setting("version", "")
        is_upgrade = any(
            is_version_upgrade(old, new, stated_version) for old, new in images.values()
        )
        if not is_upgrade or Guard.TIER_ORDER in guards_off:
            rules = replace(rules, tier_order=())
        last_rank = len(rules.roles) - 1
        last_role_pods = {
            pod.name for pod in item.pods if rules.role_index_of(pod.labels) == last_rank
        }
        self._deferred = last_role_pods if is_upgrade and rules.quorum else set()
        if 0 < len(self._deferred) < rules.quorum:
            # With too few masters for a rolling upgrade, the operator waits for no pod to be Ready.
            rules = replace(
                rules,
                roles=(Role("pod"),),
                tiers=(),
                max_unavailable=len(item.pods),
                guards_by_bad_health=(),
            )

        self._blocked_by_health = self._pods_blocked_by_health(rules, images)
        self._why_not_simulated = "" if self._pause_reason else self._why_no_rolling_update(images)
        labels = {pod.name: pod.labels for pod in item.pods}
        self._order = replacement_order(labels, rules, self.world.choose)
        self._rules = rules
        self._versions.append(item)

    def _why_no_rolling_update(self, images: Mapping[str, tuple[str, str]]) -> str:
        """Return why the operator would not roll out the present version; empty if it would."""
        rules = self._default_rules
        item = self.item
        image_changes = list(images.values())
        if self._versions:
            # A second change, such as a rollback, starts from the version before it.
            previous_image = main_image_of(self._versions[-1].template.spec, item.main_container)
            new_image = main_image_of(item.template.spec, item.main_container)
            image_changes = [(previous_image, new_image)]
        for old, new in image_changes:
            if reason := why_no_rolling_upgrade(rules, image_version(old), image_version(new)):
                return f"{rules.operator} {reason}"
        if rules.validates_pods and _has_request_above_limit(item):
            return f"{rules.operator} replaces no pod while a request is above its limit"
        return ""

    def _old_and_new_images(self) -> dict[str, tuple[str, str]]:
        """Return each pod's main image at the start and the one that it will get, by pod name."""
        item = self.item
        main = item.main_container
        images = {}
        # A pod that the change adds is compared with any of the original pods.
        any_original = next(iter(self._original_templates.values()), None)
        for pod in item.pods:
            live = self.world.initial.store.pods.get(f"{item.namespace}/{pod.name}")
            old_template = self._original_templates.get(pod.name, any_original or pod.template)
            old_spec = live.pod.spec if live else old_template.spec
            images[pod.name] = main_image_of(old_spec, main), main_image_of(pod.template.spec, main)
        return images

    def _pods_blocked_by_health(
        self, rules: PodReplacement, images: Mapping[str, tuple[str, str]]
    ) -> set[str]:
        """Return the names of the pods that the application's bad health keeps from restarting."""
        guard = dict(rules.guards_by_bad_health).get(self._health)
        if guard is None or guard in rules.disabled_guards:
            return set()
        if guard is not Guard.DEGRADED:  # any bad health but yellow blocks all pods
            return set(images)
        # In yellow health, a pod restarts only for a new version, or if it is the only pod.
        if len(images) <= 1:
            return set()
        return {name for name, (old, new) in images.items() if has_same_version(old, new)}

    def _waits_for_user(self, role: Role) -> bool:
        """Whether the operator leaves this role to the user, as with a supervised primary."""
        hold = self._default_rules.hold
        if hold is None or role != self._default_rules.roles[-1]:
            return False
        return self._setting(hold.path, "") == hold.value

    # The steps of a sync

    def sync(self) -> None:
        world = self.world
        item = self.item
        for pod in item.pods:
            if self._stateful_set_controller(self._direct_owner_of(pod)) is None:
                self._recreate(pod)
        if not world.changes or self.owner not in world.watched:
            return  # only a workload under test is rolled out, and only after a change

        is_new_version = not self._versions or self._versions[-1] is not item
        if is_new_version:
            # From now on, the operator's StatefulSets count as parts of this workload.
            world.store.adopt(item, stateful_sets=True)
            world.watched.update(world.store.replica_sets_of(self.owner))
            self._plan_rollout()
            if self._why_not_simulated:
                world.not_checked[str(self.owner)] = self._why_not_simulated
            elif not self._pause_reason:
                self._delete_surplus()
        if self._pause_reason or self._why_not_simulated:
            return
        self._write_stateful_sets()
        if item.deletes_pods:
            self._resize_in_place()
            for live in list(next_deletions(self._slots(), self._rules)):
                world.delete(live.key, why=f"{self._rules.operator} replaces it")

    def _delete_surplus(self) -> None:
        """Delete the pods that the workload no longer has. A StatefulSet removes its own."""
        for name in sorted(self._made_from.keys() - {pod.name for pod in self.item.pods}):
            live = self._pod_named(name)
            if live is None or live.terminating or self._stateful_set_controller(live.owner):
                continue
            self.world.delete(live.key, why=f"{self._rules.operator} scales down")

    def _direct_owner_of(self, pod: NamedPod) -> Owner:
        """Return the pod's controller: a StatefulSet, a StrimziPodSet or the resource itself."""
        reference = pod.controller
        kind = kind_name(reference.api_version, reference.kind)
        return Owner(kind, self.owner.namespace, reference.name)

    def _pod_named(self, name: str) -> LivePod | None:
        return self.world.store.pods.get(f"{self.owner.namespace}/{name}")

    def _stateful_set_controller(self, owner: Owner | None) -> StatefulSetController | None:
        """Return the controller of a pod's owner if that is a stored StatefulSet; else None."""
        world = self.world
        if owner is None or owner == self.owner or owner not in world.store.workloads:
            return None
        if owner not in world.controllers:
            world.controllers[owner] = StatefulSetController(world, owner)
        return cast("StatefulSetController", world.controllers[owner])

    def _write_stateful_sets(self) -> None:
        """Give each StatefulSet its new template, and move it towards its new size."""
        world = self.world
        item = self.item
        templates = {self._direct_owner_of(pod): pod.template for pod in item.pods}
        sizes = Counter(map(self._direct_owner_of, item.pods))
        controllers = list(filter(None, map(self._stateful_set_controller, sorted(sizes))))

        # An operator with a change budget (ECK) limits how many pods it adds and removes at once.
        max_surge = self._setting(self._rules.max_surge_path, -1)
        replicas = sum(controller.item.replicas for controller in controllers)
        may_add = max_pods_to_add(max_surge, replicas, len(item.pods))
        ready = _count_ready(world.store.pods_of_workload(self.owner))
        spare = ready - len(item.pods) + self._rules.max_unavailable
        may_remove = max(spare, 0) if self._rules.max_surge_path else MAX_SET_SIZE

        def shrinks(controller: StatefulSetController) -> bool:
            return sizes[controller.owner] < controller.item.replicas

        for controller in sorted(controllers, key=shrinks):  # those that shrink come last
            wanted_change = sizes[controller.owner] - controller.item.replicas
            change = min(max(wanted_change, -may_remove), may_add)
            stateful_set = controller.item.with_template(templates[controller.owner])
            if change:
                stateful_set = stateful_set.with_replicas(stateful_set.replicas + change)
            may_add -= max(change, 0)
            may_remove -= max(-change, 0)
            world.set_workload(stateful_set)
            if controller.owner in world.dirty or controller.revisions is None:
                controller.sync()  # only then can it tell which of its pods are outdated

    def _recreate(self, pod: NamedPod) -> None:
        """Create the pod again if it has ended or is gone."""
        world = self.world
        live = self._pod_named(pod.name)
        if live is not None and live.terminal and not live.terminating:
            world.delete(live.key, why="it has ended")
        if self._pod_named(pod.name) is not None:
            return
        metadata = replace(
            pod.template.metadata,
            name=pod.name,
            namespace=self.owner.namespace,
            owner_references=(pod.controller,),
            creation_timestamp=world.timestamp(),
        )
        new = Pod(metadata=metadata, spec=pod.template.spec, status=PodStatus(phase="Pending"))
        if world.create_pod(world.admission.admit_pod(new), self._direct_owner_of(pod)):
            self._made_from[pod.name] = pod.template

    def _resize_in_place(self) -> None:
        """Give running pods their new resources, if the resource allows it and nodes have room."""
        world = self.world
        annotations = self.resource.metadata.annotations if self.resource else {}
        if annotations.get(self._rules.in_place_annotation) != "true":
            return
        for pod in self.item.pods:
            if not _only_resources_differ(self._made_from, pod):
                continue
            live = self._pod_named(pod.name)
            node = world.cache.node(live.node) if live and live.active else None
            if live is None or node is None or not live.ready:
                continue
            status = replace(live.pod.status, container_statuses=())  # they hold the old amounts
            spec = _with_resources_of(live.pod.spec, pod.template.spec)
            resized = replace(live.pod, spec=spec, status=status)
            if _quality_of_service(spec) != _quality_of_service(live.pod.spec):
                continue
            if _has_room_to_resize(node, live.view, world.views.of(resized)):
                # A smaller pod frees room for others.
                world.retry_pending_pods(world.update_pod(live, resized))
                self._made_from[pod.name] = pod.template
                self._resized_count += 1

    def _slots(self) -> list[Slot]:
        """Return the pods in the order of replacement, each with whether it is due to go."""
        pods = self.world.store.pods_of_workload(self.owner)
        updated = {live.pod.name for live in self.updated_pods(pods)}
        wanted = {pod.name: pod for pod in self.item.pods}
        if self._health_may_recover and _count_ready(pods) >= len(wanted):
            self._health_has_recovered = True
        # Bad health is assumed to pass at once, unless the simulation is told to keep waiting.
        health_stays_bad = self.world.outside_waits_never_end and not self._health_has_recovered
        blocked = self._blocked_by_health if health_stays_bad else ()
        others_are_outdated = bool(wanted.keys() - self._deferred - updated)
        deferred = self._deferred if others_are_outdated else ()

        slots = []
        for name, role in self._order:
            live = self._pod_named(name)
            pod = wanted[name]
            controller = self._stateful_set_controller(self._direct_owner_of(pod))
            is_left_to_stateful_set = controller is not None and controller.item.replaces_pods
            stays = (
                is_left_to_stateful_set
                or (self._waits_for_user(role) and live is not None and bool(live.node))
                or name in deferred
                or (name in blocked and live is not None and live.ready)
            )
            tiers = frozenset(pod.labels.items() & self._rules.tiers)
            slots.append(Slot(role, live, outdated=name not in updated and not stays, tiers=tiers))
        return slots

    # Facts for the report

    def updated_pods(self, pods: Sequence[LivePod]) -> Sequence[LivePod]:
        templates = {pod.name: pod.template for pod in self.item.pods}

        def is_updated(live: LivePod) -> bool:
            # A paused operator has not given its StatefulSets the new template.
            if not self._pause_reason and (controller := self._stateful_set_controller(live.owner)):
                return bool(controller.updated_pods([live]))
            return self._is_made_from(live, templates.get(live.pod.name))

        return [live for live in pods if is_updated(live)]

    def _is_made_from(self, live: LivePod, template: PodTemplate | None) -> bool:
        """Whether the pod has this template, apart from changes that the operator ignores."""
        actual = self._made_from.get(live.pod.name)
        if actual == template:
            return True
        if actual is None or template is None or not self._rules.ignores_priority:
            return False
        return _without_priority(actual) == _without_priority(template)

    def has_template(self, live: LivePod, template: PodTemplate) -> bool:
        # `template` is the main template of a version, in which each pod has a template of its own.
        version = next((v for v in self._versions if v.template == template), self.item)
        pod_template = next(
            (pod.template for pod in version.pods if pod.name == live.pod.name), template
        )
        controller = self._stateful_set_controller(live.owner)
        if controller is not None:
            return controller.has_template(live, pod_template)
        return self._is_made_from(live, pod_template)

    def count_unchanged_pods(self) -> int:
        originals = self._original_templates
        unchanged = sum(originals.get(pod.name) == pod.template for pod in self.item.pods)
        # If no template differs, as in a pure change of size, no pod is singled out as unchanged.
        return unchanged if unchanged < min(len(self.item.pods), len(originals)) else 0

    def why_update_is_held(self, old: Sequence[LivePod], *, healthy: bool) -> str:
        if self._pause_reason or not healthy:
            return self._pause_reason
        for owner in sorted({live.owner for live in old if live.owner is not None}):
            controller = self._stateful_set_controller(owner)
            if controller is not None and controller.item.replaces_pods:
                old_pods_of_set = [live for live in old if live.owner == owner]
                return controller.why_update_is_held(old_pods_of_set, healthy=True)
        hold = self._default_rules.hold
        roles = dict(self._order)
        if hold is not None and all(self._waits_for_user(roles[live.pod.name]) for live in old):
            last_role = self._default_rules.roles[-1]
            return f"{hold.path} is {hold.value}, so the {last_role.name} waits for you"
        return "" if self._rules.max_unavailable else f"{self._rules.max_unavailable_path} is 0"

    def outside_wait(self) -> OutsideWait | None:
        if not self._blocked_by_health or self._pause_reason:
            return None
        rules = self._default_rules
        return OutsideWait(
            cause=f"{rules.operator} restarts no Ready pod while the health is {self._health}",
            end_condition_text=f"the cluster is {rules.good_health}",
            advice=f"Wait until {self.owner} is {rules.good_health}, or find out why it is not",
        )

    def describe_replacement(self) -> str:
        rules = self._rules
        item = self.item
        if not item.deletes_pods:
            return f"{rules.operator} leaves the update to the StatefulSet controller"
        if self._resized_count:
            return f"{rules.operator} resizes {format_count(self._resized_count, 'pod')} in place"
        if rules.quorum and len(rules.roles) == 1:  # `_plan_rollout` has found no quorum
            last_role = self._default_rules.roles[-1]
            return (
                f"for a new version with fewer than {rules.quorum} {last_role.name}s, "
                f"{rules.operator} waits for no pod to be Ready"
            )

        deleted = {event.pod.key for event in self.world.events if event.code == "deleted"}
        replaced_by_role = Counter(
            role.name for name, role in self._order if f"{item.namespace}/{name}" in deleted
        )
        if self._default_rules is UNKNOWN_OPERATOR or replaced_by_role.total() <= 1:
            return ""
        pace = "one pod" if rules.max_unavailable <= 1 else f"up to {rules.max_unavailable} pods"
        text = f"{rules.operator} replaces {pace} at a time"
        if len(replaced_by_role) > 1:
            role_name, count = list(replaced_by_role.items())[-1]
            text += f", the {inflect(count, role_name, f'{role_name}s')} last"
        return text

    def stated_assumptions(self) -> Iterator[str]:
        rules = self._default_rules
        item = self.item
        if not item.deletes_pods:
            return
        if rules is UNKNOWN_OPERATOR:
            yield (
                "its operator, which kschedx does not know, "
                "replaces one pod at a time while the others are Ready"
            )
            return
        if self._blocked_by_health and not self.world.outside_waits_never_end:
            yield f"the application recovers from {self._health} health"
        yield f"{rules.assumption} after the recovery" if self.outside_wait() else rules.assumption

        # Without the custom resource, its settings are assumed to have their defaults.
        paths = (rules.max_unavailable_path, rules.hold.path if rules.hold else "")
        defaults = [f"the default {path.rpartition('.')[2]}" for path in paths if path]
        is_resize = any(_only_resources_differ(self._original_templates, pod) for pod in item.pods)
        if rules.in_place_annotation and is_resize:
            defaults.append("no resizing in place")
        if defaults and self.resource is None:
            yield f"{item.kind} {item.name}, which was not read, has {join_names(defaults)}"

    def risk_when_stuck(self) -> str:
        return self._default_rules.risk_when_stuck
