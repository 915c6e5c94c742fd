"""The rights that docs/rbac.yaml grants."""

from __future__ import annotations

from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).parents[2]
RBAC: Final = ROOT / "docs" / "rbac.yaml"


ROLE: Final = "/apis/rbac.authorization.k8s.io/v1/clusterroles/kschedx"
COLLECTIONS: Final = {
    "Namespace": "/api/v1/namespaces",
    "ServiceAccount": "/api/v1/namespaces/kschedx/serviceaccounts",
    "ClusterRole": "/apis/rbac.authorization.k8s.io/v1/clusterroles",
    "ClusterRoleBinding": "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings",
    "PersistentVolumeClaim": "/api/v1/namespaces/kschedx/persistentvolumeclaims",
    "CronJob": "/apis/batch/v1/namespaces/kschedx/cronjobs",
}
