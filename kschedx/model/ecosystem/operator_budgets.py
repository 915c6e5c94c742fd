"""What operators do about their disruption budgets in a drain: one row for each custom resource.

The rows were read from the sources of CloudNativePG, Zalando's operator, ECK and Strimzi, and from
the source and the design document of Rook's managed budgets. `SCRATCH_VOLUMES` was read from the
source of each operator in it.

Scratch volumes do not count as lost data. A volume that can hold the data, such as
`elasticsearch-data`, always counts.
"""

from collections.abc import Mapping
from typing import Final

from kschedx.base.record import Record


class Switchover(Record, kw_only=True):
    """The way in which an operator moves a database's primary off a cordoned node."""

    labels: tuple[str, ...]
    """The keys of the pod labels that hold the role."""
    primary: tuple[str, ...]
    """The values of those labels that mark the primary."""
    replica: str = "replica"
    taints: tuple[str, ...] = ()
    """The keys of taints that count like a cordon."""
    needs_all_replicas: bool = False
    """Whether it waits until all instances are Ready and no replica is on the primary's node.

    It does not wait for an instance that has no node.
    """
    acts_once: bool = False
    """Whether it acts only at the moment of the cordon, and gives up if that fails."""
    deletes_pods: bool = False
    """Whether it deletes a replica on a cordoned node to get a candidate, and a lone primary."""


class HealthRule(Record):
    """A budget that allows one eviction only while all pods are Ready and the cluster healthy."""

    healthy: str
    """The operator's word for a healthy cluster."""
    roles: Mapping[str, str]
    """The name of each role, by its label. No eviction is allowed if one of several pods has it."""
    set_label: str
    """The label that budgets by role select. These have maxUnavailable 0 until health is back."""


class DomainSwap(Record):
    """A budget over all pods that gives way to blocking budgets while a failure domain is down."""

    budget: str
    """The name of the budget over all pods. Those of the blocking budgets begin with it."""
    app: str
    """The value of the pods' label `app`."""
    prefix: str
    """The start of the keys of the pod labels that name failure domains."""
    domains: tuple[str, ...]
    """The types of failure domain, the smallest first. No snapshot shows which one is in use."""
    node_agents: tuple[str, ...] = ()
    """The values of the label `app` of pods that only serve their own node."""


class BudgetSwitch(Record):
    """Fields of a custom resource with which its operator removes budgets."""

    fields: Mapping[str, bool]
    """The values that the fields must have, by their path below `spec`."""
    unless: str = ""
    """The path of a field that must not be false."""
    keeps_primary: bool = False
    """Whether the primary's budget stays if there are replicas."""


class BudgetRules(Record, kw_only=True):
    """What one operator does about its disruption budgets."""

    operator: str
    """The operator's name in sentences, such as "Strimzi"."""
    names: tuple[str, ...]
    """The names by which budgets without an owner are recognized. NAME is that of the resource."""
    switchover: Switchover | None = None
    health: HealthRule | None = None
    domains: DomainSwap | None = None
    freeze_label: str = ""
    """The pod label that marks a critical operation. A budget that selects it ends with that."""
    switches: tuple[BudgetSwitch, ...] = ()
    """The ways to remove the budgets. The first one is tried as a fix."""
    max_unavailable: str = ""
    """The path of the field that says how many pods may be down."""
    mover: str = ""
    """The label `app` of an optional component that has pods moved whose eviction is refused."""
    advice: str = ""
    """What to change if a budget can never allow an eviction and no replayed fix helps."""


_ECK: Final = "elasticsearch.k8s.elastic.co"

BUDGET_RULES: Final[Mapping[tuple[str, str], BudgetRules]] = {
    ("postgresql.cnpg.io", "Cluster"): BudgetRules(
        operator="CloudNativePG",
        names=("NAME-primary",),
        switchover=Switchover(
            labels=("cnpg.io/instanceRole", "role"),
            primary=("primary",),
            taints=(
                "ToBeDeletedByClusterAutoscaler",
                "karpenter.sh/disrupted",
                "karpenter.sh/disruption",
            ),
            needs_all_replicas=True,
        ),
        switches=(
            BudgetSwitch({"enablePDB": False}),
            BudgetSwitch(
                {"nodeMaintenanceWindow.inProgress": True},
                unless="nodeMaintenanceWindow.reusePVC",
                keeps_primary=True,
            ),
        ),
        advice="raise spec.instances, or accept the downtime and set spec.enablePDB: false",
    ),
    ("acid.zalan.do", "postgresql"): BudgetRules(
        operator="Zalando's operator",
        names=("postgres-NAME-pdb", "postgres-NAME-critical-op-pdb"),
        switchover=Switchover(
            labels=("spilo-role",), primary=("master", "primary"), deletes_pods=True, acts_once=True
        ),
        freeze_label="critical-operation",
        advice="raise spec.numberOfInstances",
    ),
    (_ECK, "Elasticsearch"): BudgetRules(
        operator="ECK",
        names=("NAME-es-default",),
        health=HealthRule(
            "green",
            {f"{_ECK}/node-{role}": role for role in ("master", "data", "ingest")},
            f"{_ECK}/statefulset-name",
        ),
        advice="raise count in spec.nodeSets, or define a budget in spec.podDisruptionBudget",
    ),
    ("kafka.strimzi.io", "Kafka"): BudgetRules(
        operator="Strimzi",
        names=("NAME-kafka",),
        max_unavailable="kafka.template.podDisruptionBudget.maxUnavailable",
        mover="strimzi-drain-cleaner",
    ),
    ("ceph.rook.io", "CephCluster"): BudgetRules(
        operator="Rook",
        names=("rook-ceph-osd",),
        domains=DomainSwap(
            "rook-ceph-osd",
            "rook-ceph-osd",
            "topology-location-",
            (
                "host",
                "chassis",
                "rack",
                "row",
                "pdu",
                "pod",
                "room",
                "datacenter",
                "zone",
                "region",
            ),
            ("rook-ceph-crashcollector", "rook-ceph-exporter"),
        ),
    ),
}
"""The rules for the budgets of a custom resource, by its (API group, kind)."""


