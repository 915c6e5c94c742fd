"""Helpers that show the user a field of the diagnosed pod's spec, or a change to that spec.

Advice such as "Raise the memory limit" comes with a `Diff`: a few lines of YAML, under a heading
that says where they belong, such as "Deployment web, spec.template.spec". Words in capitals, such
as HIGHER_LIMIT, are placeholders for the user to fill in. The diagnosed pod is `evidence.pod`.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from kschedx.advice.edits.edit import PodEdit, apply_all
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.resources import is_pod_request_summed, kind_of_cut
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.admission import pod_refusal
from kschedx.advice.kubectl.as_written import ObjectChange
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import Diff, diff_of, field_diff, object_diff
from kschedx.base.record import replace
from kschedx.base.words import capitalized
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.json_patch import as_document
from kschedx.model.api.pod import Pod, ResourceRequirements
from kschedx.model.api.quantity import MEMORY, format_exact, scheduler_amount
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
)
from kschedx.model.cluster.wording.references import ObjectIdentity, ObjectName
from kschedx.model.cluster.workloads.operators import find_object, operator_of_pod
from kschedx.model.snapshot.kinds import POD_SPEC_PATHS
from kschedx.model.snapshot.unknown_fields import UNNAMED
from kschedx.rows.row import Label, Row


def _pod_spec_path(kind: str) -> str:
    """Return the path of the pod spec in a manifest of this kind, such as ".spec.template.spec"."""
    return POD_SPEC_PATHS[kind].replace("/", ".")


def spec_field_check(evidence: Evidence, field: str, look_for: str) -> Check:
    """Return a read-only command that prints one field of the pod's spec.

    If the pod does not exist, the command reads the template of its workload. The check is empty if
    there is no such object in the cluster, or if the place of its pod spec is unknown.

    Use this for a field that kschedx does not read, or for which it can suggest no change. For
    other fields, show a diff.
    """
    item = evidence.pod if evidence.pod_exists else evidence.template_owner
    target = ObjectIdentity.of(item) if item is not None else None
    if not (target and target.kind in POD_SPEC_PATHS and find_object(target, evidence.snapshot)):
        return Check(NO_COMMAND, "")
    output_format = f"jsonpath={{{_pod_spec_path(target.kind)}.{field}}}"
    object_arguments = target.kind.lower(), target.name, "-n", target.namespace
    return checks.get(*object_arguments, "-o", output_format, look_for=look_for)


def spec_diff(evidence: Evidence, before: Any, after: Any, field: str = "") -> Diff:
    """Return a change of the pod's spec, at its place in the user's manifest.

    `before` and `after` are JSON objects at the path `field` of the spec, such as
    "containers[web].resources". Without `field`, they are parts of the spec itself.
    """
    return _template_diff(evidence, before, after, f"spec.{field}".removesuffix("."))


def container_path(pod: Pod, name: str) -> str:
    """Return the place of a container in the pod's spec, such as "containers[web]"."""
    is_init = any(container.name == name for container in pod.spec.init_containers)
    return f"{'initContainers' if is_init else 'containers'}[{name}]"


def template_diff_heading(pod: Pod, evidence: Evidence) -> str:
    """Return the heading for a diff of another pod, such as "The pod template of Deployment db"."""
    name = evidence.workload_of(pod)
    return f"The pod template of {name}" if pod.metadata.controller else capitalized(name)


def diff_of_edits(evidence: Evidence, *edits: PodEdit) -> Diff:
    """Return the change that these edits make to the pod's spec."""
    edited_pod, _ = apply_all(edits, evidence.pod, evidence.cluster)
    return spec_diff(evidence, as_document(evidence.pod.spec), as_document(edited_pod.spec))


def metadata_diff(evidence: Evidence, field: str, key: str, value: str | None) -> Diff:
    """Return the change that sets a label or an annotation of the pod, or removes it.

    `field` is "labels" or "annotations". A `value` of None removes the key.
    """
    old = getattr(evidence.pod.metadata, field).get(key)
    after = {} if value is None else {key: value}
    return _template_diff(evidence, {key: old} if old else {}, after, f"metadata.{field}")


