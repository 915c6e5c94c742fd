"""Tables of the order and the limits with which operators replace their pods in an update.

Operators of databases and brokers roll out a change by their own rules. For example, CloudNativePG
replaces the replicas first and the primary last. Their pods are "named pods": a pod is deleted
first, and then created again with the same name and claims. The simulation of a rollout follows the
`PodReplacement` that `REPLACEMENTS` has for the custom resource. A second table, `RESTART_GROUPS`,
lists the pods that restart together if one of them is deleted.

`REPLACEMENTS` was read from the sources of CloudNativePG 1.30, Strimzi 1.2, ECK 3.5, Zalando's
operator 1.14, the Prometheus operator 0.93 and RabbitMQ's operator 2.22. `RESTART_GROUPS` is for
the versions that `operators.py` names.
"""

from collections.abc import Mapping
from enum import Enum, StrEnum, auto
from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.workloads.leaderworkerset import (
    GROUP_INDEX_LABEL,
    NAME_LABEL,
    WORKER_INDEX_LABEL,
)
from kschedx.model.ecosystem.operators import OWNER_KINDS


class Role(Record):
    """The pods of an operator that are replaced in one stage, such as a database's replicas."""

    name: str
    labels: tuple[tuple[str, str], ...] = ()
    """The labels, as (key, value), of which a pod needs one to have this role.

    A role without labels gets the pods that match no other role.
    """
    has_unknown_order: bool = False
    """Whether the order within the role is unknown, as it depends on lag or leadership."""
    one_at_a_time: bool = False
    """Whether only one pod of the role may be down at a time.

    The last outdated pod of the role also waits until the pods of all other roles are replaced.
    """


class StuckPod(Enum):
    """Which outdated pods an operator replaces although they are not Ready."""

    NONE = auto()
    UNSCHEDULABLE = auto()
    ANY = auto()


class Guard(StrEnum):
    """A safety check of an operator that an annotation on the custom resource can switch off.

    The values are the names of the upgrade predicates of ECK, the operator of Elasticsearch.
    """

    BUDGET = "do_not_restart_healthy_node_if_MaxUnavailable_reached"
    LAST_OF_ROLE = "do_not_delete_last_master_if_all_master_ineligible_nodes_are_not_upgraded"
    LAST_OF_TIER = "do_not_delete_all_members_of_a_tier"
    ONE_AT_A_TIME = "one_master_at_a_time"
    TIER_ORDER = "data_tier_with_higher_priority_must_be_upgraded_first"
    UNHEALTHY = "only_restart_healthy_node_if_green_or_yellow"
    DEGRADED = "if_yellow_only_restart_upgrading_nodes_with_unassigned_replicas"
    """In yellow health, a Ready pod restarts only for a new version, or if it is the only pod."""


class HoldSetting(Record):
    """A field of a custom resource whose value makes the operator stop before the last role."""

    path: str
    value: str


