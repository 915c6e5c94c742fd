"""The commands of aws, az and gcloud in the fixes that add nodes."""

import json
import re
import shlex

import pytest

from kschedx.advice.edits.cloud_pools import cloud_command
from kschedx.cli.main import run
from kschedx.input.live.access import ClusterAccess
from kschedx.input.live.cloud_names import cloud_names
from kschedx.input.live.kubeconfig import ClusterEntry, Kubeconfig, Overrides
from tests.command_lines import command_line
from tests.input.live.listing_server import ListingServer
from tests.replay.autoscalers.cloud_clusters import (
    EKS,
    NOW,
    ZONE,
    annotated,
    aws,
    azure,
    gke,
    node,
    openshift,
    pod,
    status,
)
from tests.replay.simulate.clusters import budget, deployment
from tests.screens import Screen

EKS_GROUP = "eks-web-0a1b2c3d-1111-2222-3333-444455556666"
EKS_UPDATE = (
    "aws eks update-nodegroup-config --region eu-west-1 --cluster-name prod --nodegroup-name web "
    "--scaling-config"
)
AKS_GROUP = "aks-web-12345678-vmss"
AKS_POOL = "--subscription s-1 --resource-group shop --cluster-name prod --name"
GKE_UPDATE = (
    "gcloud container node-pools update web --cluster CLUSTER_NAME --location LOCATION "
    "--project shop --enable-autoscaling"
)
GKE_RESIZE = (
    "gcloud container clusters resize CLUSTER_NAME --node-pool web --location LOCATION "
    "--project shop --num-nodes {} --quiet"
)
MANAGEMENT = "kubectl --context=MANAGEMENT_CONTEXT"
MD = "machinedeployment.cluster.x-k8s.io md-0 -n default"
LIMIT = "cluster.x-k8s.io/cluster-api-autoscaler-node-group"
TYPE = "node.kubernetes.io/instance-type"


def azure_machine(name, size):
    return azure(name, labels={"kubernetes.azure.com/nodepool-type": "VirtualMachines", TYPE: size})


def machine(name, owner, kind="MachineSet"):
    values = {"machine": name, "cluster-namespace": "default", "owner-kind": kind}
    values["owner-name"] = owner
    return annotated(name, {f"cluster.x-k8s.io/{key}": value for key, value in values.items()})


@pytest.fixture
def why(tmp_path, capsys):
    """Ask about a pod beside full nodes. The autoscaler ignores pods that are `expendable`."""

    def ask(
        nodes, groups=(), *, pods=1, expendable=False, complete=True, more=(), details=False, **spec
    ):
        names = [each["metadata"]["name"] for each in nodes]
        priority = -100 if expendable else 0
        items = [*nodes, *more, *([status(groups)] if groups else [])]
        items += [pod(f"busy-{name}", nodeName=name, priority=priority) for name in names]
        items += [pod(f"web-{n}", preemptionPolicy="Never", **spec) for n in range(pods)]
        path = tmp_path / "cluster.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        options = ["--complete"] * complete + ["--details"] * details
        run(["why", "app/web-0", "-f", str(path), *options])
        return Screen.of(capsys.readouterr().out)

    return ask


def commands(screen):
    assert_placeholders_are_explained(screen.fixes[0])
    return [line.removesuffix(" &&") for line in screen.fixes[0].commands]


def assert_placeholders_are_explained(fix):
    """Each must be named in a row above the command, unless the user chooses or knows it."""
    place = [label for label, _ in fix.in_order].index("Run")
    above = " ".join(line for _, lines in fix.in_order[:place] for line in lines)
    explained = " ".join(re.findall(r"((?:[A-Z_]+ and )?[A-Z_]+): ", above)).split()
    used = re.findall(r"(?<![\w-])[A-Z][A-Z_]{2,}(?![\w-])", " ".join(fix.commands))
    constants = {"NO_SCHEDULE", "SPOT", "WINDOWS_LTSC_CONTAINERD"}
    assert set(used) - constants - {"NEW_POOL", "NEW_NODE"} - WELL_KNOWN <= set(explained)


