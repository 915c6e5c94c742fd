"""Pieces of output, as people put them into a question."""

import pytest

from kschedx.input.files.load import read_files
from kschedx.input.files.sources import Document
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolumeClaim
from tests.form import form_faults
from tests.input.pasted.pieces import NO_VOLUME, PODS, Case, rejects, row
from tests.questions import ask
from tests.screens import flat

HEAD = "Name:       web\nNamespace:  shop\nNode:       {}\nStatus:     Pending\n"
POD, PLACED = HEAD.format("<none>"), HEAD.format("n1/192.0.2.1")
WHOLE = """\
Name:             web
Namespace:        shop
Service Account:  default
Node:             <none>
Labels:           <none>
Status:           Pending
{}Containers:
  app:
    Image:  web:1
    Requests:
      cpu:  {}
Volumes:          <none>
Node-Selectors:   {}
Tolerations:      <none>
"""
NODE = """\
Name:         {}
Roles:        <none>
Labels:       disk=hdd
Taints:       {}
Allocatable:
  cpu:   4
  pods:  110
Non-terminated Pods:  (1 in total)
  Namespace  Name  CPU Requests  CPU Limits  Memory Requests  Memory Limits  Age
  other      {}    3 (75%)       0 (0%)      0 (0%)           0 (0%)         9d
Events:       <none>

"""
MOUNTS = "Volumes:\n  data:\n    Type:       PersistentVolumeClaim (a)\n    ClaimName:  files\n"
NODES = "NAME  STATUS  ROLES  AGE  VERSION\n"
CLAIMS = "NAME   STATUS   VOLUME   CAPACITY   ACCESS MODES   STORAGECLASS   AGE\n"
VOLUMES = "NAME  CAPACITY  ACCESS MODES  RECLAIM POLICY  STATUS  CLAIM  STORAGECLASS  REASON  AGE\n"
CLASSES = "NAME  PROVISIONER  RECLAIMPOLICY  VOLUMEBINDINGMODE  ALLOWVOLUMEEXPANSION  AGE\n"
MANIFEST = "```\nkind: Pod\nmetadata: {name: web}\nspec:\n  nodeSelector: {disk: ssd}\n```\n"
NEEDS_ZONE = """
```
kind: Pod
metadata: {name: web, namespace: shop}
spec:
  nodeSelector: {disk: hdd}
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms: [{matchExpressions: [{key: zone, operator: Exists}]}]
```
"""
CPU, SELECTOR = "2 Insufficient cpu", "2 node(s) didn't match Pod's node affinity/selector"
MASTER = "node(s) had untolerated taint {node-role.kubernetes.io/control-plane: }"
PINNED = "2 node(s) didn't satisfy plugin(s) [NodeAffinity]"
UNBOUND = "pod has unbound immediate PersistentVolumeClaims"
DAEMON = "Controlled By:  DaemonSet/agent\n"
QUOTA = (
    "exceeded quota: rq, requested: requests.cpu=2, used: requests.cpu=0, limited: requests.cpu=1"
)
RQ = "Name:  rq\nNamespace:  shop\nResource  Used  Hard\n---  ---  ---\nrequests.cpu  0  1\n\n"
LIMITS = """\
Name:         shop
Labels:       <none>
Status:       Active

Resource Limits
 Type       Resource  Min  Max  Default Request  Default Limit  Max Limit/Request Ratio
 ----       --------  ---  ---  ---------------  -------------  -----------------------
 Container  cpu       -    3    2                2              -

"""


def refused(why, name="web"):
    message = f'Error creating: pods "{name}-6b7c8d9f5-abcde" is forbidden: {why}'
    return (
        f"Name:         {name}-6b7c8d9f5\nNamespace:    shop\nSelector:     app=web\n"
        f"Controlled By:  Deployment/{name}\nReplicas:     0 current / 2 desired\n"
        "Pods Status:  0 Running / 0 Waiting / 0 Succeeded / 0 Failed\nPod Template:\n"
        "  Labels:  app=web\n  Containers:\n   app:\n    Image:  web:1\n  Volumes:  <none>\n"
        f"Events:\n{row('FailedCreate', message, 'replicaset-controller')}\n\n"
    )