class PodReplacement(Record, kw_only=True):
    """The way in which one operator replaces its pods."""

    operator: str
    """The operator's name in sentences, such as "Strimzi"."""
    deletes_pods: bool = True
    """Whether the operator deletes old pods itself. If not, the StatefulSet controller does."""
    roles: tuple[Role, ...] = (Role("pod"),)
    """The roles, in the order in which their pods are replaced."""
    highest_first: bool = False
    """Whether numbered pods are replaced from the highest number down: db-2, db-1, db-0."""
    unready_first: bool = False
    """Whether the pods of a role that are not Ready go before the others, in reverse order."""
    max_unavailable: int = 1
    """How many pods may be down at the same time, unless the resource sets another number."""
    max_unavailable_path: str = ""
    """The field below the resource's `spec` that sets `max_unavailable`; empty if there is none.

    A negative value in that field means no limit.
    """
    max_surge_path: str = ""
    """The field that limits the surplus pods while the operator resizes its StatefulSets."""
    hold: HoldSetting | None = None
    """The setting that makes the operator wait for the user before it replaces the last role."""
    tiers: tuple[tuple[str, str], ...] = ()
    """Labels that each mark a tier, such as the hot data nodes of Elasticsearch.

    If a tier has several pods, the operator keeps at least one of them Ready.
    """
    counts_later_pods: bool = True
    """Whether a pod that is down also blocks the replacement of pods earlier in the order."""
    stuck: StuckPod = StuckPod.NONE
    """Which outdated pods that are not Ready the operator replaces, to get past a stuck pod."""
    risk_when_stuck: str = ""
    """A sentence on harm that the operator may do later, while a replacement is Pending."""
    delay: str = ""
    """A note on how long the operator takes to act on a change, while a replacement is Pending."""
    is_model_verified: bool = False
    """Whether tests/judges/databases compares the simulation with the real operator."""
    ignores_priority: bool = False
    """Whether a pod is not replaced if only its priority class changes."""
    init_containers_follow: bool = False
    """Whether the operator gives init containers the resources of the main container."""
    stops_for_major_version: bool = False
    """Whether a new major version in the image's tag stops all pods, with no rolling update."""
    refuses_downgrade: bool = False
    """Whether the operator refuses an image with a lower version."""
    upgrades_from: tuple[tuple[int, int], ...] = ()
    """The lowest versions from which the next major version can be reached, as (major, minor)."""
    validates_pods: bool = False
    """Whether the operator changes nothing while the API server finds the new pods invalid."""
    in_place_annotation: str = ""
    """The annotation that lets the operator resize running pods, if their nodes have room."""
    tier_order: tuple[tuple[tuple[str, str], ...], ...] = ()
    """The order in which `tiers` get a higher version of the main image.

    Each item has the labels of one stage.
    """
    quorum: int = 0
    """How many pods the last role needs for a rolling upgrade to a new version; 0 for no minimum.

    With fewer, the operator deletes all pods without waiting for any to be Ready.
    """
    passes_waiting_pods: bool = True
    """Whether a stuck pod is replaced even while an outdated Ready pod before it must wait."""
    guards_by_bad_health: tuple[tuple[str, Guard], ...] = ()
    """The values of `status.health` at which Ready pods are not replaced, each with its guard."""
    good_health: str = ""
    """The value of `status.health` at which any pod may be replaced."""
    guards_annotation: str = ""
    """The annotation of the resource that lists the guards to switch off; "*" means all."""
    disabled_guards: frozenset[Guard] = frozenset()
    """The guards that one resource has switched off. A simulation sets this in its own copy."""
    assumption: str = "the application stays healthy"
    """A clause for the user on what the operator checks before a restart, but no snapshot shows."""

    def guards_disabled_by(self, annotations: Mapping[str, str]) -> frozenset[Guard]:
        """Return the guards that these annotations of a custom resource switch off."""
        value = annotations.get(self.guards_annotation, "") if self.guards_annotation else ""
        names = {name.strip() for name in value.split(",")}
        return frozenset(guard for guard in Guard if guard in names or "*" in names)

    def role_index_of(self, labels: Mapping[str, str]) -> int:
        """Return the index in `roles` of the role of a pod with these labels.

        If several roles match, the last one applies. If none does, a role without labels applies.
        """
        pod_labels = labels.items()
        matching = [
            rank for rank, role in enumerate(self.roles) if not pod_labels.isdisjoint(role.labels)
        ]
        if matching:
            return max(matching)
        return max((rank for rank, role in enumerate(self.roles) if not role.labels), default=0)


UNKNOWN_OPERATOR: Final = PodReplacement(operator="its operator", highest_first=True)
"""What is assumed of an unknown operator: one pod at a time, while all others are Ready."""

ADVANCED_STATEFUL_SET: Final = PodReplacement(
    operator="OpenKruise", highest_first=True, stuck=StuckPod.ANY, passes_waiting_pods=False
)
"""How OpenKruise replaces the pods of its Advanced StatefulSet.

It is not in `REPLACEMENTS`, because that kind has a pod template and is read as a workload.
"""

_ECK: Final = "elasticsearch.k8s.elastic.co"
GUARDS_ANNOTATION: Final = "eck.k8s.elastic.co/disable-upgrade-predicates"


def _eck_roles(*roles: str) -> tuple[tuple[str, str], ...]:
    """Return the labels that ECK gives to the pods with these Elasticsearch roles."""
    return tuple((f"{_ECK}/node-{role}", "true") for role in roles)


_COLDEST_FIRST: Final = ("frozen", "cold", "warm", "hot")
_PROMETHEUS: Final = PodReplacement(operator="the Prometheus operator", deletes_pods=False)

