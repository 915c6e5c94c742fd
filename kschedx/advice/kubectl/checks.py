"""Read-only commands with which the user can look up what kschedx cannot see.

A check is a command together with what to look for in its output, such as `kubectl describe node
n1` and "its other conditions, and its events". An answer prints checks, for example to confirm a
suspected cause; kschedx never runs them. Most callers import the module, and write
`checks.node_state(name)`.
"""

from typing import Final, NamedTuple

from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.wording.command_line import (
    Call,
    CommandLine,
    Glob,
)
from kschedx.model.cluster.wording.printed_commands import describe_command, kubectl
from kschedx.model.cluster.workloads.ownership import template_owner
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row

ALL_NAMESPACES_FLAG: Final = "--all-namespaces"

KUBELET_LOG_COMMAND: Final = CommandLine.of("journalctl", "-u", "kubelet")


class Check(NamedTuple):
    """A read-only command, and the words that follow "look for"."""

    command: CommandLine
    look_for: str

    @property
    def rows(self) -> tuple[Row, ...]:
        """The lines of the answer that show the check; none if there is no command."""
        if not self.command:
            return ()
        command_row = Row(Label.CHECK, "", (self.command,))
        if not self.look_for:
            return (command_row,)
        return command_row, Row(Label.CHECK, f"look for {self.look_for}")


def get(*arguments: str, look_for: str) -> Check:
    """Return the check that runs `kubectl get` with these arguments."""
    return Check(kubectl("get", *arguments), look_for)


def describe_object(item: Object, look_for: str) -> Check:
    """Return the check that shows an object with its events."""
    return Check(describe_command(item), look_for)


def peak_use(pod: Pod, resource: str, snapshot: Snapshot) -> Check:
    """Return the check that shows what the containers of the pod's workload use."""
    workload = template_owner(pod, snapshot)
    labels = workload.selector.match_labels if workload and workload.selector else {}
    selector = ",".join(f"{key}={value}" for key, value in sorted(labels.items()))
    options = ("-l", selector) if selector else ()
    command = kubectl("top", "pods", "-n", pod.namespace, *options, "--containers")
    return Check(command, f"how much {resource} it uses when it is busiest")


def manifest(kind: str, key: str, look_for: str) -> Check:
    """Return the check that shows an object as YAML. `key` is "name" or "namespace/name"."""
    namespace, _, name = key.rpartition("/")
    namespace_options = ("-n", namespace) if namespace else ()
    return get(kind, name, *namespace_options, "-o", "yaml", look_for=look_for)


def columns(resource: str, *options: str, look_for: str, **paths: str) -> Check:
    """Return the check that lists objects by name, with further columns.

    `paths` maps the title of each column to its JSONPath, as in `TAINTS=".spec.taints"`.
    """
    all_paths = {"NAME": ".metadata.name", **paths}
    specification = ",".join(f"{title}:{path}" for title, path in all_paths.items())
    return get(resource, *options, "-o", f"custom-columns={specification}", look_for=look_for)


def warnings(namespace: str, look_for: str) -> Check:
    """Return the check that lists the Warning events of a namespace, or of all if it is empty."""
    namespace_options = ("-n", namespace) if namespace else (ALL_NAMESPACES_FLAG,)
    return get("events", *namespace_options, "--field-selector=type=Warning", look_for=look_for)


def pod_labels(namespace: str, look_for: str) -> Check:
    """Return the check that lists all labels of the pods of a namespace."""
    return get("pods", "-n", namespace, "--show-labels", look_for=look_for)


def node_pods(node: str, look_for: str) -> Check:
    """Return the check that lists the pods of a node, with their addresses."""
    selector = f"--field-selector=spec.nodeName={node}"
    return get("pods", ALL_NAMESPACES_FLAG, selector, "-o", "wide", look_for=look_for)


def node_state(node: str, look_for: str = "its other conditions, and its events") -> Check:
    """Return the check that describes a node."""
    return Check(kubectl("describe", "node", node), look_for)


def node_history(node: str) -> Check:
    """Return the check that lists the events of a node, which may be gone."""
    selector = f"--field-selector=involvedObject.kind=Node,involvedObject.name={node}"
    return get(
        "events",
        ALL_NAMESPACES_FLAG,
        selector,
        look_for="who removed it. Events last about an hour",
    )


def node_labels(look_for: str) -> Check:
    """Return the check that lists all labels of the nodes."""
    return get("nodes", "--show-labels", look_for=look_for)


def node_taints(look_for: str) -> Check:
    """Return the check that lists the taints of the nodes."""
    return columns("nodes", TAINTS=".spec.taints", look_for=look_for)


def on_node(node: str, words: str, look_for: str) -> Check:
    """Return a check that the user must run on the node's machine.

    `words` is a constant with the program and its arguments, of which the last may be a glob.
    """
    program, *arguments = words.split()
    globs = [Glob(arguments.pop())] if "*" in words else []
    command = CommandLine(Call(program, tuple(arguments)), *globs)
    return Check(command, f"{look_for} (run it on {node})")


def kubelet_log(node: str, look_for: str = "the last error before it stopped working") -> Check:
    """Return the check that shows the end of the log of a node's kubelet."""
    return on_node(node, "journalctl -u kubelet -n 200", look_for)


def kubelet_settings(node: str, look_for: str) -> Check:
    """Return the check that shows the configuration with which a node's kubelet runs."""
    return get(f"--raw=/api/v1/nodes/{node}/proxy/configz", look_for=look_for)


def storage_drivers(look_for: str = "a driver that can be the provisioner") -> Check:
    """Return the check that lists the CSI drivers and the StorageClasses."""
    return get("csidrivers,storageclasses", look_for=look_for)


def backups(namespace: str) -> Check:
    """Return the check that lists the snapshots of the volumes of a namespace."""
    return get("volumesnapshots", "-n", namespace, look_for="a snapshot to restore the data from")


def claim_users(namespace: str, look_for: str) -> Check:
    """Return the check that lists the pods of a namespace, with their nodes and claims."""
    claims = ".spec.volumes[*].persistentVolumeClaim.claimName"
    return columns("pods", "-n", namespace, NODE=".spec.nodeName", CLAIMS=claims, look_for=look_for)


def scheduler_lease() -> Check:
    """Return the check that shows which kube-scheduler leads."""
    look_for = "the holder, and a renewTime of seconds ago"
    return manifest("lease", "kube-system/kube-scheduler", look_for)


def webhooks(look_for: str) -> Check:
    """Return the check that lists all admission webhooks with their Services."""
    kinds = "validatingwebhookconfigurations,mutatingwebhookconfigurations"
    service = ".webhooks[*].clientConfig.service.name"
    return columns(kinds, WEBHOOKS=".webhooks[*].name", SERVICES=service, look_for=look_for)
