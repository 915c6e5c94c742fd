"""What the best-known operators add to their pods, beyond what the custom resource states.

RabbitMQ's operator, for example, adds an init container with requests of its own. For the kinds in
`COMPARED_OPERATORS`, tests/judges/operators compares the pods that kschedx derives with those of
the real operator, and names the versions. Only for these kinds does a fix print a ready
`kubectl patch`. All fields are given as paths below the resource's `spec`.
"""

from collections.abc import Mapping
from typing import Any, Final

from kschedx.base.record import Record, field
from kschedx.model.ecosystem.owner_kind import (
    CONTAINERS,
    INIT_CONTAINERS,
    LABELS,
    RESOURCES,
    SPREAD,
    Scalar,
)

NOT_COMPARED: Final = "kschedx knows this operator only from its source code"
"""The caveat for the user about an operator whose behaviour was not compared."""
NO_DEFAULT_SPREAD: Final = "rabbitmq.com/disable-default-topology-spread-constraints"
"""The annotation that stops RabbitMQ's operator from adding its spread over zones."""
POD_PATCH: Final = "cnpg.io/podPatch"
"""The annotation with a JSON patch that CloudNativePG applies to its pods."""


class HelperContainer(Record):
    """A container that an operator adds to the pods."""

    name: str
    requests: Mapping[str, str] = field(default_factory=dict)
    """Its requests, which are also its limits."""
    group: str = INIT_CONTAINERS
    """The list of the pod spec that gets the container: "initContainers" or "containers"."""
    is_first: bool = True
    """Whether the container goes before those that the resource states."""
    part: str = ""
    """The field of the only set of pods that gets it, such as "headGroupSpec"; empty for all."""
    enabled_by: str = ""
    """The field that turns the container on unless it is absent or false; empty if always on."""
    resources_path: str = ""
    """The field whose resources, if it is set, replace the container's default `requests`."""


class OperatorAdditions(Record):
    """What an operator puts into its pods, besides what it copies from the resource."""

    helper_containers: tuple[HelperContainer, ...] = ()
    sidecars: tuple[str, ...] = ()
    """The names of added containers whose requests come from the operator's own configuration."""
    requests: Mapping[str, str] = field(default_factory=dict)
    """The main container's default requests. Each applies if that resource is not requested."""
    for_sidecars: bool = False
    """Whether the other containers get `requests` too."""
    raises_limits: bool = False
    """Whether a limit below its request is raised to it."""
    init_containers_inherit: bool = False
    """Whether an init container without resources gets those of the main container."""
    spreads_by: str = ""
    """The pod label that the operator's default spread over zones selects; empty for no spread."""
    avoids_by: str = ""
    """The pod label that a preferred anti-affinity selects, added if no affinity is stated."""
    labels: Mapping[str, Mapping[str, str]] = field(default_factory=dict)
    """The labels that only one set of pods gets, by the field that describes the set."""
    more_labels: str = ""
    """The field with labels that override those of the pod template."""
    unknown: tuple[str, ...] = ()
    """The fields that make the operator add something to the pods that kschedx does not model."""
    overriding: tuple[str, ...] = ()
    """The fields that override other fields in a way that kschedx does not model."""
    annotations: tuple[str, ...] = ()
    """The annotations of the resource that override its fields in a way that is not modelled."""
    jobs: Mapping[str, bool] = field(default_factory=dict)
    """The Jobs that prepare a new pod, by container name. True if a new Job needs new claims."""

    @property
    def read_paths(self) -> dict[str, Any]:
        """The fields that a snapshot must keep for these additions, each with what it holds."""
        paths: dict[str, Any] = dict.fromkeys((*self.unknown, *self.overriding), Scalar.PRESENCE)
        for helper in self.helper_containers:
            # This substring test skips an empty `enabled_by`, and one such as "thanos", which is no
            # flag and is kept anyway with "thanos.resources".
            if helper.enabled_by not in helper.resources_path:
                paths[helper.enabled_by] = Scalar.FLAG
            if helper.resources_path:
                paths[helper.resources_path] = RESOURCES
        if self.more_labels:
            paths[self.more_labels] = LABELS
        return paths


def _requests(cpu: str, memory: str) -> dict[str, str]:
    return {"cpu": cpu, "memory": memory}


_RELOADERS: Final = ("config-reloader", "init-config-reloader")

COMPARED_OPERATORS: Final[Mapping[tuple[str, str], OperatorAdditions]] = frozendict() | {
    ("postgresql.cnpg.io", "Cluster"): OperatorAdditions(
        unknown=("plugins",), annotations=(POD_PATCH,), jobs={"initdb": False, "join": True}
    ),
    ("acid.zalan.do", "postgresql"): OperatorAdditions(
        requests=_requests("100m", "100Mi"),  # as in the operator's default configuration
        for_sidecars=True,
        raises_limits=True,
        unknown=("init_containers", "pod_priority_class_name"),
    ),
    ("rabbitmq.com", "RabbitmqCluster"): OperatorAdditions(
        helper_containers=(
            HelperContainer("setup-container", _requests("20m", "64Mi"), is_first=False),
        ),
        spreads_by="app.kubernetes.io/name",
        overriding=("override.statefulSet.spec.replicas",),
    ),
    ("monitoring.coreos.com", "Prometheus"): OperatorAdditions(
        helper_containers=(
            HelperContainer(
                "thanos-sidecar",
                group=CONTAINERS,
                is_first=False,
                enabled_by="thanos",
                resources_path="thanos.resources",
            ),
        ),
        sidecars=_RELOADERS,
        unknown=(f"{SPREAD}/additionalLabelSelectors",),
        overriding=("shardingStrategy.topology",),
    ),
    ("monitoring.coreos.com", "Alertmanager"): OperatorAdditions(
        sidecars=_RELOADERS, requests={"memory": "200Mi"}
    ),
    ("elasticsearch.k8s.elastic.co", "Elasticsearch"): OperatorAdditions(
        helper_containers=(
            HelperContainer("elastic-internal-init-filesystem", _requests("100m", "50Mi")),
        ),
        init_containers_inherit=True,
        avoids_by="elasticsearch.k8s.elastic.co/cluster-name",
        unknown=("monitoring",),
    ),
    ("ray.io", "RayCluster"): OperatorAdditions(
        helper_containers=(
            HelperContainer(
                "wait-gcs-ready",
                _requests("200m", "256Mi"),
                is_first=False,
                part="workerGroupSpecs",
            ),
            HelperContainer(
                "autoscaler",
                _requests("500m", "512Mi"),
                group=CONTAINERS,
                is_first=False,
                part="headGroupSpec",
                enabled_by="enableInTreeAutoscaling",
                resources_path="autoscalerOptions.resources",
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
