"""Templates of the aws, gcloud and az commands that change node pools, add-ons and quotas.

A fix such as "add 2 nodes" comes with the command for the user's cloud. A template has parts such
as `{cluster_name}`, whose values are extracted from a node's labels and provider ID, or from the
kubeconfig. An unknown value is printed as a placeholder in capitals, CLUSTER_NAME, together with a
`Lookup`: a read-only command that shows the value.

The commands were compared with the sources of gcloud 588, azure-cli 2.91 and botocore 1.45.
"""

import re
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.model.api.node import Node
from kschedx.model.ecosystem.karpenter import INSTANCE_TYPE
from kschedx.model.ecosystem.node_groups import GKE_POOL

Names = Mapping[str, str]
"""The names that commands need, such as {"region": "eu-west-1", "cluster_name": "prod"}."""
Values = Mapping[str, str | int | tuple[str, ...]]
"""The values for the parts of a command template. A tuple gives several words."""
_Sources = tuple[tuple[str, str], ...]
"""Where to find names: pairs of the key of a text, such as a label, and a pattern for the text.

The pattern's named groups capture the names. If several pairs give a name, the first one counts.
"""


class Lookup(NamedTuple):
    """A read-only command that shows the values for some placeholders."""

    names: tuple[str, ...]
    """The placeholders whose values the command shows, in lower case."""
    command: str
    look_for: str = ""
    """What to look for in the output. If this is set, the command is shown as a separate check."""


class Cloud(Record):
    """A cloud provider: how to recognize its nodes, and how to fill in its commands."""

    name: str
    marks: tuple[str, ...]
    """Prefixes of a provider ID or a label key that identify a node of this cloud."""
    node_sources: _Sources
    """Where a node shows names. The keys are those of its labels and annotations.

    Two more keys are "providerID", and "group" for the name of the node's group in Cluster
    Autoscaler's status.
    """
    kubeconfig_sources: _Sources = ()
    """Where the kubeconfig shows names.

    The keys "cluster", "context" and "user/cluster" stand for the names of those entries. Other
    keys are options and environment variables of the credential plugin.
    """
    quotas: str = ""
    """The command that lists the quotas of a region."""
    global_quotas: str = ""
    """The command that lists the quotas which apply to all regions together."""
    lookups: tuple[Lookup, ...] = ()
    more_quota: str = ""
    """The command that asks for a higher quota."""


_REGION: Final = ("topology.kubernetes.io/region", "(?P<region>.+)")
_ARN: Final = r"arn:aws[\w-]*:eks:(?P<region>[^:]+):\d+:cluster/(?P<cluster_name>.+)"
_GKE_ENTRY: Final = "gke_(?P<project>[^_]+)_(?P<location>[^_]+)_(?P<cluster_name>[^_]+)"
# The default name of the nodes' resource group. With more underscores, it is ambiguous.
_NODE_RESOURCE_GROUP: Final = "(?i:MC)_(?P<resource_group>[^_/]+)_(?P<cluster_name>[^_/]+)_[^_/]+"
_AWS_OPTIONS: Final = "--region {region} --profile {profile}"
_EKS_GROUP: Final = f"{_AWS_OPTIONS} --cluster-name {{cluster_name}} --nodegroup-name {{pool}}"
_COMPUTE: Final = "--service compute.googleapis.com --project {project}"
_GKE_OPTIONS: Final = "--location {location} --project {project}"
_LIST_ROLES: Final = "aws iam list-roles --profile {profile} --query Roles[].Arn"
_LIST_SUBNETS: Final = (
    f"aws eks describe-cluster {_AWS_OPTIONS} --name {{cluster_name}} "
    "--query cluster.resourcesVpcConfig.subnetIds"
)
_EKS_ADD_ON: Final = (
    f"aws eks create-addon {_AWS_OPTIONS} --cluster-name {{cluster_name}} "
    "--service-account-role-arn"
)
_GKE_ADD_ON: Final = (
    f"gcloud container clusters update {{cluster_name}} {_GKE_OPTIONS} --update-addons"
)
_AKS_ADD_ON: Final = (
    "az aks update --subscription {subscription} --resource-group {resource_group} "
    "--name {cluster_name}"
)
NEW_POOL: Final = "NEW_POOL"
"""The placeholder for the name of a pool that a fix creates."""

