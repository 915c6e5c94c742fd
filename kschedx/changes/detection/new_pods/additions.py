"""What is assumed, or not known, about the changes that admission makes to new pods."""

from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

from kschedx.base.words import format_count, join_few_names
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import SAME
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.model.api.core import Namespace
from kschedx.model.api.webhooks import MutatingAdmissionPolicy
from kschedx.model.cluster.mutations.addition import assumptions_on
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.references import ObjectName
from kschedx.model.snapshot.admission.admit import Admission

_MAX_ASSUMPTIONS: Final = 3


class AssumedAddition(NamedTuple):
    """Something that admission is assumed to add to the pods of a workload, such as a sidecar."""

    clause: str
    workload: ObjectName


def assumed_additions(
    applied: SimulatedApply, origins: Iterable[RiskOrigin]
) -> Iterator[AssumedAddition]:
    """Yield each addition that no pod of the workload itself shows.

    The workloads whose `origins` state the assumptions are left out.
    """
    stated = {origin.object for origin in origins if origin.has_assumptions}
    admission = Admission(applied.with_non_workloads, applied.control_plane.server)
    for target in (t for t in applied.targets if t.change != SAME and t.shown not in stated):
        for clause in assumptions_on([next_pod_of(target.item, admission)], assumed=True):
            yield AssumedAddition(clause, target.shown)


def notes_on_additions(additions: Iterable[AssumedAddition]) -> Iterator[str]:
    """Yield one note for each assumed addition, with all workloads that get it."""
    workloads: dict[str, list[str]] = {}
    for clause, workload in dict.fromkeys(additions):
        workloads.setdefault(clause, []).append(str(workload))
    for clause, names in list(workloads.items())[:_MAX_ASSUMPTIONS]:
        yield f"for {join_few_names(names)}, the check assumes that {clause}"
    if (more := len(workloads) - _MAX_ASSUMPTIONS) > 0:
        yield f"it makes {format_count(more, 'more assumption')} of this kind"


def under_new_policies(applied: SimulatedApply) -> Iterator[tuple[ObjectName, str]]:
    """Yield the workloads whose pods a new MutatingAdmissionPolicy may change, with the reason.

    The running pods show the effect of the policies that the cluster has already.
    """
    policies = applied.plan.manifests.objects.all(MutatingAdmissionPolicy)
    known = applied.before.all(MutatingAdmissionPolicy)
    webhooks = [
        hook for key, item in policies.items() if key not in known for hook in item.webhooks
    ]
    for target in applied.targets if webhooks else ():
        namespace = applied.with_non_workloads.get(Namespace, target.item.namespace)
        labels = target.template.metadata.labels
        for hook in webhooks:
            if hook.sees_new_pods and hook.selects(namespace, labels):
                yield (
                    target.shown,
                    f"the new MutatingAdmissionPolicy {hook.name} may change its pods",
                )
                break
