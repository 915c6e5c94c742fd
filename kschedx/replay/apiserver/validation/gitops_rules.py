"""The table of what makes Argo CD or Flux refuse one of their own objects as a whole.

An Application with `path: /app` is stored, but Argo CD deploys nothing for it. A HelmRelease with
`interval: 1d` is not even stored, because its CRD has a pattern for that field. Each row of `RULES`
names its source, and says which of the two happens. The names and types of the fields are in
`model/api/gitops_fields.tsv`.

Upstream: argo-cd 3.6.0, kustomize-controller 1.9.4 and helm-controller 1.6.3.
Differences: a rule that depends on a controller's options is left out, and one that depends on
other objects is a `Conflict`. Expressions in CEL are not compiled.
"""

import re
from collections.abc import Iterator, Mapping
from posixpath import normpath
from typing import Final

from kschedx.base.nested_values import has_any_value, list_or_empty, value_at
from kschedx.base.record import Record, replace
from kschedx.input.files.gitops_objects import VARIABLE_NAME_RULE, is_variable_name
from kschedx.model.api.schema import Value
from kschedx.replay.apiserver.validation.formats import StringFormat
from kschedx.replay.apiserver.validation.rules import (
    Choice,
    Forbidden,
    Length,
    OneOf,
    RelationRule,
    Required,
    RuleViolation,
    TextRule,
    Unique,
    ValidationRule,
    values_at,
)


class GitOpsRules(Record):
    """One row of the table: the rules for some part of an object, and where they are from."""

    source: str
    """The upstream file and function that enforce the rules."""
    paths: tuple[str, ...]
    """The mappings to which the rules apply, such as "spec.sources.*"."""
    rules: tuple[ValidationRule, ...]
    is_of_controller: bool = False
    """Whether the API server stores the object, and only the tool's controller refuses it."""

    def problems(self, document: Value) -> Iterator[RuleViolation]:
        """Yield the violations in an object whose values have the right types, or are None."""
        places = (place for path in self.paths for place in values_at(document, path))
        for segments, part in places:
            if not isinstance(part, dict):
                continue
            for rule in self.rules:
                for violation in rule.violations(part):
                    yield replace(violation, segments=(*segments, *violation.segments))


class Present(ValidationRule):
    """The mapping at `path` must have some fields. As in a CRD, an empty value is enough."""

    path: str
    names: str
    """The names of the fields, separated by spaces."""

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        for name in self.names.split():
            for segments, field_value in values_at(value, f"{self.path}.{name}".lstrip(".")):
                if field_value is None:
                    yield RuleViolation(segments, "is required", is_missing_field=True)


def _format(description: str, pattern: str) -> StringFormat:
    return StringFormat(description, lambda text: re.fullmatch(pattern, text))


_DURATION: Final = _format(
    "a duration in ms, s, m or h, such as 10m or 1h30m", r"([0-9]+(\.[0-9]+)?(ms|s|m|h))+"
)
_VALUES_KEY: Final = _format("letters, digits, -, _ and .", r"[-._a-zA-Z0-9]+")
_TARGET_PATH: Final = _format(
    "a path in the values, such as a.b[0].c", r"([-a-zA-Z0-9_.\\/]|\[[0-9]{1,5}\])+"
)
_REF_NAME: Final = _format("letters, digits, - and _", r"[-a-zA-Z0-9_]+")


def _durations(paths: str) -> Iterator[ValidationRule]:
    return (TextRule(path, _DURATION, may_be_empty=False) for path in paths.split())


def _names(maximum: int, paths: str) -> Iterator[ValidationRule]:
    """Yield the rules for strings that must have between 1 and `maximum` characters."""
    for path in paths.split():
        yield TextRule(path, StringFormat("", bool), may_be_empty=False)
        yield Length(path, maximum)


def _choice(path: str, words: str) -> ValidationRule:
    return Choice(path, tuple(words.split()))


# The checks of Argo CD's controller that concern several fields.

