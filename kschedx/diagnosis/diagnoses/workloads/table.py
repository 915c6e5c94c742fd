"""The diagnoses of a workload or any other object, in the order in which they are tried.

When the user asks about an object such as a Deployment, the first class whose `recognize` method
returns a result gives the answer. So a specific problem must come before a general one. The last
class, `NoPendingPod`, always applies.
"""

from typing import Final

from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
from kschedx.diagnosis.diagnoses.workloads import (
    daemons,
    dead_nodes,
    denials,
    recovery,
    refusals,
    states,
)

WORKLOAD_DIAGNOSES: Final[tuple[type[Diagnosis], ...]] = (
    recovery.RecoversByItself,
    refusals.NamespaceTerminating,
    refusals.WebhookFails,
    denials.WebhookDenies,
    denials.PolicyDenies,
    refusals.PriorityClassMissing,
    refusals.RuntimeClassMissing,
    refusals.ServiceAccountMissing,
    refusals.PodSecurityViolated,
    refusals.NoSecurityPolicy,
    refusals.NoSecurityConstraint,
    refusals.ResourcesInvalid,
    refusals.LimitRangeViolated,
    refusals.QuotaExceeded,
    states.PodNameTaken,
    refusals.RefusalNotRead,
    refusals.CreationRefused,
    states.Suspended,
    daemons.SelectsNoNode,
    states.ControllerSilent,
    refusals.RefusalEnded,
    states.JobsPileUp,
    dead_nodes.HeldByDeadNode,
    states.WaitsForOldPod,
    states.WaitsInOrder,
    states.PodsMissing,
    dead_nodes.PodsOnDeadNode,
    states.PodsNotReady,
    states.RolloutHeld,
    states.WantsNoPods,
    states.HasPendingPods,
    states.NoPendingPod,
)
