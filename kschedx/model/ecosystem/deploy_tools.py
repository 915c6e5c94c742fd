"""Tools that apply manifests (Helm, Argo CD, Flux): how to detect them and how they behave.

What a change of manifests does to a cluster depends on the tool: whether it deletes the objects
that are gone, runs hooks, or recreates an object whose update is refused. Each `DeployTool` lists
these traits. An "option" (`ToolOption`) is an annotation or label with which one object changes the
tool's behaviour, such as `helm.sh/resource-policy: keep`.

Upstream: Helm pkg/kube/client.go (v4.2.0); Argo CD's gitops-engine pkg/sync; the documentation of
Flux's Kustomization and HelmRelease, and fluxcd/pkg ssa.
"""

from collections.abc import Collection
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import Object
from kschedx.model.ecosystem import tool_options as options
from kschedx.model.ecosystem.tool_options import ToolOption

RELEASE_NAME: Final = "meta.helm.sh/release-name"
INSTANCE: Final = "app.kubernetes.io/instance"
TRACKING_ID: Final = "argocd.argoproj.io/tracking-id"
"""The annotation with which Argo CD marks its objects: "application:group/Kind:namespace/name"."""
ARGO_CD_INSTANCE: Final = "argocd.argoproj.io/instance"
"""The tracking label of Argo CD before 3.0, as its Helm chart configures it."""
RELEASE_NAMESPACE: Final = "meta.helm.sh/release-namespace"
FLUX_RECONCILE: Final = options.FLUX_NO_RECONCILE.key
FLUX_APPLY: Final = options.FLUX_IGNORE.key
_FLUX_IGNORES: Final = (options.FLUX_NO_RECONCILE, options.FLUX_IGNORE)
ADD_ON_MODE: Final = "addonmanager.kubernetes.io/mode"
"""The label of the objects that Kubernetes' add-on manager applies."""
EKS_MANAGER: Final = "eks"
"""The field manager name that EKS writes into managedFields of its add-ons' objects."""


class HookOptions(Record):
    """The options that make an object a hook, and say when it is deleted and when it runs."""

    events: ToolOption
    deletion: ToolOption
    order: ToolOption


_HELM_HOOKS: Final = HookOptions(
    options.HELM_HOOK, options.HELM_HOOK_DELETION, options.HELM_HOOK_WEIGHT
)
ARGO_CD_HOOKS: Final = HookOptions(
    options.ARGO_CD_HOOK, options.ARGO_CD_HOOK_DELETION, options.ARGO_CD_WAVE
)
_HELM_HOOKS_IN_ARGO_CD: Final = HookOptions(
    options.ARGO_CD_HELM_HOOK, options.ARGO_CD_HELM_HOOK_DELETION, options.HELM_HOOK_WEIGHT
)


class DeployTool(Record):
    """A tool that applies manifests, such as Helm, Argo CD or Flux."""

    code: str
    """The tool's identifier in saved snapshots, such as "argo-cd"."""
    name: str
    tracking_key: str = ""
    """Key of the annotation or label that the tool puts on every object that it deploys.

    It is used to detect the tool. For Helm, the label `managed-by: Helm` is unsuitable, because
    charts set it even if another tool deploys them.
    """
    field_manager: str = ""
    """The tool's manager name in managedFields."""
    labels: tuple[tuple[str, str], ...] = ()
    """The labels that the tool adds to every object with the same value."""
    other_marks: tuple[str, ...] = ()
    """Keys of the further labels and annotations that the tool adds, beside `tracking_key`."""
    remembers_releases: bool = False
    """Whether the tool remembers its previous release, as Helm does.

    Such a tool removes the fields and objects that the new release no longer has. Other tools
    delete objects only if they are configured to prune.
    """
    stops_at_conflicts: str = ""
    """The name of the tool's server-side apply, if that fails on a conflict; else empty.

    A conflict is a change to a field that another field manager owns. The user can avoid the
    failure by forcing conflicts.
    """
    resets_replicas: str = ""
    """A clause on when the tool overwrites an autoscaler's replicas, if not at each apply."""
    ignored_fields: str = ""
    """The setting of an application that lists the fields which the tool does not apply."""
    hooks: tuple[HookOptions, ...] = ()
    """The kinds of hooks that the tool runs, in order of precedence."""
    keep_options: tuple[ToolOption, ...] = ()
    """Options that stop the tool from pruning an object. The first is the one to advise."""
    prune_last_option: ToolOption | None = None
    """Option that only delays the pruning until the other objects are healthy."""
    ignore_options: tuple[ToolOption, ...] = ()
    """Options with which the tool leaves an object alone, in the manifest or on the object."""
    create_only_option: ToolOption | None = None
    """Option of a manifest that the tool applies only if the object does not exist."""
    replace_option: ToolOption | None = None
    """Option that makes the tool replace the live object, instead of merging changes into it."""
    force_option: ToolOption | None = None
    """Option that makes the tool delete and recreate an object if its update is rejected.

    If the object also has the `replace_option`, it is always recreated.
    """
    server_side_option: ToolOption | None = None
    """Option that makes the tool apply an object server-side, and force conflicts."""

    @property
    def marks(self) -> tuple[str, ...]:
        """The keys of all labels and annotations with which the tool marks its objects."""
        return self.tracking_key, *self.other_marks


