"""Proposes a LimitRange whose defaults give containers the amounts that a quota requires.

A ResourceQuota on cpu or memory refuses any pod with a container that lacks that request or limit.
Usually the fix is to set it in the template, but a LimitRange is better in two cases:

- A webhook injects the container, so no edit of the template reaches it. The API server applies a
  LimitRange's defaults again after the webhook has changed the pod. See `limit_range_step`.
- Other workloads in the namespace lack the amounts too. See `limit_range_for_namespace`.

In this file, a "side" is either "requests" or "limits".
"""

from collections.abc import Collection, Iterator
from itertools import islice
from typing import ClassVar, Final

from kschedx.advice.edits.creation import SetResources
from kschedx.advice.edits.edit import Cost, Edit, FixScope, Step
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import join_all, noun_and_names
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Container, Pod, PodSpec
from kschedx.model.api.policy import LimitRange, LimitRangeItem, LimitRangeSpec, ResourceQuota
from kschedx.model.api.quantity import CPU, MEMORY, Quantity, to_nano
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import CreationRefusal
from kschedx.model.cluster.admission.quotas import QuotaRefusal
from kschedx.model.cluster.mutations.addition import changes_additions, is_injected
from kschedx.model.cluster.mutations.example import example_workload_of
from kschedx.model.cluster.mutations.examples import examples_in, mutators_of
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import create_command, kubectl
from kschedx.model.cluster.workloads.ownership import Owner, pods_in_namespace, replica_sets_of
from kschedx.model.cluster.workloads.pod_counts import recorded_failures
from kschedx.model.ecosystem.injectors import LIMITS, REQUESTS
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.kinds import WORKLOADS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row

USUAL_AMOUNTS: Final = frozendict() | {CPU: "100m", MEMORY: "128Mi"}
"""The amounts to begin with if a quota requires a request or a limit."""
_MISSING_FIELD_PATTERN: Final = lazy_compile(
    r"((?:limits\.|requests\.)?(?:cpu|memory)) for: ([a-z0-9,-]+)"
)
"""Finds a field and the containers that lack it in a refusal, as in "limits.cpu for: a,b"."""
_MAX_EXAMPLES: Final = 20
"""The most other workloads that are compared to find which containers a webhook injects."""
_HIGHER_LIMITS: Final = frozendict() | {
    CPU: ("250m", "500m", "1"),
    MEMORY: ("256Mi", "512Mi", "1Gi"),
}
"""Higher default limits than `USUAL_AMOUNTS`, for a quota that has room for them."""
_Field = tuple[str, str]
"""A side and a resource, such as ("limits", "cpu")."""


class CreateLimitRange(Edit):
    """An edit that gives default requests and limits to all new containers of a namespace."""

    code: ClassVar[str] = "create-limit-range"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CREATE_MISSING
    cost: ClassVar[Cost] = Cost.REPAIRED
    name: ClassVar[str] = "container-defaults"
    proviso: ClassVar[str] = "if its apps can do with them"
    namespace: str
    amounts: tuple[tuple[str, str, str], ...]
    """The defaults as (side, resource, quantity), such as ("limits", "cpu", "500m")."""

    @property
    def message(self) -> str:
        return f"add a LimitRange with defaults to namespace {self.namespace}"

    @property
    def note(self) -> Row:
        amounts = [f"{side}.{resource} {value}" for side, resource, value in self.amounts]
        return Row(Label.NOTE, f"a container that sets none gets {join_all(amounts)}")

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield self.note

    def _defaults(self, side: str) -> dict[str, Quantity]:
        """Return the default "requests" or "limits", by resource."""
        return {
            resource: quantity for its_side, resource, quantity in self.amounts if its_side == side
        }

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        limits = self._defaults("limits")
        # The API server uses a default limit as the default request too, if that is left out.
        requests = limits | self._defaults("requests")
        item = LimitRangeItem("Container", default=limits, default_request=requests)
        metadata = ObjectMeta(self.name, namespace=self.namespace)
        return cluster.with_objects([LimitRange(metadata=metadata, spec=LimitRangeSpec((item,)))])

    @property
    def command(self) -> CommandLine:
        fields = {"default": self._defaults("limits"), "defaultRequest": self._defaults("requests")}
        stated = {key: amounts for key, amounts in fields.items() if amounts}
        manifest = {
            "apiVersion": "v1",
            "kind": "LimitRange",
            "metadata": {"name": self.name, "namespace": self.namespace},
            "spec": {"limits": [{"type": "Container", **stated}]},
        }
        return create_command(manifest)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return Step(self.code, self.message, command=self.command)


