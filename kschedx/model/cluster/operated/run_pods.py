"""Derives the pods of Workflows and TrainJobs, which depend on more than a table of fields can say.

Upstream: workflow/controller/workflowpod.go of Argo Workflows 4.1, and
pkg/runtime/core/trainingruntime.go of Kubeflow Trainer 2.3.
"""

from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from kschedx.base.record import Record, replace
from kschedx.model.cluster.operated.places import ResourcePart, places_in, places_of
from kschedx.model.cluster.operated.pod_requests import default_machine_requests, stated_resources
from kschedx.model.cluster.operated.pod_sets import (
    REQUIRED,
    PodSet,
    placement_in,
    pod_set,
    without_implied_requests,
)
from kschedx.model.ecosystem.operators import (
    CONTAINERS,
    RESOURCES,
    SELECTOR,
    TOLERATIONS,
    TRAINER_PATCHES,
    WORKFLOW_CALLS,
    WORKFLOW_CONTAINERS,
    WORKFLOW_DEFAULTS,
    WORKFLOW_UNREAD,
)
from kschedx.model.snapshot.custom_resources import CustomResource, value_at

_PRIORITY: Final = "priorityClassName"
_POD_TYPES: Final = ("container", "script")
_TRAINER_JOB: Final = "node"
"""The job of a runtime that trains, as Trainer's own runtimes call it."""


class RunStage(Record):
    """Pods of a run that must fit at the same time. Each stage is checked alone."""

    pods: PodSet
    name: str = ""
    """A name such as "template train"; empty if the run has only one stage."""
    doubt: str = ""
    """The reason why a problem of these pods may not occur; empty if it is certain."""
    best_case: PodSet | None = None
    """The pods if all that `doubt` names is in their favour.

    If they do not fit, that is certain.
    """


Stages = Iterator[RunStage | str]
"""The stages of a run, and for each part that is left out a clause that says why."""


def _workflow_stages(resource: CustomResource) -> Stages:
    """Yield a stage for each template with a pod that is reached from the entrypoint or onExit."""
    (workflow,) = places_in(resource, resource.known.parts[0].rpartition(".")[0])
    if workflow.below("workflowTemplateRef"):
        yield "its templates are in a WorkflowTemplate, which kschedx does not read"
    elif unread := _first_of(workflow, (*WORKFLOW_UNREAD, *WORKFLOW_DEFAULTS)):
        yield f"its field {unread} is not modelled"
    elif not workflow.below("entrypoint"):
        yield "it names no entrypoint"
    else:
        yield from _reached_stages(workflow)


def _reached_stages(workflow: ResourcePart) -> Stages:
    templates = {place.name: place for place in places_of(workflow.resource)}
    # Each call is (template, caller, whether it has a condition). Certain ones are taken first.
    starts = filter(None, map(workflow.below, ("entrypoint", "onExit")))
    calls: deque[tuple[str, str, bool]] = deque((name, "", False) for name in starts)
    seen: set[tuple[str, str]] = set()
    while calls:
        name, caller, conditional = calls.popleft()
        place = templates.get(name)
        has_pod = place is not None and any(
            place.below(pod_type) is not None for pod_type in _POD_TYPES
        )
        # Only the direct caller passes its placement on to a pod.
        if (key := (name, caller if has_pod else "")) in seen:
            continue
        seen.add(key)
        if place is None:
            yield f"it has no template {name}" if name else "it has no template"
        elif unread := _first_of(place, (*WORKFLOW_UNREAD, "containerSet")):
            yield f"the field {unread} of template {name} is not modelled"
        elif has_pod:
            yield _template_stage(place, templates.get(caller), workflow, conditional=conditional)
        else:
            for step in (call for part in WORKFLOW_CALLS for call in place.places_below(part)):
                if other := _first_of(step, ("templateRef", "inline")):
                    yield f"the field {other} in template {name} is not modelled"
                    continue
                maybe = bool(conditional or step.below("when") or place.below("dag.target"))
                add = calls.append if maybe else calls.appendleft
                add((step.below("template") or "", name, maybe))


def _first_of(place: ResourcePart, fields: tuple[str, ...]) -> str:
    return next((name for name in fields if place.below(name)), "")


