"""The facts and objects of the remarks on devices, by case and pod."""

FACTS = {
    ("d02-no-driver-on-any-node", "training"): {
        "device-plugin-missing": (
            {
                "daemon_set": "nvidia/nvidia-dra-driver-gpu-kubelet-plugin",
                "reports": "gpu.nvidia.com",
                "node_count": 2,
            },
            ["DaemonSet/nvidia/nvidia-dra-driver-gpu-kubelet-plugin"],
        ),
    },
    ("d04-claim-template-missing", "training"): {
        "claim-template": ({"namespace": "default", "template": "one-gpu"}, []),
    },
    ("d14-device-plugin-that-reports-too-little", "training"): {
        "unhealthy-devices": (
            {"node": "n1", "resource": "nvidia.com/gpu", "capacity": 8, "allocatable": 6},
            ["Node/n1"],
        ),
        "device-plugin-missing": (
            {
                "daemon_set": "nvidia/nvidia-device-plugin",
                "reports": "nvidia.com/gpu",
                "node_count": 1,
            },
            ["DaemonSet/nvidia/nvidia-device-plugin"],
        ),
    },
}