WELL_KNOWN = {"CLUSTER_NAME", "LOCATION", "RESOURCE_GROUP"}
"""The placeholders that only --details explains."""


def test_details_say_where_to_find_well_known_names(why):
    nodes, groups, _ = MAXIMA["gke"]

    fix = why(nodes, groups, details=True).fixes[0]

    notes = " ".join(line for label, lines in fix.in_order if label == "Note" for line in lines)
    assert "CLUSTER_NAME and LOCATION: see gcloud" in notes


MAXIMA = {
    "eks": ([aws()], [(EKS_GROUP, 1, 1, 1)], f"{EKS_UPDATE} maxSize=2"),
    "auto-scaling-group": (
        [aws({})],
        [("workers", 1, 1, 1)],
        "aws autoscaling update-auto-scaling-group --region eu-west-1 "
        "--auto-scaling-group-name workers --max-size 2",
    ),
    "aks": (
        [azure()],
        [(AKS_GROUP, 1, 1, 1)],
        f"az aks nodepool update {AKS_POOL} web --update-cluster-autoscaler "
        "--min-count 1 --max-count 2",
    ),
    "aks-windows": (
        [azure("aksnpwin000000", "npwin")],
        [("aksnpwin", 1, 0, 1)],
        f"az aks nodepool update {AKS_POOL} npwin --update-cluster-autoscaler "
        "--min-count 0 --max-count 2",
    ),
    "aks-with-own-resource-group": (
        [azure(group="shop-nodes")],
        [(AKS_GROUP, 1, 1, 1)],
        "az aks nodepool update --subscription s-1 --resource-group RESOURCE_GROUP --cluster-name "
        "CLUSTER_NAME --name web --update-cluster-autoscaler --min-count 1 --max-count 2",
    ),
    "aks-of-machines": (
        [azure_machine("n1", "Standard_D4s_v5")],
        [("web/Standard_D4s_v5", 1, 1, 1)],
        f"az aks nodepool auto-scale update {AKS_POOL} web --current-node-vm-size Standard_D4s_v5 "
        "--max-count 2",
    ),
    "cluster-api": (
        [machine("md-0-x7k2p-b4n8q", "md-0-x7k2p")],
        [("MachineDeployment/default/md-0", 1, 1, 1)],
        f"{MANAGEMENT} annotate {MD} --overwrite {LIMIT}-max-size=2",
    ),
    "openshift": (
        [openshift("prod-worker-x7k2p")],
        [("MachineSet/openshift-machine-api/prod-worker", 1, 1, 1)],
        "kubectl patch machineautoscaler MACHINE_AUTOSCALER -n openshift-machine-api --type=merge "
        """-p '{"spec":{"maxReplicas":2}}'""",
    ),
    "gke": (*gke((2, 2, 2), (2, 2, 2)), f"{GKE_UPDATE} --max-nodes 3"),
    "gke-total": (*gke((3, 2, 1), (3, 2, 1)), f"{GKE_UPDATE} --total-max-nodes 7"),
    "gke-total-with-empty-zone": (*gke((2, 2, 0), (2, 2, 0)), f"{GKE_UPDATE} --total-max-nodes 5"),
}


@pytest.mark.parametrize("case", MAXIMA)
def test_higher_maximum_has_its_command(case, why):
    nodes, groups, command = MAXIMA[case]

    assert commands(why(nodes, groups)) == [command]


def test_windows_pool_of_aks_with_room_gets_a_node(why):
    screen = why([azure("aksnpwin000000", "npwin")], [("aksnpwin", 1, 1, 5)])

    assert ("npwin" in screen.rows["Autoscaler"], "Unsure" in screen.rows) == (True, False)


def test_zones_of_gke_share_the_room_of_a_total_limit(why):
    screen = why(*gke((2, 1, 1), (4, 3, 3)), pods=5)  # the total is 6

    assert "2 of the 5" in screen.outlook
    assert commands(screen) == [f"{GKE_UPDATE} --total-max-nodes 9"]


def test_zones_at_their_maximum_are_one_pool(why):
    row = why(*gke((2, 2, 2), (2, 2, 2))).rows["Autoscaler"]

    assert row == "pool web is at its maximum in 3 zones (2 nodes each)"


