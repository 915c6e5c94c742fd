"""The base classes of edits. An edit is one change to a pod or its cluster, as a value.

A fix consists of one or more edits, such as "uncordon n1". Each edit can do three things:

- `apply` makes it on a copy of the cluster, so that the fix can be simulated.
- `describe` and `rows` put it in words, given a `FixScope`. A row is a labelled line of the answer.
- `step` returns a `Step`, which has the patch and the command with which the user makes it.
"""

import enum
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import cached_property
from typing import Any, ClassVar, Final, Self, cast

from kschedx.advice.kubectl.recreation import find_recreatable, recreate_command
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import Record, replace
from kschedx.model.api.json_patch import Operation, json_patch
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod, PodTemplate
from kschedx.model.api.release import is_older
from kschedx.model.api.workloads.job import Job
from kschedx.model.api.workloads.workload import Templated, Workload
from kschedx.model.cluster.nodes.target_pools import TargetPools
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    NO_COMMAND,
    CommandLine,
    PatchCommand,
)
from kschedx.model.cluster.wording.printed_commands import ResourcePatch, patch_command
from kschedx.model.cluster.wording.references import ObjectIdentity
from kschedx.model.cluster.wording.round_amounts import round_amounts
from kschedx.model.cluster.wording.units import Unit
from kschedx.model.cluster.workloads.operators import OperatorResource
from kschedx.model.cluster.workloads.ownership import (
    manifest_pod_spec,
    template_owner,
    top_controller_of,
)
from kschedx.model.cluster.workloads.template_differences import TemplateDifferences
from kschedx.model.snapshot.kinds import BY_TYPE, POD_SPEC_PATHS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.simulate.outcome import Outcome
from kschedx.rows.naming import Naming
from kschedx.rows.row import Label, Row


class FixScope(Naming, dict=True):
    """What a fix is about: its pod and cluster, and the namespace that names omit."""

    pod: Pod
    spec_source: OperatorResource | str = ""
    """What defines the pod's spec, such as "Deployment web"; empty if an operator has made it."""
    is_new_pod: bool = False
    """Whether the pod is yet to be made from a new template, so that nothing needs a restart."""
    changes_several_sets: bool = False
    """Whether the fix also changes other groups of an operator's pods than that of `pod`."""
    corrects_planned_change: bool = False
    """Whether the fix corrects a planned change, which the custom resource does not have yet."""
    unit: Callable[[str], Unit] | None = None
    """Gives the unit in which the rest of the answer shows a resource, by the resource's name."""
    outcome_without_fix: Outcome | None = None
    """What happens without the fix; None if that was not simulated."""

    @cached_property
    def target_pools(self) -> TargetPools:
        return TargetPools(self.pod, self.cluster)

    @property
    def workload_text(self) -> str:
        return str(self.spec_source or "the pod")

    def format_amounts(self, resource: str, before: int, after: int) -> tuple[str, str]:
        """Format an old and a new amount, in the answer's unit if the new one is exact in it."""
        unit = self.unit(resource) if self.unit else Unit.of(resource, before, [after])
        if unit.format_number(after) != unit.format_number(
            after, needed=True
        ):  # rounded down, and rounded up
            unit = Unit.of(resource, after, [before, 1])
        return unit.format_number(before, needed=True), unit.format_number(after)


class Cost(enum.IntEnum):
    """The disruption that an edit causes, from least to most. Cheaper edits are tried first."""

    REPAIRED = 0
    """The edit repairs a mistake or uses idle capacity, such as by uncordoning a node."""
    NODE_ADDED = 1
    POD_CHANGED = 2
    """The pod requests less, or its spec changes without giving up a placement rule."""
    RULE_LOOSENED = 3
    """The pod gives up a rule about where it runs."""
    NODE_CHANGED = 4
    OTHER_POD = 5
    """Another pod is moved or deleted."""


