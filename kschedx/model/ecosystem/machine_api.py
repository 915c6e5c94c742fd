"""The commands that give more nodes to a group of Cluster API or of OpenShift's Machine API."""

import shlex
from typing import Final

from kschedx.model.ecosystem.clients import MANAGEMENT_CONTEXT
from kschedx.model.ecosystem.clouds import AWS, AZURE, GOOGLE, Cloud, Lookup, PoolKind
from kschedx.model.ecosystem.node_groups import MACHINE_ANNOTATIONS, OWNER_ANNOTATIONS

_MACHINE, _OPENSHIFT_MACHINE = MACHINE_ANNOTATIONS
_NAMESPACE, _OWNER_KIND, _OWNER_NAME = OWNER_ANNOTATIONS
# A generated suffix has no vowels, so that few names of a person's end like one.
_GENERATED: Final = "(?P<name>.+)-[b-df-hj-np-tv-z0-9]{5,10}"
_IN_STATUS: Final = ("group", "Machine[A-Za-z]+/(?P<namespace>[^/]+)/(?P<name>[^/]+)")
_MANAGEMENT: Final = shlex.join(("kubectl", MANAGEMENT_CONTEXT))
_LIMIT: Final = "cluster.x-k8s.io/cluster-api-autoscaler-node-group"


def _of_cluster_api(kind: str, owner_name: str) -> PoolKind:
    """`owner_name` captures the name of the object in that of the owner of a node's Machine."""
    resource = f"{kind}.cluster.x-k8s.io"
    listing = f"{_MANAGEMENT} get {resource} --all-namespaces"
    sources = (_IN_STATUS, (_NAMESPACE, "(?P<namespace>.+)"), (_OWNER_NAME, owner_name))
    lookups = (
        Lookup(("management_context",), "kubectl config get-contexts"),
        Lookup(("name", "namespace"), listing),
    )
    target = f"{resource} {{name}} -n {{namespace}}"
    scale = f"{_MANAGEMENT} scale {target} --replicas={{size}}"
    maximum = f"{_MANAGEMENT} annotate {target} --overwrite {_LIMIT}-max-size={{maximum}}"
    return PoolKind(
        Cloud("Cluster API", (), sources, lookups=lookups),
        "",
        scale,
        maximum,
        (f"{maximum} {_LIMIT}-min-size={{minimum}}", scale),
        note="if the Cluster's spec.topology or another owner sets that, change it there instead",
        sizes=listing,
    )


MACHINE_DEPLOYMENT: Final = _of_cluster_api("machinedeployment", _GENERATED)
MACHINE_POOL: Final = _of_cluster_api("machinepool", "(?P<name>.+)")

_SCALE_SET: Final = (
    "kubectl scale machineset.machine.openshift.io {name} -n {namespace} --replicas={size}"
)
_PATCH: Final = "kubectl patch machineautoscaler {machine_autoscaler} -n {namespace} --type=merge"
_LIST_SETS: Final = "kubectl get machineset.machine.openshift.io --all-namespaces"
MACHINE_SET: Final = "machineset.machine.openshift.io"
SET_LABEL: Final = "machine.openshift.io/cluster-api-machineset"
MACHINE_TYPE_FIELDS: Final = {
    AWS.name: "instanceType",
    GOOGLE.name: "machineType",
    AZURE.name: "vmSize",
}
"""The field of a Machine's providerSpec that has its size, by cloud."""
OPENSHIFT: Final = PoolKind(
    Cloud(
        "OpenShift",
        (),
        (
            _IN_STATUS,
            (_OPENSHIFT_MACHINE, f"(?P<namespace>[^/]+)/{_GENERATED}"),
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
    "",
    _SCALE_SET,
    _PATCH + ' -p {{"spec":{{"maxReplicas":{maximum}}}}}',
    (_PATCH + ' -p {{"spec":{{"minReplicas":{minimum},"maxReplicas":{maximum}}}}}', _SCALE_SET),
    note="in a managed service such as ROSA, change its machine pool instead",
    sizes=_LIST_SETS,
)
MACHINE_KINDS: Final = (
    (_OPENSHIFT_MACHINE, ".+", OPENSHIFT),
    ("group", "MachineSet/openshift-machine-api/.+", OPENSHIFT),
    ("group", "MachineSet/.+", _of_cluster_api("machineset", "(?P<name>.+)")),
    ("group", "MachinePool/.+", MACHINE_POOL),
    ("group", "MachineDeployment/.+", MACHINE_DEPLOYMENT),
    (_OWNER_KIND, "MachinePool", MACHINE_POOL),
    (_OWNER_KIND, ".*ControlPlane", None),
    (_MACHINE, ".+", MACHINE_DEPLOYMENT),
)
"""A node's annotation or its group's name, a pattern for that, and the kind. The first counts."""
