"""Finds the release, application or add-on that deploys an object, and what a patch would do.

A fix by `kubectl patch` does not last if Argo CD, Flux or the next `helm upgrade` puts the old
value back. So a suggested fix also says where to make the change, for example: "change the values
of Helm release loki. After only a patch, the next helm upgrade may undo it".
"""

from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.meta import Object
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.workloads.ownership import pods_of
from kschedx.model.ecosystem.deploy_tools import (
    ADD_ON_MODE,
    ARGO_CD,
    ARGO_CD_INSTANCE,
    FLUX,
    HELM,
    INSTANCE,
    RELEASE_NAMESPACE,
    UNKNOWN_TOOL,
    DeployTool,
    deploy_tool_of,
)
from kschedx.model.ecosystem.drift import (
    DRIFT_RULES,
    ON_CONFLICT,
    ON_NEW_FIELD,
    ON_REMOVAL,
    DriftRule,
)
from kschedx.model.ecosystem.tool_options import FLUX_MERGE
from kschedx.model.snapshot.admission.field_owners import applying_tool
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.model.snapshot.admission.field_owners import deployer_of, field_owners
lazy from kschedx.model.snapshot.admission.object_options import ObjectOptions


class ManagedBy(Record):
    """The Helm release, GitOps application or cloud add-on that manages an object."""

    name: str
    """The kind and name for use in a sentence, such as "Helm release loki"."""
    place: str
    """Where to change the object, such as "change the values of Helm release loki"."""
    on_patch: str
    """The text after `where_to_change`, with its leading punctuation: what happens to a patch."""
    may_revert_patches: bool = True
    """Whether a `kubectl patch` of the object may be reverted automatically, as Flux does."""
    is_helm: bool = False
    """Whether people deploy the object with the helm command."""
    keeps_other_fields: bool = False
    """Whether the tool reverts only the fields that its manifest sets."""
    is_policy_unknown: bool = False
    """Whether the input does not show if the tool is set to revert patches."""


_ADD_ON: Final = ManagedBy(
    "the add-on manager",
    "change a setting of your cloud",
    ", as the add-on manager may undo a change by kubectl",
    keeps_other_fields=True,
)
_EKS_ADD_ON: Final = ManagedBy(
    "its EKS add-on",
    "change the configuration values of its EKS add-on",
    ", whose next update may undo a change by kubectl",
    may_revert_patches=False,
)


def managed_by(item: Object, snapshot: Snapshot, *, only: str = "") -> ManagedBy | None:
    """Return what deploys the object; None if nothing shows that a tool does.

    `only` is "add" if the patch in question only sets fields that the object lacks, and "remove" if
    it only removes fields.
    """
    deployer = deployer_of(item, snapshot)
    tool = applying_tool(deployer)
    # Kubernetes' add-on manager keeps applying the objects with this label.
    if item.metadata.labels.get(ADD_ON_MODE) == "Reconcile":
        return _ADD_ON
    if deployer.eks_add_on:
        return _EKS_ADD_ON
    options = ObjectOptions(snapshot, item, manifest=item)
    # An option on the object can tell the tool to ignore the object, or only to create it.
    if tool is UNKNOWN_TOOL or options.has(*tool.ignore_options, tool.create_only_option):
        return None
    rule = DRIFT_RULES[tool.code]  # how the tool treats manual changes, with the texts about it
    namespace, name = _find_application(item, tool)
    display_name = name if namespace in ("", item.namespace) else f"{namespace}/{name}"
    source = f"{rule.noun} {display_name}" if name else f"its {rule.noun}"
    place = rule.where_to_change.format(source)

    # Some tools leave a field alone if their manifest does not set it.
    keeps_other_fields = rule.keeps_new_fields or (tool is FLUX and options.has(FLUX_MERGE))
    if only == "add" and keeps_other_fields:
        return ManagedBy(source, place, ON_NEW_FIELD, may_revert_patches=False)
    if tool is HELM:  # Helm has no controller, so a patch lasts until the next upgrade.
        # With server-side apply, a patch can make that upgrade fail. None means that it is unknown.
        server_side = field_owners(item, snapshot).server_side
        on_patch = ON_REMOVAL if only == "remove" else ON_CONFLICT[server_side]
        return ManagedBy(source, place, on_patch, may_revert_patches=False, is_helm=True)
    if _is_controller_down(rule, snapshot):
        on_patch = f" first. {tool.name} is down, so patch it too"
        return ManagedBy(source, place, on_patch, may_revert_patches=False)
    undoes_patches = _undoes_patches(rule, namespace, name, snapshot)
    on_patch = {True: rule.undoes, False: rule.keeps, None: rule.unknown}[undoes_patches]
    return ManagedBy(
        source,
        place,
        on_patch,
        may_revert_patches=undoes_patches
        is not False,  # if it is unknown, the patch may be reverted
        keeps_other_fields=keeps_other_fields,
        is_policy_unknown=undoes_patches is None,
    )


def _find_application(item: Object, tool: DeployTool) -> tuple[str, str]:
    """Return (namespace, name) of the release or application that deploys the object.

    They are read from the labels and annotations that `tool` has set. Each is "" if unknown.
    """
    marks = {**item.metadata.labels, **item.metadata.annotations}
    name = marks.get(tool.tracking_key, "")
    if tool is not ARGO_CD:
        # Flux has a label that ends with "/name", and one that ends with "/namespace".
        namespace_key = RELEASE_NAMESPACE if tool is HELM else f"{tool.tracking_key}space"
        return marks.get(namespace_key, ""), name
    # Before 3.0, Argo CD marked its objects with a label instead of the tracking ID.
    if not name or deploy_tool_of(item, ()) is not ARGO_CD:
        name = marks.get(ARGO_CD_INSTANCE) or marks.get(INSTANCE, "")
    # A tracking ID begins with "application:" or "namespace_application:".
    application = name.partition(":")[0]
    namespace, _, name = application.rpartition("_")
    return namespace, name


def _undoes_patches(rule: DriftRule, namespace: str, name: str, snapshot: Snapshot) -> bool | None:
    """Return whether the application `name` undoes patches by itself; None if that is unknown.

    The application's own object decides, if the snapshot has exactly one that matches. Otherwise
    the tool's default applies.
    """
    settings = [
        application.undoes_patches
        for application in snapshot.all(OtherObject).values()
        if application.name == f"{rule.kind}/{name}" and namespace in ("", application.namespace)
    ]
    return settings[0] if len(settings) == 1 else rule.undoes_by_default


def _is_controller_down(rule: DriftRule, snapshot: Snapshot) -> bool:
    """Return whether the tool's controller has pods in this cluster, and none is Ready."""
    workloads = (*snapshot.all(Deployment).values(), *snapshot.all(StatefulSet).values())
    controllers = (workload for workload in workloads if workload.name.endswith(rule.controller))
    pods = [pod for controller in controllers for pod in pods_of(snapshot, controller)]
    return bool(pods) and not any(pod.ready for pod in pods)
