"""Raises a doubt if the input does not show whether a written object exists already.

The simulation then creates the object. If it does exist, the server may refuse the update, or its
pods may be replaced in a rollout that nobody has simulated. So this is a doubt for any kind, unless
`_is_waived` knows that no earlier state could make the change worse.
"""

from collections.abc import Iterator
from typing import Final

from kschedx.base.nested_values import value_at
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.scenarios.missing_input import how_to_save_rows, how_to_settle_rows, shown_kind
from kschedx.changes.verdicts.origin import ABOUT_UNREAD, RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.core import ConfigMap, Namespace, Service, ServiceAccount
from kschedx.model.api.horizontal_autoscaler import HorizontalPodAutoscaler
from kschedx.model.api.policy import LimitRange, PodDisruptionBudget, ResourceQuota
from kschedx.model.api.vertical_autoscaler import VerticalPodAutoscaler
from kschedx.model.api.workloads.job import CronJob
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.coverage import Gap, Unknown
from kschedx.model.snapshot.kinds import BY_NAME
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Refused, Write

_JUDGED_AS_A_WHOLE: Final = frozenset(
    kind.kind_name
    for kind in (
        CronJob,
        HorizontalPodAutoscaler,
        LimitRange,
        Namespace,
        PodDisruptionBudget,
        ResourceQuota,
        ServiceAccount,
        VerticalPodAutoscaler,
    )
)
"""The kinds of which any field may change, and of which a new object is tested at least as hard."""


def detect(change: ChangeResult) -> Iterator[Doubt]:
    """Yield a doubt for each written object whose earlier state is unknown."""
    as_read = change.before.before_changes or change.before
    unknown_by_name = {
        write.name: unknown
        for write in change.writes
        if (unknown := write.before.unknown) and not _is_waived(write, unknown)
    }
    for name, unknown in unknown_by_name.items():
        yield _doubt(name, unknown, as_read)


def _is_waived(write: Write, unknown: Unknown) -> bool:
    """Return whether the verdict on a write holds whatever the object was before."""
    kind = write.name.kind
    if isinstance(write, Refused) or unknown.reason is Gap.OTHER_NAMESPACE:
        return True  # the refusal, or the doubt about that namespace, says all
    if kind not in BY_NAME or kind == ConfigMap.kind_name:
        return True  # the earlier content of such an object is an assumption
    if not BY_NAME[kind].is_read_from_cluster:
        return True  # such a resource of an operator is compared with its running pods
    if kind == Service.kind_name:
        return not _may_redirect(write)
    return kind in _JUDGED_AS_A_WHOLE and not unknown.reason.was_asked_in_vain


def _may_redirect(write: Write) -> bool:
    """Return whether a write of a Service may set the fields that choose its endpoints."""
    changes_spec = any(change.path[:1] == ("spec",) for change in write.changes)
    return changes_spec or bool(value_at(write.after.document, "spec"))


def _doubt(name: ObjectName, unknown: Unknown, as_read: Snapshot) -> Doubt:
    kind = shown_kind(unknown.kind)
    if unknown.reason is Gap.OWNER_LEFT_OUT:
        effect = "exists, but its update is not simulated"
        why = f"the input has objects that it owns, but lacks the {kind} itself"
        rows = how_to_save_rows(as_read, unknown.kind)
    else:
        is_service = unknown.kind == Service.kind_name
        effect = "may lose its endpoints" if is_service else "may exist already, with other values"
        verb = "could be listed" if unknown.reason.was_asked_in_vain else "were read"
        why = f"no {kind} objects {verb}"
        rows = how_to_settle_rows(as_read, unknown.kind)
    # `check` reports the objects with the same cause together.
    about = ABOUT_UNREAD + unknown.kind
    origin = RiskOrigin(name, f"{name} {effect}", why, rows, about=about, cause=(why, effect))
    has_pods = issubclass(BY_NAME[unknown.kind].type, Workload)
    return Doubt.of(origin, DoubtCode.NOT_READ, is_about_outcome=has_pods, details=(unknown.kind,))
