"""Proposes to restore single fields of a pod template, while the rest of its last change stays.

For example, a release brings a new image and a wrong nodeSelector. The fix puts the earlier
selector back, and keeps the image. The change in question is the one that the user is about to
make, or else the workload's last revision, if that is to blame for its Pending pods.

Changes of other objects are put back by `take_back_culprit.py` after they were made, and by
`corrections` before they are made.
"""

from collections.abc import Iterator, Sequence
from typing import Any, ClassVar, Final, cast

from kschedx.advice.edits.edit import Edit, Edits, FixScope, PodEdit, apply_to_workload
from kschedx.advice.edits.put_parts_back import PutPartsBack
from kschedx.advice.edits.resources import LowerRequest, request_of
from kschedx.advice.fix import Fix
from kschedx.advice.problem import Problem
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.lower_request import is_earlier_request_too_low
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.remedy_search import Proposal, RemedySearch
from kschedx.advice.trials.search import ProposedEdits
from kschedx.base.record import replace
from kschedx.base.words import join_all
from kschedx.diagnosis.obstacles.obstacle import PodObstacle
from kschedx.model.api.change import as_revision
from kschedx.model.api.pod import Container, Pod, PodSpec, PodTemplate
from kschedx.model.api.quantity import scheduler_amount
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.admission.pod_creation import SecurityRefusal
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.workloads.operators import init_containers_following, operator_of_pod
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME as DEFAULT_SCHEDULER
from kschedx.model.snapshot.snapshot import Snapshot
lazy from kschedx.diagnosis.diagnoses.workloads.refusals import PodSecurityViolated
lazy from kschedx.diagnosis.evidence import Evidence
lazy from kschedx.diagnosis.investigation import Investigation

_PLACEMENT_FIELDS: Final = frozendict() | {
    "node_selector": "nodeSelector",
    "affinity": "affinity",
    "tolerations": "tolerations",
    "topology_spread_constraints": "topologySpreadConstraints",
    "priority_class_name": "priorityClassName",
    "runtime_class_name": "runtimeClassName",
    "scheduler_name": "schedulerName",
}
"""The fields of a pod's spec that decide where it runs, by their names in Python and in YAML.

Each can be put back by itself. Volumes are not listed, because their mounts would have to change
with them.
"""


class PutFieldsBack(PodEdit):
    """An edit that gives fields of the pod's spec the values that they had before a change."""

    code: ClassVar[str] = "put-fields-back"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.ROLLBACK
    needs_diff: ClassVar[bool] = True
    restores_template: ClassVar[bool] = True
    fields: tuple[str, ...]
    """The Python names of the fields to restore, such as "node_selector"."""
    earlier: PodSpec
    """The spec before the change."""

    def __hash__(self) -> int:
        return hash(self.fields)  # a spec has no hash

    @property
    def message(self) -> str:
        return f"put back the earlier {self._yaml_names}"

    def describe(self, scope: FixScope) -> str:
        return f"put back the earlier {self._yaml_names} of {scope.workload_text}"

    @property
    def _yaml_names(self) -> str:
        return join_all([_PLACEMENT_FIELDS[name] for name in self.fields])

    def apply_to_pod(self, pod: Pod) -> Pod:
        return pod.with_spec(**{name: getattr(self.earlier, name) for name in self.fields})

    def for_workload(self, item: Workload, stored: Workload | None) -> Edit | None:
        if stored is None:
            return None
        edit = PutFieldsBack(self.fields, stored.template.spec)
        return PodEdit.for_workload(edit, item, stored)


def put_culprits_back(investigation: Investigation) -> PutPartsBack | None:
    """Return the edit that takes back the culprits of all obstacles, if the card needs one.

    A single obstacle has remedies of its own. It needs the edit only for a field that none of them
    can put back, such as a volume, and only if the workload cannot be rolled back. What Pod
    Security forbids has no such remedy either, and seldom is the point of a release.
    """
    obstacles = investigation.obstacles
    edit = _put_back(obstacles, investigation)
    if edit is None or len(obstacles) > 1:
        return edit
    if _has_forbidden_setting(investigation):
        return edit
    is_of_volumes = all(part.volume for part in edit.parts)
    return edit if is_of_volumes and not isinstance(edit.change.workload, Rollable) else None


