"""`check` reacts to every field in which a custom resource keeps a setting of its pods.

The paths are written out here, so that a mistake in the project's own table shows.
"""

import copy
import json
import re

import pytest

from kschedx.model.ecosystem.operators import OWNER_KINDS
from tests.lines import fix_sentences
from tests.replay.simulate.clusters import node
from tests.replay.simulate.operators import resource

pytestmark = pytest.mark.usefixtures("any_definition")

NODES = [node(name, "4") for name in "abc"]
TAINTED = [{**each, "spec": {"taints": [{"key": "db", "effect": "NoSchedule"}]}} for each in NODES]
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
HOST = "kubernetes.io/hostname"
SSD = {"matchExpressions": [{"key": "disk", "operator": "Exists"}]}
LABELS = {"app": "x"}
OTHERS = {"matchLabels": {"role": "guard"}}
GUARDS = [
    {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": "default", "labels": {"role": "guard"}},
        "spec": {"nodeName": name, "containers": [{"name": "c", "image": "c"}]},
        "status": {"phase": "Running"},
    }
    for name in "abc"
]
NEAR_GUARDS = {REQUIRED: [{"topologyKey": HOST, "labelSelector": OTHERS}]}
FAULTS = {
    "resources": ({"requests": {"cpu": "5"}}, NODES),
    "nodeSelector": ({"disk": "ssd"}, NODES),
    "nodeAffinity": ({REQUIRED: {"nodeSelectorTerms": [SSD]}}, NODES),
    "podAffinity": (NEAR_GUARDS, NODES),
    "podAntiAffinity": (NEAR_GUARDS, [*NODES, *GUARDS]),
    "spread": (
        [{"maxSkew": 1, "topologyKey": "rack", "whenUnsatisfiable": "DoNotSchedule"}],
        NODES,
    ),
    "priority": ("missing", NODES),
}
"""For each setting, a value with which the pods do not run in a cluster."""


def placement(prefix, **other):
    """Return the usual paths below a prefix. None in `other` means that there is no such field."""
    paths = {
        "nodeSelector": "nodeSelector",
        "tolerations": "tolerations",
        **{rule: f"affinity.{rule}" for rule in ("nodeAffinity", "podAffinity", "podAntiAffinity")},
        "spread": "topologySpreadConstraints",
        "priority": "priorityClassName",
    }
    return {k: v for k, v in ({k: prefix + v for k, v in paths.items()} | other).items() if v}


def pod_spec(prefix, container="main", base=(), **other):
    containers = {f"{prefix}.containers": [{"name": container, "image": "app"}]}
    paths = placement(f"{prefix}.", resources=f"{prefix}.containers[0].resources", **other)
    return {**dict(base), **containers}, paths


def workload(**base):
    labels = {"selector.matchLabels": LABELS, "template.metadata.labels": LABELS}
    return pod_spec("template.spec", base=labels | base, replicas="replicas")


def ray(root, group):
    head, worker = f"{root}headGroupSpec", f"{root}workerGroupSpecs[0]"
    if group == "head":
        return pod_spec(f"{head}.template.spec")
    base = {f"{head}.template.spec.tolerations": [{"operator": "Exists"}]}
    base |= {f"{worker}.groupName": "w", f"{worker}.replicas": 1}
    counts = {"replicas": f"{worker}.replicas", "minimum": f"{worker}.minReplicas"}
    return pod_spec(f"{worker}.template.spec", base=base, **counts)


def ceph(prefix, base=(), **other):
    rules = {rule: prefix + rule for rule in ("nodeAffinity", "podAffinity", "podAntiAffinity")}
    return dict(base), placement(prefix, **{"nodeSelector": None, **rules, **other})


def ceph_cluster(daemon, base=(), **other):
    others = {
        f"placement.{each_daemon}.tolerations": [{"operator": "Exists"}]
        for each_daemon in ("mon", "mgr")
        if daemon not in (each_daemon, "all")
    }
    paths = {"resources": f"resources.{daemon}", "priority": f"priorityClassNames.{daemon}"}
    return ceph(other.pop("prefix", f"placement.{daemon}."), others | dict(base), **paths | other)


def ceph_daemon(root, count):
    paths = {"resources": "resources", "priority": "priorityClassName", "replicas": count}
    return ceph(f"{root}.placement.", **{key: f"{root}.{path}" for key, path in paths.items()})


