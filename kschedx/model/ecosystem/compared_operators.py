"""The kinds that were compared with their real operators, and what these add to the pods.

Only these kinds get a printed patch. The judge is tests/judges/operators, which has the versions.
"""

from collections.abc import Mapping
from typing import Any, Final

from kschedx.base.record import Record, field
from kschedx.model.ecosystem.operators import (
    CONTAINERS,
    INIT_CONTAINERS,
    LABELS,
    RESOURCES,
    SPREAD,
    Scalar,
)

NOT_COMPARED: Final = "kschedx knows this operator only from its source code"
NO_DEFAULT_SPREAD: Final = "rabbitmq.com/disable-default-topology-spread-constraints"
POD_PATCH: Final = "cnpg.io/podPatch"


class Helper(Record):
    """A container that an operator adds to the pods."""

    name: str
    requests: Mapping[str, str] = field(default_factory=dict)
    """Its requests, which are also its limits."""
    group: str = INIT_CONTAINERS
    is_first: bool = True
    part: str = ""
    """The field of the only set of pods that gets it; empty for all sets."""
    enabled_by: str = ""
    replaced_by: str = ""
    """The field with other resources for it."""


class Additions(Record):
    """What an operator puts into the pods, besides the fields in `OWNER_KINDS`."""

    helpers: tuple[Helper, ...] = ()
    sidecars: tuple[str, ...] = ()
    """The containers whose requests come from the operator's own configuration."""
    requests: Mapping[str, str] = field(default_factory=dict)
    """The default of each single request of the main container."""
    for_sidecars: bool = False
    """Whether the other containers get `requests` too."""
    raises_limits: bool = False
    """Whether a limit below its request is raised to it."""
    init_containers_inherit: bool = False
    """Whether an init container without resources gets those of the main container."""
    spreads_by: str = ""
    """The label by which the pods are spread over zones if possible."""
    avoids_by: str = ""
    """The label by which pods without an affinity avoid each other's nodes if possible."""
    labels: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """The labels that only one set of pods gets, by its field."""
    more_labels: str = ""
    """The field with labels that override those of the pod template."""
    unknown: tuple[str, ...] = ()
    """The fields that add something to the pods which is not derived."""
    overriding: tuple[str, ...] = ()
    """The fields that override others in a way that is not derived."""
    annotations: tuple[str, ...] = ()
    """The annotations that do so."""
    jobs: Mapping[str, bool] = field(default_factory=dict)
    """The container of each Job that prepares a new pod, and whether a new Job needs new claims."""

    @property
    def read_paths(self) -> dict[str, Any]:
        """The fields to keep of the resource, each with what it holds."""
        paths: dict[str, Any] = dict.fromkeys((*self.unknown, *self.overriding), Scalar.PRESENCE)
        for helper in self.helpers:
            paths |= (
                {helper.enabled_by: Scalar.FLAG}
                if helper.enabled_by not in helper.replaced_by
                else {}
            )
            paths |= {helper.replaced_by: RESOURCES} if helper.replaced_by else {}
        return paths | ({self.more_labels: LABELS} if self.more_labels else {})


def _sized(cpu: str, memory: str) -> dict[str, str]:
    return {"cpu": cpu, "memory": memory}


_RELOADERS: Final = ("config-reloader", "init-config-reloader")

COMPARED: Final[Mapping[tuple[str, str], Additions]] = {
    ("postgresql.cnpg.io", "Cluster"): Additions(
        unknown=("plugins",), annotations=(POD_PATCH,), jobs={"initdb": False, "join": True}
    ),
    ("acid.zalan.do", "postgresql"): Additions(
        requests=_sized("100m", "100Mi"),  # as in the configuration that it comes with
        for_sidecars=True,
        raises_limits=True,
        unknown=("init_containers", "pod_priority_class_name"),
    ),
    ("rabbitmq.com", "RabbitmqCluster"): Additions(
        helpers=(Helper("setup-container", _sized("20m", "64Mi"), is_first=False),),
        spreads_by="app.kubernetes.io/name",
        overriding=("override.statefulSet.spec.replicas",),
    ),
    ("monitoring.coreos.com", "Prometheus"): Additions(
        helpers=(
            Helper(
                "thanos-sidecar",
                group=CONTAINERS,
                is_first=False,
                enabled_by="thanos",
                replaced_by="thanos.resources",
            ),
        ),
        sidecars=_RELOADERS,
        unknown=(f"{SPREAD}/additionalLabelSelectors",),
        overriding=("shardingStrategy.topology",),
    ),
    ("monitoring.coreos.com", "Alertmanager"): Additions(
        sidecars=_RELOADERS, requests={"memory": "200Mi"}
    ),
    ("elasticsearch.k8s.elastic.co", "Elasticsearch"): Additions(
        helpers=(Helper("elastic-internal-init-filesystem", _sized("100m", "50Mi")),),
        init_containers_inherit=True,
        avoids_by="elasticsearch.k8s.elastic.co/cluster-name",
        unknown=("monitoring",),
    ),
    ("ray.io", "RayCluster"): Additions(
        helpers=(
            Helper(
                "wait-gcs-ready", _sized("200m", "256Mi"), is_first=False, part="workerGroupSpecs"
            ),
            Helper(
                "autoscaler",
                _sized("500m", "512Mi"),
                group=CONTAINERS,
                is_first=False,
                part="headGroupSpec",
                enabled_by="enableInTreeAutoscaling",
                replaced_by="autoscalerOptions.resources",
            ),
        ),
        labels={
            "headGroupSpec": {"ray.io/node-type": "head"},
            "workerGroupSpecs": {"ray.io/node-type": "worker"},
        },
        more_labels="(headGroupSpec or workerGroupSpecs[NAME]).labels",
        unknown=("historyServerOptions",),
    ),
}
"""The additions for each compared kind, by (API group, kind)."""
