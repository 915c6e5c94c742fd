"""Reports that a policy or a webhook of the cluster refuses a write or its pods, or may do so."""

from collections.abc import Iterator, Sequence

from kschedx.base.record import replace
from kschedx.base.words import join_few_names
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import ABOUT_ADMISSION, RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Issue, Risk, RiskCode, RiskTopic
from kschedx.model.api.webhooks import ValidatingAdmissionPolicy, ValidatingWebhookConfiguration
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.write import Write
from kschedx.replay.simulate.refusals import DeniedPods
from kschedx.rows.row import Label, Row
lazy from kschedx.changes.detection.admission_requests import SeenRequest
lazy from kschedx.changes.detection.validators import PossibleRefusal, possible_refusals


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield one risk or doubt for each write that policies or webhooks may refuse."""
    cluster = change.before
    has_policies = bool(cluster.all(ValidatingAdmissionPolicy))
    has_webhooks = bool(cluster.all(ValidatingWebhookConfiguration))
    if not (has_policies or (has_webhooks and (change.writes or change.untracked_deletions))):
        return
    for refusals in possible_refusals(change):
        first = refusals[0]
        if is_simulated(first.seen, change):
            continue
        issue = _risk_of(first) if first.is_certain else _doubt_about(refusals, cluster)
        yield replace(issue, script_line=change.line_of(first.seen.write))


def _risk_of(refusal: PossibleRefusal) -> Risk:
    origin = RiskOrigin(
        without_api_group(refusal.seen.write.name),
        f"the API server would refuse {refusal.seen.subject}",
        f"the {refusal.validator} {refusal.reason}",
        about=ABOUT_ADMISSION,
        cause=(refusal.validator, refusal.reason),
    )
    return risk_of_refused_request(refusal.seen, origin)


def risk_of_refused_request(seen: SeenRequest, origin: RiskOrigin) -> Risk:
    """Return the risk that admission certainly refuses a request."""
    workload = seen.write.after.typed_object
    stuck = Risk.of(RiskCode.STUCK, RiskTopic.POD_REFUSED, origin)
    if seen.is_pod_of_controller and isinstance(workload, Workload):
        return replace(stuck, denied_pods=DeniedPods(workload, origin.label))
    if seen.is_by_controller or seen.is_eviction:
        return stuck
    return Risk.of(RiskCode.REFUSED, RiskTopic.INVALID_VALUE, origin)


def is_simulated(seen: SeenRequest, change: ChangeResult) -> bool:
    """Return whether the simulation has refused this pod, so that its own risks report that."""
    denied = change.control_plane.refusals.denied.values()
    workload = seen.write.after.typed_object
    return seen.is_pod_of_controller and any(each.workload == workload for each in denied)


def risk_of_refused_pods(write: Write) -> Risk:
    """Return the risk for a write whose pod the real API server has refused in a dry run."""
    name = without_api_group(write.name)
    headline = f"the API server would refuse the pods of {name}"
    origin = RiskOrigin(name, headline, write.dry_run.pod_refusal, about="invalid")
    return Risk.of(RiskCode.STUCK, RiskTopic.POD_REFUSED, origin)


def _doubt_about(refusals: Sequence[PossibleRefusal], cluster: Snapshot) -> Doubt:
    first, *others = refusals
    name = without_api_group(first.seen.write.name)
    rows = [Row(Label.CHECK, _how_to_ask(first.seen, cluster))]
    if others:
        names = join_few_names([refusal.validator for refusal in others])
        rows.insert(0, Row(Label.UNSURE, f"{names} may refuse it too"))
    origin = RiskOrigin(
        name,
        f"{first.validator} may refuse {first.seen.subject}",
        f"it {first.reason}",
        tuple(rows),
        about=ABOUT_ADMISSION,
        cause=(first.validator, first.reason),  # `check` reports these objects together
    )
    validators = tuple(refusal.validator for refusal in refusals)
    return Doubt.of(origin, DoubtCode.MAY_BE_REFUSED, details=validators)


def _how_to_ask(seen: SeenRequest, cluster: Snapshot) -> str:
    """Return how the user gets the API server's own answer."""
    if seen.request.operation == "DELETE":
        return "kschedx sends no deletion, so ask with kubectl delete --dry-run=server"
    if seen.is_eviction:
        return "kschedx sends no eviction, so ask with kubectl drain --dry-run=server"
    if seen.request.subresource:
        return "kschedx sends no scaling, so ask with kubectl scale --dry-run=server"
    if seen.is_between_workload_and_pods or seen.is_unread:
        return "kschedx's --dry-run=server does not send this request, so read the policy"
    is_default = cluster.server_review and cluster.server_review.is_default
    if cluster.dry_run_answers is not None and not is_default:
        return "--dry-run=server could not test this. It needs the namespace and the earlier steps"
    if cluster.is_from_api_server:
        return "ask the API server: give kschedx the option --dry-run=server"
    return "ask the live cluster: give kschedx the option --dry-run=server in place of -f"
