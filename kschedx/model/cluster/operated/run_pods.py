"""Derives the pods of Argo Workflows and Kubeflow TrainJobs, which need more than a table.

Such a "run" has stages: the pods of one stage must fit at the same time, and each stage is checked
alone. In a Workflow, each reachable template that runs in a pod is a stage. Where a part cannot be
derived, the functions yield a clause for the user in place of a stage. A `place` is one part of the
custom resource, such as a template, and `place.below(path)` reads a field of it.

Upstream: workflowpod.go, operator.go and agent.go in workflow/controller of Argo Workflows 4.1, and
pkg/runtime/core/trainingruntime.go of Kubeflow Trainer 2.3.
"""

from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, replace
from kschedx.model.cluster.operated.places import ResourcePart, places_in, places_of
from kschedx.model.cluster.operated.pod_requests import default_machine_requests, stated_resources
from kschedx.model.cluster.operated.pod_sets import (
    REQUIRED,
    PodSet,
    pod_set,
    with_placement_of,
    without_implied_requests,
)
from kschedx.model.ecosystem.operators import (
    TRAINER_PATCHES,
    WORKFLOW_CALLS,
    WORKFLOW_CONTAINERS,
    WORKFLOW_DEFAULTS,
    WORKFLOW_TEMPLATE_TYPES,
    WORKFLOW_UNMODELLED,
)
from kschedx.model.ecosystem.owner_kind import CONTAINERS, RESOURCES, SELECTOR, TOLERATIONS
from kschedx.model.snapshot.custom_resources import CustomResource

_PRIORITY: Final = "priorityClassName"
_EXECUTOR_TYPES: Final = ("resource", "data")
"""The types of templates whose pod runs Argo's own program, and no container of the user."""
_POD_TYPES: Final = ("container", "script", *_EXECUTOR_TYPES)
"""The types of templates that run in a pod of their own, which kschedx derives."""
_AGENT_TYPES: Final = ("http", "plugin")
"""The types of templates that run in the agent, a pod of which each Workflow has at most one."""
_AGENT_RESOURCES: Final = {
    "requests": {"cpu": "10m", "memory": "64M"},
    "limits": {"cpu": "100m", "memory": "256M"},
}
_UNREAD_SETTINGS: Final = "the settings of Argo's controller, which are not read, shape this pod"
_TRAINER_JOB: Final = "node"
"""The name that Trainer's own runtimes give to the job that does the training."""


class RunStage(Record):
    """Pods of a run that must fit at the same time. Each stage is checked alone."""

    pods: PodSet
    name: str = ""
    """A name such as "template train"; empty if the run has only one stage."""
    doubt: str = ""
    """A clause on why a problem found with these pods may not occur; empty if it is certain."""
    best_case: PodSet | None = None
    """The pods as they are if everything that `doubt` names turns out in their favour.

    If even those do not fit, the problem is certain. None if there is no such bound.
    """


Stages = Iterator[RunStage | str]
"""The stages of a run, and for each part that is left out a clause that says why."""


def _workflow_stages(resource: CustomResource) -> Stages:
    """Yield a stage for each template with a pod that is reached from the entrypoint or onExit."""
    # The workflow is the parent of the templates: the spec, or a CronWorkflow's `workflowSpec`.
    (workflow,) = places_in(resource, resource.owner_kind.part_paths[0].rpartition(".")[0])
    if workflow.below("workflowTemplateRef"):
        yield "its templates are in a WorkflowTemplate, which kschedx does not read"
    elif unread := _first_set_field(workflow, (*WORKFLOW_UNMODELLED, *WORKFLOW_DEFAULTS)):
        yield f"its field {unread} is not modelled"
    elif not workflow.below("entrypoint"):
        yield "it names no entrypoint"
    else:
        if workflow.below("hooks"):
            yield "its field hooks is not modelled"
        yield from _reached_stages(workflow)


def _reached_stages(workflow: ResourcePart) -> Stages:
    """Follow the calls between a Workflow's templates, and yield a stage for each pod."""
    templates = {place.name: place for place in places_of(workflow.resource)}
    starts = filter(None, map(workflow.below, ("entrypoint", "onExit")))
    # Each call is (template, calling template, whether the call depends on a condition). The first
    # calls have no caller, and no condition.
    calls: deque[tuple[str, str, bool]] = deque((name, "", False) for name in starts)
    seen: set[tuple[str, str]] = set()
    while calls:
        name, caller, conditional = calls.popleft()
        place = templates.get(name)
        template_type = _type_of(place) if place else ""
        has_pod = template_type in _POD_TYPES
        # A pod inherits placement from its direct caller, so it counts once for each caller.
        key = (name, caller if has_pod else "")
        if key in seen:
            continue
        seen.add(key)
        if place is None:
            yield f"it has no template {name}" if name else "it has no template"
        elif unread := _first_set_field(place, (*WORKFLOW_UNMODELLED, "containerSet")):
            yield f"the field {unread} of template {name} is not modelled"
        elif has_pod:
            yield from _effects_besides_pod(place)
            yield _template_stage(place, templates.get(caller), workflow, conditional=conditional)
        elif template_type in _AGENT_TYPES:
            yield from _effects_besides_pod(place)
            yield _agent_stage(place, workflow, conditional=conditional)
        elif template_type:  # A template of the type `suspend` only waits, and has no calls.
            yield from _follow_calls(place, calls, conditional=conditional)
        else:
            yield f"the type of template {name} is not modelled"