def limit_range_step(item: Workload, quota: str, snapshot: Snapshot) -> ManualStep | None:
    """Return the step that adds a LimitRange for the injected containers of the workload `item`.

    `quota` is the name of the ResourceQuota. Return None unless a container that is not in the
    template lacks an amount which that quota requires.
    """
    admission = Admission(snapshot, Release())
    pod = next_pod_of(item, admission)
    required = _fields_without_default(quota, pod.namespace, snapshot, admission)
    in_pod = {container.name: container for container in containers_of(pod.spec)}

    # An injected container is known from the cluster's refusal, from other pods, or from the
    # model of the next pod. Each source gives the fields that it lacks, by container name.
    reported = _reported_missing_fields(item, snapshot)
    injected = _injected_elsewhere(pod, snapshot, reported) if required else {}
    injected |= {name: container for name, container in in_pod.items() if is_injected(pod, name)}
    missing = {name: _missing_fields(container, required) for name, container in injected.items()}
    missing |= {name: fields & required for name, fields in (reported or {}).items()}
    injected_names = sorted(name for name, fields in missing.items() if fields)
    if not injected_names:
        return None

    # The defaults must also suit the template's own containers.
    containers = injected | in_pod
    missing = {
        name: _missing_fields(container, required) for name, container in in_pod.items()
    } | missing
    amounts = []
    for side, resource in sorted(set().union(*missing.values())):
        lacking = [containers.get(name) for name in missing if (side, resource) in missing[name]]
        amounts.append((side, resource, _default_amount(side, resource, lacking)))
    return _as_manual_step(CreateLimitRange(pod.namespace, tuple(amounts)), injected_names)


def _fields_without_default(
    quota_name: str, namespace: str, snapshot: Snapshot, admission: Admission
) -> set[_Field]:
    """Return the fields that a quota requires, and for which no LimitRange has a default yet."""
    quota = snapshot.get(ResourceQuota, f"{namespace}/{quota_name}")
    required = set(filter(None, map(_required_field, quota.spec.hard))) if quota else set()
    for limit_range in admission.limit_ranges.get(namespace, ()):
        for limit in limit_range.spec.limits:
            required -= {(LIMITS, name) for name in limit.default}
            required -= {(REQUESTS, name) for name in limit.default_request}
    return required


def _required_field(key: str) -> _Field | None:
    """Return the field that a key of a quota requires of each container; None if it requires none.

    Only cpu and memory are required. A plain "cpu" means the same as "requests.cpu".
    """
    side, _, name = key.rpartition(".")
    is_required = name in USUAL_AMOUNTS and side in ("", REQUESTS, LIMITS)
    return (side or REQUESTS, name) if is_required else None


def _missing_fields(container: Container, required: Collection[_Field]) -> set[_Field]:
    """Return the `required` fields that the container does not set."""
    return {
        (side, resource)
        for side, resource in required
        if resource not in getattr(container.resources, side)
    }


def _reported_missing_fields(
    workload: Workload, snapshot: Snapshot
) -> dict[str, set[_Field]] | None:
    """Return the fields that the cluster's newest refusal misses, by the container's name.

    Containers that a template has are left out. None means that no refusal names containers, as in
    a saved snapshot.
    """
    failures = recorded_failures(snapshot, workload, ())
    reports = (failure.reported_message for failure in failures if failure.reported_message)
    matches = next(
        filter(None, (_MISSING_FIELD_PATTERN.findall(report.text) for report in reports)), None
    )
    if matches is None:
        return None
    templates = [owner.template for owner in (workload, *replica_sets_of(snapshot, workload))]
    in_templates = {
        container.name for template in templates for container in containers_of(template.spec)
    }
    missing: dict[str, set[_Field]] = {}
    for key, names in matches:
        field = _required_field(key)
        for name in set(names.split(",")) - in_templates:
            fields = missing.setdefault(name, set())
            if field:
                fields.add(field)
    return missing