_KUSTOMIZE_SWITCHES: Final = (
    "commonAnnotationsEnvsubst",
    "forceCommonAnnotations",
    "forceCommonLabels",
    "labelIncludeTemplates",
    "labelWithoutSelector",
)
"""The options that do not select kustomize: ApplicationSourceKustomize.IsZero passes over them."""


def _has_one_tool(source: Value) -> Iterator[RuleViolation]:
    """Require options for at most one tool. Argo CD first removes empty ones, except `plugin`."""
    if not (source.get("path") or source.get("chart")):  # nothing is rendered for it
        return
    tools = []
    for tool in ("kustomize", "helm", "directory"):
        options = source.get(tool) or {}
        if any(has_any_value(options[key]) for key in options if key not in _KUSTOMIZE_SWITCHES):
            tools.append(tool)
    if source.get("plugin") is not None:
        tools.append("plugin")
    if len(tools) > 1:
        yield RuleViolation((tools[1],), f"is not allowed beside {tools[0]}")


def _has_path_in_repository(source: Value) -> Iterator[RuleViolation]:
    path = source.get("path")
    if not path or source.get("chart"):  # the path of a chart from a registry is ignored
        return
    # No `judged_value` is given, because a variable later in the path changes nothing about its
    # start.
    if path.startswith("/"):
        yield RuleViolation(("path",), "must not begin with /: it is relative to the repository")
    elif normpath(path).partition("/")[0] == "..":
        yield RuleViolation(("path",), "must not lead out of the repository", path)


def _has_known_refs(spec: Value) -> Iterator[RuleViolation]:
    """Require that a file of values such as $values/a.yaml names a source that is no chart."""
    by_ref = {source.get("ref"): source for source in list_or_empty(spec.get("sources")) if source}
    for segments, file in values_at(spec, "sources.*.helm.valueFiles.*"):
        source = spec["sources"][segments[1]]
        if not (file and file.startswith("$") and (source.get("path") or source.get("chart"))):
            continue
        ref = file.partition("/")[0]
        named = by_ref.get(ref[1:])
        if named is None:
            why = "begins with $, but no source has that ref"
            yield RuleViolation(segments, why, (ref, *by_ref))
        elif named.get("chart"):
            yield RuleViolation(
                segments, "refers to a source with a chart, which cannot be read", ref
            )


def _has_valid_variable_names(variables: Value) -> Iterator[RuleViolation]:
    for name in map(str, variables):
        if not is_variable_name(name):
            yield RuleViolation((name,), f"is no valid variable: {VARIABLE_NAME_RULE}", name)


_GENERATOR_KINDS: Final = """list clusters git scmProvider clusterDecisionResource pullRequest
    matrix merge plugin"""


def _has_enough_generators(generator: Value) -> Iterator[RuleViolation]:
    in_matrix = value_at(generator, "matrix.generators")
    if in_matrix is not None and len(in_matrix) != 2:  # noqa: PLR2004
        yield RuleViolation(("matrix", "generators"), "must have exactly two items")
    in_merge = value_at(generator, "merge.generators")
    if in_merge is not None and len(in_merge) <= 1:
        yield RuleViolation(("merge", "generators"), "must have at least two items")


class _ForSingleSource(ValidationRule):
    """A rule for `source`, which Argo CD ignores beside `sources` or `sourceHydrator`."""

    rule: ValidationRule

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        source = value.get("source")
        if source is None or value.get("sources") or value.get("sourceHydrator"):
            return
        for violation in self.rule.violations(source):
            yield replace(violation, segments=("source", *violation.segments))


class _AnyOf(ValidationRule):
    """At least one of several fields must be set."""

    names: tuple[str, ...]

    def _problems(self, value: Value) -> Iterator[RuleViolation]:
        if not any(value.get(name) for name in self.names):
            *others, last = self.names
            yield RuleViolation((), f"needs {', '.join(others)} or {last}", is_missing_field=True)


