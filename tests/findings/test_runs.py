"""`check` for Workflows and TrainJobs."""

import json
import re

import pytest

from kschedx.changes.deploy.operated.changes import MAX_STAGES
from tests.changes.detection.failing_clusters import ClusterFile
from tests.findings.resources import NODES, TAINTED, TOLERATIONS, cpu
from tests.replay.simulate.clusters import pod
from tests.replay.simulate.operators import owned, resource

pytestmark = pytest.mark.usefixtures("any_definition")

ARGO = "argoproj.io/v1alpha1"
SSD = {"disk": "ssd"}
ERROR, UNKNOWN = "unschedulable", "not-checked"


def step(name, amount="1", **more):
    return {"name": name, "container": {"image": "x", "resources": cpu(amount)}, **more}


def steps(*calls, name="main", **more):
    named = [{"template": call} if isinstance(call, str) else call for call in calls]
    return {"name": name, "steps": [named], **more}


def workflow(*templates, **spec):
    spec = {"entrypoint": templates[0]["name"], "templates": list(templates), **spec}
    return resource(ARGO, "Workflow", "x", **spec)


def too_large(index, field="container"):
    return [(ERROR, f"spec.templates[{index}].{field}.resources.requests.cpu")]


HOOKS = {"exit": {"template": "b"}}
GET = {"resource": {"action": "get", "flags": ["job/a"]}}
DATA = {"data": {"source": {"artifactPaths": {"name": "a"}}}}
HTTP = {"http": {"url": "https://example.com"}}
MAYBE = {"template": "a", "when": "{{workflow.parameters.a}} == yes"}
TOO_LARGE_MAYBE = [(UNKNOWN, too_large(1)[0][1])]
WORKFLOWS = {
    "each template fits alone": (
        NODES[:1],
        workflow(steps("a", "b"), step("a", "3"), step("b", "4")),
        [],
    ),
    "a task of a DAG": (
        NODES,
        workflow({"name": "m", "dag": {"tasks": [{"template": "b"}]}}, step("a"), step("b", "5")),
        too_large(2),
    ),
    "a script": (
        NODES,
        workflow({"name": "a", "script": {"resources": cpu("5")}}),
        too_large(0, "script"),
    ),
    "an init container": (
        NODES,
        workflow(step("a", initContainers=[{"name": "i", "resources": cpu("5")}])),
        too_large(0, "initContainers[0]"),
    ),
    "it ends before the others start": (
        NODES,
        workflow(step("a", "3", initContainers=[{"name": "i", "resources": cpu("4")}])),
        [],
    ),
    "a sidecar adds to the container": (
        NODES,
        workflow(step("a", "2", sidecars=[{"name": "s", "resources": cpu("3")}])),
        too_large(0, "sidecars[0]"),
    ),
    "the exit handler": (NODES, workflow(step("a"), step("b", "5"), onExit="b"), too_large(1)),
    "the exit handler of a step": (
        NODES,
        workflow(steps({"template": "a", "onExit": "b"}), step("a"), step("b", "5")),
        too_large(2),
    ),
    "a hook": (NODES, workflow(step("a"), step("b", "5"), hooks=HOOKS), [(UNKNOWN, None)]),
    "a hook of a step": (
        NODES,
        workflow(steps({"template": "a", "hooks": HOOKS}), step("a"), step("b", "5")),
        [(UNKNOWN, None)],
    ),
    "a daemon keeps its room": (
        NODES[:1],
        workflow(steps("a", "b"), step("a", "3", daemon=True), step("b", "4")),
        [(UNKNOWN, None)],
    ),
    "no daemon": (NODES, workflow(step("a", daemon=False)), []),
    "a template that is never reached": (NODES, workflow(step("a"), step("b", "5")), []),
    "recursion": (NODES, workflow(steps("main", "a"), step("a", "5")), too_large(1)),
    "a condition": (NODES, workflow(steps(MAYBE), step("a", "5")), TOO_LARGE_MAYBE),
    "a condition above": (
        NODES,
        workflow(steps(MAYBE), step("b", "5"), steps("b", name="a")),
        TOO_LARGE_MAYBE,
    ),
    "also without it": (NODES, workflow(steps(MAYBE, "a"), step("a", "5")), too_large(1)),
    "the Workflow's selector": (
        NODES,
        workflow(step("a"), nodeSelector=SSD),
        [(ERROR, "spec.nodeSelector.disk")],
    ),
    "a template's selector replaces it": (
        NODES,
        workflow(step("a", nodeSelector={"kubernetes.io/hostname": "a"}), nodeSelector=SSD),
        [],
    ),
    "the caller's selector": (
        NODES,
        workflow(steps("a", nodeSelector=SSD), step("a")),
        [(ERROR, "spec.templates[0].nodeSelector.disk")],
    ),
    "only the direct caller counts": (
        NODES,
        workflow(steps("b", nodeSelector=SSD), steps("a", name="b"), step("a")),
        [],
    ),
    "the Workflow's tolerations": (TAINTED, workflow(step("a"), tolerations=TOLERATIONS), []),
    "a template's tolerations replace them": (
        TAINTED,
        workflow(step("a", tolerations=[{"key": "other"}]), tolerations=TOLERATIONS),
        [(ERROR, "spec.templates[0].tolerations")],
    ),
    "a missing priority class": (
        NODES,
        workflow(step("a"), podPriorityClassName="high"),
        [("not-created", "spec.podPriorityClassName")],
    ),
    "a parameter hides only its template": (
        NODES,
        workflow(steps("a", "b"), step("a", nodeSelector={"a": "{{item}}"}), step("b", "5")),
        [(UNKNOWN, None), *too_large(2)],
    ),
    "a patch": (NODES, workflow(step("a", "5"), podSpecPatch="{}"), [(UNKNOWN, None)]),
    "a template's patch": (NODES, workflow(step("a", "5", podSpecPatch="{}")), [(UNKNOWN, None)]),
    "defaults for placement": (
        TAINTED,
        workflow(step("a"), templateDefaults={"tolerations": TOLERATIONS}),
        [(UNKNOWN, None)],
    ),
    "other defaults": (NODES, workflow(step("a"), templateDefaults={"timeout": "1m"}), []),
    "a WorkflowTemplate": (
        NODES,
        resource(ARGO, "Workflow", "x", workflowTemplateRef={"name": "t"}),
        [(UNKNOWN, None)],
    ),
    "a step from one": (NODES, workflow(steps({"templateRef": {"name": "t"}})), [(UNKNOWN, None)]),
    "a missing template": (NODES, workflow(steps("a")), [(UNKNOWN, None)]),
    "steps of the wrong type": (NODES, workflow({"name": "a", "steps": [1]}), [(UNKNOWN, None)]),
    **{
        f"a resource template with the action {action}": (
            NODES,
            workflow(steps("a"), {"name": "a", "resource": {"action": action, "manifest": "..."}}),
            [(UNKNOWN, None)],
        )
        for action in ("create", "apply", "replace", "patch", "delete", "{{inputs.parameters.a}}")
    },
    "a resource template without an action": (
        NODES,
        workflow({"name": "a", "resource": {"manifest": "..."}}),
        [(UNKNOWN, None)],
    ),
    "a resource template that only reads": (NODES, workflow({"name": "a", **GET}), []),
    "a resource template that is never reached": (
        NODES,
        workflow(step("a"), {"name": "b", "resource": {"action": "delete"}}),
        [],
    ),
    "the pod of a resource template": (
        NODES,
        workflow({"name": "a", **GET, "nodeSelector": SSD}),
        [(UNKNOWN, "spec.templates[0].nodeSelector.disk")],
    ),
    "a data template": (NODES, workflow({"name": "a", **DATA}), []),
    "the pod of a data template": (
        NODES,
        workflow({"name": "a", **DATA}, nodeSelector=SSD),
        [(UNKNOWN, "spec.nodeSelector.disk")],
    ),
    "the agent pod has the Workflow's placement": (
        NODES,
        workflow({"name": "a", **HTTP}, nodeSelector=SSD),
        [(ERROR, "spec.nodeSelector.disk")],
    ),
    "the user cannot lower its requests": (
        [NODES[0], pod("p", "4", on="a")],
        workflow({"name": "a", **HTTP}),
        [(UNKNOWN, None)],
    ),
    "the agent ignores a template's placement": (
        NODES,
        workflow(steps("a", nodeSelector=SSD), {"name": "a", **HTTP, "nodeSelector": SSD}),
        [],
    ),
    "a plugin": (NODES, workflow({"name": "a", "plugin": {"slack": {}}}), [(UNKNOWN, None)]),
    "a set of containers": (
        NODES,
        workflow({"name": "a", "containerSet": {"containers": [{"name": "main"}]}}),
        [(UNKNOWN, None)],
    ),
    "an inline template": (NODES, workflow(steps({"inline": step("a", "5")})), [(UNKNOWN, None)]),
    "a pause has no pod": (TAINTED, workflow({"name": "a", "suspend": {}}), []),
    "a template of an unknown type": (
        NODES,
        workflow({"name": "a", "newType": {"image": "x"}}),
        [(UNKNOWN, None)],
    ),
    "daemons by default": (
        NODES,
        workflow(step("a"), templateDefaults={"daemon": True}),
        [(UNKNOWN, None)],
    ),
    "suspended": (NODES, workflow(step("a", "5"), suspend=True), []),
    "one that runs": (
        [*NODES, owned(pod("p", "4", on="a"), ARGO, "Workflow", "x")],
        workflow(step("a", "5")),
        [(UNKNOWN, None)],
    ),
}