def test_failure_in_each_zone_is_reported_once(why, capsys, tmp_path):
    about = {"kind": "Pod", "name": "web-0", "namespace": "app", "uid": "web-0"}
    events = [
        {
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"name": zone, "namespace": "app"},
            "involvedObject": about,
            "reason": "FailedScaleUp",
            "type": "Warning",
            "message": f"Node scale up in zones us-east1-{zone} failed: GCE out of resources.",
            "lastTimestamp": NOW,
        }
        for zone in "bcd"
    ]
    why(gke((1, 1, 1))[0], more=events)
    run(["why", "app/web-0", "-f", str(tmp_path / "cluster.json")])

    assert capsys.readouterr().out.count("Node scale up in zones") == 1


def test_zones_of_one_size_may_have_a_total_limit(why):
    assert "--total-max-nodes 9" in why(*gke((2, 2, 2), (2, 2, 2))).fixes[0].rows["Note"]


MINIMA = {
    "eks": ([aws()], [(EKS_GROUP, 1, 1, 5)], [f"{EKS_UPDATE} minSize=2,maxSize=5,desiredSize=2"]),
    "aks-at-maximum": (
        [azure()],
        [(AKS_GROUP, 1, 1, 1)],
        [
            f"az aks nodepool update {AKS_POOL} web --update-cluster-autoscaler "
            "--min-count 2 --max-count 2"
        ],
    ),
    "gke": (
        *gke((1, 1, 1), (3, 3, 3)),
        [f"{GKE_UPDATE} --min-nodes 2 --max-nodes 3", GKE_RESIZE.format(2)],
    ),
}


@pytest.mark.parametrize("case", MINIMA)
def test_higher_minimum_also_adds_the_node(case, why):
    nodes, groups, expected = MINIMA[case]

    assert commands(why(nodes, groups, expendable=True)) == expected


def test_higher_minimum_of_cluster_api_names_the_size_too(why):
    groups = [("MachineDeployment/default/md-0", 1, 1, 5)]
    screen = why([node("md-0-x7k2p-b4n8q", (), "aws:///x/i-1")], groups, expendable=True)

    assert commands(screen) == [
        f"{MANAGEMENT} annotate {MD} --overwrite {LIMIT}-max-size=5 {LIMIT}-min-size=2",
        f"{MANAGEMENT} scale {MD} --replicas=2",
    ]


SIZES = {
    "eks": ([aws()], f"{EKS_UPDATE} desiredSize=2"),
    "aks": ([azure()], f"az aks nodepool scale {AKS_POOL} web --node-count 2"),
    "aks-counts-machines-of-one-size": (
        [azure_machine("n1", "Standard_D4s_v5"), azure_machine("n2", "Standard_D4as_v5")],
        f"az aks nodepool manual-scale update {AKS_POOL} web --current-vm-sizes Standard_D4s_v5 "
        "--vm-sizes Standard_D4s_v5 --node-count 2",
    ),
    "cluster-api-counts-one-deployment": (
        [machine("a", "md-0-x7k2p"), machine("b", "md-0-9zzq4"), machine("c", "md-1-x7k2p")],
        f"{MANAGEMENT} scale {MD} --replicas=3",
    ),
    "cluster-api-machine-pool": (
        [machine("a", "mp-0", "MachinePool")],
        f"{MANAGEMENT} scale machinepool.cluster.x-k8s.io mp-0 -n default --replicas=2",
    ),
    "cluster-api-guesses-no-name": (
        [machine("a", "workers-large")],
        f"{MANAGEMENT} scale {MD} --replicas=NEW_SIZE".replace("md-0", "NAME"),
    ),
    "openshift": (
        [openshift("prod-worker-x7k2p")],
        "kubectl scale machineset.machine.openshift.io prod-worker -n openshift-machine-api "
        "--replicas=2",
    ),
    "gke-shrinks-no-zone": (gke((4, 1, 1))[0], GKE_RESIZE.format(4)),
    "name-is-no-option": (
        [aws({**EKS, "alpha.eksctl.io/cluster-name": "--debug"})],
        f"{EKS_UPDATE} desiredSize=2".replace("prod", "CLUSTER_NAME"),
    ),
}


