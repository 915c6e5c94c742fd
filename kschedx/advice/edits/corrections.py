"""Edits that correct a value which is almost right, such as a misspelt label or name.

For example, a pod selects `disktype=sdd`, and the nodes have `disktype=ssd`. The diagnosis finds
the value that was meant, as a `MeantLabel`, `MeantValue` or `MeantTaint`. The edits inherit the
wrong and the right value from those classes.

An edit is one change within a fix (see `edit.py`). Its `apply...` methods make it in a simulation,
`message` and `describe` put it in words, and `step` gives the user the command for it.
"""

from collections.abc import Iterator
from typing import Any, ClassVar, Self

from kschedx.advice.edits.edit import NODE_OWNER, Cost, Edit, FixScope, PodEdit, Step
from kschedx.advice.kubectl.diffs import Diff, field_diff
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.nested_values import value_at
from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.diagnosis.meant_values import MeantLabel, MeantTaint, MeantValue
from kschedx.model.api.json_patch import Operation, apply_patch, as_document
from kschedx.model.api.meta import Object
from kschedx.model.api.pod import Pod
from kschedx.model.api.storage import PersistentVolume, StorageClass
from kschedx.model.api.workloads.workload import Templated
from kschedx.model.cluster.views.cluster_view import ClusterView
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
)
from kschedx.model.cluster.wording.printed_commands import kubectl, replace_command
from kschedx.model.cluster.workloads.ownership import template_owner
from kschedx.model.snapshot.admission.unread_fields import with_start_in_template
from kschedx.model.snapshot.kinds import POD_SPEC_PATHS
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.rows.row import Label, Row
lazy from kschedx.model.snapshot.admission import references


class CorrectNodeLabel(MeantLabel, PodEdit):
    """An edit that replaces a misspelt or deprecated node label in the pod's rules."""

    code: ClassVar[str] = "correct-node-label"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    proviso: ClassVar[str] = "if those are the right nodes"
    is_guess: bool = False
    """Whether the new value is merely the only one that the nodes have."""

    @property
    def corrects_misspelling(self) -> bool:
        return not self.is_guess

    @property
    def message(self) -> str:
        if self.new_value is None:  # only the label's key is corrected
            return f"select nodes by the label {self.new_key} instead of {self.key}"
        return f"select nodes with {self.new_key}={self.new_value}"

    def describe(self, scope: FixScope) -> str:
        return self.message if self.new_value is None else f"{self.message} instead"


class SelectOtherValue(CorrectNodeLabel):
    """An edit that selects another member of a series, such as the next zone."""

    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    remedy: ClassVar[RemedyKind] = RemedyKind.RELAX_RULE


class CorrectValue(MeantValue, PodEdit):
    """An edit that replaces a misspelt name in the pod's spec, wherever a certain field has it."""

    code: ClassVar[str] = "correct-value"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED

    @classmethod
    def of(cls, value: MeantValue) -> Self:
        return cls(value.noun, value.wrong, value.right, value.field_pattern)

    @property
    def corrects_misspelling(self) -> bool:
        # A subclass with a higher cost makes a real change, and does not mend a misspelling.
        return self.cost is Cost.REPAIRED

    @property
    def message(self) -> str:
        return f"change the {self.noun} {self.wrong} to {self.right}"

    def describe(self, scope: FixScope) -> str:
        return f"{self.message} in {scope.workload_text}"

    def unread_patch(self, original: Any, path: str) -> tuple[Operation, ...]:
        dotted_path = path[1:].replace("/", ".")  # `path` is a JSON pointer
        return tuple(self.patch_operations(value_at(original, dotted_path), path))

    def document_to_patch(self, item: Object, snapshot: Snapshot) -> Any:
        if not item.metadata.facts.references:
            return super().document_to_patch(item, snapshot)
        saved = references.saved_references(item, snapshot)
        return references.as_sparse_document(saved, POD_SPEC_PATHS.get(item.kind_name, ""))

    def apply_to_workload[WorkloadT: Templated](self, workload: WorkloadT) -> WorkloadT:
        changed = super().apply_to_workload(workload)
        if not (saved := workload.metadata.facts.references):
            return changed
        patch = self.patch_operations(references.as_sparse_document(saved, ""), "")
        pointers = {operation["path"] for operation in patch}
        if not pointers:
            return changed
        # The fact stands in for the fields, so that a simulation sees a new template.
        fields = (*changed.template.metadata.facts.changed_fields, self.noun)
        changed = changed.with_template_facts(changed_fields=fields)
        changed = references.with_new_references(changed, pointers, self.right)
        return with_start_in_template(changed, Snapshot(), is_draft=False)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        step = super().step(pod, cluster)
        workload = template_owner(pod, cluster.snapshot)
        if step.patch or workload is None or self.apply_to_pod(pod) != pod:
            return step
        return replace(step, is_field_unread=cluster.snapshot.original_as_read(workload) is None)


class RestoreValue(CorrectValue):
    """An edit that gives a field the value that it had in the previous revision."""

    @property
    def message(self) -> str:
        return f"set {self.noun} back to {self.right}"