def workflow(root, prefix, kind="container", **other):
    base = {f"{root}entrypoint": "a", f"{root}templates": [{"name": "a", kind: {"image": "app"}}]}
    resources = f"{root}templates[0].{kind}.resources"
    return base, placement(root + prefix, resources=resources, spread=None, **other)


def kserve(part):
    base = {"predictor.tolerations": [{"operator": "Exists"}]} if part != "predictor" else {}
    return pod_spec(part, base=base, replicas=f"{part}.minReplicas")


def spark(role, other_role, **other):
    base = {f"{other_role}.tolerations": [{"operator": "Exists"}]}
    return base, placement(f"{role}.", spread=None, **other)


OWN = {"resources": "resources", "replicas": "replicas"}
JOB = "replicatedJobs[0].template.spec"
LEADER, WORKER = (f"leaderWorkerTemplate.{role}Template.spec" for role in ("leader", "worker"))
OVERRIDE = "override.statefulSet.spec.template.spec"
DEVICE_SET = "storage.storageClassDeviceSets[0]"
RUNTIME_JOB = "runtimePatches[0].trainingRuntimeSpec.template.spec.replicatedJobs[0]"
ANY_NODE = {"containers": [{"name": "c", "image": "c"}], "tolerations": [{"operator": "Exists"}]}
ROWS = {
    "argoproj.io/v1alpha1 Rollout": workload(strategy={"canary": {}}),
    "apps.kruise.io/v1alpha1 CloneSet": workload(),
    "apps.kruise.io/v1beta1 StatefulSet": workload(),
    # Selectors and tolerations only choose its nodes: test_tied_pods.py.
    "apps.kruise.io/v1alpha1 DaemonSet": pod_spec(
        "template.spec", nodeSelector=None, nodeAffinity=None, tolerations=None
    ),
    "elasticsearch.k8s.elastic.co/v1 Elasticsearch": pod_spec(
        "nodeSets[0].podTemplate.spec",
        "elasticsearch",
        {"nodeSets": [{"name": "a", "count": 1}]},
        replicas="nodeSets[0].count",
    ),
    "elasticsearch.k8s.elastic.co/v1 Elasticsearch 3.5": (
        {"nodeSets": [{"name": "a", "count": 1}]},
        {"resources": "nodeSets[0].resources"},
    ),
    **{
        f"ray.io/v1 {kind} {group}": ray(root, group)
        for kind, root in (
            ("RayCluster", ""),
            ("RayJob", "rayClusterSpec."),
            ("RayService", "rayClusterConfig."),
        )
        for group in ("head", "workers")
    },
    "jobset.x-k8s.io/v1alpha2 JobSet": pod_spec(
        f"{JOB}.template.spec",
        base={"replicatedJobs[0].name": "w"},
        replicas="replicatedJobs[0].replicas",
        parallelism=f"{JOB}.parallelism",
    ),
    "leaderworkerset.x-k8s.io/v1 LeaderWorkerSet workers": pod_spec(
        WORKER, replicas="replicas", size="leaderWorkerTemplate.size"
    ),
    "leaderworkerset.x-k8s.io/v1 LeaderWorkerSet leader": pod_spec(
        LEADER, base={WORKER: ANY_NODE, "leaderWorkerTemplate.size": 2}
    ),
    "serving.knative.dev/v1 Service": pod_spec(
        "template.spec", minimum="template.metadata.annotations[autoscaling.knative.dev/min-scale]"
    ),
    **{
        f"serving.kserve.io/v1beta1 InferenceService {part}": kserve(part)
        for part in ("predictor", "transformer", "explainer")
    },
    "serving.kserve.io/v1beta1 InferenceService model": (
        {},
        {"resources": "predictor.model.resources"},
    ),
    "actions.github.com/v1alpha1 AutoscalingRunnerSet": pod_spec(
        "template.spec", "runner", minimum="minRunners"
    ),
    "kafka.strimzi.io/v1 KafkaNodePool": (
        {"template.pod": {}},
        placement("template.pod.", nodeSelector=None, **OWN),
    ),
    "kafka.strimzi.io/v1beta2 Kafka": (
        {"kafka.replicas": 1},
        placement(
            "kafka.template.pod.",
            nodeSelector=None,
            resources="kafka.resources",
            replicas="kafka.replicas",
        ),
    ),
    "postgresql.cnpg.io/v1 Cluster": (
        {},
        placement(
            "",
            resources="resources",
            nodeSelector="affinity.nodeSelector",
            tolerations="affinity.tolerations",
            podAffinity="affinity.additionalPodAffinity",
            podAntiAffinity="affinity.additionalPodAntiAffinity",
            replicas="instances",
        ),
    ),
    "acid.zalan.do/v1 postgresql": (
        {},
        placement(
            "",
            resources="resources",
            nodeSelector=None,
            nodeAffinity="nodeAffinity",
            podAffinity=None,
            podAntiAffinity=None,
            priority="podPriorityClassName",
            replicas="numberOfInstances",
        ),
    ),
    "monitoring.coreos.com/v1 Prometheus": ({}, placement("", shards="shards", **OWN)),
    "monitoring.coreos.com/v1 Alertmanager": ({}, placement("", **OWN)),
    "rabbitmq.com/v1beta1 RabbitmqCluster": (
        {},
        placement("", nodeSelector=None, spread=None, priority=None, **OWN),
    ),
    "rabbitmq.com/v1beta1 RabbitmqCluster override": pod_spec(
        OVERRIDE, "rabbitmq", {"resources": {}}
    ),
    "ceph.rook.io/v1 CephCluster mon": ceph_cluster("mon", replicas="mon.count"),
    "ceph.rook.io/v1 CephCluster mgr": ceph_cluster("mgr", replicas="mgr.count"),
    "ceph.rook.io/v1 CephCluster osd": ceph_cluster("osd", {"storage.useAllNodes": True}),
    "ceph.rook.io/v1 CephCluster all": ceph_cluster("all", resources=None),
    "ceph.rook.io/v1 CephCluster device set": ceph_cluster(
        "osd",
        {DEVICE_SET: {"name": "a", "count": 1}},
        prefix=f"{DEVICE_SET}.placement.",
        resources=f"{DEVICE_SET}.resources",
        replicas=f"{DEVICE_SET}.count",
    ),
    "ceph.rook.io/v1 CephFilesystem": ceph_daemon("metadataServer", "activeCount"),
    "ceph.rook.io/v1 CephObjectStore": ceph_daemon("gateway", "instances"),
    "sparkoperator.k8s.io/v1beta2 SparkApplication driver": spark("driver", "executor"),
    "sparkoperator.k8s.io/v1beta2 SparkApplication executor": spark("executor", "driver"),
    "trainer.kubeflow.org/v1alpha1 TrainJob": (
        {"trainer.resourcesPerNode": {"requests": {"cpu": "1"}}, f"{RUNTIME_JOB}.name": "node"},
        placement(
            f"{RUNTIME_JOB}.template.spec.template.spec.",
            spread=None,
            priority=None,
            resources="trainer.resourcesPerNode",
            replicas="trainer.numNodes",
        ),
    ),
    "kubevirt.io/v1 VirtualMachine": (
        {},
        placement("template.spec.", resources="template.spec.domain.resources"),
    ),
    "kubevirt.io/v1 VirtualMachine with guest memory": (
        {"template.spec.domain.memory.guest": "1Gi"},
        placement("template.spec."),
    ),
    "argoproj.io/v1alpha1 Workflow": workflow("", "", priority="podPriorityClassName"),
    "argoproj.io/v1alpha1 Workflow template": workflow("", "templates[0].", "script"),
    "argoproj.io/v1alpha1 CronWorkflow": workflow("workflowSpec.", "templates[0]."),
    "tekton.dev/v1 TaskRun": ({}, placement("podTemplate.", resources="computeResources")),
    "tekton.dev/v1 TaskRun step": (
        {"stepSpecs[0].name": "a"},
        {"resources": "stepSpecs[0].computeResources"},
    ),
}
"""For each kind or part of one, its smallest spec by path, and the path of each setting."""