def train_job(resources, nodes=1, **spec):
    trainer = {"numNodes": nodes, "resourcesPerNode": resources}
    return resource("trainer.kubeflow.org/v1alpha1", "TrainJob", "x", trainer=trainer, **spec)


def patches(job="node", **spec):
    jobs = [{"name": job, "template": {"spec": {"template": {"spec": spec}}}}]
    return [
        {"manager": "m", "trainingRuntimeSpec": {"template": {"spec": {"replicatedJobs": jobs}}}}
    ]


PER_NODE = "spec.trainer.resourcesPerNode"
PATCHED = "spec.runtimePatches[0].trainingRuntimeSpec.template.spec.replicatedJobs[0]"
TARGET = {"targetJobs": [{"name": "node"}]}
TRAIN_JOBS = {
    "too many nodes": (NODES, train_job(cpu("3"), 4), [(ERROR, f"{PER_NODE}.requests.cpu")]),
    "the runtime may tolerate a taint": (TAINTED, train_job(cpu("1")), [(UNKNOWN, None)]),
    "too large for tainted nodes too": (
        TAINTED,
        train_job(cpu("5")),
        [(ERROR, f"{PER_NODE}.requests.cpu")],
    ),
    "the runtime may request less than a limit": (
        NODES,
        train_job({"limits": {"cpu": 5}}),
        [(UNKNOWN, f"{PER_NODE}.limits.cpu")],
    ),
    "the runtime may have a priority": (
        [NODES[0], pod("p", "4", on="a")],
        train_job(cpu("1")),
        [(UNKNOWN, f"{PER_NODE}.requests.cpu")],
    ),
    "patched tolerations": (
        TAINTED,
        train_job(cpu("1"), runtimePatches=patches(tolerations=TOLERATIONS)),
        [],
    ),
    "a patched selector": (
        NODES,
        train_job(cpu("1"), runtimePatches=patches(nodeSelector=SSD)),
        [(ERROR, f"{PATCHED}.template.spec.template.spec.nodeSelector.disk")],
    ),
    "a patch of another job": (
        NODES,
        train_job(cpu("1"), runtimePatches=patches("model-initializer", nodeSelector=SSD)),
        [],
    ),
    "Trainer 2.1": (
        NODES,
        train_job(cpu("1"), podTemplateOverrides=[{**TARGET, "spec": {"nodeSelector": SSD}}]),
        [(ERROR, "spec.podTemplateOverrides[0].spec.nodeSelector.disk")],
    ),
    "Trainer 2.0": (
        NODES,
        train_job(cpu("1"), podSpecOverrides=[{**TARGET, "nodeSelector": SSD}]),
        [(ERROR, "spec.podSpecOverrides[0].nodeSelector.disk")],
    ),
    "only the runtime has resources": (NODES, train_job(None), [(UNKNOWN, None)]),
    "a suspended TrainJob": (NODES, train_job(cpu("5"), suspend=True), []),
    "a TrainJob that runs": (
        [NODES[0], owned(pod("p", "4", on="a"), "jobset.x-k8s.io/v1alpha2", "JobSet", "x")],
        train_job(cpu("5")),
        [(UNKNOWN, None)],
    ),
}
CASES = WORKFLOWS | TRAIN_JOBS


