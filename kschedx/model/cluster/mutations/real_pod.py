"""RealPod: a pod that a dry run has returned, which shows what admission does to its like."""

from kschedx.model.api.meta import Struct
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.cluster.mutations.example import mutation_of
from kschedx.model.cluster.mutations.mutation import Mutation
from kschedx.model.snapshot.admission.admit import Admission
from kschedx.model.snapshot.admission.unread_fields import REAL_POD
from kschedx.model.snapshot.snapshot import decode_annotation


class RealPod(Struct, frozen=True):
    """The value of the annotation `REAL_POD`."""

    template: PodTemplate
    """The template that was asked about. An option may change it afterwards."""
    pod: Pod


def real_mutation(pod: Pod, admission: Admission) -> Mutation | None:
    """Return what the webhooks do to a new pod; None if no dry run has shown it."""
    if REAL_POD not in pod.metadata.annotations:
        return None
    real = decode_annotation(pod, REAL_POD, RealPod)
    return mutation_of(real.pod, real.template, admission) if real else None
