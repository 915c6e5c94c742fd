"""Which node rules of an operator's pods come from its custom resource, and which from itself.

The versions are those named in `operators.py`.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

_CEPH: Final = "ceph.rook.io"

COMPARED_PODS: Final[Mapping[tuple[str, str], tuple[str, ...]]] = {
    ("acid.zalan.do", "postgresql"): ("application=spilo",),
    (_CEPH, "CephCluster"): ("app=rook-ceph-mon", "app=rook-ceph-mgr"),
    (_CEPH, "CephFilesystem"): ("app=rook-ceph-mds",),
    (_CEPH, "CephObjectStore"): ("app=rook-ceph-rgw",),
    ("elasticsearch.k8s.elastic.co", "Elasticsearch"): (),
    ("jobset.x-k8s.io", "JobSet"): (),
    ("kafka.strimzi.io", "Kafka"): ("strimzi.io/component-type=kafka",),
    ("kafka.strimzi.io", "KafkaNodePool"): (),
    ("monitoring.coreos.com", "Alertmanager"): (),
    ("monitoring.coreos.com", "Prometheus"): (),
    ("postgresql.cnpg.io", "Cluster"): (),
    ("rabbitmq.com", "RabbitmqCluster"): (),
    ("ray.io", "RayCluster"): (),
}
"""The kinds of which all fields for node rules are read, so that a missing rule is really missing.

If that holds only for some of a kind's pods, the value has their labels, of which one must match.
"""

OWN_SELECTORS: Final[Mapping[tuple[str, str], Mapping[str, str]]] = {
    (_CEPH, "CephCluster"): {
        "kubernetes.io/hostname": "Rook adds it to keep the daemon on its node."
    },
}
"""The keys that an operator adds to a nodeSelector by itself, each with a sentence on why."""