def manifest(row, **settings):
    """Return the row's resource with these settings, which may also be paths."""
    (base, paths), spec = ROWS[row], {}
    for path, value in (*base.items(), *((paths.get(k, k), v) for k, v in settings.items())):
        steps, place = re.findall(r"(?<=\[)[^]]+|[^.[\]]+", path), spec
        for step, following in zip(steps, [*steps[1:], None], strict=True):
            if step == "0":
                place += [] if place else [{}]
                place[0].update(copy.deepcopy(value) if following is None else {})
                place = place[0]
            elif following is None:
                place[step] = copy.deepcopy(value)
            else:
                place = place.setdefault(step, [] if following == "0" else {})
    return resource(*row.split()[:2], "x", **spec)


def cells(wanted):
    return [(row, path) for row, (_, paths) in ROWS.items() for path in paths if wanted(path)]


def test_every_kind_with_fields_has_a_row():
    rows = {(row.partition("/")[0], row.split()[1]) for row in ROWS}

    assert rows == {key for key, known in OWNER_KINDS.items() if known.read_paths}


@pytest.mark.parametrize("row", ROWS)
def test_resource_without_a_fault_passes(found, row):
    assert found([*NODES, *GUARDS], [manifest(row)]) == []


UNCERTAIN = {
    ("argoproj.io", "podAffinity"),  # it may select the pod of another step
    ("trainer.kubeflow.org", "podAffinity"),  # or another pod of the runtime
    ("trainer.kubeflow.org", "podAntiAffinity"),
}