NODE_OWNER: Final = "whoever runs the nodes"
"""The person who must agree to an edit of nodes."""
KUBELET: Final = "KubeletConfiguration"
"""The `kind` of the kubelet's configuration file. The API server has no such objects."""
CLAIM_TEMPLATES: Final = "/spec/volumeClaimTemplates"
"""JSON pointer to a StatefulSet's volumeClaimTemplates, which are immutable."""


class Step(Record):
    """The instructions for making one edit."""

    code: str
    """The stable identifier of the kind of edit, such as "set-partition"."""
    message: str
    """The edit in words, such as "uncordon n1"."""
    target: ObjectIdentity | None = None
    """The object that the edit changes; None if it changes no existing object."""
    patch: tuple[Operation, ...] = ()
    """The change to the target, as a JSON patch (RFC 6902).

    It is empty in three cases. The edit can only be made with a command. Or the target is a custom
    resource. Or the field to change is in the pod, but not in its workload's template.
    """
    command: CommandLine = NO_COMMAND
    """The command that makes the edit; empty if the edit has to be made by hand."""
    prerequisite: CommandLine = NO_COMMAND
    """A command to run before `command`; empty if none is needed."""
    wait: str = ""
    """What the next step has to wait for, such as "until the new nodes are Ready"; may be empty."""
    confirm_command: CommandLine = NO_COMMAND
    """A read-only command with which the user can confirm the cause; usually empty."""
    look_for: str = ""
    """What to look for in the output of `confirm_command`."""
    looked_up_placeholder: str = ""
    """The placeholder in `command` whose value `confirm_command` shows, such as "NEW_SIZE".

    It is often empty.
    """
    is_check_first: bool = False
    """Whether `confirm_command` helps to decide if the commands should be run at all."""
    hints: tuple[Row, ...] = ()
    """The rows to read before `command`, such as where to find the values of its placeholders."""
    owner: str = ""
    """The custom resource in which to make the change, such as "Cluster pg"; usually empty.

    Its operator writes the target and may undo a patch, so a command patches the custom resource.
    """
    deployed_by: str = ""
    """The tool or release that deploys the target, such as "Helm release loki"; empty if unknown.

    If that tool would soon revert a direct change, the step has no command.
    """
    scaled_by: str = ""
    """The autoscaler that overwrites the target's replicas, such as "ScaledObject web".

    The change has to be made in its limits, so the step has no command. Usually empty.
    """
    combined_command: CommandLine = NO_COMMAND
    """One command for this step and the others on the same object, which a card shows instead."""
    resource_patch: ResourcePatch | None = None
    """The change as a patch of the operator's custom resource; None if its field is not certain."""
    deleted_pods: tuple[str, ...] = ()
    """The pods that `command` deletes, so that they are recreated, as "namespace/name"."""
    required_pending_pod: str = ""
    """The pod that must still wait for `command` to succeed, as "namespace/name"."""
    is_field_unread: bool = False
    """Whether there is no patch because the input lacks the field, which the target may have."""
    may_be_gone: bool = False
    """Whether the controller may have replaced the pod to delete by then."""
    edit: Edit | None = None
    """The edit that the step makes; None for a step that only follows from the others."""

    @property
    def confirms_first(self) -> bool:
        """Whether `confirm_command` runs before `command`, as when it shows a placeholder value."""
        return self.is_check_first or (
            bool(self.looked_up_placeholder)
            and self.looked_up_placeholder in self.command.placeholders
        )

    @property
    def only_patches(self) -> bool:
        """Whether `command` does nothing but apply `patch` to the target."""
        return bool(self.patch) and isinstance(self.command, PatchCommand)

    @property
    def changes_claim_template(self) -> bool:
        return bool(self.patch) and self.patch[0]["path"].startswith(CLAIM_TEMPLATES)