def two_nodes(taint="<none>"):
    return NODE.format("n1", taint, "a") + NODE.format("n2", taint, "b")


WEB, CPU_SHORT = "Pod shop/web is Pending", 'is Pending: its scheduler reports "Insufficient cpu"'
CASES = {
    # Nothing decisive is dropped.
    "a namespace that only a later event has": Case(
        "Events:\n  Normal  Scheduled  1h  default-scheduler  Successfully assigned web to n1\n"
        "  Warning  FailedMount  1m  kubelet  Unable to mount "
        'volumes for pod "web_shop(ef8246c4)": '
        "timeout expired\n",
        "Pod shop/web is Pending on n1",
        never=("kubectl describe",),
    ),
    "the autoscaler's event": Case(
        f"{POD}{rejects(CPU)}"
        "  Normal  NotTriggerScaleUp  2m  cluster-autoscaler  1 max node group size reached\n",
        f"Pod shop/web {CPU_SHORT}",
        ("1 max node group size reached",),
    ),
    "a claim beside a binding that times out": Case(
        "$ kubectl describe pvc data\nEvents:\n  Normal  ExternalProvisioning  2s  controller  "
        'waiting for a volume to be created, either by external provisioner "disk.example.com"\n'
        "$ kubectl describe pod web\nEvents:\n  Warning  FailedScheduling  9m  default-scheduler  "
        'running PreBind plugin "VolumeBinding": binding volumes: context deadline exceeded\n',
        "Pod default/web is Pending: its claim data waits for the provisioner disk.example.com",
    ),
    "a binding that times out in an old release": Case(
        "$ kubectl describe pod web\nEvents:\n  Warning  FailedScheduling  9m  default-scheduler  "
        'error while running "VolumeBinding" prebind plugin for pod "web": '
        "Failed to bind volumes: timed out waiting for the condition\n",
        'Pod default/web is Pending: its scheduler reports "Failed to bind volumes: timed out',
        ("a node was chosen, but a claim got no volume in time", "kubectl describe pvc"),
    ),
    "the manifest of a claim": Case(
        "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: data}\n"
        "spec: {accessModes: [ReadWriteMany], resources: {requests: {storage: 5Gi}}}\n"
        "$ kubectl get pv\n"
        "NAME  CAPACITY  ACCESS MODES  RECLAIM POLICY  STATUS     "
        "CLAIM  STORAGECLASS  REASON  AGE\n"
        "pv1   10Gi      RWO           Retain          Available                               5m\n"
        "$ kubectl get pvc\n"
        "NAME  STATUS   VOLUME  CAPACITY  ACCESS MODES  STORAGECLASS  AGE\n"
        "data  Pending                                                4m\n",
        "PersistentVolumeClaim default/data would keep a pod Pending",
        ("pv1 lacks access mode ReadWriteMany",),
    ),
    "a description with only its name": Case(
        f"Name:  web\n(...)\n{rejects(CPU)}", f"Pod default/web {CPU_SHORT}"
    ),
    "a description without its name": Case(
        WHOLE.format("", 3, "<none>").split("\n", 1)[1] + rejects(CPU),
        f"The pod {CPU_SHORT}",
        ("Needs 3 cpu",),
    ),
    "a description in comments": Case(
        "".join(f"# {line}\n" for line in (POD + rejects(CPU)).splitlines()),
        f"Pod shop/web {CPU_SHORT}",
    ),
    "a message on the next line": Case(
        f"Warning  FailedScheduling  default-scheduler\n0/2 nodes are available: {CPU}.\n",
        f"The pod {CPU_SHORT}",
    ),
    "dots for columns": Case(
        f"Warning  FailedScheduling  ...  0/2 nodes are available: ... {CPU}. ...",
        f"The pod {CPU_SHORT}",
    ),
    "a table in Markdown": Case(
        f"| Warning | FailedScheduling | 5s | scheduler | 0/2 nodes are available: {CPU}. |",
        f"The pod {CPU_SHORT}",
    ),
    "JSON in a message": Case(
        PLACED
        + "Events:\n"
        + row("FailedAttachVolume", 'failed: {\\r\n  "a": "It is not in the same zone."\\r\n}'),
        f"{WEB} on n1: one of its volumes cannot be attached",
        ("Run the pod in the disk's zone",),
        ("\\r",),
    ),
    "the output of mount": Case(
        row(
            "FailedMount",
            "mount failed\nMounting arguments: -o sesame\nOutput: no\naccess denied by server",
        ),
        "The pod is Pending on its node",
        ("access denied by server",),
        ("sesame",),
    ),
    "a volume that is not staged": Case(
        PLACED + "Events:\n" + row("FailedMount", "volume a does not appear staged to /b"),
        f"{WEB} on n1: one of its volumes cannot be mounted",
        ("restart the kubelet",),
    ),
    "a prompt after an event": Case(
        row("FailedMount", "MountVolume.SetUp failed for volume a, for no known reason")
        + "me@box:~$",
        "The pod is Pending",
        never=("me@box",),
    ),
    "a container's path before a message": Case(
        row("Failed", 'spec.containers{app}: Error: secret "db" not found'),
        "The pod is Pending on its node: Secret db does not exist",
        never=("spec.containers",),
    ),
    "lines that are not understood": Case(
        f"Hello,\nsee this.\n\n$ kubectl describe pod\n{rejects(CPU)}",
        "The pod",
        ("did not understand 2 other lines",),
    ),
    "a gang beside another object's event": Case(
        "Warning   FailedScheduling   pod/a-3   pod group is not ready, 4 Pending, 4 minAvailable; "
        "Pending: 2 Schedulable, 2 Unschedulable. Origin reason is a-2: 0/2 nodes are unavailable: "
        "2 Insufficient cpu.\nNormal    Scheduled    podgroup/b   pod group is ready\n",
        "Pod default/a-3 is Pending",
        ("needs 4 pods at once, but only 2 fit, as cpu is short",),
    ),
    # Pieces are joined.
    "names inside an event": Case(
        row("FailedCreatePodSandBox", 'failed to set up pod "web_shop" network', "kubelet, n1"),
        f"{WEB} on n1",
    ),
    "a manifest and a command's namespace": Case(
        f"{MANIFEST}$ kubectl -n shop describe pod web\n{rejects(SELECTOR)}", WEB, ("disk=ssd",)
    ),
    "a manifest, a row and an event": Case(
        f"{MANIFEST}$ kubectl get pod -n shop\n{PODS}web  0/1  Pending  0  1m\n\n"
        + rejects(SELECTOR),
        WEB,
        ("disk=ssd",),
    ),
    "a row without its heading": Case(
        f"shop  web  0/1  Pending  0  1m\n\n{rejects(CPU)}", f"Pod shop/web {CPU_SHORT}"
    ),
    "two pieces of one pod": Case(f"{rejects(CPU)}\nof this:\n{POD}", f"Pod shop/web {CPU_SHORT}"),
    "two messages of one pod": Case(
        f"0/2 nodes are available: {SELECTOR}.\n\nNow: 0/2 nodes are available: {CPU}.",
        f"The pod {CPU_SHORT}",
    ),
    "a message beside a pod that runs": Case(
        f"0/2 nodes are available: {CPU}.\n\n{PLACED.replace('Pending', 'Running')}Events:  <none>",
        f"The pod {CPU_SHORT}",
    ),
    "the status of another object": Case(
        f"Status:  Active\nVolumes:  <none>\n{rejects(CPU)}", f"The pod {CPU_SHORT}"
    ),
    "a claim whose users are left out": Case(
        f"{CLAIMS}files   Pending   fast   9m\n",
        "PersistentVolumeClaim default/files has no Pending pod in the input",
        ("no pod in the input uses it", "kubectl get events"),
    ),
    "a word after a command in prose": Case(
        f"When I run kubectl describe pod it\n{rejects(CPU)}", "The pod is Pending"
    ),
    "a claim's event in a comment": Case(
        f"{rejects(UNBOUND)}\nkubectl describe pvc files\n"
        '# Warning  ProvisioningFailed  ... storageclass.storage.k8s.io "fast" not found',
        "The pod is Pending: its claim files needs StorageClass fast",
    ),
    # All output is used.
    "the end of a node": Case(
        f"{WHOLE.format('', '500m', '<none>')}{rejects('1 Insufficient cpu', 1)}"
        "$ kubectl describe node n1 | tail\nAllocated resources:\n  cpu  3600m (90%)  0 (0%)\n"
        f"Events:\n{row('Rebooted', 'Node n1 has been rebooted')}",
        WEB,
        ("Free at most 400m cpu on n1",),
        ("Rebooted",),
    ),
    "a nominated node": Case(
        two_nodes() + WHOLE.format("NominatedNodeName:  n2\n", 2, "<none>") + rejects(CPU),
        f"{WEB}: preemption is making room on n2",
        ("kubectl get pods --all-namespaces --field-selector=spec.nodeName=n2",),
        ("cannot help", "Free cpu"),
    ),
    "a DaemonSet's full node": Case(
        POD + DAEMON + rejects(f"1 Too many pods, {PINNED}", 3),
        f'{WEB}: its scheduler reports "Too many pods" for its own node',
        never=("NodeAffinity", "Add a node"),
    ),
    "a DaemonSet's port": Case(
        POD
        + DAEMON
        + rejects(f"1 node(s) didn't have free ports for the requested pod ports, {SELECTOR}", 3),
        WEB,
        ("Stop the pod that holds the host port",),
        ("fewer replicas", "nodeSelector"),
    ),
    "no classes at all": Case(
        f"{CLAIMS}files  Pending    9m\n$ kubectl get sc\nNo resources found\n{rejects(UNBOUND)}",
        "The pod is Pending: its claim files has no StorageClass",
        ("Found no StorageClass", "1. Install a storage provisioner"),
    ),
    "a class that is not listed": Case(
        f"{CLAIMS}files  Pending  fsat  9m\n"
        f"{CLASSES}fast (default)  a.b/c  Delete  Immediate  false  9d\n" + rejects(UNBOUND),
        "The pod is Pending: its claim files is not bound",
        ("Needs StorageClass fsat", "fast (default) in the input"),
        ("fsat does not exist", "which does not exist"),
    ),
    "a provisioner that does nothing": Case(
        "$ kubectl describe pvc files\n"
        + row("ExternalProvisioning", "waiting for external provisioner 'a.b' or", "x", "Normal"),
        "PersistentVolumeClaim default/files would keep a pod Pending",
        ("1. Check that the provisioner a.b is installed",),
    ),
    "the limits of a namespace": Case(
        LIMITS + RQ + refused(QUOTA),
        "ReplicaSet shop/web-6b7c8d9f5 cannot create its 2 pods",
        ("Needs 2 x 2 cpu",),
    ),
    "a pod's group": Case(
        two_nodes()
        + WHOLE.format("", 2, "<none>")
        + "SchedulingGroup:\n  Name:  g\n"
        + rejects(CPU),
        f"Pod shop/web {CPU_SHORT}",
        ("lacks the pod's group",),
    ),
    "a device plugin in a node's table": Case(
        NODE.format("gpu1", "<none>", "nvidia-device-plugin-abcde").replace(
            "disk=hdd", "nvidia.com/gpu.present=true"
        )
        + WHOLE.format("", "0\n      nvidia.com/gpu:  1", "<none>")
        + rejects("1 Insufficient nvidia.com/gpu", 1),
        f"{WEB}: no node has nvidia.com/gpu",
        never=("is Ready", " on ."),
    ),
    # Refused pods are found.
    "a recorded refusal against a replayed one": Case(
        RQ + refused(QUOTA), "ReplicaSet", ("exceeded quota: rq",), ("add a LimitRange",)
    ),
    "a quota that demands limits": Case(
        refused("failed quota: rq: must specify limits.cpu"),
        "ReplicaSet shop/web-6b7c8d9f5 cannot create its 2 pods: ResourceQuota rq requires",
        ("1. Set these requests or limits",),
    ),
    "two refused workloads": Case(
        refused(QUOTA) + refused('serviceaccount "api" not found', "api"),
        "No pod is Pending in the input, but 4 pods are not created",
        ("ServiceAccount api does not exist", "ResourceQuota rq"),
    ),
    "a refusal alone": Case(
        'Error creating: pods "web-6b7c8d9f5-" is forbidden: error looking up service account '
        'shop/api: serviceaccount "api" not found',
        "ReplicaSet shop/web-6b7c8d9f5 cannot create pods: ServiceAccount api does not exist",
    ),
    # The step fits the reason that matters.
    "a control plane beside full nodes": Case(
        rejects(f"1 Insufficient cpu, 3 {MASTER}", 4), f"The pod {CPU_SHORT}", never=("worker",)
    ),
    "a cordon beside a full node": Case(
        rejects(f"1 Insufficient cpu, 2 node(s) were unschedulable, 3 {MASTER}", 6),
        f"The pod {CPU_SHORT}",
        ("1. Lower the pod's request", "2. Or find out why the node is cordoned"),
    ),
    "only a control plane": Case(
        f"{POD}Tolerations:  node-role.kubernetes.io/master:NoSchedule\n"
        + rejects(f"1 {MASTER}", 1),
        WEB,
        ("master, but that is another key", "1. Add a worker node"),
    ),
    "two pods with one reason": Case(
        "".join(
            f"9m  Warning  FailedScheduling  pod/{n}  0/1 nodes are available: 1 {MASTER}.\n"
            for n in "ab"
        ),
        "2 pods are Pending, for 1 reason",
        ("Fix add a worker node",),
    ),
    "a request beyond every node": Case(
        two_nodes() + WHOLE.format("", 64, "<none>") + rejects(CPU),
        f"{WEB}: both nodes have at most 4 cpu",
        ("Needs 64 cpu", "add a larger node"),
        ("free some",),
    ),
    "a request that no eviction helps": Case(
        rejects(
            f"{CPU}. preemption: 0/2 nodes are available: "
            "2 Preemption is not helpful for scheduling"
        ),
        f"The pod {CPU_SHORT}",
        ("add a larger node",),
        ("free some",),
    ),
    "a wrong selector behind a taint": Case(
        two_nodes("gpu:NoSchedule")
        + WHOLE.format("", 1, "disk=ssd")
        + rejects("2 node(s) had untolerated taint {gpu: }"),
        WEB,
        ("disk=ssd", "taint"),
    ),
    "a claim that was not read": Case(
        two_nodes()
        + WHOLE.format("", 2, "<none>").replace("Volumes:          <none>\n", MOUNTS)
        + rejects(CPU),
        WEB,
        ("claim files was not read", "nodes,pods,pvc,pv,sc"),
    ),
    "an affinity that the pod may not have": Case(
        two_nodes() + WHOLE.format("", 1, "<none>") + rejects(CPU),
        WEB,
        ("does not show whether the pod has an affinity",),
    ),
    # The states that JSON shows.
    "a claim that matches no volume": Case(
        f"{POD}{MOUNTS}{rejects(NO_VOLUME)}\n{CLAIMS}files  Pending  local  9m\n"
        f"{VOLUMES}disk  5Gi  RWO  Retain  Released  shop/old  local  9d\n",
        f"{WEB}: no volume is available for its claim files",
        ("disk is Released", "1. Remove the claimRef"),
    ),
    "a volume on no node": Case(
        f"{POD}{MOUNTS}{rejects(NO_VOLUME)}\n{CLAIMS}files  Pending  local  9m\n\n"
        "Name:  disk\nLabels:  <none>\nStorageClass:  local\nStatus:  Available\n"
        "Claim:\nCapacity:  5Gi\n"
        "Node Affinity:\n  Required Terms:\n    Term 0:  host in [changeme]\nEvents:  <none>\n",
        f"{WEB}: no volume is available for its claim files",
        ("only for nodes with host=changeme",),
    ),
    "a pod that nobody has tried": Case(
        WHOLE.format("", 1, "<none>") + "Events:  <none>\n", f"{WEB}: no scheduler has tried it"
    ),
    "a pod whose events are left out": Case(
        WHOLE.format("", 1, "<none>"), WEB, ("kubectl describe pod web",), ("no scheduler has",)
    ),
    "a gated pod": Case(
        f"{PODS}web  0/1  SchedulingGated  0  1m\n", "Pod default/web is Pending: a scheduling gate"
    ),
    "a node that is not Ready": Case(
        f"{NODES}n1  NotReady  <none>  9d  v1.35.1\n"
        + POD
        + rejects("1 node(s) had untolerated taint(s)", 1),
        f"{WEB}: node n1 is not Ready",
    ),
    "the only node, and no message": Case(
        f"{NODES}n1  NotReady  <none>  9d  v1.35.1\n\n{PODS}web  0/1  Pending  0  1m\n",
        "Pod default/web is Pending: node n1 is not Ready",
        never=("does not show why",),
    ),
    "a stale cache": Case(
        row(
            "FailedScheduling",
            "AssumePod failed: pod a/b state wasn't initial but get assumed",
            "default-scheduler",
        ),
        "The pod is Pending",
        ("the scheduler's cache", "restart the scheduler"),
        ("the cause was not checked",),
    ),
    "a volume that a timeout names": Case(
        row("FailedMount", "unmounted volumes=[host], unattached volumes=[a host]: timed out"),
        "The pod is Pending on its node: its volume host cannot be mounted",
        never=("volume's driver",),
    ),
    "a line of the scheduler's log": Case(
        'I0304 10:15:02.100000 1 factory.go:449] "Unable to schedule pod; no fit; waiting" '
        f'pod="shop/web" err="0/2 nodes are available: {CPU}."\n',
        f"Pod shop/web {CPU_SHORT}",
    ),
    "a second pod without a message": Case(
        f"{PODS}web  0/1  Pending  0  1m\napi  0/1  Pending  0  1m\n"
        f"$ kubectl describe pod web\n{rejects(CPU)}",
        f"Pod default/web {CPU_SHORT}",
        ("pod api is Pending too",),
    ),
    # The node that meets the selector decides.
    "a selected node with a taint": Case(
        NODE.format("n1", "gpu:NoSchedule", "a")
        + WHOLE.format("", 1, "disk=hdd")
        + rejects(f"1 node(s) had untolerated taint(s), {SELECTOR}", 3),
        f"{WEB}: node n1 meets its nodeSelector, but has the taint gpu",
        ("1. Add a toleration for gpu",),
        ("Correct the pod's nodeSelector",),
    ),
    "a selected node that the node affinity excludes": Case(
        NODE.format("n1", "gpu:NoSchedule", "a")
        + WHOLE.format("", 1, "disk=hdd")
        + rejects(f"1 node(s) had untolerated taint(s), {SELECTOR}", 3)
        + NEEDS_ZONE,
        f"{WEB}: its scheduler reports",
        ("1. Correct the pod's nodeSelector or node affinity",),
        ("add a toleration for gpu",),
    ),
    "a selected node that is cordoned": Case(
        NODE.format("n1", "node.kubernetes.io/unschedulable:NoSchedule", "a")
        + WHOLE.format("", 1, "disk=hdd")
        + rejects(f"1 node(s) were unschedulable, {SELECTOR}", 3),
        f"{WEB}: node n1 meets its nodeSelector, but is cordoned",
        never=("Correct the pod's nodeSelector",),
    ),
    "a selected node that is full": Case(
        NODE.format("n1", "<none>", "a")
        + WHOLE.format("", 2, "disk=hdd")
        + rejects(f"1 Insufficient cpu, {SELECTOR}", 3),
        f"Pod shop/web {CPU_SHORT}",
        never=("Correct the pod's nodeSelector",),
    ),
    "a selected node with a taint beside full ones": Case(
        NODE.format("n1", "gpu:NoSchedule", "a")
        + WHOLE.format("", 2, "disk=hdd")
        + rejects(f"{CPU}, 1 node(s) had untolerated taint(s)", 3),
        f"Pod shop/web {CPU_SHORT}",
    ),
    # A text without a pod.
    "nodes with a taint": Case(
        two_nodes("gpu:NoSchedule"),
        "No pod is Pending in the input, but node n1 has the taint gpu.",
        ("same is true of n2", "kubectl get events --all-namespaces"),
    ),
    "a node that is nearly full": Case(
        NODE.format("n1", "<none>", "job").replace("3 (75%)", "3900m (97%)"),
        "No pod is Pending in the input, but node n1 has only 100m cpu free.",
    ),
    "a node with a taint, and at its pod limit": Case(
        NODE.format("n1", "gpu:NoSchedule", "job").replace("110", "1"),
        "No pod is Pending in the input, but node n1 has the taint gpu, and runs its maximum of 1",
    ),
    "a cordoned node beside an open one": Case(
        f"{NODES}n1  Ready  <none>  9d  v1.35.1\nn2  Ready,SchedulingDisabled  <none>  9d  v1.35.1",
        "No pod was found in the input.",
        ("n2 is cordoned", "kubectl get events --all-namespaces"),
        ("The snapshot contains no pods",),
    ),
    "two claims": Case(
        f"{CLAIMS}files  Pending  turbo  9m\nindex  Pending  turbo  9m\n\n"
        f"{CLASSES}basic (default)   a.b/c   Delete   Immediate   false   9d\n",
        "PersistentVolumeClaim default/files would keep a pod Pending",
        ("StorageClass turbo", "claim index is Pending too"),
    ),
    "a pod without its state": Case(
        "Name:  web\nNamespace:  shop\nPriority:  0\n", "Pod shop/web may be Pending"
    ),
}


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_pieces_get_their_answer(case, tmp_path):
    (file := tmp_path / "text").write_text(case.text)

    _, screen, notes = ask("why", "-f", str(file))

    told = flat(f"{screen}{notes}")
    assert flat(screen).startswith(case.headline), screen
    assert [phrase for phrase in case.has if phrase not in told] == [], screen
    never = *case.never, "unnamed", "<unknown>"  # a later fix begins with "Or" and in lower case
    assert [phrase for phrase in never if phrase.lower() in told.lower()] == [], screen
    assert form_faults(screen) == []


