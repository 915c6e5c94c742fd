"""The fixes for a Pending pod whose request exceeds every node, or was raised at admission.

For example, a container requests 500 cpus where 500m was meant. A `Proposer` belongs to one
diagnosis, as listed in `table.py`. It suggests edits, which a simulation then tests, and manual
steps, which cannot be simulated. The `Evidence` is all that is known about the pod, and its
`Shortage` says which resources the nodes lack.
"""

from collections.abc import Iterator
from functools import partial

from kschedx.advice.edits.cap_request import CapRequest
from kschedx.advice.edits.edit import Edits
from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.edits.resources import (
    InitStepsFirst,
    LowerPodRequest,
    LowerRequest,
    mildest_fitting_cut,
)
from kschedx.advice.harm import operator_memory_refusal
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.diffs import field_diff
from kschedx.advice.remedies.diagnosis_steps.own_spec import (
    metadata_diff,
    with_lower_requests,
)
from kschedx.advice.remedies.diagnosis_steps.proposer import Proposer
from kschedx.advice.remedies.lower_request import is_earlier_request_too_low
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.record import replace
from kschedx.base.words import join_names
from kschedx.diagnosis.diagnoses.capacity.lacks_room import (
    shortage_of,
)
from kschedx.diagnosis.diagnoses.capacity.large_request import (
    MeantRequest,
    PodTooLarge,
    RequestRaised,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.diagnosis.resources.requests import Source
from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, MEMORY, PODS, format_exact, scheduler_amount
from kschedx.model.api.vertical_autoscaler import has_startup_boost
from kschedx.model.cluster.workloads.operators import init_containers_following, operator_of_pod
from kschedx.model.ecosystem.injectors import amount_annotation
from kschedx.rows.row import Label, Row


def _lower_request(meant: MeantRequest, evidence: Evidence) -> LowerRequest:
    """Return the edit that lowers a request to the amount that was probably meant."""
    # `who_requests_it` names a precedent for the amount. Without one, only the unit was wrong.
    return LowerRequest(
        meant.resource,
        meant.before,
        meant.after,
        meant.container,
        corrects_unit=not meant.who_requests_it,
        precedent_clause=meant.who_requests_it,
        copying_init_containers=init_containers_following(
            evidence.pod, meant.container, evidence.snapshot
        ),
        keeps_limit=bool(operator_of_pod(evidence.pod, evidence.snapshot)),
    )


class PodTooLargeProposer(Proposer):
    """Proposes lower requests for a pod that would not even fit an empty node."""

    diagnosis: PodTooLarge

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        """Yield a request that the workload has had before, or the correction of wrong units."""
        diagnosis = self.diagnosis
        earlier_request = diagnosis.request_used_before(evidence)
        if earlier_request is not None:
            # A request that nearly fits may be meant, if an autoscaler could have a node for it.
            is_far_too_large = diagnosis.requested > 2 * diagnosis.usable
            is_mistake = is_far_too_large or evidence.replay_autoscaler is None
            cut = _lower_request(earlier_request, evidence)
            # The earlier number in a larger unit, as with 512Gi after 512Mi, is a typo.
            if replace(earlier_request, who_requests_it="") in diagnosis.wrong_units(evidence):
                cut = replace(cut, corrects_unit=True)
            cluster_today = evidence.cluster_before or evidence.cluster
            if is_mistake and not is_earlier_request_too_low(cut, evidence.pod, cluster_today):
                yield (cut,)
        elif requests := diagnosis.wrong_units(evidence):
            yield tuple(_lower_request(request, evidence) for request in requests)

    def last_steps(self, evidence: Evidence, offered: Edits) -> Iterator[ManualStep]:
        """Advise lowering the pod's requests, unless one of the offered fixes already does so."""
        shortage = shortage_of(evidence)
        # For each resource that exceeds every node, this is the most that any node could give.
        highest_requests: dict[str, int] = {}
        for resource in shortage.short_on_all_nodes:
            is_too_large = resource != PODS and shortage.exceeds_every_node(resource)
            if is_too_large and (usable := shortage.most_usable(resource)):
                highest_requests[resource] = usable
        amounts = [
            evidence.display_unit(name).format_with_noun(most)
            for name, most in highest_requests.items()
        ]
        # An outdated pod fits once it is recreated from the current template.
        is_needless = evidence.what_if.outdated or evidence.gets_new_node
        lowering_edit = LowerRequest | LowerPodRequest | CapRequest | InitStepsFirst
        if is_needless or not amounts or any(isinstance(edit, lowering_edit) for edit in offered):
            yield from super().last_steps(evidence, offered)
            return

        notes = [Row(Label.HARM, "the app may run slowly or fail with less")]
        memory = shortage.most_usable(MEMORY) if MEMORY in shortage.short_on_all_nodes else 0
        # An operator may refuse a memory request that is too low for its other settings.
        if refusal := operator_memory_refusal({MEMORY: memory}, evidence.pod, evidence.cluster):
            notes.append(Row(Label.NOTE, f"{refusal}, so lower that too"))
        step = ManualStep(
            f"Lower the pod's requests to at most {join_names(amounts)}, if that is enough for it",
            tuple(notes),
            expected_result="the pod fits a node once that has no other workloads",
            repairs_cause=True,
            changes_template=True,
        )
        yield with_lower_requests(step, highest_requests, evidence)


class RequestRaisedProposer(Proposer):
    """Proposes fixes for a pod that requests more than its template states.

    The rest may come from a LimitRange's default, a VerticalPodAutoscaler or an injected container.
    """

    diagnosis: RequestRaised

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        """Yield an explicit request for a container that has the default of a LimitRange."""
        diagnosis = self.diagnosis
        spec = evidence.pod.spec
        container_name = diagnosis.origin_of_request(evidence).container
        free = shortage_of(evidence).most_free(diagnosis.resource)

        def excess(pod: Pod) -> int:
            return evidence.cluster.view(pod).spec_requests.get(diagnosis.resource, 0) - free

        for container in (*spec.containers, *spec.init_containers):
            if diagnosis.source == Source.LIMIT_RANGE and container.name == container_name:
                edit = mildest_fitting_cut(evidence.pod, container, diagnosis.resource, excess)
                if edit:
                    yield (replace(edit, replaces_default=True),)

    def manual_steps(self, evidence: Evidence) -> Iterator[ManualStep]:
        """Yield the advice to lower a VPA's startup boost, or an injected container's request."""
        diagnosis = self.diagnosis
        make_step = partial(
            ManualStep, expected_result="a new pod requests less", remedy=RemedyKind.CORRECT_VALUE
        )
        if (
            diagnosis.source == Source.VPA
            and diagnosis.resource == CPU
            and has_startup_boost(evidence.pod)
        ):
            action = (
                f"Lower startupBoost in VerticalPodAutoscaler {diagnosis.name}, and delete the pod"
            )
            key = f"{evidence.pod.namespace}/{diagnosis.name}"
            boost = {"type": "Factor", "factor": "LOWER_FACTOR"}
            owner = f"VerticalPodAutoscaler {diagnosis.name}"
            diff = field_diff(owner, "spec.startupBoost.cpu", None, boost)
            check = checks.manifest("vpa", key, "startupBoost, also in containerPolicies")
            yield make_step(action, diff=diff).with_check(check)
        if diagnosis.source != Source.INJECTED_CONTAINER:
            return
        if annotation := amount_annotation(diagnosis.name, diagnosis.resource):
            action = f"Lower the request of {diagnosis.name} with the pod annotation {annotation}"
            diff = metadata_diff(
                evidence, "annotations", annotation, self._fitting_amount(evidence)
            )
            yield make_step(action, changes_template=True, diff=diff)
        else:
            action = f"Lower the request of {diagnosis.name} in the webhook that injects it"
            yield make_step(action).with_check(
                checks.get("mutatingwebhookconfigurations", look_for="the injector")
            )

    def _fitting_amount(self, evidence: Evidence) -> str:
        """Return the largest request of the injected container with which the pod fits.

        If no request is small enough, return the placeholder "AMOUNT".
        """
        resource = self.diagnosis.resource
        shortage = shortage_of(evidence)
        missing = shortage.requested_amount(resource) - shortage.most_free(resource)
        containers = evidence.pod.spec.containers
        injected = next((each for each in containers if each.name == self.diagnosis.name), None)
        request = injected.resources.requests.get(resource, 0) if injected else 0
        fitting = scheduler_amount(resource, request) - missing
        return format_exact(resource, fitting) if fitting > 0 else "AMOUNT"
