"""The commands and edits of advice that is not simulated, and what they have to wait for."""

import json

import pytest

from kschedx.advice.edits.manual import LOSES_DATA
from kschedx.advice.fix import Fix
from kschedx.advice.remedies.diagnosis_steps.workloads.refusals import permission_step
from kschedx.cli.main import run
from kschedx.input.files.settings_file import read_value
from tests.diagnosis.diagnoses import storage_cases as storage
from tests.form import form_faults
from tests.model.ecosystem.products import items_of
from tests.questions import FIXTURES, ask
from tests.replay.autoscalers import cloud_clusters as clouds
from tests.replay.simulate import clusters
from tests.screens import Screen

LOST_NODE = [storage.node(), storage.volume(storage.HOST, "gone")]


@pytest.fixture
def why(tmp_path, capsys):
    def ask(items, *options, target="default/db-0"):
        path = tmp_path / "cluster.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        run(["why", target, "-f", str(path), "--complete", *options])
        return capsys.readouterr().out

    return ask


def labels(fix):
    return [label for label, _ in fix.in_order]


def waiting(reason, message):
    pod = storage.pod(nodeName="n1", volumes=[], containers=[{"name": "main", "image": "r.io/a:1"}])
    state = {"waiting": {"reason": reason, "message": message}}
    pod["status"]["containerStatuses"] = [{"name": "main", "state": state}]
    return [storage.node(), pod]


@pytest.mark.parametrize(
    ("reason", "message", "label", "words"),
    [
        ("ErrImagePull", "r.io/a:1: not found", "In git", "+ image: EXISTING_IMAGE"),
        ("ErrImagePull", "401 Unauthorized", "Run", "create secret docker-registry NEW_SECRET"),
        ("ErrImagePull", "401 Unauthorized", "In git", "{name: NEW_SECRET}"),
        (
            "CreateContainerConfigError",
            'secret "db" not found',
            "Run",
            "kubectl create secret generic db -n default --from-file=KEY=FILE",
        ),
        (
            "CreateContainerConfigError",
            "couldn't find key url in ConfigMap default/db",
            "In git",
            "ConfigMap db, data: + url: VALUE",
        ),
    ],
)
def test_error_of_a_container_gets_its_command_or_edit(why, reason, message, label, words):
    screen = why(waiting(reason, message))

    assert words in Screen.of(screen).fixes[0].rows[label]


def test_claim_of_a_stateful_set_with_data_gets_no_command(why):
    pod = storage.pod(claim="data-db-0", metadata=storage.STATEFUL)
    items = [*LOST_NODE, pod, storage.bound("data-db-0")]

    screen = why(items)
    repair, delete = Screen.of(screen).fixes
    script = why(items, "--fix", "2")

    assert repair.commands == []
    assert "data is lost" in delete.rows["Harm"]
    assert LOSES_DATA.text in delete.rows["Note"]
    assert (labels(delete)[-1], delete.commands) == ("Check", [])
    assert "kubectl delete" not in script
    assert not list(form_faults(screen))


def test_node_is_tainted_as_out_of_service_only_once_it_is_off(why):
    fix = Screen.of(why(storage.CASES["holder on a dead node"][0])).fixes[0]

    assert labels(fix)[-2:] == ["Wait", "Run"]
    assert "powered off" in fix.rows["Wait"]
    assert fix.commands == [
        "kubectl taint nodes n2 node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"
    ]


def holder(metadata):
    """Return a cluster in which a Deployment with this metadata holds the pod's volume."""
    owner = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "old", "uid": "old"}
    owned = {"ownerReferences": [{**owner, "controller": True}], "labels": {"app": "old"}}
    user = storage.pod("a-1", metadata=owned, nodeName="n2", phase="Running")
    template = {"metadata": {"labels": {"app": "old"}}, "spec": storage.pod()["spec"]}
    spec = {"replicas": 1, "selector": {"matchLabels": {"app": "old"}}, "template": template}
    item = storage.item("Deployment", "old", {"namespace": "default", **metadata}, spec=spec)
    nodes = storage.node(), storage.node("n2", cpu="1")
    return [*nodes, *storage.ATTACHED, user, item | {"apiVersion": "apps/v1"}]


def stop_fix(screen):
    return next(fix for fix in Screen.of(screen).fixes if "stop " in fix.action.lower())


def test_other_workload_is_stopped_once_its_owner_has_agreed(why):
    fix = stop_fix(why(holder({})))

    assert "Deployment default/old" in fix.rows["Wait"]
    assert fix.commands == ["kubectl scale deployment/old -n default --replicas=0"]


