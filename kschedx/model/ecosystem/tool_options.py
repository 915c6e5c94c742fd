"""The annotations and labels that steer Helm, Argo CD, Flux and Reloader, and how each is parsed.

To predict what a deployment does, kschedx must read them exactly as the tool does. For example,
Helm keeps an object with `helm.sh/resource-policy: Keep` at an uninstall, where it ignores the
case, but deletes it at an upgrade, where it does not. So each `ToolOption` has a `Syntax`, and the
places in which the tool looks. The comments name the upstream source of each option.
"""

from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.meta import ObjectMeta

SYNC_OPTIONS: Final = "argocd.argoproj.io/sync-options"
_TRUE_VALUES: Final = ("1", "t", "T", "true", "True", "TRUE")
"""The values that Go's strconv.ParseBool parses as true."""


class Syntax(Record):
    """The way in which a tool parses an option's value. By default, it must match exactly."""

    name: str
    """The name of the syntax. It is a part of `ToolOption.code`, and so of saved snapshots."""
    in_labels: bool = False
    """Whether the tool accepts the option as a label too, and not only as an annotation."""
    is_list: bool = False
    """Whether the value is a list that is separated by commas."""
    strips_spaces: bool = False
    ignores_case: bool = False
    is_boolean: bool = False

    def split_values(self, text: str) -> list[str]:
        """Split a value into its items, normalized for comparison, and drop the empty ones.

        A boolean gives ["true"] or nothing.
        """
        if self.is_boolean:
            return ["true"] if text in _TRUE_VALUES else []
        if self.ignores_case:
            text = text.lower()
        items = text.split(",") if self.is_list else [text]
        if self.strips_spaces:
            items = [item.strip() for item in items]
        return [item for item in items if item]


class ToolOption(Record):
    """An annotation or label with which an object tells a tool how to treat it."""

    key: str
    enabling_value: str
    """The value that turns the option on; empty if the value is data, such as a list of names."""
    syntax: Syntax
    places: tuple[str, ...]
    """Where the tool looks for the option: some of `MANIFEST`, `LIVE` and `TEMPLATE`."""

    def __str__(self) -> str:
        return f"{self.key}={self.enabling_value}"

    @property
    def code(self) -> str:
        """The option's identifier in saved snapshots."""
        return f"{self.syntax.name}:{self}"

    def values_in(self, metadata: ObjectMeta) -> list[str]:
        """Return the parsed items of the value that `metadata` has under this option's key."""
        label = metadata.labels.get(self.key, "") if self.syntax.in_labels else ""
        return self.syntax.split_values(
            metadata.annotations.get(self.key, "")
        ) + self.syntax.split_values(label)

    def is_enabled_in(self, metadata: ObjectMeta) -> bool:
        """Return whether the metadata turns the option on."""
        return self.syntax.split_values(self.enabling_value)[0] in self.values_in(metadata)

    def is_inherited(self, metadata: ObjectMeta) -> bool:
        """Return whether only the object's Application or Kustomization states the option."""
        return self.enabling_value in metadata.facts.inherited_options


_EXACT: Final = Syntax("exact")
_BOOLEAN: Final = Syntax("boolean", is_boolean=True)
_LOOSE: Final = Syntax("loose", strips_spaces=True, ignores_case=True)
_LIST: Final = Syntax("list", is_list=True, strips_spaces=True)
_LOOSE_LIST: Final = Syntax("loose-list", is_list=True, strips_spaces=True, ignores_case=True)
_OR_LABEL: Final = Syntax("or-label", in_labels=True, ignores_case=True)

# The places in which a tool can look for an option.
MANIFEST: Final = "manifest"
LIVE: Final = "live object"
TEMPLATE: Final = "pod template"

# Helm, pkg/kube/client.go, for an upgrade or a rollback.
HELM_KEEP: Final = ToolOption("helm.sh/resource-policy", "keep", _EXACT, (LIVE,))
# Helm, pkg/action/resource_policy.go.
HELM_KEEP_AT_UNINSTALL: Final = ToolOption(HELM_KEEP.key, "keep", _LOOSE, (MANIFEST,))
# Helm, pkg/release/v1/util/manifest_sorter.go.
HELM_HOOK: Final = ToolOption("helm.sh/hook", "", _LOOSE_LIST, (MANIFEST,))
HELM_HOOK_DELETION: Final = ToolOption("helm.sh/hook-delete-policy", "", _LOOSE_LIST, (MANIFEST,))
HELM_HOOK_WEIGHT: Final = ToolOption("helm.sh/hook-weight", "", _EXACT, (MANIFEST,))