class Edit(Record):
    """Base class of all edits. Each subclass is one kind of edit, and its fields give the details.

    A subclass sets `code`, `usual_kind` and `cost`. The code is public, and never changes.
    `message` is the text for programs, with full object names. People see `describe` and `proviso`
    as the line of action, and `rows` below the simulated result.
    """

    code: ClassVar[str]
    cost: ClassVar[Cost]
    usual_kind: ClassVar[RemedyKind]
    """The kind of fix, for their order. A subclass whose kind varies overrides `remedy` too."""
    removes_placement_rule: ClassVar[bool] = False
    """Whether the edit completely removes one of the pod's placement rules."""
    needs_diff: ClassVar[bool] = False
    """Whether to always show the edit's YAML diff, because its text does not say what to write."""
    follows_change: ClassVar[bool] = False
    """Whether the edit is to be made after the user's change, and not before it."""
    changes_strategy: ClassVar[bool] = False
    """Whether the edit changes how many pods a rollout may stop at a time."""
    in_custom_resource: ClassVar[bool] = False
    """Whether the edit changes a custom resource itself, so that its operator won't revert it."""
    defeats_workload: ClassVar[bool] = False
    """Whether the workload no longer does its job afterwards, or its rollout never ends."""
    restores_template: ClassVar[bool] = False
    """Whether the edit gives fields of the template the values that they had before a change."""
    raised_limit_kind: ClassVar[type[Object] | None] = None
    """The kind of object whose limit the edit raises, such as ResourceQuota; usually None.

    If the user's script writes such an object, the edit has to be made after the script.
    """
    since_minor: ClassVar[int] = 0
    """The first minor version of Kubernetes that has the edit's field by default."""
    shrinks_other: ClassVar[bool] = False
    """Whether the edit shrinks or stops another workload for good."""
    is_approver_obvious: ClassVar[bool] = False
    """Whether the action already shows who must agree, so that only --details prints `approver`."""

    @property
    def remedy(self) -> RemedyKind:
        """The kind of a fix that consists of this edit."""
        return self.usual_kind

    @property
    def is_auxiliary(self) -> bool:
        """Whether the edit only completes the others of a fix, and so does not decide its kind."""
        return False

    @property
    def rewrites_change(self) -> bool:
        """Whether the user must edit the planned manifests, even if the edit has a command too."""
        return False

    @property
    def change_size(self) -> float:
        """How much the edit changes, to compare it with others of its kind."""
        return self.removes_placement_rule  # 1 for removing a whole rule, and otherwise 0

    @property
    def new_replica_count(self) -> int | None:
        """The number of replicas that the edit gives its step's target; None if it keeps them."""
        return None

    @property
    def corrects_misspelling(self) -> bool:
        """Whether the edit corrects a misspelling. Other fixes should then not work around it."""
        return False

    @property
    def approver(self) -> str:
        """Who must agree, such as "whoever runs the nodes"; empty if only the pod's owner must."""
        return ""

    @property
    def question(self) -> str:
        """What to ask the `approver`, such as "whether n1 has a=b"; empty to just agree."""
        return ""

    @property
    def rule(self) -> tuple[str, ...]:
        """A key for the placement rule that the edit loosens, such as the pod's node affinity.

        Different kinds of edit have equal keys if they loosen the same rule. The key is empty if no
        other kind of edit can loosen that rule.
        """
        return ()

    def milder_versions(self) -> Iterable[Self]:
        """Return versions of the edit that change its amount less, the smallest change first."""
        return ()

    def relies_on(self, other: Edit) -> bool:
        """Return whether the edit makes no sense without `other`, even if it happens to work."""
        return False

    def for_more_pods(self, pods: int) -> Self:
        """Return the edit with an amount for this many more pods; unchanged if it has no amount."""
        return self

    @property
    def message(self) -> str:
        """The edit as a short instruction, without a full stop."""
        raise NotImplementedError

    def describe(self, scope: FixScope) -> str:
        """Return the edit as one short clause that begins with a verb.

        It has no capital and no full stop, so that it can be joined with others.
        """
        return self.describe_together((), scope) or self.message

    def describe_together(self, others: Sequence[Self], scope: FixScope) -> str:
        """Return one instruction for this edit and others of its kind; empty if each needs one."""
        return ""

    @property
    def proviso(self) -> str:
        """What only the user can judge, such as "if its images are built for arm64"; or empty."""
        return ""

    @property
    def drawback(self) -> str:
        """The text of a Harm row that no simulation shows; empty if there is none."""
        return ""

    def drawbacks(self, pod: Pod) -> Iterator[str]:
        """Yield what the edit gives up for this pod: by default, `drawback` and `lost_data`."""
        return filter(None, [self.drawback, *self.lost_data(pod)])

    def open_proviso(self, scope: FixScope) -> str:
        """Return `proviso`, or "" if the fix's pod shows that the proviso is met."""
        return self.proviso

    def proviso_in_note(self, scope: FixScope) -> str:
        """Return `open_proviso` in words that are clear without the edit's clause before them."""
        return self.open_proviso(scope)

    def lost_data(self, pod: Pod) -> Iterator[str]:
        """Yield a clause on the data that the pod no longer has after the edit."""
        return iter(())

    def rows(self, scope: FixScope) -> Iterator[Row]:
        """Yield the edit's Harm, Ask and Note rows. What the simulation shows is not among them."""
        yield from (Row(Label.HARM, text) for text in self.drawbacks(scope.pod))
        if self.approver:
            text = ", ".join(filter(None, (self.approver, self.question)))
            yield Row(Label.ASK, text, is_detail=self.is_approver_obvious)

    def warning(self, scope: FixScope, veto: str) -> str:
        """Return a sentence of the form "Do not ...: `veto`.".

        Only destructive edits that users are likely to try have a warning. The others return "".
        """
        return ""

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        """Return the pod and the cluster as they are after the edit, for a simulation."""
        return pod, self.apply_to_cluster(cluster)

    def other_workloads_to_roll_out(self, snapshot: Snapshot) -> Sequence[Workload]:
        """Return the other workloads that the edit rolls out, with their new templates."""
        return ()

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        """Return the changed cluster. An edit that needs the pod overrides `apply` instead."""
        return cluster

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        return workload

    def can_be_made_in(self, cluster: ClusterView) -> bool:
        """Return False if the edit needs an object that `cluster` does not have.

        The edits for a foreseen problem are found in a simulated cluster, but made in the real one.
        """
        return True

    def for_workload(self, item: Workload, stored: Workload | None) -> Edit | None:
        """Return the same edit for another workload; None if that workload gets no edit.

        `item` is the workload as the user's change leaves it, and `stored` as the cluster has it.
        """
        return None

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        """Return the instructions for making the edit. By default, they have no command."""
        return Step(self.code, self.message)

    def for_neighbour(self, snapshot: Snapshot) -> tuple[Edit, Pod] | None:
        """If the edit changes another workload, return it as that workload's own, with its pod.

        Return None if the edit changes no other workload.
        """
        return None

    def linked_step(self, pod: Pod, cluster: ClusterView) -> Step:
        """Return `step` with its field `edit` set, so that later stages know what it changes."""
        return replace(self.step(pod, cluster), edit=self)

    def patch_step(self, target: ObjectIdentity, patch: tuple[Operation, ...]) -> Step:
        """Return the instructions for making the edit with a JSON patch."""
        command = patch_command(target.kind, target.namespace, target.name, patch)
        return Step(self.code, self.message, target, patch, command)

    def workload_step(self, workload: Templated) -> Step:
        """Return the instructions for making the edit in the workload that owns the pending pod."""
        target = ObjectIdentity.of(workload)
        changed = self.apply_to_workload(workload)
        patch = json_patch(workload, changed)
        # An Argo Rollout may take its template from another workload, which is then patched.
        if (source := workload.template_source) and changed.template != workload.template:
            target = ObjectIdentity(source.kind, workload.namespace, source.name)
            patch = json_patch(workload.template, changed.template, "/spec/template")
        patch = _guard_containers(patch, workload)
        in_strategy = any(change["path"].startswith("/spec/updateStrategy") for change in patch)
        strategy_resource = workload.strategy_resource if in_strategy else ""
        kind = strategy_resource or target.kind
        # Without a patch, the field is not in the template: a webhook, say, adds it to the pods.
        command = patch_command(kind, target.namespace, target.name, patch) if patch else NO_COMMAND
        return Step(self.code, self.message, target, patch, command)


