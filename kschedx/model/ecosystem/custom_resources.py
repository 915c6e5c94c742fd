"""Tells what a custom resource in the user's manifests is for, above all whether it makes pods.

kschedx cannot simulate most custom resources, but must not pass over one that creates pods in
silence. Known kinds are in tables; for other kinds, the field names in the spec decide. Some
resources, such as Flux's HelmRelease, deploy further manifests. For those, `RENDERERS` gives the
command that prints the manifests, so that they can be checked.
"""

from collections.abc import Callable, Mapping
from enum import Enum, auto
from typing import Any, Final

from kschedx.base.nested_values import text_at
from kschedx.base.words import kind_spellings

_MAKE_PODS: Final = frozendict() | {
    "acid.zalan.do": "postgresql",
    "actions.github.com": "AutoscalingRunnerSet",
    "argoproj.io": "Application ApplicationSet CronWorkflow EventBus EventSource Rollout Sensor "
    "Workflow",
    "ceph.rook.io": "CephCluster CephFilesystem CephObjectStore",
    "elasticsearch.k8s.elastic.co": "Elasticsearch",
    "grafana.integreatly.org": "Grafana",
    "helm.cattle.io": "HelmChart",
    "helm.toolkit.fluxcd.io": "HelmRelease",
    "k8s.mariadb.com": "MariaDB MaxScale",
    "kafka.strimzi.io": "Kafka KafkaBridge KafkaConnect KafkaMirrorMaker2 KafkaNodePool",
    "keda.sh": "ScaledJob",
    "kibana.k8s.elastic.co": "Kibana",
    "kubevirt.io": "VirtualMachine VirtualMachineInstance",
    "kustomize.toolkit.fluxcd.io": "Kustomization",
    "monitoring.coreos.com": "Alertmanager Prometheus PrometheusAgent ThanosRuler",
    "opentelemetry.io": "OpenTelemetryCollector",
    "postgresql.cnpg.io": "Cluster Pooler",
    "rabbitmq.com": "RabbitmqCluster",
    "serving.kserve.io": "InferenceService",
    "sparkoperator.k8s.io": "ScheduledSparkApplication SparkApplication",
    "tekton.dev": "PipelineRun TaskRun",
    "trainer.kubeflow.org": "TrainJob",
}
"""Custom resource kinds that always create pods, separated by spaces, by API group."""
INSTALLS_DEFINITIONS: Final = frozenset(
    {
        ("apiextensions.crossplane.io", "CompositeResourceDefinition"),
        ("argoproj.io", "Application"),
        ("argoproj.io", "ApplicationSet"),
        ("helm.cattle.io", "HelmChart"),
        ("helm.toolkit.fluxcd.io", "HelmRelease"),
        ("kro.run", "ResourceGraphDefinition"),
        ("kustomize.toolkit.fluxcd.io", "Kustomization"),
        ("operators.coreos.com", "Subscription"),
        ("pkg.crossplane.io", "Configuration"),
        ("pkg.crossplane.io", "Provider"),
        ("templates.gatekeeper.sh", "ConstraintTemplate"),
    }
)
"""The API group and the kind of the resources for which a controller may define further kinds."""
_MAKE_NONE: Final = frozenset(
    {
        "argoproj.io/AnalysisTemplate",
        "argoproj.io/ClusterWorkflowTemplate",
        "argoproj.io/WorkflowTemplate",
        "caching.internal.knative.dev",
        "cluster.x-k8s.io",
        "image.toolkit.fluxcd.io",
        "kyverno.io",
        "notification.toolkit.fluxcd.io",
        "opentelemetry.io/Instrumentation",
        "serving.kserve.io/ClusterServingRuntime",
        "serving.kserve.io/ClusterStorageContainer",
        "serving.kserve.io/ServingRuntime",
        "tekton.dev",
        "trainer.kubeflow.org",
    }
)
"""API groups and kinds of custom resources that create no pods.

They are listed because their specs mention pods or replicas, which would suggest otherwise. A kind
in `_MAKE_PODS` counts as creating pods even if its API group is listed here.
"""
_ABOUT_PODS: Final = frozenset(
    {"containers", "image", "instances", "podSpec", "podTemplate", "replicas", "tolerations"}
    | {"affinity", "requests"}
)
"""Field names, such as "containers", that suggest that a custom resource creates pods.

They are used for unknown kinds, and are searched for at any depth of the spec.
"""
_ABOUT_SERVERS: Final = frozenset({"members", "resources", "size", "storage"})
"""Field names, such as "members", that suggest that a custom resource creates pods.

They are used for unknown kinds, and are searched for only at the top level of the spec.
"""