@pytest.mark.parametrize(("row", "setting"), cells(FAULTS.__contains__))
def test_fault_in_a_field_is_found_there(found, row, setting):
    value, cluster = FAULTS[setting]
    uncertain = (row.partition("/")[0], setting) in UNCERTAIN and "Rollout" not in row
    error = "not-created" if setting == "priority" else "unschedulable"

    findings = found(cluster, [manifest(row, **{setting: value})])

    # A further note says that an operator may set the label that the anti-affinity selects.
    ((rule, field),) = (finding for finding in findings if finding != ("not-checked", None))
    assert rule == ("not-checked" if uncertain else error)
    assert field.startswith(f"spec.{ROWS[row][1][setting]}")


def fix_texts(answer):
    findings = json.loads(answer.out)["findings"]
    return " ".join(
        text for finding in findings for fix in finding["fixes"] for text in fix_sentences(fix)
    )


@pytest.mark.parametrize(("row", "setting"), cells(("resources", "nodeSelector").__contains__))
def test_fix_names_the_field_that_holds_the_value(run, row, setting):
    answer = run(NODES, [manifest(row, **{setting: FAULTS[setting][0]})], "-o", "json", "--details")
    diffs = [
        d
        for finding in json.loads(answer.out)["findings"]
        for f in finding["fixes"]
        for d in f["diffs"]
    ]
    named = re.findall(r", field (\S+)\.(?: |$)", fix_texts(answer))

    if named or not diffs:
        expected = f"spec.{ROWS[row][1][setting]}"
        assert {re.sub(r"\[.*?\]", "[0]", field) for field in named} == {expected}


@pytest.mark.parametrize(("row", "setting"), cells("tolerations".__eq__))
def test_tolerations_open_tainted_nodes(found, row, setting):
    assert (
        found(TAINTED, [manifest(row, **{setting: [{"key": "other", "operator": "Exists"}]})]) != []
    )
    assert found(TAINTED, [manifest(row, **{setting: [{"key": "db", "operator": "Exists"}]})]) == []


@pytest.mark.parametrize(
    ("row", "setting"), cells(lambda setting: setting not in (*FAULTS, "tolerations"))
)
def test_number_of_pods_must_fit(found, row, setting):
    def rules(count):
        value = str(count) if "annotations" in ROWS[row][1][setting] else count
        item = manifest(row, resources={"requests": {"cpu": "3"}}, **{setting: value})
        return [rule for rule, _ in found(NODES, [item]) if rule == "unschedulable"]

    assert (rules(3), rules(4)) == ([], ["unschedulable"])


