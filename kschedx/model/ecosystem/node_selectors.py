"""Node labels that were renamed, and the programs that add placement rules to pods.

Both explain a rule that no node meets: the pod may select a label by its former name, or may have
got the rule from OpenShift, its namespace or Tekton, and not from its own manifest.
"""

from typing import Final

RENAMED_LABELS: Final = frozendict() | {
    "node-role.kubernetes.io/master": "node-role.kubernetes.io/control-plane",
    "beta.kubernetes.io/arch": "kubernetes.io/arch",
    "beta.kubernetes.io/os": "kubernetes.io/os",
    "beta.kubernetes.io/instance-type": "node.kubernetes.io/instance-type",
    "failure-domain.beta.kubernetes.io/zone": "topology.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region": "topology.kubernetes.io/region",
    "karpenter.sh/provisioner-name": "karpenter.sh/nodepool",
    "agentpool": "kubernetes.azure.com/agentpool",
}
"""The present key of each node label that was renamed, by its former key."""

OPENSHIFT_NODE_LABEL: Final = "node.openshift.io/os_id"
"""A label of every OpenShift node."""
OPENSHIFT_SCHEDULER: Final = ("schedulers.config.openshift.io", "cluster")
"""The resource and name of the object that has OpenShift's `spec.defaultNodeSelector`."""
OPENSHIFT_MACHINES: Final = ("machines.machine.openshift.io", "-n", "openshift-machine-api")
"""The arguments of `kubectl get` that list OpenShift's Machines."""
OPENSHIFT_DEFAULT: Final = "OpenShift's cluster-wide defaultNodeSelector"
"""The name of OpenShift's default selector in a sentence."""
OPENSHIFT_SELECTOR: Final = "openshift.io/node-selector"
NAMESPACE_SELECTORS: Final = (
    OPENSHIFT_SELECTOR,
    "scheduler.alpha.kubernetes.io/node-selector",
)
"""Namespace annotations that hold a node selector, which admission adds to the namespace's pods."""

PARTNER_REMEDIES: Final = frozendict() | {
    ("app.kubernetes.io/component", "affinity-assistant"): (
        "Run the pipeline again with a nodeSelector for a suitable node in its pod template",
        "Tekton places its affinity assistant without regard to what the tasks need",
        "Tekton's feature flag coschedule: disabled turns its affinity assistant off",
    ),
}
"""Advice for pod affinities that a product, such as Tekton, adds to pods.

The key is a label of the pod that the affinity selects. The value is an action, a cause and a note.
"""