class UnsimulatedOperator(Record, kw_only=True):
    """What is known about the budgets of an operator that is not simulated."""

    lifts: str = ""
    """A clause on what ends a budget."""
    resources: str = ""
    """The resources that show why it does not end, and in `look_for` what to look for in them."""
    look_for: str = ""
    instances: str = ""
    """The field with the number of a database's pods, if its primary needs one to switch to."""
    switch: str = ""
    """The field that removes the budgets if it is false."""


UNSIMULATED: Final[Mapping[str, UnsimulatedOperator]] = {
    "longhorn.io": UnsimulatedOperator(
        lifts="Longhorn lifts it once the node holds no volume's last healthy replica",
        resources="replicas.longhorn.io",
        look_for="a volume whose replicas are all on this node: it needs one on another",
    ),
    # EDB's operator is based on CloudNativePG, and has the same fields.
    "postgresql.k8s.enterprisedb.io": UnsimulatedOperator(
        instances="spec.instances", switch="spec.enablePDB"
    ),
}
"""The operators that are not simulated, by the API group of their budgets' owners."""
EVICTION_WEBHOOKS: Final[Mapping[str, tuple[str, str]]] = {
    "strimzi-drain-cleaner.strimzi.io": ("strimzi.io/kind", "Kafka"),
    "virt-launcher-eviction-interceptor.kubevirt.io": ("kubevirt.io", "virt-launcher"),
}
"""The webhooks that see every eviction but refuse only some, with the label of those pods."""
SCRATCH_VOLUMES: Final[Mapping[str, tuple[str, ...]]] = {
    "postgresql.cnpg.io": ("scratch-data", "shm", "plugins"),
    "acid.zalan.do": ("dshm", "postgresql-run"),
    _ECK: (
        *(f"elastic-internal-elasticsearch-{each}-local" for each in ("bin", "config", "plugins")),
        *("elastic-internal-secure-settings", "elasticsearch-logs", "tmp-volume"),
        *("filebeat-data", "filebeat-logs", "metricbeat-data", "metricbeat-logs"),
    ),
    "kafka.strimzi.io": (
        *("strimzi-tmp", "strimzi-to-tmp", "strimzi-uo-tmp"),
        *("rack-volume", "ready-files"),
    ),
    "ceph.rook.io": ("ceph-conf-emptydir", "default-config-dir", "rook-binaries", "rook-config"),
    "monitoring.coreos.com": ("config-out",),
    "rabbitmq.com": ("rabbitmq-erlang-cookie", "rabbitmq-plugins"),
}
"""The emptyDir volumes that operators add and that hold nothing worth keeping, by API group.

A volume that holds the data if no storage is configured must never be listed. Those are RabbitMQ's
`persistence`, `elasticsearch-data`, Strimzi's `data`, Prometheus's `*-db`, and Rook's `rook-data`
and `ceph-daemon-data`.
"""

_SWAPS: Final = [rules.domains for rules in BUDGET_RULES.values() if rules.domains]
BUDGET_LABELS: Final = frozenset(
    {
        *(swap.prefix + each for swap in _SWAPS for each in swap.domains),
        *(rules.freeze_label for rules in BUDGET_RULES.values() if rules.freeze_label),
        *(key for key, _ in EVICTION_WEBHOOKS.values()),
    }
)
"""The keys of the labels by which the operators' budgets are recognized, which redaction keeps."""
COMPONENT_NAMES: Final = frozenset(
    {
        *(name for swap in _SWAPS for name in (swap.budget, swap.app, *swap.node_agents)),
        *(name for names in SCRATCH_VOLUMES.values() for name in names),
        *(rules.mover for rules in BUDGET_RULES.values() if rules.mover),
        *EVICTION_WEBHOOKS,
        *(value for _, value in EVICTION_WEBHOOKS.values()),
    }
)
"""The fixed names of the operators' own budgets, components and volumes, which redaction keeps."""