SPARK = "sparkoperator.k8s.io/v1beta2 SparkApplication executor"
MACHINE = "kubevirt.io/v1 VirtualMachine"
DOMAIN = "template.spec.domain"
DEDICATED = {"dedicatedCpuPlacement": True}
PAGES = {"hugepages": {"pageSize": "1Gi"}}
OTHER_FORMS = {
    "coreRequest": (
        SPARK,
        {"executor.cores": 1, "executor.coreRequest": "5"},
        "unschedulable",
        "executor.coreRequest",
    ),
    "it overrides cores": (SPARK, {"executor.cores": 5, "executor.coreRequest": "1"}, None, None),
    "a driver's memory": (SPARK, {"driver.memory": "17g"}, "unschedulable", "driver.memory"),
    "instances": (
        SPARK,
        {"executor.cores": 3, "executor.instances": 4},
        "unschedulable",
        "executor.cores",
    ),
    "Spark's template": (SPARK, {"executor.template": {}}, "not-checked", None),
    "a Job runs no more pods than its completions": (
        "jobset.x-k8s.io/v1alpha2 JobSet",
        {"resources": {"requests": {"cpu": "3"}}, "parallelism": 4, f"{JOB}.completions": 3},
        None,
        None,
    ),
    "podSpecPatch": ("argoproj.io/v1alpha1 Workflow", {"podSpecPatch": "{}"}, "not-checked", None),
    "instancetype": (MACHINE, {"instancetype.name": "u1.large"}, "not-checked", None),
    "dedicated CPUs": (
        MACHINE,
        {f"{DOMAIN}.cpu": {"cores": 3, "sockets": 2, **DEDICATED}},
        "unschedulable",
        f"{DOMAIN}.cpu.cores",
    ),
    "that fit": (MACHINE, {f"{DOMAIN}.cpu": {"cores": 2, "threads": 2, **DEDICATED}}, None, None),
    "shared CPUs": (MACHINE, {f"{DOMAIN}.cpu.cores": 40}, None, None),
    "too many for the default ratio": (
        MACHINE,
        {f"{DOMAIN}.cpu.cores": 41},
        "not-checked",
        f"{DOMAIN}.cpu.cores",
    ),
    "memory may be overcommitted": (
        MACHINE,
        {f"{DOMAIN}.memory.guest": "17Gi"},
        "not-checked",
        f"{DOMAIN}.memory.guest",
    ),
    "a request overrides it": (
        MACHINE,
        {f"{DOMAIN}.memory.guest": "17Gi", "resources": {"requests": {"memory": "8Gi"}}},
        None,
        None,
    ),
    "huge pages": (
        MACHINE,
        {f"{DOMAIN}.memory": {"guest": "1Gi", **PAGES}},
        "unschedulable",
        f"{DOMAIN}.memory.hugepages.pageSize",
    ),
}


@pytest.mark.parametrize(("row", "fields", "rule", "field"), OTHER_FORMS.values(), ids=OTHER_FORMS)
def test_fields_with_a_form_of_their_own(found, row, fields, rule, field):
    expected = [(rule, field and f"spec.{field}")] if rule else []

    assert found(NODES, [manifest(row, **fields)]) == expected


@pytest.mark.parametrize(
    ("row", "fields", "end"),
    [
        (SPARK, {"executor.memory": "20g"}, "10% or more. Spark writes 1Gi as 1g, and 1Mi as 1m."),
        (SPARK, {"executor.memory": "14g", "executor.memoryOverhead": "4096"}, "1Mi as 1m."),
        (SPARK, {"executor.cores": 5}, "set coreRequest instead."),
        (SPARK, {"executor.coreRequest": "5"}, "field spec.executor.coreRequest."),
        (MACHINE, {f"{DOMAIN}.cpu": {"cores": 3, "sockets": 2, **DEDICATED}}, "a tenth of that."),
        (MACHINE, {"resources": {"requests": {"memory": "20Gi"}}}, "KubeVirt's overhead."),
        (MACHINE, {"resources": {"requests": {"cpu": "5"}}}, f"field spec.{DOMAIN}.resources."),
    ],
)
def test_fix_of_a_new_resource_ends_with_how_its_request_is_computed(run, row, fields, end):
    (finding,) = json.loads(run(NODES, [manifest(row, **fields)], "-o", "json").out)["findings"]

    assert fix_sentences(finding["fixes"][0])[-1].endswith(end)


def inference_service(stop):
    row = next(row for row in ROWS if "InferenceService" in row)
    item = manifest(row, resources=FAULTS["resources"][0])
    item["metadata"]["annotations"] = {"serving.kserve.io/stop": stop}
    return item


@pytest.mark.parametrize("stop", ["true", "True"])
def test_stopped_inference_service_passes_with_a_note(run, found, stop):
    item = inference_service(stop)

    assert found(NODES, [item]) == []
    assert "has serving.kserve.io/stop: true" in " ".join(run(NODES, [item]).out.split())


@pytest.mark.parametrize("stored", [[], ["true"]], ids=["new", "resumed"])
def test_inference_service_that_is_not_stopped_is_checked(found, stored):
    cluster = [*NODES, *map(inference_service, stored)]

    assert [rule for rule, _ in found(cluster, [inference_service("false")])] == ["unschedulable"]


