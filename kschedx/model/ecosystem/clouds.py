"""The command lines that change a cloud's node pools and add-ons, and where their names come from.

Compared with the sources of gcloud 588, azure-cli 2.91 and botocore 1.45.
"""

import re
import shlex
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record
from kschedx.model.api.node import Node
from kschedx.model.ecosystem.karpenter import INSTANCE_TYPE
from kschedx.model.ecosystem.node_groups import GKE_POOL

Names = Mapping[str, str]
Values = Mapping[str, str | int | tuple[str, ...]]
"""The parts of a command. A tuple gives several words."""
_Sources = tuple[tuple[str, str], ...]
"""The keys of texts, each with a pattern that captures names. The first match of a name counts."""


class Lookup(NamedTuple):
    """A read-only command that shows the values for some placeholders."""

    names: tuple[str, ...]
    command: str
    look_for: str = ""
    """Set if the command reads the cluster itself. It is then a Check, and gets the context."""


class Cloud(Record):
    """A cloud, and the sources of the names that its commands need."""

    name: str
    marks: tuple[str, ...]
    """The starts of a provider ID or label key that show a node of this cloud."""
    in_node: _Sources
    """The keys are those of labels and annotations, "providerID" and "group"."""
    in_kubeconfig: _Sources = ()
    """The keys are "cluster", "context", "user/cluster", and a plugin's options and variables."""
    quotas: str = ""
    """The command that lists the quotas of a region."""
    global_quotas: str = ""
    lookups: tuple[Lookup, ...] = ()
    more_quota: str = ""
    """The command that asks for a higher quota."""


_REGION: Final = ("topology.kubernetes.io/region", "(?P<region>.+)")
_ARN: Final = r"arn:aws[\w-]*:eks:(?P<region>[^:]+):\d+:cluster/(?P<cluster_name>.+)"
_GKE_ENTRY: Final = "gke_(?P<project>[^_]+)_(?P<location>[^_]+)_(?P<cluster_name>[^_]+)"
# The default name of the nodes' resource group. With more underscores, it is ambiguous.
_NODE_RESOURCE_GROUP: Final = "(?i:MC)_(?P<resource_group>[^_/]+)_(?P<cluster_name>[^_/]+)_[^_/]+"
_AWS_PLACE: Final = "--region {region} --profile {profile}"
_EKS_GROUP: Final = f"{_AWS_PLACE} --cluster-name {{cluster_name}} --nodegroup-name {{pool}}"
_COMPUTE: Final = "--service compute.googleapis.com --project {project}"
_GKE_PLACE: Final = "--location {location} --project {project}"
_ROLES: Final = "aws iam list-roles --profile {profile} --query Roles[].Arn"
_SUBNETS: Final = (
    f"aws eks describe-cluster {_AWS_PLACE} --name {{cluster_name}} "
    "--query cluster.resourcesVpcConfig.subnetIds"
)
_EKS_ADD_ON: Final = (
    f"aws eks create-addon {_AWS_PLACE} --cluster-name {{cluster_name}} --service-account-role-arn"
)
_GKE_ADD_ON: Final = (
    f"gcloud container clusters update {{cluster_name}} {_GKE_PLACE} --update-addons"
)
_AKS_ADD_ON: Final = (
    "az aks update --subscription {subscription} --resource-group {resource_group} "
    "--name {cluster_name}"
)
NEW_POOL: Final = "NEW_POOL"