def put_later_culprits_back(investigation: Investigation) -> PutPartsBack | None:
    """Return the edit for the later obstacles, if only the first is not the template's fault."""
    obstacles = investigation.obstacles
    return (
        _put_back(obstacles[1:], investigation)
        if obstacles and not obstacles[0].blamed_template_parts
        else None
    )


def _has_forbidden_setting(investigation: Investigation) -> bool:
    """Return whether Pod Security refuses the pods for more than missing fields."""
    if investigation.evidence.subject is None:
        return False
    if not isinstance(investigation.diagnosis, PodSecurityViolated):
        return False
    refusal = investigation.diagnosis.refusal(investigation.evidence)
    return not (isinstance(refusal, SecurityRefusal) and refusal.only_lacks_fields)


def _put_back(
    obstacles: Sequence[PodObstacle], investigation: Investigation
) -> PutPartsBack | None:
    """Return the edit against these obstacles, unless the pods need more than it would leave."""
    if not (obstacles and obstacles[0].blamed_template_parts):
        return None
    edit = PutPartsBack.of(obstacles, investigation.obstacle_search.change)
    return None if edit is None or leaves_too_little(edit, investigation.evidence) else edit


def leaves_too_little(edit: PutPartsBack, evidence: Evidence) -> bool:
    """Return whether the pods have needed more than a request that the edit puts back."""
    item = edit.change.workload
    earlier = edit.change.workload_without(edit.parts).template.spec
    cuts = cuts_back_to(item.template.spec, earlier, evidence.pod, evidence.snapshot)
    return any(is_earlier_request_too_low(cut, evidence.pod, evidence.cluster) for cut in cuts)


def _propose(search: RemedySearch) -> Iterator[Proposal]:
    """Yield an edit that restores each changed field by itself, and then all of them together."""
    investigation = search.problem.investigation
    if investigation and (edit := put_culprits_back(investigation)):
        yield ProposedEdits((edit,), has_final_amounts=True)
        if any(fix.solves_problem and fix.edits == (edit,) for fix in search.fixes):
            return
    workload = search.problem.workload
    earlier = search.problem.earlier_template
    if workload is None or earlier is None or not earlier.spec.containers:
        return
    spec = workload.template.spec
    changed = [
        name
        for name in _PLACEMENT_FIELDS
        if _field_value(spec, name) != _field_value(earlier.spec, name)
    ]
    cuts = tuple(
        cut
        for cut in cuts_back_to(spec, earlier.spec, search.pod, search.cluster.snapshot)
        if not is_earlier_request_too_low(cut, search.pod, search.cluster)
    )
    choices: list[Edits] = [(PutFieldsBack((name,), earlier.spec),) for name in changed]
    choices += [(cut,) for cut in cuts]
    if len(choices) > 1:
        field_edits = [PutFieldsBack(tuple(changed), earlier.spec)] if changed else []
        choices.append((*field_edits, *cuts))

    diagnosis_edits = proposals_for(investigation).edits if investigation else ()
    templates_of_diagnosis = [
        _template_after(edits, workload) for edits in diagnosis_edits if _are_all_pod_edits(edits)
    ]
    for edits in choices:
        template = _template_after(edits, workload)
        if template in templates_of_diagnosis:
            return  # the diagnosis proposes the same template, with a more specific description
        # If the edits undo the whole change, the user can as well roll it back, or not make it.
        # `is_predicted` means that the change is only planned.
        can_drop_change = search.problem.is_predicted or isinstance(workload, Rollable)
        # A typo in a planned change is the exception: its author has to see the earlier amount.
        is_typo = search.problem.is_predicted and all(
            isinstance(edit, LowerRequest) and edit.undoes_typo for edit in edits
        )
        if is_typo or not (can_drop_change and template == _normalize(earlier)):
            yield ProposedEdits(edits, has_final_amounts=True)
        # By now the caller has simulated the proposal. If it worked, it is among the fixes.
        if any(fix.solves_problem and fix.edits == edits for fix in search.fixes):
            return