@pytest.mark.parametrize("case", SIZES)
def test_pool_without_autoscaler_is_resized(case, why):
    nodes, command = SIZES[case]

    assert commands(why(nodes)) == [command]


def test_size_is_a_placeholder_if_the_files_may_lack_nodes(why):
    fix = why([azure()], complete=False).fixes[0]

    assert fix.commands == [f"az aks nodepool scale {AKS_POOL} web --node-count NEW_SIZE"]
    assert "kubectl get nodes -l kubernetes.azure.com/agentpool=web" in fix.rows["Check"]


def test_placeholder_for_gke_shares_the_new_nodes_among_the_zones(why):
    fix = why(gke((1, 1, 1))[0], pods=2, complete=False).fixes[0]

    assert "plus 1." in fix.rows["Check"]


def test_placeholder_for_eks_keeps_the_note_on_the_maximum(why):
    assert "maxSize=NEW_SIZE" in why([aws()], complete=False).fixes[0].rows["Check"]


def test_unknown_cloud_gets_a_node_without_a_command(why):
    fix = why([node("n1", {"example.com/node-pool": "web"})]).fixes[0]

    assert (fix.action, fix.commands) == ("Add a node like n1 (4 cpu, 16Gi) to pool web", [])


def test_pool_in_several_zones_cannot_promise_one(why):
    nodes = [azure(f"n{n}", labels={ZONE: f"westus2-{n}"}) for n in (1, 2)]
    fix = why(nodes, nodeSelector={ZONE: "westus2-2"}).fixes[0]

    assert (len(fix.commands), "westus2-2" in fix.rows["Unsure"]) == (1, True)


@pytest.mark.parametrize("has_other_pool", [True, False])
def test_volume_does_not_prove_that_the_pool_spans_its_zone(has_other_pool, why):
    nodes = [azure(labels={"agentpool": "web", ZONE: "westus2-1"})]
    nodes += [azure("n2", "lab", {"agentpool": "lab", ZONE: "westus2-2"})] * has_other_pool
    term = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["westus2-2"]}]}
    volume = {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "disk"}}
    volume["spec"] = {"nodeAffinity": {"required": {"nodeSelectorTerms": [term]}}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "spec": {"volumeName": "disk"}}
    claim["metadata"] = {"name": "data", "namespace": "app"}
    claim["metadata"]["annotations"] = {"pv.kubernetes.io/bind-completed": "yes"}
    claim["status"] = {"phase": "Bound"}
    screen = why(
        nodes,
        more=[volume, claim],
        details=True,
        nodeSelector={"agentpool": "web"},
        volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}],
    )
    fix = next(fix for fix in screen.fixes if "az aks" in " ".join(fix.commands))

    assert not re.search("spans|was made", str(fix.rows))
    assert "no node in westus2-2 unless the pool reaches there" in fix.rows["Unsure"]


def test_larger_nodes_get_a_pool_with_the_labels_and_taints_of_the_old_one(why):
    taint = {"key": "team", "value": "a", "effect": "NoSchedule"}
    nodes = [aws({**EKS, "team": "a"}, taints=[taint])]
    screen = why(nodes, cpu="6", nodeSelector={"team": "a"}, tolerations=[taint], details=True)

    assert [line for fix in screen.fixes for line in fix.commands if line.startswith("aws")] == [
        "aws eks create-nodegroup --region eu-west-1 --cluster-name prod --nodegroup-name NEW_POOL "
        "--node-role NODE_ROLE_ARN --subnets SUBNET_ID --instance-types MACHINE_TYPE "
        "--labels team=a --taints key=team,value=a,effect=NO_SCHEDULE "
        "--scaling-config minSize=1,maxSize=1,desiredSize=1"
    ]