AWS: Final = Cloud(
    "AWS",
    ("aws://", "eks.amazonaws.com/", "alpha.eksctl.io/"),
    (
        _REGION,
        ("providerID", r"aws:///(?P<region>[a-z-]+-\d+)[^/]*/(?P<instance_id>i-\w+)"),
        ("alpha.eksctl.io/cluster-name", "(?P<cluster_name>.+)"),
    ),
    (
        ("cluster", _ARN),
        ("cluster", r"(?P<cluster_name>[^.]+)\.(?P<region>[^.]+)\.eksctl\.io"),
        ("--cluster-name", "(?P<cluster_name>.+)"),
        ("context", _ARN),
        ("--profile", "(?P<profile>.+)"),
        ("AWS_PROFILE", "(?P<profile>.+)"),
    ),
    f"aws service-quotas list-service-quotas --service-code ec2 {_AWS_PLACE} "
    "--query Quotas[].[Value,QuotaCode,QuotaName] --output text",
    lookups=(
        Lookup(("region",), "aws configure get region --profile {profile}"),
        Lookup(("cluster_name",), f"aws eks list-clusters {_AWS_PLACE}"),
        Lookup(
            ("group",),
            f"aws autoscaling describe-auto-scaling-instances {_AWS_PLACE} "
            "--instance-ids {instance_id}",
        ),
        Lookup(
            ("node_role_arn", "subnet_id"),
            f"aws eks describe-nodegroup {_EKS_GROUP} --query nodegroup.[nodeRole,subnets]",
        ),
        Lookup(
            ("subnet_in_zone",),
            f"aws ec2 describe-subnets {_AWS_PLACE} --output text "
            "--query Subnets[].[SubnetId,AvailabilityZone,VpcId]",
        ),
        Lookup(
            ("machine_type",),
            f"aws ec2 describe-instance-types {_AWS_PLACE} --output text "
            "--query InstanceTypes[].[InstanceType,VCpuInfo.DefaultVCpus,MemoryInfo.SizeInMiB]",
        ),
        Lookup(("private_subnet_id",), _SUBNETS),
        Lookup(("pod_role_arn",), _ROLES, "the pod execution role of Fargate"),
        # The policies are those in the EKS user guide, on the pages of these add-ons.
        Lookup(
            ("ebs_role_arn",),
            _ROLES,
            "a role with AmazonEBSCSIDriverPolicy, for ServiceAccount ebs-csi-controller-sa. "
            "Create one if there is none",
        ),
        Lookup(
            ("efs_role_arn",),
            _ROLES,
            "a role with AmazonEFSCSIDriverPolicy, for the ServiceAccounts efs-csi-*. "
            "Create one if there is none",
        ),
    ),
    more_quota=f"aws service-quotas request-service-quota-increase --service-code ec2 {_AWS_PLACE} "
    "--quota-code {quota_code} --desired-value {new_limit}",
)
GOOGLE: Final = Cloud(
    "Google Cloud",
    ("gce://", GKE_POOL),
    (
        _REGION,
        ("providerID", r"gce://(?P<project>[^/]+)/(?P<region>[^/]+)-[a-z]/.+"),
        ("group", "https://[^/]+/compute/[^/]+/projects/(?P<project>[^/]+)/.+"),
    ),
    (("cluster", _GKE_ENTRY), ("context", _GKE_ENTRY)),
    "gcloud compute regions describe {region} --project {project} --format yaml(quotas)",
    "gcloud compute project-info describe --project {project} --format yaml(quotas)",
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
    "Azure",
    ("azure://", "kubernetes.azure.com/"),
    (
        _REGION,
        ("kubernetes.azure.com/cluster", _NODE_RESOURCE_GROUP),
        ("providerID", "azure:///subscriptions/(?P<subscription>[^/]+)/.+"),
        ("providerID", f"azure://.+/resourceGroups/{_NODE_RESOURCE_GROUP}/.+"),
        ("group", r"\w+/(?P<vm_size>\w+)"),
        (INSTANCE_TYPE, "(?P<vm_size>.+)"),
    ),
    (
        (
            "user/cluster",
            "cluster(?:User|Admin)_(?P<resource_group>.+)_(?P<cluster_name>.+)/(?P=cluster_name)",
        ),
    ),
    "az vm list-usage --location {region} --subscription {subscription} --output table",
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
GLOBAL_QUOTA: Final = "_ALL_REGIONS"
"""The end of the name of a quota of Google Cloud that no region lists."""


class PoolKind(Record):
    """The commands for one kind of pool. One that is empty does not exist."""

    cloud: Cloud
    label: str
    """The node label whose value is `{pool}`; empty if the commands name `{group}` instead."""
    resize: str
    """Sets the size of a pool without an autoscaler."""
    maximum: str
    minimum: tuple[str, ...]
    """Set both limits, and make the pool grow to its minimum."""
    create: str = ""
    with_maximum: str = ""
    """What `resize` needs at its end for a size above the group's maximum."""
    note: str = ""
    """What else to know about each of these commands."""
    sizes: str = ""
    """The command that shows the present size, if a pool's nodes may be in several groups."""


_EKS: Final = f"aws eks update-nodegroup-config {_EKS_GROUP} --scaling-config"
_ASG: Final = (
    f"aws autoscaling update-auto-scaling-group {_AWS_PLACE} --auto-scaling-group-name {{group}}"
)
_GKE_POOL: Final = f"{{pool}} --cluster {{cluster_name}} {_GKE_PLACE}"
_GKE: Final = f"gcloud container node-pools update {_GKE_POOL} --enable-autoscaling"
_GKE_RESIZE: Final = (
    f"gcloud container clusters resize {{cluster_name}} --node-pool {{pool}} {_GKE_PLACE} "
    "--num-nodes {size} --quiet"
)
_AKS_CLUSTER: Final = (
    "--subscription {subscription} --resource-group {resource_group} --cluster-name {cluster_name}"
)
_AKS_POOL: Final = f"{_AKS_CLUSTER} --name {{pool}}"
_AKS_PROFILE: Final = (
    f"az aks nodepool auto-scale update {_AKS_POOL} --current-node-vm-size {{vm_size}}"
)
_AKS: Final = (
    f"az aks nodepool update {_AKS_POOL} --update-cluster-autoscaler "
    "--min-count {minimum} --max-count {maximum}"
)

EKS: Final = PoolKind(
    AWS,
    "eks.amazonaws.com/nodegroup",
    f"{_EKS} desiredSize={{size}}",
    f"{_EKS} maxSize={{maximum}}",
    # EKS refuses a minimum above the desired size.
    (f"{_EKS} minSize={{minimum}},maxSize={{maximum}},desiredSize={{size}}",),
    f"aws eks create-nodegroup {_AWS_PLACE} --cluster-name {{cluster_name}} "
    "--nodegroup-name {new_pool} --node-role {node_role_arn} --subnets {subnet_id} "
    "--instance-types {machine_type} --labels {labels} --taints {eks_taints} "
    "--scaling-config minSize={size},maxSize={most},desiredSize={size}",
    with_maximum=",maxSize={size}",
)
FIRST_GROUP_LOOKUPS: Final = (
    Lookup(
        ("node_role_arn",),
        _ROLES,
        "a role for EC2 nodes, not that of Fargate. Create one if there is none",
    ),
    Lookup(("subnet_id",), _SUBNETS),
)
"""Where to find the values for a node group of EKS if there is none to copy them from."""
_PROFILE: Final = f"{_AWS_PLACE} --cluster-name {{cluster_name}} --fargate-profile-name NEW_PROFILE"
FARGATE_PROFILE: Final = (
    f"aws eks create-fargate-profile {_PROFILE} --pod-execution-role-arn {{pod_role_arn}} "
    "--subnets {private_subnet_id} --selectors namespace={namespace}",
    f"aws eks wait fargate-profile-active {_PROFILE}",
)
DRIVER_ADD_ONS: Final = {
    "ebs.csi.aws.com": (AWS, f"{_EKS_ADD_ON} {{ebs_role_arn}} --addon-name aws-ebs-csi-driver"),
    "efs.csi.aws.com": (AWS, f"{_EKS_ADD_ON} {{efs_role_arn}} --addon-name aws-efs-csi-driver"),
    "pd.csi.storage.gke.io": (GOOGLE, f"{_GKE_ADD_ON} GcePersistentDiskCsiDriver=ENABLED"),
    "filestore.csi.storage.gke.io": (GOOGLE, f"{_GKE_ADD_ON} GcpFilestoreCsiDriver=ENABLED"),
    "disk.csi.azure.com": (AZURE, f"{_AKS_ADD_ON} --enable-disk-driver"),
    "file.csi.azure.com": (AZURE, f"{_AKS_ADD_ON} --enable-file-driver"),
    "blob.csi.azure.com": (AZURE, f"{_AKS_ADD_ON} --enable-blob-driver"),
}
"""The command that installs a storage driver in a managed cluster of its cloud."""
AUTO_SCALING_GROUP: Final = PoolKind(
    AWS,
    "",
    f"{_ASG} --desired-capacity {{size}}",
    f"{_ASG} --max-size {{maximum}}",
    (f"{_ASG} --min-size {{minimum}} --max-size {{maximum}}",),  # that raises the desired capacity
    with_maximum="--max-size {size}",
)
GKE: Final = PoolKind(
    GOOGLE,
    GKE_POOL,
    _GKE_RESIZE,
    f"{_GKE} --max-nodes {{maximum}}",
    (f"{_GKE} --min-nodes {{minimum}} --max-nodes {{maximum}}", _GKE_RESIZE),
    f"gcloud container node-pools create {{new_pool}} --cluster {{cluster_name}} {_GKE_PLACE} "
    "--machine-type {machine_type} "
    "--node-locations {zone} --node-labels {labels} --node-taints {taints} --num-nodes {size} "
    "{autoscaling} --max-nodes {maximum}",
)
GKE_WITH_TOTAL: Final = PoolKind(
    GOOGLE,
    GKE_POOL,
    _GKE_RESIZE,
    f"{_GKE} --total-max-nodes {{maximum}}",
    (f"{_GKE} --total-min-nodes {{minimum}} --total-max-nodes {{maximum}}", _GKE_RESIZE),
    GKE.create,
)
AKS: Final = PoolKind(
    AZURE,
    "kubernetes.azure.com/agentpool",
    f"az aks nodepool scale {_AKS_POOL} --node-count {{size}}",
    _AKS,
    (_AKS,),  # the autoscaler of AKS grows a pool to its minimum
    f"az aks nodepool add {_AKS_CLUSTER} --name {{new_pool}} --node-vm-size {{machine_type}} "
    "--zones {zone_number} --labels {label_words} --node-taints {taints} --node-count {size} "
    "{cluster_autoscaler} --min-count {minimum} --max-count {maximum}",
)
AKS_OF_MACHINES: Final = PoolKind(
    AZURE,
    AKS.label,
    # Its help calls --vm-sizes optional, but its code fails without that.
    f"az aks nodepool manual-scale update {_AKS_POOL} --current-vm-sizes {{vm_size}} "
    "--vm-sizes {vm_size} --node-count {size}",
    f"{_AKS_PROFILE} --max-count {{maximum}}",
    (f"{_AKS_PROFILE} --min-count {{minimum}} --max-count {{maximum}}",),
    AKS.create,
    sizes=f"az aks nodepool show {_AKS_POOL} --query virtualMachinesProfile.scale",
)
SELF_MANAGED_LABEL: Final = "alpha.eksctl.io/nodegroup-name"
"""The label of a node in an Auto Scaling group of eksctl's."""
OF_MACHINES: Final = ("kubernetes.azure.com/nodepool-type", "VirtualMachines")
"""The label of a pool of AKS that is no scale set. It has a count for each size of machine."""
_OPTIONAL: Final = {"profile": ""}
# A name that begins with "-" would be read as an option, and "@" or "://" as a file.
_PLAIN_NAME: Final = lazy_compile(r"(?!.*://)\w[\w.():+@ -]*", re.ASCII)


def cloud_of(node: Node) -> Cloud | None:
    """Return the cloud that runs the node; None if it is none of those in the table."""
    marks = (node.spec.provider_id, *node.labels)
    return next((c for c in CLOUDS if any(mark.startswith(c.marks) for mark in marks)), None)


def names_in(texts: Mapping[str, str], sources: _Sources) -> dict[str, str]:
    """Return the names that these texts tell."""
    matches = (re.fullmatch(pattern, texts.get(key, "")) for key, pattern in reversed(sources))
    return plain_names(item for match in matches if match for item in match.groupdict().items())


def plain_names(names: Iterable[tuple[str, str]]) -> dict[str, str]:
    """Return those names that a cloud's command line reads as nothing but a name."""
    return {key: name for key, name in names if _PLAIN_NAME.fullmatch(name)}


class _WithPlaceholders(dict[str, object]):
    def __missing__(self, key: str) -> str:
        return key.upper()


def cloud_command(template: str, values: Values) -> str:
    """Fill in a command. A missing value is a placeholder, and an empty one drops its option."""
    known = _WithPlaceholders({**_OPTIONAL, **values})
    words = list[str]()
    for word in template.split():
        value = known[word[1:-1]] if re.fullmatch(r"\{\w+\}", word) else word.format_map(known)
        if isinstance(value, tuple):
            words += value
        elif value == "":
            words.pop()
        else:
            words.append(str(value))
    return shlex.join(words)