def test_workload_of_flux_is_stopped_only_in_git(why):
    marks = {"kustomize.toolkit.fluxcd.io/name": "a", "kustomize.toolkit.fluxcd.io/namespace": "b"}

    fix = stop_fix(why(holder({"labels": marks}), "--details"))

    assert "- replicas: 1 + replicas: 0" in fix.rows["In git"]
    assert fix.commands == []


def test_permission_is_granted_as_the_message_names_it():
    message = 'User "system:serviceaccount:a:b" cannot create resource "jobs" in API group "batch"'

    fix = Fix.of_manual_step(permission_step(message, "shop", "cronjobs"))

    assert fix.commands == (
        "kubectl create role create-jobs.batch -n shop --verb=create --resource=jobs.batch && "
        "kubectl create rolebinding create-jobs.batch -n shop --role=create-jobs.batch "
        "--user=system:serviceaccount:a:b",
    )
    assert all(line.startswith("#") for line in fix.script_lines)


def fix_with(words, screen):
    assert not list(form_faults(screen))
    return next(fix for fix in Screen.of(screen).fixes if words in fix.action)


@pytest.mark.parametrize("is_bound", [True, False])
def test_foreign_claim_gets_a_command_only_without_a_volume(why, is_bound):
    claim = storage.bound("db-0-tmp") if is_bound else storage.claim(name="db-0-tmp")

    options = ["--details"] if is_bound else []  # only a step that loses data is a detail

    screen = why([storage.node(), storage.EPHEMERAL, claim], *options)

    (fix,) = (fix for fix in Screen.of(screen).fixes if "existing claim" in fix.action)
    guarded = [
        "kubectl wait pvc db-0-tmp -n default --timeout=0 "
        "'--for=jsonpath={.status.phase}=Pending' &&",
        "kubectl delete pvc db-0-tmp -n default",
    ]
    assert fix.commands == ([] if is_bound else guarded)


def queued(kind="RayJob", count=1, **spec):
    """Return two flavors of 128 cpu, and a job whose workers need 50 cpu each."""
    path = FIXTURES / "kueue/07-no-suitable-flavor/cluster.yaml"
    items = read_value(str(path))["items"]
    workload = next(item for item in items if item["kind"] == "Workload")
    template = {"spec": clusters.spec("50", **spec)}
    workload["spec"]["podSets"] = [{"name": "worker", "count": count, "template": template}]
    workload["metadata"]["ownerReferences"][0] |= {"kind": kind, "apiVersion": ""}
    workload["status"] = {}
    return items


@pytest.mark.parametrize(
    ("kind", "words"),
    [
        ("PyTorchJob", "spec.pytorchReplicaSpecs.Worker: - replicas: 4 + replicas: 1"),
        ("LeaderWorkerSet", "spec.leaderWorkerTemplate: - size: 4 + size: 1"),
        ("RayJob", "workerGroupSpecs[worker]: + replicas: GROUPS + numOfHosts: PODS_PER_GROUP"),
    ],
)
def test_fewer_pods_are_set_in_the_field_of_the_kind(why, kind, words):
    screen = why(queued(kind, 4), target=f"{kind.lower()}/ml/tune")

    assert words in fix_with("at once", screen).rows["In git"]


def test_size_of_a_leader_worker_set_counts_its_leader(why):
    items = queued("LeaderWorkerSet", 4)
    leader = {"name": "leader", "count": 1, "template": {"spec": clusters.spec("1")}}
    next(item for item in items if item["kind"] == "Workload")["spec"]["podSets"].insert(0, leader)

    screen = why(items, target="leaderworkerset/ml/tune")

    assert "- size: 5 + size: 2" in fix_with("at once", screen).rows["In git"]