def _type_of(template: ResourcePart) -> str:
    """Return a template's type, such as "script"; "" if it has none that kschedx knows."""
    return next((name for name in WORKFLOW_TEMPLATE_TYPES if template.below(name) is not None), "")


def _effects_besides_pod(template: ResourcePart) -> Iterator[str]:
    """Yield a clause for each way in which a template affects more than the pod that runs it."""
    name = template.name
    template_type = _type_of(template)
    # Other steps wait for room until a step ends. A daemon keeps its room instead.
    if template.below("daemon"):
        yield f"template {name} is a daemon, whose pod is not counted beside the others"
    # The action is a verb of kubectl, so the template may start a Job or delete a Deployment.
    if template_type == "resource" and template.below("resource.action") != "get":
        yield f"template {name} may create, change or delete objects, which is not simulated"
    if template_type == "plugin":
        yield f"template {name} runs a plugin, whose containers and effects are not known"


def _follow_calls(
    template: ResourcePart, calls: deque[tuple[str, str, bool]], *, conditional: bool
) -> Iterator[str]:
    """Add the calls of a template to `calls`, and yield a clause for each that is not followed."""
    name = template.name
    for step in _calls_in(template):
        if step.below("hooks"):
            yield f"the field hooks in template {name} is not modelled"
        if unread := _first_set_field(step, ("templateRef", "inline")):
            yield f"the field {unread} in template {name} is not modelled"
            continue
        # With `dag.target`, only some of the tasks run.
        may_be_skipped = bool(conditional or step.below("when") or template.below("dag.target"))
        step_calls = [(step.below("template") or "", name, may_be_skipped)]
        if exit_handler := step.below("onExit"):
            step_calls.append((exit_handler, name, may_be_skipped))
        # Certain calls go first, so that a template reached both ways counts as certain.
        if may_be_skipped:
            calls.extend(step_calls)
        else:
            calls.extendleft(step_calls)


def _calls_in(template: ResourcePart) -> Iterator[ResourcePart]:
    """Yield the steps and DAG tasks of a template, each of which calls another template."""
    for part in WORKFLOW_CALLS:
        yield from template.places_below(part)


def _first_set_field(place: ResourcePart, fields: tuple[str, ...]) -> str:
    """Return the first of `fields` that is set in the place; "" if none is."""
    return next((name for name in fields if place.below(name)), "")


def _template_stage(
    place: ResourcePart, caller: ResourcePart | None, workflow: ResourcePart, *, conditional: bool
) -> RunStage | str:
    """Return the stage for the pod of a template, or a clause on why it cannot be derived."""
    name = f"template {place.name}"
    pods = pod_set(place, place.resource.name, whole=None)
    inherited = (workflow,) if caller is None else (caller, workflow)

    # Placement rules are not merged. Each comes whole from the template, or else from the calling
    # template, or else from the Workflow. The caller does not pass on its priority class.
    spec: dict[str, Any] = {}
    for source in reversed((place, *inherited)):
        rules = with_placement_of([source], {})
        if source.below("affinity") is not None:  # even an empty affinity overrides
            rules.setdefault("affinity", {})
        if source is caller:
            rules.pop(_PRIORITY, None)
        spec |= rules

    template_type = _type_of(place)
    pod_type = "script" if template_type == "script" else "container"
    main = (
        place.pod_rules.main_container_name,
        replace(place, paths={RESOURCES: f"{pod_type}.resources"}),
    )
    sidecars_part, init_containers_part = WORKFLOW_CONTAINERS
    sidecars = _containers_in(place, sidecars_part)
    init_containers = _containers_in(place, init_containers_part)
    spec[CONTAINERS] = [_container_entry(*container) for container in (main, *sidecars)]
    spec["initContainers"] = [_container_entry(*container) for container in init_containers]
    pods = replace(pods, inherited_parts=inherited, containers=(main, *sidecars, *init_containers))

    stage = _workflow_stage(replace(pods, spec=spec), name, conditional=conditional)
    if isinstance(stage, RunStage) and template_type in _EXECUTOR_TYPES:
        return replace(stage, doubt=stage.doubt or _UNREAD_SETTINGS)
    return stage