KNATIVE = "serving.knative.dev/v1 Service"
MONS = "ceph.rook.io/v1 CephCluster mon"


@pytest.mark.parametrize(("setting", "said"), [("resources", False), ("nodeSelector", True)])
def test_knatives_flags_are_named_only_for_placement(run, setting, said):
    item = manifest(KNATIVE, **{setting: FAULTS[setting][0]})

    assert ("config-features" in fix_texts(run(NODES, [item], "-o", "json"))) == said


@pytest.mark.parametrize(
    ("item", "field"),
    [
        ({**manifest(MONS), "spec": "x"}, "spec"),
        ({**manifest(MONS), "spec": ["a"]}, "spec"),
        (manifest(MONS, replicas=-1), "spec.mon.count"),
        (manifest(KNATIVE, minimum="four"), "min-scale"),
        (manifest(SPARK, **{"executor.memory": "4Gi"}), "spec.executor.memory"),
        (manifest(SPARK, **{"executor.memoryOverhead": True}), "memoryOverhead"),
        (manifest(SPARK, **{"driver.coreRequest": "two"}), "spec.driver.coreRequest"),
        (manifest(SPARK, **{"executor.gpu": {"name": "a/b", "quantity": -1}}), "gpu.quantity"),
        (manifest(MACHINE, **{f"{DOMAIN}.memory.guest": "4 GB"}), "memory.guest"),
        (manifest(MACHINE, **{f"{DOMAIN}.cpu.cores": -2}), "cpu.cores"),
    ],
)
def test_invalid_value_is_not_checked(run, item, field):
    (finding,) = json.loads(run(NODES, [item], "-o", "json").out)["findings"]

    assert finding["rule"] == "not-checked"
    assert finding["message"].endswith(f"{field} is not valid")


@pytest.mark.parametrize(
    ("row", "field", "value"),
    [
        ("argoproj.io/v1alpha1 CronWorkflow", "suspend", True),
        ("jobset.x-k8s.io/v1alpha2 JobSet", "suspend", True),
        ("ray.io/v1 RayJob head", "suspend", True),
        (MACHINE, "runStrategy", "Halted"),
        (MACHINE, "running", False),
    ],
)
def test_stopped_resource_is_new_and_passes_with_a_note(run, row, field, value):
    item = manifest(row, resources=FAULTS["resources"][0], **{field: value})
    answer, report = run(NODES, [item]), json.loads(run(NODES, [item], "-o", "json").out)

    assert answer.code == 0
    assert f"has spec.{field}: " in answer.out
    assert [entry["change"] for entry in report["checked"]] == ["new"]


@pytest.mark.parametrize("daemon", ["mon", "mgr"])
@pytest.mark.parametrize("several", [None, False, True])
def test_rook_puts_one_daemon_of_a_type_on_each_node(found, daemon, several):
    item = manifest(MONS, **{daemon: {"count": 4, "allowMultiplePerNode": several}})

    assert [rule for rule, _ in found(NODES, [item])] == ([] if several else ["unschedulable"])


@pytest.mark.parametrize(("guest", "fits"), [("32Gi", True), ("33Gi", False)])
def test_huge_pages_take_the_place_of_a_machines_memory(found, guest, fits):
    large = node("a")
    large["status"]["allocatable"]["hugepages-1Gi"] = "32Gi"
    fields = {f"{DOMAIN}.memory": {"guest": guest, **PAGES}}
    item = manifest(MACHINE, resources={"requests": {"memory": "40Gi"}}, **fields)

    assert (found([large], [item]) == []) == fits


def test_template_of_a_rollout_may_be_in_a_deployment(found):
    row = "argoproj.io/v1alpha1 Rollout"
    source = manifest(row, resources={"requests": {"cpu": "5"}}, replicas=0, strategy={})
    source |= {"apiVersion": "apps/v1", "kind": "Deployment"}
    reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "x"}
    rollout = manifest(row, workloadRef=reference, template=None)

    assert [rule for rule, _ in found(NODES, [source, rollout])] == ["unschedulable"]


def test_missing_priority_class_is_found_in_the_set_that_has_it(found):
    classes = {"mon": "system-node-critical", "mgr": "missing"}
    item = manifest("ceph.rook.io/v1 CephCluster mon", priorityClassNames=classes)

    assert found(NODES, [item]) == [("not-created", "spec.priorityClassNames.mgr")]
