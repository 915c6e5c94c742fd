"""The LimitRange that gives containers the amounts which a quota requires.

No edit of the template reaches an injected container. The API server applies a LimitRange's
defaults again after a webhook has changed the pod, so they do.
"""

import shlex
from collections.abc import Collection, Iterator
from itertools import islice
from typing import ClassVar, Final

from kschedx.advice.edits.creation import SetResources
from kschedx.advice.edits.edit import Cost, Edit, Step, Wording
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.words import join_all, noun_and_names
from kschedx.diagnosis.rows.row import Label, Row
from kschedx.model.api.meta import ObjectMeta
from kschedx.model.api.pod import Container, Pod
from kschedx.model.api.policy import LimitRange, LimitRangeItem, LimitRangeSpec, ResourceQuota
from kschedx.model.api.quantity import CPU, MEMORY, Quantity, to_nano
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.addition import changes_additions, is_injected
from kschedx.model.cluster.mutations.example import example_workload_of
from kschedx.model.cluster.mutations.examples import examples_in, mutators_of
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.ownership import Owner, pods_in_namespace, replica_sets_of
from kschedx.model.cluster.pod_creation import CreationRefusal
from kschedx.model.cluster.printed_commands import compact_json, kubectl
from kschedx.model.cluster.quotas import QuotaRefusal
from kschedx.model.cluster.views import ClusterView
from kschedx.model.cluster.workload import recorded_failures
from kschedx.model.ecosystem.injectors import LIMITS, REQUESTS
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.snapshot import Snapshot

USUAL_AMOUNTS: Final = {CPU: "100m", MEMORY: "128Mi"}
"""The amounts to begin with if a quota requires them."""
_LACKING: Final = lazy_compile(r"((?:limits\.|requests\.)?(?:cpu|memory)) for: ([a-z0-9,-]+)")
_MAX_EXAMPLES: Final = 20
_LIMITS: Final = {CPU: ("250m", "500m", "1"), MEMORY: ("256Mi", "512Mi", "1Gi")}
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
    """The defaults, such as ("limits", "cpu", "500m")."""

    @property
    def message(self) -> str:
        return f"add a LimitRange with defaults to namespace {self.namespace}"

    @property
    def note(self) -> Row:
        amounts = [f"{side}.{resource} {value}" for side, resource, value in self.amounts]
        return Row(Label.NOTE, f"a container that sets none gets {join_all(amounts)}")

    def rows(self, wording: Wording) -> Iterator[Row]:
        yield self.note

    def _defaults(self, side: str) -> dict[str, Quantity]:
        return {resource: value for its, resource, value in self.amounts if its == side}

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        limits = self._defaults("limits")
        requests = limits | self._defaults("requests")  # as the API server fills them in
        item = LimitRangeItem("Container", default=limits, default_request=requests)
        metadata = ObjectMeta(self.name, namespace=self.namespace)
        return cluster.with_objects([LimitRange(metadata=metadata, spec=LimitRangeSpec((item,)))])

    @property
    def command(self) -> str:
        fields = {"default": self._defaults("limits"), "defaultRequest": self._defaults("requests")}
        stated = {key: amounts for key, amounts in fields.items() if amounts}
        manifest = {
            "apiVersion": "v1",
            "kind": "LimitRange",
            "metadata": {"name": self.name},
            "spec": {"limits": [{"type": "Container", **stated}]},
        }
        create = kubectl("create", "-n", self.namespace, "-f", "-")
        return f"echo {shlex.quote(compact_json(manifest))} | {create}"

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return Step(self.code, self.message, command=self.command)