def test_affinity_is_widened_to_the_labels_of_a_flavor(why):
    term = {"matchExpressions": [{"key": "pool", "operator": "In", "values": ["h100"]}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}

    screen = why(queued(affinity={"nodeAffinity": required}), target="rayjob/ml/tune")

    assert "+ values: [h100, a100]" in fix_with("flavor a100", screen).rows["In git"]


NAME = "kubernetes.io/metadata.name"


@pytest.mark.parametrize(
    ("selector", "label", "words"),
    [
        ({"matchLabels": {"batch": "on"}}, "Run", "kubectl label namespace ml batch=on"),
        ({"matchLabels": {NAME: "a"}}, "In git", "operator: In, values: [a, ml]"),
        (
            {"matchExpressions": [{"key": NAME, "operator": "NotIn", "values": ["a", "ml"]}]},
            "In git",
            "- values: [a, ml] + values: [a]",
        ),
    ],
)
def test_kueue_is_made_to_manage_only_one_more_namespace(why, selector, label, words):
    settings, *items = (item for item in queued() if item["kind"] != "Workload")
    config = {"kind": "Configuration", "managedJobsNamespaceSelector": selector}
    settings["data"] = {"controller_manager_config.yaml": json.dumps(config)}
    metadata = {"namespace": "ml", "labels": {"kueue.x-k8s.io/queue-name": "gpu"}}
    spec = {"suspend": True, "template": {"spec": clusters.spec("1")}}
    job = storage.item("Job", "j", metadata, spec=spec) | {"apiVersion": "batch/v1"}

    screen = why([settings, *items, job], target="job/ml/j")

    assert words in fix_with("managedJobsNamespaceSelector", screen).rows[label]


@pytest.mark.parametrize(
    ("field", "old", "new"), [("minAvailable", 2, 0), ("maxUnavailable", 0, 2)]
)
def test_budget_is_loosened_for_all_pods_of_the_node_after_a_wait(why, field, old, new):
    budget = clusters.budget("web", "web", **{field: old})
    budget["status"] = {"currentHealthy": 2, "desiredHealthy": 2, "expectedPods": 2}
    held = clusters.deployment("web", "1", "n1", "n1")
    items = [storage.node(unschedulable=True), *held, budget, storage.pod(volumes=[])]

    (fix,) = (fix for fix in Screen.of(why(items, "--details")).fixes if "loosen " in fix.action)

    assert labels(fix)[-2:] == ["Wait", "Run"]
    assert fix.commands == [
        f"""kubectl patch pdb/web -n default --type=merge -p '{{"spec":{{"{field}":{new}}}}}'"""
    ]


def with_devices(device, request=(), **claim):
    """Return a pod that claims both devices of its node, which have these fields."""
    devices = [{"name": f"gpu-{n}", **device(n)} for n in range(2)]
    pool = {"name": "n1", "generation": 1, "resourceSliceCount": 1}
    offered = {"driver": "a.io", "nodeName": "n1", "pool": pool, "devices": devices}
    exactly = {
        "deviceClassName": "gpu",
        "allocationMode": "ExactCount",
        "count": 2,
        **dict(request),
    }
    wanted = {"devices": {"requests": [{"name": "gpu", "exactly": exactly}], **claim}}
    items = [
        storage.item("DeviceClass", "gpu", spec={}),
        storage.item("ResourceSlice", "n1", spec=offered),
        storage.item("ResourceClaim", "gpu", {"namespace": "default"}, spec=wanted),
    ]
    pod = storage.pod(volumes=[], resourceClaims=[{"name": "gpu", "resourceClaimName": "gpu"}])
    return [storage.node(), pod, *(each | {"apiVersion": "resource.k8s.io/v1"} for each in items)]


def test_constraint_that_the_devices_fail_is_removed(why):
    items = with_devices(
        lambda n: {"attributes": {"numa": {"int": n}}},
        constraints=[{"matchAttribute": "a.io/numa"}],
    )

    assert "- - {matchAttribute: a.io/numa}" in fix_with("claim", why(items)).rows["In git"]


def test_capacity_that_the_devices_lack_is_lowered(why):
    request = {"capacity": {"requests": {"memory": "8Gi"}}}
    items = with_devices(lambda n: {"capacity": {"memory": {"value": "4Gi"}}}, request)

    fix = fix_with("claim", why(items, "--feature-gate", "DRAConsumableCapacity=true"))

    assert "- memory: 8Gi + memory: AMOUNT_THAT_THEY_ALLOW" in fix.rows["In git"]


def test_feature_gate_of_the_scheduler_is_a_flag(why):
    conditions = {"bindingConditions": ["Ready"], "bindingFailureConditions": ["Failed"]}
    off = "--feature-gate", "DRADeviceBindingConditions=false"

    fix = fix_with("feature gate", why(with_devices(lambda n: conditions), *off))

    assert "+ --feature-gates=DRADeviceBindingConditions=true" in fix.rows["In git"]


def test_istio_gets_all_annotations_as_one_drops_its_defaults(why):
    item = clusters.deployment("web", "1", "n1")[0]
    item["spec"]["template"]["spec"]["containers"][0]["resources"]["limits"] = {"cpu": "1"}
    namespace = storage.item("Namespace", "default", {"labels": {"istio-injection": "enabled"}})
    limits = {"limits": [{"type": "Container", "max": {"cpu": "1"}}]}
    bounds = storage.item("LimitRange", "small", {"namespace": "default"}, spec=limits)

    screen = why([storage.node(), namespace, bounds, item], target="deployment/default/web")

    diff = fix_with("pod annotations", screen).rows["In git"]
    assert '+ sidecar.istio.io/proxyCPULimit: "1"' in diff
    assert "+ sidecar.istio.io/proxyMemory: AMOUNT" in diff


def test_autoscaled_machine_set_gets_a_machine_autoscaler(why):
    node = clouds.openshift("prod-worker-x7k2p")
    node["spec"]["providerID"] = "aws:///eu-west-1a/i-0abc"
    status = clouds.status([("MachineSet/openshift-machine-api/prod-worker", 1, 1, 3)])

    screen = why([node, status, clouds.pod("web", "6")], "--details", target="app/web")

    (fix,) = (fix for fix in Screen.of(screen).fixes if "node group" in fix.action)
    _, patch, _, printf, _ = fix.commands
    assert '"replicas":0' in patch
    assert '"kind":"MachineAutoscaler"' in printf
    assert '"kind":"MachineSet","name":"NEW_POOL"' in printf


def test_first_node_group_beside_fargate_copies_from_no_other(why):
    key = "eks.amazonaws.com/compute-type"
    taint = {"key": key, "value": "fargate", "effect": "NoSchedule"}
    node = clouds.aws({key: "fargate", clouds.REGION: "eu-west-1"}, taints=[taint])

    screen = why([node, storage.pod(volumes=[])])

    (command,) = fix_with("EC2", screen).commands
    assert command.startswith("aws eks create-nodegroup --region eu-west-1 --cluster-name CLUSTER")
    assert "describe-nodegroup" not in screen


@pytest.mark.parametrize(("volume", "cpu"), [("", "5"), ("pv-3", "5"), ("pv-3", "1")])
def test_bound_claims_of_a_join_job_get_no_command(why, volume, cpu):
    *items, pod = items_of("cnpg-join")
    cluster = next(item for item in items if item["kind"] == "Cluster")
    cluster["spec"] |= {"affinity": {}, "resources": {"requests": {"cpu": cpu}}}
    del pod["spec"]["affinity"]
    pod["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "5"}}
    pod["spec"]["volumes"] = storage.pod(claim="pg-3")["spec"]["volumes"]
    metadata, phase = {"namespace": "app"}, "Bound" if volume else "Pending"
    if volume:
        metadata["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    claim = storage.claim("fast", "pg-3", metadata, phase=phase, volumeName=volume)
    of = {"provisioner": "a.io", "volumeBindingMode": "WaitForFirstConsumer"}
    items += [pod, claim, storage.item("StorageClass", "fast", **of)]
    items.append(storage.item("PersistentVolume", "pv-3", spec={"capacity": {"storage": "5Gi"}}))

    screen = why(items, target="app/pg-3-join-abcde")

    # A fix that may lose data comes after the others.
    fix = fix_with("Job pg-3-join" if cpu == "1" else "cpu request", screen)

    if volume:
        assert not any("kubectl delete" in command for command in fix.commands)
        assert "any data in claim pg-3 is lost" in fix.rows["Harm"]
        assert LOSES_DATA.text in fix.rows["Note"]
        if cpu == "1":  # the fix is the deletion itself, and no edit of the Cluster
            assert "volumesnapshots" in fix.rows["Check"]
    else:
        assert "kubectl delete pvc/pg-3 job/pg-3-join" in fix.commands[-1]
        assert "Wait" not in labels(fix)


def test_new_node_is_described_beside_nodes_with_negative_memory(tmp_path):
    edge = clusters.node("edge-1", labels={"pool": "edge"})
    edge["spec"] = {"taints": [{"key": "dedicated", "value": "edge", "effect": "NoSchedule"}]}
    nodes = [clusters.node("worker-1", labels={"pool": "general"}), edge]
    for each in nodes:
        each["status"]["allocatable"]["memory"] = "-1"
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps([*nodes, clusters.pod("web", "1", nodeSelector={"pool": "edge"})]))

    assert "add a node pool without taints" in ask("why", "web", "-f", str(file), "--all-fixes").out


def test_new_nodes_are_counted_for_pods_with_a_negative_request(tmp_path):
    node = clusters.node("worker-1", "0")
    node["status"]["allocatable"]["pods"] = "1"
    pods = [clusters.pod(f"web-{n}", "-1", owner=("ReplicaSet", "web")) for n in range(2)]
    file = tmp_path / "cluster.json"
    file.write_text(json.dumps([node, clusters.pod("old", "0", on="worker-1"), *pods]))

    assert "Or add 2 nodes" in ask("why", "web-0", "-f", str(file)).out
