"""What each deploy tool does with a change that kubectl makes to one of its objects.

A fix made with `kubectl patch` may not last if Helm, Argo CD or Flux manages the object. So the
advice says where to make the change, and what becomes of a patch: "change it in Argo CD application
shop, which undoes a patch at once". An "application" is the unit that a tool deploys, such as a
Helm release or a Flux Kustomization.

Upstream: Argo CD's "Automated Sync Policy"; Flux's HelmRelease, "Drift detection"; Kubernetes'
cluster/addons/addon-manager/kube-addons.sh, which runs kubectl apply.
"""

from collections.abc import Callable
from typing import Any, Final

from kschedx.base.record import Record
from kschedx.model.ecosystem.deploy_tools import ARGO_CD, FLUX, FLUX_RELEASE, HELM


class DriftRule(Record, kw_only=True):
    """Whether one deploy tool undoes a patch, and the words that tell the user so."""

    noun: str
    """The tool's word for an application, such as "Helm release"."""
    where_to_change: str
    """The advice on where to make the change instead. "{}" stands for the application."""
    undoes: str = ""
    """The text that follows `where_to_change` if the tool undoes a patch."""
    keeps: str = ""
    """The text that follows `where_to_change` if the tool leaves a patch alone for now."""
    unknown: str = ""
    """The text after `where_to_change` if it is not known what the tool does with a patch."""
    undoes_by_default: bool | None = None
    """Whether to assume that the tool undoes a patch if the application is not found.

    None means that nothing can be assumed.
    """
    kind: str = ""
    """The custom kind of an application, with its API group; empty if the tool has none."""
    read: Callable[[Any], bool | None] | None = None
    """Tells from an application's spec whether patches are undone. It returns None if unclear."""
    controller: str = ""
    """The suffix of the name of the workload that undoes patches, such as "helm-controller"."""
    keeps_new_fields: bool = False
    """Whether the tool leaves a patched field alone if the manifest does not set that field."""


def _self_heals(spec: Any) -> bool | None:
    """Return whether an Argo CD Application undoes patches; None if it exempts some fields."""
    automated = (spec.get("syncPolicy") or {}).get("automated") or {}
    heals = automated.get("selfHeal") is True and automated.get("enabled") is not False
    return None if heals and spec.get("ignoreDifferences") else heals


def _corrects_drift(spec: Any) -> bool | None:
    """Return whether a Flux HelmRelease undoes patches; None if it exempts some fields."""
    detection = spec.get("driftDetection") or {}
    corrects = detection.get("mode") == "enabled" and spec.get("suspend") is not True
    return None if corrects and detection.get("ignore") else corrects


_UNTIL_UPGRADE: Final = ". A patch lasts until its next upgrade"
_AT_INTERVAL: Final = ", which undoes a patch at its next interval"
DRIFT_RULES: Final = frozendict() | {
    HELM.code: DriftRule(noun="Helm release", where_to_change="change the values of {}"),
    FLUX_RELEASE.code: DriftRule(
        noun="Flux HelmRelease",
        where_to_change="change the values of {}",
        undoes=_AT_INTERVAL,
        keeps=_UNTIL_UPGRADE,
        unknown=", whose drift detection may undo a patch",
        kind="HelmRelease.helm.toolkit.fluxcd.io",
        read=_corrects_drift,
        controller="helm-controller",
    ),
    FLUX.code: DriftRule(
        noun="Flux Kustomization",
        where_to_change="change it in {}",
        undoes=_AT_INTERVAL,
        keeps=". It is suspended, so a patch lasts until it is resumed",
        undoes_by_default=True,
        kind="Kustomization.kustomize.toolkit.fluxcd.io",
        read=lambda spec: spec.get("suspend") is not True,
        controller="kustomize-controller",
    ),
    ARGO_CD.code: DriftRule(
        noun="Argo CD application",
        where_to_change="change it in {}",
        undoes=", which undoes a patch at once",
        keeps=". A patch lasts until its next sync",
        unknown=", whose self-heal may undo a patch",
        kind="Application.argoproj.io",
        read=_self_heals,
        controller="argocd-application-controller",
        keeps_new_fields=True,
    ),
}
"""The rule of each tool, by `DeployTool.code`. The texts for Helm are in `ON_CONFLICT`."""
ON_NEW_FIELD: Final = ". The patch lasts too, as the source does not set this field"
"""The text after `where_to_change` if a patch only adds a field that the tool leaves alone."""
ON_REMOVAL: Final = ". After only a patch, the next helm upgrade puts the field back"
"""The text after `where_to_change` if a patch only removes a field from an object of Helm."""
ON_CONFLICT: Final = frozendict() | {
    True: ". After a patch, helm upgrade may fail unless it has --force-conflicts",
    None: ". After only a patch, the next helm upgrade may undo it or fail",
    False: ". After only a patch, the next helm upgrade may undo it",
}
"""The text that follows `where_to_change` for other patches of Helm's objects.

The key is whether Helm applies server-side; None stands for unknown. The texts say "may", because
Helm restores only the fields that the chart sets, and the stored object does not show which those
are. It has defaults as well, and the chart may set a field that it lacks to an empty value.
"""


def undoes_patches(kind: str, value: Any) -> bool | None:
    """Return whether an application undoes patches. `value` is its whole object, as in JSON.

    Return None if `kind` is no tool's kind of application, or if the spec leaves it unclear.
    """
    read = next((rule.read for rule in DRIFT_RULES.values() if rule.kind == kind), None)
    try:
        return read(value["spec"]) if read else None
    except AttributeError, KeyError:  # the spec is missing or malformed
        return None