def test_namespace_of_the_question_is_that_of_a_text_without_one(tmp_path):
    (file := tmp_path / "text").write_text(f"{MANIFEST}{PODS}web  0/1  Pending  0  1m\n")

    assert ask("why", "web", "-n", "shop", "-f", str(file)).out.startswith(WEB)


def read(text):
    return read_files([Document("text", text.encode())])


@pytest.mark.parametrize(
    ("status", "restarts", "phase"),
    [
        ("OutOfcpu", 0, "Failed"),
        ("NodeAffinity", 0, "Failed"),
        ("RegistryUnavailable", 0, "Pending"),
        ("SignatureValidationFailed", 0, "Pending"),
        ("RunContainerError", 0, "Pending"),
        ("ImagePullBackOff", 3, "Running"),
        ("CrashLoopBackOff", 3, "Running"),
        ("Init:0/2", 0, "Pending"),
        ("Init:Error", 3, "Pending"),
        ("Init:Error", 0, None),
        ("Error", 0, None),
        ("Completed", 0, "Succeeded"),
    ],
)
def test_status_gives_the_phase_or_leaves_it_unknown(status, restarts, phase):
    snapshot = read(f"{PODS}web  0/1  {status}  {restarts}  1m\n")

    (pod,) = snapshot.all(Pod).values()

    assert (
        None if "status.phase" in snapshot.unknown_fields_of(pod) else pod.status.phase
    ) == phase


@pytest.mark.parametrize(("cells", "name"), [("gold", None), ("3par  <unset>", "3par")])
def test_class_of_attributes_is_no_storage_class(cells, name):
    heading = CLAIMS.replace("AGE\n", "VOLUMEATTRIBUTESCLASS   AGE\n")

    (claim,) = read(f"{heading}a   Pending   {cells}   9s\n").all(PersistentVolumeClaim).values()

    assert claim.spec.storage_class_name == name
