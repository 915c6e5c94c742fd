"""How other programs spell the options with which kubectl chooses a cluster and a user.

A command that kschedx prints must act on the cluster that was examined. If the user gave
`--context`, a printed `helm` command therefore gets `--kube-context`.
"""

from typing import Final

MANAGEMENT_CONTEXT: Final = "--context=MANAGEMENT_CONTEXT"
"""A placeholder option for a command that is meant for Cluster API's management cluster.

A command that begins with it does not get the options that select the examined cluster.
"""
CLUSTER_OPTIONS: Final = (
    "--kubeconfig",
    "--context",
    "--cluster",
    "--user",
    "--server",
    "--as",
    "--as-group",
)
"""The options of kubectl and kschedx that say which cluster to use, and as whom.

Every printed command repeats them. Options with credentials, such as --token, are never repeated.
"""
OPTION_NAMES: Final = frozendict() | {
    "helm": {
        "--kubeconfig": "--kubeconfig",
        "--context": "--kube-context",
        "--server": "--kube-apiserver",
        "--as": "--kube-as-user",
        "--as-group": "--kube-as-group",
    },
    "vcctl": {"--kubeconfig": "--kubeconfig", "--server": "--master"},
}
"""For each program, its spelling of each kubectl option that it supports.

A program that is not listed spells all options as kubectl does.
"""