def limit_range_step(item: Workload, quota: str, snapshot: Snapshot) -> ManualStep | None:
    """Return the step if a container that is not in the template lacks what the quota requires."""
    admission = Admission(snapshot, Release())
    pod = next_pod_of(item, admission)
    stored = snapshot.get(ResourceQuota, f"{pod.namespace}/{quota}")
    required = set(filter(None, map(_field, stored.spec.hard))) if stored else set()
    for limit_range in admission.limit_ranges.get(pod.namespace, ()):
        for limit in limit_range.spec.limits:
            required -= {(LIMITS, name) for name in limit.default}
            required -= {(REQUESTS, name) for name in limit.default_request}
    own = {container.name: container for container in containers_of(pod.spec)}
    reported = _reported(item, snapshot)
    seen = _injected_elsewhere(pod, snapshot, reported) if required else {}
    injected = seen | {name: each for name, each in own.items() if is_injected(pod, name)}
    lacks = {name: _lacks(each, required) for name, each in injected.items()}
    lacks |= {name: fields & required for name, fields in (reported or {}).items()}
    if not (names := sorted(name for name in lacks if lacks[name])):
        return None
    containers = injected | own
    lacks = {name: _lacks(each, required) for name, each in own.items()} | lacks
    amounts = []
    for side, resource in sorted(set().union(*lacks.values())):
        lacking = [containers.get(name) for name in lacks if (side, resource) in lacks[name]]
        amounts.append((side, resource, _amount(side, resource, lacking)))
    return _step(CreateLimitRange(pod.namespace, tuple(amounts)), names)


def _field(key: str) -> _Field | None:
    side, _, name = key.rpartition(".")
    is_required = name in USUAL_AMOUNTS and side in ("", REQUESTS, LIMITS)
    return (side or REQUESTS, name) if is_required else None


def _lacks(container: Container, required: Collection[_Field]) -> set[_Field]:
    return {each for each in required if each[1] not in getattr(container.resources, each[0])}


def _reported(item: Workload, snapshot: Snapshot) -> dict[str, set[_Field]] | None:
    """Return what the newest refusal misses in containers that no template has.

    None means that no refusal names containers, as in a saved snapshot.
    """
    reports = (each.report for each in recorded_failures(snapshot, item, ()) if each.report)
    pairs = next(filter(None, (_LACKING.findall(report.text) for report in reports)), None)
    if pairs is None:
        return None
    templates = (each.template for each in (item, *replica_sets_of(snapshot, item)))
    written = {container.name for each in templates for container in containers_of(each.spec)}
    found: dict[str, set[_Field]] = {}
    for key, names in pairs:
        for name in set(names.split(",")) - written:
            found.setdefault(name, set()).update(filter(None, [_field(key)]))
    return found


def _injected_elsewhere(
    pod: Pod, snapshot: Snapshot, named: Collection[str] | None
) -> dict[str, Container]:
    """Return the `named` containers as other pods have them.

    Without names, return those that all workloads get which pass the same webhooks as the pod.
    """
    if named is not None:
        pods = snapshot.all(Pod).values() if named else ()
        return {c.name: c for each in pods for c in containers_of(each.spec) if c.name in named}
    alike = list(islice(_injections(pod, snapshot), _MAX_EXAMPLES))
    first = alike[0] if alike else {}
    return {name: each for name, each in first.items() if all(name in other for other in alike)}


def _injections(pod: Pod, snapshot: Snapshot) -> Iterator[dict[str, Container]]:
    webhooks = set(mutators_of(pod, snapshot))
    examples = examples_in(snapshot)
    done = set()
    if any(map(examples.has_pods, filter(None, [example_workload_of(pod, snapshot)]))):
        return  # its own pods show what it gets
    if not webhooks:
        return
    for other in examples.snapshot.all(Pod).values():
        if (owner := example_workload_of(other, snapshot)) is not None and owner not in done:
            done.add(owner)
            is_alike = set(mutators_of(other, snapshot)) == webhooks
            if example := examples.of_workload(owner) if is_alike else None:
                yield {each.container.name: each.container for each in example.mutation.injected}


def _amount(side: str, resource: str, lacking: Collection[Container | None]) -> str:
    """Return the default. A limit must cover each request, so it may be a placeholder."""
    if side == REQUESTS:
        return USUAL_AMOUNTS[resource]
    if None in lacking:
        return f"{resource.upper()}_LIMIT"
    requests = (each.resources.requests.get(resource, 0) for each in lacking if each)
    return str(max(USUAL_AMOUNTS[resource], *requests, key=to_nano))