HELM: Final = DeployTool(
    "helm",
    "Helm",
    tracking_key=RELEASE_NAME,
    field_manager="helm",
    labels=(("app.kubernetes.io/managed-by", "Helm"),),
    other_marks=(RELEASE_NAMESPACE,),
    remembers_releases=True,
    stops_at_conflicts="helm upgrade",
    hooks=(_HELM_HOOKS,),
    keep_options=(options.HELM_KEEP,),
)
FLUX_RELEASE: Final = replace(
    HELM,
    code="flux-helm",
    name="Flux",
    tracking_key="helm.toolkit.fluxcd.io/name",
    field_manager="helm-controller",
    other_marks=(*HELM.marks, "helm.toolkit.fluxcd.io/namespace"),
    stops_at_conflicts="",
)
"""Flux when it installs a chart for a HelmRelease."""
FLUX: Final = DeployTool(
    "flux-kustomize",
    "Flux",
    tracking_key="kustomize.toolkit.fluxcd.io/name",
    field_manager="kustomize-controller",
    other_marks=("kustomize.toolkit.fluxcd.io/namespace",),
    resets_replicas="Flux does so again at every reconciliation, unless spec.ignore has the field",
    ignored_fields="spec.ignore",
    keep_options=(options.FLUX_NO_PRUNE, *_FLUX_IGNORES),
    ignore_options=_FLUX_IGNORES,
    create_only_option=options.FLUX_CREATE_ONLY,
    force_option=options.FLUX_FORCE,
)
"""Flux when it applies a Kustomization."""
ARGO_CD: Final = DeployTool(
    "argo-cd",
    "Argo CD",
    tracking_key=TRACKING_ID,
    field_manager="argocd-controller",
    other_marks=(ARGO_CD_INSTANCE,),
    resets_replicas=(
        "Argo CD does so at every sync, unless ignoreDifferences has the field and "
        "RespectIgnoreDifferences is true"
    ),
    ignored_fields="ignoreDifferences",
    hooks=(ARGO_CD_HOOKS, _HELM_HOOKS_IN_ARGO_CD),
    keep_options=(options.ARGO_CD_NO_PRUNE, options.ARGO_CD_CONFIRM_PRUNE),
    prune_last_option=options.ARGO_CD_PRUNE_LAST,
    replace_option=options.ARGO_CD_REPLACE,
    force_option=options.ARGO_CD_FORCE,
    server_side_option=options.ARGO_CD_SERVER_SIDE,
)
ARGO_CD_DELETION: Final = replace(
    ARGO_CD,
    keep_options=(
        options.ARGO_CD_NO_DELETE,
        options.ARGO_CD_CONFIRM_DELETE,
        options.ARGO_CD_HELM_KEEP,
    ),
    prune_last_option=None,
)
"""Argo CD when it deletes a whole Application, which the options for pruning do not stop."""
DEPLOY_TOOLS: Final = (FLUX_RELEASE, FLUX, ARGO_CD, HELM)
"""Known deploy tools, in the order in which detection tries them.

Flux comes before Helm, because Flux also sets Helm's annotations.
"""
UNKNOWN_TOOL: Final = DeployTool(
    "",
    "your tool",
    stops_at_conflicts="a server-side apply",
    hooks=(ARGO_CD_HOOKS, _HELM_HOOKS),
    keep_options=tuple(option for tool in DEPLOY_TOOLS for option in tool.keep_options),
    prune_last_option=ARGO_CD.prune_last_option,
    ignore_options=FLUX.ignore_options,
    create_only_option=FLUX.create_only_option,
    replace_option=ARGO_CD.replace_option,
    force_option=ARGO_CD.force_option,
    server_side_option=ARGO_CD.server_side_option,
)
"""Fallback for an undetected tool, such as kubectl. It honours the annotations of all others."""
KUBECTL: Final = DeployTool(
    "kubectl", "kubectl", field_manager="kubectl", stops_at_conflicts="kubectl apply --server-side"
)
"""kubectl, when a script calls it. `deploy_tool_of` never detects it from an object."""
FORCE_OPTIONS: Final = (options.ARGO_CD_FORCE, options.ARGO_CD_REPLACE, options.FLUX_FORCE)
"""The options with which a tool replaces or recreates an object, instead of patching it."""
_SAVED_OPTIONS: Final = (
    *UNKNOWN_TOOL.keep_options,
    *ARGO_CD_DELETION.keep_options,
    *FORCE_OPTIONS,
    options.ARGO_CD_PRUNE_LAST,
    options.HELM_KEEP_AT_UNINSTALL,
)
"""The options that a saved snapshot records for each object."""


