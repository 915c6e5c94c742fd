"""Edit: one single change to a pod or to its cluster. A value: it can be replayed and explained."""

from __future__ import annotations

import enum
import re
from collections.abc import Mapping, Sequence
from typing import ClassVar, Final, TypeVar

from kschedx.api.change import replaced
from kschedx.api.json_patch import Operation, json_patch
from kschedx.api.meta import OwnerReference
from kschedx.api.pod import Pod
from kschedx.api.published import published
from kschedx.api.record import Record, replace
from kschedx.cluster.ownership import WITH_TEMPLATE, Templated, source_of, template_owner
from kschedx.cluster.references import ObjectIdentity
from kschedx.cluster.views import ClusterView
from kschedx.fixes.commands import patch_command

W = TypeVar("W", bound=Templated)


class Cost(enum.IntEnum):
    """What an edit disturbs, in the order in which an experienced colleague tries edits."""

    REPAIRED = 0
    """Something broken is repaired, or something idle is used."""
    NODE_ADDED = 1
    POD_CHANGED = 2
    """The pod asks for less, or says the same in a better way."""
    RULE_LOOSENED = 3
    """The pod gives up a rule about where it runs."""
    NODE_CHANGED = 4
    OTHER_POD = 5
    """Another pod is moved or deleted."""


NODE_OWNER: Final = "whoever runs the nodes"
KUBELET: Final = "KubeletConfiguration"
"""The kind of a file on the node; the API server does not have it."""
_CONTAINER: Final = re.compile(r"/spec/template/spec/(containers|initContainers)/(\d+)")
CLAIM_TEMPLATES: Final = "/spec/volumeClaimTemplates"
"""Where a StatefulSet has its claims. It is immutable."""
_SPECS: Final[Mapping[str, str]] = {
    "Pod": "/spec",
    "CronJob": "/spec/jobTemplate/spec/template/spec",
    **dict.fromkeys(WITH_TEMPLATE, "/spec/template/spec"),
}
"""Where a manifest has the pod's spec. Custom resources may have it anywhere."""
_THEN: Final[Mapping[str, str]] = {
    **dict.fromkeys(
        ("Pod", "PersistentVolumeClaim", "ResourceClaim", "Job", "Job.batch.volcano.sh"),
        ", then recreate it",
    ),
    "ResourceClaimTemplate": ", then recreate it and its pods",
    "CronJob": ", then recreate its Job",
    "Deployment": "",
}
"""What a changed manifest needs besides: by default the pods have to be recreated."""


class Step(Record):
    """How to make one edit."""

    code: str
    """The edit's code."""
    message: str
    """What to do."""
    target: ObjectIdentity | None = None
    """Null if the edit does not change an existing object."""
    patch: tuple[Operation, ...] = ()
    """JSON patch (RFC 6902) of the target.

    Empty if only a command makes the edit, if the target is a custom resource, and if it is a
    workload whose template lacks what its pod has."""
    command: str = ""
    """Empty if no command makes the edit: change the manifest."""
    prerequisite: str = ""
    """A command to run first."""

    @published
    def by_hand(self) -> str:
        """What to do if no command makes the edit; else empty."""
        if self.command or self.target is None or self.target.kind == "Node":
            return ""  # a node's command is missing only if kubectl would misread it
        name = f"{self.target.kind} {self.target.name}"
        if not self.patch and self.target.kind in WITH_TEMPLATE:
            return f"not in the template of {name}: something else adds it to the pods"
        if self.target.kind == KUBELET:
            node = self.target.name
            return f"change the kubelet configuration of {node}, then restart the kubelet"
        if self.patch and self.patch[0]["path"].startswith(CLAIM_TEMPLATES):
            return (
                f"change volumeClaimTemplates in the manifest of {name}, delete {name} with "
                "--cascade=orphan, apply the manifest, then delete the claim that is not bound"
            )
        then = _THEN.get(self.target.kind, ", then recreate its pods")
        return f"change the manifest of {name}{then}"