def _agent_stage(
    template: ResourcePart, workflow: ResourcePart, *, conditional: bool
) -> RunStage | str:
    """Return the stage for the agent that runs a template, or a clause on why it is not derived.

    The agent takes its placement only from the Workflow. No field of a template sets its requests,
    so only what is wrong without them is certain.
    """
    pods = pod_set(workflow, workflow.resource.name, whole=None)
    placement = with_placement_of([workflow], {})

    def pods_with(resources: Mapping[str, Any]) -> PodSet:
        main = {"name": workflow.pod_rules.main_container_name, RESOURCES: resources}
        return replace(pods, spec={**placement, CONTAINERS: [main]})

    name = f"the agent for template {template.name}"
    stage = _workflow_stage(pods_with(_AGENT_RESOURCES), name, conditional=conditional)
    if isinstance(stage, str) or stage.doubt:
        return stage
    return replace(stage, doubt=_UNREAD_SETTINGS, best_case=pods_with({}))


def _workflow_stage(pods: PodSet, name: str, *, conditional: bool) -> RunStage | str:
    """Return the stage for a pod of a Workflow, or a clause if its spec is not known yet."""
    if "{{" in repr(pods.spec):  # Argo fills in {{parameters}} only when the Workflow runs
        return f"the placement of {name} has a parameter"
    doubt = "it runs only if a condition holds" if conditional else ""
    if value_at(pods.spec, f"affinity.podAffinity.{REQUIRED}"):
        doubt = "its pod affinity may select the pod of another step"
    return RunStage(pods, name, doubt)


def _containers_in(template: ResourcePart, part: str) -> list[tuple[str, ResourcePart]]:
    """Return (name, place) for each container in a list of a template, such as its sidecars."""
    return [
        (container.name, replace(container, paths={RESOURCES: RESOURCES}))
        for container in template.places_below(part)
    ]


def _container_entry(name: str, place: ResourcePart) -> dict[str, Any]:
    """Return the entry of a pod spec, as in JSON, for the container at `place`."""
    policy = {"restartPolicy": "Always"} if place.below("restartPolicy") == "Always" else {}
    return {"name": name, RESOURCES: place.setting(RESOURCES, {}), **policy}


def _train_job_stages(resource: CustomResource) -> Stages:
    """Yield the stage of a TrainJob's training pods.

    The pod template is in a TrainingRuntime, which kschedx does not read. So only the TrainJob's
    own resources are known, and the placement rules that it patches into the runtime.
    """
    place = ResourcePart(resource)
    if not place.setting(RESOURCES):
        yield "its resources are in its runtime, which kschedx does not read"
        return
    patches = []
    for part in TRAINER_PATCHES:
        for patch in places_in(resource, part):
            if any(job.below("name") == _TRAINER_JOB for job in _patched_jobs(patch)):
                patches.append(patch)
    pods = pod_set(place, resource.name, whole=None, patches=patches)
    (main,) = pods.spec[CONTAINERS]
    # At best, the runtime tolerates every taint, and gives the pods a top priority.
    best_spec = {
        SELECTOR: pods.spec.get(SELECTOR, {}),
        "affinity": {"nodeAffinity": value_at(pods.spec, "affinity.nodeAffinity")},
        # The tolerations of a patch replace those of the runtime.
        TOLERATIONS: pods.spec.get(TOLERATIONS, [{"operator": "Exists"}]),
        _PRIORITY: "system-cluster-critical",
        CONTAINERS: [{**main, RESOURCES: without_implied_requests(main[RESOURCES])}],
    }
    doubt = "its runtime, which kschedx does not read, may set tolerations, requests or a priority"
    yield RunStage(pods, doubt=doubt, best_case=replace(pods, spec=best_spec))


def _patched_jobs(patch: ResourcePart) -> tuple[ResourcePart, ...]:
    """Return the places whose `name` says which jobs of the runtime a TrainJob's patch is for.

    An item of `runtimePatches` is itself a named job. The older overrides list their `targetJobs`.
    """
    return (patch,) if patch.key else tuple(patch.places_below("targetJobs[]"))


def stage_of_machine_without_requests(sets: Sequence[PodSet]) -> RunStage | None:
    """Return a stage for a KubeVirt VirtualMachine that states no requests; else None.

    KubeVirt then derives the requests from the machine's CPUs and guest memory, by cluster-wide
    ratios that kschedx does not read. The stage assumes the defaults. Its best case has no
    requests.
    """
    for pods in sets:
        if not pods.replicas:
            continue
        place = pods.resource_part
        requests = default_machine_requests(place)
        if requests and not stated_resources(place, defaults=()):
            main = {"name": place.pod_rules.main_container_name, RESOURCES: {"requests": requests}}
            with_requests = replace(pods, spec={**pods.spec, CONTAINERS: [main]})
            doubt = "KubeVirt's cpuAllocationRatio and memoryOvercommit may not be the defaults"
            return RunStage(with_requests, doubt=doubt, best_case=pods)
    return None


STAGES_BY_KIND: Final[Mapping[tuple[str, str], Callable[[CustomResource], Stages]]] = {
    ("argoproj.io", "Workflow"): _workflow_stages,
    ("argoproj.io", "CronWorkflow"): _workflow_stages,
    ("trainer.kubeflow.org", "TrainJob"): _train_job_stages,
}
"""The function that derives the stages of each kind of run, by (API group, kind)."""
