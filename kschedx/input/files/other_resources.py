"""The custom resources in manifests that kschedx has no type for, such as a KEDA ScaledObject.

Two sorts of them matter when manifests are checked. A resource that makes pods must be reported as
not checked. An autoscaler decides how many replicas a workload may get, which `ReplicaRange`
describes in the same way for a ScaledObject and a HorizontalPodAutoscaler.
"""

from typing import Any, Final, Self

from kschedx.base.nested_values import text_at, value_at
from kschedx.base.record import Record
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler, ScaleTarget
from kschedx.model.api.numbers import parse_integer
from kschedx.model.ecosystem.custom_resources import RENDERERS, makes_pods
from kschedx.model.ecosystem.replica_scalers import KEDA, scaler_behind
from kschedx.model.snapshot.scale_targets import scaled_kind
from kschedx.model.snapshot.snapshot import Source

_PAUSED_REPLICAS: Final = "autoscaling.keda.sh/paused-replicas"
_PAUSED: Final = "autoscaling.keda.sh/paused"
_PAUSED_SCALE_OUT: Final = "autoscaling.keda.sh/paused-scale-out"
_NOT_PAUSED: Final = ("0", "f", "false")
"""The annotation values that Go reads as false. KEDA pauses for any other value."""
_KEDA_MAXIMUM: Final = 100
"""KEDA's default for maxReplicaCount."""


class ReplicaRange(Record):
    """The minimum and maximum replicas that an autoscaler sets for a workload.

    `kind`, `namespace` and `name` identify the workload.
    """

    kind: str
    namespace: str
    name: str
    minimum: int
    maximum: int
    autoscaler_text: str
    """The autoscaler's kind and name, such as "ScaledObject web"."""
    starts_from_zero: bool = False
    """Whether the autoscaler also scales up a workload that has no replicas."""
    paused: bool = False
    """Whether the autoscaler leaves any number of replicas as it is."""
    scales_out: bool = True
    """Whether the autoscaler adds replicas beyond its minimum."""
    source: Source | None = None
    """The autoscaler's position in the manifests; None if it is from the cluster."""

    @classmethod
    def of(cls, item: HorizontalPodAutoscaler, source: Source | None = None) -> Self:
        target = item.spec.scale_target_ref
        # An HPA may have been created by another autoscaler, such as a ScaledObject.
        scaler, scaler_name = scaler_behind(item)
        return cls(
            scaled_kind(target),
            item.namespace,
            target.name,
            item.minimum,
            item.maximum,
            f"{scaler.kind} {scaler_name}",
            starts_from_zero=scaler.starts_from_zero or not item.minimum,
            source=source,
        )

    @property
    def autoscaler_key(self) -> tuple[str, str]:
        """The identity of the autoscaler. A ScaledObject and its HPA have the same key."""
        return self.namespace, self.autoscaler_text


class OtherResource(Record):
    """An object of an unknown custom kind.

    It may scale a workload, or have pods that are not checked.
    """

    group: str
    kind: str
    namespace: str
    name: str
    value: dict[str, Any]
    """The whole object as written in the manifest. It may contain secrets."""
    source: Source

    @classmethod
    def of(
        cls, api_version: str, kind: str, value: dict[str, Any], source: Source, namespace: str
    ) -> Self | None:
        """Return the custom resource, or None if the kind is built into Kubernetes.

        `namespace` is the default for an object without one.
        """
        group = api_version.rpartition("/")[0]
        is_built_in = "." not in group or group.endswith(".k8s.io")
        if is_built_in:
            return None
        # Without the CRD, the scope is guessed from the name: a ClusterIssuer is cluster-scoped,
        # but a Cluster is not.
        after_prefix = kind.removeprefix("Cluster")
        is_for_cluster = kind.startswith("Cluster") and after_prefix[:1].isupper()
        namespace = text_at(value, "metadata.namespace") or ("" if is_for_cluster else namespace)
        name = text_at(value, "metadata.name") or text_at(value, "metadata.generateName")
        return cls(group, kind, namespace, name, value, source)

    def __repr__(self) -> str:
        return f"{self.kind} {self.namespace}/{self.name}"

    @property
    def labels(self) -> dict[str, Any]:
        labels = value_at(self.value, "metadata.labels")
        return labels if isinstance(labels, dict) else {}

    @property
    def spec(self) -> Any:
        return self.value.get("spec")

    @property
    def makes_pods(self) -> bool:
        return makes_pods(self.group, self.kind, self.spec)

    @property
    def render_command(self) -> tuple[str, ...]:
        """The command that renders this resource into manifests; empty for most kinds."""
        render = RENDERERS.get((self.group, self.kind))
        return () if render is None else render(self.name, self.namespace, self.spec)

    @property
    def replica_range(self) -> ReplicaRange | None:
        """The replica limits if this is a KEDA ScaledObject, otherwise None."""
        if (self.group, self.kind) != ("keda.sh", KEDA.kind):
            return None
        annotations = value_at(self.value, "metadata.annotations")
        annotations = annotations if isinstance(annotations, dict) else {}
        minimum = parse_integer(text_at(self.spec, "minReplicaCount")) or 0
        maximum = parse_integer(text_at(self.spec, "maxReplicaCount")) or _KEDA_MAXIMUM
        # This annotation pins the replicas, and takes precedence over the other two.
        pinned_replicas = parse_integer(str(annotations.get(_PAUSED_REPLICAS)))
        if pinned_replicas is not None:
            minimum = maximum = pinned_replicas
        paused = str(annotations.get(_PAUSED, False)).lower() not in _NOT_PAUSED
        is_scale_out_paused = (
            str(annotations.get(_PAUSED_SCALE_OUT, False)).lower() not in _NOT_PAUSED
        )
        return ReplicaRange(
            scaled_kind(ScaleTarget(text_at(self.spec, "scaleTargetRef.kind") or "Deployment")),
            self.namespace,
            text_at(self.spec, "scaleTargetRef.name"),
            minimum,
            maximum,
            f"{self.kind} {self.name}",
            KEDA.starts_from_zero,
            paused=paused and pinned_replicas is None,
            scales_out=not is_scale_out_paused or pinned_replicas is not None,
            source=self.source,
        )
