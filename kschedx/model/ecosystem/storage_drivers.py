"""Facts about storage provisioners and CSI drivers that their objects in a cluster do not show.

They help to explain why a claim gets no volume. For example, a StorageClass with the provisioner
"kubernetes.io/aws-ebs" is served by the CSI driver "ebs.csi.aws.com", so that driver must be
installed.
"""

from typing import Final

MIGRATED_PROVISIONERS: Final = frozendict() | {
    "kubernetes.io/aws-ebs": "ebs.csi.aws.com",
    "kubernetes.io/azure-disk": "disk.csi.azure.com",
    "kubernetes.io/azure-file": "file.csi.azure.com",
    "kubernetes.io/cinder": "cinder.csi.openstack.org",
    "kubernetes.io/gce-pd": "pd.csi.storage.gke.io",
    "kubernetes.io/portworx-volume": "pxd.portworx.com",
    "kubernetes.io/vsphere-volume": "csi.vsphere.vmware.com",
}
"""The CSI driver that replaces each in-tree provisioner under CSI migration."""
BUILT_IN_SUCCESSORS: Final = frozendict() | {"ebs.csi.aws.com": "ebs.csi.eks.amazonaws.com"}
"""Map from a CSI driver to its built-in replacement in a managed cluster, as in EKS Auto Mode."""
PER_NODE_SUFFIXES: Final = ("/hostname", "/node", "/nodename", "/nodeid")
"""Endings of the label keys that CSI drivers use to pin a volume to one node, such as "/nodeid"."""


def is_csi_name(provisioner: str) -> bool:
    """Return whether a provisioner is named like a CSI driver, such as "ebs.csi.aws.com".

    CSI drivers register on nodes, so a snapshot shows whether they are installed. It does not show
    that for other provisioners, such as "rancher.io/local-path" and "nfs-client".
    """
    return "." in provisioner and "/" not in provisioner
