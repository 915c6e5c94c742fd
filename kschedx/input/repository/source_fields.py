"""The table of the fields that kschedx knows in kustomizations and in Flux and Argo CD objects.

kschedx imitates what Flux and Argo CD do with these objects, and a field that it does not know
might change what is deployed. So each field must be listed in `FIELDS`, either as read by kschedx
or as having no effect on the deployed objects. An object that sets any other field is reported as
not checked.

A path such as `postBuild.substitute` covers everything below it, unless the table also lists paths
below it. Paths have no list indexes.
"""

from collections.abc import Iterator, Mapping
from functools import cache
from typing import Any, Final, NamedTuple

from kschedx.base.words import inflect, join_names, printable
from kschedx.input.files.manifest_builder import RENDER_IT_YOURSELF
from kschedx.input.repository.problems import EXPAND_IT_YOURSELF, OutOfReachError


class Fields(NamedTuple):
    """The known fields of one kind. Each string holds dotted paths, separated by whitespace."""

    read: str
    """The fields that kschedx takes into account when it renders."""
    without_effect: str
    """The fields that do not change which objects are deployed, such as `interval`."""


def _below(parent: str, names: str) -> str:
    """Prefix each name with `parent`: "ref" and "branch tag" give "ref.branch" and "ref.tag"."""
    return "".join(f" {parent}.{name} " for name in names.split())


# Groups of fields that occur in several places of the table.
_IMAGES: Final = "images.name images.newName images.newTag images.digest"
_PATCHES: Final = "patches.patch patches.target"
_REFERENCE: Final = "apiVersion kind name namespace"
_COMMON_METADATA: Final = "commonMetadata.annotations commonMetadata.labels"
_KUBE_CONFIG: Final = "kubeConfig.secretRef kubeConfig.configMapRef"
_CHART: Final = """chart version valuesFiles ignoreMissingValuesFiles sourceRef.apiVersion
    sourceRef.kind sourceRef.name"""
_ACCESS: Final = "interval provider secretRef suspend timeout"
_HELM_ACTION: Final = """crds disableOpenAPIValidation disableTakeOwnership disableWait
    disableWaitForJobs remediation serverSideApply strategy timeout"""
_GENERATOR: Final = """list.elements git.repoURL git.revision git.pathParamPrefix git.values
    git.directories.path git.directories.exclude git.files.path git.files.exclude"""