class ResourcePurpose(Enum):
    """What a known custom resource is for, if it makes no pods itself."""

    ROUTE = auto()
    """It routes traffic to Services."""
    MAKES_SECRET = auto()
    RUNS_NO_PODS = auto()
    POLICY = auto()
    """It may refuse, change or scale the pods of others."""


SECRET_NAMES: Final = frozendict() | {
    ("bitnami.com", "SealedSecret"): "spec.template.metadata.name",
    ("cert-manager.io", "Certificate"): "spec.secretName",
    ("external-secrets.io", "ExternalSecret"): "spec.target.name",
    ("onepassword.com", "OnePasswordItem"): "metadata.name",
    ("secrets.hashicorp.com", "VaultDynamicSecret"): "spec.destination.name",
    ("secrets.hashicorp.com", "VaultStaticSecret"): "spec.destination.name",
}
"""For each (API group, kind) that makes a Secret, the field with the Secret's name.

If the field is absent, the Secret has the name of the resource.
"""
_CLOUD_PROVIDERS: Final = (
    ".azure.com",
    ".cnrm.cloud.google.com",
    ".crossplane.io",
    ".services.k8s.aws",
    ".upbound.io",
)
_ONLY_REPORT: Final = frozendict() | {
    "acme.cert-manager.io": "*",
    "aquasecurity.github.io": "*",
    "cert-manager.io": "CertificateRequest",
    "cilium.io": "CiliumEndpoint CiliumEndpointSlice CiliumIdentity CiliumNode",
    "custom.metrics.k8s.io": "*",
    "external.metrics.k8s.io": "*",
    "kueue.x-k8s.io": "Workload",
    "metrics.k8s.io": "*",
    "openreports.io": "*",
    "packages.operators.coreos.com": "*",
    "reports.kyverno.io": "*",
    "spdx.softwarecomposition.kubescape.io": "*",
    "wgpolicyk8s.io": "*",
}
"""The kinds whose many objects only record something, by API group. "*" stands for all."""
_PURPOSES: Final = frozendict() | {
    ResourcePurpose.ROUTE: {
        "gateway.networking.k8s.io": "GRPCRoute Gateway HTTPRoute TCPRoute TLSRoute UDPRoute",
        "networking.istio.io": "Gateway VirtualService",
        "projectcontour.io": "HTTPProxy",
        "route.openshift.io": "Route",
        "traefik.io": "IngressRoute IngressRouteTCP IngressRouteUDP",
    },
    ResourcePurpose.RUNS_NO_PODS: {
        "cert-manager.io": "ClusterIssuer Issuer",
        "cilium.io": "CiliumClusterwideNetworkPolicy CiliumNetworkPolicy",
        "external-secrets.io": "ClusterSecretStore PushSecret SecretStore",
        "gateway.networking.k8s.io": "BackendTLSPolicy GatewayClass ReferenceGrant",
        "grafana.integreatly.org": "GrafanaDashboard GrafanaDatasource GrafanaFolder",
        "kafka.strimzi.io": "KafkaTopic",
        "monitoring.coreos.com": "AlertmanagerConfig PodMonitor Probe PrometheusRule ScrapeConfig "
        "ServiceMonitor",
        "networking.istio.io": "DestinationRule ServiceEntry",
        "security.istio.io": "AuthorizationPolicy PeerAuthentication RequestAuthentication",
        "traefik.io": "Middleware",
    },
    ResourcePurpose.POLICY: {
        "constraints.gatekeeper.sh": "*",
        "keda.sh": "ScaledObject",
        "kyverno.io": "ClusterPolicy Policy",
        "mutations.gatekeeper.sh": "*",
        "policies.kubewarden.io": "*",
        "policies.kyverno.io": "*",
        "templates.gatekeeper.sh": "*",
    },
}
"""The kinds with each purpose, by API group. "*" stands for all kinds of the group."""


def purpose_of(group: str, word: str) -> ResourcePurpose | None:
    """Return the purpose of a kind; None if the tables do not list it.

    `word` is the kind, or a spelling that kubectl accepts for it, such as "httproutes".
    """
    for secret_group, kind in SECRET_NAMES:
        if group == secret_group and word.lower() in kind_spellings(kind):
            return ResourcePurpose.MAKES_SECRET
    for purpose, by_group in _PURPOSES.items():
        kinds = by_group.get(group, "").split()
        if any(kind == "*" or word.lower() in kind_spellings(kind) for kind in kinds):
            return purpose
    return None


