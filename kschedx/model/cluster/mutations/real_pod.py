"""Reads what webhooks do to a workload's pods from the result of a server-side dry run.

With `--dry-run=server`, kschedx asks the real API server for the pod that a template would give.
The answer is kept in the facts of the template, which the simulated pods inherit.
"""

from kschedx.model.api.additions import real_pod_of
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.mutations.example import mutation_of
from kschedx.model.cluster.mutations.mutation import Mutation
from kschedx.model.snapshot.admission.admit import Admission


def mutation_from_dry_run(pod: Pod, admission: Admission) -> Mutation | None:
    """Return what the webhooks do to a new pod; None if no dry run has shown it."""
    dry_run = real_pod_of(pod)
    return mutation_of(dry_run.pod, dry_run.template, admission) if dry_run else None