def _of_controller(source: str, paths: tuple[str, ...], *rules: ValidationRule) -> GitOpsRules:
    return GitOpsRules(source, paths, rules, is_of_controller=True)


def _of_each_source(source: str, *rules: ValidationRule) -> tuple[GitOpsRules, ...]:
    """Return the rows that apply a controller's rules to each source that an Application uses."""
    return (
        _of_controller(source, ("spec",), *map(_ForSingleSource, rules)),
        _of_controller(source, ("spec.sources.*",), *rules),
    )


def _application_crd(source: str, *specs: str) -> tuple[GitOpsRules, ...]:
    """Return the rows of the CRD for the spec of an Application, which is at the paths `specs`."""
    sources = tuple(f"{spec}.{field}" for spec in specs for field in ("source", "sources.*"))
    in_spec = (
        Present("", "destination project"),
        Present("ignoreDifferences.*", "kind"),
        Present("info.*", "name value"),
        Present("sourceHydrator", "drySource syncSource"),
        Present("sourceHydrator.drySource", "path repoURL targetRevision"),
        Present("sourceHydrator.hydrateTo", "targetBranch"),
        Present("sourceHydrator.syncSource", "path targetBranch"),
    )
    in_source = (
        Present("", "repoURL"),
        Present("directory.jsonnet.extVars.*", "name value"),
        Present("directory.jsonnet.tlas.*", "name value"),
        Present("kustomize.replicas.*", "count name"),
        Present("plugin.env.*", "name value"),
    )
    return GitOpsRules(source, specs, in_spec), GitOpsRules(source, sources, in_source)


_SET_CRD: Final = "argo-cd manifests/crds/applicationset-crd.yaml"
_INNER_GENERATORS: Final = (
    "spec.generators.*.matrix.generators.*",
    "spec.generators.*.merge.generators.*",
)
_GENERATORS: Final = ("spec.generators.*", *_INNER_GENERATORS)
_TEMPLATES: Final = ("spec.template", "spec.generators.*.*.template")
_COMMON_TO_FLUX: Final = (
    Present("dependsOn.*", "name"),
    Present("healthCheckExprs.*", "apiVersion current"),
    Present("kubeConfig.*", "name"),
    *_durations("interval timeout"),
    *_names(63, "targetNamespace"),
)
_KUSTOMIZATION_CRD: Final = "kustomize-controller config/crd/bases"
_RELEASE_CRD: Final = "helm-controller config/crd/bases"