# Argo CD splits its lists in gitops-engine/pkg/sync/resource/annotations.go.
# It reads these options in gitops-engine/pkg/sync/sync_context.go.
ARGO_CD_NO_PRUNE: Final = ToolOption(SYNC_OPTIONS, "Prune=false", _LIST, (LIVE,))
ARGO_CD_CONFIRM_PRUNE: Final = ToolOption(SYNC_OPTIONS, "Prune=confirm", _LIST, (LIVE,))
ARGO_CD_PRUNE_LAST: Final = ToolOption(SYNC_OPTIONS, "PruneLast=true", _LIST, (LIVE,))
ARGO_CD_SERVER_SIDE: Final = ToolOption(SYNC_OPTIONS, "ServerSideApply=true", _LIST, (MANIFEST,))
# The same file. The live object counts since 3.4 (argo-cd#26110).
ARGO_CD_REPLACE: Final = ToolOption(SYNC_OPTIONS, "Replace=true", _LIST, (MANIFEST, LIVE))
ARGO_CD_FORCE: Final = ToolOption(SYNC_OPTIONS, "Force=true", _LIST, (MANIFEST, LIVE))
# controller/appcontroller.go. Helm's "keep" prevents only this deletion with the Application,
# and not pruning (argo-cd#17819).
ARGO_CD_NO_DELETE: Final = ToolOption(SYNC_OPTIONS, "Delete=false", _LIST, (LIVE,))
ARGO_CD_CONFIRM_DELETE: Final = ToolOption(SYNC_OPTIONS, "Delete=confirm", _LIST, (LIVE,))
ARGO_CD_HELM_KEEP: Final = ToolOption(HELM_KEEP.key, "keep", _LIST, (LIVE,))
# gitops-engine/pkg/sync/hook, and its folder helm.
ARGO_CD_HOOK: Final = ToolOption("argocd.argoproj.io/hook", "", _LIST, (MANIFEST,))
ARGO_CD_HOOK_DELETION: Final = ToolOption(
    f"{ARGO_CD_HOOK.key}-delete-policy", "", _LIST, (MANIFEST,)
)
ARGO_CD_WAVE: Final = ToolOption("argocd.argoproj.io/sync-wave", "", _EXACT, (MANIFEST,))
ARGO_CD_HELM_HOOK: Final = ToolOption(HELM_HOOK.key, "", _LIST, (MANIFEST,))
ARGO_CD_HELM_HOOK_DELETION: Final = ToolOption(HELM_HOOK_DELETION.key, "", _LIST, (MANIFEST,))

# Flux compares the values of labels and annotations in fluxcd/pkg ssa/utils/meta.go.
_FLUX: Final = "kustomize.toolkit.fluxcd.io"
# ssa/manager_apply.go.
FLUX_NO_RECONCILE: Final = ToolOption(f"{_FLUX}/reconcile", "disabled", _OR_LABEL, (MANIFEST, LIVE))
FLUX_IGNORE: Final = ToolOption(f"{_FLUX}/ssa", "Ignore", _OR_LABEL, (MANIFEST, LIVE))
FLUX_CREATE_ONLY: Final = ToolOption(f"{_FLUX}/ssa", "IfNotPresent", _OR_LABEL, (MANIFEST,))
FLUX_FORCE: Final = ToolOption(f"{_FLUX}/force", "enabled", _OR_LABEL, (MANIFEST, LIVE))
# kustomize-controller, KustomizationReconciler.
FLUX_MERGE: Final = ToolOption(f"{_FLUX}/ssa", "Merge", _OR_LABEL, (MANIFEST, LIVE))
FLUX_NO_PRUNE: Final = ToolOption(f"{_FLUX}/prune", "disabled", _OR_LABEL, (LIVE,))

# Reloader, pkg/common/common.go, ShouldReload. The first two are on the ConfigMap or Secret.
_RELOADER: Final = "reloader.stakater.com"
RELOADER_IGNORE: Final = ToolOption(f"{_RELOADER}/ignore", "true", _EXACT, (LIVE,))
RELOADER_MATCH: Final = ToolOption(f"{_RELOADER}/match", "true", _EXACT, (LIVE,))
RELOADER_SEARCH: Final = ToolOption(f"{_RELOADER}/search", "true", _EXACT, (LIVE, TEMPLATE))
RELOADER_AUTO: Final = ToolOption(f"{_RELOADER}/auto", "true", _BOOLEAN, (LIVE, TEMPLATE))
RELOADER_AUTO_FOR: Final = frozendict() | {
    "ConfigMap": ToolOption(f"configmap.{_RELOADER}/auto", "true", _BOOLEAN, (LIVE, TEMPLATE)),
    "Secret": ToolOption(f"secret.{_RELOADER}/auto", "true", _BOOLEAN, (LIVE, TEMPLATE)),
}
RELOADER_PATTERNS: Final = frozendict() | {
    "ConfigMap": ToolOption(f"configmap.{_RELOADER}/reload", "", _LIST, (LIVE, TEMPLATE)),
    "Secret": ToolOption(f"secret.{_RELOADER}/reload", "", _LIST, (LIVE, TEMPLATE)),
}
# The same file, checkIfResourceIsExcluded.
RELOADER_EXCLUDED: Final = frozendict() | {
    "ConfigMap": ToolOption(f"configmaps.exclude.{_RELOADER}/reload", "", _LIST, (LIVE,)),
    "Secret": ToolOption(f"secrets.exclude.{_RELOADER}/reload", "", _LIST, (LIVE,)),
}
