"""Put back the fields that the workload's own last change has altered, and keep the rest of it.

A release that brings a new image and a wrong selector keeps its image. The change is the user's, if
the problem is foreseen, and otherwise the last revision, if that is to blame. Changes of other
objects are put back by `take_back_culprit.py`, and by `corrections` before they are made.
"""

from collections.abc import Iterator
from typing import Any, ClassVar, Final, cast

from kschedx.advice.candidate import Candidate
from kschedx.advice.edits.edit import Edit, Edits, PodEdit, Wording, apply_to_workload
from kschedx.advice.edits.resources import LowerRequest, request_of
from kschedx.advice.remedies.diagnosis_steps.proposals import proposals_for
from kschedx.advice.remedies.lower_request import was_too_little
from kschedx.advice.remedies.remedy import Remedy
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.advice.trials.facts import ProblemFacts
from kschedx.advice.trials.incident import Incident, Proposal
from kschedx.advice.trials.search import Trial
from kschedx.base.record import replace
from kschedx.base.words import join_all
from kschedx.model.api.pod import Pod, PodSpec, PodTemplate
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.mutations.mutation import containers_of
from kschedx.model.cluster.operators import followers_of, operator_of_pod
from kschedx.model.ecosystem.schedulers import DEFAULT_NAME as DEFAULT_SCHEDULER
from kschedx.model.snapshot.admission.unread_fields import as_written

_FIELDS: Final = {
    "node_selector": "nodeSelector",
    "affinity": "affinity",
    "tolerations": "tolerations",
    "topology_spread_constraints": "topologySpreadConstraints",
    "priority_class_name": "priorityClassName",
    "runtime_class_name": "runtimeClassName",
    "scheduler_name": "schedulerName",
}
"""The fields of a pod's spec that decide where it runs, by their names in Python and in YAML.

Each stands by itself. A volume does not: its mounts would have to go with it.
"""


class PutFieldsBack(PodEdit):
    """An edit that gives fields of the pod's spec the values that they had before a change."""

    code: ClassVar[str] = "put-fields-back"
    usual_kind: ClassVar[RemedyKind] = RemedyKind.ROLLBACK
    needs_diff: ClassVar[bool] = True
    puts_back: ClassVar[bool] = True
    fields: tuple[str, ...]
    earlier: PodSpec

    def __hash__(self) -> int:
        return hash(self.fields)  # a spec has no hash

    @property
    def message(self) -> str:
        return f"put back the earlier {self._names}"

    def describe(self, wording: Wording) -> str:
        return f"put back the earlier {self._names} of {wording.workload}"

    @property
    def _names(self) -> str:
        return join_all([_FIELDS[name] for name in self.fields])

    def apply_to_pod(self, pod: Pod) -> Pod:
        return pod.with_spec(**{name: getattr(self.earlier, name) for name in self.fields})

    def for_workload(self, item: Workload, stored: Workload | None) -> Edit | None:
        if stored is None:
            return None
        own = PutFieldsBack(self.fields, stored.template.spec)
        return PodEdit.for_workload(own, item, stored)


def _propose(incident: Incident) -> Iterator[Proposal]:
    """Yield each changed field by itself, and then all of them together."""
    item = incident.workload
    earlier = incident.facts.earlier
    if item is None or earlier is None or not earlier.spec.containers:
        return
    spec = item.template.spec
    changed = [name for name in _FIELDS if _value(spec, name) != _value(earlier.spec, name)]
    cuts = tuple(_earlier_requests(spec, earlier.spec, incident))
    choices: list[Edits] = [(PutFieldsBack((name,), earlier.spec),) for name in changed]
    choices += [(cut,) for cut in cuts]
    if len(choices) > 1:
        fields = [PutFieldsBack(tuple(changed), earlier.spec)] if changed else []
        choices.append((*fields, *cuts))

    found = incident.investigation
    corrections = filter(_edits_pod, proposals_for(found).edits if found else ())
    corrected = [_template_after(edits, item) for edits in corrections]
    for edits in choices:
        result = _template_after(edits, item)
        if result in corrected:
            return  # the diagnosis has the same edit, in its own words
        # To put all of a change back is to roll it back, or not to make it.
        has_other_way = incident.is_foreseen or isinstance(item, Rollable)
        if not (has_other_way and result == _comparable(earlier)):
            yield Trial(edits, is_exact=True)
        if any(fix.complete and fix.edits == edits for fix in incident.fixes):
            return


def _value(spec: PodSpec, name: str) -> object:
    """Return a field of the spec. A manifest may leave out the scheduler that a server fills in."""
    value = getattr(spec, name)
    return "" if (name, value) == ("scheduler_name", DEFAULT_SCHEDULER) else value


def _earlier_requests(
    spec: PodSpec, earlier: PodSpec, incident: Incident
) -> Iterator[LowerRequest]:
    """Yield the cuts of the raised requests, except those that the app is known to need."""
    pod = incident.pod
    snapshot = incident.cluster.snapshot
    for container in containers_of(spec):
        for resource in sorted(container.resources.requests):
            now = request_of(spec, container.name, resource)
            before = request_of(earlier, container.name, resource)
            if not 0 < before < now:
                continue
            cut = LowerRequest(
                resource,
                now,
                before,
                container.name,
                as_in="it requested before the change",
                followers=followers_of(pod, container.name, snapshot),
                keeps_limit=bool(operator_of_pod(pod, snapshot)),
            )
            if not was_too_little(cut, pod, incident.cluster):
                yield cut


def _edits_pod(edits: Edits) -> bool:
    return all(isinstance(edit, PodEdit) for edit in edits)


def _template_after(edits: Edits, item: Workload) -> PodTemplate:
    changed: Workload = apply_to_workload(edits, cast("Any", item))
    return _comparable(changed.template)


def _comparable(template: PodTemplate) -> PodTemplate:
    """Return the template in one spelling. A toleration's operator is Equal if it is left out."""
    template = as_written(template)
    spec = template.spec
    tolerations = (replace(each, operator=each.operator or "Equal") for each in spec.tolerations)
    return replace(template, spec=replace(spec, tolerations=tuple(sorted(tolerations, key=repr))))


def has_plainer_twin(candidate: Candidate, problem: ProblemFacts) -> bool:
    """Return whether it puts fields back, and another fix names the very same change."""
    item = problem.workload
    if item is None or PutFieldsBack.code not in candidate.codes:
        return False
    result = _template_after(candidate.edits, item)
    twins = (e for e in problem.others if e.edits != candidate.edits and _edits_pod(e.edits))
    return any(
        other.complete and not other.rule and _template_after(other.edits, item) == result
        for other in twins
    )


REMEDY: Final = Remedy(propose=_propose)