class Edit(Record):
    """A subclass is one kind of edit; its fields say what exactly changes.

    It sets `code` (kebab-case, public for ever) and `cost`.
    """

    code: ClassVar[str]
    cost: ClassVar[Cost]
    gives_up: ClassVar[bool] = False
    """The pod loses one of its rules altogether."""

    @property
    def ask(self) -> str:
        """Who has to agree, such as "whoever runs the nodes"; empty if the pod's owner decides."""
        return ""

    @property
    def rule(self) -> tuple[str, ...]:
        """The rule of the pod that it loosens; empty if no other kind of edit loosens it."""
        return ()

    @property
    def message(self) -> str:
        """What to do, in a few words, without a full stop."""
        raise NotImplementedError

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        """Return the pod and the cluster after the edit."""
        return pod, self.apply_to_cluster(cluster)

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        """Return the cluster after the edit.

        An edit that changes the pod, or depends on it, overrides `apply` instead.
        """
        return cluster

    def in_workload(self, workload: W) -> W:
        """The pod's own workload after the edit."""
        return workload

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        """How to make it, for this pod."""
        return Step(self.code, self.message)

    def workload_step(self, workload: Templated) -> Step:
        """How to make it in the pod's own workload."""
        target = ObjectIdentity.of(workload)
        patch = _guarded(json_patch(workload, self.in_workload(workload)), workload)
        # Without a patch something else, such as an admission webhook, changes the pods.
        place = target.kind, target.namespace, target.name
        command = patch_command(*place, patch) if patch else ""
        return Step(self.code, self.message, target, patch, command)


Edits = tuple[Edit, ...]


def _guarded(patch: Sequence[Operation], workload: Templated) -> tuple[Operation, ...]:
    """The patch, which fails if a container is no longer where the patch expects it."""
    spec = workload.spec.template.spec
    lists = {"containers": spec.containers, "initContainers": spec.init_containers}
    places = (operation.get(key, "") for operation in patch for key in ("from", "path"))
    tests = {
        (found[1], int(found[2])): None for place in places if (found := _CONTAINER.match(place))
    }
    return (
        *(
            {
                "op": "test",
                "path": f"/spec/template/spec/{kind}/{number}/name",
                "value": lists[kind][number].name,
            }
            for kind, number in tests
            if number < len(lists[kind])
        ),
        *patch,
    )


class PodEdit(Edit):
    """Base of all edits of the pod's spec.

    Most of a pod's spec is immutable, so the change is made where the pod comes from: in the
    template of its workload, or in its manifest.
    """

    cost: ClassVar[Cost] = Cost.POD_CHANGED

    def changed(self, pod: Pod) -> Pod:
        """The pod with its new spec."""
        raise NotImplementedError

    def command(self, template: Pod, workload: Sequence[str]) -> str:
        """A command that is shorter than the patch; empty if there is none.

        `workload` are kubectl's arguments, such as ("deployment/web", "-n", "default").
        """
        return ""

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        return self.changed(pod), cluster

    def in_workload(self, workload: W) -> W:
        template = workload.spec.template
        spec = self.changed(Pod(metadata=template.metadata, spec=template.spec)).spec
        changed = replaced(workload.spec, template=replaced(template, spec=spec))
        return replaced(workload, spec=changed)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        workload = template_owner(pod, cluster.snapshot)
        if workload is None or workload.metadata.controller is not None:
            return self._manifest_step(pod, source_of(pod, cluster.snapshot))
        step = self.workload_step(workload)
        kind = type(workload).__name__.lower()
        template = Pod(spec=workload.spec.template.spec)
        command = self.command(template, (f"{kind}/{workload.name}", "-n", workload.namespace))
        return replace(step, command=command) if step.patch and command else step

    def _manifest_step(self, pod: Pod, owner: OwnerReference | None) -> Step:
        target = ObjectIdentity("Pod", pod.namespace, pod.name, pod.metadata.uid)
        if owner is not None:
            target = ObjectIdentity(owner.kind, pod.namespace, owner.name, owner.uid)
        path = _SPECS.get(target.kind)
        if path is None:
            return Step(self.code, self.message, target)
        written = pod.with_spec(priority=None)  # computed from the class, in no manifest
        patch = json_patch(written.spec, self.changed(written).spec, path)
        return Step(self.code, self.message, target, patch)
