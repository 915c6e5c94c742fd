"""Finds the release, application or add-on that deploys an object, and what a patch would do."""

from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.meta import Object
from kschedx.model.api.other_object import OtherObject
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.api.workloads.statefulset import StatefulSet
from kschedx.model.cluster.ownership import pods_of
from kschedx.model.ecosystem.deploy_tools import (
    ADD_ON_MODE,
    ARGO_CD,
    ARGO_CD_INSTANCE,
    FLUX,
    HELM,
    INSTANCE,
    RELEASE_NAMESPACE,
    UNKNOWN,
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
from kschedx.model.snapshot.snapshot import Snapshot


class ManagedBy(Record):
    """The Helm release, GitOps application or cloud add-on that manages an object."""

    name: str
    """The kind and name for use in a sentence, such as "Helm release loki"."""
    place: str
    """Where to change the object, such as "change the values of Helm release loki"."""
    on_patch: str
    """The words after `place` that say what becomes of a change by kubectl."""
    reverts: bool = True
    """Whether a `kubectl patch` of the object may be reverted automatically, as Flux does."""
    is_helm: bool = False
    """Whether people deploy it with the helm command."""
    keeps_other_fields: bool = False
    """Whether it reverts only the fields that its manifest sets."""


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
    reverts=False,
)


def managed_by(item: Object, snapshot: Snapshot, *, only: str = "") -> ManagedBy | None:
    """Return what deploys the object; None if nothing shows that a tool does.

    `only` is "add" if the patch in question only sets fields that the object lacks, and "remove" if
    it only removes fields.
    """
    from kschedx.model.snapshot.admission.field_owners import deployer_of, field_owners
    from kschedx.model.snapshot.admission.object_options import ObjectOptions

    owners = deployer_of(item, snapshot)
    tool = owners.deploy_tool
    if item.metadata.labels.get(ADD_ON_MODE) == "Reconcile":
        return _ADD_ON
    if owners.eks_add_on:
        return _EKS_ADD_ON
    options = ObjectOptions(snapshot, item, manifest=item)
    if tool is UNKNOWN or options.has(*tool.ignore, tool.create_only):
        return None
    rule = DRIFT_RULES[tool.code]
    (namespace, name) = _application(item, tool)
    shown = name if namespace in ("", item.namespace) else f"{namespace}/{name}"
    source = f"{rule.noun} {shown}" if name else f"its {rule.noun}"
    place = rule.place.format(source)
    merges = rule.keeps_new_fields or (tool is FLUX and options.has(FLUX_MERGE))
    if only == "add" and merges:
        return ManagedBy(source, place, ON_NEW_FIELD, reverts=False)
    if tool is HELM:
        server_side = field_owners(item, snapshot).server_side
        on_patch = ON_REMOVAL if only == "remove" else ON_CONFLICT[server_side]
        return ManagedBy(source, place, on_patch, reverts=False, is_helm=True)
    if _is_down(rule, snapshot):
        on_patch = f" first. {tool.name} is down, so patch it too"
        return ManagedBy(source, place, on_patch, reverts=False)
    undoes = _undoes_patches(rule, namespace, name, snapshot)
    on_patch = {True: rule.undoes, False: rule.keeps, None: rule.unknown}[undoes]
    return ManagedBy(
        source, place, on_patch, reverts=undoes is not False, keeps_other_fields=merges
    )


def _marks(item: Object) -> dict[str, str]:
    return {**item.metadata.labels, **item.metadata.annotations}


def _application(item: Object, tool: DeployTool) -> tuple[str, str]:
    """Return the namespace and the name of the object's application. Each is empty if unknown."""
    marks = _marks(item)
    name = marks.get(tool.mark, "")
    if tool is not ARGO_CD:
        return marks.get(RELEASE_NAMESPACE if tool is HELM else f"{tool.mark}space", ""), name
    if not name or deploy_tool_of(item, ()) is not ARGO_CD:  # before 3.0, its mark was a label
        name = marks.get(ARGO_CD_INSTANCE) or marks.get(INSTANCE, "")
    namespace, _, name = name.partition(":")[0].rpartition("_")
    return namespace, name


def _undoes_patches(rule: DriftRule, namespace: str, name: str, snapshot: Snapshot) -> bool | None:
    found = [
        other.undoes_patches
        for other in snapshot.all(OtherObject).values()
        if other.name == f"{rule.kind}/{name}" and namespace in ("", other.namespace)
    ]
    return found[0] if len(found) == 1 else rule.by_default


def _is_down(rule: DriftRule, snapshot: Snapshot) -> bool:
    """Return whether the tool's controller has pods in this cluster, and none is Ready."""
    workloads = *snapshot.all(Deployment).values(), *snapshot.all(StatefulSet).values()
    own = (item for item in workloads if item.name.endswith(rule.controller))
    pods = [pod for item in own for pod in pods_of(snapshot, item)]
    return bool(pods) and not any(pod.ready for pod in pods)