class UseDefaultScheduler(CorrectValue):
    """An edit that gives the pod to the default scheduler, in place of one that does not run."""

    code: ClassVar[str] = "use-default-scheduler"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.RULE_LOOSENED
    proviso: ClassVar[str] = "if that scheduler will do"

    def describe(self, scope: FixScope) -> str:
        return (
            f"change the schedulerName of {scope.workload_text} from {self.wrong} to {self.right}"
        )


class LookInNamespace(PodEdit):
    """An edit that lets the first term of the required pod affinity look in another namespace."""

    code: ClassVar[str] = "look-in-namespace"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    proviso: ClassVar[str] = "if it means that pod"
    namespace: str

    @property
    def message(self) -> str:
        return f"add namespace {self.namespace} to the pod affinity"

    def describe(self, scope: FixScope) -> str:
        return f"let the pod affinity look in namespace {self.namespace}"

    def apply_to_pod(self, pod: Pod) -> Pod:
        affinity = pod.spec.affinity
        if affinity is None or not affinity.pod_affinity or not affinity.pod_affinity.required:
            return pod
        first_term, *other_terms = affinity.pod_affinity.required
        first_term = replace(first_term, namespaces=(*first_term.namespaces, self.namespace))
        pod_affinity = replace(affinity.pod_affinity, required=(first_term, *other_terms))
        return pod.with_spec(affinity=replace(affinity, pod_affinity=pod_affinity))


class CorrectStorageClass(Edit):
    """An edit that recreates a StorageClass with another provisioner or zone."""

    code: ClassVar[str] = CorrectValue.code
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    proviso: ClassVar[str] = "if that is meant"
    name: str
    noun: str
    """What the value is, such as "provisioner" or "zone"."""
    wrong: str
    right: str

    @property
    def message(self) -> str:
        return f"recreate StorageClass {self.name} with the {self.noun} {self.right}"

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield Row(Label.NOTE, "existing volumes stay as they are")

    def _patch(self, cluster: ClusterView) -> list[Operation]:
        document = as_document(cluster.snapshot.all(StorageClass)[self.name])
        # The value is the provisioner, or one of the `values` of `allowedTopologies`.
        correction = CorrectValue(self.noun, self.wrong, self.right, r"provisioner|values/\d+")
        return list(correction.patch_operations(document, ""))

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        item = cluster.snapshot.all(StorageClass)[self.name]
        return cluster.with_objects([apply_patch(item, self._patch(cluster))])

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        command = replace_command(("storageclass", self.name), self._patch(cluster))
        return Step(self.code, self.message, command=command)


class CorrectTaint(MeantTaint, Edit):
    """An edit that replaces a misspelt taint on all nodes that have it."""

    code: ClassVar[str] = "correct-taint"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    approver: ClassVar[str] = NODE_OWNER

    @property
    def message(self) -> str:
        return f"change the taint {self.wrong} of {join_few_names(self.nodes)} to {self.right}"

    @property
    def command(self) -> CommandLine:
        """The kubectl command that sets the right taint and gets rid of the wrong one."""
        # A taint with the same key is overwritten. One with another key must be removed, with "-".
        remove_wrong = "--overwrite" if self.right.key == self.wrong.key else f"{self.wrong}-"
        return kubectl("taint", "nodes", *self.nodes, str(self.right), remove_wrong)

    def step(self, pod: Pod, cluster: ClusterView) -> Step:
        return Step(self.code, self.message, command=self.command)


class CorrectVolumeNode(Edit):
    """An edit that replaces the misspelt nodes in the node affinity of a PersistentVolume."""

    code: ClassVar[str] = "correct-volume-node"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.CORRECT_VALUE
    cost: ClassVar[Cost] = Cost.REPAIRED
    corrects_misspelling: ClassVar[bool] = True
    volume: str
    wrong: tuple[str, ...]
    """All nodes that the affinity names, none of which exists."""
    right: tuple[str, ...]
    """For each of `wrong`, the node that was meant, or the same name if none is similar."""

    @property
    def _corrections(self) -> dict[str, str]:
        pairs = zip(self.wrong, self.right, strict=True)
        return {wrong: right for wrong, right in pairs if wrong != right}

    @property
    def intended(self) -> str:
        """The nodes that were meant, as a phrase."""
        return join_few_names(list(dict.fromkeys(self._corrections.values())))

    @property
    def message(self) -> str:
        return (
            f"recreate PersistentVolume {self.volume} and its claim "
            f"with {self.intended} in the node affinity"
        )

    def rows(self, scope: FixScope) -> Iterator[Row]:
        yield volume_affinity_diff(self.volume, self.wrong, self.right).row

    def apply_to_cluster(self, cluster: ClusterView) -> ClusterView:
        volume = cluster.snapshot.all(PersistentVolume)[self.volume]
        spec = volume.spec
        for wrong, right in self._corrections.items():
            correction = CorrectValue("node", wrong, right, r"nodeAffinity/.+/values/\d+")
            spec = apply_patch(spec, correction.patch_operations(as_document(spec), ""))
        return cluster.with_objects([replace(volume, spec=spec)])


def volume_affinity_diff(volume: str, wrong: tuple[str, ...], right: tuple[str, ...]) -> Diff:
    """Return the diff that replaces the `wrong` values in a PersistentVolume's node affinity."""
    path = "spec.nodeAffinity.required.nodeSelectorTerms[*].matchExpressions[*].values"
    return field_diff(f"PersistentVolume {volume}", path, list(wrong), list(right))