def _template_stage(
    place: ResourcePart, caller: ResourcePart | None, workflow: ResourcePart, *, conditional: bool
) -> RunStage | str:
    """Derive a template's pod. A rule comes whole from it, else its caller, else the Workflow."""
    name = f"template {place.name}"
    pods = pod_set(place, place.resource.name, None)
    layers = (place, *filter(None, (caller,)), workflow)
    spec: dict[str, Any] = {}
    for layer in reversed(layers):
        rules = placement_in([layer], {})
        if layer.below("affinity") is not None:
            rules.setdefault("affinity", {})
        spec |= {
            key: rule for key, rule in rules.items() if layer is not caller or key != _PRIORITY
        }
    pod_type = "container" if place.below("script") is None else "script"
    main = place.rules.container, replace(place, paths={RESOURCES: f"{pod_type}.resources"})
    sidecars, inits = (
        [
            (sidecar.name, replace(sidecar, paths={RESOURCES: RESOURCES}))
            for sidecar in place.places_below(part)
        ]
        for part in WORKFLOW_CONTAINERS
    )
    spec[CONTAINERS] = [_container(*named_place) for named_place in (main, *sidecars)]
    spec["initContainers"] = [_container(*init) for init in inits]
    pods = replace(pods, inherited=layers[1:], containers=(main, *sidecars, *inits))
    if "{{" in repr(spec):
        return f"the placement of {name} has a parameter"
    doubt = "it runs only if a condition holds" if conditional else ""
    if value_at(spec, f"affinity.podAffinity.{REQUIRED}"):
        doubt = "its pod affinity may select the pod of another step"
    return RunStage(replace(pods, spec=spec), name, doubt)


def _container(name: str, place: ResourcePart) -> dict[str, Any]:
    policy = {"restartPolicy": "Always"} if place.below("restartPolicy") == "Always" else {}
    return {"name": name, RESOURCES: place.setting(RESOURCES, {}), **policy}


def _train_job_stages(resource: CustomResource) -> Stages:
    """Yield the pods that train, with the placement that the TrainJob patches into its runtime."""
    place = ResourcePart(resource)
    if not place.setting(RESOURCES):
        yield "its resources are in its runtime, which kschedx does not read"
        return
    patches = [
        patch
        for part in TRAINER_PATCHES
        for patch in places_in(resource, part)
        if any(job.below("name") == _TRAINER_JOB for job in _jobs_of(patch))
    ]
    pods = pod_set(place, resource.name, None, patches)
    (main,) = pods.spec[CONTAINERS]
    best = {
        SELECTOR: pods.spec.get(SELECTOR, {}),
        "affinity": {"nodeAffinity": value_at(pods.spec, "affinity.nodeAffinity")},
        # The list of a patch replaces that of the runtime.
        TOLERATIONS: pods.spec.get(TOLERATIONS, [{"operator": "Exists"}]),
        _PRIORITY: "system-cluster-critical",
        CONTAINERS: [{**main, RESOURCES: without_implied_requests(main[RESOURCES])}],
    }
    doubt = "its runtime, which kschedx does not read, may set tolerations, requests or a priority"
    yield RunStage(pods, doubt=doubt, best_case=replace(pods, spec=best))


def _jobs_of(patch: ResourcePart) -> tuple[ResourcePart, ...]:
    return (patch,) if patch.key else tuple(patch.places_below("targetJobs[]"))


def overcommitted_machine(sets: Sequence[PodSet]) -> RunStage | None:
    """Return a stage for a VirtualMachine whose only requests depend on KubeVirt's settings."""
    for pods in sets:
        place = pods.place
        if (
            pods.replicas
            and (requests := default_machine_requests(place))
            and not stated_resources(place, ())
        ):
            main = {"name": place.rules.container, RESOURCES: {"requests": requests}}
            doubt = "KubeVirt's cpuAllocationRatio and memoryOvercommit may not be the defaults"
            return RunStage(replace(pods, spec={**pods.spec, CONTAINERS: [main]}), "", doubt, pods)
    return None


STAGES: Final[Mapping[tuple[str, str], Callable[[CustomResource], Stages]]] = {
    ("argoproj.io", "Workflow"): _workflow_stages,
    ("argoproj.io", "CronWorkflow"): _workflow_stages,
    ("trainer.kubeflow.org", "TrainJob"): _train_job_stages,
}
"""The function that derives the stages of each kind of run, by (API group, kind)."""