def _injected_elsewhere(
    pod: Pod, snapshot: Snapshot, names: Collection[str] | None
) -> dict[str, Container]:
    """Return the containers that webhooks probably inject into `pod`, as other pods have them.

    If their `names` are known, any pod's containers with these names are used. With None, they are
    the containers that are injected into all workloads which pass the same webhooks as `pod`.
    """
    if names is not None:
        pods = snapshot.all(Pod).values() if names else ()
        containers = (container for other in pods for container in containers_of(other.spec))
        return {container.name: container for container in containers if container.name in names}
    injections = list(islice(_injections_of_like_workloads(pod, snapshot), _MAX_EXAMPLES))
    if not injections:
        return {}
    common_names = set(injections[0]).intersection(*injections)
    return {name: container for name, container in injections[0].items() if name in common_names}


def _injections_of_like_workloads(pod: Pod, snapshot: Snapshot) -> Iterator[dict[str, Container]]:
    """Yield the injected containers of each workload that passes the same webhooks as `pod`."""
    webhooks = set(mutators_of(pod, snapshot))
    examples = examples_in(snapshot)
    workload = example_workload_of(pod, snapshot)
    if workload and examples.has_pods(workload):
        return  # the workload's own pods show what it gets
    if not webhooks:
        return
    seen: set[Owner] = set()
    for other in examples.snapshot.all(Pod).values():
        owner = example_workload_of(other, snapshot)
        if owner is None or owner in seen:
            continue
        seen.add(owner)
        if set(mutators_of(other, snapshot)) != webhooks:
            continue
        if example := examples.of_workload(owner):
            yield {
                added.container.name: added.container
                for added in example.mutation.injected_containers
            }


def _default_amount(side: str, resource: str, lacking: Collection[Container | None]) -> str:
    """Return the default of one field for the containers that lack it; None is an unknown one.

    A limit must cover each container's request. If a request is unknown, the result is a
    placeholder for the user to fill in, such as "CPU_LIMIT".
    """
    if side == REQUESTS:
        return USUAL_AMOUNTS[resource]
    if None in lacking:
        return f"{resource.upper()}_LIMIT"
    requests = (container.resources.requests.get(resource, 0) for container in lacking if container)
    return str(max(USUAL_AMOUNTS[resource], *requests, key=to_nano))


def _as_manual_step(edit: CreateLimitRange, container_names: list[str]) -> ManualStep:
    """Return the edit as a manual step for these injected containers."""
    placeholders = [value for _, _, value in edit.amounts if value.endswith("_LIMIT")]
    confirm = NO_COMMAND
    look_for = ""
    if placeholders:
        confirm = kubectl("get", "mutatingwebhookconfigurations")
        look_for = (
            f"{placeholders[0]}: at least what any container requests, also that of the webhook"
        )
    sidecars = noun_and_names("container", container_names)
    return ManualStep(
        f"Add a LimitRange, whose defaults also reach the injected {sidecars}",
        (edit.note,),
        command=edit.command,
        confirm_command=confirm,
        look_for=look_for,
        looked_up_placeholder=placeholders[0] if placeholders else "",
        # A controller's retries back off to at most 1,000 seconds.
        expected_result="the controller creates the pods at its next try, within 17m",
        remedy=RemedyKind.CREATE_MISSING,
        repairs_cause=True,
    )