def _step(edit: CreateLimitRange, names: list[str]) -> ManualStep:
    unknown = [value for _, _, value in edit.amounts if value.endswith("_LIMIT")]
    sidecars = noun_and_names("container", names)
    return ManualStep(
        f"Add a LimitRange, whose defaults also reach the injected {sidecars}",
        (edit.note,),
        edit.command,
        kubectl("get", "mutatingwebhookconfigurations") if unknown else "",
        f"{unknown[0]}: at least what any container requests, also that of the webhook"
        if unknown
        else "",
        result="the controller creates the pods at its next try, within 17m",
        remedy=RemedyKind.CREATE_MISSING,
        repairs_cause=True,
    )


def defaults_for_all(item: Workload, quota: str, snapshot: Snapshot) -> CreateLimitRange | None:
    """Return the namespace's first LimitRange, if other workloads lack the required amounts too."""
    stored = snapshot.get(ResourceQuota, quota)
    if stored is None or stored.spec.scopes or stored.spec.scope_selector:
        return None
    if snapshot.in_namespace(LimitRange, item.namespace):
        return None
    hard = {field: most for key, most in stored.spec.hard.items() if (field := _field(key))}
    pods = [pod for pod in pods_in_namespace(snapshot, item.namespace) if not pod.terminal]
    lacking = (pod for pod in pods if any(_lacks(c, hard) for c in containers_of(pod.spec)))
    if not {example_workload_of(pod, snapshot) for pod in lacking} - {None, Owner.of(item)}:
        return None
    specs = item.template.spec, *(pod.spec for pod in pods)
    containers = [each for spec in specs for each in containers_of(spec)]
    amounts = []
    for side, resource in sorted(set().union(*(_lacks(each, hard) for each in containers))):
        own = [getattr(each.resources, side).get(resource, 0) for each in containers]
        share = (to_nano(hard[side, resource]) - sum(map(to_nano, own))) // own.count(0)
        least = _amount(side, resource, [c for c in containers if _lacks(c, [(side, resource)])])
        if to_nano(least) > share:
            return None  # the quota would be full before all pods are replaced
        # A low limit kills or slows an app. Half of the room stays free for rollouts.
        higher = (e for e in _LIMITS[resource] if side == LIMITS and to_nano(e) * 2 <= share)
        amounts.append((side, resource, max([least, *higher], key=to_nano)))
        if (REQUESTS, resource) not in hard:  # it would default to the limit
            amounts.append((REQUESTS, resource, USUAL_AMOUNTS[resource]))
    return CreateLimitRange(item.namespace, tuple(amounts))


def amounts_for_quota(refusal: QuotaRefusal, item: Workload, admission: Admission) -> Edit | None:
    """Return the edit that sets what a quota requires; None if an injected container lacks it."""
    pod = next_pod_of(item, admission)
    edit = _required_amounts(refusal.resource, pod)
    quota = refusal.quota.partition("/")[2]
    has_sidecar = limit_range_step(item, quota, admission.snapshot) is not None
    if has_sidecar or changes_additions(pod, edit.apply_to_pod(pod)):
        return None
    return edit


def _required_amounts(required: str, pod: Pod) -> SetResources:
    """Return the edit that sets what a quota requires. A limit is at least the request."""
    side, _, name = required.rpartition(".")
    amounts = tuple(
        (
            container.name,
            max(USUAL_AMOUNTS[name], container.resources.requests.get(name, 0), key=to_nano),
        )
        for container in containers_of(pod.spec)
        if name not in getattr(container.resources, side or "requests")
    )
    return SetResources(side or "requests", name, amounts)


def _for_refusal(refusal: CreationRefusal, item: Workload, admission: Admission) -> Iterator[Edit]:
    if not isinstance(refusal, QuotaRefusal) or refusal.need:
        return
    # For an injected container, the diagnosis has `limit_range_step` instead.
    if amounts_for_quota(refusal, item, admission):
        yield from filter(None, [defaults_for_all(item, refusal.quota, admission.snapshot)])


REMEDY: Final = Remedy(against_refusal=_for_refusal)