AWS: Final = Cloud(
    name="AWS",
    marks=("aws://", "eks.amazonaws.com/", "alpha.eksctl.io/"),
    node_sources=(
        _REGION,
        ("providerID", r"aws:///(?P<region>[a-z-]+-\d+)[^/]*/(?P<instance_id>i-\w+)"),
        ("alpha.eksctl.io/cluster-name", "(?P<cluster_name>.+)"),
    ),
    kubeconfig_sources=(
        ("cluster", _ARN),
        ("cluster", r"(?P<cluster_name>[^.]+)\.(?P<region>[^.]+)\.eksctl\.io"),
        ("--cluster-name", "(?P<cluster_name>.+)"),
        ("context", _ARN),
        ("--profile", "(?P<profile>.+)"),
        ("AWS_PROFILE", "(?P<profile>.+)"),
    ),
    quotas=f"aws service-quotas list-service-quotas --service-code ec2 {_AWS_OPTIONS} "
    "--query Quotas[].[Value,QuotaCode,QuotaName] --output text",
    lookups=(
        Lookup(("region",), "aws configure get region --profile {profile}"),
        Lookup(("cluster_name",), f"aws eks list-clusters {_AWS_OPTIONS}"),
        Lookup(
            ("group",),
            f"aws autoscaling describe-auto-scaling-instances {_AWS_OPTIONS} "
            "--instance-ids {instance_id}",
        ),
        Lookup(
            ("node_role_arn", "subnet_id"),
            f"aws eks describe-nodegroup {_EKS_GROUP} --query nodegroup.[nodeRole,subnets]",
        ),
        Lookup(
            ("subnet_in_zone",),
            f"aws ec2 describe-subnets {_AWS_OPTIONS} --output text "
            "--query Subnets[].[SubnetId,AvailabilityZone,VpcId]",
        ),
        Lookup(
            ("machine_type",),
            f"aws ec2 describe-instance-types {_AWS_OPTIONS} --output text "
            "--query InstanceTypes[].[InstanceType,VCpuInfo.DefaultVCpus,MemoryInfo.SizeInMiB]",
        ),
        Lookup(("private_subnet_id",), _LIST_SUBNETS),
        Lookup(("pod_role_arn",), _LIST_ROLES, "the pod execution role of Fargate"),
        # The policies are those in the EKS user guide, on the pages of these add-ons.
        Lookup(
            ("ebs_role_arn",),
            _LIST_ROLES,
            "a role with AmazonEBSCSIDriverPolicy, for ServiceAccount ebs-csi-controller-sa. "
            "Create one if there is none",
        ),
        Lookup(
            ("efs_role_arn",),
            _LIST_ROLES,
            "a role with AmazonEFSCSIDriverPolicy, for the ServiceAccounts efs-csi-*. "
            "Create one if there is none",
        ),
    ),
    more_quota="aws service-quotas request-service-quota-increase --service-code ec2 "
    f"{_AWS_OPTIONS} --quota-code {{quota_code}} --desired-value {{new_limit}}",
)
GOOGLE: Final = Cloud(
    name="Google Cloud",
    marks=("gce://", GKE_POOL),
    node_sources=(
        _REGION,
        ("providerID", r"gce://(?P<project>[^/]+)/(?P<region>[^/]+)-[a-z]/.+"),
        ("group", "https://[^/]+/compute/[^/]+/projects/(?P<project>[^/]+)/.+"),
    ),
    kubeconfig_sources=(("cluster", _GKE_ENTRY), ("context", _GKE_ENTRY)),
    quotas="gcloud compute regions describe {region} --project {project} --format yaml(quotas)",
    global_quotas="gcloud compute project-info describe --project {project} --format yaml(quotas)",
    lookups=(
        Lookup(("project",), "gcloud projects list"),
        Lookup(("cluster_name", "location"), "gcloud container clusters list --project {project}"),
        Lookup(("zone",), "gcloud compute zones list --project {project}"),
        Lookup(
            ("machine_type",),
            "gcloud compute machine-types list --zones {zone} --project {project}",
        ),
        Lookup(("gpu_type",), "gcloud compute accelerator-types list --project {project}"),
        Lookup(("quota_id",), f"gcloud beta quotas info list {_COMPUTE} --format value(quotaId)"),
    ),
    more_quota=f"gcloud beta quotas preferences create {_COMPUTE} --quota-id {{quota_id}} "
    "--dimensions {dimensions} --preferred-value {new_limit} --email {your_email}",
)
AZURE: Final = Cloud(
    name="Azure",
    marks=("azure://", "kubernetes.azure.com/"),
    node_sources=(
        _REGION,
        ("kubernetes.azure.com/cluster", _NODE_RESOURCE_GROUP),
        ("providerID", "azure:///subscriptions/(?P<subscription>[^/]+)/.+"),
        ("providerID", f"azure://.+/resourceGroups/{_NODE_RESOURCE_GROUP}/.+"),
        ("group", r"\w+/(?P<vm_size>\w+)"),
        (INSTANCE_TYPE, "(?P<vm_size>.+)"),
    ),
    kubeconfig_sources=(
        (
            "user/cluster",
            "cluster(?:User|Admin)_(?P<resource_group>.+)_(?P<cluster_name>.+)/(?P=cluster_name)",
        ),
    ),
    quotas="az vm list-usage --location {region} --subscription {subscription} --output table",
    lookups=(
        Lookup(("subscription",), "az account list --output table"),
        Lookup(
            ("resource_group", "cluster_name"),
            "az aks list --subscription {subscription} --output table",
        ),
        Lookup(
            ("machine_type",),
            "az vm list-skus --location {region} --subscription {subscription} "
            "--resource-type virtualMachines --output table",
        ),
        Lookup(
            ("quota_name",),
            "az vm list-usage --location {region} --subscription {subscription} "
            "--query [].name.value",
        ),
    ),
    more_quota="az quota update --resource-name {quota_name} --limit-object value={new_limit} "
    "--scope /subscriptions/{subscription}/providers/Microsoft.Compute/locations/{region}",
)
CLOUDS: Final = (AWS, GOOGLE, AZURE)
GLOBAL_QUOTA_SUFFIX: Final = "_ALL_REGIONS"
"""The suffix of the names of Google Cloud's global quotas, which no region lists."""