def limit_range_for_namespace(
    item: Workload, quota: str, snapshot: Snapshot
) -> CreateLimitRange | None:
    """Return a LimitRange for the namespace, if workloads besides `item` lack the amounts too.

    `quota` is the ResourceQuota that requires them, as "namespace/name". Return None if it has
    scopes, if the namespace has a LimitRange already, or if the defaults would exceed the quota.
    """
    stored = snapshot.get(ResourceQuota, quota)
    if stored is None or stored.spec.scopes or stored.spec.scope_selector:
        return None  # a quota with scopes counts only some of the namespace's pods
    if snapshot.in_namespace(LimitRange, item.namespace):
        return None
    hard = {
        field: limit for key, limit in stored.spec.hard.items() if (field := _required_field(key))
    }
    pods = [pod for pod in pods_in_namespace(snapshot, item.namespace) if not pod.terminal]
    lacking_workloads = {
        example_workload_of(pod, snapshot) for pod in pods if _any_container_lacks(pod.spec, hard)
    }
    refused = list(_refused_neighbours(item, pods, hard, snapshot))
    if not refused and not lacking_workloads - {None, Owner.of(item)}:
        return None  # no other workload lacks them; None stands for pods without a workload

    pod_counts = [(item.template.spec, 1), *((pod.spec, 1) for pod in pods)]
    pod_counts += [(other.template.spec, other.desired_pods) for other in refused]
    counted = [
        (container, count) for spec, count in pod_counts for container in containers_of(spec)
    ]
    containers = [container for container, _ in counted]
    missing_fields = {
        field for container in containers for field in _missing_fields(container, hard)
    }
    amounts = []
    for side, resource in sorted(missing_fields):
        # Divide the free part of the quota among the containers that would get the default.
        stated = [
            (to_nano(getattr(container.resources, side).get(resource, 0)), count)
            for container, count in counted
        ]
        free = to_nano(hard[side, resource]) - sum(amount * count for amount, count in stated)
        share = free // sum(count for amount, count in stated if not amount)
        lacking = [
            container for container in containers if _missing_fields(container, [(side, resource)])
        ]
        least = _default_amount(side, resource, lacking)
        if to_nano(least) > share:
            return None  # the quota would be full before all pods are replaced
        choices = [least]
        if side == LIMITS:
            # A low limit kills or slows an app. Half of the room stays free for rollouts.
            choices += [limit for limit in _HIGHER_LIMITS[resource] if to_nano(limit) * 2 <= share]
        amounts.append((side, resource, max(choices, key=to_nano)))
        if (REQUESTS, resource) not in hard:
            # Without a default of its own, the request would be as high as the limit.
            amounts.append((REQUESTS, resource, USUAL_AMOUNTS[resource]))
    return CreateLimitRange(item.namespace, tuple(amounts))


def _refused_neighbours(
    item: Workload, pods: Collection[Pod], required: Collection[_Field], snapshot: Snapshot
) -> Iterator[Workload]:
    """Yield the other workloads of the namespace that want pods, and lack a `required` field.

    Those that own one of the namespace's `pods` are left out, because their pods stand for them.
    """
    known = {Owner.of(item), *(example_workload_of(pod, snapshot) for pod in pods)}
    for kind in WORKLOADS:
        for other in snapshot.in_namespace(kind, item.namespace).values():
            if Owner.of(other) in known:
                continue
            wants_own_pods = other.desired_pods and not other.metadata.controller
            if wants_own_pods and _any_container_lacks(other.template.spec, required):
                yield other


def _any_container_lacks(spec: PodSpec, required: Collection[_Field]) -> bool:
    return any(_missing_fields(container, required) for container in containers_of(spec))


def set_required_amounts_edit(
    refusal: QuotaRefusal, item: Workload, admission: Admission
) -> Edit | None:
    """Return the edit of the template that sets the amount which a quota requires.

    Return None if that cannot help, because an injected container lacks the amount.
    """
    pod = next_pod_of(item, admission)
    edit = _required_amounts(refusal.resource, pod)
    quota_name = refusal.quota.partition("/")[2]
    has_sidecar = limit_range_step(item, quota_name, admission.snapshot) is not None
    if has_sidecar or changes_additions(pod, edit.apply_to_pod(pod)):
        return None
    return edit


def _required_amounts(quota_key: str, pod: Pod) -> SetResources:
    """Return the edit that sets a field, such as "limits.cpu", in each container that lacks it."""
    prefix, _, resource = quota_key.rpartition(".")
    side = prefix or "requests"
    amounts: list[tuple[str, Quantity]] = []
    for container in containers_of(pod.spec):
        if resource not in getattr(container.resources, side):
            # A limit must not be below the container's request.
            request = container.resources.requests.get(resource, 0)
            amounts.append((container.name, max(USUAL_AMOUNTS[resource], request, key=to_nano)))
    return SetResources(side, resource, tuple(amounts))


def _for_refusal(refusal: CreationRefusal, item: Workload, admission: Admission) -> Iterator[Edit]:
    """Yield a LimitRange for the namespace, if a quota refuses a pod that lacks an amount."""
    # A refusal with a `requested_amount` is about a quota that is full.
    if not isinstance(refusal, QuotaRefusal) or refusal.requested_amount:
        return
    if set_required_amounts_edit(refusal, item, admission) is None:
        return  # for an injected container, the diagnosis offers `limit_range_step` instead
    if edit := limit_range_for_namespace(item, refusal.quota, admission.snapshot):
        yield edit


REMEDY: Final[Remedy] = Remedy(propose_for_refusal=_for_refusal)
