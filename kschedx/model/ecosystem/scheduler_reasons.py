"""Translations into plain words of the reasons in the messages of kube-scheduler 1.11 to 1.38.

A Pending pod has a message such as "0/3 nodes are available: 3 node(s) were unschedulable".
`MEANINGS` explains each reason in it, here as "cordoned", and says where the user can look. A few
reasons of other schedulers, such as those about pod groups, are included.
"""

from typing import Final

from kschedx.model.ecosystem.scheduler_advice import BIND_TIMEOUT_REASON, CACHE_REASON

# What the user can inspect to learn more about a reason.
_LABELS: Final = "kubectl get nodes --show-labels"
_DESCRIBE: Final = "kubectl describe nodes"
_CLAIMS: Final = "kubectl get pvc,pv,storageclass -A"
_DEVICES: Final = "kubectl get resourceclaims,deviceclasses,resourceslices -A"
_PODS: Final = "kubectl get pods -A -o wide"
_TAINTS: Final = f"{_DESCRIBE} (Taints) and the pod's tolerations"
_ALLOCATED: Final = f"{_DESCRIBE} (Allocated resources) and the pod's requests"

MEANINGS: Final = (
    (
        r"Too many pods|Insufficient pods",
        "as many pods as the node may run",
        f"{_DESCRIBE} (Allocatable: pods)",
    ),
    (r"Insufficient (\S+)", r"not enough free \1", _ALLOCATED),
    (
        r"node\(s\) (?:were|had) (not ready|out of disk space|\w+ pressure|unavailable network)",
        r"\1",
        f"{_DESCRIBE} (Conditions)",
    ),
    (
        r"node\(s\) had (?:untolerated )?taint \{node.kubernetes.io/unschedulable: .*",
        "cordoned",
        "kubectl get nodes; kubectl uncordon allows new pods",
    ),
    (
        r"node\(s\) had (?:untolerated )?taints? \{(\S+?): (.+?)\}.*",
        r"taint \1=\2, which the pod does not tolerate",
        _TAINTS,
    ),
    (
        r"node\(s\) had (?:untolerated )?taints? \{(\S+?): \}.*",
        r"taint \1, which the pod does not tolerate",
        _TAINTS,
    ),
    (
        r"node\(s\) had untolerated taint\(s\)|node\(s\) had taints that the pod didn't tolerate"
        r"|PodToleratesNodeTaints",
        "a taint that the pod does not tolerate",
        _TAINTS,
    ),
    (r"node\(s\) were unschedulable", "cordoned", "kubectl get nodes"),
    (
        r"node\(s\) didn't match (?:Pod's )?node (?:selector|affinity(?:/selector)?)"
        r"|MatchNodeSelector",
        "excluded by the pod's nodeSelector or node affinity",
        _LABELS,
    ),
    (
        r"node\(s\) didn't match scheduler-enforced node affinity",
        "excluded by the node affinity in the scheduler's configuration",
        _LABELS,
    ),
    (
        r"node\(s\) didn't match (?:the requested node name|the requested hostname)",
        "not the node that the pod names",
        "the pod's spec.nodeName",
    ),
    (
        r"node\(s\) didn't satisfy plugin.*|node is filtered out by the prefilter result",
        "not one of the nodes that the pod may use",
        "the pod's node affinity: pods of a DaemonSet are tied to one node",
    ),
    (
        r"node\(s\) didn't match pod affinity/anti-affinity(?: rules)?|MatchInterPodAffinity",
        "excluded by the pod's affinity or anti-affinity to other pods",
        f"the pod's affinity; {_PODS}",
    ),
    (
        r"node\(s\) didn't match pod affinity rules",
        "none of the pods that it must run next to",
        f"the pod's affinity; {_PODS}",
    ),
    (
        r"node\(s\) didn't match pod anti-affinity rules",
        "the pod's anti-affinity excludes another pod there",
        f"the pod's anti-affinity; {_PODS}",
    ),
    (
        r"node\(s\) didn't satisfy existing pods anti-affinity rules",
        "the anti-affinity of another pod there excludes the pod",
        f"the anti-affinity of the pods there; {_PODS}",
    ),
    (
        r"node\(s\) didn't match pod topology spread constraints \(missing required label\)",
        "no label with the topologyKey of the pod's topologySpreadConstraints",
        _LABELS,
    ),
    (
        r"node\(s\) didn't match pod topology spread constraints",
        "too many pods like it in the same zone or on the same node (topologySpreadConstraints)",
        f"the pod's topologySpreadConstraints; {_PODS}",
    ),
    (
        r"node\(s\) didn't have free ports for the requested pod ports",
        "a host port of the pod is in use",
        f"the pod's hostPort; {_PODS}",
    ),
    (
        r"node\(s\) (?:had volume node affinity conflict|didn't match PersistentVolume's node "
        r"affinity|had no available volume zone)",
        "out of reach of the pod's volume, such as a disk in another zone",
        _CLAIMS,
    ),
    (
        r"node\(s\) didn't find available persistent volumes to bind",
        "no PersistentVolume for the pod's claim",
        _CLAIMS,
    ),
    (
        r"node\(s\) did not have enough free storage",
        "not enough free storage for the pod's claim",
        "kubectl get csistoragecapacities -A",
    ),
    (
        r"node\(s\) exceed max volume count",
        "as many volumes as the node can attach",
        "kubectl describe csinodes",
    ),
    (r"node\(s\) had no available disk", "a disk of the pod is in use", _PODS),
    (
        r"node\(s\) unavailable due to PersistentVolumeClaim with ReadWriteOncePod.*"
        r"|node has pod using PersistentVolumeClaim with the same name and ReadWriteOncePod.*",
        "a ReadWriteOncePod claim of the pod is in use by another pod",
        _PODS,
    ),
    (
        r"node\(s\) unavailable due to one or more pvc\(s\) bound to non-existent pv\(s\)",
        "the PersistentVolume of the pod's claim does not exist",
        _CLAIMS,
    ),
    (
        r"(?:.*: )?pod has unbound (?:immediate )?PersistentVolumeClaims(?: \(repeated .*\))?",
        "a claim of the pod is not bound to a volume",
        _CLAIMS,
    ),
    (
        r'(?:.*: )?persistentvolumeclaim "(\S+)" not found',
        r"PersistentVolumeClaim \1 does not exist",
        _CLAIMS,
    ),
    (
        r'(?:.*: )?persistentvolumeclaim "(\S+)" is being deleted',
        r"PersistentVolumeClaim \1 is being deleted",
        _CLAIMS,
    ),
    (
        r"node\(s\) didn't match Pod's required features|node declared features check failed.*",
        "the kubelet lacks a feature that the pod needs",
        "kubectl get nodes -o yaml (declaredFeatures)",
    ),
    (
        r"pod affinity terms conflict",
        "the pod's node affinity requires several nodes by name at the same time",
        "the pod's affinity",
    ),
    (
        r'waiting for ephemeral volume controller to create the persistentvolumeclaim "(\S+)"',
        r"PersistentVolumeClaim \1 does not exist yet: the control plane creates it for the pod",
        _CLAIMS,
    ),
    (r"cannot allocate all claims", "no free device for the pod's resource claims", _DEVICES),
    (
        r"invalid resource pools were encountered",
        "no free device for the pod's resource claims, and a driver has published an invalid pool",
        _DEVICES,
    ),
    (
        r"resourceclaim not available on the node",
        "the pod's resource claim has its devices on another node",
        _DEVICES,
    ),
    (
        r"cannot schedule extended resource claim",
        "a resource claim is left from an earlier attempt to schedule the pod",
        _DEVICES,
    ),
    (
        r"(?:node \S+: )?timed out trying to allocate devices",
        "the scheduler gave up its search for devices",
        _DEVICES,
    ),
    (r"request \S+: device class (\S+) does not exist", r"DeviceClass \1 does not exist", _DEVICES),
    (
        r'pod "\S+": ResourceClaim not created yet',
        (
            "the pod's ResourceClaim does not exist yet: "
            "the control plane creates it from its template"
        ),
        "kubectl get resourceclaimtemplates -A",
    ),
    (r'could not find ResourceClaim "(\S+)"', r"ResourceClaim \1 does not exist", _DEVICES),
    (r'resourceclaim "(\S+)" is being deleted', r"ResourceClaim \1 is being deleted", _DEVICES),
    (
        r"pod group is not ready, (?:.* )?1 minAvailable.*? \d+ Insufficient ([\w./-]*\w).*",
        r"its pod group needs only one pod, but \1 is short",
        "kubectl describe podgroups",
    ),
    (
        r"pod group is not ready, (?:.* )?1 minAvailable.*",
        "Volcano holds back its pod group, for which one pod is enough",
        "kubectl describe podgroups",
    ),
    (
        r"pod group is not ready, .*?(\d+) minAvailable; Pending: (\d+) Schedulable.*?"
        r" 0/\d+ nodes are unavailable: \d+ Insufficient (\S+)",
        r"its pod group needs \1 pods at once, but only \2 fit, as \3 is short",
        "kubectl describe podgroups",
    ),
    (
        r"pod group is not ready, .*?(\d+) minAvailable.*",
        r"its pod group needs \1 pods at once, and Volcano cannot start that many",
        "kubectl describe podgroups",
    ),
    (rf".*{BIND_TIMEOUT_REASON}", "a node was chosen, but a claim got no volume in time", _CLAIMS),
    (rf".*(?:{CACHE_REASON})", "the scheduler's cache has the pod on a node already", ""),
    (r"Preemption is not helpful for scheduling", "evicting pods does not help", ""),
    (r"No preemption victims found for incoming pods?", "no pods of lower priority", ""),
    (r"no nodes available to schedule pods", "the cluster had no nodes", "kubectl get nodes"),
)
"""The known reasons in scheduler messages, each with its translation into plain words.

Each entry is (pattern, plain wording, what to inspect). The first pattern that matches the whole
reason is used, and the wording may refer to its groups.
"""
REWORDED_REASONS: Final = (
    r"had (untolerated )?taint",
    r"didn't match (node selector|Pod's node affinity)",
    r"volume node affinity conflict|didn't match PersistentVolume's node affinity",
    r"unbound (immediate )?PersistentVolumeClaims",
    r"Insufficient pods|Too many pods",
)
"""Patterns for scheduler reasons whose wording depends on the Kubernetes version.

Each pattern matches all wordings of one reason, such as "Insufficient pods|Too many pods".
"""