class PoolKind(Record):
    """The command templates for one kind of node pool. An empty one means that there is none."""

    cloud: Cloud
    label: str
    """The node label whose value is `{pool}`; empty if the commands name `{group}` instead."""
    resize_command: str
    """The command that sets the size of a pool without an autoscaler."""
    set_maximum_command: str
    """The command that sets the maximum size of an autoscaled pool."""
    set_minimum_commands: tuple[str, ...]
    """The commands that set the minimum and the maximum size, and grow the pool to that minimum."""
    create_command: str = ""
    """The command that creates a new pool."""
    with_maximum: str = ""
    """The text to append to `resize_command` if the new size is above the group's maximum."""
    note: str = ""
    """A note for the user that goes with each of these commands."""
    show_sizes_command: str = ""
    """The command that shows the present size, if a pool's nodes may be in several groups."""


_EKS_SCALE: Final = f"aws eks update-nodegroup-config {_EKS_GROUP} --scaling-config"
_ASG_UPDATE: Final = (
    f"aws autoscaling update-auto-scaling-group {_AWS_OPTIONS} --auto-scaling-group-name {{group}}"
)
_GKE_POOL: Final = f"{{pool}} --cluster {{cluster_name}} {_GKE_OPTIONS}"
_GKE_AUTOSCALE: Final = f"gcloud container node-pools update {_GKE_POOL} --enable-autoscaling"
_GKE_RESIZE: Final = (
    f"gcloud container clusters resize {{cluster_name}} --node-pool {{pool}} {_GKE_OPTIONS} "
    "--num-nodes {size} --quiet"
)
_AKS_CLUSTER: Final = (
    "--subscription {subscription} --resource-group {resource_group} --cluster-name {cluster_name}"
)
_AKS_POOL: Final = f"{_AKS_CLUSTER} --name {{pool}}"
_AKS_PROFILE: Final = (
    f"az aks nodepool auto-scale update {_AKS_POOL} --current-node-vm-size {{vm_size}}"
)
_AKS_AUTOSCALE: Final = (
    f"az aks nodepool update {_AKS_POOL} --update-cluster-autoscaler "
    "--min-count {minimum} --max-count {maximum}"
)

