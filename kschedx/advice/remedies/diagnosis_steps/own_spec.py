"""Checks and exact edits of the spec of the pod that is diagnosed."""

from collections.abc import Mapping
from typing import Any

from kschedx.advice.edits.edit import PodEdit, apply_all
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.resources import kind_of_cut
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff
from kschedx.base.record import replace
from kschedx.base.words import capitalized
from kschedx.diagnosis.explain.evidence import Evidence
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import MEMORY, format_exact, scheduler_amount
from kschedx.model.cluster.operators import find_object, operator_of_pod
from kschedx.model.cluster.references import ObjectIdentity
from kschedx.model.snapshot.kinds import POD_SPEC_PATHS
from kschedx.model.snapshot.unknown_fields import UNNAMED


def _dotted(kind: str) -> str:
    return POD_SPEC_PATHS[kind].replace("/", ".")


def spec_check(evidence: Evidence, field: str, look_for: str) -> Check:
    """Return the check that prints a field of the pod's spec; of its template if it is planned.

    It is for what kschedx does not read, or knows no change of. Other fields get a diff.
    """
    item = evidence.pod if evidence.exists else evidence.template_owner
    target = ObjectIdentity.of(item) if item is not None else None
    if not (target and target.kind in POD_SPEC_PATHS and find_object(target, evidence.snapshot)):
        return Check("", "")
    path = f"jsonpath={{{_dotted(target.kind)}.{field}}}"
    place = target.kind.lower(), target.name, "-n", target.namespace
    return checks.get(*place, "-o", path, look_for=look_for)


def spec_diff(evidence: Evidence, before: Any, after: Any, field: str = "") -> Diff:
    """Return a change below a field of the pod's spec, at its place in the user's manifest."""
    return _template_diff(evidence, before, after, f"spec.{field}".removesuffix("."))


def container_field(pod: Pod, name: str) -> str:
    """Return the place of a container in the pod's spec, such as "containers[web]"."""
    is_init = any(each.name == name for each in pod.spec.init_containers)
    return f"{'initContainers' if is_init else 'containers'}[{name}]"


def template_of(pod: Pod, evidence: Evidence) -> str:
    """Return the heading for a diff of another pod's spec."""
    name = evidence.workload_of(pod)
    return f"The pod template of {name}" if pod.metadata.controller else capitalized(name)


def edit_diff(evidence: Evidence, *edits: PodEdit) -> Diff:
    """Return the change that these edits make to the pod's spec."""
    changed, _ = apply_all(edits, evidence.pod, evidence.cluster)
    return spec_diff(evidence, as_document(evidence.pod.spec), as_document(changed.spec))


def metadata_diff(evidence: Evidence, field: str, key: str, value: str | None) -> Diff:
    """Return the change that gives the pod one of its "labels" or "annotations", or none."""
    old = getattr(evidence.pod.metadata, field).get(key)
    after = {} if value is None else {key: value}
    return _template_diff(evidence, {key: old} if old else {}, after, f"metadata.{field}")


def with_lower_requests(
    step: ManualStep, most: Mapping[str, int | None], evidence: Evidence
) -> ManualStep:
    """Add the edit that lowers the requests of the pod's largest container. None is unknown."""
    spec = evidence.pod.spec
    first = next(iter(most))
    parts = [(f"containers[{each.name}].", each.resources) for each in spec.containers]
    parts += [(f"initContainers[{each.name}].", each.resources) for each in spec.init_containers]
    parts = [("", spec.resources)] if spec.resources and first in spec.resources.requests else parts
    if not parts:
        return step
    place, resources = max(
        parts, key=lambda part: scheduler_amount(first, part[1].requests.get(first, 0))
    )
    # The others take a share too, which only their owner can divide.
    is_shared = parts[1:] or spec.overhead
    lower = {
        name: "LOWER_AMOUNT" if is_shared or limit is None else format_exact(name, limit)
        for name, limit in most.items()
    }
    # A limit that equals its request often has to, as for GPUs.
    tied = {
        n: lower[n]
        for n, limit in resources.limits.items()
        if n in most and limit == resources.requests.get(n, limit)
    }
    before = {"requests": dict(resources.requests), "limits": dict(resources.limits)}
    after = {"requests": before["requests"] | lower, "limits": before["limits"] | tied}
    diff = spec_diff(evidence, before, after, f"{place}resources")
    wanted = evidence.attempt.pod.requests
    cuts = {name: 1 - (limit or 0) / (wanted.get(name) or 1) for name, limit in most.items()}
    return replace(step, diff=diff, remedy=max(kind_of_cut(*cut) for cut in cuts.items()))


def memory_diff(pod: Pod, name: str) -> Diff:
    """Return the change that raises the memory limit of a container of any pod."""
    containers = (*pod.spec.containers, *pod.spec.init_containers)
    old = next(
        (each.resources.limits.get(MEMORY) for each in containers if each.name == name), None
    )
    path = f"spec.{container_field(pod, name)}.resources.limits.{MEMORY}"
    owner = "Its pod template" if pod.metadata.controller else f"Pod {pod.name}"
    return field_diff(owner, path, old, "HIGHER_LIMIT")


def toleration_diff(evidence: Evidence, key: str) -> Diff:
    """Return the change that lets the pod tolerate every taint with this key."""
    before = [as_document(each) for each in evidence.pod.spec.tolerations]
    after = [*before, {"key": key, "operator": "Exists"}]
    return spec_diff(evidence, {"tolerations": before} if before else {}, {"tolerations": after})


def _template_diff(evidence: Evidence, before: Any, after: Any, path: str) -> Diff:
    pod = evidence.pod
    owner = evidence.template_owner
    kind = ObjectIdentity.of(owner).kind if owner is not None else ""
    if not pod.metadata.controller and owner is None:
        return diff_of("The pod" if pod.name == UNNAMED else f"Pod {pod.name}", before, after, path)
    is_own = owner is not None and evidence.own_workload == f"{kind} {owner.name}"
    if is_own and kind in POD_SPEC_PATHS and not operator_of_pod(pod, evidence.snapshot):
        template = _dotted(kind).removeprefix(".").removesuffix("spec")
        return diff_of(evidence.own_workload, before, after, template + path)
    return diff_of("The pod template", before, after, path)
