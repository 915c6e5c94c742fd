"""The facts and objects of the remarks on storage, by case and pod."""

FACTS = {
    ("v13-no-limit-before-the-driver-registers", "db-new"): {
        "driver-not-registered": ({"driver": "csi.example.com", "node_count": 1}, ["Node/n1"]),
    },
    ("n13-node-named-by-hand", "db"): {
        "node-named-by-hand": (
            {"node": "n1", "claim": "default/data", "storage_class": "local-sc"},
            [
                "Pod/default/db",
                "PersistentVolumeClaim/default/data",
                "StorageClass/local-sc",
            ],
        ),
    },
    ("v01-claim-without-a-class", "hub"): {
        "default-class": (
            {"claim": "default/hub-db", "class_count": 1, "default_classes": []},
            ["PersistentVolumeClaim/default/hub-db", "StorageClass/other"],
        ),
    },
    ("v02-class-that-does-not-exist", "dhcp-0"): {
        "class-unknown": (
            {"claim": "default/dhcp", "storage_class": "standard", "class_count": 1},
            ["PersistentVolumeClaim/default/dhcp", "StorageClass/local-path"],
        ),
    },
    ("v04-volume-of-another-mode", "db"): {
        "nearest-volume": (
            {
                "volume": "pv1",
                "claim": "default/data",
                "volume_mode": "Block",
                "wanted_volume_mode": "Filesystem",
            },
            ["PersistentVolume/pv1", "PersistentVolumeClaim/default/data"],
        ),
    },
    ("v07-volume-and-selector-exclude-each-other", "elastic"): {
        "no-common-node": (
            {
                "volume": "log-pv",
                "claim": "default/log",
                "allowed_by_pod": ["node2"],
                "allowed_by_pod_count": 1,
                "allowed_by_volume": ["node4"],
                "allowed_by_volume_count": 1,
            },
            ["PersistentVolume/log-pv", "PersistentVolumeClaim/default/log"],
        ),
    },
    ("v08-volume-in-the-zone-of-the-control-plane", "web-1"): {
        "class-binds-at-once": (
            {
                "claim": "default/data-web-1",
                "storage_class": "fast",
                "volume_binding_mode": "Immediate",
            },
            ["StorageClass/fast", "PersistentVolumeClaim/default/data-web-1"],
        ),
        "volume-place-closed": (
            {
                "volume": "pv-1",
                "claim": "default/data-web-1",
                "node_count": 1,
                "closed_by": ["untolerated-taint"],
            },
            ["PersistentVolume/pv-1", "PersistentVolumeClaim/default/data-web-1", "Node/cp1"],
        ),
    },
    ("v11-storage-capacity-never-published", "db"): {
        "capacity-not-published": (
            {
                "claim": "default/data",
                "storage_class": "zfs",
                "wanted_bytes": 4 << 30,
                "largest_bytes": 0,
                "capacity_count": 0,
            },
            ["StorageClass/zfs", "PersistentVolumeClaim/default/data"],
        ),
    },
    ("v11-storage-capacity-of-zero", "db"): {
        "capacity-as-published": (
            {
                "claim": "default/data",
                "storage_class": "zfs",
                "wanted_bytes": 4 << 30,
                "largest_bytes": 0,
                "capacity_count": 1,
            },
            ["StorageClass/zfs", "PersistentVolumeClaim/default/data"],
        ),
    },
    ("v14-limit-that-is-too-high", "db-2"): {
        "kubelet-not-shown": ({"node": "n1"}, ["Pod/default/db-2"]),
    },
    ("v18-volume-for-one-node-in-use-elsewhere", "new"): {
        "volume-in-use-on-another-node": (
            {"claim": "default/data", "node": "n1", "pod_count": 1},
            ["PersistentVolumeClaim/default/data", "Pod/default/old"],
        ),
    },
    ("local-disk-gone", "mongo-0"): {
        "volume-on-missing-node": (
            {"claim": "default/data-mongo-0", "missing_nodes": ["n3"]},
            ["PersistentVolume/local-pv-5c1d"],
        ),
    },
    ("claim-being-deleted", "wiki-6c9f8d7b5c-b9fwq"): {
        "deleted-claim-in-use": (
            {"claim": "default/wiki-data", "data_lost": True},
            [
                "PersistentVolumeClaim/default/wiki-data",
                "Pod/default/wiki-6c9f8d7b5c-x7k2p",
            ],
        ),
    },
    ("ebs-driver-not-installed", "costs/analyzer-nll5hh4qm-n9kzp"): {
        "provisioner-not-registered": (
            {"claim": "costs/analyzer", "storage_class": "gp2", "driver": "ebs.csi.aws.com"},
            ["PersistentVolumeClaim/costs/analyzer", "StorageClass/gp2"],
        ),
    },
    ("provisioning-failed", "db-0"): {
        "event": (
            {"reason": "ProvisioningFailed", "count": 1},
            ["PersistentVolumeClaim/default/data"],
        ),
    },
    ("sandbox-not-created", "shop/web"): {
        "kubelet-not-shown": ({"node": "worker-1"}, ["Pod/shop/web"]),
        "event": ({"reason": "FailedCreatePodSandBox", "count": 180}, ["Pod/shop/web"]),
    },
}