EKS: Final = PoolKind(
    cloud=AWS,
    label="eks.amazonaws.com/nodegroup",
    resize_command=f"{_EKS_SCALE} desiredSize={{size}}",
    set_maximum_command=f"{_EKS_SCALE} maxSize={{maximum}}",
    # EKS refuses a minimum above the desired size.
    set_minimum_commands=(
        f"{_EKS_SCALE} minSize={{minimum}},maxSize={{maximum}},desiredSize={{size}}",
    ),
    create_command=f"aws eks create-nodegroup {_AWS_OPTIONS} --cluster-name {{cluster_name}} "
    "--nodegroup-name {new_pool} --node-role {node_role_arn} --subnets {subnet_id} "
    "--instance-types {machine_type} --labels {labels} --taints {eks_taints} "
    "--scaling-config minSize={size},maxSize={most},desiredSize={size}",
    with_maximum=",maxSize={size}",
)
FIRST_GROUP_LOOKUPS: Final = (
    Lookup(
        ("node_role_arn",),
        _LIST_ROLES,
        "a role for EC2 nodes, not that of Fargate. Create one if there is none",
    ),
    Lookup(("subnet_id",), _LIST_SUBNETS),
)
"""Where to find the values for a node group of EKS if there is none to copy them from."""
_PROFILE: Final = (
    f"{_AWS_OPTIONS} --cluster-name {{cluster_name}} --fargate-profile-name NEW_PROFILE"
)
FARGATE_PROFILE: Final = (
    f"aws eks create-fargate-profile {_PROFILE} --pod-execution-role-arn {{pod_role_arn}} "
    "--subnets {private_subnet_id} --selectors namespace={namespace}",
    f"aws eks wait fargate-profile-active {_PROFILE}",
)
"""The commands that create a Fargate profile for a namespace, and wait until it is active."""
DRIVER_ADD_ONS: Final = frozendict() | {
    "ebs.csi.aws.com": (AWS, f"{_EKS_ADD_ON} {{ebs_role_arn}} --addon-name aws-ebs-csi-driver"),
    "efs.csi.aws.com": (AWS, f"{_EKS_ADD_ON} {{efs_role_arn}} --addon-name aws-efs-csi-driver"),
    "pd.csi.storage.gke.io": (GOOGLE, f"{_GKE_ADD_ON} GcePersistentDiskCsiDriver=ENABLED"),
    "filestore.csi.storage.gke.io": (GOOGLE, f"{_GKE_ADD_ON} GcpFilestoreCsiDriver=ENABLED"),
    "disk.csi.azure.com": (AZURE, f"{_AKS_ADD_ON} --enable-disk-driver"),
    "file.csi.azure.com": (AZURE, f"{_AKS_ADD_ON} --enable-file-driver"),
    "blob.csi.azure.com": (AZURE, f"{_AKS_ADD_ON} --enable-blob-driver"),
}
"""For each CSI driver, its cloud and the command that installs it in a managed cluster."""
AUTO_SCALING_GROUP: Final = PoolKind(
    cloud=AWS,
    label="",
    resize_command=f"{_ASG_UPDATE} --desired-capacity {{size}}",
    set_maximum_command=f"{_ASG_UPDATE} --max-size {{maximum}}",
    # A higher minimum also raises the desired capacity.
    set_minimum_commands=(f"{_ASG_UPDATE} --min-size {{minimum}} --max-size {{maximum}}",),
    with_maximum="--max-size {size}",
)
"""An Auto Scaling group of EC2 that is not a managed node group of EKS."""
GKE: Final = PoolKind(
    cloud=GOOGLE,
    label=GKE_POOL,
    resize_command=_GKE_RESIZE,
    set_maximum_command=f"{_GKE_AUTOSCALE} --max-nodes {{maximum}}",
    set_minimum_commands=(
        f"{_GKE_AUTOSCALE} --min-nodes {{minimum}} --max-nodes {{maximum}}",
        _GKE_RESIZE,
    ),
    create_command=f"gcloud container node-pools create {{new_pool}} --cluster {{cluster_name}} "
    f"{_GKE_OPTIONS} --machine-type {{machine_type}} "
    "--node-locations {zone} --node-labels {labels} --node-taints {taints} --num-nodes {size} "
    "{autoscaling} --max-nodes {maximum}",
)
GKE_WITH_TOTAL: Final = PoolKind(
    cloud=GOOGLE,
    label=GKE_POOL,
    resize_command=_GKE_RESIZE,
    set_maximum_command=f"{_GKE_AUTOSCALE} --total-max-nodes {{maximum}}",
    set_minimum_commands=(
        f"{_GKE_AUTOSCALE} --total-min-nodes {{minimum}} --total-max-nodes {{maximum}}",
        _GKE_RESIZE,
    ),
    create_command=GKE.create_command,
)
"""A GKE pool whose limits count the nodes of all zones together, and not those of each zone."""
AKS: Final = PoolKind(
    cloud=AZURE,
    label="kubernetes.azure.com/agentpool",
    resize_command=f"az aks nodepool scale {_AKS_POOL} --node-count {{size}}",
    set_maximum_command=_AKS_AUTOSCALE,
    set_minimum_commands=(_AKS_AUTOSCALE,),  # the autoscaler of AKS grows a pool to its minimum
    create_command=f"az aks nodepool add {_AKS_CLUSTER} --name {{new_pool}} "
    "--node-vm-size {machine_type} "
    "--zones {zone_number} --labels {label_words} --node-taints {taints} --node-count {size} "
    "{cluster_autoscaler} --min-count {minimum} --max-count {maximum}",
)
AKS_OF_MACHINES: Final = PoolKind(
    cloud=AZURE,
    label=AKS.label,
    # The help of az calls --vm-sizes optional, but the command fails without it.
    resize_command=f"az aks nodepool manual-scale update {_AKS_POOL} "
    "--current-vm-sizes {vm_size} --vm-sizes {vm_size} --node-count {size}",
    set_maximum_command=f"{_AKS_PROFILE} --max-count {{maximum}}",
    set_minimum_commands=(f"{_AKS_PROFILE} --min-count {{minimum}} --max-count {{maximum}}",),
    create_command=AKS.create_command,
    show_sizes_command=f"az aks nodepool show {_AKS_POOL} --query virtualMachinesProfile.scale",
)
"""An AKS pool of the type VirtualMachines, which has a count for each size of machine."""
SELF_MANAGED_LABEL: Final = "alpha.eksctl.io/nodegroup-name"
"""The label of a node in an Auto Scaling group that eksctl has created."""
OF_MACHINES: Final = ("kubernetes.azure.com/nodepool-type", "VirtualMachines")
"""The node label, as (key, value), of an AKS pool of single machines instead of a scale set."""
_OPTIONAL: Final = frozendict() | {"profile": ""}
"""The parts whose option is dropped if their value is unknown, and gets no placeholder."""
# A name that begins with "-" would be read as an option, and "@" or "://" as a file.
_PLAIN_NAME: Final = lazy_compile(r"(?!.*://)\w[\w.():+@ -]*", re.ASCII)