def deploy_tool_of(item: Object, managers: Collection[str]) -> DeployTool:
    """Return the tool that deployed an object, or else `UNKNOWN_TOOL`.

    `managers` are the names in the object's managedFields.
    """
    marks = {**item.metadata.labels, **item.metadata.annotations}
    # Controllers copy Argo CD's tracking ID to other objects. It counts only on the one it names.
    if not _tracking_id_names(marks.get(TRACKING_ID, ""), item):
        marks.pop(TRACKING_ID, None)
    for tool in DEPLOY_TOOLS:
        if tool.tracking_key in marks or tool.field_manager in managers:
            return tool
    # Argo CD's older tracking label names no object, so it does not count where it may be a copy.
    may_be_copy = item.metadata.controller is not None or TRACKING_ID in item.metadata.annotations
    return ARGO_CD if ARGO_CD_INSTANCE in marks and not may_be_copy else UNKNOWN_TOOL


def _tracking_id_names(tracking_id: str, item: Object) -> bool:
    """Return whether a tracking ID of Argo CD has this object's kind, namespace and name."""
    application_and_kind, _, key = tracking_id.rpartition(":")
    if not item.namespace:
        # The ID of a cluster-scoped object has the application's namespace, so ignore that part.
        key = f"/{key.partition('/')[2]}"
    has_kind = application_and_kind.endswith(f"/{item.kind_name.partition('.')[0]}")
    return has_kind and key == f"{item.namespace}/{item.name}"


# Flux has two labels for each of its kinds, whose keys end in "/name" and "/namespace".
MARK_LABELS: Final = (
    ADD_ON_MODE,
    ARGO_CD_INSTANCE,
    FLUX_APPLY,
    FLUX_RECONCILE,
    *(
        key
        for tool in (FLUX_RELEASE, FLUX)
        for key in (tool.tracking_key, f"{tool.tracking_key}space")
    ),
)
"""Keys of the labels that show that Flux, Argo CD or the add-on manager manages an object.

A redacted snapshot keeps these keys.
"""
MARK_WORDS: Final = ("Ignore", "IfNotPresent", "Merge", "Reconcile", "disabled")
"""Label values with a fixed meaning to Flux or the add-on manager, such as "Reconcile".

They are not user-chosen names, so a redacted snapshot keeps them.
"""


def release_of(manifest: Object, stored: Object | None) -> str:
    """Return the name of the Helm release that a manifest probably belongs to.

    `stored` is the existing version of the object in the cluster, if any. The name then comes from
    its release annotation. For a new object, the name comes from the manifest's
    `app.kubernetes.io/instance` label, which most charts set.
    """
    if stored is not None:
        return stored.metadata.annotations.get(RELEASE_NAME, "")
    return manifest.metadata.labels.get(INSTANCE, "")


def saved_options(item: Object) -> tuple[str, ...]:
    """Return the codes of an object's options for pruning and forcing, which snapshots record."""
    marks = item.metadata.labels.keys() | item.metadata.annotations.keys()
    candidates = (option for option in _SAVED_OPTIONS if option.key in marks)
    return tuple(
        sorted({option.code for option in candidates if option.is_enabled_in(item.metadata)})
    )
