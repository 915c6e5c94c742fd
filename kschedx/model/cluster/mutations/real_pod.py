"""Reads what webhooks do to a workload's pods from the result of a server-side dry run.

With `--dry-run=server`, kschedx asks the real API server for the pod that a template would give.
The answer is kept in an annotation of the template, which the simulated pods inherit.
"""

from kschedx.model.api.meta import Struct
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.cluster.mutations.example import mutation_of
from kschedx.model.cluster.mutations.mutation import Mutation
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.unread_fields import REAL_POD_ANNOTATION
from kschedx.model.snapshot.snapshot import decode_annotation


class RealPod(Struct, frozen=True):
    """A dry run's question and answer, as the annotation `REAL_POD_ANNOTATION` has them."""

    template: PodTemplate
    """The template that was sent. A command-line option may change the workload's afterwards."""
    pod: Pod
    """The pod that the API server has returned."""


def mutation_from_dry_run(pod: Pod, admission: Admission) -> Mutation | None:
    """Return what the webhooks do to a new pod; None if no dry run has shown it."""
    if REAL_POD_ANNOTATION not in pod.metadata.annotations:
        return None
    dry_run = decode_annotation(pod, REAL_POD_ANNOTATION, RealPod)
    return mutation_of(dry_run.pod, dry_run.template, admission) if dry_run else None
