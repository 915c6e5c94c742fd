"""Tools that apply manifests (Helm, Argo CD, Flux): how to detect them and how they behave.

Upstream: Helm pkg/kube/client.go (v4.2.0); Argo CD's gitops-engine pkg/sync; the documentation of
Flux's Kustomization and HelmRelease, and fluxcd/pkg ssa.
"""

from collections.abc import Collection
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.model.api.meta import Object

HELM_HOOK: Final = "helm.sh/hook"
ARGO_CD_HOOK: Final = "argocd.argoproj.io/hook"
RELEASE_NAME: Final = "meta.helm.sh/release-name"
INSTANCE: Final = "app.kubernetes.io/instance"
SYNC_OPTIONS: Final = "argocd.argoproj.io/sync-options"
TRACKING_ID: Final = "argocd.argoproj.io/tracking-id"
ARGO_CD_INSTANCE: Final = "argocd.argoproj.io/instance"
"""The tracking label of Argo CD before 3.0, as its Helm chart configures it."""
RELEASE_NAMESPACE: Final = "meta.helm.sh/release-namespace"
FLUX_RECONCILE: Final = "kustomize.toolkit.fluxcd.io/reconcile"
FLUX_APPLY: Final = "kustomize.toolkit.fluxcd.io/ssa"
_FLUX_IGNORES: Final = ((FLUX_RECONCILE, "disabled"), (FLUX_APPLY, "Ignore"))
ADD_ON_MODE: Final = "addonmanager.kubernetes.io/mode"
EKS_MANAGER: Final = "eks"
"""The field manager name that EKS writes into managedFields of its add-ons' objects."""

Option = tuple[str, str]
"""A setting for a deploy tool, written on an object as an annotation or label.

The pair holds the key and one word of the value, such as ("helm.sh/resource-policy", "keep").
"""


class DeployTool(Record):
    """A tool that applies manifests, such as Helm, Argo CD or Flux."""

    code: str
    """The tool's identifier in saved snapshots, such as "argo-cd"."""
    name: str
    mark: str = ""
    """Key of the annotation or label that the tool puts on every object that it deploys.

    It is used to detect the tool. For Helm, the label `managed-by: Helm` is unsuitable, because
    charts set it even if another tool deploys them.
    """
    manager: str = ""
    """The tool's manager name in managedFields."""
    labels: tuple[Option, ...] = ()
    """The labels that the tool adds to every object with the same value."""
    other_marks: tuple[str, ...] = ()
    """Keys of the further labels and annotations that it adds, beside `mark`."""
    keeps_releases: bool = False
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
    hooks: tuple[str, ...] = ()
    """Annotations that mark an object as a hook, in order of precedence."""
    keep: tuple[Option, ...] = ()
    """Options that stop the tool from pruning an object. The first is the one to advise."""
    prune_last: Option | None = None
    """Option that only delays the pruning until the other objects are healthy."""
    ignore: tuple[Option, ...] = ()
    """Options with which the tool leaves an object alone, in the manifest or on the object."""
    create_only: Option | None = None
    """Option of a manifest that the tool applies only if the object does not exist."""
    replace: Option | None = None
    """Option that makes the tool replace the live object, instead of merging changes into it."""
    force: Option | None = None
    """Option that makes the tool delete and recreate an object if its update is rejected.

    If the object also has the `replace` option, it is always recreated.
    """
    server_side: Option | None = None
    """Option that makes the tool apply an object server-side, and force conflicts."""

    @property
    def marks(self) -> tuple[str, ...]:
        return self.mark, *self.other_marks