def _field_value(spec: PodSpec, name: str) -> object:
    """Return a field of the spec, in a form in which a manifest and a stored object agree."""
    value = getattr(spec, name)
    if name == "scheduler_name" and value == DEFAULT_SCHEDULER:
        return ""  # the API server fills this in if a manifest leaves it out
    return value


def cuts_back_to(
    spec: PodSpec, earlier: PodSpec, pod: Pod, snapshot: Snapshot
) -> Iterator[LowerRequest]:
    """Yield an edit that restores each request that is higher in `spec` than in `earlier`."""
    for container in containers_of(spec):
        for resource in sorted(container.resources.requests):
            now = request_of(spec, container.name, resource)
            before = request_of(earlier, container.name, resource)
            if not 0 < before < now:
                continue
            yield LowerRequest(
                resource,
                now,
                before,
                container.name,
                precedent_clause="it requested before the change",
                copying_init_containers=init_containers_following(pod, container.name, snapshot),
                keeps_limit=bool(operator_of_pod(pod, snapshot)),
                had_same_limit=had_same_limit(container, earlier, resource),
            )


def had_same_limit(container: Container, earlier: PodSpec, resource: str) -> bool:
    """Return whether the container has a limit for the resource, and had the same in `earlier`."""
    limit = container.resources.limits.get(resource)
    return limit is not None and any(
        scheduler_amount(resource, old.resources.limits.get(resource, 0))
        == scheduler_amount(resource, limit)
        for old in containers_of(earlier)
        if old.name == container.name
    )


def _are_all_pod_edits(edits: Edits) -> bool:
    return all(isinstance(edit, PodEdit) for edit in edits)


def _template_after(edits: Edits, workload: Workload) -> PodTemplate:
    changed: Workload = apply_to_workload(edits, cast("Any", workload))
    return _normalize(changed.template)


def _normalize(template: PodTemplate) -> PodTemplate:
    """Return the template in a normal form, so that equivalent templates compare as equal."""
    template = as_revision(template)
    spec = template.spec
    # A toleration without an operator means Equal, and the order of tolerations has no effect.
    tolerations = (replace(each, operator=each.operator or "Equal") for each in spec.tolerations)
    return replace(template, spec=replace(spec, tolerations=tuple(sorted(tolerations, key=repr))))


def repeats_other_fix(candidate: Fix, problem: Problem, others: Sequence[Fix]) -> bool:
    """Return whether another working fix yields the same template, and is better described.

    That can be so for a fix that puts fields back, or that guesses a request which is in fact the
    earlier one.
    """
    workload = problem.workload
    if workload is not None and _repeats_way_back(candidate, workload, others):
        return True
    is_guess = _guesses_request(candidate)
    if workload is None or not (is_guess or PutFieldsBack.code in candidate.codes):
        return False
    template = _template_after(candidate.edits, workload)
    for other in others:
        if other.edits == candidate.edits or not _are_all_pod_edits(other.edits):
            continue
        if is_guess and (_guesses_request(other) or PutFieldsBack.code in other.codes):
            continue
        # A fix with a `rule` is shown only by --details, and so cannot stand in for this one.
        if (
            other.solves_problem
            and not other.rule
            and _template_after(other.edits, workload) == template
        ):
            return True
    return False


def _repeats_way_back(candidate: Fix, workload: Workload, others: Sequence[Fix]) -> bool:
    """Return whether the candidate arrives at the spec that taking back all culprits gives."""
    ways_back = [other for other in others if other.codes == (PutPartsBack.code,)]
    if (
        not ways_back
        or PutPartsBack.code in candidate.codes
        or not _are_all_pod_edits(candidate.edits)
    ):
        return False
    spec = _template_after(candidate.edits, workload).spec
    working = (other for other in ways_back if other.solves_problem and not other.rule)
    return any(_template_after(other.edits, workload).spec == spec for other in working)


def _guesses_request(fix: Fix) -> bool:
    """Return whether the fix only lowers requests, without evidence that the rest is enough."""
    return all(isinstance(edit, LowerRequest) and edit.proviso for edit in fix.edits)


REMEDY: Final[Remedy] = Remedy(propose=_propose)