def test_quota_is_checked_in_the_cloud(why):
    message = (
        f"Scale-up failed for group {AKS_GROUP}: exceeding approved standardDFamily Cores quota. "
        "Current Limit: 4, Current Usage: 4, (Minimum) New Limit Required: 8."
    )
    event = {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": "e", "namespace": "app"},
        "involvedObject": {"kind": "Pod", "name": "web-0", "namespace": "app", "uid": "web-0"},
        "source": {"component": "cluster-autoscaler"},
        "reason": "FailedScaleUp",
        "type": "Warning",
        "message": message,
        "lastTimestamp": NOW,
    }
    fix = why([azure()], more=[event]).fixes[0]

    assert {"standardDFamily", "westus2", "8"} <= set(fix.action.split())
    assert "az vm list-usage --location westus2 --subscription s-1" in fix.rows["Check"]
    assert fix.commands == [
        "az quota update --resource-name standardDFamily --limit-object value=8 "
        "--scope /subscriptions/s-1/providers/Microsoft.Compute/locations/westus2"
    ]


@pytest.mark.parametrize("provider_id", ["aws:///eu-west-1a/i-0abc", "vsphere://1"])
def test_larger_nodes_of_openshift_are_a_copy_of_a_machine_set(why, provider_id):
    old = openshift("prod-worker-x7k2p")
    old["spec"]["providerID"] = provider_id

    fix = next(fix for fix in why([old], cpu="6", details=True).fixes if "larger" in fix.action)

    if provider_id.startswith("vsphere"):  # its providerSpec has no type of machine
        assert fix.commands == []
        return
    get, patch, create = fix.commands
    assert "machineset.machine.openshift.io prod-worker -n openshift-machine-api" in get
    assert '"providerSpec":{"value":{"instanceType":"MACHINE_TYPE"}}' in patch
    assert create == "kubectl create -f -"


def resolved(tmp_path, cluster, user="me", plugin=None, overrides=None):
    config = {
        "clusters": [{"name": cluster, "cluster": {"server": "https://127.0.0.1:1"}}],
        "users": [{"name": user, "user": {"exec": plugin} if plugin else {}}],
        "contexts": [{"name": "here", "context": {"cluster": cluster, "user": user}}],
    }
    path = tmp_path / "kubeconfig"
    path.write_text(json.dumps(config))
    return Kubeconfig([path]).target("here", overrides or Overrides())


PLUGIN = {
    "command": "aws",
    "args": ["eks", "get-token", "--cluster-name", "prod", "--token", "secret"],
    "env": [
        {"name": "AWS_PROFILE", "value": "shop"},
        {"name": "AWS_SECRET_KEY", "value": "secret"},
    ],
}


@pytest.mark.parametrize(
    ("entries", "names"),
    [
        (["gke_shop_us-east1_prod"], {"project": "shop", "location": "us-east1"}),
        (["arn:aws:eks:eu-west-1:123456789012:cluster/prod"], {"region": "eu-west-1"}),
        (["prod.eu-west-1.eksctl.io"], {"region": "eu-west-1"}),
        (["other", "me", PLUGIN], {"profile": "shop"}),
        (["prod", "clusterUser_shop_eu_prod"], {"resource_group": "shop_eu"}),
    ],
)
def test_kubeconfig_tells_the_names_and_nothing_else(entries, names, tmp_path):
    found = cloud_names(resolved(tmp_path, *entries)).values()

    assert [each for each in found if each] == [{"cluster_name": "prod", **names}]


def test_kubeconfig_tells_nothing_of_another_server(tmp_path):
    overrides = Overrides(cluster_entry=ClusterEntry(server="https://127.0.0.1:2"))

    assert cloud_names(resolved(tmp_path, "gke_shop_us-east1_prod", overrides=overrides)) == {}


def test_profile_is_named_only_if_there_is_one():
    template = "aws eks x --region {region} --profile {profile}"
    lines = (cloud_command(template, names) for names in ({}, {"profile": "a b"}))

    assert [shlex.split(line)[3:] for line in lines] == [
        ["--region", "REGION"],
        ["--region", "REGION", "--profile", "a b"],
    ]


class ClosableServer(ListingServer):
    def close(self):
        pass


