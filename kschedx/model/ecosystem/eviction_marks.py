"""The annotations with which a pod asks an autoscaler not to evict it."""

from typing import Final

DO_NOT_DISRUPT: Final = "karpenter.sh/do-not-disrupt"
"""With the value "true", Karpenter does not voluntarily disrupt the pod's node."""
SAFE_TO_EVICT: Final = "cluster-autoscaler.kubernetes.io/safe-to-evict"
"""With the value "false", Cluster Autoscaler does not remove the pod's node."""