HELM: Final = DeployTool(
    "helm",
    "Helm",
    mark=RELEASE_NAME,
    manager="helm",
    labels=(("app.kubernetes.io/managed-by", "Helm"),),
    other_marks=(RELEASE_NAMESPACE,),
    keeps_releases=True,
    stops_at_conflicts="helm upgrade",
    hooks=(HELM_HOOK,),
    keep=(("helm.sh/resource-policy", "keep"),),
)
FLUX_RELEASE: Final = replace(
    HELM,
    code="flux-helm",
    name="Flux",
    mark="helm.toolkit.fluxcd.io/name",
    manager="helm-controller",
    other_marks=(*HELM.marks, "helm.toolkit.fluxcd.io/namespace"),
    stops_at_conflicts="",
)
FLUX: Final = DeployTool(
    "flux-kustomize",
    "Flux",
    mark="kustomize.toolkit.fluxcd.io/name",
    manager="kustomize-controller",
    other_marks=("kustomize.toolkit.fluxcd.io/namespace",),
    resets_replicas="Flux does so again at every reconciliation, unless spec.ignore has the field",
    ignored_fields="spec.ignore",
    keep=(("kustomize.toolkit.fluxcd.io/prune", "disabled"), *_FLUX_IGNORES),
    ignore=_FLUX_IGNORES,
    create_only=(FLUX_APPLY, "IfNotPresent"),
    force=("kustomize.toolkit.fluxcd.io/force", "enabled"),
)
ARGO_CD: Final = DeployTool(
    "argo-cd",
    "Argo CD",
    mark=TRACKING_ID,
    manager="argocd-controller",
    other_marks=(ARGO_CD_INSTANCE,),
    resets_replicas=(
        "Argo CD does so at every sync, unless ignoreDifferences has the field and "
        "RespectIgnoreDifferences is true"
    ),
    ignored_fields="ignoreDifferences",
    hooks=(ARGO_CD_HOOK, HELM_HOOK),
    # Upstream: docs/user-guide/sync-options.md. Helm's keep stops no pruning (argo-cd#17819).
    keep=((SYNC_OPTIONS, "Prune=false"), (SYNC_OPTIONS, "Prune=confirm")),
    prune_last=(SYNC_OPTIONS, "PruneLast=true"),
    replace=(SYNC_OPTIONS, "Replace=true"),
    force=(SYNC_OPTIONS, "Force=true"),
    server_side=(SYNC_OPTIONS, "ServerSideApply=true"),
)
ARGO_CD_DELETION: Final = replace(
    ARGO_CD,
    keep=((SYNC_OPTIONS, "Delete=false"), (SYNC_OPTIONS, "Delete=confirm"), *HELM.keep),
    prune_last=None,
)
"""Argo CD when it deletes a whole Application, which the options for pruning do not stop."""
DEPLOY_TOOLS: Final = (FLUX_RELEASE, FLUX, ARGO_CD, HELM)
"""Known deploy tools, in the order in which detection tries them.

Flux comes before Helm, because Flux also sets Helm's annotations.
"""
UNKNOWN: Final = DeployTool(
    "",
    "your tool",
    stops_at_conflicts="a server-side apply",
    hooks=ARGO_CD.hooks,
    keep=tuple(option for each in DEPLOY_TOOLS for option in each.keep),
    prune_last=ARGO_CD.prune_last,
    ignore=FLUX.ignore,
    create_only=FLUX.create_only,
    replace=ARGO_CD.replace,
    force=ARGO_CD.force,
    server_side=ARGO_CD.server_side,
)
"""Fallback for an undetected tool, such as kubectl. It honours the annotations of all others."""
KUBECTL: Final = DeployTool(
    "kubectl", "kubectl", manager="kubectl", stops_at_conflicts="kubectl apply --server-side"
)
"""kubectl in a script. No object shows that it is used."""


def deploy_tool_of(item: Object, managers: Collection[str]) -> DeployTool:
    """Detect the tool that deployed an object. `managers` are the names in its managedFields."""
    marks = {**item.metadata.labels, **item.metadata.annotations}
    # Controllers copy a tracking id to other objects: it counts only on the one that it names.
    # That of a cluster-scoped object has the application's namespace.
    kind, _, key = marks.get(TRACKING_ID, "").rpartition(":")
    named = key if item.namespace else f"/{key.partition('/')[2]}"
    is_kind = kind.endswith(f"/{item.kind_name.partition('.')[0]}")
    if not is_kind or named != f"{item.namespace}/{item.name}":
        marks.pop(TRACKING_ID, None)
    matching = (each for each in DEPLOY_TOOLS if each.mark in marks or each.manager in managers)
    is_copy = item.metadata.controller is not None or TRACKING_ID in item.metadata.annotations
    return next(matching, ARGO_CD if ARGO_CD_INSTANCE in marks and not is_copy else UNKNOWN)


MARK_LABELS: Final = (
    ADD_ON_MODE,
    ARGO_CD_INSTANCE,
    FLUX_APPLY,
    FLUX_RECONCILE,
    *(key for tool in (FLUX_RELEASE, FLUX) for key in (tool.mark, f"{tool.mark}space")),
)
"""Keys of the labels that show that Flux, Argo CD or the add-on manager manages an object.

A redacted snapshot keeps these keys.
"""
MARK_WORDS: Final = ("Ignore", "IfNotPresent", "Reconcile", "disabled")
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


def words_of(item: Object, key: str) -> tuple[str, ...]:
    """Split the value of an annotation or label at its commas."""
    text = item.metadata.annotations.get(key) or item.metadata.labels.get(key, "")
    return tuple(word for part in text.split(",") if (word := part.strip()))


def has_option(item: Object, *options: Option | None) -> bool:
    """Return whether the object's annotations or labels set any of these options."""
    return any(
        word.lower() in map(str.lower, words_of(item, key)) for key, word in filter(None, options)
    )