@pytest.mark.parametrize(("cluster", "manifest", "expected"), CASES.values(), ids=CASES.keys())
def test_a_run_is_an_error_only_if_that_is_certain(found, cluster, manifest, expected):
    assert sorted(found(cluster, [manifest])) == expected


def test_the_agent_of_a_cron_workflow_has_its_placement(found):
    spec = workflow({"name": "a", **HTTP}, nodeSelector=SSD)["spec"]
    item = resource(ARGO, "CronWorkflow", "x", workflowSpec=spec)

    assert found(NODES, [item]) == [(ERROR, "spec.workflowSpec.nodeSelector.disk")]


def test_each_template_that_cannot_fit_is_named(run):
    item = workflow(steps("a", "b"), step("a", "5"), step("b", "6"))
    item["metadata"] = {"generateName": "etl-"}

    findings = json.loads(run(NODES, [item], "-o", "json").out)["findings"]

    assert [finding["message"].partition(":")[0] for finding in findings] == [
        f"template {name} of Workflow default/etl-1 would not get a node" for name in "ab"
    ]


def test_a_workflow_with_very_many_different_pods_is_only_partly_checked(run):
    many = [step(f"s{n}", f"{n + 1}m") for n in range(MAX_STAGES + 1)]

    answer = run(NODES, [workflow(steps(*(entry["name"] for entry in many)), *many)])

    assert f"partly checked: only {MAX_STAGES} of its different" in " ".join(answer.out.split())


