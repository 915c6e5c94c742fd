"""What operators do with their PodDisruptionBudgets during a drain, for each custom resource.

A budget that allows no eviction need not block a drain: CloudNativePG, for example, moves the
primary to another node, after which the old pod may be evicted. The simulation of a drain takes
such reactions from `BUDGET_RULES`. `SCRATCH_VOLUMES` lists the operators' emptyDir volumes that do
not count as lost data when a pod is evicted.

The rules were read from the sources of CloudNativePG, Zalando's operator, ECK and Strimzi, and from
the source and the design document of Rook's managed budgets. `SCRATCH_VOLUMES` was read from the
source of each operator in it.
"""

from collections.abc import Mapping
from typing import Final

from kschedx.base.record import Record


class Switchover(Record, kw_only=True):
    """The way in which an operator moves a database's primary off a cordoned node."""

    role_label_keys: tuple[str, ...]
    """The keys of the pod labels that hold the role."""
    primary: tuple[str, ...]
    """The values of those labels that mark the primary."""
    replica_label_value: str = "replica"
    """The value of those labels that marks a replica."""
    taints: tuple[str, ...] = ()
    """The keys of taints that count like a cordon."""
    needs_all_replicas: bool = False
    """Whether the operator waits for all instances to be Ready before it switches over.

    It also waits until no replica is on the primary's node, but not for an instance that has no
    node.
    """
    acts_once: bool = False
    """Whether the operator acts only at the moment of the cordon, and gives up if that fails."""
    deletes_pods: bool = False
    """Whether the operator itself deletes pods on a cordoned node.

    It deletes a replica to get one elsewhere that it can promote, and a primary without replicas.
    """


class HealthRule(Record):
    """A budget that allows one eviction only while the application is Ready and healthy."""

    healthy: str
    """The operator's word for good health in the resource's status, such as "green"."""
    roles: Mapping[str, str]
    """The name of each role, such as "master", by the pod label that marks it.

    If there are several pods and only one of them has a role, the budget allows no eviction.
    """
    set_label: str
    """The pod label by which the operator's per-role budgets select their pods.

    Those budgets have maxUnavailable 0 until the application is healthy again.
    """


class DomainSwap(Record):
    """Rook's way to let only one failure domain, such as a host or a zone, go down at a time.

    Normally one budget covers all pods. While a domain is down, the operator replaces that budget
    with one for each other domain, which blocks all evictions there.
    """

    budget: str
    """The name of the budget over all pods, and the prefix of the blocking budgets' names."""
    app: str
    """The value of the pods' label `app`."""
    prefix: str
    """The prefix of the keys of the pod labels that name failure domains."""
    domains: tuple[str, ...]
    """The types of failure domain, the smallest first. No snapshot shows which one is in use."""
    node_agents: tuple[str, ...] = ()
    """The values of the label `app` of pods that only serve their own node."""


class BudgetSwitch(Record):
    """Fields of a custom resource with which its operator removes budgets."""

    fields: Mapping[str, bool]
    """The values that the fields must have, by their path below `spec`."""
    unless: str = ""
    """The path of a field that keeps the switch from working if it is false."""
    keeps_primary: bool = False
    """Whether the primary's budget stays if there are replicas."""


class BudgetRules(Record, kw_only=True):
    """What one operator does about its disruption budgets."""

    operator: str
    """The operator's name in sentences, such as "Strimzi"."""
    names: tuple[str, ...]
    """The names by which the operator's budgets are recognized if they have no owner reference.

    NAME stands for the name of the custom resource.
    """
    switchover: Switchover | None = None
    health_rule: HealthRule | None = None
    failure_domain_rule: DomainSwap | None = None
    freeze_label: str = ""
    """The pod label that marks a critical operation, such as a major upgrade of the database.

    A budget that selects this label blocks evictions only until the operation ends.
    """
    off_switches: tuple[BudgetSwitch, ...] = ()
    """The ways to remove the budgets. The first one is tried as a fix."""
    max_unavailable: str = ""
    """The path of the field that says how many pods may be down."""
    mover: str = ""
    """The label `app` of an optional component, such as Strimzi's Drain Cleaner.

    If a pod's eviction is refused, that component has the operator move the pod.
    """
    advice: str = ""
    """What to change if a budget can never allow an eviction, and no simulated fix helps."""


_ECK: Final = "elasticsearch.k8s.elastic.co"

