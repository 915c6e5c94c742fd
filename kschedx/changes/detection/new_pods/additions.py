"""Reports what is assumed, or not known, about the changes that admission makes to new pods.

An "addition" is something that a pod gets beyond its template, such as a sidecar that a webhook
injects. kschedx does not run webhooks, so it has to infer additions. They affect whether a pod
fits, so `kschedx check` tells the user which ones it has only assumed.
"""

from collections.abc import Iterable, Iterator
from itertools import product
from typing import Final, NamedTuple

from kschedx.base.words import format_count, join_few_names
from kschedx.changes.deploy.manifests.simulated import SimulatedApply
from kschedx.changes.deploy.target import SAME
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.model.api.core import Namespace
from kschedx.model.api.webhooks import MutatingAdmissionPolicy
from kschedx.model.cluster.mutations.addition import describe_additions
from kschedx.model.cluster.mutations.new_pod import next_pod_of
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.admission.admit import Admission

_MAX_ASSUMPTIONS: Final = 3
"""The number of assumptions that get a note of their own. Further ones are only counted."""


class AssumedAddition(NamedTuple):
    """Something that admission is assumed to add to the pods of a workload, such as a sidecar."""

    clause: str
    """The assumption, in words that can follow "the check assumes that"."""
    workload: ObjectName


def assumed_additions(
    applied: SimulatedApply, origins: Iterable[RiskOrigin]
) -> Iterator[AssumedAddition]:
    """Yield the additions that are only assumed for the pods of new and changed workloads.

    `origins` are the problems that are reported. A workload is left out if the report of its
    problem states the assumptions already.
    """
    already_stated = {origin.object for origin in origins if origin.states_assumptions}
    admission = Admission(applied.with_non_workloads, applied.control_plane.server)
    for target in applied.targets:
        if target.difference == SAME or target.shown_name in already_stated:
            continue
        for clause in describe_additions([next_pod_of(target.item, admission)], assumed=True):
            yield AssumedAddition(clause, target.shown_name)


def notes_on_additions(additions: Iterable[AssumedAddition]) -> Iterator[str]:
    """Yield one note for each assumed addition, with all workloads that get it."""
    workloads_by_clause: dict[str, list[str]] = {}
    for clause, workload in dict.fromkeys(additions):
        workloads_by_clause.setdefault(clause, []).append(str(workload))
    for clause, names in list(workloads_by_clause.items())[:_MAX_ASSUMPTIONS]:
        yield f"for {join_few_names(names)}, the check assumes that {clause}"
    if (more := len(workloads_by_clause) - _MAX_ASSUMPTIONS) > 0:
        yield f"it makes {format_count(more, 'more assumption')} of this kind"


def new_policies_by_workload(applied: SimulatedApply) -> dict[ObjectName, str]:
    """Return, by workload, the name of a new MutatingAdmissionPolicy that may change its pods.

    Only new policies count, because running pods show the effect of the existing ones.
    """
    written = applied.plan.manifests.applied_objects.all(MutatingAdmissionPolicy)
    existing = applied.before.all(MutatingAdmissionPolicy)
    # `webhooks` gives a policy's match rules in the same form as those of a webhook.
    matchers = [
        hook for key, policy in written.items() if key not in existing for hook in policy.webhooks
    ]
    policies: dict[ObjectName, str] = {}
    for matcher, target in product(matchers, applied.targets):
        namespace = applied.with_non_workloads.get(Namespace, target.item.namespace)
        if matcher.matches_new_pods and matcher.selects(namespace, target.template.metadata.labels):
            policies.setdefault(target.shown_name, matcher.name)
    return policies