REPLACEMENTS: Final[Mapping[tuple[str, str], PodReplacement]] = frozendict() | {
    ("postgresql.cnpg.io", "Cluster"): PodReplacement(
        operator="CloudNativePG",
        roles=(
            Role("replica", has_unknown_order=True),
            Role("primary", (("cnpg.io/instanceRole", "primary"), ("role", "primary"))),
        ),
        highest_first=True,
        hold=HoldSetting("primaryUpdateStrategy", "supervised"),
        stuck=StuckPod.UNSCHEDULABLE,
        is_model_verified=True,
        ignores_priority=True,
        init_containers_follow=True,
        stops_for_major_version=True,
    ),
    ("kafka.strimzi.io", "Kafka"): PodReplacement(
        operator="Strimzi",
        roles=(
            Role("controller", (("strimzi.io/controller-role", "true"),), has_unknown_order=True),
            Role("broker"),
        ),
        unready_first=True,
        counts_later_pods=False,
        stuck=StuckPod.ANY,
        in_place_annotation="strimzi.io/in-place-resizing",
    ),
    (_ECK, "Elasticsearch"): PodReplacement(
        operator="ECK",
        roles=(Role("other node"), Role("master", _eck_roles("master"), one_at_a_time=True)),
        highest_first=True,
        max_unavailable_path="updateStrategy.changeBudget.maxUnavailable",
        max_surge_path="updateStrategy.changeBudget.maxSurge",
        tiers=_eck_roles(
            *("data", "data_cold", "data_content", "data_frozen", "data_hot", "data_warm"),
            *("ingest", "ml", "remote_cluster_client", "transform"),
        ),
        stuck=StuckPod.ANY,
        is_model_verified=True,
        init_containers_follow=True,
        refuses_downgrade=True,
        upgrades_from=((7, 17), (8, 18)),
        validates_pods=True,
        tier_order=tuple(_eck_roles("data", f"data_{tier}") for tier in _COLDEST_FIRST),
        quorum=3,
        guards_by_bad_health=(
            ("red", Guard.UNHEALTHY),
            ("unknown", Guard.UNHEALTHY),
            ("yellow", Guard.DEGRADED),
        ),
        good_health="green",
        guards_annotation=GUARDS_ANNOTATION,
        assumption="health and shards allow each restart",
    ),
    ("acid.zalan.do", "postgresql"): PodReplacement(
        operator="Zalando's operator",
        roles=(
            Role("replica"),
            Role("primary", (("spilo-role", "master"), ("spilo-role", "primary"))),
        ),
        is_model_verified=True,
        risk_when_stuck=(
            "from 2.0, Zalando's operator may replace an old replica at each sync, stuck or not"
        ),
        delay="its operator may need 10 minutes to notice, and 30 more to replace the other pods",
    ),
    ("monitoring.coreos.com", "Alertmanager"): _PROMETHEUS,
    ("monitoring.coreos.com", "Prometheus"): _PROMETHEUS,
    ("monitoring.coreos.com", "PrometheusAgent"): _PROMETHEUS,
    ("monitoring.coreos.com", "ThanosRuler"): _PROMETHEUS,
    ("rabbitmq.com", "RabbitmqCluster"): PodReplacement(
        operator="RabbitMQ's operator", deletes_pods=False
    ),
}
"""How the pods of a custom resource are replaced, by its (API group, kind)."""

PARENT_RESOURCES: Final[Mapping[tuple[str, str], tuple[str, str]]] = frozendict() | {
    ("kafka.strimzi.io", "KafkaNodePool"): ("Kafka", "strimzi.io/cluster"),
}
"""Custom resources whose pods are replaced as a part of a parent resource of the same API group.

The keys are (API group, kind). Each value is the parent's kind, and the pod label that holds the
parent's name.
"""

ROLE_LABELS: Final = frozenset(
    label
    for replacement in REPLACEMENTS.values()
    # The tiers are wrapped in a role without a name, so that one loop reads both.
    for role in (*replacement.roles, Role("", replacement.tiers))
    for label in role.labels
)
"""The labels, as (key, value), that show a pod's role or tier. A redacted snapshot keeps them."""

GUARD_WORDS: Final = frozenset(
    {
        *map(str, Guard),
        *(word for row in REPLACEMENTS.values() for word, _ in row.guards_by_bad_health),
        *(row.good_health for row in REPLACEMENTS.values() if row.good_health),
    }
)
"""The names of the guards, and the values of `status.health`. A redacted snapshot keeps them."""

_WITHOUT_NAMED_PODS: Final = frozenset(
    {
        "actions.summerwind.dev",
        "kubeflow.org",
        *({group for group, _ in OWNER_KINDS} - {group for group, _ in REPLACEMENTS}),
    }
)
"""API groups whose pods run to completion, or are replaced in a way that this table lacks."""


def replacement_of(group: str, kind: str) -> PodReplacement | None:
    """Return how a custom resource's pods are replaced; None if they are not named pods."""
    if replacement := REPLACEMENTS.get((group, kind)):
        return replacement
    return None if group in _WITHOUT_NAMED_PODS else UNKNOWN_OPERATOR


class RestartGroup(Record):
    """A rule that finds the pods of a namespace that restart together, such as a Ray cluster."""

    shared_label_keys: tuple[str, ...]
    """The keys of the labels whose values the pods of a group share."""
    leader_label: tuple[str, str] | None = None
    """The label of the only pod whose loss restarts the group; None if any pod's loss does."""
    certain: bool = True
    """Whether the group always restarts. If not, it depends on settings that are not read."""


LEADER_AND_WORKERS: Final = RestartGroup((NAME_LABEL, GROUP_INDEX_LABEL), (WORKER_INDEX_LABEL, "0"))
"""The group of a LeaderWorkerSet, whose restartPolicy says what the loss of a worker does."""
RESTART_GROUPS: Final = (
    LEADER_AND_WORKERS,
    RestartGroup(("ray.io/cluster",), ("ray.io/node-type", "head"), certain=False),
    RestartGroup(("ray.io/cluster", "ray.io/worker-group-replica-name")),
    RestartGroup(("sparkoperator.k8s.io/app-name",), ("spark-role", "driver")),
    # A deleted pod counts as a failure of its Job, and a failed Job restarts or ends the JobSet.
    RestartGroup(("jobset.sigs.k8s.io/jobset-name",), certain=False),
)
"""The known groups in which the deletion of one pod may also stop the other pods."""