def secret_name_field(group: str, kind: str) -> str:
    """Return the field that has the name of the Secret which a resource makes, if it makes one."""
    return SECRET_NAMES.get((group, kind), "spec.writeConnectionSecretToRef.name")  # Crossplane's


def stands_for_cloud_resource(group: str) -> bool:
    """Return whether the kinds of a group stand for something outside, such as a database."""
    return group.endswith(_CLOUD_PROVIDERS)


def only_reports(group: str, kind: str) -> bool:
    """Return whether the objects of a kind only record something, and so need no other object."""
    return not {"*", kind}.isdisjoint(_ONLY_REPORT.get(group, "").split())


def pod_making_kind(word: str) -> str | None:
    """Return the kind for a kubectl resource name, such as "Rollout" for "rollouts".

    Return None unless it is one of the custom resources that are known to create pods.
    """
    name, _, group = word.lower().partition(".")
    for listed_group, kinds in _MAKE_PODS.items():
        if group not in ("", listed_group):
            continue
        for kind in kinds.split():
            if name in (kind.lower(), f"{kind.lower()}s"):
                return kind
    return None


def makes_pods(group: str, kind: str, spec: Any) -> bool:
    """Return whether an operator creates pods for a custom resource; a guess for unknown kinds."""
    if kind in _MAKE_PODS.get(group, "").split():
        return True
    makes_none = purpose_of(group, kind) or not _MAKE_NONE.isdisjoint((group, f"{group}/{kind}"))
    if makes_none or not isinstance(spec, dict):
        return False
    return not _ABOUT_SERVERS.isdisjoint(spec) or _is_about_pods(spec)


def _is_about_pods(value: Any) -> bool:
    """Return whether `value` has a field named in `_ABOUT_PODS`, at any depth."""
    if isinstance(value, dict):
        if not _ABOUT_PODS.isdisjoint(value):
            return True
        value = list(value.values())
    return isinstance(value, list) and any(map(_is_about_pods, value))


Command = tuple[str, ...]


def _helm_template(release: str, chart: str, options: Mapping[str, str]) -> Command:
    """Return a `helm template` command. Options with an empty value are left out."""
    stated = (f"--{name}={value}" for name, value in options.items() if value)
    return "helm", "template", release, chart, *stated


def _helm_release_command(name: str, namespace: str, spec: Any) -> Command:
    """Return the `helm template` command for a Flux HelmRelease.

    The command has placeholders, such as URL and VALUES, for values that are defined in other
    objects or files.
    """
    target = text_at(spec, "targetNamespace")
    options = {
        "repo": "URL",
        "version": text_at(spec, "chart.spec.version"),
        "namespace": target or namespace,
        "values": "VALUES",
    }
    chart = text_at(spec, "chart.spec.chart") or "CHART"
    # Flux's default name for the release is "[targetNamespace-]name".
    release = text_at(spec, "releaseName") or f"{target}-{name}".lstrip("-")
    return _helm_template(release, chart, options)


def _kustomization_command(name: str, namespace: str, spec: Any) -> Command:
    """Return the `flux build` command for a Flux Kustomization."""
    path = text_at(spec, "path") or "."
    return "flux", "build", "kustomization", name, f"--namespace={namespace}", f"--path={path}"


def _application_command(name: str, namespace: str, spec: Any) -> Command:
    """Return the command that renders an Argo CD Application: `helm template` for a chart."""
    chart = text_at(spec, "source.chart")
    repository = text_at(spec, "source.repoURL")
    if not chart:
        return "argocd", "app", "manifests", name
    # An address with "@" or "?" may hold a password or a token, and must not be printed.
    is_printable = repository.startswith("https://") and not set("@?") & set(repository)
    options = {
        "repo": repository if is_printable else "URL",
        "version": text_at(spec, "source.targetRevision"),
        "namespace": text_at(spec, "destination.namespace"),
        "values": "VALUES" if "helm" in spec["source"] else "",
    }
    return _helm_template(text_at(spec, "source.helm.releaseName") or name, chart, options)


RENDERERS: Final[Mapping[tuple[str, str], Callable[[str, str, Any], Command]]] = frozendict() | {
    ("argoproj.io", "Application"): _application_command,
    ("helm.toolkit.fluxcd.io", "HelmRelease"): _helm_release_command,
    ("kustomize.toolkit.fluxcd.io", "Kustomization"): _kustomization_command,
}
"""Functions that build the command to render the manifests of a custom resource.

The keys are (API group, kind). For example, the function for Flux's HelmRelease builds a `helm
template` command. Each function takes the resource's name, namespace and spec.
"""