BUDGET_RULES: Final[Mapping[tuple[str, str], BudgetRules]] = frozendict() | {
    ("postgresql.cnpg.io", "Cluster"): BudgetRules(
        operator="CloudNativePG",
        names=("NAME-primary",),
        switchover=Switchover(
            role_label_keys=("cnpg.io/instanceRole", "role"),
            primary=("primary",),
            taints=(
                "ToBeDeletedByClusterAutoscaler",
                "karpenter.sh/disrupted",
                "karpenter.sh/disruption",
            ),
            needs_all_replicas=True,
        ),
        off_switches=(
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
            role_label_keys=("spilo-role",),
            primary=("master", "primary"),
            deletes_pods=True,
            acts_once=True,
        ),
        freeze_label="critical-operation",
        advice="raise spec.numberOfInstances",
    ),
    (_ECK, "Elasticsearch"): BudgetRules(
        operator="ECK",
        names=("NAME-es-default",),
        health_rule=HealthRule(
            healthy="green",
            roles={f"{_ECK}/node-{role}": role for role in ("master", "data", "ingest")},
            set_label=f"{_ECK}/statefulset-name",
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
        failure_domain_rule=DomainSwap(
            budget="rook-ceph-osd",
            app="rook-ceph-osd",
            prefix="topology-location-",
            domains=(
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
            node_agents=("rook-ceph-crashcollector", "rook-ceph-exporter"),
        ),
    ),
}
"""The rules for the budgets of a custom resource, by its (API group, kind)."""


class DrainSetting(Record, kw_only=True):
    """A setting with which an operator itself ends the condition for which it keeps a budget."""

    action: str
    """The instruction for the user."""
    resource: str
    """The kind and group of the setting, as kubectl takes them."""
    name: str
    value: str
    note: str
    """What the user must know before the change."""


class UnsimulatedOperator(Record, kw_only=True):
    """What is known about the budgets of an operator that is not simulated."""

    lifts: str = ""
    """A clause for the user on when the operator removes a blocking budget."""
    resources: str = ""
    """The resources to `kubectl get` in order to see why a blocking budget stays."""
    look_for: str = ""
    """What to look for in those resources."""
    drain_setting: DrainSetting | None = None
    instances: str = ""
    """The field with the number of a database's pods, if a switchover needs a second one."""
    switch: str = ""
    """The field that removes the budgets if it is false."""


UNSIMULATED_OPERATORS: Final[Mapping[str, UnsimulatedOperator]] = frozendict() | {
    "longhorn.io": UnsimulatedOperator(
        lifts="Longhorn lifts it once the node holds no volume's last healthy replica",
        resources="replicas.longhorn.io",
        look_for="a volume whose replicas are all on this node: it needs one on another",
        drain_setting=DrainSetting(
            action="Have Longhorn copy a volume's last replica off each node that is cordoned",
            resource="settings.longhorn.io",
            name="node-drain-policy",
            value="block-for-eviction-if-contains-last-replica",
            note="needs Longhorn 1.6 or newer, and free disk space on another node",
        ),
    ),
    # EDB's operator is based on CloudNativePG, and has the same fields.
    "postgresql.k8s.enterprisedb.io": UnsimulatedOperator(
        instances="spec.instances", switch="spec.enablePDB"
    ),
}
"""The operators that are not simulated, by the API group of their budgets' owners."""
EVICTION_WEBHOOKS: Final[Mapping[str, tuple[str, str]]] = frozendict() | {
    "strimzi-drain-cleaner.strimzi.io": ("strimzi.io/kind", "Kafka"),
    "virt-launcher-eviction-interceptor.kubevirt.io": ("kubevirt.io", "virt-launcher"),
}
"""The webhooks that see every eviction, but refuse only those of certain pods, by name.

Each value is the label of those pods, as (key, value).
"""
SCRATCH_VOLUMES: Final[Mapping[str, tuple[str, ...]]] = frozendict() | {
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

_SWAPS: Final = [
    rules.failure_domain_rule for rules in BUDGET_RULES.values() if rules.failure_domain_rule
]
BUDGET_LABELS: Final = frozenset(
    {
        *(swap.prefix + domain for swap in _SWAPS for domain in swap.domains),
        *(rules.freeze_label for rules in BUDGET_RULES.values() if rules.freeze_label),
        *(key for key, _ in EVICTION_WEBHOOKS.values()),
    }
)
"""The label keys that the tables above rely on, which a redacted snapshot keeps readable."""
COMPONENT_NAMES: Final = frozenset(
    {
        *(name for swap in _SWAPS for name in (swap.budget, swap.app, *swap.node_agents)),
        *(name for names in SCRATCH_VOLUMES.values() for name in names),
        *(rules.mover for rules in BUDGET_RULES.values() if rules.mover),
        *EVICTION_WEBHOOKS,
        *(value for _, value in EVICTION_WEBHOOKS.values()),
    }
)
"""The fixed names of budgets, components and volumes, which a redacted snapshot keeps readable."""