def cloud_of(node: Node) -> Cloud | None:
    """Return the cloud that runs the node; None if it is none of those in the table."""
    marks = (node.spec.provider_id, *node.labels)
    for cloud in CLOUDS:
        if any(mark.startswith(cloud.marks) for mark in marks):
            return cloud
    return None


def extract_names(texts: Mapping[str, str], sources: _Sources) -> dict[str, str]:
    """Return the names, such as the region, that the patterns of `sources` capture in `texts`."""
    names: list[tuple[str, str]] = []
    # In reverse, so that the first source overwrites the others.
    for key, pattern in reversed(sources):
        if match := re.fullmatch(pattern, texts.get(key, "")):
            names += match.groupdict().items()
    return safe_names(names)


def safe_names(names: Iterable[tuple[str, str]]) -> dict[str, str]:
    """Return the (key, name) pairs as a dict, without names that are unsafe in a command."""
    return {key: name for key, name in names if _PLAIN_NAME.fullmatch(name)}


class _WithPlaceholders(dict[str, object]):
    """Values for `format_map`, in which a missing key gives a placeholder such as REGION."""

    def __missing__(self, key: str) -> str:
        return key.upper()


def command_words(template: str, values: Values) -> list[str]:
    """Return the program and the arguments of a command template, filled in with `values`.

    A missing value becomes a placeholder in capitals. An empty value drops the option before it.
    """
    known = _WithPlaceholders({**_OPTIONAL, **values})
    words: list[str] = []
    for word in template.split():
        is_single_part = re.fullmatch(r"\{\w+\}", word)
        value = known[word[1:-1]] if is_single_part else word.format_map(known)
        if isinstance(value, tuple):
            words += value
        elif value == "":
            words.pop()  # the option that the value belongs to, such as --profile
        else:
            words.append(str(value))
    return words