def with_lower_requests(
    step: ManualStep, max_amounts: Mapping[str, int | None], evidence: Evidence
) -> ManualStep:
    """Return the step with a diff that lowers the requests of the pod's largest container.

    `max_amounts` has the most that the whole pod may request of each resource, or None if that is
    unknown. Its first resource decides which container is the largest.
    """
    spec = evidence.pod.spec
    main_resource = next(iter(max_amounts))
    is_summed = is_pod_request_summed(evidence.pod, main_resource, evidence.snapshot)
    # Each section is the path of a `resources` field in the pod's spec, and that field's value.
    if spec.resources and main_resource in spec.resources.requests and not is_summed:
        sections = [("", spec.resources)]  # a pod-level request overrides those of the containers
    else:
        sections = [(f"containers[{c.name}].", c.resources) for c in spec.containers]
        sections += [(f"initContainers[{c.name}].", c.resources) for c in spec.init_containers]
    if not sections:
        return step
    path_prefix, resources = max(
        sections,
        key=lambda pair: scheduler_amount(main_resource, pair[1].requests.get(main_resource, 0)),
    )

    # Other containers and the overhead take a share too. Only the user can divide the amount then.
    is_shared = len(sections) > 1 or spec.overhead
    new_requests = {
        name: "LOWER_AMOUNT" if is_shared or amount is None else format_exact(name, amount)
        for name, amount in max_amounts.items()
    }
    # A limit that equals its request is lowered too, as the two often must be equal, as for GPUs.
    new_limits = {}
    for name, limit in resources.limits.items():
        if name in max_amounts and limit == resources.requests.get(name, limit):
            new_limits[name] = new_requests[name]
    before = {"requests": dict(resources.requests), "limits": dict(resources.limits)}
    after = {"requests": before["requests"] | new_requests, "limits": before["limits"] | new_limits}
    diff = spec_diff(evidence, before, after, f"{path_prefix}resources")

    # The deepest cut decides the step's kind, and with that its rank among the fixes.
    pod_requests = evidence.attempt.pod.requests
    cut_kinds = []
    for name, amount in max_amounts.items():
        share_removed = 1 - (amount or 0) / (pod_requests.get(name) or 1)
        cut_kinds.append(kind_of_cut(name, share_removed))
    notes = [*step.notes, *_partition_rows(evidence)]
    if path_prefix and not is_shared and None not in max_amounts.values():
        notes += _refusal_rows(replace(resources, **after), evidence)
    return replace(step, diff=diff, remedy=max(cut_kinds), notes=tuple(notes))


def _partition_rows(evidence: Evidence) -> Iterator[Row]:
    """Yield a note if the workload's partition keeps a changed template from the pod."""
    workload = evidence.template_owner
    if not (isinstance(workload, Rollable) and workload.numbers_pods_in_sequence):
        return
    ordinal = evidence.pod.name.rpartition("-")[2]
    if ordinal.isdecimal() and int(ordinal) - workload.first_ordinal < workload.partition:
        partition = f"the partition, which is {workload.partition}"
        yield Row(Label.NOTE, f"the pod keeps its old template unless you also lower {partition}")


def _refusal_rows(resources: ResourceRequirements, evidence: Evidence) -> Iterator[Row]:
    """Yield a note if the API server refuses the pod, once its only container has `resources`."""
    pod = evidence.pod.with_containers(lambda container: replace(container, resources=resources))
    if refusal := pod_refusal(pod, evidence.snapshot, evidence.template_owner):
        yield Row(Label.NOTE, f"that alone is not enough, as the new pod is refused: {refusal}")


def higher_memory_limit_diff(pod: Pod, container_name: str) -> Diff:
    """Return the change that raises a container's memory limit, in any pod."""
    containers = (*pod.spec.containers, *pod.spec.init_containers)
    limits = (c.resources.limits.get(MEMORY) for c in containers if c.name == container_name)
    old_limit = next(limits, None)
    path = f"spec.{container_path(pod, container_name)}.resources.limits.{MEMORY}"
    heading = "Its pod template" if pod.metadata.controller else f"Pod {pod.name}"
    return field_diff(heading, path, old_limit, "HIGHER_LIMIT")


def toleration_diff(evidence: Evidence, key: str) -> Diff:
    """Return the change that lets the pod tolerate every taint with this key."""
    before = [as_document(toleration) for toleration in evidence.pod.spec.tolerations]
    after = [*before, {"key": key, "operator": "Exists"}]
    return spec_diff(evidence, {"tolerations": before} if before else {}, {"tolerations": after})


def _template_diff(evidence: Evidence, before: Any, after: Any, path: str) -> Diff:
    """Return a change at `path` in the pod, with a heading that names the manifest to edit."""
    pod = evidence.pod
    owner = evidence.template_owner
    kind = ObjectIdentity.of(owner).kind if owner is not None else ""
    if not pod.metadata.controller and owner is None:
        heading = "The pod" if pod.name == UNNAMED else f"Pod {pod.name}"
        return object_diff(heading, ObjectChange(ObjectName.of(pod), before, after, path))

    owner_is_workload = owner is not None and evidence.own_workload == f"{kind} {owner.name}"
    if owner_is_workload and kind in POD_SPEC_PATHS and not operator_of_pod(pod, evidence.snapshot):
        # For a Deployment, the prefix is "spec.template.".
        template_prefix = _pod_spec_path(kind).removeprefix(".").removesuffix("spec")
        assert owner is not None
        change = ObjectChange(ObjectName.of(owner), before, after, template_prefix + path)
        return object_diff(evidence.own_workload, change)
    # The user's manifest is a custom resource, or another object with an unknown layout.
    return diff_of("The pod template", before, after, path)
