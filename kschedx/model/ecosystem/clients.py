"""How other programs spell the options with which kubectl chooses a cluster and a user."""

from typing import Final

MANAGEMENT_CONTEXT: Final = "--context=MANAGEMENT_CONTEXT"
"""The first option of a command for Cluster API's management cluster, which gets no others."""
OPTION_NAMES: Final = {
    "helm": {
        "--kubeconfig": "--kubeconfig",
        "--context": "--kube-context",
        "--server": "--kube-apiserver",
        "--as": "--kube-as-user",
        "--as-group": "--kube-as-group",
    },
    "vcctl": {"--kubeconfig": "--kubeconfig", "--server": "--master"},
}
"""The options that each program has. One that is not listed spells them all as kubectl does."""
