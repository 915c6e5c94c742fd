"""Finds the rollbacks that cannot be checked, whether the user plans them or a fix advises them."""

from collections.abc import Iterable, Iterator

from kschedx.changes.scenarios.missing_input import SAVE_AGAIN
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.rollbacks import (
    has_ready_pod,
    restored_revision,
    revision_named,
)
from kschedx.model.snapshot.admission.requirements import requirements_of
from kschedx.model.snapshot.snapshot import Snapshot


def rollback_doubts(workloads: Iterable[Workload], cluster: Snapshot) -> Iterator[Doubt]:
    """Yield a doubt for each rollback to a revision of which an older snapshot has too little.

    `workloads` are as a change leaves them, and `cluster` is as it was before. A Ready pod of that
    revision shows that whatever its pods need is there.
    """
    for workload in workloads:
        revision = revision_named(restored_revision(workload), workload, cluster)
        if revision is None:
            continue
        is_known = requirements_of(revision, cluster) is not None
        if not (is_known or has_ready_pod(revision, workload, cluster)):
            name = ObjectName.of(workload)
            headline = (
                f"the input does not show which ServiceAccount, ConfigMaps and Secrets "
                f"the earlier revision of {name} needs"
            )
            origin = RiskOrigin(name, headline, rows=(SAVE_AGAIN,), about="rollback")
            yield Doubt.of(origin, DoubtCode.NOT_READ)