RULES: Final[Mapping[str, tuple[GitOpsRules, ...]]] = frozendict() | {
    "Application": (
        *_application_crd("argo-cd manifests/crds/application-crd.yaml", "spec"),
        _of_controller(
            "argo-cd util/argo/argo.go GetDestinationServer",
            ("spec.destination",),
            OneOf("server name"),
        ),
        _of_controller(
            "argo-cd util/argo/argo.go validateSourcePermissions",
            ("spec",),
            _AnyOf(("source", "sources", "sourceHydrator")),
            _ForSingleSource(_AnyOf(("path", "chart"))),
        ),
        _of_controller(
            "argo-cd util/argo/argo.go validateSourcePermissions",
            ("spec.sources.*",),
            _AnyOf(("path", "chart", "ref")),
        ),
        *_of_each_source(
            "argo-cd util/argo/argo.go validateSourcePermissions",
            Required("repoURL"),
            Required("targetRevision", when="chart"),
        ),
        _of_controller(
            "argo-cd util/argo/argo.go GetRefSources",
            ("spec",),
            TextRule("sources.*.ref", _REF_NAME),
            Unique("sources", "ref"),
        ),
        *_of_each_source(
            "argo-cd util/app/path/path.go Path", RelationRule(_has_path_in_repository)
        ),
        *_of_each_source(
            "argo-cd pkg/apis/application/v1alpha1/types.go ExplicitType",
            RelationRule(_has_one_tool),
        ),
        _of_controller(
            "argo-cd reposerver/repository/repository.go resolveReferencedSources",
            ("spec",),
            RelationRule(_has_known_refs),
        ),
    ),
    "ApplicationSet": (
        GitOpsRules(
            _SET_CRD,
            ("spec",),
            (
                Present("", "generators template"),
                _choice(
                    "syncPolicy.applicationsSync", "create-only create-update create-delete sync"
                ),
            ),
        ),
        GitOpsRules(_SET_CRD, _TEMPLATES, (Present("", "metadata spec"),)),
        *_application_crd(_SET_CRD, *(f"{template}.spec" for template in _TEMPLATES)),
        GitOpsRules(
            _SET_CRD,
            _GENERATORS,
            (
                Present("clusterDecisionResource", "configMapRef"),
                Present("clusters.selector.matchExpressions.*", "key operator"),
                Present("selector.matchExpressions.*", "key operator"),
                Present("git", "repoURL revision"),
                Present("git.directories.*", "path"),
                Present("git.files.*", "path"),
                Present("plugin", "configMapRef"),
                Present("plugin.configMapRef", "name"),
                Present("pullRequest.azuredevops", "organization project repo"),
                Present("pullRequest.bitbucket", "owner repo"),
                Present("pullRequest.bitbucketServer", "api project repo"),
                Present("pullRequest.gitea", "api owner repo"),
                Present("pullRequest.github", "owner repo"),
                Present("pullRequest.gitlab", "project"),
                Present("pullRequest.*.tokenRef", "key secretName"),
                Present("scmProvider.azureDevOps", "accessTokenRef organization teamProject"),
                Present("scmProvider.bitbucket", "appPasswordRef owner user"),
                Present("scmProvider.bitbucketServer", "api project"),
                Present("scmProvider.gitea", "api owner"),
                Present("scmProvider.github", "organization"),
                Present("scmProvider.gitlab", "group"),
                Present("scmProvider.*.tokenRef", "key secretName"),
            ),
        ),
        GitOpsRules(
            _SET_CRD,
            ("spec.generators.*",),
            (Present("matrix", "generators"), Present("merge", "generators mergeKeys")),
        ),
        _of_controller(
            "argo-cd applicationset/generators matrix.go and merge.go GenerateParams",
            ("spec.generators.*",),
            RelationRule(_has_enough_generators),
            Required("merge.mergeKeys"),
        ),
        _of_controller(
            "argo-cd applicationset/generators matrix.go and merge.go getParams",
            _INNER_GENERATORS,
            OneOf(_GENERATOR_KINDS, is_optional=True),
        ),
        _of_controller(
            "argo-cd applicationset/generators/git.go GenerateParams",
            tuple(f"{generator}.git" for generator in _GENERATORS),
            _AnyOf(("directories", "files")),
        ),
    ),
    "Kustomization": (
        GitOpsRules(
            _KUSTOMIZATION_CRD,
            ("spec",),
            (
                *_COMMON_TO_FLUX,
                Present("", "interval prune sourceRef"),
                Present("decryption", "provider"),
                Present("decryption.secretRef", "name"),
                Present("healthChecks.*", "kind name"),
                Present("ignore.*", "paths"),
                Present("images.*", "name"),
                Present("patches.*", "patch"),
                Present("postBuild.substituteFrom.*", "kind name"),
                Present("sourceRef", "kind name"),
                _choice("buildMetadata.*", "originAnnotations transformerAnnotations"),
                _choice("decryption.provider", "sops"),
                _choice("deletionPolicy", "MirrorPrune Delete WaitForTermination Orphan"),
                _choice("postBuild.substituteFrom.*.kind", "Secret ConfigMap"),
                _choice("postBuild.substituteStrategy", "WithVariables Always"),
                _choice("sourceRef.kind", "OCIRepository GitRepository Bucket ExternalArtifact"),
                *_durations("retryInterval"),
                *_names(200, "namePrefix nameSuffix"),
                *_names(253, "postBuild.substituteFrom.*.name"),
            ),
        ),
        GitOpsRules(_KUSTOMIZATION_CRD, ("spec.kubeConfig",), (OneOf("secretRef configMapRef"),)),
        _of_controller(
            "fluxcd/pkg kustomize/kustomize_varsub.go varSubstitution",
            ("spec.postBuild.substitute",),
            RelationRule(_has_valid_variable_names),
        ),
    ),
    "HelmRelease": (
        GitOpsRules(
            _RELEASE_CRD,
            ("spec",),
            (
                *_COMMON_TO_FLUX,
                OneOf("chart chartRef"),
                Present("", "interval"),
                Present("chart", "spec"),
                Present("chart.spec", "chart sourceRef"),
                Present("chart.spec.sourceRef", "kind name"),
                Present("chart.spec.verify.secretRef", "name"),
                Present("chartRef", "kind name"),
                Present("driftDetection.ignore.*", "paths"),
                Present("install.strategy", "name"),
                Present("postRenderers.*.kustomize.images.*", "name"),
                Present("postRenderers.*.kustomize.patches.*", "patch"),
                Present("test.filters.*", "name"),
                Present("upgrade.strategy", "name"),
                Present("valuesFrom.*", "kind name"),
                Present("waitStrategy", "name"),
                _choice("chart.spec.reconcileStrategy", "ChartVersion Revision"),
                _choice("chart.spec.sourceRef.kind", "HelmRepository GitRepository Bucket"),
                _choice("chart.spec.verify.provider", "cosign notation"),
                _choice("chartRef.kind", "OCIRepository HelmChart ExternalArtifact"),
                _choice("driftDetection.mode", "enabled warn disabled"),
                _choice("install.crds", "Skip Create CreateReplace"),
                _choice("install.strategy.name", "RemediateOnFailure RetryOnFailure"),
                _choice("postRenderStrategy", "nohooks combined separate"),
                _choice("rollback.serverSideApply", "enabled disabled auto"),
                _choice("uninstall.deletionPropagation", "background foreground orphan"),
                _choice("upgrade.chartNameChangeStrategy", "InPlaceUpdate Reinstall"),
                _choice("upgrade.crds", "Skip Create CreateReplace"),
                _choice("upgrade.remediation.strategy", "rollback uninstall"),
                _choice("upgrade.serverSideApply", "enabled disabled auto"),
                _choice("upgrade.strategy.name", "RemediateOnFailure RetryOnFailure"),
                _choice("valuesFrom.*.kind", "Secret ConfigMap"),
                _choice("waitStrategy.name", "poller legacy"),
                *_durations(
                    """chart.spec.interval install.timeout install.strategy.retryInterval
                    rollback.timeout test.timeout uninstall.timeout upgrade.timeout
                    upgrade.strategy.retryInterval"""
                ),
                *_names(53, "releaseName"),
                *_names(63, "chart.spec.sourceRef.namespace chartRef.namespace storageNamespace"),
                *_names(
                    253,
                    """chart.spec.sourceRef.name chartRef.name serviceAccountName
                    test.filters.*.name valuesFrom.*.name""",
                ),
                *_names(2048, "chart.spec.chart"),
                TextRule("valuesFrom.*.targetPath", _TARGET_PATH, may_be_empty=False),
                Length("valuesFrom.*.targetPath", 250),
                TextRule("valuesFrom.*.valuesKey", _VALUES_KEY, may_be_empty=False),
                Length("valuesFrom.*.valuesKey", 253),
            ),
        ),
        GitOpsRules(_RELEASE_CRD, ("spec.kubeConfig",), (OneOf("secretRef configMapRef"),)),
        GitOpsRules(
            _RELEASE_CRD,
            ("spec.install.strategy", "spec.upgrade.strategy"),
            (Forbidden("retryInterval", when="name=RemediateOnFailure"),),
        ),
    ),
}
"""The rules by kind. They hold for the API versions that `gitops_schema_of` knows."""