@pytest.mark.parametrize(
    "question",
    ["why app/web-0", "simulate-upgrade deploy/api -n default --replicas 4", "simulate-drain {}"],
)
def test_live_answer_has_the_names_of_the_kubeconfig(question, tmp_path, monkeypatch, capsys):
    nodes = gke((1, 1, 1))[0]
    names = [each["metadata"]["name"] for each in nodes]
    items = [*nodes, *deployment("api", "3", *names), budget("api", "api", maxUnavailable=1)]
    items += [pod("web-0")] if question.startswith("why") else []
    monkeypatch.setattr(ClusterAccess, "connect", lambda _: ClosableServer(items))
    resolved(tmp_path, "gke_shop_us-east1_prod")
    options = ["--kubeconfig", str(tmp_path / "kubeconfig"), "--context", "here"]

    run([*question.format(names[0]).split(), *options])

    expected = GKE_RESIZE.format(2).replace("CLUSTER_NAME", "prod").replace("LOCATION", "us-east1")
    assert expected in capsys.readouterr().out


def test_new_nodes_come_before_the_commands_that_need_them(tmp_path, capsys):
    items = [azure(), *deployment("api", "3", "n1"), budget("api", "api", minAvailable=1)]
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))

    run(["simulate-drain", "n1", "-f", str(path), "--complete"])

    rows = [line.split()[:2] for line in capsys.readouterr().out.splitlines()]
    steps = [row for row in rows if row[:1] in (["Run"], ["Wait"])]
    assert steps[:3] == [["Run", "az"], ["Wait", "until"], ["Run", "kubectl"]]


@pytest.mark.parametrize(
    ("nodes", "groups", "command"),
    [
        (
            [azure(labels={ZONE: "0"})],  # a fault domain
            [],
            f"az aks nodepool add {AKS_POOL} NEW_POOL --node-vm-size MACHINE_TYPE --node-count 1",
        ),
        (
            [azure(labels={ZONE: "westus2-3"})],
            [(AKS_GROUP, 1, 1, 3)],
            f"az aks nodepool add {AKS_POOL} NEW_POOL --node-vm-size MACHINE_TYPE --zones 3 "
            "--node-count 0 --enable-cluster-autoscaler --min-count 0 --max-count 1",
        ),
        (
            gke((1, 0, 0))[0],
            [],
            "gcloud container node-pools create NEW_POOL --cluster CLUSTER_NAME --location "
            "LOCATION --project shop --machine-type MACHINE_TYPE --node-locations us-east1-b "
            "--num-nodes 1",
        ),
    ],
)
def test_larger_nodes_get_a_new_pool(nodes, groups, command, why):
    web = deployment("web", "6")[1]
    web["metadata"] |= {"name": "web", "uid": "web", "namespace": "app", "ownerReferences": []}
    web["spec"]["replicas"] = 1

    screen = why(nodes, groups, cpu="6", more=[web], details=True)

    assert command in [line for fix in screen.fixes for line in fix.commands]


def test_management_cluster_does_not_get_the_context_of_the_question():
    line = command_line(f"{MANAGEMENT} scale x", "kubectl get nodes")

    assert line.with_cluster_options([("--context", "prod")]) == line.replace(
        "get", "--context=prod get"
    )


def new_pool(why, nodes, groups=(), *, cpu="3", resources=(), **spec):
    """Return the fix that creates a pool for the pod of a ReplicaSet."""
    template = pod("web", cpu, **spec)["spec"]
    template["containers"][0]["resources"]["limits"] = dict(resources)
    web = deployment("web", cpu)[1]
    web["metadata"] |= {"name": "web", "uid": "web", "namespace": "app", "ownerReferences": []}
    web["spec"]["replicas"] = 1
    web["spec"]["template"]["spec"] = template
    screen = why(nodes, groups, more=[web], details=True, **template)
    creates = re.compile(r"create-nodegroup|node-pools create|nodepool add")
    fix = next(fix for fix in screen.fixes if creates.search(" ".join(fix.commands)))
    assert_placeholders_are_explained(fix)
    return fix


def selecting(**labels):
    keys = {"os": "kubernetes.io/os", "arch": "kubernetes.io/arch"}
    return {"nodeSelector": {keys[key]: value for key, value in labels.items()}}