def test_an_upgrade_of_a_run_is_not_checked(run):
    answer = run(NODES, [workflow(step("a"))], command=("simulate-upgrade", "--to"))

    assert re.match("Not checked.* Workflow default/x .*has no rollout", answer.out)


def generated(prefix):
    return {**workflow(step("a", "5")), "metadata": {"generateName": prefix}}


@pytest.mark.parametrize(
    ("accepted", "prefixes", "reported"),
    [
        ("etl-1", ["other-", "etl-"], ["other-1"]),
        ("etl-7", ["etl-"], []),
        ("etl-7", ["etl-", "etl-"], ["etl-2"]),
        ("etl-daily", ["etl-"], ["etl-1"]),
    ],
)
def test_baseline_knows_a_generated_name_by_its_prefix(run, tmp_path, accepted, prefixes, reported):
    entry = {"rule": ERROR, "kind": "Workflow", "namespace": "default", "about": "template a"}
    path = tmp_path / "accepted.json"
    path.write_text(
        json.dumps({"kind": "CheckBaseline", "accepted": [{**entry, "name": accepted}]})
    )

    answer = run(NODES, list(map(generated, prefixes)), "--baseline", str(path), "-o", "json")

    assert [finding["object"]["name"] for finding in json.loads(answer.out)["findings"]] == reported


def test_base_knows_a_generated_name_after_another_object_is_added(found):
    other = resource(ARGO, "Workflow", "z", entrypoint="a", templates=[step("a")])

    assert found(NODES, [other, generated("etl-")], base=[generated("etl-")]) == []


@pytest.mark.parametrize(
    ("template", "has_pods"), [({"name": "a", "suspend": {}}, False), (step("a"), True)]
)
def test_try_promises_pods_only_for_a_workflow_that_has_some(tmp_path, template, has_pods):
    file = tmp_path / "workflow.json"
    file.write_text(json.dumps(workflow(template)))

    code, screen = ClusterFile(tmp_path, *NODES).screen(f"try kubectl apply -f {file}")

    assert code == 0
    assert ("would run" in screen) is has_pods
    assert ("would start no pod" in screen) is not has_pods
