"""The CSI drivers that can create a Secret when a pod mounts their volume.

Such a Secret exists only while one of these pods does. So if a CronJob is between two runs, or a
Deployment has no replicas, its absence does not show that the next pod cannot start.

Source: https://secrets-store-csi-driver.sigs.k8s.io/topics/sync-as-kubernetes-secret
"""

from typing import Final

SECRET_MAKING_DRIVERS: Final = frozenset({"secrets-store.csi.k8s.io"})