AMD = {"kubernetes.io/arch": "amd64", TYPE: "usual"}
PLAIN_NODES = {
    "eks": aws(EKS | AMD),
    "gke": node("n1", {"cloud.google.com/gke-nodepool": "web", ZONE: "us-east1-b", **AMD}),
    "aks": azure(labels=AMD),
}
GPUS = {"resources": {"nvidia.com/gpu": "3"}}
SPOT = {"nodeSelector": {"kubernetes.azure.com/scalesetpriority": "spot"}}
SPECIAL_POOLS = [
    ("eks", GPUS, "--instance-types MACHINE_TYPE", "--ami-type AL2023_x86_64_NVIDIA"),
    ("eks", selecting(arch="arm64"), "MACHINE_TYPE", "--ami-type AL2023_ARM_64_STANDARD"),
    ("eks", selecting(os="windows"), "types usual", "--ami-type WINDOWS_CORE_2022_x86_64"),
    ("gke", GPUS, "MACHINE_TYPE", "--accelerator type=GPU_TYPE,count=4,gpu-driver-version=default"),
    ("gke", selecting(arch="arm64"), "--machine-type MACHINE_TYPE", "--num-nodes 1"),
    ("gke", selecting(os="windows"), "WINDOWS_LTSC_CONTAINERD", "--windows-os-version ltsc2022"),
    ("aks", GPUS, "--node-vm-size MACHINE_TYPE", "--node-count 1"),
    ("aks", selecting(arch="arm64"), "--node-vm-size MACHINE_TYPE", "--node-count 1"),
    ("aks", selecting(os="windows"), "--node-vm-size usual", "--os-type Windows"),
    ("aks", SPOT | {"cpu": "6"}, "--node-vm-size MACHINE_TYPE", "--priority Spot"),
]


@pytest.mark.parametrize(("cloud", "needs", "part", "end"), SPECIAL_POOLS)
def test_pool_of_special_nodes_has_its_options(cloud, needs, part, end, why):
    command = new_pool(why, [PLAIN_NODES[cloud]], **needs).commands[0]

    assert (part in command, command.endswith(end)) == (True, True)
    assert not re.search("labels|taints", command)


def test_label_that_no_pool_may_set_is_added_with_kubectl(why):
    role = {"node-role.kubernetes.io/web": "true", "track": "stable"}
    create, label = new_pool(why, [azure(labels=role)], cpu="6", nodeSelector=role).commands

    assert "--labels track=stable --node-count" in create
    assert label == "kubectl label nodes NEW_NODE node-role.kubernetes.io/web=true"


@pytest.mark.parametrize("groups", [[], [(AKS_GROUP, 1, 1, 3)]])
def test_pod_that_selects_its_pool_by_name_selects_the_new_one(groups, why):
    by_name = {"agentpool": "web"}
    fix = new_pool(why, [azure(labels=by_name)], groups, cpu="6", nodeSelector=by_name)

    assert "--name NEW_POOL" in fix.commands[0]
    assert '{"agentpool":"NEW_POOL"}' in fix.commands[1]
    assert "+ agentpool: NEW_POOL" in fix.rows["In git"]


def test_pod_that_needs_a_new_zone_keeps_its_old_pool(why):
    rules = {"agentpool": "web", ZONE: "westus2-3"}
    nodes = [azure(labels=rules | {ZONE: "westus2-1"})]
    fix = new_pool(why, nodes, nodeSelector=rules)

    assert "--zones 3" in fix.commands[0]
    assert "values: [web, NEW_POOL]" in fix.rows["In git"]


@pytest.mark.parametrize(
    ("cloud", "end"), [("aks", "--max-pods 2"), ("gke", "--max-pods-per-node 2")]
)
def test_pool_with_more_pod_slots_keeps_the_machine_type(cloud, end, why):
    small = json.loads(json.dumps(PLAIN_NODES[cloud]).replace('"110"', '"1"'))
    command = new_pool(why, [small], cpu="100m").commands[0]

    assert (" usual " in command, command.endswith(end)) == (True, True)