class KeyedEdit(Edit):
    """Base class of the edits whose message names an object as "namespace/name".

    People see the name without its namespace, if that is the namespace of the whole answer.
    """

    def message_in(self, namespace: str) -> str:
        """Return the message, with names that omit this namespace."""
        raise NotImplementedError

    @property
    def message(self) -> str:
        return self.message_in(namespace="")  # no namespace is omitted

    def describe(self, scope: FixScope) -> str:
        return self.message_in(scope.namespace)


_MOST_COUNTS: Final = 5000
"""How many milder counts an edit offers. A field may hold billions, so then they are spread out."""


class CountEdit(Edit):
    """Mixin for the edits that change a count from their field `before` to their field `after`."""

    def milder_versions(self: Any) -> list[Any]:
        direction = 1 if self.after > self.before else -1
        step = direction * (abs(self.after - self.before) // _MOST_COUNTS + 1)
        return [replace(self, after=count) for count in range(self.before + step, self.after, step)]


class AmountEdit(Edit):
    """Mixin for the edits that raise their field `resource` from `before` to `after`."""

    def milder_versions(self: Any) -> list[Any]:
        amounts = round_amounts(self.resource, self.before, self.after)
        return [replace(self, after=amount) for amount in amounts]


Edits = tuple[Edit, ...]


def remedy_kind_of(edits: Edits) -> RemedyKind:
    """Return the kind of a fix, which is that of its least preferred edit."""
    deciding_edits = [edit for edit in edits if not edit.is_auxiliary] or edits
    return max(edit.remedy for edit in deciding_edits)


def are_supported(edits: Edits, snapshot: Snapshot) -> bool:
    """Return whether the cluster's version of Kubernetes has the fields that the edits set."""
    return not any(is_older(snapshot.version, edit.since_minor) for edit in edits)


def apply_all(edits: Edits, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
    """Return the pod and the cluster after the edits."""
    for edit in edits:
        pod, cluster = edit.apply(pod, cluster)
    return pod, cluster


def apply_to_workload[WorkloadT: Templated](
    edits: Iterable[Edit], workload: WorkloadT
) -> WorkloadT:
    """Return the workload after the edits."""
    for edit in edits:
        workload = edit.apply_to_workload(workload)
    return workload


def _guard_containers(patch: Sequence[Operation], workload: Templated) -> tuple[Operation, ...]:
    """Add "test" operations to a JSON patch that check the names of the patched containers.

    The patch then fails if a container is no longer at the expected index.
    """
    spec = workload.template.spec
    spec_path = "/".join(("/spec", *workload.template_path, "spec"))
    container_path = re.compile(rf"{spec_path}/(containers|initContainers)/(\d+)")
    lists = {"containers": spec.containers, "initContainers": spec.init_containers}
    paths = (operation.get(key, "") for operation in patch for key in ("from", "path"))
    matches = (container_path.match(path) for path in paths)
    patched = dict.fromkeys((match[1], int(match[2])) for match in matches if match)
    tests: list[Operation] = []
    for field, index in patched:
        if index < len(lists[field]):
            name_path = f"{spec_path}/{field}/{index}/name"
            tests.append({"op": "test", "path": name_path, "value": lists[field][index].name})
    return (*tests, *patch)


class PodEdit(Edit):
    """Base class of the edits of a pod's spec.

    Most of a pod's spec is immutable, so the change is made where the pod comes from: in the
    template of its workload, or in its manifest.
    """

    cost: ClassVar[Cost] = Cost.POD_CHANGED
    prefers_unread_patch: ClassVar[bool] = False
    """Whether `unread_patch` has the whole edit, with the fields that kschedx does read."""

    def apply_to_pod(self, pod: Pod) -> Pod:
        raise NotImplementedError

    def command(self, template: Pod, workload: Sequence[str]) -> CommandLine:
        """Return a kubectl command that makes the edit more briefly than a patch; may be empty.

        `workload` holds the kubectl arguments that name the workload, such as ("deployment/web",
        "-n", "default").
        """
        return NO_COMMAND

    def unread_patch(self, original: Any, path: str) -> tuple[Operation, ...]:
        """Return the edit's patch of fields that kschedx's `Pod` type lacks; usually empty.

        `original` is the object as it was read, and `path` is the JSON pointer to its pod spec.
        """
        return ()

    def document_to_patch(self, item: Object, snapshot: Snapshot) -> Any:
        """Return the `original` for `unread_patch`; None if the input lacks it."""
        return snapshot.original_document(item)

    def apply(self, pod: Pod, cluster: ClusterView) -> tuple[Pod, ClusterView]:
        return self.apply_to_pod(pod), cluster

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        changed = workload.with_each_template(self._apply_to_template)
        return changed if changed == workload else changed.allowing_recreation()

    def for_workload(self, item: Workload, stored: Workload | None) -> Edit | None:
        return self if self.apply_to_workload(cast("Any", item)) != item else None

    def _apply_to_template(self, template: PodTemplate) -> PodTemplate:
        spec = self.apply_to_pod(Pod(metadata=template.metadata, spec=template.spec)).spec
        return replace(template, spec=spec)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        workload = template_owner(pod, cluster.snapshot)
        differences = TemplateDifferences.of(pod, cluster.snapshot)
        # If the template is not newer than the pod, admission has made the differences between
        # them. No patch of the template can change such a rule.
        by_admission = not differences.template_may_be_newer
        if (
            workload
            and by_admission
            and differences.are_affected_by_edit(pod, self.apply_to_pod(pod))
        ):
            return Step(self.code, self.message, ObjectIdentity.of(workload))
        # A workload that has a controller gets its template from there, so a patch would not last.
        if workload is None or workload.metadata.controller is not None:
            return self._manifest_step(pod, cluster.snapshot)
        step = self.workload_step(workload)
        original = self.document_to_patch(workload, cluster.snapshot)
        path = POD_SPEC_PATHS.get(workload.kind)
        may_be_unread = self.prefers_unread_patch or not step.patch
        if may_be_unread and path and (patch := self.unread_patch(original, path)):
            command = patch_command(workload.kind, workload.namespace, workload.name, patch)
            step = replace(step, patch=patch, command=command)
        if BY_TYPE[type(workload)].is_custom:
            return step  # kubectl set knows only the built-in kinds
        kind = workload.kind.lower()
        template = Pod(spec=workload.template.spec)
        command = self.command(template, (f"{kind}/{workload.name}", "-n", workload.namespace))
        return replace(step, command=command) if step.patch and command else step

    def _manifest_step(self, pod: Pod, snapshot: Snapshot) -> Step:
        """Return the step for a pod that comes from a Job, a CronJob, an operator, or nothing."""
        owner = top_controller_of(pod, snapshot)
        target = ObjectIdentity("Pod", pod.namespace, pod.name, pod.metadata.uid)
        if owner is not None:
            target = ObjectIdentity(owner.kind, pod.namespace, owner.name, owner.uid)
        path = POD_SPEC_PATHS.get(target.kind)
        if path is None:  # it is not known where this kind has its pod spec, so there is no patch
            return Step(self.code, self.message, target)
        item = find_recreatable(target, pod, snapshot)  # None if recreating it could lose something
        job = snapshot.get(Job, f"{pod.namespace}/{target.name}")
        job = job if job and job.metadata.uid == target.uid else None
        # The priority is computed from the class, and is in no manifest.
        written = Pod(spec=manifest_pod_spec(item or job or pod)).with_spec(priority=None)
        patch = json_patch(written.spec, self.apply_to_pod(written).spec, path)
        if self.prefers_unread_patch or not patch:
            patch = (
                self.unread_patch(item and self.document_to_patch(item, snapshot), path) or patch
            )
        command = recreate_command(item, patch, snapshot) if item and patch else NO_COMMAND
        return Step(self.code, self.message, target, patch, command)
