"""The commands that give more nodes to a group of Cluster API or of OpenShift's Machine API.

Such a group must be scaled through its MachineDeployment, MachinePool or MachineSet, which would
undo a change made in the cloud. Each `PoolKind` has the kubectl commands as templates. Their parts
`{name}` and `{namespace}` are captured by regular expressions from a node's annotations, or from
"group": the name of the node's group in Cluster Autoscaler's status.
"""

import shlex
from typing import Final

from kschedx.model.ecosystem.clients import MANAGEMENT_CONTEXT
from kschedx.model.ecosystem.clouds import AWS, AZURE, GOOGLE, Cloud, Lookup, PoolKind
from kschedx.model.ecosystem.node_groups import MACHINE_ANNOTATIONS, OWNER_ANNOTATIONS

_MACHINE, _OPENSHIFT_MACHINE = MACHINE_ANNOTATIONS
_NAMESPACE, _OWNER_KIND, _OWNER_NAME = OWNER_ANNOTATIONS
_NAME_WITH_SUFFIX: Final = "(?P<name>.+)-[b-df-hj-np-tv-z0-9]{5,10}"
"""Captures a name without its generated suffix. Unlike most chosen words, that has no vowels."""
_FROM_GROUP_NAME: Final = ("group", "Machine[A-Za-z]+/(?P<namespace>[^/]+)/(?P<name>[^/]+)")
"""Captures the names from a group in Cluster Autoscaler's status, "MachineSet/namespace/name"."""
_MANAGEMENT_KUBECTL: Final = shlex.join(("kubectl", MANAGEMENT_CONTEXT))
"""The start of a kubectl command for the management cluster, which has Cluster API's objects."""
_SIZE_ANNOTATION: Final = "cluster.x-k8s.io/cluster-api-autoscaler-node-group"
"""The prefix of the annotations with a group's minimum and maximum size for the autoscaler."""


def _cluster_api_pool_kind(kind: str, owner_pattern: str) -> PoolKind:
    """Return the commands for one kind of Cluster API, such as "machinedeployment".

    A node's annotation names the direct owner of its Machine. `owner_pattern` is the pattern that
    captures, from that annotation, the name of the object to scale.
    """
    resource = f"{kind}.cluster.x-k8s.io"
    listing = f"{_MANAGEMENT_KUBECTL} get {resource} --all-namespaces"
    sources = (_FROM_GROUP_NAME, (_NAMESPACE, "(?P<namespace>.+)"), (_OWNER_NAME, owner_pattern))
    lookups = (
        Lookup(("management_context",), "kubectl config get-contexts"),
        Lookup(("name", "namespace"), listing),
    )
    target = f"{resource} {{name}} -n {{namespace}}"
    scale = f"{_MANAGEMENT_KUBECTL} scale {target} --replicas={{size}}"
    maximum = (
        f"{_MANAGEMENT_KUBECTL} annotate {target} --overwrite "
        f"{_SIZE_ANNOTATION}-max-size={{maximum}}"
    )
    return PoolKind(
        cloud=Cloud(name="Cluster API", marks=(), node_sources=sources, lookups=lookups),
        label="",
        resize_command=scale,
        set_maximum_command=maximum,
        set_minimum_commands=(f"{maximum} {_SIZE_ANNOTATION}-min-size={{minimum}}", scale),
        note="if the Cluster's spec.topology or another owner sets that, change it there instead",
        show_sizes_command=listing,
    )


# A Machine's direct owner is a MachineSet, named after its MachineDeployment plus a suffix.
MACHINE_DEPLOYMENT: Final = _cluster_api_pool_kind("machinedeployment", _NAME_WITH_SUFFIX)
MACHINE_POOL: Final = _cluster_api_pool_kind("machinepool", "(?P<name>.+)")

_SCALE_SET: Final = (
    "kubectl scale machineset.machine.openshift.io {name} -n {namespace} --replicas={size}"
)
_PATCH: Final = "kubectl patch machineautoscaler {machine_autoscaler} -n {namespace} --type=merge"
_LIST_SETS: Final = "kubectl get machineset.machine.openshift.io --all-namespaces"
MACHINE_SET: Final = "machineset.machine.openshift.io"
SET_LABEL: Final = "machine.openshift.io/cluster-api-machineset"
"""The label with which an OpenShift MachineSet selects its Machines."""
MACHINE_TYPE_FIELDS: Final = frozendict() | {
    AWS.name: "instanceType",
    GOOGLE.name: "machineType",
    AZURE.name: "vmSize",
}
"""The field of a Machine's providerSpec that has its size, by cloud."""
OPENSHIFT: Final = PoolKind(
    cloud=Cloud(
        name="OpenShift",
        marks=(),
        node_sources=(
            _FROM_GROUP_NAME,
            (_OPENSHIFT_MACHINE, f"(?P<namespace>[^/]+)/{_NAME_WITH_SUFFIX}"),
            (_OPENSHIFT_MACHINE, "(?P<namespace>[^/]+)/.+"),
        ),
        lookups=(
            Lookup(("name", "namespace"), _LIST_SETS, "the MachineSet of such nodes"),
            Lookup(
                ("machine_autoscaler",),
                "kubectl get machineautoscalers --all-namespaces",
                "the one for that MachineSet",
            ),
        ),
    ),
    label="",
    resize_command=_SCALE_SET,
    set_maximum_command=_PATCH + ' -p {{"spec":{{"maxReplicas":{maximum}}}}}',
    set_minimum_commands=(
        _PATCH + ' -p {{"spec":{{"minReplicas":{minimum},"maxReplicas":{maximum}}}}}',
        _SCALE_SET,
    ),
    note="in a managed service such as ROSA, change its machine pool instead",
    show_sizes_command=_LIST_SETS,
)
MACHINE_KINDS: Final = (
    (_OPENSHIFT_MACHINE, ".+", OPENSHIFT),
    ("group", "MachineSet/openshift-machine-api/.+", OPENSHIFT),
    ("group", "MachineSet/.+", _cluster_api_pool_kind("machineset", "(?P<name>.+)")),
    ("group", "MachinePool/.+", MACHINE_POOL),
    ("group", "MachineDeployment/.+", MACHINE_DEPLOYMENT),
    (_OWNER_KIND, "MachinePool", MACHINE_POOL),
    (_OWNER_KIND, ".*ControlPlane", None),
    (_MACHINE, ".+", MACHINE_DEPLOYMENT),
)
"""Rules that find the `PoolKind` of a node, as (key, pattern, kind). The first match counts.

The key is that of a node's annotation, or "group". The pattern must match its whole value. The kind
None means that no command is offered, as for the nodes of the control plane.
"""