_ARGO_CD_SOURCE: Final = Fields(
    "repoURL targetRevision path chart ref plugin"
    + _below("directory", "recurse include exclude jsonnet")
    + _below(
        "helm",
        """apiVersions ignoreMissingValueFiles kubeVersion namespace parameters.name
        parameters.value parameters.forceString releaseName skipSchemaValidation valueFiles values
        valuesObject""",
    )
    + _below(
        "kustomize",
        """apiVersions commonAnnotations commonAnnotationsEnvsubst commonLabels components
        ignoreMissingComponents images kubeVersion labelIncludeTemplates labelWithoutSelector
        namePrefix nameSuffix namespace patches replicas.count replicas.name""",
    ),
    """name helm.passCredentials helm.skipCrds helm.skipTests helm.version
    kustomize.forceCommonAnnotations kustomize.forceCommonLabels kustomize.version""",
)
FIELDS: Final[Mapping[str, Fields]] = frozendict() | {
    "Application": Fields(
        """destination.name destination.namespace destination.server project
        syncPolicy.automated.enabled syncPolicy.automated.prune syncPolicy.syncOptions
        syncPolicy.managedNamespaceMetadata.annotations
        syncPolicy.managedNamespaceMetadata.labels"""
        + _below(
            "ignoreDifferences",
            "group kind name namespace jsonPointers jqPathExpressions managedFieldsManagers",
        )
        + _below("source", _ARGO_CD_SOURCE.read)
        + _below("sources", _ARGO_CD_SOURCE.read),
        """info revisionHistoryLimit syncPolicy.automated.allowEmpty syncPolicy.automated.selfHeal
        syncPolicy.retry"""
        + _below("source", _ARGO_CD_SOURCE.without_effect)
        + _below("sources", _ARGO_CD_SOURCE.without_effect),
    ),
    "ApplicationSet": Fields(
        "goTemplate goTemplateOptions template templatePatch"
        + _below("generators", _GENERATOR)
        + _below("generators.matrix.generators", _GENERATOR),
        """applyNestedSelectors ignoreApplicationDifferences preservedFields
        strategy syncPolicy generators.git.requeueAfterSeconds
        generators.matrix.generators.git.requeueAfterSeconds""",
    ),
    "Kustomization": Fields(
        f"""components force ignoreMissingComponents namePrefix nameSuffix path prune
        targetNamespace postBuild.substitute postBuild.substituteStrategy
        ignore {_COMMON_METADATA} {_IMAGES} {_KUBE_CONFIG} {_PATCHES}"""
        + _below("postBuild.substituteFrom", "kind name optional")
        + _below("sourceRef", _REFERENCE),
        """buildMetadata decryption deletionPolicy dependsOn healthCheckExprs healthChecks interval
        retryInterval serviceAccountName suspend timeout wait""",
    ),
    "HelmRelease": Fields(
        f"""install.createNamespace install.disableHooks install.disableSchemaValidation
        upgrade.disableHooks upgrade.disableSchemaValidation postRenderStrategy releaseName
        targetNamespace values {_COMMON_METADATA} {_KUBE_CONFIG}"""
        + _below("chart.spec", f"{_CHART} sourceRef.namespace")
        + _below("chartRef", _REFERENCE)
        + _below("postRenderers.kustomize", f"{_IMAGES} {_PATCHES}")
        + _below("valuesFrom", "kind literal name optional targetPath valuesKey"),
        """chart.metadata chart.spec.interval chart.spec.reconcileStrategy chart.spec.verify
        dependsOn driftDetection healthCheckExprs interval maxHistory persistentClient rollback
        serviceAccountName storageNamespace suspend test timeout uninstall waitStrategy"""
        + _below("install", f"{_HELM_ACTION} replace skipCRDs")
        + _below("upgrade", f"{_HELM_ACTION} chartNameChangeStrategy cleanupOnFail force"),
    ),
    "GitRepository": Fields(
        "url ignore sparseCheckout" + _below("ref", "branch commit name semver tag"),
        f"{_ACCESS} proxySecretRef serviceAccountName verify",
    ),
    "HelmChart": Fields(_CHART, "interval reconcileStrategy suspend verify"),
    "HelmRepository": Fields(
        "url", f"{_ACCESS} accessFrom certSecretRef insecure passCredentials type"
    ),
    "OCIRepository": Fields(
        "url ref.semver ref.tag",
        f"{_ACCESS} certSecretRef insecure layerSelector proxySecretRef serviceAccountName verify",
    ),
    "ArtifactGenerator": Fields(
        "artifacts.name"
        + _below("artifacts.copy", "exclude from strategy to")
        + _below("sources", "alias kind name namespace"),
        "artifacts.originRevision artifacts.revision commonMetadata",
    ),
    "kustomization": Fields(
        """apiVersion kind bases buildMetadata commonAnnotations commonLabels components
        configMapGenerator configurations crds generatorOptions generators imageTags images labels
        namePrefix nameSuffix namespace openapi patches patchesJson6902 patchesStrategicMerge
        replacements replicas resources secretGenerator sortOptions transformers validators vars
        helmGlobals.chartHome"""
        + _below(
            "helmCharts",
            """additionalValuesFiles apiVersions kubeVersion name namespace releaseName repo
            skipHooks valuesFile valuesInline valuesMerge version""",
        ),
        "metadata helmGlobals.configHome" + _below("helmCharts", "debug includeCRDs skipTests"),
    ),
}
"""The known fields by kind. "kustomization" in lower case is the file kustomization.yaml.

The paths of a Kubernetes object begin below its `spec`. A field that is passed on to kustomize
counts as read.
"""


@cache
def _paths(kind: str) -> tuple[frozenset[str], frozenset[str]]:
    """Return the paths that the table lists for a kind, and all their parents."""
    listed = frozenset(" ".join(FIELDS.get(kind, ())).split())
    parents = (path[:end] for path in listed for end, char in enumerate(path) if char == ".")
    return listed, frozenset(parents)


def key_as_in_table(kind: str, key: Any) -> str:
    """Return a top-level key as the table spells it, since kustomize ignores the case of keys.

    A key that the table lacks is returned unchanged.
    """
    return _spellings(kind).get(str(key).casefold(), str(key))


@cache
def _spellings(kind: str) -> dict[str, str]:
    """Return each known path of a kind, by its case-folded form."""
    return {path.casefold(): path for paths in _paths(kind) for path in paths}


def unlisted_fields(kind: str, value: Any, start: str = "") -> Iterator[str]:
    """Yield the paths of the fields that are set in `value`, and that the table lacks.

    `start` is the path of `value` itself, with a final dot. An empty or false field is not set.
    """
    listed, parents = _paths(kind)
    items = value if isinstance(value, list) else [value]
    for item in items:
        if not isinstance(item, dict):
            continue
        for key, child in item.items():
            path = f"{start}{key}"
            # Even an empty generator has an effect: `clusters: {}` selects all clusters.
            is_set = child not in (None, "", [], {}, False) or start.endswith("generators.")
            if path in parents:
                yield from unlisted_fields(kind, child, f"{path}.")
            elif path not in listed and is_set:
                yield path


def require_known_fields(kind: str, value: Any, owner: str = "") -> None:
    """Raise OutOfReachError if `value`, a spec or a kustomization, sets a field that is not known.

    `owner` names the object in the message. Without it, the message says "its field".
    """
    paths = list(dict.fromkeys(unlisted_fields(kind, value)))
    if not paths:
        return
    fields = f"{inflect(len(paths), 'field', 'fields')} {join_names(paths)}"
    subject = f"the {fields} of {owner}" if owner else f"its {fields}"
    why = printable(f"{subject} {inflect(len(paths), 'is', 'are')} not read")
    otherwise = EXPAND_IT_YOURSELF if kind == "ApplicationSet" else RENDER_IT_YOURSELF
    raise OutOfReachError(why, f"correct the field if it is mistyped, or {otherwise}")
